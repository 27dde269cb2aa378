//! A directory in which a test runs the program as a user would, with `bulla serve` in the background.

use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};

use bulla_api::ports::free_port;
use serde_json::Value;
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};

use crate::embedded::PATIENCE;

/// An empty working directory, and a free port that its commands talk to.
pub struct Shell {
    program: PathBuf,
    directory: TempDir,
    port: u16,
}

/// A running `bulla serve`; it is killed when this is dropped.
pub struct Serving {
    process: Child,
    /// What it printed when it was ready.
    pub ready: Value,
}

impl Shell {
    /// `program` is `env!("CARGO_BIN_EXE_bulla-under-test")`.
    pub fn new(program: &str) -> Shell {
        let directory = TempDir::new().expect("a temporary directory");
        Shell { program: program.into(), directory, port: free_port().expect("a free port") }
    }

    /// A path in the working directory.
    pub fn path(&self, name: impl AsRef<Path>) -> PathBuf {
        self.directory.path().join(name)
    }

    /// The port of `BULLA_URL`.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// The program with these arguments, not started yet.
    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command.args(arguments).current_dir(self.directory.path()).stdin(Stdio::null()).kill_on_drop(true);
        command.env("BULLA_URL", format!("http://127.0.0.1:{}", self.port));
        command.env_remove("BULLA_POLICY").env_remove("BULLA_CA").env_remove("BULLA_TOKEN");
        command
    }

    /// Runs a command, which must end.
    pub async fn run(&self, arguments: &[&str]) -> Output {
        let ended = tokio::time::timeout(PATIENCE, self.command(arguments).output()).await;
        ended.unwrap_or_else(|_| panic!("bulla {} does not end", arguments.join(" "))).expect("the program starts")
    }

    /// Runs a command that must succeed, and returns what it printed.
    pub async fn succeed(&self, arguments: &[&str]) -> String {
        let output = self.run(arguments).await;
        assert!(output.status.success(), "bulla {} failed: {output:?}", arguments.join(" "));
        String::from_utf8(output.stdout).expect("UTF-8")
    }

    /// The same with `--json`.
    pub async fn json(&self, arguments: &[&str]) -> Value {
        serde_json::from_str(&self.succeed(&[&["--json"], arguments].concat()).await).expect("JSON")
    }

    /// Runs a command that must exit with 2, and returns its error.
    pub async fn refused(&self, arguments: &[&str]) -> String {
        let output = self.run(arguments).await;
        assert_eq!(output.status.code(), Some(2), "bulla {}: {output:?}", arguments.join(" "));
        String::from_utf8(output.stderr).expect("UTF-8")
    }

    /// Starts the one-node ledger in `data` on the port of `BULLA_URL`.
    pub async fn serve_data(&self, data: &str) -> Serving {
        self.serve(&["--data", data, "--listen", &format!("127.0.0.1:{}", self.port)]).await
    }

    /// Starts `bulla serve` with these arguments, and waits until it is ready.
    pub async fn serve(&self, arguments: &[&str]) -> Serving {
        let log = self.path("serve.log");
        let file = std::fs::File::options().create(true).append(true).open(&log).expect("a log file");
        let mut command = self.command(&[&["--json", "serve"], arguments].concat());
        let mut process = command.stdout(Stdio::piped()).stderr(file).spawn().expect("the program starts");
        let mut lines = BufReader::new(process.stdout.as_mut().expect("a pipe")).lines();
        let line = tokio::time::timeout(PATIENCE, lines.next_line()).await.ok().and_then(|line| line.ok()?);
        let line = line.unwrap_or_else(|| panic!("it did not start:\n{}", std::fs::read_to_string(log).unwrap()));
        Serving { process, ready: serde_json::from_str(&line).expect("JSON") }
    }
}

impl Serving {
    /// Sends SIGTERM, and waits for a clean exit.
    pub async fn stop(mut self) {
        let pid = self.process.id().expect("it runs").to_string();
        assert!(Command::new("kill").args(["-TERM", &pid]).status().await.expect("the program kill").success());
        let ended = tokio::time::timeout(PATIENCE, self.process.wait()).await.expect("it stops").expect("it ran");
        assert!(ended.success(), "{ended}");
    }
}
