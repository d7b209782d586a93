//! Puts a failure into a sentence or two for the learner.
//!
//! A verdict's own reason is written for the author of a scenario. A learner has not seen the
//! scenario, and needs to hear what the program did and what the test requires instead.

use shardlab_base::number::Number;
use shardlab_base::{Duration, Time};
use shardlab_lab_program::language::keywords::ISOLATED_HISTORY;
use shardlab_lab_program::system::config::ProgramRole;
use shardlab_lab_program::view::view_model;
use shardlab_runtime::lab::Registry;
use shardlab_runtime::scenario::keywords::find_metric;
use shardlab_runtime::scenario::{Assertion, Comparison, Expected};
use shardlab_runtime::session::history::LINEARIZABLE;
use shardlab_runtime::session::{Diagnostic, Truncation, Verdict};

use super::FailureKind;

/// Writes a time or a duration in whole milliseconds, since microseconds only distract a learner.
/// Only zero is written as zero.
#[must_use]
pub fn format_micros(micros: u64) -> String {
    let milliseconds = (micros.saturating_add(500) / 1_000).max(micros.min(1));
    Duration(milliseconds * 1_000).to_string()
}

pub(super) fn invalid_scenario(scenario: &str, error: &Diagnostic) -> String {
    let culprit = scenario.get(error.start as usize..error.end as usize).unwrap_or_default();
    let place = match culprit.lines().next() {
        Some(words) => format!(" at `{words}`"),
        None => String::new(),
    };
    format!(
        "The test cannot run. Its scenario has an error{place}: {}",
        end_sentence(&error.message)
    )
}

pub(super) fn halt(kind: FailureKind, halt: &view_model::Failure) -> String {
    let (node, reason) = (&halt.node, end_sentence(&halt.text));
    let when = match halt.at {
        Time::ZERO => "when it started".to_owned(),
        at => format!("at {}", format_micros(at.0)),
    };
    match (kind, halt.role) {
        (FailureKind::SyntaxError, _) => format!("The program does not compile: {reason}"),
        (FailureKind::InvalidScenario, _) => {
            format!("The test cannot run, because the code of {node} does not compile: {reason}")
        }
        (_, ProgramRole::Node) => format!("{node} halted {when}: {reason}"),
        _ => format!(
            "{node}, which runs the test's own code, halted {when}: {reason} It probably received \
             a message of a form or a size that the test does not expect."
        ),
    }
}

pub(super) fn truncation(truncation: &Truncation) -> String {
    format!(
        "The run was stopped at {}, because it had done far more work than a solution needs. Look \
         for messages or timers that multiply, or for a retry without a delay.",
        format_micros(truncation.at.0)
    )
}

pub(super) fn verdict(
    labs: Registry,
    kind: FailureKind,
    verdict: &Verdict,
    assertion: Option<&Assertion>,
) -> String {
    let Verdict { text, measured, reason, .. } = verdict;
    match (kind, assertion) {
        (FailureKind::Untested, _) => format!("The run could not confirm “{text}”. {reason}"),
        (_, Some(Assertion::Invariant(keyword, _))) if keyword == LINEARIZABLE => {
            format!("The history is not linearizable: {reason}")
        }
        (_, Some(Assertion::Invariant(keyword, _))) if keyword == ISOLATED_HISTORY => {
            format!("The transactions were not isolated, since {}", end_sentence(measured))
        }
        (FailureKind::WrongReply, _) => end_sentence(measured),
        (FailureKind::Unfinished, _) => format!(
            "A client was still waiting when the run ended ({measured}), so a request was \
             probably never answered, or was refused again and again."
        ),
        (FailureKind::Metric, Some(assertion)) => missed_bound(labs, verdict, assertion)
            .unwrap_or_else(|| format!("The test requires “{text}”, but measured {measured}.")),
        _ => format!("The run violated “{text}”: {}", end_sentence(measured)),
    }
}

/// Compares a metric with its bound. Returns `None` unless the bound is a plain number.
fn missed_bound(labs: Registry, verdict: &Verdict, assertion: &Assertion) -> Option<String> {
    let Assertion::Metric { metric, comparison, expected: Expected::Number(bound) } = assertion
    else {
        return None;
    };
    let relation = match comparison {
        _ if verdict.negated => return None,
        Comparison::Less => "less than",
        Comparison::AtMost => "at most",
        Comparison::Equal => "exactly",
        Comparison::AtLeast => "at least",
        Comparison::Greater => "more than",
        Comparison::NotEqual | Comparison::InRange => return None,
    };
    let definition = find_metric(labs, &metric.keyword)?;
    let bound = Number { millionths: *bound, unit: definition.unit }.format();
    // A remark after a semicolon concerns other labs.
    let meaning = definition.help.split(';').next()?;
    Some(format!(
        "The test measures {meaning} ({}). It requires {relation} {bound}, but found {}.",
        metric.keyword, verdict.measured
    ))
}

/// Adds a full stop unless the text has one.
fn end_sentence(text: &str) -> String {
    let full_stop = if text.ends_with(['.', '?', '!']) { "" } else { "." };
    format!("{text}{full_stop}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_rounded_to_milliseconds() {
        let formatted = [0, 7, 223_499, 223_859, 1_234_567].map(format_micros);
        assert_eq!(formatted, ["0s", "1ms", "223ms", "224ms", "1.235s"]);
    }
}
