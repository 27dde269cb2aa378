//! How a command ends: its exit code, and one sentence when it did not do what it was asked.

use std::error::Error;
use std::fmt;
use std::iter::successors;
use std::path::Path;
use std::process::ExitCode;

use bulla_client::{AuthorityError, ClientError, Problem, TimestampError};
use bulla_sealing::{MalformedNote, MalformedPromise, MalformedProof, MalformedReceipt, PromiseError, SealError};
use serde_json::json;

use super::visible;
use crate::files;

/// The exit codes, as `bulla --help` lists them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Exit {
    /// Done.
    Done = 0,
    /// The ledger said no, or verification proved that something was changed.
    No = 1,
    /// It could not be done.
    CouldNot = 2,
    /// No server answered, or none can serve now.
    Unreachable = 3,
    /// Recorded, but not sealed in time.
    NotSealed = 4,
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> ExitCode {
        ExitCode::from(exit as u8)
    }
}

/// Why a command did not do what it was asked, in a sentence that says what to do about it.
#[derive(Debug)]
pub(crate) struct Failure {
    /// The exit code.
    pub(crate) exit: Exit,
    sentence: String,
    /// The code that the server gave, for programs.
    code: Option<String>,
}

impl Failure {
    fn new(exit: Exit, sentence: impl Into<String>) -> Failure {
        Failure { exit, sentence: sentence.into(), code: None }
    }

    /// The same for programs, on one line.
    pub(crate) fn to_json(&self) -> String {
        visible::json(&json!({ "error": self.sentence, "code": self.code, "exit": self.exit as u8 }).to_string())
    }

    /// The ledger said no, or a proof failed.
    pub(crate) fn no(sentence: impl Into<String>) -> Failure {
        Failure::new(Exit::No, sentence)
    }

    /// It could not be done.
    pub(crate) fn could_not(sentence: impl Into<String>) -> Failure {
        Failure::new(Exit::CouldNot, sentence)
    }

    /// The same, with what caused it.
    pub(crate) fn caused(what: impl fmt::Display, error: &(dyn Error + 'static)) -> Failure {
        Failure::could_not(format!("{what}: {}", chain(error)))
    }

    /// A command that would have ended with `exit` could not print its result. A verdict of tampering keeps its code.
    pub(crate) fn output(exit: Exit, error: &std::io::Error) -> Failure {
        let sentence = format!(
            "cannot write to standard output: {error}; the output is incomplete, but whatever the command changed stays changed"
        );
        Failure::new(if exit == Exit::No { exit } else { Exit::CouldNot }, sentence)
    }

    /// The same, with something to add.
    pub(crate) fn and(mut self, more: &str) -> Failure {
        let end = if self.sentence.ends_with('?') { "" } else { ";" };
        self.sentence = format!("{}{end} {more}", self.sentence);
        self
    }

    /// It is recorded, and not sealed yet.
    pub(crate) fn unsealed(sentence: impl Into<String>) -> Failure {
        Failure::new(Exit::NotSealed, sentence)
    }

    /// Nobody answered.
    pub(crate) fn unreachable(sentence: impl Into<String>) -> Failure {
        Failure::new(Exit::Unreachable, sentence)
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.sentence)
    }
}

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Failure {
        let error = match error {
            ClientError::Undecided { source, .. } => *source,
            error => error,
        };
        match &error {
            ClientError::Unreachable(_) => no_answer(&root_cause(&error)),
            ClientError::Refused(problem) => refused(problem),
            ClientError::NoPolicy => Failure::could_not(
                "this needs a policy, the keys to believe: get one from the operator and give it with --policy FILE",
            ),
            _ if error.is_refuted() => unproven("", &error, "give the policy from when it was sealed"),
            _ => Failure::could_not(chain(&error)),
        }
    }
}

