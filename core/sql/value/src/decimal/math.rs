//! Square roots, logarithms and powers of decimals, with the result scales of PostgreSQL 15.
//!
//! These results are rarely exact, and doubles are too imprecise to compute them. Each function
//! therefore takes three steps. It estimates the *weight* of the result, which is the power of ten
//! of its leading digit, and derives from that a scale with about 16 significant digits. It then
//! computes with big integers that have more decimal places than that, and finally rounds.
//!
//! For example, `ln(2)` has the estimated weight 0 and so gets scale 16. Its series is summed to 56
//! places, and rounded to 0.6931471805599453.
//!
//! Callers check that the arguments are in the function's domain. The parent module defines the
//! other terms.

use super::digits::{self, Digits};
use super::divide::MIN_SIGNIFICANT_DIGITS;
use super::{Aligned, Decimal, overflow_error};
use crate::SqlResult;
use crate::limits::MAX_NUMERIC_DIGITS;
use alloc::format;

/// Extra decimal places in intermediate results, which absorb the errors of truncation.
const GUARD_DIGITS: usize = 40;
/// PostgreSQL's value. The more precise one would select another scale at some powers of ten.
#[expect(clippy::approx_constant)]
const LOG10_E: f64 = 0.434_294_481_903_252;

/// Truncating arithmetic on unsigned numbers that all have the same number of decimal places. With
/// 3 places, the integer 1500 stands for 1.5.
#[derive(Clone, Copy)]
struct FixedPoint {
    places: usize,
}

impl FixedPoint {
    fn new(places: usize) -> Self {
        Self { places }
    }

    fn one(self) -> Digits {
        digits::mul_pow10(&[1], self.places)
    }

    fn mul(self, left: &[u32], right: &[u32]) -> Digits {
        digits::div_pow10(&digits::product(left, right), self.places)
    }

    fn div(self, dividend: &[u32], divisor: &[u32]) -> Digits {
        digits::div_rem(&digits::mul_pow10(dividend, self.places), divisor).quotient
    }

    /// Newton's method. The first guess is too large, and each step replaces it with the mean of
    /// itself and `number / guess`, until it stops falling.
    fn sqrt(self, number: &[u32]) -> Digits {
        let root_digits = (digits::digit_count(number) + self.places).div_ceil(2);
        let mut root = digits::mul_pow10(&[1], root_digits);
        loop {
            let sum = digits::sum(&root, &self.div(number, &root));
            let next = digits::div_rem(&sum, &[2]).quotient;
            if digits::compare(&next, &root).is_ge() {
                return root;
            }
            root = next;
        }
    }

    /// The magnitude of ln |number|, from the series ln x = 2 (z + z^3/3 + z^5/5 + …), in which
    /// z = (x - 1) / (x + 1).
    fn ln(self, number: &Decimal) -> Digits {
        // ln(1/x) differs from ln x only in its sign, so a number below 1 is inverted.
        let mantissa = number.digits();
        let one = self.one();
        let denominator = Self::new(number.scale()).one();
        let mut reduced = if number.is_fraction() {
            self.div(&denominator, &mantissa)
        } else {
            self.div(&mantissa, &denominator)
        };
        // The series converges quickly only near 1, so square roots bring the number below 1.1.
        // Each halves the logarithm, which `factor` makes up for. It starts as the series' own 2.
        // The excess over 1 is below 0.1 once it has fewer digits than there are places.
        let mut factor = 2;
        while digits::digit_count(&digits::difference(&reduced, &one)) >= self.places {
            reduced = self.sqrt(&reduced);
            factor *= 2;
        }
        let mut power = self.div(&digits::difference(&reduced, &one), &digits::sum(&reduced, &one));
        let square = self.mul(&power, &power);
        let mut total = Digits::new();
        let mut degree = 1;
        while !power.is_empty() {
            total = digits::sum(&total, &digits::div_rem(&power, &[degree]).quotient);
            power = self.mul(&power, &square);
            degree += 2;
        }
        digits::product(&total, &[factor])
    }

