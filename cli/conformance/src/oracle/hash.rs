//! Computes hashes and partitioner tokens for comparison with published test vectors.
//!
//! Each function handles one kind of vector, and returns our values for the fields that it may
//! have. The parent module chooses the function and does the comparison.

use serde_json::{Value, json};
use shardlab::base::hash::{
    Murmur3Hash, TailMode, cassandra_token, crc16, fnv1a_32, fnv1a_64, md5, merkle,
    murmur3 as murmur, random_partitioner_token, sip13, sip24, xxh3, xxh3_128, xxh64,
};

use super::vector::{TestVector, VectorError, decode_hex, encode_hex};
use super::{ComputedFields, computed_field};

/// Per-file checks: the SMHasher verification code and the CRC16 check value. SMHasher hashes keys
/// of 0 to 255 bytes with seed `256 - len`, then hashes the concatenated digests with seed 0.
pub(super) fn header_checksums() -> ComputedFields {
    let mut digests = Vec::new();
    for len in 0..256_u64 {
        let key: Vec<u8> = (0..len).map(|byte| byte as u8).collect();
        let Murmur3Hash { h1, h2 } = murmur(&key, 256 - len, TailMode::Unsigned);
        digests.extend_from_slice(&h1.to_le_bytes());
        digests.extend_from_slice(&h2.to_le_bytes());
    }
    let code = murmur(&digests, 0, TailMode::Unsigned).h1 as u32;
    let check = format!("CRC16/XMODEM('123456789') = 0x{:04X}", crc16(b"123456789"));
    vec![
        computed_field("smhasher_verification", format!("{code:08X}")),
        computed_field("crc16_check", check),
    ]
}

/// The two 64-bit halves of MurmurHash3 x64 128, which its author calls `h1` and `h2`.
pub(super) fn murmur3(vector: &TestVector<'_>) -> Result<ComputedFields, VectorError> {
    let seed = if vector.has("seed") { vector.number("seed")? } else { 0 };
    let Murmur3Hash { h1, h2 } = murmur(&vector.input()?, seed, TailMode::Unsigned);
    Ok(vec![computed_field("h1", format!("{h1:016x}")), computed_field("h2", format!("{h2:016x}"))])
}

/// A Cassandra token, from the Murmur3 partitioner unless the file indicates the random (MD5) one:
/// by naming MD5 in its `rule`, or by giving its vectors a `key` field.
/// Naming Murmur in the `rule`, or a `raw_h1_signed` field, overrides both indications.
pub(super) fn token(
    header: &Value,
    vector: &TestVector<'_>,
) -> Result<ComputedFields, VectorError> {
    let key = vector.input()?;
    let rule = header["rule"].as_str().unwrap_or_default().to_ascii_lowercase();
    let is_murmur = vector.has("raw_h1_signed") || rule.contains("murmur");
    if !is_murmur && (rule.contains("md5") || vector.has("key")) {
        return Ok(vec![computed_field("token", random_partitioner_token(&key).to_string())]);
    }
    // Cassandra sign-extends the bytes after the last whole block, unlike standard Murmur3.
    let seed = 0;
    let cassandra_h1 = murmur(&key, seed, TailMode::Signed).h1 as i64;
    let standard_h1 = murmur(&key, seed, TailMode::Unsigned).h1 as i64;
    Ok(vec![
        computed_field("token", cassandra_token(&key).to_string()),
        computed_field("raw_h1_signed", cassandra_h1.to_string()),
        computed_field("standard_murmur3_h1", standard_h1.to_string()),
        computed_field("differs_from_standard", cassandra_h1 != standard_h1),
    ])
}

/// An MD5 digest and three common ways to derive a 32-bit ring position from it.
pub(super) fn md5_ring(vector: &TestVector<'_>) -> Result<ComputedFields, VectorError> {
    let digest = md5(&vector.input()?);
    let first_bytes = [digest[0], digest[1], digest[2], digest[3]];
    Ok(vec![
        computed_field("md5", encode_hex(&digest)),
        computed_field("mod_2_32", u128::from_be_bytes(digest) as u32),
        computed_field("first4_be", u32::from_be_bytes(first_bytes)),
        computed_field("first4_le_ketama", u32::from_le_bytes(first_bytes)),
    ])
}

pub(super) fn xxhash(vector: &TestVector<'_>) -> Result<ComputedFields, VectorError> {
    let input = vector.input()?;
    let seed = if vector.has("seed") { vector.number("seed")? } else { 0 };
    let hash = match vector.text("algo")? {
        "xxh64" => format!("{:016x}", xxh64(&input, seed)),
        "xxh3_64" | "xxh3" => format!("{:016x}", xxh3(&input, seed)),
        "xxh3_128" | "xxh128" => format!("{:032x}", xxh3_128(&input, seed)),
        other => return Err(VectorError::UnknownHash(other.into())),
    };
    Ok(vec![computed_field("hash", hash)])
}

pub(super) fn fnv(vector: &TestVector<'_>) -> Result<ComputedFields, VectorError> {
    let input = vector.input()?;
    Ok(vec![
        computed_field("fnv1a32", format!("{:08x}", fnv1a_32(&input))),
        computed_field("fnv1a64", format!("{:016x}", fnv1a_64(&input))),
    ])
}

pub(super) fn siphash(vector: &TestVector<'_>) -> Result<ComputedFields, VectorError> {
    let key = vector.hex_field("key_hex")?;
    let Ok(key) = <[u8; 16]>::try_from(key) else {
        return Err(VectorError::field("key_hex", "16 bytes"));
    };
    let key = u128::from_le_bytes(key);
    let input = vector.hex_field("input_hex")?;
    Ok(vec![
        computed_field("sip24", format!("{:016x}", sip24(key, &input))),
        computed_field("sip13", format!("{:016x}", sip13(key, &input))),
    ])
}

/// The root of a Merkle tree, as RFC 6962 defines it.
pub(super) fn merkle(vector: &TestVector<'_>) -> Result<ComputedFields, VectorError> {
    let leaves: Option<Vec<Vec<u8>>> =
        vector.list("leaves_hex")?.iter().map(|leaf| decode_hex(leaf.as_str()?)).collect();
    let leaves = leaves.ok_or_else(|| VectorError::field("leaves_hex", "hexadecimal digits"))?;
    Ok(vec![computed_field("root", json!(encode_hex(&merkle::root(&leaves))))])
}
