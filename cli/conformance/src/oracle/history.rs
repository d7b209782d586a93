//! Checks a history file for linearizability and reports in JSON.
//!
//! A *history* records when each client operation was invoked and what it returned. It is
//! linearizable if every operation can be given one instant between its invocation and its response
//! so that the results are those of a sequential store. For example, a history is not linearizable
//! if `put 1` returns, then `put 2` runs and returns, and a later `get` returns 1.
//!
//! This module only connects the history readers to the checker in `core/check`, which explains the
//! search. The report is JSON so that it can also leave a wasm module.

use std::rc::Rc;

use serde_json::{Value, json};
use shardlab::check::linear::SearchCost;
use shardlab::check::reader::{Format, HistoryParseError};
use shardlab::check::{Budget, History, Input, LinearizabilityChecker, MissingEvidence, Verdict};

/// Names of the supported history formats.
pub fn history_formats() -> impl Iterator<Item = &'static str> {
    Format::ALL.into_iter().map(|(name, _)| name)
}

/// The search steps per call while the counterexample is minimized. Any value gives the same
/// result.
const STEPS_PER_SLICE: u64 = 1_000_000;

/// Checks a history within `budget` search steps. `clock` returns microseconds.
///
/// Invalid input yields `error` and `line`. Otherwise the report has the `verdict`, `steps` (search
/// steps) and `states` (search states visited). A violation adds `culprit` (the operation that
/// cannot be linearized), `linearized_prefix` (how many operations could be) and a minimal
/// `counterexample`. A `note` warns of a history that tests little or nothing.
///
/// An operation's `call_ref` and `return_ref` are the input lines of its invocation and response.
pub(super) fn check_history(
    format_name: &str,
    bytes: &[u8],
    budget: u64,
    clock: &dyn Fn() -> u64,
) -> Value {
    let Some((_, format)) = Format::ALL.into_iter().find(|(name, _)| *name == format_name) else {
        return json!({ "error": format!("unknown history format `{format_name}`") });
    };
    let history = match format.read(bytes) {
        Ok(history) => Rc::new(history),
        Err(HistoryParseError { line, message }) => {
            return json!({ "error": message, "line": line });
        }
    };
    let budget = Budget { work: budget, ..Budget::default() };
    let start = clock();
    let mut checker = match LinearizabilityChecker::new(history.clone(), format.model(), budget) {
        Ok(checker) => checker,
        Err(unsupported) => return unsupported_operation_error(&history, unsupported.0),
    };
    let verdict = checker.decide();
    let elapsed = clock() - start;
    // Keep going after the verdict to minimize the counterexample.
    while !checker.advance(STEPS_PER_SLICE) {}
    let SearchCost { work, configurations_visited: states } = checker.search_cost();
    let mut report = json!({
        "kind": format_name,
        "verdict": verdict.to_string(),
        "operations": history.operations.len(),
        "keys": checker.partitions().iter().map(|partition| partition.keys.len()).sum::<usize>(),
        "elapsed_us": elapsed,
        "steps": work,
        "states": states,
    });
    if verdict == Verdict::Linearizable {
        qualify_pass(&mut report, &history);
    }
    if verdict == Verdict::Unknown {
        // Partitions are groups of keys checked independently. Count those with no linearization.
        let partitions = checker.partitions();
        let undecided = partitions.iter().filter(|partition| partition.linearization.is_empty());
        report["undecided"] = json!(undecided.count());
    }
    add_violation(&mut report, &history, &checker);
    report
}

/// The report on a history whose operation at this index the checker has no model for.
fn unsupported_operation_error(history: &History, operation_index: u32) -> Value {
    let operation = &history.operations[operation_index as usize];
    let problem = match operation.input {
        Input::Transaction(_) => {
            "use `elle-append` or `elle-register` to check transactions for cycles"
        }
        _ => "this history format does not support the operation",
    };
    json!({ "error": problem, "line": operation.call_ref })
}

/// A history that could not have revealed a violation is trivially linearizable. Its verdict
/// becomes unknown if it has [`MissingEvidence`]. If it merely lacks reads, it passes with a note.
fn qualify_pass(report: &mut Value, history: &History) {
    if let Some(missing) = MissingEvidence::in_imported(history) {
        report["verdict"] = json!(Verdict::Unknown.to_string());
        report["note"] = json!(missing.reason());
    } else if !history.has_reads() {
        report["note"] = json!("no read succeeded, so any order of the writes is legal");
    }
}

/// Adds the fields that describe the checker's violation, if it found one.
fn add_violation(report: &mut Value, history: &History, checker: &LinearizabilityChecker) {
    let Some(violation) = checker.violation() else { return };
    let multi_key = violation.keys.len() > 1;
    let describe = |operation: &u32| operation_json(history, *operation, multi_key);
    report["key"] = json!(history.format_keys(&violation.keys));
    report["culprit"] = describe(&violation.culprit);
    report["linearized_prefix"] = json!(violation.prefix_linearization.len());
    report["counterexample"] = violation.counterexample.iter().map(describe).collect();
}

/// Describes the operation at this index. Keys are named only if the violation involves several.
fn operation_json(history: &History, operation: u32, multi_key: bool) -> Value {
    let record = &history.operations[operation as usize];
    let description = if multi_key {
        history.format_operation_with_keys(operation)
    } else {
        history.format_operation(operation)
    };
    json!({
        "line": record.return_ref,
        "call_line": record.call_ref,
        "return_line": record.return_ref,
        "client": history.client_name(operation),
        // The operation in readable form, such as `put 1`.
        "description": description,
    })
}
