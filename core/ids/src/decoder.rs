//! Guesses an ID's scheme from its text and decodes its fields.
//!
//! The form of the text tells a UUID from a ULID or an integer, but five schemes produce plain
//! integers. The decoder therefore reads an ID under every scheme that fits. It drops the readings
//! whose fixed bits are wrong, and lists the *plausible* ones first, which for most schemes means a
//! timestamp between 2010 and 2038.
//!
//! For example, `1541815603606036480` is plausible as a tweet's ID from June 2022, and implausibly
//! large for a counter. `42` is plausible only as a counter.

use super::layout::{BitField, FieldRole, FieldValue, field_values};
use super::scheme::IdScheme;
use super::{timestamp, ulid, uuid};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

/// One possible interpretation of an ID.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DecodedId {
    /// `None` for UUID versions that we do not generate.
    pub scheme: Option<IdScheme>,
    pub name: String,
    pub bits: u32,
    pub id: u128,
    /// In Unix milliseconds.
    pub timestamp: Option<u64>,
    pub node_id: Option<u64>,
    /// Whether all fields have plausible values.
    pub is_plausible: bool,
    /// Most significant first.
    pub fields: Vec<DecodedField>,
}

/// One bit field of an ID, and its meaning under some scheme.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DecodedField {
    pub name: &'static str,
    /// In bits from the most significant bit.
    pub offset: u32,
    pub bits: u32,
    pub value: u128,
    /// The value as a reader would want it, such as a formatted time.
    pub description: String,
    /// False if a fixed field, such as a sign bit, does not have its required value.
    pub is_valid: bool,
}

/// The reason why a text is not an ID of any scheme.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IdDecodeError {
    Empty,
    TooLong,
    /// A ULID that exceeds 128 bits.
    UlidOverflow,
    /// An integer that exceeds 64 bits.
    IntegerOverflow,
    UnrecognizedFormat,
}

impl IdDecodeError {
    #[must_use]
    pub const fn message(self) -> &'static str {
        match self {
            Self::Empty => "expected an ID, found empty input",
            Self::TooLong => "expected an ID of at most 45 characters",
            Self::UlidOverflow => {
                "expected a ULID of at most 128 bits; the first character must be 0 to 7"
            }
            Self::IntegerOverflow => "expected an integer of at most 64 bits",
            Self::UnrecognizedFormat => "expected an unsigned integer, a UUID or a ULID",
        }
    }
}

/// Length of a UUID in URN form.
const MAX_TEXT_LEN: usize = 45;
/// The variant bits of an RFC 9562 UUID.
const RFC_VARIANT: u8 = 0b10;
/// The Unix epoch, in 100 ns ticks since 1582-10-15.
const UNIX_EPOCH_TICKS: u64 = 0x01b2_1dd2_1381_4000;
const TICKS_PER_MILLI: u64 = 10_000;

/// Unix milliseconds from Twitter's Snowflake epoch (2010) to the start of 2038.
const PLAUSIBLE_TIMES: core::ops::Range<u64> = super::snowflake::TWITTER_EPOCH..2_145_916_800_000;

/// Real counters stay below this, which is about a trillion.
const MAX_PLAUSIBLE_COUNT: u128 = 1 << 40;
/// The least composite ID with a nonzero shard, which lies above a 10-bit type and a 36-bit
/// counter.
const MIN_PLAUSIBLE_COMPOSITE: u128 = 1 << 46;
const DAY_MILLIS: u64 = 86_400_000;

/// The schemes whose IDs are written as decimal integers, in the order in which they are listed.
const INTEGER_SCHEMES: [IdScheme; 5] = [
    IdScheme::Snowflake,
    IdScheme::Discord,
    IdScheme::Instagram,
    IdScheme::Composite,
    IdScheme::Increment,
];

/// Returns the valid interpretations, plausible ones first. Text in UUID form is also read as a
/// ULID, but only if that reading is plausible and the UUID reading is not.
pub fn decode(text: &str) -> Result<Vec<DecodedId>, IdDecodeError> {
    let text = text.trim();
    if text.is_empty() {
        return Err(IdDecodeError::Empty);
    }
    if text.len() > MAX_TEXT_LEN {
        return Err(IdDecodeError::TooLong);
    }
    // A ULID or a UUID without hyphens may happen to consist of digits alone.
    let is_integer = text.bytes().all(|byte| byte.is_ascii_digit())
        && !matches!(text.len(), ulid::TEXT_LEN | uuid::PLAIN_LEN);
    let mut candidates = if is_integer {
        integer_candidates(text.parse::<u64>().map_err(|_| IdDecodeError::IntegerOverflow)?)
    } else if let Some(id) = uuid::parse(text) {
        uuid_candidates(id)
    } else {
        let id = ulid::parse(text).map_err(|error| match error {
            ulid::UlidParseError::Overflow => IdDecodeError::UlidOverflow,
            ulid::UlidParseError::Malformed => IdDecodeError::UnrecognizedFormat,
        })?;
        Vec::from([decode_as(IdScheme::Ulid, id)])
    };
    // The sort is stable, and `false` comes first.
    candidates.sort_by_key(|decoded| !decoded.is_plausible);
    Ok(candidates)
}

