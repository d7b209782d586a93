//! Date, timestamp and interval arithmetic.
//!
//! As in PostgreSQL, a date counts days and a timestamp counts microseconds since 2000-01-01.

use super::calendar::{
    MICROS_PER_DAY, MICROS_PER_SECOND, UNIX_EPOCH_OFFSET_DAYS, add_months, civil_date,
    day_number_from_ymd, is_timestamp_in_range, ymd_from_day_number,
};
use super::{Decimal, Interval, Type, Value};
use crate::SqlState;
use crate::error::{SqlError, SqlResult};
use crate::operator::BinaryOp;
use alloc::format;

fn out_of_range() -> SqlError {
    SqlError::new(SqlState::DatetimeFieldOverflow, "date/time value out of range")
        .hint("supported years are 1 to 9999")
}

#[must_use]
pub fn temporal_result_type(op: BinaryOp, left: Type, right: Type) -> Option<Type> {
    use Type::{Date, Interval, Timestamp, TimestampTz};
    Some(match (op, left, right) {
        (BinaryOp::Add | BinaryOp::Subtract, Date, right) if right.is_integer() => Date,
        (BinaryOp::Add, left, Date) if left.is_integer() => Date,
        (BinaryOp::Subtract, Date, Date) => Type::Integer,
        (BinaryOp::Subtract, Date | Timestamp | TimestampTz, Date | Timestamp | TimestampTz) => {
            Interval
        }
        (BinaryOp::Add | BinaryOp::Subtract, TimestampTz, Interval)
        | (BinaryOp::Add, Interval, TimestampTz) => TimestampTz,
        (BinaryOp::Add | BinaryOp::Subtract, Date | Timestamp, Interval)
        | (BinaryOp::Add, Interval, Date | Timestamp) => Timestamp,
        (BinaryOp::Add | BinaryOp::Subtract, Interval, Interval) => Interval,
        (BinaryOp::Multiply | BinaryOp::Divide, Interval, right) if right.is_number() => Interval,
        (BinaryOp::Multiply, left, Interval) if left.is_number() => Interval,
        _ => return None,
    })
}

pub(super) fn binary_op(op: BinaryOp, left: &Value, right: &Value) -> SqlResult<Value> {
    let to_timestamp = |value: &Value| match value {
        Value::Date(day) => Some(i64::from(*day) * MICROS_PER_DAY),
        Value::Timestamp(timestamp) => Some(*timestamp),
        _ => None,
    };
    // NaN stands for an operand that is not a number.
    let to_f64 = |value: &Value| match value {
        Value::Integer(number) => *number as f64,
        Value::Real(number) => *number,
        Value::Float4(number) => f64::from(*number),
        Value::Numeric(number) => number.to_f64(),
        _ => f64::NAN,
    };
    let is_addition = op == BinaryOp::Add;
    Ok(match (op, left, right) {
        // Compute on the plain timestamp, then restore the type.
        (_, Value::TimestampTz(instant), _) => {
            to_timestamptz(binary_op(op, &Value::Timestamp(*instant), right)?)
        }
        (_, _, Value::TimestampTz(instant)) => {
            to_timestamptz(binary_op(op, left, &Value::Timestamp(*instant))?)
        }
        (BinaryOp::Add | BinaryOp::Subtract, Value::Date(day), Value::Integer(days)) => {
            let days = if is_addition { Some(*days) } else { days.checked_neg() };
            add_days(*day, days.ok_or_else(out_of_range)?)?
        }
        (BinaryOp::Add, Value::Integer(days), Value::Date(day)) => add_days(*day, *days)?,
        (BinaryOp::Subtract, Value::Date(left), Value::Date(right)) => {
            Value::Integer(i64::from(*left) - i64::from(*right))
        }
        (BinaryOp::Add | BinaryOp::Subtract, Value::Interval(left), Value::Interval(right)) => {
            let right = if is_addition { Some(*right) } else { right.checked_neg() };
            Value::Interval(right.and_then(|it| left.checked_add(it)).ok_or_else(out_of_range)?)
        }
        (BinaryOp::Add | BinaryOp::Subtract, instant, Value::Interval(interval))
            if to_timestamp(instant).is_some() =>
        {
            let interval = if is_addition { Some(*interval) } else { interval.checked_neg() };
            add_interval(to_timestamp(instant).unwrap_or(0), interval.ok_or_else(out_of_range)?)?
        }
        (BinaryOp::Add, Value::Interval(interval), instant) if to_timestamp(instant).is_some() => {
            add_interval(to_timestamp(instant).unwrap_or(0), *interval)?
        }
        (BinaryOp::Subtract, left, right)
            if to_timestamp(left).is_some() && to_timestamp(right).is_some() =>
        {
            let (left, right) = (to_timestamp(left).unwrap_or(0), to_timestamp(right).unwrap_or(0));
            Value::Interval(Interval::from_micros(left - right))
        }
        (BinaryOp::Divide, Value::Interval(_), divisor) if to_f64(divisor) == 0.0 => {
            return Err(SqlError::new(SqlState::DivisionByZero, "division by zero"));
        }
        (BinaryOp::Divide, Value::Interval(interval), divisor) if !to_f64(divisor).is_nan() => {
            Value::Interval(interval.scaled(&|it| it / to_f64(divisor)).ok_or_else(out_of_range)?)
        }
        (BinaryOp::Multiply, Value::Interval(interval), factor)
        | (BinaryOp::Multiply, factor, Value::Interval(interval))
            if !to_f64(factor).is_nan() =>
        {
            Value::Interval(interval.scaled(&|it| it * to_f64(factor)).ok_or_else(out_of_range)?)
        }
        _ => {
            let message = format!("operator {} does not exist for these types", op.symbol());
            return Err(SqlError::new(SqlState::UndefinedFunction, message));
        }
    })
}

