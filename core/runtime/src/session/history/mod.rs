//! Checks whether each cluster's clients saw a linearizable store, and turns that into a verdict.
//!
//! A *history* lists the clients' operations with the times of their calls and returns. It is
//! *linearizable* if every operation can be taken to happen at one instant between the two. For
//! example, a read that begins after `put x 2` has returned must not find the earlier value 1. The
//! search for such an order is in `shardlab_check`. Around it, `extract` builds the histories from
//! the trace, `violation` explains a failure, and [`view_model`] prepares the drawing.
//!
//! The search can take exponential time. It therefore runs at most once, after the run ends, and
//! only if an expectation or the UI requests it. Its *work*, the number of operations that it
//! visits, is bounded. An exhausted budget gives an unknown result, which does not count as a pass.
//!
//! Every prefix of a linearizable history is linearizable, and no later operation can repair a
//! violation. `always` therefore has the verdict of the whole history. After a violation,
//! `sometimes` and `eventually` would depend on parts of the history, which are not checked.
//!
//! The [crate root](crate) and the [`session`](crate::session) module define *expectation*,
//! *verdict* and *truncated*.

mod extract;
pub mod file_check;
pub mod view_model;
mod violation;

use super::expectations::{undecided_reason, untracked_recovery};
use super::run::Run;
use super::view_model::{Verdict, VerdictBasis};
use crate::lab::Process;
use crate::scenario::{Assertion, Expectation, Scenario, TemporalQuantifier};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use extract::ExtractedHistory;
use shardlab_check::{
    Budget, History, Input, LinearizabilityChecker, MissingEvidence, ModelKind, Operation, Output,
    Violation,
};
use shardlab_sim::Trace;
use view_model::OperationHistoryView;

/// Keyword of the invariant checked here.
pub const LINEARIZABLE: &str = "linearizable";

/// Checker budget per history: about half a second in a browser.
pub const BUDGET: Budget = Budget { work: 60_000_000, max_memory_words: 16 << 20 };

/// One cluster's history and its checker. In the results of `HistoryChecker`, the check is done.
#[derive(Clone, Debug)]
pub struct CheckedHistory {
    /// Cluster index.
    pub cluster: usize,
    checker: LinearizabilityChecker,
    /// Whether any client in the run issued a scan.
    has_scans: bool,
    /// Number of reads at past timestamps, which are excluded from the history.
    historical_reads: u64,
    missing_evidence: Option<MissingEvidence>,
}

/// The result of checking one history. The variants are ordered from worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Finding {
    Violated,
    BudgetExhausted,
    Untested(MissingEvidence),
    Linearizable,
}

/// Work units charged for reading one trace event, or for loading one operation into a checker.
const SETUP_COST_PER_ITEM: u64 = 20;

/// Incrementally extracts and checks the histories of a finished run.
#[derive(Clone, Debug)]
pub struct HistoryChecker {
    extractor: extract::HistoryExtractor,
    checked: Vec<CheckedHistory>,
}

impl HistoryChecker {
    #[must_use]
    pub fn new(scenario: &Scenario) -> Self {
        Self {
            extractor: extract::HistoryExtractor::new(scenario.clusters.len()),
            checked: Vec::new(),
        }
    }

