//! String functions. Positions count characters from 1.
//!
//! See the parent module for how to read `BUILTINS`. The `shared` entries are implemented by the
//! executor, because the SQLite dialect has them too.

use super::args::Args;
use super::{BIGINT, BOOL, Builtin, INT, TEXT, check_length, count, invalid_parameter, text};
use crate::plan::Function;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use core::ops::Range;
use shardlab_sql_value::limits::POSTGRES_MAX_TEXT_BYTES;
use shardlab_sql_value::{
    SqlError, SqlResult, SqlState, Type, Value, check_integer_range, checked_like,
};

pub(super) static BUILTINS: &[Builtin] = &[
    Builtin::shared("length", &[TEXT], INT, Function::Length),
    Builtin::shared("char_length", &[TEXT], INT, Function::Length),
    Builtin::shared("lower", &[TEXT], TEXT, Function::Lower),
    Builtin::shared("upper", &[TEXT], TEXT, Function::Upper),
    Builtin::shared("substr", &[TEXT, INT], TEXT, Function::Substr),
    Builtin::shared("substr", &[TEXT, INT, INT], TEXT, Function::Substr),
    Builtin::shared("substring", &[TEXT, INT], TEXT, Function::Substr),
    Builtin::shared("substring", &[TEXT, INT, INT], TEXT, Function::Substr),
    Builtin::shared("btrim", &[TEXT], TEXT, Function::Trim),
    Builtin::shared("btrim", &[TEXT, TEXT], TEXT, Function::Trim),
    Builtin::shared("ltrim", &[TEXT], TEXT, Function::TrimLeft),
    Builtin::shared("ltrim", &[TEXT, TEXT], TEXT, Function::TrimLeft),
    Builtin::shared("rtrim", &[TEXT], TEXT, Function::TrimRight),
    Builtin::shared("rtrim", &[TEXT, TEXT], TEXT, Function::TrimRight),
    Builtin::shared("replace", &[TEXT, TEXT, TEXT], TEXT, Function::Replace),
    Builtin::shared("strpos", &[TEXT, TEXT], INT, Function::Position),
    Builtin::shared("position", &[TEXT, TEXT], INT, Function::Position),
    Builtin::scalar("ascii", &[TEXT], INT, |args| {
        count(args.text(0)?.chars().next().unwrap_or('\0') as usize)
    }),
    Builtin::scalar("chr", &[INT], TEXT, chr),
    Builtin::scalar("initcap", &[TEXT], TEXT, initcap),
    Builtin::scalar("left", &[TEXT, INT], TEXT, left),
    Builtin::scalar("right", &[TEXT, INT], TEXT, right),
    Builtin::scalar("lpad", &[TEXT, INT], TEXT, lpad),
    Builtin::scalar("lpad", &[TEXT, INT, TEXT], TEXT, lpad),
    Builtin::scalar("rpad", &[TEXT, INT], TEXT, rpad),
    Builtin::scalar("rpad", &[TEXT, INT, TEXT], TEXT, rpad),
    Builtin::scalar("overlay", &[TEXT, TEXT, INT], TEXT, overlay),
    Builtin::scalar("overlay", &[TEXT, TEXT, INT, INT], TEXT, overlay),
    Builtin::scalar("repeat", &[TEXT, INT], TEXT, repeat),
    Builtin::scalar("reverse", &[TEXT], TEXT, |args| {
        text(&args.text(0)?.chars().rev().collect::<String>())
    }),
    Builtin::scalar("split_part", &[TEXT, TEXT, INT], TEXT, split_part),
    Builtin::scalar("starts_with", &[TEXT, TEXT], BOOL, |args| {
        Ok(Value::Boolean(args.text(0)?.starts_with(args.text(1)?)))
    }),
    Builtin::scalar("translate", &[TEXT, TEXT, TEXT], TEXT, translate),
    Builtin::scalar("to_hex", &[INT], TEXT, |args| text(&format!("{:x}", args.int(0)? as i32))),
    Builtin::scalar("to_hex", &[BIGINT], TEXT, |args| text(&format!("{:x}", args.int(0)?))),
    Builtin::scalar("~~", &[TEXT, TEXT], BOOL, |args| like(args).map(Value::Boolean)),
    Builtin::scalar("~~*", &[TEXT, TEXT], BOOL, |args| ilike(args).map(Value::Boolean)),
    Builtin::scalar("!~~", &[TEXT, TEXT], BOOL, |args| Ok(Value::Boolean(!like(args)?))),
    Builtin::scalar("!~~*", &[TEXT, TEXT], BOOL, |args| Ok(Value::Boolean(!ilike(args)?))),
];

