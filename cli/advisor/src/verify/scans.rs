//! Predicts the routing of a target that prunes each table by constants alone.
//!
//! Neither postgres_fdw nor mongos has global indexes or routes a join by the rows of its other
//! side, so the simulator's own plan would predict too few shards. Instead, `scans` binds a
//! statement and collects the conditions on each table that it reads. Each scan is then planned on
//! its own, on a table without indexes.
//!
//! Conditions are collected in two passes. The first takes those that the statement states, and the
//! second takes the equalities that the optimizer derives. For example, in `orders o JOIN items i
//! ON i.shop = o.shop WHERE o.shop = 7`, the scan of `orders` gets `shop =
//! 7` in the first pass, and that of `items` in the second.

use super::Shards;
use crate::Result;
use shardlab_advisor::simulate::describe_failure;
use shardlab_sql::bind::{Binder, DmlTarget, Scope};
use shardlab_sql::catalog::Table;
use shardlab_sql::distributed_planner::{Planner, StageKind};
use shardlab_sql::operator::Comparison;
use shardlab_sql::optimizer::{has_subquery, optimize, push_down_filters};
use shardlab_sql::parse::ast::{self, CteBody, Query, QueryTerm};
use shardlab_sql::parse::statement::{Insert, Statement};
use shardlab_sql::plan::{
    ColumnComparison, ColumnId, ColumnInfo, ColumnSet, Expr, LogicalOp, LogicalPlan, PlanExpr,
};
use shardlab_sql::{Cluster, Dialect, SqlError, SqlResult, Value};
use std::borrow::Cow;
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
        let table = Rc::new(Table { indexes: Vec::new(), ..(*self.table).clone() });
        let node = |operation| LogicalPlan { operation, columns: self.columns.clone() };
        let scan = node(LogicalOp::Scan(table));
        let filtered = node(LogicalOp::Filter(scan.into(), self.conditions.clone()));
        let plan = optimize(filtered, &self.column_info, Dialect::Postgres);
        // PostgreSQL skips all partitions if the bounds of any column contradict each other.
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
            if let StageKind::Remote { shards, any_shard: false, .. } = stage.kind {
                touched.extend(shards);
            }
        }
        Ok(touched)
    }
}

/// Whether no row can satisfy both conditions, judging only by comparisons with constants.
fn contradicts(left: &PlanExpr, right: &PlanExpr) -> bool {
    match (left, right) {
        (Expr::Or(terms), other) | (other, Expr::Or(terms)) => {
            terms.iter().all(|term| contradicts(term, other))
        }
        (Expr::And(terms), other) | (other, Expr::And(terms)) => {
            terms.iter().any(|term| contradicts(term, other))
        }
        _ => {
            let bounds = [comparisons(left), comparisons(right)].concat();
            bounds.iter().any(|low| bounds.iter().any(|high| is_empty_range(*low, *high)))
        }
    }
}

/// A comparison of a column with a constant.
type Bound<'a> = ColumnComparison<'a, ColumnId>;

/// Whether `low` and `high`, taken as the lower and upper bound of one column, leave no value, as
/// `a > 5` and `a <= 5` do.
fn is_empty_range(low: Bound<'_>, high: Bound<'_>) -> bool {
    use Comparison::{Equal, Greater, GreaterEqual, Less, LessEqual, NotEqual};
    match (low.op, high.op) {
        _ if low.column != high.column => false,
        (Equal, NotEqual) => low.value == high.value,
        (Equal | GreaterEqual, Equal | LessEqual) => low.value > high.value,
        (Equal | GreaterEqual | Greater, Equal | LessEqual | Less) => low.value >= high.value,
        _ => false,
    }
}

/// The bounds that a condition sets: two for BETWEEN, one for a comparison, and otherwise none.
fn comparisons(condition: &PlanExpr) -> Vec<Bound<'_>> {
    if let Expr::Between { operands, negated: false } = condition
        && let (Expr::Column(id), Expr::Literal(low), Expr::Literal(high)) = &**operands
    {
        return vec![
            Bound { column: id, op: Comparison::GreaterEqual, value: low },
            Bound { column: id, op: Comparison::LessEqual, value: high },
        ];
    }
    Vec::from_iter(condition.as_column_comparison())
}

#[expect(clippy::needless_pass_by_value, reason = "the function is an argument of `map_err`")]
pub(super) fn simulator_error(error: SqlError) -> String {
    format!("failed in the simulator: {}", describe_failure(&error))
}

