//! Helpers for casts from text: the length limits of string types, the input syntax of BOOLEAN and
//! BYTEA, and the check that bytes are valid text.

use crate::{Dialect, SqlError, SqlResult, SqlState, Type, Value, cast, decode_hex};
use alloc::format;
use alloc::vec::Vec;

/// PostgreSQL's limit on the length of an identifier.
const MAX_NAME_BYTES: usize = 63;

/// The first `length` characters of `text`, or all of it if it is shorter or there is no limit.
fn first_chars(text: &str, length: Option<u32>) -> &str {
    match length {
        // A text has no more characters than bytes, so a short one need not be decoded.
        Some(length) if (length as usize) < text.len() => {
            text.char_indices().nth(length as usize).map_or(text, |(end, _)| &text[..end])
        }
        _ => text,
    }
}

/// Truncates text to the length of `target`, as an explicit cast does.
pub(crate) fn truncate(value: Value, target: Type) -> Value {
    let Value::Text(text) = &value else { return value };
    let kept = match target {
        Type::Varchar(length) => first_chars(text, length),
        Type::Char(None) if text.ends_with(' ') => return Value::Padded(text.clone()),
        Type::Char(length) => first_chars(text, length).trim_end_matches(' '),
        // `get` fails within a character, so this finds the last boundary up to the limit.
        Type::Name => (0..=MAX_NAME_BYTES).rev().find_map(|end| text.get(..end)).unwrap_or(text),
        _ => text,
    };
    if kept.len() == text.len() { value } else { Value::text(kept) }
}

/// Fails if a cast to `target` would cut off anything but spaces.
pub fn check_length(value: &Value, target: Type) -> SqlResult<()> {
    let (Type::Varchar(Some(length)) | Type::Char(Some(length))) = target else { return Ok(()) };
    let Value::Text(text) = cast(value, Type::Text, Dialect::Postgres)? else { return Ok(()) };
    let excess = &text[first_chars(&text, Some(length)).len()..];
    if excess.bytes().all(|byte| byte == b' ') {
        return Ok(());
    }
    let message = format!("value too long for type {}({length})", target.name());
    Err(SqlError::new(SqlState::StringDataRightTruncation, message))
}

/// Accepts any unambiguous prefix of the keywords, such as `t` or `of`, but not `o`.
#[must_use]
pub fn parse_boolean(text: &str) -> Option<bool> {
    let text = text.trim().to_ascii_lowercase();
    let abbreviates =
        |keywords: [&str; 4]| keywords.iter().any(|keyword| keyword.starts_with(&text));
    let is_true = abbreviates(["true", "yes", "on", "1"]);
    let is_false = abbreviates(["false", "no", "off", "0"]);
    (is_true != is_false).then_some(is_true)
}

/// Parses the hex format, as in `\x41ff`, or the escape format with octal codes, as in `A\377`.
pub(crate) fn parse_bytea(text: &str) -> SqlResult<Vec<u8>> {
    if let Some(digits) = text.strip_prefix("\\x") {
        let groups: Option<Vec<_>> = digits.split_ascii_whitespace().map(decode_hex).collect();
        let invalid = || SqlError::new(SqlState::InvalidParameterValue, "invalid hexadecimal data");
        return groups.map(|groups| groups.concat()).ok_or_else(invalid);
    }
    let mut bytes = Vec::new();
    let mut rest = text.as_bytes();
    loop {
        let (byte, length) = match *rest {
            [] => return Ok(bytes),
            [b'\\', b'\\', ..] => (b'\\', 2),
            [b'\\', high @ b'0'..=b'3', middle @ b'0'..=b'7', low @ b'0'..=b'7', ..] => {
                ((high - b'0') * 64 + (middle - b'0') * 8 + (low - b'0'), 4)
            }
            [b'\\', ..] => {
                let message = "invalid input syntax for type bytea";
                return Err(SqlError::new(SqlState::InvalidTextRepresentation, message));
            }
            [byte, ..] => (byte, 1),
        };
        bytes.push(byte);
        rest = &rest[length..];
    }
}

/// Returns `bytes` as a string if they are valid for TEXT, which is UTF-8 without NUL characters.
pub fn valid_text(bytes: &[u8]) -> SqlResult<&str> {
    match str::from_utf8(bytes) {
        Ok(text) if !text.contains('\0') => Ok(text),
        _ => {
            let message = "invalid byte sequence for encoding \"UTF8\"";
            Err(SqlError::new(SqlState::CharacterNotInRepertoire, message))
        }
    }
}
