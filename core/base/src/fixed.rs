//! Fixed-point logarithm and exponential, for random sampling.
//!
//! Floating-point `ln` and `exp` may differ in the last bit between platforms, which would make
//! runs diverge. These functions use integers in *Q32.32* format instead, which has 32 integer and
//! 32 fractional bits, so that 1.5 is stored as `3 << 31`.
//!
//! Both work on one fractional bit at a time. `log2` finds each bit by squaring, and `exp2`
//! multiplies one precomputed root of two for each bit that is set. For example, 2.75 is 10.11 in
//! binary, so 2^2.75 = 4 · 2^(1/2) · 2^(1/4).

/// 1.0 in Q32.32 format.
pub const ONE: u64 = 1 << 32;
/// ln 2 in Q32.32 format.
const LN_2: u128 = 2_977_044_471;

/// 2^(1/2), 2^(1/4), 2^(1/8), ... with 62 fractional bits.
const ROOTS: [u64; 32] = roots();

const fn roots() -> [u64; 32] {
    let mut roots = [0; 32];
    let mut last: u128 = 2 << 62;
    let mut index = 0;
    while index < 32 {
        last = (last << 62).isqrt();
        roots[index] = last as u64;
        index += 1;
    }
    roots
}

/// Base-2 logarithm of an integer in Q32.32 format; 0 for 0.
#[must_use]
pub fn log2(number: u64) -> u64 {
    if number == 0 {
        return 0;
    }
    let integer_part = 63 - number.leading_zeros();
    let mut mantissa = number << (63 - integer_part);
    let mut result = u64::from(integer_part);
    // The mantissa is in [1, 2). Squaring it doubles its logarithm, so the next fractional bit of
    // the result is 1 if the square reaches 2.
    for _ in 0..32 {
        let square = u128::from(mantissa) * u128::from(mantissa);
        result <<= 1;
        if square >> 127 == 1 {
            result |= 1;
            mantissa = (square >> 64) as u64;
        } else {
            mantissa = (square >> 63) as u64;
        }
    }
    result
}

/// `2^power`, saturating on overflow. Both `power` and the result are in Q32.32 format.
#[must_use]
pub fn exp2(power: i64) -> u64 {
    let integer_part = power >> 32;
    let fraction = (power & 0xffff_ffff) as u64;
    // The mantissa becomes 2^fraction, with 62 fractional bits like `ROOTS`.
    let mut mantissa: u64 = 1 << 62;
    for (index, &root) in ROOTS.iter().enumerate() {
        if fraction >> (31 - index) & 1 == 1 {
            mantissa = ((u128::from(mantissa) * u128::from(root)) >> 62) as u64;
        }
    }
    // Convert from 62 to 32 fractional bits while multiplying by 2^integer_part.
    match integer_part - (62 - 32) {
        ..=-64 => 0,
        shift @ -63..=-1 => mantissa >> -shift,
        shift @ 0..=1 => mantissa << shift,
        // The mantissa occupies 63 bits, so a shift of two or more overflows.
        _ => u64::MAX,
    }
}

/// Maps uniform random bits to a fixed-point exponential variate with mean 1.
#[must_use]
pub fn exponential(bits: u64) -> u64 {
    // Inverse transform sampling: -ln(u), where u = uniform_53_bits / 2^53.
    let uniform_53_bits = (bits >> 11).max(1);
    let log = (53 << 32) - log2(uniform_53_bits);
    ((u128::from(log) * LN_2) >> 32) as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assert_close(fixed: u64, expected: f64) {
        let actual = fixed as f64 / ONE as f64;
        assert!(
            (actual - expected).abs() <= expected.abs() * 1e-6 + 1e-8,
            "expected {expected}, found {actual}"
        );
    }

    #[test]
    fn log2_and_exp2_match_floating_point() {
        for number in [1_u64, 2, 3, 10, 1_000, 65_537, 1 << 40, u64::MAX] {
            assert_close(log2(number), (number as f64).log2());
        }
        for tenths in -100_i64..200 {
            let power = (tenths * ONE as i64) / 10;
            assert_close(exp2(power), (power as f64 / ONE as f64).exp2());
        }
        assert_eq!(exp2(i64::MAX), u64::MAX);
        assert_eq!(exp2(i64::MIN), 0);
    }

    #[test]
    fn exponential_variates_have_mean_one() {
        let (seed, stream) = (3, 3);
        let mut rng = crate::Rng::derive(seed, stream);
        // Samples keep 16 fractional bits, so a mean of one is 65,536.
        let sum: u64 = (0..20_000).map(|_| exponential(rng.next_u64()) >> 16).sum();
        assert!((63_000..68_000).contains(&(sum / 20_000)), "{}", sum / 20_000);
    }
}
