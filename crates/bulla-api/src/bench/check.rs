//! Whether everything is where the callers have put it, in blocks that verify and that all servers have.

use std::fs;
use std::ops::{Range, RangeInclusive};
use std::path::{Path, PathBuf};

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
    records: u64,
    /// Of their files, on one server.
    pub(super) bytes: u64,
}

impl Blocks {
    /// Fails if they have fewer records than were counted. They may have more, for others may use the ledger too.
    pub(super) fn hold(self, counted: u64) -> Result<(), Failure> {
        match self.records >= counted {
            true => Ok(()),
            false => Err(wrong(format!("its new blocks have {} records, not {counted}", self.records))),
        }
    }
}

/// Waits until each of these servers knows the blocks of these heights to be sealed, and compares the digests that they tell.
pub(super) async fn alike(heights: RangeInclusive<u64>, servers: &[Client]) -> Result<Blocks, Failure> {
    try_join_all(servers.iter().map(|server| sealing::wait(server, *heights.end()))).await?;
    let mut all = Blocks::default();
    for height in heights {
        let blocks = try_join_all(servers.iter().map(|server| server.block(height))).await?;
        if blocks.iter().any(|block| block.file_digest != blocks[0].file_digest) {
            return Err(wrong(format!("the servers have different files of block {height}")));
        }
        all.leaves += blocks[0].leaf_index + 1 - blocks[0].first_leaf;
        all.records += blocks[0].record_count;
        all.bytes += blocks[0].file_bytes;
    }
    Ok(all)
}

/// Verifies all block files of all servers under the signatures of all; how many there are.
pub(crate) async fn files(cluster: &Cluster) -> Result<u64, Failure> {
    let (data, policy) = (directories(cluster), cluster.policy()?);
    let signed = cluster.client_at(0)?.checkpoint().await?.sealed.checkpoint;
    let verified = tokio::task::spawn_blocking(move || verify(&data, &policy, &signed)).await;
    verified
        .map_err(|error| Failure::caused("the verification ended early", &error))?
        .map_err(|error| wrong(chain(&*error)))
}

fn directories(cluster: &Cluster) -> Vec<PathBuf> {
    (0..cluster.len()).map(|at| cluster.data(at).to_owned()).collect()
}

/// Replays the blocks of the first directory; the others must have the same bytes.
fn verify(data: &[PathBuf], policy: &Policy, signed: &Checkpoint) -> Result<u64, Unverified> {
    let first = BlockFiles::open(&data[0])?;
    let blocks = replay(&first, policy, signed)?;
    let read = |path: &Path| fs::read(path).map_err(|error| format!("cannot read {}: {error}", path.display()));
    for other in &data[1..] {
        let other = BlockFiles::open(other)?;
        for (verified, copy) in (0..blocks).map(|height| (first.path(height), other.path(height))) {
            if read(&verified)? != read(&copy)? {
                return Err(format!("{} differs from {}", copy.display(), verified.display()).into());
            }
        }
    }
    Ok(blocks)
}

fn replay(files: &BlockFiles, policy: &Policy, signed: &Checkpoint) -> Result<u64, Unverified> {
    let mut replay = Replay::new(policy);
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

#[cfg(test)]
mod tests {
    use bulla_client::ClusterView;
    use futures::future::join_all;

    use super::super::{Choice, Format, Ids, Line, furnish};
    use super::*;
    use crate::scratch;
    use crate::server::Server;

    const EXTENT: Extent = Extent {
        goods: Goods::Unique,
        choice: Choice::Uniform,
        ids: Ids::Time,
        assets: 10,
        parties: 7,
        callers: 1,
        rejections: 0,
        repeats: 0,
        run: 5,
    };

    /// Servers within this program, which have sealed the furniture.
    async fn furnished(home: &Path, servers: usize, extent: Extent) -> (Cluster, Vec<Server>) {
        let mut cluster = Cluster::prepare(home, servers, |_| ()).unwrap();
        let servers = try_join_all((0..servers).map(|at| cluster.embed(at))).await.unwrap();
        let client = cluster.client_at(0).unwrap();
        let is_up = |view: &ClusterView| view.leader.is_some() && view.sealed_height.is_some();
        scratch::wait(&mut cluster, &client, "a leader", is_up).await.unwrap();
        furnish(extent, client.into()).await.unwrap();
        (cluster, servers)
    }

    fn assert_says<T: std::fmt::Debug>(checked: Result<T, Failure>, what: &str) {
        let said = checked.unwrap_err().to_string();
        assert!(said.contains("there are no figures") && said.contains(what), "{said}");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn there_are_no_figures_when_a_transfer_an_asset_or_a_party_is_missing() {
        for (goods, misplaced) in [(Goods::Unique, "is with"), (Goods::Quantity, "has")] {
            let (home, extent) = (tempfile::tempdir().unwrap(), Extent { goods, ..EXTENT });
            let (cluster, servers) = furnished(home.path(), 1, extent).await;
            let (client, mut shares) = (cluster.client().unwrap(), [extent.share(0)]);
            let (transfers, fates) = shares[0].request(1);
            assert_says(positions(extent, &shares, &client).await, misplaced);

            Line::Client(Format::Compact, cluster.client().unwrap().into()).submit(&transfers, &fates).await.unwrap();
            positions(extent, &shares, &client).await.unwrap();
            assert_says(positions(Extent { assets: 11, parties: 11, ..extent }, &shares, &client).await, "not 11");
            join_all(servers.into_iter().map(Server::end)).await;
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn there_are_no_figures_when_servers_have_other_blocks_or_fewer_records_than_were_counted() {
        let homes = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let ledgers = join_all(homes.iter().map(|home| furnished(home.path(), 1, EXTENT))).await;
        let clients = Vec::from_iter(ledgers.iter().map(|(cluster, _)| cluster.client().unwrap()));
        assert_says(alike(1..=1, &clients).await, "different files of block 1");

        let (blocks, counted) = (alike(1..=1, &clients[..1]).await.unwrap(), EXTENT.furniture().count() as u64);
        blocks.hold(counted).unwrap();
        assert_says(blocks.hold(counted + 1), "18 records, not 19");
        join_all(ledgers.into_iter().flat_map(|(_, servers)| servers).map(Server::end)).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn there_are_no_figures_when_any_server_has_a_changed_block_file() {
        let home = tempfile::tempdir().unwrap();
        let (cluster, servers) = furnished(home.path(), 3, EXTENT).await;
        let signed = cluster.client_at(0).unwrap().checkpoint().await.unwrap().sealed.checkpoint;
        // Or they might mend it.
        join_all(servers.into_iter().map(Server::end)).await;
        let verified = || verify(&directories(&cluster), &cluster.policy().unwrap(), &signed);
        for data in directories(&cluster) {
            let path = BlockFiles::open(&data).unwrap().path(verified().unwrap() - 1);
            let flip = || {
                let mut bytes = fs::read(&path).unwrap();
                bytes[200] ^= 1;
                fs::remove_file(&path).and_then(|()| fs::write(&path, bytes)).unwrap();
            };
            flip();
            let said = verified().unwrap_err().to_string();
            assert!(said.contains(path.to_str().unwrap()), "{said}");
            flip();
        }
    }
}
