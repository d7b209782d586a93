//! Finds the common type of several expressions, and inserts the implicit casts to it.
//!
//! The operands of arithmetic widen from left to right. *Alternatives*, which are expressions that
//! supply the same result, such as the branches of a CASE or a column of each side of a UNION, all
//! take the widest of their types. For example, `CASE WHEN c THEN 1 ELSE 2.5 END` is NUMERIC, so
//! its 1 is converted.
//!
//! No cast is needed between types with the same *representation*, which means the same kind of
//! `Value`, as for all integer types. The crate's documentation defines *chain* and *untyped*.

use super::Binder;
use super::cast::{cast_expr, strip_literal_cast};
use crate::optimizer::{bare_literal, fold_constants};
use crate::plan::{ChainStep, ColumnId, ColumnInfo, Expr, LogicalOp, LogicalPlan, PlanExpr};
use alloc::format;
use alloc::vec::Vec;
use shardlab_sql_value::error::Span;
use shardlab_sql_value::operator::BinaryOp;
use shardlab_sql_value::{CastContext, SqlError, SqlResult, SqlState, Type, Value};

/// The wider of two types, ignoring unknown ones.
pub(super) fn wider_type(left: Option<Type>, right: Option<Type>) -> Option<Type> {
    match (left, right) {
        (Some(left), Some(right)) => Some(left.common_type(right)),
        (left, right) => left.or(right),
    }
}

/// Drops the precision and scale of a NUMERIC or of its array. Unlike `Type::without_precision`,
/// this keeps the length of a CHAR(n), which determines its padding.
pub(super) fn without_scale(data_type: Type) -> Type {
    let is_decimal = data_type.element().unwrap_or(data_type).is_decimal();
    if is_decimal { data_type.without_precision() } else { data_type }
}

/// The type of alternatives that include an untyped literal. Such a literal is not padded to the
/// length of a CHAR(n) beside it, so the length no longer describes all the values.
pub(super) fn type_beside_untyped(data_type: Type) -> Type {
    if matches!(data_type, Type::Char(_)) { Type::Char(None) } else { without_scale(data_type) }
}

