//! Parses intervals in the three formats that PostgreSQL accepts:
//!
//! ```text
//! PostgreSQL      1 year 2 months 3 days 04:05:06
//! SQL standard    1-2 3 04:05:06
//! ISO 8601        P1Y2M3DT4H5M6S, or P0001-02-03T04:05:06
//! ```
//!
//! Each format is a list of quantities, which are added to a `Sum`. The first two formats are read
//! from right to left, because the unit of a number is decided by what follows it. In `3 04:05:06`,
//! for example, the 3 counts days because a time comes next.

use super::InputError::{FieldOverflow, InvalidFormat};
use super::calendar::MICROS_PER_DAY;
use super::lexer::{
    Field, SplitNumber, parse_integer, parse_time, skip, split_fields, split_fraction,
};
use super::unit::Length;
use super::{InputResult, Interval, IntervalQualifier, Unit};
use core::ops::RangeInclusive;

const MINUTE_TO_SECOND: IntervalQualifier =
    IntervalQualifier { largest: Unit::Minute, smallest: Unit::Second };

/// The sum of the quantities read so far.
#[derive(Default)]
pub(super) struct Sum {
    years: i32,
    months: i32,
    days: i32,
    micros: i64,
    /// One bit for each `Unit`, which may appear only once.
    seen_units: u16,
}

pub(super) fn parse(text: &str, qualifier: IntervalQualifier) -> InputResult<Sum> {
    let mut sum = Sum::default();
    match text.strip_prefix('P').filter(|rest| !rest.is_empty()) {
        Some(text) => {
            let (date, time) = text.split_once('T').unwrap_or((text, ""));
            sum.read_iso(date, [Unit::Year, Unit::Month, Unit::Day])?;
            sum.read_iso(time, [Unit::Hour, Unit::Minute, Unit::Second])?;
        }
        None => sum.read_fields(&split_fields(&text.to_ascii_lowercase())?, qualifier)?,
    }
    Ok(sum)
}

/// Adds `amount` to `total`. As in PostgreSQL, both the amount and the sum must fit the field.
fn add_to<T: Copy + Into<i128> + TryFrom<i128>>(total: &mut T, amount: i128) -> InputResult<()> {
    if T::try_from(amount).is_err() {
        return Err(FieldOverflow);
    }
    *total = T::try_from((*total).into() + amount).map_err(|_| FieldOverflow)?;
    Ok(())
}

impl Sum {
    pub(super) fn to_interval(&self) -> Option<Interval> {
        let months = i64::from(self.years) * 12 + i64::from(self.months);
        Interval::from_parts(months, self.days.into(), self.micros)
    }

