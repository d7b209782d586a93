//! Evaluates LIMIT and OFFSET, which plans hold as constants.
//!
//! An expression such as `LIMIT 2 * 5` is evaluated at once. One with a subquery or a volatile
//! function becomes a substatement, so the statement is planned again once its value is known.

use super::call_collector::{CallCollector, ScalarContext};
use super::substatement::ReadQuery;
use super::{Binder, BoundQuery, CteScope, Scope, with_same_columns};
use crate::executor::evaluate_constant;
use crate::optimizer::{compile_scalar, is_volatile};
use crate::plan::{LogicalOp, LogicalPlan, PlanExpr};
use alloc::{format, vec};
use shardlab_sql_syntax::ast::{Expr, Query};
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Type, Value, cast};

/// The values of LIMIT and OFFSET.
#[derive(Clone, Copy)]
pub(super) struct RowLimit {
    /// `None` if there is no limit.
    pub(super) count: Option<u64>,
    pub(super) offset: u64,
}

impl RowLimit {
    /// Adds a `Limit` operator to `plan`, unless it would do nothing.
    pub(super) fn apply(self, plan: LogicalPlan) -> LogicalPlan {
        let Self { count, offset } = self;
        if count.is_none() && offset == 0 {
            return plan;
        }
        with_same_columns(plan, |input| LogicalOp::Limit { input, offset, count })
    }
}

impl Binder<'_> {
    pub(super) fn eval_limit_and_offset(
        &mut self,
        query: &Query,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<RowLimit> {
        let mut eval = |expr: Option<&Expr>, clause: &str, state_if_negative| {
            let Some(expr) = expr else { return Ok(None) };
            match self.eval_row_count(expr, clause, scope, ctes)? {
                // In SQLite a negative value means no limit.
                Value::Integer(..0) if !self.dialect.is_sqlite() => Err(SqlError::at(
                    state_if_negative,
                    expr.span,
                    format!("{clause} must not be negative"),
                )),
                Value::Integer(count) => Ok(u64::try_from(count).ok()),
                _ => Ok(None),
            }
        };
        let limit = eval(query.limit.as_ref(), "LIMIT", SqlState::InvalidRowCountInLimitClause)?;
        let offset =
            eval(query.offset.as_ref(), "OFFSET", SqlState::InvalidRowCountInResultOffsetClause)?;
        Ok(RowLimit { count: limit, offset: offset.unwrap_or(0) })
    }

    /// The value of `expr` as a BIGINT. It is NULL while its substatement has not run yet.
    fn eval_row_count(
        &mut self,
        expr: &Expr,
        clause: &str,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<Value> {
        let start = self.bind_position();
        let mut bound =
            self.bind_expr(expr, scope, ctes, &mut CallCollector::forbidden(ScalarContext::Other))?;
        self.coerce_literal(&mut bound, Type::BigInt, expr.span)?;
        if self.infer_type(&bound).is_some_and(|found| !found.is_number()) {
            let message = format!("argument of {clause} must be type bigint");
            return Err(SqlError::at(SqlState::DatatypeMismatch, expr.span, message));
        }
        let value = if let Ok(constant) = compile_scalar(&bound, &[])
            && !is_volatile(&bound)
        {
            evaluate_constant(&constant, self.dialect, &self.memory)?
        } else {
            let feature = format!("a variable {clause}");
            self.bind_read_substatement(expr.span, &feature, start, |binder| {
                Ok(ReadQuery { query: binder.select_value(bound, clause), locking: None })
            })?;
            let rows = self.catalog.substatements.rows(expr.span);
            rows.and_then(|rows| rows.first()?.first().cloned()).unwrap_or(Value::Null)
        };
        cast(&value, Type::BigInt, self.dialect)
    }

    /// The query `SELECT expr AS name`.
    fn select_value(&mut self, expr: PlanExpr, name: &str) -> BoundQuery {
        let columns = vec![self.add_computed_column(name, &expr)];
        BoundQuery {
            plan: LogicalPlan { operation: LogicalOp::Values(vec![vec![expr]]), columns },
            output_names: vec![name.into()],
        }
    }
}
