//! Plans GROUPING SETS, ROLLUP and CUBE as a UNION ALL of one aggregation per set.
//!
//! The query is first planned as if it grouped by all the keys. Each set then gets a copy of that
//! aggregation with only its own keys, and NULL in place of the others. For example,
//! `GROUP BY ROLLUP (a, b)` becomes the union of the groupings by `(a, b)`, by `(a)` and by
//! nothing. This reads the input once for each set, but needs no new operator. The copies
//! must agree, so a volatile function in the aggregation or its input is refused.
//!
//! A call of `GROUPING` tells those NULLs from real ones. It is a constant within each branch.

use super::call_collector::{CallCollector, ScalarContext};
use super::group::is_constant;
use super::scope::{ColumnVisibility, ScopeColumn, ScopeRelation};
use super::select::{Output, resolve_output_ref};
use super::{Binder, CteScope, Scope};
use crate::optimizer::is_volatile_plan;
use crate::plan::size::{NODE_BYTES, column_bytes, plan_bytes};
use crate::plan::{
    Aggregate, Aggregation, ColumnId, ColumnSet, Expr, LogicalOp, LogicalPlan, PlanExpr,
};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_syntax::ast::{FunctionCall, Select, SetKind, SetOperator};
use shardlab_sql_value::error::{Span, unsupported};
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Value};

/// The result of `GROUPING` has one bit for each argument, and must fit into an INTEGER.
const MAX_GROUPING_ARGS: usize = 31;

/// A call of `GROUPING`, and the column of its result.
#[derive(Debug)]
pub(super) struct GroupingCall {
    args: Vec<PlanExpr>,
    pub(super) column: ColumnId,
}

impl GroupingCall {
    /// The result in the branch that groups by `set`. It has one bit per argument, the first being
    /// the highest, which is 1 if `set` omits the argument. For example, `GROUPING(a, b)` is 0b01
    /// for the set `(a)`.
    fn value(&self, set: &[PlanExpr]) -> PlanExpr {
        Expr::Literal(Value::Integer(
            self.args.iter().fold(0, |bits, arg| 2 * bits + i64::from(!set.contains(arg))),
        ))
    }
}

impl Binder<'_> {
    /// Adds the call to `calls.groupings`, and returns the column of its result.
    pub(super) fn bind_grouping_call(
        &mut self,
        call: &FunctionCall,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
    ) -> SqlResult<PlanExpr> {
        let error = |state, message: &str| Err(SqlError::at(state, call.name.span, message));
        if !(1..=MAX_GROUPING_ARGS).contains(&call.arguments.len()) {
            let message = format!("GROUPING must have between 1 and {MAX_GROUPING_ARGS} arguments");
            return error(SqlState::SyntaxError, &message);
        }
        let inner = &mut CallCollector::forbidden(ScalarContext::AggregateArgument);
        let args = call.arguments.iter().map(|arg| self.bind_expr(arg, scope, ctes, inner));
        let args = args.collect::<SqlResult<Vec<_>>>()?;
        if args.iter().all(|arg| scope.has_only_outer_references(&ColumnSet::from_expr(arg))) {
            return error(
                SqlState::FeatureNotSupported,
                "GROUPING of an outer query is not supported",
            );
        }
        if calls.forbidden_in.is_some() {
            return error(SqlState::GroupingError, "grouping operations are not allowed here");
        }
        if let Some(same) = calls.groupings.iter().find(|grouping| grouping.args == args) {
            return Ok(Expr::Column(same.column));
        }
        let column = self.add_computed_column("grouping", &Expr::Literal(Value::Integer(0)));
        calls.groupings.push(GroupingCall { args, column });
        Ok(Expr::Column(column))
    }

    /// `plan` groups by all `keys`, which `sets` refer to by position. The result has the same
    /// columns, followed by those of `groupings`.
    pub(super) fn expand_grouping_sets(
        &mut self,
        plan: LogicalPlan,
        keys: &[PlanExpr],
        sets: &[Vec<usize>],
        groupings: &[GroupingCall],
        span: Span,
    ) -> SqlResult<LogicalPlan> {
        let LogicalOp::Aggregate(aggregation) = &plan.operation else {
            return Err(SqlError::new(
                SqlState::InternalError,
                "grouping sets without an aggregation",
            ));
        };
        if !groupings.iter().flat_map(|call| &call.args).all(|arg| keys.contains(arg)) {
            let message = "arguments to GROUPING must be grouping expressions";
            return Err(SqlError::new(SqlState::GroupingError, message));
        }
        if sets.len() > 1 && is_volatile_plan(&plan) {
            self.reject_volatile_copy("a query with several grouping sets", span)?;
        }
        // A plain GROUP BY that calls `GROUPING` counts as one set of all the keys.
        let all_keys = [(0..keys.len()).collect::<Vec<_>>()];
        let sets = if sets.is_empty() { &all_keys[..] } else { sets };
        // A branch is a copy of the plan, and a projection with an expression for each column.
        let width = (plan.columns.len() + groupings.len()) as u64;
        let branch_bytes = plan_bytes(&plan) + width * (NODE_BYTES + column_bytes("key"));
        let mut branches = Vec::new();
        for positions in sets {
            let set: Vec<_> = positions.iter().map(|position| keys[*position].clone()).collect();
            self.memory.charge(branch_bytes)?;
            self.check_ungrouped_columns(aggregation, &set)?;
            let input = group_by_set(aggregation, &plan.columns, &set);
            let output = |id: &ColumnId| {
                if input.columns.contains(id) {
                    Expr::Column(*id)
                } else {
                    Expr::Literal(Value::Null)
                }
            };
            let grouping_values = groupings.iter().map(|call| call.value(&set));
            let exprs: Vec<_> = plan.columns.iter().map(output).chain(grouping_values).collect();
            let columns = exprs.iter().map(|expr| self.add_computed_column("key", expr)).collect();
            branches
                .push(LogicalPlan { operation: LogicalOp::Project(input.into(), exprs), columns });
        }
        plan.columns.iter().for_each(|id| self.grouping_set_columns.insert(*id));
        let operation = LogicalOp::Set(SetOperator { kind: SetKind::Union, all: true }, branches);
        let columns =
            plan.columns.into_iter().chain(groupings.iter().map(|call| call.column)).collect();
        Ok(LogicalPlan { operation, columns })
    }

    /// `bind_group_by` has allowed a column outside the keys, through `Aggregate::First`, if all
    /// the keys together include its table's primary key. That must also hold for `set` alone.
    fn check_ungrouped_columns(
        &self,
        aggregation: &Aggregation,
        set: &[PlanExpr],
    ) -> SqlResult<()> {
        for call in aggregation.calls.iter().filter(|call| call.function == Aggregate::First) {
            if let Some(Expr::Column(id)) = call.argument
                && !self.is_functionally_dependent(id, set)
            {
                let message = format!(
                    "column \"{}\" must appear in the GROUP BY clause",
                    self.columns[id as usize].name
                );
                return Err(SqlError::new(SqlState::GroupingError, message));
            }
        }
        Ok(())
    }
}

