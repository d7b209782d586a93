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
        let digits = digits::to_text(&self.digits());
        let (integer_part, fraction) = digits.split_at(digits.len().saturating_sub(scale));
        let sign = if self.is_negative() { "-" } else { "" };
        write!(out, "{sign}{}", if integer_part.is_empty() { "0" } else { integer_part })?;
        if scale > 0 { write!(out, ".{fraction:0>scale$}") } else { Ok(()) }
    }
}

/// PostgreSQL's limits, which exceed this engine's. A number between the two is reported as
/// unsupported instead of as an overflow.
const POSTGRES_MAX_INTEGER_DIGITS: i64 = 131_072;
const POSTGRES_MAX_SCALE: i64 = 16_383;

impl Decimal {
    /// Returns `None` for invalid syntax and an error on overflow.
    pub fn parse(text: &str) -> SqlResult<Option<Self>> {
        let text = text.trim();
        let negative = text.starts_with('-');
        let unsigned_text = text.strip_prefix(['+', '-']).unwrap_or(text);
        let (mantissa, exponent) = match unsigned_text.split_once(['e', 'E']) {
            Some((mantissa, exponent)) => (mantissa, Some(exponent)),
            None => (unsigned_text, None),
        };
        let (integer_part, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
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
                let exponent_digits = exponent.strip_prefix(['+', '-']).unwrap_or(exponent);
                if exponent_digits.is_empty() || !is_digits(exponent_digits) {
                    return Ok(None);
                }
                exponent.parse::<i32>().map_err(|_| overflow_error())?
            }
        };
        let integer_part = integer_part.trim_start_matches('0');
        let scale = fraction.len() as i64 - i64::from(exponent);
        let max_digits = limits::MAX_NUMERIC_DIGITS as i64;
        let digit_count = integer_part.len() as i64 + fraction.len() as i64;
        // A loose bound that avoids huge allocations; `from_digits` enforces the exact limit.
        if digit_count > 3 * max_digits || scale.abs() > 2 * max_digits {
            let fits_postgres =
                digit_count - scale <= POSTGRES_MAX_INTEGER_DIGITS && scale <= POSTGRES_MAX_SCALE;
            return Err(if fits_postgres {
                unsupported(format_args!("a numeric with more than {max_digits} digits"))
            } else {
                overflow_error()
            });
        }
        let mut magnitude = digits::parse(&format!("{integer_part}{fraction}"));
        if scale < 0 {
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
