//! Checks whether each cluster's clients saw a linearizable store, and turns that into a verdict.
//!
//! A *history* lists the clients' operations with the times of their calls and returns. It is
//! *linearizable* if every operation can be taken to happen at one instant between the two. For
//! example, a read that begins after `put x 2` has returned must not find the earlier value 1. The
//! search for such an order is in `shardlab_check`. Around it, `recorder` builds the histories from
//! the events, `violation` explains a failure, and [`view_model`] prepares the drawing.
//!
//! A short run is checked once, after it ends (`whole`). A long or endless run is checked in
//! windows as it proceeds (`window`), and `monitor` chooses between the two. The search can take
//! exponential time, so its *work*, the number of operations that it visits, is bounded. An
//! exhausted budget gives an unknown result, which does not count as a pass.
//!
//! Every prefix of a linearizable history is linearizable, and no later operation can repair a
//! violation. `always` therefore has the verdict of the whole history. After a violation,
//! `sometimes` and `eventually` would depend on parts of the history, which are not checked.
//!
//! The [crate root](crate) and the [`session`](crate::session) module define *expectation*,
//! *verdict* and *truncated*.

pub mod consistency;
pub mod file_check;
mod monitor;
mod record;
mod recorder;
mod search;
pub mod view_model;
mod violation;
mod whole;
mod window;

pub(super) use monitor::{HistoryMonitor, SHORT_RUN_END};
pub(super) use whole::HistoryChecker;

use super::Operands;
use super::expectations::{undecided_reason, untracked_recovery};
use super::run::Run;
use super::view_model::{Verdict, VerdictBasis};
use crate::scenario::{Assertion, Expectation, Scenario, TemporalQuantifier};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use record::Tally;
use search::Search;
use shardlab_base::number::pluralize;
use shardlab_check::{History, LinearizabilityChecker, MissingEvidence, Violation};
use view_model::{OperationHistoryView, ViewSource};
use window::Coverage;

/// Keyword of the invariant checked here.
pub const LINEARIZABLE: &str = "linearizable";

/// The result of checking one cluster's history, as a whole or in the windows so far.
#[derive(Clone, Debug)]
pub struct CheckedHistory {
    /// Cluster index.
    pub cluster: usize,
    search: Rc<Search>,
    finding: Finding,
    tally: Tally,
    /// `None` if the history was checked as a whole.
    coverage: Option<Coverage>,
    /// Whether any client in the run issued a scan.
    has_scans: bool,
    /// Number of reads at past timestamps, which are excluded from the history.
    historical_reads: u64,
}

/// The result of checking one history. The variants are ordered from worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Finding {
    Violated,
    BudgetExhausted,
    Untested(MissingEvidence),
    Linearizable,
}

impl CheckedHistory {
    /// The whole history or, of a long run, the last window that was checked.
    #[must_use]
    pub fn history(&self) -> &History {
        self.search.history()
    }

    #[must_use]
    pub fn checker(&self) -> &LinearizabilityChecker {
        &self.search.checker
    }

    /// The drawing of the operations on `key`, which defaults to the violated or the busiest key.
    #[must_use]
    pub fn to_view(&self, key: Option<&str>, counterexample_only: bool) -> OperationHistoryView {
        let source = ViewSource {
            checker: self.checker(),
            violation: self.search.violation.as_ref(),
            shows_latest: self.coverage.is_some(),
        };
        let time = |logical_time: u32| self.search.times[logical_time as usize].0;
        let mut view =
            view_model::history_view(source, key, counterexample_only, self.reason(), &time);
        if self.coverage.is_some() {
            view.reason.push_str(" The diagram and its counts show the last of these windows.");
        }
        // The last window may have passed although an earlier one is undecided.
        if self.finding == Finding::BudgetExhausted {
            view.verdict = shardlab_check::Verdict::Unknown.to_string();
            view.holds = None;
        }
        view
    }

    /// Explains the result, and says what the check did and did not cover.
    fn reason(&self) -> String {
        let mut sentences = alloc::vec![self.base_reason()];
        if self.tally.unchecked_refusals > 0 {
            let refusals = pluralize(self.tally.unchecked_refusals, "refusal");
            sentences.push(format!("Not checked: {refusals} of a batch with several conditions."));
        }
        if self.historical_reads > 0 {
            let reads = pluralize(self.historical_reads, "read");
            sentences.push(format!(
                "This excludes {reads} at past timestamps, which `stable-snapshots` checks."
            ));
        }
        if let Some(Coverage { windows: count @ 1.., until, .. }) = self.coverage {
            let operations = pluralize(self.tally.operations, "operation");
            let windows = pluralize(count, "window");
            sentences.push(format!("Checked {operations} up to {until}, in {windows}."));
        }
        sentences.join(" ")
    }

    fn base_reason(&self) -> String {
        let pass_reason = view_model::linearizable_reason(self.tally.has_answered_read);
        match self.finding {
            Finding::Violated => {
                self.search.violation.as_ref().map_or_else(String::new, |violation| {
                    violation::describe_violation(self.history(), violation, &self.search.times)
                })
            }
            Finding::Linearizable if self.has_scans => format!(
                "{pass_reason} Scans are checked as independent single-key reads, not as snapshots."
            ),
            Finding::Linearizable => pass_reason.into(),
            Finding::Untested(missing) => missing.reason().into(),
            Finding::BudgetExhausted => self.unknown_reason(),
        }
    }

