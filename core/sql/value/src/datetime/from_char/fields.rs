//! Combines the values of template patterns into a date and time.

use super::invalid;
use crate::SqlResult;
use crate::datetime::calendar::{Civil, JULIAN_EPOCH_DAY, MICROS_PER_SECOND, day_number};
use crate::datetime::out_of_range;
use alloc::collections::BTreeMap;
use alloc::format;

#[derive(Default)]
pub(super) struct Fields {
    /// Keyed by the main pattern of each field. As in PostgreSQL, zero counts as absent.
    values: BTreeMap<&'static str, i64>,
    pub(super) is_west: bool,
    is_twelve_hour: bool,
    is_iso: bool,
    is_gregorian: bool,
    has_short_year: bool,
}

/// The year nearest to 2020 that ends in the given digits.
fn complete_year(digits: i64) -> i64 {
    digits
        + match digits {
            ..70 | 100..520 => 2_000,
            70..100 => 1_900,
            _ => 1_000,
        }
}

/// The microseconds in a fraction that was written with `length` digits.
fn fraction_micros(name: &str, digits: i64, length: usize) -> SqlResult<i64> {
    let scale = |length: usize| 10_i64.pow(6 - length.min(6) as u32);
    let micros = digits * scale(if name == "MS" { length.min(3) } else { length });
    let step = scale(name[2..].parse().unwrap_or(6));
    let rounded = (micros + step / 2) / step * step;
    if (0..MICROS_PER_SECOND).contains(&micros) { Ok(rounded) } else { Err(out_of_range()) }
}

impl Fields {
    fn get(&self, key: &str) -> Option<i64> {
        self.values.get(key).copied().filter(|it| *it != 0)
    }

    /// `length` is the number of characters that `value` was read from.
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
            "DAY" | "DY" => ("ID", (value + 5) % 7 + 1),
            "SSSSS" => ("SSSS", value),
            "MS" => (name, fraction_micros(name, value, length)?),
            _ if name == "US" || name.starts_with("FF") => {
                ("US", fraction_micros(name, value, length)?)
            }
            _ => (name, value),
        };
        self.is_twelve_hour |= key == "PM" || matches!(name, "HH" | "HH12");
        self.is_iso |= name.starts_with('I');
        self.is_gregorian |= name.starts_with(['Y', 'W']) || key == "MM" || key.starts_with('D');
        if self.is_iso && self.is_gregorian {
            return Err(invalid("invalid combination of date conventions"));
        }
        if self.values.insert(key, value).is_some_and(|old| old != 0 && old != value) {
            return Err(invalid(&format!("conflicting values for \"{name}\" field")));
        }
        Ok(())
    }

    pub(super) fn resolve(&self) -> SqlResult<(i64, i64)> {
        if self.is_twelve_hour && !self.get("HH24").is_some_and(|it| (1..=12).contains(&it)) {
            return Err(invalid("hour is invalid for the 12-hour clock"));
        }
        if self.year().is_none() && ["DDD", "IDDD", "WW"].iter().any(|it| self.get(it).is_some()) {
            return Err(invalid("cannot calculate day of year without year information"));
        }
        self.day().zip(self.time()).ok_or_else(out_of_range)
    }

    fn year(&self) -> Option<i64> {
        let year = match (self.get("YYYY"), self.get("CC")) {
            (year, Some(century)) if year.is_none() || self.has_short_year => {
                let in_century = (year.unwrap_or(1) - 1).rem_euclid(100) + 1;
                century.signum() * ((century.abs() - 1) * 100 + in_century)
            }
            (year, _) => year?,
        };
        let year = if self.get("BC") == Some(2) { -year } else { year };
        Some(year + i64::from(year < 0))
    }

    fn day(&self) -> Option<i64> {
        if let Some(julian) = self.get("J") {
            return Some(julian + JULIAN_EPOCH_DAY);
        }
        let year = self.year().unwrap_or(0);
        let week_start = |key| self.get(key).map(|week| week * 7 - 6);
        let by_iso_week = week_start("IW").map(|it| it + self.get("ID").unwrap_or(1).min(7) - 1);
        if let Some(iso_day) = by_iso_week.or(self.get("IDDD")) {
            // January 4 is always in week 1.
            let anchor = day_number(year, 1, 4)?;
            return Some(anchor - Civil::of(anchor).iso_weekday() + iso_day);
        }
        let day_of_year = week_start("WW").or(self.get("DDD")).unwrap_or(1);
        let default = Civil::of(day_number(year, 1, 1)? + day_of_year - 1);
        let month = self.get("MM").filter(|it| *it != 1).unwrap_or(default.month);
        let day = week_start("W").or(self.get("DD")).filter(|it| *it != 1).unwrap_or(default.day);
        day_number(year, month, day).filter(|_| default.year == year)
    }

    fn time(&self) -> Option<i64> {
        let field = |key, default, limit| {
            Some(self.get(key).unwrap_or(default)).filter(|it| (0..limit).contains(it))
        };
        let total = self.get("SSSS").unwrap_or(0);
        let mut hour = field("HH24", total / 3_600, 24)?;
        if self.is_twelve_hour {
            hour = hour % 12 + if self.get("PM") == Some(2) { 12 } else { 0 };
        }
        let offset = field("TZH", 0, 16)? * 60 + field("TZM", 0, 60)?;
        let minutes = hour * 60 + field("MI", total / 60 % 60, 60)?;
        let minutes = if self.is_west { minutes + offset } else { minutes - offset };
        let seconds = minutes * 60 + field("SS", total % 60, 60)?;
        Some(
            seconds * MICROS_PER_SECOND + self.get("MS").unwrap_or(0) + self.get("US").unwrap_or(0),
        )
    }
}
