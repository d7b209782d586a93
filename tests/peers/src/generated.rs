//! Generates key-value histories, either linearizable or with one stale read.

use std::rc::Rc;

use shardlab::base::Rng;
use shardlab::check::{History, HistoryRecorder, Input, Output};

const OPERATIONS: u32 = 2_000;
const CLIENTS: u64 = 50;
/// A stale read returns a value that was overwritten more than this many steps before it began.
const MIN_STALENESS_STEPS: u32 = 2_000;

/// The mix of operations in a generated history.
#[derive(Clone, Copy)]
pub(crate) struct Workload {
    keys: u64,
    /// Percentages of appends, puts and compare-and-sets. The rest are reads.
    append_percent: u64,
    put_percent: u64,
    cas_percent: u64,
    /// Number of distinct values; unbounded if `None`.
    distinct_values: Option<u64>,
    /// Percentage of responses lost.
    lost_percent: u64,
}

/// In the labels, "all" mixes every operation type, and "cas of 5" uses five distinct values.
pub(crate) const WORKLOADS: [(&str, Workload); 8] = [
    (
        "ten keys, append",
        Workload {
            keys: 10,
            append_percent: 50,
            put_percent: 0,
            cas_percent: 0,
            distinct_values: None,
            lost_percent: 0,
        },
    ),
    (
        "one key, append",
        Workload {
            keys: 1,
            append_percent: 50,
            put_percent: 0,
            cas_percent: 0,
            distinct_values: None,
            lost_percent: 0,
        },
    ),
    (
        "ten keys, all",
        Workload {
            keys: 10,
            append_percent: 20,
            put_percent: 15,
            cas_percent: 15,
            distinct_values: None,
            lost_percent: 2,
        },
    ),
    (
        "ten keys, put",
        Workload {
            keys: 10,
            append_percent: 0,
            put_percent: 50,
            cas_percent: 0,
            distinct_values: None,
            lost_percent: 2,
        },
    ),
    (
        "one key, put",
        Workload {
            keys: 1,
            append_percent: 0,
            put_percent: 50,
            cas_percent: 0,
            distinct_values: None,
            lost_percent: 0,
        },
    ),
    (
        "one key, all",
        Workload {
            keys: 1,
            append_percent: 20,
            put_percent: 15,
            cas_percent: 15,
            distinct_values: None,
            lost_percent: 0,
        },
    ),
    (
        "one key, cas of 5",
        Workload {
            keys: 1,
            append_percent: 0,
            put_percent: 30,
            cas_percent: 30,
            distinct_values: Some(5),
            lost_percent: 0,
        },
    ),
    (
        "ten keys, cas of 5",
        Workload {
            keys: 10,
            append_percent: 0,
            put_percent: 30,
            cas_percent: 30,
            distinct_values: Some(5),
            lost_percent: 0,
        },
    ),
];

/// A linearizable history, and the same history with one stale read.
pub(crate) struct HistoryPair {
    pub(crate) valid: Rc<History>,
    pub(crate) invalid: Rc<History>,
}

/// Returns a linearizable history and a copy with one stale read.
pub(crate) fn generate_pair(workload: Workload, seed: u64) -> HistoryPair {
    // Inject the stale read as late as possible, so the checker must search a long valid prefix.
    for stale_read_after in (0..OPERATIONS * 9 / 10).rev() {
        let GeneratedHistory { history, injected } = run(workload, seed, Some(stale_read_after));
        if injected {
            return HistoryPair {
                valid: Rc::new(run(workload, seed, None).history),
                invalid: Rc::new(history),
            };
        }
    }
    unreachable!("no read could be made stale")
}

/// A history, and whether a stale read was injected into it.
struct GeneratedHistory {
    history: History,
    injected: bool,
}

