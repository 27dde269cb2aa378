//! Why a call of the client gave no answer that the caller may rely on.

use bulla_ledger::{DecodeError, NameError};
use bulla_sealing::{MalformedNote, PromiseError, ReceiptError, SealError};
use uuid::Uuid;

use crate::{AssetProofError, AuditError, CompactError, CustodyProofError, NotCounted, Problem, TimestampError};

/// Why a call failed.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The client was made without endpoints.
    #[error("a client needs at least one endpoint, such as http://127.0.0.1:7400")]
    NoEndpoint,
    /// An endpoint is no `http` or `https` URL.
    #[error("{endpoint:?} is no URL of a server, such as http://127.0.0.1:7400 or https://ledger.example.org")]
    BadEndpoint {
        /// What was given.
        endpoint: String,
    },
    /// The authorities that were given cannot vouch for anybody.
    #[error("the certificate of the authority cannot be used: {what}")]
    BadAuthority {
        /// What is wrong with it.
        what: String,
    },
    /// The token has something in it that no token has.
    #[error("the token is none: it is one word, as `bulla token create` printed it")]
    BadToken,
    /// Everybody between here and the server could read the token, and use it.
    #[error("no token is sent to {endpoint}: it would travel unencrypted; use https")]
    TokenInTheClear {
        /// To whom it would have been sent.
        endpoint: String,
    },
    /// The HTTP client cannot be set up, or no endpoint answered within the attempts allowed.
    #[error("no server answered")]
    Unreachable(#[source] reqwest::Error),
    /// The server said no, and asking again would not change that or did not.
    #[error("the server answered {0}")]
    Refused(Box<Problem>),
    /// Nobody knows whether it was recorded: an answer was lost, or there was none in time. Send it again with these record
    /// ids, and it takes effect once; with others it could twice.
    #[error("it may have been recorded, under {}, and nobody said so", listed(.record_ids))]
    Undecided {
        /// Those of the requests, in their order, also where the client made them.
        record_ids: Vec<Uuid>,
        /// How the last attempt ended.
        source: Box<ClientError>,
    },
    /// The answer is not one that this API gives.
    #[error("the answer with status {status} from {endpoint} is not one of this API: {what}")]
    Unintelligible {
        /// Who gave it.
        endpoint: String,
        /// Its HTTP status.
        status: u16,
        /// What is wrong with it.
        what: String,
    },
    /// A compact answer body cannot be read.
    #[error("the compact answers cannot be read")]
    Compact(#[from] CompactError),
    /// The answer is about something else than what was asked for.
    #[error("asked for {asked}, the server answered about {answered}")]
    SomethingElse {
        /// What was asked for.
        asked: String,
        /// What the answer is about.
        answered: String,
    },
    /// Receipts and checkpoints are only returned verified, and that takes a policy.
    #[error("give the client a policy: receipts and checkpoints are not returned unverified")]
    NoPolicy,
    /// The receipt does not prove what it says.
    #[error("the receipt does not prove its record")]
    Receipt(#[from] ReceiptError),
    /// The promise is no word of a server of the policy.
    #[error("the promise is not one that a server of the policy gave")]
    Promise(#[from] PromiseError),
    /// The proof does not prove what is so of the asset.
    #[error("the proof does not prove what is so of the asset")]
    AssetProof(#[from] AssetProofError),
    /// The certificate does not prove what it says.
    #[error("the certificate does not prove what it says")]
    Certificate(#[from] CustodyProofError),
    /// What was asked for is that of a party, and there is no such thing.
    #[error(transparent)]
    NotCounted(#[from] NotCounted),
    /// A receipt proves a leaf that this version cannot read as a record.
    #[error("the receipt proves a leaf that is no record this version can read")]
    Record(#[from] DecodeError),
    /// The checkpoint is not a signed note.
    #[error("the checkpoint is not a signed note")]
    Note(#[from] MalformedNote),
    /// The checkpoint is not sealed under the policy.
    #[error("the checkpoint is not sealed under the policy")]
    Seal(#[from] SealError),
    /// Every server of the policy signed two logs that exclude each other, which honest servers never do.
    #[error(
        "two histories are signed: what the server shows now excludes what was seen before; keep both and rely on neither"
    )]
    TwoHistories {
        /// The signed checkpoint that was seen before, verbatim. With the other one it proves it to anybody.
        seen: String,
        /// The answer that has another one, verbatim.
        shown: String,
    },
    /// No server shows as much of the log as was seen before. Each may only be late; or the log was set back.
    #[error(
        "the log had {seen} sealed leaves before, and no server shows more than {shown} now; ask again, and then the operator"
    )]
    Rollback {
        /// Leaves of the largest checkpoint that was seen.
        seen: u64,
        /// Leaves of the one that was shown last.
        shown: u64,
    },
    /// The tiles of the server do not show the log that was signed, or that it continues the one that was seen before.
    #[error("the server does not show the log that was signed")]
    Log(#[source] Box<AuditError>),
    /// The timestamp is none, or not one of the seal that came with it.
    #[error("the timestamp is not one of this seal")]
    Timestamp(#[from] TimestampError),
    /// A name breaks the rules for names.
    #[error("this is not a name of this ledger")]
    Name(#[from] NameError),
}

impl ClientError {
    /// Whether the answer was checked and is wrong. If not, there was none, or none that this version can judge.
    pub fn is_refuted(&self) -> bool {
        match self {
            ClientError::Receipt(error) => !error.is_unknown(),
            ClientError::Promise(error) => !error.is_unknown(),
            ClientError::AssetProof(error) => !error.is_unknown(),
            ClientError::Certificate(error) => !error.is_unknown(),
            ClientError::Log(error) => error.proves_tampering(),
            ClientError::Undecided { source, .. } => source.is_refuted(),
            ClientError::Seal(_)
            | ClientError::Timestamp(_)
            | ClientError::NotCounted(_)
            | ClientError::SomethingElse { .. }
            | ClientError::TwoHistories { .. } => true,
            _ => false,
        }
    }

    /// The same failure, of acts that may have been recorded in spite of it.
    pub(crate) fn undecided(self, record_ids: Vec<Uuid>) -> ClientError {
        match self {
            ClientError::Undecided { source, .. } => ClientError::Undecided { record_ids, source },
            source => ClientError::Undecided { record_ids, source: Box::new(source) },
        }
    }
}

fn listed(record_ids: &[Uuid]) -> String {
    match record_ids {
        [record_id] => format!("record id {record_id}"),
        several => format!("{} record ids", several.len()),
    }
}

impl From<AuditError> for ClientError {
    fn from(error: AuditError) -> ClientError {
        match error {
            AuditError::Client(error) => error,
            other => ClientError::Log(Box::new(other)),
        }
    }
}
