//! Parses a date and time by a template, for `to_date` and `to_timestamp`.
//!
//! The reader steps through the template and the text together. Each pattern consumes a number or a
//! word, and stores its value in `Fields`, which combines the values at the end. For example,
//! `DD Mon YYYY` reads `5 Dec 2000` as DD = 5, MM = 12 and YYYY = 2000.
//!
//! PostgreSQL is lenient here, and so is this reader. Extra spaces are skipped, any separator
//! matches any other, and a number has as many digits as it likes unless another number follows
//! directly, as in `YYYYMMDD`. The `datetime` module defines the terms.

mod fields;

use super::calendar::{DayAndTime, MONTHS, WEEKDAYS};
use super::lexer::skip;
use super::out_of_range;
use super::template::{Item, Pattern, ROMAN_MONTHS, is_separator, parse_template};
use crate::error::unsupported;
use crate::{SqlError, SqlResult, SqlState};
use alloc::format;
use fields::Fields;

/// Returns the time in UTC. After the shift from another zone, `micros` may lie outside the day.
pub fn from_char(text: &str, template: &str) -> SqlResult<DayAndTime> {
    let items = parse_template(template)?;
    let mut reader = Reader { text, rest: text, ..Reader::default() };
    for (pos, item) in items.iter().enumerate() {
        if reader.rest.is_empty() {
            break;
        }
        match *item {
            Item::Pattern(Pattern { name: "FX", .. }) => reader.is_exact = true,
            Item::Pattern(pattern) => reader.read_pattern(pattern, items.get(pos + 1))?,
            Item::Separator(_) | Item::Literal(_) => {
                if pos == 0 {
                    reader.skip_spaces();
                }
                reader.skip_literal(*item);
            }
        }
    }
    reader.fields.resolve()
}

fn invalid(message: &str) -> SqlError {
    SqlError::new(SqlState::InvalidDatetimeFormat, message)
}

fn invalid_value(name: &str) -> SqlError {
    invalid(&format!("invalid value for \"{name}\""))
}

/// The number of digits of a numeric pattern, or `None` for any other pattern.
fn digit_count(name: &str) -> Option<usize> {
    Some(match name {
        "D" | "ID" | "I" | "J" | "Q" | "W" | "Y" => 1,
        "CC" | "DD" | "HH" | "HH12" | "HH24" | "IW" | "IY" | "MI" | "MM" | "SS" | "TZM" | "WW"
        | "YY" => 2,
        "DDD" | "IDDD" | "IYY" | "MS" | "YYY" => 3,
        "IYYY" | "SSSS" | "YYYY" => 4,
        "SSSSS" | "Y,YYY" => 5,
        "US" => 6,
        _ => name.strip_prefix("FF")?.parse().ok()?,
    })
}

#[derive(Default)]
struct Reader<'t> {
    text: &'t str,
    rest: &'t str,
    /// `FX` turns off the skipping of spaces.
    is_exact: bool,
    /// How many more characters the text has supplied than the template since the last pattern.
    /// Skipped spaces raise it, and each character of the template that consumes nothing lowers it.
    /// While it is positive, a literal of the template matches a skipped space, and a minus sign
    /// that was skipped as a separator still counts as the sign of `TZH`.
    extra_skipped: isize,
    fields: Fields,
}

