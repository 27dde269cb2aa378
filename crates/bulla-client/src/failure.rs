//! How one attempt failed, and whether what it asked for may have been done all the same.

use std::time::Duration;

use crate::ClientError;

/// Why one attempt gave nothing, and whether another one may.
pub(crate) enum Failure {
    Final(ClientError),
    Passing(ClientError, Option<Duration>),
}

impl Failure {
    /// See [`may_be_done`].
    pub(crate) fn may_be_done(&self, before: bool) -> bool {
        let (Failure::Final(error) | Failure::Passing(error, _)) = self;
        may_be_done(error, before)
    }
}

/// Whether a request may have been done after an attempt that ended so, if it may have been `before`.
pub(crate) fn may_be_done(error: &ClientError, before: bool) -> bool {
    match error {
        ClientError::Unreachable(error) => before || !error.is_connect(),
        // It never came to the ledger that is meant.
        ClientError::Refused(problem) if problem.code == "wrong_ledger" => before,
        ClientError::Refused(problem) => match problem.status {
            // The ledger's word on it: it would know if it had recorded it.
            404 | 409 | 422 => false,
            429 | 507 => before,
            // It was turned away at the door, whatever became of an earlier attempt.
            _ => before || problem.retryable,
        },
        // Something on the way did not let it pass; with 408 it may have waited for the answer.
        ClientError::Unintelligible { status: 300..=407 | 409..=499, .. } => before,
        _ => true,
    }
}

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Failure {
        Failure::Final(error)
    }
}
