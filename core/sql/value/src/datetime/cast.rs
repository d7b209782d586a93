//! Casts to the date and time types, on behalf of `crate::cast`. Text is parsed, and a date is
//! converted by way of the timestamp of its midnight. The parent module defines the terms.

use super::calendar::{MICROS_PER_DAY, checked_timestamp, is_finite, midnight_micros, split};
use super::{Interval, IntervalQualifier, Unit, input, interval_input, out_of_range};
use crate::{SqlResult, Type, Value};

/// Returns `None` if there is no such cast.
pub fn cast_to_temporal(value: &Value, target: Type) -> SqlResult<Option<Value>> {
    Ok(Some(match (value, target) {
        (Value::Text(text), Type::Interval) => {
            Value::Interval(parse_interval(text, IntervalQualifier::ALL_FIELDS)?)
        }
        (Value::Text(text), _) => {
            input::parse(text, target).map_err(|error| error.describe(text, target))?
        }
        (Value::Date(_), Type::Date)
        | (Value::Time(_), Type::Time)
        | (Value::Interval(_), Type::Interval) => value.clone(),
        (&Value::Time(micros), Type::Interval) => Value::Interval(Interval::from_time(micros)),
        (Value::Interval(interval), Type::Time) => {
            Value::Time(interval.micros.rem_euclid(MICROS_PER_DAY))
        }
        (Value::Date(_), Type::Time) => return Ok(None),
        _ => {
            return Ok(as_timestamp(value)?.and_then(|timestamp| cast_timestamp(timestamp, target)));
        }
    }))
}

/// The extreme integers are the infinities, which carry over to a date but have no time of day.
fn cast_timestamp(timestamp: i64, target: Type) -> Option<Value> {
    Some(match (target, timestamp) {
        (Type::Timestamp, _) => Value::Timestamp(timestamp),
        (Type::TimestampTz, _) => Value::TimestampTz(timestamp),
        (Type::Date, i64::MIN) => Value::Date(i32::MIN),
        (Type::Date, i64::MAX) => Value::Date(i32::MAX),
        (Type::Date, _) => Value::Date(split(timestamp).day as i32),
        (Type::Time, i64::MIN | i64::MAX) => Value::Null,
        (Type::Time, _) => Value::Time(split(timestamp).micros),
        _ => return None,
    })
}

/// Returns `None` unless `value` is a date or a timestamp.
pub(super) fn as_timestamp(value: &Value) -> SqlResult<Option<i64>> {
    Ok(match *value {
        Value::Timestamp(timestamp) | Value::TimestampTz(timestamp) => Some(timestamp),
        Value::Date(day) if !is_finite(midnight_micros(day)) => Some(midnight_micros(day)),
        Value::Date(day) => Some(checked_timestamp(day.into(), 0).ok_or_else(out_of_range)?),
        _ => None,
    })
}

/// Parses an interval literal, and drops everything below the qualifier's smallest unit. Seconds
/// keep their fraction.
pub fn parse_interval(text: &str, qualifier: IntervalQualifier) -> SqlResult<Interval> {
    let sum = interval_input::parse(text, qualifier)
        .map_err(|error| error.describe(text, Type::Interval))?;
    let interval = sum.to_interval().ok_or_else(out_of_range)?;
    Ok(match qualifier.smallest {
        Unit::Second => interval,
        unit => interval.truncated(unit),
    })
}
