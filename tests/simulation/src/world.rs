//! The world of a simulation: lets time pass, has things go wrong, heals them, and looks whether all promises hold.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hasher};
use std::sync::atomic::Ordering;

use bulla_consensus::Member;
use bulla_storage::{Identity, StorageError};
use uuid::Uuid;

use super::TICK;
use super::accidents::Ends;
use super::bugs::Planted;
use super::clients::Clients;
use super::faults::Plan;
use super::invariants::Invariants;
use super::network::{Arrival, Network, Quality};
use super::operators::Operators;
use super::readers::Reader;
use super::report::Report;
use super::server::Server;
use crate::chance::Chance;
use crate::disk::contents::Contents;
use crate::voters::{identities, key};

/// Everything there is.
pub struct World {
    pub(super) plan: Plan,
    pub(super) tick: u64,
    /// Time that passed while nothing was looked at, microseconds.
    waited_us: u64,
    pub(super) servers: Vec<Server>,
    /// When each server that does not run is started.
    pub(super) starts: BTreeMap<usize, u64>,
    /// What ends by itself, and when.
    pub(super) ends: Vec<(u64, Ends)>,
    /// Whose clock was ahead at some time.
    pub(super) early: BTreeSet<usize>,
    /// Who lost its disk, or has an old copy of it, and whether that was noticed. There is never more than one.
    pub(super) forgetful: Option<(usize, bool)>,
    /// A copy of each disk from some time ago.
    pub(super) copies: BTreeMap<usize, Contents>,
    pub(super) network: Network,
    pub(super) clients: Clients,
    /// Those who change the servers, if anybody does.
    operators: Option<Operators>,
    /// Who reads meanwhile, if anybody does.
    reader: Option<Reader>,
    /// Whether nothing goes wrong any more.
    is_healing: bool,
    pub(super) invariants: Invariants,
    pub(super) chance: Chance,
    pub(super) seed: u64,
    say: Box<dyn FnMut(&str)>,
    /// Of everything that happened.
    trace: DefaultHasher,
    pub(super) report: Report,
}

impl World {
    /// A world that `say` is told about, whose servers have a bug if one is planted.
    pub fn new(seed: u64, bug: Option<Planted>, say: Box<dyn FnMut(&str)>) -> World {
        let mut chance = Chance::new(seed);
        let plan = Plan::new(&mut chance);
        let mut next = || Chance::new(chance.below(usize::MAX) as u64);
        let mut identities = identities(ORIGIN, plan.servers);
        if is_newer(seed) {
            identities.push(spare(&identities));
        }
        let count = identities.len() as u64;
        let servers =
            identities.into_iter().map(|identity| Server::found(identity, count, is_thrifty(seed), bug, next()));
        let servers: Vec<Server> = servers.collect();
        servers.iter().for_each(|server| server.disk_ms_max.store(plan.disk_ms_max, Ordering::Relaxed));
        World {
            tick: 0,
            waited_us: 0,
            starts: (0..servers.len()).map(|place| (place, 0)).collect(),
            servers,
            ends: Vec::new(),
            early: BTreeSet::new(),
            forgetful: None,
            copies: BTreeMap::new(),
            network: Network::new(next()),
            clients: Clients::new(plan.clients, is_newer(seed), is_thorough(seed), next()),
            operators: is_newer(seed).then(|| Operators::new(Chance::new(seed))),
            reader: has_reader(seed).then(|| Reader::new(Chance::new(!seed))),
            is_healing: false,
            invariants: Invariants::default(),
            chance: next(),
            plan,
            seed,
            say,
            trace: DefaultHasher::new(),
            report: Report::default(),
        }
    }

    /// Runs to the end.
    pub fn run(mut self) -> Report {
        if let Err(broken) = self.go_through() {
            self.broke(&broken);
        }
        let blocks = self.servers.iter().filter_map(|server| server.ledger()?.sealed_height()).max();
        Report {
            runs: 1,
            seconds: (TICK * self.tick as u32).as_secs(),
            messages_lost: self.network.lost,
            attempts: self.clients.told.attempts,
            acknowledged: self.clients.told.acknowledged.len() as u64,
            blocks: blocks.map_or(0, |height| height + 1),
            looked: self.invariants.looked.into_iter().map(|(promise, count)| (promise.to_owned(), count)).collect(),
            trace: self.trace.finish(),
            ..self.report
        }
    }

