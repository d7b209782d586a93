//! Parses the numbers with units that scenarios contain, such as `150ms`, `20MB/s`, `5%` and
//! `200/s`.
//!
//! The digits are scaled with integer arithmetic, so a value such as `0.1s` is exact.

/// The dimension of a [`Quantity`]. The suffixes `ms` and `s`, for example, are both `Time`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    Unitless,
    Time,
    /// A fraction, such as `5%`.
    Fraction,
    Bytes,
    /// Bytes per second.
    ByteRate,
    /// Events per second.
    Rate,
}

/// A value in millionths of its base unit, such as seconds or bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quantity {
    pub millionths: i64,
    pub unit: Unit,
    /// Whether the text had digits finer than a millionth, which `millionths` omits.
    pub is_truncated: bool,
}

/// Two quantities with the same unit, such as `1ms..3ms`, of which `low` is at most `high`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuantityRange {
    pub low: Quantity,
    pub high: Quantity,
}

/// The text that may follow a number.
struct Suffix {
    text: &'static str,
    /// The value of the number 1 with this suffix, in millionths of the base unit.
    scale: i64,
    unit: Unit,
}

impl Suffix {
    const fn new(text: &'static str, scale: i64, unit: Unit) -> Self {
        Self { text, scale, unit }
    }

    fn find(text: &str) -> Option<&'static Self> {
        SUFFIXES.iter().find(|suffix| suffix.text == text)
    }
}

static SUFFIXES: [Suffix; 17] = [
    Suffix::new("", 1_000_000, Unit::Unitless),
    Suffix::new("us", 1, Unit::Time),
    Suffix::new("ms", 1_000, Unit::Time),
    Suffix::new("s", 1_000_000, Unit::Time),
    Suffix::new("min", 60_000_000, Unit::Time),
    Suffix::new("%", 10_000, Unit::Fraction),
    Suffix::new("ppm", 1, Unit::Fraction),
    Suffix::new("B", 1_000_000, Unit::Bytes),
    Suffix::new("kB", 1_000_000_000, Unit::Bytes),
    Suffix::new("MB", 1_000_000_000_000, Unit::Bytes),
    Suffix::new("GB", 1_000_000_000_000_000, Unit::Bytes),
    Suffix::new("B/s", 1_000_000, Unit::ByteRate),
    Suffix::new("kB/s", 1_000_000_000, Unit::ByteRate),
    Suffix::new("MB/s", 1_000_000_000_000, Unit::ByteRate),
    Suffix::new("GB/s", 1_000_000_000_000_000, Unit::ByteRate),
    Suffix::new("/s", 1_000_000, Unit::Rate),
    Suffix::new("k", 1_000_000_000, Unit::Unitless),
];

/// Whether `word` is a unit on its own, such as `ms`.
#[must_use]
pub fn is_unit(word: &str) -> bool {
    !word.is_empty() && Suffix::find(word).is_some()
}

/// A hint listing the valid units, if `word` is a number with an unknown suffix.
#[must_use]
pub fn unknown_unit_hint(word: &str) -> Option<&'static str> {
    let number = word.trim_start_matches(['+', '-']);
    let unit = number.trim_start_matches(|character: char| {
        character.is_ascii_digit() || matches!(character, '.' | '_')
    });
    let unknown = unit.len() < number.len() && Suffix::find(unit).is_none();
    (unknown && unit.starts_with(char::is_alphabetic)).then_some(
        "valid units: us, ms, s, min (time); B, kB, MB, GB (size); /s, B/s, kB/s, MB/s, GB/s \
         (rate); %, ppm (fraction); k (thousand)",
    )
}

/// Parses a quantity; `None` if malformed or out of range.
#[must_use]
pub fn parse_quantity(word: &str) -> Option<Quantity> {
    let (negative, word) = match word.strip_prefix('-') {
        Some(rest) => (true, rest),
        None => (false, word.trim_prefix('+')),
    };
    let suffix_start = word.find(|character: char| {
        !character.is_ascii_digit() && character != '.' && character != '_'
    });
    let (number, suffix) = word.split_at(suffix_start.unwrap_or(word.len()));
    let &Suffix { scale, unit, .. } = Suffix::find(suffix)?;
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if !number.starts_with(|character: char| character.is_ascii_digit())
        || fraction.contains(['.', '_'])
    {
        return None;
    }
    let mut value: i64 = 0;
    for digit in whole.bytes().filter(u8::is_ascii_digit) {
        value = value.checked_mul(10)?.checked_add(i64::from(digit - b'0'))?;
    }
    value = value.checked_mul(scale)?;
    // Each digit of the fraction is worth a tenth of the one before it.
    let mut digit_scale = scale;
    let mut is_truncated = false;
    for digit in fraction.bytes() {
        digit_scale /= 10;
        is_truncated |= digit_scale == 0 && digit != b'0';
        value = value.checked_add(digit_scale.checked_mul(i64::from(digit - b'0'))?)?;
    }
    Some(Quantity { millionths: if negative { -value } else { value }, unit, is_truncated })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_to_millionths_of_base_unit() {
        for (word, millionths, unit) in [
            ("150ms", 150_000, Unit::Time),
            ("1.5s", 1_500_000, Unit::Time),
            ("0.000001s", 1, Unit::Time),
            ("5%", 50_000, Unit::Fraction),
            ("200ppm", 200, Unit::Fraction),
            ("20MB/s", 20_000_000_000_000, Unit::ByteRate),
            ("100_000", 100_000_000_000, Unit::Unitless),
            ("-20%", -200_000, Unit::Fraction),
            ("200/s", 200_000_000, Unit::Rate),
        ] {
            let expected = Quantity { millionths, unit, is_truncated: false };
            assert_eq!(parse_quantity(word), Some(expected), "{word}");
        }
        for word in ["", "ms", "1.2.3", "x1", "99999999999999999999", "9999999999GB", "1e5", "--1"]
        {
            assert_eq!(parse_quantity(word), None, "{word}");
        }
    }

    #[test]
    fn unknown_unit_gets_hint() {
        for word in ["1h", "-1.5sec", "3m", "10kb/s"] {
            let units = unknown_unit_hint(word).unwrap_or_default();
            assert!(units.contains("us, ms, s, min"), "{word}: {units}");
        }
        for word in ["", "h", "1", "1s", "1..2s", "99999999999999999999", "--", "5%%"] {
            assert_eq!(unknown_unit_hint(word), None, "{word}");
        }
    }
}
