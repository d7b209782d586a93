//! Unsigned big integers, which hold the magnitudes of decimals.
//!
//! A number is a list of *limbs* in base 10^9, with the least significant first. For example,
//! 123,456,789,012 is `[456_789_012, 123]`. A decimal base makes printing and scaling by powers of
//! ten cheap, and the product of two limbs still fits in 64 bits. The operations are those taught
//! at school, with a limb in place of a digit.
//!
//! Invariant: the last limb is not zero, so zero has no limbs.

use alloc::string::{String, ToString};
use alloc::vec::Vec;
use alloc::{format, vec};
use core::cmp::Ordering;

/// The limbs of one number.
pub(super) type Digits = Vec<u32>;

/// The result of a division of big integers.
pub(super) struct Division {
    pub(super) quotient: Digits,
    pub(super) remainder: Digits,
}

pub(super) const LIMB_DIGITS: usize = 9;
pub(super) const BASE: u64 = 1_000_000_000;

fn trimmed(mut digits: Digits) -> Digits {
    while digits.last() == Some(&0) {
        digits.pop();
    }
    digits
}

pub(super) fn from_u128(mut number: u128) -> Digits {
    let mut digits = Digits::new();
    while number > 0 {
        digits.push((number % u128::from(BASE)) as u32);
        number /= u128::from(BASE);
    }
    digits
}

/// The number, if it has no more than four limbs (36 decimal digits).
pub(super) fn to_u128(digits: &[u32]) -> Option<u128> {
    let append_limb = |number: u128, limb: &u32| number * u128::from(BASE) + u128::from(*limb);
    (digits.len() <= 4).then(|| digits.iter().rev().fold(0, append_limb))
}

/// `text` must consist of decimal digits.
pub(super) fn parse(text: &str) -> Digits {
    let groups = text.as_bytes().rchunks(LIMB_DIGITS);
    let value =
        |group: &[u8]| group.iter().fold(0, |result, digit| result * 10 + u32::from(digit - b'0'));
    trimmed(groups.map(value).collect())
}

/// The decimal digits of the number. Zero yields the empty string.
pub(super) fn to_text(digits: &[u32]) -> String {
    let mut groups = digits.iter().rev();
    let mut text = groups.next().map_or_else(String::new, ToString::to_string);
    groups.for_each(|limb| text += &format!("{limb:09}"));
    text
}

/// The number of decimal digits, not of limbs.
pub(super) fn digit_count(digits: &[u32]) -> usize {
    let top_limb_digits =
        digits.last().map_or(0, |limb| limb.checked_ilog10().unwrap_or(0) as usize + 1);
    digits.len().saturating_sub(1) * LIMB_DIGITS + top_limb_digits
}

pub(super) fn compare(left: &[u32], right: &[u32]) -> Ordering {
    left.len().cmp(&right.len()).then_with(|| left.iter().rev().cmp(right.iter().rev()))
}

pub(super) fn sum(left: &[u32], right: &[u32]) -> Digits {
    let mut result = Digits::with_capacity(left.len().max(right.len()) + 1);
    let mut carry = 0;
    for pos in 0..left.len().max(right.len()) {
        carry += u64::from(left.get(pos).copied().unwrap_or(0));
        carry += u64::from(right.get(pos).copied().unwrap_or(0));
        result.push((carry % BASE) as u32);
        carry /= BASE;
    }
    result.push(carry as u32);
    trimmed(result)
}

/// The number to subtract must not exceed `minuend`.
pub(super) fn difference(minuend: &[u32], subtrahend_limbs: &[u32]) -> Digits {
    let mut result = minuend.to_vec();
    let mut borrow = 0;
    for (pos, limb) in result.iter_mut().enumerate() {
        let subtrahend = u64::from(subtrahend_limbs.get(pos).copied().unwrap_or(0)) + borrow;
        borrow = u64::from(u64::from(*limb) < subtrahend);
        *limb = (u64::from(*limb) + borrow * BASE - subtrahend) as u32;
    }
    trimmed(result)
}

pub(super) fn product(left: &[u32], right: &[u32]) -> Digits {
    let mut result = vec![0; left.len() + right.len()];
    for (pos, limb) in left.iter().enumerate() {
        let mut carry = 0;
        for (right_pos, right) in right.iter().enumerate() {
            carry += u64::from(*limb) * u64::from(*right) + u64::from(result[pos + right_pos]);
            result[pos + right_pos] = (carry % BASE) as u32;
            carry /= BASE;
        }
        result[pos + right.len()] = carry as u32;
    }
    trimmed(result)
}

pub(super) fn mul_pow10(digits: &[u32], exponent: usize) -> Digits {
    let mut result = vec![0; exponent / LIMB_DIGITS];
    result.extend(product(digits, &[10_u32.pow((exponent % LIMB_DIGITS) as u32)]));
    trimmed(result)
}

pub(super) fn div_pow10(digits: &[u32], exponent: usize) -> Digits {
    let high_limbs = digits.get(exponent / LIMB_DIGITS..).unwrap_or_default();
    div_rem_limb(high_limbs, 10_u32.pow((exponent % LIMB_DIGITS) as u32)).quotient
}

