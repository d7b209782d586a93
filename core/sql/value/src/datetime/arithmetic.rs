//! The operators `+`, `-`, `*` and `/` on dates, times, timestamps and intervals, and `age`.
//!
//! Months differ in length, so an interval cannot be added as one number. Its months are added
//! first, then its days, and then its time. For example, 2024-01-31 plus `1 month 1 day` first
//! gives February 29, the last day of that month, and then March 1. The parent module defines the
//! terms.

use super::calendar::{
    Civil, DayAndTime, MICROS_PER_DAY, add_months, checked_date, checked_timestamp, is_finite,
    midnight_micros, split,
};
use super::cast::as_timestamp;
use super::{Interval, out_of_range};
use crate::cast::checked_real;
use crate::operator::BinaryOp::{self, Add, Divide, Multiply, Subtract};
use crate::{SqlError, SqlResult, SqlState, Type, Value};
use alloc::format;

/// The type of `left op right`, or `None` if there is no such operator. The binder calls this.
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
    let is_commutative = matches!(op, Add | Multiply);
    match result(left, right) {
        None if is_commutative => result(right, left),
        found => found,
    }
}

/// Applies `op` to two values, of which at least one is a date, time, timestamp or interval.
pub fn binary_op(op: BinaryOp, left: &Value, right: &Value) -> SqlResult<Value> {
    // A commutative operator is evaluated with the operand of higher rank on the left, so that
    // `1 + date` needs no case besides `date + 1`.
    let rank = |value: &Value| match value {
        Value::Date(_) | Value::Timestamp(_) | Value::TimestampTz(_) => 3,
        Value::Time(_) => 2,
        Value::Interval(_) => 1,
        _ => 0,
    };
    let swaps = matches!(op, Add | Multiply) && rank(left) < rank(right);
    let (left, right) = if swaps { (right, left) } else { (left, right) };
    let result = match op {
        Add | Subtract => add_or_subtract(op, left, right)?,
        Multiply | Divide if right.is_number_or_null() => scale(op, left, checked_real(right)?)?,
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

/// Multiplies or divides an interval. Returns `None` on overflow.
fn scale(op: BinaryOp, value: &Value, factor: f64) -> SqlResult<Option<Value>> {
    let interval = as_interval(value).ok_or_else(|| undefined_operator(op))?;
    if op == Divide && factor == 0.0 {
        return Err(SqlError::new(SqlState::DivisionByZero, "division by zero"));
    }
    let scaled =
        interval.scaled(&|field| if op == Divide { field / factor } else { field * factor });
    Ok(scaled.map(Value::Interval))
}

/// Returns `None` on overflow, or if a difference involves an infinity.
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
        // In all remaining cases, a time on the right acts as an interval.
        (_, _, Some(interval)) => {
            let interval = if op == Add { Some(interval) } else { interval.checked_neg() };
            let interval = interval.ok_or_else(out_of_range)?;
            match left {
                Value::Interval(left) => left.checked_add(interval).map(Value::Interval),
                Value::Time(time) => {
                    // A time of day wraps around at midnight.
                    let sum = time + interval.micros.rem_euclid(MICROS_PER_DAY);
                    Some(Value::Time(sum.rem_euclid(MICROS_PER_DAY)))
                }
                Value::TimestampTz(start) => add_interval(*start, interval).map(Value::TimestampTz),
                _ => add_interval(timestamp(left)?, interval).map(Value::Timestamp),
            }
        }
        _ if op == Subtract => {
            let (end, start) = (timestamp(left)?, timestamp(right)?);
            if !is_finite(end) || !is_finite(start) {
                return Ok(None);
            }
            end.checked_sub(start).map(|micros| Value::Interval(Interval::from_micros(micros)))
        }
        _ => return Err(undefined_operator(op)),
    })
}

/// Adds the months, then the days, then the microseconds. Returns `None` on overflow.
fn add_interval(timestamp: i64, interval: Interval) -> Option<i64> {
    if !is_finite(timestamp) {
        return Some(timestamp);
    }
    let DayAndTime { day, micros: time } = split(timestamp);
    let day = if interval.months == 0 { day } else { add_months(day, interval.months)? };
    checked_timestamp(day + i64::from(interval.days), time.checked_add(interval.micros)?)
}

/// The difference of two timestamps in years, months, days and time, by subtracting field by field.
/// A borrowed month is as long as that of the earlier timestamp. Returns `None` if either is
/// infinite.
///
/// For example, from January 31 to March 1 there are 2 months and -30 days. Borrowing January's 31
/// days makes that `1 mon 1 day`.
pub fn age(end: i64, start: i64) -> Option<Interval> {
    if end < start {
        return age(start, end)?.checked_neg();
    }
    if !is_finite(end) || !is_finite(start) {
        return None;
    }
    let (end, start) = (split(end), split(start));
    let (end_date, start_date) = (Civil::of(end.day), Civil::of(start.day));
    let borrowed_days = i64::from(end.micros < start.micros);
    let days = end_date.day - start_date.day - borrowed_days;
    let borrowed_months = i64::from(days < 0);
    let months = (end_date.year - start_date.year) * 12 + end_date.month - start_date.month;
    Interval::from_parts(
        months - borrowed_months,
        days + borrowed_months * start_date.days_in_month(),
        (end.micros - start.micros).rem_euclid(MICROS_PER_DAY),
    )
}
