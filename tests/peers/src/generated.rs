//! Generates key-value histories, either linearizable or with one stale read.

use std::rc::Rc;

use shardlab::base::Rng;
use shardlab::check::{History, HistoryRecorder, Input, Output};

pub(crate) const OPERATIONS: u32 = 2_000;
pub(crate) const CLIENTS: u64 = 50;

#[derive(Clone, Copy)]
pub(crate) struct Workload {
    keys: u64,
    /// Percentages of appends, puts and compare-and-sets. The rest are reads.
    appends: u64,
    puts: u64,
    cas: u64,
    /// Number of distinct values; unbounded if `None`.
    values: Option<u64>,
    /// Percentage of responses lost.
    lost: u64,
}

impl Workload {
    /// Whether a recorded Porcupine time exists for this workload.
    pub(crate) fn is_published(self) -> bool {
        self.keys == 10 && self.puts + self.cas == 0
    }
}

pub(crate) const WORKLOADS: [(&str, Workload); 8] = [
    (
        "ten keys, append",
        Workload { keys: 10, appends: 50, puts: 0, cas: 0, values: None, lost: 0 },
    ),
    ("one key, append", Workload { keys: 1, appends: 50, puts: 0, cas: 0, values: None, lost: 0 }),
    ("ten keys, all", Workload { keys: 10, appends: 20, puts: 15, cas: 15, values: None, lost: 2 }),
    ("ten keys, put", Workload { keys: 10, appends: 0, puts: 50, cas: 0, values: None, lost: 2 }),
    ("one key, put", Workload { keys: 1, appends: 0, puts: 50, cas: 0, values: None, lost: 0 }),
    ("one key, all", Workload { keys: 1, appends: 20, puts: 15, cas: 15, values: None, lost: 0 }),
    (
        "one key, cas of 5",
        Workload { keys: 1, appends: 0, puts: 30, cas: 30, values: Some(5), lost: 0 },
    ),
    (
        "ten keys, cas of 5",
        Workload { keys: 10, appends: 0, puts: 30, cas: 30, values: Some(5), lost: 0 },
    ),
];

/// Returns a linearizable history and a copy with one stale read.
pub(crate) fn generated(workload: Workload, seed: u64) -> (Rc<History>, Rc<History>) {
    // Inject the stale read as late as possible, so the checker must search a long valid prefix.
    for planted in (0..OPERATIONS * 9 / 10).rev() {
        let (history, injected) = run(workload, seed, Some(planted));
        if injected {
            return (Rc::new(run(workload, seed, None).0), Rc::new(history));
        }
    }
    unreachable!("no read could be made stale")
}

/// Simulates clients of an atomic store. Also returns whether the stale read was injected.
fn run(workload: Workload, seed: u64, planted: Option<u32>) -> (History, bool) {
    let mut rng = Rng::derive(seed, 4);
    let mut record = HistoryRecorder::new(None);
    let keys: Vec<String> = (0..workload.keys).map(|key| format!("k{key}")).collect();
    let mut store: Vec<Vec<(String, u32)>> = vec![vec![(String::new(), 0)]; keys.len()];
    // A client's pending operation: key, the random percentile that selects the operation type,
    // two operands, invocation step, and the result once the operation has taken effect.
    type PendingOp = (usize, u64, String, String, u32, Option<Result<String, ()>>);
    let mut open: Vec<Option<PendingOp>> = vec![None; CLIENTS as usize];
    let mut names: Vec<String> = (0..CLIENTS).map(|client| format!("c{client}")).collect();
    let (mut invoked, mut moment, mut injected) = (0, 0, false);
    let mut indeterminate = Vec::new();
    while invoked < OPERATIONS || open.iter().any(Option::is_some) {
        moment += 1;
        let client = rng.below(CLIENTS) as usize;
        let Some((key, verb, one, two, started, answer)) = open[client].clone() else {
            if invoked == OPERATIONS {
                continue;
            }
            let key = rng.below(workload.keys) as usize;
            let verb = rng.below(100);
            let mut value = || match workload.values {
                Some(values) => rng.below(values).to_string(),
                None => format!("{invoked}."),
            };
            let (one, two) = (value(), value());
            let one = match workload.values {
                None if verb >= workload.appends + workload.puts => {
                    store[key].last().map_or(String::new(), |it| it.0.clone())
                }
                _ => one,
            };
            let word = |record: &mut HistoryRecorder, text: &str| match text {
                "" => shardlab::check::ABSENT,
                text => record.intern(text),
            };
            let (first, second) = (word(&mut record, &one), word(&mut record, &two));
            let input = match verb {
                verb if verb < workload.appends => Input::Append(first),
                verb if verb < workload.appends + workload.puts => Input::Put(first),
                verb if verb < workload.appends + workload.puts + workload.cas => {
                    Input::Cas(first, second)
                }
                _ => Input::Get,
            };
            let place = record.intern(&keys[key]);
            record.call(&names[client], place, input, invoked).expect("the client has no pending operation");
            open[client] = Some((key, verb, one, two, moment, None));
            invoked += 1;
            continue;
        };
        let states = &mut store[key];
        let current = states.last().map_or(String::new(), |it| it.0.clone());
        let Some(answer) = answer else {
            let (next, answer) = match verb {
                verb if verb < workload.appends => {
                    (Some(format!("{current}{one}")), Ok(String::new()))
                }
                verb if verb < workload.appends + workload.puts => {
                    (Some(one.clone()), Ok(String::new()))
                }
                verb if verb < workload.appends + workload.puts + workload.cas => {
                    if current == one {
                        (Some(two.clone()), Ok(String::new()))
                    } else {
                        (None, Err(()))
                    }
                }
                _ => (None, Ok(current)),
            };
            states.extend(next.map(|next| (next, moment)));
            open[client] = Some((key, verb, one, two, started, Some(answer)));
            continue;
        };
        open[client] = None;
        let reads = verb >= workload.appends + workload.puts + workload.cas;
        if rng.below(100) < workload.lost {
            record.complete(&names[client], Output::Unknown, invoked).expect("the client has a pending operation");
            names[client].push('\'');
            indeterminate.extend([one, two]);
            continue;
        }
        let output = match answer {
            Err(()) => Output::Mismatch,
            Ok(_) if !reads => Output::Done,
            Ok(found) => {
                let mut found = found;
                // Pick a value overwritten long before this read that cannot have been rewritten.
                let old = states.iter().rposition(|(_, at)| at + 2_000 < started).unwrap_or(0);
                let stale = states[..old].iter().rev().find(|(text, _)| {
                    !indeterminate.contains(text)
                        && states[old..].iter().all(|(other, _)| other != text)
                });
                if planted.is_some_and(|planted| !injected && invoked >= planted)
                    && let Some((text, _)) = stale
                {
                    injected = true;
                    found.clone_from(text);
                }
                match found.as_str() {
                    "" => Output::Found(shardlab::check::ABSENT),
                    text => Output::Found(record.intern(text)),
                }
            }
        };
        record.complete(&names[client], output, invoked).expect("the client has a pending operation");
    }
    (record.into_history(), injected)
}
