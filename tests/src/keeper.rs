//! A process that keeps a network or mounts of its own for as long as somebody wants them.

use std::ffi::OsStr;
use std::io::{BufRead, BufReader, Read};
use std::process::{Child, Command, Stdio};

/// The process; it ends with this.
pub struct Keeper(Child);

impl Keeper {
    /// Has `unshare` make what is to be kept, such as `--net`, and prepares it with a script in the shell.
    ///
    /// # Errors
    /// Why this user cannot have it.
    pub fn start(kept: &str, script: &str, arguments: &[&OsStr]) -> Result<Keeper, String> {
        // It ends when nobody writes to it any more, however this process ends, and says when all is there.
        let script = format!("{script} && echo here && exec cat");
        let mut keeper = Command::new("unshare");
        keeper.args([kept, "sh", "-c", &script, "sh"]).args(arguments);
        let keeper = keeper.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
        let mut keeper = Keeper(keeper.map_err(|error| format!("the program unshare: {error}"))?);
        let (mut said, mut why) = (String::new(), String::new());
        BufReader::new(keeper.0.stdout.as_mut().expect("a pipe")).read_line(&mut said).expect("readable");
        if said.is_empty() {
            keeper.0.stderr.as_mut().expect("a pipe").read_to_string(&mut why).expect("readable");
            return Err(format!("this user may not have it: {}", why.trim()));
        }
        Ok(keeper)
    }

    /// By which others find what is kept.
    pub fn pid(&self) -> u32 {
        self.0.id()
    }
}

impl Drop for Keeper {
    fn drop(&mut self) {
        // One that has ended already is fine too.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
