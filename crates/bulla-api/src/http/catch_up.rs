//! Understands the requests of one body, and gives a follower a moment to know what they speak of.

use std::sync::Arc;
use std::time::Duration;

use bulla_client::{Page, PageQuery, TransferRequest};
use bulla_node::{Item, Ledger, Node};

use super::app::{App, Length};
use super::errors::{ApiError, Cause};
use super::prepare::{Preparation, needs_lookup};

/// How long a follower waits for a record that its leader has and it has not.
pub(super) const CATCH_UP: Duration = Duration::from_secs(1);

/// One item for each request, in their order, or what is wrong with it.
///
/// # Errors
/// Only when this node cannot answer at all.
pub(super) async fn prepare(
    app: &App,
    requests: Vec<TransferRequest>,
    atomic: bool,
) -> Result<Vec<Result<Item, ApiError>>, ApiError> {
    if !requests.iter().any(needs_lookup) {
        let mut preparation = Preparation::new(app.node.ledger_id(), app.node.ledger(), atomic);
        return Ok(requests.iter().map(|request| preparation.item(request)).collect());
    }
    let length = if requests.len() == 1 { Length::Short } else { Length::Long };
    let requests = Arc::new(requests);
    let attempt = || {
        let requests = requests.clone();
        app.read_of(length, move |node, ledger| {
            let mut preparation = Preparation::new(node.ledger_id(), ledger, atomic);
            Ok(requests.iter().map(|request| preparation.item(request)).collect::<Vec<_>>())
        })
    };
    until_known(app, attempt, |prepared: &Vec<_>| lacks(prepared)).await
}

/// Attempts something once more, if the outcome lacks something, as soon as this node has what its leader has by now.
///
/// A follower may be a moment behind: what the leader acknowledged to this very caller may be
/// unknown here. So unknown is believed only then.
///
/// # Errors
/// Those of the attempt, and [`Cause::NotReady`] when this node hears from no leader, or is far behind it: what is unknown may
/// well be there.
pub(super) async fn until_known<T, A>(
    app: &App,
    attempt: impl Fn() -> A,
    lacks: impl Fn(&T) -> bool,
) -> Result<T, ApiError>
where
    A: Future<Output = Result<T, ApiError>>,
{
    let outcome = attempt().await?;
    if !lacks(&outcome) {
        return Ok(outcome);
    }
    if app.node.catch_up(CATCH_UP).await { attempt().await } else { Err(Cause::NotReady.into()) }
}

/// Reads something that is there, if the caller is right: what was recorded a moment ago is not denied, by no server.
///
/// # Errors
/// As [`until_known`].
pub(super) async fn read_known<T, R>(app: &App, length: Length, read: R) -> Result<T, ApiError>
where
    T: Send + 'static,
    R: Fn(&Node, &Ledger) -> Result<T, ApiError> + Send + Sync + 'static,
{
    read_unless(app, length, read, |_| false).await
}

/// As [`read_known`], for a list: that there is nothing in it is not said either before this node has what its leader has.
/// Whoever is told that nobody has any of an asset may issue what is there already.
///
/// # Errors
/// As [`until_known`].
pub(super) async fn read_list<T, R>(app: &App, query: &PageQuery, read: R) -> Result<Page<T>, ApiError>
where
    T: Send + 'static,
    R: Fn(&Node, &Ledger) -> Result<Page<T>, ApiError> + Send + Sync + 'static,
{
    let is_first = query.after.is_none();
    read_unless(app, Length::Long, read, |page| is_first && page.items.is_empty() && page.next.is_none()).await
}

async fn read_unless<T, R>(app: &App, length: Length, read: R, lacks: impl Fn(&T) -> bool) -> Result<T, ApiError>
where
    T: Send + 'static,
    R: Fn(&Node, &Ledger) -> Result<T, ApiError> + Send + Sync + 'static,
{
    let read = Arc::new(read);
    let attempt = || {
        let read = read.clone();
        app.read_of(length, move |node, ledger| match read(node, ledger) {
            Err(error) if !error.is_absent() => Err(error),
            found => Ok(found),
        })
    };
    until_known(app, attempt, |found| found.as_ref().map_or(true, &lacks)).await?
}

fn lacks(prepared: &[Result<Item, ApiError>]) -> bool {
    prepared.iter().any(|item| item.as_ref().is_err_and(ApiError::is_unknown))
}
