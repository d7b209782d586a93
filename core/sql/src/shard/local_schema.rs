//! The columns of the catalog that one shard lacks during a rolling schema change.
//!
//! An operator can add a column to the catalog with `ALTER TABLE ... RESERVE COLUMN`, and then to
//! one shard at a time with `ON SHARD s0 ALTER TABLE ... ADD COLUMN`. Dropping works shard by shard
//! too. In between, a statement that names the column succeeds on some shards and fails on others,
//! as it would on separately managed databases.
//!
//! Rows still have the same layout on all shards. A column that a shard lacks keeps its slot there,
//! like a dropped attribute in PostgreSQL, and the shard merely rejects the statements that name
//! it.

use super::{ShardRequest, ShardStore};
use alloc::format;
use alloc::string::String;
use shardlab_sql_query::catalog::{Table, TableColumn};
use shardlab_sql_query::executor::PhysicalPlan;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// The end of the error message for a column that the catalog has and the shard lacks.
pub const MISSING_ON_SHARD: &str = "does not exist on this shard";

/// Identifies a column by name rather than by position, which DROP COLUMN would change.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ColumnName {
    pub table: String,
    pub column: String,
}

impl ColumnName {
    pub(crate) fn new(table: &Table, position: usize) -> Self {
        Self { table: table.name.clone(), column: table.columns[position].name.clone() }
    }
}

/// The reason why a shard lacks a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Absence {
    /// The column has yet to be added here.
    Reserved,
    /// The column was dropped here. It cannot be added again, since its old values would reappear.
    Dropped,
}

/// Whether the request scans or writes the table.
fn accesses(request: &ShardRequest, table: &str) -> bool {
    let scans = |fragment: &PhysicalPlan| {
        let mut found = false;
        fragment.for_each_scan(&mut |scanned, _| found |= scanned == table);
        found
    };
    match request {
        ShardRequest::Run { fragment, .. } => scans(fragment),
        ShardRequest::Modify(modification) => scans(&modification.fragment),
        ShardRequest::Write { writes, .. } => writes.iter().any(|write| *write.table == *table),
        _ => false,
    }
}

impl ShardStore {
    /// Fails if the statement names a column that this shard lacks, and the request uses its table.
    pub(super) fn check_columns(
        &self,
        named: &[TableColumn],
        request: &ShardRequest,
    ) -> SqlResult<()> {
        for ColumnName { table, column } in self.state.absent_columns.keys() {
            let is_match = |named: &TableColumn| {
                named.table.name == *table
                    && named.table.column_position(column) == Some(named.position)
            };
            if named.iter().any(is_match) && accesses(request, table) {
                let message = format!("column \"{column}\" of \"{table}\" {MISSING_ON_SHARD}");
                return Err(SqlError::new(SqlState::UndefinedColumn, message));
            }
        }
        Ok(())
    }

    /// Adds the column to this shard if `exists` is set, and drops it otherwise. Both are
    /// idempotent, so that a client can retry after an unknown outcome.
    pub(super) fn alter_column(&mut self, name: &ColumnName, exists: bool) -> SqlResult<()> {
        let absent = &mut self.state.absent_columns;
        if !exists {
            absent.insert(name.clone(), Absence::Dropped);
        } else if absent.get(name) == Some(&Absence::Dropped) {
            let message = format!("column \"{}\" was dropped on this shard", name.column);
            return Err(SqlError::new(SqlState::InvalidTableDefinition, message));
        } else {
            absent.remove(name);
        }
        Ok(())
    }

    /// Forgets the absent columns that have left the catalog.
    pub(super) fn prune_absent_columns(&mut self) {
        self.state.absent_columns.retain(|name, _| {
            let partition = self.partitions.get(name.table.as_str());
            partition
                .is_some_and(|partition| partition.table().column_position(&name.column).is_some())
        });
    }
}
