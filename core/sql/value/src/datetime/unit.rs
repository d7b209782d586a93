//! Units of time, as named in intervals, EXTRACT and `date_trunc`.

use super::calendar::{MICROS_PER_DAY, MICROS_PER_HOUR, MICROS_PER_MINUTE, MICROS_PER_SECOND};

/// A unit of time. The variants are ordered by length.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Unit {
    Microsecond,
    Millisecond,
    Second,
    Minute,
    Hour,
    Day,
    Week,
    Month,
    Quarter,
    Year,
    Decade,
    Century,
    Millennium,
}

/// The length of a unit. Months differ in their days, so longer units have no fixed duration.
#[derive(Clone, Copy)]
pub(super) enum Length {
    Micros(i64),
    Months(i64),
}

impl Unit {
    /// `name` must be lower case. As in PostgreSQL, only ten characters are significant.
    pub fn from_name(name: &str) -> Option<Self> {
        Some(match name.get(..10).unwrap_or(name) {
            "microsecon" | "us" | "usec" | "usecs" | "usecond" | "useconds" => Self::Microsecond,
            "millisecon" | "ms" | "msec" | "msecs" | "msecond" | "mseconds" => Self::Millisecond,
            "second" | "seconds" | "s" | "sec" | "secs" => Self::Second,
            "minute" | "minutes" | "m" | "min" | "mins" => Self::Minute,
            "hour" | "hours" | "h" | "hr" | "hrs" => Self::Hour,
            "day" | "days" | "d" => Self::Day,
            "week" | "weeks" | "w" => Self::Week,
            "month" | "months" | "mon" | "mons" => Self::Month,
            "quarter" | "qtr" => Self::Quarter,
            "year" | "years" | "y" | "yr" | "yrs" => Self::Year,
            "decade" | "decades" | "dec" | "decs" => Self::Decade,
            "century" | "centuries" | "c" | "cent" => Self::Century,
            "millennium" | "millennia" | "mil" | "mils" => Self::Millennium,
            _ => return None,
        })
    }

    pub(super) fn length(self) -> Length {
        use Length::{Micros, Months};
        match self {
            Self::Microsecond => Micros(1),
            Self::Millisecond => Micros(1_000),
            Self::Second => Micros(MICROS_PER_SECOND),
            Self::Minute => Micros(MICROS_PER_MINUTE),
            Self::Hour => Micros(MICROS_PER_HOUR),
            Self::Day => Micros(MICROS_PER_DAY),
            Self::Week => Micros(7 * MICROS_PER_DAY),
            Self::Month => Months(1),
            Self::Quarter => Months(3),
            Self::Year => Months(12),
            Self::Decade => Months(120),
            Self::Century => Months(1_200),
            Self::Millennium => Months(12_000),
        }
    }
}
