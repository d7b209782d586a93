//! Prints floating-point numbers exactly as PostgreSQL and SQLite do.
//!
//! Rust chooses the digits, but lays them out differently from C's `%g`, which both databases
//! follow. A number is therefore formatted in scientific notation first, and its digits and
//! exponent are then rearranged. For example, `1.5e3` becomes `1500` and `1.5e20` `1.5e+20`.

use crate::Dialect;
use alloc::format;
use alloc::string::String;

/// The decimal digits that a double and a single-precision number always preserve.
const DOUBLE_DIGITS: i32 = 15;
const FLOAT4_DIGITS: i32 = 6;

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
    let scientific =
        if dialect.is_sqlite() { format!("{number:.14e}") } else { format!("{number:e}") };
    format_digits(&scientific, DOUBLE_DIGITS, dialect)
}

pub(crate) fn format_float4(number: f32) -> String {
    if !number.is_finite() {
        return format_real(number.into(), Dialect::Postgres);
    }
    format_digits(&format!("{number:e}"), FLOAT4_DIGITS, Dialect::Postgres)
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
