//! The properties that a shrunk scenario must preserve to count as the same failure.
//!
//! An expectation is an `expect` line of the scenario, and a verdict is its result. Results come
//! from the timeline's frontier, the furthest state simulated. A candidate is a smaller scenario
//! that the shrinker tries in place of the original.

use crate::scenario::Assertion;
use crate::session::run::Run;
use crate::session::view_model::{Verdict, VerdictBasis};
use crate::session::{Session, expectations};
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sim::{Fault, PowerState, SimEventKind};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct FailureSignature {
    /// Whether the verdict comes from a measurement or from an error, such as an unknown metric.
    basis: VerdictBasis,
    /// Number of trace events that support the verdict, capped at two. A candidate must not lower
    /// it, so a long counterexample may shrink to a pair of events but no further.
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

/// The extent to which a cluster's nodes are down or unreachable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum OutageSeverity {
    /// Some running node can reach a majority.
    #[default]
    QuorumAvailable,
    /// No running node can reach a majority.
    QuorumLost,
    /// No node is running.
    Total,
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
        let assertion =
            session.scenario().expectations.get(expectation_index).map(|it| &it.assertion);
        let frontier = session.timeline.frontier();
        let metric_source = session.metric_source(frontier);
        let is_zero = match assertion {
            Some(Assertion::Metric { metric, .. }) => {
                metric_source.evaluate(metric).map(|number| number.millionths == 0)
            }
            Some(Assertion::Invariant(..)) | None => None,
        };
        let time_buckets =
            frontier.metrics.clusters().iter().flat_map(|metrics| metrics.common.series.buckets());
        let has_operations =
            time_buckets.map(|bucket| bucket.succeeded + bucket.failed).any(|count| count > 0);
        Self {
            basis: verdict.basis,
            evidence_count: verdict.evidence.len().min(2),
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

    pub(super) fn is_preserved_by(&self, candidate: &Self) -> bool {
        self.basis == candidate.basis
            && self.evidence_count <= candidate.evidence_count
            && self.has_operations <= candidate.has_operations
            && self.is_zero == candidate.is_zero
            && self.holds_at_end == candidate.holds_at_end
            && self.violated_conjuncts.is_empty() == candidate.violated_conjuncts.is_empty()
            && candidate
                .violated_conjuncts
                .iter()
                .all(|conjunct| self.violated_conjuncts.contains(conjunct))
            && candidate.outage <= self.outage
            && self
                .statuses
                .iter()
                .zip(&candidate.statuses)
                .all(|(status, other)| status.may_become(*other))
            && candidate.diagnostics.iter().all(|diagnostic| self.diagnostics.contains(diagnostic))
    }
}

/// The connectivity check is quadratic, so larger clusters only count running nodes.
const MAX_CONNECTIVITY_NODES: usize = 64;

impl OutageSeverity {
    /// Runs the simulation to its end and returns the worst outage.
    pub(super) fn worst_in_run(session: &mut Session) -> Self {
        let (mut worst, mut next_seq) = (Self::QuorumAvailable, 0);
        loop {
            let ended = session.compute_without_checkpoints(/* max_events */ 1);
            let trace = session.timeline.trace();
            let new_events =
                (next_seq..).map_while(|seq| trace.get(seq)).inspect(|_| next_seq += 1);
            let can_cause_outage = |kind: &SimEventKind<_>| {
                matches!(
                    kind,
                    SimEventKind::Fault(
                        Fault::Crashed | Fault::Halted | Fault::Paused | Fault::Partitioned { .. }
                    )
                )
            };
            // Unlike `any`, `fold` consumes every event, which `next_seq` relies on.
            if new_events.fold(false, |any, event| any | can_cause_outage(&event.kind)) {
                worst = worst.max(Self::current(session.timeline.frontier()));
            }
            if ended {
                return worst;
            }
        }
    }

    /// The severity in the worst-affected cluster.
    fn current(run: &Run) -> Self {
        let mut clusters: Vec<Vec<_>> = Vec::new();
        for node in run.nodes.data_nodes() {
            let Some(entry) = run.nodes.get(node) else { continue };
            if clusters.len() <= entry.cluster {
                clusters.resize(entry.cluster + 1, Vec::new());
            }
            clusters[entry.cluster].push(node);
        }
        let network = run.world.network();
        let severity = |nodes: &Vec<_>| {
            let up = nodes.iter().copied().filter(|node| run.world.power(*node) == PowerState::Up);
            let up: Vec<_> = up.collect();
            let reachable_count = |node| {
                let is_connected = |other| {
                    !network.is_partitioned(node, other) && !network.is_partitioned(other, node)
                };
                up.iter().filter(|other| **other == node || is_connected(**other)).count()
            };
            let max_reachable = match nodes.len() > MAX_CONNECTIVITY_NODES {
                true => up.len(),
                false => up.iter().map(|node| reachable_count(*node)).max().unwrap_or(0),
            };
            match max_reachable {
                _ if 2 * max_reachable > nodes.len() => Self::QuorumAvailable,
                0 => Self::Total,
                _ => Self::QuorumLost,
            }
        };
        let severities = clusters.iter().filter(|nodes| !nodes.is_empty()).map(severity);
        severities.max().unwrap_or_default()
    }
}
