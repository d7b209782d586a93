//! Formats quantities that can exceed the range of [`Number`].

use alloc::format;
use alloc::string::String;
use shardlab_base::number::Number;

fn decimal(value: f64) -> String {
    match value {
        1e12.. => format!("{value:.1e}"),
        _ => Number::ratio((value * 1e6) as i64).format(),
    }
}

pub(crate) fn count(value: f64) -> String {
    if value < 1e12 { Number::count((value + 0.5) as u64).format() } else { decimal(value) }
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

#[must_use]
pub fn bytes(bytes: f64) -> String {
    let units = [(1e15, "PB"), (1e12, "TB"), (1e9, "GB"), (1e6, "MB")];
    let (size, unit) = units.into_iter().find(|(size, _)| bytes >= *size).unwrap_or((1e3, "kB"));
    format!("{} {unit}", decimal(bytes / size))
}
