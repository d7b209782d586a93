//! Square roots, logarithms and powers, with the result scales of PostgreSQL 15.
//!
//! Intermediate results are unsigned fixed-point numbers with `GUARD_DIGITS` more decimal places
//! than the result needs. Callers check that the arguments are in the function's domain.

use super::digits::{self, Digits};
use super::divide::MIN_SIGNIFICANT_DIGITS;
use super::{Decimal, overflow_error};
use crate::SqlResult;
use crate::limits::MAX_NUMERIC_DIGITS;
use alloc::format;

const GUARD_DIGITS: usize = 40;
/// PostgreSQL's value. The more precise one would select another scale at some powers of ten.
#[expect(clippy::approx_constant)]
const LOG10_E: f64 = 0.434_294_481_903_252;

/// Truncating fixed-point arithmetic with this many decimal places.
#[derive(Clone, Copy)]
struct FixedPoint(usize);

impl FixedPoint {
    fn one(self) -> Digits {
        digits::mul_pow10(&[1], self.0)
    }

    fn mul(self, left: &[u32], right: &[u32]) -> Digits {
        digits::div_pow10(&digits::product(left, right), self.0)
    }

    fn div(self, dividend: &[u32], divisor: &[u32]) -> Digits {
        digits::div_rem(&digits::mul_pow10(dividend, self.0), divisor).0
    }

    /// Newton's method, from above.
    fn sqrt(self, number: &[u32]) -> Digits {
        let mut root = digits::mul_pow10(&[1], (digits::digit_count(number) + self.0).div_ceil(2));
        loop {
            let (next, _) = digits::div_rem(&digits::sum(&root, &self.div(number, &root)), &[2]);
            if digits::compare(&next, &root).is_ge() {
                return root;
            }
            root = next;
        }
    }

    /// The magnitude of ln |number|: takes roots until the series of 2 artanh((x - 1) / (x + 1))
    /// converges quickly.
    fn ln(self, number: &Decimal) -> Digits {
        let (mantissa, unit, one) = (number.digits(), Self(number.scale()).one(), self.one());
        let mut reduced = if number.is_fraction() {
            self.div(&unit, &mantissa)
        } else {
            self.div(&mantissa, &unit)
        };
        let mut factor = 2;
        while digits::digit_count(&digits::difference(&reduced, &one)) >= self.0 {
            (reduced, factor) = (self.sqrt(&reduced), 2 * factor);
        }
        let mut power = self.div(&digits::difference(&reduced, &one), &digits::sum(&reduced, &one));
        let (square, mut total, mut degree) = (self.mul(&power, &power), Digits::new(), 1);
        while !power.is_empty() {
            total = digits::sum(&total, &digits::div_rem(&power, &[degree]).0);
            (power, degree) = (self.mul(&power, &square), degree + 2);
        }
        digits::product(&total, &[factor])
    }

    /// The Taylor series of a small fraction of the exponent, squared repeatedly.
    fn exp(self, magnitude: &[u32], is_negative: bool) -> Digits {
        const HALVINGS: u32 = 16;
        let (reduced, _) = digits::div_rem(magnitude, &[1 << HALVINGS]);
        let (mut term, mut total, mut degree) = (self.one(), Digits::new(), 1);
        while !term.is_empty() {
            total = digits::sum(&total, &term);
            (term, degree) = (digits::div_rem(&self.mul(&term, &reduced), &[degree]).0, degree + 1);
        }
        let power = (0..HALVINGS).fold(total, |power, _| self.mul(&power, &power));
        if is_negative { self.div(&self.one(), &power) } else { power }
    }

    fn round(self, number: &[u32], scale: usize) -> Digits {
        let truncated = digits::div_pow10(&digits::mul_pow10(number, 1), self.0 - scale);
        digits::div_pow10(&digits::sum(&truncated, &[5]), 1)
    }

    /// Rounds off the accumulated error first, so that an exact tie is recognized.
    fn to_decimal(self, is_negative: bool, number: &[u32], scale: usize) -> SqlResult<Decimal> {
        let accurate = Self(scale + GUARD_DIGITS / 2);
        Decimal::from_digits(
            is_negative,
            accurate.round(&self.round(number, accurate.0), scale),
            scale,
        )
    }
}

/// The scale of a result of about `10^weight`.
fn result_scale(weight: i64, min_scale: usize) -> usize {
    MIN_SIGNIFICANT_DIGITS.saturating_sub(weight).clamp(min_scale as i64, MAX_NUMERIC_DIGITS as i64)
        as usize
}

/// The integer digits of a result of about `10^weight`, or `None` if it rounds to zero.
fn integer_digits(weight: i64) -> SqlResult<Option<usize>> {
    let max_weight = MAX_NUMERIC_DIGITS as i64 + 1;
    if weight > max_weight {
        return Err(overflow_error());
    }
    Ok((weight >= -max_weight).then_some(weight.max(0) as usize))
}

impl Decimal {
    #[must_use]
    pub fn abs(&self) -> Self {
        if self.is_negative() { self.negated() } else { self.clone() }
    }

    /// The scale without trailing zeros.
    #[must_use]
    pub fn min_scale(&self) -> usize {
        let text = digits::to_text(&self.digits());
        let zeros = text.len() - text.trim_end_matches('0').len();
        if self.is_zero() { 0 } else { self.scale().saturating_sub(zeros) }
    }

