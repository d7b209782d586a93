//! Compares the linearizability checker with brute force on small multi-key histories.
//!
//! An *open* operation never returned and has the return time `OPEN`; as a cutoff, `OPEN` selects
//! the whole history. A violation's *culprit* is the operation whose return first breaks
//! linearizability. A *partition* is a set of keys that the checker treats together.
//!
//! A *batch* is an atomic operation of several *accesses*, each to one key. A `Symbol` is an
//! interned string, and `ABSENT` is the value of a missing key. `Output::Failed` means that the
//! operation had no effect. A CAS that does not match returns `Mismatch` or the value that it
//! found.

use std::collections::BTreeMap;
use std::rc::Rc;

use shardlab_base::Rng;
use shardlab_check::{
    ABSENT, Access, Budget, History, Input, LinearizabilityChecker, ModelKind, OPEN, Operation,
    Output, Symbol, Verdict, Violation,
};
use shardlab_test_scale as scale;

type KeyStates = BTreeMap<Symbol, Option<String>>;

fn text(history: &History, symbol: Symbol) -> Option<String> {
    (symbol != ABSENT).then(|| history.symbols.text(symbol).to_owned())
}

/// Applies the operation's accesses to `keys`, ignoring others. `None` if an output is illegal.
fn step(
    history: &History,
    state: &KeyStates,
    operation: &Operation,
    keys: &[Symbol],
) -> Option<KeyStates> {
    let mut next = state.clone();
    for access in history.accesses_of(operation).filter(|access| keys.contains(&access.key)) {
        let value_in = |state: &KeyStates| state.get(&access.key).cloned().flatten();
        // Within a batch, a CAS compares with `before`; reads and appends see `current`.
        let (before, current) = (value_in(state), value_in(&next));
        let resolve = |symbol: Symbol| text(history, symbol);
        let written = match (access.input, access.output) {
            (_, Output::Failed) => return None,
            (Input::Get, Output::Found(found)) if current == resolve(found) => continue,
            (Input::Get, Output::Unknown) => continue,
            (Input::Put(value), _) => resolve(value),
            (Input::Delete, _) => None,
            (Input::Append(suffix), _) => {
                Some(current.unwrap_or_default() + history.symbols.text(suffix))
            }
            (Input::Cas { expected: from, .. }, Output::Mismatch) if before != resolve(from) => {
                continue;
            }
            (Input::Cas { expected: from, .. }, Output::Found(found))
                if before == resolve(found) && found != from =>
            {
                continue;
            }
            (Input::Cas { expected: from, new: to }, Output::Done | Output::Unknown)
                if before == resolve(from) =>
            {
                resolve(to)
            }
            _ => return None,
        };
        next.insert(access.key, written);
    }
    Some(next)
}

/// Treats an operation that returns after `cutoff_time` as open, unless it failed.
fn truncate(mut operation: Operation, cutoff_time: u32) -> Operation {
    if operation.return_time > cutoff_time && operation.output != Output::Failed {
        (operation.return_time, operation.output) = (OPEN, Output::Unknown);
    }
    operation
}

/// Whether the operations, projected onto `keys` and truncated at `cutoff_time`, are linearizable.
fn brute_force(history: &History, operations: &[u32], keys: &[Symbol], cutoff_time: u32) -> bool {
    let truncated = |op_index: &u32| {
        let operation = truncate(history.operations[*op_index as usize], cutoff_time);
        let is_relevant = operation.call_time <= cutoff_time && operation.output != Output::Failed;
        is_relevant.then_some(operation)
    };
    let operations: Vec<Operation> = operations.iter().filter_map(truncated).collect();
    can_linearize(history, &operations, (1 << operations.len()) - 1, &KeyStates::new(), keys)
}

