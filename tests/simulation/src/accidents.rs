//! Accidents: what happens to the world when something goes wrong, and when that is over.

use std::sync::atomic::Ordering;

use bulla_consensus::dated_instance_id;
use bulla_storage::Identity;
use uuid::Builder;

use super::TICK;
use super::faults::Fault;
use super::network::{Link, Quality};
use super::world::{HOUR_US, World, at, is_dated, is_newer, is_stormy};
use crate::disk::{MemoryDisk, Trouble};

/// What passes.
#[derive(Debug, Clone, Copy)]
pub enum Ends {
    Cut,
    Full(usize),
    Slow(usize),
}

impl World {
    /// Has something go wrong, if it can now.
    pub(super) fn happen(&mut self, fault: Fault) {
        let place = self.chance.below(self.servers.len());
        let other = (place + 1 + self.chance.below(self.servers.len() - 1)) % self.servers.len();
        let ticks_max = [100, 1_000, 6_000][self.chance.below(3)];
        let lasts = self.tick + 1 + self.chance.below(ticks_max) as u64;
        let runs = self.servers[place].runs();
        let happens = match fault {
            Fault::OldCopy | Fault::DiskLost => runs && self.may_forget(),
            Fault::Blackout | Fault::Weather | Fault::Isolated | Fault::Unheard | Fault::Apart | Fault::Clock => true,
            _ => runs,
        };
        if !happens {
            return;
        }
        // A copy that is taken does no harm before it is put back.
        if fault != Fault::OldCopy || self.copies.contains_key(&place) {
            *self.report.faults.entry(format!("{fault:?}")).or_default() += 1;
        }
        self.say(&format!("{fault:?}: node {}, until {}", place + 1, at(lasts, "")));
        let (node_id, other_id) = (place as u64 + 1, other as u64 + 1);
        match fault {
            Fault::Kill => {
                self.servers[place].kill();
                self.starts_later(place);
            }
            Fault::PowerCut => {
                self.servers[place].cut_power(&mut self.chance);
                self.starts_later(place);
            }
            Fault::PowerCutWhileWriting => {
                let change = self.chance.below(100);
                self.servers[place].disk.set_trouble(Some(Trouble::PowerCut(change)));
            }
            Fault::Blackout => {
                for place in 0..self.servers.len() {
                    self.servers[place].cut_power(&mut self.chance);
                    self.starts_later(place);
                }
            }
            Fault::DiskFails => {
                let change = self.chance.below(100);
                self.servers[place].disk.set_trouble(Some(Trouble::Failure(change)));
            }
            Fault::DiskFull => {
                self.servers[place].disk.set_trouble(Some(Trouble::Full(self.chance.below(100))));
                self.ends.push((lasts, Ends::Full(place)));
            }
            Fault::DiskSlow => {
                let ms_max = [50, 500, 3_000][self.chance.below(3)];
                self.servers[place].disk_ms_max.store(ms_max, Ordering::Relaxed);
                self.ends.push((lasts, Ends::Slow(place)));
            }
            Fault::Isolated | Fault::Unheard | Fault::Apart => {
                let link = [Link::Silent, Link::Refusing][self.chance.below(2)];
                for peer in (1..=self.servers.len() as u64).filter(|peer| *peer != node_id) {
                    if fault != Fault::Apart || peer == other_id {
                        self.network.set_link(node_id, peer, link);
                        if fault != Fault::Unheard {
                            self.network.set_link(peer, node_id, link);
                        }
                    }
                }
                self.ends.push((lasts, Ends::Cut));
            }
            Fault::Asleep => self.servers[place].wakes = lasts,
            Fault::Clock => {
                let ahead_us = [0, HOUR_US, -HOUR_US, 100_000_000, -50_000][self.chance.below(5)];
                self.servers[place].ahead_us = ahead_us;
                let tick_us = TICK.as_micros() as i64;
                let drift_us = [-tick_us, tick_us / 10, 0, 0, 0, 0][self.tick as usize % 6];
                self.servers[place].drift_us = drift_us;
                if drift_us != 0 {
                    let fault = if drift_us < 0 { "ClockStands" } else { "ClockDrifts" };
                    *self.report.faults.entry(fault.to_owned()).or_default() += 1;
                }
                if ahead_us > 0 || drift_us > 0 {
                    self.early.insert(place);
                }
            }
            Fault::Weather => {
                self.network.quality = Quality {
                    ticks_max: [1, 4, 20, 60][self.chance.below(4)],
                    lost: [0, 0, 10, if is_stormy(self.seed) { 300 } else { 100 }][self.chance.below(4)],
                    repeated: [0, 0, 50][self.chance.below(3)],
                };
            }
            Fault::Restart => {
                self.servers[place].stop(is_newer(self.seed) && self.tick.is_multiple_of(2));
            }
            Fault::OldCopy => {
                self.servers[place].kill();
                // Somebody copies the directory of a server that stands still, or its whole disk, and puts it back some other time.
                match self.copies.remove(&place) {
                    Some(mut copy) => {
                        let is_image = self.tick.is_multiple_of(2) && self.is_well_known(place);
                        match is_image {
                            true => *self.report.faults.entry("OldImage".to_owned()).or_default() += 1,
                            false => copy = copy.copied(),
                        }
                        let newest = self.servers[place].start_of(node_id);
                        self.servers[place].disk = MemoryDisk::new(copy);
                        // One that was not let in since its image was made has promised nothing since: there is nothing to notice.
                        if !is_image || self.servers[place].start_of(node_id) != newest {
                            self.forgets(place);
                        }
                        self.may_fail_too(other);
                    }
                    None => drop(self.copies.insert(place, self.servers[place].disk.contents())),
                }
                self.starts_later(place);
            }
            Fault::DiskLost => {
                self.servers[place].kill();
                self.copies.remove(&place);
                let now = Builder::from_unix_timestamp_millis(self.tick, &[node_id as u8; 10]).into_uuid();
                let instance_id = if is_dated(self.seed) { dated_instance_id(now) } else { now };
                let identity = Identity { instance_id, ..self.servers[place].identity.clone() };
                self.servers[place].lose_disk(identity);
                // Or somebody thinks that an empty directory will do.
                if self.chance.below(3) > 0 {
                    self.servers[place].take_place();
                }
                self.forgets(place);
                self.may_fail_too(other);
                self.starts_later(place);
            }
        }
    }

