//! Date, time, timestamp and interval arithmetic.

use super::calendar::{
    Civil, MICROS_PER_DAY, add_months, checked_date, checked_timestamp, is_finite, midnight_micros,
    split,
};
use super::cast::as_timestamp;
use super::{Interval, out_of_range};
use crate::arithmetic::as_real;
use crate::operator::BinaryOp::{self, Add, Divide, Multiply, Subtract};
use crate::{SqlError, SqlResult, SqlState, Type, Value};
use alloc::format;

#[must_use]
pub fn temporal_result_type(op: BinaryOp, left: Type, right: Type) -> Option<Type> {
    use Type::{Date, Interval, Time, Timestamp, TimestampTz};
    let result = |left: Type, right: Type| {
        Some(match (op, left.without_precision(), right.without_precision()) {
            (Add | Subtract, Date, right) if right.is_integer() => Date,
            (Subtract, Date, Date) => Type::Integer,
            (Subtract, Date | Timestamp | TimestampTz, Date | Timestamp | TimestampTz)
            | (Subtract, Time | Interval, Time)
            | (Add | Subtract, Interval, Interval) => Interval,
            (Add | Subtract, TimestampTz, Interval | Time) => TimestampTz,
            (Add | Subtract, Date | Timestamp, Interval | Time) => Timestamp,
            (Add | Subtract, Time, Interval) => Time,
            (Multiply | Divide, Interval | Time, right) if right.is_number() => Interval,
            _ => return None,
        })
    };
    result(left, right).or_else(|| result(right, left).filter(|_| matches!(op, Add | Multiply)))
}

pub fn binary_op(op: BinaryOp, left: &Value, right: &Value) -> SqlResult<Value> {
    // Commutative operators are evaluated with the operand of higher rank on the left.
    let rank = |value: &Value| match value {
        Value::Date(_) | Value::Timestamp(_) | Value::TimestampTz(_) => 3,
        Value::Time(_) => 2,
        Value::Interval(_) => 1,
        _ => 0,
    };
    let commutes = matches!(op, Add | Multiply) && rank(left) < rank(right);
    let (left, right) = if commutes { (right, left) } else { (left, right) };
    let result = match op {
        Add | Subtract => add_or_subtract(op, left, right)?,
        Multiply | Divide if right.is_number_or_null() => scale(op, left, as_real(right))?,
        _ => return Err(undefined_operator(op)),
    };
    result.ok_or_else(out_of_range)
}

fn undefined_operator(op: BinaryOp) -> SqlError {
    let message = format!("operator {} does not exist for these types", op.symbol());
    SqlError::new(SqlState::UndefinedFunction, message)
}

fn as_interval(value: &Value) -> Option<Interval> {
    match *value {
        Value::Interval(interval) => Some(interval),
        Value::Time(micros) => Some(Interval::from_time(micros)),
        _ => None,
    }
}

/// Returns `None` on overflow.
fn scale(op: BinaryOp, value: &Value, factor: f64) -> SqlResult<Option<Value>> {
    let interval = as_interval(value).ok_or_else(|| undefined_operator(op))?;
    if op == Divide && factor == 0.0 {
        return Err(SqlError::new(SqlState::DivisionByZero, "division by zero"));
    }
    let scaled = interval.scaled(&|it| if op == Divide { it / factor } else { it * factor });
    Ok(scaled.map(Value::Interval))
}

/// Returns `None` on overflow.
fn add_or_subtract(op: BinaryOp, left: &Value, right: &Value) -> SqlResult<Option<Value>> {
    let timestamp = |value| as_timestamp(value)?.ok_or_else(|| undefined_operator(op));
    let is_finite_day = |day: i32| is_finite(midnight_micros(day));
    let sign = if op == Add { 1 } else { -1 };
    Ok(match (left, right, as_interval(right)) {
        (&Value::Date(day), Value::Integer(_), _) if !is_finite_day(day) => Some(Value::Date(day)),
        (&Value::Date(day), Value::Integer(days), _) => {
            checked_date(days.saturating_mul(sign).saturating_add(day.into())).map(Value::Date)
        }
        (&Value::Date(end), &Value::Date(start), _) if op == Subtract => {
            let days = i64::from(end) - i64::from(start);
            (is_finite_day(end) && is_finite_day(start)).then_some(Value::Integer(days))
        }
        (Value::Time(end), Value::Time(start), _) if op == Subtract => {
            Some(Value::Interval(Interval::from_time(end - start)))
        }
        (_, _, Some(interval)) => {
            let interval = if op == Add { Some(interval) } else { interval.checked_neg() };
            let interval = interval.ok_or_else(out_of_range)?;
            match left {
                Value::Interval(left) => left.checked_add(interval).map(Value::Interval),
                Value::Time(time) => Some(Value::Time(split(time + split(interval.micros).1).1)),
                Value::TimestampTz(start) => add_interval(*start, interval).map(Value::TimestampTz),
                _ => add_interval(timestamp(left)?, interval).map(Value::Timestamp),
            }
        }
        _ if op == Subtract => {
            let (end, start) = (timestamp(left)?, timestamp(right)?);
            let micros = end.checked_sub(start).filter(|_| is_finite(end) && is_finite(start));
            micros.map(|it| Value::Interval(Interval::from_micros(it)))
        }
        _ => return Err(undefined_operator(op)),
    })
}

/// Adds months (clamping the day), then days, then microseconds.
fn add_interval(timestamp: i64, interval: Interval) -> Option<i64> {
    if !is_finite(timestamp) {
        return Some(timestamp);
    }
    let (day, time) = split(timestamp);
    let day = if interval.months == 0 { day } else { add_months(day, interval.months)? };
    checked_timestamp(day + i64::from(interval.days), time.checked_add(interval.micros)?)
}

/// The field-by-field difference. A borrowed month is as long as that of the earlier timestamp.
pub fn age(end: i64, start: i64) -> Option<Interval> {
    if end < start {
        return age(start, end)?.checked_neg();
    }
    let fields = |it| is_finite(it).then(|| (Civil::of(split(it).0), split(it).1));
    let ((end, end_time), (start, start_time)) = (fields(end)?, fields(start)?);
    let days = end.day - start.day - i64::from(end_time < start_time);
    let borrowed = i64::from(days < 0);
    Interval::from_parts(
        (end.year - start.year) * 12 + end.month - start.month - borrowed,
        days + borrowed * start.days_in_month(),
        (end_time - start_time).rem_euclid(MICROS_PER_DAY),
    )
}
