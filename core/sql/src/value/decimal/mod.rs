//! Arbitrary-precision decimals with the semantics of PostgreSQL's NUMERIC.
//!
//! A value is `mantissa / 10^scale`. Mantissas beyond 64 bits are heap-allocated; `limit` bounds
//! the number of digits.

mod digits;
mod divide;
mod round;
mod text;

pub use round::Toward;

use crate::limit;
use crate::operator::Infix;
use crate::problem::{Outcome, Problem};
use alloc::borrow::Cow;
use alloc::format;
use alloc::rc::Rc;
use core::cmp::Ordering;
use digits::Digits;

#[derive(Clone, Debug)]
pub enum Decimal {
    /// Mantissa and scale.
    Short(i64, u16),
    Long(Rc<Long>),
}

#[derive(Debug)]
pub struct Long {
    negative: bool,
    digits: Digits,
    scale: u16,
}

fn ten(power: usize) -> Option<i128> {
    10_i128.checked_pow(u32::try_from(power).ok()?)
}

fn beyond() -> Problem {
    let most = limit::DIGITS;
    Problem::new(format!("this number has more than {most} digits before or behind its point"))
}

impl From<i64> for Decimal {
    fn from(number: i64) -> Self {
        Self::Short(number, 0)
    }
}

impl Decimal {
    pub fn new(parts: i128, scale: usize) -> Outcome<Self> {
        match (i64::try_from(parts), u16::try_from(scale)) {
            (Ok(parts), Ok(scale)) if usize::from(scale) <= limit::DIGITS => {
                Ok(Self::Short(parts, scale))
            }
            _ => Self::made(parts < 0, digits::of(parts.unsigned_abs()), scale),
        }
    }

    fn made(negative: bool, digits: Digits, scale: usize) -> Outcome<Self> {
        let before = digits::length(&digits).saturating_sub(scale);
        if scale > limit::DIGITS || before > limit::DIGITS {
            return Err(beyond());
        }
        let size = digits::short(&digits).and_then(|it| i128::try_from(it).ok());
        let parts = size.and_then(|it| i64::try_from(if negative { -it } else { it }).ok());
        Ok(match parts {
            Some(parts) => Self::Short(parts, scale as u16),
            None => Self::Long(Rc::new(Long { negative, digits, scale: scale as u16 })),
        })
    }

    #[must_use]
    pub fn scale(&self) -> usize {
        match self {
            Self::Short(_, scale) => usize::from(*scale),
            Self::Long(long) => usize::from(long.scale),
        }
    }

    #[must_use]
    pub fn is_negative(&self) -> bool {
        match self {
            Self::Short(parts, _) => *parts < 0,
            Self::Long(long) => long.negative,
        }
    }

    #[must_use]
    pub fn is_zero(&self) -> bool {
        matches!(self, Self::Short(0, _))
    }

    fn digits(&self) -> Cow<'_, [u32]> {
        match self {
            Self::Short(parts, _) => Cow::Owned(digits::of(parts.unsigned_abs().into())),
            Self::Long(long) => Cow::Borrowed(&long.digits),
        }
    }

    /// PostgreSQL's storage size: a header plus two bytes per four digits.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let count = match self {
            Self::Short(parts, _) => parts.unsigned_abs().checked_ilog10().map_or(0, |it| it + 1),
            Self::Long(long) => digits::length(&long.digits) as u32,
        };
        3 + 2 * u64::from(count.div_ceil(4))
    }

    #[must_use]
    pub fn negated(&self) -> Self {
        match self {
            Self::Short(parts, scale) if *parts != i64::MIN => Self::Short(-parts, *scale),
            _ => {
                let (negative, digits) = (!self.is_negative(), self.digits().into_owned());
                Self::Long(Rc::new(Long { negative, digits, scale: self.scale() as u16 }))
            }
        }
    }

    /// Arithmetic operators only. A divisor must be nonzero.
    pub fn operate(infix: Infix, one: &Self, other: &Self) -> Outcome<Self> {
        match infix {
            Infix::Add => one.plus(other),
            Infix::Subtract => one.plus(&other.negated()),
            Infix::Multiply => one.times(other),
            Infix::Divide => one.over(other),
            Infix::Modulo => one.rest(other),
            _ => Err(Problem::new(format!("{} takes whole numbers", infix.sign()))),
        }
    }

    /// Both mantissas at the larger scale, if they fit in 128 bits.
    fn level(&self, other: &Self) -> Option<(i128, i128, usize)> {
        let (Self::Short(one, scale), Self::Short(other, next)) = (self, other) else {
            return None;
        };
        let (one, other) = (i128::from(*one), i128::from(*other));
        let finest = usize::from(*scale.max(next));
        if scale == next {
            return Some((one, other, finest));
        }
        let raised = |parts: i128, scale: u16| parts.checked_mul(ten(finest - usize::from(scale))?);
        Some((raised(one, *scale)?, raised(other, *next)?, finest))
    }

    fn level_digits(&self, other: &Self) -> (Digits, Digits, usize) {
        let finest = self.scale().max(other.scale());
        let raised = |it: &Self| digits::raised(&it.digits(), finest - it.scale());
        (raised(self), raised(other), finest)
    }

    pub fn plus(&self, other: &Self) -> Outcome<Self> {
        if let Some((one, other, scale)) = self.level(other)
            && let Some(sum) = one.checked_add(other)
        {
            return Self::new(sum, scale);
        }
        let (size, more, scale) = self.level_digits(other);
        let (negative, turned) = (self.is_negative(), other.is_negative());
        if negative == turned {
            return Self::made(negative, digits::sum(&size, &more), scale);
        }
        if digits::order(&size, &more).is_lt() {
            return Self::made(turned, digits::difference(&more, &size), scale);
        }
        Self::made(negative, digits::difference(&size, &more), scale)
    }

    fn times(&self, other: &Self) -> Outcome<Self> {
        let scale = self.scale() + other.scale();
        if let (Self::Short(one, _), Self::Short(other, _)) = (self, other) {
            return Self::new(i128::from(*one) * i128::from(*other), scale);
        }
        let size = digits::product(&self.digits(), &other.digits());
        Self::made(self.is_negative() != other.is_negative(), size, scale)
    }
}

impl Ord for Decimal {
    /// Compares numerically: 1.0 equals 1.00.
    fn cmp(&self, other: &Self) -> Ordering {
        if let Some((one, other, _)) = self.level(other) {
            return one.cmp(&other);
        }
        match (self.is_negative(), other.is_negative()) {
            (true, false) => Ordering::Less,
            (false, true) => Ordering::Greater,
            (negative, _) => {
                let (one, other, _) = self.level_digits(other);
                let order = digits::order(&one, &other);
                if negative { order.reverse() } else { order }
            }
        }
    }
}

impl PartialOrd for Decimal {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Decimal {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Decimal {}