    /// Spends about `work` units. Returns the results once every history is checked.
    pub fn advance(
        &mut self,
        trace: &Trace<Process>,
        run: &Run,
        scenario: &Scenario,
        mut work: u64,
    ) -> Option<Vec<CheckedHistory>> {
        let max_events = u32::try_from(work / SETUP_COST_PER_ITEM).unwrap_or(u32::MAX);
        // `read` returns true once the whole trace has been read.
        if !self.extractor.read(trace, run, max_events) {
            return None;
        }
        // Create a checker for each history. They come last cluster first, hence the `insert`.
        while let Some(ExtractedHistory { cluster, history, historical_reads }) =
            self.extractor.pop()
        {
            work = work.saturating_sub(history.operations.len() as u64 * SETUP_COST_PER_ITEM);
            if scenario.clusters[cluster].lab_spec.lab().has_clients()
                && let Ok(checker) =
                    LinearizabilityChecker::new(history.into(), ModelKind::Store, BUDGET)
            {
                let has_scans = self.extractor.has_scans();
                let missing_evidence = MissingEvidence::in_simulated(
                    checker.history(),
                    has_scans || historical_reads > 0,
                    is_initial_write,
                );
                self.checked.insert(
                    0,
                    CheckedHistory {
                        cluster,
                        checker,
                        has_scans,
                        historical_reads,
                        missing_evidence,
                    },
                );
            }
            if work == 0 {
                return None;
            }
        }
        // Run the checkers one after another, each from where the previous call left it.
        for history in &mut self.checked {
            while !history.checker.is_done() {
                let work_before = history.checker.search_cost().work;
                history.checker.advance(work.max(1));
                let work_after = history.checker.search_cost().work;
                work = work.saturating_sub(work_after - work_before);
                if work == 0 {
                    return None;
                }
            }
        }
        Some(core::mem::take(&mut self.checked))
    }
}

/// Whether this is a synthetic write of a key's initial value. The history's logical clock has two
/// ticks per event. Only such a write is called and returns in one event, and so lasts one tick.
fn is_initial_write(operation: &Operation) -> bool {
    operation.return_time == operation.call_time + 1
}

impl CheckedHistory {
    #[must_use]
    pub fn history(&self) -> &History {
        self.checker.history()
    }

    #[must_use]
    pub fn checker(&self) -> &LinearizabilityChecker {
        &self.checker
    }

    fn finding(&self) -> Finding {
        match view_model::is_linearizable(self.checker.verdict()) {
            Some(true) => self.missing_evidence.map_or(Finding::Linearizable, Finding::Untested),
            Some(false) => Finding::Violated,
            None => Finding::BudgetExhausted,
        }
    }

    /// The drawing of the operations on `key`, in simulated time. See [`view_model::history_view`].
    #[must_use]
    pub fn to_view(
        &self,
        key: Option<&str>,
        counterexample_only: bool,
        trace: &Trace<Process>,
    ) -> OperationHistoryView {
        let time = |seq: u32, _logical_time| trace.get(seq).map_or(0, |event| event.at.0);
        view_model::history_view(&self.checker, key, counterexample_only, self.reason(trace), &time)
    }

    /// Explains the result, and names the operations that the check did not cover.
    fn reason(&self, trace: &Trace<Process>) -> String {
        let reason = self.base_reason(trace);
        let reason = match self.unchecked_refusals() {
            0 => reason,
            count => {
                let refusals = shardlab_base::number::pluralize(count, "refusal");
                format!("{reason} Not checked: {refusals} of a batch with several conditions.")
            }
        };
        if self.historical_reads == 0 {
            return reason;
        }
        let reads = shardlab_base::number::pluralize(self.historical_reads, "read");
        format!(
            "{reason} This excludes {reads} at past timestamps, which `stable-snapshots` checks."
        )
    }

    fn base_reason(&self, trace: &Trace<Process>) -> String {
        match self.finding() {
            Finding::Violated => self.checker.violation().map_or_else(String::new, |violation| {
                violation::describe_violation(self.history(), violation, trace)
            }),
            Finding::Linearizable if self.has_scans => format!(
                "{} Scans are checked as independent single-key reads, not as snapshots.",
                view_model::linearizable_reason(self.history())
            ),
            Finding::Linearizable => view_model::linearizable_reason(self.history()).into(),
            Finding::Untested(missing) => missing.reason().into(),
            Finding::BudgetExhausted => {
                let work = self.checker.search_cost().work;
                format!("The checker exhausted its budget after {work} steps without a result.")
            }
        }
    }

    /// Counts one operation per key of a batch or recorded read of a scan, but no initial writes.
    fn operation_count(&self, is_counted: fn(&Operation) -> bool) -> u64 {
        let client_ops =
            self.history().operations.iter().filter(|operation| !is_initial_write(operation));
        let keys = client_ops.filter(|operation| is_counted(operation)).map(|operation| {
            match operation.input {
                Input::Batch { len: keys, .. } => u64::from(keys),
                _ => 1,
            }
        });
        keys.sum()
    }

