//! Auto-increment IDs, which are a plain counter.
//!
//! This is the baseline that the other schemes replace. It works on one database, but once every
//! shard counts from 1, they all issue the same IDs.

use super::layout::{BitField, FieldRole};

/// The layout: the counter fills the whole ID.
pub const FIELDS: &[BitField] = &[BitField::new("count", 64, FieldRole::Sequence)];
