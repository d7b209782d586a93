//! Predicts the routing of a target that prunes each table by constants alone.
//!
//! Neither postgres_fdw nor mongos has global indexes or routes a join by the rows of its other
//! side, so the simulator's own plan would predict too few shards. Instead, `scans` binds a
//! statement and collects the conditions on each table that it reads. Each scan is then planned on
//! its own, on a table without indexes.
//!
//! Conditions are collected in two passes. The first takes those that the statement states, and the
//! second takes the equalities that the optimizer derives. For example, in this join, the scan of
//! `orders` gets `shop = 7` in the first pass, and the scan of `items` gets it in the second:
//!
//! ```text
//! SELECT * FROM orders o JOIN items i ON i.shop = o.shop WHERE o.shop = 7
//! ```
//!
//! `binding` produces the plans, and `contradiction` finds the scans that can match no row.

mod binding;
mod contradiction;

use super::Shards;
use crate::Result;
use binding::{BoundStatement, bind};
use contradiction::contradicts;
use shardlab_advisor::simulate::describe_failure;
use shardlab_sql::catalog::Table;
use shardlab_sql::distributed_planner::{Planner, StageKind};
use shardlab_sql::operator::Comparison;
use shardlab_sql::optimizer::{has_subquery, optimize, push_down_filters};
use shardlab_sql::parse::statement::{ParsedStatement, Statement};
use shardlab_sql::plan::{
    ColumnComparison, ColumnId, ColumnInfo, ColumnSet, Expr, LogicalOp, LogicalPlan, PlanExpr,
};
use shardlab_sql::{Cluster, Dialect, SqlError, Value};
use std::collections::BTreeMap;
use std::rc::Rc;

/// One reference to a table in a statement, with the conditions by which a target can prune it.
pub(super) struct Scan {
    pub(super) table: Rc<Table>,
    /// The plan's IDs for the table's columns, in the table's order.
    pub(super) columns: Vec<ColumnId>,
    /// Conjuncts that refer to this table only.
    pub(super) conditions: Vec<PlanExpr>,
    column_info: Rc<[ColumnInfo]>,
}

impl Scan {
    /// The shards that may hold matching rows. Empty for a reference table, of which the
    /// coordinator has its own copy.
    pub(super) fn shards(&self, shard_count: usize) -> Result<Shards> {
        // The planner must not route through a global index, since the target would not.
        let table = Rc::new(Table { indexes: Vec::new(), ..(*self.table).clone() });
        let node = |operation| LogicalPlan { operation, columns: self.columns.clone() };
        let scan = node(LogicalOp::Scan(table));
        let filtered = node(LogicalOp::Filter(scan.into(), self.conditions.clone()));
        let plan = optimize(filtered, &self.column_info, Dialect::Postgres);
        // PostgreSQL skips all partitions if the bounds of any column contradict each other. A
        // table without a shard key has no partitions, and is read regardless.
        if let LogicalOp::Filter(_, terms) = &plan.operation
            && self.table.sharding.rule.has_key()
            && let conjunction = Expr::And(terms.clone())
            && terms.iter().any(|term| contradicts(term, &conjunction))
        {
            return Ok(Shards::new());
        }
        let (no_row_counts, no_statistics) = (BTreeMap::new(), BTreeMap::new());
        let planner = Planner::new(
            shard_count,
            &no_row_counts,
            &no_statistics,
            &self.column_info,
            Dialect::Postgres,
            /* explain */ false,
        );
        let mut touched = Shards::new();
        for stage in planner.build_plan(&plan).map_err(simulator_error)?.stages {
            // A stage that any shard could run reads a reference table.
            if let StageKind::Remote { shards, any_shard: false, .. } = stage.kind {
                touched.extend(shards);
            }
        }
        Ok(touched)
    }
}

#[expect(clippy::needless_pass_by_value, reason = "the function is an argument of `map_err`")]
pub(super) fn simulator_error(error: SqlError) -> String {
    format!("failed in the simulator: {}", describe_failure(&error))
}

pub(super) fn parse(sql: &str) -> Result<Statement> {
    let statements = shardlab_sql::parse::parse(sql, Dialect::Postgres).map_err(simulator_error)?;
    let [ParsedStatement { statement, .. }] =
        <[_; 1]>::try_from(statements).map_err(|_| "expected one statement")?;
    Ok(statement)
}

/// The table that an INSERT, UPDATE or DELETE changes; `None` for any other statement.
pub(super) fn written_table(cluster: &Cluster, statement: &Statement) -> Result<Option<Rc<Table>>> {
    let name = match statement {
        Statement::Insert(insert) => &insert.table.text,
        Statement::Update(update) => &update.table.text,
        Statement::Delete(delete) => &delete.table.text,
        _ => return Ok(None),
    };
    let table = cluster.gateway().catalog().tables.get(name).cloned();
    Ok(Some(table.ok_or_else(|| format!("{name} is not a table in the simulator"))?))
}

