//! Unsigned big integers: little-endian limbs in base 10^9, without leading zeros.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;
use core::cmp::Ordering;

pub(super) type Digits = Vec<u32>;

const LIMB_DIGITS: usize = 9;
const BASE: u64 = 1_000_000_000;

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

/// The number, if it has no more than 36 digits.
pub(super) fn to_u128(digits: &[u32]) -> Option<u128> {
    let next = |number: u128, it: &u32| number * u128::from(BASE) + u128::from(*it);
    (digits.len() <= 4).then(|| digits.iter().rev().fold(0, next))
}

pub(super) fn parse(text: &str) -> Digits {
    let groups = text.as_bytes().rchunks(LIMB_DIGITS);
    let value =
        |group: &[u8]| group.iter().fold(0, |result, it| result * 10 + u32::from(it - b'0'));
    trimmed(groups.map(value).collect())
}

/// Zero yields the empty string.
pub(super) fn to_text(digits: &[u32]) -> String {
    let mut groups = digits.iter().rev();
    let mut text = groups.next().map_or_else(String::new, ToString::to_string);
    groups.for_each(|it| text += &format!("{it:09}"));
    text
}

pub(super) fn digit_count(digits: &[u32]) -> usize {
    let highest = digits.last().map_or(0, |it| it.checked_ilog10().unwrap_or(0) as usize + 1);
    digits.len().saturating_sub(1) * LIMB_DIGITS + highest
}

pub(super) fn compare(one: &[u32], other: &[u32]) -> Ordering {
    one.len().cmp(&other.len()).then_with(|| one.iter().rev().cmp(other.iter().rev()))
}

pub(super) fn sum(one: &[u32], other: &[u32]) -> Digits {
    let mut result = Digits::with_capacity(one.len().max(other.len()) + 1);
    let mut carry = 0;
    for pos in 0..one.len().max(other.len()) {
        carry += u64::from(one.get(pos).copied().unwrap_or(0));
        carry += u64::from(other.get(pos).copied().unwrap_or(0));
        result.push((carry % BASE) as u32);
        carry /= BASE;
    }
    result.push(carry as u32);
    trimmed(result)
}

pub(super) fn difference(greater: &[u32], other: &[u32]) -> Digits {
    let mut remainder = greater.to_vec();
    let mut borrowed = 0;
    for (pos, digit) in remainder.iter_mut().enumerate() {
        let less = u64::from(other.get(pos).copied().unwrap_or(0)) + borrowed;
        borrowed = u64::from(u64::from(*digit) < less);
        *digit = (u64::from(*digit) + borrowed * BASE - less) as u32;
    }
    trimmed(remainder)
}

pub(super) fn product(one: &[u32], other: &[u32]) -> Digits {
    let mut result = vec![0; one.len() + other.len()];
    for (pos, digit) in one.iter().enumerate() {
        let mut carry = 0;
        for (offset, other) in other.iter().enumerate() {
            carry += u64::from(*digit) * u64::from(*other) + u64::from(result[pos + offset]);
            result[pos + offset] = (carry % BASE) as u32;
            carry /= BASE;
        }
        result[pos + other.len()] = carry as u32;
    }
    trimmed(result)
}

pub(super) fn mul_pow10(digits: &[u32], exponent: usize) -> Digits {
    let mut result = vec![0; exponent / LIMB_DIGITS];
    result.extend(product(digits, &[10_u32.pow((exponent % LIMB_DIGITS) as u32)]));
    trimmed(result)
}

