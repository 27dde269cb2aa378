//! When each table was sealed, as seen from outside.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use bulla_client::{Client, TableStage};
use tokio::sync::watch;

use crate::cli::Failure;

/// When it was first seen that blocks up to a height are sealed.
pub(super) type Sealed = BTreeMap<u64, Instant>;

/// Looks at the servers until they have sealed the table of this height.
///
/// # Errors
/// As [`watch`].
pub(super) async fn wait(client: &Client, height: u64) -> Result<(), Failure> {
    watch(client, watch::channel(Some(height)).1, drop).await.map(drop)
}

/// Looks at the servers until they have sealed the table that `last` names, and tells of each height as it is `seen` sealed.
///
/// # Errors
/// When that takes longer than [`SEALS_IN`].
pub(super) async fn watch(
    client: &Client,
    last: watch::Receiver<Option<u64>>,
    seen: impl Fn(u64),
) -> Result<Sealed, Failure> {
    let (mut sealed, mut known) = (Sealed::new(), None);
    // From here on one table after the other is asked for: who asks for the cluster has every server asked, and would be a load.
    let mut height = client.cluster().await?.sealed_height.unwrap_or(0);
    loop {
        // One that does not answer now does so in a moment; what it saw meanwhile counts as seen then.
        while client.table(&height.to_string()).await.is_ok_and(|table| table.stage == TableStage::Sealed) {
            sealed.insert(height, Instant::now());
            seen(height);
            height += 1;
        }
        if last.borrow().is_some_and(|last| height > last) {
            return Ok(sealed);
        }
        if last.borrow().is_some() && known.get_or_insert_with(Instant::now).elapsed() > SEALS_IN {
            return Err(Failure::could_not(format!("not everything was sealed {SEALS_IN:?} after the last request")));
        }
        tokio::time::sleep(LOOK_AGAIN).await;
    }
}

/// How long the last table may take to be sealed.
pub(super) const SEALS_IN: Duration = Duration::from_secs(120);
pub(super) const LOOK_AGAIN: Duration = Duration::from_millis(10);
