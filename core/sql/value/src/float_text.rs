//! Prints floating-point numbers exactly as PostgreSQL and SQLite do.
//!
//! Rust chooses the digits, but lays them out differently from C's `%g`, which both databases
//! follow. A number is therefore formatted in scientific notation first, and its digits and
//! exponent are then rearranged. For example, `1.5e3` becomes `1500` and `1.5e20` `1.5e+20`.

use crate::Dialect;
use alloc::format;
use alloc::string::{String, ToString};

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

/// Rewrites Rust's scientific notation in the style of C's `%g`. With a `precision` of 15, `1.5e3`
/// becomes `1500` and `1.5e20` becomes `1.5e+20`. SQLite always shows a fraction, as in `1500.0`.
fn format_digits(scientific: &str, precision: i32, dialect: Dialect) -> String {
    let (digits, exponent) = scientific.split_once('e').unwrap_or((scientific, "0"));
    let exponent: i32 = exponent.parse().unwrap_or(0);
    let (sign, digits) = digits.strip_prefix('-').map_or(("", digits), |rest| ("-", rest));
    let digits = digits.replace('.', "");
    let digits = digits.trim_end_matches('0');
    let digits = if digits.is_empty() { "0" } else { digits };
    // Like C's `%g`, use scientific notation only outside this range of exponents.
    let magnitude = if (-4..precision).contains(&exponent) {
        let integer_digits = usize::try_from(exponent + 1).unwrap_or(0);
        if exponent < 0 {
            format!("0.{}{digits}", "0".repeat(exponent.unsigned_abs() as usize - 1))
        } else if digits.len() <= integer_digits {
            format!("{digits}{}.0", "0".repeat(integer_digits - digits.len()))
        } else {
            format!("{}.{}", &digits[..integer_digits], &digits[integer_digits..])
        }
    } else {
        let rest = if digits.len() > 1 { &digits[1..] } else { "0" };
        let sign = if exponent < 0 { '-' } else { '+' };
        let fraction = if digits.len() > 1 || dialect.is_sqlite() {
            format!(".{rest}")
        } else {
            String::new()
        };
        format!("{}{fraction}e{sign}{:02}", &digits[..1], exponent.unsigned_abs())
    };
    let magnitude = match magnitude.strip_suffix(".0") {
        Some(integer_part) if !dialect.is_sqlite() => integer_part.to_string(),
        _ => magnitude,
    };
    format!("{sign}{magnitude}")
}