/// Why nobody answered, and what somebody at a shell can do about it.
fn no_answer(cause: &str) -> Failure {
    let to_do = match cause {
        // What the libraries for TLS and for HTTP say when the first bytes are of the other one.
        "received corrupt message of type InvalidContentType" => {
            return Failure::unreachable("the server speaks no https there; write http:// in --url (or BULLA_URL)");
        }
        "invalid HTTP version parsed" => {
            return Failure::unreachable(
                "the server speaks no http there; if it is https, write https:// in --url (or BULLA_URL)",
            );
        }
        _ => cause
            .strip_prefix("invalid peer certificate: ")
            .map_or("is the cluster running, and is --url (or BULLA_URL) one of its servers?", untrusted),
    };
    Failure::unreachable(format!("no server answered ({cause}); {to_do}"))
}

/// What to do about the certificate that a server showed, by what rustls has against it.
fn untrusted(why: &str) -> &'static str {
    match why {
        // An authority that was made again has the same name and another key.
        "UnknownIssuer" | "BadSignature" => {
            "give the certificate of its authority, such as keys/ca.crt, with --ca (or BULLA_CA)"
        }
        _ if why.starts_with("certificate expired") => {
            "the server's certificate has expired, unless this machine's clock is ahead: whoever runs the server makes \
             another one with `bulla keygen --certificates`"
        }
        _ if why.starts_with("certificate not valid yet") => {
            "set this machine's clock, which is behind; or that of whoever made the certificate was ahead"
        }
        _ if why.starts_with("certificate not valid for name") => {
            "write one of the names in --url (or BULLA_URL) for which the certificate is; `bulla keygen --certificates` makes \
             one for the addresses in the configuration"
        }
        _ => "whoever runs the server makes another one with `bulla keygen --certificates`",
    }
}

/// What the server said, with the exit code that its kind has.
fn refused(problem: &Problem) -> Failure {
    let exit = match problem.status {
        _ if problem.retryable => Exit::Unreachable,
        404 | 409 | 410 | 422 => Exit::No,
        400..500 => Exit::CouldNot,
        _ => Exit::Unreachable,
    };
    let mut failure = Failure::new(exit, format!("{} ({})", problem.detail, problem.code));
    failure.code = Some(problem.code.clone());
    match to_do(&problem.code) {
        Some(to_do) => failure.and(to_do),
        None => failure,
    }
}

/// What somebody at a shell can do about a refusal, where the ledger's own sentence cannot know it.
fn to_do(code: &str) -> Option<&'static str> {
    Some(match code {
        "unknown_party" => "`bulla party list` shows the parties there are, `bulla party add` adds one",
        "unknown_class" => "`bulla class list` shows the classes there are, `bulla class add` adds one",
        "unknown_asset" => "`bulla asset list` shows the assets there are, `bulla asset register` registers one",
        "not_the_owner" | "not_the_holder" | "insufficient_quantity" => "`bulla asset show` says who has it",
        "wrong_asset_kind" => {
            "single things have an --owner, quantities a --quantity; `bulla class list` tells which its class is of"
        }
        "token_missing" => "give yours with --token-file FILE, or in BULLA_TOKEN",
        "token_unknown" | "token_expired" | "token_revoked" => "whoever runs the ledger makes another one",
        "wrong_ledger" => "--policy (or BULLA_POLICY) is of one ledger, and --url (or BULLA_URL) of another",
        "exists_with_different_content" => "a new record needs a new --record-id",
        _ => return None,
    })
}

