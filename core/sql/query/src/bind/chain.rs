//! Resolves the operators of a chain, such as `a + b - c`, whose operands are already bound.
//!
//! The operators `||` and `-` exist twice. The executor evaluates them *natively*, as steps of a
//! chain, for numbers, strings and times, and the registry of `functions` overloads them for arrays
//! and `jsonb`. A chain is therefore divided into native runs and calls. For example, with a
//! `jsonb` value `j`, `j - 'a' - 'b'` becomes two nested calls, while `1 - 2 - 3` stays one chain.
//!
//! A native run is type-checked from left to right, by `temporal` if it involves dates or times.

use super::Binder;
use crate::functions;
use crate::plan::{ChainStep, PlanExpr};
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_value::error::Span;
use shardlab_sql_value::operator::BinaryOp;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Type, limits};

impl Binder<'_> {
    /// Whether `operand` has a type, such as an array, whose operators are resolved one by one.
    fn has_builtin_operators(&self, operand: &PlanExpr) -> bool {
        let is_overloaded =
            |found: Type| matches!(found, Type::Jsonb | Type::Bytes | Type::Array(_));
        !self.dialect.is_sqlite() && self.infer_type(operand).is_some_and(is_overloaded)
    }

    /// Binds a chain such as `a || b || c`, in which any step may be an overload from the registry.
    pub(super) fn bind_overloaded_chain(
        &self,
        mut left: PlanExpr,
        steps: Vec<ChainStep<PlanExpr>>,
        span: Span,
    ) -> SqlResult<PlanExpr> {
        // The native steps that have not been applied to `left` yet.
        let mut pending = Vec::new();
        for step in steps {
            // While steps are pending, the left operand is their result, which has a native type.
            let is_left_overloaded = pending.is_empty() && self.has_builtin_operators(&left);
            let is_overloaded = is_left_overloaded || self.has_builtin_operators(&step.operand);
            if !is_overloaded {
                pending.push(step);
                continue;
            }
            left = self.bind_native_chain(left, core::mem::take(&mut pending), span)?;
            left = self.bind_overloaded_step(left, step.op, step.operand, span)?;
            // The parser counted the whole chain as one level, but each call adds one.
            if height(&left) > limits::MAX_EXPR_DEPTH {
                let message = format!(
                    "expression is nested more than {} levels deep",
                    limits::MAX_EXPR_DEPTH
                );
                return Err(SqlError::at(SqlState::StatementTooComplex, span, message));
            }
        }
        self.bind_native_chain(left, pending, span)
    }

    /// Binds `left op right` as a call of the registry's overload, or natively if there is none.
    fn bind_overloaded_step(
        &self,
        mut left: PlanExpr,
        op: BinaryOp,
        mut right: PlanExpr,
        span: Span,
    ) -> SqlResult<PlanExpr> {
        let types = [self.infer_type(&left), self.infer_type(&right)];
        // An untyped literal beside a BYTEA is another BYTEA. The registry would take it for an
        // array of them.
        let has_only_bytes = types.iter().flatten().all(|found| *found == Type::Bytes);
        if !has_only_bytes && functions::resolve(op.symbol(), &types).is_some() {
            return self.bind_builtin(op.symbol(), vec![left, right], span);
        }
        if op == BinaryOp::Concat {
            self.coerce_concatenation([&mut left, &mut right], span)?;
        }
        self.bind_native_chain(left, vec![ChainStep { op, operand: right }], span)
    }

    /// Type-checks a chain of the operators that the executor evaluates itself, as opposed to those
    /// in the registry of functions.
    fn bind_native_chain(
        &self,
        mut left: PlanExpr,
        mut chain: Vec<ChainStep<PlanExpr>>,
        span: Span,
    ) -> SqlResult<PlanExpr> {
        if chain.is_empty() {
            return Ok(left);
        }
        if !self.dialect.is_sqlite() && self.is_temporal_chain(&left, &chain) {
            return self.bind_temporal_chain(left, chain, span);
        }
        // `||` converts one operand to text, but not both.
        if !self.dialect.is_sqlite()
            && let Some(ChainStep { op: BinaryOp::Concat, operand }) = chain.first()
            && let (Some(lhs), Some(rhs)) = (self.infer_type(&left), self.infer_type(operand))
            && ![lhs, rhs].iter().any(|side| side.is_string() || *side == Type::Bytes)
        {
            let message = format!("operator does not exist: {} || {}", lhs.name(), rhs.name());
            return Err(SqlError::at(SqlState::UndefinedFunction, span, message)
                .hint("cast one operand to text, as in x::text"));
        }
        // An untyped literal takes the type of its operator's other operand. Later operands have no
        // say, so `'7' / 2 * 1.0` still divides integers.
        let number_type = |expr: &PlanExpr| self.infer_type(expr).filter(|found| found.is_number());
        let ChainStep { op: first_op, operand: second } = &chain[0];
        let mut left_type = number_type(&left).or(number_type(second)).unwrap_or(Type::Integer);
        self.require_numeric(*first_op, &mut left, left_type, span)?;
        for ChainStep { op, operand } in &mut chain {
            self.require_numeric(*op, operand, left_type, span)?;
            left_type = match number_type(operand) {
                // PostgreSQL computes in DOUBLE PRECISION when a float meets any other type.
                Some(right) if right != left_type && (right.is_float() || left_type.is_float()) => {
                    Type::Real
                }
                Some(right) => left_type.common_type(right),
                None => left_type,
            };
        }
        Ok(self.range_checked_chain(left, chain))
    }

    /// Converts a string literal operand to `data_type`, and rejects other non-numeric arithmetic
    /// operands, as well as floats under `%`, which PostgreSQL lacks. Does nothing in SQLite.
    fn require_numeric(
        &self,
        op: BinaryOp,
        expr: &mut PlanExpr,
        data_type: Type,
        span: Span,
    ) -> SqlResult<()> {
        if self.dialect.is_sqlite() || matches!(op, BinaryOp::Concat | BinaryOp::Compare(_)) {
            return Ok(());
        }
        if self.infer_type(expr).is_none() {
            self.coerce(expr, data_type, span)?;
        }
        match self.infer_type(expr) {
            Some(data_type)
                if !data_type.is_number() || (data_type.is_float() && op == BinaryOp::Modulo) =>
            {
                let message = format!(
                    "operator {} does not exist for type {}",
                    op.symbol(),
                    data_type.name()
                );
                let hint = if data_type.is_float() {
                    "cast the operand, as in x::numeric"
                } else {
                    "use || to concatenate strings"
                };
                Err(SqlError::at(SqlState::UndefinedFunction, span, message).hint(hint))
            }
            _ => Ok(()),
        }
    }
}

/// The number of levels in the tree of `expr`.
fn height(expr: &PlanExpr) -> u16 {
    let mut tallest_child = 0;
    expr.for_each_child(&mut |child| tallest_child = tallest_child.max(height(child)));
    tallest_child + 1
}
