//! Converts between day numbers and the years, months and days of the Gregorian calendar, and
//! prints dates and times. The parent module defines the terms.
//!
//! The `jiff` crate does the calendar arithmetic, but ends at the year 9999, whereas PostgreSQL's
//! dates reach beyond the year 5 million. Leap years and weekdays both repeat after 400 years. A
//! date is therefore moved by whole *cycles* of that length into the years 2000 to 2399, and the
//! cycles are added back afterwards. For example, 12024-02-29 is treated as 2024-02-29 plus 25
//! cycles.

use alloc::format;
use alloc::string::String;
use core::ops::Range;
use jiff::SignedDuration;
use jiff::civil::Date;

pub const MICROS_PER_SECOND: i64 = 1_000_000;
pub const MICROS_PER_MINUTE: i64 = 60 * MICROS_PER_SECOND;
pub(crate) const MICROS_PER_HOUR: i64 = 60 * MICROS_PER_MINUTE;
pub const MICROS_PER_DAY: i64 = 24 * MICROS_PER_HOUR;
pub(super) const SECONDS_PER_DAY: i64 = 86_400;
/// The day number of 1970-01-01.
pub const UNIX_EPOCH_DAY: i64 = -10_957;
/// The day number of Julian day 0, in 4714 BC.
pub(super) const JULIAN_EPOCH_DAY: i64 = -2_451_545;

const DAY_ZERO: Date = jiff::civil::date(2000, 1, 1);
const CYCLE_YEARS: i64 = 400;
const CYCLE_DAYS: i64 = 146_097;
/// The day numbers of valid dates, which end with the year 5874897.
const DATE_DAYS: Range<i64> = JULIAN_EPOCH_DAY..2_145_031_949;
/// The day numbers of valid timestamps, which end with the year 294276.
const TIMESTAMP_DAYS: Range<i64> = JULIAN_EPOCH_DAY..106_751_983;

pub(super) const MONTHS: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];
pub(super) const WEEKDAYS: [&str; 7] =
    ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];

/// A point in time as a day number and the microseconds since that day began.
#[derive(Clone, Copy, Debug)]
pub struct DayAndTime {
    pub day: i64,
    pub micros: i64,
}

/// The calendar fields of a day.
#[derive(Clone, Copy)]
pub(super) struct Civil {
    pub(super) year: i64,
    pub(super) month: i64,
    pub(super) day: i64,
    /// The corresponding date in the cycle that starts in 2000.
    in_cycle: Date,
}

impl Civil {
    /// The fields of the day with this day number.
    pub(super) fn of(day: i64) -> Self {
        let offset = SignedDuration::from_hours(24 * day.rem_euclid(CYCLE_DAYS));
        let in_cycle = DAY_ZERO.saturating_add(offset);
        let year = i64::from(in_cycle.year()) + day.div_euclid(CYCLE_DAYS) * CYCLE_YEARS;
        Self { year, month: in_cycle.month().into(), day: in_cycle.day().into(), in_cycle }
    }

    /// From 1 for Monday to 7 for Sunday.
    pub(super) fn iso_weekday(self) -> i64 {
        self.in_cycle.weekday().to_monday_one_offset().into()
    }

    pub(super) fn iso_week(self) -> i64 {
        self.in_cycle.iso_week_date().week().into()
    }

    pub(super) fn iso_year(self) -> i64 {
        self.year + i64::from(self.in_cycle.iso_week_date().year() - self.in_cycle.year())
    }

    pub(super) fn day_of_year(self) -> i64 {
        self.in_cycle.day_of_year().into()
    }

    pub(super) fn days_in_month(self) -> i64 {
        self.in_cycle.days_in_month().into()
    }
}

/// The customary number of the year, century or millennium in which `year` lies, given the length
/// of that period. There is no period 0: 1 BC is in period -1, and 2000 is in century 20.
pub(super) fn period_number(year: i64, period_years: i64) -> i64 {
    (year - 1).div_euclid(period_years) + i64::from(year > 0)
}

