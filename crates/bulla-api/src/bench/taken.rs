//! What a process has taken of the machine, as the operating system counts it.

use std::fs;
use std::path::Path;
use std::time::Duration;

/// What a process has taken.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Taken {
    /// Processor time.
    pub(super) cpu: Duration,
    /// Of that, what the thread has that writes the log, and the one that stores blocks.
    pub(super) log: Duration,
    pub(super) blocks: Duration,
    /// Bytes that it had written to disks.
    pub(super) written: u64,
    /// The most memory that it ever had, bytes.
    pub(super) memory: u64,
}

/// Of a process on this machine; nothing where the system does not tell.
pub(super) fn taken(pid: u32) -> Option<Taken> {
    let process = Path::new("/proc").join(pid.to_string());
    let (_, cpu) = processor_time(&process)?;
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
    taken.memory = told(&process.join("status"), "VmHWM:")? << 10;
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

/// Bytes of the files below a data directory: of blocks, of rows, of the log, and of all.
pub(super) fn bytes_on_disk(data: &Path) -> [u64; 4] {
    ["blocks", "ledger.redb", "raft", ""].map(|name| bytes_below(&data.join(name)))
}

fn bytes_below(path: &Path) -> u64 {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| bytes_below(&entry.path())).sum(),
        Err(_) => path.metadata().map_or(0, |metadata| metadata.len()),
    }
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
                let taken = taken(std::process::id()).expect("Linux");
                if taken.log >= some || began.elapsed() > Duration::from_secs(60) {
                    return taken;
                }
            }
        };
        let log = std::thread::Builder::new().name("bulla-log".into()).spawn(busy).unwrap();
        let taken = log.join().unwrap();
        assert!(taken.cpu >= some && taken.log >= some && taken.memory > 1 << 20, "{taken:?}");
    }

    #[test]
    fn files_are_counted_by_their_kind() {
        let home = tempfile::tempdir().unwrap();
        for name in ["blocks", "raft"] {
            fs::create_dir(home.path().join(name)).unwrap();
        }
        for (name, bytes) in [("blocks/0", 7), ("blocks/1", 5), ("raft/0", 3), ("guard.log", 1)] {
            fs::write(home.path().join(name), vec![0; bytes]).unwrap();
        }
        assert_eq!(bytes_on_disk(home.path()), [12, 0, 3, 16]);
    }
}
