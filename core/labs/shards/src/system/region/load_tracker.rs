//! Measures the request rate of a region, on the leader of its group.
//!
//! The tracker counts requests per second and keeps the last four counts. Finding a key at which to
//! split costs more, so keys are sampled only while the region is *hot*, that is, while its last
//! second reached a threshold. For example, a region that is hot from its first second starts
//! sampling at 1 s, and can propose a split key from 3 s on.

use super::split::{SplitDecision, SplitFinder};
use alloc::rc::Rc;
use serde::{Deserialize, Serialize};
use shardlab_base::{Duration, Rng, Time};

const SECOND: Duration = Duration::seconds(1);
const HISTORY_SECONDS: usize = 4;
/// A region must stay hot for this long before it proposes a split key.
const MIN_SAMPLING_TIME: Duration = Duration::seconds(2);

/// The operations per second of a region during the last few seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RequestRate {
    pub mean: u64,
    /// The count of the busiest second.
    pub peak: u64,
}

/// The keys that have been sampled since a region became hot.
#[derive(Clone, Debug)]
struct KeySample {
    since: Time,
    finder: SplitFinder<Rc<str>>,
}

/// The recent requests to one region.
#[derive(Clone, Debug)]
pub struct LoadTracker {
    /// Start of the current second.
    second_start: Time,
    current_second_requests: u64,
    /// Counts of previous seconds, newest first.
    history: [Option<u64>; HISTORY_SECONDS],
    /// `None` unless the region is hot.
    sample: Option<KeySample>,
}

impl LoadTracker {
    #[must_use]
    pub fn new(now: Time) -> Self {
        Self {
            second_start: now,
            current_second_requests: 0,
            history: [None; HISTORY_SECONDS],
            sample: None,
        }
    }

    /// Moves the count of each completed second into `history`. Keys are sampled while the last
    /// second had at least `threshold` requests.
    pub fn advance_to(&mut self, now: Time, threshold: u64) {
        while now.since(self.second_start) >= SECOND {
            self.history.rotate_right(1);
            self.history[0] = Some(core::mem::take(&mut self.current_second_requests));
            self.second_start += SECOND;
            // After an idle period longer than the history, skip straight to `now`.
            if now.since(self.second_start) > Duration(SECOND.0 * HISTORY_SECONDS as u64) {
                *self = Self { history: [Some(0); HISTORY_SECONDS], ..Self::new(now) };
            }
            match self.history[0] {
                Some(count) if count >= threshold => {
                    self.sample.get_or_insert_with(|| KeySample {
                        since: now,
                        finder: SplitFinder::default(),
                    });
                }
                _ => self.sample = None,
            }
        }
    }

    pub fn record(&mut self, key: &Rc<str>, now: Time, threshold: u64, rng: &mut Rng) {
        self.advance_to(now, threshold);
        self.current_second_requests += 1;
        if let Some(sample) = &mut self.sample {
            sample.finder.record(key, rng);
        }
    }

    /// Returns `None` during the first second.
    #[must_use]
    pub fn rate(&self) -> Option<RequestRate> {
        let counts = || self.history.iter().flatten();
        let peak = *counts().max()?;
        let mean = counts().sum::<u64>() / counts().count() as u64;
        Some(RequestRate { mean, peak })
    }

    #[must_use]
    pub fn split_decision(&self, now: Time) -> SplitDecision<Rc<str>> {
        match &self.sample {
            Some(sample) if now.since(sample.since) >= MIN_SAMPLING_TIME => {
                sample.finder.decision()
            }
            _ => SplitDecision::InsufficientData,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hot_region_yields_split_key() {
        let (seed, stream, hot_threshold) = (1, 1, 100);
        let (mut tracker, mut rng) = (LoadTracker::new(Time(0)), Rng::derive(seed, stream));
        let keys: [Rc<str>; 4] = ["a", "b", "c", "d"].map(Rc::from);
        // Sends 100 requests per second to random keys. `Time` is in microseconds.
        let mut send_requests = |tracker: &mut LoadTracker, start_second: u64, end_second: u64| {
            for tick in start_second * 100..end_second * 100 {
                let key = &keys[rng.below(4) as usize];
                tracker.record(key, Time(tick * 10_000), hot_threshold, &mut rng.clone());
                rng.next_u64();
            }
        };
        send_requests(&mut tracker, 0, 1);
        assert_eq!(tracker.rate(), None);
        send_requests(&mut tracker, 1, 3);
        assert_eq!(
            (tracker.rate(), tracker.split_decision(Time(2_900_000))),
            (Some(RequestRate { mean: 100, peak: 100 }), SplitDecision::InsufficientData)
        );
        send_requests(&mut tracker, 3, 5);
        assert_eq!(tracker.split_decision(Time(5_000_000)), SplitDecision::SplitAt("c".into()));
        // After a long idle period.
        tracker.advance_to(Time(60_000_000), hot_threshold);
        assert_eq!(
            (tracker.rate(), tracker.split_decision(Time(60_000_000))),
            (Some(RequestRate { mean: 0, peak: 0 }), SplitDecision::InsufficientData)
        );
    }
}