impl Binder<'_> {
    /// The widest type of `exprs`, or `None` if all are untyped.
    pub(super) fn common_type<'e>(
        &self,
        exprs: impl Iterator<Item = &'e PlanExpr>,
    ) -> Option<Type> {
        exprs.fold(None, |data_type, expr| wider_type(data_type, self.infer_type(expr)))
    }

    /// The result type of alternatives. As in PostgreSQL, a NUMERIC keeps its precision and scale
    /// only if all of them have the same, which an untyped NULL does not.
    pub(super) fn alternatives_type<'e>(
        &self,
        exprs: impl Iterator<Item = &'e PlanExpr>,
    ) -> Option<Type> {
        let (mut common, mut has_untyped) = (None, false);
        for data_type in exprs.map(|expr| self.infer_type(expr)) {
            has_untyped |= data_type.is_none();
            common = wider_type(common, data_type);
        }
        if has_untyped { common.map(without_scale) } else { common }
    }

    /// The result type of a chain of arithmetic on numbers.
    pub(super) fn numeric_chain_type(
        &self,
        first: &PlanExpr,
        rest: &[ChainStep<PlanExpr>],
    ) -> Option<Type> {
        let operands = core::iter::once(first).chain(rest.iter().map(|step| &step.operand));
        if self.dialect.is_sqlite() {
            let is_real = operands
                .filter_map(|operand| self.infer_type(operand))
                .any(|found| found == Type::Real);
            return Some(if is_real { Type::Real } else { Type::BigInt });
        }
        let result =
            operands.filter_map(|operand| self.infer_type(operand)).reduce(|left, right| {
                match left.common_type(right) {
                    // REAL (`Float4`) has no operators with the exact types, so both operands
                    // widen to DOUBLE PRECISION (`Real`).
                    Type::Float4 if left != right => Type::Real,
                    common => common,
                }
            });
        Some(result.map_or(Type::Integer, Type::without_precision))
    }

    /// Adds an overflow check to SMALLINT and INTEGER expressions, which are computed in 64 bits.
    pub(super) fn range_checked(&self, expr: PlanExpr) -> PlanExpr {
        match self.infer_type(&expr) {
            Some(data_type @ (Type::SmallInt | Type::Integer)) if !self.dialect.is_sqlite() => {
                // In the PostgreSQL dialect, `Coerce` converts nothing; it only checks the range.
                Expr::Coerce(expr.into(), data_type)
            }
            _ => expr,
        }
    }

    /// Builds an arithmetic chain. The type widens from left to right, and the result is
    /// range-checked before each widening. For example, in `int + int + bigint` the first sum must
    /// fit into an INTEGER.
    pub(super) fn range_checked_chain(
        &self,
        mut first: PlanExpr,
        mut rest: Vec<ChainStep<PlanExpr>>,
    ) -> PlanExpr {
        strip_literal_cast(&mut first);
        rest.iter_mut().for_each(|step| strip_literal_cast(&mut step.operand));
        let is_non_arithmetic =
            |step: &ChainStep<PlanExpr>| matches!(step.op, BinaryOp::Concat | BinaryOp::Compare(_));
        if self.dialect.is_sqlite() || rest.iter().any(is_non_arithmetic) {
            return Expr::Chain { first: first.into(), rest };
        }
        let mut data_type = self.infer_type(&first);
        let (mut left, mut steps) = (first, Vec::with_capacity(rest.len()));
        for step in rest {
            let widened = wider_type(data_type, self.infer_type(&step.operand));
            if widened != data_type && !steps.is_empty() {
                let narrower_steps = core::mem::take(&mut steps);
                left = self.range_checked(Expr::Chain { first: left.into(), rest: narrower_steps });
            }
            data_type = widened;
            steps.push(step);
        }
        self.range_checked(Expr::Chain { first: left.into(), rest: steps })
    }

    /// Casts `expr` to `target` unless it has that type, and folds the result if it is constant.
    pub(super) fn convert(
        &self,
        mut expr: PlanExpr,
        target: Type,
        span: Span,
    ) -> SqlResult<PlanExpr> {
        if self.infer_type(&expr) == Some(target) {
            return Ok(expr);
        }
        self.coerce_literal(&mut expr, target, span)?;
        let expr = self.padded_for(expr, target);
        Ok(fold_constants(cast_expr(expr, self.catalog.declared_type(target)), self.dialect))
    }

    /// Like `convert`, but allows only the casts of an assignment. `subject` names `expr` in
    /// errors.
    pub(super) fn convert_for_assignment(
        &self,
        expr: PlanExpr,
        target: Type,
        subject: &str,
        span: Span,
    ) -> SqlResult<PlanExpr> {
        if self
            .infer_type(&expr)
            .is_some_and(|found| !found.can_cast_to(target, CastContext::Assignment))
        {
            let message = format!("{subject} must have type {}", target.name());
            return Err(SqlError::at(SqlState::DatatypeMismatch, span, message));
        }
        // A cast to a length would truncate, whereas storing the array checks the length.
        self.convert(expr, target.without_precision(), span)
    }

    /// Gives `expr` the representation of `data_type`. Unlike `convert`, this adds a cast only
    /// where the executor needs one, so an INTEGER that is coerced to BIGINT stays as it is.
    pub(super) fn coerce(&self, expr: &mut PlanExpr, data_type: Type, span: Span) -> SqlResult<()> {
        self.coerce_placeholder(expr, data_type);
        if self.infer_type(expr) == Some(data_type) {
            return Ok(());
        }
        let data_type = data_type.without_precision();
        let needs_conversion = match self.infer_type(expr) {
            // An unrelated type is left alone; `check_alternative` is what reports it.
            Some(actual) => {
                !actual.has_same_representation(data_type) && actual.is_comparable_with(data_type)
            }
            // A string literal must be parsed, whereas NULL suits any type.
            None => matches!(expr.example(), Some(Value::Text(_))),
        };
        if !needs_conversion {
            return Ok(());
        }
        if expr.example().is_some() {
            self.cast_constant(expr, data_type, span)?;
            // The converted literal shows its type, except that a small integer reads as INTEGER. A
            // SMALLINT therefore still needs the cast below.
            if data_type != Type::SmallInt {
                return Ok(());
            }
        }
        let inner = core::mem::replace(expr, Expr::Literal(Value::Null));
        *expr = Expr::Cast(self.padded_for(inner, data_type).into(), data_type);
        Ok(())
    }

    /// Fails unless `expr` converts to the type that it shares with its alternatives.
    pub(super) fn check_alternative(
        &self,
        expr: &PlanExpr,
        common: Option<Type>,
        span: Span,
    ) -> SqlResult<()> {
        match common.zip(self.infer_type(expr)) {
            Some((common, actual))
                if !actual.is_comparable_with(common) && !self.dialect.is_sqlite() =>
            {
                let message =
                    format!("types {} and {} cannot be matched", common.name(), actual.name());
                Err(SqlError::at(SqlState::DatatypeMismatch, span, message))
            }
            _ => Ok(()),
        }
    }

    /// Coerces alternatives, such as CASE results, to their common type.
    pub(super) fn unify_types(&self, exprs: &mut [&mut PlanExpr], span: Span) -> SqlResult<()> {
        if self.dialect.is_sqlite() {
            return Ok(());
        }
        let common = self.common_type(exprs.iter().map(|expr| &**expr));
        exprs.iter().try_for_each(|expr| self.check_alternative(expr, common, span))?;
        let Some(mut common) = common else { return Ok(()) };
        if exprs.iter().any(|expr| matches!(expr.example(), Some(Value::Text(_)))) {
            common = type_beside_untyped(common);
        }
        for expr in exprs.iter_mut() {
            // An untyped literal is already held as text.
            if common != Type::Text || self.infer_type(expr).is_some() {
                self.coerce(expr, common, span)?;
            }
        }
        // If the other alternatives make the result TEXT anyway, the literals need no casts.
        let variables =
            exprs.iter().map(|expr| &**expr).filter(|expr| bare_literal(expr).is_none());
        if common == Type::Text && self.common_type(variables) == Some(Type::Text) {
            exprs.iter_mut().for_each(|expr| strip_literal_cast(expr));
        }
        Ok(())
    }

    /// Adds a projection that casts the output of `plan` to `types`, if any column needs that by
    /// the rules of `coerce`. A type of `None` leaves its column as it is.
    pub(super) fn coerce_columns(
        &mut self,
        plan: LogicalPlan,
        types: &[Option<Type>],
        span: Span,
    ) -> SqlResult<LogicalPlan> {
        self.infer_output_placeholders(&plan, types);
        let needs_no_cast = |(id, data_type): (&ColumnId, &Option<Type>)| {
            let actual = self.columns[*id as usize].data_type;
            match (actual, data_type) {
                (Some(actual), Some(data_type)) => {
                    actual.has_same_representation(*data_type)
                        || !actual.is_comparable_with(*data_type)
                }
                // An untyped literal is represented as text.
                (None, Some(data_type)) => *data_type == Type::Text,
                _ => true,
            }
        };
        if self.dialect.is_sqlite() || plan.columns.iter().zip(types).all(needs_no_cast) {
            return Ok(plan);
        }
        let (mut exprs, mut columns) = (Vec::new(), Vec::new());
        for (id, data_type) in plan.columns.iter().zip(types) {
            let mut expr = Expr::Column(*id);
            match (self.infer_type(&expr), data_type) {
                // `coerce` parses only literals, but this column holds the untyped text.
                (None, Some(data_type)) if *data_type != Type::Text => {
                    expr =
                        cast_expr(expr, self.catalog.declared_type(data_type.without_precision()));
                }
                (_, Some(data_type)) => self.coerce(&mut expr, *data_type, span)?,
                _ => {}
            }
            if matches!(expr, Expr::Column(_)) {
                columns.push(*id);
            } else {
                let name = self.columns[*id as usize].name.clone();
                columns.push(self.add_column(ColumnInfo {
                    name,
                    data_type: *data_type,
                    source: None,
                }));
            }
            exprs.push(expr);
        }
        Ok(LogicalPlan { operation: LogicalOp::Project(plan.into(), exprs), columns })
    }
}
