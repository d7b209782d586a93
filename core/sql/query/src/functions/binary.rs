//! Functions on BYTEA: slicing, digests and encodings.
//!
//! In SQL, the positions of `substring`, `overlay` and `position` count from 1, whereas the indexes
//! of `get_byte` and its relatives count from 0. See the parent module for how to read `BUILTINS`.

use super::args::Args;
use super::string::{negative_length_error, overlay_bounds};
use super::{
    BIGINT, BYTEA, Builtin, FLOAT8, INT, Param, TEXT, check_length, count, invalid_parameter, text,
};
use alloc::format;
use alloc::string::String;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use md5::Md5;
use sha2::{Digest, Sha224, Sha256, Sha384, Sha512};
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::{Dialect, SqlError, SqlResult, SqlState, Type, Value, cast, valid_text};

/// PostgreSQL ends a line of base64 after 76 characters, which encode this many bytes.
const BASE64_LINE_BYTES: usize = 57;

/// The IEEE 754 encoding. The bits of a computed NaN depend on the platform, so they are fixed
/// here.
fn float_bytes(args: &[Value]) -> SqlResult<Value> {
    Ok(Value::Bytes(match args {
        [Value::Float4(number)] => {
            (if number.is_nan() { f32::NAN } else { *number }).to_be_bytes().into()
        }
        [Value::Real(number)] => {
            (if number.is_nan() { f64::NAN } else { *number }).to_be_bytes().into()
        }
        _ => return Ok(Value::Null),
    }))
}

pub(super) static BUILTINS: &[Builtin] = &[
    Builtin::scalar("float4send", &[Param::Of(Type::Float4)], BYTEA, float_bytes),
    Builtin::scalar("float8send", &[FLOAT8], BYTEA, float_bytes),
    Builtin::scalar("length", &[BYTEA], INT, |args| count(args.bytes(0)?.len())),
    Builtin::scalar("octet_length", &[BYTEA], INT, |args| count(args.bytes(0)?.len())),
    Builtin::scalar("octet_length", &[TEXT], INT, |args| count(args.bytes(0)?.len())),
    Builtin::scalar("bit_length", &[BYTEA], INT, |args| count(8 * args.bytes(0)?.len())),
    Builtin::scalar("bit_length", &[TEXT], INT, |args| count(8 * args.bytes(0)?.len())),
    Builtin::scalar("bit_count", &[BYTEA], BIGINT, |args| {
        count(args.bytes(0)?.iter().map(|byte| byte.count_ones() as usize).sum())
    }),
    Builtin::scalar("substr", &[BYTEA, INT], BYTEA, substring),
    Builtin::scalar("substr", &[BYTEA, INT, INT], BYTEA, substring),
    Builtin::scalar("substring", &[BYTEA, INT], BYTEA, substring),
    Builtin::scalar("substring", &[BYTEA, INT, INT], BYTEA, substring),
    Builtin::scalar("overlay", &[BYTEA, BYTEA, INT], BYTEA, overlay),
    Builtin::scalar("overlay", &[BYTEA, BYTEA, INT, INT], BYTEA, overlay),
    Builtin::scalar("position", &[BYTEA, BYTEA], INT, position),
    Builtin::scalar("btrim", &[BYTEA, BYTEA], BYTEA, |args| trim(args, Ends::Both)),
    Builtin::scalar("ltrim", &[BYTEA, BYTEA], BYTEA, |args| trim(args, Ends::Leading)),
    Builtin::scalar("rtrim", &[BYTEA, BYTEA], BYTEA, |args| trim(args, Ends::Trailing)),
    Builtin::scalar("get_byte", &[BYTEA, INT], INT, |args| {
        count(args.bytes(0)?[index(args, /* units_per_byte */ 1)?].into())
    }),
    Builtin::scalar("get_bit", &[BYTEA, BIGINT], INT, get_bit),
    Builtin::scalar("set_byte", &[BYTEA, INT, INT], BYTEA, set_byte),
    Builtin::scalar("set_bit", &[BYTEA, BIGINT, INT], BYTEA, set_bit),
    Builtin::scalar("md5", &[TEXT], TEXT, |args| text(&hex(&Md5::digest(args.bytes(0)?)))),
    Builtin::scalar("md5", &[BYTEA], TEXT, |args| text(&hex(&Md5::digest(args.bytes(0)?)))),
    Builtin::scalar("sha224", &[BYTEA], BYTEA, |args| bytea(&Sha224::digest(args.bytes(0)?))),
    Builtin::scalar("sha256", &[BYTEA], BYTEA, |args| bytea(&Sha256::digest(args.bytes(0)?))),
    Builtin::scalar("sha384", &[BYTEA], BYTEA, |args| bytea(&Sha384::digest(args.bytes(0)?))),
    Builtin::scalar("sha512", &[BYTEA], BYTEA, |args| bytea(&Sha512::digest(args.bytes(0)?))),
    Builtin::scalar("encode", &[BYTEA, TEXT], TEXT, encode),
    Builtin::scalar("decode", &[TEXT, TEXT], BYTEA, decode),
    Builtin::scalar("convert_to", &[TEXT, TEXT], BYTEA, |args| bytea(convert(args)?.as_bytes())),
    Builtin::scalar("convert_from", &[BYTEA, TEXT], TEXT, |args| text(convert(args)?)),
];

