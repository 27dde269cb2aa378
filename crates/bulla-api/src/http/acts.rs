//! A body of JSON with one act or a batch: read once where all is well, and step by step to tell what is not.

use std::fmt;

use bulla_client::{BatchRequest, TransferRequest};
use serde::de::value::MapAccessDeserializer;
use serde::de::{DeserializeSeed, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

use super::app::App;
use super::body::{object, parse};
use super::errors::{ApiError, Fault};

/// What a body asks for.
pub(super) enum Acts {
    One(Box<TransferRequest>),
    Batch(BatchRequest),
}

impl Acts {
    /// # Errors
    /// What is wrong with it, and with which act of a batch.
    pub(super) fn read(app: &App, body: &[u8]) -> Result<Acts, ApiError> {
        // Of a single act this reads no more than the first name.
        if let Some(Ok(SoundBatch { atomic, transfers })) = object(body) {
            check_count(app, transfers.len())?;
            return Ok(Acts::Batch(BatchRequest { atomic, transfers }));
        }
        let Peek { transfers: Some(Count(count)) } = parse(body)? else { return parse(body).map(Acts::One) };
        check_count(app, count)?;
        read_batch(body).map(Acts::Batch)
    }
}

/// Refuses empty batches and too long ones.
pub(super) fn check_count(app: &App, count: usize) -> Result<(), ApiError> {
    let count_max = usize::try_from(app.limits().batch_records_max).unwrap_or(usize::MAX);
    match count {
        0 => Err(ApiError::request(Fault::InvalidRequest, "a batch has at least one transfer")),
        _ if count > count_max => Err(ApiError::request(
            Fault::TooManyTransfers,
            format!("a batch has at most {count_max} transfers, this one has {count}"),
        )),
        _ => Ok(()),
    }
}

/// A batch with nothing wrong in it.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SoundBatch {
    #[serde(default)]
    atomic: bool,
    #[serde(deserialize_with = "few_objects")]
    transfers: Vec<TransferRequest>,
}

/// Reads no more acts than any batch may have: a list that goes on behind them is an error.
fn few_objects<'de, D: Deserializer<'de>>(list: D) -> Result<Vec<TransferRequest>, D::Error> {
    struct List;

    impl<'de> Visitor<'de> for List {
        type Value = Vec<TransferRequest>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a sequence")
        }

        fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Self::Value, A::Error> {
            std::iter::from_fn(|| list.next_element_seed(Object).transpose())
                .take(BatchRequest::TRANSFERS_MAX)
                .collect()
        }
    }

    list.deserialize_seq(List)
}

/// An act, and not the array of its fields that serde would take too.
struct Object;

impl<'de> DeserializeSeed<'de> for Object {
    type Value = TransferRequest;

    fn deserialize<D: Deserializer<'de>>(self, act: D) -> Result<TransferRequest, D::Error> {
        act.deserialize_map(self)
    }
}

impl<'de> Visitor<'de> for Object {
    type Value = TransferRequest;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, fields: A) -> Result<TransferRequest, A::Error> {
        TransferRequest::deserialize(MapAccessDeserializer::new(fields))
    }
}

/// Tells a batch from a single act, and how long it is, without taking memory for it.
#[derive(Deserialize)]
struct Peek {
    transfers: Option<Count>,
}

struct Count(usize);

impl<'de> Deserialize<'de> for Count {
    fn deserialize<D: Deserializer<'de>>(list: D) -> Result<Count, D::Error> {
        struct Counting;
        impl<'de> Visitor<'de> for Counting {
            type Value = Count;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a sequence")
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Count, A::Error> {
                let mut count = 0;
                while list.next_element::<IgnoredAny>()?.is_some() {
                    count += 1;
                }
                Ok(Count(count))
            }
        }
        list.deserialize_seq(Counting)
    }
}

/// A batch whose transfers are not read yet, so that what is wrong with one can be told by its index.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawBatch<'a> {
    #[serde(default)]
    atomic: bool,
    #[serde(borrow)]
    transfers: Vec<&'a RawValue>,
}

fn read_batch(body: &[u8]) -> Result<BatchRequest, ApiError> {
    let batch: RawBatch<'_> = parse(body)?;
    let requests = batch
        .transfers
        .iter()
        .enumerate()
        .map(|(index, raw)| parse(raw.get().as_bytes()).map_err(|error: ApiError| error.at(index)));
    Ok(BatchRequest { atomic: batch.atomic, transfers: requests.collect::<Result<_, _>>()? })
}
