//! Chooses the pseudonyms that replace the user's values in a share link.
//!
//! The advisor must still see which values are equal, how they are ordered and what type they have.
//! Each value is therefore replaced with one made from its rank among the values of the same form.
//! Unlike a hash, a rank cannot be reversed by trying candidates.
//!
//! For example, the integers 17, 4711 and 90210 become 1, 2 and 3 wherever they occur, so two
//! statements that named the same customer still do. A rank depends on all other values, so the
//! caller makes two passes: `observe` each value, `assign` the ranks, and then look them up with
//! `replace`.
//!
//! Equality and order survive only as far as a form has room. For example, times of day repeat
//! after 86,400 values. Such a collision makes the shared advice less exact, but reveals nothing.
//! A value's column is not known either, so two spellings, such as `1.5` and `1.50`, count as two
//! values, and all values but numbers are ordered as text.
//!
//! A minus sign stays, and only the magnitude is replaced. SQL text has the sign as a token of its
//! own, so this gives -17 the same pseudonym in a statement as in the statistics.

use super::formats::starts_with_date;
use super::statistics::{UUID_BYTES, array_elements, numeric_order};
use super::template::TIME_UNITS;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// Strings that have a meaning in SQL. They reveal nothing, and are not replaced.
const KEYWORDS: [&str; 10] = ["", "0", "t", "f", "true", "false", "null", "utc", "now", "infinity"];
/// Longer arrays are cut, to keep the link short.
const MAX_ARRAY_ELEMENTS: usize = 16;
/// Strings of at least this length share one form.
const MAX_TEXT_WIDTH: usize = 4;
const MIN_FRACTION_DIGITS: usize = 4;
/// The letters of pseudonyms. Without `f`, `n` and `t`, none of the `KEYWORDS` can result.
const ALPHABET: &[u8] = b"abcdeghijklmopqrsuvwxyz";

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
    /// An IPv4 address or network.
    Address,
    Email,
    Json,
    /// Short strings keep their length, to fit their columns.
    Text(usize),
}

impl Form {
    /// The tests are rough, and the first that passes decides. A wrong guess reveals nothing: at
    /// worst, the pseudonym does not fit its column.
    fn of(text: &str) -> Self {
        let is_hex_or = |symbols: &str| {
            text.chars().all(|symbol| symbol.is_ascii_hexdigit() || symbols.contains(symbol))
        };
        match text {
            _ if text.parse::<i128>().is_ok() => Self::Integer,
            _ if text.parse().is_ok_and(f64::is_finite) => Self::Decimal,
            _ if starts_with_date(text) => Self::Date,
            _ if text.len() == UUID_BYTES && is_hex_or("-") => Self::Uuid,
            _ if text.find(':') == Some("HH".len()) && is_hex_or(":.+") => Self::Time,
            _ if text.matches('.').count() == 3 && is_hex_or("./") => Self::Address,
            _ if is_interval(text) => Self::Interval,
            _ if text.starts_with("\\x") => Self::Bytes,
            _ if text.starts_with(['{', '[', '"']) => Self::Json,
            _ if text.find('@').is_some_and(|offset| offset > 0) && text.contains('.') => {
                Self::Email
            }
            _ => Self::Text(text.chars().count().min(MAX_TEXT_WIDTH)),
        }
    }

    fn is_signed(self) -> bool {
        matches!(self, Self::Integer | Self::Decimal | Self::Interval)
    }

