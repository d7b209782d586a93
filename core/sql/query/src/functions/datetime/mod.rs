//! Date and time functions. Most only unpack their arguments for the calendar code in the value
//! crate.
//!
//! Both kinds of timestamp count microseconds. A TIMESTAMPTZ is an *instant*, counted in UTC,
//! whereas a TIMESTAMP is a *local time* on a clock in some unstated zone. A zone's *offset* is its
//! local time minus UTC.

pub(super) mod construct;

use super::args::{Args, mismatch};
use super::{BOOL, Builtin, FLOAT8, NUMERIC, Param, TEXT};
use shardlab_sql_value::datetime::calendar::{
    MICROS_PER_SECOND, checked_timestamp, is_finite, midnight_micros,
};
use shardlab_sql_value::datetime::{
    self, Interval, Unit, Zone, date_trunc, extract_field, out_of_range, resolve_zone,
};
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::operator::BinaryOp;
use shardlab_sql_value::{Dialect, SqlError, SqlResult, SqlState, Type, Value, binary_op, cast};

const DATE: Param = Param::Of(Type::Date);
const TIME: Param = Param::Of(Type::Time);
const TIMESTAMP: Param = Param::Of(Type::Timestamp);
const TIMESTAMPTZ: Param = Param::Of(Type::TimestampTz);
const INTERVAL: Param = Param::Of(Type::Interval);

pub(super) static BUILTINS: &[Builtin] = &[
    Builtin::scalar("extract", &[TEXT, TIMESTAMPTZ], NUMERIC, extract),
    Builtin::scalar("extract", &[TEXT, TIMESTAMP], NUMERIC, extract),
    Builtin::scalar("extract", &[TEXT, DATE], NUMERIC, extract),
    Builtin::scalar("extract", &[TEXT, INTERVAL], NUMERIC, extract),
    Builtin::scalar("extract", &[TEXT, TIME], NUMERIC, extract),
    Builtin::scalar("year", &[TIMESTAMPTZ], Param::Of(Type::Integer), |args| {
        mysql_field("year", &args[0])
    }),
    Builtin::scalar("month", &[TIMESTAMPTZ], Param::Of(Type::Integer), |args| {
        mysql_field("month", &args[0])
    }),
    Builtin::scalar("day", &[TIMESTAMPTZ], Param::Of(Type::Integer), |args| {
        mysql_field("day", &args[0])
    }),
    Builtin::scalar("date_part", &[TEXT, TIMESTAMPTZ], FLOAT8, date_part),
    Builtin::scalar("date_part", &[TEXT, TIMESTAMP], FLOAT8, date_part),
    Builtin::scalar("date_part", &[TEXT, INTERVAL], FLOAT8, date_part),
    Builtin::scalar("date_part", &[TEXT, TIME], FLOAT8, date_part),
    Builtin::scalar("date_trunc", &[TEXT, TIMESTAMPTZ], TIMESTAMPTZ, truncate),
    Builtin::scalar("date_trunc", &[TEXT, TIMESTAMP], TIMESTAMP, truncate),
    Builtin::scalar("date_trunc", &[TEXT, INTERVAL], INTERVAL, truncate),
    Builtin::scalar("date_trunc", &[TEXT, TIME], INTERVAL, truncate),
    Builtin::scalar("date_trunc", &[TEXT, TIMESTAMPTZ, TEXT], TIMESTAMPTZ, truncate_in_zone),
    Builtin::scalar("date_bin", &[INTERVAL, TIMESTAMPTZ, TIMESTAMPTZ], TIMESTAMPTZ, date_bin),
    Builtin::scalar("date_bin", &[INTERVAL, TIMESTAMP, TIMESTAMP], TIMESTAMP, date_bin),
    Builtin::scalar("age", &[TIMESTAMPTZ, TIMESTAMPTZ], INTERVAL, age),
    Builtin::scalar("age", &[TIMESTAMP, TIMESTAMP], INTERVAL, age),
    Builtin::scalar("isfinite", &[TIMESTAMPTZ], BOOL, isfinite),
    Builtin::scalar("isfinite", &[TIMESTAMP], BOOL, isfinite),
    Builtin::scalar("isfinite", &[DATE], BOOL, isfinite),
    Builtin::scalar("isfinite", &[INTERVAL], BOOL, isfinite),
    Builtin::scalar("timezone", &[TEXT, TIMESTAMPTZ], TIMESTAMP, |args| {
        at_zone(&args[0], &args[1])
    }),
    Builtin::scalar("timezone", &[TEXT, TIMESTAMP], TIMESTAMPTZ, |args| {
        at_zone(&args[0], &args[1])
    }),
    Builtin::scalar("timezone", &[INTERVAL, TIMESTAMPTZ], TIMESTAMP, |args| {
        at_zone(&args[0], &args[1])
    }),
    Builtin::scalar("timezone", &[INTERVAL, TIMESTAMP], TIMESTAMPTZ, |args| {
        at_zone(&args[0], &args[1])
    }),
    Builtin::scalar("to_char", &[TIMESTAMPTZ, TEXT], TEXT, to_char),
    Builtin::scalar("to_char", &[TIMESTAMP, TEXT], TEXT, to_char),
    Builtin::scalar("to_char", &[INTERVAL, TEXT], TEXT, to_char),
    Builtin::scalar("to_char", &[TIME, TEXT], TEXT, to_char),
    Builtin::scalar("justify_hours", &[INTERVAL], INTERVAL, |args| {
        justify(args, Interval::justify_hours)
    }),
    Builtin::scalar("justify_days", &[INTERVAL], INTERVAL, |args| {
        justify(args, Interval::justify_days)
    }),
    Builtin::scalar("justify_interval", &[INTERVAL], INTERVAL, |args| {
        justify(args, Interval::justify)
    }),
    Builtin::scalar(
        "overlaps",
        &[TIMESTAMPTZ, TIMESTAMPTZ, TIMESTAMPTZ, TIMESTAMPTZ],
        BOOL,
        overlaps,
    )
    .non_strict(),
    Builtin::scalar("overlaps", &[TIMESTAMPTZ, TIMESTAMPTZ, TIMESTAMPTZ, INTERVAL], BOOL, overlaps)
        .non_strict(),
    Builtin::scalar("overlaps", &[TIMESTAMPTZ, INTERVAL, TIMESTAMPTZ, TIMESTAMPTZ], BOOL, overlaps)
        .non_strict(),
    Builtin::scalar("overlaps", &[TIMESTAMPTZ, INTERVAL, TIMESTAMPTZ, INTERVAL], BOOL, overlaps)
        .non_strict(),
    Builtin::scalar("overlaps", &[TIME, TIME, TIME, TIME], BOOL, overlaps).non_strict(),
    Builtin::scalar("overlaps", &[TIME, TIME, TIME, INTERVAL], BOOL, overlaps).non_strict(),
    Builtin::scalar("overlaps", &[TIME, INTERVAL, TIME, TIME], BOOL, overlaps).non_strict(),
    Builtin::scalar("overlaps", &[TIME, INTERVAL, TIME, INTERVAL], BOOL, overlaps).non_strict(),
];

