//! What a machine does at most, and what servers on it take.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

/// Physical limits, to give ratios to: absolute figures of a shared machine prove nothing.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Limits {
    /// Appends of 4 KiB made durable, a second.
    pub(crate) syncs_per_s: f64,
    /// Leaf hashes of records on one core, a second.
    pub(crate) leaf_hashes_per_s: f64,
    /// Bytes appended and made durable in long pieces, a second.
    pub(crate) written_bytes_per_s: f64,
    /// Messages as long as a transfer that another thread sends back over loopback, a second.
    pub(crate) round_trips_per_s: f64,
}

impl Limits {
    /// Measures for about a second, with a file in `directory`.
    pub(crate) fn measure(directory: &Path) -> io::Result<Limits> {
        let path = directory.join("limits");
        let mut file = File::create(&path)?;
        let syncs_per_s = rate(|| {
            file.write_all(&[7; 4_096])?;
            file.sync_data()
        })?;
        let piece = vec![7; 8 << 20];
        let written_bytes_per_s = piece.len() as f64 * rate(|| file.write_all(&piece).and_then(|()| file.sync_data()))?;
        fs::remove_file(&path)?;
        let leaf = [7; 176];
        let thousands_per_s = rate(|| {
            (0..1_000).for_each(|_| {
                std::hint::black_box(bulla_sealing::leaf_hash(std::hint::black_box(&leaf)));
            });
            Ok(())
        })?;
        Ok(Limits {
            syncs_per_s,
            leaf_hashes_per_s: 1_000.0 * thousands_per_s,
            written_bytes_per_s,
            round_trips_per_s: round_trips()?,
        })
    }
}

fn round_trips() -> io::Result<f64> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let (mut near, (mut far, _)) = (TcpStream::connect(listener.local_addr()?)?, listener.accept()?);
    near.set_nodelay(true).and(far.set_nodelay(true))?;
    let mut message = [7; bulla_ledger::Transfer::LEN];
    // It ends with the connection.
    thread::spawn(move || while far.read_exact(&mut message).and_then(|()| far.write_all(&message)).is_ok() {});
    rate(|| near.write_all(&message).and_then(|()| near.read_exact(&mut message)))
}

/// How often a second something can be done.
fn rate(mut act: impl FnMut() -> io::Result<()>) -> io::Result<f64> {
    let (began, mut times) = (Instant::now(), 0);
    while began.elapsed() < Duration::from_millis(300) {
        act()?;
        times += 1;
    }
    Ok(f64::from(times) / began.elapsed().as_secs_f64())
}

/// What a server has taken.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Taken {
    /// Processor time.
    pub(crate) cpu: Duration,
    /// Of that, what the thread has that writes the log, and the one that stores blocks.
    pub(crate) log: Duration,
    pub(crate) blocks: Duration,
    /// Bytes that it had written to disks.
    pub(crate) written: u64,
    /// The most memory that it ever had, bytes.
    pub(crate) memory: u64,
}

/// Of a process on this machine; nothing where the system does not tell.
pub(crate) fn taken(pid: u32) -> Option<Taken> {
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

/// Bytes of the files below a data directory, by their kind.
pub(crate) fn bytes_on_disk(data: &Path) -> Value {
    let of = |name: &str| bytes_below(&data.join(name));
    json!({ "blocks": of("blocks"), "rows": of("ledger.redb"), "log": of("raft"), "all": bytes_below(data) })
}

fn bytes_below(path: &Path) -> u64 {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| bytes_below(&entry.path())).sum(),
        Err(_) => path.metadata().map_or(0, |metadata| metadata.len()),
    }
}

#[cfg(test)]
mod tests {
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
        assert_eq!(bytes_on_disk(home.path()), json!({ "blocks": 12, "rows": 0, "log": 3, "all": 16 }));
    }
}
