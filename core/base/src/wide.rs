//! Multiplication of two 64-bit numbers into 128 bits. The RNG and the trace hash do this for every
//! event, so WebAssembly, which has no instruction for it, gets its own implementation.
//!
//! For example, long multiplication in base 2^32 turns (2^32 + 2) × (2^32 + 3) into the digits 1, 5
//! and 6. The high half is thus 1, and the low half is 5 × 2^32 + 6.

/// A 128-bit product as two 64-bit halves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WideProduct {
    pub high: u64,
    pub low: u64,
}

/// The exact product of `a` and `b`.
#[must_use]
#[inline(always)]
pub fn mul_wide(a: u64, b: u64) -> WideProduct {
    #[cfg(target_arch = "wasm32")]
    return mul_wide_portable(a, b);
    #[cfg(not(target_arch = "wasm32"))]
    {
        let product = u128::from(a) * u128::from(b);
        WideProduct { high: (product >> 64) as u64, low: product as u64 }
    }
}

/// Avoids the slow 128-bit library call on wasm32. LLVM recognizes schoolbook multiplication and
/// would restore that call, so the carry is derived from the low half instead.
#[cfg(any(test, target_arch = "wasm32"))]
#[inline(always)]
fn mul_wide_portable(a: u64, b: u64) -> WideProduct {
    const LOW_MASK: u64 = u32::MAX as u64;
    let (a_high, a_low) = (a >> 32, a & LOW_MASK);
    let (b_high, b_low) = (b >> 32, b & LOW_MASK);
    let (high_by_low, low_by_high, low) = (a_high * b_low, a_low * b_high, a.wrapping_mul(b));
    // Long multiplication in base 2^32 finds the second digit of the product, `low >> 32`, and its
    // carry by adding three numbers:
    //
    //     (high_by_low & LOW_MASK) + (low_by_high & LOW_MASK) + (a_low * b_low >> 32)
    //         = (carry << 32) + (low >> 32)
    //
    // The digit is already known, so this can be solved for the carry. The third number is at most
    // `LOW_MASK`, and using that bound in its place adds less than 2^32, which the shift discards.
    let carry =
        ((high_by_low & LOW_MASK) + (low_by_high & LOW_MASK) + LOW_MASK - (low >> 32)) >> 32;
    let high = a_high * b_high + (high_by_low >> 32) + (low_by_high >> 32) + carry;
    WideProduct { high, low }
}

#[cfg(test)]
mod tests {
    use super::{mul_wide, mul_wide_portable};
    use crate::hash::mix;

    #[test]
    fn portable_matches_native() {
        let edge_cases = [0, 1, u64::MAX, u64::MAX - 1, 1 << 32, (1 << 32) - 1, 1 << 63];
        let random = (0..2_000).map(mix);
        for a in edge_cases.into_iter().chain(random) {
            for b in edge_cases.into_iter().chain([mix(a), a]) {
                let expected = u128::from(a) * u128::from(b);
                let product = mul_wide_portable(a, b);
                assert_eq!((product.high, product.low), ((expected >> 64) as u64, expected as u64));
                assert_eq!(mul_wide(a, b), mul_wide_portable(a, b));
            }
        }
    }
}
