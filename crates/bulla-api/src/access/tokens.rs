//! The file of the tokens: who may call, as what, until when, and never the tokens themselves.
//!
//! ```text
//!   token = bulla_<43 characters>      base64url of 32 random bytes; shown once
//!   file  = [[token]] name, role, created, expires, perhaps revoked, sha256
//! ```

use std::path::{Path, PathBuf};
use std::time::SystemTime;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bulla_client::{Digest, Time};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use subtle::ConstantTimeEq;

use super::Role;
use super::end::{Reminder, ends_soon};
use super::reread::FromFiles;
use crate::keygen::{KeyFilesError, read_private, read_text, replace_private};

/// All tokens of a ledger, those that ended as well: their names are never given to others.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Tokens {
    #[serde(default, rename = "token")]
    all: Vec<Token>,
}

/// What is known of a token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Token {
    pub(crate) name: String,
    pub(crate) role: Role,
    pub(crate) created: Time,
    pub(crate) expires: Time,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) revoked: Option<Time>,
    // Last, so that a file that is still being copied never has a token without the line that revokes it.
    sha256: Digest,
}

/// Why somebody who shows a token is not let in.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum NotAdmitted {
    #[error("this server does not know the token")]
    Unknown,
    #[error("the token {name} has expired at {at}")]
    Expired { name: String, at: Time },
    #[error("the token {name} was revoked at {at}")]
    Revoked { name: String, at: Time },
}

/// Why the tokens were not changed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TokenError {
    #[error("{0:?} is no name for a token: use 1 to 64 letters, digits, dots, hyphens, underscores and @")]
    BadName(String),
    #[error("there is a token {0} already, and names are not used again; choose another one")]
    NameTaken(String),
    #[error("there is no token {0}; `bulla token list` shows those there are")]
    NoSuchToken(String),
    #[error("there is no randomness for a token")]
    NoRandomness(#[source] getrandom::Error),
}

impl Tokens {
    /// Those in the file at `path`; none when there is no such file yet.
    pub(crate) fn load(path: &Path) -> Result<Tokens, KeyFilesError> {
        match Tokens::read(&[path.to_owned()]) {
            Err(KeyFilesError::Missing { .. }) => Ok(Tokens::default()),
            read => read,
        }
    }

    /// Puts them into the file at `path`, for its owner alone.
    pub(crate) fn save(&self, path: &Path) -> Result<(), KeyFilesError> {
        let text = toml::to_string(self).expect("strings can be written as TOML");
        replace_private(path, format!("{HEAD}{text}").as_bytes())
    }

    /// In the order in which they were made.
    pub(crate) fn all(&self) -> &[Token] {
        &self.all
    }