    /// The power of e for an exponent with this magnitude and sign. The Taylor series converges
    /// quickly only for a small exponent, so that is halved repeatedly, and the result is squared
    /// as many times.
    fn exp(self, magnitude: &[u32], is_negative: bool) -> Digits {
        const HALVINGS: u32 = 16;
        let reduced = digits::div_rem(magnitude, &[1 << HALVINGS]).quotient;
        let mut term = self.one();
        let mut total = Digits::new();
        let mut degree = 1;
        while !term.is_empty() {
            total = digits::sum(&total, &term);
            term = digits::div_rem(&self.mul(&term, &reduced), &[degree]).quotient;
            degree += 1;
        }
        let power = (0..HALVINGS).fold(total, |power, _| self.mul(&power, &power));
        if is_negative { self.div(&self.one(), &power) } else { power }
    }

    /// Rounds half up to `scale` places, by keeping one more digit and adding 5 to it.
    fn round(self, number: &[u32], scale: usize) -> Digits {
        let truncated = digits::div_pow10(&digits::mul_pow10(number, 1), self.places - scale);
        digits::div_pow10(&digits::sum(&truncated, &[5]), 1)
    }

    /// Rounds off the accumulated error first, so that an exact tie is recognized.
    fn to_decimal(self, is_negative: bool, number: &[u32], scale: usize) -> SqlResult<Decimal> {
        let accurate = Self::new(scale + GUARD_DIGITS / 2);
        let magnitude = accurate.round(&self.round(number, accurate.places), scale);
        Decimal::from_digits(is_negative, magnitude, scale)
    }
}

