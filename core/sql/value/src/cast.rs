//! Conversions of a value to another type, for CAST and for assignments to columns.
//!
//! PostgreSQL's casts are strict: `'12x'::int` is an error. SQLite's casts to numbers never fail.
//! They take as much of a string as forms a number, so the same cast gives 12. Those lenient rules
//! are in `affinity`. The module `cast_context` decides which casts a statement may use at all.

use crate::affinity::{coerce_to_integer, coerce_to_number, integer_if_exact};
use crate::datetime::cast_to_temporal;
use crate::json::{cast_from_jsonb, cast_to_json};
use crate::{Decimal, Dialect, SqlError, SqlResult, SqlState, Type, Value, string};
use alloc::format;
use alloc::vec::Vec;
use core::fmt::Display;
use core::num::IntErrorKind;

/// Converts `value` to `target`. NULL stays NULL, and a string that is too long is truncated.
pub fn cast(value: &Value, target: Type, dialect: Dialect) -> SqlResult<Value> {
    if value.is_null() {
        return Ok(Value::Null);
    }
    // A padded string is a CHAR value with trailing spaces, which all other types drop.
    if let Value::Padded(text) = value {
        let keeps_padding = matches!(target, Type::Char(None) | Type::Any);
        return if keeps_padding {
            Ok(value.clone())
        } else {
            cast(&Value::unpadded(text), target, dialect)
        };
    }
    if let Value::Jsonb(json) = value
        && (target.is_number() || target == Type::Boolean)
    {
        return cast_from_jsonb(json, target);
    }
    match target {
        // `Any` is the type of an untyped SQLite column.
        Type::Any => Ok(value.clone()),
        Type::Text => Ok(match value {
            Value::Text(_) => value.clone(),
            Value::Boolean(truth) => Value::text(if *truth { "true" } else { "false" }),
            value => Value::Text(value.to_text(dialect).into()),
        }),
        Type::Varchar(_) | Type::Char(_) | Type::Name => {
            Ok(string::truncate(cast(value, Type::Text, dialect)?, target))
        }
        Type::Json | Type::Jsonb => {
            cast_to_json(value, target)?.ok_or_else(|| invalid_cast(value, target, dialect))
        }
        // Converting a label needs the catalog, so the binder does that.
        Type::Enum(id) => match value {
            Value::Enum(member) if member.type_id == id => Ok(value.clone()),
            _ => Err(invalid_cast(value, target, dialect)),
        },
        Type::Array(_) | Type::Record => cast_to_composite(value, target, dialect),
        Type::Uuid => match value {
            Value::Text(text) => {
                parse_uuid(text).ok_or_else(|| invalid_cast(value, target, dialect))
            }
            _ => Err(invalid_cast(value, target, dialect)),
        },
        Type::Boolean => cast_to_boolean(value, dialect),
        Type::SmallInt | Type::Integer | Type::BigInt => cast_to_integer(value, target, dialect),
        Type::Oid => match cast_to_integer(value, target, dialect)? {
            // Negative four-byte integers wrap around.
            Value::Integer(number) => Ok(Value::Integer(i64::from(number as u32))),
            other => Ok(other),
        },
        Type::Float4 => cast_to_float4(value),
        Type::Real => cast_to_double(value, target, dialect),
        Type::Bytes => match value {
            Value::Bytes(_) => Ok(value.clone()),
            Value::Text(text) => Ok(Value::Bytes(string::parse_bytea(text)?.into())),
            _ => Err(invalid_cast(value, target, dialect)),
        },
        Type::Date | Type::Time | Type::Timestamp | Type::TimestampTz | Type::Interval => {
            cast_to_temporal(value, target)?.ok_or_else(|| invalid_cast(value, target, dialect))
        }
        Type::Decimal(_) => cast_to_decimal(value, target, dialect),
        // SQLite's NUMERIC affinity, which yields an integer or a real. A real stays one.
        Type::Numeric if matches!(value, Value::Real(_)) => Ok(value.clone()),
        Type::Numeric => Ok(match coerce_to_number(value) {
            Value::Real(number) => integer_if_exact(number),
            number => number,
        }),
    }
}

/// Casts to an array type, or to RECORD, which has no element type.
fn cast_to_composite(value: &Value, target: Type, dialect: Dialect) -> SqlResult<Value> {
    match (value, target.element()) {
        (Value::Array(array), Some(element)) => array.cast(element).map(Value::from),
        (Value::Text(text), Some(element)) => crate::Array::parse(text, element).map(Value::from),
        (Value::Record(_), None) => Ok(value.clone()),
        (Value::Text(_), None) => Err(SqlError::new(
            SqlState::FeatureNotSupported,
            "input of anonymous composite types is not implemented",
        )),
        _ => Err(invalid_cast(value, target, dialect)),
    }
}

fn cast_to_boolean(value: &Value, dialect: Dialect) -> SqlResult<Value> {
    let target = Type::Boolean;
    match value {
        Value::Boolean(_) => Ok(value.clone()),
        Value::Integer(number) => Ok(Value::Boolean(*number != 0)),
        Value::Text(text) => string::parse_boolean(text)
            .map(Value::Boolean)
            .ok_or_else(|| invalid_syntax(text, target)),
        _ => Err(invalid_cast(value, target, dialect)),
    }
}

