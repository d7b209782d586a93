//! Replaces each value with one made from its rank among the values of the same form. Equality,
//! order and type survive. Unlike a hash, a rank cannot be reversed by trying candidates.
//!
//! For example, the integers 17, 4711 and 90210 become 1, 2 and 3 wherever they occur, so two
//! statements that named the same customer still do. A rank depends on all other values, so the
//! caller makes two passes: `observe` each value, `assign` the ranks, and then look them up with
//! `of`.
//!
//! A minus sign stays, and only the magnitude is replaced. SQL text has the sign as a token of its
//! own, so this gives -17 the same pseudonym in a statement as in the statistics.

use super::formats::starts_with_date;
use super::statistics::{array_elements, numeric_order};
use super::template::TIME_UNITS;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// Strings that have a meaning in SQL.
const KEYWORDS: [&str; 10] = ["", "0", "t", "f", "true", "false", "null", "utc", "now", "infinity"];
const MAX_ARRAY_ELEMENTS: usize = 16;
const MAX_TEXT_WIDTH: usize = 4;
const MIN_FRACTION_DIGITS: usize = 4;

/// The apparent type of a value. A pseudonym has the same form, so that it fits the same column.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Form {
    Integer,
    Decimal,
    Date,
    Time,
    Interval,
    Uuid,
    Bytes,
    Address,
    Email,
    Json,
    /// Short strings keep their length, to fit their columns.
    Text(usize),
}

impl Form {
    fn of(text: &str) -> Self {
        let is_made_of =
            |symbols: &str| text.chars().all(|it| it.is_ascii_hexdigit() || symbols.contains(it));
        let has_unit = |(number, unit): (&str, &str)| {
            number.parse::<f64>().is_ok() && TIME_UNITS.iter().any(|it| unit.starts_with(&it[..3]))
        };
        match text.parse::<i128>() {
            Ok(_) => Self::Integer,
            _ if text.parse().is_ok_and(f64::is_finite) => Self::Decimal,
            _ if starts_with_date(text) => Self::Date,
            _ if text.len() == 36 && is_made_of("-") => Self::Uuid,
            _ if text.find(':') == Some(2) && is_made_of(":.+") => Self::Time,
            _ if text.matches('.').count() == 3 && is_made_of("./") => Self::Address,
            _ if text.split_once(' ').is_some_and(has_unit) => Self::Interval,
            _ if text.starts_with("\\x") => Self::Bytes,
            _ if text.starts_with(['{', '[', '"']) => Self::Json,
            _ if text.find('@') > Some(0) && text.contains('.') => Self::Email,
            _ => Self::Text(text.chars().count().min(MAX_TEXT_WIDTH)),
        }
    }

    fn is_signed(self) -> bool {
        matches!(self, Self::Integer | Self::Decimal | Self::Interval)
    }

    /// `rank` runs from 1 to `count`.
    fn render(self, rank: usize, count: usize) -> String {
        match self {
            Self::Integer => format!("{rank}"),
            Self::Decimal => {
                // All fractions need the same length, or ranks 1,000 and 10,000 would both be 0.1.
                let digits = (count.ilog10() as usize + 1).max(MIN_FRACTION_DIGITS);
                format!("0.{rank:0digits$}")
            }
            Self::Date => {
                format!("{}-{:02}-{:02}", 2000 + rank / 28 / 12, rank / 28 % 12 + 1, rank % 28 + 1)
            }
            Self::Time => format!("{:02}:{:02}:{:02}", rank / 3600 % 24, rank / 60 % 60, rank % 60),
            Self::Interval => format!("{rank} seconds"),
            Self::Uuid => format!("00000000-0000-4000-8000-{rank:012x}"),
            Self::Bytes => format!("\\x{rank:06x}"),
            Self::Address => format!("10.0.{}.{}", rank / 256 % 256, rank % 256),
            Self::Email => format!("{}@x.test", letters(rank, MAX_TEXT_WIDTH)),
            Self::Json => format!("[{rank}]"),
            Self::Text(width) => letters(rank - 1, width),
        }
    }
}

/// Writes a number with letters as its digits, padded to at least `width`.
fn letters(mut number: usize, width: usize) -> String {
    // Without `f` and `t`, no keyword can result.
    const ALPHABET: &[u8] = b"abcdeghijklmopqrsuvwxyz";
    let mut text = String::new();
    while number > 0 || text.len() < width {
        text.insert(0, ALPHABET[number % ALPHABET.len()].into());
        number /= ALPHABET.len();
    }
    text
}

/// Maps a scalar, or the elements of an array. Keywords and minus signs stay.
fn map_scalars(value: &str, mut map: impl FnMut(&str) -> String) -> String {
    let mut scalar = |text: &str| {
        let magnitude = text.strip_prefix('-').filter(|rest| Form::of(rest).is_signed());
        let sign = if magnitude.is_some() { "-" } else { "" };
        let text = magnitude.unwrap_or(text);
        let is_keyword = KEYWORDS.iter().chain(&TIME_UNITS).any(|it| it.eq_ignore_ascii_case(text));
        if is_keyword { format!("{sign}{text}") } else { format!("{sign}{}", map(text)) }
    };
    let Some(elements) = value.starts_with('{').then(|| array_elements(value)).flatten() else {
        return scalar(value);
    };
    let elements = elements
        .iter()
        .take(MAX_ARRAY_ELEMENTS)
        .map(|it| format!("\"{}\"", scalar(it).replace('\\', "\\\\")));
    format!("{{{}}}", elements.collect::<Vec<_>>().join(","))
}

/// The pseudonym of each observed value. The pseudonyms are empty until `assign` has run.
#[derive(Default)]
pub(super) struct Pseudonyms(BTreeMap<String, String>);

impl Pseudonyms {
    pub(super) fn observe(&mut self, value: &str) {
        map_scalars(value, |it| self.0.insert(it.into(), String::new()).unwrap_or_default());
    }

    /// Ranks the observed values.
    pub(super) fn assign(&mut self) {
        let mut entries: Vec<_> = self
            .0
            .iter_mut()
            .map(|(value, name)| (Form::of(value), numeric_order(value), name))
            .collect();
        entries.sort_by_key(|it| (it.0, it.1));
        for group in entries.chunk_by_mut(|a, b| a.0 == b.0) {
            let count = group.len();
            for ((form, _, name), rank) in group.iter_mut().zip(1..) {
                **name = form.render(rank, count);
            }
        }
    }

    pub(super) fn of(&self, value: &str) -> String {
        map_scalars(value, |it| self.0.get(it).cloned().unwrap_or_default())
    }
}
