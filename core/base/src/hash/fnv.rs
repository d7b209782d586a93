//! The FNV-1a hash (Fowler, Noll and Vo), which a scenario can choose for placing keys. For each
//! byte, it XORs the byte into the state and multiplies the state by a prime.
//!
//! For example, the 32-bit state starts as 0x811c9dc5. The key `a`, which is the byte 0x61, turns
//! it into 0x811c9da4, and multiplying by 0x01000193 modulo 2^32 gives the hash 0xe40c292c.

#[must_use]
pub fn fnv1a_32(bytes: &[u8]) -> u32 {
    const OFFSET_BASIS: u32 = 0x811c_9dc5;
    const PRIME: u32 = 0x0100_0193;
    bytes.iter().fold(OFFSET_BASIS, |hash, &byte| (hash ^ u32::from(byte)).wrapping_mul(PRIME))
}

#[must_use]
pub fn fnv1a_64(bytes: &[u8]) -> u64 {
    const OFFSET_BASIS: u64 = 0xcbf2_9ce4_8422_2325;
    const PRIME: u64 = 0x0000_0100_0000_01b3;
    bytes.iter().fold(OFFSET_BASIS, |hash, &byte| (hash ^ u64::from(byte)).wrapping_mul(PRIME))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matches_reference_vectors() {
        assert_eq!((fnv1a_32(b""), fnv1a_64(b"")), (0x811c_9dc5, 0xcbf2_9ce4_8422_2325));
        assert_eq!((fnv1a_32(b"a"), fnv1a_64(b"a")), (0xe40c_292c, 0xaf63_dc4c_8601_ec8c));
        assert_eq!(
            (fnv1a_32(b"foobar"), fnv1a_64(b"foobar")),
            (0xbf9c_f968, 0x8594_4171_f739_67e8)
        );
    }
}
