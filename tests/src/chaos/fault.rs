//! What goes wrong, and what is seen of it while callers go on calling.

use std::time::Duration;

use super::ailments::{fail_disk, hour_behind, kill_at_fsync, slow_disk};
use super::links::Flow;
use super::load::Load;
use super::site::Site;
use crate::embedded::until;

/// Answers that must come while a fault lasts, or after it: enough to show that it is not only the last ones on their way.
pub const ENOUGH: u64 = 40;

/// Answers by which it can be told how long the slowest of a hundred take.
pub(super) const MANY: u64 = 1_000;

/// Something that goes wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// Nothing: what the others are compared with.
    Nothing,
    /// Each server is told to stop and is started again. If they had an earlier release, one of them keeps it for the other faults.
    RollingRestart,
    /// A follower is killed.
    FollowerKilled,
    /// The leader is killed.
    LeaderKilled,
    /// The leader is killed between writing and syncing, whatever it is that it writes.
    KilledAtFsync,
    /// The leader is killed, and thousands of callers come to the others at once.
    CallersComeBack,
    /// All are killed at once.
    AllKilled,
    /// All lose their power at once, and with it what they have not synced.
    PowerCut,
    /// The leader sleeps, and does not know it when it wakes up.
    LeaderSleeps,
    /// The leader and the others do not reach each other.
    LeaderCutOff,
    /// The cable of the leader is pulled: also what its callers send vanishes, and nobody hangs up.
    CablePulled,
    /// Nobody hears the leader, but it hears all.
    LeaderUnheard,
    /// Two followers do not reach each other.
    FollowersApart,
    /// The leader and one follower do not reach each other.
    LeaderApart,
    /// Packets are lost between all, and now and then a connection.
    LossyNetwork,
    /// All are far away from each other.
    SlowNetwork,
    /// The clock of a follower is an hour behind.
    ClockBehind,
    /// A follower is removed from the ledger, and added again.
    ServersChange,
    /// The same, and each time the leader is killed when the ledger knows of the change and Raft may not.
    KilledInAChange,
    /// A follower is started a second time, with a copy of its directory.
    Doubled,
    /// A follower is started with an old copy of its directory.
    OldCopy,
    /// The disk of the leader takes more than half a second for each fsync.
    DiskSlow,
    /// The disk of the leader fails.
    DiskFails,
    /// A follower loses its disk, and is replaced by one with a new disk.
    DiskLost,
    /// There is no room on any disk for a while.
    DiskFull,
    /// Callers who mean no good take a server's time and memory.
    HostileCallers,
}

impl Fault {
    /// All of them, in the order in which they happen.
    pub const ALL: [Fault; 26] = [
        Fault::Nothing,
        Fault::HostileCallers,
        Fault::RollingRestart,
        Fault::FollowerKilled,
        Fault::LeaderKilled,
        Fault::KilledAtFsync,
        Fault::CallersComeBack,
        Fault::AllKilled,
        Fault::PowerCut,
        Fault::LeaderSleeps,
        Fault::LeaderCutOff,
        Fault::CablePulled,
        Fault::LeaderUnheard,
        Fault::FollowersApart,
        Fault::LeaderApart,
        Fault::LossyNetwork,
        Fault::SlowNetwork,
        Fault::ClockBehind,
        Fault::ServersChange,
        Fault::KilledInAChange,
        Fault::Doubled,
        Fault::OldCopy,
        Fault::DiskSlow,
        Fault::DiskFails,
        Fault::DiskLost,
        Fault::DiskFull,
    ];