fn can_linearize(
    history: &History,
    operations: &[Operation],
    remaining_mask: u32,
    state: &KeyStates,
    keys: &[Symbol],
) -> bool {
    let remaining = || (0..operations.len()).filter(|op_index| remaining_mask >> op_index & 1 == 1);
    if remaining().all(|op_index| operations[op_index].is_open()) {
        return true;
    }
    let earliest_return =
        remaining().map(|op_index| operations[op_index].return_time).min().unwrap_or(OPEN);
    remaining().filter(|op_index| operations[*op_index].call_time < earliest_return).any(
        |op_index| {
            step(history, state, &operations[op_index], keys).is_some_and(|state| {
                can_linearize(history, operations, remaining_mask & !(1 << op_index), &state, keys)
            })
        },
    )
}

/// An operation that a client has called and that has not returned yet.
#[derive(Clone, Copy)]
struct InFlightOp {
    op_index: usize,
    progress: Progress,
}

/// Simulates random clients of a faulty multi-key store.
struct HistoryGenerator {
    rng: Rng,
    history: History,
    keys: Vec<Symbol>,
    values: Vec<Symbol>,
    state: BTreeMap<Symbol, Symbol>,
    /// Whether torn (non-atomically applied) batches are the only fault.
    torn_only: bool,
    /// Rates of corrupted responses, lost responses and non-atomic batches.
    corrupt_percent: u64,
    loss_percent: u64,
    torn_percent: u64,
    use_appends: bool,
    time: u32,
}

#[derive(Clone, Copy)]
enum Progress {
    Called,
    PartlyApplied { applied_count: usize },
    Applied,
}

impl HistoryGenerator {
    fn new(seed: u64) -> Self {
        let mut rng = Rng::derive(seed, /* stream */ 78);
        let mut history = History::default();
        // Some histories have torn batches as their only bug, which takes many reads to expose.
        let torn_only = rng.below(3) == 0;
        let count = if torn_only { 2 } else { 1 + rng.below(3) as usize };
        let keys = ["x", "y", "z"].iter().take(count);
        let keys: Vec<Symbol> = keys.map(|key| history.symbols.intern(key)).collect();
        let texts = ["", "a", "b", "ab", "c"].iter().take(2 + rng.below(4) as usize);
        let mut values: Vec<Symbol> = texts.map(|value| history.symbols.intern(value)).collect();
        values.push(ABSENT);
        let corrupt_percent = if torn_only { 0 } else { rng.below(30) };
        let torn_percent = if torn_only { 90 } else { rng.below(2) * 30 };
        let (loss_percent, use_appends) = (rng.below(40), !torn_only && rng.below(2) == 0);
        let state = BTreeMap::new();
        Self {
            rng,
            history,
            keys,
            values,
            state,
            torn_only,
            corrupt_percent,
            loss_percent,
            torn_percent,
            use_appends,
            time: 0,
        }
    }

    fn run(mut self) -> History {
        let extra_ops = if self.torn_only { 2 } else { 0 };
        let (count, clients) = (2 + extra_ops + self.rng.below(7) as usize, 2 + self.rng.below(3));
        for client in 0..clients {
            let name = self.history.symbols.intern(["c1", "c2", "c3", "c4"][client as usize]);
            self.history.clients.push(name);
        }
        let mut in_flight: Vec<Option<InFlightOp>> = vec![None; clients as usize];
        while self.history.operations.len() < count || in_flight.iter().any(Option::is_some) {
            let client = self.rng.below(clients) as usize;
            in_flight[client] = match in_flight[client] {
                None if self.history.operations.len() < count => {
                    self.call(client as u32);
                    Some(InFlightOp {
                        op_index: self.history.operations.len() - 1,
                        progress: Progress::Called,
                    })
                }
                None => None,
                // Requests are lost at a quarter of the rate of responses.
                Some(InFlightOp { progress: Progress::Called, .. })
                    if self.rng.below(400) < self.loss_percent =>
                {
                    None
                }
                Some(InFlightOp { op_index, progress: Progress::Called }) => self.execute(op_index),
                Some(InFlightOp {
                    op_index,
                    progress: Progress::PartlyApplied { applied_count },
                }) => {
                    let accesses = self.access_indexes(op_index);
                    (applied_count..accesses.len())
                        .for_each(|index| self.apply_batch_access(accesses[index]));
                    Some(InFlightOp { op_index, progress: Progress::Applied })
                }
                Some(InFlightOp { op_index, progress: Progress::Applied }) => {
                    match self.rng.below(100) < self.loss_percent {
                        true => self.history.operations[op_index].output = Output::Unknown,
                        false => self.respond(op_index),
                    }
                    None
                }
            };
        }
        self.history
    }

