//! Combines the values that `to_date` and `to_timestamp` have read into a date and time.
//!
//! Several patterns can describe the same field, so each value is first stored under the field's
//! main pattern. For example, `Mon` and `RM` both end up as `MM`. The date is then computed from
//! the first of these that is present: a Julian day (`J`), an ISO week date (`IW`, `ID`, `IDDD`),
//! or a Gregorian date. Missing fields take their first value, so `YYYY` alone means January 1.
//! PostgreSQL's manual lists the patterns under "Data Type Formatting Functions".

use super::invalid;
use crate::SqlResult;
use crate::datetime::calendar::{
    Civil, DayAndTime, JULIAN_EPOCH_DAY, MICROS_PER_SECOND, day_number,
};
use crate::datetime::out_of_range;
use alloc::collections::BTreeMap;
use alloc::format;

/// The value of PM and of BC, which the reader finds as the second word after AM and AD.
const SECOND_WORD: i64 = 2;

/// The values of the patterns that have been read so far.
#[derive(Default)]
pub(super) struct Fields {
    /// Keyed by the main pattern of each field. As in PostgreSQL, zero counts as absent.
    values: BTreeMap<&'static str, i64>,
    /// The zone's offset has a minus sign.
    pub(super) is_west: bool,
    is_twelve_hour: bool,
    /// A pattern of the ISO week date has been read. It cannot be combined with a Gregorian one.
    is_iso: bool,
    is_gregorian: bool,
    /// The year's pattern has at most two digits, so `CC` may supply the century.
    has_short_year: bool,
}

/// The year nearest to 2020 that ends in the given digits. Two digits give a year from 1970 to
/// 2069, and three a year from 1520 to 2519.
fn complete_year(digits: i64) -> i64 {
    let base = match digits {
        ..70 | 100..520 => 2_000,
        70..100 => 1_900,
        _ => 1_000,
    };
    base + digits
}

/// The microseconds in a fraction of a second that was written with `length` digits. The digits
/// stand after the decimal point, so `MS` reads both `5` and `500` as half a second.
fn fraction_micros(name: &str, digits: i64, length: usize) -> SqlResult<i64> {
    // The microseconds that the last of so many digits stands for.
    let digit_micros = |length: usize| 10_i64.pow(6 - length.min(6) as u32);
    let micros = digits * digit_micros(if name == "MS" { length.min(3) } else { length });
    // `FF1` to `FF6` round to that many digits.
    let step = digit_micros(name[2..].parse().unwrap_or(6));
    let rounded = (micros + step / 2) / step * step;
    if (0..MICROS_PER_SECOND).contains(&micros) { Ok(rounded) } else { Err(out_of_range()) }
}

impl Fields {
    fn get(&self, key: &str) -> Option<i64> {
        self.values.get(key).copied().filter(|value| *value != 0)
    }

    /// Stores the value of the pattern `name`, which was read from `length` characters.
    pub(super) fn set(&mut self, name: &'static str, value: i64, length: usize) -> SqlResult<()> {
        let (key, value) = match name {
            "YYYY" | "IYYY" | "Y,YYY" => ("YYYY", value),
            "YYY" | "YY" | "Y" | "IYY" | "IY" | "I" => {
                self.has_short_year = name.len() <= 2;
                ("YYYY", if length < 4 { complete_year(value) } else { value })
            }
            "AM" | "A.M." | "P.M." => ("PM", value),
            "AD" | "A.D." | "B.C." => ("BC", value),
            "HH" | "HH12" => ("HH24", value),
            "MONTH" | "MON" | "RM" => ("MM", value),
            // The names are numbered from Sunday, but the ISO weekday from Monday. Sunday thus
            // turns from 1 into 7, and Monday from 2 into 1.
            "DAY" | "DY" => ("ID", (value + 5) % 7 + 1),
            "SSSSS" => ("SSSS", value),
            "MS" => (name, fraction_micros(name, value, length)?),
            _ if name == "US" || name.starts_with("FF") => {
                ("US", fraction_micros(name, value, length)?)
            }
            _ => (name, value),
        };
        self.is_twelve_hour |= key == "PM" || matches!(name, "HH" | "HH12");
        // The patterns of the ISO week date are those that start with `I`. `name` is tested, since
        // `IYYY` shares its key with `YYYY`, and the names of weekdays share theirs with `ID`.
        self.is_iso |= name.starts_with('I');
        let is_year_or_week = name.starts_with(['Y', 'W']);
        let is_month_or_day = matches!(key, "MM" | "D" | "DD" | "DDD");
        self.is_gregorian |= is_year_or_week || is_month_or_day;
        if self.is_iso && self.is_gregorian {
            return Err(invalid("invalid combination of date conventions"));
        }
        if self.values.insert(key, value).is_some_and(|old| old != 0 && old != value) {
            return Err(invalid(&format!("conflicting values for \"{name}\" field")));
        }
        Ok(())
    }

