//! Binds set-returning functions, such as `unnest`, in FROM and in the select list.
//!
//! A call in FROM becomes a function scan. A call in the select list is replaced by a column, which
//! a lateral join with such a scan then supplies. For example, `SELECT id, unnest(tags) FROM t` is
//! planned like `SELECT id, tag FROM t, LATERAL unnest(tags) AS tag`.
//!
//! Calls at the same nesting level share a scan, and so run in *lockstep*: the first row has the
//! first result of each, and so on, with NULL for those that have ended. A call whose argument is
//! another call needs a later scan.

use super::array::literal_value;
use super::call_collector::{CallCollector, ScalarContext};
use super::from_clause::{BoundFrom, aliased_names, lateral_join};
use super::record::{RecordField, SCALAR_ROW};
use super::scope::{ColumnVisibility, ScopeColumn, ScopeRelation};
use super::{Binder, CteScope, Scope};
use crate::executor::{Executor, PhysicalPlan, ResourceMeter};
use crate::functions::{Body, OutputColumn};
use crate::optimizer::compile_scalar;
use crate::plan::{
    ColumnId, ColumnInfo, ColumnSet, Expr, Function, LogicalOp, LogicalPlan, PlanExpr,
    SetReturningCall,
};
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_syntax::ast::{self, TableRef};
use shardlab_sql_value::error::{Span, unsupported};
use shardlab_sql_value::memory::MemoryBudget;
use shardlab_sql_value::{Dialect, Row, SqlResult, Type};

/// A constant call with more rows than this remains a function scan.
const MAX_INLINED_ROWS: u64 = 10_000;

/// A call and its output columns. In a list of calls, arguments refer only to earlier calls.
#[derive(Debug)]
pub(super) struct SetCall {
    pub(super) expr: PlanExpr,
    columns: Vec<ColumnId>,
}

/// Whether `expr` uses the result of one of `calls`.
fn references_any(expr: &PlanExpr, calls: &[SetCall]) -> bool {
    if calls.is_empty() {
        return false;
    }
    let referenced = ColumnSet::from_expr(expr);
    calls.iter().any(|call| referenced.contains_any(&call.columns))
}

/// Fails if `expr` uses the result of one of `calls`. `context` names the place in the error.
pub(super) fn reject_set_calls(
    expr: &PlanExpr,
    calls: &[SetCall],
    context: &str,
    span: Span,
) -> SqlResult<()> {
    if references_any(expr, calls) {
        return Err(
            unsupported(format_args!("a set-returning function in {context}")).with_span(span)
        );
    }
    Ok(())
}

/// Refuses a query whose keys use none of `calls`. PostgreSQL would then run the calls after
/// DISTINCT ON, whereas we always run them before.
pub(super) fn reject_postponed_calls<'e>(
    mut sort_keys: impl Iterator<Item = &'e PlanExpr>,
    calls: &[SetCall],
    span: Span,
) -> SqlResult<()> {
    if calls.is_empty() || sort_keys.any(|key| references_any(key, calls)) {
        return Ok(());
    }
    Err(unsupported("DISTINCT ON with a set-returning function outside ORDER BY").with_span(span))
}

/// Removes the calls that `keys` depend on, which must run before aggregation.
pub(super) fn take_grouped_calls(calls: &mut Vec<SetCall>, keys: &[PlanExpr]) -> Vec<SetCall> {
    let mut referenced = ColumnSet::default();
    keys.iter().for_each(|key| referenced.add_expr(key));
    // A call's arguments refer only to earlier calls, so one pass backwards finds all of them.
    for call in calls.iter().rev() {
        if referenced.contains_any(&call.columns) {
            referenced.add_expr(&call.expr);
        }
    }
    calls.extract_if(.., |call| referenced.contains_any(&call.columns)).collect()
}

/// Joins each row of `plan` with the results of `calls`.
pub(super) fn expand_set_calls(
    mut plan: LogicalPlan,
    calls: Vec<SetCall>,
    memory: &MemoryBudget,
) -> LogicalPlan {
    let mut levels: Vec<Vec<SetCall>> = Vec::new();
    for call in calls {
        // A call runs at the level after the last one whose results it uses.
        let last_used = levels.iter().rposition(|level| references_any(&call.expr, level));
        let level = last_used.map_or(0, |index| index + 1);
        levels.resize_with(levels.len().max(level + 1), Vec::new);
        levels[level].push(call);
    }
    for level in levels {
        let scan = function_scan(level, /* ordinality */ None, memory);
        let has_no_from = plan.operation == LogicalOp::Values(vec![Vec::new()]);
        plan = if has_no_from {
            scan
        } else {
            lateral_join(plan, scan, Vec::new(), /* preserve_unmatched */ false)
        };
    }
    plan
}

/// Runs `calls` in lockstep. `ordinality` is the column that numbers the rows, if any.
fn function_scan(
    calls: Vec<SetCall>,
    ordinality: Option<ColumnId>,
    memory: &MemoryBudget,
) -> LogicalPlan {
    let columns = calls.iter().flat_map(|call| &call.columns).copied().chain(ordinality).collect();
    let calls: Vec<_> = calls.into_iter().map(|call| call.expr).collect();
    let with_ordinality = ordinality.is_some();
    let literals = |row: &Row| row.iter().cloned().map(Expr::Literal).collect();
    // The planner can route by the contents of VALUES.
    let operation = match constant_rows(&calls, with_ordinality, memory) {
        Some(rows) => LogicalOp::Values(rows.iter().map(literals).collect()),
        None => LogicalOp::FunctionScan { calls, with_ordinality },
    };
    LogicalPlan { operation, columns }
}

