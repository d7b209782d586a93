//! Exponentials and logarithms in double-double arithmetic (Dekker, 1971).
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
