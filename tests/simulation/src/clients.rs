//! The clients of a simulation: each asks for one thing at a time, and asks again until it is answered.

use std::collections::{BTreeMap, BTreeSet};

use bulla_ledger::{Act, AssetId, ClassId, PartyId, Payload, RecordId, Transfer};
use bulla_storage::{Answer, Batch, Item};
use uuid::Uuid;

use super::server::{Server, Submitted};
use crate::chance::Chance;

/// A record that was acknowledged.
#[derive(Debug, Clone, Copy)]
pub struct Acknowledged {
    pub record_id: RecordId,
    pub leaf_index: u64,
    /// The tick before the first attempt, and that of the answer.
    pub sent: u64,
    pub answered: u64,
}

/// What all of them were told.
#[derive(Debug, Default)]
pub struct Told {
    /// In the order of the answers.
    pub acknowledged: Vec<Acknowledged>,
    /// Refused for good.
    pub refused: BTreeSet<RecordId>,
    /// Records whose payloads were erased, and the leaf of each notice.
    pub erased: BTreeMap<RecordId, u64>,
    pub attempts: u64,
}

/// All clients. They know of each other's doings, as colleagues do, and are often mistaken.
pub struct Clients {
    clients: Vec<Client>,
    pub told: Told,
    /// Who has a thing, as far as was acknowledged.
    holders: BTreeMap<u64, u64>,
    /// Records with a payload that may be erased, if payloads are.
    said: Option<Vec<RecordId>>,
    /// Requests that were recorded, and where, if they are asked for again long after.
    recorded: Option<BTreeMap<RecordId, (Transfer, u64)>>,
    /// Of a thousand answers, how many never reach their client.
    pub answers_lost: usize,
    /// Whether they ask for new things.
    pub busy: bool,
    chance: Chance,
}

struct Client {
    number: u64,
    asked: u64,
    /// What it wants, until it was answered.
    wants: Option<Want>,
    /// When it goes on.
    rests: u64,
}

struct Want {
    batch: Batch,
    sent: u64,
    /// The attempt that it waits for, and until when.
    waits: Option<(Submitted, u64)>,
}

impl Clients {
    /// So many clients, who have payloads erased or not, and repeat old requests or not.
    pub fn new(clients: u64, erase: bool, repeat: bool, mut chance: Chance) -> Self {
        let answers_lost = [0, 0, 30, 200][chance.below(4)];
        let client = |number| Client { number, asked: 0, wants: None, rests: 0 };
        let clients = (1..=clients).map(client).collect();
        let (told, holders) = (Told::default(), BTreeMap::new());
        Self {
            clients,
            told,
            holders,
            said: erase.then(Vec::new),
            recorded: repeat.then(BTreeMap::new),
            answers_lost,
            busy: true,
            chance,
        }
    }

    /// Whether everybody was answered.
    pub fn are_done(&self) -> bool {
        self.clients.iter().all(|client| client.wants.is_none())
    }

    /// Takes answers and asks for more. `say` is told what happens.
    ///
    /// # Errors
    /// When an answer contradicts an earlier one.
    pub fn tick(&mut self, tick: u64, servers: &[Server], say: &mut dyn FnMut(String)) -> Result<(), String> {
        for place in 0..self.clients.len() {
            self.take_answer(place, tick, say)?;
            let client = &self.clients[place];
            if client.rests > tick {
                continue;
            }
            if client.wants.is_none() && self.busy {
                let batch = self.think_of_something(place);
                self.clients[place].wants = Some(Want { batch, sent: tick, waits: None });
            }
            let number = self.clients[place].number;
            if let Some(want) = self.clients[place].wants.as_mut().filter(|want| want.waits.is_none()) {
                let server = &servers[self.chance.below(servers.len())];
                self.told.attempts += 1;
                say(format!("client {number} asks node {} for {}", server.node_id(), brief(&want.batch)));
                want.waits = server.submit(want.batch.clone()).map(|submitted| (submitted, tick + PATIENCE));
                if want.waits.is_none() {
                    self.clients[place].rests = tick + 1 + self.chance.below(60) as u64;
                }
            }
        }
        Ok(())
    }

