//! Auto-increment IDs. Independent counters on different shards produce duplicates.

use super::layout::{BitField, FieldRole};

pub const FIELDS: &[BitField] = &[BitField::new("count", 64, FieldRole::Sequence)];
