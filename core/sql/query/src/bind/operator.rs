//! Resolves the operand types of IN, BETWEEN, NULLIF, `||` and the unary operators.
//!
//! IN, BETWEEN and NULLIF are shorthand for comparisons, so PostgreSQL converts their operands as
//! those comparisons would (chapter 10 of its manual). The conversion can show in the result. For
//! example, `nullif(1, 2.0)` compares as NUMERIC and returns the converted 1, so dividing it by 2
//! gives 0.5 and not 0.
//!
//! SQLite has no static types. There, each comparison only applies the affinity of a column (see
//! `type_check`).
//!
//! The crate root defines *untyped*.

use super::Binder;
use super::cast::strip_literal_cast;
use super::group::is_constant;
use crate::optimizer::has_subquery;
use crate::plan::{ColumnSet, Expr, PlanExpr};
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_value::error::{Span, unsupported};
use shardlab_sql_value::operator::Comparison;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Type, Value};

/// The type in which PostgreSQL's operator for `left = right` receives its left operand.
fn left_operand_type(left: Type, right: Type) -> Type {
    match (left, right) {
        // VARCHAR has no operators of its own, and borrows those of CHAR or TEXT.
        (Type::Varchar(_), Type::Char(_)) => Type::Char(None),
        (Type::Varchar(_), _) | (Type::Char(_), Type::Text) => Type::Text,
        // Of the remaining types, only an exact number is ever converted.
        _ if left.is_float() || !left.is_number() => left,
        _ if right.is_float() => Type::Real,
        _ if left.is_integer() && right.is_decimal() => Type::Decimal(None),
        // Each pair of integer types has an operator of its own.
        _ => left,
    }
}

/// Moves an expression out, leaving NULL in its place.
fn take(expr: &mut PlanExpr) -> PlanExpr {
    core::mem::replace(expr, Expr::Literal(Value::Null))
}

