//! A disk in a file, for servers that lose their power or find no room: with a file system that nobody else sees.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use tokio::process::Command;

use crate::keeper::Keeper;

/// A disk where a directory is, for those who are started through it. It ends with the last of them.
pub struct OwnDisk {
    directory: PathBuf,
    image: PathBuf,
    /// Keeps the mounts.
    keeper: Keeper,
}

impl OwnDisk {
    /// Puts a new disk of `bytes` in place of a directory, with what the directory holds. The file takes only the room
    /// of what is written.
    ///
    /// # Errors
    /// Why this machine or this user cannot have one.
    pub fn in_place_of(directory: &Path, bytes: u64) -> Result<OwnDisk, String> {
        let image = directory.with_extension("disk");
        let sized = File::create(&image).and_then(|file| file.set_len(bytes));
        sized.map_err(|error| format!("no room for a disk: {error}"))?;
        let script = r#"mkfs.ext4 -q -m 0 "$2" && cp -a "$1" "$2.kept" && mount -o loop "$2" "$1" && cp -a "$2.kept/." "$1" \
            && rm -r "$2.kept" && sync -f "$1""#;
        let keeper = Keeper::start("--mount", script, &[directory.as_ref(), image.as_ref()])?;
        Ok(OwnDisk { directory: directory.to_owned(), image, keeper })
    }

    /// The beginning of a command that runs with this disk, in the directory `place`.
    pub fn through(&self, place: &Path) -> Vec<String> {
        let place = format!("--wd={}", place.display());
        ["nsenter", "--target", &self.keeper.pid().to_string(), "--mount", &place].map(str::to_owned).into()
    }

    /// Where this process finds what the disk holds.
    pub fn seen_at(&self) -> PathBuf {
        format!("/proc/{}/root{}", self.keeper.pid(), self.directory.display()).into()
    }

    /// What has not been synced is gone from now on, and nothing can be read or written any more.
    pub async fn cut_power(&self) {
        // EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH: not even what is in the journal's buffers gets to the disk.
        let script =
            r#"open(my $d, "<", $ARGV[0]) or die $!; my $how = pack("L", 2); ioctl($d, 0x8004587d, $how) or die $!"#;
        self.run(&["perl".as_ref(), "-e".as_ref(), script.as_ref(), &self.directory]).await;
    }

    /// What was synced can be used again. Everybody who used the disk must have ended.
    pub async fn restore_power(&self) {
        self.run(&["umount".as_ref(), &self.directory]).await;
        self.run(&["mount".as_ref(), "-o".as_ref(), "loop".as_ref(), &self.image, &self.directory]).await;
    }

    async fn run(&self, words: &[&Path]) {
        let through = self.through("/".as_ref());
        let done = Command::new(&through[0]).args(&through[1..]).args(words).stdin(Stdio::null()).output().await;
        let done = done.expect("the program nsenter");
        assert!(done.status.success(), "{words:?}: {}", String::from_utf8_lossy(&done.stderr));
    }
}
