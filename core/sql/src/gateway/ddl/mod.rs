//! Schema changes: planning the edit of the catalog, and applying it to all shards at once.
//!
//! Every DDL statement has two halves. A planner first edits the gateway's working copy of the
//! catalog, and lists the steps that each shard must take. `schema_change` then makes the catalog
//! and the steps take effect atomically. Read that module first, since all the others end in it.
//!
//! - `schema_edit` plans CREATE TABLE, ALTER TABLE, DROP and sequences. It leaves SHARD BY to
//!   `sharding`, and time partitions to `time_partitions`.
//! - `views` plans CREATE VIEW, and `indexes` CREATE INDEX.
//! - `user_types` plans enum types and domains, and `type_change` checks the stored values against
//!   a new constraint.
//! - `temporary` decides which session owns a temporary relation.
//!
//! A *relation* is any object in the namespace of tables, such as a view, an index or a sequence.
//! The crate root defines the other terms.

pub(super) mod indexes;
pub(super) mod schema_change;
pub(super) mod schema_edit;
pub(super) mod sharding;
pub(super) mod temporary;
pub(super) mod time_partitions;
pub(super) mod type_change;
pub(super) mod user_types;
pub(super) mod views;

use super::Gateway;
use alloc::format;
use shardlab_sql_syntax::ast::Ident;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

impl Gateway {
    /// Returns false if the name is free. If it is taken, returns true under IF NOT EXISTS, so that
    /// the caller skips the statement, and fails otherwise.
    pub(crate) fn check_name_conflict(&self, name: &Ident, if_not_exists: bool) -> SqlResult<bool> {
        let Some(object_kind) = self.catalog.relation_kind(&name.text) else { return Ok(false) };
        if if_not_exists {
            return Ok(true);
        }
        Err(SqlError::at(
            SqlState::DuplicateTable,
            name.span,
            format!("{object_kind} \"{}\" already exists", name.text),
        ))
    }
}
