//! LIKE pattern matching, in which `_` stands for one character and `%` for any number of them.
//!
//! Trying every length for every `%` would take exponential time. The matcher instead remembers
//! only the most recent `%`. That wildcard first covers nothing, and after each mismatch it covers
//! one character more. Earlier wildcards need no second try, since the latest one can absorb
//! whatever they might have.
//!
//! For example, `aab` is matched against `%ab`. The first attempt fails at the second `a`. Then `%`
//! covers the first `a`, and the rest matches.

use crate::{SqlError, SqlResult, SqlState};
use alloc::format;
use core::str::Chars;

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
    // An odd run of escapes leaves the last one dangling. The match reaches it if the rest of the
    // pattern matches a prefix of the text and at least one character remains.
    let trailing_escapes = pattern.chars().rev().take_while(|ch| Some(*ch) == escape).count();
    if trailing_escapes % 2 == 1
        && let Some(prefix) = escape.and_then(|escape| pattern.strip_suffix(escape))
        && like(text, &format!("{prefix}_%"), escape, ignore_case)
    {
        let message = "LIKE pattern must not end with escape character";
        return Err(SqlError::new(SqlState::InvalidEscapeSequence, message));
    }
    Ok(like(text, pattern, escape, ignore_case))
}

/// Whether all of `text` matches `pattern`. Takes O(text length * pattern length) time at worst.
#[must_use]
pub fn like(text: &str, pattern: &str, escape: Option<char>, ignore_case: bool) -> bool {
    let needs_slow_path = |pattern_char: u8| {
        pattern_char == b'_'
            || escape.is_some_and(|escape| !escape.is_ascii() || escape as u8 == pattern_char)
    };
    if !ignore_case && !pattern.bytes().any(needs_slow_path) {
        return matches_segments(text.as_bytes(), pattern.as_bytes());
    }
    let chars_match = |left: char, right: char| {
        left == right || ignore_case && left.to_lowercase().eq(right.to_lowercase())
    };
    let (mut text, mut pattern) = (text.chars(), pattern.chars());
    // The position in the text up to which the last `%` reaches, and the pattern after that `%`.
    let mut backtrack: Option<Backtrack<'_>> = None;
    loop {
        let mut remaining_pattern = pattern.clone();
        let is_match = match remaining_pattern.next() {
            Some(pattern_char) if Some(pattern_char) == escape => {
                let (literal, ch) = (remaining_pattern.next(), text.next());
                literal.zip(ch).is_some_and(|(left, right)| chars_match(left, right))
            }
            Some('%') => {
                backtrack =
                    Some(Backtrack { text: text.clone(), pattern: remaining_pattern.clone() });
                true
            }
            Some('_') => text.next().is_some(),
            Some(pattern_char) => text.next().is_some_and(|ch| chars_match(pattern_char, ch)),
            None if text.as_str().is_empty() => return true,
            None => false,
        };
        if is_match {
            pattern = remaining_pattern;
            continue;
        }
        let Some(retry) = &mut backtrack else { return false };
        if retry.text.next().is_none() {
            return false;
        }
        (text, pattern) = (retry.text.clone(), retry.pattern.clone());
    }
}

/// A fast path for patterns whose only wildcard is `%`. The first literal part must start the text
/// and the last must end it. The others must occur in between, in order.
fn matches_segments(mut text: &[u8], pattern: &[u8]) -> bool {
    let mut parts = pattern.split(|pattern_char| *pattern_char == b'%');
    let first = parts.next().unwrap_or_default();
    let Some(last) = parts.next_back() else { return text == first };
    let Some(rest) = text.strip_prefix(first).and_then(|rest| rest.strip_suffix(last)) else {
        return false;
    };
    text = rest;
    for part in parts.filter(|part| !part.is_empty()) {
        let (head, tail) = (part[0], part[part.len() - 1]);
        // Prefilter on the first and last byte, without branching, before comparing the slice.
        let is_match = |window: &[u8]| {
            (window[0] == head) & (window[window.len() - 1] == tail) && window == part
        };
        let Some(pos) = text.windows(part.len()).position(is_match) else { return false };
        text = &text[pos + part.len()..];
    }
    true
}

#[cfg(test)]
mod tests {
    use super::like;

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
            assert_eq!(like(text, pattern, Some('!'), false), is_match, "{text} LIKE {pattern}");
        }
        assert!(like("ÄBC", "äb_", None, true));
    }
}
