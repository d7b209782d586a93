//! Sharded collections. A shard key hashes its first field; any others follow in ascending order.
//! Reference tables become unsharded collections.

use crate::quote::restricted;
use alloc::{string::String, vec::Vec};
use shardlab_advisor_model::{Design, Schema};

const MAX_NAME_BYTES: usize = 120;

/// A command for mongos.
#[derive(Clone, Debug)]
pub struct Command {
    pub database: String,
    /// JSON text, because the order of the fields matters.
    pub json: String,
}

/// The name of a table's collection or of a column's field.
#[must_use]
pub fn name(original: &str) -> String {
    restricted(original, MAX_NAME_BYTES, |c| !c.is_control() && !"$.".contains(c))
}

/// Takes the original schema, before any backfill.
#[must_use]
pub fn commands(_schema: &Schema, _design: &Design, _database: &str) -> Vec<Command> {
    Vec::new()
}
