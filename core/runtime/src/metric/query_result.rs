//! The first value that a query returned, and its exact comparison.
//!
//! A metric is an integer in millionths, but a query can return 0.0000001, a text or no row at all.
//! An expectation on `result` therefore compares the value itself, digit by digit, and not the
//! rounded metric.

use alloc::format;
use alloc::string::String;
use core::cmp::Ordering;

/// Limit on the characters of a result that a verdict quotes.
const MAX_QUOTED_CHARS: usize = 60;

/// The first value in the first row of a query's reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum QueryResult {
    /// The query returned no row, or NULL.
    Missing,
    /// A number in decimal notation without an exponent, or `inf`, `-inf` or `NaN`.
    Number(String),
    /// A value of any other type, as a client would print it.
    Text(String),
}

/// How one result relates to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Relation {
    /// Both are numbers.
    Ordered(Ordering),
    /// They are equal, but have no numeric order.
    Equal,
    /// They differ, but neither is the larger, as with a number and a missing row.
    Different,
    /// Both are missing. As in SQL, that does not make them equal.
    Unknown,
}

impl QueryResult {
    #[must_use]
    pub fn from_millionths(millionths: i64) -> Self {
        let sign = if millionths < 0 { "-" } else { "" };
        let magnitude = millionths.unsigned_abs();
        let text = format!("{sign}{}.{:06}", magnitude / 1_000_000, magnitude % 1_000_000);
        Self::Number(String::from(text.trim_end_matches('0').trim_end_matches('.')))
    }

    /// Two texts are compared as texts. A text that spells a number, such as `'5'`, is compared
    /// with a number by its value, so that it cannot slip past `result != 5`.
    #[must_use]
    pub fn relation_to(&self, other: &Self) -> Relation {
        match (self, other) {
            (Self::Missing, Self::Missing) => Relation::Unknown,
            (Self::Text(left), Self::Text(right)) if left == right => Relation::Equal,
            (Self::Text(_), Self::Text(_)) => Relation::Different,
            _ => match (self.to_decimal(), other.to_decimal()) {
                (Some(left), Some(right)) => Relation::Ordered(left.compare(&right)),
                // PostgreSQL considers NaN equal to itself.
                _ if self == other => Relation::Equal,
                _ => Relation::Different,
            },
        }
    }

    /// The value as a verdict quotes it.
    #[must_use]
    pub fn describe(&self) -> String {
        let shorten = |text: &str| match text.char_indices().nth(MAX_QUOTED_CHARS) {
            Some((end, _)) => format!("{}…", &text[..end]),
            None => String::from(text),
        };
        match self {
            Self::Missing => String::from("no value"),
            Self::Number(text) => shorten(text),
            Self::Text(text) => format!("'{}'", shorten(text)),
        }
    }

    fn to_decimal(&self) -> Option<Decimal<'_>> {
        match self {
            Self::Missing => None,
            Self::Number(text) | Self::Text(text) => Decimal::parse(text),
        }
    }
}

/// A number with any count of digits. Zero is never negative.
struct Decimal<'t> {
    is_negative: bool,
    magnitude: Magnitude<'t>,
}

/// An absolute value without leading or trailing zeros, so that the derived order is numeric.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Magnitude<'t> {
    Finite { integer_digit_count: usize, integer: &'t str, fraction: &'t str },
    Infinite,
}

impl<'t> Decimal<'t> {
    fn parse(text: &'t str) -> Option<Self> {
        let has_minus = text.starts_with('-');
        let unsigned = text.trim_prefix('-');
        if unsigned == "inf" {
            return Some(Self { is_negative: has_minus, magnitude: Magnitude::Infinite });
        }
        let (integer, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
        let has_only_digits =
            integer.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit());
        if integer.is_empty() || !has_only_digits {
            return None;
        }
        let (integer, fraction) = (integer.trim_start_matches('0'), fraction.trim_end_matches('0'));
        let is_zero = integer.is_empty() && fraction.is_empty();
        let magnitude = Magnitude::Finite { integer_digit_count: integer.len(), integer, fraction };
        Some(Self { is_negative: has_minus && !is_zero, magnitude })
    }

    fn compare(&self, other: &Self) -> Ordering {
        let by_sign = other.is_negative.cmp(&self.is_negative);
        let by_magnitude = self.magnitude.cmp(&other.magnitude);
        by_sign.then(if self.is_negative { by_magnitude.reverse() } else { by_magnitude })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn number(text: &str) -> QueryResult {
        QueryResult::Number(String::from(text))
    }

    #[test]
    fn numbers_are_ordered_by_value() {
        let ascending = [
            "-inf",
            "-10",
            "-9.5",
            "-0.0000001",
            "0",
            "0.0000001",
            "0.09",
            "0.1",
            "9",
            "10",
            "inf",
        ];
        for (left_index, left) in ascending.iter().enumerate() {
            for (right_index, right) in ascending.iter().enumerate() {
                let expected = Relation::Ordered(left_index.cmp(&right_index));
                assert_eq!(number(left).relation_to(&number(right)), expected, "{left}, {right}");
            }
        }
    }

    #[test]
    fn spelling_does_not_affect_equality() {
        for (text, millionths) in [("-0", 0), ("100.00", 100_000_000), ("-0.050", -50_000)] {
            let relation = number(text).relation_to(&QueryResult::from_millionths(millionths));
            assert_eq!(relation, Relation::Ordered(Ordering::Equal), "{text}");
        }
    }
}
