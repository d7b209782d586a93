//! Decides whether a committed change is the one that a flush should have made.
//!
//! A flush is an UPDATE, so the row must have had the flush's key *before* the change. Afterwards,
//! each counter must hold exactly what the database computes for the old value plus the sum, in the
//! column's own type. No other column may differ. Otherwise the commit of `a = a + 1, b = b + 1`
//! would be credited to a concurrent flush of `a = a + 1`, and its own flush would seem lost.
//!
//! A flush that increments the shard key may move its row. One shard then reports the old values
//! and another the new ones, and `Moves` joins the two halves into one change.
//!
//! The parent module defines *counter* and *flush*, and the crate root defines *row ID* and
//! *sub-key*.

use super::protocol::{Counter, Increment, sum};
use crate::keyed::selected_value;
use crate::pruning::RecentMap;
use alloc::rc::Rc;
use shardlab_sql::catalog::Table;
use shardlab_sql::executor::PhysicalExpr;
use shardlab_sql::operator::BinaryOp;
use shardlab_sql::shard::{Change, RowWrite, SharedChange};
use shardlab_sql::txn::Timestamp;
use shardlab_sql::value::{Row, binary_op};
use shardlab_sql::{Dialect, Value};

/// Identifies a row's move to another shard. Both halves report the same commit and row ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct MoveId {
    committed_at: Timestamp,
    row_id: i64,
}

/// The halves of row moves whose other half has not been applied yet.
#[derive(Clone, Debug, Default)]
pub(super) struct Moves(RecentMap<MoveId, SharedChange>);

impl Moves {
    pub(super) fn prune(&mut self, settled_before: Timestamp) {
        self.0.prune(|id, _| id.committed_at >= settled_before);
    }

    /// Returns the whole move if `half` completes one, and otherwise remembers `half`.
    ///
    /// A plain insert looks like the arrival of a moved row, so it is remembered until it is
    /// pruned. That costs only memory, since no other change has its `MoveId`, and the observer
    /// calls this method only while a flush may move a row.
    pub(super) fn join(&mut self, half: &SharedChange, table: &Table) -> Option<Change> {
        let id = MoveId { committed_at: half.timestamp, row_id: half.row_id };
        let halves = &mut self.0;
        let Some(other) = halves.remove(&id) else {
            halves.insert(id, half.clone());
            return None;
        };
        let other = other.upgraded(table);
        // The departure and the arrival can be applied in either order.
        let before = half.before.clone().or_else(|| other.before.clone());
        let after = RowWrite::Put(Rc::clone(half.after.row().or(other.after.row())?));
        Some(Change { before, after, ..Change::clone(half) })
    }
}

/// A committed change to a buffered table or to its sub-keys, with the definition at that time.
#[derive(Clone, Debug)]
pub(super) struct RowChange {
    pub(super) table: Rc<Table>,
    pub(super) change: SharedChange,
}

impl RowChange {
    /// Whether the row's values differ after the change. Adding to NULL, for example, alters
    /// nothing.
    pub(super) fn alters_row(&self) -> bool {
        self.change.before.as_ref() != self.change.after.row()
    }

    /// Whether this is the result of adding `increments` to `counter`.
    pub(super) fn is_flush_of(&self, counter: &Counter, increments: &[Rc<Increment>]) -> bool {
        // An UPDATE neither inserts nor deletes its row.
        let Some(before) = &self.change.before else { return false };
        let Some(after) = self.change.after.row() else { return false };
        if !counter.key.iter().all(|(column, literal)| self.has_value(before, column, literal)) {
            return false;
        }
        for (position, column) in self.table.columns.iter().enumerate() {
            let (Some(old), Some(new)) = (before.get(position), after.get(position)) else { break };
            let is_as_expected = match amount_added(counter, increments, &column.name) {
                Some(amount) => {
                    self.incremented(position, old, amount, after).as_ref() == Some(new)
                }
                // A generated column may be computed from a counter, and so change with it.
                None => old == new || column.generated.is_some(),
            };
            if !is_as_expected {
                return false;
            }
        }
        true
    }

    /// The value that the database would store for `old + amount` in the column at `position` of
    /// `row`, or `None` if that fails.
    fn incremented(&self, position: usize, old: &Value, amount: i64, row: &Row) -> Option<Value> {
        let total =
            binary_op(BinaryOp::Add, old, &Value::Integer(amount), Dialect::Postgres).ok()?;
        self.table.column_value(position, &PhysicalExpr::Literal(total), row).ok()
    }

    /// Whether `column = literal` selects `row`, which is a version of the changed row.
    fn has_value(&self, row: &Row, column: &str, literal: &Value) -> bool {
        let Some(selected) = selected_value(&self.table, column, literal) else { return false };
        match self.table.column_position(column) {
            Some(position) => row.get(position) == Some(&selected),
            // The only undeclared column that a statement can name is the row ID.
            None => selected == Value::Integer(self.change.row_id),
        }
    }
}

/// The total that `increments` add to the named column, or `None` if `counter` does not include it.
fn amount_added(counter: &Counter, increments: &[Rc<Increment>], column: &str) -> Option<i64> {
    let index_in_counter = counter.columns.iter().position(|name| name == column)?;
    Some(sum(increments, index_in_counter))
}
