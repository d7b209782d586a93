//! Converts decimals to and from strings and doubles.
//!
//! The parser joins the digits on both sides of the point into the mantissa, and derives the scale
//! from the length of the fraction and the exponent. For example, `1.50e-1` has the mantissa 150
//! and the scale 3. The parent module defines the terms.

use super::{Decimal, digits, overflow_error};
use crate::error::unsupported;
use crate::{SqlResult, limits};
use alloc::format;
use alloc::string::String;
use core::fmt;

impl fmt::Display for Decimal {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scale = self.scale();
        let sign = if self.is_negative() { "-" } else { "" };
        // A short number can be printed without allocating its digits.
        if let Self::Short { mantissa, .. } = self
            && let Some(unit) = 10_u64.checked_pow(scale as u32)
        {
            let magnitude = mantissa.unsigned_abs();
            write!(out, "{sign}{}", magnitude / unit)?;
            return if scale > 0 { write!(out, ".{:0scale$}", magnitude % unit) } else { Ok(()) };
        }
        let digits = digits::to_text(&self.digits());
        let (integer_part, fraction) = digits.split_at(digits.len().saturating_sub(scale));
        write!(out, "{sign}{}", if integer_part.is_empty() { "0" } else { integer_part })?;
        if scale > 0 { write!(out, ".{fraction:0>scale$}") } else { Ok(()) }
    }
}

/// PostgreSQL's limits on the digits before and after the point, which exceed this engine's.
const POSTGRES_MAX_INTEGER_DIGITS: i64 = 131_072;
const POSTGRES_MAX_SCALE: i64 = 16_383;

/// Checks the size of a number that is being parsed. A number that exceeds only this engine's limit
/// is reported as unsupported. One that PostgreSQL would also reject is reported as an overflow.
fn check_size(integer_digits: i64, scale: i64) -> SqlResult<()> {
    let max_digits = limits::MAX_NUMERIC_DIGITS as i64;
    if integer_digits > POSTGRES_MAX_INTEGER_DIGITS || scale > POSTGRES_MAX_SCALE {
        Err(overflow_error())
    } else if integer_digits > max_digits || scale > max_digits {
        Err(unsupported(format_args!("a numeric with more than {max_digits} digits")))
    } else {
        Ok(())
    }
}

impl Decimal {
    /// Returns `None` for invalid syntax, and an error for a number with too many digits.
    pub fn parse(text: &str) -> SqlResult<Option<Self>> {
        let text = text.trim();
        let negative = text.starts_with('-');
        let unsigned_text = text.trim_prefix(['+', '-']);
        let (number, exponent) = match unsigned_text.split_once(['e', 'E']) {
            Some((number, exponent)) => (number, Some(exponent)),
            None => (unsigned_text, None),
        };
        let (integer_part, fraction) = number.split_once('.').unwrap_or((number, ""));
        let is_digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
        if integer_part.len() + fraction.len() == 0
            || !is_digits(integer_part)
            || !is_digits(fraction)
        {
            return Ok(None);
        }
        let exponent = match exponent {
            None => 0,
            Some(exponent) => {
                let exponent_digits = exponent.trim_prefix(['+', '-']);
                if exponent_digits.is_empty() || !is_digits(exponent_digits) {
                    return Ok(None);
                }
                exponent.parse::<i32>().map_err(|_| overflow_error())?
            }
        };
        let scale = fraction.len() as i64 - i64::from(exponent);
        // Up to 18 digits fit in a machine integer.
        if exponent == 0 && integer_part.len() + fraction.len() <= 18 {
            let digits = integer_part.bytes().chain(fraction.bytes());
            let magnitude = digits.fold(0, |number, digit| number * 10 + i64::from(digit - b'0'));
            let mantissa = if negative { -magnitude } else { magnitude };
            return Ok(Some(Self::Short { mantissa, scale: scale as u16 }));
        }
        let all_digits = format!("{integer_part}{fraction}");
        let significant_digits = all_digits.trim_start_matches('0');
        let is_zero = significant_digits.is_empty();
        let integer_digits = if is_zero { 0 } else { significant_digits.len() as i64 - scale };
        // The check comes first, so that a huge exponent cannot cause a huge allocation below.
        check_size(integer_digits, scale)?;
        let mut magnitude = digits::parse(significant_digits);
        // A stored scale is never negative, so `15e2` becomes the mantissa 1500 with the scale 0.
        if scale < 0 && !is_zero {
            magnitude = digits::mul_pow10(&magnitude, scale.unsigned_abs() as usize);
        }
        Self::from_digits(negative, magnitude, usize::try_from(scale).unwrap_or(0)).map(Some)
    }

    /// The nearest double, possibly infinite.
    #[must_use]
    pub fn to_f64(&self) -> f64 {
        // A double holds a mantissa below 2^53 and a power of ten up to 10^22 exactly, so their
        // quotient is correctly rounded.
        if let Self::Short { mantissa, scale: scale @ ..=22 } = self
            && mantissa.unsigned_abs() < 1 << 53
        {
            return *mantissa as f64 / (0..*scale).fold(1.0, |power, _| power * 10.0);
        }
        let sign = if self.is_negative() { "-" } else { "" };
        let digits = digits::to_text(&self.digits());
        format!("{sign}{digits}e-{}", self.scale()).parse().unwrap_or(0.0)
    }

    /// Keeps 15 significant digits, as PostgreSQL does. `None` unless finite.
    #[must_use]
    pub fn from_f64(number: f64) -> Option<Self> {
        if !number.is_finite() {
            return None;
        }
        let scientific: String = format!("{number:.14e}");
        let (digits, exponent) = scientific.split_once('e')?;
        let digits = digits.trim_end_matches('0').trim_end_matches('.');
        Self::parse(&format!("{digits}e{exponent}")).ok().flatten()
    }
}
