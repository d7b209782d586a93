//! The hash of MongoDB's hashed shard keys.
//!
//! MongoDB takes the first eight bytes of the MD5 digest of a seed, a code for the value's type,
//! and the value in its binary format, BSON. All numbers have the same type code and are converted
//! to 64-bit integers first, so the doubles 2.0 and 2.9 both hash like the integer 2.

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

// The subtypes of BSON's binary data.
const GENERIC_SUBTYPE: u8 = 0;
const UUID_SUBTYPE: u8 = 4;

/// MongoDB's `$toHashedIndexKey`. Assumes that a UUID is stored as binary data, NUMERIC as
/// Decimal128, and a date or timestamp as a BSON date. Numbers are hashed as integers.
#[must_use]
pub fn mongodb_hash(key: &Value, key_type: Type) -> i64 {
    let Encoded { canonical_type, bytes } = encode(key, key_type);
    let seed = [0; 4];
    let digest = md5(&[&seed[..], &canonical_type.to_le_bytes(), &bytes].concat());
    u128::from_le_bytes(digest) as i64
}

/// A value in the form in which MongoDB hashes it.
struct Encoded {
    canonical_type: i32,
    bytes: Vec<u8>,
}

fn encode(key: &Value, key_type: Type) -> Encoded {
    let encoded = |canonical_type: i32, bytes: Vec<u8>| Encoded { canonical_type, bytes };
    let number = |number: i64| encoded(NUMBER, number.to_le_bytes().to_vec());
    let date = |micros: i64| encoded(DATE, unix_millis(micros).to_le_bytes().to_vec());
    let length = |length: usize| (length as u32).to_le_bytes();
    let binary = |subtype: u8, bytes: &[u8]| {
        encoded(BINARY, [&length(bytes.len())[..], &[subtype], bytes].concat())
    };
    match key {
        Value::Padded(text) => encode(&Value::unpadded(text), key_type),
        Value::Integer(integer) => number(*integer),
        Value::Float4(float) => number(truncate(f64::from(*float))),
        Value::Real(float) => number(truncate(*float)),
        Value::Numeric(decimal) => number(round_half_even(decimal)),
        Value::Text(text) if key_type == Type::Uuid => binary(UUID_SUBTYPE, &uuid_bytes(text)),
        // A string ends with a zero byte, which its length includes.
        Value::Text(text) => {
            encoded(STRING, [&length(text.len() + 1)[..], text.as_bytes(), &[0]].concat())
        }
        Value::Bytes(bytes) => binary(GENERIC_SUBTYPE, bytes),
        Value::Boolean(truth) => encoded(BOOLEAN, vec![u8::from(*truth)]),
        Value::Date(day) => date(i64::from(*day).saturating_mul(MICROS_PER_DAY)),
        Value::Timestamp(micros) | Value::TimestampTz(micros) => date(*micros),
        // NULL, or a type that `VendorHash::key_type` refuses as a shard key.
        _ => encoded(NULL, Vec::new()),
    }
}

/// Drops the fraction. A number out of range saturates, except that MongoDB lets exactly 2^63 wrap
/// around.
fn truncate(number: f64) -> i64 {
    if number as i128 == 1 << 63 { i64::MIN } else { number as i64 }
}

/// Rounds to the nearest integer, and a tie to the even one. A number out of range saturates.
fn round_half_even(number: &Decimal) -> i64 {
    let Some(rounded) = number.round_to_i64() else {
        return if number.is_negative() { i64::MIN } else { i64::MAX };
    };
    // A tie has one decimal place, and none once it is doubled. `round_to_i64` has rounded it away
    // from zero, so an odd result must step back.
    let is_tie = number.min_scale() == 1
        && number.try_add(number).is_ok_and(|doubled| doubled.min_scale() == 0);
    if is_tie { rounded - rounded % 2 } else { rounded }
}