    fn go_through(&mut self) -> Result<(), String> {
        self.go_wrong()?;
        self.heal()?;
        if is_thorough(self.seed) {
            self.nobody_is_unseated()?;
        }
        if is_timed(self.seed) {
            self.one_at_a_time()?;
        }
        if is_put_back(self.seed) {
            self.old_copy_meets_those_who_were_away()?;
        }
        self.most_go_on()?;
        self.heal()?;
        self.say("everything is looked at");
        self.invariants.at_the_end(&self.servers, &self.clients.told)
    }

    fn go_wrong(&mut self) -> Result<(), String> {
        self.say(&format!("{:?}", self.plan));
        let mut next = GRACE;
        while self.tick < self.plan.ticks {
            if self.tick >= next && !self.plan.faults.is_empty() {
                let fault = self.plan.faults[self.chance.below(self.plan.faults.len())];
                self.happen(fault);
                next = self.tick + 1 + self.chance.below(self.plan.pause_max as usize) as u64;
            }
            self.pass()?;
        }
        Ok(())
    }

    /// All is well from now on: everybody must be answered, and all that is recorded must be sealed on every server.
    pub(super) fn heal(&mut self) -> Result<(), String> {
        self.say("everything is healed");
        self.is_healing = true;
        self.ends.clear();
        self.network.join();
        self.network.quality = Quality { ticks_max: 2, lost: 0, repeated: 0 };
        for server in &mut self.servers {
            server.disk.set_trouble(None);
            server.disk_ms_max.store(5, Ordering::Relaxed);
            (server.ahead_us, server.drift_us, server.wakes) = (0, 0, 0);
        }
        // Most clocks tell the time. If most were ahead, what was closed by them is signed when that time has come.
        if self.early.len() > self.plan.servers as usize / 2 {
            self.waited_us = HOUR_US as u64;
        }
        self.starts.values_mut().for_each(|start| *start = (*start).min(self.tick));
        (self.clients.busy, self.clients.answers_lost) = (false, 0);
        let until = self.tick + HEALS_IN;
        while !self.is_well() {
            if self.tick > until {
                return Err(format!("liveness: {}", self.what_is_not_well()));
            }
            self.pass()?;
        }
        Ok(())
    }

    /// Lets one tick pass for everybody.
    pub(super) fn pass(&mut self) -> Result<(), String> {
        self.tick += 1;
        self.end_what_ends();
        self.start_servers()?;
        for arrival in self.network.arrivals(self.tick) {
            self.arrive(arrival)?;
        }
        let true_us = BEGIN_US + self.tick * TICK.as_micros() as u64 + self.waited_us;
        for server in &mut self.servers {
            server.tick(self.tick, true_us);
        }
        self.network.collect(self.tick);
        let Self { clients, operators, servers, say, trace, tick, is_healing, forgetful, .. } = self;
        let mut say = |what: String| {
            trace.write(what.as_bytes());
            say(&at(*tick, &what));
        };
        clients.tick(*tick, servers, &mut say)?;
        if let Some(operators) = operators {
            operators.tick(*tick, servers, forgetful.is_some(), *is_healing, &mut say);
        }
        if let Some(reader) = &mut self.reader {
            let found = reader.tick(self.tick, &self.servers, &self.clients.told)?;
            *self.invariants.looked.entry("read").or_default() += found;
        }
        let was_broken = self.invariants.broken_in_raft.is_some();
        let looked = self.invariants.look(&self.servers, &self.clients.told);
        if let Some(broken) = self.invariants.broken_in_raft.clone().filter(|_| !was_broken) {
            self.broke(&broken);
        }
        looked?;
        self.see_who_remembers();
        self.see_who_stopped();
        Ok(())
    }