/// The scans with their stated conditions, and the equalities that joins imply. Unlike the
/// simulator, PostgreSQL carries no IN list across a join and no value into a scalar subquery.
pub(super) fn scans(cluster: &Cluster, statement: &Statement) -> Result<Vec<Scan>> {
    let BoundStatement { plans, column_info } = bind(cluster, statement)?;
    let mut scans = BTreeMap::new();
    for plan in plans {
        let stated = push_down_filters(plan.clone(), Vec::new(), &column_info);
        stated.for_each_scan(&mut |scan| {
            if let LogicalOp::Scan(table) = &scan.operation {
                let unfiltered = Scan {
                    table: Rc::clone(table),
                    columns: scan.columns.clone(),
                    conditions: Vec::new(),
                    column_info: Rc::clone(&column_info),
                };
                scans.insert(scan.columns[0], unfiltered);
            }
        });
        add_conditions(&mut scans, &stated, Pass::Stated);
        let listed = values_only_in_lists(scans.values().flat_map(|scan| &scan.conditions));
        let optimized = optimize(plan, &column_info, Dialect::Postgres);
        add_conditions(&mut scans, &optimized, Pass::Implied { except: &listed });
    }
    Ok(scans.into_values().collect())
}

/// The values for which the second pass must ignore an equality, because only the simulator would
/// derive it.
///
/// The simulator reduces `shop IN (1, 1)` to `shop = 1` and carries that across a join, whereas
/// PostgreSQL keeps the list. A list is reduced only if all of its values are equal, so its first
/// value identifies the equality. That value is not returned if the statement also states an
/// equality with it, since PostgreSQL does carry a stated equality across the join.
fn values_only_in_lists<'a>(conditions: impl Iterator<Item = &'a PlanExpr>) -> Vec<Value> {
    let (mut listed, mut equated) = (Vec::new(), Vec::new());
    for condition in conditions {
        match (condition, condition.as_column_comparison()) {
            (Expr::In { list, .. }, _) if list.len() > 1 => listed.extend(list[0].literal()),
            (_, Some(ColumnComparison { op: Comparison::Equal, value, .. })) => equated.push(value),
            _ => {}
        }
    }
    listed.into_iter().filter(|value| !equated.contains(value)).cloned().collect()
}

/// The conditions that one pass over a plan collects.
#[derive(Clone, Copy)]
enum Pass<'a> {
    /// All conditions, from a plan that has only had its filters pushed down.
    Stated,
    /// Only equalities, from the optimized plan, and none with one of the values in `except`.
    Implied { except: &'a [Value] },
}

/// Adds the filters directly above each scan in `plan` to that scan. `scans` is keyed by the ID of
/// each scan's first column, which is unique within a statement.
fn add_conditions(scans: &mut BTreeMap<ColumnId, Scan>, plan: &LogicalPlan, pass: Pass<'_>) {
    if let LogicalOp::Filter(input, conditions) = &plan.operation
        && let LogicalOp::Scan(_) = input.operation
        && let Some(scan) = scans.get_mut(&input.columns[0])
    {
        for condition in conditions.iter().filter(|condition| !has_subquery(condition)) {
            // A correlated condition also names a column of an outer query, and cannot prune.
            let is_local =
                ColumnSet::from_expr(condition).iter().all(|column| scan.columns.contains(&column));
            let is_wanted = match (pass, condition.as_column_comparison()) {
                (Pass::Stated, _) => true,
                (
                    Pass::Implied { except },
                    Some(ColumnComparison { op: Comparison::Equal, value, .. }),
                ) => !except.contains(value),
                _ => false,
            };
            if is_local && is_wanted && !scan.conditions.contains(condition) {
                scan.conditions.push(condition.clone());
            }
        }
    }
    plan.for_each_input(&mut |input| add_conditions(scans, input, pass));
    plan.for_each_expr(&mut |expr| add_subquery_conditions(scans, expr, pass));
}

fn add_subquery_conditions(scans: &mut BTreeMap<ColumnId, Scan>, expr: &PlanExpr, pass: Pass<'_>) {
    // PostgreSQL carries no value into a scalar subquery.
    let is_opaque = matches!(expr, Expr::ScalarSubquery(_)) && matches!(pass, Pass::Implied { .. });
    if !is_opaque && let Some(query) = expr.subquery() {
        add_conditions(scans, query, pass);
    }
    expr.for_each_child(&mut |child| add_subquery_conditions(scans, child, pass));
}
