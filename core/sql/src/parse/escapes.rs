//! Expands the escapes of `E'…'` and `U&'…'` literals.

use crate::functions::valid_text;
use crate::{SqlError, SqlResult, SqlState};
use alloc::string::String;
use alloc::vec::Vec;

/// Consumes between `min` and `max` digits.
fn take_digits(rest: &mut &str, radix: u32, min: usize, max: usize) -> Option<u32> {
    let length = rest.chars().take(max).take_while(|it| it.is_digit(radix)).count();
    let number = u32::from_str_radix(&rest[..length], radix).ok().filter(|_| length >= min)?;
    *rest = &rest[length..];
    Some(number)
}

/// Consumes a code point, or both halves of a surrogate pair. Each of the `forms` is a prefix and
/// the number of hexadecimal digits after it.
fn take_char(rest: &mut &str, escape: char, forms: [(&str, usize); 2]) -> Option<char> {
    let take_code = |rest: &mut &str| {
        let (prefix, digits) = forms.into_iter().find(|(it, _)| rest.starts_with(it))?;
        *rest = &rest[prefix.len()..];
        take_digits(rest, 16, digits, digits)
    };
    let code = take_code(rest)?;
    if !(0xD800..0xDC00).contains(&code) {
        return char::from_u32(code).filter(|_| code != 0);
    }
    *rest = rest.strip_prefix(escape)?;
    char::decode_utf16([code as u16, take_code(rest)?.try_into().ok()?]).next()?.ok()
}

fn invalid_unicode() -> SqlError {
    SqlError::new(SqlState::SyntaxError, "invalid Unicode escape")
}

pub(super) fn expand_backslashes(mut rest: &str) -> SqlResult<String> {
    let mut bytes = Vec::new();
    while let Some((literal, escaped)) = rest.split_once('\\') {
        bytes.extend(literal.bytes());
        rest = escaped;
        if let Some(byte) = take_digits(&mut rest, 8, 1, 3) {
            bytes.push(byte as u8);
        } else if rest.starts_with(['u', 'U']) {
            let ch =
                take_char(&mut rest, '\\', [("u", 4), ("U", 8)]).ok_or_else(invalid_unicode)?;
            bytes.extend(ch.encode_utf8(&mut [0; 4]).bytes());
        } else if let Some(letter) = rest.bytes().next().filter(u8::is_ascii) {
            rest = &rest[1..];
            bytes.push(match letter {
                b'b' => 0x08,
                b'f' => 0x0c,
                b'n' => b'\n',
                b'r' => b'\r',
                b't' => b'\t',
                b'x' => take_digits(&mut rest, 16, 1, 2).map_or(letter, |byte| byte as u8),
                _ => letter,
            });
        }
    }
    bytes.extend(rest.bytes());
    valid_text(&bytes).map(String::from)
}

pub(super) fn expand_unicode(mut rest: &str, escape: &str) -> SqlResult<String> {
    let is_valid =
        |it: &char| it.is_ascii_graphic() && !it.is_ascii_hexdigit() && !"+'\"".contains(*it);
    let escape = escape.parse().ok().filter(is_valid).ok_or_else(invalid_unicode)?;
    let mut text = String::new();
    while let Some((literal, escaped)) = rest.split_once(escape) {
        text += literal;
        rest = escaped.strip_prefix(escape).unwrap_or(escaped);
        text.push(match escaped.starts_with(escape) {
            true => escape,
            false => {
                take_char(&mut rest, escape, [("+", 6), ("", 4)]).ok_or_else(invalid_unicode)?
            }
        });
    }
    Ok(text + rest)
}