/// MySQL's YEAR, MONTH and DAY.
fn mysql_field(field: &str, value: &Value) -> SqlResult<Value> {
    cast(&extract(&[Value::text(field), value.clone()])?, Type::Integer, Dialect::Postgres)
}

fn timestamp_arg(args: &[Value], pos: usize) -> SqlResult<i64> {
    match args[pos] {
        Value::Timestamp(micros) | Value::TimestampTz(micros) => Ok(micros),
        Value::Date(day) => Ok(midnight_micros(day)),
        _ => Err(mismatch(pos, "timestamp")),
    }
}

fn interval_arg(args: &[Value], pos: usize) -> SqlResult<Interval> {
    if let Value::Interval(interval) = args[pos] {
        Ok(interval)
    } else {
        Err(mismatch(pos, "interval"))
    }
}

fn extract(args: &[Value]) -> SqlResult<Value> {
    match extract_field(args.text(0)?, &args[1])? {
        // Only the fields of an infinite timestamp are returned as floats.
        Value::Real(_) => Err(unsupported("NUMERIC infinity").hint("use date_part")),
        field => Ok(field),
    }
}

fn date_part(args: &[Value]) -> SqlResult<Value> {
    cast(&extract_field(args.text(0)?, &args[1])?, Type::Real, Dialect::Postgres)
}

fn to_char(args: &[Value]) -> SqlResult<Value> {
    datetime::to_char(&args[0], args.text(1)?)
}

fn truncate(args: &[Value]) -> SqlResult<Value> {
    date_trunc(args.text(0)?, &args[1])
}

/// `date_trunc(unit, instant, zone)` converts to local time, truncates, and converts back.
fn truncate_in_zone(args: &[Value]) -> SqlResult<Value> {
    let (unit, instant) = (args.text(0)?, timestamp_arg(args, 1)?);
    let zone = match resolve_zone(args.text(2)?)? {
        Zone::Abbreviation(_, zone) => Zone::Named(zone),
        zone => zone,
    };
    let offset = zone.offset_at_instant(instant);
    let truncated = date_trunc(unit, &shift(&Value::Timestamp(instant), offset)?)?;
    let local = timestamp_arg(&[truncated], 0)?;
    // When clocks go back, an hour of local time occurs twice. For a unit below a day, keeping the
    // offset stays in the same occurrence. A longer unit may cross the change, and needs a new one.
    let keeps_offset =
        Unit::from_name(&unit.to_ascii_lowercase()).is_some_and(|unit| unit < Unit::Day);
    let new_offset = if keeps_offset { offset } else { zone.offset_at_local(local) };
    shift(&Value::TimestampTz(local), -new_offset)
}