/// The day number of a date, if the calendar has that date.
pub fn day_number(year: i64, month: i64, day: i64) -> Option<i64> {
    let years = i64::from(i32::try_from(year).ok()?) - i64::from(DAY_ZERO.year());
    let year = DAY_ZERO.year() + years.rem_euclid(CYCLE_YEARS) as i16;
    let date = Date::new(year, month.try_into().ok()?, day.try_into().ok()?).ok()?;
    let day_in_cycle = date.duration_since(DAY_ZERO).as_hours() / 24;
    Some(day_in_cycle + years.div_euclid(CYCLE_YEARS) * CYCLE_DAYS)
}

/// Adds months to a day number, clamping to the last day of a shorter month.
pub(super) fn add_months(day: i64, months: i32) -> Option<i64> {
    let start = Civil::of(day);
    let months = start.year * 12 + start.month - 1 + i64::from(months);
    let first = day_number(months.div_euclid(12), months.rem_euclid(12) + 1, 1)?;
    Some(first + start.day.min(Civil::of(first).days_in_month()) - 1)
}

/// The date with this day number, if it is in range.
pub fn checked_date(day: i64) -> Option<i32> {
    DATE_DAYS.contains(&day).then_some(day as i32)
}

/// The timestamp that lies `micros` after the start of `day`, if it is in range.
pub fn checked_timestamp(day: i64, micros: i64) -> Option<i64> {
    let timestamp = day.checked_mul(MICROS_PER_DAY)?.checked_add(micros)?;
    TIMESTAMP_DAYS.contains(&split(timestamp).day).then_some(timestamp)
}

/// Splits a timestamp into its day number and its time of day.
pub(crate) fn split(timestamp: i64) -> DayAndTime {
    DayAndTime {
        day: timestamp.div_euclid(MICROS_PER_DAY),
        micros: timestamp.rem_euclid(MICROS_PER_DAY),
    }
}

pub fn is_finite(timestamp: i64) -> bool {
    !matches!(timestamp, i64::MIN | i64::MAX)
}

/// The position of a date among timestamps. A date after the last timestamp precedes `infinity`.
pub fn midnight_micros(day: i32) -> i64 {
    match day {
        i32::MAX => i64::MAX,
        _ => i64::from(day).saturating_mul(MICROS_PER_DAY).min(i64::MAX - 1),
    }
}

/// Formats a date. The text of any `time` goes before the era, as in `0044-03-15 12:00:00 BC`.
fn format_day(day: i64, time: &str) -> String {
    let Civil { year, month, day, .. } = Civil::of(day);
    let era = if year > 0 { "" } else { " BC" };
    format!("{:04}-{month:02}-{day:02}{time}{era}", period_number(year, 1).abs())
}

pub(crate) fn format_date(day: i32) -> String {
    match day {
        i32::MIN => "-infinity".into(),
        i32::MAX => "infinity".into(),
        _ => format_day(day.into(), ""),
    }
}

pub(crate) fn format_timestamp(timestamp: i64, zone: &str) -> String {
    let DayAndTime { day, micros } = split(timestamp);
    match timestamp {
        i64::MIN => "-infinity".into(),
        i64::MAX => "infinity".into(),
        _ => format_day(day, &format!(" {}{zone}", format_time(micros))),
    }
}

/// Formats the magnitude of `micros`.
pub(crate) fn format_time(micros: i64) -> String {
    let seconds = (micros / MICROS_PER_SECOND).abs();
    let text = format!("{:02}:{:02}:{:02}", seconds / 3_600, seconds / 60 % 60, seconds % 60);
    match (micros % MICROS_PER_SECOND).abs() {
        0 => text,
        fraction => text + format!(".{fraction:06}").trim_end_matches('0'),
    }
}

#[cfg(test)]
mod tests {
    use super::{Civil, DATE_DAYS, day_number};

    #[test]
    fn day_numbers_round_trip_across_cycles() {
        for number in (-800_000..200_000).step_by(97).chain(DATE_DAYS.step_by(1_000_003)) {
            let Civil { year, month, day, .. } = Civil::of(number);
            assert_eq!(day_number(year, month, day), Some(number));
        }
        assert_eq!(day_number(-4_713, 11, 24), Some(DATE_DAYS.start));
        assert_eq!(day_number(5_874_898, 1, 1), Some(DATE_DAYS.end));
        assert_eq!(day_number(2_023, 2, 29), None);
    }
}