/// Long division, by Knuth's Algorithm D (TAOCP 4.3.1). A zero divisor yields the quotient 0.
///
/// As on paper, each step guesses one limb of the quotient from the leading limbs, and subtracts
/// that multiple of the divisor from the remainder.
pub(super) fn div_rem(digits: &[u32], divisor: &[u32]) -> Division {
    if let [divisor] = divisor {
        return div_rem_limb(digits, *divisor);
    }
    if divisor.is_empty() || compare(digits, divisor).is_lt() {
        return Division { quotient: Digits::new(), remainder: digits.to_vec() };
    }
    // Scale both operands so that the divisor's top limb is at least `BASE / 2`. A quotient limb
    // that is estimated from the top limbs is then at most 2 too high.
    let normalizer = (BASE / (u64::from(divisor[divisor.len() - 1]) + 1)) as u32;
    let mut remainder = product(digits, &[normalizer]);
    let divisor = product(divisor, &[normalizer]);
    let width = divisor.len();
    remainder.resize(digits.len() + 1, 0);
    let mut quotient = vec![0; remainder.len() - width];
    for pos in (0..quotient.len()).rev() {
        let mut estimate = estimate_quotient_limb(&remainder[pos..=pos + width], &divisor);
        if !sub_mul(&mut remainder[pos..=pos + width], &divisor, estimate) {
            // The estimate was still one too high.
            estimate -= 1;
            add_back(&mut remainder[pos..=pos + width], &divisor);
        }
        quotient[pos] = estimate as u32;
    }
    let remainder = div_rem_limb(&trimmed(remainder), normalizer).quotient;
    Division { quotient: trimmed(quotient), remainder }
}

/// Estimates `remainder / divisor` from their leading limbs. The result is exact or one too high.
/// `divisor` must be scaled as in `div_rem`, and `remainder` must be one limb longer.
fn estimate_quotient_limb(remainder: &[u32], divisor: &[u32]) -> u64 {
    let width = divisor.len();
    let (divisor_top, divisor_second) =
        (u64::from(divisor[width - 1]), u64::from(divisor[width - 2]));
    let partial_dividend = u64::from(remainder[width]) * BASE + u64::from(remainder[width - 1]);
    let mut estimate = partial_dividend / divisor_top;
    let mut estimate_remainder = partial_dividend % divisor_top;
    // The divisor's second limb exposes almost every estimate that is too high.
    while estimate >= BASE
        || estimate * divisor_second > estimate_remainder * BASE + u64::from(remainder[width - 2])
    {
        estimate -= 1;
        estimate_remainder += divisor_top;
        if estimate_remainder >= BASE {
            break;
        }
    }
    estimate
}

/// Adds `divisor` in place after `sub_mul` has underflowed. The final carry cancels that borrow.
fn add_back(remainder: &mut [u32], divisor: &[u32]) {
    let mut carry = 0;
    for (limb, divisor_limb) in remainder.iter_mut().zip(divisor.iter().chain(&[0])) {
        carry += u64::from(*limb) + u64::from(*divisor_limb);
        *limb = (carry % BASE) as u32;
        carry /= BASE;
    }
}

/// Subtracts `divisor * quotient` in place; returns false on underflow.
fn sub_mul(remainder: &mut [u32], divisor: &[u32], quotient: u64) -> bool {
    let mut borrow = 0;
    for (limb, divisor_limb) in remainder.iter_mut().zip(divisor.iter().chain(&[0])) {
        borrow += u64::from(*divisor_limb) * quotient;
        let subtrahend = borrow % BASE;
        borrow /= BASE;
        if u64::from(*limb) < subtrahend {
            borrow += 1;
            *limb += BASE as u32;
        }
        *limb -= subtrahend as u32;
    }
    borrow == 0
}

fn div_rem_limb(digits: &[u32], divisor: u32) -> Division {
    let mut quotient = digits.to_vec();
    let mut remainder = 0;
    for limb in quotient.iter_mut().rev() {
        let partial_dividend = remainder * BASE + u64::from(*limb);
        *limb = (partial_dividend / u64::from(divisor)) as u32;
        remainder = partial_dividend % u64::from(divisor);
    }
    Division { quotient: trimmed(quotient), remainder: from_u128(remainder.into()) }
}

#[cfg(test)]
mod tests {
    use super::{
        Digits, Division, compare, difference, digit_count, div_rem, from_u128, mul_pow10, parse,
        product, sum, to_text,
    };
    use shardlab_base::Rng;

    /// Favors extreme limbs, which exercise the quotient correction.
    fn random_digits(rng: &mut Rng, limb_count_bound: u64) -> Digits {
        let limb = |rng: &mut Rng| match rng.below(4) {
            0 => 0,
            1 => 999_999_999,
            2 => 500_000_000 - rng.below(2) as u32,
            _ => rng.below(1_000_000_000) as u32,
        };
        super::trimmed((0..rng.below(limb_count_bound)).map(|_| limb(rng)).collect())
    }

    #[test]
    fn division_round_trips() {
        let mut rng = Rng::derive(7, 0);
        for _ in 0..50_000 {
            let number = random_digits(&mut rng, 9);
            let divisor = random_digits(&mut rng, 6);
            if divisor.is_empty() {
                continue;
            }
            let Division { quotient, remainder } = div_rem(&number, &divisor);
            assert!(compare(&remainder, &divisor).is_lt(), "{number:?} / {divisor:?}");
            assert_eq!(
                sum(&product(&quotient, &divisor), &remainder),
                number,
                "{number:?} / {divisor:?}"
            );
            let result = sum(&number, &divisor);
            assert_eq!(difference(&result, &divisor), number);
        }
    }

    #[test]
    fn text_round_trips() {
        for input in ["7", "1000000000", "90000000000000000001", "123456789012345678901234567890"] {
            let digits = parse(input);
            assert_eq!((to_text(&digits).as_str(), digit_count(&digits)), (input, input.len()));
            assert_eq!(to_text(&mul_pow10(&digits, 13)), alloc::format!("{input}0000000000000"));
        }
        assert_eq!((parse("000"), from_u128(0)), (Digits::new(), Digits::new()));
        assert_eq!(from_u128(123_456_789_012), [456_789_012, 123]);
    }
}
