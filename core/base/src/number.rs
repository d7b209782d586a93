//! The values of metrics, and their formatting for people.
//!
//! A value is an integer number of millionths, so that comparing it with an expectation gives the
//! same result on every platform. For example, 12.5 ms is 12,500 millionths of a second, and 18.9 %
//! is 189,000 millionths of one.
//!
//! Reports of metrics also share [`pluralize`] and the measures of [`Imbalance`].

use alloc::format;
use alloc::string::String;

/// A measured value with the unit in which it is displayed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Number {
    /// In millionths of the base unit: a second, a byte, one per second, or 1 (which is 100 %).
    pub millionths: i64,
    pub unit: DisplayUnit,
}

/// A value as a sentence quotes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Amount {
    /// `None` if no single number stands for the text, as for a range or a query's result.
    pub number: Option<Number>,
    /// For example `12.5 ms`, or `at most 3` for a bound.
    pub text: String,
}

impl From<Number> for Amount {
    fn from(number: Number) -> Self {
        Self { number: Some(number), text: number.format() }
    }
}

/// What a [`Number`] measures. Each variant shows an example of its format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum DisplayUnit {
    /// `1,204`
    Count,
    /// `18.9 %`
    Percent,
    /// `1.32`
    Ratio,
    /// `12.5 ms`
    Time,
    /// `20.1 MB`
    Bytes,
    /// `198 /s`
    Rate,
}

/// The value at which conversions and sums saturate. It is half of the range, so that two such
/// values can still be added.
pub const MAX_MILLIONTHS: i64 = i64::MAX / 2;

fn saturate(millionths: u128) -> i64 {
    millionths.min(MAX_MILLIONTHS as u128) as i64
}

/// Converts a whole number to millionths, saturating at `MAX_MILLIONTHS`.
#[must_use]
pub fn to_millionths(count: u64) -> i64 {
    saturate(u128::from(count) * 1_000_000)
}

/// The quotient in millionths, rounded down. Returns 0 if the denominator is 0, and
/// saturates at `MAX_MILLIONTHS`.
#[must_use]
pub fn fraction_millionths(numerator: u64, denominator: u64) -> i64 {
    if denominator == 0 {
        return 0;
    }
    let quotient = u128::from(numerator) * 1_000_000 / u128::from(denominator);
    saturate(quotient)
}

impl Number {
    #[must_use]
    pub fn count(count: u64) -> Self {
        Self { millionths: to_millionths(count), unit: DisplayUnit::Count }
    }

    #[must_use]
    pub fn bytes(count: u64) -> Self {
        Self { millionths: to_millionths(count), unit: DisplayUnit::Bytes }
    }

    #[must_use]
    pub fn time(micros: u64) -> Self {
        Self { millionths: saturate(micros.into()), unit: DisplayUnit::Time }
    }

    /// A fraction, displayed as a percentage.
    #[must_use]
    pub fn fraction(millionths: i64) -> Self {
        Self { millionths, unit: DisplayUnit::Percent }
    }

    #[must_use]
    pub fn ratio(millionths: i64) -> Self {
        Self { millionths, unit: DisplayUnit::Ratio }
    }

    /// A per-second rate, saturating at `MAX_MILLIONTHS`.
    #[must_use]
    pub fn rate(millionths: u128) -> Self {
        Self { millionths: saturate(millionths), unit: DisplayUnit::Rate }
    }

    /// The rate of `count` events in `period`.
    #[must_use]
    pub fn per_second(count: u64, period: crate::Duration) -> Self {
        // Converts a count per microsecond to millionths per second.
        Self::rate(u128::from(count) * 1_000_000_000_000 / u128::from(period.0.max(1)))
    }

    /// The value of a metric for two clusters together. Amounts add up, whereas a duration or a
    /// ratio is that of the cluster in which it is larger.
    #[must_use]
    pub fn combine(self, other: Self) -> Self {
        let millionths = match self.unit {
            DisplayUnit::Count | DisplayUnit::Bytes | DisplayUnit::Rate => {
                self.millionths.saturating_add(other.millionths).min(MAX_MILLIONTHS)
            }
            DisplayUnit::Percent | DisplayUnit::Ratio | DisplayUnit::Time => {
                self.millionths.max(other.millionths)
            }
        };
        Self { millionths, ..self }
    }

