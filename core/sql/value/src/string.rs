//! Length limits of string types, and the input syntax of BOOLEAN and BYTEA.

use crate::{Dialect, SqlError, SqlResult, SqlState, Type, Value, cast, decode_hex};
use alloc::format;
use alloc::vec::Vec;

const MAX_NAME_BYTES: usize = 63;

/// Splits `text` after at most `length` characters.
fn split_at_length(text: &str, length: Option<u32>) -> (&str, &str) {
    let length = length.map(|it| it as usize).filter(|it| *it < text.len());
    let end = length.and_then(|it| text.char_indices().nth(it));
    text.split_at(end.map_or(text.len(), |(offset, _)| offset))
}

/// Truncates text to the length of `target`, as an explicit cast does.
pub(crate) fn truncate(value: Value, target: Type) -> Value {
    let Value::Text(text) = &value else { return value };
    let kept = match target {
        Type::Varchar(length) => split_at_length(text, length).0,
        Type::Char(None) if text.ends_with(' ') => return Value::Padded(text.clone()),
        Type::Char(length) => split_at_length(text, length).0.trim_end_matches(' '),
        Type::Name => (0..=MAX_NAME_BYTES).rev().find_map(|end| text.get(..end)).unwrap_or(text),
        _ => text,
    };
    if kept.len() == text.len() { value } else { Value::text(kept) }
}

/// Fails if a cast to `target` would cut off anything but spaces.
pub fn check_length(value: &Value, target: Type) -> SqlResult<()> {
    let (Type::Varchar(Some(length)) | Type::Char(Some(length))) = target else { return Ok(()) };
    let Value::Text(text) = cast(value, Type::Text, Dialect::Postgres)? else { return Ok(()) };
    if split_at_length(&text, Some(length)).1.bytes().all(|it| it == b' ') {
        return Ok(());
    }
    let message = format!("value too long for type {}({length})", target.name());
    Err(SqlError::new(SqlState::StringDataRightTruncation, message))
}

/// Accepts any unambiguous prefix of the keywords.
pub(crate) fn parse_boolean(text: &str) -> Option<bool> {
    let text = text.trim().to_ascii_lowercase();
    let [is_true, is_false] = [["true", "yes", "on", "1"], ["false", "no", "off", "0"]]
        .map(|keywords| keywords.iter().any(|it| it.starts_with(&text)));
    (is_true != is_false).then_some(is_true)
}

/// Parses the hex format or the escape format.
pub(crate) fn parse_bytea(text: &str) -> SqlResult<Vec<u8>> {
    if let Some(digits) = text.strip_prefix("\\x") {
        let groups: Option<Vec<_>> = digits.split_ascii_whitespace().map(decode_hex).collect();
        let invalid = || SqlError::new(SqlState::InvalidParameterValue, "invalid hexadecimal data");
        return groups.map(|it| it.concat()).ok_or_else(invalid);
    }
    let (mut bytes, mut rest) = (Vec::new(), text.as_bytes());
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

/// TEXT is UTF-8 without NUL characters.
pub fn valid_text(bytes: &[u8]) -> SqlResult<&str> {
    str::from_utf8(bytes).ok().filter(|_| !bytes.contains(&0)).ok_or_else(|| {
        let message = "invalid byte sequence for encoding \"UTF8\"";
        SqlError::new(SqlState::CharacterNotInRepertoire, message)
    })
}
