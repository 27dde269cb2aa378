//! The work of a measurement: every caller moves things that no other caller moves, so it is known beforehand where
//! everything is in the end.

use bulla_ledger::{AssetId, ClassId, PartyId, RecordId, Rejection, Transfer};
use clap::ValueEnum;
use uuid::Uuid;

use super::choice::{Chance, Choice};

/// What is moved.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Goods {
    /// Things, each with one holder: a transfer moves any of them on to the next party.
    Unique,
    /// Up to 20,000 units of one thing, from any party to any other.
    Quantity,
}

/// How the ids of transfers are made.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Ids {
    /// In the order of time, as is advised (UUIDv7).
    Time,
    /// In no order (UUIDv4): servers look for each among all that there are.
    Random,
}

impl Ids {
    /// Those of one request. In order of time the first is counted up from (RFC 9562 section 6.2, method 2).
    fn of_request(self) -> impl Iterator<Item = RecordId> {
        (Uuid::now_v7().as_u128()..).map(move |counted| match self {
            Ids::Time => RecordId(Uuid::from_u128(counted)),
            Ids::Random => RecordId(Uuid::new_v4()),
        })
    }
}

/// How much of everything there is.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Extent {
    pub(crate) goods: Goods,
    pub(crate) choice: Choice,
    pub(crate) ids: Ids,
    pub(crate) assets: u64,
    pub(crate) parties: u64,
    pub(crate) callers: u64,
    /// Of a hundred transfers, how many are to be refused, and how many were sent before.
    pub(crate) rejections: u64,
    pub(crate) repeats: u64,
    /// When the measurement began, POSIX milliseconds: tells it from others of the same ledger.
    pub(crate) run: u64,
}

impl Extent {
    /// Everything that must be there before anything moves, in order.
    pub(crate) fn furniture(self) -> impl Iterator<Item = Transfer> {
        let ids = move |kind| (0..).map(move |number| RecordId(self.id(kind, number)));
        let enrol = (0..self.parties).zip(ids(ENROLMENTS)).map(move |(one, id)| Transfer::enroll(id, self.party(one)));
        let is_quantity = self.goods == Goods::Quantity;
        let define = Transfer::define(RecordId(self.id(DEFINITION, 0)), self.class(), is_quantity, 0);
        let assets = if is_quantity { 0 } else { self.assets };
        let register = (0..assets).zip(ids(REGISTRATIONS));
        let register = register.map(move |(one, id)| {
            Transfer::register(id, self.asset(one), self.class(), self.party(one % self.parties))
        });
        let unit = is_quantity
            .then(|| Transfer::register_quantity(RecordId(self.id(REGISTRATIONS, 0)), self.asset(0), self.class()));
        let issued = if is_quantity { self.parties } else { 0 };
        let issue = (0..issued).zip(ids(ISSUES));
        let issue = issue.map(move |(one, id)| Transfer::issue(id, self.asset(0), self.party(one), ISSUED));
        enrol.chain([define]).chain(register).chain(unit).chain(issue)
    }

    /// The work of one caller.
    pub(crate) fn share(self, caller: u64) -> Share {
        let (first, end) = (self.assets * caller / self.callers, self.assets * (caller + 1) / self.callers);
        let balances = if self.goods == Goods::Quantity { vec![0; self.parties as usize] } else { Vec::new() };
        let moves = if self.goods == Goods::Unique { vec![0; (end - first) as usize] } else { Vec::new() };
        Share { extent: self, first, moves, balances, last: None, chance: Chance::new(caller) }
    }

    pub(crate) fn party(self, number: u64) -> PartyId {
        PartyId(self.id(PARTIES, number))
    }

    pub(crate) fn asset(self, number: u64) -> AssetId {
        AssetId(self.id(ASSETS, number))
    }

    fn class(self) -> ClassId {
        ClassId(self.id(CLASS, 0))
    }

    /// Ids are in order of time, as clients are advised to make them: they begin with milliseconds, as UUIDv7 does
    /// (RFC 9562).
    fn id(self, kind: u64, number: u64) -> Uuid {
        Uuid::from_u64_pair(self.run << 16 | kind, number)
    }
}

/// What becomes of a transfer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fate {
    Recorded,
    Repeated,
    Rejected(Rejection),
}

/// The work of one caller, and what has become of it.
#[derive(Debug)]
pub(crate) struct Share {
    extent: Extent,
    /// Its first asset, and how often that and each of the next ones was moved.
    first: u64,
    moves: Vec<u64>,
    /// What each party got through this caller, less what it gave.
    balances: Vec<i64>,
    /// The last transfer that was new.
    last: Option<Transfer>,
    chance: Chance,
}

impl Share {
    /// The next transfers, and what is to become of each, whatever other callers do.
    pub(crate) fn request(&mut self, transfers: usize) -> (Vec<Transfer>, Vec<Fate>) {
        self.extent.ids.of_request().take(transfers).map(|record_id| self.next(record_id)).unzip()
    }

