//! Infers the types of bound expressions, and coerces the operands of comparisons.
//!
//! Expressions do not store their types. `infer_type` derives one from the literals, columns and
//! casts within an expression whenever it is needed.
//!
//! The two dialects compare differently. PostgreSQL converts an untyped literal to the type of the
//! other operand, so `id = '5'` compares integers, and rejects operands of unrelated types. SQLite
//! never rejects a comparison. Instead each column has an *affinity*, a type towards which the
//! other operand is converted if that is possible.
//!
//! `Type::Decimal` is PostgreSQL's NUMERIC, with an optional precision and scale; its values are
//! `Value::Numeric`. `Type::Real` is DOUBLE PRECISION, and `Type::Float4` is REAL. `Expr::Cast`
//! converts a value or fails, whereas `Expr::Coerce` applies an affinity in SQLite and checks an
//! integer's range in PostgreSQL.

use super::Binder;
use super::cast::{cast_expr, strip_literal_cast};
use super::json::reject_json_comparison;
use crate::plan::{Aggregate, ChainStep, Expr, Function, PlanExpr};
use alloc::format;
use alloc::rc::Rc;
use shardlab_sql_value::error::{Span, unsupported};
use shardlab_sql_value::operator::BinaryOp;
use shardlab_sql_value::{
    SqlError, SqlResult, SqlState, Type, Value, apply_numeric_affinity, temporal_result_type,
};