    /// Adds a token, and returns what nobody can ever tell again: the token itself.
    pub(crate) fn create(&mut self, name: &str, role: Role, now: Time, expires: Time) -> Result<String, TokenError> {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b".-_@".contains(&byte);
        if !(1..=64).contains(&name.len()) || !name.bytes().all(is_plain) {
            return Err(TokenError::BadName(name.to_owned()));
        }
        if self.all.iter().any(|token| token.name == name) {
            return Err(TokenError::NameTaken(name.to_owned()));
        }
        let mut random = [0; 32];
        getrandom::fill(&mut random).map_err(TokenError::NoRandomness)?;
        let secret = format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(random));
        let sha256 = Digest::from(hash(&secret));
        self.all.push(Token { name: name.to_owned(), role, created: now, expires, revoked: None, sha256 });
        Ok(secret)
    }

    /// Ends a token. Ending it again changes nothing.
    pub(crate) fn revoke(&mut self, name: &str, now: Time) -> Result<&Token, TokenError> {
        let token = self.all.iter_mut().find(|token| token.name == name);
        let token = token.ok_or_else(|| TokenError::NoSuchToken(name.to_owned()))?;
        token.revoked.get_or_insert(now);
        Ok(token)
    }

    /// Those that are not revoked, for a record: each with the beginning of its hash, which tells one that was exchanged.
    /// Of very many it is the newest, and a hash of the others.
    pub(crate) fn in_words(&self) -> String {
        let words = |Token { name, role, expires, sha256, .. }: &Token| {
            format!("{name} ({role}, until {expires}, {})", &sha256.to_string()[..8])
        };
        let mut known = self.all.iter().rev().filter(|token| token.revoked.is_none());
        let told: Vec<String> = known.by_ref().take(TOLD_MAX).map(words).collect();
        let older: Vec<String> = known.map(words).collect();
        match older.len() {
            0 if told.is_empty() => "none".to_owned(),
            0 => told.join(", "),
            more => format!("{}, and {more} older ones ({})", told.join(", "), Digest::from(hash(&older.join(", ")))),
        }
    }

    /// When the next one ends of those by which somebody is let in.
    pub(crate) fn next_end(&self, now: Time) -> Option<Time> {
        self.admitted(now).map(|token| token.expires).min()
    }

    /// Those that end soon, when the log is to be told of them: whoever has one is only refused, once it has ended.
    pub(super) fn ending(&self, reminder: &Reminder, now: Time) -> Vec<&Token> {
        let is_due = self.next_end(now).is_some_and(|end| reminder.is_due(end, now));
        self.admitted(now).filter(|token| is_due && ends_soon(token.expires, now)).collect()
    }

    fn admitted(&self, now: Time) -> impl Iterator<Item = &Token> {
        self.all.iter().filter(move |token| token.revoked.is_none() && token.expires > now)
    }

    /// Whose token this is.
    pub(crate) fn admit(&self, secret: &str, now: Time) -> Result<&Token, NotAdmitted> {
        let hash = hash(secret);
        // All of them are compared, each whole, so that the time tells nothing.
        let is_it = |token: &Token| bool::from(token.sha256.0.0.ct_eq(&hash));
        let found = self.all.iter().fold(None, |found, token| if is_it(token) { Some(token) } else { found });
        let found = found.ok_or(NotAdmitted::Unknown)?;
        let name = || found.name.clone();
        match found.revoked {
            Some(at) => Err(NotAdmitted::Revoked { name: name(), at }),
            None if found.expires <= now => Err(NotAdmitted::Expired { name: name(), at: found.expires }),
            None => Ok(found),
        }
    }
}

impl FromFiles for Tokens {
    fn read(paths: &[PathBuf]) -> Result<Tokens, KeyFilesError> {
        let [path] = paths else { unreachable!("tokens are in one file") };
        toml::from_str(&read_private(path, ADVICE)?).map_err(|error| KeyFilesError::Wrong {
            path: path.clone(),
            what: format!("is no file of tokens: {}", error.message()),
            advice: ADVICE,
        })
    }

    /// A refused file that is still TOML can take rights away, but give none.
    fn salvage(&self, paths: &[PathBuf]) -> Option<Tokens> {
        #[derive(Deserialize)]
        struct Listed {
            role: Role,
            expires: Time,
            revoked: Option<toml::Value>,
            sha256: Digest,
        }
        let file: toml::Table = read_text(paths.first()?, ADVICE).ok()?.parse().ok()?;
        let entries = file.get("token").and_then(toml::Value::as_array).into_iter().flatten();
        let listed: Vec<Listed> = entries.filter_map(|entry| entry.clone().try_into().ok()).collect();
        let kept = |token: &Token| {
            let listed = listed.iter().find(|listed| listed.sha256 == token.sha256 && listed.role == token.role)?;
            let revoked = token.revoked.or(listed.revoked.as_ref().map(|at| at.clone().try_into().unwrap_or(now())));
            Some(Token { expires: token.expires.min(listed.expires), revoked, ..token.clone() })
        };
        Some(Tokens { all: self.all.iter().filter_map(kept).collect() }).filter(|kept| kept != self)
    }

