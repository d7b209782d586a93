//! Decimal division and remainder.

use super::{Decimal, digits, ten};
use crate::limit;
use crate::problem::Outcome;

const LEAST: i64 = 16;

impl Decimal {
    /// The leading digit and its weight in PostgreSQL's base 10,000.
    fn first(&self) -> (u64, i64) {
        let digits = self.digits();
        let Some((highest, rest)) = digits.split_last() else { return (0, 0) };
        let (mut lead, mut length) = (u64::from(*highest), highest.ilog10() + 1);
        if let Some(next) = rest.last() {
            (lead, length) = (lead * 1_000_000_000 + u64::from(*next), length + 9);
        }
        let power = digits::length(&digits) as i64 - 1 - self.scale() as i64;
        let place = power.div_euclid(4);
        let wanted = (power - 4 * place + 1) as u32;
        let first = if length > wanted {
            lead / 10_u64.pow(length - wanted)
        } else {
            lead * 10_u64.pow(wanted - length)
        };
        (first, place)
    }

    /// At least 16 significant digits and the scale of either operand, as in PostgreSQL.
    fn scale_over(&self, other: &Self) -> usize {
        let ((one, place), (by, below)) = (self.first(), other.first());
        let place = place - below - i64::from(one <= by);
        let scale = usize::try_from(LEAST - 4 * place).unwrap_or(0);
        scale.max(self.scale()).max(other.scale()).min(limit::DIGITS)
    }

    /// Rounds half away from zero. `other` must be nonzero.
    pub(super) fn over(&self, other: &Self) -> Outcome<Self> {
        let scale = self.scale_over(other);
        let more = scale + other.scale() - self.scale();
        if let (Self::Short(one, _), Self::Short(by, _)) = (self, other)
            && let Some(one) = ten(more).and_then(|it| it.checked_mul((*one).into()))
        {
            let by = i128::from(*by);
            let (times, rest) = (one / by, one % by);
            let is_up = 2 * rest.unsigned_abs() >= by.unsigned_abs();
            let step = if (one < 0) == (by < 0) { 1 } else { -1 };
            return Self::new(times + if is_up { step } else { 0 }, scale);
        }
        let by = other.digits();
        let (mut times, rest) = digits::divided(&digits::raised(&self.digits(), more), &by);
        if digits::order(&digits::sum(&rest, &rest), &by).is_ge() {
            times = digits::sum(&times, &[1]);
        }
        Self::made(self.is_negative() != other.is_negative(), times, scale)
    }

    /// `other` must be nonzero.
    pub(super) fn rest(&self, other: &Self) -> Outcome<Self> {
        if let Some((one, other, scale)) = self.level(other) {
            return Self::new(one % other, scale);
        }
        let (one, by, scale) = self.level_digits(other);
        Self::made(self.is_negative(), digits::divided(&one, &by).1, scale)
    }
}