    /// Whether every majority that could let a server in has another one that knows its newest start. Else nobody can tell an
    /// old image of its disk from a server that was only down, and what it has acknowledged since may be lost: decision 67.
    fn is_well_known(&self, place: usize) -> bool {
        let server = &self.servers[place];
        let newest = server.start_of(server.node_id());
        let ignorant = self.servers.iter().filter(|other| other.start_of(server.node_id()) != newest);
        ignorant.count() <= self.servers.len().saturating_sub(3) / 2
    }

    /// A server has lost some of what it had, and that must be noticed.
    pub(super) fn forgets(&mut self, place: usize) {
        self.invariants.lost_its_disk(self.servers[place].node_id());
        self.forgetful = Some((place, false));
    }

    /// What one server has forgotten is the more dangerous the fewer others remember it.
    fn may_fail_too(&mut self, other: usize) {
        if self.chance.below(2) == 0 {
            self.servers[other].cut_power(&mut self.chance);
            self.starts_later(other);
        }
    }

    /// Ends what has lasted long enough.
    pub(super) fn end_what_ends(&mut self) {
        let (over, goes_on) = self.ends.iter().partition(|(until, _)| *until <= self.tick);
        self.ends = goes_on;
        let over: Vec<(u64, Ends)> = over;
        for (_, what) in over {
            self.say(&format!("{what:?} is over"));
            match what {
                Ends::Cut => self.network.join(),
                Ends::Full(place) => self.servers[place].disk.set_trouble(None),
                Ends::Slow(place) => {
                    self.servers[place].disk_ms_max.store(self.plan.disk_ms_max, Ordering::Relaxed);
                }
            }
        }
    }
}
