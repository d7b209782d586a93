//! PostgreSQL intervals: independent months, days and microseconds.

use super::calendar::{MICROS_PER_DAY, MICROS_PER_SECOND, format_time, parse_fraction, parse_time};
use super::cast::{I64_SAFE_MAGNITUDE, round_even};
use alloc::format;
use alloc::string::String;
use core::cmp::Ordering;

#[derive(Clone, Copy, Debug, Default)]
pub struct Interval {
    pub months: i32,
    pub days: i32,
    pub micros: i64,
}

impl Interval {
    /// The comparison key, which assumes 30-day months.
    #[must_use]
    pub fn total_micros(self) -> i128 {
        let days = i128::from(self.months) * 30 + i128::from(self.days);
        days * i128::from(MICROS_PER_DAY) + i128::from(self.micros)
    }

    fn from_parts(months: i64, days: i64, micros: i64) -> Option<Self> {
        Some(Self { months: i32::try_from(months).ok()?, days: i32::try_from(days).ok()?, micros })
    }

    #[must_use]
    pub fn checked_add(self, other: Self) -> Option<Self> {
        let (months, days) = (
            i64::from(self.months) + i64::from(other.months),
            i64::from(self.days) + i64::from(other.days),
        );
        Self::from_parts(months, days, self.micros.checked_add(other.micros)?)
    }

    #[must_use]
    pub fn checked_neg(self) -> Option<Self> {
        Self::from_parts(-i64::from(self.months), -i64::from(self.days), self.micros.checked_neg()?)
    }

    #[must_use]
    pub fn from_micros(micros: i64) -> Self {
        Self { months: 0, days: (micros / MICROS_PER_DAY) as i32, micros: micros % MICROS_PER_DAY }
    }

    /// Scales each field; fractional months and days spill into the next smaller unit.
    #[must_use]
    pub fn scaled(self, scale: &dyn Fn(f64) -> f64) -> Option<Self> {
        let (months, days) = (scale(f64::from(self.months)), scale(f64::from(self.days)));
        let largest = f64::from(i32::MAX);
        let fits = |number: f64| number.is_finite() && number.abs() <= largest;
        if !fits(months) || !fits(days) {
            return None;
        }
        let spilled_days = round_to_six_decimals((months - (months as i64) as f64) * 30.0);
        let day_fraction =
            days - (days as i64) as f64 + spilled_days - (spilled_days as i64) as f64;
        let mut seconds = round_to_six_decimals(day_fraction * 86_400.0);
        let mut whole_days = days as i64 + spilled_days as i64;
        if seconds.abs() >= 86_400.0 {
            let carry_days = (seconds / 86_400.0) as i64;
            whole_days += carry_days;
            seconds -= carry_days as f64 * 86_400.0;
        }
        let micros = round_even(scale(self.micros as f64) + seconds * MICROS_PER_SECOND as f64);
        if !micros.is_finite() || micros.abs() > I64_SAFE_MAGNITUDE {
            return None;
        }
        Self::from_parts(months as i64, whole_days, micros as i64)
    }

