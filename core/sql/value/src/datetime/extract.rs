//! The functions EXTRACT, which reads one field of a date, time or interval, and `date_trunc`,
//! which resets all smaller fields. The parent module defines the terms.

use super::calendar::{
    Civil, DayAndTime, JULIAN_EPOCH_DAY, MICROS_PER_DAY, MICROS_PER_HOUR, MICROS_PER_MINUTE,
    SECONDS_PER_DAY, UNIX_EPOCH_DAY, checked_timestamp, day_number, is_finite, midnight_micros,
    period_number, split,
};
use super::unit::Length;
use super::{Interval, Unit, out_of_range};
use crate::operator::BinaryOp;
use crate::{Decimal, SqlError, SqlResult, SqlState, Value};
use alloc::format;

/// A field that EXTRACT can read.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Field {
    Unit(Unit),
    /// From 0 for Sunday to 6 for Saturday.
    DayOfWeek,
    /// From 1 for Monday to 7 for Sunday.
    IsoDayOfWeek,
    DayOfYear,
    IsoYear,
    /// The Julian day, which counts from 4714 BC.
    Julian,
    /// Seconds since 1970-01-01, or the length of an interval in seconds.
    Epoch,
    /// The offset of the session's zone, which is always zero.
    TimeZone,
}

impl Field {
    fn from_name(name: &str) -> SqlResult<Self> {
        Ok(match &*name.to_ascii_lowercase() {
            "dow" => Self::DayOfWeek,
            "isodow" => Self::IsoDayOfWeek,
            "doy" => Self::DayOfYear,
            "isoyear" => Self::IsoYear,
            "julian" => Self::Julian,
            "epoch" => Self::Epoch,
            "timezone" | "timezone_h" | "timezone_hour" | "timezone_m" | "timezone_minute" => {
                Self::TimeZone
            }
            name => Self::Unit(Unit::from_name(name).ok_or_else(|| unknown_unit(name))?),
        })
    }

    /// Whether the field grows with time, as the year does, instead of repeating like the month.
    fn is_monotonic(self) -> bool {
        matches!(self, Self::IsoYear | Self::Julian | Self::Epoch)
            || matches!(self, Self::Unit(unit) if unit >= Unit::Year)
    }
}

fn unknown_unit(name: &str) -> SqlError {
    SqlError::new(SqlState::InvalidParameterValue, format!("unit \"{name}\" not recognized"))
}

fn unsupported_unit(name: &str) -> SqlError {
    let message = format!("unit \"{name}\" not supported for this type");
    SqlError::new(SqlState::FeatureNotSupported, message)
}

/// Returns a NUMERIC. A field of an infinite value is an infinite double, or NULL if it is cyclic.
pub fn extract_field(name: &str, value: &Value) -> SqlResult<Value> {
    let field = Field::from_name(name)?;
    let number = match *value {
        Value::Date(day) => date_field(field, day.into()).map(Decimal::from),
        Value::TimestampTz(_) if field == Field::TimeZone => Some(Decimal::from(0_i64)),
        Value::Timestamp(timestamp) | Value::TimestampTz(timestamp) => {
            timestamp_field(field, timestamp)
        }
        Value::Time(micros) => time_field(field, /* epoch_seconds */ 0, micros),
        Value::Interval(interval) => interval_field(field, interval),
        _ => None,
    };
    let number = number.ok_or_else(|| unsupported_unit(name))?;
    Ok(match infinity_of(value) {
        None => Value::Numeric(number),
        Some(infinity) if field.is_monotonic() => Value::Real(infinity),
        Some(_) => Value::Null,
    })
}

/// The infinite double with the sign of `value`, if that is an infinite date or timestamp.
fn infinity_of(value: &Value) -> Option<f64> {
    let timestamp = match *value {
        Value::Date(day) => midnight_micros(day),
        Value::Timestamp(timestamp) | Value::TimestampTz(timestamp) => timestamp,
        _ => return None,
    };
    (!is_finite(timestamp)).then_some(timestamp as f64 * f64::INFINITY)
}

/// A field of the time `micros`, or `None` for a field of dates. For `Field::Epoch`, the seconds of
/// the days before that time are passed in `epoch_seconds`.
fn time_field(field: Field, epoch_seconds: i64, micros: i64) -> Option<Decimal> {
    // Seconds, milliseconds and microseconds are one number, with the point in different places.
    let (mantissa, scale) = match field {
        Field::Unit(Unit::Hour) => (micros / MICROS_PER_HOUR, 0),
        Field::Unit(Unit::Minute) => (micros / MICROS_PER_MINUTE % 60, 0),
        Field::Unit(Unit::Second) => (micros % MICROS_PER_MINUTE, 6),
        Field::Unit(Unit::Millisecond) => (micros % MICROS_PER_MINUTE, 3),
        Field::Unit(Unit::Microsecond) => (micros % MICROS_PER_MINUTE, 0),
        Field::Epoch => {
            return Decimal::Short { mantissa: micros, scale: 6 }
                .try_add(&epoch_seconds.into())
                .ok();
        }
        _ => return None,
    };
    Some(Decimal::Short { mantissa, scale })
}

