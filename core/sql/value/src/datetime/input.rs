//! Parses dates, times and timestamps, by the rules in appendix B of PostgreSQL's manual.
//!
//! PostgreSQL accepts a great many formats, so there is no grammar. The lexer splits the text into
//! fields. Each field then fills a slot of `Input`, such as the month or the zone, depending on its
//! form and on the slots that are still empty. A slot that is filled twice makes the text invalid.
//!
//! For example, in `Jan 8 99 4:05 pm`, the word fills the month. The 8 is then the day, 99 the
//! year, and the field with a colon the time. Only at the end are the slots combined, which turns
//! the year into 1999 and the time into 16:05. The parent module defines the terms.

use super::InputError::{FieldOverflow, InvalidFormat, Unsupported};
use super::calendar::{
    Civil, JULIAN_EPOCH_DAY, MICROS_PER_DAY, MICROS_PER_HOUR, MICROS_PER_SECOND, UNIX_EPOCH_DAY,
    checked_date, checked_timestamp, day_number,
};
use super::lexer::{
    Field, SplitNumber, is_weekday, month_number, parse_integer, parse_time, split_fields,
    split_fraction, to_micros,
};
use super::zone::{parse_offset, parse_zone};
use super::{InputResult, Zone};
use crate::{Type, Value};

/// Parses `text` as a value of `target`. As in PostgreSQL, a type without a time zone ignores any
/// zone in the text.
pub(super) fn parse(text: &str, target: Type) -> InputResult<Value> {
    let text = text.to_ascii_lowercase();
    let fields = split_fields(&text)?;
    let mut input = Input { is_time_only: target == Type::Time, ..Input::default() };
    match fields[..] {
        // A TIME may contain a date, which is ignored, but only directly before the time.
        [Field::Compound(_), Field::Time(_), ..] => input.read(&fields)?,
        // Otherwise, such a field is a time with an offset, as in `040506-08`.
        [Field::Compound(compound), ..] if input.is_time_only => {
            // A second hyphen makes it a date, which is no time.
            if compound.matches('-').count() > 1 {
                return Err(InvalidFormat);
            }
            let time = input.strip_offset(compound)?;
            input.read_compact_time(time)?;
            input.read(&fields[1..])?;
        }
        _ if input.is_time_only => input.read(&fields)?,
        [Field::Word("infinity")] => return Ok(infinity(target, i32::MAX, i64::MAX)),
        [Field::Signed(-1, "infinity")] => return Ok(infinity(target, i32::MIN, i64::MIN)),
        [Field::Word("epoch")] => input.set_date(UNIX_EPOCH_DAY)?,
        _ => input.read(&fields)?,
    }
    input.finish(target)
}

fn infinity(target: Type, day: i32, timestamp: i64) -> Value {
    match target {
        Type::Date => Value::Date(day),
        Type::TimestampTz => Value::TimestampTz(timestamp),
        _ => Value::Timestamp(timestamp),
    }
}

/// The parts of a date and time that have been read so far.
#[derive(Default)]
struct Input {
    /// The target type is TIME, so no date is required.
    is_time_only: bool,
    year: Option<i64>,
    month: Option<i64>,
    day: Option<i64>,
    /// `day` counts from January 1.
    is_day_of_year: bool,
    /// The date was given as a day number, so its year needs no interpretation.
    is_day_number: bool,
    /// The year has at most two digits, and so lacks its century.
    has_short_year: bool,
    has_month_name: bool,
    is_bc: Option<bool>,
    is_pm: Option<bool>,
    /// Microseconds since midnight, before AM or PM is applied.
    time: Option<i64>,
    zone: Option<Zone>,
}

fn set_once<T>(slot: &mut Option<T>, value: T) -> InputResult<()> {
    if slot.replace(value).is_some() { Err(InvalidFormat) } else { Ok(()) }
}

