//! Linearizability checking of each cluster's client history.
//!
//! The check runs at most once, after the run ends, and only if an expectation or the UI requests
//! it. Work is bounded; an exhausted budget gives an unknown result, which does not count as a
//! pass.

pub mod fact;
mod fold;
mod reason;
pub mod trial;

use super::fact::{Ground, Verdict};
use super::judge::undecided;
use super::run::Run;
use crate::lab::Process;
use crate::scenario::{Claim, Expectation, Scenario};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use fact::HistoryFact;
use shardlab_check::{Budget, History, Input, Judgement, OPEN, Object, Operation, Violation};
use shardlab_sim::Trace;

/// Keyword of the invariant checked here.
pub const LAW: &str = "linearizable";

/// Checker budget per history: about half a second in a browser.
pub const BUDGET: Budget = Budget { work: 60_000_000, memory: 16 << 20 };

#[derive(Clone, Debug)]
pub struct Judged {
    /// Cluster index.
    pub cluster: usize,
    judgement: Judgement,
    /// Whether any client in the run issued a scan.
    scans: bool,
    /// Number of historical reads excluded from the history.
    of_past: u64,
}

/// Worst-case cost of reading one event, in checker work units.
const LOOKS_AN_EVENT: u64 = 20;

/// Incrementally extracts and checks the histories of a finished run.
#[derive(Clone, Debug)]
pub struct Judging {
    reader: fold::Reader,
    judged: Vec<Judged>,
}

impl Judging {
    #[must_use]
    pub fn new(scenario: &Scenario) -> Self {
        Self { reader: fold::Reader::new(scenario.clusters.len()), judged: Vec::new() }
    }

    /// Spends about `work` units. Returns the results once every history is checked.
    pub fn advance(
        &mut self,
        trace: &Trace<Process>,
        run: &Run,
        scenario: &Scenario,
        mut work: u64,
    ) -> Option<Vec<Judged>> {
        let events = u32::try_from(work / LOOKS_AN_EVENT).unwrap_or(u32::MAX);
        if !self.reader.read(trace, run, events) {
            return None;
        }
        while let Some((cluster, history, of_past)) = self.reader.pop() {
            work = work.saturating_sub(history.operations.len() as u64 * LOOKS_AN_EVENT);
            if scenario.clusters[cluster].kind.lab().has_clients
                && let Ok(judgement) = Judgement::new(history.into(), Object::Store, BUDGET)
            {
                let scans = self.reader.has_scans();
                self.judged.insert(0, Judged { cluster, judgement, scans, of_past });
            }
            if work == 0 {
                return None;
            }
        }
        for one in &mut self.judged {
            while !one.judgement.is_done() {
                let before = one.judgement.spent().0;
                one.judgement.advance(work.max(1));
                work = work.saturating_sub(one.judgement.spent().0 - before);
                if work == 0 {
                    return None;
                }
            }
        }
        Some(core::mem::take(&mut self.judged))
    }
}

impl Judged {
    #[must_use]
    pub fn history(&self) -> &History {
        self.judgement.history()
    }

    #[must_use]
    pub fn judgement(&self) -> &Judgement {
        &self.judgement
    }

    /// Whether any client got a response. Otherwise the history is vacuously linearizable.
    fn is_tested(&self) -> bool {
        // Only initial writes last exactly one tick.
        let own = |it: &&Operation| it.back != it.call + 1;
        self.history().operations.iter().filter(own).any(|it| it.back != OPEN)
    }

    fn holds(&self) -> Option<bool> {
        let holds = fact::holds(self.judgement.verdict());
        holds.map(|holds| holds && self.is_tested())
    }

    #[must_use]
    pub fn fact(&self, key: Option<&str>, smallest: bool, trace: &Trace<Process>) -> HistoryFact {
        let time = |event: u32, _| trace.get(event).map_or(0, |event| event.at.0);
        fact::of(&self.judgement, key, smallest, self.reason(trace), &time)
    }

    fn reason(&self, trace: &Trace<Process>) -> String {
        let reason = self.reason_of_present(trace);
        if self.of_past == 0 {
            return reason;
        }
        let reads = shardlab_base::number::many(self.of_past, "read");
        format!("{reason} This leaves out {reads} of the past, which true-past judges.")
    }

    fn reason_of_present(&self, trace: &Trace<Process>) -> String {
        match (self.holds(), self.judgement.violation()) {
            (_, Some(violation)) => reason::of(self.history(), violation, trace),
            (Some(true), None) if self.scans => format!(
                "{} A scan counts as reads of single keys: it may be no snapshot.",
                fact::IN_ORDER
            ),
            (Some(true), None) => String::from(fact::IN_ORDER),
            (Some(false), None) if self.history().operations.is_empty() => {
                String::from("No client asked anything, so there is nothing to judge.")
            }
            (Some(false), None) => {
                String::from("No client got an answer, so there is nothing to judge.")
            }
            (None, None) => {
                let (work, _) = self.judgement.spent();
                format!("After {work} looks at operations neither is clear: the budget is spent.")
            }
        }
    }

