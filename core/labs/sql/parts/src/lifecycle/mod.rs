//! Removes or archives old data: row by row (`expiry`), or by time partition (`retention`).
//!
//! Expiry works on any table, but pays for an ordinary DELETE of each row. Retention needs a table
//! that is partitioned by time, and drops whole partitions without reading their rows. Each part
//! has an observer that checks the age of the removed rows. A dropped partition does not report its
//! rows, so `sizes` keeps track of them for the observer of retention.
//!
//! This module holds the arithmetic on ages that the parts and their observers share.
//!
//! A time column is a date, a timestamp, or a number that counts simulated milliseconds.

mod expiry;
mod expiry_observer;
mod retention;
mod retention_observer;
mod sizes;

pub(super) use expiry::KIND as EXPIRY;
pub(super) use retention::KIND as RETENTION;

use super::PartContext;
use super::shape::literal;
use alloc::string::String;
use shardlab_base::text::{ParseResult, Reader};
use shardlab_base::{Duration, Time};
use shardlab_sql::clock::timestamp_at;
use shardlab_sql::time_partitions::position;
use shardlab_sql::value::{Type, cast};
use shardlab_sql::{Dialect, SqlError, SqlState, Value};

const DAY: Duration = Duration::seconds(86_400);
/// The longest age that a scenario may give, which is about 100 years.
const MAX_DAYS: u64 = 36_500;
/// The number of the only session that either part uses.
const SESSION: u32 = 0;

/// Parses a duration, or a number of days.
fn parse_age(reader: &mut Reader<'_, '_>) -> ParseResult<Duration> {
    if !reader.peek_second().is_some_and(|token| matches!(token.raw, "day" | "days")) {
        return match reader.duration("an age, such as `2s` or `90 days`,")? {
            age if age.0 > MAX_DAYS * DAY.0 => reader.expected("an age of at most 100 years"),
            age => Ok(age),
        };
    }
    let days = reader.count("a number of days", 1, MAX_DAYS)?;
    reader.next_token();
    Ok(Duration(days * DAY.0))
}

/// The database's timestamp at a simulated time, in microseconds.
fn timestamp_micros(time: Time) -> i64 {
    position(&timestamp_at(time)).unwrap_or_default()
}

/// Whether the value denotes no point in time, so that its age is unknown. NULL is readable,
/// because it says that the row never expires.
fn is_unreadable_time(value: &Value) -> bool {
    match value {
        Value::Null | Value::Float4(_) | Value::Real(_) | Value::Numeric(_) => false,
        Value::Text(_) => cast(value, Type::Timestamp, Dialect::Postgres).is_err(),
        _ => position(value).is_none(),
    }
}

/// The age of a time value; zero if it is in the future or not a time.
fn age_of(value: &Value, now: Time) -> Duration {
    let since_start = |micros: i64| (now.0 as i64).saturating_sub(micros);
    let micros = match value {
        Value::Integer(millis) => since_start(millis.saturating_mul(1_000)),
        Value::Float4(millis) => since_start((f64::from(*millis) * 1_000.0) as i64),
        Value::Real(millis) => since_start((millis * 1_000.0) as i64),
        Value::Numeric(millis) => since_start((millis.to_f64() * 1_000.0) as i64),
        Value::Text(_) => {
            let time = cast(value, Type::Timestamp, Dialect::Postgres);
            return time.map_or(Duration::ZERO, |time| age_of(&time, now));
        }
        _ => position(value).map_or(0, |then| timestamp_micros(now).saturating_sub(then)),
    };
    Duration(micros.try_into().unwrap_or(0))
}

/// Renders the bound in a condition such as `created_at < bound`.
///
/// The literal must suit the type of the time column, which the scenario does not state. The worker
/// first sends a timestamp, and switches to milliseconds if the database rejects that.
#[derive(Clone, Copy, Debug, Default)]
struct Cutoff {
    /// Whether the column counts milliseconds. It is taken for a timestamp until it rejects one.
    is_integer: bool,
    /// A missing table is expected at first, but later means that it was renamed or dropped.
    has_found_table: bool,
}

impl Cutoff {
    /// The SQL literal for the time that lies `age` before `now`.
    fn literal(self, age: Duration, now: Time) -> String {
        literal(&if self.is_integer {
            Value::Integer((now.0 as i64 - age.0 as i64).div_euclid(1_000))
        } else {
            Value::Timestamp(timestamp_micros(now) - age.0 as i64)
        })
    }

    /// Notes that the table exists, so that its absence is an error from now on.
    fn on_success(&mut self) {
        self.has_found_table = true;
    }

    /// Switches to integer bounds if the column rejected a timestamp, and reports permanent errors.
    fn on_error(&mut self, part: &str, error: &SqlError, cx: &mut PartContext<'_>) {
        match error.state {
            SqlState::InvalidTextRepresentation if !self.is_integer => self.is_integer = true,
            SqlState::UndefinedTable if !self.has_found_table => {}
            _ => cx.report_if_permanent(part, error),
        }
    }
}
