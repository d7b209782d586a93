//! Decides when the key-value checkers prune their records of individual operations.
//!
//! A limit per key would bound memory too, but under light traffic it takes hours to reach. The
//! checkers therefore also prune by age. A pass visits every key, so passes are infrequent.

use shardlab_base::{Duration, Time};

/// The age below which no record is pruned. It far exceeds ordinary delays and client deadlines.
pub const RETENTION: Duration = Duration::seconds(120);
const PRUNING_INTERVAL: Duration = Duration::seconds(30);

/// The timing of one checker's pruning passes.
#[derive(Clone, Copy, Debug, Default)]
pub struct PruningSchedule {
    horizon: Time,
}

impl PruningSchedule {
    /// If a pass is due, returns its *horizon*: the time before which records may be pruned.
    pub fn next_horizon(&mut self, now: Time) -> Option<Time> {
        if now < self.horizon + RETENTION + PRUNING_INTERVAL {
            return None;
        }
        self.horizon = Time(now.0 - RETENTION.0);
        Some(self.horizon)
    }

    #[must_use]
    pub fn has_pruned(self) -> bool {
        self.horizon > Time::ZERO
    }
}
