//! Fixed-point metric values and their formatting.

use alloc::format;
use alloc::string::String;

#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Number {
    /// In millionths of its unit.
    pub millionths: i64,
    pub unit: Reading,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
pub enum Reading {
    /// `1,204`
    Count,
    /// `18.9 %`
    Share,
    /// `1.32`
    Ratio,
    /// `12.5 ms`
    Time,
    /// `20.1 MB`
    Bytes,
    /// `198 /s`
    Rate,
}

/// Saturation value; leaves headroom for an addition.
pub const LARGEST: i64 = i64::MAX / 2;

/// Returns `MAX_MILLIONTHS` on overflow.
#[must_use]
pub fn whole(count: u64) -> i64 {
    i64::try_from(count).ok().and_then(|count| count.checked_mul(1_000_000)).unwrap_or(LARGEST)
}

/// Returns 0 if the denominator is 0.
#[must_use]
pub fn part(of: u64, all: u64) -> i64 {
    if all == 0 { 0 } else { (u128::from(of) * 1_000_000 / u128::from(all)) as i64 }
}

impl Number {
    #[must_use]
    pub fn count(count: u64) -> Self {
        Self { millionths: whole(count), unit: Reading::Count }
    }

    #[must_use]
    pub fn bytes(count: u64) -> Self {
        Self { millionths: whole(count), unit: Reading::Bytes }
    }

    #[must_use]
    pub fn time(micros: u64) -> Self {
        Self { millionths: i64::try_from(micros).unwrap_or(LARGEST), unit: Reading::Time }
    }

    /// A fraction, displayed as a percentage.
    #[must_use]
    pub fn share(millionths: i64) -> Self {
        Self { millionths, unit: Reading::Share }
    }

    #[must_use]
    pub fn ratio(millionths: i64) -> Self {
        Self { millionths, unit: Reading::Ratio }
    }

    /// A per-second rate, saturating at `MAX_MILLIONTHS`.
    #[must_use]
    pub fn rate(millionths: u128) -> Self {
        let millionths = i64::try_from(millionths).unwrap_or(LARGEST).min(LARGEST);
        Self { millionths, unit: Reading::Rate }
    }

    /// Formats with two to four significant digits and the unit.
    #[must_use]
    pub fn shown(&self) -> String {
        self.in_digits(0)
    }

    /// Formats with enough decimals to distinguish the value from `other` (in millionths).
    #[must_use]
    pub fn shown_beside(&self, other: i64) -> String {
        let other = Self { millionths: other, unit: self.unit };
        let tells = |more: &u32| {
            self.millionths == other.millionths || self.in_digits(*more) != other.in_digits(*more)
        };
        self.in_digits((0..=DECIMALS).find(tells).unwrap_or(DECIMALS))
    }

    fn in_digits(&self, more: u32) -> String {
        let value = self.millionths;
        let decimal = |millionths: i64| decimal(millionths, more);
        match self.unit {
            Reading::Count => grouped(value / 1_000_000),
            Reading::Share => format!("{} %", decimal(value.saturating_mul(100))),
            Reading::Ratio => decimal(value),
            Reading::Rate => format!("{} /s", decimal(value)),
            Reading::Time => match value {
                0 => String::from("0 ms"),
                -999..=999 => format!("{value} µs"),
                -999_999..=999_999 => format!("{} ms", decimal(value * 1_000)),
                _ => format!("{} s", decimal(value)),
            },
            Reading::Bytes => match value / 1_000_000 {
                bytes @ -999..=999 => format!("{bytes} B"),
                -999_999..=999_999 => format!("{} kB", decimal(value / 1_000)),
                -999_999_999..=999_999_999 => format!("{} MB", decimal(value / 1_000_000)),
                _ => format!("{} GB", decimal(value / 1_000_000_000)),
            },
        }
    }
}

const DECIMALS: u32 = 6;

/// Formats with about three significant digits plus `extra_decimals`.
fn decimal(millionths: i64, more: u32) -> String {
    let size = millionths.unsigned_abs();
    let places = match size {
        // Never round a nonzero value to zero.
        1..100 => DECIMALS,
        100..5_000 => 4,
        0..10_000_000 => 2,
        10_000_000..100_000_000 => 1,
        _ => 0,
    };
    let places = (places + more).min(DECIMALS);
    let scale = 10_u64.pow(DECIMALS - places);
    let rounded = (size + scale / 2) / scale;
    let unit = 10_u64.pow(places);
    let sign = if millionths < 0 && rounded > 0 { "-" } else { "" };
    let (whole, mut part) = (rounded / unit, rounded % unit);
    let mut width = places as usize;
    while width > 0 && part.is_multiple_of(10) {
        part /= 10;
        width -= 1;
    }
    let whole = grouped(whole as i64);
    if width == 0 { format!("{sign}{whole}") } else { format!("{sign}{whole}.{part:0width$}") }
}

fn grouped(number: i64) -> String {
    let digits = format!("{}", number.unsigned_abs());
    let mut text = String::from(if number < 0 { "-" } else { "" });
    for (at, digit) in digits.chars().enumerate() {
        if at > 0 && (digits.len() - at).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// A count with its noun: `1 key`, `20 keys`, `2 copies`.
#[must_use]
pub fn many(count: impl TryInto<u64>, one: &str) -> String {
    let count = count.try_into().unwrap_or(u64::MAX);
    let ending = match one {
        _ if count == 1 => return format!("1 {one}"),
        _ if one.ends_with("ch") || one.ends_with("sh") => "es",
        _ => "s",
    };
    match one.strip_suffix('y').filter(|stem| !stem.ends_with(['a', 'e', 'o'])) {
        Some(stem) => format!("{count} {stem}ies"),
        None => format!("{count} {one}{ending}"),
    }
}

/// Peak-to-mean ratio and coefficient of variation, in millionths.
#[must_use]
pub fn even(held: &[u64]) -> (i64, i64) {
    let sum: u64 = held.iter().sum();
    let Some(most) = held.iter().max() else { return (0, 0) };
    let len = held.len() as u64;
    let squares: u128 = held.iter().map(|keys| u128::from(*keys).pow(2)).sum();
    let variance = (squares * u128::from(len)).saturating_sub(u128::from(sum).pow(2));
    let deviation = variance.isqrt() as u64;
    (part(most * len, sum), part(deviation, sum))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_is_not_told_like_many() {
        let told = |one| [0_usize, 1, 2].map(|count| many(count, one));
        assert_eq!(told("key"), ["0 keys", "1 key", "2 keys"]);
        assert_eq!(told("copy"), ["0 copies", "1 copy", "2 copies"]);
        assert_eq!(told("stretch"), ["0 stretches", "1 stretch", "2 stretches"]);
    }

    #[test]
    fn numbers_read_in_few_digits_with_their_unit() {
        for (millionths, unit, shown) in [
            (1_204_000_000, Reading::Count, "1,204"),
            (189_123, Reading::Share, "18.9 %"),
            (999_900, Reading::Share, "100 %"),
            (1_320_000, Reading::Ratio, "1.32"),
            (12_500, Reading::Time, "12.5 ms"),
            (850, Reading::Time, "850 µs"),
            (2_400_000, Reading::Time, "2.4 s"),
            (20_123_456_000_000, Reading::Bytes, "20.1 MB"),
            (198_400_000, Reading::Rate, "198 /s"),
            (0, Reading::Ratio, "0"),
        ] {
            assert_eq!(Number { millionths, unit }.shown(), shown);
        }
    }
}
