//! MurmurHash3 (x64, 128 bits), including the variant by which Cassandra places keys.
//!
//! The hash keeps two 64-bit words of state, `h1` and `h2`. It mixes each 16-byte block of input
//! into them, then the remaining *tail* and the length, and finally scrambles both words. Names and
//! constants are those of Austin Appleby's reference implementation.
//!
//! Cassandra sign-extends the bytes of the tail, so it differs from the reference only if the tail
//! contains a byte of 0x80 or above. For example, the two agree on `test` but not on `kremówki`.
//! Libraries do not offer this variant, which is why the hash is implemented here.

/// How the bytes after the last whole block are read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TailMode {
    /// Zero-extended, as in the reference implementation.
    Unsigned,
    /// Sign-extended, as in Cassandra.
    Signed,
}

impl TailMode {
    const fn widen(self, byte: u8) -> u64 {
        match self {
            Self::Unsigned => byte as u64,
            Self::Signed => byte as i8 as i64 as u64,
        }
    }
}

const C1: u64 = 0x87c3_7b91_1142_53d5;
const C2: u64 = 0x4cf5_ad43_2745_937f;

const fn mix_k1(k1: u64) -> u64 {
    k1.wrapping_mul(C1).rotate_left(31).wrapping_mul(C2)
}

const fn mix_k2(k2: u64) -> u64 {
    k2.wrapping_mul(C2).rotate_left(33).wrapping_mul(C1)
}

/// The finalizer, which makes every bit of the result depend on every bit of `h`.
const fn fmix64(h: u64) -> u64 {
    let h = (h ^ (h >> 33)).wrapping_mul(0xff51_afd7_ed55_8ccd);
    let h = (h ^ (h >> 33)).wrapping_mul(0xc4ce_b9fe_1a85_ec53);
    h ^ (h >> 33)
}

fn read_le(bytes: &[u8]) -> u64 {
    bytes.iter().rev().fold(0, |word, &byte| word << 8 | u64::from(byte))
}

/// The two halves of a 128-bit hash. Systems that need only 64 bits take `h1`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Murmur3Hash {
    pub h1: u64,
    pub h2: u64,
}

#[must_use]
pub fn murmur3(bytes: &[u8], seed: u64, tail: TailMode) -> Murmur3Hash {
    let (mut h1, mut h2) = (seed, seed);
    // Mix in the whole blocks.
    let (blocks, remainder) = bytes.as_chunks::<16>();
    for block in blocks {
        let (low, high) = block.split_at(8);
        h1 ^= mix_k1(read_le(low));
        h1 = h1.rotate_left(27).wrapping_add(h2);
        h1 = h1.wrapping_mul(5).wrapping_add(0x52dc_e729);
        h2 ^= mix_k2(read_le(high));
        h2 = h2.rotate_left(31).wrapping_add(h1);
        h2 = h2.wrapping_mul(5).wrapping_add(0x3849_5ab5);
    }
    // Mix in the tail. Mixing zero changes nothing, so a short tail needs no special case.
    let (mut k1, mut k2) = (0, 0);
    for (index, &byte) in (0_u32..).zip(remainder) {
        let bits = tail.widen(byte);
        if index < 8 {
            k1 ^= bits << (8 * index);
        } else {
            k2 ^= bits << (8 * (index - 8));
        }
    }
    h2 ^= mix_k2(k2);
    h1 ^= mix_k1(k1);
    // Finalize.
    h1 ^= bytes.len() as u64;
    h2 ^= bytes.len() as u64;
    h1 = h1.wrapping_add(h2);
    h2 = h2.wrapping_add(h1);
    h1 = fmix64(h1);
    h2 = fmix64(h2);
    h1 = h1.wrapping_add(h2);
    h2 = h2.wrapping_add(h1);
    Murmur3Hash { h1, h2 }
}

/// Token of Cassandra's `Murmur3Partitioner`. `i64::MIN` is reserved for the empty key; other keys
/// with that hash map to `i64::MAX`.
#[must_use]
pub fn cassandra_token(key: &[u8]) -> i64 {
    if key.is_empty() {
        return i64::MIN;
    }
    let hash = murmur3(key, /* seed */ 0, TailMode::Signed);
    match hash.h1 as i64 {
        i64::MIN => i64::MAX,
        token => token,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec::Vec;

    #[test]
    fn matches_reference_vectors() {
        let hash = |text: &str, seed| {
            let Murmur3Hash { h1, h2 } = murmur3(text.as_bytes(), seed, TailMode::Unsigned);
            (h1, h2)
        };
        assert_eq!(hash("", 0), (0, 0));
        assert_eq!(hash("hell", 0), (0x6299_4269_3e10_f867, 0x92db_0b82_baeb_5347));
        assert_eq!(hash("hello ", 2), (0x8a48_6b23_f422_e826, 0xf962_a2c5_8947_765f));
        assert_eq!(hash("hello wo", 4), (0x79f6_305a_386c_572c, 0x4630_5aed_3483_b94e));
        assert_eq!(
            hash("The quick brown fox jumps over the lazy dog", 0),
            (0xe34b_bc7b_bc07_1b6c, 0x7a43_3ca9_c49a_9347)
        );
    }

    #[test]
    fn matches_smhasher_verification_value() {
        // SMHasher hashes keys [], [0], [0, 1]… with seeds 256, 255… and then hashes the hashes.
        let mut hashes = Vec::new();
        for len in 0..256_u64 {
            let key: Vec<u8> = (0..len).map(|byte| byte as u8).collect();
            let Murmur3Hash { h1, h2 } = murmur3(&key, 256 - len, TailMode::Unsigned);
            hashes.extend_from_slice(&h1.to_le_bytes());
            hashes.extend_from_slice(&h2.to_le_bytes());
        }
        assert_eq!(murmur3(&hashes, 0, TailMode::Unsigned).h1 as u32, 0x6384_ba69);
    }

    #[test]
    fn cassandra_differs_only_where_a_tail_has_a_high_byte() {
        assert_eq!(cassandra_token(b"test"), -6_017_608_668_500_074_083);
        assert_eq!(cassandra_token(b"primary_key"), -1_632_642_444_691_073_360);
        assert_eq!(cassandra_token("kremówki".as_bytes()), 4_354_931_215_268_080_151);
        assert_eq!(cassandra_token(&1_i32.to_be_bytes()), -4_069_959_284_402_364_209);
        assert_eq!(cassandra_token(b""), i64::MIN);
        let high: Vec<u8> = (0x80..0xa0).collect();
        assert_eq!(murmur3(&high, 0, TailMode::Signed), murmur3(&high, 0, TailMode::Unsigned));
        assert_ne!(
            murmur3(&high[1..], 0, TailMode::Signed),
            murmur3(&high[1..], 0, TailMode::Unsigned)
        );
    }
}
