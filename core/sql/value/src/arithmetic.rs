//! The arithmetic, bitwise, comparison and concatenation operators, which the executor applies to
//! values.
//!
//! The dialects differ wherever an operation can fail. PostgreSQL reports an error, whereas SQLite
//! converts text to a number, returns NULL for a division by zero, and continues with doubles after
//! an integer overflow.

use crate::affinity::{coerce_to_integer, coerce_to_number};
use crate::cast::checked_real;
use crate::float_text::format_real;
use crate::operator::BinaryOp;
use crate::{Decimal, Dialect, SqlError, SqlResult, SqlState, Value, datetime};
use alloc::format;
use alloc::string::String;

/// Evaluates `left op right`. A NULL operand yields NULL.
pub fn binary_op(op: BinaryOp, left: &Value, right: &Value, dialect: Dialect) -> SqlResult<Value> {
    if left.is_null() || right.is_null() {
        return Ok(Value::Null);
    }
    match op {
        BinaryOp::Compare(comparison) => {
            let holds = comparison.holds(left.cmp(right));
            Ok(if dialect.is_sqlite() {
                Value::Integer(holds.into())
            } else {
                Value::Boolean(holds)
            })
        }
        BinaryOp::Concat => concat(left, right, dialect),
        BinaryOp::BitAnd | BinaryOp::BitOr | BinaryOp::ShiftLeft | BinaryOp::ShiftRight => {
            let (left, right) =
                (integer_operand(op, left, dialect)?, integer_operand(op, right, dialect)?);
            Ok(Value::Integer(bitwise_op(op, left, right)))
        }
        _ if left.is_temporal() || right.is_temporal() => datetime::binary_op(op, left, right),
        _ => arithmetic_op(op, left, right, dialect),
    }
}

/// The `||` operator. Its result is text, unless an operand is PostgreSQL's BYTEA.
fn concat(left: &Value, right: &Value, dialect: Dialect) -> SqlResult<Value> {
    let has_bytes = matches!(left, Value::Bytes(_)) || matches!(right, Value::Bytes(_));
    if has_bytes && !dialect.is_sqlite() {
        let bytes = |operand| crate::cast(operand, crate::Type::Bytes, dialect);
        if let (Value::Bytes(left), Value::Bytes(right)) = (bytes(left)?, bytes(right)?) {
            return Ok(Value::Bytes([&*left, &*right].concat().into()));
        }
    }
    let mut text = String::new();
    for value in [left, right] {
        match value {
            Value::Text(part) => text += part,
            Value::Padded(part) => text += part.trim_end_matches(' '),
            Value::Boolean(truth) => text += if *truth { "true" } else { "false" },
            value => text += &value.to_text(dialect),
        }
    }
    Ok(Value::Text(text.into()))
}

/// Applies `+`, `-`, `*`, `/` or `%` in the wider of the operands' types. Integers widen to
/// decimals, and both widen to doubles.
#[inline]
fn arithmetic_op(op: BinaryOp, left: &Value, right: &Value, dialect: Dialect) -> SqlResult<Value> {
    match (&numeric_operand(op, left, dialect)?, &numeric_operand(op, right, dialect)?) {
        (Value::Integer(left), Value::Integer(right)) => integer_op(op, *left, *right, dialect),
        (Value::Numeric(left), Value::Numeric(right)) => decimal_op(op, left, right),
        (Value::Numeric(left), Value::Integer(right)) => {
            decimal_op(op, left, &Decimal::from(*right))
        }
        (Value::Integer(left), Value::Numeric(right)) => {
            decimal_op(op, &Decimal::from(*left), right)
        }
        (Value::Float4(left), Value::Float4(right)) => {
            let result = float_op(op, f64::from(*left), f64::from(*right), dialect)?;
            crate::cast(&result, crate::Type::Float4, dialect)
        }
        // SQLite takes the remainder of integers, even where it returns a double.
        _ if op == BinaryOp::Modulo && dialect.is_sqlite() => {
            let remainder =
                integer_op(op, coerce_to_integer(left), coerce_to_integer(right), dialect)?;
            crate::cast(&remainder, crate::Type::Real, dialect)
        }
        (left, right) => float_op(op, checked_real(left)?, checked_real(right)?, dialect),
    }
}

pub fn negate(value: &Value, dialect: Dialect) -> SqlResult<Value> {
    match value {
        Value::Null => Ok(Value::Null),
        // SQLite falls through to the last arm: it computes `0 - x`, which never gives -0.
        Value::Real(number) if !dialect.is_sqlite() => Ok(Value::Real(-number)),
        Value::Float4(number) => Ok(Value::Float4(-number)),
        Value::Numeric(number) => Ok(Value::Numeric(number.negated())),
        Value::Interval(interval) => {
            let negated = interval.checked_neg().map(Value::Interval);
            negated.ok_or_else(|| {
                SqlError::new(SqlState::DatetimeFieldOverflow, "interval out of range")
            })
        }
        value => binary_op(BinaryOp::Subtract, &Value::Integer(0), value, dialect),
    }
}

/// A number as the nearest double. Any other value gives 0.
pub(crate) fn as_real(value: &Value) -> f64 {
    match value {
        Value::Integer(number) => *number as f64,
        Value::Float4(number) => f64::from(*number),
        Value::Real(number) => *number,
        Value::Numeric(number) => number.to_f64(),
        _ => 0.0,
    }
}

