//! From what a caller wrote to what the ledger decides on: names become ids, decimals become units.

use std::collections::HashMap;

use bulla_client::{Act, Document, Kind, Moves, Named, Quantity, QuantityError, TransferRequest};
use bulla_ledger::{
    AssetId, ClassId, Name, PartyId, Payload, RecordId, Rejection, Transfer, asset_id, class_id, party_id,
};
use bulla_node::{Item, Ledger};
use uuid::Uuid;

use super::errors::{ApiError, Cause, Fault};
use super::new_name;

/// Turns the requests of one body into items, in their order.
///
/// It remembers what the requests before are the first to define and register, so that an atomic batch may define a
/// class, register an asset in it and issue some, although the ledger knows of none of it yet.
pub(crate) struct Preparation<'a> {
    ledger_id: Uuid,
    ledger: &'a Ledger,
    atomic: bool,
    classes: HashMap<ClassId, Defined>,
    /// Every different registration of each asset, in order: a batch that is not atomic may have the first ones refused.
    assets: HashMap<AssetId, Vec<Registered>>,
    /// The decimals of assets that the ledger has, which never change.
    scales: HashMap<AssetId, u8>,
}

/// What has to be known of an asset to count it.
#[derive(Clone, Copy, PartialEq)]
struct Registered {
    class: ClassId,
    quantity_asset: bool,
}

#[derive(Clone, Copy)]
struct Defined {
    quantity: bool,
    scale: u8,
}

/// Whether a request can only be understood by looking its asset up.
pub(crate) fn needs_lookup(request: &TransferRequest) -> bool {
    request.quantity.is_some() || request.act == Act::Amend
}

