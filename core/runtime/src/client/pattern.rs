//! Key patterns, which turn the numbers 0, 1, 2, ... into realistic keys.
//!
//! How well a placement strategy balances depends on the shape of the keys, so `load` and `traffic`
//! generate them from a pattern. A pattern is literal text with placeholders, each a pure function
//! of the key's number. A key can therefore be generated again without being stored. For example,
//! `user:{n6}` turns 42 into `user:000042`.
//!
//! - `{n}` is the number, and `{n6}` the number padded to six digits.
//! - `{r}` is four hex digits of the number's hash, and `{id}` all sixteen.
//! - `{time}` is a timestamp that increases with the number.
//! - `{tenant}` is a tenant such as `t7`, from a skewed distribution.
//! - `{email}` is an address.
//!
//! A pattern without a placeholder gets the number appended.

use alloc::string::String;
use alloc::vec::Vec;
use core::num::NonZeroU16;
use shardlab_base::fixed::{ONE, exp2};
use shardlab_base::hash::mix;

/// Literal text or one placeholder.
#[derive(Clone, Debug)]
enum Segment {
    Literal(String),
    /// The key's number, zero-padded to this width.
    Number(usize),
    ShortHash,
    FullHash,
    Time,
    Tenant,
    Email,
}

/// A parsed pattern, ready to generate many keys.
#[derive(Clone, Debug)]
pub struct KeyPattern {
    segments: Vec<Segment>,
    /// A cache for `tenant`. Each entry is the tenant of a small interval (bucket) of exponents, or
    /// `None` if the bucket spans several tenants. Empty if too few keys would repay building it.
    tenant_table: Vec<Option<NonZeroU16>>,
}

/// Base-2 logarithm of the number of tenants.
const LOG2_TENANT_COUNT: u64 = 10;
/// A key's tenant number is `floor(2^x)`, where its hash picks `x` uniformly below
/// `LOG2_TENANT_COUNT`. `tenant_table` has this many buckets per unit of `x`.
const BUCKETS_PER_DOUBLING: u64 = 1_024;
const BUCKET_WIDTH: u64 = ONE / BUCKETS_PER_DOUBLING;
const MIN_KEYS_FOR_TABLE: u32 = 100_000;
/// SplitMix64's increment. A key's hash is that generator's first output for the key's number.
const HASH_INCREMENT: u64 = 0x9e37_79b9_7f4a_7c15;
/// The number of decimal digits in the largest `u64`.
const MAX_DIGITS: usize = 20;
const MINUTES_PER_DAY: u64 = 24 * 60;

impl KeyPattern {
    /// Parses a pattern. The expected `key_count` decides whether to build `tenant_table`.
    #[must_use]
    pub fn new(text: &str, key_count: u32) -> Self {
        let segments = parse_segments(text);
        let use_table = key_count >= MIN_KEYS_FOR_TABLE
            && segments.iter().any(|segment| matches!(segment, Segment::Tenant));
        let tenant_table = if use_table { build_tenant_table() } else { Vec::new() };
        Self { segments, tenant_table }
    }

    /// Appends the key to `text` as UTF-8.
    pub fn write(&self, number: u64, text: &mut Vec<u8>) {
        let hash = mix(number.wrapping_add(HASH_INCREMENT));
        // Four bits of the hash, starting at bit `shift`, select one of the 16 names.
        let name = |shift: u32| NAMES[(hash >> shift & 15) as usize];
        for segment in &self.segments {
            match segment {
                Segment::Literal(literal) => text.extend_from_slice(literal.as_bytes()),
                Segment::Number(width) => write_number(text, number, *width),
                Segment::ShortHash => write_hex(text, hash >> 48, /* width */ 4),
                Segment::FullHash => write_hex(text, hash, /* width */ 16),
                Segment::Time => write_time(text, number),
                Segment::Tenant => {
                    text.push(b't');
                    write_number(text, self.tenant(hash), /* width */ 0);
                }
                Segment::Email => {
                    text.extend_from_slice(name(0).as_bytes());
                    write_number(text, number, /* width */ 0);
                    text.push(b'.');
                    text.extend_from_slice(name(8).as_bytes());
                    text.push(b'@');
                    text.extend_from_slice(HOSTS[(hash >> 16 & 3) as usize].as_bytes());
                }
            }
        }
    }

