//! The hash sharding functions of other databases, reproduced bit for bit so that simulated data
//! skew matches those systems.
//!
//! Each product hashes the shard key to a fixed-width number, and then maps that number to a shard.
//! PostgreSQL takes the remainder, and the others give each shard an equal range. For example, with
//! four shards, Cassandra's first shard owns the lowest quarter of the signed 64-bit tokens.
//! Vitess calls its hash functions *vindexes*, and their results *keyspace IDs*.

mod cassandra;
mod mongodb;
mod postgres;

pub use mongodb::mongodb_hash;
pub(crate) use postgres::{PartitionKeyPart, partition_hash};

use alloc::vec::Vec;
use des::Des;
use des::cipher::{BlockCipherEncrypt, KeyInit};
use shardlab_base::hash::xxh64;
use shardlab_sql_value::{Dialect, MICROS_PER_DAY, Type, UNIX_EPOCH_DAY, Value, cast, decode_hex};
use smallvec::SmallVec;

/// A database product's hash sharding function.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VendorHash {
    /// Divides the range of PostgreSQL's 32-bit hash equally among the shards.
    Citus,
    /// PARTITION BY HASH, with the number of shards as the modulus.
    Postgres,
    /// A hashed shard key with its initial chunks: one equal range of the hash per shard.
    MongoDb,
    /// The Murmur3 token, with one equal token range per shard.
    Cassandra,
    /// The vindex `hash`: DES with a key of zeros.
    VitessHash,
    /// The vindex `xxhash`: XXH64 of the key as text.
    VitessXxhash,
    /// The vindex `numeric`: the key itself.
    VitessNumeric,
    /// The vindex `reverse_bits`.
    VitessReverseBits,
}

/// One value of a shard key, after its cast to the type as which it is hashed.
struct KeyPart {
    value: Value,
    key_type: Type,
}

impl VendorHash {
    pub const ALL: [Self; 8] = [
        Self::Citus,
        Self::Postgres,
        Self::MongoDb,
        Self::Cassandra,
        Self::VitessHash,
        Self::VitessXxhash,
        Self::VitessNumeric,
        Self::VitessReverseBits,
    ];