/// Restores the TIMESTAMPTZ type of a result.
fn to_timestamptz(value: Value) -> Value {
    if let Value::Timestamp(timestamp) = value { Value::TimestampTz(timestamp) } else { value }
}

fn add_days(day: i32, days: i64) -> SqlResult<Value> {
    let day = i64::from(day).checked_add(days).and_then(|it| i32::try_from(it).ok());
    day.filter(|it| is_timestamp_in_range(i64::from(*it).saturating_mul(MICROS_PER_DAY)))
        .map(Value::Date)
        .ok_or_else(out_of_range)
}

/// Adds months (clamping the day), then days, then microseconds.
fn add_interval(timestamp: i64, interval: Interval) -> SqlResult<Value> {
    let (mut day, time_of_day) =
        (timestamp.div_euclid(MICROS_PER_DAY), timestamp.rem_euclid(MICROS_PER_DAY));
    if interval.months != 0 {
        let start = i32::try_from(day).map_err(|_| out_of_range())?;
        day = add_months(start, interval.months).ok_or_else(out_of_range)?.into();
    }
    let timestamp = (day + i64::from(interval.days)).checked_mul(MICROS_PER_DAY);
    let timestamp =
        timestamp.and_then(|it| it.checked_add(time_of_day)?.checked_add(interval.micros));
    timestamp.filter(|it| is_timestamp_in_range(*it)).map(Value::Timestamp).ok_or_else(out_of_range)
}

/// The units that PostgreSQL documents for EXTRACT. Not every type supports every unit.
const EXTRACT_UNITS: &str = "century day decade dow doy epoch hour isodow isoyear julian \
    microseconds millennium milliseconds minute month quarter second timezone timezone_hour \
    timezone_minute week year";

