//! Decides whether a smaller scenario still shows the same failure.
//!
//! The shrinker removes statements from a failing scenario, and calls each result a *candidate*. It
//! is not enough that the same expectation fails, because removing statements causes failures of
//! its own. For example, if a bug makes `throughput > 100` fail, then so does removing all clients,
//! or the restart of a crashed majority. A [`FailureSignature`] therefore records how the original
//! failed, and a candidate is accepted only if it preserves that signature.
//!
//! The [crate root](crate) and the [`session`](crate::session) module define *expectation*,
//! *verdict* and *frontier*.

use super::outage::OutageSeverity;
use crate::scenario::Assertion;
use crate::session::view_model::{Verdict, VerdictBasis};
use crate::session::{Session, expectations};
use alloc::string::String;
use alloc::vec::Vec;

/// A long counterexample may shrink to a pair of events, but no further.
const MAX_REQUIRED_EVIDENCE: usize = 2;

/// The features of a failed run that distinguish its failure from others.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct FailureSignature {
    /// Whether the verdict comes from a measurement or from an error, such as an unknown metric.
    basis: VerdictBasis,
    /// The number of trace events that support the verdict, up to `MAX_REQUIRED_EVIDENCE`. A
    /// candidate must not lower it.
    evidence_count: usize,
    /// Whether the expectation concerns client operations and some completed. If so, a candidate
    /// must complete some too, or it might fail merely for lack of traffic.
    has_operations: bool,
    /// Whether the expectation's metric was zero; `None` without a metric value. Zero throughput is
    /// a different failure from low throughput.
    is_zero: Option<bool>,
    /// Whether the expectation holds in the final state, in which case the violation was transient.
    holds_at_end: Option<bool>,
    /// For an invariant that combines several others, the names of the violated ones. A candidate
    /// must violate at least one of them and no others.
    violated_conjuncts: Vec<&'static str>,
    /// The worst outage of the run. A candidate's must be no worse, or removing a restart could
    /// replace the failure with plain unavailability.
    outage: OutageSeverity,
    /// The status of every expectation, in source order.
    statuses: Vec<ExpectationStatus>,
    /// Whether the expectation holds once all faults are removed. The shrinker sets and checks this
    /// with an extra run, to reject candidates that fail only because the cluster became too small.
    pub(super) caused_by_faults: bool,
    /// The scenario's errors and warnings. A candidate must not add any.
    pub(super) diagnostics: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ExpectationStatus {
    Held,
    /// The run never exercised the expectation.
    Untested,
    /// The run was cut short, or a checker gave up its search.
    Undecided,
    Failed,
}

impl ExpectationStatus {
    fn from_verdict(verdict: &Verdict) -> Self {
        match verdict.holds {
            _ if verdict.is_untested() => Self::Untested,
            _ if verdict.is_undecided() => Self::Undecided,
            Some(true) => Self::Held,
            Some(false) | None => Self::Failed,
        }
    }

    /// Whether shrinking may change an expectation's status from `self` to `other`.
    fn may_become(self, other: Self) -> bool {
        match self {
            Self::Held => other == Self::Held,
            Self::Untested => matches!(other, Self::Held | Self::Untested),
            Self::Undecided => other != Self::Failed,
            // Only the failure being shrunk must persist; other failed expectations may change.
            Self::Failed => true,
        }
    }
}

impl FailureSignature {
    /// The signature of the failed expectation at `expectation_index` in a finished run.
    pub(super) fn new(
        session: &Session,
        verdicts: &[Verdict],
        expectation_index: usize,
        outage: OutageSeverity,
    ) -> Self {
        let verdict = &verdicts[expectation_index];
        let expectation = session.scenario().expectations.get(expectation_index);
        let assertion = expectation.map(|expectation| &expectation.assertion);
        let frontier = session.timeline.frontier();
        let metric_source = session.metric_source(frontier);
        let is_zero = match assertion {
            Some(Assertion::Metric { metric, .. }) => {
                metric_source.evaluate(metric).map(|number| number.millionths == 0)
            }
            Some(Assertion::Invariant(..)) | None => None,
        };
        let has_operations = frontier
            .metrics
            .clusters()
            .iter()
            .any(|metrics| metrics.common.series.has_operations());
        Self {
            basis: verdict.basis,
            evidence_count: verdict.evidence.len().min(MAX_REQUIRED_EVIDENCE),
            has_operations: has_operations
                && assertion.is_some_and(|assertion| {
                    expectations::requires_operations(session.labs(), assertion)
                }),
            is_zero,
            holds_at_end: frontier.expectation_checker.holds_now(&metric_source, expectation_index),
            violated_conjuncts: frontier
                .expectation_checker
                .violated_conjuncts(&metric_source, expectation_index),
            outage,
            // Implicit verdicts come and go as statements are removed.
            statuses: verdicts
                .iter()
                .take(session.scenario().expectations.len())
                .map(ExpectationStatus::from_verdict)
                .collect(),
            caused_by_faults: false,
            diagnostics: session
                .diagnostics()
                .into_iter()
                .map(|diagnostic| diagnostic.message)
                .collect(),
        }
    }

    /// Whether `candidate` is the same failure. The fields explain the rule for each of them.
    pub(super) fn is_preserved_by(&self, candidate: &Self) -> bool {
        let has_same_symptoms = self.basis == candidate.basis
            && self.evidence_count <= candidate.evidence_count
            && (!self.has_operations || candidate.has_operations)
            && self.is_zero == candidate.is_zero
            && self.holds_at_end == candidate.holds_at_end;
        let (original, remaining) = (&self.violated_conjuncts, &candidate.violated_conjuncts);
        let violates_same_invariants = original.is_empty() == remaining.is_empty()
            && remaining.iter().all(|conjunct| original.contains(conjunct));
        let mut statuses = self.statuses.iter().zip(&candidate.statuses);
        let adds_no_problem = candidate.outage <= self.outage
            && statuses.all(|(before, after)| before.may_become(*after))
            && candidate.diagnostics.iter().all(|diagnostic| self.diagnostics.contains(diagnostic));
        has_same_symptoms && violates_same_invariants && adds_no_problem
    }
}