impl<'a> Preparation<'a> {
    pub(crate) fn new(ledger_id: Uuid, ledger: &'a Ledger, atomic: bool) -> Preparation<'a> {
        Preparation {
            ledger_id,
            ledger,
            atomic,
            classes: HashMap::new(),
            assets: HashMap::new(),
            scales: HashMap::new(),
        }
    }

    /// One request as an item. Its record id is the caller's, or else a new one.
    ///
    /// # Errors
    /// What the caller wrote cannot be said, or speaks of an asset that this node does not know.
    pub(crate) fn item(&mut self, request: &TransferRequest) -> Result<Item, ApiError> {
        refuse_surplus(request)?;
        if request.event_time.is_some_and(|time| time.micros == 0) {
            return Err(invalid("event_time must be after 1970-01-01T00:00:00Z"));
        }
        let record_id = RecordId(request.record_id.unwrap_or_else(Uuid::now_v7));
        let payload = self.payload(request)?;
        self.check_new_name(request, payload.as_ref())?;
        let mut transfer = self.transfer(request, record_id)?;
        if let Some(time) = request.event_time {
            transfer = transfer.happened_at(time.micros);
        }
        if let Some(payload) = &payload {
            transfer = transfer.with_payload(payload);
        }
        Ok(Item { transfer, payload })
    }

    fn transfer(&mut self, request: &TransferRequest, id: RecordId) -> Result<Transfer, ApiError> {
        Ok(match request.act {
            Act::Enroll => Transfer::enroll(id, self.party("party", &request.party)?),
            Act::Define => {
                let class = self.class(request)?;
                let quantity = needed("kind", &request.kind)? == &Kind::Quantity;
                let scale = request.scale.unwrap_or(0);
                self.classes.entry(class).or_insert(Defined { quantity, scale });
                Transfer::define(id, class, quantity, scale)
            }
            Act::Register => {
                let (asset, class) = (self.asset(request)?, self.class(request)?);
                let quantity_asset = request.to.is_none();
                let (earlier, registered) =
                    (self.assets.entry(asset).or_default(), Registered { class, quantity_asset });
                if !earlier.contains(&registered) {
                    earlier.push(registered);
                }
                match quantity_asset {
                    true => Transfer::register_quantity(id, asset, class),
                    false => Transfer::register(id, asset, class, self.party("to", &request.to)?),
                }
            }
            Act::Issue => {
                let asset = self.asset(request)?;
                let quantity = self.units(asset, needed("quantity", &request.quantity)?)?;
                Transfer::issue(id, asset, self.party("to", &request.to)?, quantity)
            }
            Act::Redeem => {
                let asset = self.asset(request)?;
                let quantity = self.units(asset, needed("quantity", &request.quantity)?)?;
                Transfer::redeem(id, asset, self.party("from", &request.from)?, quantity)
            }
            Act::Transfer => {
                let asset = self.asset(request)?;
                let from = self.party("from", &request.from)?;
                let to = self.party("to", &request.to)?;
                match (&request.quantity, request.moves) {
                    (Some(quantity), None) => Transfer::send(id, asset, from, to, self.units(asset, quantity)?),
                    (None, None | Some(Moves::Both)) => Transfer::transfer(id, asset, from, to),
                    (None, Some(Moves::Title)) => Transfer::title(id, asset, from, to),
                    (None, Some(Moves::Custody)) => Transfer::custody(id, asset, from, to),
                    (Some(_), Some(_)) => {
                        return Err(invalid("a transfer takes quantity or moves, not both"));
                    }
                }
            }
            Act::Retire => Transfer::retire(id, self.asset(request)?, self.party("from", &request.from)?),
            Act::Amend => {
                let asset = self.asset(request)?;
                needed("payload", &request.payload)?;
                // The commitment is put in with the payload, as for every other act.
                match self.is_quantity(asset)? {
                    true => Transfer::amend_quantity(id, asset, [0; 32]),
                    false => Transfer::amend(id, asset, [0; 32]),
                }
            }
            Act::Incident => return Err(invalid("only servers report incidents")),
            Act::Erase => return Err(invalid("a payload is erased by POST /v1/records/{id}/erase")),
        })
    }

    fn asset(&self, request: &TransferRequest) -> Result<AssetId, ApiError> {
        Ok(needed("asset", &request.asset)?.asset_id(self.ledger_id)?)
    }

    fn class(&self, request: &TransferRequest) -> Result<ClassId, ApiError> {
        Ok(needed("class", &request.class)?.class_id(self.ledger_id)?)
    }

    fn party(&self, field: &str, party: &Option<Named>) -> Result<PartyId, ApiError> {
        Ok(needed(field, party)?.party_id(self.ledger_id)?)
    }

    fn units(&mut self, asset: AssetId, quantity: &Quantity) -> Result<u128, ApiError> {
        quantity.units(self.scale(asset)?).map_err(|error: QuantityError| ApiError::request(Fault::BadQuantity, error))
    }

    fn scale(&mut self, asset: AssetId) -> Result<u8, ApiError> {
        if let Some(scale) = self.scales.get(&asset) {
            return Ok(*scale);
        }
        let registered = self.ledger.asset(asset)?;
        let class = match registered {
            Some(asset) => asset.class_id,
            None if self.atomic => self.assets.get(&asset).ok_or(Rejection::UnknownAsset)?[0].class,
            // The ledger may refuse what was to make the asset known and take the rest, which would then be counted in the
            // decimals of another class.
            None => return Err(Rejection::UnknownAsset.into()),
        };
        // What the ledger has stays, whatever this batch would define anew.
        let scale = match self.ledger.class(class)? {
            Some(class) => class.scale,
            None => self.classes.get(&class).ok_or(Rejection::UnknownClass)?.scale,
        };
        self.scales.extend(registered.map(|_| (asset, scale)));
        Ok(scale)
    }

    /// Of an asset that this batch registers, the kind is that of the registrations that their class allows. If those differ,
    /// only the ledger can tell which one counts: the asset is then unknown, which leaves the record id free for a retry.
    fn is_quantity(&self, asset: AssetId) -> Result<bool, ApiError> {
        if let Some(asset) = self.ledger.asset(asset)? {
            return Ok(asset.quantity_asset);
        }
        let registrations = self.assets.get(&asset).ok_or(Rejection::UnknownAsset)?;
        if self.atomic || registrations.len() == 1 {
            return Ok(registrations[0].quantity_asset);
        }
        let mut kind = None;
        for Registered { class, quantity_asset } in registrations.iter().take(REGISTRATIONS_MAX) {
            let defined = || self.classes.get(class).map(|class| class.quantity);
            let fits = self.ledger.class(*class)?.map(|class| class.quantity).or_else(defined) == Some(*quantity_asset);
            if fits && kind.replace(*quantity_asset) == Some(!quantity_asset) {
                return Err(Rejection::UnknownAsset.into());
            }
        }
        Ok(kind.filter(|_| registrations.len() <= REGISTRATIONS_MAX).ok_or(Rejection::UnknownAsset)?)
    }

    /// Refuses a look-alike name for something new, be it given by name, or by its id with the name in the payload.
    fn check_new_name(&self, request: &TransferRequest, payload: Option<&Payload>) -> Result<(), ApiError> {
        let (Some(named), ledger_id) = (introduced(request), self.ledger_id) else { return Ok(()) };
        let name = match named {
            Named::Name(text) => Some(Name::parse(text)?),
            Named::Id(_) => payload.and_then(name_in),
        };
        let Some((why, name)) = name.and_then(|name| Some((new_name::check(&name).err()?, name))) else {
            return Ok(());
        };
        let (id, exists) = match request.act {
            Act::Enroll => (party_id(ledger_id, &name).0, self.ledger.party(party_id(ledger_id, &name))?.is_some()),
            Act::Define => (class_id(ledger_id, &name).0, self.ledger.class(class_id(ledger_id, &name))?.is_some()),
            _ => (asset_id(ledger_id, &name).0, self.ledger.asset(asset_id(ledger_id, &name))?.is_some()),
        };
        match exists || matches!(named, Named::Id(given) if *given != id) {
            true => Ok(()),
            false => Err(ApiError::request(Fault::BadName, why)),
        }
    }

    fn payload(&self, request: &TransferRequest) -> Result<Option<Payload>, ApiError> {
        let bytes = match (&request.payload, introduced(request)) {
            (Some(payload), _) => payload.as_str().to_owned(),
            (None, Some(Named::Name(text))) => default_payload(&Name::parse(text)?),
            (None, _) => return Ok(None),
        };
        let mut salt = [0; 32];
        getrandom::fill(&mut salt).map_err(|error| Cause::Internal(format!("no random salt: {error}")))?;
        Ok(Some(Payload { salt, bytes: bytes.into_bytes() }))
    }
}

/// How many different registrations of one asset in one batch are looked at for an amendment.
const REGISTRATIONS_MAX: usize = 8;

/// The party, class or asset that a request adds to the ledger.
fn introduced(request: &TransferRequest) -> Option<&Named> {
    match request.act {
        Act::Enroll => request.party.as_ref(),
        Act::Define => request.class.as_ref(),
        Act::Register => request.asset.as_ref(),
        _ => None,
    }
}

/// The payload of what is made known by name without one: without it nobody could list names.
fn default_payload(name: &Name) -> String {
    serde_json::json!({ "name": name.as_str() }).to_string()
}

/// The name in the payload of a record that made something known.
pub(crate) fn name_in(payload: &Payload) -> Option<Name> {
    let text = std::str::from_utf8(&payload.bytes).ok()?;
    Name::parse(&Document::parse(text).ok()?.string_at("name")?).ok()
}

fn needed<'r, T>(field: &str, value: &'r Option<T>) -> Result<&'r T, ApiError> {
    value.as_ref().ok_or_else(|| invalid(&format!("the field {field} is missing")))
}

