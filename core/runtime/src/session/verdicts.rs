//! A session's verdicts, which are the results of the scenario's `expect` statements.
//!
//! They come from two checkers. The run's `ExpectationChecker` follows metrics and invariants as
//! the events happen. Linearizability needs a search of the clients' history (see `history`), whose
//! verdict replaces the other checker's. Both look at the frontier, and so do not depend on the
//! playback position.
//!
//! The [`session`](crate::session) module defines *frontier*, *truncated* and *incremental*.

use super::history::{CheckedHistory, HistoryMonitor};
use super::metric_source::MetricSource;
use super::run::Run;
use super::view_model::{Outcome, UntestedConjunct, VerdictBasis};
use super::{OperationHistoryView, Session, Verdict, history};
use alloc::vec::Vec;
use shardlab_base::Time;

/// Linearizability search work per call in incremental mode, chosen to take less than a frame.
const CHECK_WORK_PER_STEP: u64 = 200_000;

/// The verdicts of an endless run at one state of its frontier. Many views ask for them in each
/// refresh, and some invariants have to examine a window of the history to answer.
#[derive(Clone, Debug)]
pub(super) struct LiveVerdicts {
    at: Time,
    progress: u64,
    verdicts: Vec<Verdict>,
}

impl Verdict {
    /// The text to show beside the outcome. An expected violation drops its leading `not`, because
    /// "not serializable violated" would say the opposite of what happened.
    #[must_use]
    pub fn label(&self) -> &str {
        match self.outcome() {
            Outcome::ExpectedViolation => self.text.trim_prefix("not "),
            _ => &self.text,
        }
    }

    #[must_use]
    pub fn outcome(&self) -> Outcome {
        match self.holds {
            _ if self.is_untested() => Outcome::Untested,
            _ if self.is_undecided() => Outcome::Undecided,
            Some(true) if self.negated => Outcome::ExpectedViolation,
            Some(true) => Outcome::Held,
            Some(false) | None => Outcome::Failed,
        }
    }

    /// Whether the run never exercised the expectation. This does not count as a pass.
    #[must_use]
    pub fn is_untested(&self) -> bool {
        self.basis == VerdictBasis::Vacuous && self.holds != Some(true)
    }

    /// Whether the run is unfinished or truncated, or the linearizability search gave up at its
    /// work or memory limit. Neither a pass nor a failure.
    #[must_use]
    pub fn is_undecided(&self) -> bool {
        self.holds.is_none() || self.basis == VerdictBasis::BudgetExhausted
    }
}

impl Session {
    /// The state of `run` that metrics and invariants are evaluated on.
    pub fn metric_source<'r>(&'r self, run: &'r Run) -> MetricSource<'r> {
        let now = run.ended_at.unwrap_or_else(|| run.now());
        let scenario = &self.script.scenario;
        MetricSource {
            metrics: &run.metrics,
            monitors: &run.monitors,
            latencies: &run.time_series.clusters,
            nodes: &run.nodes,
            world: &run.world,
            scenario,
            planned_operations: &self.script.planned_operations,
            now,
        }
    }

    /// One verdict per expectation, as of the frontier, followed by the decided implicit ones.
    #[must_use]
    pub fn verdicts(&self) -> Vec<Verdict> {
        if !self.is_endless() {
            return self.evaluate_verdicts();
        }
        let (at, progress) = (self.frontier_time(), self.timeline.frontier().progress());
        let mut cached = self.live_verdicts.borrow_mut();
        cached.take_if(|live| live.at != at || live.progress != progress);
        let evaluate = || LiveVerdicts { at, progress, verdicts: self.evaluate_verdicts() };
        cached.get_or_insert_with(evaluate).verdicts.clone()
    }

    fn evaluate_verdicts(&self) -> Vec<Verdict> {
        let frontier = self.timeline.frontier();
        let mut verdicts = frontier.expectation_checker.verdicts(
            &self.metric_source(frontier),
            frontier.ended_at.is_some(),
            frontier.truncation,
        );
        let scenario = &self.script.scenario;
        for (verdict, expectation) in verdicts.iter_mut().zip(&scenario.expectations) {
            if history::expects_linearizability(expectation) {
                let checked = self.checked_histories();
                *verdict = history::verdict(expectation, scenario, checked.as_deref(), frontier);
            }
        }
        verdicts
    }

