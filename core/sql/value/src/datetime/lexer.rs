//! Splits date and interval input into fields, by the rules in appendix B of PostgreSQL's manual.
//!
//! The first character of a field and the separators within it decide its kind. Other punctuation
//! only separates fields. For example, `2024-01-31 12:30 +02` consists of a `Compound`, a `Time`
//! and a `Signed` field. The callers, `input` and `interval_input`, decide what each field means.

use super::InputError::{FieldOverflow, InvalidFormat};
use super::InputResult;
use super::calendar::{MICROS_PER_HOUR, MICROS_PER_MINUTE, MICROS_PER_SECOND, MONTHS, WEEKDAYS};
use alloc::vec::Vec;
use core::num::IntErrorKind;

/// PostgreSQL's limit.
const MAX_FIELDS: usize = 25;

/// A part of the input, classified by its form alone.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Field<'t> {
    /// Digits with an optional fraction.
    Number(&'t str),
    /// Digits with colons.
    Time(&'t str),
    /// A date with separators, or a zone such as `utc+3`.
    Compound(&'t str),
    /// A sign, 1 or -1, and the text after it.
    Signed(i64, &'t str),
    Word(&'t str),
}

impl Field<'_> {
    /// The length of the field's text, without any sign.
    fn text_len(self) -> usize {
        let (Self::Number(text)
        | Self::Time(text)
        | Self::Compound(text)
        | Self::Signed(_, text)
        | Self::Word(text)) = self;
        text.len()
    }
}

/// `text` must be lower case.
pub(super) fn split_fields(mut text: &str) -> InputResult<Vec<Field<'_>>> {
    let mut fields = Vec::new();
    while let Some(first) = text.chars().next() {
        let field = match first {
            '0'..='9' => scan_numeric(text),
            '.' => Field::Number(&text[..skip(text, 1, u8::is_ascii_digit, "")]),
            'a'..='z' => scan_word(text),
            '+' | '-' => {
                text = text[1..].trim_start();
                scan_signed(if first == '-' { -1 } else { 1 }, text)?
            }
            _ if first.is_ascii_whitespace() || first.is_ascii_punctuation() => {
                text = &text[1..];
                continue;
            }
            _ => return Err(InvalidFormat),
        };
        if fields.len() == MAX_FIELDS {
            return Err(InvalidFormat);
        }
        fields.push(field);
        text = &text[field.text_len()..];
    }
    Ok(fields)
}

/// The end of the run, beginning at `start`, of characters in `class` or `extra`.
pub(super) fn skip(text: &str, start: usize, class: fn(&u8) -> bool, extra: &str) -> usize {
    let rest = text.bytes().skip(start);
    start + rest.take_while(|byte| class(byte) || extra.as_bytes().contains(byte)).count()
}

/// The first field of `text`, which starts with a digit.
fn scan_numeric(text: &str) -> Field<'_> {
    let digits = |start, extra| skip(text, start, u8::is_ascii_digit, extra);
    let end = digits(0, "");
    let separator = match text.get(end..=end) {
        Some(":") => return Field::Time(&text[..digits(end, ":.")]),
        Some(separator @ ("-" | "/" | ".")) => separator,
        _ => return Field::Number(&text[..end]),
    };
    let second_end = digits(end + 1, "");
    if second_end == end + 1 {
        // No digit follows the separator, as in `8-jan-1999`.
        Field::Compound(&text[..skip(text, end, u8::is_ascii_alphanumeric, separator)])
    } else if separator == "." && !text[second_end..].starts_with('.') {
        // A single dot is a decimal point, whereas two make a date.
        Field::Number(&text[..second_end])
    } else {
        Field::Compound(&text[..digits(end, separator)])
    }
}

/// The first field of `text`, which starts with a letter.
fn scan_word(text: &str) -> Field<'_> {
    let end = skip(text, 0, u8::is_ascii_alphabetic, "");
    let is_compound = match text.as_bytes().get(end) {
        Some(b'-' | b'/' | b'.') => true,
        // `utc+3` is one field, but the keyword in `t0405` stands alone.
        Some(b'+' | b'0'..=b'9') => !is_keyword(&text[..end]),
        _ => false,
    };
    if is_compound {
        Field::Compound(&text[..skip(text, end, u8::is_ascii_alphanumeric, "+-/_.:")])
    } else {
        Field::Word(&text[..end])
    }
}

