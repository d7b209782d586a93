//! Operators on values.

use super::cast::{number_of, real_text};
use super::time;
use super::{Decimal, Value};
use crate::dialect::Dialect;
use crate::operator::Infix;
use crate::problem::{Outcome, Problem};
use alloc::format;
use alloc::string::String;

/// A NULL operand yields NULL.
pub fn operate(infix: Infix, one: &Value, other: &Value, dialect: Dialect) -> Outcome<Value> {
    if one.is_null() || other.is_null() {
        return Ok(Value::Null);
    }
    match infix {
        Infix::Compare(comparison) => {
            let holds = comparison.holds(one.cmp(other));
            Ok(if dialect.is_sqlite() {
                Value::Integer(holds.into())
            } else {
                Value::Boolean(holds)
            })
        }
        Infix::Concat => {
            if !dialect.is_sqlite() && [one, other].iter().any(|it| matches!(it, Value::Bytes(_))) {
                let bytes = |it| super::cast(it, super::Type::Bytes, dialect);
                if let (Value::Bytes(one), Value::Bytes(other)) = (bytes(one)?, bytes(other)?) {
                    return Ok(Value::Bytes([&*one, &*other].concat().into()));
                }
            }
            let mut text = String::new();
            for value in [one, other] {
                match value {
                    Value::Text(part) => text += part,
                    Value::Boolean(truth) => text += if *truth { "true" } else { "false" },
                    value => text += &value.shown(dialect),
                }
            }
            Ok(Value::Text(text.into()))
        }
        Infix::BitAnd | Infix::BitOr | Infix::ShiftLeft | Infix::ShiftRight => {
            let (one, other) = (whole(infix, one, dialect)?, whole(infix, other, dialect)?);
            Ok(Value::Integer(bits(infix, one, other)))
        }
        _ if one.is_time() || other.is_time() => time::operate(infix, one, other),
        _ => {
            let (one, other) = (number(infix, one, dialect)?, number(infix, other, dialect)?);
            match (&one, &other) {
                (Value::Integer(one), Value::Integer(other)) => {
                    integers(infix, *one, *other, dialect)
                }
                (Value::Numeric(one), Value::Numeric(other)) => decimals(infix, one, other),
                (Value::Numeric(one), Value::Integer(other)) => {
                    decimals(infix, one, &Decimal::from(*other))
                }
                (Value::Integer(one), Value::Numeric(other)) => {
                    decimals(infix, &Decimal::from(*one), other)
                }
                _ => reals(infix, as_real(&one), as_real(&other), dialect),
            }
        }
    }
}

pub fn negate(value: &Value, dialect: Dialect) -> Outcome<Value> {
    match value {
        Value::Null => Ok(Value::Null),
        // SQLite subtracts from 0, which never gives -0.
        Value::Real(number) if !dialect.is_sqlite() => Ok(Value::Real(-number)),
        Value::Numeric(number) => Ok(Value::Numeric(number.negated())),
        Value::Interval(span) => {
            let turned = span.turned().map(Value::Interval);
            turned.ok_or_else(|| Problem::new("this span of time is out of range"))
        }
        value => operate(Infix::Subtract, &Value::Integer(0), value, dialect),
    }
}

/// Non-numeric values convert to 0.
pub(super) fn as_real(value: &Value) -> f64 {
    match value {
        Value::Integer(number) => *number as f64,
        Value::Real(number) => *number,
        Value::Numeric(number) => number.real(),
        _ => 0.0,
    }
}

fn number(infix: Infix, value: &Value, dialect: Dialect) -> Outcome<Value> {
    match value {
        Value::Integer(_) | Value::Real(_) | Value::Numeric(_) => Ok(value.clone()),
        value if dialect.is_sqlite() => Ok(number_of(value)),
        Value::Text(text) => {
            let message = format!("{} takes numbers, not the text '{text}'", infix.sign());
            Err(Problem::new(message).hint("a cast makes a number of a text: CAST(x AS INTEGER)"))
        }
        _ => Err(Problem::new(format!("{} takes numbers, not true or false", infix.sign()))),
    }
}

