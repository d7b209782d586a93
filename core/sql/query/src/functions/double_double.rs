//! Exponentials, logarithms and trigonometry in double-double arithmetic (Dekker, 1971).
//!
//! glibc, which PostgreSQL calls, almost always rounds these correctly. `libm` is often off by one
//! in the last place, as for `exp(1)`, so it only supplies first approximations and special cases.
//!
//! To round correctly, we compute with about twice the precision of a double and round once at the
//! end. A number is held as the sum of two doubles, of which the second is the rounding error of
//! the first. For example, `1 + 1e-20` would round to 1, but here it is the pair of 1 and `1e-20`.
//!
//! `exp`, `sin` and `cos` reduce their argument to a small range and sum a Taylor series. Their
//! inverses improve the estimate of `libm` by one step of Newton's method, which doubles the number
//! of correct digits.

use core::f64::consts;

/// The unevaluated sum of a double and a much smaller correction.
#[derive(Clone, Copy)]
struct DoubleDouble {
    /// The double that is nearest to the number.
    high: f64,
    low: f64,
}

const LN_2: DoubleDouble = DoubleDouble { high: consts::LN_2, low: 2.319_046_813_846_299_6e-17 };

// The degrees at which the Taylor series are cut off. For a reduced argument, later terms are far
// too small to affect the rounding.
const EXP_DEGREE: i32 = 20;
const SIN_DEGREE: i32 = 25;
const COS_DEGREE: i32 = 24;

/// Beyond this angle, three terms of π/2 do not reduce the argument precisely enough.
const MAX_ANGLE: f64 = 1e9;

fn exact(number: f64) -> DoubleDouble {
    DoubleDouble { high: number, low: 0.0 }
}

/// Adds two doubles and recovers the rounding error (Knuth's TwoSum).
fn exact_sum(left: f64, right: f64) -> DoubleDouble {
    let sum = left + right;
    let added = sum - left;
    DoubleDouble { high: sum, low: (left - (sum - added)) + (right - added) }
}

impl DoubleDouble {
    fn plus(self, other: Self) -> Self {
        let sum = exact_sum(self.high, other.high);
        exact_sum(sum.high, sum.low + self.low + other.low)
    }

    fn times(self, other: Self) -> Self {
        let product = self.high * other.high;
        // A fused multiply-add rounds only once, so it yields the product's rounding error exactly.
        let error = libm::fma(self.high, other.high, -product);
        exact_sum(product, error + self.high * other.low + self.low * other.high)
    }

    fn over(self, divisor: f64) -> Self {
        let quotient = self.high / divisor;
        let remainder = libm::fma(-quotient, divisor, self.high) + self.low;
        exact_sum(quotient, remainder / divisor)
    }

    /// The Taylor series of e^x - 1 as x (1 + x/2 (1 + x/3 (…))), for |x| up to ln 2 / 2.
    fn exp_minus_one(self) -> Self {
        (1..=EXP_DEGREE).rev().fold(exact(0.0), |tail, degree| {
            tail.plus(exact(1.0)).times(self).over(f64::from(degree))
        })
    }

    /// Uses e^x = 2^k e^(x - k ln 2), where k is the number of `doublings`.
    fn exp(self) -> f64 {
        let doublings = libm::round(self.high / LN_2.high);
        let reduced = self.plus(LN_2.times(exact(-doublings)));
        libm::scalbn(reduced.exp_minus_one().plus(exact(1.0)).high, doublings as i32)
    }

    /// Uses ln(2^k m) = k ln 2 + ln m, where the mantissa m is near 1.
    fn ln(number: f64) -> Self {
        let doublings = libm::round(libm::log2(number));
        let mantissa = libm::scalbn(number, -doublings as i32);
        let estimate = libm::log(mantissa);
        // Newton's correction is m e^(-estimate) - 1, arranged so that no digits cancel early.
        let scaled = exact(-estimate).exp_minus_one().times(exact(mantissa));
        let correction = scaled.plus(exact(mantissa - 1.0));
        LN_2.times(exact(doublings)).plus(exact(estimate)).plus(correction)
    }
}

pub(super) fn exp(number: f64) -> f64 {
    let estimate = libm::exp(number);
    if estimate.is_normal() { exact(number).exp() } else { estimate }
}

pub(super) fn ln(number: f64) -> f64 {
    if number.is_finite() { DoubleDouble::ln(number).high } else { number }
}