    /// Counts operations as the metrics do: one per key of a batch, excluding initial writes.
    fn asked(&self) -> u64 {
        // Only initial writes last exactly one tick.
        let own = self.history().operations.iter().filter(|it| it.back != it.call + 1);
        let keys = own.map(|operation| match operation.input {
            Input::Batch(_, keys) => u64::from(keys),
            _ => 1,
        });
        keys.sum()
    }

    fn measured(&self) -> String {
        let many = format!("{} operations", self.asked());
        match self.holds() {
            _ if self.history().operations.is_empty() => String::from("no operation"),
            Some(false) if !self.is_tested() => format!("{many}, none answered"),
            Some(true) => format!("{many} in order"),
            Some(false) => format!("{many}, not linearizable"),
            None => format!("{many}, not known"),
        }
    }
}

#[must_use]
pub fn is_asked(expectation: &Expectation) -> bool {
    matches!(&expectation.claim, Claim::Law(law, _) if law == LAW)
}

/// The verdict on a linearizability expectation. `checked` is `None` until the check completes.
#[must_use]
pub fn verdict(
    expectation: &Expectation,
    scenario: &Scenario,
    judged: Option<&[Judged]>,
    trace: &Trace<Process>,
    run: &Run,
) -> Verdict {
    let Claim::Law(_, of) = &expectation.claim else { return Verdict::default() };
    let mut verdict = Verdict {
        text: expectation.text.clone(),
        span: expectation.span,
        negated: expectation.negated,
        reason: String::from("It is judged when the run has ended."),
        ..Verdict::default()
    };
    let Some(judged) = judged else { return verdict };
    let named = |at: usize| scenario.clusters.get(at).map(|cluster| cluster.name.as_str());
    let asked: Vec<&Judged> = judged
        .iter()
        .filter(|judged| of.as_deref().is_none_or(|of| named(judged.cluster) == Some(of)))
        .filter(|judged| of.is_some() || !judged.history().operations.is_empty())
        .collect();
    verdict.at = run.ended;
    // Report the first violation, else the first unknown result, else the first untested history.
    let told = asked.iter().find(|it| it.judgement.violation().is_some());
    let told = told.or_else(|| asked.iter().find(|it| it.holds().is_none()));
    let told = told.or_else(|| asked.iter().find(|it| !it.is_tested())).or(asked.first());
    let Some(told) = told else {
        verdict.ground = Ground::Nothing;
        if let Some(truncated) = run.truncated {
            verdict.ground = Ground::Truncated;
            verdict.at = None;
            verdict.reason = undecided(&truncated, "No client asked anything so far.");
            return verdict;
        }
        verdict.holds = Some(false);
        verdict.measured = String::from("no operation");
        verdict.reason = String::from("No client asked anything, so there is nothing to judge.");
        return verdict;
    };
    verdict.measured = told.measured();
    // An unknown result or a history without responses satisfies neither the expectation nor its
    // negation.
    let holds = told.holds().is_some_and(|holds| holds != expectation.negated);
    verdict.holds = Some(told.is_tested() && holds);
    verdict.reason = told.reason(trace);
    verdict.ground = match told.holds() {
        _ if !told.is_tested() => Ground::Nothing,
        Some(_) => Ground::Measured,
        None => Ground::Budget,
    };
    if let Some(truncated) = run.truncated.filter(|_| told.judgement.violation().is_none()) {
        // A linearizable prefix says nothing about the rest of the run.
        verdict.holds = None;
        verdict.at = None;
        verdict.ground = Ground::Truncated;
        verdict.reason = undecided(&truncated, &verdict.reason);
    }
    if let Some(violation) = told.judgement.violation() {
        verdict.evidence = evidence(told.history(), violation);
        verdict.at = verdict.evidence.first().and_then(|seq| trace.get(*seq)).map(|it| it.at);
    }
    verdict
}

/// The counterexample's events: the offending response first, then the rest in trace order.
fn evidence(history: &History, violation: &Violation) -> Vec<u32> {
    let operation = |at: u32| &history.operations[at as usize];
    let culprit = operation(violation.culprit);
    let mut others: Vec<u32> = Vec::new();
    for at in &violation.smallest {
        let operation = operation(*at);
        others.extend([operation.called, operation.returned]);
    }
    others.sort();
    others.dedup();
    others.retain(|seq| *seq != culprit.returned);
    let mut events = alloc::vec![culprit.returned];
    events.extend(others);
    events
}