fn bytea(bytes: &[u8]) -> SqlResult<Value> {
    check_length(bytes.len())?;
    Ok(Value::Bytes(bytes.into()))
}

pub(super) fn hex(bytes: &[u8]) -> String {
    let nibbles = bytes.iter().flat_map(|byte| [byte >> 4, byte & 0x0f]);
    nibbles.filter_map(|nibble| char::from_digit(nibble.into(), 16)).collect()
}

/// The offset after `pos` bytes, or the nearer end if that is out of range.
fn clamped_offset(bytes: &[u8], pos: i64) -> usize {
    pos.clamp(0, bytes.len() as i64) as usize
}

fn substring(args: &[Value]) -> SqlResult<Value> {
    let (start, length) = (args.int(1)? - 1, args.int(2).unwrap_or(i64::MAX));
    if length < 0 {
        return Err(negative_length_error());
    }
    let bytes = args.bytes(0)?;
    let end = start.saturating_add(length);
    bytea(&bytes[clamped_offset(bytes, start)..clamped_offset(bytes, end)])
}

fn overlay(args: &[Value]) -> SqlResult<Value> {
    let (bytes, replacement) = (args.bytes(0)?, args.bytes(1)?);
    let replaced = overlay_bounds(args, replacement.len())?;
    let before = &bytes[..clamped_offset(bytes, replaced.start)];
    let after = &bytes[clamped_offset(bytes, replaced.end)..];
    bytea(&[before, replacement, after].concat())
}

fn position(args: &[Value]) -> SqlResult<Value> {
    // Only strings have a linear-time search in the standard library.
    let as_latin1 = |bytes: &[u8]| bytes.iter().copied().map(char::from).collect::<String>();
    let (haystack, needle) = (as_latin1(args.bytes(0)?), as_latin1(args.bytes(1)?));
    count(haystack.find(&needle).map_or(0, |pos| haystack[..pos].chars().count() + 1))
}

/// The ends of a string that `trim` shortens.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Ends {
    Leading,
    Trailing,
    Both,
}

/// Removes from the ends of the first argument all bytes that occur in the second.
fn trim(args: &[Value], ends: Ends) -> SqlResult<Value> {
    let mut bytes = args.bytes(0)?;
    let mut is_listed = [false; 256];
    args.bytes(1)?.iter().for_each(|byte| is_listed[usize::from(*byte)] = true);
    let is_trimmed = |byte: &&u8| is_listed[usize::from(**byte)];
    if ends != Ends::Trailing {
        bytes = &bytes[bytes.iter().take_while(is_trimmed).count()..];
    }
    if ends != Ends::Leading {
        bytes = &bytes[..bytes.len() - bytes.iter().rev().take_while(is_trimmed).count()];
    }
    bytea(bytes)
}

