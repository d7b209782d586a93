//! The token that Cassandra's Murmur3Partitioner gives a partition key.
//!
//! Cassandra serializes the key as its client protocol (CQL) does, and hashes the bytes with its
//! variant of MurmurHash3. For example, the `int` 1 is hashed as the bytes `00 00 00 01`.

use super::{KeyPart, unix_millis, uuid_bytes};
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::hash::HashFunction;
use shardlab_sql_value::{Type, UNIX_EPOCH_DAY, Value};

pub(super) fn token(key: &[KeyPart]) -> i64 {
    let bytes = match key {
        [part] => encode(&part.value, part.key_type),
        _ => key.iter().flat_map(encode_component).collect(),
    };
    HashFunction::Cassandra.hash_bytes(&bytes) as i64
}

/// In a key of several columns, each has a 16-bit length before it and a zero byte after it.
fn encode_component(part: &KeyPart) -> Vec<u8> {
    let bytes = encode(&part.value, part.key_type);
    let length = (bytes.len() as u16).to_be_bytes();
    [&length[..], &bytes, &[0]].concat()
}

/// The encoding of the CQL type that has the same name.
fn encode(value: &Value, key_type: Type) -> Vec<u8> {
    match (value, key_type) {
        (Value::Integer(number), Type::SmallInt) => (*number as i16).to_be_bytes().into(),
        (Value::Integer(number), Type::Integer) => (*number as i32).to_be_bytes().into(),
        (Value::Integer(number), _) => number.to_be_bytes().into(),
        (Value::Text(text), Type::Uuid) => uuid_bytes(text),
        (Value::Text(text), _) => text.as_bytes().into(),
        (Value::Padded(text), _) => text.trim_end_matches(' ').as_bytes().into(),
        (Value::Bytes(bytes), _) => bytes.to_vec(),
        (Value::Boolean(truth), _) => vec![u8::from(*truth)],
        // An unsigned number of days, with 1970 in the middle of its range.
        (Value::Date(day), _) => {
            ((i64::from(*day) - UNIX_EPOCH_DAY + (1 << 31)) as u32).to_be_bytes().into()
        }
        (Value::Timestamp(micros) | Value::TimestampTz(micros), _) => {
            unix_millis(*micros).to_be_bytes().into()
        }
        // CQL counts the time of day in nanoseconds.
        (Value::Time(micros), _) => (micros * 1_000).to_be_bytes().into(),
        // Only NULL gets here, since `VendorHash::key_type` refuses keys of all other types.
        _ => Vec::new(),
    }
}