    #[must_use]
    pub fn text(&self, number: u64) -> String {
        let mut text = Vec::with_capacity(24);
        self.write(number, &mut text);
        // Literals and digits are valid UTF-8.
        String::from_utf8(text).unwrap_or_default()
    }

    /// Picks a tenant, so that the k-th one's share of the keys is roughly proportional to 1/k.
    ///
    /// The hash gives a uniform exponent x, and the tenant is `floor(2^x)`. Each doubling thus gets
    /// equally many keys: tenant 1 has as many as 2 and 3 together, or as 4 to 7.
    fn tenant(&self, hash: u64) -> u64 {
        let exponent = hash % (LOG2_TENANT_COUNT * ONE);
        let bucket = (exponent / BUCKET_WIDTH) as usize;
        match self.tenant_table.get(bucket) {
            Some(Some(tenant)) => u64::from(tenant.get()),
            _ => tenant_at(exponent),
        }
    }
}

/// `floor(2^exponent)`. The exponent and the result of `exp2` are fixed point, in units of `ONE`.
fn tenant_at(exponent: u64) -> u64 {
    exp2(exponent as i64) / ONE
}

/// Generates a single key. To generate many, keep a [`KeyPattern`].
#[must_use]
pub fn key_text(pattern: &str, number: u64) -> String {
    KeyPattern::new(pattern, /* key_count */ 1).text(number)
}

/// Splits a pattern into literals and placeholders. Braces around any other text are literal.
fn parse_segments(text: &str) -> Vec<Segment> {
    let mut segments = Vec::new();
    let mut literal = String::new();
    let mut rest = text;
    let mut has_placeholder = false;
    while let Some((before, tail)) = rest.split_once('{') {
        let Some((name, after)) = tail.split_once('}') else { break };
        literal.push_str(before);
        let Some(segment) = parse_placeholder(name) else {
            literal.push('{');
            rest = tail;
            continue;
        };
        if !literal.is_empty() {
            segments.push(Segment::Literal(core::mem::take(&mut literal)));
        }
        segments.push(segment);
        has_placeholder = true;
        rest = after;
    }
    literal.push_str(rest);
    if !literal.is_empty() {
        segments.push(Segment::Literal(literal));
    }
    if !has_placeholder {
        segments.push(Segment::Number(0));
    }
    segments
}

/// See `KeyPattern::tenant_table`.
fn build_tenant_table() -> Vec<Option<NonZeroU16>> {
    let first_tenant_of = |bucket: u64| tenant_at(bucket * BUCKET_WIDTH) as u16;
    let bucket_count = LOG2_TENANT_COUNT * BUCKETS_PER_DOUBLING;
    let first_tenants: Vec<u16> = (0..=bucket_count).map(first_tenant_of).collect();
    // A bucket has a single tenant if the next bucket starts with the same one.
    let sole_tenant =
        |pair: &[u16]| if pair[0] == pair[1] { NonZeroU16::new(pair[0]) } else { None };
    first_tenants.windows(2).map(sole_tenant).collect()
}

fn parse_placeholder(name: &str) -> Option<Segment> {
    Some(match name {
        "n" => Segment::Number(0),
        "r" => Segment::ShortHash,
        "id" => Segment::FullHash,
        "time" => Segment::Time,
        "tenant" => Segment::Tenant,
        "email" => Segment::Email,
        _ => {
            let width: usize = name.strip_prefix('n')?.parse().ok()?;
            if width > MAX_DIGITS {
                return None;
            }
            Segment::Number(width)
        }
    })
}