impl Reader<'_> {
    fn skip_char(&mut self) {
        self.rest = self.rest.strip_prefix(|_| true).unwrap_or_default();
    }

    fn skip_spaces(&mut self) {
        if !self.is_exact {
            let trimmed = self.rest.trim_ascii_start();
            self.extra_skipped += (self.rest.len() - trimmed.len()) as isize;
            self.rest = trimmed;
        }
    }

    /// Consumes the character, if any, that corresponds to a separator or literal of the template.
    /// A literal matches any character, or else a space that has already been skipped.
    fn skip_literal(&mut self, item: Item) {
        let consumes = if matches!(item, Item::Separator(_)) {
            self.rest.starts_with(is_separator)
        } else {
            self.extra_skipped <= 0
        };
        if consumes || self.is_exact {
            self.skip_char();
        } else {
            self.extra_skipped -= 1;
        }
    }

    fn read_pattern(&mut self, pattern: Pattern, next: Option<&Item>) -> SqlResult<()> {
        self.skip_spaces();
        let digits_follow = match next {
            Some(Item::Pattern(next)) => digit_count(next.name).is_some(),
            Some(Item::Literal(ch)) => ch.is_ascii_digit(),
            _ => false,
        };
        let is_fixed_width = digits_follow && pattern.is_padded && pattern.ordinal.is_none();
        let unread = self.rest.len();
        let value = self.read_value(pattern.name, is_fixed_width)?;
        self.fields.set(pattern.name, value, unread - self.rest.len())?;
        if pattern.ordinal.is_some() {
            // Skip the two letters of a suffix such as `nd`.
            self.skip_char();
            self.skip_char();
        }
        self.extra_skipped = 0;
        self.skip_spaces();
        Ok(())
    }

    /// Reads the number of the pattern `name`, or the one-based position of its word. For example,
    /// both PM and February give 2.
    fn read_value(&mut self, name: &str, is_fixed_width: bool) -> SqlResult<i64> {
        let position = match name {
            "TZ" | "OF" => return Err(unsupported(format_args!("format pattern {name} in input"))),
            "AM" | "PM" => self.read_word(&["AM", "PM"]),
            "A.M." | "P.M." => self.read_word(&["A.M.", "P.M."]),
            "AD" | "BC" => self.read_word(&["AD", "BC"]),
            "A.D." | "B.C." => self.read_word(&["A.D.", "B.C."]),
            "MONTH" => self.read_word(&MONTHS),
            "MON" => self.read_word(&MONTHS.map(|month| &month[..3])),
            "RM" => self.read_word(&ROMAN_MONTHS),
            "DAY" => self.read_word(&WEEKDAYS),
            "DY" => self.read_word(&WEEKDAYS.map(|weekday| &weekday[..3])),
            "Y,YYY" => {
                let thousands = self.read_number(name, None)?;
                self.rest = self.rest.strip_prefix(',').ok_or_else(|| invalid_value(name))?;
                return Ok(thousands * 1_000 + self.read_number(name, Some(3))?);
            }
            "TZH" => {
                self.fields.is_west = self.read_minus();
                return self.read_number(name, is_fixed_width.then_some(2));
            }
            _ => {
                let width = if is_fixed_width { digit_count(name) } else { None };
                return self.read_number(name, width);
            }
        };
        position.ok_or_else(|| invalid_value(name))
    }

    /// Reads a sign, which may already have been skipped as a separator. Returns whether it is `-`.
    fn read_minus(&mut self) -> bool {
        let has_sign = self.rest.starts_with(['+', '-', ' ']);
        if has_sign {
            self.skip_char();
        }
        let consumed = &self.text[..self.text.len() - self.rest.len()];
        (has_sign || self.extra_skipped > 0) && consumed.ends_with('-')
    }

    /// Consumes the longest of `words` that matches, and returns its one-based position.
    fn read_word(&mut self, words: &[&str]) -> Option<i64> {
        let matches = |word: &str| {
            self.rest.get(..word.len()).is_some_and(|prefix| prefix.eq_ignore_ascii_case(word))
        };
        let candidates = words.iter().zip(1..).filter(|(word, _)| matches(word));
        let (word, position) = candidates.max_by_key(|(word, _)| word.len())?;
        self.rest = &self.rest[word.len()..];
        Some(position)
    }

    /// Reads a signed number of exactly `width` characters, or of any length if that is `None`.
    fn read_number(&mut self, name: &str, width: Option<usize>) -> SqlResult<i64> {
        let text = self.rest.trim_ascii_start();
        let start = usize::from(text.starts_with(['+', '-']));
        let available = skip(text, start, u8::is_ascii_digit, "");
        let end = width.unwrap_or(available);
        if end <= start || end > available {
            return Err(invalid_value(name));
        }
        self.rest = &text[end..];
        text[..end].parse::<i32>().map(i64::from).map_err(|_| out_of_range())
    }
}
