//! Enumerates the user data in messages and stores, for checkers that trace where it goes.
//!
//! A rule such as "the rows of European users stay in Europe" is broken by any message or replica
//! that takes such data elsewhere. Whole rows are not the only way: in `WHERE email = 'a@b.eu'`, a
//! constant of the plan carries a user's address to every shard that the query reaches.
//!
//! Each `visit_values` calls its visitor with slices of values. The visitor also gets the name of
//! the table if the slice is one of that table's rows, and `None` for anything else, such as a key,
//! a result row or a constant in a plan.

use super::{Change, LockTarget, SchemaOp, ShardRequest, ShardResponse, ShardStore, TransferBatch};
use crate::metadata::{MetadataRequest, WrittenRow};
use shardlab_sql_query::Settings;
use shardlab_sql_query::catalog::Table;
use shardlab_sql_query::contents::{ValueVisitor, visit_constants};
use shardlab_sql_value::Value;
use shardlab_sql_value::memory::MemoryBudget;

impl MetadataRequest {
    /// Skips the new catalog of a schema change, which has a `visit_values` of its own.
    pub fn visit_values(&self, visit: ValueVisitor<'_>) {
        match self {
            Self::Certify { reads, writes, .. } => {
                reads.iter().for_each(|lock| lock.visit_values(visit));
                for WrittenRow { table, image, .. } in writes {
                    visit(Some(table), image.as_deref().unwrap_or_default());
                }
            }
            Self::Heartbeat(report) => {
                report.estimates.iter().for_each(|estimates| estimates.visit_values(visit));
            }
            Self::RegisterPrepared { name, .. } | Self::DecidePrepared { name, .. } => {
                visit(None, &[Value::text(name)]);
            }
            _ => {}
        }
    }
}

/// A constant default is a value of future rows, and every shard stores it with the definition.
fn visit_defaults(table: &Table, visit: ValueVisitor<'_>) {
    for column in &table.columns {
        if let Ok(value) = column.default_value(&Settings::default(), &MemoryBudget::default()) {
            visit(None, &[value]);
        }
    }
}

impl Change {
    pub fn visit_values(&self, visit: ValueVisitor<'_>) {
        self.images().for_each(|row| visit(Some(&self.table), row));
    }
}

impl ShardRequest {
    /// Includes the constants in a plan, which may be user data too.
    pub fn visit_values(&self, visit: ValueVisitor<'_>) {
        match self {
            Self::Run { fragment, inputs, .. } => {
                visit_constants(fragment, visit);
                inputs
                    .iter()
                    .flat_map(|input| input.output.rows())
                    .for_each(|row| visit(None, row));
            }
            Self::Modify(modification) => visit_constants(&modification.fragment, visit),
            Self::Probe { keys, .. } | Self::LookUp { keys, .. } => {
                keys.iter().for_each(|key| visit(None, key));
            }
            Self::Lock { locks, .. } => {
                for lock in locks {
                    if let LockTarget::Key { key, .. } = &lock.target {
                        visit(None, &key.to_vec());
                    }
                }
            }
            Self::Write { writes, .. } | Self::Import(writes) | Self::Backfill(writes) => {
                for write in writes {
                    let rows = write.rows.iter().filter_map(|written| written.write.row());
                    rows.for_each(|row| visit(Some(&write.table), row));
                }
            }
            Self::StageSchema(ops) => {
                for op in ops {
                    match op {
                        SchemaOp::Load { table, rows } => {
                            rows.iter().for_each(|row| visit(Some(table), row));
                        }
                        SchemaOp::Define(table) => visit_defaults(table, visit),
                        _ => {}
                    }
                }
            }
            _ => {}
        }
    }
}

impl ShardResponse {
    pub fn visit_values(&self, visit: ValueVisitor<'_>) {
        match self {
            Self::Rows(rows) | Self::Page { rows, .. } => {
                rows.iter().for_each(|row| visit(None, row));
            }
            Self::PartialAggregates(block) => block.rows().for_each(|row| visit(None, row)),
            Self::Probed(rows) => rows.iter().for_each(|probed| visit(None, &probed.row)),
            Self::Changes { changes, .. } => {
                changes.iter().for_each(|change| change.visit_values(visit));
            }
            Self::Receipt(receipt) => {
                let returned = receipt.returned.iter().map(|row| &row.values);
                returned.chain(&receipt.images).for_each(|row| visit(None, row));
            }
            _ => {}
        }
    }
}

impl TransferBatch {
    pub fn visit_values(&self, visit: ValueVisitor<'_>) {
        self.rows.iter().for_each(|copied| visit(Some(&copied.table), &copied.row));
        self.changes.iter().for_each(|copied| copied.change.visit_values(visit));
    }
}

impl ShardStore {
    /// Visits the committed rows and their retained versions.
    pub fn visit_values(&self, visit: ValueVisitor<'_>) {
        for (table, partition) in self.partitions() {
            partition.rows().for_each(|row| visit(Some(table), &row));
        }
        self.changes().for_each(|change| change.visit_values(visit));
    }
}
