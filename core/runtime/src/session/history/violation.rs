//! Explains a linearizability violation in one sentence.
//!
//! The checker reports a *culprit*, the operation whose response first makes the history
//! non-linearizable, and a *counterexample*, a small non-linearizable set of operations that
//! includes it. The sentence says what the culprit saw, and then names the latest operation of the
//! counterexample that had already completed with another value. For example: "c2 read x = 1 at 3s,
//! after c1's write of 2 had been acknowledged at 2s."
//!
//! Operations are identified by their index into `History::operations`, and `times` gives the
//! simulated time of each logical time. [`crate::client`] defines *batch*, and `ABSENT` is the
//! value of a missing key.

use super::record::{CARRY_CLIENT_NAME, PRELOAD_CLIENT_NAME};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_check::{ABSENT, History, Input, Operation, Output, Symbol, Violation};

const UNEXPLAINED_RESPONSE: &str = "but no write up to that time accounts for this response";

pub(super) fn describe_violation(
    history: &History,
    violation: &Violation,
    times: &[Time],
) -> String {
    let culprit = &history.operations[violation.culprit as usize];
    if violation.keys.len() > 1 || culprit.is_batch() {
        return describe_multi_key(history, violation, times);
    }
    let culprit_clause = describe_culprit(history, violation, times);
    // A successful compare-and-set shows the value too: it must have been the expected one.
    let observed_value = match (culprit.input, culprit.output) {
        (Input::Get, Output::Found(found)) => Some(found),
        (Input::Cas { expected, .. }, Output::Done) => Some(expected),
        _ => None,
    };
    let operation_at = |index: u32| &history.operations[index as usize];
    let written_by = |index: u32| written_value(history, operation_at(index), culprit.key);
    // A counterexample of one operation fails on its own: no write accounts for the value it saw.
    // The value may still be that of a refused write, or of one that was called later.
    if violation.counterexample.len() == 1 {
        return format!("{culprit_clause}, {UNEXPLAINED_RESPONSE}.");
    }
    // Find the last operation that completed before the culprit began and implies a different
    // value.
    let contradicts_culprit = |index: &&u32| {
        let operation = operation_at(**index);
        let implied_value = match operation.output {
            Output::Found(found) => Some(found),
            _ => written_by(**index),
        };
        **index != violation.culprit
            && operation.return_time < culprit.call_time
            && implied_value != observed_value
    };
    let contradicting = violation.counterexample.iter().filter(contradicts_culprit);
    let Some(last) = contradicting.max_by_key(|index| operation_at(**index).return_time) else {
        let count = violation.counterexample.len();
        return format!(
            "{culprit_clause}, and these {count} operations have no valid linearization."
        );
    };
    describe_contradiction(history, &culprit_clause, *last, times)
}

/// The time of a completed operation's response.
fn returned_at(operation: &Operation, times: &[Time]) -> Time {
    times[operation.return_time as usize]
}

/// The first half of the sentence, such as "c2 read x = 1 at 3s".
fn describe_culprit(history: &History, violation: &Violation, times: &[Time]) -> String {
    let culprit = &history.operations[violation.culprit as usize];
    let key = history.symbols.display(culprit.key);
    let client_name = |op_index: u32| history.client_name(op_index).to_string();
    match (culprit.input, culprit.output) {
        (Input::Get, Output::Found(found)) => format!(
            "{} read {key} = {} at {}",
            client_name(violation.culprit),
            history.format_value(found),
            returned_at(culprit, times)
        ),
        _ => format!(
            "{} received a response at {}: {} of {key} {}",
            client_name(violation.culprit),
            returned_at(culprit, times),
            history.format_call(violation.culprit),
            history.format_return(violation.culprit)
        ),
    }
}