    fn tell(&self, before: &Tokens) {
        for Token { name, role, revoked, .. } in &self.all {
            let known = before.all.iter().find(|known| known.name == *name);
            if known.is_none() {
                tracing::info!(name, %role, "a token was created");
            }
            if revoked.is_some() && known.is_none_or(|known| known.revoked.is_none()) {
                tracing::info!(name, %role, "a token was revoked");
            }
        }
        for Token { name, role, .. } in &before.all {
            if !self.all.iter().any(|token| token.name == *name) {
                tracing::warn!(name, %role, "a token was taken out of the file, and ends without a trace there");
            }
        }
    }
}

/// The present, by this machine's clock.
pub(crate) fn now() -> Time {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).expect("the clock is set after 1970");
    Time::from_micros(since.as_micros() as u64)
}

fn hash(secret: &str) -> [u8; 32] {
    Sha256::digest(secret).into()
}

/// By this, whoever finds one in a repository knows what it is.
const PREFIX: &str = "bulla_";
const HEAD: &str =
    "# Who may call this ledger's servers. Change it with `bulla token`, and copy it to every server.\n\n";
const ADVICE: &str = "make it with `bulla token create`, or copy it whole from another server";

/// So many fit into a payload.
const TOLD_MAX: usize = 100;

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt;

    use super::super::Reread;
    use super::super::end::DAY_US;
    use super::*;

    const fn at(micros: u64) -> Time {
        Time::from_micros(micros)
    }

    #[test]
    fn a_token_admits_its_owner_until_it_expires_or_is_revoked() {
        let mut tokens = Tokens::default();
        let [ada, bob] = ["ada", "bob"].map(|name| tokens.create(name, Role::Reader, at(1), at(10)).unwrap());
        assert_eq!((ada.len(), &ada[..6]), (49, "bulla_"));
        assert_eq!(tokens.admit(&ada, at(9)).unwrap().name, "ada");
        assert_eq!(tokens.admit(&bob, at(9)).unwrap().name, "bob");
        for wrong in ["", "bulla_", &ada[1..], &ada[..48], &format!("{ada}x")] {
            assert_eq!(tokens.admit(wrong, at(9)), Err(NotAdmitted::Unknown), "{wrong}");
        }
        assert_eq!(tokens.admit(&ada, at(10)), Err(NotAdmitted::Expired { name: "ada".to_owned(), at: at(10) }));
        tokens.revoke("ada", at(5)).unwrap();
        assert_eq!(tokens.revoke("ada", at(7)).unwrap().revoked, Some(at(5)));
        assert_eq!(tokens.admit(&ada, at(6)), Err(NotAdmitted::Revoked { name: "ada".to_owned(), at: at(5) }));
        assert!(tokens.admit(&bob, at(6)).is_ok());
        assert!(matches!(tokens.create("ada", Role::Reader, at(7), at(9)), Err(TokenError::NameTaken(_))));
        assert!(matches!(tokens.create("a b", Role::Reader, at(7), at(9)), Err(TokenError::BadName(_))));
        assert!(matches!(tokens.revoke("eve", at(7)), Err(TokenError::NoSuchToken(_))));
    }

    #[test]
    fn the_next_token_to_end_is_one_that_still_lets_somebody_in() {
        let mut tokens = Tokens::default();
        for (name, expires) in [("over", 3), ("revoked", 5), ("next", 7), ("later", 9)] {
            tokens.create(name, Role::Reader, at(1), at(expires)).unwrap();
        }
        tokens.revoke("revoked", at(2)).unwrap();
        assert_eq!([3, 7, 9].map(|now| tokens.next_end(at(now))), [Some(at(7)), Some(at(9)), None]);
    }

    #[test]
    fn the_log_is_told_daily_of_every_token_that_ends_within_thirty_days() {
        let (mut tokens, reminder, day) = (Tokens::default(), Reminder::default(), |day: u64| at(day * DAY_US));
        for (name, expires) in [("import", 100), ("backup", 101), ("revoked", 100), ("later", 200)] {
            tokens.create(name, Role::Reader, at(1), day(expires)).unwrap();
        }
        tokens.revoke("revoked", at(2)).unwrap();
        let told = [69, 72, 72, 73, 100, 101].map(|now| {
            let names = tokens.ending(&reminder, day(now)).into_iter().map(|token| token.name.as_str());
            names.collect::<Vec<_>>().join(" ")
        });
        assert_eq!(told, ["", "import backup", "", "import backup", "backup", ""]);
    }

    #[test]
    fn the_file_is_its_owners_alone_and_does_not_tell_the_token() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("tokens.toml");
        let mut tokens = Tokens::load(&path).unwrap();
        let secret = tokens.create("ada", Role::Admin, at(1), at(10)).unwrap();
        tokens.revoke("ada", at(2)).unwrap();
        tokens.save(&path).unwrap();
        assert_eq!(Tokens::load(&path).unwrap(), tokens);
        assert!(!fs::read_to_string(&path).unwrap().contains(&secret[6..]));
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);

        for (given, tightened) in [(0o660, 0o600), (0o440, 0o400)] {
            fs::set_permissions(&path, fs::Permissions::from_mode(given)).unwrap();
            assert_eq!(Tokens::load(&path).unwrap(), tokens);
            assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, tightened);
        }
        fs::set_permissions(&path, fs::Permissions::from_mode(0o644)).unwrap();
        let refused = Tokens::load(&path).unwrap_err().to_string();
        assert!(refused.contains("chmod 600"), "{refused}");
    }

    #[test]
    fn half_a_file_admits_nobody_who_was_revoked_and_one_that_makes_no_sense_changes_nothing() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("tokens.toml");
        let mut tokens = Tokens::default();
        let [ada, bob] = ["ada", "bob"].map(|name| tokens.create(name, Role::Reader, at(1), at(10)).unwrap());
        tokens.revoke("bob", at(2)).unwrap();
        tokens.save(&path).unwrap();
        let followed = Reread::<Tokens>::open(vec![path.clone()]).unwrap();

        let whole = fs::read(&path).unwrap();
        for length in 0..whole.len() {
            fs::write(&path, &whole[..length]).unwrap();
            let is_admitted = Tokens::load(&path).is_ok_and(|half| half.admit(&bob, at(3)).is_ok());
            assert!(!is_admitted, "{length} bytes");
        }
        fs::write(&path, "nonsense").unwrap();
        followed.now();
        fs::write(&path, &whole).unwrap();
        assert!(followed.now().admit(&ada, at(3)).is_ok());
        fs::write(&path, "still nonsense").unwrap();
        assert!(followed.now().admit(&ada, at(3)).is_ok());
        fs::remove_file(&path).unwrap();
        assert!(followed.now().admit(&ada, at(3)).is_ok());
        Tokens::default().save(&path).unwrap();
        assert_eq!(followed.now().admit(&ada, at(3)), Err(NotAdmitted::Unknown));
    }

    #[test]
    fn a_refused_file_still_ends_the_tokens_that_it_revokes_or_lacks() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("tokens.toml");
        let mut tokens = Tokens::default();
        let mut create = |name| tokens.create(name, Role::Reader, at(1), at(10)).unwrap();
        let [ada, bob, eve] = ["ada", "bob", "eve"].map(&mut create);
        tokens.save(&path).unwrap();
        let followed = Reread::<Tokens>::open(vec![path.clone()]).unwrap();

        let new = tokens.create("new", Role::Admin, at(1), at(10)).unwrap();
        tokens.revoke("bob", at(2)).unwrap();
        tokens.all.retain(|token| token.name != "eve");
        fs::write(&path, toml::to_string(&tokens).unwrap().replace("role =", "team = 'IT'\nrole =")).unwrap();
        let now = followed.now();
        assert!(now.admit(&ada, at(3)).is_ok());
        assert_eq!(now.admit(&bob, at(3)), Err(NotAdmitted::Revoked { name: "bob".to_owned(), at: at(2) }));
        assert_eq!([now.admit(&eve, at(3)), now.admit(&new, at(3))], [const { Err(NotAdmitted::Unknown) }; 2]);
    }
}
