//! Guesses an ID's scheme from its text and decodes its fields.
//!
//! `IdScheme::Increment` is an auto-increment counter. `IdScheme::Composite` is Pinterest's layout
//! of shard ID, object type and counter.

use super::layout::{BitField, FieldRole, field_values};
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

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DecodedField {
    pub name: &'static str,
    /// In bits from the most significant bit.
    pub offset: u32,
    pub bits: u32,
    pub value: u128,
    pub description: String,
    /// False if a fixed field, such as a sign bit, does not have its required value.
    pub is_valid: bool,
}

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
const ULID_LEN: usize = 26;
const UNHYPHENATED_UUID_LEN: usize = 32;
/// The variant bits of an RFC 9562 UUID.
const RFC_VARIANT: u8 = 0b10;
/// The Unix epoch, in 100 ns ticks since 1582-10-15.
const UNIX_EPOCH_TICKS: u64 = 0x01b2_1dd2_1381_4000;
const TICKS_PER_MILLI: u64 = 10_000;

/// Unix milliseconds from Twitter's Snowflake epoch (2010) to the start of 2038.
const PLAUSIBLE_TIMES: core::ops::Range<u64> = super::snowflake::TWITTER_EPOCH..2_145_916_800_000;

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
    let mut candidates = Vec::new();
    if text.bytes().all(|byte| byte.is_ascii_digit())
        && text.len() != ULID_LEN
        && text.len() != UNHYPHENATED_UUID_LEN
    {
        let Ok(number) = text.parse::<u64>() else { return Err(IdDecodeError::IntegerOverflow) };
        for scheme in [
            IdScheme::Snowflake,
            IdScheme::Discord,
            IdScheme::Instagram,
            IdScheme::Composite,
            IdScheme::Increment,
        ] {
            candidates.push(decode_as(scheme, u128::from(number)));
        }
        // Drop schemes whose sign or reserved bits are set.
        candidates
            .retain(|decoded| decoded.fields.iter().all(|decoded_field| decoded_field.is_valid));
    } else if let Some(id) = uuid::parse(text) {
        candidates.push(decode_uuid(id));
        // ULIDs are often stored in UUID columns.
        let as_ulid = decode_as(IdScheme::Ulid, id);
        if as_ulid.is_plausible && !candidates[0].is_plausible {
            candidates.push(as_ulid);
        }
    } else {
        match ulid::parse(text) {
            Ok(id) => candidates.push(decode_as(IdScheme::Ulid, id)),
            Err(ulid::UlidParseError::Overflow) => return Err(IdDecodeError::UlidOverflow),
            Err(ulid::UlidParseError::Malformed) => return Err(IdDecodeError::UnrecognizedFormat),
        }
    }
    let (mut plausible, implausible): (Vec<_>, Vec<_>) =
        candidates.into_iter().partition(|decoded| decoded.is_plausible);
    plausible.extend(implausible);
    Ok(plausible)
}

#[must_use]
pub fn decode_as(scheme: IdScheme, id: u128) -> DecodedId {
    let timestamp = scheme.timestamp(id);
    let fields = decode_fields(scheme.fields(), id);
    let day_millis = 86_400_000;
    let is_plausible = match scheme {
        // Real counters do not get this large.
        IdScheme::Increment => id < 1 << 40,
        // Requires a nonzero shard ID, which lies above a 10-bit type and a 36-bit counter.
        IdScheme::Composite => id >= 1 << 46,
        IdScheme::Uuid4 => true,
        IdScheme::Uuid7 | IdScheme::Ulid => {
            timestamp.is_some_and(|millis| PLAUSIBLE_TIMES.contains(&millis))
        }
        IdScheme::Snowflake | IdScheme::Discord | IdScheme::Instagram => {
            // Any small integer would decode to a time on the first day of the scheme's epoch.
            scheme.components(id).time > day_millis
                && timestamp.is_some_and(|millis| PLAUSIBLE_TIMES.contains(&millis))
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

fn decode_uuid(id: u128) -> DecodedId {
    let (version, variant) = ((id >> 76) as u8 & 15, (id >> 62) as u8 & 3);
    match (version, variant) {
        (4, RFC_VARIANT) => decode_as(IdScheme::Uuid4, id),
        (7, RFC_VARIANT) => decode_as(IdScheme::Uuid7, id),
        _ => {
            let name = match (id, version, variant) {
                (0, ..) => String::from("nil UUID"),
                (u128::MAX, ..) => String::from("max UUID"),
                (_, 1..=8, RFC_VARIANT) => format!("uuidv{version}"),
                _ => String::from("128-bit value"),
            };
            let is_plausible =
                id == 0 || id == u128::MAX || matches!((version, variant), (1..=8, RFC_VARIANT));
            let timestamp = match (version, variant) {
                (1 | 6, RFC_VARIANT) => gregorian_timestamp(id, version),
                _ => None,
            };
            let fields = decode_fields(uuid::GENERIC_FIELDS, id);
            DecodedId {
                scheme: None,
                name,
                bits: 128,
                id,
                timestamp,
                node_id: None,
                is_plausible,
                fields,
            }
        }
    }
}

/// Converts a UUIDv1 or v6 timestamp (100 ns ticks since 1582) to Unix milliseconds.
fn gregorian_timestamp(id: u128, version: u8) -> Option<u64> {
    let (first_field, second_field, third_field) =
        ((id >> 96) as u64, (id >> 80) as u64 & 0xffff, (id >> 64) as u64 & 0xfff);
    // Version 1 stores the least significant time bits first, version 6 the most significant.
    let ticks = match version {
        1 => third_field << 48 | second_field << 32 | first_field,
        _ => first_field << 28 | second_field << 12 | third_field,
    };
    Some(ticks.checked_sub(UNIX_EPOCH_TICKS)? / TICKS_PER_MILLI)
}

fn decode_fields(fields: &[BitField], id: u128) -> Vec<DecodedField> {
    let mut offset = 0;
    field_values(fields, id)
        .map(|(field, value)| {
            let decoded_field = DecodedField {
                name: field.name,
                offset,
                bits: field.bits,
                value,
                description: describe_field(field, value),
                is_valid: match field.role {
                    FieldRole::Fixed(required) => u128::from(required) == value,
                    _ => true,
                },
            };
            offset += field.bits;
            decoded_field
        })
        .collect()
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