    /// Counts the batches that were refused because one of several conditions was false. The
    /// response does not say which one, so the checker cannot verify the refusal.
    fn unchecked_refusals(&self) -> u64 {
        let history = self.history();
        let failed = history.operations.iter().filter(|op| op.output == Output::Failed);
        let has_condition = |operation: &&Operation| {
            history.accesses_of(operation).any(|access| matches!(access.input, Input::Cas { .. }))
        };
        failed.filter(|operation| operation.is_batch()).filter(has_condition).count() as u64
    }

    /// The short form of the result that a verdict shows as its measurement.
    fn summary(&self) -> String {
        let count = shardlab_base::number::pluralize(self.operation_count(|_| true), "operation");
        // An operation without a result constrains little, so a pass says how many there were.
        let qualified_count = match self.operation_count(|operation| !operation.was_executed()) {
            0 => count.clone(),
            unanswered => format!("{count}, {unanswered} failed or unanswered"),
        };
        let result = match self.finding() {
            Finding::Untested(MissingEvidence::Operations) => String::from("no operations"),
            Finding::Untested(MissingEvidence::Responses) => format!("{count}, none answered"),
            Finding::Untested(MissingEvidence::ReadOfWrittenKey) => {
                format!("{count}, no write read back")
            }
            Finding::Linearizable if !self.history().has_reads() => {
                format!("{qualified_count}, no reads, linearizable")
            }
            Finding::Linearizable => format!("{qualified_count}, linearizable"),
            Finding::Violated => format!("{count}, not linearizable"),
            Finding::BudgetExhausted => format!("{count}, result unknown"),
        };
        if self.historical_reads == 0 {
            return result;
        }
        let reads = shardlab_base::number::pluralize(self.historical_reads, "read");
        format!("{result}; not checked: {reads} at past timestamps")
    }
}

#[must_use]
pub fn expects_linearizability(expectation: &Expectation) -> bool {
    matches!(&expectation.assertion, Assertion::Invariant(keyword, _) if keyword == LINEARIZABLE)
}

/// The verdict on a linearizability expectation. `checked` is `None` until the check completes.
#[must_use]
pub fn verdict(
    expectation: &Expectation,
    scenario: &Scenario,
    checked: Option<&[CheckedHistory]>,
    trace: &Trace<Process>,
    run: &Run,
) -> Verdict {
    let Assertion::Invariant(_, target_cluster) = &expectation.assertion else {
        return Verdict::default();
    };
    let mut verdict = Verdict {
        text: expectation.text.clone(),
        span: expectation.span,
        negated: expectation.negated,
        reason: String::from("Linearizability is checked when the run ends."),
        ..Verdict::default()
    };
    let Some(checked) = checked else { return verdict };
    if let Some(name) = target_cluster
        && !scenario.cluster_names().any(|cluster| cluster == name.as_str())
    {
        verdict.holds = Some(false);
        verdict.basis = VerdictBasis::UnknownName;
        verdict.measured = String::from("undefined");
        verdict.reason = format!("No cluster of that name defines the invariant `{LINEARIZABLE}`.");
        return verdict;
    }
    verdict.at = run.ended_at;
    let Some(reported) = worst_history(checked, scenario, target_cluster.as_deref()) else {
        verdict.basis = VerdictBasis::Vacuous;
        if let Some(truncated) = run.truncation {
            verdict.basis = VerdictBasis::Truncated;
            verdict.at = None;
            verdict.reason = undecided_reason(&truncated, "No client had issued an operation yet.");
            return verdict;
        }
        verdict.holds = Some(false);
        verdict.measured = String::from("no operations");
        verdict.reason = MissingEvidence::Operations.reason().into();
        return verdict;
    };
    let mut verdict = verdict_of_history(verdict, expectation, reported, trace, run);
    let is_confirmed = reported.finding() == Finding::Linearizable && verdict.holds.is_some();
    if is_confirmed && has_missed_sibling(run, scenario, target_cluster.as_deref()) {
        verdict.holds = Some(false);
        verdict.basis = VerdictBasis::Vacuous;
        verdict.reason = String::from(
            "A read returned stale siblings, which `fresh` reports. The history records only the \
             newest sibling, so it cannot show that. This does not count as a pass.",
        );
    }
    verdict
}