fn numeric_operand(op: BinaryOp, value: &Value, dialect: Dialect) -> SqlResult<Value> {
    match value {
        Value::Integer(_) | Value::Float4(_) | Value::Real(_) | Value::Numeric(_) => {
            Ok(value.clone())
        }
        value if dialect.is_sqlite() => Ok(coerce_to_number(value)),
        Value::Text(text) => {
            let message =
                format!("operator {} requires numeric operands, found text '{text}'", op.symbol());
            Err(SqlError::new(SqlState::UndefinedFunction, message)
                .hint("add an explicit type cast, as in CAST(x AS INTEGER)"))
        }
        _ => Err(SqlError::new(
            SqlState::UndefinedFunction,
            format!("operator {} requires numeric operands", op.symbol()),
        )),
    }
}

fn integer_operand(op: BinaryOp, value: &Value, dialect: Dialect) -> SqlResult<i64> {
    if dialect.is_sqlite() {
        return Ok(coerce_to_integer(value));
    }
    match numeric_operand(op, value, dialect)? {
        Value::Integer(number) => Ok(number),
        value => {
            let message = format!(
                "operator {} requires integer operands, found {}",
                op.symbol(),
                value.to_text(dialect)
            );
            Err(SqlError::new(SqlState::UndefinedFunction, message))
        }
    }
}

/// Applies `&`, `|`, `<<` or `>>`.
fn bitwise_op(op: BinaryOp, left: i64, right: i64) -> i64 {
    // A shift by a negative number goes the other way, as in SQLite.
    let shifts_left = (op == BinaryOp::ShiftLeft) == (right >= 0);
    let shift = u32::try_from(right.unsigned_abs()).unwrap_or(u32::MAX);
    match op {
        BinaryOp::BitAnd => left & right,
        BinaryOp::BitOr => left | right,
        _ if shifts_left => left.checked_shl(shift).unwrap_or(0),
        // A right shift by 64 bits or more leaves only copies of the sign bit.
        _ => left.checked_shr(shift).unwrap_or(if left < 0 { -1 } else { 0 }),
    }
}

fn integer_op(op: BinaryOp, left: i64, right: i64, dialect: Dialect) -> SqlResult<Value> {
    if right == 0 && matches!(op, BinaryOp::Divide | BinaryOp::Modulo) {
        return division_by_zero(dialect);
    }
    let result = match op {
        BinaryOp::Add => left.checked_add(right),
        BinaryOp::Subtract => left.checked_sub(right),
        BinaryOp::Multiply => left.checked_mul(right),
        BinaryOp::Divide => left.checked_div(right),
        // Only modulo remains. `i64::MIN % -1` overflows, but its remainder is 0.
        _ => Some(left.checked_rem(right).unwrap_or(0)),
    };
    match result {
        Some(result) => Ok(Value::Integer(result)),
        None if dialect.is_sqlite() => float_op(op, left as f64, right as f64, dialect),
        None => Err(SqlError::new(
            SqlState::NumericValueOutOfRange,
            format!("bigint out of range: {left} {} {right}", op.symbol()),
        )),
    }
}

fn decimal_op(op: BinaryOp, left: &Decimal, right: &Decimal) -> SqlResult<Value> {
    if right.is_zero() && matches!(op, BinaryOp::Divide | BinaryOp::Modulo) {
        return Err(SqlError::new(SqlState::DivisionByZero, "division by zero"));
    }
    Decimal::binary_op(op, left, right).map(Value::Numeric)
}

fn float_op(op: BinaryOp, left: f64, right: f64, dialect: Dialect) -> SqlResult<Value> {
    if right == 0.0 && matches!(op, BinaryOp::Divide | BinaryOp::Modulo) {
        return if left.is_nan() { Ok(Value::Real(left)) } else { division_by_zero(dialect) };
    }
    let result = match op {
        BinaryOp::Add => left + right,
        BinaryOp::Subtract => left - right,
        BinaryOp::Multiply => left * right,
        BinaryOp::Divide => left / right,
        // Only modulo remains.
        _ => left % right,
    };
    if result.is_nan() && dialect.is_sqlite() {
        return Ok(Value::Null);
    }
    // PostgreSQL rejects a result that became infinite or zero only for lack of range. An infinite
    // operand can lead to either legitimately, and so can a sum to zero.
    let has_finite_operands = left.is_finite() && right.is_finite();
    let is_scaling = matches!(op, BinaryOp::Multiply | BinaryOp::Divide);
    let underflows = is_scaling && result == 0.0 && left != 0.0 && right != 0.0;
    if has_finite_operands && (result.is_infinite() || underflows) && !dialect.is_sqlite() {
        let (left, right) = (format_real(left, dialect), format_real(right, dialect));
        return Err(SqlError::new(
            SqlState::NumericValueOutOfRange,
            format!("value out of range: {left} {} {right}", op.symbol()),
        ));
    }
    Ok(Value::Real(result))
}

fn division_by_zero(dialect: Dialect) -> SqlResult<Value> {
    if dialect.is_sqlite() {
        Ok(Value::Null)
    } else {
        Err(SqlError::new(SqlState::DivisionByZero, "division by zero"))
    }
}

/// Fails if finite `inputs` gave a `result` that is not finite, as PostgreSQL's aggregates do.
pub fn check_float_overflow(result: f64, inputs: &[f64]) -> SqlResult<f64> {
    if result.is_finite() || !inputs.iter().all(|input| input.is_finite()) {
        return Ok(result);
    }
    Err(SqlError::new(SqlState::NumericValueOutOfRange, "value out of range: overflow"))
}
