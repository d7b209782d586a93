//! Dates, times, timestamps and intervals. Every session uses UTC and the `ISO, MDY` date style.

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

pub use arithmetic::temporal_result_type;
pub use arithmetic::{age, binary_op};
pub use cast::{cast_to_temporal, parse_interval};
pub use extract::{date_trunc, extract_field};
pub use from_char::from_char;
pub use interval::Interval;
pub use to_char::to_char;
pub use unit::Unit;
pub use zone::{resolve_iso_zone, resolve_zone};
pub use zone_rules::Zone;

use crate::{SqlError, SqlState, Type};
use alloc::format;

#[derive(Clone, Copy, Debug)]
enum InputError {
    InvalidFormat,
    /// The input is well-formed, but a field is out of range, as in `2023-02-29`.
    FieldOverflow,
    OffsetOverflow,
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

pub fn out_of_range() -> SqlError {
    SqlError::new(SqlState::DatetimeFieldOverflow, "date/time value out of range")
}