/// EXTRACT. Seconds include their fraction.
pub fn extract_field(field: &str, value: &Value) -> SqlResult<Decimal> {
    let unsupported_unit = || {
        if !EXTRACT_UNITS.split(' ').any(|unit| unit == field) {
            let message = format!("unit \"{field}\" not recognized");
            return SqlError::new(SqlState::InvalidParameterValue, message);
        }
        SqlError::new(
            SqlState::FeatureNotSupported,
            format!("unit \"{field}\" not supported for this type"),
        )
    };
    // For an interval, `day` and `time_of_day` hold its day and microsecond components.
    let (day, time_of_day, interval_months) = match value {
        Value::Date(day) => (*day, None, None),
        Value::Timestamp(timestamp) | Value::TimestampTz(timestamp) => {
            let day =
                i32::try_from(timestamp.div_euclid(MICROS_PER_DAY)).map_err(|_| out_of_range())?;
            (day, Some(timestamp.rem_euclid(MICROS_PER_DAY)), None)
        }
        Value::Interval(interval) => {
            (interval.days, Some(interval.micros), Some(i64::from(interval.months)))
        }
        _ => {
            return Err(SqlError::new(
                SqlState::UndefinedFunction,
                "extract requires a date, timestamp or interval",
            ));
        }
    };
    if let Some(micros) = time_of_day {
        let micros_of_minute = micros % (60 * MICROS_PER_SECOND);
        match field {
            "hour" => return Ok(Decimal::from(micros / (3_600 * MICROS_PER_SECOND))),
            "minute" => return Ok(Decimal::from(micros / (60 * MICROS_PER_SECOND) % 60)),
            "second" => return Ok(Decimal::Short { mantissa: micros_of_minute, scale: 6 }),
            "milliseconds" => return Ok(Decimal::Short { mantissa: micros_of_minute, scale: 3 }),
            "microseconds" => return Ok(Decimal::from(micros_of_minute)),
            _ => {}
        }
    }
    let add_time_of_day = |seconds: i64| match time_of_day {
        Some(micros) => Decimal::new(
            i128::from(seconds) * i128::from(MICROS_PER_SECOND) + i128::from(micros),
            /* scale */ 6,
        ),
        None => Ok(Decimal::from(seconds)),
    };
    if let Some(months) = interval_months {
        return Ok(Decimal::from(match field {
            "year" => months / 12,
            "month" => months % 12,
            "quarter" => months % 12 / 3 + 1,
            "day" => i64::from(day),
            "epoch" => {
                // A year counts as 365.25 days, and a month as 30.
                let (years, months) = (months / 12, months % 12);
                let seconds = years * 31_557_600 + months * 30 * 86_400 + i64::from(day) * 86_400;
                return add_time_of_day(seconds);
            }
            _ => return Err(unsupported_unit()),
        }));
    }
    let (year, month, day_of_month) = ymd_from_day_number(day);
    Ok(Decimal::from(match field {
        "year" => year,
        "month" => month,
        "day" => day_of_month,
        "quarter" => (month - 1) / 3 + 1,
        "decade" => year / 10,
        "century" => (year + 99) / 100,
        "dow" => civil_date(day).weekday().to_sunday_zero_offset().into(),
        "isodow" => civil_date(day).weekday().to_monday_one_offset().into(),
        "doy" => civil_date(day).day_of_year().into(),
        "week" => civil_date(day).iso_week_date().week().into(),
        "isoyear" => civil_date(day).iso_week_date().year().into(),
        "epoch" => return add_time_of_day((i64::from(day) + UNIX_EPOCH_OFFSET_DAYS) * 86_400),
        _ => return Err(unsupported_unit()),
    }))
}

pub fn date_trunc(field: &str, value: &Value) -> SqlResult<Value> {
    let timestamp = match value {
        Value::Timestamp(timestamp) => *timestamp,
        // PostgreSQL promotes a date to TIMESTAMPTZ.
        Value::Date(day) => {
            return date_trunc(field, &Value::TimestampTz(i64::from(*day) * MICROS_PER_DAY));
        }
        Value::TimestampTz(timestamp) => {
            return date_trunc(field, &Value::Timestamp(*timestamp)).map(to_timestamptz);
        }
        _ => {
            return Err(SqlError::new(
                SqlState::UndefinedFunction,
                "date_trunc requires a date or timestamp",
            ));
        }
    };
    let day = i32::try_from(timestamp.div_euclid(MICROS_PER_DAY)).map_err(|_| out_of_range())?;
    let (year, month, _) = ymd_from_day_number(day);
    let unit_micros = match field {
        "microseconds" => 1,
        "milliseconds" => 1_000,
        "second" => MICROS_PER_SECOND,
        "minute" => 60 * MICROS_PER_SECOND,
        "hour" => 3_600 * MICROS_PER_SECOND,
        "day" => MICROS_PER_DAY,
        // Larger units are truncated by the calendar below.
        _ => 0,
    };
    if unit_micros > 0 {
        return Ok(Value::Timestamp(timestamp - timestamp.rem_euclid(unit_micros)));
    }
    let day = match field {
        "week" => Some(day - i32::from(civil_date(day).weekday().to_monday_zero_offset())),
        "month" => day_number_from_ymd(year, month, 1),
        "quarter" => day_number_from_ymd(year, (month - 1) / 3 * 3 + 1, 1),
        "year" => day_number_from_ymd(year, 1, 1),
        "decade" => day_number_from_ymd((year / 10 * 10).max(1), 1, 1),
        "century" => day_number_from_ymd((year - 1) / 100 * 100 + 1, 1, 1),
        _ => {
            return Err(SqlError::new(
                SqlState::InvalidParameterValue,
                format!("unit \"{field}\" not recognized for type timestamp"),
            ));
        }
    };
    let timestamp = i64::from(day.ok_or_else(out_of_range)?) * MICROS_PER_DAY;
    Some(timestamp)
        .filter(|it| is_timestamp_in_range(*it))
        .map(Value::Timestamp)
        .ok_or_else(out_of_range)
}
