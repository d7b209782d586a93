//! Decimal division and remainder.
//!
//! `Decimal::Short` has an `i64` mantissa. `digits()` gives any mantissa's magnitude as
//! little-endian limbs of nine decimal digits.

use super::{Decimal, digits, pow10};
use crate::{SqlResult, limits};

pub(super) const MIN_SIGNIFICANT_DIGITS: i64 = 16;

impl Decimal {
    /// The leading group of four decimal digits and its weight (its power of 10,000). PostgreSQL
    /// stores numerics in such groups and derives a quotient's scale from them.
    pub(super) fn leading_group(&self) -> (u64, i64) {
        let digits = self.digits();
        let Some((highest, rest)) = digits.split_last() else { return (0, 0) };
        let (mut leading_digits, mut length) = (u64::from(*highest), highest.ilog10() + 1);
        if let Some(next) = rest.last() {
            (leading_digits, length) =
                (leading_digits * 1_000_000_000 + u64::from(*next), length + 9);
        }
        let decimal_exponent = digits::digit_count(&digits) as i64 - 1 - self.scale() as i64;
        let weight = decimal_exponent.div_euclid(4);
        let group_len = (decimal_exponent - 4 * weight + 1) as u32;
        let group = if length > group_len {
            leading_digits / 10_u64.pow(length - group_len)
        } else {
            leading_digits * 10_u64.pow(group_len - length)
        };
        (group, weight)
    }

    /// At least 16 significant digits and no less scale than either operand, as in PostgreSQL.
    fn quotient_scale(&self, other: &Self) -> usize {
        let ((dividend_group, weight), (divisor_group, divisor_weight)) =
            (self.leading_group(), other.leading_group());
        let weight = weight - divisor_weight - i64::from(dividend_group <= divisor_group);
        let scale = usize::try_from(MIN_SIGNIFICANT_DIGITS - 4 * weight).unwrap_or(0);
        scale.max(self.scale()).max(other.scale()).min(limits::MAX_NUMERIC_DIGITS)
    }

    /// Rounds half away from zero. `other` must be nonzero.
    pub(super) fn divide(&self, other: &Self) -> SqlResult<Self> {
        let scale = self.quotient_scale(other);
        let extra_scale = scale + other.scale() - self.scale();
        if let (Self::Short { mantissa: dividend, .. }, Self::Short { mantissa: divisor, .. }) =
            (self, other)
            && let Some(dividend) =
                pow10(extra_scale).and_then(|it| it.checked_mul((*dividend).into()))
        {
            let divisor = i128::from(*divisor);
            let (quotient, remainder) = (dividend / divisor, dividend % divisor);
            let round_up = 2 * remainder.unsigned_abs() >= divisor.unsigned_abs();
            let sign = if (dividend < 0) == (divisor < 0) { 1 } else { -1 };
            return Self::new(quotient + if round_up { sign } else { 0 }, scale);
        }
        let divisor = other.digits();
        let (mut quotient, remainder) =
            digits::div_rem(&digits::mul_pow10(&self.digits(), extra_scale), &divisor);
        if digits::compare(&digits::sum(&remainder, &remainder), &divisor).is_ge() {
            quotient = digits::sum(&quotient, &[1]);
        }
        Self::from_digits(self.is_negative() != other.is_negative(), quotient, scale)
    }

    /// `other` must be nonzero.
    pub(super) fn remainder(&self, other: &Self) -> SqlResult<Self> {
        if let Some((dividend, other, scale)) = self.mantissas_at_common_scale(other) {
            return Self::new(dividend % other, scale);
        }
        let (dividend, divisor, scale) = self.digits_at_common_scale(other);
        let (_, remainder) = digits::div_rem(&dividend, &divisor);
        Self::from_digits(self.is_negative(), remainder, scale)
    }
}
