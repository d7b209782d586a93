//! Measures the longest time for which any one key was unavailable.
//!
//! The replica ledger reports when a key's outage begins and ends, and identifies the key by its
//! hash (`position`). The longest outage is either a finished one or the oldest that is still going
//! on. An index of the start times finds the latter without visiting every key.
//!
//! For example, if `x` was unavailable from 1 s to 3 s and `y` has been since 4 s, the result is
//! 2 s at time 5 s, and 3 s at time 7 s.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Time;

/// The ongoing outages, and the length of the longest finished one.
#[derive(Clone, Debug, Default)]
pub(super) struct UnavailabilityTracker {
    /// The start of each ongoing outage, by key hash. Checkpoints share the map until it changes.
    pub(super) unavailable_since: Rc<BTreeMap<u64, Time>>,
    /// Number of ongoing outages per start time.
    start_counts: BTreeMap<Time, u32>,
    /// Longest finished outage, in microseconds.
    longest_outage_micros: u64,
}

impl UnavailabilityTracker {
    /// Starts an outage of a key that was available until `now`.
    pub(super) fn begin(&mut self, position: u64, now: Time) {
        if Rc::make_mut(&mut self.unavailable_since).insert(position, now).is_none() {
            *self.start_counts.entry(now).or_default() += 1;
        }
    }

    /// Ends the key's outage, if it has one.
    pub(super) fn end(&mut self, position: u64, now: Time) {
        let Some(since) = Rc::make_mut(&mut self.unavailable_since).remove(&position) else {
            return;
        };
        self.longest_outage_micros = self.longest_outage_micros.max(now.since(since).0);
        if let Some(count) = self.start_counts.get_mut(&since) {
            *count -= 1;
            if *count == 0 {
                self.start_counts.remove(&since);
            }
        }
    }

    /// Replaces the set of unavailable keys.
    pub(super) fn set(&mut self, positions: &BTreeSet<u64>, now: Time) {
        let recovered: Vec<u64> = self
            .unavailable_since
            .keys()
            .copied()
            .filter(|position| !positions.contains(position))
            .collect();
        for position in recovered {
            self.end(position, now);
        }
        for position in positions.iter() {
            if !self.unavailable_since.contains_key(position) {
                self.begin(*position, now);
            }
        }
    }

    /// Longest outage of any key, finished or ongoing, in microseconds.
    pub(super) fn longest(&self, now: Time) -> u64 {
        let ongoing = self.start_counts.keys().next().map_or(0, |since| now.since(*since).0);
        self.longest_outage_micros.max(ongoing)
    }
}
