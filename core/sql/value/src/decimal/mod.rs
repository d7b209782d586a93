//! Arbitrary-precision decimals with the semantics of PostgreSQL's NUMERIC.
//!
//! A double cannot hold 0.1 exactly, which rules it out for money. A decimal is instead an integer,
//! the *mantissa*, divided by a power of ten, whose exponent is the *scale*. For example, 1.50 has
//! the mantissa 150 and the scale 2. To add 0.125 to it, both are brought to scale 3, and then the
//! integers 1500 and 125 are added. A product multiplies the mantissas and adds the scales.
//!
//! Most mantissas fit in 64 bits, so the basic operations first try machine integers. They fall
//! back on the big integers of the `digits` module, which defines their *limbs*. The *magnitude* is
//! the mantissa without its sign.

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

/// An exact decimal number, `mantissa / 10^scale`. Numbers that differ only in scale are equal.
#[derive(Clone, Debug)]
pub enum Decimal {
    /// The mantissa fits in 64 bits.
    Short {
        mantissa: i64,
        scale: u16,
    },
    Long(Rc<BigDecimal>),
}

/// The heap-allocated form of a [`Decimal`], for a mantissa beyond 64 bits. `negated` also uses
/// it for `i64::MIN`. It never holds zero, which `is_zero` relies on.
#[derive(Debug)]
pub struct BigDecimal {
    negative: bool,
    /// The mantissa's magnitude, as little-endian limbs in base 10^9.
    digits: Digits,
    scale: u16,
}

/// Two mantissas or magnitudes that have been brought to the larger of their scales.
struct Aligned<T> {
    left: T,
    right: T,
    scale: usize,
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
    /// The number `mantissa / 10^scale`. Fails if it has too many digits.
    pub fn new(mantissa: i128, scale: usize) -> SqlResult<Self> {
        match (i64::try_from(mantissa), u16::try_from(scale)) {
            (Ok(mantissa), Ok(scale)) if usize::from(scale) <= limits::MAX_NUMERIC_DIGITS => {
                Ok(Self::Short { mantissa, scale })
            }
            _ => Self::from_digits(mantissa < 0, digits::from_u128(mantissa.unsigned_abs()), scale),
        }
    }

    /// Builds a number from its sign and magnitude, in the short form if it fits.
    fn from_digits(negative: bool, digits: Digits, scale: usize) -> SqlResult<Self> {
        let integer_digits = digits::digit_count(&digits).saturating_sub(scale);
        if scale > limits::MAX_NUMERIC_DIGITS || integer_digits > limits::MAX_NUMERIC_DIGITS {
            return Err(overflow_error());
        }
        let magnitude = digits::to_u128(&digits).and_then(|wide| i128::try_from(wide).ok());
        let signed = magnitude.map(|magnitude| if negative { -magnitude } else { magnitude });
        let mantissa = signed.and_then(|wide| i64::try_from(wide).ok());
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

    /// The magnitude as limbs.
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
        3 + 2 * u64::from(self.digit_count().div_ceil(4))
    }

    /// The number of decimal digits in the mantissa. Zero has none.
    fn digit_count(&self) -> u32 {
        match self {
            Self::Short { mantissa, .. } => {
                mantissa.unsigned_abs().checked_ilog10().map_or(0, |exponent| exponent + 1)
            }
            Self::Long(long) => digits::digit_count(&long.digits) as u32,
        }
    }

    /// The size that counts toward the limit on an array or document. The zeros after the point
    /// are included, because `1e-999` is stored as one digit but printed as a thousand.
    pub(crate) fn weighted_size(&self) -> u64 {
        self.size_bytes().max(self.scale() as u64 / 2)
    }

    #[must_use]
    pub fn negated(&self) -> Self {
        match self {
            Self::Short { mantissa, scale } if *mantissa != i64::MIN => {
                Self::Short { mantissa: -mantissa, scale: *scale }
            }
            _ => {
                let negative = !self.is_negative();
                let digits = self.digits().into_owned();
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

    /// Returns `None` unless both values are `Short` and the rescaled mantissas fit in 128 bits.
    fn mantissas_at_common_scale(&self, other: &Self) -> Option<Aligned<i128>> {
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
            return Some(Aligned { left, right, scale: max_scale });
        }
        let rescale = |mantissa: i128, scale: u16| {
            mantissa.checked_mul(pow10(max_scale - usize::from(scale))?)
        };
        let (left, right) = (rescale(left, *scale)?, rescale(right, *right_scale)?);
        Some(Aligned { left, right, scale: max_scale })
    }

    fn digits_at_common_scale(&self, other: &Self) -> Aligned<Digits> {
        let scale = self.scale().max(other.scale());
        let rescale = |number: &Self| digits::mul_pow10(&number.digits(), scale - number.scale());
        Aligned { left: rescale(self), right: rescale(other), scale }
    }

    pub fn try_add(&self, other: &Self) -> SqlResult<Self> {
        if let Some(Aligned { left, right, scale }) = self.mantissas_at_common_scale(other)
            && let Some(sum) = left.checked_add(right)
        {
            return Self::new(sum, scale);
        }
        let Aligned { left, right, scale } = self.digits_at_common_scale(other);
        // With opposite signs, the smaller magnitude is subtracted and the larger decides the sign.
        if self.is_negative() == other.is_negative() {
            Self::from_digits(self.is_negative(), digits::sum(&left, &right), scale)
        } else if digits::compare(&left, &right).is_lt() {
            Self::from_digits(other.is_negative(), digits::difference(&right, &left), scale)
        } else {
            Self::from_digits(self.is_negative(), digits::difference(&left, &right), scale)
        }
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
        if let Some(Aligned { left, right, .. }) = self.mantissas_at_common_scale(other) {
            return left.cmp(&right);
        }
        if self.is_negative() != other.is_negative() {
            return if self.is_negative() { Ordering::Less } else { Ordering::Greater };
        }
        let Aligned { left, right, .. } = self.digits_at_common_scale(other);
        let order = digits::compare(&left, &right);
        if self.is_negative() { order.reverse() } else { order }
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