/// The scale of a result of about `10^weight`.
fn result_scale(weight: i64, min_scale: usize) -> usize {
    let scale = MIN_SIGNIFICANT_DIGITS.saturating_sub(weight);
    scale.clamp(min_scale as i64, MAX_NUMERIC_DIGITS as i64) as usize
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
        let Aligned { left, right, .. } = self.digits_at_common_scale(divisor);
        let is_negative = self.is_negative() != divisor.is_negative();
        Self::from_digits(is_negative, digits::div_rem(&left, &right).quotient, /* scale */ 0)
    }

    /// The greatest common divisor, by Euclid's algorithm.
    pub fn gcd(&self, other: &Self) -> SqlResult<Self> {
        let Aligned { mut left, mut right, scale } = self.digits_at_common_scale(other);
        while !right.is_empty() {
            let remainder = digits::div_rem(&left, &right).remainder;
            (left, right) = (right, remainder);
        }
        Self::from_digits(/* negative */ false, left, scale)
    }

    /// The power of ten of the leading digit.
    fn weight(&self) -> i64 {
        digits::digit_count(&self.digits()) as i64 - 1 - self.scale() as i64
    }

    /// Whether the number lies strictly between -1 and 1.
    fn is_fraction(&self) -> bool {
        self.weight() < 0
    }

    fn to_fixed(&self, fixed: FixedPoint) -> Digits {
        digits::mul_pow10(&self.digits(), fixed.places - self.scale())
    }

    /// PostgreSQL's estimate of the weight of ln |self|.
    fn ln_weight(&self) -> SqlResult<i64> {
        // Within 0.1 of 1, ln x is about x - 1.
        let distance = self.abs().try_add(&Self::from(-1))?.abs();
        if distance <= Self::new(/* mantissa */ 1, /* scale */ 1)? {
            return Ok(if distance.is_zero() { 0 } else { distance.weight() });
        }
        // Elsewhere, a double is computed from the two leading groups of four digits. For example,
        // 123456789 is taken as 12345 * 10^4, whose logarithm is ln 12345 + 4 ln 10.
        let dropped_weight = 4 * (self.leading_group().weight - 1);
        let padded_digits = format!("{:0<8}", digits::to_text(&self.digits()));
        let leading_len = (self.weight() + 1 - dropped_weight) as usize;
        let leading = padded_digits[..leading_len].parse().unwrap_or(1.0);
        let ln = libm::log(leading) + dropped_weight as f64 * core::f64::consts::LN_10;
        Ok(libm::log10(ln.abs()) as i64)
    }

    pub fn sqrt(&self) -> SqlResult<Self> {
        // A root has half the digits, and so two for each group of four.
        let scale = result_scale(2 * self.leading_group().weight + 1, self.scale());
        // The root is exact up to its last place, so one more place suffices for rounding.
        let fixed = FixedPoint::new(scale + 1);
        let root = fixed.sqrt(&self.to_fixed(fixed));
        Self::from_digits(/* negative */ false, fixed.round(&root, scale), scale)
    }

    pub fn ln(&self) -> SqlResult<Self> {
        let scale = result_scale(self.ln_weight()?, self.scale());
        let fixed = FixedPoint::new(scale + GUARD_DIGITS);
        fixed.to_decimal(self.is_fraction(), &fixed.ln(self), scale)
    }

    /// The logarithm to `base`, which is ln(self) / ln(base).
    pub fn log(&self, base: &Self) -> SqlResult<Self> {
        let base_weight = base.ln_weight()?;
        let scale = result_scale(self.ln_weight()? - base_weight, self.scale().max(base.scale()));
        // Dividing by a small logarithm magnifies errors, which takes more places to make up for.
        let fixed = FixedPoint::new(scale + 2 * base_weight.unsigned_abs() as usize + GUARD_DIGITS);
        let quotient = fixed.div(&fixed.ln(self), &fixed.ln(base));
        fixed.to_decimal(self.is_fraction() != base.is_fraction(), &quotient, scale)
    }

    pub fn exp(&self) -> SqlResult<Self> {
        let weight = (self.to_f64() * LOG10_E) as i64;
        let scale = result_scale(weight, self.scale());
        let Some(integer_digits) = integer_digits(weight)? else { return Self::new(0, scale) };
        let fixed = FixedPoint::new(scale + integer_digits + GUARD_DIGITS);
        let power = fixed.exp(&self.to_fixed(fixed), self.is_negative());
        fixed.to_decimal(/* is_negative */ false, &power, scale)
    }

    /// PostgreSQL's estimate of the absolute weight of a power, from eight digits of the logarithm.
    fn power_weight(&self, exponent: &Self) -> SqlResult<i64> {
        let scale = (8 - self.ln_weight()?).max(0) as usize;
        let fixed = FixedPoint::new(scale + GUARD_DIGITS);
        let product = digits::product(&fixed.round(&fixed.ln(self), scale), &exponent.digits());
        let product = FixedPoint::new(scale + exponent.scale()).round(&product, scale);
        let ln_power: f64 =
            format!("{}e-{scale}", digits::to_text(&product)).parse().unwrap_or(0.0);
        Ok((ln_power * LOG10_E) as i64)
    }

    /// Raises the number to `exponent`, as exp(exponent * ln |self|).
    pub fn power(&self, exponent: &Self) -> SqlResult<Self> {
        // PostgreSQL has a separate routine, with its own scale, for exponents of type INTEGER.
        let is_int4 = exponent.to_i64_exact().is_some_and(|whole| i32::try_from(whole).is_ok());
        if self.is_zero() {
            let scale = result_scale(/* weight */ 0, if is_int4 { self.scale() } else { 0 });
            // Zero to the power of zero is 1.
            let magnitude = digits::mul_pow10(&[u32::from(exponent.is_zero())], scale);
            return Self::from_digits(/* negative */ false, magnitude, scale);
        }
        // The result is below 1 for a fraction to a positive power, or the other way round.
        let is_below_one = self.is_fraction() != exponent.is_negative();
        let weight = self.power_weight(exponent)? * if is_below_one { -1 } else { 1 };
        let scale = if is_int4 {
            result_scale(/* weight */ 0, self.scale())
        } else {
            result_scale(weight, self.scale().max(exponent.scale()))
        };
        let Some(integer_digits) = integer_digits(weight)? else { return Self::new(0, scale) };
        // The exponent multiplies the error of the logarithm, so its digits need places too.
        let exponent_digits = exponent.weight().max(0) as usize;
        let fixed = FixedPoint::new(scale + integer_digits + exponent_digits + GUARD_DIGITS);
        let ln_power = FixedPoint::new(exponent.scale()).mul(&fixed.ln(self), &exponent.digits());
        // A negative base has a whole exponent, and an odd one keeps the sign.
        let is_negative = self.is_negative() && !exponent.remainder(&Self::from(2))?.is_zero();
        fixed.to_decimal(is_negative, &fixed.exp(&ln_power, is_below_one), scale)
    }
}
