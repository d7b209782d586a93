//! Numbers with units: `150ms`, `20 MB/s`, `5%`, `1kB`, `200/s`.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    Unitless,
    Time,
    /// A fraction, such as `5%`.
    Fraction,
    Bytes,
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

/// Suffix, scale in millionths, and dimension.
const UNITS: [(&str, i64, Unit); 17] = [
    ("", 1_000_000, Unit::Unitless),
    ("us", 1, Unit::Time),
    ("ms", 1_000, Unit::Time),
    ("s", 1_000_000, Unit::Time),
    ("min", 60_000_000, Unit::Time),
    ("%", 10_000, Unit::Fraction),
    ("ppm", 1, Unit::Fraction),
    ("B", 1_000_000, Unit::Bytes),
    ("kB", 1_000_000_000, Unit::Bytes),
    ("MB", 1_000_000_000_000, Unit::Bytes),
    ("GB", 1_000_000_000_000_000, Unit::Bytes),
    ("B/s", 1_000_000, Unit::ByteRate),
    ("kB/s", 1_000_000_000, Unit::ByteRate),
    ("MB/s", 1_000_000_000_000, Unit::ByteRate),
    ("GB/s", 1_000_000_000_000_000, Unit::ByteRate),
    ("/s", 1_000_000, Unit::Rate),
    ("k", 1_000_000_000, Unit::Unitless),
];

#[must_use]
pub fn is_unit(word: &str) -> bool {
    !word.is_empty() && UNITS.iter().any(|(name, _, _)| *name == word)
}

/// A hint listing the valid units, if `word` is a number with an unknown suffix.
#[must_use]
pub fn unknown_unit_hint(word: &str) -> Option<&'static str> {
    let number = word.trim_start_matches(['+', '-']);
    let unit = number.trim_start_matches(|c: char| c.is_ascii_digit() || matches!(c, '.' | '_'));
    let unknown = unit.len() < number.len() && !UNITS.iter().any(|(name, _, _)| *name == unit);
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
        None => (false, word.strip_prefix('+').unwrap_or(word)),
    };
    let suffix_start = word.find(|c: char| !c.is_ascii_digit() && c != '.' && c != '_');
    let (number, unit) = word.split_at(suffix_start.unwrap_or(word.len()));
    let (_, scale, unit) = UNITS.iter().find(|(name, _, _)| *name == unit)?;
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if !number.starts_with(|c: char| c.is_ascii_digit()) || fraction.contains(['.', '_']) {
        return None;
    }
    let mut value: i64 = 0;
    for digit in whole.bytes().filter(u8::is_ascii_digit) {
        value = value.checked_mul(10)?.checked_add(i64::from(digit - b'0'))?;
    }
    value = value.checked_mul(*scale)?;
    let mut digit_scale = *scale;
    let mut is_truncated = false;
    for digit in fraction.bytes() {
        digit_scale /= 10;
        is_truncated |= digit_scale == 0 && digit != b'0';
        value = value.checked_add(digit_scale.checked_mul(i64::from(digit - b'0'))?)?;
    }
    Some(Quantity { millionths: if negative { -value } else { value }, unit: *unit, is_truncated })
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
