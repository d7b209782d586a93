//! Chooses the pseudonyms that replace the user's values in a share link.
//!
//! The advisor must still see which values are equal, how they are ordered and what type they have.
//! Each value is therefore replaced with one made from its rank among the values of the same form.
//! Unlike a hash, a rank cannot be reversed by trying candidates. However, IDs that run from 1
//! without gaps equal their ranks, and so are not hidden.
//!
//! For example, the integers 17, 4711 and 90210 become 1, 2 and 3 wherever they occur, so two
//! statements that named the same customer still do. A rank depends on all other values, so the
//! caller makes two passes: `observe` each value, `assign` the ranks, and then look them up with
//! `replace`.
//!
//! One column can hold both integers and decimals, or strings of several lengths. All numbers are
//! therefore ordered together (`assign_numbers`), and so are all plain strings (`assign_texts`).
//! Order is not kept between forms, such as a plain string and an email address, or with keywords.
//!
//! Equality and order survive only as far as a form has room. For example, times of day repeat
//! after 86,400 values. Such a collision makes the shared advice less exact, but reveals nothing.
//! A value's column is not known either, so two spellings, such as `1.5` and `1.50`, count as two
//! values, and all values but numbers are ordered as text.
//!
//! A minus sign stays, and only the magnitude is replaced. SQL text has the sign as a token of its
//! own, so this gives -17 the same pseudonym in a statement as in the statistics.

use super::formats::starts_with_date;
use super::statistics::{UUID_BYTES, numeric_order};
use super::template::TIME_UNITS;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql::value::{Array, Type};
use shardlab_sql::{Dialect, Value};

/// Strings that have a meaning in SQL. They reveal nothing, and are not replaced.
const KEYWORDS: [&str; 10] = ["", "0", "t", "f", "true", "false", "null", "utc", "now", "infinity"];
/// Longer arrays are cut, to keep the link short.
const MAX_ARRAY_ELEMENTS: usize = 16;
/// Longer strings get pseudonyms of this length.
const MAX_TEXT_WIDTH: usize = 4;
/// The letters of pseudonyms. Without `f`, `n` and `t`, none of the `KEYWORDS` can result.
pub(super) const ALPHABET: &[u8] = b"abcdeghijklmopqrsuvwxyz";
/// The letters that follow `ALPHABET` begin with the CJK ideographs, a long run without case.
const FIRST_EXTRA_LETTER: char = '\u{4e00}';

/// The apparent type of a value. A pseudonym has the same form, so that it fits the same column.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Form {
    Number,
    Date,
    Time,
    Interval,
    Uuid,
    Bytes,
    /// An IPv4 address or network.
    Address,
    Email,
    Json,
    Text,
}

impl Form {
    /// The tests are rough, and the first that passes decides. A wrong guess reveals nothing: at
    /// worst, the pseudonym does not fit its column.
    pub(super) fn of(text: &str) -> Self {
        let is_hex_or = |symbols: &str| {
            text.chars().all(|symbol| symbol.is_ascii_hexdigit() || symbols.contains(symbol))
        };
        match text {
            _ if text.parse().is_ok_and(f64::is_finite) => Self::Number,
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
            _ => Self::Text,
        }
    }

    fn is_signed(self) -> bool {
        matches!(self, Self::Number | Self::Interval)
    }

    /// Fills in the pseudonyms of all values of this form, which are given in alphabetical order.
    fn assign(self, entries: &mut [Entry<'_>]) {
        match self {
            Self::Number => assign_numbers(entries),
            Self::Text => assign_texts(entries),
            _ => {
                for (entry, rank) in entries.iter_mut().zip(1..) {
                    *entry.pseudonym = self.render(rank);
                }
            }
        }
    }

    /// The value of this form that has the given rank.
    pub(super) fn render(self, rank: usize) -> String {
        match self {
            Self::Number => format!("{rank}"),
            Self::Text => letters(rank, 1),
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
        }
    }
}

/// An observed value and the place for its pseudonym.
struct Entry<'p> {
    value: &'p str,
    pseudonym: &'p mut String,
}

impl Entry<'_> {
    fn integer(&self) -> Option<i128> {
        self.value.parse().ok()
    }
}

