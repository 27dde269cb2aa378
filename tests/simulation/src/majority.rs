//! The majority of a simulation: while most servers reach each other they record, whoever else they do not reach.

use super::network::Link;
use super::world::World;

impl World {
    /// Cuts servers apart so that the one that leads reaches only one other, and the others still are a majority with that
    /// one: they must go on, and not only once somebody has mended the network.
    ///
    /// # Errors
    /// When nothing is recorded.
    pub(super) fn most_go_on(&mut self) -> Result<(), String> {
        let count = self.servers.len() as u64;
        let leader = self.invariants.leader().ok_or("availability: nobody leads, and all is well")?;
        let mut others: Vec<u64> = (1..count).map(|distance| (leader + distance - 1) % count + 1).collect();
        // With the leader, as many as may be lost.
        let lost = others.split_off(others.len() + 1 - (count as usize - 1) / 2);
        let bridge = others[0];
        for one in 1..=count {
            for other in one + 1..=count {
                let with_leader = [one, other].contains(&leader) && ![one, other].contains(&bridge);
                if with_leader || lost.contains(&one) || lost.contains(&other) {
                    self.network.set_link(one, other, Link::Silent);
                    self.network.set_link(other, one, Link::Silent);
                }
            }
        }
        self.say(&format!("node {leader} reaches only node {bridge}, and nobody reaches {lost:?}"));
        let before = self.clients.told.acknowledged.len();
        self.clients.busy = true;
        let record = |world: &World| world.clients.told.acknowledged.len() > before;
        self.time_until("most servers, which reach each other, record", record).map(drop)
    }

    /// Cuts a follower off in each of the three ways, for ten election times: the leader leads on in its term, also when that
    /// one is back. Nothing is asked for meanwhile, so no log is longer than the follower's.
    ///
    /// # Errors
    /// When there was an election.
    pub(super) fn nobody_is_unseated(&mut self) -> Result<(), String> {
        let count = self.servers.len() as u64;
        self.calm_down()?;
        let (term, leader) = (self.invariants.term(), self.invariants.leader().ok_or("availability: nobody leads")?);
        let follower = leader % count + 1;
        let from_all: Vec<_> = (1..=count).map(|other| (other, follower)).collect();
        let to_all: Vec<_> = (1..=count).map(|other| (follower, other)).collect();
        for cut in [[&from_all[..], &to_all].concat(), from_all, vec![(leader, follower), (follower, leader)]] {
            self.say(&format!("nothing arrives on the ways {cut:?}"));
            cut.iter().for_each(|(from, to)| self.network.set_link(*from, *to, Link::Silent));
            (0..CUT_FOR).try_for_each(|_| self.pass())?;
            self.network.join();
            (0..CUT_FOR / 4).try_for_each(|_| self.pass())?;
            if self.invariants.term() != term {
                return Err(format!("no storm: node {leader} was unseated because node {follower} was cut off"));
            }
        }
        self.heal()
    }

    /// Lets end what the last accident set going: an election, or that a slow disk gives way.
    pub(super) fn calm_down(&mut self) -> Result<(), String> {
        (0..CUT_FOR).try_for_each(|_| self.pass())
    }
}

const CUT_FOR: u64 = 4_000;
