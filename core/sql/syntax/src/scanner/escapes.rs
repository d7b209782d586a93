//! Expands the escapes of `E'…'`, `U&'…'`, MySQL's strings and COPY's text format.
//!
//! The four have similar escapes, but differ in details. For example, `A` can be written as `\x41`
//! or `\101` in `E'…'` and COPY, and as `\0041` in `U&'…'`. The functions named `take_*` consume
//! one piece from the front of `rest`.

use alloc::string::String;
use alloc::vec::Vec;
use core::ops::{Range, RangeInclusive};
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// A way to write a code point after the escape character: a prefix and some hexadecimal digits.
struct CodePointForm {
    prefix: &'static str,
    digits: usize,
}

/// `\uXXXX` and `\UXXXXXXXX` in `E'…'`.
const BACKSLASH_FORMS: [CodePointForm; 2] =
    [CodePointForm { prefix: "u", digits: 4 }, CodePointForm { prefix: "U", digits: 8 }];
/// `\+XXXXXX` and `\XXXX` in `U&'…'`.
const UNICODE_FORMS: [CodePointForm; 2] =
    [CodePointForm { prefix: "+", digits: 6 }, CodePointForm { prefix: "", digits: 4 }];

/// The first halves of UTF-16 surrogate pairs.
const HIGH_SURROGATES: Range<u32> = 0xD800..0xDC00;

/// Consumes as many digits as the range `count` allows, and returns their value.
fn take_digits(rest: &mut &str, radix: u32, count: RangeInclusive<usize>) -> Option<u32> {
    let (min, max) = count.into_inner();
    let length = rest.chars().take(max).take_while(|ch| ch.is_digit(radix)).count();
    if length < min {
        return None;
    }
    let number = u32::from_str_radix(&rest[..length], radix).ok()?;
    *rest = &rest[length..];
    Some(number)
}

/// Consumes a code point other than NUL, or both halves of a surrogate pair.
fn take_char(rest: &mut &str, escape: char, forms: &[CodePointForm]) -> Option<char> {
    let take_code = |rest: &mut &str| {
        let form = forms.iter().find(|form| rest.starts_with(form.prefix))?;
        *rest = &rest[form.prefix.len()..];
        take_digits(rest, 16, form.digits..=form.digits)
    };
    let code = take_code(rest)?;
    if code == 0 {
        return None;
    }
    if !HIGH_SURROGATES.contains(&code) {
        return char::from_u32(code);
    }
    *rest = rest.strip_prefix(escape)?;
    let low_surrogate = u16::try_from(take_code(rest)?).ok()?;
    char::decode_utf16([code as u16, low_surrogate]).next()?.ok()
}

fn invalid_unicode() -> SqlError {
    SqlError::new(SqlState::SyntaxError, "invalid Unicode escape")
}

/// Consumes the escape after a backslash that `E'…'` and COPY share, and returns its byte. Before a
/// character that is not ASCII, the backslash has no effect.
fn take_byte(rest: &mut &str) -> Option<u8> {
    if let Some(code) = take_digits(rest, 8, 1..=3) {
        // As in PostgreSQL, the ninth bit of an octal escape is dropped.
        return Some(code as u8);
    }
    let letter = rest.bytes().next().filter(u8::is_ascii)?;
    *rest = &rest[1..];
    Some(match letter {
        b'b' => 0x08,
        b'f' => 0x0c,
        b'n' => b'\n',
        b'r' => b'\r',
        b't' => b'\t',
        b'x' => take_digits(rest, 16, 1..=2).map_or(letter, |code| code as u8),
        _ => letter,
    })
}

/// Appends the bytes that one quoted part of an `E'…'` literal denotes.
pub(super) fn expand_backslashes(mut rest: &str, bytes: &mut Vec<u8>) -> SqlResult<()> {
    while let Some(position) = rest.find(['\\', '\'']) {
        bytes.extend(rest[..position].bytes());
        // The first of two quotes escapes the second, just as a backslash would.
        rest = &rest[position + 1..];
        if rest.starts_with(['u', 'U']) {
            let ch = take_char(&mut rest, '\\', &BACKSLASH_FORMS).ok_or_else(invalid_unicode)?;
            bytes.extend(ch.encode_utf8(&mut [0; 4]).bytes());
        } else {
            bytes.extend(take_byte(&mut rest));
        }
    }
    bytes.extend(rest.bytes());
    Ok(())
}

/// Expands the backslash escapes of a field in COPY's text format. Invalid bytes become U+FFFD.
#[must_use]
pub fn unescape(mut rest: &str) -> String {
    let mut bytes = Vec::with_capacity(rest.len());
    while let Some((literal, escaped)) = rest.split_once('\\') {
        bytes.extend(literal.bytes());
        rest = escaped;
        // Unlike `E'…'` in PostgreSQL 15, COPY has an escape for the vertical tab.
        let byte =
            take_byte(&mut rest).map(|byte| if escaped.starts_with('v') { 0x0b } else { byte });
        bytes.extend(byte.filter(|byte| *byte != 0));
    }
    bytes.extend(rest.bytes());
    String::from_utf8_lossy_owned(bytes)
}

/// Expands the content of a MySQL string, which has no numeric escapes except `\0`.
pub(super) fn expand_mysql(content: &str, quote: char) -> String {
    let mut text = String::new();
    let mut chars = content.chars();
    while let Some(ch) = chars.next() {
        if ch != '\\' && ch != quote {
            text.push(ch);
            continue;
        }
        match chars.next() {
            Some('0') => text.push('\0'),
            Some('b') => text.push('\x08'),
            Some('n') => text.push('\n'),
            Some('r') => text.push('\r'),
            Some('t') => text.push('\t'),
            Some('Z') => text.push('\x1a'),
            // The backslash stays, so that it can escape the wildcard in a LIKE pattern.
            Some(wildcard @ ('%' | '_')) => text.extend(['\\', wildcard]),
            other => text.extend(other),
        }
    }
    text
}

/// Expands the content of `U&'…'`. `escape` is a backslash unless UESCAPE has chosen another
/// character, and stands for itself when it is doubled.
pub(super) fn expand_unicode(mut rest: &str, escape: &str) -> SqlResult<String> {
    let is_valid =
        |ch: &char| ch.is_ascii_graphic() && !ch.is_ascii_hexdigit() && !"+'\"".contains(*ch);
    let escape: char = escape.parse().ok().filter(is_valid).ok_or_else(invalid_unicode)?;
    let mut text = String::new();
    while let Some((literal, escaped)) = rest.split_once(escape) {
        text += literal;
        if let Some(after_pair) = escaped.strip_prefix(escape) {
            text.push(escape);
            rest = after_pair;
        } else {
            rest = escaped;
            text.push(take_char(&mut rest, escape, &UNICODE_FORMS).ok_or_else(invalid_unicode)?);
        }
    }
    Ok(text + rest)
}