    /// Formats with the unit, and with fewer decimals the larger the value is.
    #[must_use]
    pub fn format(&self) -> String {
        self.format_with_precision(0)
    }

    /// Formats without rounding, as befits a bound that an author has chosen.
    #[must_use]
    pub fn format_exactly(&self) -> String {
        let is_fractional_count =
            self.unit == DisplayUnit::Count && self.millionths % 1_000_000 != 0;
        let unit = if is_fractional_count { DisplayUnit::Ratio } else { self.unit };
        Self { unit, ..*self }.format_with_precision(MAX_DECIMALS)
    }

    /// Formats with enough decimals to distinguish the value from `other` (in millionths).
    #[must_use]
    pub fn format_distinct_from(&self, other: i64) -> String {
        let other = Self { millionths: other, unit: self.unit };
        let distinguishes = |extra_decimals: &u32| {
            self.millionths == other.millionths
                || self.format_with_precision(*extra_decimals)
                    != other.format_with_precision(*extra_decimals)
        };
        self.format_with_precision((0..=MAX_DECIMALS).find(distinguishes).unwrap_or(MAX_DECIMALS))
    }

    fn format_with_precision(&self, extra_decimals: u32) -> String {
        let value = self.millionths;
        let decimal = |millionths: i64| format_decimal(millionths, extra_decimals);
        match self.unit {
            DisplayUnit::Count => group_thousands(value / 1_000_000),
            DisplayUnit::Percent => format!("{} %", decimal(value.saturating_mul(100))),
            DisplayUnit::Ratio => decimal(value),
            DisplayUnit::Rate => format!("{} /s", decimal(value)),
            DisplayUnit::Time => match value {
                0 => String::from("0 ms"),
                -999..=999 => format!("{value} µs"),
                -999_999..=999_999 => format!("{} ms", decimal(value * 1_000)),
                _ => format!("{} s", decimal(value)),
            },
            DisplayUnit::Bytes => match value / 1_000_000 {
                bytes @ -999..=999 => format!("{bytes} B"),
                -999_999..=999_999 => format!("{} kB", decimal(value / 1_000)),
                -999_999_999..=999_999_999 => format!("{} MB", decimal(value / 1_000_000)),
                _ => format!("{} GB", decimal(value / 1_000_000_000)),
            },
        }
    }
}

/// A millionth is the sixth decimal place.
const MAX_DECIMALS: u32 = 6;

/// Formats with about three significant digits plus `extra_decimals`.
fn format_decimal(millionths: i64, extra_decimals: u32) -> String {
    let magnitude = millionths.unsigned_abs();
    // The ranges are in millionths, so 0.000012, 0.0012, 1.23, 12.3 and 123 each take one arm.
    let places = match magnitude {
        // Never round a nonzero value to zero.
        0..100 => MAX_DECIMALS,
        100..10_000 => 4,
        10_000..10_000_000 => 2,
        10_000_000..100_000_000 => 1,
        _ => 0,
    };
    let places = (places + extra_decimals).min(MAX_DECIMALS);
    // Round half up to `places` decimals.
    let scale = 10_u64.pow(MAX_DECIMALS - places);
    let rounded = (magnitude + scale / 2) / scale;
    let unit = 10_u64.pow(places);
    let sign = if millionths < 0 && rounded > 0 { "-" } else { "" };
    let (whole, mut fractional_part) = (rounded / unit, rounded % unit);
    // Drop trailing zeros.
    let mut width = places as usize;
    while width > 0 && fractional_part.is_multiple_of(10) {
        fractional_part /= 10;
        width -= 1;
    }
    let whole = group_thousands(whole as i64);
    if width == 0 {
        format!("{sign}{whole}")
    } else {
        format!("{sign}{whole}.{fractional_part:0width$}")
    }
}

/// Formats with commas, as in `1,204`.
fn group_thousands(number: i64) -> String {
    let digits = format!("{}", number.unsigned_abs());
    let mut text = String::from(if number < 0 { "-" } else { "" });
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// A count with its noun: `1 key`, `20 keys`, `2 copies`.
#[must_use]
pub fn pluralize(count: impl TryInto<u64>, noun: &str) -> String {
    let count = count.try_into().unwrap_or(u64::MAX);
    if count == 1 {
        return format!("1 {noun}");
    }
    let is_sibilant = ["ch", "sh", "ss", "x"].iter().any(|ending| noun.ends_with(*ending));
    let suffix = if is_sibilant { "es" } else { "s" };
    match noun.strip_suffix('y').filter(|stem| !stem.ends_with(['a', 'e', 'o'])) {
        Some(stem) => format!("{count} {stem}ies"),
        None => format!("{count} {noun}{suffix}"),
    }
}

/// How unevenly something is spread, such as keys over nodes. Both ratios are in millionths.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Imbalance {
    /// The largest count divided by the mean.
    pub peak_to_mean: i64,
    /// The standard deviation divided by the mean.
    pub coefficient_of_variation: i64,
}

