//! Casts to the date and time types.

use super::calendar::{MICROS_PER_DAY, checked_timestamp, is_finite, midnight_micros, split};
use super::{Interval, Unit, input, interval_input, out_of_range};
use crate::{SqlResult, Type, Value};

/// Returns `None` if there is no such cast.
pub fn cast_to_temporal(value: &Value, target: Type) -> SqlResult<Option<Value>> {
    Ok(Some(match (value, target) {
        (Value::Text(text), Type::Interval) => {
            Value::Interval(parse_interval(text, (Unit::Year, Unit::Second))?)
        }
        (Value::Text(text), _) => {
            input::parse(text, target).map_err(|it| it.describe(text, target))?
        }
        (Value::Date(_), Type::Date)
        | (Value::Time(_), Type::Time)
        | (Value::Interval(_), Type::Interval) => value.clone(),
        (&Value::Time(micros), Type::Interval) => Value::Interval(Interval::from_time(micros)),
        (Value::Interval(it), Type::Time) => Value::Time(it.micros.rem_euclid(MICROS_PER_DAY)),
        (Value::Date(_), Type::Time) => return Ok(None),
        _ => return Ok(as_timestamp(value)?.and_then(|it| cast_timestamp(it, target))),
    }))
}

fn cast_timestamp(timestamp: i64, target: Type) -> Option<Value> {
    Some(match (target, timestamp) {
        (Type::Timestamp, _) => Value::Timestamp(timestamp),
        (Type::TimestampTz, _) => Value::TimestampTz(timestamp),
        (Type::Date, i64::MIN) => Value::Date(i32::MIN),
        (Type::Date, i64::MAX) => Value::Date(i32::MAX),
        (Type::Date, _) => Value::Date(split(timestamp).0 as i32),
        (Type::Time, i64::MIN | i64::MAX) => Value::Null,
        (Type::Time, _) => Value::Time(split(timestamp).1),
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

/// `fields` holds the largest and the smallest unit of a qualifier such as DAY TO MINUTE.
pub fn parse_interval(text: &str, fields: (Unit, Unit)) -> SqlResult<Interval> {
    let sum =
        interval_input::parse(text, fields).map_err(|it| it.describe(text, Type::Interval))?;
    let interval = sum.to_interval().ok_or_else(out_of_range)?;
    Ok(if fields.1 == Unit::Second { interval } else { interval.truncated(fields.1) })
}
