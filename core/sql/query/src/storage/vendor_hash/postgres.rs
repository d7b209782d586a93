//! PostgreSQL's hash functions, which Citus also uses.
//!
//! Each type first reduces a value to bytes in such a way that equal values get equal bytes: for
//! example, the NUMERIC values 1.5 and 1.50 differ only in zeros that are dropped. Bob Jenkins's
//! lookup3 then hashes the bytes. The results must match PostgreSQL's bit for bit, so the constants
//! and steps here follow its source and have no meaning of their own.

use super::uuid_bytes;
use alloc::string::ToString;
use alloc::vec::Vec;
use shardlab_sql_value::{Decimal, Type, Value};

/// The seed with which PostgreSQL hashes partition keys.
const PARTITION_SEED: u64 = 0x7a5b_2236_7996_dcfd;
/// Added by PostgreSQL's `hash_combine64`, even for a single key column.
const HASH_COMBINE_CONSTANT: u64 = 0x49a0_f4dd_15e5_a8e3;

/// One value of a partition key. The type tells a UUID from TEXT, which is hashed differently.
pub(crate) struct PartitionKeyPart<'v> {
    pub(crate) value: &'v Value,
    pub(crate) key_type: Type,
}

/// The hash by which PostgreSQL assigns a row to a partition. NULL values are skipped.
pub(crate) fn partition_hash<'v>(key: impl Iterator<Item = PartitionKeyPart<'v>>) -> u64 {
    let mut row_hash = 0;
    for part in key.filter(|part| !part.value.is_null()) {
        row_hash = combine(row_hash, hash(part.value, part.key_type, PARTITION_SEED));
    }
    row_hash
}

/// PostgreSQL's `hash_combine64`.
fn combine(row_hash: u64, column_hash: u64) -> u64 {
    let shifted = (row_hash << 54).wrapping_add(row_hash >> 7);
    row_hash ^ column_hash.wrapping_add(HASH_COMBINE_CONSTANT).wrapping_add(shifted)
}

/// PostgreSQL's 64-bit hash of a value. With the seed 0, its low half is the 32-bit hash.
///
/// The value must be of a type that `VendorHash::key_type` accepts. CREATE TABLE refuses keys of
/// other types, such as arrays, so they need no hash here.
pub(super) fn hash(key: &Value, key_type: Type, seed: u64) -> u64 {
    match key {
        Value::Integer(number)
        | Value::Timestamp(number)
        | Value::TimestampTz(number)
        | Value::Time(number) => hash_integer(*number, seed),
        Value::Boolean(truth) => hash_integer(i64::from(*truth), seed),
        Value::Date(day) => hash_integer(i64::from(*day), seed),
        Value::Interval(interval) => hash_integer(interval.total_micros() as i64, seed),
        Value::Float4(number) => hash_float(f64::from(*number), seed),
        Value::Real(number) => hash_float(*number, seed),
        Value::Numeric(number) => hash_numeric(number, seed),
        Value::Text(text) if key_type == Type::Uuid => lookup3(&uuid_bytes(text), seed),
        Value::Text(text) => lookup3(text.as_bytes(), seed),
        Value::Padded(text) => hash(&Value::unpadded(text), key_type, seed),
        Value::Bytes(bytes) => lookup3(bytes, seed),
        _ => 0,
    }
}

/// As in `hashint8`, folds to 32 bits so that equal integers of any width hash alike.
fn hash_integer(number: i64, seed: u64) -> u64 {
    let folded = number ^ (number >> 32) ^ (number >> 63);
    lookup3(&(folded as u32).to_le_bytes(), seed)
}

/// Equal floats must hash alike, so 0 and -0 share one hash, and so do all NaNs.
fn hash_float(number: f64, seed: u64) -> u64 {
    const CANONICAL_NAN: u64 = 0x7ff8 << 48;
    if number == 0.0 {
        return seed;
    }
    let bits = if number.is_nan() { CANONICAL_NAN } else { number.to_bits() };
    lookup3(&bits.to_le_bytes(), seed)
}

/// Hashes the significant base-10,000 digits and the exponent of the first. Ignores the sign.
fn hash_numeric(number: &Decimal, seed: u64) -> u64 {
    let text = number.abs().to_string();
    let (integer, fraction) = text.split_once('.').unwrap_or((&text, ""));
    // Each base-10,000 digit is a group of four decimal digits, counted from the decimal point.
    let parse =
        |group: &[u8]| group.iter().fold(0, |sum, ascii| sum * 10 + u16::from(ascii - b'0'));
    let parse_padded = |group: &[u8]| parse(group) * 10_u16.pow(4 - group.len() as u32);
    let mut digits: Vec<u16> = integer.as_bytes().rchunks(4).rev().map(parse).collect();
    digits.extend(fraction.as_bytes().chunks(4).map(parse_padded));

    let Some(first) = digits.iter().position(|digit| *digit != 0) else {
        // PostgreSQL's hash of zero.
        return seed.wrapping_sub(1);
    };
    let last = digits.iter().rposition(|digit| *digit != 0).unwrap_or(first);
    let significant = &digits[first..=last];
    let bytes: Vec<u8> = significant.iter().flat_map(|digit| digit.to_le_bytes()).collect();
    let exponent = integer.len().div_ceil(4) as i64 - 1 - first as i64;
    lookup3(&bytes, seed) ^ exponent as u64
}

/// Bob Jenkins's lookup3 (2006), in PostgreSQL's variant for little-endian machines. It adds each
/// block of 12 bytes to a state of three words, and mixes the state after each block.
fn lookup3(bytes: &[u8], seed: u64) -> u64 {
    let add = |state: &mut [u32; 3], words: [u32; 3]| {
        state.iter_mut().zip(words).for_each(|(sum, word)| *sum = sum.wrapping_add(word));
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
    let (blocks, remainder) = bytes.as_chunks::<12>();
    let tail = words(remainder);
    for block in seed_block.into_iter().chain(blocks.iter().map(|block| words(block))) {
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
