//! 64 x 64 to 128-bit multiplication.

/// The high and the low half of a product.
#[must_use]
#[inline(always)]
pub fn product(one: u64, two: u64) -> (u64, u64) {
    #[cfg(target_arch = "wasm32")]
    return by_halves(one, two);
    #[cfg(not(target_arch = "wasm32"))]
    {
        let product = u128::from(one) * u128::from(two);
        ((product >> 64) as u64, product as u64)
    }
}

/// Avoids the slow 128-bit library call on wasm32. LLVM recognizes schoolbook multiplication and
/// would restore that call, so the carry is derived from the low half instead.
#[cfg(any(test, target_arch = "wasm32"))]
#[inline(always)]
fn by_halves(one: u64, two: u64) -> (u64, u64) {
    const LOW: u64 = u32::MAX as u64;
    let (one_high, one_low) = (one >> 32, one & LOW);
    let (two_high, two_low) = (two >> 32, two & LOW);
    let (left, right, low) = (one_high * two_low, one_low * two_high, one.wrapping_mul(two));
    let carry = ((left & LOW) + (right & LOW) + LOW - (low >> 32)) >> 32;
    (one_high * two_high + (left >> 32) + (right >> 32) + carry, low)
}

#[cfg(test)]
mod tests {
    use super::{by_halves, product};
    use crate::hash::mix;

    #[test]
    fn both_ways_give_the_same() {
        let some = [0, 1, u64::MAX, u64::MAX - 1, 1 << 32, (1 << 32) - 1, 1 << 63];
        let drawn = (0..2_000).map(mix);
        for one in some.into_iter().chain(drawn) {
            for two in some.into_iter().chain([mix(one), one]) {
                let whole = u128::from(one) * u128::from(two);
                assert_eq!(by_halves(one, two), ((whole >> 64) as u64, whole as u64));
                assert_eq!(product(one, two), by_halves(one, two));
            }
        }
    }
}
