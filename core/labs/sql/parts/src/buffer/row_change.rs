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
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_sql::catalog::Table;
use shardlab_sql::executor::PhysicalExpr;
use shardlab_sql::operator::BinaryOp;
use shardlab_sql::shard::{Change, RowWrite};
use shardlab_sql::txn::Timestamp;
use shardlab_sql::value::{Row, binary_op, cast};
use shardlab_sql::{Dialect, Value};

/// The halves of row moves whose other half has not been applied yet, by commit and row ID.
#[derive(Clone, Debug, Default)]
pub(super) struct Moves(Rc<BTreeMap<(Timestamp, i64), Rc<Change>>>);

impl Moves {
    /// Returns the whole move if `half` completes one, and otherwise remembers `half`. A plain
    /// insert looks like the arrival of a moved row, so it is remembered too and never completed.
    pub(super) fn join(&mut self, half: &Rc<Change>) -> Option<Change> {
        let (halves, id) = (Rc::make_mut(&mut self.0), (half.timestamp, half.row_id));
        let Some(other) = halves.remove(&id) else {
            halves.insert(id, Rc::clone(half));
            return None;
        };
        let before = half.before.clone().or_else(|| other.before.clone());
        let after = RowWrite::Put(Rc::clone(half.after.row().or(other.after.row())?));
        Some(Change { before, after, ..Change::clone(half) })
    }
}

/// A committed change to a buffered table or to its sub-keys, with the definition at that time.
#[derive(Clone, Debug)]
pub(super) struct RowChange {
    pub(super) table: Rc<Table>,
    pub(super) change: Rc<Change>,
}

impl RowChange {
    /// Whether the row's values differ after the change. Adding to NULL, for example, alters
    /// nothing.
    pub(super) fn alters_row(&self) -> bool {
        self.change.before.as_ref() != self.change.after.row()
    }

    /// Whether this is the result of adding `increments` to `counter`.
    pub(super) fn is_flush_of(&self, counter: &Counter, increments: &[Rc<Increment>]) -> bool {
        let Some(before) = &self.change.before else { return false };
        if !counter.key.iter().all(|(column, value)| self.has_value(before, column, value)) {
            return false;
        }
        let Some(after) = self.change.after.row() else { return false };
        let mut fields = self.table.columns.iter().zip(before.iter().zip(after.iter())).enumerate();
        fields.all(|(position, (column, (old, new)))| {
            match counter.columns.iter().position(|name| *name == column.name) {
                Some(index) => {
                    let expected = self.incremented(position, old, sum(increments, index), after);
                    expected.is_some_and(|expected| expected == *new)
                }
                // A generated column may follow the counter.
                None => old == new || column.generated.is_some(),
            }
        })
    }

    /// The value that the database would store for `old + amount` in the column at `position` of
    /// `row`, or `None` if that fails.
    fn incremented(&self, position: usize, old: &Value, amount: i64, row: &Row) -> Option<Value> {
        let total =
            binary_op(BinaryOp::Add, old, &Value::Integer(amount), Dialect::Postgres).ok()?;
        self.table.column_value(position, &PhysicalExpr::Literal(total), row).ok()
    }

    /// Whether `column = literal` selects `row`. The row ID follows the declared columns.
    fn has_value(&self, row: &Row, column: &str, literal: &Value) -> bool {
        let Some(position) = self.table.column_position(column) else {
            let row_id = Value::Integer(self.change.row_id);
            return column == "rowid" && (row_id == *literal || has_same_text(&row_id, literal));
        };
        let typed = cast(literal, self.table.columns[position].data_type, Dialect::Postgres);
        row.get(position).is_some_and(|stored| {
            stored == literal
                || typed.is_ok_and(|typed| typed == *stored)
                || has_same_text(stored, literal)
        })
    }
}

/// A quoted literal takes its type from the column, which may be a user's type such as an enum.
fn has_same_text(stored: &Value, literal: &Value) -> bool {
    matches!(literal, Value::Text(text) if **text == *stored.to_text(Dialect::Postgres))
}