/// A field of the date with this day number, or `None` if dates have no such field.
fn date_field(field: Field, day: i64) -> Option<i64> {
    let civil = Civil::of(day);
    Some(match field {
        Field::Unit(Unit::Day) => civil.day,
        Field::Unit(Unit::Week) => civil.iso_week(),
        Field::Unit(Unit::Month) => civil.month,
        Field::Unit(Unit::Quarter) => (civil.month + 2) / 3,
        Field::Unit(Unit::Decade) => civil.year.div_euclid(10),
        Field::Unit(Unit::Year) => period_number(civil.year, 1),
        Field::Unit(Unit::Century) => period_number(civil.year, 100),
        Field::Unit(Unit::Millennium) => period_number(civil.year, 1_000),
        Field::DayOfWeek => civil.iso_weekday() % 7,
        Field::IsoDayOfWeek => civil.iso_weekday(),
        Field::DayOfYear => civil.day_of_year(),
        Field::IsoYear => period_number(civil.iso_year(), 1),
        Field::Julian => day - JULIAN_EPOCH_DAY,
        Field::Epoch => (day - UNIX_EPOCH_DAY) * SECONDS_PER_DAY,
        Field::Unit(_) | Field::TimeZone => return None,
    })
}

fn timestamp_field(field: Field, timestamp: i64) -> Option<Decimal> {
    let DayAndTime { day, micros } = split(timestamp);
    let date_part = date_field(field, day);
    // The Julian day and the epoch are sums of a part from the date and a part from the time.
    if field == Field::Julian {
        let fraction = Decimal::binary_op(BinaryOp::Divide, &micros.into(), &MICROS_PER_DAY.into());
        return fraction.ok()?.try_add(&date_part?.into()).ok();
    }
    time_field(field, date_part.unwrap_or(0), micros).or(date_part.map(Into::into))
}

fn interval_field(field: Field, interval: Interval) -> Option<Decimal> {
    let (months, days) = (i64::from(interval.months), i64::from(interval.days));
    Some(Decimal::from(match field {
        Field::Unit(Unit::Day) => days,
        Field::Unit(Unit::Month) => months % 12,
        Field::Unit(Unit::Quarter) => months % 12 / 3 + 1,
        Field::Unit(Unit::Year) => months / 12,
        Field::Unit(Unit::Decade) => months / 120,
        Field::Unit(Unit::Century) => months / 1_200,
        Field::Unit(Unit::Millennium) => months / 12_000,
        _ => {
            // A year counts as 365.25 days, and a month as 30.
            const SECONDS_PER_YEAR: i64 = 31_557_600;
            let seconds =
                months / 12 * SECONDS_PER_YEAR + (months % 12 * 30 + days) * SECONDS_PER_DAY;
            return time_field(field, seconds, interval.micros);
        }
    }))
}

/// Resets all fields that are smaller than the unit called `name`.
pub fn date_trunc(name: &str, value: &Value) -> SqlResult<Value> {
    let unit = match Field::from_name(name)? {
        Field::Unit(unit) => unit,
        Field::TimeZone => return Err(unsupported_unit(name)),
        _ => return Err(unknown_unit(name)),
    };
    let truncated = match *value {
        Value::Timestamp(timestamp) => truncate(timestamp, unit).map(Value::Timestamp),
        Value::TimestampTz(timestamp) => truncate(timestamp, unit).map(Value::TimestampTz),
        Value::Time(micros) => {
            return date_trunc(name, &Value::Interval(Interval::from_time(micros)));
        }
        Value::Interval(interval) if unit != Unit::Week => {
            Some(Value::Interval(interval.truncated(unit)))
        }
        _ => return Err(unsupported_unit(name)),
    };
    truncated.ok_or_else(out_of_range)
}

/// The start of the `unit` in which `timestamp` lies, if that is in range.
fn truncate(timestamp: i64, unit: Unit) -> Option<i64> {
    if !is_finite(timestamp) {
        return Some(timestamp);
    }
    let day = split(timestamp).day;
    let civil @ Civil { year, month, .. } = Civil::of(day);
    let first_day = match (unit, unit.length()) {
        (Unit::Week, _) => day + 1 - civil.iso_weekday(),
        (_, Length::Micros(micros)) => return Some(timestamp - timestamp.rem_euclid(micros)),
        (Unit::Month | Unit::Quarter, Length::Months(months)) => {
            day_number(year, month - (month - 1) % months, 1)?
        }
        // A decade starts in a year such as 2000, but a century or millennium in 2001.
        (Unit::Decade, _) => day_number(year - year.rem_euclid(10), 1, 1)?,
        (_, Length::Months(months)) => day_number(year - (year - 1).rem_euclid(months / 12), 1, 1)?,
    };
    checked_timestamp(first_day, 0)
}