/// Reads `number` under each integer scheme, except those whose sign or reserved bits it sets.
fn integer_candidates(number: u64) -> Vec<DecodedId> {
    let readings = INTEGER_SCHEMES.into_iter().map(|scheme| decode_as(scheme, u128::from(number)));
    readings.filter(|decoded| decoded.fields.iter().all(|field| field.is_valid)).collect()
}

fn uuid_candidates(id: u128) -> Vec<DecodedId> {
    let as_uuid = decode_uuid(id);
    // ULIDs are often stored in UUID columns.
    let as_ulid = decode_as(IdScheme::Ulid, id);
    if as_ulid.is_plausible && !as_uuid.is_plausible {
        Vec::from([as_uuid, as_ulid])
    } else {
        Vec::from([as_uuid])
    }
}

/// Reads `id` under one scheme, whether or not the result is plausible.
#[must_use]
pub fn decode_as(scheme: IdScheme, id: u128) -> DecodedId {
    let timestamp = scheme.timestamp(id);
    let fields = decode_fields(scheme.fields(), id);
    let has_plausible_time = timestamp.is_some_and(|millis| PLAUSIBLE_TIMES.contains(&millis));
    let is_plausible = match scheme {
        IdScheme::Increment => id < MAX_PLAUSIBLE_COUNT,
        IdScheme::Composite => id >= MIN_PLAUSIBLE_COMPOSITE,
        IdScheme::Uuid4 => true,
        IdScheme::Uuid7 | IdScheme::Ulid => has_plausible_time,
        IdScheme::Snowflake | IdScheme::Discord | IdScheme::Instagram => {
            // Any small integer would decode to a time on the first day of the scheme's epoch.
            has_plausible_time && scheme.components(id).time > DAY_MILLIS
        }
    };
    DecodedId {
        scheme: Some(scheme),
        name: scheme.name().to_string(),
        bits: scheme.bits(),
        id,
        timestamp,
        node_id: scheme.node_id(id),
        is_plausible: is_plausible && fields.iter().all(|decoded_field| decoded_field.is_valid),
        fields,
    }
}

/// Reads `id` as the version of UUID that it claims to be.
fn decode_uuid(id: u128) -> DecodedId {
    // The version has 4 bits and the variant 2, at the offsets of `uuid::GENERIC_FIELDS`.
    let variant = (id >> 62) as u8 & 0b11;
    // Other variants, such as Microsoft's, do not have the RFC's versions.
    let version = (variant == RFC_VARIANT).then_some((id >> 76) as u8 & 0b1111);
    let name = match version {
        Some(4) => return decode_as(IdScheme::Uuid4, id),
        Some(7) => return decode_as(IdScheme::Uuid7, id),
        Some(version @ 1..=8) => Some(format!("uuidv{version}")),
        _ if id == 0 => Some(String::from("nil UUID")),
        _ if id == u128::MAX => Some(String::from("max UUID")),
        _ => None,
    };
    let timestamp = match version {
        Some(version @ (1 | 6)) => gregorian_timestamp(id, version),
        _ => None,
    };
    DecodedId {
        scheme: None,
        is_plausible: name.is_some(),
        name: name.unwrap_or_else(|| String::from("128-bit value")),
        bits: u128::BITS,
        id,
        timestamp,
        node_id: None,
        fields: decode_fields(uuid::GENERIC_FIELDS, id),
    }
}

/// Converts a UUIDv1 or v6 timestamp (100 ns ticks since 1582) to Unix milliseconds.
fn gregorian_timestamp(id: u128, version: u8) -> Option<u64> {
    // The 60 time bits are the first three groups of the text, less the version digit.
    let first_field = (id >> 96) as u64;
    let second_field = (id >> 80) as u64 & 0xffff;
    let third_field = (id >> 64) as u64 & 0xfff;
    // Version 1 stores the least significant time bits first, version 6 the most significant.
    let ticks = match version {
        1 => third_field << 48 | second_field << 32 | first_field,
        _ => first_field << 28 | second_field << 12 | third_field,
    };
    Some(ticks.checked_sub(UNIX_EPOCH_TICKS)? / TICKS_PER_MILLI)
}

