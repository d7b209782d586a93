//! Binds subqueries in expressions, and holds two helpers for plans that other modules share.
//!
//! A subquery is bound with the enclosing scope as its parent, so it can refer to outer columns
//! directly. Values are compared one at a time, so a subquery with several columns needs a rewrite.
//! In `(a, b) = (SELECT x, y …)` it is split into one subquery for each column. In
//! `(a, b) IN (SELECT x, y …)` the left side is packed into a record instead.

use super::call_collector::CallCollector;
use super::{Binder, BoundQuery, CteScope, Scope};
use crate::functions::{Builtin, Param};
use crate::optimizer::is_volatile_plan;
use crate::plan::{ColumnId, ColumnSet, Expr, Function, LogicalOp, LogicalPlan, PlanExpr};
use alloc::rc::Rc;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_syntax::ast::{self, ExprKind, Query};
use shardlab_sql_value::error::Span;
use shardlab_sql_value::{Record, SqlError, SqlResult, SqlState, Type, Value};

/// Whether `plan`, whose own columns start at `first_column`, refers to an outer query.
pub(super) fn is_correlated(plan: &LogicalPlan, first_column: ColumnId) -> bool {
    ColumnSet::from_plan(plan).iter().any(|id| id < first_column)
}

/// Projects `plan` onto some of its columns, unless it has exactly those.
pub(super) fn select_columns(plan: LogicalPlan, columns: Vec<ColumnId>) -> LogicalPlan {
    if plan.columns == columns {
        return plan;
    }
    let exprs = columns.iter().copied().map(Expr::Column).collect();
    LogicalPlan { operation: LogicalOp::Project(plan.into(), exprs), columns }
}

/// Packs the left side of a row-value IN. Only the executor's IN sees the record.
static IN_OPERANDS: Builtin =
    Builtin::scalar("ROW", &[Param::Any], Param::Of(Type::Record), |fields| {
        Ok(Value::Record(Rc::new(Record { columns: Rc::default(), fields: fields.to_vec() })))
    })
    .variadic()
    .non_strict();

/// Splits a subquery into one value for each member of the row that it is compared with.
pub(super) fn as_row(subquery: &ast::Expr, row: &ast::Expr) -> ast::Expr {
    let (ExprKind::Subquery(query), ExprKind::Row(members)) = (&subquery.kind, &row.kind) else {
        return subquery.clone();
    };
    let (query, width) = (Rc::new((**query).clone()), members.len());
    let column = |position| ast::Expr {
        kind: ExprKind::SubqueryColumn { query: Rc::clone(&query), position, width },
        ..*subquery
    };
    ast::Expr { kind: ExprKind::Row((0..width).map(column).collect()), ..*subquery }
}

impl Binder<'_> {
    /// Binds `operand [NOT] IN (query)`, where `operand` may be a row of several values.
    pub(super) fn bind_in_subquery(
        &mut self,
        operand: &ast::Expr,
        query: &Query,
        negated: bool,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
    ) -> SqlResult<PlanExpr> {
        let members = match &operand.kind {
            ExprKind::Row(members) if !members.is_empty() => members,
            _ => core::slice::from_ref(operand),
        };
        let values = members.iter().map(|member| self.bind_expr(member, scope, ctes, calls));
        let mut values = values.collect::<SqlResult<Vec<_>>>()?;
        let span = operand.span;
        let mut plan = self.bind_row_subquery(query, values.len(), span, scope, ctes)?;
        if self.dialect.is_sqlite() {
            plan = self.apply_in_affinities(&mut values, plan, span)?;
        } else {
            // If the comparison casts a column, the subquery must apply that cast.
            let mut casts = Vec::new();
            for (value, id) in values.iter_mut().zip(&plan.columns) {
                let mut column = Expr::Column(*id);
                self.coerce_comparison(value, &mut column, span)?;
                casts.push(if let Expr::Cast(_, data_type) = column {
                    Some(data_type)
                } else {
                    None
                });
            }
            plan = self.coerce_columns(plan, &casts, span)?;
        }
        let operand = match <[_; 1]>::try_from(values) {
            Ok([value]) => value,
            Err(values) => Expr::Call(Function::Builtin(&IN_OPERANDS), values),
        };
        Ok(Expr::InSubquery { operand: operand.into(), query: plan.into(), negated })
    }

    /// Applies SQLite's affinities to both sides of `values IN (plan)`, as `=` would. Converting a
    /// column of the subquery takes a projection.
    fn apply_in_affinities(
        &mut self,
        values: &mut [PlanExpr],
        plan: LogicalPlan,
        span: Span,
    ) -> SqlResult<LogicalPlan> {
        let (mut exprs, mut columns) = (Vec::new(), Vec::new());
        for (value, &id) in values.iter_mut().zip(&plan.columns) {
            let mut output: PlanExpr = Expr::Column(id);
            self.coerce_comparison(value, &mut output, span)?;
            if matches!(output, Expr::Column(_)) {
                columns.push(id);
            } else {
                let name = self.columns[id as usize].name.clone();
                columns.push(self.add_computed_column(&name, &output));
            }
            exprs.push(output);
        }
        if columns == plan.columns {
            return Ok(plan);
        }
        Ok(LogicalPlan { operation: LogicalOp::Project(plan.into(), exprs), columns })
    }

    /// Binds one of the `width` columns of a split subquery. Each column runs a copy of its own.
    pub(super) fn bind_subquery_column(
        &mut self,
        query: &Query,
        position: usize,
        width: usize,
        span: Span,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<PlanExpr> {
        self.count_table_ref()?;
        let plan = self.bind_row_subquery(query, width, span, scope, ctes)?;
        // A volatile call in the final projection is harmless, as it affects only its own column.
        let shared_plan =
            if let LogicalOp::Project(input, _) = &plan.operation { &**input } else { &plan };
        if width > 1 && is_volatile_plan(shared_plan) {
            self.reject_volatile_copy("a subquery that supplies several values", span)?;
        }
        let columns = vec![plan.columns[position]];
        Ok(Expr::ScalarSubquery(select_columns(plan, columns).into()))
    }

    /// Binds a subquery that must have `width` columns. Its filters are pushed down at once.
    pub(super) fn bind_row_subquery(
        &mut self,
        query: &Query,
        width: usize,
        span: Span,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<LogicalPlan> {
        let BoundQuery { plan, output_names } = self.bind_query(query, scope, ctes)?;
        self.subquery_names.extend(output_names.into_iter().next().map(|name| (span, name)));
        if plan.columns.len() != width {
            let expected =
                if width == 1 { "only one column".into() } else { format!("{width} columns") };
            let message = format!("subquery must return {expected}, found {}", plan.columns.len());
            return Err(SqlError::at(SqlState::SyntaxError, span, message));
        }
        self.resolve_unknown_types(&plan);
        Ok(self.push_down_filters(plan))
    }
}
