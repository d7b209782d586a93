//! Caps the rate of closed-loop clients, for `change-rate`.
//!
//! A client that has finished a request reserves the next free start time. At 100 requests per
//! second, these are 10 ms apart. Unused times are not saved up, so no burst follows a stall.

use alloc::format;
use alloc::string::String;
use shardlab_base::number::Number;
use shardlab_base::{Duration, Time};

/// The start times that all clients of one workload share. By default there is no cap.
#[derive(Clone, Debug, Default)]
pub struct Pacer {
    interval: Option<Duration>,
    next_start: Time,
}

impl Pacer {
    /// The rate is in millionths of a request per second, and `None` means no cap.
    #[must_use]
    pub fn new(rate_millionths: Option<u64>) -> Self {
        let interval = rate_millionths.map(|rate| Duration(1_000_000_000_000 / rate.max(1)));
        Self { interval, next_start: Time::ZERO }
    }

    /// Reserves a start time at least `min_pause` from now, and returns the pause until then.
    pub fn reserve(&mut self, now: Time, min_pause: Duration) -> Duration {
        let Some(interval) = self.interval else { return min_pause };
        let start = self.next_start.max(now + min_pause);
        self.next_start = start + interval;
        start.since(now)
    }
}

/// The text of a `change-rate` request in the trace.
#[must_use]
pub fn describe_rate_change(rate_millionths: Option<u64>) -> String {
    match rate_millionths {
        Some(rate) => format!("change the rate to {}", Number::rate(rate.into()).format()),
        None => "restore the declared rate".into(),
    }
}
