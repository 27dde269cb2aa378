//! A `cluster.toml` with the settings that only `bulla serve` reads, and how the file is loaded.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::{ClusterConfig, ClusterFile, ConfigError, Problem, read};

/// Every setting of a `cluster.toml`.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ServerConfig {
    /// The nodes and their settings.
    pub cluster: ClusterConfig,
    /// `entries` of `[access]`; `None` if the file does not say, which means [`EntriesAccess::Public`].
    pub entries: Option<EntriesAccess>,
}

/// Who may read `/tile/entries/*`, the records of the whole log, from a node that asks for tokens.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum EntriesAccess {
    /// Anybody, without a token.
    Public,
    /// Any valid token.
    Reader,
    /// Auditors, operators and admins.
    Auditor,
}

impl ServerConfig {
    /// The longest file that is read, in bytes.
    pub const BYTES_MAX: u64 = 1 << 20;

    /// A new configuration, in which entries need a token.
    #[must_use]
    pub fn new(cluster: ClusterConfig) -> ServerConfig {
        ServerConfig { cluster, entries: Some(EntriesAccess::Reader) }
    }

    /// Reads and checks the file at `path`. Relative paths in it start at its directory, and `~` is the home directory.
    ///
    /// # Errors
    /// [`ConfigError::Unreadable`], or [`ConfigError::Refused`] with every problem found.
    pub fn load(path: &Path) -> Result<ServerConfig, ConfigError> {
        let mut bytes = Vec::new();
        File::open(path)
            .and_then(|file| file.take(Self::BYTES_MAX + 1).read_to_end(&mut bytes))
            .map_err(|source| ConfigError::Unreadable { path: path.to_owned(), source })?;
        let base = path.parent().unwrap_or(Path::new(""));
        let config = text(&bytes).map_err(|problem| vec![problem]).and_then(|text| read(text, Some(base)));
        config.map_err(|problems| ConfigError::Refused { path: Some(path.to_owned()), problems })
    }

    /// As [`ClusterConfig::to_toml`].
    ///
    /// # Panics
    /// As that does.
    #[must_use]
    pub fn to_toml(&self) -> String {
        let mut file = ClusterFile::from(&self.cluster);
        file.access.entries = self.entries;
        toml::to_string(&file).expect("numbers below 2^63, strings and booleans can be written as TOML")
    }
}

fn text(bytes: &[u8]) -> Result<&str, Problem> {
    let problem = |line, what: &str, remedy: &str| Problem { line, what: what.to_owned(), remedy: remedy.to_owned() };
    if bytes.len() as u64 > ServerConfig::BYTES_MAX {
        return Err(problem(1, "the file is larger than 1 MiB", "name the cluster.toml with --config"));
    }
    if matches!(bytes, [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [1..0x80, 0, ..] | [0, 1..0x80, ..]) {
        return Err(problem(1, "the file is UTF-16", "save it as UTF-8"));
    }
    str::from_utf8(bytes).map_err(|error| {
        let line = bytes[..error.valid_up_to()].split(|byte| *byte == b'\n').count();
        problem(line, "this line is not UTF-8", "save the file as UTF-8")
    })
}

#[cfg(test)]
mod tests {
    use super::super::Ports;
    use super::*;

    fn load(change: impl FnOnce(String) -> Vec<u8>) -> Result<ServerConfig, String> {
        let directory = tempfile::tempdir().unwrap();
        let config = ServerConfig::new(ClusterConfig::local("d".as_ref(), &[Ports { http: 7601, peer: 7701 }]));
        std::fs::write(directory.path().join("c.toml"), change(config.to_toml())).unwrap();
        ServerConfig::load(&directory.path().join("c.toml")).map_err(|error| error.to_string())
    }

    #[test]
    fn entries_are_as_the_file_says() {
        let entries = |line: &str| load(|text| text.replace("entries = \"reader\"", line).into()).map(|it| it.entries);
        assert_eq!(entries("entries = 'auditor'"), Ok(Some(EntriesAccess::Auditor)));
        assert_eq!(entries("entries = 'public'"), Ok(Some(EntriesAccess::Public)));
        assert_eq!(entries(""), Ok(None));
        assert!(entries("entries = 'all'").unwrap_err().contains("`public`, `reader`, `auditor`"));
    }

    #[test]
    fn a_file_that_cannot_be_used_is_refused_with_the_cause() {
        let refusals = [
            (load(|text| [b"\n# Z\xfcrich\n", text.as_bytes()].concat()), "line 2: this line is not UTF-8; save"),
            (load(|text| text.encode_utf16().flat_map(u16::to_le_bytes).collect()), "is UTF-16; save it as UTF-8"),
            (load(|text| (text + &"#\n".repeat(1 << 19)).into()), "larger than 1 MiB"),
            (load(|text| text.replace("d/node-1", "s3://bucket/x").into()), "is a URL"),
            (load(|text| (text + "tokens = 'https://example.org/t'\n").into()), "is a URL"),
            (load(|text| text.replace("http = \"", "http = \"http://").into()), "leave out http://"),
        ];
        for (loaded, cause) in refusals {
            let refusal = loaded.unwrap_err();
            assert!(refusal.contains(cause), "{refusal}");
        }
        assert!(load(|text| format!("\u{feff}{}", text.replace('\n', "\r\n")).into()).is_ok());
    }
}