    /// The pseudonym of the value that has `rank`, from 1, among `count` values of this form.
    fn render(self, rank: usize, count: usize) -> String {
        match self {
            Self::Integer => format!("{rank}"),
            Self::Decimal => {
                // All fractions need the same length, or ranks 1,000 and 10,000 would both be 0.1.
                let digits = (count.ilog10() as usize + 1).max(MIN_FRACTION_DIGITS);
                format!("0.{rank:0digits$}")
            }
            Self::Date => {
                // Only the first 28 days are used, since every month has them.
                let (months, day) = (rank / 28, rank % 28 + 1);
                format!("{}-{:02}-{day:02}", 2000 + months / 12, months % 12 + 1)
            }
            Self::Time => format!("{:02}:{:02}:{:02}", rank / 3600 % 24, rank / 60 % 60, rank % 60),
            Self::Interval => format!("{rank} seconds"),
            Self::Uuid => format!("00000000-0000-4000-8000-{rank:012x}"),
            Self::Bytes => format!("\\x{rank:06x}"),
            Self::Address => format!("10.0.{}.{}", rank / 256 % 256, rank % 256),
            Self::Email => format!("{}@x.test", letters(rank, MAX_TEXT_WIDTH)),
            Self::Json => format!("[{rank}]"),
            // The letters have run out. A further letter could give the pseudonym of a longer
            // string, so digits follow the last pseudonym instead: `y`, `z`, `z24`, `z25`.
            Self::Text(width)
                if width < MAX_TEXT_WIDTH && rank > ALPHABET.len().pow(width as u32) =>
            {
                let digits = count.ilog10() as usize + 1;
                format!("{}{rank:0digits$}", "z".repeat(width))
            }
            // Counting from 0 lets one more value fit into `width` letters.
            Self::Text(width) => letters(rank - 1, width),
        }
    }
}

/// Recognizes text such as `3 days`. Three letters identify a unit, so `mins` and `mons` count too.
fn is_interval(text: &str) -> bool {
    let Some((number, unit)) = text.split_once(' ') else { return false };
    number.parse::<f64>().is_ok() && TIME_UNITS.iter().any(|known| unit.starts_with(&known[..3]))
}

/// Writes a number with letters as its digits, padded to at least `width`.
fn letters(mut number: usize, width: usize) -> String {
    let mut text = String::new();
    while number > 0 || text.len() < width {
        text.insert(0, ALPHABET[number % ALPHABET.len()].into());
        number /= ALPHABET.len();
    }
    text
}

/// Applies `map` to a scalar, or to the first `MAX_ARRAY_ELEMENTS` elements of an array such as
/// `{a,b}`, and drops any others.
fn map_scalars(value: &str, mut map: impl FnMut(&str) -> String) -> String {
    let elements = if value.starts_with('{') { array_elements(value) } else { None };
    let Some(elements) = elements else { return map_scalar(value, &mut map) };
    let mut quoted = Vec::new();
    for element in elements.iter().take(MAX_ARRAY_ELEMENTS) {
        quoted.push(format!("\"{}\"", map_scalar(element, &mut map).replace('\\', "\\\\")));
    }
    format!("{{{}}}", quoted.join(","))
}

/// Applies `map` to the part of a scalar that is data. A minus sign and a keyword stay.
fn map_scalar(text: &str, map: &mut impl FnMut(&str) -> String) -> String {
    let (sign, magnitude) = match text.strip_prefix('-') {
        Some(rest) if Form::of(rest).is_signed() => ("-", rest),
        _ => ("", text),
    };
    let is_keyword =
        KEYWORDS.iter().chain(&TIME_UNITS).any(|keyword| keyword.eq_ignore_ascii_case(magnitude));
    if is_keyword { text.into() } else { format!("{sign}{}", map(magnitude)) }
}

/// The pseudonym of each observed value. The pseudonyms are empty until `assign` has run.
#[derive(Default)]
pub(super) struct Pseudonyms {
    by_value: BTreeMap<String, String>,
}

impl Pseudonyms {
    pub(super) fn observe(&mut self, value: &str) {
        // `map_scalars` only serves to visit the scalars here, so its result is dropped.
        map_scalars(value, |scalar| {
            self.by_value.insert(scalar.into(), String::new());
            String::new()
        });
    }

    /// Ranks the observed values.
    pub(super) fn assign(&mut self) {
        let mut by_form: BTreeMap<Form, Vec<_>> = BTreeMap::new();
        for (value, pseudonym) in &mut self.by_value {
            by_form.entry(Form::of(value)).or_default().push((value, pseudonym));
        }
        for (form, mut entries) in by_form {
            // The sort is stable, so values other than numbers stay in alphabetical order.
            entries.sort_by_cached_key(|(value, _)| numeric_order(value));
            let count = entries.len();
            for ((_, pseudonym), rank) in entries.into_iter().zip(1..) {
                *pseudonym = form.render(rank, count);
            }
        }
    }

    /// The pseudonym of an observed value.
    pub(super) fn replace(&self, value: &str) -> String {
        map_scalars(value, |scalar| self.by_value.get(scalar).cloned().unwrap_or_default())
    }
}
