//! Arbitrary-precision decimals with the semantics of PostgreSQL's NUMERIC.
//!
//! A value is `mantissa / 10^scale`. Mantissas beyond 64 bits are heap-allocated; `limits` bounds
//! the number of digits.

mod digits;
mod divide;
mod math;
mod round;
mod text;

pub use round::RoundingMode;

use crate::operator::BinaryOp;
use crate::{SqlError, SqlResult, SqlState, limits};
use alloc::borrow::Cow;
use alloc::format;
use alloc::rc::Rc;
use core::cmp::Ordering;
use digits::Digits;

#[derive(Clone, Debug)]
pub enum Decimal {
    /// The mantissa fits in 64 bits.
    Short {
        mantissa: i64,
        scale: u16,
    },
    Long(Rc<BigDecimal>),
}

#[derive(Debug)]
pub struct BigDecimal {
    negative: bool,
    /// The mantissa's magnitude, as little-endian limbs in base 10^9.
    digits: Digits,
    scale: u16,
}

fn pow10(power: usize) -> Option<i128> {
    10_i128.checked_pow(u32::try_from(power).ok()?)
}

fn overflow_error() -> SqlError {
    let max_digits = limits::MAX_NUMERIC_DIGITS;
    SqlError::new(
        SqlState::NumericValueOutOfRange,
        format!(
            "value overflows numeric format: more than {max_digits} digits before or after the \
         decimal point"
        ),
    )
}

impl From<i64> for Decimal {
    fn from(number: i64) -> Self {
        Self::Short { mantissa: number, scale: 0 }
    }
}

impl Decimal {
    pub fn new(mantissa: i128, scale: usize) -> SqlResult<Self> {
        match (i64::try_from(mantissa), u16::try_from(scale)) {
            (Ok(mantissa), Ok(scale)) if usize::from(scale) <= limits::MAX_NUMERIC_DIGITS => {
                Ok(Self::Short { mantissa, scale })
            }
            _ => Self::from_digits(mantissa < 0, digits::from_u128(mantissa.unsigned_abs()), scale),
        }
    }

    fn from_digits(negative: bool, digits: Digits, scale: usize) -> SqlResult<Self> {
        let integer_digits = digits::digit_count(&digits).saturating_sub(scale);
        if scale > limits::MAX_NUMERIC_DIGITS || integer_digits > limits::MAX_NUMERIC_DIGITS {
            return Err(overflow_error());
        }
        let magnitude = digits::to_u128(&digits).and_then(|it| i128::try_from(it).ok());
        let mantissa = magnitude.and_then(|it| i64::try_from(if negative { -it } else { it }).ok());
        Ok(match mantissa {
            Some(mantissa) => Self::Short { mantissa, scale: scale as u16 },
            None => Self::Long(Rc::new(BigDecimal { negative, digits, scale: scale as u16 })),
        })
    }

    #[must_use]
    pub fn scale(&self) -> usize {
        match self {
            Self::Short { scale, .. } => usize::from(*scale),
            Self::Long(long) => usize::from(long.scale),
        }
    }

    #[must_use]
    pub fn is_negative(&self) -> bool {
        match self {
            Self::Short { mantissa, .. } => *mantissa < 0,
            Self::Long(long) => long.negative,
        }
    }

    #[must_use]
    pub fn is_zero(&self) -> bool {
        matches!(self, Self::Short { mantissa: 0, .. })
    }

    fn digits(&self) -> Cow<'_, [u32]> {
        match self {
            Self::Short { mantissa, .. } => {
                Cow::Owned(digits::from_u128(mantissa.unsigned_abs().into()))
            }
            Self::Long(long) => Cow::Borrowed(&long.digits),
        }
    }

    /// Approximates PostgreSQL's storage size: a 3-byte header plus two bytes per four digits.
    #[must_use]
    pub fn size_bytes(&self) -> u64 {
        let count = match self {
            Self::Short { mantissa, .. } => {
                mantissa.unsigned_abs().checked_ilog10().map_or(0, |it| it + 1)
            }
            Self::Long(long) => digits::digit_count(&long.digits) as u32,
        };
        3 + 2 * u64::from(count.div_ceil(4))
    }

    #[must_use]
    pub fn negated(&self) -> Self {
        match self {
            Self::Short { mantissa, scale } if *mantissa != i64::MIN => {
                Self::Short { mantissa: -mantissa, scale: *scale }
            }
            _ => {
                let (negative, digits) = (!self.is_negative(), self.digits().into_owned());
                Self::Long(Rc::new(BigDecimal { negative, digits, scale: self.scale() as u16 }))
            }
        }
    }

    /// Arithmetic operators only. A divisor must be nonzero.
    pub fn binary_op(op: BinaryOp, left: &Self, right: &Self) -> SqlResult<Self> {
        match op {
            BinaryOp::Add => left.try_add(right),
            BinaryOp::Subtract => left.try_add(&right.negated()),
            BinaryOp::Multiply => left.try_mul(right),
            BinaryOp::Divide => left.divide(right),
            BinaryOp::Modulo => left.remainder(right),
            _ => Err(SqlError::new(
                SqlState::UndefinedFunction,
                format!("operator {} requires integer operands", op.symbol()),
            )),
        }
    }

    /// Both mantissas at the larger scale, and that scale. `None` unless both values are `Short`
    /// and the rescaled mantissas fit in 128 bits.
    fn mantissas_at_common_scale(&self, other: &Self) -> Option<(i128, i128, usize)> {
        let (
            Self::Short { mantissa: left, scale },
            Self::Short { mantissa: right, scale: right_scale },
        ) = (self, other)
        else {
            return None;
        };
        let (left, right) = (i128::from(*left), i128::from(*right));
        let max_scale = usize::from(*scale.max(right_scale));
        if scale == right_scale {
            return Some((left, right, max_scale));
        }
        let rescale = |mantissa: i128, scale: u16| {
            mantissa.checked_mul(pow10(max_scale - usize::from(scale))?)
        };
        Some((rescale(left, *scale)?, rescale(right, *right_scale)?, max_scale))
    }

    fn digits_at_common_scale(&self, other: &Self) -> (Digits, Digits, usize) {
        let max_scale = self.scale().max(other.scale());
        let rescale = |it: &Self| digits::mul_pow10(&it.digits(), max_scale - it.scale());
        (rescale(self), rescale(other), max_scale)
    }

    pub fn try_add(&self, other: &Self) -> SqlResult<Self> {
        if let Some((left, right, scale)) = self.mantissas_at_common_scale(other)
            && let Some(sum) = left.checked_add(right)
        {
            return Self::new(sum, scale);
        }
        let (magnitude, other_magnitude, scale) = self.digits_at_common_scale(other);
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
        if let (Self::Short { mantissa: left, .. }, Self::Short { mantissa: right, .. }) =
            (self, other)
        {
            return Self::new(i128::from(*left) * i128::from(*right), scale);
        }
        let magnitude = digits::product(&self.digits(), &other.digits());
        Self::from_digits(self.is_negative() != other.is_negative(), magnitude, scale)
    }
}

impl Ord for Decimal {
    /// Compares numerically: 1.0 equals 1.00.
    fn cmp(&self, other: &Self) -> Ordering {
        if let Some((left, right, _)) = self.mantissas_at_common_scale(other) {
            return left.cmp(&right);
        }
        match (self.is_negative(), other.is_negative()) {
            (true, false) => Ordering::Less,
            (false, true) => Ordering::Greater,
            (negative, _) => {
                let (left, right, _) = self.digits_at_common_scale(other);
                let order = digits::compare(&left, &right);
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