    pub(super) fn resolve(&self) -> SqlResult<DayAndTime> {
        if self.is_twelve_hour && !matches!(self.get("HH24"), Some(1..=12)) {
            return Err(invalid("hour is invalid for the 12-hour clock"));
        }
        let counts_from_new_year = ["DDD", "IDDD", "WW"].iter().any(|key| self.get(key).is_some());
        if counts_from_new_year && self.year().is_none() {
            return Err(invalid("cannot calculate day of year without year information"));
        }
        let (day, micros) = self.day().zip(self.time()).ok_or_else(out_of_range)?;
        Ok(DayAndTime { day, micros })
    }

    /// The year, in which 0 is 1 BC, or `None` if none was given.
    fn year(&self) -> Option<i64> {
        let year = match (self.get("YYYY"), self.get("CC")) {
            (year, Some(century)) if year.is_none() || self.has_short_year => {
                // A century runs from its year 01 to the next 00, so 00 counts as 100.
                let in_century = (year.unwrap_or(1) - 1).rem_euclid(100) + 1;
                century.signum() * ((century.abs() - 1) * 100 + in_century)
            }
            (year, _) => year?,
        };
        let year = if self.get("BC") == Some(SECOND_WORD) { -year } else { year };
        // The input has no year 0, so its year -1 is our year 0.
        Some(year + i64::from(year < 0))
    }

    /// The day number, or `None` if there is no such date.
    fn day(&self) -> Option<i64> {
        if let Some(julian) = self.get("J") {
            return Some(julian + JULIAN_EPOCH_DAY);
        }
        let year = self.year().unwrap_or(0);
        // The one-based position of the first day of the week that the pattern `key` gives.
        let week_start = |key| self.get(key).map(|week| week * 7 - 6);
        let iso_weekday = self.get("ID").unwrap_or(1).min(7);
        let by_iso_week = week_start("IW").map(|monday| monday + iso_weekday - 1);
        if let Some(iso_day) = by_iso_week.or(self.get("IDDD")) {
            // January 4 is always in week 1. Subtracting its weekday gives the Sunday before that
            // week, from which `iso_day` counts.
            let anchor = day_number(year, 1, 4)?;
            return Some(anchor - Civil::of(anchor).iso_weekday() + iso_day);
        }
        let day_of_year = week_start("WW").or(self.get("DDD")).unwrap_or(1);
        let by_day_of_year = Civil::of(day_number(year, 1, 1)? + day_of_year - 1);
        // As in PostgreSQL, a month or day of 1 gives way to the day of the year.
        let month = self.get("MM").filter(|month| *month != 1).unwrap_or(by_day_of_year.month);
        let day_of_month = week_start("W").or(self.get("DD"));
        let day = day_of_month.filter(|day| *day != 1).unwrap_or(by_day_of_year.day);
        // A day of the year that runs over into another year is invalid.
        if by_day_of_year.year != year {
            return None;
        }
        day_number(year, month, day)
    }

    /// The microseconds since midnight in UTC, or `None` if a field is out of range.
    fn time(&self) -> Option<i64> {
        let field = |key, default, limit| {
            Some(self.get(key).unwrap_or(default)).filter(|value| (0..limit).contains(value))
        };
        // `SSSS`, the seconds since midnight, supplies the fields that were not given themselves.
        let total = self.get("SSSS").unwrap_or(0);
        let mut hour = field("HH24", total / 3_600, 24)?;
        if self.is_twelve_hour {
            hour = hour % 12 + if self.get("PM") == Some(SECOND_WORD) { 12 } else { 0 };
        }
        let offset = field("TZH", 0, 16)? * 60 + field("TZM", 0, 60)?;
        let minutes = hour * 60 + field("MI", total / 60 % 60, 60)?;
        let minutes = if self.is_west { minutes + offset } else { minutes - offset };
        let seconds = minutes * 60 + field("SS", total % 60, 60)?;
        let fraction = self.get("MS").unwrap_or(0) + self.get("US").unwrap_or(0);
        // `FF1` can round up to a whole second, but `MS` and `US` must not add up to one.
        let overflows = self.get("MS").is_some() && fraction >= MICROS_PER_SECOND;
        (!overflows).then_some(seconds * MICROS_PER_SECOND + fraction)
    }
}
