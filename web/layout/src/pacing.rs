//! Chooses a playback speed for each part of a run.
//!
//! No constant speed suits a run in which ten seconds of silence surround a commit that takes five
//! milliseconds: either the silence is tedious or the commit is invisible. A [`Schedule`] therefore
//! scans the run for *active* periods, in which messages travel, and gives each kind of period a
//! budget of wall-clock time. In this example, each silence passes in about a second, while the
//! commit is stretched to almost two.
//!
//! The scenario's set-up, such as creating tables, is skipped faster still. Playback also slows
//! down just after a *key moment*, such as a crash or an election.
//!
//! Times are simulated microseconds. A speed is simulated time per wall-clock time.

use std::ops::Range;

/// Wall-clock microseconds for the set-up, for each idle period, and for all activity together.
const SETUP_DURATION: f64 = 0.3e6;
const IDLE_DURATION: f64 = 1.2e6;
const ACTIVE_DURATION: f64 = 18e6;
/// A message with a latency of 1 ms is visible for a third of a second.
const MIN_SPEED: f64 = 0.003;
/// Divides the speed when playback overtakes the scan during an idle period.
const UNSCANNED_SLOWDOWN: f64 = 20.0;
/// Divides the speed for one window after a key moment.
const KEY_MOMENT_SLOWDOWN: f64 = 5.0;
/// The run is scanned in this many windows. A pause shorter than a window is not idle time.
const WINDOWS: u64 = 100;

/// The periods of activity in the part of a run that has been scanned.
#[derive(Clone, Debug, Default)]
pub struct Schedule {
    /// The run without its set-up.
    run: Range<u64>,
    scanned_until: u64,
    /// Sorted and disjoint.
    active: Vec<Range<u64>>,
}

/// A speed, and the time at which it stops applying, which is `u64::MAX` if none is known.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Pace {
    pub speed: f64,
    pub until: u64,
}

impl Schedule {
    #[must_use]
    pub fn new(run: Range<u64>) -> Self {
        Self { scanned_until: run.start, run, active: Vec::new() }
    }

    fn window_width(&self) -> u64 {
        self.run.end.div_ceil(WINDOWS)
    }

    /// Scans the windows that end by `simulated_until`. `activity` finds a window's active period.
    pub fn scan(
        &mut self,
        simulated_until: u64,
        activity: impl Fn(Range<u64>) -> Option<Range<u64>>,
    ) {
        let width = self.window_width();
        loop {
            let window = self.scanned_until..(self.scanned_until + width).min(self.run.end);
            if window.is_empty() || window.end > simulated_until {
                return;
            }
            self.scanned_until = window.end;
            let Some(period) = activity(window) else { continue };
            // Merge periods that are less than a window apart.
            match self.active.last_mut() {
                Some(last) if period.start < last.end + width => last.end = period.end,
                _ => self.active.push(period),
            }
        }
    }

    /// `base` is the speed of a steadily busy run. `key_moments` must be sorted.
    #[must_use]
    pub fn pace(&self, now: u64, base: f64, key_moments: &[u64]) -> Pace {
        let (past, future) = key_moments.split_at(key_moments.partition_point(|time| *time <= now));
        let mut pace = self.pace_of_period(now, base);
        pace.until = pace.until.min(future.first().copied().unwrap_or(u64::MAX));
        let slowdown_end = past.last().map(|moment| moment + self.window_width());
        if let Some(end) = slowdown_end.filter(|end| now < *end) {
            pace.until = pace.until.min(end);
            pace.speed = pace.speed.min(base / KEY_MOMENT_SLOWDOWN);
        }
        pace
    }

    /// The pace that the period containing `now` calls for, regardless of key moments.
    fn pace_of_period(&self, now: u64, base: f64) -> Pace {
        // Crosses `period` in the wall-clock `duration`, or sooner if the base speed does.
        let skip = |period: Range<u64>, duration: f64| Pace {
            speed: base.max((period.end - period.start) as f64 / duration),
            until: period.end,
        };
        if now < self.run.start {
            return skip(0..self.run.start, SETUP_DURATION);
        }
        if now >= self.scanned_until {
            // Playback has overtaken the scan. If the run was busy there, it probably still is.
            // If it was idle, a burst may lie just ahead, so slow down to let the scan catch up.
            let ended_long_ago =
                |period: &Range<u64>| period.end + self.window_width() < self.scanned_until;
            let was_idle = self.active.last().is_none_or(ended_long_ago);
            let speed = if was_idle { base / UNSCANNED_SLOWDOWN } else { base };
            return Pace { speed, until: u64::MAX };
        }
        // Some labs send no messages, which does not make them idle.
        if self.active.is_empty() {
            return Pace { speed: base, until: u64::MAX };
        }
        let (past, rest) =
            self.active.split_at(self.active.partition_point(|period| period.end <= now));
        match rest.first() {
            Some(period) if period.start <= now => {
                Pace { speed: self.active_speed().min(base), until: period.end }
            }
            // `now` lies in the idle period between the past activity and the next.
            next => {
                let start = past.last().map_or(self.run.start, |period| period.end);
                let end = next.map_or(self.scanned_until, |period| period.start);
                skip(start..end, IDLE_DURATION)
            }
        }
    }

    /// The speed at which all active periods together take `ACTIVE_DURATION`, assuming that the
    /// rest of the run is as busy as the scanned part.
    fn active_speed(&self) -> f64 {
        let active: u64 = self.active.iter().map(|period| period.end - period.start).sum();
        let scanned_share =
            (self.scanned_until - self.run.start) as f64 / (self.run.end - self.run.start) as f64;
        (active as f64 / scanned_share / ACTIVE_DURATION).max(MIN_SPEED)
    }
}

/// Time to notice a caption and read it at 240 words a minute.
#[must_use]
pub fn reading_time_ms(caption: &str) -> f64 {
    1_000.0 + 250.0 * caption.split_whitespace().count() as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000;

    #[test]
    fn skips_set_up_and_idle_time_but_not_a_burst() {
        let burst = 6 * SECOND..6 * SECOND + 5_000;
        let mut schedule = Schedule::new(3 * SECOND..10 * SECOND);
        schedule.scan(10 * SECOND, |window| window.contains(&burst.start).then(|| burst.clone()));
        let pace = |now| schedule.pace(now, 0.5, &[]);
        assert_eq!(pace(0), Pace { speed: 10.0, until: 3 * SECOND });
        assert_eq!(pace(4 * SECOND), Pace { speed: 2.5, until: burst.start });
        assert_eq!(pace(burst.start), Pace { speed: MIN_SPEED, until: burst.end });
    }

    #[test]
    fn steady_traffic_slows_only_at_a_key_moment() {
        let mut schedule = Schedule::new(0..10 * SECOND);
        schedule.scan(5 * SECOND, Some);
        let pace = |now| schedule.pace(now, 0.5, &[SECOND]);
        assert_eq!(pace(0), Pace { speed: 0.5, until: SECOND });
        assert_eq!(pace(SECOND).until, SECOND + schedule.window_width());
        assert_eq!([1, 2, 7].map(|seconds| pace(seconds * SECOND).speed), [0.1, 0.5, 0.5]);
    }
}
