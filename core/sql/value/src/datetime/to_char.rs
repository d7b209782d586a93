//! The function `to_char` for timestamps and intervals.
//!
//! The value is broken into its fields once, and each pattern of the template prints one of them as
//! a number or a word. For example, `FMDDth Mon YYYY` gives `31st Jan 2024`. The parent module
//! defines the terms.

use super::Interval;
use super::calendar::{
    Civil, DayAndTime, JULIAN_EPOCH_DAY, MICROS_PER_HOUR, MICROS_PER_MINUTE, MICROS_PER_SECOND,
    MONTHS, WEEKDAYS, is_finite, period_number, split,
};
use super::template::{Case, Item, Pattern, ROMAN_MONTHS, parse_template};
use crate::error::unsupported;
use crate::{SqlResult, Value};
use alloc::format;
use alloc::string::String;

/// The value of a pattern, and the width to which it is padded.
struct Padded<T> {
    value: T,
    width: usize,
}

/// The parts of the timestamp or interval that is being printed.
struct Fields {
    year: i64,
    month: i64,
    day: i64,
    micros: i64,
    /// `None` for an interval.
    day_number: Option<i64>,
    zone: &'static str,
}

/// As in PostgreSQL, the result is NULL for an empty template or an infinite timestamp.
pub fn to_char(value: &Value, template: &str) -> SqlResult<Value> {
    let fields = match *value {
        _ if template.is_empty() => return Ok(Value::Null),
        Value::Timestamp(timestamp) if is_finite(timestamp) => Fields::of_timestamp(timestamp, ""),
        Value::TimestampTz(timestamp) if is_finite(timestamp) => {
            Fields::of_timestamp(timestamp, "UTC")
        }
        Value::Interval(interval) => Fields::of_interval(interval),
        Value::Time(micros) => Fields::of_interval(Interval::from_time(micros)),
        _ => return Ok(Value::Null),
    };
    let mut text = String::new();
    for item in parse_template(template)? {
        match item {
            Item::Separator(ch) | Item::Literal(ch) => text.push(ch),
            Item::Pattern(pattern) => text += &fields.format(pattern)?,
        }
    }
    Ok(Value::text(&text))
}

fn in_case(text: &str, case: Case) -> String {
    match case {
        Case::Upper => text.to_ascii_uppercase(),
        Case::Lower => text.to_ascii_lowercase(),
        Case::Title => text.into(),
    }
}

fn ordinal_suffix(number: i64) -> &'static str {
    let (tens, units) = (number.abs() / 10 % 10, number.abs() % 10);
    match units {
        _ if tens == 1 => "th",
        1 => "st",
        2 => "nd",
        3 => "rd",
        _ => "th",
    }
}

fn format_number(number: i64, width: usize, pattern: Pattern) -> String {
    let digits = match pattern.name {
        "Y,YYY" => format!("{},{:03}", number / 1_000, number % 1_000),
        // The leading zeros of a fraction are significant, so they stay even without padding.
        name if name.starts_with("FF") || matches!(name, "MS" | "US") => {
            format!("{number:0width$}")
        }
        _ if !pattern.is_padded => format!("{number}"),
        name => {
            // As in PostgreSQL, a minus sign widens every field but DD.
            let width = width + usize::from(number < 0 && name != "DD");
            format!("{number:0width$}")
        }
    };
    let suffix = pattern.ordinal.map(|case| in_case(ordinal_suffix(number), case));
    digits + &suffix.unwrap_or_default()
}

/// `YYYY` shows the whole year, and shorter patterns its last digits.
fn year_digits(year: i64, width: usize) -> i64 {
    if width < 4 { year % 10_i64.pow(width as u32) } else { year }
}

impl Fields {
    fn of_timestamp(timestamp: i64, zone: &'static str) -> Self {
        let DayAndTime { day: number, micros } = split(timestamp);
        let Civil { year, month, day, .. } = Civil::of(number);
        Self {
            year: period_number(year, 1).abs(),
            month,
            day,
            micros,
            day_number: Some(number),
            zone,
        }
    }

    fn of_interval(Interval { months, days, micros }: Interval) -> Self {
        let (year, month) = ((months / 12).into(), (months % 12).into());
        Self { year, month, day: days.into(), micros, day_number: None, zone: "" }
    }

