//! Finds the column vectors that a shard should build before it runs a plan.
//!
//! The executor only reads a table's chunks, so their vectors must exist beforehand. This walk
//! mirrors the vectorized operators (see `batch`), and passes the columns that each reads down to
//! the scans. For example, `SELECT sum(a) FROM t WHERE b > 0` needs the columns `a` and `b` of `t`.
//! A column that the walk misses is read from the rows instead, which is slower but correct.

use super::batch::{
    aggregate_columns, collect_columns, is_faster_in_batches, with_referenced_columns,
};
use super::correlated_lookup::correlated_lookups;
use super::saved_batch::streamed_scan;
use super::vectorized_join::SideColumns;
use super::{PhysicalExpr, PhysicalPlan, SubPlan};
use crate::storage::AccessPath;
use alloc::string::String;

type ScanVisitor<'t> = dyn FnMut(&String, &[usize]) + 't;

/// Calls `visit` with the table of each full scan and the columns worth caching as vectors.
/// `required` lists the columns that the parent operator reads in batches; it is `None` if the
/// parent consumes one row at a time.
pub fn visit_scanned_columns(
    plan: &PhysicalPlan,
    required: Option<&[usize]>,
    visit: &mut ScanVisitor<'_>,
) {
    match plan {
        PhysicalPlan::Scan(table, AccessPath::FullScan, _) => {
            if let Some(required) = required {
                visit(table, required);
            }
        }
        PhysicalPlan::Filter(input, exprs) => {
            // A filter reads batches even if its parent does not, except from an index scan.
            if !matches!(**input, PhysicalPlan::Scan(_, AccessPath::Index { .. }, _)) {
                let required = with_referenced_columns(required.unwrap_or_default(), exprs);
                visit_scanned_columns(input, Some(&required), visit);
            }
            visit_condition_scans(plan, exprs, visit);
        }
        PhysicalPlan::Project(input, exprs) => {
            let required = (required.is_some() || is_faster_in_batches(input))
                .then(|| with_referenced_columns(&[], exprs));
            visit_scanned_columns(input, required.as_deref(), visit);
            exprs.iter().for_each(|expr| visit_subquery_scans(expr, visit));
        }
        PhysicalPlan::Aggregate(aggregate) => {
            visit_scanned_columns(&aggregate.input, Some(&aggregate_columns(aggregate)), visit);
        }
        PhysicalPlan::Join(join) => {
            let SideColumns { mut left, mut right } =
                join.required_columns_by_side(required.unwrap_or_default());
            for key in &join.keys {
                collect_columns(&key.probe, &mut left);
                collect_columns(&key.build, &mut right);
            }
            visit_scanned_columns(&join.left, join.is_vectorizable().then_some(&left), visit);
            visit_scanned_columns(&join.right, join.is_vectorizable().then_some(&right), visit);
            visit_condition_scans(plan, &join.residual, visit);
        }
        // A probe looks up the rows that match the outer row of a correlated subquery.
        PhysicalPlan::Probe(probe) => {
            let mut required = with_referenced_columns(&[], &probe.filters);
            probe.keys.iter().for_each(|key| collect_columns(&key.build, &mut required));
            visit_scanned_columns(&probe.input, Some(&required), visit);
        }
        // A top-N sort reads only its first sort key as a vector.
        PhysicalPlan::Sort { input, keys, limit: Some(_) } => {
            let first_key = keys.first().map(|key| core::slice::from_ref(&key.position));
            visit_scanned_columns(input, first_key, visit);
        }
        PhysicalPlan::Sort { input, .. }
        | PhysicalPlan::Limit { input, .. }
        | PhysicalPlan::Distinct(input)
        | PhysicalPlan::DistinctOn(input, _)
        | PhysicalPlan::Window(input, _) => {
            visit_scanned_columns(input, /* required */ None, visit);
        }
        _ => {}
    }
}

/// Visits the scans in the `conditions` of `plan`, including those that it may prefetch.
fn visit_condition_scans(
    plan: &PhysicalPlan,
    conditions: &[PhysicalExpr],
    visit: &mut ScanVisitor<'_>,
) {
    for condition in conditions {
        visit_subquery_scans(condition, visit);
        if streamed_scan(plan).is_some() {
            for lookup in correlated_lookups(condition) {
                visit(lookup.table, &with_referenced_columns(&lookup.columns, lookup.filters));
            }
        }
    }
}

fn visit_subquery_scans(expr: &PhysicalExpr, visit: &mut ScanVisitor<'_>) {
    if let Some(SubPlan::Correlated { plan, .. }) = expr.subquery() {
        visit_scanned_columns(plan, /* required */ None, visit);
    }
    expr.for_each_child(&mut |child| visit_subquery_scans(child, visit));
}