/// Follows fdlibm's formula, as glibc does, including its division of log10(2) into two parts.
pub(super) fn log10(number: f64) -> f64 {
    const LOG10_2_HIGH: f64 = f64::from_bits(0x3FD3_4413_509F_6000);
    const LOG10_2_LOW: f64 = f64::from_bits(0x3D59_FEF3_11F1_2B36);
    let (_, exponent) = libm::frexp(number);
    // `frexp` puts the mantissa in [0.5, 1). From 1 upwards, [1, 2) is used instead, so that the
    // two logarithms that are added below have the same sign and no digits cancel.
    let doublings = exponent - i32::from(number >= 1.0);
    let mantissa_log = consts::LOG10_E * ln(libm::scalbn(number, -doublings));
    f64::from(doublings) * LOG10_2_LOW + mantissa_log + f64::from(doublings) * LOG10_2_HIGH
}

/// Computes e^(exponent ln |base|), and takes the sign from the estimate.
pub(super) fn pow(base: f64, exponent: f64) -> f64 {
    let estimate = libm::pow(base, exponent);
    if !(estimate.is_normal() && base.is_normal() && exponent.is_normal()) {
        return estimate;
    }
    DoubleDouble::ln(base.abs()).times(exact(exponent)).exp().copysign(estimate)
}

/// The sine and the cosine of one angle.
struct SinCos {
    sin: DoubleDouble,
    cos: DoubleDouble,
}

/// Returns `None` for zero, whose sign matters, and for angles that are too large.
fn sin_cos(angle: f64) -> Option<SinCos> {
    /// π/2 as the sum of three doubles.
    const HALF_PI: [f64; 3] =
        [consts::FRAC_PI_2, 6.123_233_995_736_766e-17, -1.497_384_904_859_169_8e-33];
    if !angle.is_normal() || angle.abs() > MAX_ANGLE {
        return None;
    }
    // Subtract whole quarter turns, which leaves at most π/4.
    let quarter_turns = libm::round(angle / HALF_PI[0]);
    let reduced = HALF_PI
        .iter()
        .fold(exact(angle), |rest, term| rest.plus(exact(*term).times(exact(-quarter_turns))));

    // Both series have the form 1 - x²/(n (n - 1)) (…), with odd n for sin(x)/x and even for cos.
    let series = |degree: i32| {
        (2..=degree).rev().step_by(2).fold(exact(1.0), |tail, power| {
            tail.times(reduced).times(reduced).over(f64::from(power * (1 - power))).plus(exact(1.0))
        })
    };
    let mut result = SinCos { sin: series(SIN_DEGREE).times(reduced), cos: series(COS_DEGREE) };

    // Add the quarter turns again.
    for _ in 0..(quarter_turns as i64).rem_euclid(4) {
        result = SinCos { sin: result.cos, cos: result.sin.times(exact(-1.0)) };
    }
    Some(result)
}

pub(super) fn sin(angle: f64) -> f64 {
    sin_cos(angle).map_or_else(|| libm::sin(angle), |precise| precise.sin.high)
}

pub(super) fn cos(angle: f64) -> f64 {
    sin_cos(angle).map_or_else(|| libm::cos(angle), |precise| precise.cos.high)
}

pub(super) fn tan(angle: f64) -> f64 {
    let estimate = libm::tan(angle);
    let Some(SinCos { sin, cos }) = sin_cos(angle) else { return estimate };
    // sin / cos = estimate + (sin - estimate cos) / cos, whose small last term needs few digits.
    let remainder = sin.plus(cos.times(exact(-estimate)));
    estimate + remainder.high / cos.high
}

/// Applies one step of Newton's method to a root of some function f. `step` computes
/// f(angle) / f'(angle) from the angle's sine and cosine. For `asin(x)`, f is sin(angle) - x.
/// The estimate is nearly right, so a large step means that the derivative is close to zero, and
/// is ignored.
fn refine(angle: f64, step: impl Fn(DoubleDouble, DoubleDouble) -> f64) -> f64 {
    let Some(SinCos { sin, cos }) = sin_cos(angle) else { return angle };
    let correction = step(sin, cos);
    let is_plausible = correction.abs() <= 2.0 * f64::EPSILON * angle.abs();
    if is_plausible { angle - correction } else { angle }
}

pub(super) fn asin(number: f64) -> f64 {
    refine(libm::asin(number), |sin, cos| sin.plus(exact(-number)).high / cos.high)
}

pub(super) fn acos(number: f64) -> f64 {
    refine(libm::acos(number), |sin, cos| cos.plus(exact(-number)).high / -sin.high)
}

/// Solves x sin(angle) - y cos(angle) = 0.
pub(super) fn atan2(y: f64, x: f64) -> f64 {
    refine(libm::atan2(y, x), |sin, cos| {
        sin.times(exact(x)).plus(cos.times(exact(-y))).high / (x * cos.high + y * sin.high)
    })
}
