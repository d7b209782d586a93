//! ULIDs: a 48-bit timestamp and 80 random bits, written as 26 Base32 characters.
//!
//! The random bits make collisions between generators negligible without any coordination. The
//! timestamp comes first and the alphabet is in ASCII order, so the text sorts by time. In
//! `01ARZ3NDEKTSV4RRFFQ69G5FAV`, for example, the first ten characters are the time.
//!
//! This module has the layout and the text form. `IdGenerator` fills the fields.

use super::layout::{BitField, FieldRole};
use alloc::string::String;

/// The layout, most significant field first.
pub const FIELDS: &[BitField] = &[
    BitField::new("time", 48, FieldRole::Time { epoch: 0 }),
    BitField::new("randomness", 80, FieldRole::Random),
];

/// Crockford's Base32: no I, L, O or U.
const ALPHABET: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";
const BITS_PER_DIGIT: usize = 5;
/// The number of characters in a ULID.
pub(crate) const TEXT_LEN: usize = 26;
/// The text has room for 130 bits, so only the low three of the first digit may be set.
const MAX_FIRST_DIGIT: usize = 0b111;

/// The reason why a text is not a ULID.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UlidParseError {
    /// Not 26 Base32 characters.
    Malformed,
    /// Exceeds 128 bits: the first digit is above 7.
    Overflow,
}

/// The canonical text form, in upper case.
#[must_use]
pub fn encode(id: u128) -> String {
    let digit = |place: usize| (id >> (BITS_PER_DIGIT * place)) as usize % ALPHABET.len();
    (0..TEXT_LEN).rev().map(|place| char::from(ALPHABET[digit(place)])).collect()
}

/// Parses the text form, in either case.
pub fn parse(text: &str) -> Result<u128, UlidParseError> {
    if text.len() != TEXT_LEN {
        return Err(UlidParseError::Malformed);
    }
    let mut id = 0_u128;
    let mut overflow = false;
    for (index, byte) in text.bytes().enumerate() {
        let byte = byte.to_ascii_uppercase();
        let digit =
            ALPHABET.iter().position(|symbol| *symbol == byte).ok_or(UlidParseError::Malformed)?;
        overflow |= index == 0 && digit > MAX_FIRST_DIGIT;
        id = (id << BITS_PER_DIGIT) | digit as u128;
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