impl Input {
    fn read(&mut self, fields: &[Field<'_>]) -> InputResult<()> {
        let mut fields = fields.iter().copied().peekable();
        while let Some(field) = fields.next() {
            match field {
                Field::Word("j" | "jd" | "julian") => self.read_julian(fields.next())?,
                // ISO 8601 puts a `T` between the date and the time.
                Field::Word("t") => match fields.peek() {
                    Some(Field::Number(_) | Field::Time(_) | Field::Compound(_))
                        if self.expects_time() => {}
                    _ => return Err(InvalidFormat),
                },
                Field::Word(word) => self.read_word(word)?,
                Field::Time(text) => {
                    set_once(&mut self.time, parse_time(text, /* prefers_minutes */ false)?)?;
                }
                Field::Signed(sign, text) => {
                    set_once(&mut self.zone, Zone::Fixed(sign * parse_offset(text)?))?;
                }
                Field::Compound(text) => self.read_compound(text)?,
                Field::Number(text) => self.read_number(text)?,
            }
        }
        Ok(())
    }

    fn date_field_count(&self) -> usize {
        [self.year, self.month, self.day].iter().flatten().count()
    }

    fn expects_time(&self) -> bool {
        self.is_time_only || self.date_field_count() == 3
    }

    fn set_date(&mut self, day_number: i64) -> InputResult<()> {
        let Civil { year, month, day, .. } = Civil::of(day_number);
        self.is_day_number = true;
        self.set_fields(year, month, day)
    }

    fn set_fields(&mut self, year: i64, month: i64, day: i64) -> InputResult<()> {
        set_once(&mut self.year, year)?;
        set_once(&mut self.month, month)?;
        set_once(&mut self.day, day)
    }

    /// Reads a negative offset that the lexer took for part of a date, and returns the rest.
    fn strip_offset<'t>(&mut self, text: &'t str) -> InputResult<&'t str> {
        let (rest, offset) = text.split_once('-').ok_or(InvalidFormat)?;
        set_once(&mut self.zone, Zone::Fixed(-parse_offset(offset)?))?;
        Ok(rest)
    }

    /// Reads the Julian day after `J`. Its fraction is the time of day.
    fn read_julian(&mut self, field: Option<Field<'_>>) -> InputResult<()> {
        let number = match field {
            Some(Field::Number(text)) => text,
            Some(Field::Compound(text)) => self.strip_offset(text)?,
            _ => return Err(InvalidFormat),
        };
        let SplitNumber { whole: day, fraction } = split_fraction(number)?;
        if fraction > 0.0 {
            set_once(&mut self.time, (fraction * MICROS_PER_DAY as f64) as i64)?;
        }
        self.set_date(parse_integer(day)? + JULIAN_EPOCH_DAY)
    }

    fn read_word(&mut self, word: &str) -> InputResult<()> {
        if let Some(month) = month_number(word) {
            // In `8 Jan`, the number was taken for the month.
            if !self.has_month_name && self.day.is_none() {
                self.day = self.month.take_if(|number| (1..=31).contains(number));
            }
            self.has_month_name = true;
            return set_once(&mut self.month, month);
        }
        match word {
            "am" | "pm" => set_once(&mut self.is_pm, word == "pm"),
            "ad" | "bc" => set_once(&mut self.is_bc, word == "bc"),
            // PostgreSQL accepts this military slang for 00:00:00.
            "allballs" => set_once(&mut self.time, 0),
            "now" | "today" | "tomorrow" | "yesterday" => {
                Err(Unsupported("date/time strings relative to the current time"))
            }
            "y" | "m" | "d" | "h" | "mm" | "s" => Err(Unsupported("labeled date/time fields")),
            "epoch" | "infinity" => Err(Unsupported("special values among other date/time fields")),
            _ if is_weekday(word) || matches!(word, "at" | "on") => Ok(()),
            _ => match parse_zone(word) {
                // Only after a time is an unknown word likely to be a zone.
                Err(_) if self.time.is_none() => Err(InvalidFormat),
                zone => set_once(&mut self.zone, zone?),
            },
        }
    }

    /// Reads a field with separators. Before the date is known, it is the date. Afterwards it is a
    /// time with an offset, such as `040506-08`, or a zone such as `america/new_york`.
    fn read_compound(&mut self, text: &str) -> InputResult<()> {
        let follows_date = self.month.is_some() && self.day.is_some();
        let follows_bare_time = self.is_time_only && self.time.is_some();
        if !follows_date && !follows_bare_time {
            self.read_date(text)
        } else if text.starts_with(|ch: char| ch.is_ascii_digit()) {
            let time = self.strip_offset(text)?;
            self.read_compact_time(time)
        } else {
            set_once(&mut self.zone, parse_zone(text)?)
        }
    }

    /// Reads a date with separators. A month name is unambiguous, so it is read first.
    fn read_date(&mut self, text: &str) -> InputResult<()> {
        let runs = |class: fn(&char) -> bool| {
            text.split(move |ch| !class(&ch)).filter(|run| !run.is_empty())
        };
        let mut has_month_name = false;
        for word in runs(char::is_ascii_alphabetic) {
            set_once(&mut self.month, month_number(word).ok_or(InvalidFormat)?)?;
            has_month_name = true;
        }
        for digits in runs(char::is_ascii_digit) {
            self.read_date_field(digits, has_month_name)?;
        }
        // Such a date must be complete, and must precede the time, the era and AM or PM.
        let is_misplaced = self.time.is_some() || self.is_bc.is_some() || self.is_pm.is_some();
        if self.date_field_count() == 3 && !is_misplaced { Ok(()) } else { Err(InvalidFormat) }
    }

    /// Reads a number, which may be a time, a whole date or one field of a date.
    fn read_number(&mut self, text: &str) -> InputResult<()> {
        let is_first = self.date_field_count() == 0;
        let has_dot = text.contains('.');
        if self.expects_time() || (has_dot && !is_first) {
            // After a part of the date, a dot can only begin the fraction of the seconds.
            self.read_compact_time(text)
        } else if has_dot {
            // A year and a day of that year, as in `1999.008`.
            self.read_date(text)
        } else if text.len() >= 6 && (is_first || self.time.is_none()) {
            // `yymmdd` or `yyyymmdd`.
            let digits = parse_integer(text)?;
            self.has_short_year = text.len() == 6;
            self.set_fields(digits / 10_000, digits / 100 % 100, digits % 100)
        } else {
            self.read_date_field(text, self.has_month_name)
        }
    }

    /// Reads `hhmm` or `hhmmss`.
    fn read_compact_time(&mut self, text: &str) -> InputResult<()> {
        let SplitNumber { whole: digits, fraction } = split_fraction(text)?;
        let digits = match digits.len() {
            4 => parse_integer(digits)? * 100,
            6 => parse_integer(digits)?,
            _ => return Err(InvalidFormat),
        };
        let seconds = digits / 10_000 * 3_600 + digits / 100 % 100 * 60 + digits % 100;
        set_once(&mut self.time, seconds * MICROS_PER_SECOND + to_micros(fraction))
    }

    /// Reads a number as the next field of the date. The order is month, day, year, unless the date
    /// starts with a year of three or more digits.
    fn read_date_field(&mut self, text: &str, has_month_name: bool) -> InputResult<()> {
        let number = parse_integer(text)?;
        let is_long = text.len() >= 3;
        match (self.year, self.month, self.day) {
            // Three digits after the year are the day of that year.
            (Some(_), None, None) if text.len() == 3 && (1..=366).contains(&number) => {
                self.month = Some(1);
                self.day = Some(number);
                self.is_day_of_year = true;
            }
            // A long number is the year if it comes first, or directly after the name of a month.
            (None, month, None) if is_long && (month.is_none() || has_month_name) => {
                self.year = Some(number);
            }
            // Otherwise the number fills the first empty slot.
            (_, None, _) => self.month = Some(number),
            (_, _, None) => self.day = Some(number),
            (None, ..) => {
                self.year = Some(number);
                self.has_short_year = !is_long;
            }
            _ => return Err(InvalidFormat),
        }
        Ok(())
    }

    fn day_number(&self) -> InputResult<i64> {
        if self.month.is_some_and(|month| !(1..=12).contains(&month)) {
            return Err(FieldOverflow);
        }
        let (Some(year), Some(month), Some(day)) = (self.year, self.month, self.day) else {
            return Err(InvalidFormat);
        };
        let is_bc = self.is_bc == Some(true);
        let year = match year {
            _ if self.is_day_number => year,
            // As in PostgreSQL, two digits mean a year from 1970 to 2069.
            ..70 if self.has_short_year && !is_bc => year + 2_000,
            _ if self.has_short_year && !is_bc => year + 1_900,
            ..=0 => return Err(FieldOverflow),
            _ if is_bc => 1 - year,
            _ => year,
        };
        let (day, extra_days) = if self.is_day_of_year { (1, day - 1) } else { (day, 0) };
        Ok(day_number(year, month, day).ok_or(FieldOverflow)? + extra_days)
    }

    /// The microseconds since midnight. `24:00` is valid, and with AM or PM the hour is at most 12.
    fn time_of_day(&self) -> InputResult<i64> {
        const NOON: i64 = 12 * MICROS_PER_HOUR;
        match (self.time.unwrap_or(0), self.is_pm) {
            (time @ ..=MICROS_PER_DAY, None) => Ok(time),
            // 12 AM is midnight and 12 PM is noon, so hour 12 counts as hour 0.
            (time, Some(is_pm)) if time < NOON + MICROS_PER_HOUR => {
                Ok(time % NOON + i64::from(is_pm) * NOON)
            }
            _ => Err(FieldOverflow),
        }
    }

    fn finish(&self, target: Type) -> InputResult<Value> {
        let time = self.time_of_day()?;
        let omits_date = self.is_time_only && self.date_field_count() == 0;
        if omits_date && matches!(self.zone, Some(Zone::Named(_))) {
            return Err(Unsupported("named time zones without a date"));
        }
        let day = if omits_date { 0 } else { self.day_number()? };
        let value = match target {
            Type::Time if self.time.is_none() => return Err(InvalidFormat),
            Type::Time => Some(Value::Time(time)),
            Type::Date => checked_date(day).map(Value::Date),
            Type::TimestampTz => {
                let local = day.saturating_mul(MICROS_PER_DAY).saturating_add(time);
                let offset = self.zone.as_ref().map_or(0, |zone| zone.offset_at_local(local));
                checked_timestamp(day, time - offset).map(Value::TimestampTz)
            }
            _ => checked_timestamp(day, time).map(Value::Timestamp),
        };
        value.ok_or(FieldOverflow)
    }
}