    fn random_value(&mut self) -> Symbol {
        self.values[self.rng.below(self.values.len() as u64) as usize]
    }

    fn random_input(&mut self) -> Input {
        let (value, new_value) = (self.random_value(), self.random_value());
        match self.rng.below(10) {
            0..4 => Input::Get,
            4 | 5 => Input::Put(value),
            6 if self.torn_only => Input::Get,
            6 => Input::Cas { expected: value, new: new_value },
            7 => Input::Delete,
            _ if self.use_appends => Input::Append(value),
            _ => Input::Put(value),
        }
    }

    fn call(&mut self, client: u32) {
        let is_batch = self.rng.below(5) < 2;
        let count = if is_batch { 2 + self.rng.below(2) } else { 1 };
        let first = self.history.accesses.len() as u32;
        let mut accesses = Vec::new();
        let is_read_batch = self.rng.below(2) == 0;
        for index in 0..count {
            let mut key = self.keys[self.rng.below(self.keys.len() as u64) as usize];
            let mut input = self.random_input();
            if self.torn_only && is_batch {
                key = self.keys[index as usize % self.keys.len()];
                input = if is_read_batch { Input::Get } else { Input::Put(self.random_value()) };
            }
            accesses.push(Access { key, input, output: Output::Unknown });
        }
        let input = match is_batch {
            true => Input::Batch { offset: first, len: count as u32 },
            false => accesses[0].input,
        };
        self.history.operations.push(Operation {
            client,
            key: accesses[0].key,
            input,
            output: Output::Unknown,
            call_time: self.time,
            return_time: OPEN,
            // The `_ref` fields locate an event in a trace. There is none here, so reuse the time.
            call_ref: self.time,
            return_ref: self.time,
        });
        if is_batch {
            self.history.accesses.extend(accesses);
        }
        self.time += 1;
    }

    /// Indexes into `History::accesses` for a batch; a single `None` otherwise.
    fn access_indexes(&self, op_index: usize) -> Vec<Option<usize>> {
        match self.history.operations[op_index].input {
            Input::Batch { offset: first, len: count } => {
                (first..first + count).map(|index| Some(index as usize)).collect()
            }
            _ => vec![None],
        }
    }