/// Whether a read of the named cluster, or of any if there is no name, had stale siblings.
fn has_missed_sibling(run: &Run, scenario: &Scenario, cluster_name: Option<&str>) -> bool {
    scenario.cluster_names().zip(run.metrics.clusters()).any(|(name, metrics)| {
        cluster_name.is_none_or(|target| target == name) && metrics.common.missed_sibling.is_some()
    })
}

/// Completes `verdict` with the result of the history that decides it.
fn verdict_of_history(
    mut verdict: Verdict,
    expectation: &Expectation,
    reported: &CheckedHistory,
    trace: &Trace<Process>,
    run: &Run,
) -> Verdict {
    verdict.measured = reported.summary();
    // An unknown result or an untested history satisfies neither the expectation nor its negation.
    let expected = if expectation.negated { Finding::Violated } else { Finding::Linearizable };
    verdict.holds = Some(reported.finding() == expected);
    verdict.reason = reported.reason(trace);
    verdict.basis = match reported.finding() {
        Finding::Linearizable | Finding::Violated => VerdictBasis::Measured,
        Finding::Untested(_) => VerdictBasis::Vacuous,
        Finding::BudgetExhausted => VerdictBasis::BudgetExhausted,
    };
    if let Some(truncated) = run.truncation
        && reported.checker.violation().is_none()
    {
        // A linearizable prefix says nothing about the rest of the run.
        verdict.holds = None;
        verdict.at = None;
        verdict.basis = VerdictBasis::Truncated;
        verdict.reason = undecided_reason(&truncated, &verdict.reason);
    }
    if let Some(violation) = reported.checker.violation() {
        verdict.evidence = evidence(reported.history(), violation);
        verdict.at = verdict.evidence.first().and_then(|seq| trace.get(*seq)).map(|event| event.at);
        // The violation refutes only the prefixes that contain it, so `sometimes` is untested.
        if expectation.quantifier == TemporalQuantifier::Sometimes {
            verdict.holds = Some(false);
            verdict.basis = VerdictBasis::Vacuous;
            verdict.reason = format!(
                "Only the whole history is checked, and it may have been linearizable at first. {}",
                verdict.reason
            );
        }
    }
    if verdict.basis == VerdictBasis::Measured
        && let Some(problem) =
            untracked_recovery(expectation, reported.finding() == Finding::Linearizable)
    {
        verdict.holds = Some(false);
        verdict.basis = VerdictBasis::Vacuous;
        verdict.reason = format!("{problem}. {}", verdict.reason);
    }
    verdict
}

/// The history that decides a verdict: the first with the worst finding. Without a
/// `target_cluster`, idle clusters are ignored.
fn worst_history<'c>(
    checked: &'c [CheckedHistory],
    scenario: &Scenario,
    target_cluster: Option<&str>,
) -> Option<&'c CheckedHistory> {
    let is_candidate = |history: &&CheckedHistory| match target_cluster {
        Some(name) => scenario.cluster(history.cluster).is_some_and(|spec| spec.name == name),
        None => !history.history().operations.is_empty() || history.historical_reads > 0,
    };
    checked.iter().filter(is_candidate).min_by_key(|history| history.finding())
}

/// Sequence numbers of the counterexample's trace events, which `call_ref` and `return_ref` hold:
/// the offending response first, then the rest in trace order.
fn evidence(history: &History, violation: &Violation) -> Vec<u32> {
    let operation = |index: u32| &history.operations[index as usize];
    let culprit = operation(violation.culprit);
    let mut others: Vec<u32> = Vec::new();
    for index in &violation.counterexample {
        let operation = operation(*index);
        others.extend([operation.call_ref, operation.return_ref]);
    }
    others.sort();
    others.dedup();
    others.retain(|seq| *seq != culprit.return_ref);
    let mut events = alloc::vec![culprit.return_ref];
    events.extend(others);
    events
}
