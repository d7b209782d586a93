//! Unsigned big integers: little-endian limbs in base 10^9, without leading zeros.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;
use core::cmp::Ordering;

pub(super) type Digits = Vec<u32>;

const WIDTH: usize = 9;
const BASE: u64 = 1_000_000_000;

fn trimmed(mut digits: Digits) -> Digits {
    while digits.last() == Some(&0) {
        digits.pop();
    }
    digits
}

pub(super) fn of(mut number: u128) -> Digits {
    let mut digits = Digits::new();
    while number > 0 {
        digits.push((number % u128::from(BASE)) as u32);
        number /= u128::from(BASE);
    }
    digits
}

/// The number, if it has no more than 36 digits.
pub(super) fn short(digits: &[u32]) -> Option<u128> {
    let next = |number: u128, it: &u32| number * u128::from(BASE) + u128::from(*it);
    (digits.len() <= 4).then(|| digits.iter().rev().fold(0, next))
}

pub(super) fn read(text: &str) -> Digits {
    let groups = text.as_bytes().rchunks(WIDTH);
    let value = |group: &[u8]| group.iter().fold(0, |all, it| all * 10 + u32::from(it - b'0'));
    trimmed(groups.map(value).collect())
}

/// Zero yields the empty string.
pub(super) fn text(digits: &[u32]) -> String {
    let mut groups = digits.iter().rev();
    let mut text = groups.next().map_or_else(String::new, ToString::to_string);
    groups.for_each(|it| text += &format!("{it:09}"));
    text
}

pub(super) fn length(digits: &[u32]) -> usize {
    let highest = digits.last().map_or(0, |it| it.checked_ilog10().unwrap_or(0) as usize + 1);
    digits.len().saturating_sub(1) * WIDTH + highest
}

pub(super) fn order(one: &[u32], other: &[u32]) -> Ordering {
    one.len().cmp(&other.len()).then_with(|| one.iter().rev().cmp(other.iter().rev()))
}

pub(super) fn sum(one: &[u32], other: &[u32]) -> Digits {
    let mut all = Digits::with_capacity(one.len().max(other.len()) + 1);
    let mut carry = 0;
    for at in 0..one.len().max(other.len()) {
        carry += u64::from(one.get(at).copied().unwrap_or(0));
        carry += u64::from(other.get(at).copied().unwrap_or(0));
        all.push((carry % BASE) as u32);
        carry /= BASE;
    }
    all.push(carry as u32);
    trimmed(all)
}

pub(super) fn difference(greater: &[u32], other: &[u32]) -> Digits {
    let mut rest = greater.to_vec();
    let mut borrowed = 0;
    for (at, digit) in rest.iter_mut().enumerate() {
        let less = u64::from(other.get(at).copied().unwrap_or(0)) + borrowed;
        borrowed = u64::from(u64::from(*digit) < less);
        *digit = (u64::from(*digit) + borrowed * BASE - less) as u32;
    }
    trimmed(rest)
}

pub(super) fn product(one: &[u32], other: &[u32]) -> Digits {
    let mut all = vec![0; one.len() + other.len()];
    for (at, digit) in one.iter().enumerate() {
        let mut carry = 0;
        for (by, other) in other.iter().enumerate() {
            carry += u64::from(*digit) * u64::from(*other) + u64::from(all[at + by]);
            all[at + by] = (carry % BASE) as u32;
            carry /= BASE;
        }
        all[at + other.len()] = carry as u32;
    }
    trimmed(all)
}

pub(super) fn raised(digits: &[u32], by: usize) -> Digits {
    let mut all = vec![0; by / WIDTH];
    all.extend(product(digits, &[10_u32.pow((by % WIDTH) as u32)]));
    trimmed(all)
}

