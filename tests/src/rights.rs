//! What tests need that not every machine lets them do. One that cannot have it says so, where it is read, and is skipped.

use std::process::Stdio;

use tokio::process::Command;

use crate::tell::tell;

/// Says that a test is skipped, and why; also when the output of tests that pass is not shown.
///
/// # Panics
/// When `BULLA_NOTHING_SKIPPED` is set: whoever sets it has installed all that tests need, as `.ci/run` does, and would take
/// a test that is skipped for one that passed.
#[track_caller]
pub fn skipped(why: &str) {
    let test = std::thread::current().name().unwrap_or("a test").to_owned();
    assert!(std::env::var_os("BULLA_NOTHING_SKIPPED").is_none(), "{test} would be skipped: {why}");
    tell(&format!("SKIPPED {test}: {why}"));
}

/// Whether a command can be run and succeeds.
pub async fn can(command: &[&str]) -> bool {
    let (program, arguments) = command.split_first().expect("a program");
    let mut command = Command::new(program);
    let ran = command.args(arguments).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).status().await;
    ran.is_ok_and(|status| status.success())
}

/// The beginning of a command that runs with mounts of its own, which end with it. `None` where this user may not mount.
pub async fn own_mounts() -> Option<&'static [&'static str]> {
    for unshare in [&["unshare", "--mount"][..], &["unshare", "--map-root-user", "--mount"]] {
        let probe = ["sh", "-c", "mount -t tmpfs tmpfs /tmp"];
        if can(&[unshare, &probe].concat()).await {
            return Some(unshare);
        }
    }
    skipped("this user may not mount a file system, not even one of its own");
    None
}

/// As many files as this process may have open, from now on; servers that it starts later may have as many.
pub async fn most_files() -> u32 {
    let limits = std::fs::read_to_string("/proc/self/limits").expect("Linux");
    let line = limits.lines().find(|line| line.starts_with("Max open files")).expect("a limit");
    let maximum = line.split_whitespace().nth(4).expect("soft, then hard");
    let (me, limit) = (std::process::id().to_string(), format!("--nofile={maximum}:{maximum}"));
    assert!(can(&["prlimit", "--pid", &me, &limit]).await, "up to the maximum everybody may");
    maximum.parse().unwrap_or(u32::MAX)
}
