//! Unique ID schemes: bit layouts, generation, decoding and index locality.
//!
//! Once a table is sharded, no single counter can number its rows, and the replacements trade
//! coordination against order:
//!
//! - Snowflake IDs are ordered by time, but each machine needs a unique number.
//! - UUIDv7 and ULID are ordered by time and need no coordination, but take 128 bits.
//! - UUIDv4 needs no coordination either, but scatters the inserts into an index.
//! - A composite ID embeds the shard that holds its row.
//!
//! An ID is an integer made of bit *fields*, and a scheme's list of them is its *layout*. A
//! timestamp field counts milliseconds from the scheme's *epoch*, and a *sequence* field tells
//! apart the IDs of one generator that would otherwise be equal.
//!
//! An `IdScheme` defines the fields, an `IdGenerator` fills them and `decode` parses them.
//! `LeafPages` measures the cost of inserting IDs into a B+-tree.
//!
//! IDs of fewer than 64 bits and the tree's inner nodes are not modeled.
//!
//! # Example
//!
//! Identifying the scheme of an ID:
//!
//! ```
//! use shardlab_ids::{IdScheme, decode};
//!
//! let candidates = decode("01ARZ3NDEKTSV4RRFFQ69G5FAV").unwrap();
//! assert_eq!(candidates[0].scheme, Some(IdScheme::Ulid));
//! ```
#![no_std]

extern crate alloc;

pub mod composite;
pub mod decoder;
pub mod generator;
pub mod increment;
pub mod instagram;
pub mod layout;
pub mod leaf;
pub mod scheme;
pub mod snowflake;
pub mod timestamp;
pub mod ulid;
pub mod uuid;

pub use decoder::{DecodedField, DecodedId, IdDecodeError, decode};
pub use generator::{ClockRegressionPolicy, GenerateError, IdGenerator};
pub use layout::{BitField, FieldRole, IdComponents};
pub use leaf::{LeafInsert, LeafPages};
pub use scheme::IdScheme;