    fn take_answer(&mut self, place: usize, tick: u64, say: &mut dyn FnMut(String)) -> Result<(), String> {
        let client = &mut self.clients[place];
        let Some(want) = &mut client.wants else { return Ok(()) };
        let Some((submitted, until)) = &want.waits else { return Ok(()) };
        let answered = submitted.lock().expect("one thread").take();
        let is_lost = answered.is_some() && self.chance.below(1_000) < self.answers_lost;
        match answered {
            Some(Ok(answers)) if !is_lost => {
                say(format!("client {} is answered {}", client.number, told(&answers)));
                let want = client.wants.take().expect("it waited");
                client.rests = tick + self.chance.below(60) as u64;
                self.note(&want, &answers, tick)
            }
            None if tick < *until => Ok(()),
            // It does not know what became of it, and asks again for the same, perhaps somebody else.
            _ => {
                want.waits = None;
                client.rests = tick + self.chance.below(100) as u64;
                Ok(())
            }
        }
    }

    fn note(&mut self, want: &Want, answers: &[Answer], tick: u64) -> Result<(), String> {
        for (item, answer) in want.batch.items.iter().zip(answers) {
            let record_id = item.transfer.record_id;
            match answer {
                Answer::Recorded { leaf_index, .. } => {
                    let (leaf_index, sent) = (*leaf_index, want.sent);
                    let recorded = self.recorded.as_mut().filter(|_| item.payload.is_none());
                    match recorded.and_then(|recorded| recorded.insert(record_id, (item.transfer, leaf_index))) {
                        Some((_, before)) if before == leaf_index => continue,
                        Some((_, before)) => {
                            return Err(format!("at most once: {record_id:?} stands at {before} and at {leaf_index}"));
                        }
                        None => {}
                    }
                    match (&mut self.said, item.transfer.act) {
                        (Some(said), Act::Amend) => said.push(record_id),
                        (Some(_), Act::Erase) => self.told.erased.extend(item.transfer.subject().zip(Some(leaf_index))),
                        _ => {}
                    }
                    self.told.acknowledged.push(Acknowledged { record_id, leaf_index, sent, answered: tick });
                    if item.transfer.moves_custody && !item.transfer.quantity_asset {
                        self.holders.insert(number_of(item.transfer.asset_id), item.transfer.to.0.as_u64_pair().1);
                    }
                }
                Answer::Rejected { rejection } if rejection.is_final() => {
                    self.told.refused.insert(record_id);
                }
                Answer::Rejected { .. } => {}
            }
        }
        match answers.len() == want.batch.items.len() {
            true => Ok(()),
            false => Err(format!("{} answers to {} requests", answers.len(), want.batch.items.len())),
        }
    }

