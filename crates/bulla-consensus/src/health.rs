//! How the servers themselves are: which release each runs, whether its clock agrees with the others', whether its disk has
//! room.

use std::time::Duration;

use bincode::{Decode, Encode};
use futures::future::join_all;

use crate::consensus::Consensus;
use crate::engine::Engine;
use crate::heard::believed;
use crate::message::{Reply, Request};
use crate::status::MemberStatus;
use crate::transport::{Lane, NodeId};

/// How a server is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Health {
    /// The release that it runs, as `1.2.3`.
    pub release: String,
    /// By how many seconds its clock is ahead of most of those that were asked; negative when it is behind.
    pub clock_ahead_s: i64,
    /// Whether its disk has room for new records.
    pub disk_has_room: bool,
}

/// What a server says of itself when it is asked.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct About {
    pub(crate) release: String,
    /// POSIX microseconds.
    pub(crate) time_us: u64,
    pub(crate) has_room: bool,
}

impl Consensus {
    pub(crate) fn about(&self) -> About {
        let word = self.engine.word();
        About { release: env!("CARGO_PKG_VERSION").to_owned(), time_us: word.time_us, has_room: word.has_room }
    }

    /// Asks those whom the leader reaches, all at once. Who does not answer soon, or runs a release that does not know the
    /// question, has no health.
    pub(crate) async fn ask_how_they_are(&self, members: &mut [MemberStatus]) {
        let abouts = join_all(members.iter().map(|member| self.about_member(member))).await;
        let times: Vec<u64> = abouts.iter().flatten().map(|about| about.time_us).collect();
        for (member, about) in members.iter_mut().zip(abouts) {
            member.health = about.map(|about| Health {
                release: about.release,
                clock_ahead_s: seconds_ahead(about.time_us, &times),
                disk_has_room: about.has_room,
            });
        }
    }

    async fn about_member(&self, member: &MemberStatus) -> Option<About> {
        let node_id: NodeId = member.node_id;
        if node_id == self.engine.settings.node_id {
            return Some(self.about());
        }
        member.progress.as_ref().filter(|progress| progress.reachable)?;
        let soon = Duration::from_millis(self.engine.settings.election_ms_max);
        match self.engine.ask_on(Lane::Control, node_id, &Request::About, soon).await {
            Ok((Reply::About(about), _)) => Some(about),
            _ => None,
        }
    }
}

impl Engine {
    /// Whether the clocks of a majority of the voters, asked now, show less than `time_us`.
    pub(crate) async fn most_clocks_before(&self, time_us: u64) -> bool {
        let (voters, soon) = (self.voters(), Duration::from_millis(self.settings.election_ms_max));
        let is_before = async |node_id: NodeId| {
            if node_id == self.settings.node_id {
                return (self.settings.clock)() < time_us;
            }
            let answer = self.ask_on(Lane::Control, node_id, &Request::About, soon).await;
            matches!(answer, Ok((Reply::About(about), _)) if about.time_us < time_us)
        };
        let answers = join_all(voters.iter().map(|(node_id, _)| is_before(*node_id))).await;
        2 * answers.into_iter().filter(|is_before| *is_before).count() > voters.len()
    }
}

fn seconds_ahead(time_us: u64, times: &[u64]) -> i64 {
    let most = believed(times.to_vec(), times.len());
    ((i128::from(time_us) - i128::from(most)) / 1_000_000) as i64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_is_off_by_what_most_others_show() {
        const NOW_US: u64 = 1_700_000_000_000_000;
        let (hour, times) = (3_600_000_000, [NOW_US, NOW_US + 900, NOW_US - 3_600_000_000]);
        assert_eq!(times.map(|time_us| seconds_ahead(time_us, &times)), [0, 0, -3_600]);
        let times = [NOW_US - 900, NOW_US, NOW_US + 900];
        assert_eq!(times.map(|time_us| seconds_ahead(time_us, &times)), [0, 0, 0]);
        let times = [NOW_US + hour, NOW_US, NOW_US];
        assert_eq!(times.map(|time_us| seconds_ahead(time_us, &times)), [3_600, 0, 0]);
        assert_eq!(seconds_ahead(NOW_US, &[NOW_US]), 0);
    }
}
