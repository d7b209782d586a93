//! A session's verdicts and checked client histories.

use super::fact::{Ground, Outcome};
use super::history::{Judged, Judging};
use super::number::Source;
use super::run::Run;
use super::{HistoryFact, Session, Verdict, history};
use alloc::rc::Rc;
use alloc::vec::Vec;

/// Checker work per call in incremental mode, chosen to take less than a frame.
const LOOKS_AT_ONCE: u64 = 200_000;

impl Verdict {
    #[must_use]
    pub fn outcome(&self) -> Outcome {
        match self.holds {
            _ if self.is_untested() => Outcome::Untested,
            _ if self.is_undecided() => Outcome::Undecided,
            Some(true) if self.negated => Outcome::Caught,
            Some(true) => Outcome::Held,
            Some(false) | None => Outcome::Failed,
        }
    }

    /// Whether the run never exercised the expectation. This does not count as a pass.
    #[must_use]
    pub fn is_untested(&self) -> bool {
        self.ground == Ground::Nothing && self.holds != Some(true)
    }

    /// Whether the run is unfinished or truncated, or the checker exhausted its budget. Neither a
    /// pass nor a failure.
    #[must_use]
    pub fn is_undecided(&self) -> bool {
        self.holds.is_none() || self.ground == Ground::Budget
    }
}

impl Session {
    /// The state of `run` that metrics and invariants are evaluated on.
    pub fn source<'r>(&'r self, run: &'r Run) -> Source<'r> {
        let now = run.ended.unwrap_or_else(|| run.now());
        let scenario = &self.script.scenario;
        Source {
            measures: &run.measures,
            laws: &run.laws,
            nodes: &run.nodes,
            world: &run.world,
            scenario,
            now,
        }
    }

    /// One verdict per expectation, as of the frontier.
    #[must_use]
    pub fn verdicts(&self) -> Vec<Verdict> {
        let front = self.timeline.front();
        let mut verdicts =
            front.judge.verdicts(&self.source(front), front.ended.is_some(), front.truncated);
        let scenario = &self.script.scenario;
        for (verdict, expectation) in verdicts.iter_mut().zip(&scenario.expectations) {
            if history::is_asked(expectation) {
                let (judged, trace) = (self.judged(), self.timeline.trace());
                *verdict = history::verdict(expectation, scenario, judged, trace, front);
            }
        }
        verdicts
    }

    /// The conjuncts of expectation `number` that hold only vacuously, with reasons. Empty until
    /// the run ends.
    #[must_use]
    pub fn untried(&self, number: usize) -> Vec<(&'static str, &'static str)> {
        let front = self.timeline.front();
        match front.ended {
            Some(_) => front.judge.untried(&self.source(front), number),
            None => Vec::new(),
        }
    }

    /// Whether the run has ended and every expectation holds. False for a scenario with errors, or
    /// a truncated run without expectations.
    #[must_use]
    pub fn holds(&self) -> bool {
        let verdicts = self.verdicts();
        let decided = self.is_complete() && (self.truncated().is_none() || !verdicts.is_empty());
        decided
            && self.problems.iter().all(|problem| problem.mild)
            && verdicts.iter().all(|verdict| verdict.holds == Some(true))
    }

    /// Returns `None` until the history check completes.
    pub fn judged(&self) -> Option<&[Judged]> {
        self.judged.as_deref().map(Vec::as_slice)
    }

    /// A cluster's checked history for one key. `None` until the check completes, or if the history
    /// is empty.
    #[must_use]
    pub fn history(
        &self,
        cluster: usize,
        key: Option<&str>,
        smallest: bool,
    ) -> Option<HistoryFact> {
        let judged = self.judged()?.iter().find(|judged| judged.cluster == cluster)?;
        let asked = !judged.history().operations.is_empty();
        asked.then(|| judged.fact(key, smallest, self.timeline.trace()))
    }

    /// Indexes of the clusters with a non-empty checked history.
    #[must_use]
    pub fn histories(&self) -> Vec<usize> {
        let judged = self.judged().unwrap_or_default().iter();
        let asked = judged.filter(|judged| !judged.history().operations.is_empty());
        asked.map(|judged| judged.cluster).collect()
    }

    /// Requests a linearizability check at the end of the run, even if no expectation needs one.
    pub fn want_history(&mut self) {
        if !self.judges {
            self.judges = true;
            self.judge_at_end();
            self.revision += 1;
        }
    }

    /// Whether the run has ended and no history check is in progress.
    #[must_use]
    pub fn is_judged(&self) -> bool {
        self.is_complete() && self.judging.is_none()
    }

    /// Checks the histories of a finished run, if requested. In incremental mode, does one step and
    /// leaves the rest to `compute`.
    pub(super) fn judge_at_end(&mut self) {
        let run = self.timeline.front();
        let wanted =
            || self.judges || self.script.scenario.expectations.iter().any(history::is_asked);
        if run.ended.is_some() && self.judged.is_none() && wanted() {
            let scenario = &self.script.scenario;
            let mut judging = self.judging.take().unwrap_or_else(|| Judging::new(scenario));
            let most = if self.stepwise { LOOKS_AT_ONCE } else { u64::MAX };
            match judging.advance(self.timeline.trace(), run, scenario, most) {
                Some(judged) => self.judged = Some(Rc::new(judged)),
                None => self.judging = Some(judging),
            }
        }
    }
}
