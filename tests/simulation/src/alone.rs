//! One accident alone, while all else is well: then it can be said how soon it must be over, and that it must be noticed.

use super::TICK;
use super::network::Link;
use super::server::Server;
use super::settings::ELECTION_MS_MAX;
use super::world::World;
use crate::disk::MemoryDisk;

impl World {
    /// Has each of them happen in turn, while clients ask.
    ///
    /// # Errors
    /// When one takes too long, or nobody notices it.
    pub(super) fn one_at_a_time(&mut self) -> Result<(), String> {
        for accident in [Self::leader_is_killed, Self::network_is_cut, Self::follower_loses_its_last_writes] {
            self.calm_down()?;
            let leader = self.invariants.leader().ok_or("availability: nobody leads, and all is well")?;
            self.clients.busy = true;
            accident(self, leader as usize - 1)?;
            self.heal()?;
        }
        Ok(())
    }

    /// Another one leads within twice the longest election time; once more that time for each election that nobody wins.
    fn leader_is_killed(&mut self, leader: usize) -> Result<(), String> {
        let term = self.invariants.term();
        self.say(&format!("node {} is killed while it leads", leader + 1));
        self.servers[leader].kill();
        let ms = self.time_until("another one leads", |world| world.invariants.term() > term)?;
        self.starts_later(leader);
        let elections = self.invariants.term().zip(term).map_or(0, |(now, before)| now - before);
        self.took("another one leads", ms, (1 + elections) * ELECTION_MS_MAX)
    }

    /// Between the leader and all others, between it and one, or only on the ways from it. Once that is over, every server soon
    /// has all that was recorded meanwhile.
    ///
    /// Across a cut one way a server is told to fetch blocks, and asks for them. Were that request lost for good while later ones
    /// on its connection arrive, it would wait for its answer in vain; no TCP connection does that.
    fn network_is_cut(&mut self, leader: usize) -> Result<(), String> {
        let (leader, count) = (leader as u64 + 1, self.servers.len() as u64);
        let others = (1..=count).filter(|other| *other != leader);
        let both_ways = |other| [(leader, other), (other, leader)];
        let (link, cut): (_, Vec<_>) = match self.seed % 3 {
            0 => (Link::Stalled, others.map(|other| (leader, other)).collect()),
            1 => (Link::Silent, others.flat_map(both_ways).collect()),
            _ => (Link::Silent, both_ways(leader % count + 1).into()),
        };
        self.say(&format!("nothing arrives on the ways {cut:?}"));
        cut.iter().for_each(|(from, to)| self.network.set_link(*from, *to, link));
        let (before, until) = (self.most_leaves(), self.tick + CUT_FOR_MAX);
        self.time_until("most servers record", |world| world.most_leaves() > before)?;
        while self.most_leaves() <= before + MISSED_LEAVES && self.tick < until {
            self.pass()?;
        }
        let missed = self.most_leaves();
        self.say("the cut is over");
        self.network.join();
        let ms = self.time_until("a cut heals", |world| world.servers.iter().all(|server| leaves(server) >= missed))?;
        self.took("a cut heals", ms, HEALS_MS_MAX)
    }

    /// Its disk said that they were durable. What is left looks as after any crash, but the leader counts on more.
    fn follower_loses_its_last_writes(&mut self, leader: usize) -> Result<(), String> {
        let follower = (leader + 1) % self.servers.len();
        let (kept, before) = (self.servers[follower].disk.contents(), leaves(&self.servers[follower]));
        self.time_until("a follower gets a record", |world| leaves(&world.servers[follower]) > before)?;
        (0..ANSWER_ARRIVES_IN).try_for_each(|_| self.pass())?;
        self.say(&format!("node {} is killed, and its last writes are gone", follower + 1));
        self.servers[follower].kill();
        self.servers[follower].disk = MemoryDisk::new(kept);
        self.forgets(follower);
        self.starts_later(follower);
        self.time_until("lost writes are noticed, and made good", |world| world.forgetful.is_none()).map(drop)
    }

    /// As many servers as can be are down while the others record. Then these go down, and one of them comes back with a copy
    /// from before, to those who know no better. Chance brings that about in one run of thousands.
    ///
    /// # Errors
    /// When they take themselves for a majority, and so lose what was recorded.
    pub(super) fn old_copy_meets_those_who_were_away(&mut self) -> Result<(), String> {
        let count = self.servers.len();
        let places: Vec<usize> = (0..count).map(|nth| (self.tick as usize + nth) % count).collect();
        let (away, others) = places.split_at(count / 2 + 1);
        let (copied, before) = (away[0], self.most_leaves());
        self.say(&format!("{} servers are killed, and node {} is copied and goes on", away.len(), copied + 1));
        away.iter().for_each(|place| self.servers[*place].kill());
        let copy = self.servers[copied].disk.contents().copied();
        self.starts_later(copied);
        self.clients.busy = true;
        self.time_until("most servers record", |world| leaves(&world.servers[copied]) > before + 1)?;
        self.say("the others are killed, the copy is put back, and those start who were away");
        self.servers.iter_mut().for_each(Server::kill);
        self.servers[copied].disk = MemoryDisk::new(copy);
        self.forgets(copied);
        self.starts.extend(away.iter().map(|place| (*place, self.tick)));
        (0..LEFT_ALONE_FOR).try_for_each(|_| self.pass())?;
        others.iter().for_each(|place| self.starts_later(*place));
        self.heal()
    }

    /// Milliseconds that pass until something is so.
    pub(super) fn time_until(&mut self, what: &str, is_so: impl Fn(&World) -> bool) -> Result<u64, String> {
        let began = self.tick;
        while !is_so(self) {
            if self.tick > began + PATIENCE {
                return Err(format!("liveness: it never comes to this: {what}"));
            }
            self.pass()?;
        }
        Ok((self.tick - began) * TICK.as_millis() as u64)
    }

    fn took(&mut self, what: &str, ms: u64, ms_max: u64) -> Result<(), String> {
        self.report.slowest_ms.insert(what.to_owned(), ms);
        if ms <= ms_max { Ok(()) } else { Err(format!("soon: {what} after {ms} ms, not within {ms_max}")) }
    }

    fn most_leaves(&self) -> u64 {
        self.servers.iter().map(leaves).max().unwrap_or(0)
    }
}

fn leaves(server: &Server) -> u64 {
    server.ledger().map_or(0, |ledger| ledger.size())
}

const HEALS_MS_MAX: u64 = 5_000;
/// More than a table has.
const MISSED_LEAVES: u64 = 50;
/// Ticks: an only client spends most of them asking the server that is cut off.
const CUT_FOR_MAX: u64 = 8_000;
/// Ticks for some elections, and for a client to find who has won.
const LEFT_ALONE_FOR: u64 = 2_000;
/// Ticks for a disk that is well, and a network that is.
const ANSWER_ARRIVES_IN: u64 = 10;
/// Ticks: a client may ask the wrong server some times, for 5 s each.
const PATIENCE: u64 = 20_000;
