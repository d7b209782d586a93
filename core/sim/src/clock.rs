//! Per-node clocks with drift and skew. See the [crate's terms](crate#terms).
//!
//! The monotonic clock starts at zero, may drift and never goes back; timers and leases use it. The
//! wall clock adds an adjustable offset; IDs and timestamps use it. Both keep running while a node
//! is down.
//!
//! A clock does not tick. Its reading is computed from true time, the current drift and the error
//! that had accumulated when the drift last changed. For example, a clock that runs 10 % fast from
//! 1 s on reads 2.1 s at 2 s, and a timer of 110 ms on it fires after 100 ms.

use shardlab_base::{Duration, Time};

/// The two clocks of one node. In every method, `now` is true time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Clock {
    /// True time of the last drift change.
    drift_changed_at: Time,
    /// Monotonic minus true time at `drift_changed_at`, in microseconds.
    offset: i64,
    /// Wall minus monotonic time, in microseconds.
    wall_offset: i64,
    /// Rate error in ppm; positive is fast.
    drift_ppm: i32,
}

/// The largest drift in either direction. It is below 100 %, so a slow clock still advances.
pub const MAX_DRIFT_PPM: i32 = 500_000;

impl Clock {
    #[must_use]
    #[inline(always)]
    pub fn monotonic(&self, now: Time) -> Time {
        Time(now.0.saturating_add_signed(self.monotonic_offset(now)))
    }

    #[must_use]
    #[inline(always)]
    pub fn wall(&self, now: Time) -> Time {
        Time(now.0.saturating_add_signed(self.wall_error_micros(now)))
    }

    /// How far the wall clock is ahead of true time, in microseconds.
    #[must_use]
    #[inline(always)]
    pub fn wall_error_micros(&self, now: Time) -> i64 {
        self.monotonic_offset(now).saturating_add(self.wall_offset)
    }

    /// How far the monotonic clock is ahead of true time, in microseconds.
    #[inline(always)]
    fn monotonic_offset(&self, now: Time) -> i64 {
        // Fast path: avoids a 128-bit division.
        if self.drift_ppm == 0 {
            return self.offset;
        }
        self.offset_with_drift(now)
    }

    fn offset_with_drift(&self, now: Time) -> i64 {
        let elapsed = i128::from(now.since(self.drift_changed_at).0);
        let drifted = elapsed * i128::from(self.drift_ppm) / 1_000_000;
        (i128::from(self.offset) + drifted).clamp(i64::MIN.into(), i64::MAX.into()) as i64
    }

    /// Converts a duration on this clock to true time. Rounds up, so that a timer never fires
    /// before this clock has reached its deadline.
    #[must_use]
    pub fn true_duration(&self, duration: Duration) -> Duration {
        if self.drift_ppm == 0 {
            return duration;
        }
        let rate_ppm = (1_000_000 + i128::from(self.drift_ppm)) as u128;
        let micros = (u128::from(duration.0) * 1_000_000).div_ceil(rate_ppm);
        Duration(micros.min(u128::from(u64::MAX)) as u64)
    }

    /// Changes the rate of both clocks without making them jump.
    pub fn set_drift(&mut self, drift_ppm: i32, now: Time) {
        self.offset = self.monotonic_offset(now);
        self.drift_changed_at = now;
        self.drift_ppm = drift_ppm.clamp(-MAX_DRIFT_PPM, MAX_DRIFT_PPM);
    }

    /// Steps the wall clock, in microseconds.
    pub fn jump(&mut self, delta_micros: i64) {
        self.wall_offset = self.wall_offset.saturating_add(delta_micros);
    }

    /// Rate error in ppm.
    #[must_use]
    pub fn drift_ppm(&self) -> i32 {
        self.drift_ppm
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fast_clock_gains_and_fires_timers_early() {
        let mut clock = Clock::default();
        clock.set_drift(100_000, Time(1_000_000));
        assert_eq!(clock.monotonic(Time(2_000_000)), Time(2_100_000));
        assert_eq!(clock.true_duration(Duration(110)), Duration(100));
        assert_eq!(clock.true_duration(Duration(1)), Duration(1));
        clock.jump(-2_000_000);
        assert_eq!(clock.wall(Time(2_000_000)), Time(100_000));
        assert_eq!(clock.monotonic(Time(2_000_000)), Time(2_100_000));
        clock.jump(i64::MIN);
        assert_eq!(clock.wall(Time(5)), Time(0));
        assert_eq!(clock.monotonic(Time(5)), Time(5));
    }
}