/// Simulates clients of an atomic store. In each step, a random client invokes an operation, has it
/// take effect, or receives its response. One read is made stale once `stale_read_after` operations
/// have been invoked; the returned flag says whether that succeeded.
fn run(workload: Workload, seed: u64, stale_read_after: Option<u32>) -> GeneratedHistory {
    let rng_stream = 4;
    let mut rng = Rng::derive(seed, rng_stream);
    let initial_value = None;
    let mut recorder = HistoryRecorder::new(initial_value);
    let keys: Vec<String> = (0..workload.keys).map(|key| format!("k{key}")).collect();
    // Each key's values with the step that wrote them, oldest first. Empty means absent.
    let mut store: Vec<Vec<(String, u32)>> = vec![vec![(String::new(), 0)]; keys.len()];
    // A client's pending operation: key index, the random percentile that selects the operation
    // type, the operand (the value to write or, for a compare-and-set, to expect), the new value of
    // a compare-and-set, the invocation step, and the result once the operation has taken effect.
    // `Err(())` is a compare-and-set mismatch.
    type PendingOp = (usize, u64, String, String, u32, Option<Result<String, ()>>);
    let mut pending: Vec<Option<PendingOp>> = vec![None; CLIENTS as usize];
    let mut client_names: Vec<String> = (0..CLIENTS).map(|client| format!("c{client}")).collect();
    let (mut invoked_count, mut step, mut injected) = (0, 0, false);
    // Operands of operations whose response was lost. A checker lets these take effect at any later
    // time, so reading such a value would not be provably stale.
    let mut possibly_written_values = Vec::new();
    while invoked_count < OPERATIONS || pending.iter().any(Option::is_some) {
        step += 1;
        let client = rng.below(CLIENTS) as usize;
        let Some((key, op_roll, operand, cas_new_value, started, result)) = pending[client].clone()
        else {
            if invoked_count == OPERATIONS {
                continue;
            }
            let key = rng.below(workload.keys) as usize;
            let op_roll = rng.below(100);
            let mut value = || match workload.distinct_values {
                Some(values) => rng.below(values).to_string(),
                None => format!("{invoked_count}."),
            };
            let (operand, cas_value) = (value(), value());
            // With unique values, a compare-and-set must expect the current one to ever succeed.
            let operand = match workload.distinct_values {
                None if op_roll >= workload.append_percent + workload.put_percent => {
                    store[key].last().map_or(String::new(), |(text, _)| text.clone())
                }
                _ => operand,
            };
            let intern = |recorder: &mut HistoryRecorder, text: &str| match text {
                "" => shardlab::check::ABSENT,
                text => recorder.intern(text),
            };
            let (operand_symbol, cas_value_symbol) =
                (intern(&mut recorder, &operand), intern(&mut recorder, &cas_value));
            let input = match op_roll {
                op_roll if op_roll < workload.append_percent => Input::Append(operand_symbol),
                op_roll if op_roll < workload.append_percent + workload.put_percent => {
                    Input::Put(operand_symbol)
                }
                op_roll
                    if op_roll
                        < workload.append_percent + workload.put_percent + workload.cas_percent =>
                {
                    Input::Cas { expected: operand_symbol, new: cas_value_symbol }
                }
                _ => Input::Get,
            };
            let key_symbol = recorder.intern(&keys[key]);
            // The last argument of `call` and `complete` is a source position, not a time.
            recorder
                .call(&client_names[client], key_symbol, input, invoked_count)
                .expect("the client has no pending operation");
            pending[client] = Some((key, op_roll, operand, cas_value, step, None));
            invoked_count += 1;
            continue;
        };
        let versions = &mut store[key];
        let current = versions.last().map_or(String::new(), |(text, _)| text.clone());
        let Some(result) = result else {
            let (next, result) = match op_roll {
                op_roll if op_roll < workload.append_percent => {
                    (Some(format!("{current}{operand}")), Ok(String::new()))
                }
                op_roll if op_roll < workload.append_percent + workload.put_percent => {
                    (Some(operand.clone()), Ok(String::new()))
                }
                op_roll
                    if op_roll
                        < workload.append_percent + workload.put_percent + workload.cas_percent =>
                {
                    if current == operand {
                        (Some(cas_new_value.clone()), Ok(String::new()))
                    } else {
                        (None, Err(()))
                    }
                }
                _ => (None, Ok(current)),
            };
            versions.extend(next.map(|next| (next, step)));
            pending[client] = Some((key, op_roll, operand, cas_new_value, started, Some(result)));
            continue;
        };
        pending[client] = None;
        let is_read =
            op_roll >= workload.append_percent + workload.put_percent + workload.cas_percent;
        if rng.below(100) < workload.lost_percent {
            recorder
                .complete(&client_names[client], Output::Unknown, invoked_count)
                .expect("the client has a pending operation");
            // The outcome stays unknown forever, so the client continues under a new name.
            client_names[client].push('\'');
            possibly_written_values.extend([operand, cas_new_value]);
            continue;
        }
        let output = match result {
            Err(()) => Output::Mismatch,
            Ok(_) if !is_read => Output::Done,
            Ok(found) => {
                let mut found = found;
                // Pick a value overwritten long before this read that cannot have been rewritten.
                // The version at `cutoff` was current `MIN_STALENESS_STEPS` before the read began.
                let cutoff = versions
                    .iter()
                    .rposition(|(_, at)| at + MIN_STALENESS_STEPS < started)
                    .unwrap_or(0);
                let stale = versions[..cutoff].iter().rev().find(|(text, _)| {
                    !possibly_written_values.contains(text)
                        && versions[cutoff..].iter().all(|(other, _)| other != text)
                });
                if stale_read_after
                    .is_some_and(|stale_read_after| !injected && invoked_count >= stale_read_after)
                    && let Some((text, _)) = stale
                {
                    injected = true;
                    found.clone_from(text);
                }
                match found.as_str() {
                    "" => Output::Found(shardlab::check::ABSENT),
                    text => Output::Found(recorder.intern(text)),
                }
            }
        };
        recorder
            .complete(&client_names[client], output, invoked_count)
            .expect("the client has a pending operation");
    }
    GeneratedHistory { history: recorder.into_history(), injected }
}