/// Refuses what the act does not take: it would be left out of the record without a word.
fn refuse_surplus(request: &TransferRequest) -> Result<(), ApiError> {
    let takes: &[&str] = match request.act {
        Act::Enroll => &["party"],
        Act::Define => &["class", "kind", "scale"],
        Act::Register => &["asset", "class", "to"],
        Act::Issue => &["asset", "to", "quantity"],
        Act::Transfer => &["asset", "from", "to", "quantity", "moves"],
        Act::Retire => &["asset", "from"],
        Act::Redeem => &["asset", "from", "quantity"],
        Act::Amend => &["asset"],
        Act::Incident | Act::Erase => &[],
    };
    let given = [
        ("asset", request.asset.is_some()),
        ("class", request.class.is_some()),
        ("party", request.party.is_some()),
        ("from", request.from.is_some()),
        ("to", request.to.is_some()),
        ("quantity", request.quantity.is_some()),
        ("moves", request.moves.is_some()),
        ("kind", request.kind.is_some()),
        ("scale", request.scale.is_some()),
    ];
    match given.iter().find(|(field, given)| *given && !takes.contains(field)) {
        None => Ok(()),
        Some((field, _)) => Err(invalid(&format!("the act {} does not take the field {field}", request.act.as_str()))),
    }
}

fn invalid(detail: &str) -> ApiError {
    ApiError::request(Fault::InvalidRequest, detail)
}