    fn arrive(&mut self, arrival: Arrival) -> Result<(), String> {
        let place = |node_id: u64| node_id as usize - 1;
        match arrival {
            Arrival::Answer { answer, bytes } => {
                let _nobody_waits = answer.send(bytes);
            }
            Arrival::Request(call) => {
                self.trace.write(&call.request);
                self.invariants.message(call.from, call.lane, &call.request)?;
                let server = &self.servers[place(call.to)];
                if matches!(server.member(), Some(Ok(_))) {
                    let (from, lane) = (call.from, call.lane);
                    let (request, leave) = self.network.answers(call);
                    server.answer(from, lane, request, leave);
                } else {
                    self.network.refuse(self.tick, call);
                }
            }
            Arrival::Repeated { from, to, lane, request } => {
                self.servers[place(to)].answer(from, lane, request, |_nobody_waits| {});
            }
        }
        Ok(())
    }

    fn start_servers(&mut self) -> Result<(), String> {
        let due: Vec<usize> = self.starts.iter().filter(|(_, at)| **at <= self.tick).map(|(place, _)| *place).collect();
        for place in due {
            self.starts.remove(&place);
            let transport = self.network.transport(self.servers[place].node_id());
            let server = &mut self.servers[place];
            match server.start(transport) {
                Ok(()) => {
                    let what = format!("node {} starts", server.node_id());
                    self.invariants.started(&self.servers[place])?;
                    self.say(&what);
                }
                // Its disk is full, or in trouble again.
                Err(error @ (StorageError::DiskFull { .. } | StorageError::Io { .. })) => {
                    let what = format!("node {} cannot start: {error}", server.node_id());
                    self.say(&what);
                    self.lose_power_or_process(place);
                }
                Err(error) => return Err(format!("restart: node {} does not start: {error}", server.node_id())),
            }
        }
        Ok(())
    }

    /// A server that had forgotten something is quarantined before it takes part again.
    fn see_who_remembers(&mut self) {
        if let Some((place, was_noticed)) = &mut self.forgetful
            && let Some(store) = self.servers[*place].store()
        {
            match store.quarantine() {
                Some(_) => *was_noticed = true,
                None if *was_noticed => self.forgetful = None,
                None => {}
            }
        }
    }

    /// A supervisor starts again what has ended; a machine whose power failed while it wrote comes back too.
    fn see_who_stopped(&mut self) {
        for place in 0..self.servers.len() {
            let server = &self.servers[place];
            if server.runs()
                && (server.has_ended() || server.disk.has_no_power() || self.is_healing && server.waits_for_a_person())
            {
                let what = format!("node {} has ended", server.node_id());
                self.say(&what);
                self.lose_power_or_process(place);
            }
        }
    }

    fn lose_power_or_process(&mut self, place: usize) {
        let was_refused = self.servers[place].waits_for_a_person();
        match self.servers[place].disk.has_no_power() {
            true => self.servers[place].cut_power(&mut self.chance),
            false => self.servers[place].kill(),
        }
        if was_refused {
            self.servers[place].take_place();
        }
        self.starts_later(place);
    }

    pub(super) fn starts_later(&mut self, place: usize) {
        let pause = [20, 400, 4_000][self.chance.below(3)];
        self.starts.insert(place, self.tick + 1 + self.chance.below(pause) as u64);
    }

    /// Whether nobody would miss what one more server forgets.
    pub(super) fn may_forget(&self) -> bool {
        let may_replace = self.operators.as_ref().is_none_or(|operators| operators.may_replace(&self.servers));
        self.forgetful.is_none() && may_replace && self.all_take_part()
    }

    fn all_take_part(&self) -> bool {
        self.servers.iter().all(|server| {
            let takes_part = server.store().is_some_and(|store| store.quarantine().is_none());
            let is_well = |member: &Member| member.quarantine().is_none() && member.erasure_status().is_none();
            takes_part && matches!(server.member(), Some(Ok(member)) if is_well(member))
        })
    }

