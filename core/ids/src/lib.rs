//! Unique ID schemes: bit layouts, generation, decoding and index locality.
//!
//! - Snowflake: time-ordered; needs a unique number per machine.
//! - UUIDv7 and ULID: time-ordered; need no coordination.
//! - UUIDv4: needs no coordination, but scatters index inserts.
//! - Composite: embeds the shard that holds the row.
//!
//! An `IdScheme` defines the fields, an `IdGenerator` fills them and `decode` parses them.
//! `LeafPages` measures the cost of inserting IDs into a B+-tree.
//!
//! Not modeled: IDs under 64 bits and the tree's inner nodes.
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
