//! The token that Cassandra's Murmur3Partitioner gives a partition key.

use super::{unix_millis, uuid_bytes};
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::hash::HashFunction;
use shardlab_sql_value::{Type, UNIX_EPOCH_DAY, Value};

pub(super) fn token(key: &[(Value, Type)]) -> i64 {
    let component = |(value, key_type): &(Value, Type)| {
        let bytes = encode(value, *key_type);
        [&(bytes.len() as u16).to_be_bytes()[..], &bytes, &[0]].concat()
    };
    let bytes = match key {
        [(value, key_type)] => encode(value, *key_type),
        _ => key.iter().flat_map(component).collect(),
    };
    HashFunction::Cassandra.hash_bytes(&bytes) as i64
}

/// The encoding of the CQL type that has the same name.
fn encode(value: &Value, key_type: Type) -> Vec<u8> {
    match (value, key_type) {
        (Value::Integer(it), Type::SmallInt) => (*it as i16).to_be_bytes().into(),
        (Value::Integer(it), Type::Integer) => (*it as i32).to_be_bytes().into(),
        (Value::Integer(it), _) => it.to_be_bytes().into(),
        (Value::Text(it), Type::Uuid) => uuid_bytes(it),
        (Value::Text(it), _) => it.as_bytes().into(),
        (Value::Padded(text), _) => text.trim_end_matches(' ').as_bytes().into(),
        (Value::Bytes(it), _) => it.to_vec(),
        (Value::Boolean(it), _) => vec![u8::from(*it)],
        // An unsigned number of days, with 1970 in the middle of its range.
        (Value::Date(day), _) => {
            ((i64::from(*day) - UNIX_EPOCH_DAY + (1 << 31)) as u32).to_be_bytes().into()
        }
        (Value::Timestamp(it) | Value::TimestampTz(it), _) => unix_millis(*it).to_be_bytes().into(),
        (Value::Time(micros), _) => (micros * 1_000).to_be_bytes().into(),
        _ => Vec::new(),
    }
}
