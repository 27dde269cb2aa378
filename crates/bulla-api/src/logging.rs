//! Standard error, written so that it can neither block nor panic a server.
//!
//! ```text
//!   tracing, panics ──try_send──▶ bounded queue ──▶ one thread ──▶ standard error
//!                        └─ full ─▶ dropped lines ◀─ write fails ─┘
//! ```

use std::backtrace::{Backtrace, BacktraceStatus};
use std::io::{self, IsTerminal, Write};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::time::Duration;

use tracing_subscriber::EnvFilter;

/// Lines that may wait, and bytes of one line: together they bound the memory that a stalled reader costs.
const LINES_MAX: usize = 4_096;
const LINE_BYTES_MAX: usize = 16 << 10;

/// How long [`flush`] waits for a reader.
const FLUSH_TIME: Duration = Duration::from_secs(1);

static QUEUE: OnceLock<SyncSender<Message>> = OnceLock::new();
static DROPPED: AtomicU64 = AtomicU64::new(0);

enum Message {
    Line(Vec<u8>),
    /// Dropped by the writer when it has come this far.
    Flush(#[expect(dead_code, reason = "its receiver waits for the drop")] mpsc::Sender<()>),
}

/// Sends the log, panics and [`note`]s through the queue from now on.
pub(crate) fn start() {
    QUEUE.get_or_init(|| {
        let (queue, lines) = mpsc::sync_channel(LINES_MAX);
        // Without the thread, every line counts as dropped.
        let _ = std::thread::Builder::new().name("stderr".to_owned()).spawn(move || write_all(lines));
        queue
    });
    // Raft would warn of a server that is down many times a second; that is said once.
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new("info,openraft=error"));
    // A second call finds the first one's subscriber, which is as good.
    let _ = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_ansi(io::stderr().is_terminal())
        .with_writer(|| Queued)
        .try_init();
    std::panic::set_hook(Box::new(|panic| {
        let (thread, backtrace) = (std::thread::current(), Backtrace::capture());
        note(&format!("thread '{}' {panic}", thread.name().unwrap_or("<unnamed>")));
        if backtrace.status() == BacktraceStatus::Captured {
            note(&backtrace.to_string());
        }
        if thread.name() == Some("main") {
            flush();
        }
    }));
}

/// Writes a line to standard error. If that fails, there is nowhere left to say so.
pub(crate) fn note(text: &str) {
    send(format!("{text}\n").as_bytes());
}

/// Waits until what was logged is written, for at most a second.
pub(crate) fn flush() {
    let (reached, wait) = mpsc::channel();
    if QUEUE.get().is_some_and(|queue| queue.try_send(Message::Flush(reached)).is_ok()) {
        let _written_or_late = wait.recv_timeout(FLUSH_TIME);
    }
}

/// How many lines were lost because the queue was full or standard error failed.
pub(crate) fn dropped_lines() -> u64 {
    DROPPED.load(Ordering::Relaxed)
}

fn send(line: &[u8]) {
    let Some(queue) = QUEUE.get() else { return drop(io::stderr().write_all(line)) };
    let line = match line.len() > LINE_BYTES_MAX {
        true => format!("{} ...\n", String::from_utf8_lossy(&line[..LINE_BYTES_MAX])).into_bytes(),
        false => line.to_vec(),
    };
    if queue.try_send(Message::Line(line)).is_err() {
        DROPPED.fetch_add(1, Ordering::Relaxed);
    }
}

fn write_all(messages: Receiver<Message>) {
    for message in messages {
        if let Message::Line(line) = message
            && io::stderr().write_all(&line).is_err()
        {
            DROPPED.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// The subscriber writes each event with one call.
struct Queued;

impl Write for Queued {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        send(line);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
