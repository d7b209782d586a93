//! SipHash, a keyed hash that resists hash flooding, and that a scenario can choose for placing
//! keys. The key is given as the little-endian value of its 16 bytes.

use core::hash::Hasher;
use siphasher::sip::{SipHasher13, SipHasher24};

/// SipHash-1-3, which has one round per block and three final rounds.
#[must_use]
pub fn sip13(key: u128, bytes: &[u8]) -> u64 {
    let mut hasher = SipHasher13::new_with_keys(key as u64, (key >> 64) as u64);
    hasher.write(bytes);
    hasher.finish()
}

/// SipHash-2-4, the variant that the paper recommends.
#[must_use]
pub fn sip24(key: u128, bytes: &[u8]) -> u64 {
    let mut hasher = SipHasher24::new_with_keys(key as u64, (key >> 64) as u64);
    hasher.write(bytes);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matches_reference_vectors_around_block_boundary() {
        let key = 0x0f0e_0d0c_0b0a_0908_0706_0504_0302_0100;
        let bytes: [u8; 16] = core::array::from_fn(|byte| byte as u8);
        let hashes = [
            (0, 0x726f_db47_dd0e_0e31, 0xabac_0158_050f_c4dc),
            (2, 0x0d6c_8009_d9a9_4f5a, 0x82cb_9b02_4dc7_d44d),
            (8, 0x93f5_f579_9a93_2462, 0x3690_9511_8d29_9a8e),
            (10, 0x7a5d_bbc5_94dd_b9f3, 0x79de_85ee_92ff_097f),
        ];
        for (len, expected_sip24, expected_sip13) in hashes {
            assert_eq!(sip24(key, &bytes[..len]), expected_sip24, "{len} bytes");
            assert_eq!(sip13(key, &bytes[..len]), expected_sip13, "{len} bytes");
        }
    }
}