    fn next(&mut self, record_id: RecordId) -> (Transfer, Fate) {
        let Extent { rejections, repeats, .. } = self.extent;
        match (self.last, self.chance.below(100)) {
            (Some(last), lot) if lot < repeats => (last, Fate::Repeated),
            // A thing that was just given away, or more units than there are.
            (Some(last), lot) if lot < repeats + rejections => {
                let (quantity, why) = match last.quantity_asset {
                    true => (ISSUED * ISSUED, Rejection::InsufficientQuantity),
                    false => (1, Rejection::NotTheOwner),
                };
                (Transfer { record_id, quantity, ..last }, Fate::Rejected(why))
            }
            _ => {
                let transfer = self.transfer(record_id);
                (*self.last.insert(transfer), Fate::Recorded)
            }
        }
    }

    /// One that follows from those before it.
    fn transfer(&mut self, record_id: RecordId) -> Transfer {
        let extent = self.extent;
        match extent.goods {
            Goods::Unique => {
                let place = extent.choice.below(self.moves.len() as u64, &mut self.chance);
                let (asset, moves) = (self.first + place, &mut self.moves[place as usize]);
                *moves += 1;
                let [from, to] = [*moves - 1, *moves].map(|moves| holder(extent, asset, moves));
                Transfer::transfer(record_id, extent.asset(asset), from, to)
            }
            Goods::Quantity => {
                let from = extent.choice.below(extent.parties, &mut self.chance);
                let other = extent.choice.below(extent.parties - 1, &mut self.chance);
                let to = other + u64::from(other >= from);
                let units = 1 + self.chance.below(UNITS_MAX);
                self.balances[from as usize] -= units as i64;
                self.balances[to as usize] += units as i64;
                Transfer::send(record_id, extent.asset(0), extent.party(from), extent.party(to), units.into())
            }
        }
    }

    /// Who holds an asset now, if it is one of this caller's.
    pub(crate) fn holder(&self, asset: u64) -> Option<PartyId> {
        let moves = self.moves.get(asset.checked_sub(self.first)? as usize)?;
        Some(holder(self.extent, asset, *moves))
    }

    /// What a party has got through this caller, less what it gave.
    pub(crate) fn balance(&self, party: u64) -> i64 {
        self.balances[party as usize]
    }
}

/// Who holds an asset after so many moves.
fn holder(extent: Extent, asset: u64, moves: u64) -> PartyId {
    extent.party((asset + moves) % extent.parties)
}

/// Units that each party has at first: none can run out.
pub(crate) const ISSUED: u128 = 1_000_000_000_000_000_000;
/// Units in a transfer. If all had the same, an entry would leave them out (decision 77).
const UNITS_MAX: u64 = 20_000;

// The kinds of ids.
const PARTIES: u64 = 1;
const CLASS: u64 = 2;
const ASSETS: u64 = 3;
const ENROLMENTS: u64 = 4;
const DEFINITION: u64 = 5;
const REGISTRATIONS: u64 = 6;
const ISSUES: u64 = 7;

#[cfg(test)]
mod tests {
    use bulla_ledger::{Outcome, ReferenceLedger};

    use super::*;

    /// All callers in turn, against the plain ledger of the rules.
    fn check(goods: Goods, choice: Choice) {
        let extent = Extent {
            goods,
            choice,
            ids: Ids::Time,
            assets: 10,
            parties: 7,
            callers: 3,
            rejections: 20,
            repeats: 20,
            run: 5,
        };
        let mut ledger = ReferenceLedger::new(1);
        let mut submit = |(transfer, fate): (Transfer, Fate)| match (ledger.submit(&transfer, None, 1_000), fate) {
            (Outcome::Accepted(_), Fate::Recorded) | (Outcome::AlreadyAccepted { .. }, Fate::Repeated) => {}
            (Outcome::Rejected(why), Fate::Rejected(expected)) if why == expected => {}
            (outcome, _) => panic!("{transfer:?} is not {fate:?}: {outcome:?}"),
        };
        extent.furniture().for_each(|transfer| submit((transfer, Fate::Recorded)));
        let mut shares: Vec<Share> = (0..3).map(|caller| extent.share(caller)).collect();
        for turn in 0..100 {
            let (transfers, fates) = shares[turn % 3].request(1 + turn % 2);
            transfers.into_iter().zip(fates).for_each(&mut submit);
        }
        for asset in ledger.assets().filter(|_| goods == Goods::Unique) {
            let number = asset.asset_id.0.as_u64_pair().1;
            let holders: Vec<PartyId> = shares.iter().filter_map(|share| share.holder(number)).collect();
            assert_eq!(holders, [asset.holder], "asset {number}");
        }
        for position in ledger.positions().filter(|position| !position.party_id.0.is_nil()) {
            let number = position.party_id.0.as_u64_pair().1;
            let got: i64 = shares.iter().map(|share| share.balance(number)).sum();
            assert_eq!(position.available, ISSUED.checked_add_signed(got.into()).unwrap(), "party {number}");
        }
    }

    #[test]
    fn it_is_known_where_every_thing_is_in_the_end() {
        Choice::value_variants().iter().for_each(|choice| check(Goods::Unique, *choice));
    }

    #[test]
    fn it_is_known_how_much_every_party_has_in_the_end() {
        Choice::value_variants().iter().for_each(|choice| check(Goods::Quantity, *choice));
    }
}
