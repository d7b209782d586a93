//! Rounds decimals to a number of places, to the precision of a column, or to an integer.
//!
//! To drop digits, the magnitude is divided by a power of ten, and the remainder decides whether
//! the quotient grows by one. For example, 2.675 rounded to two places is 2675 / 10, which gives
//! 267 with remainder 5, and so 2.68. The parent module defines the terms.

use super::digits::Division;
use super::{Decimal, digits, pow10};
use crate::{SqlError, SqlResult, SqlState};
use alloc::format;

/// The direction in which a number is rounded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RoundingMode {
    /// Ties round away from zero.
    Nearest,
    TowardZero,
    Ceiling,
    Floor,
}

impl Decimal {
    /// Rounds to `places` decimal places; negative values round left of the decimal point.
    pub fn rounded(&self, places: i64, mode: RoundingMode) -> SqlResult<Self> {
        let scale = usize::try_from(places).unwrap_or(0);
        let dropped_digits = self.scale() as i64 - places;
        if dropped_digits <= 0 {
            // Nothing is lost, and zeros are appended instead.
            let extra_scale = scale - self.scale();
            if let (Self::Short { mantissa, .. }, Some(multiplier)) = (self, pow10(extra_scale))
                && let Some(mantissa) = multiplier.checked_mul((*mantissa).into())
            {
                return Self::new(mantissa, scale);
            }
            return Self::from_digits(
                self.is_negative(),
                digits::mul_pow10(&self.digits(), extra_scale),
                scale,
            );
        }
        // With one digit more than the mantissa has, the quotient is already 0 and the remainder is
        // below half the divisor. A larger divisor would round the same way, so cap it there.
        let length = i64::from(self.digit_count());
        let divisor = digits::mul_pow10(&[1], dropped_digits.min(length + 1) as usize);
        let Division { mut quotient, remainder } = digits::div_rem(&self.digits(), &divisor);
        let round_away_from_zero = match mode {
            RoundingMode::Nearest => {
                digits::compare(&digits::sum(&remainder, &remainder), &divisor).is_ge()
            }
            RoundingMode::TowardZero => false,
            RoundingMode::Ceiling => !remainder.is_empty() && !self.is_negative(),
            RoundingMode::Floor => !remainder.is_empty() && self.is_negative(),
        };
        if round_away_from_zero {
            quotient = digits::sum(&quotient, &[1]);
        }
        // Digits that were dropped left of the decimal point come back as zeros.
        let zeros = usize::try_from(-places).unwrap_or(0);
        if quotient.is_empty() {
            return Ok(Self::Short { mantissa: 0, scale: scale as u16 });
        }
        Self::from_digits(self.is_negative(), digits::mul_pow10(&quotient, zeros), scale)
    }

    /// Coerces to `NUMERIC(precision, scale)`.
    pub fn fit_precision(&self, precision: u16, scale: i16) -> SqlResult<Self> {
        let rounded = self.rounded(scale.into(), RoundingMode::Nearest)?;
        let integer_digits = i64::from(rounded.digit_count()) - rounded.scale() as i64;
        let max_integer_digits = i64::from(precision) - i64::from(scale);
        if !rounded.is_zero() && integer_digits > max_integer_digits {
            let message = format!(
                "numeric field overflow: {self} does not fit NUMERIC({precision}, {scale})"
            );
            return Err(SqlError::new(SqlState::NumericValueOutOfRange, message)
                .hint(format!("the absolute value must be less than 10^{max_integer_digits}")));
        }
        Ok(rounded)
    }

    /// The same number as an integer, or `None` if it has a fraction or does not fit.
    #[must_use]
    pub fn to_i64_exact(&self) -> Option<i64> {
        let Self::Short { mantissa, scale } = self else {
            return self.round_to_i64().filter(|integer| *self == Self::from(*integer));
        };
        let divisor = 10_i64.checked_pow(u32::from(*scale));
        match divisor {
            Some(divisor) => (mantissa % divisor == 0).then(|| mantissa / divisor),
            // The divisor exceeds every mantissa, so only zero is a whole number.
            None => (*mantissa == 0).then_some(0),
        }
    }

    /// The nearest integer, or `None` if it does not fit.
    #[must_use]
    pub fn round_to_i64(&self) -> Option<i64> {
        match self.rounded(0, RoundingMode::Nearest) {
            Ok(Self::Short { mantissa: number, .. }) => Some(number),
            _ => None,
        }
    }
}