/// Adds microseconds to a timestamp of either kind, checking its range.
fn shift(timestamp: &Value, micros: i64) -> SqlResult<Value> {
    datetime::binary_op(BinaryOp::Add, timestamp, &Value::Interval(Interval::from_time(micros)))
}

/// AT TIME ZONE: converts an instant to local time, or a local time to an instant.
fn at_zone(zone: &Value, timestamp: &Value) -> SqlResult<Value> {
    let zone = match zone {
        Value::Text(name) => resolve_zone(name)?,
        Value::Interval(Interval { months: 0, days: 0, micros }) => {
            Zone::Fixed(micros - micros % MICROS_PER_SECOND)
        }
        _ => {
            let message = "interval time zone must not include months or days";
            return Err(SqlError::new(SqlState::InvalidParameterValue, message));
        }
    };
    match *timestamp {
        Value::TimestampTz(instant) => {
            shift(&Value::Timestamp(instant), zone.offset_at_instant(instant))
        }
        Value::Timestamp(local) => shift(&Value::TimestampTz(local), -zone.offset_at_local(local)),
        _ => Err(mismatch(1, "timestamp")),
    }
}

/// `date_bin(stride, timestamp, origin)` rounds down to a whole number of strides from `origin`.
fn date_bin(args: &[Value]) -> SqlResult<Value> {
    let (stride, timestamp) = (interval_arg(args, 0)?, timestamp_arg(args, 1)?);
    if !is_finite(timestamp) {
        return Ok(args[1].clone());
    }
    if stride.months != 0 {
        return Err(unsupported("binning into intervals containing months or years"));
    }
    let Ok(stride @ 1..) = i64::try_from(stride.total_micros()) else {
        return Err(SqlError::new(SqlState::DatetimeFieldOverflow, "stride is out of range"));
    };
    let origin = checked_timestamp(0, timestamp_arg(args, 2)?);
    let elapsed =
        origin.and_then(|origin| timestamp.checked_sub(origin)).ok_or_else(out_of_range)?;
    shift(&args[1], -elapsed.rem_euclid(stride))
}

fn age(args: &[Value]) -> SqlResult<Value> {
    let age = datetime::age(timestamp_arg(args, 0)?, timestamp_arg(args, 1)?);
    age.map(Value::Interval).ok_or_else(|| unsupported("age of an infinite timestamp"))
}

fn isfinite(args: &[Value]) -> SqlResult<Value> {
    Ok(Value::Boolean(matches!(args[0], Value::Interval(_)) || is_finite(timestamp_arg(args, 0)?)))
}

fn justify(args: &[Value], adjust: fn(Interval) -> Option<Interval>) -> SqlResult<Value> {
    adjust(interval_arg(args, 0)?).map(Value::Interval).ok_or_else(out_of_range)
}

/// The bounds of a period in ascending order, with NULL last. `end` may be a length instead.
fn period(start: &Value, end: &Value) -> SqlResult<[Value; 2]> {
    let end = match end {
        Value::Interval(_) => binary_op(BinaryOp::Add, start, end, Dialect::Postgres)?,
        _ => end.clone(),
    };
    let is_reversed = start.is_null() || (!end.is_null() && end < *start);
    Ok(if is_reversed { [end, start.clone()] } else { [start.clone(), end] })
}

/// `(start, end) OVERLAPS (start, end)`. A period excludes its end, but two periods with the same
/// start always overlap. The result is NULL if it depends on an unknown bound.
fn overlaps(args: &[Value]) -> SqlResult<Value> {
    let mut periods = [period(&args[0], &args[1])?, period(&args[2], &args[3])?];
    // `Value` orders NULL first. A period has a NULL start only if its end is NULL too, so a NULL
    // `start` or `end` makes `starts_inside` false.
    periods.sort();
    let [[start, end], [later_start, later_end]] = periods;
    let starts_inside = start < later_start && later_start < end;
    Ok(if starts_inside {
        Value::Boolean(true)
    } else if end.is_null() || later_end.is_null() {
        Value::Null
    } else {
        // Every bound is known, and only equal starts can still make the periods overlap.
        Value::Boolean(start == later_start)
    })
}
