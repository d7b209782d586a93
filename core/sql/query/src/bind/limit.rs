//! Evaluates LIMIT and OFFSET, which plans hold as constants.

use super::expression::{CallCollector, ScalarContext};
use super::{Binder, BoundQuery, CteScope, Scope};
use crate::executor::evaluate_constant;
use crate::optimizer::{compile_scalar, is_volatile};
use crate::plan::{LogicalOp, LogicalPlan, PlanExpr};
use alloc::{format, vec};
use shardlab_sql_syntax::ast::{Expr, Query};
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Type, Value, cast};

impl Binder<'_> {
    pub(super) fn eval_limit_and_offset(
        &mut self,
        query: &Query,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<(Option<u64>, u64)> {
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
        Ok((limit, offset.unwrap_or(0)))
    }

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
        if self.infer_type(&bound).is_some_and(|it| !it.is_number()) {
            let message = format!("argument of {clause} must be type bigint");
            return Err(SqlError::at(SqlState::DatatypeMismatch, expr.span, message));
        }
        let value = if let Ok(constant) = compile_scalar(&bound, &[])
            && !is_volatile(&bound)
        {
            evaluate_constant(&constant, self.dialect)?
        } else {
            let feature = format!("a variable {clause}");
            self.bind_read_substatement(expr.span, &feature, start, |it| {
                Ok((it.select_value(bound, clause), None))
            })?;
            let rows = self.catalog.substatements.rows(expr.span);
            rows.and_then(|rows| rows.first()?.first().cloned()).unwrap_or(Value::Null)
        };
        cast(&value, Type::BigInt, self.dialect)
    }

    fn select_value(&mut self, expr: PlanExpr, name: &str) -> BoundQuery {
        let columns = vec![self.add_computed_column(name, &expr)];
        BoundQuery {
            plan: LogicalPlan { operation: LogicalOp::Values(vec![vec![expr]]), columns },
            output_names: vec![name.into()],
        }
    }
}