/// Measures the imbalance of `counts`. Both ratios are zero if the counts sum to zero.
#[must_use]
pub fn peak_to_mean_and_cv(counts: &[u64]) -> Imbalance {
    let Some(&max) = counts.iter().max() else { return Imbalance::default() };
    let len = counts.len() as u128;
    // The ratios do not depend on the scale, so huge counts drop their low bits until `max * len`
    // fits in 64 bits. No square below can then overflow.
    let excess_bits = u64::BITS.saturating_sub((u128::from(max) * len).leading_zeros());
    let reduced = |count: u64| u128::from(count) >> excess_bits;
    let sum: u128 = counts.iter().map(|count| reduced(*count)).sum();
    let squares: u128 = counts.iter().map(|count| reduced(*count).pow(2)).sum();
    // The variance is `squares / len - (sum / len)^2`. Scaling it by `len^2` avoids the divisions.
    let variance_times_len_squared = (squares * len).saturating_sub(sum.pow(2));
    // An integer square root drops the decimals, so the conversion to millionths comes first. If
    // that overflows, the root is too large for its decimals to matter.
    let stddev_times_len_millionths = match variance_times_len_squared.checked_mul(10_u128.pow(12))
    {
        Some(scaled) => scaled.isqrt(),
        None => variance_times_len_squared.isqrt() * 1_000_000,
    };
    Imbalance {
        peak_to_mean: saturate(reduced(max) * len * 1_000_000 / sum.max(1)),
        coefficient_of_variation: (stddev_times_len_millionths / sum.max(1)) as i64,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pluralizes_nouns() {
        let forms = |noun| [0_usize, 1, 2].map(|count| pluralize(count, noun));
        assert_eq!(forms("key"), ["0 keys", "1 key", "2 keys"]);
        assert_eq!(forms("copy"), ["0 copies", "1 copy", "2 copies"]);
        assert_eq!(forms("batch"), ["0 batches", "1 batch", "2 batches"]);
        assert_eq!(pluralize(2, "index"), "2 indexes");
    }

    #[test]
    fn formats_with_units() {
        for (millionths, unit, expected) in [
            (1_204_000_000, DisplayUnit::Count, "1,204"),
            (189_123, DisplayUnit::Percent, "18.9 %"),
            (999_900, DisplayUnit::Percent, "100 %"),
            (1_320_000, DisplayUnit::Ratio, "1.32"),
            (5_000, DisplayUnit::Ratio, "0.005"),
            (12_500, DisplayUnit::Time, "12.5 ms"),
            (850, DisplayUnit::Time, "850 µs"),
            (2_400_000, DisplayUnit::Time, "2.4 s"),
            (20_123_456_000_000, DisplayUnit::Bytes, "20.1 MB"),
            (198_400_000, DisplayUnit::Rate, "198 /s"),
            (0, DisplayUnit::Ratio, "0"),
        ] {
            assert_eq!(Number { millionths, unit }.format(), expected);
        }
    }

    #[test]
    fn a_huge_fraction_does_not_wrap_around() {
        assert_eq!(fraction_millionths(u64::MAX, 1), MAX_MILLIONTHS);
    }

    #[test]
    fn variation_does_not_depend_on_the_scale_of_the_counts() {
        for count in [1, 1_000, 1 << 60, u64::MAX] {
            assert_eq!(peak_to_mean_and_cv(&[count, count, 0]).peak_to_mean, 1_500_000);
            assert_eq!(peak_to_mean_and_cv(&[count, 0, 0]).coefficient_of_variation, 1_414_213);
        }
        assert_eq!(peak_to_mean_and_cv(&[0, 0]), Imbalance::default());
    }

    #[test]
    fn saturation_preserves_the_order() {
        assert!(to_millionths(9_000_000_000_000) <= to_millionths(10_000_000_000_000));
    }
}
