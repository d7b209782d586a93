//! Recognizes the correlated subqueries whose rows can be prefetched (see `prefetch`).
//!
//! Such a subquery reads one table, and only the rows whose key equals that of the outer row. For
//! example, `(SELECT max(total) FROM orders WHERE user_id = users.id)` looks up `orders` by
//! `user_id`, and reads no other column than `total`.

use super::batch::{aggregate_columns, with_referenced_columns};
use super::{ColumnSlot, PhysicalExpr, PhysicalPlan, SubPlan};
use crate::plan::Expr;
use crate::storage::{AccessPath, IndexRange, ScanRole};
use alloc::string::String;
use alloc::vec::Vec;

/// The scan at the bottom of a correlated subquery, which finds rows by a key of the outer row.
#[derive(Debug)]
pub(super) struct CorrelatedLookup<'p> {
    pub(super) table: &'p String,
    /// The scan's access path: an index scan, or a full scan below a hash probe (see `probe`). When
    /// the scan runs, it finds its prefetched rows by the address of this value.
    pub(super) access: &'p AccessPath,
    /// The positions of the key in the outer row.
    pub(super) outer_key: Vec<usize>,
    /// The positions of the key in the table.
    pub(super) inner_key: Vec<usize>,
    /// Conditions that all rows of the lookup satisfy, whatever the outer row.
    pub(super) filters: &'p [PhysicalExpr],
    /// The index's columns after the key. An index scan emits the rows of one key sorted by these,
    /// and then by row ID. A hash probe has none.
    pub(super) order: &'p [usize],
    /// All columns of the table that the subquery reads, including the key and `order`.
    pub(super) columns: Vec<usize>,
}

/// The part of an EXISTS subquery that decides whether it has rows. A select list that computes
/// nothing, such as `*` or `1`, is skipped.
pub(super) fn without_plain_select_list(plan: &PhysicalPlan) -> &PhysicalPlan {
    let is_plain = |expr: &PhysicalExpr| matches!(expr, Expr::Column(_) | Expr::Literal(_));
    match plan {
        PhysicalPlan::Project(input, exprs) if exprs.iter().all(is_plain) => {
            without_plain_select_list(input)
        }
        _ => plan,
    }
}

/// The lookups of the subqueries in `condition`, but not of those that are nested in them.
pub(super) fn correlated_lookups(condition: &PhysicalExpr) -> Vec<CorrelatedLookup<'_>> {
    let mut lookups = Vec::new();
    if let Some(SubPlan::Correlated { plan, .. }) = condition.subquery() {
        lookups.extend(match condition {
            // EXISTS reads none of the columns that its subquery returns.
            Expr::Exists(_) => find_lookup(without_plain_select_list(plan), Some(Vec::new())),
            _ => find_lookup(plan, /* required */ None),
        });
    }
    condition.for_each_child(&mut |child| lookups.append(&mut correlated_lookups(child)));
    lookups
}

/// Descends to the scan of a subquery. `required` lists the columns of `plan` that its parent
/// reads, and is `None` if the parent needs whole rows.
fn find_lookup(plan: &PhysicalPlan, required: Option<Vec<usize>>) -> Option<CorrelatedLookup<'_>> {
    match plan {
        PhysicalPlan::Project(input, exprs) => {
            find_lookup(input, Some(with_referenced_columns(&[], exprs)))
        }
        PhysicalPlan::Aggregate(aggregate) => {
            find_lookup(&aggregate.input, Some(aggregate_columns(aggregate)))
        }
        PhysicalPlan::Filter(input, conditions) => find_lookup(
            input,
            required.map(|required| with_referenced_columns(&required, conditions)),
        ),
        PhysicalPlan::Limit { input, .. } => find_lookup(input, required),
        PhysicalPlan::Probe(probe) => {
            let PhysicalPlan::Scan(table, access, ScanRole::Unlocked) = &probe.input else {
                return None;
            };
            let outer_key = probe.keys.iter().map(|key| outer_position(&key.probe));
            let inner_key = probe.keys.iter().map(|key| local_position(&key.build));
            let inner_key: Vec<usize> = inner_key.collect::<Option<_>>()?;
            Some(CorrelatedLookup {
                table,
                access,
                outer_key: outer_key.collect::<Option<_>>()?,
                columns: with_columns(required?, &inner_key),
                inner_key,
                filters: &probe.filters,
                order: &[],
            })
        }
        PhysicalPlan::Scan(table, access, ScanRole::Unlocked) => {
            index_lookup(table, access, required?)
        }
        _ => None,
    }
}

/// Matches an index scan whose only bounds are equalities with the outer row.
fn index_lookup<'p>(
    table: &'p String,
    access: &'p AccessPath,
    required: Vec<usize>,
) -> Option<CorrelatedLookup<'p>> {
    let AccessPath::Index { ranges, prefetch_key: Some(index_columns), .. } = access else {
        return None;
    };
    let [IndexRange { prefix, low, high }] = &ranges[..] else { return None };
    if prefix.is_empty() || !low.is_empty() || !high.is_empty() {
        return None;
    }
    let (inner_key, order) = index_columns.split_at_checked(prefix.len())?;
    Some(CorrelatedLookup {
        table,
        access,
        outer_key: prefix.iter().map(outer_position).collect::<Option<_>>()?,
        inner_key: inner_key.to_vec(),
        filters: &[],
        order,
        columns: with_columns(required, index_columns),
    })
}

fn with_columns(mut columns: Vec<usize>, more: &[usize]) -> Vec<usize> {
    for column in more {
        if !columns.contains(column) {
            columns.push(*column);
        }
    }
    columns
}

/// The position of `expr` in the row of the nearest enclosing query, if it is such a column.
fn outer_position(expr: &PhysicalExpr) -> Option<usize> {
    match expr {
        Expr::Column(ColumnSlot::Outer { depth: 0, offset }) => Some(*offset),
        _ => None,
    }
}

/// The position of `expr` in the subquery's own row, if it is such a column.
fn local_position(expr: &PhysicalExpr) -> Option<usize> {
    match expr {
        Expr::Column(ColumnSlot::Local(position)) => Some(*position),
        _ => None,
    }
}