/// What an error comes down to.
fn root_cause(error: &(dyn Error + 'static)) -> String {
    let mut cause = error;
    while let Some(deeper) = cause.source() {
        cause = deeper;
    }
    cause.to_string()
}

/// An error and everything that caused it, on one line.
pub(crate) fn chain(error: &(dyn Error + 'static)) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        let said = cause.to_string();
        // Some libraries repeat the cause in their own message.
        if !text.ends_with(&said) {
            text = format!("{text}: {said}");
        }
        source = cause.source();
    }
    text
}

/// A file that proves nothing. `is_unknown`: it may be right in a format newer than this program.
pub(crate) fn proves_nothing(file: &Path, error: &(dyn Error + 'static), is_unknown: bool) -> Failure {
    let subject = format!("{} proves nothing: ", file.display());
    let failure = unproven(&subject, error, "ask a server for a new one, or give the policy from when it was sealed");
    if is_unknown { Failure { exit: Exit::CouldNot, ..failure } } else { failure }
}

/// Evidence that does not verify. Exit code 1 accuses somebody, so it is kept for what has no innocent explanation.
///
/// After a change of membership a new proof is better than an old policy: whoever has the keys of the former nodes can still
/// sign with them.
fn unproven(subject: &str, error: &(dyn Error + 'static), after_membership: &str) -> Failure {
    let innocent = |cause: &(dyn Error + 'static)| {
        let (seal, promise) = (cause.downcast_ref(), cause.downcast_ref());
        let is_unreadable = cause.is::<MalformedReceipt>()
            || cause.is::<MalformedProof>()
            || cause.is::<MalformedPromise>()
            || cause.is::<MalformedNote>()
            || matches!(cause.downcast_ref(), Some(TimestampError::Malformed { .. } | TimestampError::TooLong));
        let authority = cause.downcast_ref();
        if is_unreadable {
            Some("it may be another kind of file, or cut off, or damaged on its way; get a new copy".to_owned())
        } else if matches!(seal, Some(SealError::NodesMissing { .. } | SealError::LogSignatureMissing))
            || matches!(promise, Some(PromiseError::UnknownSigner { .. }))
        {
            Some(format!("if servers were added or removed since, {after_membership}"))
        } else if matches!(seal, Some(SealError::UnknownOrigin { .. }))
            || matches!(promise, Some(PromiseError::UnknownOrigin { .. }))
        {
            Some(
                "the policy is of another ledger, or from the other side of a restore; give the matching one"
                    .to_owned(),
            )
        } else if matches!(seal, Some(SealError::WitnessesMissing { .. })) {
            Some("witnesses sign a little later than the nodes; ask a server again".to_owned())
        } else if matches!(authority, Some(AuthorityError::Untrusted(_) | AuthorityError::WithoutCertificate)) {
            Some("check that --certificate is this authority's, or verify with `openssl ts -verify`".to_owned())
        } else {
            None
        }
    };
    let sentence = format!("{subject}{}", chain(error));
    match successors(Some(error), |&error| error.source()).find_map(innocent) {
        Some(remedy) => Failure::could_not(sentence).and(&remedy),
        None => Failure::no(sentence),
    }
}

/// Reads a receipt, proof or checkpoint of at most `bytes_max` bytes: see [`files::read_text`].
pub(super) fn read_evidence(file: &Path, bytes_max: usize) -> Result<Vec<u8>, Failure> {
    let text = files::read_text(file, bytes_max);
    text.map(String::into_bytes)
        .map_err(|error| Failure::caused(format_args!("cannot read {}", file.display()), &error))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use rustls::CertificateError::{self, ExpiredContext, NotValidYetContext, UnknownIssuer};
    use rustls::pki_types::UnixTime;

    use super::*;

    #[test]
    fn who_cannot_trust_a_server_is_told_what_helps_against_that() {
        let at = |seconds| UnixTime::since_unix_epoch(Duration::from_secs(seconds));
        let told = |error: CertificateError| no_answer(&rustls::Error::from(error).to_string()).to_string();
        let unknown = told(UnknownIssuer);
        assert!(unknown.contains("--ca"), "{unknown}");
        let expired = told(ExpiredContext { time: at(9), not_after: at(8) });
        assert!(expired.contains("has expired") && expired.contains("keygen --certificates"), "{expired}");
        let early = told(NotValidYetContext { time: at(8), not_before: at(9) });
        assert!(early.contains("clock") && !early.contains("keygen"), "{early}");
        assert!([expired, early].iter().all(|told| !told.contains("--ca")));
    }
}
