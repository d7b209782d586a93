//! Infers the type of a column from its values, for a CSV file that comes without a schema.
//!
//! The column gets the first type, from narrow to wide, that holds all sampled values, or else
//! `text`. For example, `1` and `2` give `bigint`, `1` and `2.5` give `numeric`, and `1` and `007`
//! give `text`, because a number would lose the leading zeros.

use super::formats::{DATE_BYTES, starts_with_date};
use super::statistics::{UUID_BYTES, parse_as};
use crate::model::Kind;

/// The type that the values of a CSV column suggest.
#[derive(Clone, Copy)]
pub(super) struct InferredType {
    pub(super) sql_type: &'static str,
    pub(super) kind: Kind,
}

/// The types to try before `text`, narrowest first.
const INFERRED_TYPES: [InferredType; 7] = [
    InferredType { sql_type: "bigint", kind: Kind::Integer },
    InferredType { sql_type: "numeric", kind: Kind::Numeric },
    InferredType { sql_type: "boolean", kind: Kind::Boolean },
    InferredType { sql_type: "uuid", kind: Kind::Uuid },
    InferredType { sql_type: "date", kind: Kind::Date },
    InferredType { sql_type: "timestamp", kind: Kind::Timestamp },
    InferredType { sql_type: "timestamptz", kind: Kind::Timestamp },
];

/// The narrowest type that holds all values.
pub(super) fn infer_type(values: &[&str]) -> InferredType {
    let holds_all = |candidate: &InferredType| {
        let is_valid = |text: &&str| {
            looks_like(text, *candidate) && parse_as(text, candidate.sql_type).is_some()
        };
        !values.is_empty() && values.iter().all(is_valid)
    };
    let fallback = InferredType { sql_type: "text", kind: Kind::Text };
    INFERRED_TYPES.into_iter().find(holds_all).unwrap_or(fallback)
}

/// Whether `text` is written as a database would print this kind of value. A cast alone is too
/// lenient: it would accept `yes` as a boolean and `007` as a number.
fn looks_like(text: &str, candidate: InferredType) -> bool {
    match candidate.kind {
        // A leading zero or plus sign marks a code, such as a postal code or a phone number.
        Kind::Integer | Kind::Numeric => {
            !matches!(text.trim_start_matches('-').as_bytes(), [b'0', b'0'..=b'9', ..] | [b'+', ..])
        }
        Kind::Boolean => {
            ["t", "f", "true", "false"].iter().any(|word| word.eq_ignore_ascii_case(text))
        }
        Kind::Uuid => text.len() == UUID_BYTES,
        Kind::Date => text.len() == DATE_BYTES && starts_with_date(text),
        // A cast to `timestamp` discards a time zone, which would make different instants equal.
        Kind::Timestamp if candidate.sql_type == "timestamp" => {
            let is_clock = |byte: u8| byte.is_ascii_digit() || b"T :.".contains(&byte);
            starts_with_date(text) && text.bytes().skip(DATE_BYTES).all(is_clock)
        }
        Kind::Timestamp => starts_with_date(text),
        // No other kind is among the `INFERRED_TYPES`.
        _ => false,
    }
}