/// A zero divisor yields quotient 0.
pub(super) fn divided(digits: &[u32], by: &[u32]) -> (Digits, Digits) {
    if let [by] = by {
        return by_one(digits, *by);
    }
    if by.is_empty() || order(digits, by).is_lt() {
        return (Digits::new(), digits.to_vec());
    }
    // Knuth's Algorithm D (TAOCP 4.3.1): after normalization, each guess is at most two too high.
    let great = (BASE / (u64::from(by[by.len() - 1]) + 1)) as u32;
    let (mut rest, by) = (product(digits, &[great]), product(by, &[great]));
    let width = by.len();
    rest.resize(digits.len() + 1, 0);
    let (first, second) = (u64::from(by[width - 1]), u64::from(by[width - 2]));
    let mut times = vec![0; rest.len() - width];
    for at in (0..times.len()).rev() {
        let upper = u64::from(rest[at + width]) * BASE + u64::from(rest[at + width - 1]);
        let (mut guess, mut left) = (upper / first, upper % first);
        while guess >= BASE || guess * second > left * BASE + u64::from(rest[at + width - 2]) {
            guess -= 1;
            left += first;
            if left >= BASE {
                break;
            }
        }
        if !takes(&mut rest[at..=at + width], &by, guess) {
            // Still one too high: add the divisor back.
            guess -= 1;
            let mut carry = 0;
            for (digit, more) in rest[at..=at + width].iter_mut().zip(by.iter().chain(&[0])) {
                carry += u64::from(*digit) + u64::from(*more);
                *digit = (carry % BASE) as u32;
                carry /= BASE;
            }
        }
        times[at] = guess as u32;
    }
    (trimmed(times), by_one(&trimmed(rest), great).0)
}

/// Subtracts `by * quotient` in place; returns false on underflow.
fn takes(rest: &mut [u32], by: &[u32], times: u64) -> bool {
    let mut owed = 0;
    for (digit, less) in rest.iter_mut().zip(by.iter().chain(&[0])) {
        owed += u64::from(*less) * times;
        let less = owed % BASE;
        owed /= BASE;
        if u64::from(*digit) < less {
            owed += 1;
            *digit += BASE as u32;
        }
        *digit -= less as u32;
    }
    owed == 0
}

fn by_one(digits: &[u32], by: u32) -> (Digits, Digits) {
    let (mut times, mut rest) = (digits.to_vec(), 0);
    for digit in times.iter_mut().rev() {
        let upper = rest * BASE + u64::from(*digit);
        *digit = (upper / u64::from(by)) as u32;
        rest = upper % u64::from(by);
    }
    (trimmed(times), of(rest.into()))
}

#[cfg(test)]
mod tests {
    use super::{Digits, difference, divided, length, of, order, product, raised, read, sum, text};
    use shardlab_base::Rng;

    /// Favors extreme limbs, which exercise the quotient correction.
    fn drawn(random: &mut Rng, most: u64) -> Digits {
        let digit = |random: &mut Rng| match random.below(4) {
            0 => 0,
            1 => 999_999_999,
            2 => 500_000_000 - random.below(2) as u32,
            _ => random.below(1_000_000_000) as u32,
        };
        super::trimmed((0..random.below(most)).map(|_| digit(random)).collect())
    }

    #[test]
    fn what_is_divided_comes_together_again() {
        let mut random = Rng::derive(7, 0);
        for _ in 0..50_000 {
            let (number, by) = (drawn(&mut random, 9), drawn(&mut random, 6));
            if by.is_empty() {
                continue;
            }
            let (times, rest) = divided(&number, &by);
            assert!(order(&rest, &by).is_lt(), "{number:?} by {by:?}");
            assert_eq!(sum(&product(&times, &by), &rest), number, "{number:?} by {by:?}");
            let all = sum(&number, &by);
            assert_eq!(difference(&all, &by), number);
        }
    }

    #[test]
    fn digits_are_read_and_written() {
        for said in ["7", "1000000000", "90000000000000000001", "123456789012345678901234567890"] {
            let digits = read(said);
            assert_eq!((text(&digits).as_str(), length(&digits)), (said, said.len()));
            assert_eq!(text(&raised(&digits, 13)), alloc::format!("{said}0000000000000"));
        }
        assert_eq!((read("000"), of(0)), (Digits::new(), Digits::new()));
        assert_eq!(of(123_456_789_012), [456_789_012, 123]);
    }
}
