//! Checks a query's result where SQL leaves the order of rows open.
//!
//! Rows that tie under the outermost ORDER BY may come in any order, and LIMIT and OFFSET may choose
//! any of them. Ties inside the query leave the result unchecked, but only if the data has some.
//!
//! The order of rows also decides the last digits of a floating-point sum. The comparison tolerates
//! that, unless the query magnifies the difference, as in `having sum(x) = 0.3` or `sum(x)::text`.

use super::Check;
use super::compare::{check_count, check_subset, values_match};
use super::reference::Finding;
use alloc::vec::Vec;
use shardlab_sql::bind::Binder;
use shardlab_sql::parse::ast::{FrameUnit, Query};
use shardlab_sql::plan::{
    Aggregate, AggregateCall, ColumnId, ColumnInfo, Expr, LogicalOp, LogicalPlan, PlanExpr,
    WindowCall, WindowFunction,
};
use shardlab_sql::value::Row;
use shardlab_sql::{Cluster, Dialect, SqlResult, Value};

/// The rounding error of smaller terms stays within the tolerance of the comparison, even if they cancel.
const MAX_CANCELLING_TERM: f64 = 1e5;

/// Checks an `actual` result that is not identical to the reference's, which had `expected_count` rows.
pub(super) fn check_query(
    cluster: &mut Cluster,
    query: &Query,
    actual: &[Row],
    expected_count: usize,
) -> SqlResult<Finding> {
    let catalog = cluster.gateway().catalog().clone();
    let mut binder = Binder::new(&catalog, &cluster.gateway().settings);
    let plan = binder.bind(query)?.plan;
    if shardlab_sql::optimizer::is_volatile_plan(&plan) {
        return Ok(Finding::Unchecked);
    }
    let mut evaluator = Evaluator { cluster, columns: binder.columns };
    let (check, source) = match check_count(actual.len(), expected_count) {
        Ok(()) => {
            let (source, offset) = without_limit(&plan);
            let rows = evaluator.cluster.run_plan(source.clone(), &evaluator.columns)?;
            (
                check_page(actual, &rows, &sort_positions(source), offset, plan.columns.len()),
                Some(source),
            )
        }
        mismatch => (mismatch, row_count_source(&plan)),
    };
    Ok(
        if check.is_err()
            && source.is_some_and(|it| {
                evaluator.is_ambiguous(it) || evaluator.magnifies_rounding(it, true)
            })
        {
            Finding::Unchecked
        } else {
            check.into()
        },
    )
}

/// The plan below the outermost LIMIT, including the columns that only ORDER BY needs, and the offset.
fn without_limit(plan: &LogicalPlan) -> (&LogicalPlan, usize) {
    match &plan.operation {
        LogicalOp::Project(input, _) if input.columns.starts_with(&plan.columns) => {
            without_limit(input)
        }
        LogicalOp::Limit { input, offset, .. } => {
            (input, usize::try_from(*offset).unwrap_or(usize::MAX))
        }
        _ => (plan, 0),
    }
}

/// Skips the operators whose row count depends only on that of their input. `None` if it is fixed.
fn row_count_source(plan: &LogicalPlan) -> Option<&LogicalPlan> {
    match &plan.operation {
        LogicalOp::Project(input, _)
        | LogicalOp::Sort(input, _)
        | LogicalOp::Window(input, _)
        | LogicalOp::Limit { input, .. } => row_count_source(input),
        LogicalOp::Aggregate(aggregation) if aggregation.keys.is_empty() => None,
        _ => Some(plan),
    }
}

fn sort_columns(plan: &LogicalPlan) -> Vec<ColumnId> {
    match &plan.operation {
        LogicalOp::Sort(_, keys) => keys.iter().map(|key| key.column).collect(),
        LogicalOp::DistinctOn(input, _) => sort_columns(input),
        _ => Vec::new(),
    }
}

fn sort_positions(plan: &LogicalPlan) -> Vec<usize> {
    let position = |id| plan.columns.iter().position(|it| *it == id);
    sort_columns(plan).into_iter().map_while(position).collect()
}

/// Checks that `actual` is the first `width` columns of `sorted` from `offset` on, up to ties in `keys`.
fn check_page(
    mut actual: &[Row],
    sorted: &[Row],
    keys: &[usize],
    mut offset: usize,
    width: usize,
) -> Check {
    let is_tie = |a: &Row, b: &Row| keys.iter().all(|key| values_match(&a[*key], &b[*key]));
    for peers in sorted.chunk_by(is_tie) {
        let skipped = offset.min(peers.len());
        let (chosen, rest) = actual.split_at(actual.len().min(peers.len() - skipped));
        (actual, offset) = (rest, offset - skipped);
        if !chosen.is_empty() {
            check_subset(
                chosen.iter().map(|row| &row[..]).collect(),
                peers.iter().map(|row| &row[..width]).collect(),
            )?;
        }
    }
    Ok(())
}

