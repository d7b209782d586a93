//! Monitors temporal properties, such as "always" and "eventually", over a finite run.
//!
//! The runtime evaluates the predicate of an `expect` statement as events occur and reports each
//! value to a `PropertyMonitor`. The monitor does not keep the values. To decide any operator, it
//! suffices to remember when the predicate was first true, when it was first false, and when it
//! last changed.
//!
//! For example, suppose that a predicate is true at 1s, false at 5s and true again from 9s on.
//! `Sometimes` is decided at 1s and holds. `Always` is decided at 5s and fails. `Eventually` has to
//! wait for the end of the run, and holds unless its deadline was before 9s.

use shardlab_base::{Duration, Time};

/// Specifies when a predicate must hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TemporalOperator {
    /// When the run ends.
    AtEnd,
    /// Whenever it is observed.
    Always,
    /// At least once.
    Sometimes,
    /// Continuously from some point to the end of the run. With a duration, that point must be at
    /// most this long after the last fault.
    Eventually(Option<Duration>),
}

/// A point in a run, given by a trace event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TracePosition {
    pub time: Time,
    /// The event's sequence number.
    pub seq: u32,
}

/// Tracks one predicate through a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PropertyMonitor {
    operator: TemporalOperator,
    holds_now: bool,
    has_samples: bool,
    first_true: Option<TracePosition>,
    first_false: Option<TracePosition>,
    /// Where the predicate took its present value.
    last_change: TracePosition,
    last_fault: Time,
}

/// A property's verdict and the time at which it was decided.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Decision {
    pub holds: bool,
    pub at: Time,
    /// Sequence number of the deciding event.
    pub seq: u32,
}

impl PropertyMonitor {
    #[must_use]
    pub fn new(operator: TemporalOperator) -> Self {
        Self {
            operator,
            holds_now: false,
            has_samples: false,
            first_true: None,
            first_false: None,
            last_change: TracePosition { time: Time::ZERO, seq: 0 },
            last_fault: Time::ZERO,
        }
    }

    #[must_use]
    pub fn operator(&self) -> TemporalOperator {
        self.operator
    }

    /// Notes a fault, from which the deadline of `Eventually` is counted anew.
    pub fn record_fault(&mut self, at: Time) {
        self.last_fault = at;
    }

    /// Records the predicate's value after event `seq`.
    pub fn observe(&mut self, at: Time, seq: u32, holds: bool) {
        let position = TracePosition { time: at, seq };
        if !self.has_samples || self.holds_now != holds {
            self.last_change = position;
        }
        self.has_samples = true;
        self.holds_now = holds;
        let first = if holds { &mut self.first_true } else { &mut self.first_false };
        first.get_or_insert(position);
    }

    #[must_use]
    pub fn last_fault(&self) -> Time {
        self.last_fault
    }

    /// Whether the predicate holds but missed its `Eventually` deadline.
    #[must_use]
    pub fn is_late(&self) -> bool {
        let TemporalOperator::Eventually(Some(limit)) = self.operator else { return false };
        let true_since = self.last_change.time;
        self.holds_now && true_since > self.last_fault + limit
    }

    /// Whether the predicate is late only because it was first observed after its deadline. It may
    /// have held all along.
    #[must_use]
    pub fn is_first_sample_late(&self) -> bool {
        self.is_late() && self.first_false.is_none()
    }

    /// Whether the predicate has been observed at all.
    #[must_use]
    pub fn has_samples(&self) -> bool {
        self.has_samples
    }

    /// The verdict, if it is already decided. `ended` is the end of the run, or `None` while the
    /// run continues. A run that has ended always has a verdict.
    #[must_use]
    #[inline]
    pub fn decision(&self, ended: Option<TracePosition>) -> Option<Decision> {
        let decided = |holds: bool, event: TracePosition| {
            Some(Decision { holds, at: event.time, seq: event.seq })
        };
        match self.operator {
            TemporalOperator::AtEnd => ended.and_then(|end| decided(self.holds_now, end)),
            TemporalOperator::Always => match self.first_false {
                Some(event) => decided(false, event),
                None => ended.and_then(|end| decided(true, end)),
            },
            TemporalOperator::Sometimes => match self.first_true {
                Some(event) => decided(true, event),
                None => ended.and_then(|end| decided(false, end)),
            },
            TemporalOperator::Eventually(_) => {
                let end = ended?;
                if self.holds_now {
                    decided(!self.is_late(), self.last_change)
                } else {
                    decided(false, end)
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The final verdict for samples of (time, predicate value).
    fn evaluate(operator: TemporalOperator, samples: &[(u64, bool)], fault_time: u64) -> bool {
        let mut monitor = PropertyMonitor::new(operator);
        monitor.record_fault(Time(fault_time));
        for (at, holds) in samples {
            monitor.observe(Time(*at), *at as u32, *holds);
        }
        let end = TracePosition { time: Time(100), seq: 100 };
        monitor.decision(Some(end)).is_some_and(|decision| decision.holds)
    }

    #[test]
    fn evaluates_each_temporal_operator() {
        let briefly_false = [(1, true), (5, false), (9, true)];
        assert!(!evaluate(TemporalOperator::Always, &briefly_false, 0));
        assert!(evaluate(TemporalOperator::Always, &[(1, true), (9, true)], 0));
        assert!(evaluate(TemporalOperator::Sometimes, &[(1, false), (5, true), (9, false)], 0));
        assert!(!evaluate(TemporalOperator::Sometimes, &[(1, false)], 0));
        assert!(evaluate(TemporalOperator::Eventually(None), &briefly_false, 0));
        assert!(!evaluate(TemporalOperator::Eventually(None), &[(1, true), (5, false)], 0));
        assert!(evaluate(TemporalOperator::Eventually(Some(Duration(5))), &briefly_false, 5));
        assert!(!evaluate(TemporalOperator::Eventually(Some(Duration(3))), &briefly_false, 5));
        assert!(evaluate(TemporalOperator::AtEnd, &briefly_false, 0));
    }

    #[test]
    fn a_violation_is_decided_before_the_end_and_names_its_event() {
        let mut monitor = PropertyMonitor::new(TemporalOperator::Always);
        monitor.observe(Time(3), 3, true);
        assert_eq!(monitor.decision(None), None);
        monitor.observe(Time(7), 7, false);
        monitor.observe(Time(8), 8, true);
        assert_eq!(monitor.decision(None), Some(Decision { holds: false, at: Time(7), seq: 7 }));
    }
}
