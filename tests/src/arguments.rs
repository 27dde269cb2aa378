//! The arguments of the programs here: names, and what follows some of them.

use std::str::FromStr;

/// What a program was called with.
#[derive(Debug)]
pub struct Arguments(Vec<String>);

impl Arguments {
    /// Those of this process.
    pub fn given() -> Self {
        Self(std::env::args().skip(1).collect())
    }

    /// Ends the process with 2, and says which names there are, when another one is among them. One that is misspelt would
    /// have something else done than was meant, for a long time.
    pub fn allow_only(&self, names: &[&str]) {
        if let Some(other) = self.0.iter().find(|given| given.starts_with('-') && !names.contains(&given.as_str())) {
            eprintln!("there is no {other}; there are {}", names.join(", "));
            std::process::exit(2);
        }
    }

    /// All of them, in order.
    pub fn all(&self) -> &[String] {
        &self.0
    }

    /// Whether a name is among them.
    pub fn has(&self, name: &str) -> bool {
        self.0.iter().any(|argument| argument == name)
    }

    /// What follows a name; `None` when that is not among them.
    ///
    /// # Panics
    /// When nothing of that kind follows it.
    pub fn value<T: FromStr>(&self, name: &str) -> Option<T> {
        let at = self.0.iter().position(|argument| argument == name)?;
        let value = self.0.get(at + 1).and_then(|value| value.parse().ok());
        Some(value.unwrap_or_else(|| panic!("what follows {name} is missing, or cannot be read")))
    }
}