fn collects_in_order(function: Aggregate) -> bool {
    use Aggregate::{ArrayAgg, JsonAgg, JsonObjectAgg, StringAgg};
    matches!(function, StringAgg | ArrayAgg(_) | JsonAgg { .. } | JsonObjectAgg(_))
}

fn adds_up(function: Aggregate) -> bool {
    use Aggregate::{Avg, Regression, Sum, Total, Variance};
    matches!(function, Sum | Total | Avg | Variance { .. } | Regression(_))
}

/// Whether the operator passes on the values of its input without computing anything from them.
fn passes_values_on(plan: &LogicalPlan) -> bool {
    match &plan.operation {
        LogicalOp::Project(_, exprs) => exprs.iter().all(|expr| matches!(expr, Expr::Column(_))),
        LogicalOp::Sort(..) | LogicalOp::Limit { .. } => true,
        _ => false,
    }
}

fn children(plan: &LogicalPlan) -> Vec<&LogicalPlan> {
    let mut children = Vec::new();
    plan.for_each_input(&mut |input| children.push(input));
    plan.for_each_expr(&mut |expr| collect_subqueries(expr, &mut children));
    children
}

fn depends_on_peer_order(call: &WindowCall) -> bool {
    use WindowFunction::{CumeDist, DenseRank, PercentRank, Rank};
    match call.aggregate {
        Some((function, _)) => collects_in_order(function) || call.frame.unit == FrameUnit::Rows,
        None => !matches!(call.function, Rank | DenseRank | PercentRank | CumeDist),
    }
}

fn collect_subqueries<'p>(expr: &'p PlanExpr, plans: &mut Vec<&'p LogicalPlan>) {
    plans.extend(expr.subquery().map(|it| &**it));
    expr.for_each_child(&mut |child| collect_subqueries(child, plans));
}

fn all_columns(plan: &LogicalPlan) -> Vec<PlanExpr> {
    plan.columns.iter().copied().map(Expr::Column).collect()
}

struct Evaluator<'c> {
    cluster: &'c mut Cluster,
    columns: Vec<ColumnInfo>,
}

