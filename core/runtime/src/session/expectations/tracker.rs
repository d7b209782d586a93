//! The state that follows an expectation through a run, and its division among clusters.
//!
//! An expectation normally has one [`Tracker`]. A deadline, however, counts from the last fault,
//! and the clusters of a scenario are independent. For example, if a's leader crashes at 5 s and
//! b's at 12 s, `eventually available within 1s` must not give cluster a until 13 s. An invariant
//! with a deadline therefore has one tracker for each cluster, and the worst of their verdicts
//! counts.

use super::assertion::{Measurement, ResolvedInvariant};
use super::pacing::Pacer;
use super::temporal_operator;
use crate::lab::InvariantKind;
use crate::scenario::{Expectation, TemporalQuantifier};
use crate::session::metric_source::MetricSource;
use crate::session::view_model::{Verdict, VerdictBasis};
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_check::{PropertyMonitor, TemporalOperator};

/// Follows one expectation, in all of its clusters or in one of them.
#[derive(Clone, Debug)]
pub(super) struct Tracker {
    /// The expectation's position among the scenario's own and the implicit ones.
    pub(super) expectation_index: usize,
    /// The only cluster that this tracker follows, if the expectation has been divided.
    pub(super) cluster: Option<usize>,
    /// `None` for a metric assertion.
    pub(super) resolved: Option<Rc<ResolvedInvariant>>,
    /// Tracks the temporal operator, such as `always`.
    pub(super) monitor: PropertyMonitor,
    /// Like `monitor`, but assumes that a cluster has recovered unless something shows otherwise.
    /// It follows only `eventually` expectations. If only this monitor passes, no client tested the
    /// recovery in time, and the verdict is untested.
    pub(super) optimistic_monitor: PropertyMonitor,
    pub(super) pacer: Pacer,
    /// The measurement at the first violation of an `always` expectation.
    pub(super) first_violation: Option<Rc<Measurement>>,
    /// The reason for the latest state that neither satisfied nor violated the assertion.
    pub(super) doubt: Option<&'static str>,
    /// Whether a state was withheld from `monitor` although the invariant held in it, because
    /// nothing had exercised the invariant yet.
    pub(super) has_held_vacuously: bool,
}

impl Tracker {
    /// The trackers that together follow `expectation`.
    pub(super) fn for_expectation(
        expectation_index: usize,
        expectation: &Expectation,
        resolved: Option<&ResolvedInvariant>,
    ) -> Vec<Self> {
        let operator = temporal_operator(expectation, resolved);
        let tracker = |cluster, resolved: Option<ResolvedInvariant>| Self {
            expectation_index,
            cluster,
            resolved: resolved.map(Rc::new),
            monitor: PropertyMonitor::new(operator),
            optimistic_monitor: PropertyMonitor::new(operator),
            pacer: Pacer::default(),
            first_violation: None,
            doubt: None,
            has_held_vacuously: false,
        };
        let has_deadline = matches!(operator, TemporalOperator::Eventually(Some(_)));
        match resolved {
            Some(all) if has_deadline && all.cluster_ids.len() > 1 => {
                let clusters = all.cluster_ids.iter();
                clusters.map(|id| tracker(Some(*id), Some(all.in_cluster(*id)))).collect()
            }
            _ => Vec::from([tracker(None, resolved.cloned())]),
        }
    }

    fn kind(&self) -> Option<InvariantKind> {
        self.resolved.as_ref().map(|resolved| resolved.invariant.kind())
    }

    pub(super) fn is_about_history(&self) -> bool {
        matches!(self.kind(), Some(InvariantKind::History | InvariantKind::AuditedHistory))
    }

    /// Whether `expectation` asserts an invariant that one violation refutes for good.
    pub(super) fn forbids_violations(&self, expectation: &Expectation) -> bool {
        if self.is_about_history() {
            matches!(expectation.quantifier, TemporalQuantifier::AtEnd | TemporalQuantifier::Always)
        } else {
            self.resolved.is_some() && self.monitor.operator() == TemporalOperator::Always
        }
    }

    /// Whether an invariant of the whole history is violated already. `monitor` does not follow
    /// such an invariant, because the latest state still shows any earlier violation.
    pub(super) fn has_violated_history(
        &self,
        expectation: &Expectation,
        source: &MetricSource<'_>,
    ) -> bool {
        self.monitor.operator() == TemporalOperator::AtEnd
            && self.forbids_violations(expectation)
            && self.resolved.as_ref().is_some_and(|resolved| resolved.was_violated(source))
    }
}

/// How strongly one cluster's verdict speaks against the assertion, weakest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Severity {
    Satisfied,
    Undecided,
    Untested,
    Violated,
}

impl Severity {
    pub(super) fn of(verdict: &Verdict) -> Self {
        match verdict.holds {
            None => Self::Undecided,
            Some(_) if verdict.basis == VerdictBasis::Vacuous => Self::Untested,
            Some(holds) if holds == verdict.negated => Self::Violated,
            Some(_) => Self::Satisfied,
        }
    }
}

/// Makes a verdict say that its measurement is that of the cluster called `name`.
pub(super) fn attribute_to_cluster(mut verdict: Verdict, name: &str) -> Verdict {
    verdict.operands.subject.get_or_insert_with(|| name.into());
    let prefix = match Severity::of(&verdict) {
        Severity::Satisfied => format!("Satisfied in every cluster. Cluster {name}"),
        Severity::Undecided | Severity::Untested | Severity::Violated => format!("Cluster {name}"),
    };
    Verdict {
        reason: format!("{prefix}: {}", verdict.reason),
        measured: format!("{} in cluster {name}", verdict.measured),
        ..verdict
    }
}