    fn unknown_reason(&self) -> String {
        if let Some(coverage) = self.coverage
            && let Some(at) = coverage.first_undecided
        {
            let skipped = coverage.last_skipped.map_or_else(String::new, |last| {
                let reads = pluralize(coverage.skipped_reads, "read");
                format!(" Not checked: {reads}, none of them after {last}.")
            });
            return format!(
                "The history is linearizable up to {}. The checker's limits on work and memory \
                 then left {} undecided, the first at {at}. Checking went on, and found no \
                 violation in {}.{skipped}",
                coverage.proven_until,
                pluralize(coverage.undecided_windows, "window"),
                pluralize(coverage.searched_reads, "later read")
            );
        }
        let work = self.checker().search_cost().work;
        format!("The checker exhausted its budget after {work} steps without a result.")
    }

    /// The short form of the result that a verdict shows as its measurement.
    fn summary(&self) -> String {
        let count = pluralize(self.tally.operations, "operation");
        // An operation without a result constrains little, so a pass says how many there were.
        let qualified_count = match self.tally.unanswered {
            0 => count.clone(),
            unanswered => format!("{count}, {unanswered} without a result"),
        };
        let result = match self.finding {
            Finding::Untested(MissingEvidence::Operations) => String::from("no operations"),
            Finding::Untested(MissingEvidence::Responses) => format!("{count}, none answered"),
            Finding::Untested(MissingEvidence::ReadOfWrittenKey) => {
                format!("{count}, no write read back")
            }
            Finding::Linearizable if !self.tally.has_answered_read => {
                format!("{qualified_count}, no reads, linearizable")
            }
            Finding::Linearizable => format!("{qualified_count}, linearizable"),
            Finding::Violated => format!("{count}, not linearizable"),
            Finding::BudgetExhausted => format!("{count}, result unknown"),
        };
        if self.historical_reads == 0 {
            return result;
        }
        let reads = pluralize(self.historical_reads, "read");
        format!("{result}; not checked: {reads} at past timestamps")
    }
}

#[must_use]
pub fn expects_linearizability(expectation: &Expectation) -> bool {
    matches!(&expectation.assertion, Assertion::Invariant(keyword, _) if keyword == LINEARIZABLE)
}

/// The verdict on a linearizability expectation. Only a violation decides it before the run ends.
pub(super) fn verdict(
    expectation: &Expectation,
    scenario: &Scenario,
    checked: Option<&[CheckedHistory]>,
    run: &Run,
) -> Verdict {
    let verdict = verdict_at_end(expectation, scenario, checked, run);
    let is_violated = !verdict.evidence.is_empty();
    if run.ended_at.is_some() || checked.is_none() || is_violated {
        return verdict;
    }
    if verdict.basis == VerdictBasis::UnknownName {
        return Verdict { holds: None, ..verdict };
    }
    let reason = format!("No violation so far. {}", verdict.reason);
    Verdict { holds: None, basis: VerdictBasis::Measured, reason, ..verdict }
}

/// The verdict if the run ends after the operations of `checked`, which is `None` until a check
/// completes.
pub(super) fn verdict_at_end(
    expectation: &Expectation,
    scenario: &Scenario,
    checked: Option<&[CheckedHistory]>,
    run: &Run,
) -> Verdict {
    let Assertion::Invariant(_, target_cluster) = &expectation.assertion else {
        return Verdict::default();
    };
    let mut verdict = Verdict {
        text: expectation.text.clone(),
        span: expectation.span,
        negated: expectation.negated,
        operands: Operands::of(&expectation.assertion),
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
    let mut verdict = verdict_of_history(verdict, expectation, reported, run);
    let is_confirmed = reported.finding == Finding::Linearizable && verdict.holds.is_some();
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
    run: &Run,
) -> Verdict {
    verdict.measured = reported.summary();
    // An unknown result or an untested history satisfies neither the expectation nor its negation.
    let expected = if expectation.negated { Finding::Violated } else { Finding::Linearizable };
    verdict.holds = Some(reported.finding == expected);
    verdict.reason = reported.reason();
    verdict.basis = match reported.finding {
        Finding::Linearizable | Finding::Violated => VerdictBasis::Measured,
        Finding::Untested(_) => VerdictBasis::Vacuous,
        Finding::BudgetExhausted => VerdictBasis::BudgetExhausted,
    };
    if let Some(truncated) = run.truncation
        && reported.finding != Finding::Violated
    {
        // A linearizable prefix says nothing about the rest of the run.
        verdict.holds = None;
        verdict.at = None;
        verdict.basis = VerdictBasis::Truncated;
        verdict.reason = undecided_reason(&truncated, &verdict.reason);
    }
    if let Some(violation) = &reported.search.violation {
        verdict.evidence = evidence(reported.history(), violation);
        verdict.at = Some(reported.search.records[violation.culprit as usize].end.at);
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
            untracked_recovery(expectation, reported.finding == Finding::Linearizable)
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
        None => history.tally.operations > 0 || history.historical_reads > 0,
    };
    checked.iter().filter(is_candidate).min_by_key(|history| history.finding)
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
