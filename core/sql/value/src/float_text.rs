//! Prints floating-point numbers in the formats of PostgreSQL and SQLite.
//!
//! Rust chooses the digits, but lays them out differently from C's `%g`, which both databases
//! follow. A number is therefore formatted in scientific notation first, and its digits and
//! exponent are then rearranged. For example, `1.5e3` becomes `1500` and `1.5e20` `1.5e+20`.
//!
//! SQLite means to round a half away from zero, as this module does. Its own arithmetic is inexact
//! and depends on the platform, so its 15th digit can differ from ours at or very near a half.

use crate::Dialect;
use alloc::format;
use alloc::string::String;
use core::fmt::LowerExp;
use core::str::FromStr;

/// The decimal digits that a double and a single-precision number always preserve.
const DOUBLE_DIGITS: i32 = 15;
const FLOAT4_DIGITS: i32 = 6;
/// The decimal digits that suffice to identify any double.
const ROUND_TRIP_DIGITS: usize = 17;

/// PostgreSQL prints the shortest round-trip form, SQLite at most 15 digits.
#[must_use]
pub fn format_real(number: f64, dialect: Dialect) -> String {
    if number.is_nan() {
        return "NaN".into();
    }
    if number.is_infinite() {
        let infinity = if dialect.is_sqlite() { "Inf" } else { "Infinity" };
        return if number < 0.0 { format!("-{infinity}") } else { infinity.into() };
    }
    let scientific = if dialect.is_sqlite() {
        sqlite_digits(number)
    } else {
        postgres_digits(number, f64::MANTISSA_DIGITS)
    };
    format_digits(&scientific, DOUBLE_DIGITS, dialect)
}

pub(crate) fn format_float4(number: f32) -> String {
    if !number.is_finite() {
        return format_real(number.into(), Dialect::Postgres);
    }
    format_digits(&postgres_digits(number, f32::MANTISSA_DIGITS), FLOAT4_DIGITS, Dialect::Postgres)
}

/// Scientific notation with 15 digits. Zero has no sign.
fn sqlite_digits(number: f64) -> String {
    if number == 0.0 {
        return "0e0".into();
    }
    // Rust rounds a half to even, so a half is replaced by the next double away from zero.
    let is_half = format!("{number:.30e}").contains("5000000000000000e");
    let number = if is_half { f64::from_bits(number.to_bits() + 1) } else { number };
    format!("{number:.14e}")
}

/// The shortest scientific notation that is strictly nearer to `number` than to its neighbours.
/// Rust's shortest form may be a midpoint, such as `1e23`, and does not round a half to even.
fn postgres_digits<F: Copy + LowerExp + FromStr + PartialEq>(number: F, bits: u32) -> String {
    let shortest = format!("{number:e}");
    let mantissa = shortest.bytes().take_while(|byte| *byte != b'e');
    let fewest_places = mantissa.filter(u8::is_ascii_digit).count().saturating_sub(1);
    let identifies = |text: &str| {
        text.parse::<F>().ok() == Some(number) && significant_bits(text) != Some(bits + 1)
    };
    for places in fewest_places..ROUND_TRIP_DIGITS {
        let rounded = format!("{number:.places$e}");
        if identifies(&rounded) {
            return rounded;
        }
        // Below a power of two, floats are denser, so the nearest decimal may name another one.
        if identifies(&shortest) {
            break;
        }
    }
    shortest
}

/// The bits that a float needs to hold an integer exactly. A midpoint needs one more than its
/// neighbours have. Returns `None` for zero, for a fraction, and beyond 64 bits.
fn significant_bits(scientific: &str) -> Option<u32> {
    let (mantissa, exponent) = scientific.split_once('e')?;
    let digits = mantissa.replace(['-', '.'], "");
    let zeros = (exponent.parse::<u32>().ok()? + 1).checked_sub(digits.len() as u32)?;
    let digits: u64 = digits.parse().ok()?;
    // Factors of two go into the float's exponent, so each decimal zero contributes only a five.
    let odd_part = digits.checked_shr(digits.trailing_zeros())?;
    Some(odd_part.checked_mul(5_u64.checked_pow(zeros)?)?.ilog2() + 1)
}

/// Rewrites Rust's scientific notation in the style of C's `%g`, which keeps an exponent only if
/// that is below -4 or at least `precision`.
fn format_digits(scientific: &str, precision: i32, dialect: Dialect) -> String {
    let (mantissa, exponent) = scientific.split_once('e').unwrap_or((scientific, "0"));
    let exponent: i32 = exponent.parse().unwrap_or(0);
    let sign = if mantissa.starts_with('-') { "-" } else { "" };
    let digits = mantissa.replace(['-', '.'], "");
    let digits = digits.trim_end_matches('0');
    let digits = if digits.is_empty() { "0" } else { digits };

    let magnitude = if !(-4..precision).contains(&exponent) {
        let mantissa = place_point(digits, /* integer_digits */ 1, dialect);
        let exponent_sign = if exponent < 0 { '-' } else { '+' };
        format!("{mantissa}e{exponent_sign}{:02}", exponent.unsigned_abs())
    } else if exponent < 0 {
        let leading_zeros = "0".repeat(exponent.unsigned_abs() as usize - 1);
        format!("0.{leading_zeros}{digits}")
    } else {
        place_point(digits, exponent as usize + 1, dialect)
    };
    format!("{sign}{magnitude}")
}

/// Puts the decimal point after `integer_digits` digits, and pads with zeros if there are fewer.
/// Only SQLite shows the point of a whole number, as in `1500.0`.
fn place_point(digits: &str, integer_digits: usize, dialect: Dialect) -> String {
    if digits.len() > integer_digits {
        let (integer_part, fraction) = digits.split_at(integer_digits);
        return format!("{integer_part}.{fraction}");
    }
    let fraction = if dialect.is_sqlite() { ".0" } else { "" };
    format!("{digits:0<integer_digits$}{fraction}")
}

#[cfg(test)]
mod tests {
    use super::{Dialect, format_real};

    #[test]
    fn zeros_halves_and_midpoints_follow_the_dialect() {
        for (input, postgres, sqlite) in [
            ("-0", "-0", "0.0"),
            ("0.1", "0.1", "0.1"),
            ("1e22", "1e+22", "1.0e+22"),
            ("1e23", "9.999999999999999e+22", "1.0e+23"),
            ("-100000000000000.5", "-100000000000000.5", "-100000000000001.0"),
            ("1000000000000000.25", "1.0000000000000002e+15", "1.0e+15"),
        ] {
            let number: f64 = input.parse().unwrap();
            assert_eq!(format_real(number, Dialect::Postgres), postgres);
            assert_eq!(format_real(number, Dialect::Sqlite), sqlite);
        }
    }
}
