//! Chooses the pseudonyms that replace the user's values in a recording.
//!
//! To see that a transaction stays on one shard, the advisor must know which of its values are
//! equal. The ranks of `pseudonym` show that too, but they need all values in advance. A proxy has
//! to replace each value at once and in constant memory, so it derives the pseudonym from a keyed
//! hash. The key is random and is never stored, so a reader cannot try candidates.
//!
//! A pseudonym has the form of its value, so that it fits the same column. For example, the tenant
//! 4711 might become 8056 in every statement, and `ann@example.org` might become `qkzvbed@x.test`.
//!
//! Integers are the most common keys, and a hash would often merge two small ones. They are
//! therefore permuted among the integers that have as many digits and fit the same types.
//!
//! Equality, form, sign and approximate length survive. Order does not.

use super::formats::DATE_BYTES;
use super::pseudonym::{ALPHABET, Form, letter, letters, map_scalars};
use alloc::format;
use alloc::string::{String, ToString};
use core::ops::Range;

/// Longer strings get pseudonyms of this length, which is enough to make collisions rare.
const MAX_TEXT_WIDTH: usize = 12;
/// Strings up to this length have too few spellings in `ALPHABET`, and start with an ideograph.
const MAX_NARROW_WIDTH: usize = 4;
const IDEOGRAPHS: u64 = 20_000;
/// The number of distinct pseudonyms for dates, which span a century.
const DATES: u64 = 100 * 12 * 28;
/// The number of distinct pseudonyms for the other forms. It fits an `integer` and any `usize`.
const RANKS: u64 = 1 << 31;
const UUID_DIGITS: usize = 32;
/// The first integers that do not fit `smallint`, `integer` and `bigint`.
const TYPE_LIMITS: [u64; 3] = [1 << 15, 1 << 31, 1 << 63];
/// A Feistel network with narrow halves needs more than the textbook's four rounds to mix well.
const FEISTEL_ROUNDS: u8 = 8;

/// A keyed hash function.
type Hash<'h> = &'h dyn Fn(&[u8]) -> u64;

/// The pseudonym of a value in PostgreSQL's text format. `hash` must depend on a secret key.
#[must_use]
pub fn keyed_pseudonym(value: &str, hash: Hash<'_>) -> String {
    // An array keeps all of its elements, because each may be a key on another shard.
    map_scalars(value, usize::MAX, |scalar| replace_scalar(scalar, hash))
}

fn replace_scalar(value: &str, hash: Hash<'_>) -> String {
    let digest = || hash(value.as_bytes());
    // Some drivers send a UUID without its hyphens.
    if value.len() == UUID_DIGITS && value.bytes().all(|digit| digit.is_ascii_hexdigit()) {
        return replace_uuid(value, hash);
    }
    match Form::of(value) {
        Form::Number => replace_number(value, hash),
        Form::Uuid => replace_uuid(value, hash),
        Form::Text => replace_text(value.chars().count(), digest()),
        Form::Email => format!("{}@x.test", letters((digest() % RANKS) as usize, 1)),
        Form::Date if value.len() > DATE_BYTES => {
            let date = Form::Date.render((digest() % DATES) as usize);
            format!("{date} {}", Form::Time.render((digest() / DATES % RANKS) as usize))
        }
        Form::Date => Form::Date.render((digest() % DATES) as usize),
        Form::Bytes => format!("\\x{:016x}", digest()),
        Form::Json if value.starts_with('{') => format!("{{\"k\": {}}}", digest() % RANKS),
        form => form.render((digest() % RANKS) as usize),
    }
}

/// All spellings of a UUID get the same pseudonym.
fn replace_uuid(value: &str, hash: Hash<'_>) -> String {
    let digest = hash(value.replace('-', "").to_ascii_lowercase().as_bytes());
    format!("{:08x}-0000-4000-8000-0000{:08x}", digest >> 32, digest & 0xffff_ffff)
}

/// A pseudonym is never longer than its string, so it fits a `varchar(n)`.
fn replace_text(length: usize, mut digest: u64) -> String {
    let mut text = String::new();
    for position in 0..length.min(MAX_TEXT_WIDTH) {
        let is_ideograph = position == 0 && length <= MAX_NARROW_WIDTH;
        let choices = if is_ideograph { IDEOGRAPHS } else { ALPHABET.len() as u64 };
        text.push(letter((digest % choices) as usize));
        digest /= choices;
    }
    text
}

/// A decimal keeps the width of its integer part, so that it fits a `numeric(p, s)`.
fn replace_number(value: &str, hash: Hash<'_>) -> String {
    if let Some(integer) = replace_integer(value, hash) {
        return integer;
    }
    let digest = hash(value.as_bytes());
    match value.split_once('.').and_then(|(whole, _)| replace_integer(whole, hash)) {
        Some(whole) => format!("{whole}.{:02}", digest % 100),
        // The number is huge or has an exponent.
        None => (digest % RANKS).to_string(),
    }
}

/// A plus sign and leading zeros stay. If 7 becomes 3, then `007` becomes `003`, so the pseudonyms
/// are equal as numbers and differ as strings, just as the values do.
fn replace_integer(text: &str, hash: Hash<'_>) -> Option<String> {
    let pseudonym = permute_integer(text.parse().ok()?, hash).to_string();
    // The permutation keeps the number of digits.
    let padding = &text[..text.len() - pseudonym.len()];
    Some(format!("{padding}{pseudonym}"))
}

/// The positive integers that have as many digits as `integer` and fit the same types.
fn similar_integers(integer: u64) -> Range<u64> {
    let smallest = 10_u64.pow(integer.ilog10());
    let mut range = smallest..smallest.saturating_mul(10);
    for limit in TYPE_LIMITS {
        if integer < limit {
            range.end = range.end.min(limit);
        } else {
            range.start = range.start.max(limit);
        }
    }
    range
}

/// Maps distinct integers to distinct ones, by cycle walking (Black and Rogaway, "Ciphers with
/// Arbitrary Finite Domains"). A permutation of a slightly larger range is applied until the result
/// is within the wanted range. That must happen, at the latest when the cycle returns to its start.
fn permute_integer(integer: u64, hash: Hash<'_>) -> u64 {
    if integer == 0 {
        return integer;
    }
    // No `Range<u64>` contains the largest integer, so it shares the pseudonym of its neighbor.
    let integer = integer.min(u64::MAX - 1);
    let range = similar_integers(integer);
    let size = range.end - range.start;
    let half_bits = (size.ilog2() + 1).div_ceil(2);
    let mut offset = integer - range.start;
    loop {
        offset = feistel(offset, half_bits, hash);
        if offset < size {
            return range.start + offset;
        }
    }
}

/// A permutation of the numbers of `2 * half_bits` bits. Each round changes one half by a hash of
/// the other, and so could be undone whatever the hash function is.
fn feistel(number: u64, half_bits: u32, hash: Hash<'_>) -> u64 {
    let mask = (1 << half_bits) - 1;
    let (mut left, mut right) = (number >> half_bits, number & mask);
    for round in 0..FEISTEL_ROUNDS {
        // A half has at most 32 bits, which leaves room to give each round and width its own hash.
        let input = (right << 16) | (u64::from(half_bits) << 8) | u64::from(round);
        (left, right) = (right, left ^ (hash(&input.to_le_bytes()) & mask));
    }
    (left << half_bits) | right
}
