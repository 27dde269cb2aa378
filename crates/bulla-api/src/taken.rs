//! What this process has taken of the machine, as the operating system counts it.

use std::fs;
use std::path::Path;
use std::time::Duration;

/// What it has taken since it began.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Taken {
    /// Processor time.
    pub(crate) cpu: Duration,
    /// Of that, what the thread has that writes the log, and the one that stores blocks.
    pub(crate) log: Duration,
    pub(crate) blocks: Duration,
    /// Bytes that it had written to disks.
    pub(crate) written: u64,
    /// Its memory, and the most that it ever had, bytes.
    pub(crate) memory: u64,
    pub(crate) memory_peak: u64,
}

/// Until now; nothing where the system does not tell.
pub(crate) fn taken() -> Option<Taken> {
    let process = Path::new("/proc/self");
    let (_, cpu) = processor_time(process)?;
    let mut taken = Taken { cpu, ..Taken::default() };
    for thread in fs::read_dir(process.join("task")).ok()?.flatten() {
        // One that has ended meanwhile is none of those two.
        match processor_time(&thread.path()) {
            Some((name, time)) if name == "bulla-log" => taken.log += time,
            Some((name, time)) if name == "bulla-blocks" => taken.blocks += time,
            _ => {}
        }
    }
    taken.written = told(&process.join("io"), "write_bytes:")?;
    taken.memory = told(&process.join("status"), "VmRSS:")? << 10;
    taken.memory_peak = told(&process.join("status"), "VmHWM:")? << 10;
    Some(taken)
}

/// The name of a process or thread, and its processor time (`proc_pid_stat(5)`).
fn processor_time(of: &Path) -> Option<(String, Duration)> {
    let stat = fs::read_to_string(of.join("stat")).ok()?;
    // The name in parentheses may have anything in it; user and system time are the 12th and 13th field after it, in
    // hundredths of a second on every Linux.
    let (name, fields) = stat.split_once('(')?.1.rsplit_once(')')?;
    let mut fields = fields.split_ascii_whitespace().skip(11);
    let ticks: u64 = fields.next()?.parse::<u64>().ok()? + fields.next()?.parse::<u64>().ok()?;
    Some((name.to_owned(), Duration::from_millis(10 * ticks)))
}

/// The number behind a name at the beginning of a line.
fn told(path: &Path, name: &str) -> Option<u64> {
    let text = fs::read_to_string(path).ok()?;
    let rest = text.lines().find_map(|line| line.strip_prefix(name))?;
    rest.split_ascii_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use super::*;

    #[test]
    fn a_process_is_told_what_it_took() {
        let some = Duration::from_millis(10);
        let busy = move || {
            let began = Instant::now();
            loop {
                let taken = taken().expect("Linux");
                if taken.log >= some || began.elapsed() > Duration::from_secs(60) {
                    return taken;
                }
            }
        };
        let log = std::thread::Builder::new().name("bulla-log".into()).spawn(busy).unwrap();
        let taken = log.join().unwrap();
        assert!(taken.cpu >= some && taken.log >= some && taken.memory.min(taken.memory_peak) > 1 << 20, "{taken:?}");
    }
}