/// Maps one character to one, like `towupper`: `ß` stays as it is.
pub(crate) fn to_upper(ch: char) -> char {
    let mut upper = ch.to_uppercase();
    match ch {
        // Rust expands a Greek letter with an iota subscript to two, though these have capitals.
        'ᾀ'..='ᾇ' | 'ᾐ'..='ᾗ' | 'ᾠ'..='ᾧ' => {
            char::from_u32(u32::from(ch) + 8).unwrap_or(ch)
        }
        'ᾳ' => 'ᾼ',
        'ῃ' => 'ῌ',
        'ῳ' => 'ῼ',
        _ if upper.len() == 1 => upper.next().unwrap_or(ch),
        _ => ch,
    }
}

pub(crate) fn to_lower(ch: char) -> char {
    ch.to_lowercase().next().unwrap_or(ch)
}

/// The first `count` characters, or all but the last `-count` if it is negative.
fn prefix(string: &str, count: i64) -> &str {
    let count = if count < 0 { (string.chars().count() as i64 + count).max(0) } else { count };
    let end = string.char_indices().nth(count as usize).map_or(string.len(), |(pos, _)| pos);
    &string[..end]
}

/// The rest of the string after its [`prefix`].
fn after_prefix(string: &str, count: i64) -> &str {
    &string[prefix(string, count).len()..]
}

fn left(args: &[Value]) -> SqlResult<Value> {
    text(prefix(args.text(0)?, args.int(1)?))
}

fn right(args: &[Value]) -> SqlResult<Value> {
    let count = args.int(1)?;
    // Zero has no negative, so `after_prefix` would count it from the start.
    if count == 0 {
        return text("");
    }
    text(after_prefix(args.text(0)?, -count))
}

fn like(args: &[Value]) -> SqlResult<bool> {
    checked_like(args.text(0)?, args.text(1)?, Some('\\'), /* ignore_case */ false)
}

fn ilike(args: &[Value]) -> SqlResult<bool> {
    checked_like(args.text(0)?, args.text(1)?, Some('\\'), /* ignore_case */ true)
}

fn chr(args: &[Value]) -> SqlResult<Value> {
    let code = u32::try_from(args.int(0)?)
        .map_err(|_| invalid_parameter("character number must be positive"))?;
    // PostgreSQL's text cannot hold a NUL.
    let ch = char::from_u32(code).filter(|ch| *ch != '\0').ok_or_else(|| {
        let message = format!("requested character not valid for encoding: {code}");
        SqlError::new(SqlState::ProgramLimitExceeded, message)
    })?;
    text(&String::from(ch))
}

/// Whether `ch` is a digit in any script. `char::is_numeric` would also accept `²` and `½`.
fn is_decimal_digit(ch: char) -> bool {
    /// The first code point of each run of ten digits in Unicode 14's category Nd.
    const ZEROS: &[u32] = &[
        0x30, 0x660, 0x6f0, 0x7c0, 0x966, 0x9e6, 0xa66, 0xae6, 0xb66, 0xbe6, 0xc66, 0xce6, 0xd66,
        0xde6, 0xe50, 0xed0, 0xf20, 0x1040, 0x1090, 0x17e0, 0x1810, 0x1946, 0x19d0, 0x1a80, 0x1a90,
        0x1b50, 0x1bb0, 0x1c40, 0x1c50, 0xa620, 0xa8d0, 0xa900, 0xa9d0, 0xa9f0, 0xaa50, 0xabf0,
        0xff10, 0x104a0, 0x10d30, 0x11066, 0x110f0, 0x11136, 0x111d0, 0x112f0, 0x11450, 0x114d0,
        0x11650, 0x116c0, 0x11730, 0x118e0, 0x11950, 0x11c50, 0x11d50, 0x11da0, 0x16a60, 0x16ac0,
        0x16b50, 0x1d7ce, 0x1d7d8, 0x1d7e2, 0x1d7ec, 0x1d7f6, 0x1e140, 0x1e2f0, 0x1e950, 0x1fbf0,
    ];
    ch.is_numeric() && ZEROS.iter().any(|&zero| (zero..zero + 10).contains(&u32::from(ch)))
}