    fn is_well(&self) -> bool {
        let size = |server: &Server| server.ledger().map(|ledger| (ledger.size(), ledger.sealed_height()));
        let first = size(&self.servers[0]);
        let sealed = |server: &Server| {
            let ledger = server.ledger()?;
            let open = ledger.open_table();
            Some(open.first_record_us.is_none() && ledger.sealed_height().map_or(0, |height| height + 1) == open.height)
        };
        self.clients.are_done()
            && self.operators.as_ref().is_none_or(|operators| operators.are_done(&self.servers))
            && self.all_take_part()
            && self.servers.iter().all(|server| size(server) == first && sealed(server) == Some(true))
    }

    fn what_is_not_well(&self) -> String {
        let server = |server: &Server| {
            let ledger = server.ledger().map(|ledger| {
                let (open, durable) = (ledger.open_table(), ledger.durable());
                format!(
                    "{} leaves, open {} with {}, stored {:?}, sealed {:?}",
                    ledger.size(),
                    open.height,
                    open.records,
                    durable.height,
                    ledger.sealed_height()
                )
            });
            let quarantine = match server.member() {
                Some(Ok(member)) => member.quarantine().map(|told| format!("{told:?}")),
                other => Some(format!("member {:?}", other.map(|member| member.as_ref().err()))),
            };
            format!("node {}: {ledger:?}, {quarantine:?}", server.node_id())
        };
        let servers: Vec<String> = self.servers.iter().map(server).collect();
        format!("clients done: {}; {}", self.clients.are_done(), servers.join("; "))
    }

    fn broke(&mut self, promise: &str) {
        self.say(&format!("BROKEN: {promise}"));
        self.report.broken.push((self.seed, at(self.tick, promise)));
    }

    pub(super) fn say(&mut self, what: &str) {
        self.trace.write(what.as_bytes());
        (self.say)(&at(self.tick, what));
    }
}

/// Whether servers are added and removed in the run of a seed, payloads erased, and servers left to end in order: in one of
/// four, so that the others stay what they were.
pub(super) fn is_newer(seed: u64) -> bool {
    seed % 4 == 3
}

/// Whether somebody reads in the run of a seed: in one of eight, so that the others stay what they were.
fn has_reader(seed: u64) -> bool {
    matches!(seed % 16, 0 | 4)
}

/// Whether clients ask again for what was answered long ago, and the run ends with cuts that must cost no election: in one
/// of eight, likewise.
fn is_thorough(seed: u64) -> bool {
    seed % 8 == 1
}

/// Whether the run ends with accidents that are timed: in one of eight, likewise.
fn is_timed(seed: u64) -> bool {
    seed % 8 == 6
}

/// Whether the run ends with an old copy where it is most dangerous: in one of sixteen, likewise.
fn is_put_back(seed: u64) -> bool {
    seed % 16 == 10
}

/// Whether three messages of ten may be lost, and not only one: in one run of sixteen, likewise.
pub(super) fn is_stormy(seed: u64) -> bool {
    seed % 16 == 8
}

/// Whether the servers are [thrifty](Server::found): in one run of eight, likewise.
fn is_thrifty(seed: u64) -> bool {
    seed % 16 <= 1
}

/// Whether the id of a new directory says when it was made: in three runs of eight, likewise.
pub(super) fn is_dated(seed: u64) -> bool {
    seed % 8 >= 5
}

/// A server that the ledger has not.
fn spare(founders: &[Identity]) -> Identity {
    let number = founders.len() as u8 + 1;
    Identity {
        node_id: number.into(),
        node_name: format!("node-{number}"),
        instance_id: Uuid::from_bytes([number; 16]),
        node_key: key(number),
        ..founders[0].clone()
    }
}

pub(super) fn at(tick: u64, what: &str) -> String {
    format!("{:9.3} s  {what}", (TICK * tick as u32).as_secs_f64())
}

const ORIGIN: &str = "ledger.example/simulation";
/// The true time when a world begins, POSIX microseconds.
const BEGIN_US: u64 = 1_800_000_000_000_000;
/// The farthest that a clock is wrong.
pub(super) const HOUR_US: i64 = 3_600_000_000;
/// Ticks before the first fault.
const GRACE: u64 = 400;
/// Ticks within which all must be well again.
const HEALS_IN: u64 = 60_000;
