//! Per-node clocks with drift and skew.
//!
//! The monotonic clock starts at zero, may drift and never goes back; timers and leases use it. The
//! wall clock adds an adjustable offset; IDs and timestamps use it. Both keep running while a node
//! is down.

use shardlab_base::{Span, Time};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Clock {
    /// True time of the last drift change.
    since: Time,
    /// Monotonic minus true time at `since`, in microseconds.
    offset: i64,
    /// Wall minus monotonic time, in microseconds.
    set: i64,
    /// Rate error in ppm; positive is fast.
    drift: i32,
}

/// Maximum absolute drift in ppm.
pub const DRIFT_MAX: i32 = 500_000;

impl Clock {
    #[must_use]
    #[inline(always)]
    pub fn monotonic(&self, now: Time) -> Time {
        Time(now.0.saturating_add_signed(self.drifted(now)))
    }

    #[must_use]
    #[inline(always)]
    pub fn wall(&self, now: Time) -> Time {
        Time(now.0.saturating_add_signed(self.error(now)))
    }

    /// How far the wall clock is ahead of true time, in microseconds.
    #[must_use]
    #[inline(always)]
    pub fn error(&self, now: Time) -> i64 {
        self.drifted(now).saturating_add(self.set)
    }

    /// How far the monotonic clock is ahead of true time, in microseconds.
    #[inline(always)]
    fn drifted(&self, now: Time) -> i64 {
        // Fast path: avoids a 128-bit division.
        if self.drift == 0 {
            return self.offset;
        }
        self.drifting(now)
    }

    fn drifting(&self, now: Time) -> i64 {
        let passed = i128::from(now.since(self.since).0);
        let drifted = passed * i128::from(self.drift) / 1_000_000;
        (i128::from(self.offset) + drifted).clamp(i64::MIN.into(), i64::MAX.into()) as i64
    }

    /// Converts a local duration to true time, rounding up so that timers never fire early.
    #[must_use]
    pub fn lasts(&self, span: Span) -> Span {
        if self.drift == 0 {
            return span;
        }
        let rate = (1_000_000 + i128::from(self.drift)) as u128;
        Span((u128::from(span.0) * 1_000_000).div_ceil(rate).min(u128::from(u64::MAX)) as u64)
    }

    pub fn run_at(&mut self, drift: i32, now: Time) {
        self.offset = self.drifted(now);
        self.since = now;
        self.drift = drift.clamp(-DRIFT_MAX, DRIFT_MAX);
    }

    /// Steps the wall clock, in microseconds.
    pub fn jump(&mut self, by: i64) {
        self.set = self.set.saturating_add(by);
    }

    /// Rate error in ppm.
    #[must_use]
    pub fn drift(&self) -> i32 {
        self.drift
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fast_clock_gains_and_its_alarms_come_early() {
        let mut clock = Clock::default();
        clock.run_at(100_000, Time(1_000_000));
        assert_eq!(clock.monotonic(Time(2_000_000)), Time(2_100_000));
        assert_eq!(clock.lasts(Span(110)), Span(100));
        assert_eq!(clock.lasts(Span(1)), Span(1));
        clock.jump(-2_000_000);
        assert_eq!(clock.wall(Time(2_000_000)), Time(100_000));
        assert_eq!(clock.monotonic(Time(2_000_000)), Time(2_100_000));
        clock.jump(i64::MIN);
        assert_eq!(clock.wall(Time(5)), Time(0));
        assert_eq!(clock.monotonic(Time(5)), Time(5));
    }
}