    fn format(&self, pattern: Pattern) -> SqlResult<String> {
        if let Some(Padded { value: number, width }) = self.number(pattern.name) {
            return Ok(format_number(number, width, pattern));
        }
        let Padded { value: word, width } = self.word(pattern).ok_or_else(|| {
            unsupported(format_args!("format pattern {} for an interval", pattern.name))
        })?;
        let width = if pattern.is_padded { width } else { 0 };
        Ok(format!("{:width$}", in_case(word, pattern.case)))
    }

    /// Returns `None` if the pattern is not numeric, or needs a date that an interval lacks.
    fn number(&self, name: &str) -> Option<Padded<i64>> {
        let hour = self.micros / MICROS_PER_HOUR;
        let fraction = |digits: usize| {
            (self.micros % MICROS_PER_SECOND / 10_i64.pow(6 - digits as u32), digits)
        };
        let civil = self.day_number.map(Civil::of);
        let (value, width) = match name {
            "HH" | "HH12" => (if hour % 12 == 0 { 12 } else { hour % 12 }, 2),
            "HH24" => (hour, 2),
            "MI" => (self.micros / MICROS_PER_MINUTE % 60, 2),
            "SS" => (self.micros / MICROS_PER_SECOND % 60, 2),
            "SSSS" | "SSSSS" => (self.micros / MICROS_PER_SECOND, 0),
            "MS" => fraction(3),
            "US" => fraction(6),
            "Y,YYY" | "YYYY" | "YYY" | "YY" | "Y" => {
                (year_digits(self.year, name.len()), name.len())
            }
            "MM" => (self.month, 2),
            "DD" => (self.day, 2),
            "W" => ((self.day - 1) / 7 + 1, 0),
            "IYYY" | "IYY" | "IY" | "I" => {
                let iso_year = period_number(civil?.iso_year(), 1).abs();
                (year_digits(iso_year, name.len()), name.len())
            }
            "CC" => (period_number(civil?.year, 100), 2),
            "Q" => ((civil?.month + 2) / 3, 0),
            "WW" => ((civil?.day_of_year() + 6) / 7, 2),
            "IW" => (civil?.iso_week(), 2),
            "DDD" => (civil?.day_of_year(), 3),
            "IDDD" => ((civil?.iso_week() - 1) * 7 + civil?.iso_weekday(), 3),
            "D" => (civil?.iso_weekday() % 7 + 1, 0),
            "ID" => (civil?.iso_weekday(), 0),
            "J" => (self.day_number? - JULIAN_EPOCH_DAY, 0),
            _ => fraction(name.strip_prefix("FF")?.parse().ok()?),
        };
        Some(Padded { value, width })
    }

    /// The text of any other pattern. Returns `None` if it needs a date that an interval lacks.
    fn word(&self, pattern: Pattern) -> Option<Padded<&'static str>> {
        let is_pm = self.micros / MICROS_PER_HOUR % 24 >= 12;
        let civil = self.day_number.map(Civil::of);
        // Names are padded to the longest of their kind: September, VIII and Wednesday.
        let (value, width) = match pattern.name {
            "FX" => ("", 0),
            "AM" | "PM" => (if is_pm { "PM" } else { "AM" }, 0),
            "A.M." | "P.M." => (if is_pm { "P.M." } else { "A.M." }, 0),
            "AD" | "BC" => (if civil?.year > 0 { "AD" } else { "BC" }, 0),
            "A.D." | "B.C." => (if civil?.year > 0 { "A.D." } else { "B.C." }, 0),
            "MONTH" => (MONTHS[civil?.month as usize - 1], 9),
            "MON" => (&MONTHS[civil?.month as usize - 1][..3], 0),
            "RM" => (ROMAN_MONTHS[civil?.month as usize - 1], 4),
            "DAY" => (WEEKDAYS[civil?.iso_weekday() as usize % 7], 9),
            "DY" => (&WEEKDAYS[civil?.iso_weekday() as usize % 7][..3], 0),
            // The remaining patterns show the zone, which is always UTC.
            _ if civil.is_none() => return None,
            "OF" if !pattern.is_padded => ("+0", 0),
            "OF" | "TZH" => ("+00", 0),
            "TZM" => ("00", 0),
            _ => (self.zone, 0),
        };
        Some(Padded { value, width })
    }
}