/// Casts to PostgreSQL's exact NUMERIC, whose type is `Type::Decimal` and whose values are
/// `Value::Numeric`.
fn cast_to_decimal(value: &Value, target: Type, dialect: Dialect) -> SqlResult<Value> {
    if is_non_finite(value) {
        return Err(crate::error::unsupported("NaN or infinity of type numeric"));
    }
    let number = to_decimal(value)?.ok_or_else(|| invalid_cast(value, target, dialect))?;
    Ok(Value::Numeric(match target {
        Type::Decimal(Some(modifiers)) => {
            number.fit_precision(modifiers.precision, modifiers.scale)?
        }
        _ => number,
    }))
}

/// Casts to double precision, which this crate calls `Real`, as SQLite does.
/// Errors about text name `target`, because a cast to single precision also starts here.
fn cast_to_double(value: &Value, target: Type, dialect: Dialect) -> SqlResult<Value> {
    match value {
        Value::Float4(number) => Ok(Value::Real(f64::from(*number))),
        Value::Real(_) => Ok(value.clone()),
        Value::Integer(number) => Ok(Value::Real(*number as f64)),
        Value::Numeric(_) => checked_real(value).map(Value::Real),
        value if dialect.is_sqlite() => {
            Ok(Value::Real(crate::arithmetic::as_real(&coerce_to_number(value))))
        }
        Value::Text(text) => parse_real(text, target)?
            .map(Value::Real)
            .ok_or_else(|| invalid_cast(value, target, dialect)),
        _ => Err(invalid_cast(value, target, dialect)),
    }
}

/// A number as the nearest double. Fails for a decimal that is too large or too small for one.
pub(crate) fn checked_real(value: &Value) -> SqlResult<f64> {
    let real = crate::arithmetic::as_real(value);
    match value {
        Value::Numeric(exact) if real.is_infinite() || (real == 0.0 && !exact.is_zero()) => {
            Err(out_of_range(exact, Type::Real))
        }
        _ => Ok(real),
    }
}

/// Returns `None` if `value` is neither a number nor the text of one.
fn to_decimal(value: &Value) -> SqlResult<Option<Decimal>> {
    Ok(match value {
        Value::Numeric(number) => Some(number.clone()),
        Value::Integer(number) => Some(Decimal::from(*number)),
        Value::Real(number) => Decimal::from_f64(*number),
        // PostgreSQL keeps six significant digits.
        Value::Float4(number) => format!("{number:.5e}").parse().ok().and_then(Decimal::from_f64),
        Value::Text(text) => Decimal::parse(text)?,
        _ => None,
    })
}

/// Returns the canonical form of a UUID. As in PostgreSQL, the input may have braces, and a hyphen
/// after any group of four digits.
fn parse_uuid(text: &str) -> Option<Value> {
    let text = text.strip_circumfix('{', '}').unwrap_or(text);
    let mut digits = text.replace('-', "").to_ascii_lowercase();
    let is_grouped = text.split('-').all(|group| !group.is_empty() && group.len() % 4 == 0);
    if !is_grouped || digits.len() != 32 || !digits.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return None;
    }
    // Group the digits as 8-4-4-4-12, inserting from the right so that the offsets stay valid.
    for pos in [20, 16, 12, 8] {
        digits.insert(pos, '-');
    }
    Some(Value::text(&digits))
}

/// The bytes that pairs of hexadecimal digits spell, or `None` if `digits` is anything else.
#[must_use]
pub fn decode_hex(digits: &str) -> Option<Vec<u8>> {
    if digits.len() % 2 == 1 || !digits.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return None;
    }
    let byte = |pos: usize| u8::from_str_radix(&digits[pos..pos + 2], 16).ok();
    (0..digits.len()).step_by(2).map(byte).collect()
}

fn invalid_cast(value: &Value, target: Type, dialect: Dialect) -> SqlError {
    if let Value::Text(text) = value {
        return invalid_syntax(text, target);
    }
    let message =
        format!("cannot cast value \"{}\" to type {}", value.to_text(dialect), target.name());
    SqlError::new(SqlState::CannotCoerce, message)
}

fn invalid_syntax(text: &str, target: Type) -> SqlError {
    let state = SqlState::InvalidTextRepresentation;
    SqlError::new(state, format!("invalid input syntax for type {}: \"{text}\"", target.name()))
}

fn out_of_range(value: impl Display, target: Type) -> SqlError {
    let message = format!("value \"{value}\" is out of range for type {}", target.name());
    SqlError::new(SqlState::NumericValueOutOfRange, message)
}

