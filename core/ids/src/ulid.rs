//! ULIDs: a 48-bit timestamp and 80 random bits, as 26 order-preserving Base32 characters.
//!
//! Within a millisecond the random component increments. Overflow is an error, as the specification
//! requires.

use super::layout::{BitField, FieldRole};
use alloc::string::String;

pub const FIELDS: &[BitField] = &[
    BitField::new("time", 48, FieldRole::Time { epoch: 0 }),
    BitField::new("randomness", 80, FieldRole::Random),
];

/// Crockford's Base32: no I, L, O or U.
const ALPHABET: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UlidParseError {
    /// Not 26 Base32 characters.
    Malformed,
    /// Exceeds 128 bits: the first digit is above 7.
    Overflow,
}

#[must_use]
pub fn encode(id: u128) -> String {
    (0..26).rev().map(|index| char::from(ALPHABET[(id >> (5 * index)) as usize & 31])).collect()
}

/// Case-insensitive.
pub fn parse(text: &str) -> Result<u128, UlidParseError> {
    if text.len() != 26 {
        return Err(UlidParseError::Malformed);
    }
    let mut id = 0_u128;
    let mut overflow = false;
    for (index, byte) in text.bytes().enumerate() {
        let byte = byte.to_ascii_uppercase();
        let digit =
            ALPHABET.iter().position(|symbol| *symbol == byte).ok_or(UlidParseError::Malformed)?;
        overflow |= index == 0 && digit > 7;
        id = id << 5 | digit as u128;
    }
    if overflow { Err(UlidParseError::Overflow) } else { Ok(id) }
}

#[cfg(test)]
mod tests {
    use super::super::layout::unpack;
    use super::*;

    #[test]
    fn decodes_spec_examples() {
        let id = parse("01ARZ3NDEKTSV4RRFFQ69G5FAV").unwrap();
        assert_eq!(id, 0x0156_3e3a_b5d3_d676_4c61_efb9_9302_bd5b);
        assert_eq!(unpack(FIELDS, id).time, 1_469_922_850_259);
        assert_eq!(encode(id), "01ARZ3NDEKTSV4RRFFQ69G5FAV");
        assert_eq!(
            parse("01bx5zzkbkactav9wevgemmvrz").map(|id| encode(id + 1)).unwrap(),
            "01BX5ZZKBKACTAV9WEVGEMMVS0"
        );
        assert_eq!(parse("7ZZZZZZZZZZZZZZZZZZZZZZZZZ"), Ok(u128::MAX));
    }

    #[test]
    fn rejects_overflow_and_invalid_characters() {
        assert_eq!(parse("8ZZZZZZZZZZZZZZZZZZZZZZZZZ"), Err(UlidParseError::Overflow));
        assert_eq!(parse("80000000000000000000000000"), Err(UlidParseError::Overflow));
        assert_eq!(parse("01ARZ3NDEKTSV4RRFFQ69G5FAU"), Err(UlidParseError::Malformed));
        assert_eq!(parse("ü1ARZ3NDEKTSV4RRFFQ69G5FA"), Err(UlidParseError::Malformed));
        assert_eq!(parse(""), Err(UlidParseError::Malformed));
    }
}
