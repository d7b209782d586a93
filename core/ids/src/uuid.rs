//! UUID versions 4 and 7 (RFC 9562): 128-bit IDs that need no coordination.
//!
//! A UUID has so many random bits that two generators practically never collide. Six bits are fixed
//! and say which version it is. Version 4 is otherwise all random, whereas version 7 starts with a
//! timestamp, so that new IDs go to the end of an index. For example, in
//! `017f22e2-79b0-7cc3-98c4-dc0c0c07398f` the first two groups are the time, and the next digit is
//! the version.
//!
//! This module has the layouts, with the RFC's field names, and the text form. `IdGenerator` fills
//! the fields.

use super::layout::{BitField, FieldRole};
use alloc::format;
use alloc::string::String;

pub const V4_FIELDS: &[BitField] = &[
    BitField::new("random_a", 48, FieldRole::Random),
    BitField::new("version", 4, FieldRole::Fixed(4)),
    BitField::new("random_b", 12, FieldRole::Random),
    BitField::new("variant", 2, FieldRole::Fixed(2)),
    BitField::new("random_c", 62, FieldRole::Random),
];

pub const V7_FIELDS: &[BitField] = &[
    BitField::new("unix_ts_ms", 48, FieldRole::Time { epoch: 0 }),
    BitField::new("version", 4, FieldRole::Fixed(7)),
    BitField::new("rand_a", 12, FieldRole::Random),
    BitField::new("variant", 2, FieldRole::Fixed(2)),
    BitField::new("rand_b", 62, FieldRole::Random),
];

/// Layout for other versions, with an opaque payload.
pub const GENERIC_FIELDS: &[BitField] = &[
    BitField::new("high", 48, FieldRole::Random),
    BitField::new("version", 4, FieldRole::TypeTag),
    BitField::new("middle", 12, FieldRole::Random),
    BitField::new("variant", 2, FieldRole::Random),
    BitField::new("low", 62, FieldRole::Random),
];

/// The length of a UUID that is written as hexadecimal digits alone.
pub(crate) const PLAIN_LEN: usize = 32;
/// The offsets of the hyphens in the canonical form.
const HYPHEN_OFFSETS: [usize; 4] = [8, 13, 18, 23];
const HYPHENATED_LEN: usize = PLAIN_LEN + HYPHEN_OFFSETS.len();

/// The canonical hyphenated form.
#[must_use]
pub fn encode(id: u128) -> String {
    format!(
        "{:08x}-{:04x}-{:04x}-{:04x}-{:012x}",
        (id >> 96) as u32,
        (id >> 80) as u16,
        (id >> 64) as u16,
        (id >> 48) as u16,
        id as u64 & 0xffff_ffff_ffff
    )
}

/// Accepts the hyphenated, plain, braced and URN forms.
#[must_use]
pub fn parse(text: &str) -> Option<u128> {
    let text = text.trim_prefix("urn:uuid:");
    let text = text.strip_circumfix('{', '}').unwrap_or(text);
    let is_hyphenated = match text.len() {
        PLAIN_LEN => false,
        HYPHENATED_LEN => true,
        _ => return None,
    };
    let mut id = 0_u128;
    for (index, byte) in text.bytes().enumerate() {
        if is_hyphenated && HYPHEN_OFFSETS.contains(&index) {
            if byte != b'-' {
                return None;
            }
        } else {
            id = id << 4 | u128::from(char::from(byte).to_digit(16)?);
        }
    }
    Some(id)
}

#[cfg(test)]
mod tests {
    use super::super::layout::{IdComponents, pack, unpack};
    use super::*;

    #[test]
    fn encodes_rfc_examples() {
        let random = 0x9191_08f7_52d1_3320_5bac_f847_db41_48a8_u128;
        // Appendix A.3 gives 16 random bytes; the version and the variant are written over them.
        // Dropping those 6 bits leaves the 48, 12 and 62 bits of the three random fields.
        let random_bits =
            (random >> 80) << 74 | (random >> 64 & 0xfff) << 62 | random & ((1 << 62) - 1);
        let v4 = pack(V4_FIELDS, IdComponents { random: random_bits, ..IdComponents::default() });
        assert_eq!(encode(v4), "919108f7-52d1-4320-9bac-f847db4148a8");
        let parts = IdComponents {
            time: 1_645_557_742_000,
            random: 0xcc3 << 62 | 0x18c4_dc0c_0c07_398f,
            ..IdComponents::default()
        };
        let v7 = pack(V7_FIELDS, parts);
        assert_eq!(encode(v7), "017f22e2-79b0-7cc3-98c4-dc0c0c07398f");
        assert_eq!(unpack(V7_FIELDS, v7), parts);
    }

    #[test]
    fn parses_common_formats() {
        let id = parse("017f22e2-79b0-7cc3-98c4-dc0c0c07398f");
        assert!(id.is_some());
        for equivalent in [
            "017F22E279B07CC398C4DC0C0C07398F",
            "{017f22e2-79b0-7cc3-98c4-dc0c0c07398f}",
            "urn:uuid:017f22e2-79b0-7cc3-98c4-dc0c0c07398f",
        ] {
            assert_eq!(parse(equivalent), id);
        }
        for invalid in
            ["", "017f22e279b0-7cc3-98c4-dc0c0c07398f1", "017f22e2-79b0-7cc3-98c4-dc0c0c0739ü"]
        {
            assert_eq!(parse(invalid), None);
        }
    }
}