    /// Applies a called operation to the store. Returns the client's new in-flight state, which is
    /// `None` if the operation was rejected and so has already returned.
    fn execute(&mut self, op_index: usize) -> Option<InFlightOp> {
        let operation = self.history.operations[op_index];
        let value_of = |key: Symbol| self.state.get(&key).copied().unwrap_or(ABSENT);
        let is_mismatch = |access: &Access| match access.input {
            Input::Cas { expected: from, .. } => value_of(access.key) != from,
            _ => false,
        };
        let mismatches: Vec<Access> =
            self.history.accesses_of(&operation).filter(is_mismatch).collect();
        if operation.is_batch() {
            // On a mismatch, either reject the whole batch or apply the rest.
            if !mismatches.is_empty() && self.rng.below(2) == 0 {
                self.complete(op_index, Output::Failed);
                return None;
            }
            let accesses = self.access_indexes(op_index);
            // Comparisons see the state before the batch.
            for index in accesses.iter().flatten() {
                let access = self.history.accesses[*index];
                if let Input::Cas { expected: from, .. } = access.input {
                    let before = self.state.get(&access.key).copied().unwrap_or(ABSENT);
                    let is_match = before == from;
                    let output = if is_match { Output::Done } else { Output::Mismatch };
                    self.history.accesses[*index].output = output;
                }
            }
            let torn = self.rng.below(100) < self.torn_percent;
            let applied_count = if torn { 1 } else { accesses.len() };
            accesses[..applied_count].iter().for_each(|index| self.apply_batch_access(*index));
            return Some(InFlightOp {
                op_index,
                progress: if torn {
                    Progress::PartlyApplied { applied_count }
                } else {
                    Progress::Applied
                },
            });
        }
        let before = value_of(operation.key);
        let Access { key, input, .. } = self.history.accesses_of(&operation).next()?;
        self.history.operations[op_index].output = match input {
            Input::Get => Output::Found(before),
            Input::Cas { expected: from, .. } if from != before => match self.rng.below(2) {
                0 => Output::Mismatch,
                _ => Output::Found(before),
            },
            input => {
                self.write(key, input);
                Output::Done
            }
        };
        Some(InFlightOp { op_index, progress: Progress::Applied })
    }

    fn apply_batch_access(&mut self, index: Option<usize>) {
        let Some(index) = index else { return };
        let Access { key, input, output } = self.history.accesses[index];
        self.history.accesses[index].output = match (input, output) {
            (Input::Get, _) => Output::Found(self.state.get(&key).copied().unwrap_or(ABSENT)),
            (_, Output::Mismatch) => Output::Mismatch,
            (input, _) => {
                self.write(key, input);
                Output::Done
            }
        };
    }

    fn write(&mut self, key: Symbol, input: Input) {
        let current = self.state.get(&key).copied().unwrap_or(ABSENT);
        let value = match input {
            Input::Put(value) | Input::Cas { new: value, .. } => value,
            Input::Append(suffix) => {
                let symbols = &mut self.history.symbols;
                let text = [symbols.text(current), symbols.text(suffix)].concat();
                symbols.intern(&text)
            }
            _ => ABSENT,
        };
        self.state.insert(key, value);
    }

    fn complete(&mut self, op_index: usize, output: Output) {
        let operation = &mut self.history.operations[op_index];
        (operation.output, operation.return_time, operation.return_ref) =
            (output, self.time, self.time);
        self.time += 1;
    }

    /// Completes an operation, possibly corrupting its output.
    fn respond(&mut self, op_index: usize) {
        for index in self.access_indexes(op_index) {
            let response = match index {
                Some(index) => self.history.accesses[index].output,
                None => self.history.operations[op_index].output,
            };
            let corrupt = self.rng.below(100) < self.corrupt_percent;
            let response = match response {
                Output::Found(_) if corrupt => Output::Found(self.random_value()),
                Output::Mismatch if corrupt => Output::Done,
                response => response,
            };
            match index {
                Some(index) => self.history.accesses[index].output = response,
                None => self.history.operations[op_index].output = response,
            }
        }
        let operation = self.history.operations[op_index];
        let output = if operation.is_batch() { Output::Done } else { operation.output };
        self.complete(op_index, output);
    }
}

/// Counts interesting cases, so that the test cannot pass vacuously.
#[derive(Debug, Default)]
struct Coverage {
    linearizable: u32,
    violations: u32,
    multi_key: u32,
    multi_key_violations: u32,
    /// Violations in which each key alone is linearizable.
    cross_key_only: u32,
    open_ops: u32,
    open_batches: u32,
    empty_values: u32,
    absent_reads: u32,
    appends: u32,
    cas_ops: u32,
}

