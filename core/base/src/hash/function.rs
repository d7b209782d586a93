//! The hash functions that a scenario can select by name, in order to place keys exactly as a
//! particular real system would.

use super::{TailMode, cassandra_token, crc16, fnv1a_64, md5, murmur3, sip13, sip24, xxh3, xxh64};

/// A hash function with the seed or key that production systems use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum HashFunction {
    /// 64-bit XXH3, seed 0; the default.
    Xxh3 = 0,
    /// XXH64, seed 0: Envoy, Vitess.
    Xxh64 = 1,
    /// The first half of MurmurHash3 x64 128, seed 0.
    Murmur3 = 2,
    /// Cassandra's token: Murmur3, but sign-extending the bytes after the last full block.
    Cassandra = 3,
    /// The first eight digest bytes of MD5, big-endian.
    Md5 = 4,
    /// 64-bit FNV-1a.
    Fnv1a = 5,
    /// SipHash 1-3 with key 0.
    Sip13 = 6,
    /// SipHash 2-4 with key 0.
    Sip24 = 7,
    /// CRC-16/XMODEM, as in Redis Cluster.
    Crc16 = 8,
}

impl HashFunction {
    pub const ALL: [Self; 9] = [
        Self::Xxh3,
        Self::Xxh64,
        Self::Murmur3,
        Self::Cassandra,
        Self::Md5,
        Self::Fnv1a,
        Self::Sip13,
        Self::Sip24,
        Self::Crc16,
    ];

    /// The scenario keyword.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Xxh3 => "xxh3",
            Self::Xxh64 => "xxh64",
            Self::Murmur3 => "murmur3",
            Self::Cassandra => "cassandra",
            Self::Md5 => "md5",
            Self::Fnv1a => "fnv1a",
            Self::Sip13 => "sip13",
            Self::Sip24 => "sip24",
            Self::Crc16 => "crc16",
        }
    }

    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|function| function.name() == name)
    }

    /// Number of significant bits in the result of `hash_bytes`.
    #[must_use]
    pub const fn bits(self) -> u32 {
        match self {
            Self::Crc16 => 16,
            Self::Xxh3
            | Self::Xxh64
            | Self::Murmur3
            | Self::Cassandra
            | Self::Md5
            | Self::Fnv1a
            | Self::Sip13
            | Self::Sip24 => 64,
        }
    }

    /// The hash of some bytes, as 64 bits.
    ///
    /// Cassandra's signed token is reinterpreted as unsigned; CRC-16 is zero-extended.
    #[must_use]
    pub fn hash_bytes(self, bytes: &[u8]) -> u64 {
        const SEED: u64 = 0;
        const SIP_KEY: u128 = 0;
        match self {
            Self::Xxh3 => xxh3(bytes, SEED),
            Self::Xxh64 => xxh64(bytes, SEED),
            Self::Murmur3 => murmur3(bytes, SEED, TailMode::Unsigned).h1,
            Self::Cassandra => cassandra_token(bytes) as u64,
            Self::Md5 => (u128::from_be_bytes(md5(bytes)) >> 64) as u64,
            Self::Fnv1a => fnv1a_64(bytes),
            Self::Sip13 => sip13(SIP_KEY, bytes),
            Self::Sip24 => sip24(SIP_KEY, bytes),
            Self::Crc16 => u64::from(crc16(bytes)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_round_trip_and_hashes_match_reference() {
        for function in HashFunction::ALL {
            assert_eq!(HashFunction::from_name(function.name()), Some(function));
        }
        assert_eq!(HashFunction::from_name("sha1"), None);
        assert_eq!(HashFunction::Md5.hash_bytes(b""), 0xd41d_8cd9_8f00_b204);
        assert_eq!(HashFunction::Cassandra.hash_bytes(b"test") as i64, -6_017_608_668_500_074_083);
        assert_eq!(HashFunction::Crc16.hash_bytes(b"123456789"), 0x31c3);
        assert_eq!(HashFunction::Xxh64.hash_bytes(b""), 0xef46_db37_51d8_e999);
        assert_eq!(HashFunction::Fnv1a.hash_bytes(b"foobar"), 0x8594_4171_f739_67e8);
        assert_eq!(HashFunction::Murmur3.hash_bytes(b"hello, world"), 0x342f_ac62_3a5e_bc8e);
        assert_eq!(HashFunction::Xxh3.hash_bytes(b"user:1"), super::super::ring_position("user:1"));
    }
}
