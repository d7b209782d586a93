//! The hash sharding functions of Citus, PostgreSQL and Vitess, reproduced bit for bit so that
//! simulated data skew matches those systems. Vitess calls such a function a vindex.

use crate::dialect::Dialect;
use crate::value::{Type, Value, cast, decode_hex};
use des::Des;
use des::cipher::{BlockCipherEncrypt, KeyInit};
use shardlab_base::hash::xxh64;

/// A database product's hash sharding function.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VendorHash {
    /// Divides the range of PostgreSQL's 32-bit hash equally among the shards.
    Citus,
    /// PARTITION BY HASH, with the number of shards as the modulus.
    Postgres,
    /// The vindex `hash`: DES with a key of zeros.
    VitessHash,
    /// The vindex `xxhash`: XXH64 of the key as text.
    VitessXxhash,
    /// The vindex `numeric`: the key itself.
    VitessNumeric,
    /// The vindex `reverse_bits`.
    VitessReverseBits,
}

/// The seed with which PostgreSQL hashes partition keys.
const PARTITION_SEED: u64 = 0x7a5b_2236_7996_dcfd;
/// Added by PostgreSQL's `hash_combine64`, even for a single key column.
const HASH_COMBINE_CONSTANT: u64 = 0x49a0_f4dd_15e5_a8e3;

impl VendorHash {
    /// Every variant with the keyword that selects it in a table's `USING` clause.
    pub const ALL: [(&'static str, Self); 6] = [
        ("citus", Self::Citus),
        ("postgres", Self::Postgres),
        ("vitess_hash", Self::VitessHash),
        ("vitess_xxhash", Self::VitessXxhash),
        ("vitess_numeric", Self::VitessNumeric),
        ("vitess_reverse_bits", Self::VitessReverseBits),
    ];

    #[must_use]
    pub fn keyword(self) -> &'static str {
        Self::ALL.iter().find(|(_, hash)| *hash == self).map_or("", |(keyword, _)| *keyword)
    }

    /// The type as which a column is hashed; `None` if unsupported. Integers of all widths hash
    /// alike.
    #[must_use]
    pub fn key_type(self, column: Type) -> Option<Type> {
        let is_postgres = matches!(self, Self::Citus | Self::Postgres);
        match column {
            _ if column.is_integer() => Some(Type::BigInt),
            Type::Varchar(_) | Type::Char(_) => self.key_type(Type::Text),
            Type::Text | Type::Bytes if is_postgres || self == Self::VitessXxhash => Some(column),
            Type::Uuid | Type::Date | Type::Timestamp | Type::TimestampTz if is_postgres => {
                Some(column)
            }
            _ => None,
        }
    }

    /// Returns the key's shard. Citus and most vindexes reject NULL, but it is accepted here.
    pub(super) fn shard(self, key_type: Type, key: &Value, shards: u64) -> u64 {
        // Cast so that 5.0 routes like 5. A value that cannot be cast matches no key.
        let key = cast(key, key_type, Dialect::Postgres).unwrap_or(Value::Null);
        let keyspace_id = match (self, &key) {
            // Vitess stores this hash little-endian, but compares keyspace IDs big-endian.
            (Self::VitessXxhash, Value::Bytes(bytes)) => xxh64(bytes, /* seed */ 0).swap_bytes(),
            (Self::VitessXxhash, _) => {
                xxh64(key.to_text(Dialect::Postgres).as_bytes(), /* seed */ 0).swap_bytes()
            }
            (_, Value::Null) => 0,
            (Self::Citus, _) => {
                // Citus slices the signed range; flipping the sign bit makes it start at zero.
                let token = postgres_hash(&key, key_type, /* seed */ 0) as u32 ^ (1 << 31);
                return (u64::from(token) / ((1 << 32) / shards).max(1)).min(shards - 1);
            }
            (Self::Postgres, _) => {
                return partition_hash([(&key, key_type)].into_iter()) % shards;
            }
            (Self::VitessHash, Value::Integer(key)) => vitess_hash(*key),
            (Self::VitessNumeric, Value::Integer(key)) => *key as u64,
            (Self::VitessReverseBits, Value::Integer(key)) => key.reverse_bits() as u64,
            _ => 0,
        };
        // Vitess routes by the vindex's output, the keyspace ID, of which only the first one or two
        // bytes matter. Shard `i` starts at the prefix `floor(i * 2^bits / shards)`: 0x00, 0x55 and
        // 0xaa for three shards. The formula finds the last shard that starts at or below the ID.
        let bits = if shards <= 256 { 8 } else { 16 };
        (((keyspace_id >> (64 - bits)) + 1) * shards - 1) >> bits
    }
}