impl Coverage {
    fn record(&mut self, history: &History) {
        let count_if_any =
            |predicate: &dyn Fn(&Access) -> bool| {
                u32::from(history.operations.iter().any(|operation| {
                    history.accesses_of(operation).any(|access| predicate(&access))
                }))
            };
        let is_open = |operation: &&Operation| operation.is_open();
        let mut open = history.operations.iter().filter(is_open);
        self.open_batches += u32::from(open.clone().any(Operation::is_batch));
        self.open_ops += u32::from(open.next().is_some());
        let empty = |symbol: Symbol| symbol != ABSENT && history.symbols.text(symbol).is_empty();
        self.empty_values += count_if_any(&|access| match (access.input, access.output) {
            (Input::Put(symbol) | Input::Append(symbol) | Input::Cas { new: symbol, .. }, _) => {
                empty(symbol)
            }
            (_, Output::Found(symbol)) => empty(symbol),
            _ => false,
        });
        self.absent_reads += count_if_any(&|access| access.output == Output::Found(ABSENT));
        self.appends += count_if_any(&|access| matches!(access.input, Input::Append(_)));
        self.cas_ops += count_if_any(&|access| matches!(access.input, Input::Cas { .. }));
    }
}

fn keys_of(history: &History) -> Vec<Symbol> {
    let accesses = history.operations.iter().flat_map(|operation| history.accesses_of(operation));
    let mut keys: Vec<Symbol> = accesses.map(|access| access.key).collect();
    keys.sort_unstable();
    keys.dedup();
    keys
}

/// Asserts that `order` is legal, respects real time and includes each of `operations` that
/// completed by `cutoff_time` without failing.
fn assert_linearization(
    history: &History,
    operations: &[u32],
    order: &[u32],
    keys: &[Symbol],
    cutoff_time: u32,
) {
    let truncated = |op_index: u32| truncate(history.operations[op_index as usize], cutoff_time);
    let mut state = KeyStates::new();
    for (index, op_index) in order.iter().enumerate() {
        let next = step(history, &state, &truncated(*op_index), keys);
        state = next.unwrap_or_else(|| {
            panic!("operation {op_index} is illegal in {order:?} of {history:?}")
        });
        let respects_real_time =
            |earlier: &u32| truncated(*op_index).return_time > truncated(*earlier).call_time;
        assert!(order[..index].iter().all(respects_real_time), "{order:?} of {history:?}");
    }
    for op_index in operations {
        let is_required =
            !truncated(*op_index).is_open() && truncated(*op_index).output != Output::Failed;
        assert!(
            !is_required || order.contains(op_index),
            "{op_index} is not in {order:?} of {history:?}"
        );
    }
}

/// Asserts that the violation starts at its culprit and that the counterexample is minimal.
fn assert_violation(history: &History, violation: &Violation, operations: &[u32]) {
    let Violation { keys, culprit, prefix_linearization, counterexample, is_minimal } = violation;
    let operation_at = |operation: u32| &history.operations[operation as usize];
    let return_time = operation_at(*culprit).return_time;
    let touches_keys = |op_index: &&u32| {
        history.accesses_of(operation_at(**op_index)).any(|access| keys.contains(&access.key))
    };
    let operations: Vec<u32> = operations.iter().filter(touches_keys).copied().collect();
    assert!(
        !brute_force(history, &operations, keys, return_time),
        "should be non-linearizable once the culprit returns: {history:?}"
    );
    assert!(
        brute_force(history, &operations, keys, return_time - 1),
        "should be linearizable before the culprit returns: {history:?}"
    );
    assert_linearization(history, &operations, prefix_linearization, keys, return_time - 1);
    assert!(*is_minimal && counterexample.contains(culprit), "{violation:?} of {history:?}");
    let without = |removed: u32| -> Vec<u32> {
        counterexample.iter().copied().filter(|op_index| *op_index != removed).collect()
    };
    assert!(
        !brute_force(history, counterexample, &keys_of(history), return_time),
        "{violation:?} of {history:?}"
    );
    for removed in counterexample.iter().filter(|removed| *removed != culprit) {
        let remaining = without(*removed);
        let truncated = |op_index: u32| truncate(*operation_at(op_index), return_time);
        let is_write = |access: &Access| {
            access.input != Input::Get
                && !matches!(access.output, Output::Mismatch | Output::Found(_))
        };
        let written = history
            .accesses_of(&truncated(*removed))
            .filter(|access| is_write(access))
            .collect::<Vec<_>>();
        let reads_removed_writes_key = |other: &u32| {
            history.accesses_of(&truncated(*other)).any(|access| {
                !matches!(access.input, Input::Put(_) | Input::Delete | Input::Append(_))
                    && keys.contains(&access.key)
                    && written.iter().any(|write| write.key == access.key)
            })
        };
        // The minimizer may keep a write to show where an observed value came from. Removing any
        // other operation must make the counterexample linearizable.
        if !remaining.iter().any(reads_removed_writes_key) {
            let is_linearizable = brute_force(history, &remaining, keys, return_time);
            assert!(
                is_linearizable,
                "not minimal: operation {removed} is removable from {violation:?} of {history:?}"
            );
        }
    }
}

