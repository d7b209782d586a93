//! Checks that no invariant holds without evidence.
//!
//! A checker that looks for violations finds none in a run in which nothing happened, so it would
//! pass a cluster that does no work at all. Each lab therefore answers one question for every
//! invariant: what is the emptiest run in which it holds?
//!
//! The answer is a small scenario that passes, together with slightly emptier ones that must not.
//! For example, `fresh` holds after one write and one later read of the same key. It must not hold
//! after the write alone, nor if the read failed.

use std::collections::BTreeSet;

use shardlab_runtime::lab::Registry;
use shardlab_runtime::session::{Outcome, Verdict};

use crate::{run_headless, scale};

/// The least evidence that one invariant accepts. The scenarios have no `expect` of their own.
#[derive(Clone, Copy, Debug)]
pub struct EmptiestRun<'a> {
    /// The invariant's keyword.
    pub invariant: &'a str,
    /// A minimal scenario in which the invariant holds.
    pub holds: &'a str,
    /// Scenarios that lack some of that evidence. The invariant must be untested or fail in each.
    pub insufficient: &'a [&'a str],
}

/// Runs `scenario` with an expectation of `invariant` added, and returns the verdict on it.
#[track_caller]
pub fn verdict_on(labs: Registry, invariant: &str, scenario: &str) -> Verdict {
    let session = run_headless(labs, &format!("{scenario}\nexpect {invariant}\n"));
    let verdict = session.verdicts().into_iter().rfind(|verdict| verdict.text == invariant);
    verdict.unwrap_or_else(|| panic!("no verdict on `{invariant}` in\n{scenario}"))
}

/// Asserts that every invariant of the registry's labs has an entry in `runs`, and checks them all.
#[track_caller]
pub fn assert_all_need_evidence(labs: Registry, runs: &[EmptiestRun<'_>]) {
    let covered: BTreeSet<&str> = runs.iter().map(|run| run.invariant).collect();
    let registered = labs.keywords(|lab| lab.invariants).map(|invariant| invariant.keyword);
    let missing: Vec<&str> = registered.filter(|keyword| !covered.contains(keyword)).collect();
    assert!(missing.is_empty(), "these invariants have no emptiest run: {missing:?}");
    assert_need_evidence(labs, runs);
}

/// Checks the given entries, and reports all wrong verdicts together.
#[track_caller]
pub fn assert_need_evidence(labs: Registry, runs: &[EmptiestRun<'_>]) {
    let problems = scale::par_map(runs, |run| wrong_verdicts(labs, run)).concat();
    assert!(problems.is_empty(), "{}", problems.join("\n\n"));
}

fn wrong_verdicts(labs: Registry, run: &EmptiestRun<'_>) -> Vec<String> {
    let EmptiestRun { invariant, holds, insufficient } = *run;
    let mut problems = Vec::new();
    if insufficient.is_empty() {
        problems.push(format!("`{invariant}` needs a scenario with insufficient evidence"));
    }
    let verdict = verdict_on(labs, invariant, holds);
    if verdict.outcome() != Outcome::Held {
        problems.push(format!("`{invariant}` should hold: {}\n{holds}", verdict.reason));
    }
    for scenario in insufficient {
        let verdict = verdict_on(labs, invariant, scenario);
        if verdict.outcome() == Outcome::Held {
            let reason = verdict.reason;
            problems.push(format!("`{invariant}` holds without evidence: {reason}\n{scenario}"));
        }
    }
    problems
}
