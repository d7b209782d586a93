//! MD5, as used by many hash rings. Not for security.

use md5::{Digest, Md5};

#[must_use]
pub fn md5(bytes: &[u8]) -> [u8; 16] {
    Md5::digest(bytes).into()
}

/// Token of Cassandra's `RandomPartitioner`: the absolute value of the signed digest.
#[must_use]
pub fn random_partitioner_token(key: &[u8]) -> u128 {
    i128::from_be_bytes(md5(key)).unsigned_abs()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matches_rfc_1321_vectors() {
        let digest = |text: &str| u128::from_be_bytes(md5(text.as_bytes()));
        assert_eq!(digest(""), 0xd41d_8cd9_8f00_b204_e980_0998_ecf8_427e);
        assert_eq!(digest("abc"), 0x9001_5098_3cd2_4fb0_d696_3f7d_28e1_7f72);
        assert_eq!(digest("message digest"), 0xf96b_697d_7cb7_938d_525a_2f31_aaf1_61d0);
        // Lengths around the padding boundary (56) and the block boundary (64).
        assert_ne!(md5(&[0; 55]), md5(&[0; 56]));
        assert_ne!(md5(&[0; 63]), md5(&[0; 64]));
    }

    #[test]
    fn random_partitioner_token_is_absolute_value() {
        assert_eq!(
            random_partitioner_token(b""),
            58_332_598_431_525_814_501_020_785_164_969_033_090
        );
        assert_eq!(
            random_partitioner_token(b"test"),
            12_707_736_894_140_473_154_801_792_860_916_528_374
        );
    }
}