/// The hash by which PostgreSQL assigns a row to a partition. NULL keys are skipped.
pub(crate) fn partition_hash<'v>(keys: impl Iterator<Item = (&'v Value, Type)>) -> u64 {
    keys.filter(|(key, _)| !key.is_null()).fold(0, |hash: u64, (key, key_type)| {
        hash ^ [HASH_COMBINE_CONSTANT, hash << 54, hash >> 7]
            .into_iter()
            .fold(postgres_hash(key, key_type, PARTITION_SEED), u64::wrapping_add)
    })
}

/// DES with a key of zeros.
fn vitess_hash(key: i64) -> u64 {
    let mut block = key.to_be_bytes().into();
    Des::new(&[0; 8].into()).encrypt_block(&mut block);
    u64::from_be_bytes(block.into())
}

/// PostgreSQL's 64-bit hash of a value. With the seed 0, its low half is the 32-bit hash.
fn postgres_hash(key: &Value, key_type: Type, seed: u64) -> u64 {
    match key {
        Value::Integer(number) | Value::Timestamp(number) | Value::TimestampTz(number) => {
            // As in `hashint8`, fold to 32 bits so that equal integers of any width hash alike.
            let folded = number ^ (number >> 32) ^ (number >> 63);
            lookup3(&(folded as u32).to_le_bytes(), seed)
        }
        Value::Date(day) => lookup3(&day.to_le_bytes(), seed),
        Value::Text(text) if key_type == Type::Uuid => {
            lookup3(&decode_hex(&text.replace('-', "")).unwrap_or_default(), seed)
        }
        Value::Text(text) => lookup3(text.as_bytes(), seed),
        Value::Bytes(bytes) => lookup3(bytes, seed),
        _ => 0,
    }
}

/// Bob Jenkins's lookup3 (2006), in PostgreSQL's variant for little-endian machines.
fn lookup3(bytes: &[u8], seed: u64) -> u64 {
    let add = |state: &mut [u32; 3], words: [u32; 3]| {
        state.iter_mut().zip(words).for_each(|(it, word)| *it = it.wrapping_add(word));
    };
    let words = |block: &[u8]| {
        let mut words = [0; 3];
        for (offset, byte) in block.iter().enumerate() {
            words[offset / 4] |= u32::from(*byte) << (offset % 4 * 8);
        }
        words
    };
    // All constants are those of `hash_bytes_extended` in PostgreSQL's hashfn.c.
    let mut state = [(bytes.len() as u32).wrapping_add(0x9e37_79b9 + 3_923_095); 3];
    let seed_block = (seed != 0).then_some([(seed >> 32) as u32, seed as u32, 0]);
    let blocks = bytes.chunks_exact(12);
    let tail = words(blocks.remainder());
    for block in seed_block.into_iter().chain(blocks.map(words)) {
        add(&mut state, block);
        // The `mix` macro.
        for (round, rotation) in [4, 6, 8, 16, 19, 4].into_iter().enumerate() {
            let (a, b, c) = (round % 3, (round + 1) % 3, (round + 2) % 3);
            state[a] = state[a].wrapping_sub(state[c]) ^ state[c].rotate_left(rotation);
            state[c] = state[c].wrapping_add(state[b]);
        }
    }
    // PostgreSQL leaves the lowest byte of the last word free, then applies the `final` macro.
    add(&mut state, [tail[0], tail[1], tail[2] << 8]);
    for (round, rotation) in [14, 11, 25, 16, 4, 14, 24].into_iter().enumerate() {
        let (b, c) = ((round + 1) % 3, (round + 2) % 3);
        state[c] = (state[c] ^ state[b]).wrapping_sub(state[b].rotate_left(rotation));
    }
    u64::from(state[1]) << 32 | u64::from(state[2])
}
