//! Limits how often a temporal operator evaluates an invariant that examines every key.
//!
//! Evaluating `always replicated` after each event would take time proportional to the number of
//! events times the number of keys. The interval between two evaluations therefore grows with the
//! keys. For example, a cluster of 5,000 keys is examined every 50 ms, and one of fewer than 100
//! keys after every event.
//!
//! Invariant: the state just after a fault, the state at the deadline, the final state and any
//! state that lasts a whole interval are never skipped. A briefer violation can be missed, so the
//! verdict names the interval.

use shardlab_base::{Duration, Time};

const KEYS_PER_MILLISECOND: u64 = 100;

/// The time between two evaluations that each examine `key_count` keys.
pub(super) fn interval(key_count: u64) -> Duration {
    Duration::millis(key_count / KEYS_PER_MILLISECOND)
}

/// The schedule on which one expectation is evaluated.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Pacer {
    /// States before this time are skipped.
    due_at: Time,
    /// Whether the present state has been skipped.
    has_skipped: bool,
}

impl Pacer {
    /// Whether to skip the state at `now`.
    pub(super) fn skips(&mut self, now: Time) -> bool {
        self.has_skipped = now < self.due_at;
        self.has_skipped
    }

    /// Schedules the evaluation that follows one of `key_count` keys at `now`.
    pub(super) fn schedule_next(&mut self, now: Time, key_count: u64, deadline: Option<Time>) {
        let next = now + interval(key_count);
        self.due_at = match deadline {
            Some(deadline) if deadline >= now => next.min(deadline),
            _ => next,
        };
    }

    /// Whether a skipped state must be evaluated after all, because it lasts `until` it is due.
    pub(super) fn must_catch_up(self, until: Time) -> bool {
        self.has_skipped && until >= self.due_at
    }

    /// Makes the next state due.
    pub(super) fn reset(&mut self) {
        *self = Self::default();
    }
}