    /// Reads from right to left, so that each unit precedes its number.
    fn read_fields(
        &mut self,
        fields: &[Field<'_>],
        qualifier: IntervalQualifier,
    ) -> InputResult<()> {
        // The unit of the next number, or `None` where a number has to bring its own.
        let mut unit = Some(qualifier.smallest);
        for field in fields.iter().rev() {
            let (sign, text) = match *field {
                Field::Word("ago") => {
                    unit = None;
                    continue;
                }
                Field::Word(word) => {
                    unit = Some(Unit::from_name(word).ok_or(InvalidFormat)?);
                    continue;
                }
                Field::Signed(sign, text) => (sign, text),
                Field::Number(text) | Field::Time(text) | Field::Compound(text) => (1, text),
            };
            if text.contains(':') {
                self.claim(Unit::Microsecond..=Unit::Hour)?;
                let prefers_minutes = qualifier == MINUTE_TO_SECOND;
                // As in PostgreSQL, this overwrites the half day in `1:00 1.5 days`.
                self.micros = sign * parse_time(text, prefers_minutes)?;
                unit = Some(Unit::Day);
            } else {
                unit = Some(self.read_number(sign, text, unit)?);
            }
        }
        if fields.contains(&Field::Word("ago")) {
            self.negate().ok_or(FieldOverflow)?;
        }
        if self.seen_units == 0 { Err(InvalidFormat) } else { Ok(()) }
    }

    /// Adds a number of `unit`, or the SQL standard's `years-months`. Returns the unit of a bare
    /// number to the left of this one.
    fn read_number(&mut self, sign: i64, text: &str, unit: Option<Unit>) -> InputResult<Unit> {
        let (whole, fraction, unit) = if let Some((years, months)) = text.split_once('-') {
            let months @ 0..12 = parse_integer(months)? else { return Err(FieldOverflow) };
            (i128::from(parse_integer(years)?) * 12 + i128::from(months), 0.0, Unit::Month)
        } else {
            let unit = unit.ok_or(InvalidFormat)?;
            let SplitNumber { whole: digits, fraction } = split_fraction(text)?;
            // The magnitude of the smallest value exceeds `i64::MAX`.
            let whole = digits.parse::<u64>().map(i128::from);
            (whole.or_else(|_| parse_integer(digits).map(i128::from))?, fraction, unit)
        };
        // Fractional seconds already give the milliseconds and microseconds.
        let has_subseconds = unit == Unit::Second && fraction != 0.0;
        self.add(i128::from(sign) * whole, sign as f64 * fraction, unit)?;
        self.claim(if has_subseconds { Unit::Microsecond..=unit } else { unit..=unit })?;
        // In `3 4 hours`, the 3 counts days. Any other unit would repeat, which `claim` rejects.
        Ok(if unit == Unit::Hour { Unit::Day } else { unit })
    }

    /// Marks `units` as seen, and fails if one of them already was.
    fn claim(&mut self, units: RangeInclusive<Unit>) -> InputResult<()> {
        // All bits from the first unit through the last.
        let bits = (2 << *units.end() as u16) - (1 << *units.start() as u16);
        let is_repeated = self.seen_units & bits != 0;
        self.seen_units |= bits;
        if is_repeated { Err(InvalidFormat) } else { Ok(()) }
    }

    fn negate(&mut self) -> Option<()> {
        for field in [&mut self.years, &mut self.months, &mut self.days] {
            *field = field.checked_neg()?;
        }
        self.micros = self.micros.checked_neg()?;
        Some(())
    }

    /// Adds `whole + fraction` of `unit`. Fractional years round to months, and other fractions
    /// spill into smaller units.
    fn add(&mut self, whole: i128, fraction: f64, unit: Unit) -> InputResult<()> {
        match (unit, unit.length()) {
            // Quarters are a field of EXTRACT, but not a unit of intervals.
            (Unit::Quarter, _) => Err(InvalidFormat),
            (Unit::Month, _) => {
                add_to(&mut self.months, whole)?;
                self.add_real(fraction * 30.0, Unit::Day)
            }
            (Unit::Week, _) => {
                add_to(&mut self.days, whole * 7)?;
                self.add_real(fraction * 7.0, Unit::Day)
            }
            (Unit::Day, _) => {
                add_to(&mut self.days, whole)?;
                self.add_micros(fraction * MICROS_PER_DAY as f64)
            }
            (_, Length::Months(months)) => {
                add_to(&mut self.years, whole * i128::from(months) / 12)?;
                add_to(&mut self.months, libm::rint(fraction * months as f64) as i128)
            }
            (_, Length::Micros(micros)) => {
                add_to(&mut self.micros, whole * i128::from(micros))?;
                self.add_micros(fraction * micros as f64)
            }
        }
    }

    /// Rounds to whole microseconds, with ties toward zero as in PostgreSQL.
    fn add_micros(&mut self, micros: f64) -> InputResult<()> {
        add_to(&mut self.micros, micros as i128 + libm::rint(micros % 1.0) as i128)
    }

    fn add_real(&mut self, number: f64, unit: Unit) -> InputResult<()> {
        self.add(number as i128, number % 1.0, unit)
    }

    /// Reads the date or the time of an ISO 8601 duration, such as `1Y2M` or `04:05:06`. `units`
    /// are the three units of that half, of which the largest comes first.
    fn read_iso(&mut self, mut text: &str, units: [Unit; 3]) -> InputResult<()> {
        if text.ends_with(|ch: char| !ch.is_ascii_alphabetic()) {
            return self.read_iso_positional(text, units);
        }
        let [largest, middle, smallest] = units;
        let is_date = largest == Unit::Year;
        while !text.is_empty() {
            let number = take_iso_number(&mut text)?;
            let unit = match text.bytes().next() {
                Some(b'Y') if is_date => largest,
                Some(b'H') if !is_date => largest,
                // `M` stands for months in the date, and for minutes in the time.
                Some(b'M') => middle,
                Some(b'D') if is_date => smallest,
                Some(b'S') if !is_date => smallest,
                Some(b'W') if is_date => Unit::Week,
                _ => return Err(InvalidFormat),
            };
            self.add_real(number, unit)?;
            text = &text[1..];
        }
        Ok(())
    }

    /// Reads a half without unit letters: `0001-02-03` or `04:05:06`, or the same without
    /// separators.
    fn read_iso_positional(&mut self, mut text: &str, units: [Unit; 3]) -> InputResult<()> {
        let is_date = units[0] == Unit::Year;
        let (separator, compact_width, fraction_unit) = if is_date {
            ('-', "yyyymmdd".len(), Unit::Day)
        } else {
            (':', "hhmmss".len(), Unit::Microsecond)
        };
        // The compact form is a single number of exactly that many digits before any fraction.
        let mut rest = text;
        let number = take_iso_number(&mut rest)?;
        if rest.is_empty()
            && skip(text.trim_start_matches('-'), 0, u8::is_ascii_digit, "") == compact_width
        {
            let digits = number as i128;
            let parts = [digits / 10_000, digits / 100 % 100, digits % 100];
            for (part, unit) in parts.into_iter().zip(units) {
                self.add(part, /* fraction */ 0.0, unit)?;
            }
            return self.add(/* whole */ 0, number % 1.0, fraction_unit);
        }
        for unit in units {
            let number = take_iso_number(&mut text)?;
            self.add_real(number, unit)?;
            if text.is_empty() {
                return Ok(());
            }
            text = text.strip_prefix(separator).ok_or(InvalidFormat)?;
        }
        Err(InvalidFormat)
    }
}

/// Consumes the number at the start of `text`.
fn take_iso_number(text: &mut &str) -> InputResult<f64> {
    let mut end = skip(text, usize::from(text.starts_with('-')), u8::is_ascii_digit, ".");
    if text[end..].starts_with(['e', 'E']) {
        end = skip(text, end + 1, u8::is_ascii_digit, "+-");
    }
    let number: f64 = text[..end].parse().map_err(|_| InvalidFormat)?;
    *text = &text[end..];
    // Beyond this magnitude, a double no longer holds every integer digit.
    if number.abs() > 1e15 { Err(FieldOverflow) } else { Ok(number) }
}
