//! CRC-16/XMODEM: the checksum by which Redis Cluster finds a key's slot.

use crc::{CRC_16_XMODEM, Crc};

/// Table-driven, because comparing placement strategies hashes up to a million keys.
static XMODEM: Crc<u16> = Crc::<u16>::new(&CRC_16_XMODEM);

/// The checksum with polynomial 0x1021 and initial value 0.
#[must_use]
pub fn crc16(bytes: &[u8]) -> u16 {
    XMODEM.checksum(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    const REDIS_SLOTS: u16 = 16_384;

    #[test]
    fn matches_reference_vectors() {
        assert_eq!(crc16(b"123456789"), 0x31c3);
        assert_eq!(crc16(b""), 0);
        assert_eq!(crc16(b"somekey") % REDIS_SLOTS, 11_058);
        assert_eq!(crc16(b"user1000") % REDIS_SLOTS, 3_443);
    }
}
