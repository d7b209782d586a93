//! The values of the variable `TimeZone`.
//!
//! Sessions always compute in UTC, but drivers have several ways to ask for it. For example, one
//! sends `SET TIME ZONE 'UTC'`, and another `SET TIME ZONE INTERVAL '+00:00' HOUR TO MINUTE`.

use alloc::format;
use shardlab_sql_value::{Dialect, SqlError, SqlResult, SqlState, Type, Value, cast};

/// PostgreSQL's name for a zone that was given as an offset of zero.
const ZERO_OFFSET: &str = "<+00>-00";
const UTC_NAMES: [&str; 6] = ["UTC", "Etc/UTC", "GMT", "Etc/GMT", "+00:00", ZERO_OFFSET];
const MICROS_PER_SECOND: u64 = 1_000_000;
/// PostgreSQL accepts offsets of less than a week.
const OFFSET_LIMIT_SECONDS: u64 = 7 * 24 * 3_600;

/// Returns the zone as SHOW prints it if `value` stands for UTC, and `None` for any other zone.
/// Fails on an interval that is not a valid offset.
pub(super) fn canonical_utc(value: &str) -> SqlResult<Option<&'static str>> {
    let interval = value.strip_circumfix("INTERVAL '", '\'');
    let is_zero_offset = match interval {
        Some(interval) => offset_seconds(interval)? == 0,
        None => value.parse() == Ok(0.0_f64),
    };
    let name = if is_zero_offset { ZERO_OFFSET } else { value };
    Ok(UTC_NAMES.into_iter().find(|known| known.eq_ignore_ascii_case(name)))
}

/// The distance from UTC that the interval `text` specifies, in whole seconds.
fn offset_seconds(text: &str) -> SqlResult<u64> {
    let problem = match cast(&Value::text(text), Type::Interval, Dialect::Postgres)? {
        Value::Interval(interval) if interval.months == 0 && interval.days == 0 => {
            let seconds = interval.micros.unsigned_abs() / MICROS_PER_SECOND;
            if seconds < OFFSET_LIMIT_SECONDS {
                return Ok(seconds);
            }
            "the offset from UTC is out of range"
        }
        _ => "a time zone interval cannot have months or days",
    };
    let message = format!("invalid value for parameter \"TimeZone\": \"INTERVAL '{text}'\"");
    Err(SqlError::new(SqlState::InvalidParameterValue, message).hint(problem))
}