#[test]
fn multi_key_histories_match_brute_force() {
    let (quick_rounds, full_rounds) = (5_000, 50_000);
    let rounds = scale::count(quick_rounds, full_rounds);
    let mut counts = Coverage::default();
    for seed in 0..rounds {
        let history = Rc::new(HistoryGenerator::new(seed).run());
        let all_ops: Vec<u32> = (0..history.operations.len() as u32).collect();
        let keys = keys_of(&history);
        counts.record(&history);
        // The `Store` model supports get, put, append, delete and CAS.
        let mut checker =
            LinearizabilityChecker::new(history.clone(), ModelKind::Store, Budget::default())
                .expect("model should support all operations");
        let steps_per_call = 5;
        while !checker.advance(steps_per_call) {}
        let expected = brute_force(&history, &all_ops, &keys, OPEN);
        let multi_key = checker.partitions().iter().any(|partition| partition.keys.len() > 1);
        counts.multi_key += u32::from(multi_key);
        match checker.verdict() {
            Some(Verdict::Linearizable) => {
                assert!(expected, "seed {seed}: {history:?}");
                for partition in checker.partitions() {
                    assert_linearization(
                        &history,
                        &partition.operations,
                        &partition.linearization,
                        &partition.keys,
                        OPEN,
                    );
                }
                counts.linearizable += 1;
            }
            Some(Verdict::NotLinearizable) => {
                assert!(!expected, "seed {seed}: {history:?}");
                let violation = checker.violation().expect("violation should be explained");
                let partition = checker.partitions().iter();
                let partition =
                    partition.filter(|partition| partition.keys.contains(&violation.keys[0]));
                assert_violation(
                    &history,
                    violation,
                    &partition
                        .flat_map(|partition| partition.operations.clone())
                        .collect::<Vec<_>>(),
                );
                let is_key_linearizable =
                    |key: &Symbol| brute_force(&history, &all_ops, &[*key], OPEN);
                counts.violations += 1;
                counts.multi_key_violations += u32::from(multi_key);
                counts.cross_key_only += u32::from(keys.iter().all(is_key_linearizable));
            }
            other => panic!("seed {seed}: {other:?} of {history:?}"),
        }
    }
    println!("{rounds} histories: {counts:?}");
    // Coverage: each case must occur about once per 200 histories, or more often.
    let min_count = (rounds / 200) as u32;
    for (case, count) in [
        ("linearizable", counts.linearizable),
        ("violations", counts.violations),
        ("multi-key partitions", counts.multi_key),
        ("multi-key violations", counts.multi_key_violations),
        ("violations in which each key alone is linearizable", counts.cross_key_only),
        ("open operations", counts.open_ops),
        ("open batches", counts.open_batches),
        ("empty values", counts.empty_values),
        ("absent keys", counts.absent_reads),
        ("appends", counts.appends),
        ("compare-and-set operations", counts.cas_ops),
    ] {
        assert!(count > min_count, "{case}: {count} of {rounds}");
    }
}