/// Completes the sentence with the operation `earlier`, which contradicts what the culprit saw.
fn describe_contradiction(
    history: &History,
    culprit_clause: &str,
    earlier: u32,
    times: &[Time],
) -> String {
    let operation = &history.operations[earlier as usize];
    let client = history.client_name(earlier).to_string();
    let time = returned_at(operation, times);
    // A synthetic client writes the values that keys held before the run began.
    if client == PRELOAD_CLIENT_NAME {
        return format!(
            "{culprit_clause}, although the key was preloaded by {}.",
            history.format_call(earlier)
        );
    }
    match (operation.input, operation.output) {
        (Input::Get, Output::Found(found)) => {
            let found = history.format_value(found);
            format!("{culprit_clause}, after {client} had read {found} at {time}.")
        }
        (Input::Put(value), _) if client == CARRY_CLIENT_NAME => {
            let value = history.format_value(value);
            format!("{culprit_clause}, after another read had found {value} at {time}.")
        }
        (Input::Put(value), _) => {
            let value = history.format_value(value);
            format!(
                "{culprit_clause}, after {client}'s write of {value} had been acknowledged at \
                 {time}."
            )
        }
        _ => format!(
            "{culprit_clause}, after {client}'s {} had been acknowledged at {time}.",
            history.format_call(earlier)
        ),
    }
}

/// The value that `operation` stores, if it is a write whose request determines that value. Of a
/// batch, only the last write to `key` counts.
fn written_value(history: &History, operation: &Operation, key: Symbol) -> Option<Symbol> {
    let value_of = |input: Input| match input {
        Input::Put(value) | Input::Cas { new: value, .. } => Some(value),
        Input::Delete => Some(ABSENT),
        _ => None,
    };
    if !matches!(operation.input, Input::Batch { .. }) {
        return value_of(operation.input);
    }
    let accesses = history.accesses_of(operation).filter(|access| access.key == key);
    accesses.filter_map(|access| value_of(access.input)).last()
}

/// Describes a violation across keys, naming the batch that was observed partially applied.
fn describe_multi_key(history: &History, violation: &Violation, times: &[Time]) -> String {
    let operation = |index: u32| &history.operations[index as usize];
    let time_of = |index: u32| returned_at(operation(index), times);
    let describe = |index: u32| {
        format!("{}'s {}", history.client_name(index), history.format_operation_with_keys(index))
    };
    let culprit = violation.culprit;
    let culprit_clause = format!("{} completed at {}", describe(culprit), time_of(culprit));
    let others = || violation.counterexample.iter().copied().filter(|index| *index != culprit);
    // The last operation that completed before the culprit began.
    let completed =
        others().filter(|index| operation(*index).return_time < operation(culprit).call_time);
    let last = completed.max_by_key(|index| operation(*index).return_time);
    let after = last.map_or_else(String::new, |last| {
        format!(" after {} had completed at {}", describe(last), time_of(last))
    });
    // Pick the batch that the sentence says "must be atomic": the latest one not mentioned yet, or
    // else the culprit. Atomicity is relevant only if the violation spans several keys.
    let is_batch = |index: &u32| operation(*index).is_batch() && violation.keys.len() > 1;
    let batch = others().rfind(|index| Some(*index) != last && is_batch(index));
    let batch = batch.or(Some(culprit).filter(is_batch));
    let atomicity_note = batch.map_or_else(String::new, |batch| {
        if batch == culprit {
            String::from(", and must be atomic")
        } else {
            format!(", and {} must be atomic", describe(batch))
        }
    });
    // The violated keys that the counterexample touches, in order of appearance.
    let mut keys: Vec<Symbol> = Vec::new();
    for access in
        violation.counterexample.iter().flat_map(|index| history.accesses_of(operation(*index)))
    {
        if !keys.contains(&access.key) && violation.keys.contains(&access.key) {
            keys.push(access.key);
        }
    }
    let count = violation.counterexample.len();
    if count == 1 {
        return format!("{culprit_clause}, {UNEXPLAINED_RESPONSE}.");
    }
    format!(
        "{culprit_clause}{after}{atomicity_note}: these {count} operations on {} have no valid \
         linearization.",
        history.format_keys(&keys)
    )
}
