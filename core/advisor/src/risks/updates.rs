//! Judges whether an assignment shows that a column's value changes.
//!
//! A shard key that changes moves its row, so an UPDATE of a column counts against it. Many ORMs,
//! however, save an object by *writing back* all of its columns, even if only one has changed. For
//! example, Django saves a new rent as `UPDATE lease SET agency_id = $1, unit = $2, rent = $3`.
//! That statement is no evidence that a lease ever changes its agency, whereas
//! `UPDATE lease SET agency_id = $1` is.
//!
//! A log settles the matter only if the statement also has the old value, as in
//! `SET agency_id = $1, ... WHERE agency_id = $4`. Otherwise a column that is only written back is
//! taken to be constant, and the report asks whether it is.

use crate::access::{Access, Binding, Operation, Shape};
use crate::model::{Call, Table};

/// An ORM may leave out a few columns, such as the time of creation.
const MIN_WHOLE_ROW_SHARE: f64 = 0.75;

/// Whether an access assigns nearly all columns that an application could change. A single column
/// is always assigned on purpose, even if the table has no other.
pub(crate) fn assigns_whole_row(table: &Table, access: &Access) -> bool {
    let is_assignable = |&position: &usize| {
        let column = &table.columns[position];
        column.generated.is_none() && !table.primary_key().contains(&column.name)
    };
    let assigned = access.updated.iter().copied().filter(is_assignable).count();
    let assignable = (0..table.columns.len()).filter(is_assignable);
    assigned > 1 && assigned as f64 >= MIN_WHOLE_ROW_SHARE * assignable.count() as f64
}

/// Whether any of the sampled `calls` of an UPDATE assigns the column another value than the one in
/// its filter. Returns `None` if there are no calls, or if they do not have both values.
pub(super) fn changes_value(
    shape: &Shape,
    access: &Access,
    column: usize,
    calls: &[&Call],
) -> Option<bool> {
    if access.operation != Operation::Update || calls.is_empty() {
        return None;
    }
    let &Binding::Parameter(old) = shape.binding(access, column) else { return None };
    let assigned = access.assignments.iter().find(|assigned| assigned.column == column)?;
    let Binding::Parameter(new) = assigned.value else { return None };
    Some(calls.iter().any(|call| call.arguments.get(new) != call.arguments.get(old)))
}