/// A zero divisor yields quotient 0.
pub(super) fn div_rem(digits: &[u32], divisor: &[u32]) -> (Digits, Digits) {
    if let [divisor] = divisor {
        return div_rem_limb(digits, *divisor);
    }
    if divisor.is_empty() || compare(digits, divisor).is_lt() {
        return (Digits::new(), digits.to_vec());
    }
    // Knuth's Algorithm D (TAOCP 4.3.1): after normalization, an estimate is at most 2 too high.
    let normalizer = (BASE / (u64::from(divisor[divisor.len() - 1]) + 1)) as u32;
    let (mut remainder, divisor) = (product(digits, &[normalizer]), product(divisor, &[normalizer]));
    let width = divisor.len();
    remainder.resize(digits.len() + 1, 0);
    let (first, second) = (u64::from(divisor[width - 1]), u64::from(divisor[width - 2]));
    let mut quotient = vec![0; remainder.len() - width];
    for pos in (0..quotient.len()).rev() {
        let upper =
            u64::from(remainder[pos + width]) * BASE + u64::from(remainder[pos + width - 1]);
        let (mut guess, mut left) = (upper / first, upper % first);
        while guess >= BASE || guess * second > left * BASE + u64::from(remainder[pos + width - 2])
        {
            guess -= 1;
            left += first;
            if left >= BASE {
                break;
            }
        }
        if !sub_mul(&mut remainder[pos..=pos + width], &divisor, guess) {
            // Still one too high: add the divisor back.
            guess -= 1;
            let mut carry = 0;
            for (digit, more) in remainder[pos..=pos + width].iter_mut().zip(divisor.iter().chain(&[0]))
            {
                carry += u64::from(*digit) + u64::from(*more);
                *digit = (carry % BASE) as u32;
                carry /= BASE;
            }
        }
        quotient[pos] = guess as u32;
    }
    (trimmed(quotient), div_rem_limb(&trimmed(remainder), normalizer).0)
}

/// Subtracts `divisor * quotient` in place; returns false on underflow.
fn sub_mul(remainder: &mut [u32], divisor: &[u32], quotient: u64) -> bool {
    let mut borrow = 0;
    for (digit, less) in remainder.iter_mut().zip(divisor.iter().chain(&[0])) {
        borrow += u64::from(*less) * quotient;
        let less = borrow % BASE;
        borrow /= BASE;
        if u64::from(*digit) < less {
            borrow += 1;
            *digit += BASE as u32;
        }
        *digit -= less as u32;
    }
    borrow == 0
}

fn div_rem_limb(digits: &[u32], divisor: u32) -> (Digits, Digits) {
    let (mut quotient, mut remainder) = (digits.to_vec(), 0);
    for digit in quotient.iter_mut().rev() {
        let upper = remainder * BASE + u64::from(*digit);
        *digit = (upper / u64::from(divisor)) as u32;
        remainder = upper % u64::from(divisor);
    }
    (trimmed(quotient), from_u128(remainder.into()))
}

#[cfg(test)]
mod tests {
    use super::{
        Digits, compare, difference, digit_count, div_rem, from_u128, mul_pow10, parse, product,
        sum, to_text,
    };
    use shardlab_base::Rng;

    /// Favors extreme limbs, which exercise the quotient correction.
    fn random_digits(rng: &mut Rng, max_limbs: u64) -> Digits {
        let digit = |rng: &mut Rng| match rng.below(4) {
            0 => 0,
            1 => 999_999_999,
            2 => 500_000_000 - rng.below(2) as u32,
            _ => rng.below(1_000_000_000) as u32,
        };
        super::trimmed((0..rng.below(max_limbs)).map(|_| digit(rng)).collect())
    }

    #[test]
    fn division_round_trips() {
        let mut rng = Rng::derive(7, 0);
        for _ in 0..50_000 {
            let (number, divisor) = (random_digits(&mut rng, 9), random_digits(&mut rng, 6));
            if divisor.is_empty() {
                continue;
            }
            let (quotient, remainder) = div_rem(&number, &divisor);
            assert!(compare(&remainder, &divisor).is_lt(), "{number:?} / {divisor:?}");
            assert_eq!(sum(&product(&quotient, &divisor), &remainder), number, "{number:?} / {divisor:?}");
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