impl Evaluator<'_> {
    /// Whether the plan may have several correct multisets of rows.
    fn is_ambiguous(&mut self, plan: &LogicalPlan) -> bool {
        self.breaks_ties(plan) || children(plan).into_iter().any(|child| self.is_ambiguous(child))
    }

    /// Whether the order of a floating-point sum may change the result by more than the tolerance.
    /// `is_output` says that the client receives the values of `plan` unchanged.
    fn magnifies_rounding(&mut self, plan: &LogicalPlan, is_output: bool) -> bool {
        let terms = self.float_terms(plan);
        let may_cancel = terms.iter().any(|term| *term > MAX_CANCELLING_TERM)
            && terms.iter().any(|term| *term < -MAX_CANCELLING_TERM);
        if may_cancel || !is_output && !terms.is_empty() {
            return true;
        }
        let is_output = is_output && passes_values_on(plan);
        children(plan).into_iter().any(|child| self.magnifies_rounding(child, is_output))
    }

    /// The floating-point values that this operator adds up.
    fn float_terms(&mut self, plan: &LogicalPlan) -> Vec<f64> {
        let LogicalOp::Aggregate(aggregation) = &plan.operation else { return Vec::new() };
        let sums = aggregation.calls.iter().filter(|call| adds_up(call.function));
        let arguments: Vec<_> = sums.filter_map(|call| call.argument.clone()).collect();
        if arguments.is_empty() {
            return Vec::new();
        }
        let rows = self.project(&aggregation.input, arguments).unwrap_or_default();
        let as_float =
            |value: &Value| if let Value::Real(term) = value { Some(*term) } else { None };
        rows.iter().flat_map(|row| row.iter()).filter_map(as_float).collect()
    }

    fn breaks_ties(&mut self, plan: &LogicalPlan) -> bool {
        let sort_keys = |input| sort_columns(input).into_iter().map(Expr::Column);
        match &plan.operation {
            LogicalOp::Limit { input, .. } => self.has_ties(input, sort_keys(input).collect()),
            LogicalOp::DistinctOn(input, keys) => self.has_ties(
                input,
                keys.iter().copied().map(Expr::Column).chain(sort_keys(input)).collect(),
            ),
            LogicalOp::Window(input, calls) => {
                calls.iter().filter(|call| depends_on_peer_order(call)).any(|call| {
                    let order = call.order_by.iter().map(|(expr, ..)| expr);
                    self.has_ties(input, call.partition_by.iter().chain(order).cloned().collect())
                })
            }
            LogicalOp::Aggregate(aggregation) => {
                let chooses = |call: &&AggregateCall| {
                    call.distinct
                        || matches!(
                            call.function,
                            Aggregate::Min | Aggregate::Max | Aggregate::Mode
                        )
                };
                let chosen =
                    aggregation.calls.iter().filter(chooses).flat_map(|call| &call.argument);
                let exprs = aggregation.keys.iter().chain(chosen).cloned().collect();
                aggregation.calls.iter().any(|call| collects_in_order(call.function))
                    || self.has_mixed_spellings(&aggregation.input, exprs)
            }
            LogicalOp::Distinct(input) => self.has_mixed_spellings(input, all_columns(input)),
            LogicalOp::Set(_, inputs) => {
                inputs.iter().any(|input| self.has_mixed_spellings(input, all_columns(input)))
            }
            _ => false,
        }
    }

    /// Fails for a correlated input, which cannot run alone.
    fn project(&mut self, input: &LogicalPlan, exprs: Vec<PlanExpr>) -> SqlResult<Vec<Row>> {
        let first_id = self.columns.len();
        let column = ColumnInfo { name: "key".into(), data_type: None, source: None };
        self.columns.resize(first_id + exprs.len(), column);
        let plan = LogicalPlan {
            columns: (first_id as ColumnId..self.columns.len() as ColumnId).collect(),
            operation: LogicalOp::Project(input.clone().into(), exprs),
        };
        self.cluster.run_plan(plan, &self.columns)
    }

    /// Whether an expression has values that are equal but print differently, like 1.0 and 1.00.
    /// An operator that merges them may keep either one.
    fn has_mixed_spellings(&mut self, input: &LogicalPlan, exprs: Vec<PlanExpr>) -> bool {
        let (width, text) = (exprs.len(), |value: &Value| value.to_text(Dialect::Postgres));
        let rows =
            if width == 0 { Vec::new() } else { self.project(input, exprs).unwrap_or_default() };
        (0..width).any(|column| {
            let mut values: Vec<&Value> = rows.iter().map(|row| &row[column]).collect();
            values.sort_unstable();
            values.windows(2).any(|pair| pair[0] == pair[1] && text(pair[0]) != text(pair[1]))
        })
    }

    /// Whether two different rows have equal keys. True for a correlated input.
    fn has_ties(&mut self, input: &LogicalPlan, mut keys: Vec<PlanExpr>) -> bool {
        let key_count = keys.len();
        keys.extend(all_columns(input));
        let Ok(mut rows) = self.project(input, keys) else { return true };
        rows.sort_unstable();
        rows.dedup();
        rows.windows(2)
            .any(|pair| (0..key_count).all(|key| values_match(&pair[0][key], &pair[1][key])))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;
    use shardlab_sql::Dialect;
    use shardlab_sql::parse::{parse, statement::Statement};

    /// Whether `values` is accepted as the result of `sql`; `None` if it is left unchecked.
    fn accepts(sql: &str, values: &str) -> Option<bool> {
        let mut cluster = Cluster::new(shardlab_sql::Settings::default());
        cluster.run("create table t (id int, v int)").unwrap();
        cluster.run("insert into t values (1, 10), (2, 20), (3, 20), (4, 30)").unwrap();
        let replies = cluster.run(&format!("values {values}; {sql}")).unwrap();
        let (Statement::Query(query), _) = &parse(sql, Dialect::Postgres).unwrap()[0] else {
            panic!("not a query: {sql}")
        };
        match check_query(&mut cluster, query, &replies[0].rows, replies[1].rows.len()).unwrap() {
            Finding::Correct => Some(true),
            Finding::Incorrect(_) => Some(false),
            Finding::Unchecked => None,
        }
    }

    #[test]
    fn only_ties_may_differ() {
        for (sql, valid, invalid) in [
            ("select id from t order by v", "(1), (3), (2), (4)", "(2), (1), (3), (4)"),
            ("select id from t order by v limit 2", "(1), (3)", "(2), (3)"),
            ("select id from t order by v offset 2", "(2), (4)", "(1), (4)"),
            ("select id from t limit 2", "(4), (2)", "(4), (4)"),
            ("select rank() over (order by v) from t limit 1", "(4)", "(3)"),
            ("select lag(v) over (order by id) from t limit 1", "(20)", "(30)"),
            ("select sum(id) from (select id from t order by id limit 2) s", "(3)", "(4)"),
        ] {
            assert_eq!(
                [accepts(sql, valid), accepts(sql, invalid)],
                [Some(true), Some(false)],
                "{sql}"
            );
        }
    }

    #[test]
    fn inner_ties_leave_only_the_row_count_checked() {
        for sql in [
            "select sum(id) from (select id from t order by v limit 2) s",
            "select row_number() over (order by v) + 1 from t order by id limit 1 offset 1",
            "select (select id + 1 from t u where u.v = t.v limit 1) from t where id = 2",
        ] {
            assert_eq!(
                [accepts(sql, "(4)"), accepts(sql, "(4), (4)")],
                [None, Some(false)],
                "{sql}"
            );
        }
    }
}
