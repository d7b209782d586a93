//! Finds the *knee* of a latency curve, the load at which queues build up and latency takes off.
//!
//! For example, a sweep that measures a p99 of 4 ms, 5 ms and 90 ms at 100, 200 and 400 requests
//! per second has its knee at 400.

use crate::unit;

/// The latency measured at one step of a parameter sweep.
#[derive(Clone, Debug, PartialEq)]
pub struct SweepLatency {
    /// The parameter's value as written, such as `8` or `200/s`.
    pub value: String,
    pub p99_micros: f64,
}

/// Describes where latency first exceeds three times its minimum in a sweep of `parameter`, such as
/// the request rate. Returns `None` if it never does, or already does at the first step.
#[must_use]
pub fn describe_knee(latencies: &[SweepLatency], parameter: &str) -> Option<String> {
    const KNEE_FACTOR: f64 = 3.0;
    let min = latencies.iter().map(|step| step.p99_micros).fold(f64::MAX, f64::min);
    let index = latencies.iter().position(|step| step.p99_micros > min * KNEE_FACTOR)?;
    let (previous, knee) = (&latencies[index.checked_sub(1)?], &latencies[index]);
    // Latency need not rise steadily, so the last step before the knee may not be the slowest.
    let max_before_knee = latencies[..index].iter().map(|step| step.p99_micros).fold(0.0, f64::max);
    let with_unit = |value: &str| match value.parse::<f64>() {
        Ok(_) => format!("{value} {parameter}"),
        Err(_) => value.to_owned(),
    };
    Some(format!(
        "The p99 latency stays within {} up to {}; at {} it rises to {}.",
        unit::time(max_before_knee),
        with_unit(&previous.value),
        with_unit(&knee.value),
        unit::time(knee.p99_micros),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bound_covers_every_step_before_the_knee() {
        let times = [("100/s", 8e3), ("200/s", 4e3), ("400/s", 90e3)]
            .map(|(rate, p99_micros)| SweepLatency { value: rate.to_owned(), p99_micros });
        let expected = "The p99 latency stays within 8 ms up to 200/s; at 400/s it rises to 90 ms.";
        assert_eq!(describe_knee(&times, "rate").as_deref(), Some(expected));
    }

    #[test]
    fn finds_latency_knee() {
        let times = [("100/s", 4e3), ("200/s", 5e3), ("400/s", 90e3)]
            .map(|(rate, p99_micros)| SweepLatency { value: rate.to_owned(), p99_micros });
        let expected = "The p99 latency stays within 5 ms up to 200/s; at 400/s it rises to 90 ms.";
        assert_eq!(describe_knee(&times, "rate").as_deref(), Some(expected));
        assert_eq!(describe_knee(&times[..2], "rate"), None);
        assert_eq!(describe_knee(&[], "rate"), None);
    }
}