/// The first field of `text`, which follows a sign.
fn scan_signed(sign: i64, text: &str) -> InputResult<Field<'_>> {
    let end = match text.bytes().next() {
        Some(b'0'..=b'9') => skip(text, 0, u8::is_ascii_digit, ":.-"),
        Some(b'a'..=b'z') => skip(text, 0, u8::is_ascii_alphabetic, ""),
        _ => return Err(InvalidFormat),
    };
    Ok(Field::Signed(sign, &text[..end]))
}

fn is_keyword(word: &str) -> bool {
    "t j jd julian y m d h mm s am pm ad bc".split(' ').any(|keyword| keyword == word)
        || month_number(word).is_some()
        || is_weekday(word)
}

fn is_name_or_abbreviation(word: &str, name: &str) -> bool {
    word.eq_ignore_ascii_case(name) || word.eq_ignore_ascii_case(&name[..3])
}

/// The number, from 1 to 12, of the month that `word` names.
pub(super) fn month_number(word: &str) -> Option<i64> {
    let word = if word == "sept" { "sep" } else { word };
    MONTHS.iter().position(|name| is_name_or_abbreviation(word, name)).map(|pos| pos as i64 + 1)
}

pub(super) fn is_weekday(word: &str) -> bool {
    matches!(word, "tues" | "weds" | "thur" | "thurs")
        || WEEKDAYS.iter().any(|name| is_name_or_abbreviation(word, name))
}

/// Like C's `strtol`, reads no digits as 0.
pub(super) fn parse_integer(text: &str) -> InputResult<i64> {
    text.parse::<i64>().or_else(|error| match error.kind() {
        IntErrorKind::Empty => Ok(0),
        IntErrorKind::PosOverflow | IntErrorKind::NegOverflow => Err(FieldOverflow),
        _ => Err(InvalidFormat),
    })
}

/// A number that has been split at its decimal point.
pub(super) struct SplitNumber<'t> {
    /// The text before the point, which is left for the caller to interpret.
    pub(super) whole: &'t str,
    pub(super) fraction: f64,
}

pub(super) fn split_fraction(text: &str) -> InputResult<SplitNumber<'_>> {
    match text.split_at(text.find('.').unwrap_or(text.len())) {
        (whole, "" | ".") => Ok(SplitNumber { whole, fraction: 0.0 }),
        (whole, fraction) => {
            Ok(SplitNumber { whole, fraction: fraction.parse().map_err(|_| InvalidFormat)? })
        }
    }
}

/// Parses `h:m`, `h:m:s.f` or `m:s.f` into microseconds. The hours are unbounded. With
/// `prefers_minutes`, two parts are minutes and seconds even without a fraction.
pub(super) fn parse_time(text: &str, prefers_minutes: bool) -> InputResult<i64> {
    let SplitNumber { whole, fraction } = split_fraction(text)?;
    let has_fraction = whole != text;
    let parts = whole.split(':').map(parse_integer).collect::<InputResult<Vec<_>>>()?;
    match parts[..] {
        [minutes, seconds] if prefers_minutes || has_fraction => {
            time_from_parts(0, minutes, seconds, fraction)
        }
        [hours, minutes] => time_from_parts(hours, minutes, 0, fraction),
        [hours, minutes, seconds] => time_from_parts(hours, minutes, seconds, fraction),
        _ => Err(InvalidFormat),
    }
}

fn time_from_parts(hours: i64, minutes: i64, seconds: i64, fraction: f64) -> InputResult<i64> {
    // Second 60 is a leap second.
    if !(0..60).contains(&minutes) || !(0..=60).contains(&seconds) {
        return Err(FieldOverflow);
    }
    let micros = minutes * MICROS_PER_MINUTE + seconds * MICROS_PER_SECOND + to_micros(fraction);
    let hour_micros = hours.checked_mul(MICROS_PER_HOUR).ok_or(FieldOverflow)?;
    hour_micros.checked_add(micros).ok_or(FieldOverflow)
}

pub(super) fn to_micros(seconds: f64) -> i64 {
    libm::rint(seconds * 1e6) as i64
}
