//! Monitors temporal properties over a finite run.

use shardlab_base::{Duration, Time};

/// Specifies when a predicate must hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TemporalOperator {
    AtEnd,
    Always,
    /// At least once.
    Sometimes,
    /// Continuously from some point to the end of the run. With a duration, that point must be at
    /// most this long after the last fault.
    Eventually(Option<Duration>),
}

/// A point in a run: the time and sequence number of a trace event.
type TracePosition = (Time, u32);

/// Tracks one predicate through a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PropertyMonitor {
    operator: TemporalOperator,
    holds_now: bool,
    has_samples: bool,
    first_true: Option<TracePosition>,
    first_false: Option<TracePosition>,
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
            last_change: (Time::ZERO, 0),
            last_fault: Time::ZERO,
        }
    }

    #[must_use]
    pub fn operator(&self) -> TemporalOperator {
        self.operator
    }

    pub fn record_fault(&mut self, at: Time) {
        self.last_fault = at;
    }

    /// Records the predicate's value after event `seq`.
    pub fn observe(&mut self, at: Time, seq: u32, holds: bool) {
        if !self.has_samples || self.holds_now != holds {
            self.last_change = (at, seq);
        }
        self.has_samples = true;
        self.holds_now = holds;
        let first = if holds { &mut self.first_true } else { &mut self.first_false };
        first.get_or_insert((at, seq));
    }

    #[must_use]
    pub fn last_fault(&self) -> Time {
        self.last_fault
    }

    /// Whether the predicate holds but missed its `Eventually` deadline.
    #[must_use]
    pub fn is_late(&self) -> bool {
        let TemporalOperator::Eventually(Some(limit)) = self.operator else { return false };
        let (true_since, _) = self.last_change;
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

    /// The verdict, if already decided. Always `Some` once the run has ended.
    #[must_use]
    pub fn decision(&self, ended: Option<TracePosition>) -> Option<Decision> {
        let decided = |holds: bool, (at, seq): TracePosition| Some(Decision { holds, at, seq });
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
                match self.holds_now {
                    true if self.is_late() => decided(false, self.last_change),
                    true => decided(true, self.last_change),
                    false => decided(false, end),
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
        monitor.decision(Some((Time(100), 100))).is_some_and(|decision| decision.holds)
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
