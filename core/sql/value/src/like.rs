//! LIKE pattern matching, in which `_` stands for one character and `%` for any number of them.
//!
//! Trying every length for every `%` would take exponential time. The matcher instead remembers
//! only the most recent `%`. That wildcard first covers nothing, and after each mismatch it covers
//! one character more. Earlier wildcards need no second try, since the latest one can absorb
//! whatever they might have.
//!
//! For example, `aab` is matched against `%ab`. The first attempt fails at the second `a`. Then `%`
//! covers the first `a`, and the rest matches.

use crate::limits::MAX_LIKE_STEPS;
use crate::{Dialect, SqlError, SqlResult, SqlState};
use alloc::format;
use core::str::Chars;

/// Literal parts up to this length are searched for by comparing them at each position.
const SHORT_PART_BYTES: usize = 32;

/// The point from which matching resumes after a mismatch.
struct Backtrack<'t> {
    text: Chars<'t>,
    pattern: Chars<'t>,
}

/// PostgreSQL's LIKE, which fails if the match reaches an escape character that ends the pattern.
pub fn checked_like(
    text: &str,
    pattern: &str,
    escape: Option<char>,
    ignore_case: bool,
) -> SqlResult<bool> {
    matches_pattern(text, pattern, escape, ignore_case, Dialect::Postgres)
}

/// SQLite's LIKE, which knows the case of ASCII letters only. An escape character that ends the
/// pattern matches nothing.
pub fn like(text: &str, pattern: &str, escape: Option<char>, ignore_case: bool) -> SqlResult<bool> {
    matches_pattern(text, pattern, escape, ignore_case, Dialect::Sqlite)
}

/// Whether all of `text` matches `pattern`. Backtracking takes O(text length * pattern length)
/// time at worst and cannot be canceled, so it fails after `MAX_LIKE_STEPS`.
fn matches_pattern(
    text: &str,
    pattern: &str,
    escape: Option<char>,
    ignore_case: bool,
    dialect: Dialect,
) -> SqlResult<bool> {
    if !ignore_case && let Some(simple) = SimplePattern::new(pattern, escape) {
        return Ok(simple.matches(text));
    }
    let chars_match = |left: char, right: char| match dialect {
        _ if !ignore_case => left == right,
        Dialect::Sqlite => left.eq_ignore_ascii_case(&right),
        Dialect::Postgres => left == right || left.to_lowercase().eq(right.to_lowercase()),
    };
    let mut text = text.chars();
    let mut pattern = pattern.chars();
    // The position in the text up to which the last `%` reaches, and the pattern after that `%`.
    let mut backtrack: Option<Backtrack<'_>> = None;
    for _ in 0..MAX_LIKE_STEPS {
        let mut remaining_pattern = pattern.clone();
        let is_match = match remaining_pattern.next() {
            Some(pattern_char) if Some(pattern_char) == escape => {
                let (literal, ch) = (remaining_pattern.next(), text.next());
                if literal.is_none() && ch.is_some() && !dialect.is_sqlite() {
                    let message = "LIKE pattern must not end with escape character";
                    return Err(SqlError::new(SqlState::InvalidEscapeSequence, message));
                }
                literal.zip(ch).is_some_and(|(left, right)| chars_match(left, right))
            }
            Some('%') => {
                backtrack =
                    Some(Backtrack { text: text.clone(), pattern: remaining_pattern.clone() });
                true
            }
            Some('_') => text.next().is_some(),
            Some(pattern_char) => text.next().is_some_and(|ch| chars_match(pattern_char, ch)),
            None if text.as_str().is_empty() => return Ok(true),
            None => false,
        };
        if is_match {
            pattern = remaining_pattern;
            continue;
        }
        let Some(retry) = &mut backtrack else { return Ok(false) };
        if retry.text.next().is_none() {
            return Ok(false);
        }
        (text, pattern) = (retry.text.clone(), retry.pattern.clone());
    }
    let message = format!("LIKE pattern takes more than {MAX_LIKE_STEPS} steps");
    Err(SqlError::new(SqlState::ProgramLimitExceeded, message))
}

/// A case-sensitive pattern whose only wildcard is `%`, which needs no backtracking. Its first
/// literal part must start the text and its last must end it. The others must occur in between, in
/// order.
#[derive(Clone, Copy, Debug)]
pub struct SimplePattern<'p> {
    first: &'p str,
    /// The inner parts, separated by `%`.
    middle: &'p str,
    /// `None` if the pattern has no wildcard.
    last: Option<&'p str>,
}

impl<'p> SimplePattern<'p> {
    /// Returns `None` if `pattern` contains `_`, or may contain the `escape` character.
    #[must_use]
    pub fn new(pattern: &'p str, escape: Option<char>) -> Option<Self> {
        let is_special = |byte: u8| {
            byte == b'_' || escape.is_some_and(|escape| !escape.is_ascii() || escape as u8 == byte)
        };
        if pattern.bytes().any(is_special) {
            return None;
        }
        let Some((first, rest)) = pattern.split_once(['%']) else {
            return Some(Self { first: pattern, middle: "", last: None });
        };
        let (middle, last) = rest.rsplit_once(['%']).unwrap_or(("", rest));
        Some(Self { first, middle, last: Some(last) })
    }

    /// Whether all of `text` matches.
    #[must_use]
    pub fn matches(&self, text: &str) -> bool {
        let Some(last) = self.last else { return text == self.first };
        let inner = text.strip_circumfix(self.first, last);
        let Some(mut text) = inner else { return false };
        for part in self.middle.split(['%']).filter(|part| !part.is_empty()) {
            let Some(pos) = find_part(text, part) else { return false };
            text = &text[pos + part.len()..];
        }
        true
    }
}

/// The byte offset of `part`, which is not empty. The standard library's search takes linear time,
/// but first analyzes the part, which is not worth doing for a short one in every row.
fn find_part(text: &str, part: &str) -> Option<usize> {
    if part.len() > SHORT_PART_BYTES {
        return text.find(part);
    }
    // Most rows do not match, and `contains` has a SIMD implementation that `find` lacks.
    if !text.contains(part) {
        return None;
    }
    let part = part.as_bytes();
    let (head, tail) = (part[0], part[part.len() - 1]);
    // Prefilter on the first and last byte, without branching, before comparing the slice.
    let is_match =
        |window: &[u8]| (window[0] == head) & (window[window.len() - 1] == tail) && window == part;
    text.as_bytes().windows(part.len()).position(is_match)
}

#[cfg(test)]
mod tests {
    use super::{checked_like, like};

    #[test]
    fn matches_patterns() {
        for (text, pattern, is_match) in [
            ("", "", true),
            ("", "%", true),
            ("", "_", false),
            ("abc", "abc", true),
            ("abc", "a%", true),
            ("abc", "%c", true),
            ("abc", "%b%", true),
            ("abc", "a_c", true),
            ("abc", "a_", false),
            ("aXbXc", "a%b%c", true),
            ("aab", "%ab", true),
            ("a", "a%a", false),
            ("abab", "%ab%ab%", true),
            ("aba", "%ab%ba%", false),
            ("50%", "50!%", true),
            ("500", "50!%", false),
            ("ABC", "abc", false),
        ] {
            assert_eq!(
                like(text, pattern, Some('!'), false).ok(),
                Some(is_match),
                "{text} LIKE {pattern}"
            );
        }
        assert_eq!(checked_like("ÄBC", "äb_", None, true).ok(), Some(true));
        assert_eq!(like("ÄBC", "äb_", None, true).ok(), Some(false));
    }
}
