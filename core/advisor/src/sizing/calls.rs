//! The rate at which one server completes the reads or the writes of a workload.
//!
//! The capacity planner has a default rate for each. Logged execution times can only lower it: for
//! example, 16 cores complete at most 1,600 calls a second if each takes 10 ms.

use super::assumptions::{DEFAULT_CORES, default_input};
use crate::model::Template;

const MILLISECONDS_PER_SECOND: f64 = 1e3;
/// Avoids a division by zero if the log reports time but no calls.
const MIN_CAPACITY: f64 = 1e-9;

/// The reads or the writes of the workload.
#[derive(Clone, Copy)]
pub(crate) struct Calls {
    pub count: f64,
    /// The calls of the statements whose execution time the input reports.
    timed_count: f64,
    /// The total execution time of those calls.
    pub milliseconds: f64,
    /// The calls per second of the planner's default server.
    default_capacity: f64,
}

impl Calls {
    /// No calls yet, of the kind whose rate is the planner's input `key`.
    pub(super) fn new(key: &str) -> Self {
        Self {
            count: 0.0,
            timed_count: 0.0,
            milliseconds: 0.0,
            default_capacity: default_input(key),
        }
    }

    pub(super) fn add(&mut self, template: &Template) {
        self.count += template.calls as f64;
        if let Some(milliseconds) = template.total_ms {
            self.timed_count += template.calls as f64;
            self.milliseconds += milliseconds;
        }
    }

    /// A `share` of these calls, which are as slow as the others.
    pub(super) fn part(self, share: f64) -> Self {
        Self {
            count: self.count * share,
            timed_count: self.timed_count * share,
            milliseconds: self.milliseconds * share,
            ..self
        }
    }

    /// Whether `capacity` applies the mean time of slow calls to others that have no time.
    pub(crate) fn is_extrapolated(&self) -> bool {
        self.timed_count < self.count && self.capacity(DEFAULT_CORES) < self.default_capacity
    }

    /// These calls, if those without a time run at the default rate.
    pub(super) fn with_default_times(self) -> Self {
        if !self.is_extrapolated() {
            return self;
        }
        let default_milliseconds = DEFAULT_CORES * MILLISECONDS_PER_SECOND / self.default_capacity;
        let untimed_milliseconds = (self.count - self.timed_count) * default_milliseconds;
        let milliseconds = self.milliseconds + untimed_milliseconds;
        Self { timed_count: self.count, milliseconds, ..self }
    }

    /// The calls that a server with this many cores handles per second.
    pub(crate) fn capacity(&self, cores: f64) -> f64 {
        let default = self.default_capacity * cores / DEFAULT_CORES;
        if self.milliseconds > 0.0 {
            (cores * MILLISECONDS_PER_SECOND * self.timed_count / self.milliseconds).min(default)
        } else {
            default
        }
    }

    /// The number of the planner's requests that one call counts as. The planner keeps its default
    /// throughput, so if the user's server reaches only a quarter of that, a call counts as four.
    pub(super) fn requests_per_call(&self, cores: f64) -> f64 {
        self.default_capacity / self.capacity(cores).max(MIN_CAPACITY)
    }
}