/// Replaces each integer with its rank among the integers, and numbers the decimals in between with
/// fractions. For example, 5, 9.99, 19.99 and 40 become 1, 1.1, 1.2 and 2. The fractions are short,
/// because a column such as `numeric(10, 2)` would round long ones.
fn assign_numbers(entries: &mut [Entry<'_>]) {
    // Large integers can be equal as floats, so their exact values break the tie.
    entries.sort_by_cached_key(|entry| (numeric_order(entry.value), entry.integer()));
    let mut integer_rank = 0_usize;
    for run in entries.chunk_by_mut(|left, right| left.integer().or(right.integer()).is_none()) {
        // A run is one integer or consecutive decimals. Its fractions need the same length, or the
        // first and the tenth would be equal.
        let digits = run.len().ilog10() as usize + 1;
        for (entry, fraction) in run.iter_mut().zip(1_usize..) {
            *entry.pseudonym = if entry.integer().is_some() {
                integer_rank += 1;
                format!("{integer_rank}")
            } else {
                format!("{integer_rank}.{fraction:0digits$}")
            };
        }
    }
}

/// Gives each string the first pseudonym of its length that sorts after the previous pseudonym. For
/// example, `apple`, `zoo` and `zoom` become `aaaa`, `aab` and `aaba`. No string gets longer, so
/// each still fits its column.
fn assign_texts(entries: &mut [Entry<'_>]) {
    // The latest pseudonym, as the number of each letter.
    let mut digits: Vec<usize> = Vec::new();
    for entry in entries {
        let width = entry.value.chars().count().clamp(1, MAX_TEXT_WIDTH);
        let extends_previous = width > digits.len();
        digits.resize(width, 0);
        if !extends_previous {
            // Add one. The first letter has nowhere to carry to, so it goes beyond the alphabet.
            let position = digits.iter().rposition(|digit| digit + 1 < ALPHABET.len()).unwrap_or(0);
            digits[position] += 1;
            digits[position + 1..].fill(0);
        }
        *entry.pseudonym = digits.iter().copied().map(letter).collect();
    }
}

/// The letter with this number, from 0. Higher numbers give letters that sort later.
pub(super) fn letter(number: usize) -> char {
    match number.checked_sub(ALPHABET.len()) {
        None => char::from(ALPHABET[number]),
        Some(excess) => (FIRST_EXTRA_LETTER..=char::MAX).nth(excess).unwrap_or(char::MAX),
    }
}

/// Recognizes text such as `3 days`. Three letters identify a unit, so `mins` and `mons` count too.
fn is_interval(text: &str) -> bool {
    let Some((number, unit)) = text.split_once(' ') else { return false };
    number.parse::<f64>().is_ok() && TIME_UNITS.iter().any(|known| unit.starts_with(&known[..3]))
}

/// Writes a number with letters as its digits, padded to at least `width`.
pub(super) fn letters(mut number: usize, width: usize) -> String {
    let mut text = String::new();
    while number > 0 || text.len() < width {
        text.insert(0, letter(number % ALPHABET.len()));
        number /= ALPHABET.len();
    }
    text
}

/// Applies `map` to a scalar, or to the elements of an array such as `{a,b}` or `{{a},{b}}`. An
/// array keeps its dimensions, unless it is cut to a list of its first `max_elements` elements.
pub(super) fn map_scalars(
    value: &str,
    max_elements: usize,
    mut map: impl FnMut(&str) -> String,
) -> String {
    // An array may begin with its bounds, as in `[0:1]={a,b}`.
    let may_be_array = value.starts_with(['{', '[']);
    let array = if may_be_array { Array::parse(value, Type::Text).ok() } else { None };
    let Some(array) = array else { return map_scalar(value, &mut map) };
    let mut items = Vec::new();
    for element in array.elements.iter().take(max_elements) {
        items.push(if matches!(element, Value::Null) {
            "NULL".into()
        } else {
            let pseudonym = map_scalar(&element.to_text(Dialect::Postgres), &mut map);
            format!("\"{}\"", pseudonym.replace('\\', "\\\\"))
        });
    }
    let enclose = |items: &[String]| format!("{{{}}}", items.join(","));
    // The elements are stored flat, so they are nested again from the innermost dimension outward.
    if items.len() == array.elements.len() {
        for inner in array.dimensions.iter().skip(1).rev() {
            items = items.chunks(inner.count()).map(enclose).collect();
        }
    }
    enclose(&items)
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
        map_scalars(value, MAX_ARRAY_ELEMENTS, |scalar| {
            self.by_value.insert(scalar.into(), String::new());
            String::new()
        });
    }

    /// Ranks the observed values.
    pub(super) fn assign(&mut self) {
        let mut by_form: BTreeMap<Form, Vec<_>> = BTreeMap::new();
        for (value, pseudonym) in &mut self.by_value {
            by_form.entry(Form::of(value)).or_default().push(Entry { value, pseudonym });
        }
        for (form, mut entries) in by_form {
            form.assign(&mut entries);
        }
    }

    /// The pseudonym of an observed value.
    pub(super) fn replace(&self, value: &str) -> String {
        map_scalars(value, MAX_ARRAY_ELEMENTS, |scalar| {
            self.by_value.get(scalar).cloned().unwrap_or_default()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn replace_all(values: &[&str]) -> Vec<String> {
        let mut pseudonyms = Pseudonyms::default();
        for value in values {
            pseudonyms.observe(value);
        }
        pseudonyms.assign();
        values.iter().map(|value| pseudonyms.replace(value)).collect()
    }

    #[test]
    fn integers_and_decimals_keep_their_common_order() {
        let values = ["0.5", "5", "9.99", "19.99", "9999999999999999", "10000000000000000"];
        assert_eq!(replace_all(&values), ["0.1", "1", "1.1", "1.2", "2", "3"]);
    }

    #[test]
    fn strings_keep_their_order_and_fit_their_columns() {
        assert_eq!(replace_all(&["apple", "zoo", "zoom"]), ["aaaa", "aab", "aaba"]);
        let values: Vec<&str> =
            "A B C D E G H I J K L M N O P Q R S U V W X Y Z a b".split(' ').collect();
        let replaced = replace_all(&values);
        assert!(replaced.windows(2).all(|pair| pair[0] < pair[1]));
        assert!(replaced.iter().all(|pseudonym| pseudonym.chars().count() == 1));
    }
}
