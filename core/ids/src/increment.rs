//! Auto-increment IDs. Independent counters on different shards produce duplicates.

use super::layout::{Field, Role};

pub const FIELDS: &[Field] = &[Field::new("count", 64, Role::Sequence)];