fn decode_fields(fields: &[BitField], id: u128) -> Vec<DecodedField> {
    let mut decoded = Vec::new();
    let mut offset = 0;
    for FieldValue { field, value } in field_values(fields, id) {
        let is_valid = match field.role {
            FieldRole::Fixed(required) => u128::from(required) == value,
            _ => true,
        };
        let BitField { name, bits, .. } = field;
        let description = describe_field(field, value);
        decoded.push(DecodedField { name, offset, bits, value, description, is_valid });
        offset += bits;
    }
    decoded
}

fn describe_field(field: BitField, value: u128) -> String {
    match field.role {
        FieldRole::Fixed(required) if u128::from(required) != value => String::from("invalid"),
        FieldRole::Fixed(_) => String::from("constant"),
        FieldRole::Time { epoch } => {
            timestamp::format_timestamp(epoch.saturating_add(value as u64))
        }
        FieldRole::Node | FieldRole::Sequence | FieldRole::TypeTag => format!("number {value}"),
        FieldRole::Random => format!("{value:0width$x}", width = field.bits.div_ceil(4) as usize),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn best_match(text: &str) -> DecodedId {
        decode(text).unwrap().swap_remove(0)
    }

    #[test]
    fn decodes_tweet_id() {
        let tweet = best_match("1541815603606036480");
        assert_eq!((tweet.scheme, tweet.node_id), (Some(IdScheme::Snowflake), Some(378)));
        let fields: Vec<_> = tweet
            .fields
            .iter()
            .map(|field| (field.name, field.offset, field.bits, field.value, &*field.description))
            .collect();
        assert_eq!(
            fields,
            [
                ("sign", 0, 1, 0, "constant"),
                ("time", 1, 41, 367_597_485_448, "2022-06-28T16:07:40.105Z"),
                ("datacenter", 42, 5, 11, "number 11"),
                ("worker", 47, 5, 26, "number 26"),
                ("sequence", 52, 12, 0, "number 0"),
            ]
        );
    }

    #[test]
    fn format_and_value_determine_candidate_schemes() {
        let schemes = |text: &str| -> Vec<_> {
            decode(text).unwrap().iter().filter_map(|decoded| decoded.scheme).collect()
        };
        assert_eq!(schemes("017f22e2-79b0-7cc3-98c4-dc0c0c07398f"), [IdScheme::Uuid7]);
        assert_eq!(schemes("919108f752d143209bacf847db4148a8"), [IdScheme::Uuid4]);
        assert_eq!(schemes("01ARZ3NDEKTSV4RRFFQ69G5FAV"), [IdScheme::Ulid]);
        assert_eq!(schemes("42")[0], IdScheme::Increment);
        // This number is valid in all five integer schemes.
        assert_eq!(schemes("241294492511762325").len(), 5);
        assert!(schemes("11637205501278089").contains(&IdScheme::Instagram));
        assert!(schemes("175928847299117063")[..2].contains(&IdScheme::Discord));
        // With the top bit set, only schemes that use all 64 bits remain.
        assert_eq!(
            schemes("18446744073709551615"),
            [IdScheme::Discord, IdScheme::Instagram, IdScheme::Increment]
        );
        // A ULID formatted as a UUID.
        assert!(schemes("01563e3a-b5d3-d676-4c61-efb99302bd5b").contains(&IdScheme::Ulid));
    }

    #[test]
    fn decodes_uuid_v1_and_v6_timestamps() {
        let v1 = best_match("c232ab00-9414-11ec-b3c8-9f6bdeced846");
        assert_eq!((v1.name.as_str(), v1.timestamp), ("uuidv1", Some(1_645_557_742_000)));
        let v6 = best_match("1ec9414c-232a-6b00-b3c8-9f6bdeced846");
        assert_eq!((v6.name.as_str(), v6.timestamp), ("uuidv6", Some(1_645_557_742_000)));
        assert_eq!(best_match("00000000-0000-0000-0000-000000000000").name, "nil UUID");
    }

    #[test]
    fn rejects_malformed_ids() {
        for (text, error) in [
            ("", IdDecodeError::Empty),
            (" \n", IdDecodeError::Empty),
            ("8ZZZZZZZZZZZZZZZZZZZZZZZZZ", IdDecodeError::UlidOverflow),
            ("18446744073709551616", IdDecodeError::IntegerOverflow),
            ("-1", IdDecodeError::UnrecognizedFormat),
            ("1.5", IdDecodeError::UnrecognizedFormat),
            ("Grüße", IdDecodeError::UnrecognizedFormat),
            ("\u{0}", IdDecodeError::UnrecognizedFormat),
        ] {
            assert_eq!(decode(text), Err(error), "{text}");
            assert!(error.message().starts_with("expected "));
        }
        assert_eq!(decode(&"9".repeat(1_000_000)), Err(IdDecodeError::TooLong));
        assert_eq!(decode(&"é".repeat(500_000)), Err(IdDecodeError::TooLong));
    }
}
