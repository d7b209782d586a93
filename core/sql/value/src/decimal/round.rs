//! Decimal rounding.
//!
//! `Decimal::Short` has an `i64` mantissa. `digits()` gives any mantissa's magnitude as
//! little-endian limbs in base 10^9; zero has no limbs.

use super::{Decimal, digits, pow10};
use crate::{SqlError, SqlResult, SqlState};
use alloc::format;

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
        let length = digits::digit_count(&self.digits()) as i64;
        let divisor = digits::mul_pow10(&[1], dropped_digits.min(length + 1) as usize);
        let (mut quotient, remainder) = digits::div_rem(&self.digits(), &divisor);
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
        let zeros = usize::try_from(-places).unwrap_or(0);
        if quotient.is_empty() {
            return Ok(Self::Short { mantissa: 0, scale: scale as u16 });
        }
        Self::from_digits(self.is_negative(), digits::mul_pow10(&quotient, zeros), scale)
    }

    /// Coerces to `NUMERIC(precision, scale)`.
    pub fn fit_precision(&self, precision: u16, scale: i16) -> SqlResult<Self> {
        let rounded = self.rounded(scale.into(), RoundingMode::Nearest)?;
        let integer_digits = digits::digit_count(&rounded.digits()) as i64 - rounded.scale() as i64;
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

    #[must_use]
    pub fn to_i64_exact(&self) -> Option<i64> {
        let Self::Short { mantissa, scale } = self else {
            return self.round_to_i64().filter(|it| *self == Self::from(*it));
        };
        let divisor = 10_i64.checked_pow(u32::from(*scale));
        match divisor {
            Some(divisor) => (mantissa % divisor == 0).then(|| mantissa / divisor),
            None => (*mantissa == 0).then_some(0),
        }
    }

    #[must_use]
    pub fn round_to_i64(&self) -> Option<i64> {
        match self.rounded(0, RoundingMode::Nearest) {
            Ok(Self::Short { mantissa: number, .. }) => Some(number),
            _ => None,
        }
    }
}
