//! Decimal division and remainder.
//!
//! A quotient such as 1/3 has no last digit, so division must choose a scale. To print the same
//! digits as PostgreSQL, this module copies its rule: estimate the size of the quotient, and keep
//! at least 16 significant digits. PostgreSQL estimates in groups of four digits, so 1/3 gets 20
//! decimal places and 10/3 gets 16. The dividend is then multiplied by a power of ten, which turns
//! the task into a rounded division of integers. The parent module defines the terms.

use super::digits::Division;
use super::{Aligned, Decimal, digits, pow10};
use crate::{SqlResult, limits};

/// The precision that PostgreSQL aims for in an inexact result, to be no worse than a double.
pub(super) const MIN_SIGNIFICANT_DIGITS: i64 = 16;

/// The first nonzero digit of a number in base 10,000, in which PostgreSQL stores numerics. For
/// 123456.7, which it stores as 12 3456 7000, the value is 12 and the weight is 1.
pub(super) struct LeadingGroup {
    value: u64,
    /// The power of 10,000 that the group stands for.
    pub(super) weight: i64,
}

impl Decimal {
    pub(super) fn leading_group(&self) -> LeadingGroup {
        let digits = self.digits();
        let Some((highest, rest)) = digits.split_last() else {
            return LeadingGroup { value: 0, weight: 0 };
        };
        // The group may reach from the highest limb into the next one.
        let mut leading_digits = u64::from(*highest);
        let mut length = highest.ilog10() + 1;
        if let Some(next) = rest.last() {
            leading_digits = leading_digits * digits::BASE + u64::from(*next);
            length += digits::LIMB_DIGITS as u32;
        }
        let decimal_exponent = digits::digit_count(&digits) as i64 - 1 - self.scale() as i64;
        // Groups are aligned with the decimal point, so the first has from one to four digits.
        let weight = decimal_exponent.div_euclid(4);
        let group_len = (decimal_exponent - 4 * weight + 1) as u32;
        // Keep the first `group_len` digits, and pad with zeros if there are fewer.
        let value = if length > group_len {
            leading_digits / 10_u64.pow(length - group_len)
        } else {
            leading_digits * 10_u64.pow(group_len - length)
        };
        LeadingGroup { value, weight }
    }

    /// At least 16 significant digits and no less scale than either operand, as in PostgreSQL.
    fn quotient_scale(&self, other: &Self) -> usize {
        let (dividend, divisor) = (self.leading_group(), other.leading_group());
        // If the leading groups are equal, the quotient is assumed to have the smaller weight.
        let weight = dividend.weight - divisor.weight - i64::from(dividend.value <= divisor.value);
        let scale = usize::try_from(MIN_SIGNIFICANT_DIGITS - 4 * weight).unwrap_or(0);
        scale.max(self.scale()).max(other.scale()).min(limits::MAX_NUMERIC_DIGITS)
    }

    /// Rounds half away from zero. `other` must be nonzero.
    pub(super) fn divide(&self, other: &Self) -> SqlResult<Self> {
        let scale = self.quotient_scale(other);
        // Dividing mantissas subtracts their scales, so the dividend needs this many more places.
        let extra_scale = scale + other.scale() - self.scale();
        // Use machine integers if the scaled dividend fits in 128 bits.
        if let (Self::Short { mantissa: dividend, .. }, Self::Short { mantissa: divisor, .. }) =
            (self, other)
            && let Some(dividend) =
                pow10(extra_scale).and_then(|factor| factor.checked_mul((*dividend).into()))
        {
            let divisor = i128::from(*divisor);
            let (quotient, remainder) = (dividend / divisor, dividend % divisor);
            let round_up = 2 * remainder.unsigned_abs() >= divisor.unsigned_abs();
            let sign = if (dividend < 0) == (divisor < 0) { 1 } else { -1 };
            return Self::new(quotient + if round_up { sign } else { 0 }, scale);
        }
        let divisor = other.digits();
        let Division { mut quotient, remainder } =
            digits::div_rem(&digits::mul_pow10(&self.digits(), extra_scale), &divisor);
        if digits::compare(&digits::sum(&remainder, &remainder), &divisor).is_ge() {
            quotient = digits::sum(&quotient, &[1]);
        }
        Self::from_digits(self.is_negative() != other.is_negative(), quotient, scale)
    }

    /// The result has the sign of the dividend. `other` must be nonzero.
    pub(super) fn remainder(&self, other: &Self) -> SqlResult<Self> {
        if let Some(Aligned { left, right, scale }) = self.mantissas_at_common_scale(other) {
            return Self::new(left % right, scale);
        }
        let Aligned { left, right, scale } = self.digits_at_common_scale(other);
        let remainder = digits::div_rem(&left, &right).remainder;
        Self::from_digits(self.is_negative(), remainder, scale)
    }
}