fn cast_to_float4(value: &Value) -> SqlResult<Value> {
    let wide = crate::arithmetic::as_real(&cast_to_double(value, Type::Float4, Dialect::Postgres)?);
    // Converting exact input through a double would round twice.
    let narrow = match value {
        Value::Integer(number) => *number as f32,
        Value::Text(_) | Value::Numeric(_) => {
            value.to_text(Dialect::Postgres).trim().parse().unwrap_or(wide as f32)
        }
        _ => wide as f32,
    };
    let overflows = narrow.is_infinite() && wide.is_finite();
    let underflows = narrow == 0.0 && wide != 0.0;
    if overflows || underflows {
        return Err(out_of_range(value.to_text(Dialect::Postgres), Type::Float4));
    }
    Ok(Value::Float4(narrow))
}

fn cast_to_integer(value: &Value, target: Type, dialect: Dialect) -> SqlResult<Value> {
    let number = match value {
        Value::Integer(number) => *number,
        Value::Boolean(truth) => i64::from(*truth),
        value if dialect.is_sqlite() => coerce_to_integer(value),
        Value::Float4(number) => {
            return cast_to_integer(&Value::Real(f64::from(*number)), target, dialect);
        }
        Value::Real(number) => {
            // Ties go to the even neighbor, as in PostgreSQL.
            let rounded = libm::rint(*number);
            // `i64::MAX` rounds up to 2^63 as a double, so the upper bound is exclusive.
            if !(i64::MIN as f64..i64::MAX as f64).contains(&rounded) {
                return Err(out_of_range(number, target));
            }
            rounded as i64
        }
        Value::Numeric(number) => {
            number.round_to_i64().ok_or_else(|| out_of_range(number, target))?
        }
        Value::Text(text) => text.trim().parse::<i64>().map_err(|error| match error.kind() {
            IntErrorKind::PosOverflow | IntErrorKind::NegOverflow => out_of_range(text, target),
            _ => invalid_syntax(text, target),
        })?,
        Value::Null => return Ok(Value::Null),
        _ => return Err(invalid_cast(value, target, dialect)),
    };
    if !dialect.is_sqlite() && !fits(number, target) {
        return Err(out_of_range(number, target));
    }
    Ok(Value::Integer(number))
}

/// Whether `value` is NaN or an infinity, or a string such as `'inf'` that spells one.
fn is_non_finite(value: &Value) -> bool {
    match value {
        Value::Real(number) => !number.is_finite(),
        Value::Float4(number) => !number.is_finite(),
        // A string without digits parses only if it is such a word. `1e999` is merely too large.
        Value::Text(text) => {
            !text.bytes().any(|byte| byte.is_ascii_digit()) && text.trim().parse::<f64>().is_ok()
        }
        _ => false,
    }
}

fn fits(number: i64, data_type: Type) -> bool {
    match data_type {
        Type::SmallInt => i16::try_from(number).is_ok(),
        Type::Integer => i32::try_from(number).is_ok(),
        Type::Oid => i32::try_from(number).is_ok() || u32::try_from(number).is_ok(),
        _ => true,
    }
}

/// Fails if an integer does not fit its type. All integers are computed in 64 bits, so the executor
/// calls this to detect the overflow of narrower types.
pub fn check_integer_range(value: Value, data_type: Type) -> SqlResult<Value> {
    match value {
        Value::Integer(number) if !fits(number, data_type) => Err(SqlError::new(
            SqlState::NumericValueOutOfRange,
            format!("{} out of range", data_type.name()),
        )
        .hint("cast one operand to a wider type, as in x::bigint")),
        value => Ok(value),
    }
}

/// Returns `None` for invalid syntax, and an error on overflow or underflow.
fn parse_real(text: &str, target: Type) -> SqlResult<Option<f64>> {
    let text = text.trim();
    let Ok(number) = text.parse::<f64>() else { return Ok(None) };
    let has_digits = text.contains(|ch: char| ch.is_ascii_digit());
    let mantissa = text.split(['e', 'E']).next().unwrap_or_default();
    let underflows = number == 0.0 && mantissa.contains(|ch| matches!(ch, '1'..='9'));
    let overflows = number.is_infinite() && has_digits;
    if underflows || overflows { Err(out_of_range(text, target)) } else { Ok(Some(number)) }
}

#[cfg(test)]
mod tests {
    use super::{Dialect, Type, Value, cast};

    #[test]
    fn out_of_range_and_malformed_text_have_distinct_sqlstates() {
        // 22008 (date/time) and 22003 (number) mean out of range; 22007 and 22P02 mean malformed.
        for (text, data_type, code) in [
            ("2023-02-29", Type::Date, "22008"),
            ("5874898-01-01", Type::Date, "22008"),
            ("2023-01-01 25:00", Type::Timestamp, "22008"),
            ("2023-01-01 12:61", Type::Timestamp, "22008"),
            ("2023-xx-01", Type::Date, "22007"),
            ("40000", Type::SmallInt, "22003"),
            ("-99999999999999999999", Type::BigInt, "22003"),
            ("1e999", Type::Real, "22003"),
            ("1e-999", Type::Real, "22003"),
            ("12x", Type::Integer, "22P02"),
            ("12x", Type::Real, "22P02"),
        ] {
            let result = cast(&Value::text(text), data_type, Dialect::Postgres);
            assert_eq!(result.map_err(|error| error.state.code()), Err(code), "{text}");
        }
    }
}
