//! Exact numbers, as PostgreSQL's NUMERIC has them: as many digits as are needed, and what operators make of them.
//!
//! A number is a whole number of parts, and its scale says how small these are: 2 means hundredths. Most fit into 64
//! bits; longer ones lie apart. `limit::DIGITS` says how many digits there may be.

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

/// An exact number with its scale.
#[derive(Clone, Debug)]
pub enum Decimal {
    /// So many parts, and the scale.
    Short(i64, u16),
    /// What does not fit there.
    Long(Rc<Long>),
}

/// A number that takes more than 64 bits.
#[derive(Debug)]
pub struct Long {
    negative: bool,
    digits: Digits,
    scale: u16,
}

/// Ten to the power of some scale, if 128 bits hold it.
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
    /// So many parts of a scale.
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

    /// How many digits stand behind the point.
    #[must_use]
    pub fn scale(&self) -> usize {
        match self {
            Self::Short(_, scale) => usize::from(*scale),
            Self::Long(long) => usize::from(long.scale),
        }
    }

    /// Whether it is less than 0.
    #[must_use]
    pub fn is_negative(&self) -> bool {
        match self {
            Self::Short(parts, _) => *parts < 0,
            Self::Long(long) => long.negative,
        }
    }

    /// Whether it is 0.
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

    /// How many bytes PostgreSQL takes for it: two for four digits, and some that say how long it is.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let count = match self {
            Self::Short(parts, _) => parts.unsigned_abs().checked_ilog10().map_or(0, |it| it + 1),
            Self::Long(long) => digits::length(&long.digits) as u32,
        };
        3 + 2 * u64::from(count.div_ceil(4))
    }

    /// With its sign turned.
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

    /// What an operator makes of two numbers; it takes those that reckon. The second one is not 0 if it divides.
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

    /// Both as parts of the finer scale, if 128 bits hold them.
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

    /// The sizes of both as parts of the finer scale.
    fn level_digits(&self, other: &Self) -> (Digits, Digits, usize) {
        let finest = self.scale().max(other.scale());
        let raised = |it: &Self| digits::raised(&it.digits(), finest - it.scale());
        (raised(self), raised(other), finest)
    }

    /// Both together; the finer scale stays.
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
    /// By what they are worth: 1.0 and 1.00 are equal.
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