impl Binder<'_> {
    /// Coerces the arguments of `nullif(value, other)`, whose result is the converted `value`.
    pub(super) fn coerce_nullif(
        &self,
        value: &mut PlanExpr,
        other: &mut PlanExpr,
        span: Span,
    ) -> SqlResult<()> {
        let (left, right) = (self.infer_type(value), self.infer_type(other));
        if let Some(left) = left.or(right.map(Type::without_precision)) {
            let result_type = left_operand_type(left, right.unwrap_or(left));
            let converted = self.convert(take(value), result_type, span)?;
            // Folding can leave a bare string literal, which would be untyped again.
            *value = match self.infer_type(&converted) {
                Some(_) => converted,
                None => Expr::Cast(converted.into(), result_type),
            };
        }
        // The comparison may drop a cast that determines the result's type, so it gets a copy.
        self.coerce_comparison(&mut value.clone(), other, span)
    }

    /// If several members of an IN list are constants, they first take the type that they share
    /// with `value`. For example, `real_column IN (0.1, 0.2)` rounds both to REAL.
    pub(super) fn coerce_in_list(
        &self,
        value: &mut PlanExpr,
        members: &mut [PlanExpr],
        span: Span,
    ) -> SqlResult<()> {
        let reads_no_column = |member: &&mut PlanExpr| {
            is_constant(member) || ColumnSet::from_expr(member) == ColumnSet::default()
        };
        let mut constants: Vec<_> = members.iter_mut().filter(reads_no_column).collect();
        let common =
            self.common_type([&*value].into_iter().chain(constants.iter().map(|member| &**member)));
        if constants.len() > 1
            && !self.dialect.is_sqlite()
            && let Some(common) = common
        {
            self.coerce_literal(value, common, span)?;
            for member in &mut constants {
                match self.infer_type(member) {
                    // `coerce` may add no cast between string types, and the member would still
                    // be compared as a CHAR, which ignores trailing spaces.
                    Some(Type::Char(_)) if matches!(common, Type::Varchar(_)) => {
                        **member = self.convert(take(member), common.without_precision(), span)?;
                    }
                    // A TEXT literal beside a CHAR becomes untyped, and an untyped member beside a
                    // string stays so. The comparison below then gives each the type of `value`.
                    Some(Type::Text) if matches!(common, Type::Char(_)) => {
                        strip_literal_cast(member);
                    }
                    None if common.is_string() => {}
                    _ => self.coerce(member, common, span)?,
                }
            }
        }
        members.iter_mut().try_for_each(|member| self.coerce_comparison(value, member, span))
    }

    /// BETWEEN stands for two comparisons, each of which resolves its types by itself.
    pub(super) fn bind_between(
        &self,
        [value, mut low, mut high]: [PlanExpr; 3],
        negated: bool,
        span: Span,
    ) -> SqlResult<PlanExpr> {
        let is_simple = matches!(value, Expr::Column(_)) || is_constant(&value);
        let (mut value_for_low, mut value_for_high) = (value.clone(), value);
        self.coerce_comparison(&mut value_for_low, &mut low, span)?;
        if self.dialect.is_sqlite() {
            // In SQLite, both bounds apply their affinities to a single copy of the value.
            self.coerce_comparison(&mut value_for_low, &mut high, span)?;
            return Ok(Expr::Between { operands: (value_for_low, low, high).into(), negated });
        }
        self.coerce_comparison(&mut value_for_high, &mut high, span)?;
        if value_for_low == value_for_high {
            return Ok(Expr::Between { operands: (value_for_low, low, high).into(), negated });
        }
        // The bounds need the value in different types, so BETWEEN expands into an AND with two
        // copies of the value. Each level of nesting would double the plan. A value is therefore
        // refused if it may contain another expansion, which shows as an AND or hides in a
        // subquery.
        if !is_simple && (contains_conjunction(&value_for_low) || has_subquery(&value_for_low)) {
            let refusal = unsupported("BETWEEN with this operand and bounds of different types");
            return Err(refusal.with_span(span).hint("cast both bounds to one type"));
        }
        let within = Expr::And(vec![
            Expr::Compare(Comparison::GreaterEqual, (value_for_low, low).into()),
            Expr::Compare(Comparison::LessEqual, (value_for_high, high).into()),
        ]);
        Ok(if negated { Expr::Not(within.into()) } else { within })
    }

    /// Checks the operands of a `||` for which no overload on arrays or JSONB exists. Two BYTEAs
    /// are joined as bytes, but a BYTEA beside a string is converted to text like any other scalar.
    pub(super) fn coerce_concatenation(
        &self,
        operands: [&mut PlanExpr; 2],
        span: Span,
    ) -> SqlResult<()> {
        let types = [self.infer_type(operands[0]), self.infer_type(operands[1])];
        let known = || types.into_iter().flatten();
        if known().all(|data_type| data_type == Type::Bytes) {
            return Ok(());
        }
        let has_string = types.iter().any(|data_type| data_type.is_none_or(Type::is_string));
        if !has_string || known().any(Type::is_array) {
            let [left, right] = types.map(|data_type| data_type.map_or("unknown", Type::name));
            let message = format!("operator does not exist: {left} || {right}");
            return Err(SqlError::at(SqlState::UndefinedFunction, span, message)
                .hint("cast one operand to text, as in x::text"));
        }
        for (operand, data_type) in operands.into_iter().zip(types) {
            if data_type == Some(Type::Bytes) {
                *operand = Expr::Cast(take(operand).into(), Type::Text);
            }
        }
        Ok(())
    }

    /// Fails if the type of `operand` is known and the operator or function does not take it.
    pub(super) fn check_operand(
        &self,
        name: &str,
        operand: &PlanExpr,
        accepts: fn(Type) -> bool,
        span: Span,
    ) -> SqlResult<()> {
        match self.infer_type(operand) {
            Some(found) if !accepts(found) && !self.dialect.is_sqlite() => {
                let message = format!("{name} does not exist for type {}", found.name());
                Err(SqlError::at(SqlState::UndefinedFunction, span, message))
            }
            _ => Ok(()),
        }
    }
}

fn contains_conjunction(expr: &PlanExpr) -> bool {
    let mut found = matches!(expr, Expr::And(_));
    expr.for_each_child(&mut |child| found = found || contains_conjunction(child));
    found
}
