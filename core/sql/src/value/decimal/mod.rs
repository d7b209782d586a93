//! Arbitrary-precision decimals with the semantics of PostgreSQL's NUMERIC.
//!
//! A value is `mantissa / 10^scale`. Mantissas beyond 64 bits are heap-allocated; `limits` bounds
//! the number of digits.

mod digits;
mod divide;
mod round;
mod text;

pub use round::RoundingMode;

use crate::SqlState;
use crate::error::{SqlError, SqlResult};
use crate::limits;
use crate::operator::BinaryOp;
use alloc::borrow::Cow;
use alloc::format;
use alloc::rc::Rc;
use core::cmp::Ordering;
use digits::Digits;

#[derive(Clone, Debug)]
pub enum Decimal {
    /// The mantissa fits in 64 bits.
    Short(i64, u16),
    Long(Rc<Long>),
}

#[derive(Debug)]
pub struct Long {
    negative: bool,
    digits: Digits,
    scale: u16,
}

fn pow10(power: usize) -> Option<i128> {
    10_i128.checked_pow(u32::try_from(power).ok()?)
}

fn overflow_error() -> SqlError {
    let max_digits = limits::MAX_NUMERIC_DIGITS;
    SqlError::new(SqlState::NumericValueOutOfRange, format!(
        "value overflows numeric format: more than {max_digits} digits before or after the \
         decimal point"
    ))
}

impl From<i64> for Decimal {
    fn from(number: i64) -> Self {
        Self::Short(number, 0)
    }
}

impl Decimal {
    pub fn new(mantissa: i128, scale: usize) -> SqlResult<Self> {
        match (i64::try_from(mantissa), u16::try_from(scale)) {
            (Ok(mantissa), Ok(scale)) if usize::from(scale) <= limits::MAX_NUMERIC_DIGITS => {
                Ok(Self::Short(mantissa, scale))
            }
            _ => Self::from_digits(mantissa < 0, digits::from_u128(mantissa.unsigned_abs()), scale),
        }
    }

    fn from_digits(negative: bool, digits: Digits, scale: usize) -> SqlResult<Self> {
        let before = digits::digit_count(&digits).saturating_sub(scale);
        if scale > limits::MAX_NUMERIC_DIGITS || before > limits::MAX_NUMERIC_DIGITS {
            return Err(overflow_error());
        }
        let magnitude = digits::to_u128(&digits).and_then(|it| i128::try_from(it).ok());
        let mantissa = magnitude.and_then(|it| i64::try_from(if negative { -it } else { it }).ok());
        Ok(match mantissa {
            Some(mantissa) => Self::Short(mantissa, scale as u16),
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
            Self::Short(mantissa, _) => *mantissa < 0,
            Self::Long(long) => long.negative,
        }
    }

    #[must_use]
    pub fn is_zero(&self) -> bool {
        matches!(self, Self::Short(0, _))
    }

    fn digits(&self) -> Cow<'_, [u32]> {
        match self {
            Self::Short(mantissa, _) => {
                Cow::Owned(digits::from_u128(mantissa.unsigned_abs().into()))
            }
            Self::Long(long) => Cow::Borrowed(&long.digits),
        }
    }

    /// PostgreSQL's storage size: a header plus two bytes per four digits.
    #[must_use]
    pub fn size_bytes(&self) -> u64 {
        let count = match self {
            Self::Short(mantissa, _) => {
                mantissa.unsigned_abs().checked_ilog10().map_or(0, |it| it + 1)
            }
            Self::Long(long) => digits::digit_count(&long.digits) as u32,
        };
        3 + 2 * u64::from(count.div_ceil(4))
    }

    #[must_use]
    pub fn negated(&self) -> Self {
        match self {
            Self::Short(mantissa, scale) if *mantissa != i64::MIN => Self::Short(-mantissa, *scale),
            _ => {
                let (negative, digits) = (!self.is_negative(), self.digits().into_owned());
                Self::Long(Rc::new(Long { negative, digits, scale: self.scale() as u16 }))
            }
        }
    }

    /// Arithmetic operators only. A divisor must be nonzero.
    pub fn binary_op(infix: BinaryOp, one: &Self, other: &Self) -> SqlResult<Self> {
        match infix {
            BinaryOp::Add => one.try_add(other),
            BinaryOp::Subtract => one.try_add(&other.negated()),
            BinaryOp::Multiply => one.try_mul(other),
            BinaryOp::Divide => one.divide(other),
            BinaryOp::Modulo => one.remainder(other),
            _ => Err(SqlError::new(SqlState::UndefinedFunction, format!("operator {} requires integer operands", infix.symbol()))),
        }
    }

    /// Both mantissas at the larger scale, if they fit in 128 bits.
    fn align(&self, other: &Self) -> Option<(i128, i128, usize)> {
        let (Self::Short(one, scale), Self::Short(right, next)) = (self, other) else {
            return None;
        };
        let (one, right) = (i128::from(*one), i128::from(*right));
        let max_scale = usize::from(*scale.max(next));
        if scale == next {
            return Some((one, right, max_scale));
        }
        let rescale = |mantissa: i128, scale: u16| {
            mantissa.checked_mul(pow10(max_scale - usize::from(scale))?)
        };
        Some((rescale(one, *scale)?, rescale(right, *next)?, max_scale))
    }

    fn align_digits(&self, other: &Self) -> (Digits, Digits, usize) {
        let max_scale = self.scale().max(other.scale());
        let rescale = |it: &Self| digits::mul_pow10(&it.digits(), max_scale - it.scale());
        (rescale(self), rescale(other), max_scale)
    }

    pub fn try_add(&self, other: &Self) -> SqlResult<Self> {
        if let Some((one, right, scale)) = self.align(other)
            && let Some(sum) = one.checked_add(right)
        {
            return Self::new(sum, scale);
        }
        let (magnitude, other_magnitude, scale) = self.align_digits(other);
        let (negative, other_negative) = (self.is_negative(), other.is_negative());
        if negative == other_negative {
            return Self::from_digits(negative, digits::sum(&magnitude, &other_magnitude), scale);
        }
        if digits::compare(&magnitude, &other_magnitude).is_lt() {
            return Self::from_digits(
                other_negative,
                digits::difference(&other_magnitude, &magnitude),
                scale,
            );
        }
        Self::from_digits(negative, digits::difference(&magnitude, &other_magnitude), scale)
    }

    fn try_mul(&self, other: &Self) -> SqlResult<Self> {
        let scale = self.scale() + other.scale();
        if let (Self::Short(one, _), Self::Short(right, _)) = (self, other) {
            return Self::new(i128::from(*one) * i128::from(*right), scale);
        }
        let magnitude = digits::product(&self.digits(), &other.digits());
        Self::from_digits(self.is_negative() != other.is_negative(), magnitude, scale)
    }
}

impl Ord for Decimal {
    /// Compares numerically: 1.0 equals 1.00.
    fn cmp(&self, other: &Self) -> Ordering {
        if let Some((one, right, _)) = self.align(other) {
            return one.cmp(&right);
        }
        match (self.is_negative(), other.is_negative()) {
            (true, false) => Ordering::Less,
            (false, true) => Ordering::Greater,
            (negative, _) => {
                let (one, right, _) = self.align_digits(other);
                let order = digits::compare(&one, &right);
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