fn whole(infix: Infix, value: &Value, dialect: Dialect) -> Outcome<i64> {
    match number(infix, value, dialect)? {
        Value::Integer(number) => Ok(number),
        Value::Real(number) if dialect.is_sqlite() => Ok(number as i64),
        value => {
            let message =
                format!("{} takes whole numbers, not {}", infix.sign(), value.shown(dialect));
            Err(Problem::new(message))
        }
    }
}

fn bits(infix: Infix, one: i64, other: i64) -> i64 {
    // A shift by a negative number goes the other way, as in SQLite.
    let left = (infix == Infix::ShiftLeft) == (other >= 0);
    let by = u32::try_from(other.unsigned_abs()).unwrap_or(u32::MAX);
    match infix {
        Infix::BitAnd => one & other,
        Infix::BitOr => one | other,
        _ if left => one.checked_shl(by).unwrap_or(0),
        _ => one.checked_shr(by).unwrap_or(if one < 0 { -1 } else { 0 }),
    }
}

fn integers(infix: Infix, one: i64, other: i64, dialect: Dialect) -> Outcome<Value> {
    if other == 0 && matches!(infix, Infix::Divide | Infix::Modulo) {
        return by_zero(dialect);
    }
    let result = match infix {
        Infix::Add => one.checked_add(other),
        Infix::Subtract => one.checked_sub(other),
        Infix::Multiply => one.checked_mul(other),
        Infix::Divide => one.checked_div(other),
        // `i64::MIN % -1` overflows, but its remainder is 0.
        _ => Some(one.checked_rem(other).unwrap_or(0)),
    };
    match result {
        Some(result) => Ok(Value::Integer(result)),
        None if dialect.is_sqlite() => reals(infix, one as f64, other as f64, dialect),
        None => Err(Problem::new(format!("{one} {} {other} is out of range", infix.sign()))),
    }
}

fn decimals(infix: Infix, one: &Decimal, other: &Decimal) -> Outcome<Value> {
    if other.is_zero() && matches!(infix, Infix::Divide | Infix::Modulo) {
        return Err(Problem::new("division by zero"));
    }
    Decimal::operate(infix, one, other).map(Value::Numeric)
}

fn reals(infix: Infix, one: f64, other: f64, dialect: Dialect) -> Outcome<Value> {
    if other == 0.0 && matches!(infix, Infix::Divide | Infix::Modulo) {
        return if one.is_nan() { Ok(Value::Real(one)) } else { by_zero(dialect) };
    }
    let result = match infix {
        Infix::Add => one + other,
        Infix::Subtract => one - other,
        Infix::Multiply => one * other,
        Infix::Divide => one / other,
        // SQLite truncates both operands to integers.
        _ if dialect.is_sqlite() => match (one as i64, other as i64) {
            (_, 0) => return Ok(Value::Null),
            (one, other) => one.checked_rem(other).unwrap_or(0) as f64,
        },
        _ => one % other,
    };
    if result.is_nan() && dialect.is_sqlite() {
        return Ok(Value::Null);
    }
    let is_small = matches!(infix, Infix::Multiply | Infix::Divide) && result == 0.0;
    let is_lost = result.is_infinite() || is_small && one != 0.0 && other != 0.0;
    if is_lost && one.is_finite() && other.is_finite() && !dialect.is_sqlite() {
        let (one, other) = (real_text(one, dialect), real_text(other, dialect));
        return Err(Problem::new(format!("{one} {} {other} is out of range", infix.sign())));
    }
    Ok(Value::Real(result))
}

fn by_zero(dialect: Dialect) -> Outcome<Value> {
    if dialect.is_sqlite() { Ok(Value::Null) } else { Err(Problem::new("division by zero")) }
}
