//! Parses the templates of `to_char`, `to_date` and `to_timestamp` into a list of items.
//!
//! At each position, the longest pattern that matches is taken, and any other character stands for
//! itself. For example, `FMDDth "of" Month` is the day without padding and with an ordinal suffix,
//! some literal text, and the capitalized name of the month. PostgreSQL's manual lists the patterns
//! under "Data Type Formatting Functions".

use crate::{SqlError, SqlResult, SqlState, limits};
use alloc::format;
use alloc::vec::Vec;

/// A pattern precedes those that are a prefix of it, so the first match is the longest.
const PATTERNS: &str = "A.D. A.M. AD AM B.C. BC CC DAY DDD DD DY D FF1 FF2 FF3 FF4 FF5 FF6 FX HH24 \
    HH12 HH IDDD ID IW IYYY IYY IY I J MI MM MONTH MON MS OF P.M. PM Q RM SSSSS SSSS SS TZH TZM TZ \
    US WW W Y,YYY YYYY YYY YY Y";

/// The values of the pattern `RM`, for both formatting and parsing.
pub(super) const ROMAN_MONTHS: [&str; 12] =
    ["I", "II", "III", "IV", "V", "VI", "VII", "VIII", "IX", "X", "XI", "XII"];

/// The capitalization of a pattern, which its output imitates: `MON`, `mon` or `Mon`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Case {
    Upper,
    Lower,
    Title,
}

/// A placeholder for one field, with its modifiers.
#[derive(Clone, Copy)]
pub(super) struct Pattern {
    /// The entry of `PATTERNS`, which is in upper case.
    pub(super) name: &'static str,
    pub(super) case: Case,
    /// Whether the output has a fixed width. The prefix `FM` (fill mode) turns that off.
    pub(super) is_padded: bool,
    /// The case of the `TH` suffix, if there is one. It asks for an ordinal number, such as `2nd`.
    pub(super) ordinal: Option<Case>,
}

/// One step of a template.
#[derive(Clone, Copy)]
pub(super) enum Item {
    Pattern(Pattern),
    /// Unquoted punctuation or whitespace.
    Separator(char),
    /// Any other character, including punctuation between double quotes.
    Literal(char),
}

pub(super) fn parse_template(mut text: &str) -> SqlResult<Vec<Item>> {
    if text.len() > limits::MAX_TEMPLATE_BYTES {
        let message = format!("format is longer than {} bytes", limits::MAX_TEMPLATE_BYTES);
        return Err(SqlError::new(SqlState::OutOfMemory, message));
    }
    let mut items = Vec::new();
    let mut is_quoted = false;
    loop {
        if !is_quoted && let Some(pattern) = eat_pattern(&mut text) {
            items.push(Item::Pattern(pattern));
            continue;
        }
        let mut chars = text.chars();
        match chars.next() {
            None => return Ok(items),
            Some('"') => is_quoted = !is_quoted,
            Some('\\') if is_quoted => items.push(Item::Literal(chars.next().unwrap_or('\\'))),
            // Outside quotes, a backslash escapes only a double quote.
            Some('\\') if text.starts_with("\\\"") => {
                items.extend(chars.next().map(Item::Separator));
            }
            Some(ch) if is_separator(ch) && !is_quoted => items.push(Item::Separator(ch)),
            Some(ch) => items.push(Item::Literal(ch)),
        }
        text = chars.as_str();
    }
}

pub(super) fn is_separator(ch: char) -> bool {
    ch.is_ascii_punctuation() || ch.is_ascii_whitespace()
}

/// Consumes a pattern with its prefix and suffix. As in PostgreSQL, a prefix is consumed even if no
/// pattern follows.
fn eat_pattern(text: &mut &str) -> Option<Pattern> {
    let is_fill_mode = eat(text, "FM").is_some();
    // The prefix `TM` asks for translated names. Here they are English, but without padding.
    let is_translated = !is_fill_mode && eat(text, "TM").is_some();
    let (name, case) = PATTERNS.split(' ').find_map(|name| Some((name, eat(text, name)?)))?;
    let is_translated_name = is_translated && matches!(name, "DAY" | "MONTH");
    let is_padded = !is_fill_mode && !is_translated_name;
    Some(Pattern { name, case, is_padded, ordinal: eat(text, "TH") })
}

/// Consumes the upper-case `keyword` in any valid capitalization, and returns that capitalization.
fn eat(text: &mut &str, keyword: &str) -> Option<Case> {
    let (word, rest) = text.split_at_checked(keyword.len())?;
    let case = match word {
        _ if !word.eq_ignore_ascii_case(keyword) => return None,
        _ if word == keyword => Case::Upper,
        _ if !word.contains(char::is_uppercase) => Case::Lower,
        "Day" | "Dy" | "Month" | "Mon" => Case::Title,
        _ => return None,
    };
    *text = rest;
    Some(case)
}

#[cfg(test)]
mod tests {
    use super::PATTERNS;

    #[test]
    fn no_pattern_is_hidden_by_an_earlier_prefix() {
        for pattern in PATTERNS.split(' ') {
            assert_eq!(PATTERNS.split(' ').find(|name| pattern.starts_with(*name)), Some(pattern));
        }
    }
}
