//! Times the periodic work of a checker, such as pruning or an audit.
//!
//! A checker must not influence the run, so it cannot set a timer. It asks at each event whether its
//! work is due instead. Work that a silence has delayed is done only once.

use crate::{Duration, Time};

/// How often some work is due.
#[derive(Clone, Copy, Debug)]
pub struct Cadence {
    /// The time from the start of the run to the first tick. A shorter run is spared the work.
    pub delay: Duration,
    pub interval: Duration,
}

impl Cadence {
    #[must_use]
    pub const fn every(interval: Duration) -> Self {
        Self { delay: interval, interval }
    }
}

/// Remembers when periodic work was last done.
#[derive(Clone, Copy, Debug, Default)]
pub struct Ticker {
    last_tick: Option<Time>,
}

impl Ticker {
    /// Returns whether the work is due, and if so, counts it as done at `now`.
    #[inline]
    pub fn tick(&mut self, now: Time, cadence: Cadence) -> bool {
        let due_at = self.last_tick.map_or(Time::ZERO + cadence.delay, |at| at + cadence.interval);
        let is_due = now >= due_at;
        if is_due {
            self.last_tick = Some(now);
        }
        is_due
    }

    #[must_use]
    pub fn has_ticked(self) -> bool {
        self.last_tick.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ticks_after_the_delay_and_once_after_a_silence() {
        let cadence = Cadence { delay: Duration(10), interval: Duration(2) };
        let mut ticker = Ticker::default();
        let ticks = [9, 10, 11, 12, 50, 51].map(|now| ticker.tick(Time(now), cadence));
        assert_eq!(ticks, [false, true, false, true, true, false]);
    }
}
