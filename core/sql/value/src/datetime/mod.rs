//! Dates, times, timestamps and intervals, with PostgreSQL's input rules, output and arithmetic.
//! Every session uses UTC and the `ISO, MDY` date style.
//!
//! # Terms
//!
//! - A *day number* counts days since 2000-01-01. A date is held as its day number.
//! - A *timestamp* counts microseconds (*micros*) since that day began.
//! - As in PostgreSQL, the smallest and the largest integer stand for `-infinity` and `infinity`.
//! - Years are numbered without a gap, so year 0 is 1 BC.
//! - An *offset* is the microseconds by which a time zone is ahead of UTC.
//! - The *ISO week* starts on a Monday, and belongs to the *ISO year* in which its Thursday lies.
//! - A *template* is a format such as `YYYY-MM-DD`, and consists of *patterns* such as `YYYY`.

mod arithmetic;
pub mod calendar;
mod cast;
mod extract;
pub mod from_char;
mod input;
mod interval;
mod interval_input;
mod lexer;
mod template;
mod to_char;
mod unit;
mod zone;
mod zone_rules;

pub use arithmetic::{age, binary_op, temporal_result_type};
pub use cast::{cast_to_temporal, parse_interval};
pub use extract::{date_trunc, extract_field};
pub use from_char::from_char;
pub use interval::{Interval, IntervalQualifier};
pub use to_char::to_char;
pub use unit::Unit;
pub use zone::{resolve_iso_zone, resolve_zone};
pub use zone_rules::Zone;

use crate::{SqlError, SqlState, Type};
use alloc::format;

/// Why a string is not a valid date, time or interval. `describe` adds the string and the type.
#[derive(Clone, Copy, Debug)]
enum InputError {
    InvalidFormat,
    /// The input is well-formed, but a field is out of range, as in `2023-02-29`.
    FieldOverflow,
    /// The offset of a time zone is out of range.
    OffsetOverflow,
    /// PostgreSQL accepts the input, but this engine lacks the feature, which is named in plural.
    Unsupported(&'static str),
}

type InputResult<T> = Result<T, InputError>;

impl InputError {
    fn describe(self, text: &str, target: Type) -> SqlError {
        let error = |state, problem: &str| SqlError::new(state, format!("{problem}: \"{text}\""));
        match self {
            Self::InvalidFormat => {
                let problem = format!("invalid input syntax for type {}", target.name());
                error(SqlState::InvalidDatetimeFormat, &problem).hint(match target {
                    Type::Interval => "use the format '1 year 2 months 3 days 04:05:06'",
                    Type::Time => "use the format 12:30:00",
                    _ => "use the format 2024-01-31 or 2024-01-31 12:30:00",
                })
            }
            Self::FieldOverflow if target == Type::Interval => {
                error(SqlState::IntervalFieldOverflow, "interval field value out of range")
            }
            Self::FieldOverflow => {
                error(SqlState::DatetimeFieldOverflow, "date/time field value out of range")
            }
            Self::OffsetOverflow => error(
                SqlState::InvalidTimeZoneDisplacementValue,
                "time zone displacement out of range",
            ),
            Self::Unsupported(feature) => {
                error(SqlState::FeatureNotSupported, &format!("{feature} are not supported"))
            }
        }
    }
}

/// The error for a computed date, time or interval that its type cannot hold.
pub fn out_of_range() -> SqlError {
    SqlError::new(SqlState::DatetimeFieldOverflow, "date/time value out of range")
}
