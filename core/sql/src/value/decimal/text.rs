//! Conversions between decimals, strings and doubles.

use super::{Decimal, beyond, digits};
use crate::limit;
use crate::problem::Outcome;
use alloc::format;
use alloc::string::String;
use core::fmt;

impl fmt::Display for Decimal {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scale = self.scale();
        let digits = digits::text(&self.digits());
        let (whole, rest) = digits.split_at(digits.len().saturating_sub(scale));
        let sign = if self.is_negative() { "-" } else { "" };
        write!(out, "{sign}{}", if whole.is_empty() { "0" } else { whole })?;
        if scale > 0 { write!(out, ".{rest:0>scale$}") } else { Ok(()) }
    }
}

impl Decimal {
    /// Returns `None` for invalid syntax and an error on overflow.
    pub fn read(text: &str) -> Outcome<Option<Self>> {
        let text = text.trim();
        let (negative, size) = match text.as_bytes().first() {
            Some(b'-') => (true, &text[1..]),
            Some(b'+') => (false, &text[1..]),
            _ => (false, text),
        };
        let (mantissa, power) = match size.split_once(['e', 'E']) {
            Some((mantissa, power)) => (mantissa, Some(power)),
            None => (size, None),
        };
        let (whole, part) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let is_digits = |text: &str| text.bytes().all(|it| it.is_ascii_digit());
        if whole.len() + part.len() == 0 || !is_digits(whole) || !is_digits(part) {
            return Ok(None);
        }
        let power = match power {
            None => 0,
            Some(power) => {
                let size = power.strip_prefix(['+', '-']).unwrap_or(power);
                if size.is_empty() || !is_digits(size) {
                    return Ok(None);
                }
                power.parse::<i32>().map_err(|_| beyond())?
            }
        };
        let whole = whole.trim_start_matches('0');
        let scale = part.len() as i64 - i64::from(power);
        let most = limit::DIGITS as i64;
        let digits = whole.len() as i64 + part.len() as i64;
        if digits > 3 * most || scale.abs() > 2 * most {
            return Err(beyond());
        }
        let mut size = digits::read(&format!("{whole}{part}"));
        if scale < 0 {
            size = digits::raised(&size, scale.unsigned_abs() as usize);
        }
        Self::made(negative, size, usize::try_from(scale).unwrap_or(0)).map(Some)
    }

    /// The nearest double, possibly infinite.
    #[must_use]
    pub fn real(&self) -> f64 {
        // Both operands are exact, so the quotient is correctly rounded.
        if let Self::Short(parts, scale @ ..=22) = self
            && parts.unsigned_abs() < 1 << 53
        {
            return *parts as f64 / (0..*scale).fold(1.0, |all, _| all * 10.0);
        }
        let sign = if self.is_negative() { "-" } else { "" };
        let digits = digits::text(&self.digits());
        format!("{sign}{digits}e-{}", self.scale()).parse().unwrap_or(0.0)
    }

    /// Keeps 15 significant digits, as PostgreSQL does. `None` unless finite.
    #[must_use]
    pub fn of_real(number: f64) -> Option<Self> {
        if !number.is_finite() {
            return None;
        }
        let said: String = format!("{number:.14e}");
        let (digits, power) = said.split_once('e')?;
        let digits = digits.trim_end_matches('0').trim_end_matches('.');
        Self::read(&format!("{digits}e{power}")).ok().flatten()
    }
}
