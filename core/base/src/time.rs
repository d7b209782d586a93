//! Virtual time, advanced only by the simulator.
//!
//! Times and durations are whole microseconds. Their arithmetic saturates, so that an extreme value
//! in a scenario cannot cause an overflow.

use core::fmt;
use core::ops::{Add, AddAssign, Sub};
use serde::{Deserialize, Serialize};

/// Cap on computed durations, which leaves headroom for adding several of them.
pub const MAX_COMPUTED_MICROS: u128 = 1 << 60;

/// An instant, in microseconds since the start of the simulation.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Time(pub u64);

/// A length of time, in microseconds.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Duration(pub u64);

impl Time {
    /// The minimum of two optional times, ignoring `None`.
    #[inline]
    #[must_use]
    pub fn earlier(a: Option<Self>, b: Option<Self>) -> Option<Self> {
        match (a, b) {
            (Some(a), Some(b)) => Some(a.min(b)),
            _ => a.or(b),
        }
    }

    pub const ZERO: Self = Self(0);
    /// Later than any time that a simulation reaches.
    pub const NEVER: Self = Self(u64::MAX);

    /// Time elapsed since `earlier`, saturating at zero.
    #[must_use]
    pub fn since(self, earlier: Self) -> Duration {
        Duration(self.0.saturating_sub(earlier.0))
    }
}

impl Duration {
    pub const ZERO: Self = Self(0);

    #[must_use]
    pub const fn micros(count: u64) -> Self {
        Self(count)
    }

    #[must_use]
    pub const fn millis(count: u64) -> Self {
        Self(count.saturating_mul(1_000))
    }

    #[must_use]
    pub const fn seconds(count: u64) -> Self {
        Self(count.saturating_mul(1_000_000))
    }

    /// Time to transfer `bytes` at `rate` bytes per second; a rate of 0 is unlimited.
    #[must_use]
    #[inline(always)]
    pub fn for_transfer(bytes: u64, rate: u64) -> Self {
        if rate == 0 {
            return Self::ZERO;
        }
        // Avoid the slow 128-bit division in the common case.
        Self(match u32::try_from(bytes) {
            Ok(small) => u64::from(small) * 1_000_000 / rate,
            Err(_) => {
                (u128::from(bytes) * 1_000_000 / u128::from(rate)).min(MAX_COMPUTED_MICROS) as u64
            }
        })
    }

    /// This duration multiplied by `percent` / 100.
    #[must_use]
    pub fn scaled(self, percent: u32) -> Self {
        if percent == 100 {
            return self;
        }
        let micros = u128::from(self.0) * u128::from(percent) / 100;
        Self(micros.min(MAX_COMPUTED_MICROS) as u64)
    }
}

impl Add<Duration> for Time {
    type Output = Self;
    fn add(self, duration: Duration) -> Self {
        Self(self.0.saturating_add(duration.0))
    }
}

impl AddAssign<Duration> for Time {
    fn add_assign(&mut self, duration: Duration) {
        *self = *self + duration;
    }
}

impl Sub<Duration> for Time {
    type Output = Self;
    fn sub(self, duration: Duration) -> Self {
        Self(self.0.saturating_sub(duration.0))
    }
}

impl Add for Duration {
    type Output = Self;
    fn add(self, other: Self) -> Self {
        Self(self.0.saturating_add(other.0))
    }
}

/// Formats microseconds in the largest unit that fits: `850us`, `12.5ms`, `3s`.
fn write_micros(micros: u64, out: &mut fmt::Formatter<'_>) -> fmt::Result {
    let (unit, name) = match micros {
        0 => return out.write_str("0s"),
        1..1_000 => (1, "us"),
        1_000..1_000_000 => (1_000, "ms"),
        _ => (1_000_000, "s"),
    };
    write!(out, "{}", micros / unit)?;
    let mut rest = micros % unit;
    if rest > 0 {
        let mut place_value = unit / 10;
        out.write_str(".")?;
        while rest > 0 {
            write!(out, "{}", rest / place_value)?;
            rest %= place_value;
            place_value /= 10;
        }
    }
    out.write_str(name)
}

impl fmt::Display for Time {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_micros(self.0, out)
    }
}

impl fmt::Display for Duration {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_micros(self.0, out)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::ToString;

    #[test]
    fn display_is_lossless() {
        for (micros, text) in [
            (0, "0s"),
            (7, "7us"),
            (1_500, "1.5ms"),
            (12_040, "12.04ms"),
            (1_000_001, "1.000001s"),
            (90_000_000, "90s"),
        ] {
            assert_eq!(Time(micros).to_string(), text);
        }
    }
}
