//! Builds dates and times from fields, templates and Unix time.
//!
//! A date is a number of days since 2000-01-01, and a timestamp a number of microseconds since that
//! day began.

use super::{DATE, INTERVAL, TIME, TIMESTAMP, TIMESTAMPTZ};
use crate::functions::args::Args;
use crate::functions::{Builtin, FLOAT8, INT, TEXT};
use shardlab_sql_value::datetime::calendar::{
    DayAndTime, MICROS_PER_DAY, MICROS_PER_MINUTE, UNIX_EPOCH_DAY, checked_date, checked_timestamp,
    day_number,
};
use shardlab_sql_value::datetime::{Interval, from_char, out_of_range, resolve_iso_zone};
use shardlab_sql_value::{SqlResult, Value};

const SECONDS_PER_DAY: i64 = 86_400;

pub(crate) static BUILTINS: &[Builtin] = &[
    Builtin::scalar("make_date", &[INT, INT, INT], DATE, |args| date(day_number_of(args)?)),
    Builtin::scalar("make_time", &[INT, INT, FLOAT8], TIME, |args| time_of(args).map(Value::Time)),
    Builtin::scalar(
        "make_timestamp",
        &[INT, INT, INT, INT, INT, FLOAT8],
        TIMESTAMP,
        make_timestamp,
    ),
    Builtin::scalar(
        "make_timestamptz",
        &[INT, INT, INT, INT, INT, FLOAT8],
        TIMESTAMPTZ,
        make_timestamptz,
    ),
    Builtin::scalar(
        "make_timestamptz",
        &[INT, INT, INT, INT, INT, FLOAT8, TEXT],
        TIMESTAMPTZ,
        make_timestamptz,
    ),
    Builtin::scalar(
        "make_interval",
        &[INT, INT, INT, INT, INT, INT, FLOAT8],
        INTERVAL,
        make_interval,
    ),
    Builtin::scalar("to_date", &[TEXT, TEXT], DATE, |args| {
        date(from_char(args.text(0)?, args.text(1)?)?.day)
    }),
    Builtin::scalar("to_timestamp", &[TEXT, TEXT], TIMESTAMPTZ, from_template),
    Builtin::scalar("to_timestamp", &[FLOAT8], TIMESTAMPTZ, from_epoch),
];

fn date(day: i64) -> SqlResult<Value> {
    checked_date(day).map(Value::Date).ok_or_else(out_of_range)
}

fn timestamp(day: i64, micros: i64) -> SqlResult<i64> {
    checked_timestamp(day, micros).ok_or_else(out_of_range)
}

fn to_micros(seconds: f64) -> SqlResult<i64> {
    let micros = libm::rint(seconds * 1e6);
    if micros.abs() < i64::MAX as f64 { Ok(micros as i64) } else { Err(out_of_range()) }
}

/// Reads a year, month and day. Negative years are BC.
fn day_number_of(args: &[Value]) -> SqlResult<i64> {
    let year = args.int(0)?;
    // There is no year 0 in SQL, but the calendar counts 1 BC as year 0.
    if year == 0 {
        return Err(out_of_range());
    }
    let calendar_year = if year < 0 { year + 1 } else { year };
    day_number(calendar_year, args.int(1)?, args.int(2)?).ok_or_else(out_of_range)
}

/// Reads hours, minutes and seconds, and returns microseconds since midnight. As in PostgreSQL,
/// second 60 and the time 24:00:00 are valid.
fn time_of(args: &[Value]) -> SqlResult<i64> {
    let fields = (args.int(0)?, args.int(1)?, to_micros(args.float(2)?)?);
    let (hours @ 0..=24, minutes @ 0..60, micros @ 0..=MICROS_PER_MINUTE) = fields else {
        return Err(out_of_range());
    };
    let time = (hours * 60 + minutes) * MICROS_PER_MINUTE + micros;
    if time <= MICROS_PER_DAY { Ok(time) } else { Err(out_of_range()) }
}

fn make_timestamp(args: &[Value]) -> SqlResult<Value> {
    timestamp(day_number_of(args)?, time_of(&args[3..])?).map(Value::Timestamp)
}

/// Takes the six fields of `make_timestamp`, and an optional time zone.
fn make_timestamptz(args: &[Value]) -> SqlResult<Value> {
    let local = timestamp(day_number_of(args)?, time_of(&args[3..])?)?;
    let offset =
        if args.len() > 6 { resolve_iso_zone(args.text(6)?)?.offset_at_local(local) } else { 0 };
    timestamp(0, local - offset).map(Value::TimestampTz)
}

/// Reads years, months, weeks, days, hours, minutes and seconds.
fn make_interval(args: &[Value]) -> SqlResult<Value> {
    let months = args.int(0)? * 12 + args.int(1)?;
    let days = args.int(2)? * 7 + args.int(3)?;
    let minutes = args.int(4)? * 60 + args.int(5)?;
    let micros = (minutes * MICROS_PER_MINUTE).checked_add(to_micros(args.float(6)?)?);
    let interval = Interval::from_parts(months, days, micros.ok_or_else(out_of_range)?);
    interval.map(Value::Interval).ok_or_else(out_of_range)
}

fn from_template(args: &[Value]) -> SqlResult<Value> {
    let DayAndTime { day, micros } = from_char(args.text(0)?, args.text(1)?)?;
    timestamp(day, micros).map(Value::TimestampTz)
}

/// Converts seconds since 1970-01-01.
fn from_epoch(args: &[Value]) -> SqlResult<Value> {
    let seconds = args.float(0)? + (UNIX_EPOCH_DAY * SECONDS_PER_DAY) as f64;
    // The conversion saturates to the infinite timestamps.
    let micros =
        if seconds.is_infinite() { seconds as i64 } else { timestamp(0, to_micros(seconds)?)? };
    Ok(Value::TimestampTz(micros))
}
