//! What ails one server alone: a disk that fails or is slow, a kill in the middle of a write, a clock that is wrong.

use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};

/// From now on, no fsync of this process succeeds, for as long as what is returned is kept.
///
/// # Errors
/// Why that cannot be had here.
pub async fn fail_disk(pid: u32) -> Result<Child, String> {
    at_fsync(pid, &[], "error=EIO").await
}

/// From now on, every fsync of this process takes so much longer, for as long as what is returned is kept.
///
/// # Errors
/// Why that cannot be had here.
pub async fn slow_disk(pid: u32, by: Duration) -> Result<Child, String> {
    at_fsync(pid, &[], &format!("delay_enter={}", by.as_micros())).await
}

/// Kills this process when one of its threads comes to its `nth` fsync of these files, if what is returned is kept so long.
///
/// # Errors
/// Why that cannot be had here.
pub async fn kill_at_fsync(pid: u32, files: &[PathBuf], nth: u32) -> Result<Child, String> {
    at_fsync(pid, files, &format!("signal=KILL:when={nth}")).await
}

/// What a server is started through for the same to happen to it, from its first moment on.
///
/// # Errors
/// Why that cannot be had here.
pub async fn doomed_at_fsync(files: &[PathBuf], nth: u32) -> Result<Vec<String>, String> {
    let tried = Command::new("strace").args(["--daemonize", "--output=/dev/null", "true"]).output().await;
    tried.ok().filter(|tried| tried.status.success()).ok_or("there is no program strace, or it may trace nothing")?;
    let becomes_it = ["strace", "--daemonize"].map(str::to_owned);
    Ok(becomes_it.into_iter().chain(injection(files, &format!("signal=KILL:when={nth}"))).collect())
}

/// What has strace make something happen at the fsyncs of these files, or of all if none is named.
fn injection(files: &[PathBuf], what: &str) -> Vec<String> {
    let inject = format!("--inject=fsync,fdatasync:{what}");
    let others = ["--follow-forks", "--trace=fsync,fdatasync", &inject, "--output=/dev/null"].map(str::to_owned);
    files.iter().map(|file| format!("--trace-path={}", file.display())).chain(others).collect()
}

async fn at_fsync(pid: u32, files: &[PathBuf], what: &str) -> Result<Child, String> {
    let mut strace = Command::new("strace");
    strace.args(injection(files, what)).args(["--attach", &pid.to_string()]);
    let strace = strace.stdin(Stdio::null()).stderr(Stdio::piped()).kill_on_drop(true).spawn();
    let mut strace = strace.map_err(|error| format!("the program strace, which makes an fsync fail: {error}"))?;
    let mut says = BufReader::new(strace.stderr.take().expect("a pipe")).lines();
    let line = says.next_line().await.expect("readable").unwrap_or_default();
    if !line.contains("attached") {
        return Err(format!("strace may not make an fsync fail: {line}"));
    }
    // It says more, and would wait for somebody to read it.
    tokio::spawn(async move { while let Ok(Some(_)) = says.next_line().await {} });
    Ok(strace)
}

/// What a server is started through for its clock to be an hour behind.
///
/// # Errors
/// Why that cannot be had here.
pub async fn hour_behind() -> Result<[String; 4], String> {
    // The program would stay between a server and its signals, so only its library is used.
    let asked = Command::new("faketime").args(["-f", "-1h", "printenv", "LD_PRELOAD"]).output().await;
    let answer = asked.ok().filter(|answer| answer.status.success());
    let answer = answer.ok_or("there is no program faketime, which sets the clock of one process")?;
    let library = String::from_utf8_lossy(&answer.stdout);
    let library = format!("LD_PRELOAD={}", library.trim());
    Ok(["env", &library, "FAKETIME=-1h", "FAKETIME_DONT_FAKE_MONOTONIC=1"].map(str::to_owned))
}