    /// The quotient, truncated to an integer. `divisor` must be nonzero.
    pub fn div_trunc(&self, divisor: &Self) -> SqlResult<Self> {
        let (left, right, _) = self.digits_at_common_scale(divisor);
        Self::from_digits(
            self.is_negative() != divisor.is_negative(),
            digits::div_rem(&left, &right).0,
            0,
        )
    }

    pub fn gcd(&self, other: &Self) -> SqlResult<Self> {
        let (mut left, mut right, scale) = self.digits_at_common_scale(other);
        while !right.is_empty() {
            let (_, remainder) = digits::div_rem(&left, &right);
            (left, right) = (right, remainder);
        }
        Self::from_digits(false, left, scale)
    }

    /// The power of ten of the leading digit.
    fn weight(&self) -> i64 {
        digits::digit_count(&self.digits()) as i64 - 1 - self.scale() as i64
    }

    fn is_fraction(&self) -> bool {
        self.weight() < 0
    }

    fn to_fixed(&self, fixed: FixedPoint) -> Digits {
        digits::mul_pow10(&self.digits(), fixed.0 - self.scale())
    }

    /// PostgreSQL's estimate of the weight of ln |self|.
    fn ln_weight(&self) -> SqlResult<i64> {
        let distance = self.abs().try_add(&Self::from(-1))?.abs();
        if distance <= Self::new(1, 1)? {
            return Ok(if distance.is_zero() { 0 } else { distance.weight() });
        }
        // The estimate uses the two leading groups of four digits.
        let dropped_weight = 4 * (self.leading_group().1 - 1);
        let leading = format!("{:0<8}", digits::to_text(&self.digits()));
        let leading =
            leading[..(self.weight() + 1 - dropped_weight) as usize].parse().unwrap_or(1.0);
        let ln = libm::log(leading) + dropped_weight as f64 * core::f64::consts::LN_10;
        Ok(libm::log10(ln.abs()) as i64)
    }

    pub fn sqrt(&self) -> SqlResult<Self> {
        let scale = result_scale(2 * self.leading_group().1 + 1, self.scale());
        let fixed = FixedPoint(scale + 1);
        Self::from_digits(false, fixed.round(&fixed.sqrt(&self.to_fixed(fixed)), scale), scale)
    }

    pub fn ln(&self) -> SqlResult<Self> {
        let scale = result_scale(self.ln_weight()?, self.scale());
        let fixed = FixedPoint(scale + GUARD_DIGITS);
        fixed.to_decimal(self.is_fraction(), &fixed.ln(self), scale)
    }

    pub fn log(&self, base: &Self) -> SqlResult<Self> {
        let base_weight = base.ln_weight()?;
        let scale = result_scale(self.ln_weight()? - base_weight, self.scale().max(base.scale()));
        let fixed = FixedPoint(scale + 2 * base_weight.unsigned_abs() as usize + GUARD_DIGITS);
        let quotient = fixed.div(&fixed.ln(self), &fixed.ln(base));
        fixed.to_decimal(self.is_fraction() != base.is_fraction(), &quotient, scale)
    }

    pub fn exp(&self) -> SqlResult<Self> {
        let weight = (self.to_f64() * LOG10_E) as i64;
        let scale = result_scale(weight, self.scale());
        let Some(integer_digits) = integer_digits(weight)? else { return Self::new(0, scale) };
        let fixed = FixedPoint(scale + integer_digits + GUARD_DIGITS);
        fixed.to_decimal(false, &fixed.exp(&self.to_fixed(fixed), self.is_negative()), scale)
    }

    /// PostgreSQL's estimate of the absolute weight of a power, from eight digits of the logarithm.
    fn power_weight(&self, exponent: &Self) -> SqlResult<i64> {
        let scale = (8 - self.ln_weight()?).max(0) as usize;
        let fixed = FixedPoint(scale + GUARD_DIGITS);
        let product = digits::product(&fixed.round(&fixed.ln(self), scale), &exponent.digits());
        let product = digits::to_text(&FixedPoint(scale + exponent.scale()).round(&product, scale));
        Ok((format!("{product}e-{scale}").parse().unwrap_or(0.0) * LOG10_E) as i64)
    }

    pub fn power(&self, exponent: &Self) -> SqlResult<Self> {
        let is_int4 = exponent.to_i64_exact().is_some_and(|it| i32::try_from(it).is_ok());
        if self.is_zero() {
            let scale = result_scale(0, if is_int4 { self.scale() } else { 0 });
            return Self::from_digits(
                false,
                digits::mul_pow10(&[exponent.is_zero().into()], scale),
                scale,
            );
        }
        let is_fraction = self.is_fraction() != exponent.is_negative();
        let weight = self.power_weight(exponent)? * if is_fraction { -1 } else { 1 };
        let scale = match is_int4 {
            true => result_scale(0, self.scale()),
            false => result_scale(weight, self.scale().max(exponent.scale())),
        };
        let Some(integer_digits) = integer_digits(weight)? else { return Self::new(0, scale) };
        let fixed =
            FixedPoint(scale + integer_digits + exponent.weight().max(0) as usize + GUARD_DIGITS);
        let ln = FixedPoint(exponent.scale()).mul(&fixed.ln(self), &exponent.digits());
        let is_negative = self.is_negative() && !exponent.remainder(&Self::from(2))?.is_zero();
        fixed.to_decimal(is_negative, &fixed.exp(&ln, is_fraction), scale)
    }
}