    /// The verdicts that the run would have if it ended at the frontier, from which the page tells
    /// what holds so far. Linearizability is left undecided unless it is checked in windows. The
    /// monitors' final checks are not run, so an invariant that needs them must report as untested.
    #[must_use]
    pub fn provisional_verdicts(&self) -> Vec<Verdict> {
        let frontier = self.timeline.frontier();
        let source = self.metric_source(frontier);
        let mut verdicts = frontier.expectation_checker.verdicts(
            &source,
            /* ended */ true,
            frontier.truncation,
        );
        for (verdict, expectation) in verdicts.iter_mut().zip(&self.script.scenario.expectations) {
            if history::expects_linearizability(expectation) {
                let checked = self.checked_histories();
                *verdict = history::verdict_at_end(
                    expectation,
                    source.scenario,
                    checked.as_deref(),
                    frontier,
                );
            }
        }
        verdicts
    }

    /// The expectation at `index` may name an invariant that combines several. Returns those that
    /// the run never exercised, or none until the run ends.
    #[must_use]
    pub fn untested_conjuncts(&self, index: usize) -> Vec<UntestedConjunct> {
        let frontier = self.timeline.frontier();
        match frontier.ended_at {
            Some(_) => {
                frontier.expectation_checker.vacuous_conjuncts(&self.metric_source(frontier), index)
            }
            None => Vec::new(),
        }
    }

    /// Whether the run has ended and every expectation holds. False for a scenario with errors, or
    /// a truncated run that has no expectations or leaves its implicit invariants undecided.
    #[must_use]
    pub fn all_expectations_hold(&self) -> bool {
        let verdicts = self.verdicts();
        // A truncated run can pass only if its explicit expectations were decided in time. An
        // undecided implicit one is left out of `verdicts`, and so would go unnoticed below.
        let has_only_explicit_expectations =
            || !verdicts.is_empty() && self.script.scenario.implicit_expectations().is_empty();
        let decided =
            self.is_complete() && (self.truncation().is_none() || has_only_explicit_expectations());
        decided
            && self.diagnostics.iter().all(|diagnostic| diagnostic.is_warning)
            && verdicts.iter().all(|verdict| verdict.holds == Some(true))
    }

    /// The results of a short run once its check completes, or of a long run's windows so far.
    #[must_use]
    pub fn checked_histories(&self) -> Option<Vec<CheckedHistory>> {
        let run = self.timeline.frontier();
        let is_windowed = match run.ended_at {
            Some(_) => !run.history.is_short(),
            None => run.history.checks_windows(&self.script),
        };
        if is_windowed {
            Some(run.history.windowed_results())
        } else {
            self.checked_histories.clone()
        }
    }

    /// A cluster's checked history for `key`, which defaults to the violated or else the busiest
    /// key. `None` until there is a result, or if the history is empty.
    #[must_use]
    pub fn history(
        &self,
        cluster: usize,
        key: Option<&str>,
        counterexample_only: bool,
    ) -> Option<OperationHistoryView> {
        let checked =
            self.checked_histories()?.into_iter().find(|checked| checked.cluster == cluster)?;
        let non_empty = !checked.history().operations.is_empty();
        non_empty.then(|| checked.to_view(key, counterexample_only))
    }

    /// Indexes of the clusters with a non-empty checked history.
    #[must_use]
    pub fn clusters_with_history(&self) -> Vec<usize> {
        let checked = self.checked_histories().unwrap_or_default().into_iter();
        let non_empty = checked.filter(|checked| !checked.history().operations.is_empty());
        non_empty.map(|checked| checked.cluster).collect()
    }

    /// Requests a linearizability check, even if no expectation needs one. A batch run then starts
    /// again, because it has not recorded its history.
    pub fn request_history_check(&mut self) {
        if !self.script.is_history_requested {
            let was_recording = HistoryMonitor::is_needed(&self.script);
            self.script.is_history_requested = true;
            if HistoryMonitor::is_needed(&self.script) != was_recording {
                self.restart();
            }
            self.advance_history_check();
            // A new revision tells the UI to refresh.
            self.revision += 1;
        }
    }

    /// Whether the run has ended and no history check is in progress.
    #[must_use]
    pub fn is_history_check_complete(&self) -> bool {
        self.is_complete() && self.history_checker.is_none()
    }

    /// Checks the histories of a finished short run, if requested. In incremental mode, does one
    /// step and leaves the rest to `compute`.
    pub(super) fn advance_history_check(&mut self) {
        let run = self.timeline.frontier();
        let is_requested = || {
            self.script.is_history_requested
                || self.script.scenario.expectations.iter().any(history::expects_linearizability)
        };
        let is_due = run.ended_at.is_some() && run.history.is_short();
        if is_due && self.checked_histories.is_none() && is_requested() {
            let mut checker = self.history_checker.take().unwrap_or_default();
            let work_limit = if self.incremental { CHECK_WORK_PER_STEP } else { u64::MAX };
            match checker.advance(&run.history, work_limit) {
                Some(checked) => self.checked_histories = Some(checked),
                None => self.history_checker = Some(checker),
            }
        }
    }
}
