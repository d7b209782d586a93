//! The INTERVAL type, with its arithmetic, order and output format.
//!
//! As in PostgreSQL, months, days and microseconds are kept apart, because the length of a month
//! depends on the date to which it is added. Where one unit has to be converted to another, a month
//! counts as 30 days and a day as 24 hours. For example, `1 month` equals `30 days`, and half of it
//! is `15 days`.

use super::Unit;
use super::calendar::{MICROS_PER_DAY, MICROS_PER_SECOND, SECONDS_PER_DAY, format_time};
use super::unit::Length;
use alloc::format;
use alloc::string::String;
use core::cmp::Ordering;

/// The fields to which an interval literal is restricted, as in `INTERVAL '1 2:03' DAY TO MINUTE`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IntervalQualifier {
    pub largest: Unit,
    pub smallest: Unit,
}

impl IntervalQualifier {
    /// The meaning of a literal without a qualifier.
    pub const ALL_FIELDS: Self = Self { largest: Unit::Year, smallest: Unit::Second };
}

/// A length of time. Each field has its own sign, as in `1 month -2 days`. Equality compares
/// `total_micros`, so equal intervals can still have different effects on a date.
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

    /// Returns `None` if the months or days overflow.
    pub fn from_parts(months: i64, days: i64, micros: i64) -> Option<Self> {
        Some(Self { months: i32::try_from(months).ok()?, days: i32::try_from(days).ok()?, micros })
    }

    #[must_use]
    pub fn checked_add(self, other: Self) -> Option<Self> {
        let months = i64::from(self.months) + i64::from(other.months);
        let days = i64::from(self.days) + i64::from(other.days);
        Self::from_parts(months, days, self.micros.checked_add(other.micros)?)
    }

    #[must_use]
    pub fn checked_neg(self) -> Option<Self> {
        Self::from_parts(-i64::from(self.months), -i64::from(self.days), self.micros.checked_neg()?)
    }

    /// The interval of this length, with whole days in `days`. Compare `from_time`.
    #[must_use]
    pub fn from_micros(micros: i64) -> Self {
        Self { months: 0, days: (micros / MICROS_PER_DAY) as i32, micros: micros % MICROS_PER_DAY }
    }

    /// Applies `scale`, a multiplication or division, to each field. Fractions of months and days
    /// spill into the next smaller unit. For example, `1 month 1 day` times 1.5 has 1.5 months and
    /// 1.5 days, and so is `1 month 16 days 12:00:00`. Returns `None` on overflow.
    #[must_use]
    pub fn scaled(self, scale: &dyn Fn(f64) -> f64) -> Option<Self> {
        let (months, days) = (scale(f64::from(self.months)), scale(f64::from(self.days)));
        let fits = |number: f64| number.is_finite() && i32::try_from(number as i64).is_ok();
        if !fits(months) || !fits(days) {
            return None;
        }
        let whole = |number: f64| (number as i64) as f64;
        let spilled_days = round_to_six_decimals((months - whole(months)) * 30.0);
        // Both the days and the days from the months may leave a fraction, which becomes time.
        let day_fraction = days - whole(days) + spilled_days - whole(spilled_days);
        let seconds_per_day = SECONDS_PER_DAY as f64;
        let mut seconds = round_to_six_decimals(day_fraction * seconds_per_day);
        let mut whole_days = days as i64 + spilled_days as i64;
        // The two fractions can add up to a whole day.
        if seconds.abs() >= seconds_per_day {
            let carry_days = (seconds / seconds_per_day) as i64;
            whole_days += carry_days;
            seconds -= carry_days as f64 * seconds_per_day;
        }
        let micros = libm::rint(scale(self.micros as f64) + seconds * MICROS_PER_SECOND as f64);
        if !micros.is_finite() || micros.abs() >= i64::MAX as f64 {
            return None;
        }
        Self::from_parts(months as i64, whole_days, micros as i64)
    }

    /// The interval of this length, without any days.
    pub fn from_time(micros: i64) -> Self {
        Self { months: 0, days: 0, micros }
    }

    /// Drops everything smaller than `unit`.
    pub(super) fn truncated(self, unit: Unit) -> Self {
        match unit.length() {
            Length::Months(months) => {
                Self { months: self.months - self.months % months as i32, days: 0, micros: 0 }
            }
            // Hours never count as days here, even if there are more than 24 of them.
            Length::Micros(_) if unit >= Unit::Day => Self { micros: 0, ..self },
            Length::Micros(micros) => Self { micros: self.micros - self.micros % micros, ..self },
        }
    }

    /// Turns 24 hours into a day.
    pub fn justify_hours(self) -> Option<Self> {
        let micros = Self { months: 0, ..self }.total_micros();
        let day = i128::from(MICROS_PER_DAY);
        Self::from_parts(self.months.into(), (micros / day) as i64, (micros % day) as i64)
    }

    /// Turns 30 days into a month.
    pub fn justify_days(self) -> Option<Self> {
        let months_and_days = Self { micros: 0, ..self }.justify()?;
        Some(Self { micros: self.micros, ..months_and_days })
    }

    /// Turns 24 hours into a day and 30 days into a month, and gives all fields the same sign.
    pub fn justify(self) -> Option<Self> {
        let micros = self.total_micros();
        let day = i128::from(MICROS_PER_DAY);
        let days = (micros / day) as i64;
        Self::from_parts(days / 30, days % 30, (micros % day) as i64)
    }

    /// PostgreSQL's output format, such as `1 year -2 days +04:05:06`. A positive part shows its
    /// sign only after a negative one.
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
            let time = format_time(self.micros);
            text += &format!("{space}{sign}{time}");
        }
        text
    }
}

/// Removes floating-point noise.
fn round_to_six_decimals(number: f64) -> f64 {
    libm::rint(number * 1e6) / 1e6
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