pub(super) fn parse(sql: &str) -> Result<Statement> {
    let statements = shardlab_sql::parse::parse(sql, Dialect::Postgres).map_err(simulator_error)?;
    let [(statement, _)] = <[_; 1]>::try_from(statements).map_err(|_| "expected one statement")?;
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
        let stated = push_down_filters(plan.clone(), Vec::new());
        stated.for_each_scan(&mut |scan| {
            if let LogicalOp::Scan(table) = &scan.operation {
                let (table, column_info) = (Rc::clone(table), Rc::clone(&column_info));
                let columns = scan.columns.clone();
                scans.insert(
                    columns[0],
                    Scan { table, columns, conditions: Vec::new(), column_info },
                );
            }
        });
        add_conditions(&mut scans, &stated, Pass::Stated);
        let listed = values_only_in_lists(scans.values().flat_map(|scan| &scan.conditions));
        let optimized = optimize(plan, &column_info, Dialect::Postgres);
        add_conditions(&mut scans, &optimized, Pass::Implied { except: &listed });
    }
    Ok(scans.into_values().collect())
}

/// The first values of IN lists that no stated equality has. The simulator reduces `IN (1, 1)` to
/// an equality, but PostgreSQL keeps the list, so equalities derived from it must not count.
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
            let is_local =
                ColumnSet::from_expr(condition).iter().all(|column| scan.columns.contains(&column));
            let is_known = match (pass, condition.as_column_comparison()) {
                (Pass::Stated, _) => true,
                (
                    Pass::Implied { except },
                    Some(ColumnComparison { op: Comparison::Equal, value, .. }),
                ) => !except.contains(value),
                _ => false,
            };
            if is_local && is_known && !scan.conditions.contains(condition) {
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

/// The plans of everything that a statement reads, before optimization.
struct BoundStatement {
    plans: Vec<LogicalPlan>,
    /// Describes each column ID in the plans.
    column_info: Rc<[ColumnInfo]>,
}

fn bind(cluster: &Cluster, statement: &Statement) -> Result<BoundStatement> {
    let ctes = statement.ctes();
    if ctes.iter().any(|cte| matches!(cte.body, CteBody::Write(_))) {
        return Err("the routing of a data-modifying WITH query is not predicted".into());
    }
    // The binder finds the WITH queries of a write in the catalog.
    let mut catalog = Cow::Borrowed(&**cluster.gateway().catalog());
    if !ctes.is_empty() && !matches!(statement, Statement::Query(_)) {
        catalog.to_mut().statement_ctes = ctes.to_vec();
    }
    let mut binder = Binder::new(&catalog, &cluster.gateway().settings);
    let plans = match (statement, written_table(cluster, statement)?) {
        (Statement::Query(query), _) => {
            // FOR UPDATE does not affect the routing.
            let unlocked = Query { locks: Vec::new(), ..query.clone() };
            binder.bind(&unlocked).map(|bound| vec![bound.plan])
        }
        (_, Some(table)) => bind_write(&mut binder, &table, statement),
        _ => return Err("only queries, INSERT, UPDATE and DELETE are replayed".into()),
    };
    let plans = plans
        .map_err(|error| format!("its routing is not predicted: {}", describe_failure(&error)))?;
    Ok(BoundStatement { plans, column_info: binder.columns.into() })
}

/// The plans of everything that a write reads.
fn bind_write(
    binder: &mut Binder<'_>,
    table: &Rc<Table>,
    statement: &Statement,
) -> SqlResult<Vec<LogicalPlan>> {
    let (alias, from, filter, assignments) = match statement {
        Statement::Update(update) => {
            (&update.alias, &update.from, &update.filter, &update.assignments[..])
        }
        Statement::Delete(delete) => (&delete.alias, &delete.using, &delete.filter, &[][..]),
        Statement::Insert(Insert { rows: Some(query), .. }) => {
            return Ok(vec![match &query.first {
                QueryTerm::Values(rows, _) => {
                    bind_values(binder, rows.iter().flatten(), &Scope::default())
                }
                _ => binder.bind(query)?.plan,
            }]);
        }
        _ => return Ok(Vec::new()),
    };
    let DmlTarget { plan, scope } = binder.bind_dml_target(table, alias.as_ref(), from)?;
    let filter =
        filter.as_ref().map(|condition| binder.bind_predicate(condition, &scope)).transpose()?;
    let values = bind_values(binder, assignments.iter().map(|(_, value)| value), &scope);
    Ok(vec![push_down_filters(plan, Vec::from_iter(filter)), values])
}

/// A plan of those values that have subqueries, since only they read tables. A value that does not
/// bind, such as DEFAULT, has none.
fn bind_values<'a>(
    binder: &mut Binder<'_>,
    values: impl Iterator<Item = &'a ast::Expr>,
    scope: &Scope<'_>,
) -> LogicalPlan {
    let values =
        values.filter_map(|value| binder.bind_scalar(value, scope).ok()).filter(has_subquery);
    LogicalPlan { operation: LogicalOp::Values(vec![values.collect()]), columns: Vec::new() }
}
