//! Proofs held against their definitions, published vectors, other crates, and every change of a bit.

mod codecs;
mod cosignatures;
mod edges;
mod every_bit;
mod merkle;
mod other_crates;
mod policies;
mod promises;
mod receipts;
mod records;
mod seals;
mod small_ledger;
mod state_map;
mod state_proofs;
mod subtrees;
mod vectors;
mod witness;