impl Binder<'_> {
    /// Returns `None` for unknown types, including NULL and string literals, which take their type
    /// from context.
    pub(super) fn infer_type(&self, expr: &PlanExpr) -> Option<Type> {
        match expr {
            Expr::Literal(value) => literal_type(value),
            Expr::Parameter(parameter) => literal_type(&parameter.example),
            Expr::Column(id) => self.columns.get(*id as usize).and_then(|info| info.data_type),
            Expr::Chain { first, rest } => self.chain_type(first, rest),
            Expr::Negate(operand) => self.infer_type(operand).map(Type::without_precision),
            Expr::BitNot(operand) if !self.dialect.is_sqlite() => self.infer_type(operand),
            Expr::BitNot(_) => Some(Type::BigInt),
            Expr::Cast(_, data_type) | Expr::Coerce(_, data_type) => Some(*data_type),
            Expr::Convert(_, target) => Some(target.data_type),
            Expr::Case { arms, otherwise: else_result, .. } => {
                let null = Expr::Literal(Value::Null);
                let otherwise = else_result.as_deref().unwrap_or(&null);
                let results = core::iter::once(otherwise).chain(arms.iter().map(|arm| &arm.then));
                self.alternatives_type(results).or(self.default_type())
            }
            Expr::Call(function, args) => self.call_type(*function, args),
            Expr::ScalarSubquery(plan) => {
                let id = plan.columns.first()?;
                self.columns.get(*id as usize).and_then(|info| info.data_type)
            }
            // All remaining expressions are predicates.
            _ => Some(self.boolean_type()),
        }
    }

    /// The type of a predicate. SQLite represents truth values as 0 and 1.
    fn boolean_type(&self) -> Type {
        if self.dialect.is_sqlite() { Type::Integer } else { Type::Boolean }
    }

    /// The type of a CASE or a call whose possible results are all untyped.
    fn default_type(&self) -> Option<Type> {
        (!self.dialect.is_sqlite()).then_some(Type::Text)
    }

    /// The result type of a run of operators, such as `a + b - c`.
    fn chain_type(&self, first: &PlanExpr, rest: &[ChainStep<PlanExpr>]) -> Option<Type> {
        // A chain's operators have equal precedence, so any one tells the kind of chain.
        let op = rest.last()?.op;
        let operands = core::iter::once(first).chain(rest.iter().map(|step| &step.operand));
        let mut operand_types = operands.filter_map(|operand| self.infer_type(operand));
        match op {
            BinaryOp::Compare(_) => Some(self.boolean_type()),
            BinaryOp::Concat => {
                let has_bytes = operand_types.any(|found| found == Type::Bytes);
                Some(if has_bytes && !self.dialect.is_sqlite() { Type::Bytes } else { Type::Text })
            }
            _ if operand_types.any(Type::is_temporal) => {
                rest.iter().try_fold(self.infer_type(first)?, |left, ChainStep { op, operand }| {
                    self.arithmetic_type(left, *op, self.infer_type(operand)?)
                })
            }
            _ => self.numeric_chain_type(first, rest),
        }
    }

    fn call_type(&self, function: Function, args: &[PlanExpr]) -> Option<Type> {
        match function {
            Function::Composite(op) => Some(op.result_type()),
            Function::Builtin(builtin) => self.builtin_type(builtin, builtin.result, args),
            Function::Lower
            | Function::Upper
            | Function::Substr
            | Function::Trim
            | Function::TrimLeft
            | Function::TrimRight
            | Function::Replace
            | Function::Concat
            | Function::TypeOf => Some(Type::Text),
            Function::Length | Function::Position | Function::Sign => Some(Type::Integer),
            Function::Abs
            | Function::Round
            | Function::Floor
            | Function::Ceil
            | Function::Trunc
            | Function::Mod => self.infer_type(args.first()?).map(Type::without_precision),
            // These draw random values for data generation. The first argument, a seed, has no
            // say in the type.
            Function::Uniform => self.common_type(args.iter().skip(1)),
            Function::Zipf => args.get(1).and_then(|arg| self.infer_type(arg)),
            Function::NullIf => self.infer_type(args.first()?).or(self.default_type()),
            _ => self.alternatives_type(args.iter()).or(self.default_type()),
        }
    }

    /// The result type of `lhs op rhs`, or `None` for an invalid date/time operation.
    pub(super) fn arithmetic_type(&self, lhs: Type, op: BinaryOp, rhs: Type) -> Option<Type> {
        if lhs.is_temporal() || rhs.is_temporal() {
            return temporal_result_type(op, lhs, rhs);
        }
        Some(lhs.common_type(rhs).without_precision())
    }

    /// Selects the SUM overload: in PostgreSQL, `sum(bigint)` is NUMERIC.
    pub(super) fn resolve_sum_overload(
        &self,
        function: Aggregate,
        argument: Option<&PlanExpr>,
    ) -> Aggregate {
        let data_type = argument.and_then(|expr| self.infer_type(expr));
        if function == Aggregate::Sum
            && data_type == Some(Type::BigInt)
            && !self.dialect.is_sqlite()
        {
            return Aggregate::BigIntSum;
        }
        function
    }

    /// The result type of an aggregate that needs no conversion of its arguments.
    pub(super) fn aggregate_type(
        &self,
        function: Aggregate,
        argument: Option<&PlanExpr>,
    ) -> Option<Type> {
        let input = argument.and_then(|expr| self.infer_type(expr));
        match function {
            Aggregate::Count | Aggregate::ApproxDistinct => Some(Type::BigInt),
            Aggregate::Avg | Aggregate::Variance { .. } if !self.dialect.is_sqlite() => {
                input.map(|data_type| match data_type {
                    Type::Real | Type::Interval => data_type,
                    Type::Float4 => Type::Real,
                    _ => Type::Decimal(None),
                })
            }
            // `total` is SQLite's floating-point sum.
            Aggregate::Avg | Aggregate::Total => Some(Type::Real),
            Aggregate::BigIntSum => Some(Type::Decimal(None)),
            Aggregate::StringAgg => Some(Type::Text),
            Aggregate::Sum => match input {
                Some(data_type) if data_type.is_integer() => Some(Type::BigInt),
                data_type => data_type.map(Type::without_precision),
            },
            // `First` passes through a selected column that is neither grouped nor aggregated.
            Aggregate::First => input,
            // The rest, such as MIN, return their input's type without its length or precision.
            // Only a CHAR keeps its length, which determines its padding.
            _ => input.map(|input| match input {
                Type::Char(_) => input,
                Type::Varchar(_) => Type::Text,
                _ => input.without_precision(),
            }),
        }
    }

    /// SQLite's affinity of an expression. Only table columns and casts have one.
    fn affinity(&self, expr: &PlanExpr) -> Option<Type> {
        match expr {
            Expr::Column(id) => {
                let info = self.columns.get(*id as usize)?;
                // `source` is set only for a column that is read directly from a table.
                info.source.as_ref().and(info.data_type)
            }
            Expr::Cast(_, data_type) => Some(*data_type),
            _ => None,
        }
    }

    /// Coerces two operands to comparable types, or fails.
    pub(super) fn coerce_comparison(
        &self,
        lhs: &mut PlanExpr,
        rhs: &mut PlanExpr,
        span: Span,
    ) -> SqlResult<()> {
        if self.dialect.is_sqlite() {
            let (left, right) = (self.affinity(lhs), self.affinity(rhs));
            self.apply_affinity(lhs, left, right);
            self.apply_affinity(rhs, right, left);
            return Ok(());
        }
        let (left, right) = (self.infer_type(lhs), self.infer_type(rhs));
        // The width of an integer does not affect a comparison, so `k = 1::bigint` becomes `k = 1`
        // and matches an index or a key that is written that way. The casts stay if a parameter's
        // type is still being inferred, because a later comparison may take that type from them.
        if !self.has_placeholders() {
            self.strip_integer_cast(lhs, span);
            self.strip_integer_cast(rhs, span);
        }
        // The declared precision of a NUMERIC constant does not affect a comparison either.
        for (operand, data_type) in [(&mut *lhs, left), (&mut *rhs, right)] {
            if data_type.is_some_and(Type::is_decimal) {
                strip_literal_cast(operand);
            }
        }
        reject_json_comparison(left.or(right)).map_err(|error| error.with_span(span))?;
        // A cast of a string literal on the right is evaluated now. The left operand keeps its
        // cast, because IN, BETWEEN and CASE compare it again.
        if let Expr::Cast(inner, data_type) = rhs
            && matches!(inner.example(), Some(Value::Text(_)))
        {
            let mut constant = (**inner).clone();
            self.cast_constant(&mut constant, *data_type, span)?;
            *rhs = constant;
        }
        match (left, right) {
            (None, Some(data_type)) => self.coerce_string_operand(lhs, data_type, span),
            (Some(data_type), None) => self.coerce_string_operand(rhs, data_type, span),
            // A VARCHAR beside a CHAR is compared as a CHAR, which ignores trailing spaces.
            (Some(Type::Varchar(_)), Some(target @ Type::Char(_))) => {
                self.coerce_string_operand(lhs, target, span)
            }
            (Some(target @ Type::Char(_)), Some(Type::Varchar(_))) => {
                self.coerce_string_operand(rhs, target, span)
            }
            (Some(left), Some(right)) if !left.is_comparable_with(right) => {
                let message = format!("cannot compare {} with {}", left.name(), right.name());
                Err(SqlError::at(SqlState::UndefinedFunction, span, message)
                    .hint("add an explicit type cast, as in CAST(x AS TEXT)"))
            }
            // As in PostgreSQL, an exact number is converted to a float when compared with one.
            (Some(Type::Real), Some(Type::Decimal(_) | Type::BigInt)) => {
                self.coerce(rhs, Type::Real, span)
            }
            (Some(Type::Decimal(_) | Type::BigInt), Some(Type::Real)) => {
                self.coerce(lhs, Type::Real, span)
            }
            _ => Ok(()),
        }
    }

    /// Converts an untyped or VARCHAR operand to the type of the other one. A literal is converted
    /// at once. Any other expression gets a cast only for an enum or a CHAR, which do not compare
    /// like text.
    fn coerce_string_operand(
        &self,
        expr: &mut PlanExpr,
        data_type: Type,
        span: Span,
    ) -> SqlResult<()> {
        if expr.example().is_none() && matches!(data_type, Type::Enum(_) | Type::Char(_)) {
            let operand = core::mem::replace(expr, Expr::Literal(Value::Null));
            *expr = cast_expr(operand, self.catalog.declared_type(data_type.without_precision()));
        }
        self.coerce_literal(expr, data_type, span)?;
        // A comparison ignores the padding, and plain text is faster to compare.
        if matches!(expr.example(), Some(Value::Padded(_))) {
            self.cast_constant(expr, Type::Text, span)?;
        }
        Ok(())
    }

    /// Converts a string literal to `data_type`; leaves other expressions unchanged.
    pub(super) fn coerce_literal(
        &self,
        expr: &mut PlanExpr,
        data_type: Type,
        span: Span,
    ) -> SqlResult<()> {
        self.coerce_placeholder(expr, data_type);
        if matches!(expr.example(), Some(Value::Text(_))) {
            self.cast_constant(expr, data_type.without_precision(), span)?;
        }
        Ok(())
    }

    /// Casts a literal now, or a parameter whenever it gets its value. Leaves other expressions
    /// unchanged.
    pub(super) fn cast_constant(
        &self,
        expr: &mut PlanExpr,
        target: Type,
        span: Span,
    ) -> SqlResult<()> {
        let value = match expr {
            Expr::Literal(value) => value,
            Expr::Parameter(parameter) => {
                let parameter = Rc::make_mut(parameter);
                parameter.casts.push(target);
                &mut parameter.example
            }
            _ => return Ok(()),
        };
        *value = self.cast_value(value, target).map_err(|error| error.with_span(span))?;
        Ok(())
    }

    /// Turns an integer constant that is cast to an integer type into the bare constant. The cast
    /// stays if the constant is out of range, so that it still fails.
    fn strip_integer_cast(&self, expr: &mut PlanExpr, span: Span) {
        if let Expr::Cast(inner, data_type) = expr
            && matches!(inner.example(), Some(Value::Integer(_)))
            && data_type.is_integer()
        {
            let mut constant = (**inner).clone();
            if self.cast_constant(&mut constant, *data_type, span).is_ok() {
                *expr = constant;
            }
        }
    }

    /// As in SQLite: if only the other operand has numeric affinity, `expr` is converted
    /// to a number. If the other has text affinity and `expr` has none, it is converted to text.
    fn apply_affinity(
        &self,
        expr: &mut PlanExpr,
        affinity: Option<Type>,
        other_affinity: Option<Type>,
    ) {
        let target = match (affinity, other_affinity) {
            (affinity, Some(other_affinity))
                if other_affinity.is_number() && !affinity.is_some_and(Type::is_number) =>
            {
                other_affinity
            }
            (None, Some(Type::Text)) => Type::Text,
            _ => return,
        };
        let is_compatible = match self.infer_type(expr) {
            Some(data_type) => data_type == target || data_type.is_number() && target.is_number(),
            None => false,
        };
        if is_compatible {
            return;
        }
        if let Expr::Literal(value) = expr {
            *value = match (&*value, target) {
                (Value::Integer(_) | Value::Real(_), Type::Text) => {
                    Value::Text(value.to_text(self.dialect).into())
                }
                (_, Type::Text) => return,
                (value, _) => apply_numeric_affinity(value),
            };
            return;
        }
        let inner = core::mem::replace(expr, Expr::Literal(Value::Null));
        *expr = Expr::Coerce(inner.into(), target);
    }

    /// Fails unless `expr` can be a condition. SQLite accepts any value as one.
    pub(super) fn require_boolean(&self, expr: &PlanExpr, span: Span) -> SqlResult<()> {
        if !self.infer_placeholder(expr, Type::Boolean)
            && !self.dialect.is_sqlite()
            && let Some(text @ Value::Text(_)) = expr.literal()
        {
            // PostgreSQL accepts `WHERE 'true'`. A string that it would reject gets its error.
            self.cast_value(text, Type::Boolean).map_err(|error| error.with_span(span))?;
            return Err(unsupported("a string literal as a condition").with_span(span));
        }
        match self.infer_type(expr) {
            Some(data_type) if !self.dialect.is_sqlite() && data_type != Type::Boolean => {
                let message =
                    format!("condition must be type boolean, not type {}", data_type.name());
                Err(SqlError::at(SqlState::DatatypeMismatch, span, message))
            }
            _ => Ok(()),
        }
    }
}

/// `None` for NULL and for a string, which take their types from the context.
pub(crate) fn literal_type(value: &Value) -> Option<Type> {
    match value {
        Value::Null | Value::Text(_) => None,
        Value::Boolean(_) => Some(Type::Boolean),
        Value::Integer(number) => Some(Type::of_integer_literal(*number)),
        Value::Numeric(_) => Some(Type::Decimal(None)),
        Value::Real(_) => Some(Type::Real),
        Value::Padded(_) => Some(Type::Char(None)),
        Value::Bytes(_) => Some(Type::Bytes),
        Value::Date(_) => Some(Type::Date),
        Value::Timestamp(_) => Some(Type::Timestamp),
        Value::TimestampTz(_) => Some(Type::TimestampTz),
        Value::Interval(_) => Some(Type::Interval),
        Value::Float4(_) => Some(Type::Float4),
        Value::Time(_) => Some(Type::Time),
        Value::Json(_) => Some(Type::Json),
        Value::Jsonb(_) => Some(Type::Jsonb),
        Value::Enum(value) => Some(Type::Enum(value.type_id)),
        Value::Record(_) => Some(Type::Record),
        Value::Array(array) => array.element_type.array_of(),
    }
}