    fn think_of_something(&mut self, place: usize) -> Batch {
        let client = &mut self.clients[place];
        let first = client.asked == 0;
        let begin = client.number << 32 | client.asked << 8;
        client.asked += 1;
        let mut ids = (begin..).map(|number| RecordId(Uuid::from_u64_pair(RECORDS, number)));
        let mut next_id = || ids.next().expect("there are enough numbers");
        // Everybody makes the same few things known: the first to come does, the others are refused.
        if first {
            let mut transfers = vec![
                Transfer::define(next_id(), class(1), false, 0),
                Transfer::define(next_id(), class(2), true, 0),
                Transfer::register_quantity(next_id(), asset(0), class(2)),
            ];
            transfers.extend((1..=PARTIES).map(|party| Transfer::enroll(next_id(), party_id(party))));
            transfers
                .extend((1..=THINGS).map(|thing| Transfer::register(next_id(), asset(thing), class(1), party_id(1))));
            transfers.push(Transfer::issue(next_id(), asset(0), party_id(1), 1_000));
            return Batch { atomic: false, items: transfers.into_iter().map(plain).collect() };
        }
        let chance = &mut self.chance;
        if let Some(said) = self.said.as_mut().filter(|said| !said.is_empty())
            && chance.below(8) == 0
        {
            let erased = said.swap_remove(chance.below(said.len()));
            return Batch { atomic: false, items: vec![plain(Transfer::erase(next_id(), erased))] };
        }
        if let Some(recorded) = self.recorded.as_ref().filter(|recorded| !recorded.is_empty())
            && chance.below(4) == 0
        {
            let (transfer, _) = recorded.values().nth(chance.below(recorded.len())).expect("one of them");
            return Batch { atomic: false, items: vec![plain(*transfer)] };
        }
        let erase = self.said.is_some();
        let items = (0..=chance.below(3)).map(|_| {
            let (from, to) = (1 + chance.below(PARTIES as usize) as u64, 1 + chance.below(PARTIES as usize) as u64);
            let thing = 1 + chance.below(THINGS as usize) as u64;
            let holder = self.holders.get(&thing).copied().unwrap_or(1);
            let quantity = 1 + chance.below(40) as u128;
            match chance.below(10) {
                0..=4 => plain(Transfer::transfer(next_id(), asset(thing), party_id(holder), party_id(to))),
                5 | 6 => plain(Transfer::send(next_id(), asset(0), party_id(from), party_id(to), quantity)),
                7 => plain(Transfer::issue(next_id(), asset(0), party_id(to), quantity)),
                8 => plain(Transfer::redeem(next_id(), asset(0), party_id(from), quantity)),
                _ => {
                    let (id, salt) = (next_id(), [chance.below(256) as u8; 32]);
                    let mut bytes = SAID.to_vec();
                    if erase {
                        bytes.extend(id.0.to_string().bytes());
                    }
                    let payload = Payload { salt, bytes };
                    let amend = Transfer::amend(id, asset(thing), payload.commit());
                    Item { transfer: amend, payload: Some(payload) }
                }
            }
        });
        let items = items.collect();
        Batch { atomic: self.chance.below(4) == 0, items }
    }
}

fn brief(batch: &Batch) -> String {
    let acts: Vec<&str> = batch.items.iter().map(|item| item.transfer.act.name()).collect();
    format!("{}{}", if batch.atomic { "all or nothing: " } else { "" }, acts.join(", "))
}

fn told(answers: &[Answer]) -> String {
    let one = |answer: &Answer| match answer {
        Answer::Recorded { leaf_index, repeated, .. } => {
            format!("{leaf_index}{}", if *repeated { " again" } else { "" })
        }
        Answer::Rejected { rejection } => format!("{rejection:?}"),
    };
    answers.iter().map(one).collect::<Vec<_>>().join(", ")
}

fn plain(transfer: Transfer) -> Item {
    Item { transfer, payload: None }
}

fn party_id(number: u64) -> PartyId {
    PartyId(Uuid::from_u64_pair(PARTY_IDS, number))
}

fn class(number: u64) -> ClassId {
    ClassId(Uuid::from_u64_pair(CLASS_IDS, number))
}

fn asset(number: u64) -> AssetId {
    AssetId(Uuid::from_u64_pair(ASSET_IDS, 1 + number))
}

fn number_of(asset_id: AssetId) -> u64 {
    asset_id.0.as_u64_pair().1 - 1
}

/// What is said with a record; and, where payloads are erased, which one it is, so that it is known wherever it is left.
pub const SAID: &[u8] = b"seen and found well";
/// The server that a client asks first is any; it asks another after so many ticks.
const PATIENCE: u64 = 1_200;
const PARTIES: u64 = 4;
const THINGS: u64 = 6;
const RECORDS: u64 = 1;
const PARTY_IDS: u64 = 2;
const CLASS_IDS: u64 = 3;
const ASSET_IDS: u64 = 4;
