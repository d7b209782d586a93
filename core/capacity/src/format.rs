//! Formats the planner's quantities for its reports.
//!
//! They look like the simulator's metrics, but can exceed the range of [`Number`], which stores
//! millionths in 64 bits. Such values are written in scientific notation.

use alloc::format;
use alloc::string::String;
use shardlab_base::number::Number;

/// Values from here on would come close to overflowing a [`Number`].
const SCIENTIFIC_FROM: f64 = 1e12;

fn decimal(value: f64) -> String {
    if value >= SCIENTIFIC_FROM {
        format!("{value:.1e}")
    } else {
        Number::ratio((value * 1e6) as i64).format()
    }
}

/// Rounds to the nearest integer.
pub(crate) fn count(value: f64) -> String {
    if value < SCIENTIFIC_FROM {
        Number::count((value + 0.5) as u64).format()
    } else {
        decimal(value)
    }
}

pub(crate) fn rate(per_second: f64) -> String {
    format!("{}/s", decimal(per_second))
}

pub(crate) fn percent(fraction: f64) -> String {
    format!("{} %", decimal(fraction * 100.0))
}

pub(crate) fn dollars(amount: f64) -> String {
    format!("${}", count(amount))
}

/// Formats a size in the largest decimal unit that it reaches, but at least in kB.
#[must_use]
pub fn bytes(bytes: f64) -> String {
    let units = [(1e15, "PB"), (1e12, "TB"), (1e9, "GB"), (1e6, "MB")];
    let (size, unit) = units.into_iter().find(|(size, _)| bytes >= *size).unwrap_or((1e3, "kB"));
    format!("{} {unit}", decimal(bytes / size))
}