/// The second argument as a valid index of a bit or byte in the first.
fn index(args: &[Value], units_per_byte: i64) -> SqlResult<usize> {
    let (index, last) = (args.int(1)?, args.bytes(0)?.len() as i64 * units_per_byte - 1);
    if !(0..=last).contains(&index) {
        let message = format!("index {index} out of valid range, 0..{last}");
        return Err(SqlError::new(SqlState::ArraySubscriptError, message));
    }
    Ok(index as usize)
}

fn get_bit(args: &[Value]) -> SqlResult<Value> {
    let bit = index(args, /* units_per_byte */ 8)?;
    count(usize::from((args.bytes(0)?[bit / 8] >> (bit % 8)) & 1))
}

fn set_byte(args: &[Value]) -> SqlResult<Value> {
    let mut bytes = args.bytes(0)?.to_vec();
    bytes[index(args, /* units_per_byte */ 1)?] = args.int(2)? as u8;
    bytea(&bytes)
}

fn set_bit(args: &[Value]) -> SqlResult<Value> {
    let mut bytes = args.bytes(0)?.to_vec();
    let bit = index(args, /* units_per_byte */ 8)?;
    match args.int(2)? {
        0 => bytes[bit / 8] &= !(1 << (bit % 8)),
        1 => bytes[bit / 8] |= 1 << (bit % 8),
        _ => return Err(invalid_parameter("new bit must be 0 or 1")),
    }
    bytea(&bytes)
}

fn encode(args: &[Value]) -> SqlResult<Value> {
    let bytes = args.bytes(0)?;
    let base64_line = |line: &[u8]| {
        STANDARD.encode(line) + if line.len() == BASE64_LINE_BYTES { "\n" } else { "" }
    };
    let escape = |byte: &u8| match byte {
        b'\\' => "\\\\".into(),
        0 | 128.. => format!("\\{byte:03o}"),
        _ => char::from(*byte).into(),
    };
    let encoded: String = match args.text(1)?.to_ascii_lowercase().as_str() {
        "hex" => hex(bytes),
        "base64" => bytes.chunks(BASE64_LINE_BYTES).map(base64_line).collect(),
        "escape" => bytes.iter().map(escape).collect(),
        other => return Err(invalid_parameter(format!("unrecognized encoding: \"{other}\""))),
    };
    text(&encoded)
}

fn decode(args: &[Value]) -> SqlResult<Value> {
    let encoded = args.text(0)?;
    let parse = |literal: &str| cast(&Value::text(literal), Type::Bytes, Dialect::Postgres);
    match args.text(1)?.to_ascii_lowercase().as_str() {
        "hex" => parse(&format!("\\x{encoded}")),
        "base64" => {
            let bytes = STANDARD.decode(encoded.replace([' ', '\t', '\n', '\r'], ""));
            bytea(&bytes.map_err(|_| invalid_parameter("invalid base64 sequence"))?)
        }
        // The parser of literals would take this prefix for the hexadecimal format.
        "escape" if encoded.starts_with("\\x") => Err(SqlError::new(
            SqlState::InvalidTextRepresentation,
            "invalid input syntax for type bytea",
        )),
        "escape" => parse(encoded),
        other => Err(invalid_parameter(format!("unrecognized encoding: \"{other}\""))),
    }
}

/// Checks that the second argument names UTF-8, the only encoding, and that the first is valid.
fn convert(args: &[Value]) -> SqlResult<&str> {
    match args.text(1)?.to_ascii_lowercase().as_str() {
        "utf8" | "utf-8" | "unicode" => valid_text(args.bytes(0)?),
        other => Err(unsupported(format_args!("encoding \"{other}\""))),
    }
}
