//! Predicts the routing of a target that prunes each table by constants alone.
//!
//! Neither postgres_fdw nor mongos has global indexes or routes a join by the rows of its other
//! side. Each scan of a statement is therefore planned on its own, on a table without indexes.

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

pub(super) struct Scan {
    pub(super) table: Rc<Table>,
    pub(super) columns: Vec<ColumnId>,
    /// Conjuncts that refer to this table only.
    pub(super) conditions: Vec<PlanExpr>,
    column_info: Rc<[ColumnInfo]>,
}

impl Scan {
    /// Empty for a reference table.
    pub(super) fn shards(&self, shard_count: usize) -> Result<Shards> {
        let table = Rc::new(Table { indexes: Vec::new(), ..(*self.table).clone() });
        let node = |operation| LogicalPlan { operation, columns: self.columns.clone() };
        let plan =
            node(LogicalOp::Filter(node(LogicalOp::Scan(table)).into(), self.conditions.clone()));
        let plan = optimize(plan, &self.column_info, Dialect::Postgres);
        // PostgreSQL skips all partitions if the bounds of any column contradict each other.
        if let LogicalOp::Filter(_, terms) = &plan.operation
            && self.table.sharding.rule.has_key()
            && let conjunction = Expr::And(terms.clone())
            && terms.iter().any(|it| contradicts(it, &conjunction))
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
        let shards =
            planner.build_plan(&plan).map_err(simulator_error)?.stages.into_iter().flat_map(|it| {
                match it.kind {
                    StageKind::Remote { shards, any_shard: false, .. } => shards,
                    _ => Vec::new(),
                }
            });
        Ok(shards.collect())
    }
}

fn contradicts(left: &PlanExpr, right: &PlanExpr) -> bool {
    match (left, right) {
        (Expr::Or(terms), other) | (other, Expr::Or(terms)) => {
            terms.iter().all(|it| contradicts(it, other))
        }
        (Expr::And(terms), other) | (other, Expr::And(terms)) => {
            terms.iter().any(|it| contradicts(it, other))
        }
        _ => {
            let bounds = [comparisons(left), comparisons(right)].concat();
            bounds.iter().any(|low| bounds.iter().any(|high| is_empty_range(*low, *high)))
        }
    }
}

type Bound<'a> = ColumnComparison<'a, ColumnId>;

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

pub(super) fn written_table(cluster: &Cluster, statement: &Statement) -> Result<Option<Rc<Table>>> {
    let name = match statement {
        Statement::Insert(it) => &it.table.text,
        Statement::Update(it) => &it.table.text,
        Statement::Delete(it) => &it.table.text,
        _ => return Ok(None),
    };
    let table = cluster.gateway().catalog().tables.get(name).cloned();
    Ok(Some(table.ok_or_else(|| format!("{name} is not a table in the simulator"))?))
}

/// The scans with their stated conditions, and the equalities that joins imply. Unlike the
/// simulator, PostgreSQL carries no IN list across a join and no value into a scalar subquery.
pub(super) fn scans(cluster: &Cluster, statement: &Statement) -> Result<Vec<Scan>> {
    let (plans, column_info) = bind(cluster, statement)?;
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
        let listed = values_only_in_lists(scans.values().flat_map(|it| &it.conditions));
        let optimized = optimize(plan, &column_info, Dialect::Postgres);
        add_conditions(&mut scans, &optimized, Pass::Implied { except: &listed });
    }
    Ok(scans.into_values().collect())
}

/// The simulator reduces `IN (1, 1)` to an equality, but PostgreSQL keeps the list.
fn values_only_in_lists<'a>(conditions: impl Iterator<Item = &'a PlanExpr>) -> Vec<Value> {
    let (mut listed, mut equated) = (Vec::new(), Vec::new());
    for condition in conditions {
        match (condition, condition.as_column_comparison()) {
            (Expr::In { list, .. }, _) if list.len() > 1 => listed.extend(list[0].literal()),
            (_, Some(ColumnComparison { op: Comparison::Equal, value, .. })) => equated.push(value),
            _ => {}
        }
    }
    listed.into_iter().filter(|it| !equated.contains(it)).cloned().collect()
}

#[derive(Clone, Copy)]
enum Pass<'a> {
    Stated,
    Implied { except: &'a [Value] },
}

/// `scans` is keyed by the first column of each.
fn add_conditions(scans: &mut BTreeMap<ColumnId, Scan>, plan: &LogicalPlan, pass: Pass<'_>) {
    if let LogicalOp::Filter(input, conditions) = &plan.operation
        && let LogicalOp::Scan(_) = input.operation
        && let Some(scan) = scans.get_mut(&input.columns[0])
    {
        for condition in conditions.iter().filter(|it| !has_subquery(it)) {
            let is_local =
                ColumnSet::from_expr(condition).iter().all(|it| scan.columns.contains(&it));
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
    match (expr, expr.subquery(), pass) {
        (Expr::ScalarSubquery(_), _, Pass::Implied { .. }) | (_, None, _) => {}
        (_, Some(query), _) => add_conditions(scans, query, pass),
    }
    expr.for_each_child(&mut |child| add_subquery_conditions(scans, child, pass));
}

fn bind(cluster: &Cluster, statement: &Statement) -> Result<(Vec<LogicalPlan>, Rc<[ColumnInfo]>)> {
    let ctes = statement.ctes();
    if ctes.iter().any(|it| matches!(it.body, CteBody::Write(_))) {
        return Err("the routing of a data-modifying WITH query is not predicted".into());
    }
    let mut catalog = Cow::Borrowed(&**cluster.gateway().catalog());
    if !ctes.is_empty() && !matches!(statement, Statement::Query(_)) {
        catalog.to_mut().statement_ctes = ctes.to_vec();
    }
    let mut binder = Binder::new(&catalog, &cluster.gateway().settings);
    let plans = match (statement, written_table(cluster, statement)?) {
        (Statement::Query(query), _) => {
            binder.bind(&Query { locks: Vec::new(), ..query.clone() }).map(|it| vec![it.plan])
        }
        (_, Some(table)) => bind_write(&mut binder, &table, statement),
        _ => return Err("only queries, INSERT, UPDATE and DELETE are replayed".into()),
    };
    Ok((
        plans.map_err(|error| {
            format!("its routing is not predicted: {}", describe_failure(&error))
        })?,
        binder.columns.into(),
    ))
}

/// The plans of everything that a write reads.
fn bind_write(
    binder: &mut Binder<'_>,
    table: &Rc<Table>,
    statement: &Statement,
) -> SqlResult<Vec<LogicalPlan>> {
    let (alias, from, filter, assignments) = match statement {
        Statement::Update(it) => (&it.alias, &it.from, &it.filter, &it.assignments[..]),
        Statement::Delete(it) => (&it.alias, &it.using, &it.filter, &[][..]),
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
    let filter = filter.as_ref().map(|it| binder.bind_predicate(it, &scope)).transpose()?;
    let values = bind_values(binder, assignments.iter().map(|it| &it.1), &scope);
    Ok(vec![push_down_filters(plan, Vec::from_iter(filter)), values])
}

/// Keeps the values that have subqueries. DEFAULT does not bind, and has none.
fn bind_values<'a>(
    binder: &mut Binder<'_>,
    values: impl Iterator<Item = &'a ast::Expr>,
    scope: &Scope<'_>,
) -> LogicalPlan {
    let values = values.filter_map(|it| binder.bind_scalar(it, scope).ok()).filter(has_subquery);
    LogicalPlan { operation: LogicalOp::Values(vec![values.collect()]), columns: Vec::new() }
}
