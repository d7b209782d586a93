//! The hash of MongoDB's hashed shard keys.

use super::{unix_millis, uuid_bytes};
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::hash::md5;
use shardlab_sql_value::{Decimal, MICROS_PER_DAY, Type, Value};

// Canonical BSON types, which define MongoDB's sort order.
const NULL: i32 = 5;
const NUMBER: i32 = 10;
const STRING: i32 = 15;
const BINARY: i32 = 30;
const BOOLEAN: i32 = 40;
const DATE: i32 = 45;

const GENERIC_SUBTYPE: u8 = 0;
const UUID_SUBTYPE: u8 = 4;

/// MongoDB's `$toHashedIndexKey`. Assumes that a UUID is stored as binary data, NUMERIC as
/// Decimal128, and a date or timestamp as a BSON date. Numbers are hashed as integers.
#[must_use]
pub fn mongodb_hash(key: &Value, key_type: Type) -> i64 {
    let (canonical_type, bytes) = encode(key, key_type);
    let seed = [0; 4];
    u128::from_le_bytes(md5(&[&seed[..], &canonical_type.to_le_bytes(), &bytes].concat())) as i64
}

fn encode(key: &Value, key_type: Type) -> (i32, Vec<u8>) {
    let number = |number: i64| (NUMBER, number.to_le_bytes().to_vec());
    let date = |micros: i64| (DATE, unix_millis(micros).to_le_bytes().to_vec());
    let length = |length: usize| (length as u32).to_le_bytes();
    let binary = |subtype: u8, bytes: &[u8]| {
        (BINARY, [&length(bytes.len())[..], &[subtype], bytes].concat())
    };
    match key {
        Value::Padded(text) => encode(&Value::unpadded(text), key_type),
        Value::Integer(it) => number(*it),
        Value::Float4(it) => number(truncate(f64::from(*it))),
        Value::Real(it) => number(truncate(*it)),
        Value::Numeric(it) => number(round_half_even(it)),
        Value::Text(it) if key_type == Type::Uuid => binary(UUID_SUBTYPE, &uuid_bytes(it)),
        Value::Text(it) => (STRING, [&length(it.len() + 1)[..], it.as_bytes(), &[0]].concat()),
        Value::Bytes(it) => binary(GENERIC_SUBTYPE, it),
        Value::Boolean(it) => (BOOLEAN, vec![u8::from(*it)]),
        Value::Date(day) => date(i64::from(*day).saturating_mul(MICROS_PER_DAY)),
        Value::Timestamp(micros) | Value::TimestampTz(micros) => date(*micros),
        _ => (NULL, Vec::new()),
    }
}

/// Saturates, except that MongoDB lets exactly 2^63 wrap around.
fn truncate(number: f64) -> i64 {
    if number as i128 == 1 << 63 { i64::MIN } else { number as i64 }
}

/// Unlike a double, a decimal is rounded. Saturates.
fn round_half_even(number: &Decimal) -> i64 {
    let Some(rounded) = number.round_to_i64() else {
        return if number.is_negative() { i64::MIN } else { i64::MAX };
    };
    let is_tie =
        number.min_scale() == 1 && number.try_add(number).is_ok_and(|it| it.min_scale() == 0);
    if is_tie { rounded - rounded % 2 } else { rounded }
}
