//! SQLite's lenient conversions of text to numbers, which never fail.
//!
//! An operator or a cast takes as much of a string as forms a number, so `'12x' + 1` is 13. A
//! column's affinity converts a string only if nothing is lost, so it stores `'12'` as 12 but keeps
//! `'12x'` as text. The crate's documentation defines *affinity*.

use crate::Value;
use crate::arithmetic::as_real;
use alloc::string::String;

/// Slightly below 2^63: doubles of smaller magnitude convert to `i64` without saturating.
const I64_SAFE_MAGNITUDE: f64 = 9.2e18;

/// The integer that equals `number`, if there is one, and otherwise the double itself.
pub(crate) fn integer_if_exact(number: f64) -> Value {
    let integer_part = number as i64;
    if integer_part as f64 == number && number.abs() < I64_SAFE_MAGNITUDE {
        Value::Integer(integer_part)
    } else {
        Value::Real(number)
    }
}

/// SQLite's coercion: the numeric prefix of a string, or 0.
#[must_use]
pub fn coerce_to_number(value: &Value) -> Value {
    match value {
        Value::Text(text) => {
            let text = text.trim_start_matches(is_space);
            let length = numeric_prefix_len(text);
            parse_number(&text[..length]).unwrap_or(Value::Integer(0))
        }
        Value::Boolean(truth) => Value::Integer((*truth).into()),
        Value::Float4(number) => Value::Real(f64::from(*number)),
        Value::Bytes(bytes) => {
            coerce_to_number(&Value::Text(String::from_utf8_lossy(bytes).into()))
        }
        value => value.clone(),
    }
}

/// SQLite's coercion to an integer, which truncates and saturates. A string counts only up to its
/// decimal point or exponent, so `'1e3'` gives 1.
pub(crate) fn coerce_to_integer(value: &Value) -> i64 {
    let integer_part = |text: &str| {
        coerce_to_number(&Value::text(text.split(['.', 'e', 'E']).next().unwrap_or_default()))
    };
    let number = match value {
        Value::Text(text) => integer_part(text),
        Value::Bytes(bytes) => integer_part(&String::from_utf8_lossy(bytes)),
        value => coerce_to_number(value),
    };
    match number {
        Value::Integer(integer) => integer,
        number => as_real(&number) as i64,
    }
}

/// SQLite's NUMERIC affinity: converts a string only if all of it is a number.
#[must_use]
pub fn apply_numeric_affinity(value: &Value) -> Value {
    let Value::Text(text) = value else { return value.clone() };
    let text = text.trim_matches(is_space);
    if text.is_empty() || numeric_prefix_len(text) != text.len() {
        return value.clone();
    }
    match parse_number(text) {
        Some(Value::Real(number)) => integer_if_exact(number),
        Some(number) => number,
        None => value.clone(),
    }
}

/// The length of the longest prefix of the form `[sign] digits [. digits] [e [sign] digits]`.
fn numeric_prefix_len(text: &str) -> usize {
    let bytes = text.as_bytes();
    let count_digits =
        |from: usize| bytes[from..].iter().take_while(|byte| byte.is_ascii_digit()).count();
    let sign_len = usize::from(matches!(bytes.first(), Some(b'+' | b'-')));
    let integer_len = count_digits(sign_len);
    let mut end = sign_len + integer_len;
    let mut fraction_len = 0;
    if bytes.get(end) == Some(&b'.') {
        fraction_len = count_digits(end + 1);
        if integer_len + fraction_len > 0 {
            end += 1 + fraction_len;
        }
    }
    if integer_len + fraction_len == 0 {
        return 0;
    }
    if matches!(bytes.get(end), Some(b'e' | b'E')) {
        let sign_len = usize::from(matches!(bytes.get(end + 1), Some(b'+' | b'-')));
        let exponent_len = count_digits((end + 1 + sign_len).min(bytes.len()));
        if exponent_len > 0 {
            end += 1 + sign_len + exponent_len;
        }
    }
    end
}

/// SQLite skips only ASCII white space, including the vertical tab that `trim_ascii` keeps.
fn is_space(ch: char) -> bool {
    ch.is_ascii() && ch.is_whitespace()
}

fn parse_number(text: &str) -> Option<Value> {
    if let Ok(number) = text.parse() {
        return Some(Value::Integer(number));
    }
    text.parse().ok().map(Value::Real)
}
