//! Decimal rounding.

use super::{Decimal, digits, ten};
use crate::problem::{Outcome, Problem};
use alloc::format;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Toward {
    /// Ties round away from zero.
    Nearest,
    Zero,
    Greater,
    Lesser,
}

impl Decimal {
    /// Rounds to `to` decimal places; negative values round left of the point.
    pub fn rounded(&self, to: i64, toward: Toward) -> Outcome<Self> {
        let scale = usize::try_from(to).unwrap_or(0);
        let fewer = self.scale() as i64 - to;
        if fewer <= 0 {
            let more = scale - self.scale();
            if let (Self::Short(parts, _), Some(ten)) = (self, ten(more))
                && let Some(parts) = ten.checked_mul((*parts).into())
            {
                return Self::new(parts, scale);
            }
            return Self::made(self.is_negative(), digits::raised(&self.digits(), more), scale);
        }
        // Dropping more digits than exist always leaves less than half, so cap the divisor.
        let length = digits::length(&self.digits()) as i64;
        let one = digits::raised(&[1], fewer.min(length + 1) as usize);
        let (mut kept, rest) = digits::divided(&self.digits(), &one);
        let is_up = match toward {
            Toward::Nearest => digits::order(&digits::sum(&rest, &rest), &one).is_ge(),
            Toward::Zero => false,
            Toward::Greater => !rest.is_empty() && !self.is_negative(),
            Toward::Lesser => !rest.is_empty() && self.is_negative(),
        };
        if is_up {
            kept = digits::sum(&kept, &[1]);
        }
        let zeros = usize::try_from(-to).unwrap_or(0);
        if kept.is_empty() {
            return Ok(Self::Short(0, scale as u16));
        }
        Self::made(self.is_negative(), digits::raised(&kept, zeros), scale)
    }

    /// Coerces to `NUMERIC(precision, scale)`.
    pub fn fitted(&self, precision: u16, scale: i16) -> Outcome<Self> {
        let fit = self.rounded(scale.into(), Toward::Nearest)?;
        let before = digits::length(&fit.digits()) as i64 - fit.scale() as i64;
        let most = i64::from(precision) - i64::from(scale);
        if !fit.is_zero() && before > most {
            let message = format!("{self} does not fit into NUMERIC({precision}, {scale})");
            return Err(Problem::new(message)
                .hint(format!("it holds what is less than 10 to the power of {most}")));
        }
        Ok(fit)
    }

    #[must_use]
    pub fn as_whole(&self) -> Option<i64> {
        let Self::Short(parts, scale) = self else {
            return self.whole().filter(|it| *self == Self::from(*it));
        };
        let one = 10_i64.checked_pow(u32::from(*scale));
        match one {
            Some(one) => (parts % one == 0).then(|| parts / one),
            None => (*parts == 0).then_some(0),
        }
    }

    #[must_use]
    pub fn whole(&self) -> Option<i64> {
        match self.rounded(0, Toward::Nearest) {
            Ok(Self::Short(number, _)) => Some(number),
            _ => None,
        }
    }
}
