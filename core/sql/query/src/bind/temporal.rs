//! Type checking of date, timestamp and interval arithmetic.
//!
//! Unlike numbers, these operands have no common type: each step of a chain has a result type of
//! its own, so the steps are checked from left to right. For example, in `t + '1 day' - t` with a
//! timestamp `t`, the untyped literal becomes an interval, the sum is a timestamp, and the
//! difference is an interval. The crate's documentation defines *chain*, *step* and *untyped*.

use super::Binder;
use crate::plan::{ChainStep, Expr, PlanExpr};
use alloc::format;
use alloc::vec::Vec;
use shardlab_sql_value::error::Span;
use shardlab_sql_value::operator::BinaryOp;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Type};

impl Binder<'_> {
    /// Whether the chain is arithmetic and has a date/time operand.
    pub(super) fn is_temporal_chain(&self, first: &PlanExpr, rest: &[ChainStep<PlanExpr>]) -> bool {
        let is_arithmetic = |op: BinaryOp| !matches!(op, BinaryOp::Concat | BinaryOp::Compare(_));
        let is_temporal = |expr: &PlanExpr| self.infer_type(expr).is_some_and(Type::is_temporal);
        rest.iter().all(|step| is_arithmetic(step.op))
            && (is_temporal(first) || rest.iter().any(|step| is_temporal(&step.operand)))
    }

    /// Gives the untyped operands their types, and fails if one of the operators does not exist.
    pub(super) fn bind_temporal_chain(
        &self,
        mut first: PlanExpr,
        mut rest: Vec<ChainStep<PlanExpr>>,
        span: Span,
    ) -> SqlResult<PlanExpr> {
        let mut result_type = self.infer_type(&first);
        for (index, ChainStep { op, operand }) in rest.iter_mut().enumerate() {
            let op = *op;
            // An untyped literal is an interval if added to a timestamp, and a real number if used
            // as a factor. Otherwise it takes the other operand's type.
            let literal_type = |data_type: Type| match (op, data_type) {
                (BinaryOp::Add, Type::Time | Type::Timestamp | Type::TimestampTz) => Type::Interval,
                (BinaryOp::Multiply | BinaryOp::Divide, _) => Type::Real,
                _ => data_type,
            };
            if let (Some(data_type), None) = (result_type, self.infer_type(operand)) {
                *operand = self.convert(operand.clone(), literal_type(data_type), span)?;
            }
            let operand_type = self.infer_type(operand);
            // `first` is the left operand of the first operator only.
            if index == 0
                && result_type.is_none()
                && let Some(data_type) = operand_type
            {
                first = self.convert(first, literal_type(data_type), span)?;
                result_type = self.infer_type(&first);
            }
            let (Some(left), Some(right)) = (result_type, operand_type) else {
                result_type = result_type.or(operand_type);
                continue;
            };
            result_type = self.arithmetic_type(left, op, right);
            if result_type.is_none() {
                let (left, right) = (left.name(), right.name());
                let message = format!("operator does not exist: {left} {} {right}", op.symbol());
                return Err(SqlError::at(SqlState::UndefinedFunction, span, message));
            }
        }
        Ok(Expr::Chain { first: first.into(), rest })
    }
}