    /// The keyword that selects the function in a table's `USING` clause.
    #[must_use]
    pub fn keyword(self) -> &'static str {
        match self {
            Self::Citus => "citus",
            Self::Postgres => "postgres",
            Self::MongoDb => "mongodb",
            Self::Cassandra => "cassandra",
            Self::VitessHash => "vitess_hash",
            Self::VitessXxhash => "vitess_xxhash",
            Self::VitessNumeric => "vitess_numeric",
            Self::VitessReverseBits => "vitess_reverse_bits",
        }
    }

    /// Whether the function can hash several columns together.
    #[must_use]
    pub fn supports_composite_keys(self) -> bool {
        matches!(self, Self::Postgres | Self::Cassandra)
    }

    /// The type as which a column is hashed; `None` if unsupported. Integers of all widths hash
    /// alike, except in Cassandra.
    #[must_use]
    pub fn key_type(self, column: Type) -> Option<Type> {
        let key_type = match column {
            Type::SmallInt | Type::Integer if self == Self::Cassandra => column,
            _ if column.is_integer() => Type::BigInt,
            _ if column.is_string() => Type::Text,
            Type::Decimal(_) => Type::Decimal(None),
            _ => column,
        };
        let is_postgres = matches!(self, Self::Citus | Self::Postgres);
        let is_vitess = !is_postgres && !matches!(self, Self::MongoDb | Self::Cassandra);
        let is_supported = match key_type {
            Type::SmallInt | Type::Integer | Type::BigInt => true,
            Type::Text | Type::Bytes => !is_vitess || self == Self::VitessXxhash,
            Type::Boolean | Type::Uuid | Type::Date | Type::Timestamp | Type::TimestampTz => {
                !is_vitess
            }
            // Cassandra gives different tokens to equal numbers, such as 1.0 and 1.00, or 0 and -0.
            Type::Float4 | Type::Real | Type::Decimal(_) => is_postgres || self == Self::MongoDb,
            Type::Time => is_postgres || self == Self::Cassandra,
            Type::Interval => is_postgres,
            _ => false,
        };
        is_supported.then_some(key_type)
    }

    /// Returns the key's shard. Most of the products reject NULL, but it is accepted here.
    pub(super) fn shard(self, key_types: &[Type], key: &[Value], shards: u64) -> u64 {
        // Cast so that 5.0 routes like 5. A value that cannot be cast matches no key.
        let convert = |(value, &key_type): (&Value, &Type)| KeyPart {
            value: cast(value, key_type, Dialect::Postgres).unwrap_or(Value::Null),
            key_type,
        };
        let key: SmallVec<KeyPart, 2> = key.iter().zip(key_types).map(convert).collect();
        let Some(KeyPart { value: first, key_type: first_type }) = key.first() else { return 0 };
        match self {
            Self::Postgres => {
                let parts = key
                    .iter()
                    .map(|part| PartitionKeyPart { value: &part.value, key_type: part.key_type });
                partition_hash(parts) % shards
            }
            Self::Citus if first.is_null() => 0,
            Self::Citus => {
                // Citus slices the signed range; flipping the sign bit makes it start at zero.
                let token = postgres::hash(first, *first_type, /* seed */ 0) as u32 ^ (1 << 31);
                let tokens_per_shard = ((1 << 32) / shards).max(1);
                // The last shard also takes the remainder of the division.
                (u64::from(token) / tokens_per_shard).min(shards - 1)
            }
            Self::MongoDb => token_range(mongodb_hash(first, *first_type), shards),
            Self::Cassandra => token_range(cassandra::token(&key), shards),
            Self::VitessHash
            | Self::VitessXxhash
            | Self::VitessNumeric
            | Self::VitessReverseBits => self.vitess_shard(first, shards),
        }
    }

    fn vitess_shard(self, key: &Value, shards: u64) -> u64 {
        let keyspace_id = match (self, key) {
            // Vitess stores this hash little-endian, but compares keyspace IDs big-endian.
            (Self::VitessXxhash, Value::Bytes(bytes)) => xxh64(bytes, /* seed */ 0).swap_bytes(),
            (Self::VitessXxhash, _) => {
                xxh64(key.to_text(Dialect::Postgres).as_bytes(), /* seed */ 0).swap_bytes()
            }
            (Self::VitessHash, Value::Integer(key)) => vitess_hash(*key),
            (Self::VitessNumeric, Value::Integer(key)) => *key as u64,
            (Self::VitessReverseBits, Value::Integer(key)) => key.reverse_bits() as u64,
            // NULL. These three vindexes take only integers: see `key_type`.
            _ => 0,
        };
        // Vitess routes by the vindex's output, the keyspace ID, of which only the first one or two
        // bytes matter. Shard `i` starts at the prefix `floor(i * 2^bits / shards)`: 0x00, 0x55 and
        // 0xaa for three shards. The formula finds the last shard that starts at or below the ID.
        let bits = if shards <= 256 { 8 } else { 16 };
        let prefix = keyspace_id >> (u64::BITS - bits);
        ((prefix + 1) * shards - 1) >> bits
    }
}

/// DES with a key of zeros.
fn vitess_hash(key: i64) -> u64 {
    let mut block = key.to_be_bytes().into();
    Des::new(&[0; 8].into()).encrypt_block(&mut block);
    u64::from_be_bytes(block.into())
}

/// The 16 bytes of a UUID, which this engine holds as text.
fn uuid_bytes(text: &str) -> Vec<u8> {
    decode_hex(&text.replace('-', "")).unwrap_or_default()
}

/// Converts microseconds since 2000 to milliseconds since 1970.
fn unix_millis(micros: i64) -> i64 {
    micros.div_euclid(1_000) - UNIX_EPOCH_DAY * MICROS_PER_DAY / 1_000
}

/// The index of the range that holds `token`, if the signed 64-bit integers are divided equally.
fn token_range(token: i64, ranges: u64) -> u64 {
    ((u128::from(token.abs_diff(i64::MIN)) * u128::from(ranges)) >> 64) as u64
}