    /// Makes it happen, sees that callers are answered as they should be, and puts an end to it. A sleep or a cut lasts
    /// `at_least` so long.
    ///
    /// # Errors
    /// Why it cannot happen on this machine.
    ///
    /// # Panics
    /// When callers are not answered, or a server does not do what it should.
    pub async fn happen(self, site: &mut Site, load: &Load, at_least: Duration) -> Result<(), String> {
        let lasts = async || {
            tokio::time::sleep(at_least).await;
            load.goes_on(ENOUGH).await;
        };
        match self {
            Fault::Nothing => load.goes_on(MANY).await,
            Fault::RollingRestart => {
                let failed = load.failed();
                let stays_behind = site.stays_behind.take();
                for node_id in site.servers() {
                    if Some(node_id) != stays_behind {
                        site.cluster.upgrade(node_id);
                    }
                    site.cluster.stop_server(node_id).await;
                    load.goes_on(ENOUGH).await;
                    site.cluster.start_server(node_id).await;
                    site.takes_part(node_id).await;
                }
                assert_eq!(load.failed(), failed, "the attempts of a client are enough for a rolling restart");
            }
            Fault::FollowerKilled => {
                let (_, follower) = site.roles().await;
                site.killed(follower, load).await;
            }
            Fault::LeaderKilled => {
                let (leader, _) = site.roles().await;
                site.killed(leader, load).await;
            }
            Fault::KilledAtFsync => {
                let (leader, _) = site.roles().await;
                let _killing = kill_at_fsync(site.cluster.pid(leader), &[], 3).await?;
                assert_eq!(site.cluster.ends(leader).await, None, "{}", site.cluster.log(leader));
                site.cluster.start_server(leader).await;
            }
            Fault::CallersComeBack => site.callers_come_back(load).await,
            Fault::AllKilled => {
                site.kill_all().await;
                site.start_all().await;
            }
            Fault::PowerCut => site.power_cut().await?,
            Fault::LeaderSleeps => {
                let (leader, _) = site.roles().await;
                site.cluster.signal(leader, "STOP").await;
                lasts().await;
                site.cluster.signal(leader, "CONT").await;
            }
            Fault::LeaderCutOff | Fault::LeaderUnheard => {
                let (leader, _) = site.roles().await;
                for other in site.others(leader) {
                    site.links.set(leader, other, Flow::Cut);
                    if self == Fault::LeaderCutOff {
                        site.links.set(other, leader, Flow::Cut);
                    }
                }
                lasts().await;
            }
            Fault::CablePulled => {
                site.is_cabled.clone()?;
                let ((leader, _), cables) = (site.roles().await, site.cluster.cables().expect("it is cabled"));
                cables.pull(leader);
                lasts().await;
                cables.plug_in(leader);
            }
            Fault::FollowersApart => {
                let (leader, follower) = site.roles().await;
                for other in site.others(leader).into_iter().filter(|other| *other != follower) {
                    site.links.set(follower, other, Flow::Cut);
                    site.links.set(other, follower, Flow::Cut);
                }
                lasts().await;
            }
            Fault::LeaderApart => {
                let (leader, follower) = site.roles().await;
                site.links.set(leader, follower, Flow::Cut);
                site.links.set(follower, leader, Flow::Cut);
                lasts().await;
            }
            Fault::LossyNetwork => {
                site.links.set_all(Flow::Lossy);
                load.goes_on(5 * ENOUGH).await;
            }
            Fault::SlowNetwork => {
                site.links.set_all(Flow::Slow(Duration::from_millis(20)));
                load.goes_on(ENOUGH).await;
            }
            Fault::ClockBehind => {
                let through = hour_behind().await?;
                let (_, follower) = site.roles().await;
                site.cluster.stop_server(follower).await;
                site.cluster.start_server_through(&through.each_ref().map(String::as_str), follower).await;
                load.goes_on(ENOUGH).await;
                site.cluster.stop_server(follower).await;
                site.cluster.start_server(follower).await;
            }
            Fault::ServersChange => site.servers_change(load).await,
            Fault::KilledInAChange => site.killed_in_a_change(load).await?,
            Fault::Doubled => site.doubled(load).await,
            Fault::OldCopy => site.old_copy(load).await,
            Fault::DiskSlow => {
                let (leader, _) = site.roles().await;
                let _slow = slow_disk(site.cluster.pid(leader), Duration::from_millis(600)).await?;
                until("another server leads", async || (site.cluster.leader().await != leader).then_some(())).await;
                load.goes_on(ENOUGH).await;
            }
            Fault::DiskFails => {
                let (leader, _) = site.roles().await;
                let failing = fail_disk(site.cluster.pid(leader)).await?;
                assert_eq!(site.cluster.ends(leader).await, Some(2), "{}", site.cluster.log(leader));
                load.goes_on(ENOUGH).await;
                drop(failing);
                site.cluster.start_server(leader).await;
            }
            Fault::DiskLost => site.disk_lost(load).await,
            Fault::DiskFull => site.disk_full().await?,
            Fault::HostileCallers => site.hostile_callers(load).await,
        }
        site.links.set_all(Flow::Open);
        load.goes_on(ENOUGH).await;
        Ok(())
    }
}