/// Evaluates calls whose arguments are all constant. Streams, such as `generate_series`, are left
/// alone, because their arguments are far smaller than their results.
fn constant_rows(
    calls: &[PlanExpr],
    with_ordinality: bool,
    memory: &MemoryBudget,
) -> Option<Vec<Row>> {
    let compile = |call: &PlanExpr| {
        let SetReturningCall { builtin, args } = call.as_set_call()?;
        let is_constant = args.iter().all(|arg| literal_value(arg).is_some());
        if !is_constant || !matches!(builtin.body, Body::Set { .. }) {
            return None;
        }
        compile_scalar(call, &[]).ok()
    };
    let calls = calls.iter().map(compile).collect::<Option<_>>()?;
    let meter = ResourceMeter::new(MAX_INLINED_ROWS).with_memory(memory.clone());
    let scan = PhysicalPlan::FunctionScan { calls, with_ordinality };
    let rows = Executor::scalar(Dialect::Postgres, &meter).collect_rows(&scan).ok()?;
    memory.charge_rows(&rows).is_ok().then_some(rows)
}

impl Binder<'_> {
    /// If `expr` calls a set-returning function, moves it to `calls` and returns its output.
    pub(super) fn extract_set_call(
        &mut self,
        expr: PlanExpr,
        span: Span,
        calls: &mut CallCollector,
    ) -> SqlResult<PlanExpr> {
        // A call is moved out of its expression and always runs, so it cannot be conditional.
        if let (Expr::Case { .. } | Expr::Call(Function::Coalesce, _), Some(set_calls)) =
            (&expr, &calls.set_calls)
        {
            reject_set_calls(&expr, set_calls, "CASE or COALESCE", span)?;
        }
        let Some(SetReturningCall { builtin, args }) = expr.as_set_call() else { return Ok(expr) };
        let Some(set_calls) = &mut calls.set_calls else {
            return Err(unsupported("a set-returning function in this context").with_span(span));
        };
        if let Some(existing) = set_calls.iter().find(|call| call.expr == expr) {
            return Ok(self.set_call_output(&existing.columns));
        }
        let mut columns = Vec::new();
        for OutputColumn { name, declared_type } in builtin.output_columns() {
            let data_type = self.builtin_type(builtin, declared_type, args);
            columns.push(self.add_column(ColumnInfo {
                name: name.into(),
                data_type,
                source: None,
            }));
        }
        let output = self.set_call_output(&columns);
        set_calls.push(SetCall { expr, columns });
        Ok(output)
    }

    /// The value of a call in an expression: its only column, or a record of several.
    fn set_call_output(&self, columns: &[ColumnId]) -> PlanExpr {
        let field = |id: &ColumnId| RecordField {
            name: self.columns[*id as usize].name.clone(),
            value: Expr::Column(*id),
        };
        match columns {
            [id] => Expr::Column(*id),
            _ => self.make_record(columns.iter().map(field).collect()),
        }
    }

    /// Binds a FROM item that consists of one call, or of several that run in lockstep.
    pub(super) fn bind_table_functions(
        &mut self,
        source: &TableRef,
        calls: &[ast::Expr],
        with_ordinality: bool,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<BoundFrom> {
        let bound = calls.iter().map(|call| self.bind_table_function(call, scope, ctes));
        let bound = bound.collect::<SqlResult<Vec<_>>>()?;
        let has_one_column = matches!(&bound[..], [call] if call.columns.len() == 1);
        let ordinality =
            ColumnInfo { name: "ordinality".into(), data_type: Some(Type::BigInt), source: None };
        let plan = function_scan(
            bound,
            with_ordinality.then(|| self.add_column(ordinality)),
            &self.memory,
        );
        self.resolve_unknown_types(&plan);
        let function = calls.first().map_or_default(|call| self.default_column_name(call));
        let name = source.alias.as_ref().map_or(&function, |alias| &alias.text);
        // The alias also names a function's only column, unless the function declares another name.
        // For example, the column of `unnest(a) AS t` is `t`, but that of
        // `json_array_elements(j) AS t` is `value`.
        let declared = plan.columns.iter().map(|id| &self.columns[*id as usize].name);
        let names = declared.map(|own| if has_one_column && *own == function { name } else { own });
        let names = aliased_names(names.map(String::as_str), source)?;
        let mut relation =
            ScopeRelation::new(Some(name.clone()), names.iter().map(String::as_str), &plan.columns);
        // The whole row of a one-column function is that column rather than a record.
        if let [id] = plan.columns[..] {
            relation.columns.push(ScopeColumn {
                name: SCALAR_ROW.into(),
                id,
                visibility: ColumnVisibility::Hidden,
            });
        }
        Ok(BoundFrom { plan, relations: vec![relation] })
    }

    /// Binds one call in FROM. A scalar function is allowed too, and yields one row.
    fn bind_table_function(
        &mut self,
        call: &ast::Expr,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<SetCall> {
        let mut calls = CallCollector::forbidden(ScalarContext::FromFunction);
        calls.set_calls = Some(Vec::new());
        let expr = self.bind_expr(call, scope, ctes, &mut calls)?;
        let mut set_calls = calls.set_calls.unwrap_or_default();
        // If the item is a set-returning call, binding has moved it to the end of `set_calls` and
        // left its output in `expr`. Any other expression is treated as a call with one row.
        let bound = match set_calls.pop_if(|last| expr == self.set_call_output(&last.columns)) {
            Some(outermost) => outermost,
            None => SetCall {
                columns: vec![self.add_computed_column(&self.default_column_name(call), &expr)],
                expr,
            },
        };
        reject_set_calls(&bound.expr, &set_calls, "an argument in FROM", call.span)?;
        if self.columns[bound.columns[0] as usize].data_type == Some(Type::Record) {
            return Err(unsupported("a function in FROM that returns records").with_span(call.span));
        }
        Ok(bound)
    }
}