/// Appends `number`, zero-padded to `width`. Avoids `core::fmt`, which is too slow for a million
/// keys.
fn write_number(text: &mut Vec<u8>, mut number: u64, width: usize) {
    let mut digits = [b'0'; MAX_DIGITS];
    let mut from = digits.len();
    while number > 0 || from == digits.len() {
        from -= 1;
        digits[from] = b'0' + (number % 10) as u8;
        number /= 10;
    }
    text.extend_from_slice(&digits[from.min(digits.len() - width)..]);
}

/// Appends the lowest `width` hex digits of `number`.
fn write_hex(text: &mut Vec<u8>, number: u64, width: u32) {
    for digit in (0..width).rev() {
        text.push(b"0123456789abcdef"[(number >> (4 * digit) & 15) as usize]);
    }
}

const NAMES: [&str; 16] = [
    "ada",
    "alan",
    "barbara",
    "claude",
    "donald",
    "edsger",
    "frances",
    "grace",
    "john",
    "jim",
    "katherine",
    "leslie",
    "margaret",
    "nancy",
    "radia",
    "tony",
];
const HOSTS: [&str; 4] = ["example.com", "example.org", "mail.example.net", "example.edu"];

/// One key a minute from the first of January 2026 on, as `2026-01-01T00:00`.
fn write_time(text: &mut Vec<u8>, number: u64) {
    let (mut day, minute) = (number / MINUTES_PER_DAY, number % MINUTES_PER_DAY);
    let mut year = 2026;
    let is_leap = |year| year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    loop {
        let days = if is_leap(year) { 366 } else { 365 };
        if day < days || year == 9_999 {
            break;
        }
        day -= days;
        year += 1;
    }
    let mut month = 1;
    for days in [31, 28 + u64::from(is_leap(year)), 31, 30, 31, 30, 31, 31, 30, 31, 30] {
        if day < days {
            break;
        }
        day -= days;
        month += 1;
    }
    // December takes all remaining days. They exceed 31 only if the year was capped at 9999.
    let fields =
        [(year, 4, b'-'), (month, 2, b'-'), (day % 31 + 1, 2, b'T'), (minute / 60, 2, b':')];
    for (number, width, separator) in fields {
        write_number(text, number, width);
        text.push(separator);
    }
    write_number(text, minute % 60, 2);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expands_placeholders() {
        for (pattern, number, expected) in [
            ("user:{n}", 7, "user:7"),
            ("user:", 7, "user:7"),
            ("", 0, "0"),
            ("{n6}", 42, "000042"),
            ("{n2}", 1_234, "1234"),
            ("{n20}", u64::MAX, "18446744073709551615"),
            ("{time}", 0, "2026-01-01T00:00"),
            ("{time}", 59 * 1_440 + 61, "2026-03-01T01:01"),
            ("{time}", (365 + 365) * 1_440, "2028-01-01T00:00"),
            ("{cart}:{n}", 3, "{cart}:3"),
            ("{cart", 3, "{cart3"),
            ("{n99}", 3, "{n99}3"),
            ("{r}/{id}", 5, "6303/63033b0ca389c35a"),
        ] {
            assert_eq!(key_text(pattern, number), expected);
        }
        assert!(key_text("{time}", u64::MAX).starts_with("9999-"));
        assert!(key_text("{email}", 5).contains('@'));
    }

    #[test]
    fn tenants_are_skewed_and_independent_of_lookup_table() {
        let (without_table, with_table) =
            (KeyPattern::new("{tenant}", 1), KeyPattern::new("{tenant}", MIN_KEYS_FOR_TABLE));
        let mut tenants = alloc::collections::BTreeMap::new();
        for number in 0..100_000 {
            let tenant = without_table.text(number);
            assert_eq!(tenant, with_table.text(number));
            *tenants.entry(tenant).or_insert(0_u32) += 1;
        }
        // Tenant k gets log2((k + 1) / k) / 10 of the keys: 10 % for t1 and 5.85 % for t2.
        assert!(tenants["t1"].abs_diff(10_000) < 500);
        assert!(tenants["t2"].abs_diff(5_850) < 400 && tenants.len() > 900);
    }
}
