//! Exponentials, logarithms and trigonometry in double-double arithmetic (Dekker, 1971).
//!
//! glibc, which PostgreSQL calls, almost always rounds these correctly. `libm` is often off by one
//! in the last place, as for `exp(1)`, so it only supplies first approximations and special cases.

/// The unevaluated sum of a double and a much smaller correction.
#[derive(Clone, Copy)]
struct DoubleDouble(f64, f64);

const LN_2: DoubleDouble = DoubleDouble(core::f64::consts::LN_2, 2.319_046_813_846_299_6e-17);

fn exact(number: f64) -> DoubleDouble {
    DoubleDouble(number, 0.0)
}

fn exact_sum(left: f64, right: f64) -> DoubleDouble {
    let sum = left + right;
    let added = sum - left;
    DoubleDouble(sum, (left - (sum - added)) + (right - added))
}

impl DoubleDouble {
    fn plus(self, other: Self) -> Self {
        let Self(sum, error) = exact_sum(self.0, other.0);
        exact_sum(sum, error + self.1 + other.1)
    }

    fn times(self, other: Self) -> Self {
        let product = self.0 * other.0;
        exact_sum(
            product,
            libm::fma(self.0, other.0, -product) + self.0 * other.1 + self.1 * other.0,
        )
    }

    fn over(self, divisor: f64) -> Self {
        let quotient = self.0 / divisor;
        exact_sum(quotient, (libm::fma(-quotient, divisor, self.0) + self.1) / divisor)
    }

    /// The Taylor series of e^x - 1, for |x| up to ln 2 / 2.
    fn exp_minus_one(self) -> Self {
        (1..=20).rev().fold(exact(0.0), |tail, degree| {
            tail.plus(exact(1.0)).times(self).over(f64::from(degree))
        })
    }

    fn exp(self) -> f64 {
        let doublings = libm::round(self.0 / LN_2.0);
        let reduced = self.plus(LN_2.times(exact(-doublings)));
        libm::scalbn(reduced.exp_minus_one().plus(exact(1.0)).0, doublings as i32)
    }

    /// Refines the logarithm of the mantissa by one step of Newton's method.
    fn ln(number: f64) -> Self {
        let doublings = libm::round(libm::log2(number));
        let mantissa = libm::scalbn(number, -doublings as i32);
        let estimate = libm::log(mantissa);
        let error =
            exact(-estimate).exp_minus_one().times(exact(mantissa)).plus(exact(mantissa - 1.0));
        LN_2.times(exact(doublings)).plus(exact(estimate)).plus(error)
    }
}

pub(super) fn exp(number: f64) -> f64 {
    let estimate = libm::exp(number);
    if estimate.is_normal() { exact(number).exp() } else { estimate }
}

pub(super) fn ln(number: f64) -> f64 {
    if number.is_finite() { DoubleDouble::ln(number).0 } else { number }
}

/// Follows fdlibm's formula, as glibc does.
pub(super) fn log10(number: f64) -> f64 {
    const LOG10_2: DoubleDouble =
        DoubleDouble(f64::from_bits(0x3FD3_4413_509F_6000), f64::from_bits(0x3D59_FEF3_11F1_2B36));
    let doublings = libm::frexp(number).1 - i32::from(number >= 1.0);
    let of_mantissa = core::f64::consts::LOG10_E * ln(libm::scalbn(number, -doublings));
    f64::from(doublings) * LOG10_2.1 + of_mantissa + f64::from(doublings) * LOG10_2.0
}

pub(super) fn pow(base: f64, exponent: f64) -> f64 {
    let estimate = libm::pow(base, exponent);
    if !(estimate.is_normal() && base.is_normal() && exponent.is_normal()) {
        return estimate;
    }
    DoubleDouble::ln(base.abs()).times(exact(exponent)).exp().copysign(estimate)
}

/// Beyond this angle, three terms of π/2 do not reduce the argument precisely enough.
const MAX_ANGLE: f64 = 1e9;

/// Returns `None` for zero, whose sign matters, and for angles that are too large.
fn sin_cos(angle: f64) -> Option<(DoubleDouble, DoubleDouble)> {
    const HALF_PI: [f64; 3] =
        [core::f64::consts::FRAC_PI_2, 6.123_233_995_736_766e-17, -1.497_384_904_859_169_8e-33];
    if !angle.is_normal() || angle.abs() > MAX_ANGLE {
        return None;
    }
    let quadrant = libm::round(angle / HALF_PI[0]);
    let reduced = HALF_PI
        .iter()
        .fold(exact(angle), |rest, term| rest.plus(exact(*term).times(exact(-quadrant))));
    let series = |degree: i32| {
        (2..=degree).rev().step_by(2).fold(exact(1.0), |tail, it| {
            tail.times(reduced).times(reduced).over(f64::from(it * (1 - it))).plus(exact(1.0))
        })
    };
    let rotations = 0..(quadrant as i64).rem_euclid(4);
    Some(rotations.fold((series(25).times(reduced), series(24)), |(sin, cos), _| {
        (cos, sin.times(exact(-1.0)))
    }))
}

pub(super) fn sin(angle: f64) -> f64 {
    sin_cos(angle).map_or_else(|| libm::sin(angle), |(sin, _)| sin.0)
}

pub(super) fn cos(angle: f64) -> f64 {
    sin_cos(angle).map_or_else(|| libm::cos(angle), |(_, cos)| cos.0)
}

pub(super) fn tan(angle: f64) -> f64 {
    let estimate = libm::tan(angle);
    sin_cos(angle)
        .map_or(estimate, |(sin, cos)| estimate + sin.plus(cos.times(exact(-estimate))).0 / cos.0)
}

/// Applies one step of Newton's method, which `step` computes from the angle's sine and cosine.
fn refine(angle: f64, step: impl Fn(DoubleDouble, DoubleDouble) -> f64) -> f64 {
    let correction = sin_cos(angle).map(|(sin, cos)| step(sin, cos));
    correction
        .filter(|it| it.abs() <= 2.0 * f64::EPSILON * angle.abs())
        .map_or(angle, |it| angle - it)
}

pub(super) fn asin(number: f64) -> f64 {
    refine(libm::asin(number), |sin, cos| sin.plus(exact(-number)).0 / cos.0)
}

pub(super) fn acos(number: f64) -> f64 {
    refine(libm::acos(number), |sin, cos| cos.plus(exact(-number)).0 / -sin.0)
}

pub(super) fn atan2(y: f64, x: f64) -> f64 {
    refine(libm::atan2(y, x), |sin, cos| {
        sin.times(exact(x)).plus(cos.times(exact(-y))).0 / (x * cos.0 + y * sin.0)
    })
}
