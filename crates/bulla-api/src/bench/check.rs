//! Whether everything is where the callers have put it, in blocks that verify and that all servers have.

use std::ops::{Range, RangeInclusive};
use std::path::Path;

use bulla_client::{AssetView, AuditError, Client, HoldingView, Named, PageQuery, Replay, SealedTiles, TILE_WIDTH};
use bulla_node::{BlockFiles, read_ahead};
use bulla_sealing::{Checkpoint, Policy};
use futures::future::try_join_all;
use tokio::time::{sleep, timeout};

use super::sealing::{self, LOOK_AGAIN, SEALS_IN};
use super::work::{Extent, Goods, ISSUED, Share};
use crate::cli::{Failure, chain};
use crate::scratch::Cluster;

/// Holds what the servers say against what was sent.
pub(super) async fn positions(extent: Extent, shares: &[Share], client: &Client) -> Result<(), Failure> {
    match extent.goods {
        Goods::Unique => holders(extent, shares, client).await,
        Goods::Quantity => balances(extent, shares, client).await,
    }
}

/// Blocks that some servers have alike.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Blocks {
    pub(super) leaves: u64,
    /// Of their files, on one server.
    pub(super) bytes: u64,
}

/// Waits until each of these servers knows the blocks of these heights to be sealed, and compares their files.
pub(super) async fn alike(heights: RangeInclusive<u64>, servers: &[Client]) -> Result<Blocks, Failure> {
    try_join_all(servers.iter().map(|server| sealing::wait(server, *heights.end()))).await?;
    let mut all = Blocks::default();
    for height in heights {
        let blocks = try_join_all(servers.iter().map(|server| server.block(height))).await?;
        if blocks.iter().any(|block| block.file_digest != blocks[0].file_digest) {
            return Err(wrong(format!("the servers have different files of block {height}")));
        }
        all.leaves += blocks[0].leaf_index + 1 - blocks[0].first_leaf;
        all.bytes += blocks[0].file_bytes;
    }
    Ok(all)
}

/// Verifies all block files of the first server under the signatures of all; how many there are.
pub(crate) async fn files(cluster: &Cluster) -> Result<u64, Failure> {
    let (data, policy) = (cluster.data(0).to_owned(), cluster.policy()?);
    let signed = cluster.client_at(0)?.checkpoint().await?.sealed.checkpoint;
    let verified = tokio::task::spawn_blocking(move || replay(&data, &policy, &signed)).await;
    verified
        .map_err(|error| Failure::caused("the verification ended early", &error))?
        .map_err(|error| wrong(chain(&*error)))
}

fn replay(data: &Path, policy: &Policy, signed: &Checkpoint) -> Result<u64, Unverified> {
    let (files, mut replay) = (BlockFiles::open(data)?, Replay::new(policy));
    let read = |height| files.read(height, 0);
    read_ahead(files.blocks(), read, |_, block| -> Result<(), Unverified> {
        let block = block?;
        // One that does not follow is missed in the end.
        if block.first_leaf == replay.size() && replay.size() < signed.size {
            replay.block(&block.leaves().collect::<Vec<_>>(), block.records(), block.header_hash())?;
        }
        Ok(())
    })?;
    replay.finish(signed)?;
    Ok(replay.blocks())
}

type Unverified = Box<dyn std::error::Error + Send + Sync>;

/// Reads these leaves of the log under a checkpoint that all servers have signed.
pub(crate) async fn sealed(leaves: Range<u64>, client: &Client) -> Result<(), Failure> {
    // One that is to have the cosignatures of witnesses comes later than the seal.
    let covering = async {
        loop {
            let signed = client.checkpoint().await?.sealed.checkpoint;
            if signed.size >= leaves.end {
                return Ok::<_, Failure>(signed);
            }
            sleep(LOOK_AGAIN).await;
        }
    };
    let late = |_| Failure::could_not(format!("no checkpoint has all that was sent, {SEALS_IN:?} after it was sealed"));
    let signed = timeout(SEALS_IN, covering).await.map_err(late)??;
    let read = async {
        let mut tiles = SealedTiles::open(client, &signed).await?;
        for index in leaves.start / TILE_WIDTH..leaves.end.div_ceil(TILE_WIDTH) {
            tiles.entries(index).await?;
        }
        Ok(())
    };
    read.await.map_err(|error: AuditError| wrong(chain(&error)))
}

async fn holders(extent: Extent, shares: &[Share], client: &Client) -> Result<(), Failure> {
    let mut seen = 0;
    let check = |view: AssetView| {
        let (_, asset) = view.asset_id.as_u64_pair();
        // A ledger that ran before has others.
        if view.asset_id == extent.asset(asset).0 {
            let expected = shares.iter().find_map(|share| share.holder(asset)).map(|holder| holder.0);
            if view.holder != expected {
                return Err(wrong(format!("asset {} is with {:?}, not with {expected:?}", view.asset_id, view.holder)));
            }
            seen += 1;
        }
        Ok(())
    };
    PageQuery::walk(async |page| client.assets(page).await, check).await?;
    match seen == extent.assets {
        true => Ok(()),
        false => Err(wrong(format!("there are {seen} assets, not {}", extent.assets))),
    }
}

async fn balances(extent: Extent, shares: &[Share], client: &Client) -> Result<(), Failure> {
    let (asset, mut seen) = (Named::Id(extent.asset(0).0), 0);
    let check = |position: HoldingView| {
        let (_, party) = position.party_id.as_u64_pair();
        let got: i64 = shares.iter().map(|share| share.balance(party)).sum();
        let expected = ISSUED.checked_add_signed(got.into());
        let has = position.available.as_ref().and_then(|available| available.units(0).ok());
        if has != expected {
            return Err(wrong(format!("party {} has {has:?}, not {expected:?}", position.party_id)));
        }
        seen += 1;
        Ok(())
    };
    PageQuery::walk(async |page| client.positions(&asset, page).await, check).await?;
    match seen == extent.parties {
        true => Ok(()),
        false => Err(wrong(format!("{seen} parties have something, not {}", extent.parties))),
    }
}

fn wrong(what: String) -> Failure {
    Failure::no(format!("there are no figures, for the ledger is not what was recorded: {what}"))
}
