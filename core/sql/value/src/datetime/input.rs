//! Date and time input, by the rules in appendix B of PostgreSQL's manual.

use super::InputError::{FieldOverflow, InvalidFormat, Unsupported};
use super::calendar::{
    Civil, JULIAN_EPOCH_DAY, MICROS_PER_DAY, MICROS_PER_HOUR, MICROS_PER_SECOND, UNIX_EPOCH_DAY,
    checked_date, checked_timestamp, day_number,
};
use super::lexer::{
    Field, is_weekday, month_number, parse_integer, parse_time, split_fields, split_fraction,
    to_micros,
};
use super::zone::{parse_offset, parse_zone};
use super::{InputResult, Zone};
use crate::{Type, Value};

/// As in PostgreSQL, a type without a time zone ignores the offset.
pub(super) fn parse(text: &str, target: Type) -> InputResult<Value> {
    let text = text.to_ascii_lowercase();
    let fields = split_fields(&text)?;
    let mut input = Input { is_time_only: target == Type::Time, ..Input::default() };
    match fields[..] {
        [Field::Compound(_), Field::Time(_), ..] => input.read(&fields)?,
        [Field::Compound(_), ..] if input.is_time_only => return Err(InvalidFormat),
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

#[derive(Default)]
struct Input {
    is_time_only: bool,
    year: Option<i64>,
    month: Option<i64>,
    day: Option<i64>,
    /// `day` counts from January 1.
    is_day_of_year: bool,
    /// The date was given as a day number, so its year needs no interpretation.
    is_day_number: bool,
    has_short_year: bool,
    has_month_name: bool,
    is_bc: Option<bool>,
    is_pm: Option<bool>,
    time: Option<i64>,
    zone: Option<Zone>,
}

fn set_once<T>(slot: &mut Option<T>, value: T) -> InputResult<()> {
    slot.replace(value).map_or(Ok(()), |_| Err(InvalidFormat))
}

impl Input {
    fn read(&mut self, fields: &[Field<'_>]) -> InputResult<()> {
        let mut fields = fields.iter().copied().peekable();
        while let Some(field) = fields.next() {
            match field {
                Field::Word("j" | "jd" | "julian") => self.read_julian(fields.next())?,
                Field::Word("t") => match fields.peek() {
                    Some(Field::Number(_) | Field::Time(_) | Field::Compound(_))
                        if self.expects_time() => {}
                    _ => return Err(InvalidFormat),
                },
                Field::Word(word) => self.read_word(word)?,
                Field::Time(text) => set_once(&mut self.time, parse_time(text, false)?)?,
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

    fn read_julian(&mut self, field: Option<Field<'_>>) -> InputResult<()> {
        let (day, fraction) = split_fraction(match field {
            Some(Field::Number(text)) => text,
            Some(Field::Compound(text)) => self.strip_offset(text)?,
            _ => return Err(InvalidFormat),
        })?;
        if fraction > 0.0 {
            set_once(&mut self.time, (fraction * MICROS_PER_DAY as f64) as i64)?;
        }
        self.set_date(parse_integer(day)? + JULIAN_EPOCH_DAY)
    }

    fn read_word(&mut self, word: &str) -> InputResult<()> {
        if let Some(month) = month_number(word) {
            // In `8 Jan`, the number was taken for the month.
            if !self.has_month_name && self.day.is_none() {
                self.day = self.month.take_if(|it| (1..=31).contains(it));
            }
            self.has_month_name = true;
            return set_once(&mut self.month, month);
        }
        match word {
            "am" | "pm" => set_once(&mut self.is_pm, word == "pm"),
            "ad" | "bc" => set_once(&mut self.is_bc, word == "bc"),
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

    fn read_compound(&mut self, text: &str) -> InputResult<()> {
        let follows_date = self.month.is_some() && self.day.is_some();
        if !(follows_date || self.is_time_only && self.time.is_some()) {
            self.read_date(text)
        } else if text.starts_with(|it: char| it.is_ascii_digit()) {
            let time = self.strip_offset(text)?;
            self.read_compact_time(time)
        } else {
            set_once(&mut self.zone, parse_zone(text)?)
        }
    }

    /// Reads a date with separators. A month name is unambiguous, so it is read first.
    fn read_date(&mut self, text: &str) -> InputResult<()> {
        let runs = |class: fn(&char) -> bool| {
            text.split(move |it| !class(&it)).filter(|it| !it.is_empty())
        };
        let mut has_month_name = false;
        for word in runs(char::is_ascii_alphabetic) {
            set_once(&mut self.month, month_number(word).ok_or(InvalidFormat)?)?;
            has_month_name = true;
        }
        runs(char::is_ascii_digit).try_for_each(|it| self.read_date_field(it, has_month_name))?;
        if self.date_field_count() == 3
            && self.time.is_none()
            && self.is_bc.or(self.is_pm).is_none()
        {
            Ok(())
        } else {
            Err(InvalidFormat)
        }
    }

    fn read_number(&mut self, text: &str) -> InputResult<()> {
        let is_first = self.date_field_count() == 0;
        if self.expects_time() || text.contains('.') && !is_first {
            self.read_compact_time(text)
        } else if text.contains('.') {
            self.read_date(text)
        } else if text.len() >= 6 && (is_first || self.time.is_none()) {
            let digits = parse_integer(text)?;
            self.has_short_year = text.len() == 6;
            self.set_fields(digits / 10_000, digits / 100 % 100, digits % 100)
        } else {
            self.read_date_field(text, self.has_month_name)
        }
    }

    /// Reads `hhmm` or `hhmmss`.
    fn read_compact_time(&mut self, text: &str) -> InputResult<()> {
        let (digits, fraction) = split_fraction(text)?;
        let digits = match digits.len() {
            4 => parse_integer(digits)? * 100,
            6 => parse_integer(digits)?,
            _ => return Err(InvalidFormat),
        };
        let seconds = digits / 10_000 * 3_600 + digits / 100 % 100 * 60 + digits % 100;
        set_once(&mut self.time, seconds * MICROS_PER_SECOND + to_micros(fraction))
    }

    /// The order is month, day, year, unless the date starts with a year of three or more digits.
    fn read_date_field(&mut self, text: &str, has_month_name: bool) -> InputResult<()> {
        let (number, is_long) = (parse_integer(text)?, text.len() >= 3);
        match (self.year, self.month, self.day) {
            (Some(_), None, None) if text.len() == 3 && (1..=366).contains(&number) => {
                (self.month, self.day, self.is_day_of_year) = (Some(1), Some(number), true);
            }
            (None, month, None) if is_long && (month.is_none() || has_month_name) => {
                self.year = Some(number);
            }
            (_, None, _) => self.month = Some(number),
            (_, _, None) => self.day = Some(number),
            (None, ..) => (self.year, self.has_short_year) = (Some(number), !is_long),
            _ => return Err(InvalidFormat),
        }
        Ok(())
    }

    fn day_number(&self) -> InputResult<i64> {
        if self.month.is_some_and(|it| !(1..=12).contains(&it)) {
            return Err(FieldOverflow);
        }
        let (Some(year), Some(month), Some(day)) = (self.year, self.month, self.day) else {
            return Err(InvalidFormat);
        };
        let year = match (year, self.is_bc == Some(true)) {
            _ if self.is_day_number => year,
            (1.., true) => 1 - year,
            (_, false) if self.has_short_year => year + if year < 70 { 2_000 } else { 1_900 },
            (1.., false) => year,
            _ => return Err(FieldOverflow),
        };
        let (day, extra_days) = if self.is_day_of_year { (1, day - 1) } else { (day, 0) };
        Ok(day_number(year, month, day).ok_or(FieldOverflow)? + extra_days)
    }

    fn time_of_day(&self) -> InputResult<i64> {
        const NOON: i64 = 12 * MICROS_PER_HOUR;
        match (self.time.unwrap_or(0), self.is_pm) {
            (time @ ..=MICROS_PER_DAY, None) => Ok(time),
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
            Type::Time => return self.time.map(|_| Value::Time(time)).ok_or(InvalidFormat),
            Type::Date => checked_date(day).map(Value::Date),
            Type::TimestampTz => {
                let local = day.saturating_mul(MICROS_PER_DAY).saturating_add(time);
                let offset = self.zone.as_ref().map_or(0, |it| it.offset_at_local(local));
                checked_timestamp(day, time - offset).map(Value::TimestampTz)
            }
            _ => checked_timestamp(day, time).map(Value::Timestamp),
        };
        value.ok_or(FieldOverflow)
    }
}
