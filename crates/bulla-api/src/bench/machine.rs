//! The machine that is measured on: what it is, and what it does at most.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

/// Physical limits, to give ratios to: absolute figures of a shared machine prove nothing.
#[derive(Debug)]
pub(crate) struct Limits {
    /// Appends of 4 KiB made durable, a second.
    syncs_per_s: f64,
    /// Leaf hashes of records on one core, a second.
    leaf_hashes_per_s: f64,
    /// Bytes appended and made durable in long pieces, a second.
    written_bytes_per_s: f64,
    /// Messages as long as a transfer that another thread sends back over loopback, a second.
    round_trips_per_s: f64,
    /// The type of the file system that was written to, where the system tells it.
    file_system: Option<String>,
}

impl Limits {
    /// Measures for about a second, with a file in `directory`.
    pub(crate) fn measure(directory: &Path) -> io::Result<Limits> {
        let path = directory.join(format!("bulla-limits-{}", std::process::id()));
        let mut file = File::create_new(&path)?;
        // It lasts while it is open, and no longer however this ends.
        fs::remove_file(&path)?;
        let syncs_per_s = rate(|| {
            file.write_all(&[7; 4_096])?;
            file.sync_data()
        })?;
        let piece = vec![7; 8 << 20];
        let written_bytes_per_s = piece.len() as f64 * rate(|| file.write_all(&piece).and_then(|()| file.sync_data()))?;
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
            file_system: file_system(
                &fs::read_to_string("/proc/mounts").unwrap_or_default(),
                &directory.canonicalize()?,
            ),
        })
    }

    /// How a run stands to these, in which so many transfers were sealed a second, and so many bytes written for each by all
    /// servers together, if that is known: for people, and for programs.
    pub(super) fn beside(&self, sealed_per_s: f64, written_bytes: Option<f64>) -> (String, Value) {
        let Limits { syncs_per_s, leaf_hashes_per_s, written_bytes_per_s, round_trips_per_s, file_system } = self;
        let [syncs, hashes, round_trips] =
            [syncs_per_s, leaf_hashes_per_s, round_trips_per_s].map(|it| sealed_per_s / it);
        let of_disk = written_bytes.map(|bytes| sealed_per_s * bytes / written_bytes_per_s);
        let taken = of_disk.map_or(String::new(), |share| format!(", of which the servers take {share:.2}"));
        let mut words = format!(
            "this machine makes {syncs_per_s:.0} writes a second durable, and {leaf_hashes_per_s:.0} leaf hashes on one core: \
             sealed are {syncs:.1} transfers for each of those, and {hashes:.4} for each of these\n\
             it writes {:.0} MB a second in a row{taken}; and makes {round_trips_per_s:.0} round \
             trips a second over loopback: sealed are {round_trips:.2} transfers for each",
            written_bytes_per_s / 1e6,
        );
        let is_durable = !matches!(file_system.as_deref(), Some("tmpfs" | "ramfs"));
        if !is_durable {
            words += "\nTHESE FIGURES ARE OF NO DISK: files are in memory there; set TMPDIR, or --limits, to a directory on a disk";
        }
        let value = json!({
            "processor": processor(&fs::read_to_string("/proc/cpuinfo").unwrap_or_default()),
            "cores": thread::available_parallelism().map_or(0, usize::from), "file_system": file_system, "durable": is_durable,
            "syncs_per_s": syncs_per_s.round(), "leaf_hashes_per_s": leaf_hashes_per_s.round(),
            "sealed_per_sync": syncs, "sealed_per_leaf_hash": hashes,
            "written_bytes_per_s": written_bytes_per_s.round(), "share_of_writing": of_disk,
            "round_trips_per_s": round_trips_per_s.round(), "sealed_per_round_trip": round_trips,
        });
        (words, value)
    }
}

/// The name of the first processor that `/proc/cpuinfo` tells of.
fn processor(cpuinfo: &str) -> Option<&str> {
    cpuinfo.lines().find_map(|line| Some(line.strip_prefix("model name")?.split_once(':')?.1.trim()))
}

/// The type of the file system that a path is on, by a table of mounts (`fstab(5)`).
fn file_system(mounts: &str, path: &Path) -> Option<String> {
    let mounts = mounts.lines().filter_map(|line| {
        let mut fields = line.split(' ').skip(1);
        Some((fields.next()?.replace("\\040", " "), fields.next()?))
    });
    // Of two at one place the later one hides the other.
    mounts.filter(|(at, _)| path.starts_with(at)).max_by_key(|(at, _)| at.len()).map(|(_, kind)| kind.to_owned())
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_is_on_what_was_mounted_nearest_to_it_and_last() {
        let mounts =
            "/dev/a / ext4 rw 0 0\n/dev/b /tmp xfs rw 0 0\nnone /tmp tmpfs rw 0 0\n/dev/c /my\\040disk zfs rw 0 0\n";
        let kinds = ["/tmp/x", "/tmpx", "/my disk/x"].map(|path| file_system(mounts, Path::new(path)).unwrap());
        assert_eq!(kinds, ["tmpfs", "ext4", "zfs"]);
    }
}