    /// Parses input such as `1 year 2 mons -3 days 04:05:06`.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let mut interval = Self::default();
        let mut words = text.split_whitespace().peekable();
        let mut is_empty = true;
        while let Some(word) = words.next() {
            if word.eq_ignore_ascii_case("ago") && !is_empty && words.peek().is_none() {
                return interval.checked_neg();
            }
            is_empty = false;
            let (negative, unsigned) = match word.strip_prefix('-') {
                Some(rest) => (true, rest),
                None => (false, word.strip_prefix('+').unwrap_or(word)),
            };
            let part = if unsigned.contains(':') {
                Self { micros: parse_time(unsigned).ok()?, ..Self::default() }
            } else {
                // The unit may be attached, as in `5d`.
                let end = unsigned.find(|it: char| it != '.' && !it.is_ascii_digit());
                let (number, unit) = unsigned.split_at(end.unwrap_or(unsigned.len()));
                let unit = match (unit, words.peek()) {
                    ("", None) => "second",
                    ("", Some(next)) if next.contains(':') => return None,
                    ("", Some(_)) => words.next()?,
                    (unit, _) => unit,
                };
                Self::parse_quantity(number, unit)?
            };
            interval = interval.checked_add(if negative { part.checked_neg()? } else { part })?;
        }
        (!is_empty).then_some(interval)
    }

    fn parse_quantity(number: &str, unit: &str) -> Option<Self> {
        const MILLION: i64 = 1_000_000;
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        if whole.len() + fraction.len() == 0 {
            return None;
        }
        let whole: i64 = if whole.is_empty() { 0 } else { whole.parse().ok()? };
        let fraction_millionths = parse_fraction(fraction)?;
        let unit = unit.to_ascii_lowercase();
        // Each closure converts a unit that equals `multiplier` months, days or microseconds.
        let months = |multiplier: i64| {
            // Fractional years round to whole months; fractional months spill into days.
            let extra_months = if multiplier == 1 {
                0
            } else {
                (fraction_millionths * multiplier + MILLION / 2) / MILLION
            };
            let day_millionths = if multiplier == 1 { fraction_millionths * 30 } else { 0 };
            let interval = Self::from_parts(
                whole.checked_mul(multiplier)?.checked_add(extra_months)?,
                day_millionths / MILLION,
                0,
            )?;
            Some(Self { micros: day_millionths % MILLION * (MICROS_PER_DAY / MILLION), ..interval })
        };
        let days = |multiplier: i64| {
            let day_millionths = fraction_millionths * multiplier;
            let days = whole.checked_mul(multiplier)?.checked_add(day_millionths / MILLION)?;
            Self::from_parts(0, days, day_millionths % MILLION * (MICROS_PER_DAY / MILLION))
        };
        let micros = |multiplier: i64| {
            let fraction_micros = (i128::from(fraction_millionths) * i128::from(multiplier)
                / i128::from(MILLION)) as i64;
            Self::from_parts(0, 0, whole.checked_mul(multiplier)?.checked_add(fraction_micros)?)
        };
        match unit.as_str() {
            "century" | "centuries" => months(1_200),
            "decade" | "decades" => months(120),
            "year" | "years" | "yr" | "yrs" | "y" => months(12),
            "month" | "months" | "mon" | "mons" => months(1),
            "week" | "weeks" | "w" => days(7),
            "day" | "days" | "d" => days(1),
            "hour" | "hours" | "hr" | "hrs" | "h" => micros(3_600 * MICROS_PER_SECOND),
            "minute" | "minutes" | "min" | "mins" | "m" => micros(60 * MICROS_PER_SECOND),
            "second" | "seconds" | "sec" | "secs" | "s" => micros(MICROS_PER_SECOND),
            "millisecond" | "milliseconds" | "ms" => micros(1_000),
            "microsecond" | "microseconds" | "us" => micros(1),
            _ => None,
        }
    }

    /// PostgreSQL's output format.
    #[must_use]
    pub fn to_text(self) -> String {
        let mut text = String::new();
        let mut previous_negative = false;
        let parts = [(self.months / 12, "year"), (self.months % 12, "mon"), (self.days, "day")];
        for (value, unit) in parts.into_iter().filter(|(value, _)| *value != 0) {
            let space = if text.is_empty() { "" } else { " " };
            let sign = if previous_negative && value > 0 { "+" } else { "" };
            let plural = if value == 1 { "" } else { "s" };
            text += &format!("{space}{sign}{value} {unit}{plural}");
            previous_negative = value < 0;
        }
        if text.is_empty() || self.micros != 0 {
            let space = if text.is_empty() { "" } else { " " };
            let sign = match self.micros {
                ..0 => "-",
                _ if previous_negative => "+",
                _ => "",
            };
            let time = format_time(i64::try_from(self.micros.unsigned_abs()).unwrap_or(i64::MAX));
            text += &format!("{space}{sign}{time}");
        }
        text
    }
}

/// Removes floating-point noise.
fn round_to_six_decimals(number: f64) -> f64 {
    round_even(number * 1e6) / 1e6
}

impl Ord for Interval {
    fn cmp(&self, other: &Self) -> Ordering {
        self.total_micros().cmp(&other.total_micros())
    }
}

impl PartialOrd for Interval {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Interval {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Interval {}