/// A copy of `aggregation`, whose columns are `outputs`, with only the keys in `set`.
fn group_by_set(aggregation: &Aggregation, outputs: &[ColumnId], set: &[PlanExpr]) -> LogicalPlan {
    let keys = aggregation.keys.iter().cloned().zip(outputs.iter().copied());
    let (keys, mut columns): (Vec<_>, Vec<_>) = keys.filter(|(key, _)| set.contains(key)).unzip();
    columns.extend(&outputs[aggregation.keys.len()..]);
    LogicalPlan {
        operation: LogicalOp::Aggregate(Aggregation { keys, ..aggregation.clone() }.into()),
        columns,
    }
}

/// Refuses a key that is selected twice and may stand for two different keys. That is possible if
/// GROUP BY also lists it twice, or if it is a constant, which stands for only one output.
///
/// PostgreSQL identifies a key by its output, whereas we identify it by its expression. For
/// example, in `SELECT a, a FROM t GROUP BY GROUPING SETS (1, 2)` it makes one output NULL in each
/// set, but we would see a single key and fill in both.
pub(super) fn reject_repeated_keys(
    select: &Select,
    keys: &[PlanExpr],
    outputs: &[Output],
) -> SqlResult<()> {
    let is_repeated = |key: &PlanExpr| {
        let times_selected = outputs.iter().filter(|output| output.expr == *key).count();
        let times_listed = keys.iter().filter(|other| *other == key).count();
        times_selected > 1 && (is_constant(key) || times_listed > 1)
    };
    if select.grouping_sets.is_empty() || !keys.iter().any(is_repeated) {
        return Ok(());
    }
    Err(unsupported("selecting a repeated grouping set key twice"))
}

/// Refuses keys that name different outputs with equal expressions, as in `SELECT a AS x, a AS y`.
/// See `reject_repeated_keys` for the reason.
pub(super) fn reject_equal_aliases(
    select: &Select,
    keys: &[PlanExpr],
    names: &[String],
) -> SqlResult<()> {
    if select.grouping_sets.len() <= 1 {
        return Ok(());
    }
    let mut seen = Vec::new();
    for (expr, key) in select.group_by.iter().zip(keys) {
        let Some(output) = resolve_output_ref(expr, names)? else { continue };
        if seen.iter().any(|&(other_output, other)| other_output != output && other == key) {
            return Err(unsupported("a grouping set over two aliases of one expression")
                .with_span(expr.span));
        }
        seen.push((output, key));
    }
    Ok(())
}

/// Refuses keys whose column ID also stands for something that a grouping set must not make NULL.
/// That is so for a column of an enclosing query, and for `x` in `FROM (SELECT a x, a y FROM t)`.
pub(super) fn reject_shared_columns(
    select: &Select,
    keys: &[PlanExpr],
    scope: &Scope<'_>,
) -> SqlResult<()> {
    if select.grouping_sets.len() <= 1 {
        return Ok(());
    }
    for (expr, key) in select.group_by.iter().zip(keys) {
        let referenced = ColumnSet::from_expr(key);
        if matches!(key, Expr::Column(_)) && scope.has_only_outer_references(&referenced) {
            return Err(
                unsupported("a grouping set over a column of an outer query").with_span(expr.span)
            );
        }
        let is_named_twice =
            |id| scope.relations.iter().any(|relation| name_count(relation, id) > 1);
        if referenced.iter().any(is_named_twice) {
            return Err(unsupported("a grouping set over a column that a subquery selects twice")
                .with_span(expr.span));
        }
    }
    Ok(())
}

fn name_count(relation: &ScopeRelation, id: ColumnId) -> usize {
    let is_name =
        |column: &&ScopeColumn| column.id == id && column.visibility != ColumnVisibility::Hidden;
    relation.columns.iter().filter(is_name).count()
}