fn initcap(args: &[Value]) -> SqlResult<Value> {
    let mut result = String::new();
    let mut in_word = false;
    for ch in args.text(0)?.chars() {
        result.push(if in_word { to_lower(ch) } else { to_upper(ch) });
        in_word = ch.is_alphabetic() || is_decimal_digit(ch);
    }
    text(&result)
}

/// The two parts of the result of `lpad` or `rpad`.
struct Padded<'a> {
    /// The string, truncated to the requested width.
    kept: &'a str,
    padding: String,
}

/// Takes a string, a width and an optional fill, which is repeated as often as necessary.
fn pad(args: &[Value]) -> SqlResult<Padded<'_>> {
    let width = args.int(1)?.max(0);
    // PostgreSQL reserves the longest encoding for each character, so its limit is lower here.
    if width as usize > POSTGRES_MAX_TEXT_BYTES / char::MAX.len_utf8() {
        return Err(SqlError::new(SqlState::ProgramLimitExceeded, "requested length too large"));
    }
    check_length(width as usize)?;
    let kept = prefix(args.text(0)?, width);
    let fill = args.text(2).unwrap_or(" ").chars().cycle();
    Ok(Padded { kept, padding: fill.take(width as usize - kept.chars().count()).collect() })
}

fn lpad(args: &[Value]) -> SqlResult<Value> {
    let Padded { kept, padding } = pad(args)?;
    text(&(padding + kept))
}

fn rpad(args: &[Value]) -> SqlResult<Value> {
    let Padded { kept, padding } = pad(args)?;
    text(&[kept, &padding].concat())
}

pub(super) fn negative_length_error() -> SqlError {
    SqlError::new(SqlState::SubstringError, "negative substring length not allowed")
}

/// The zero-based range that `overlay(string, replacement, start [, length])` replaces.
pub(super) fn overlay_bounds(args: &[Value], default_length: usize) -> SqlResult<Range<i64>> {
    let start = args.int(2)?;
    if start < 1 {
        return Err(negative_length_error());
    }
    let end = start + args.int(3).unwrap_or(default_length as i64);
    check_integer_range(Value::Integer(end), Type::Integer)?;
    Ok(start - 1..end.max(1) - 1)
}

fn overlay(args: &[Value]) -> SqlResult<Value> {
    let (string, replacement) = (args.text(0)?, args.text(1)?);
    let replaced = overlay_bounds(args, replacement.chars().count())?;
    let before = prefix(string, replaced.start);
    let after = after_prefix(string, replaced.end);
    text(&[before, replacement, after].concat())
}

fn repeat(args: &[Value]) -> SqlResult<Value> {
    let (string, times) = (args.text(0)?, args.int(1)?.max(0) as usize);
    check_length(string.len().saturating_mul(times))?;
    text(&string.repeat(times))
}

/// `split_part(string, delimiter, field)`. A negative field counts from the end.
fn split_part(args: &[Value]) -> SqlResult<Value> {
    let (string, delimiter, field) = (args.text(0)?, args.text(1)?, args.int(2)?);
    let index = match field {
        0 => return Err(invalid_parameter("field position must not be zero")),
        _ if delimiter.is_empty() => return text(if field.abs() == 1 { string } else { "" }),
        1.. => field - 1,
        _ => string.split(delimiter).count() as i64 + field,
    };
    let part = usize::try_from(index).ok().and_then(|index| string.split(delimiter).nth(index));
    text(part.unwrap_or(""))
}

/// `translate(string, from, to)` replaces each character of `from` with the one at the same
/// position in `to`, or deletes it if `to` is too short.
fn translate(args: &[Value]) -> SqlResult<Value> {
    let mut mapping = BTreeMap::new();
    let mut replacements = args.text(2)?.chars();
    for ch in args.text(1)?.chars() {
        mapping.entry(ch).or_insert(replacements.next());
    }
    let translated =
        args.text(0)?.chars().filter_map(|ch| mapping.get(&ch).copied().unwrap_or(Some(ch)));
    text(&translated.collect::<String>())
}
