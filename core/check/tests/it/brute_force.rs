//! Compares the linearizability checker with brute force on small multi-key histories.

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

/// Applies an operation's accesses to `keys`. Returns `None` if an output is illegal.
fn step(
    history: &History,
    state: &KeyStates,
    operation: &Operation,
    keys: &[Symbol],
) -> Option<KeyStates> {
    let mut next = state.clone();
    for access in history.accesses_of(operation).filter(|access| keys.contains(&access.key)) {
        let at = |state: &KeyStates| state.get(&access.key).cloned().flatten();
        let (before, now) = (at(state), at(&next));
        let is = |symbol: Symbol| text(history, symbol);
        let written = match (access.input, access.output) {
            (_, Output::Failed) => return None,
            (Input::Get, Output::Found(found)) if now == is(found) => continue,
            (Input::Get, Output::Unknown) => continue,
            (Input::Put(value), _) => is(value),
            (Input::Delete, _) => None,
            (Input::Append(more), _) => Some(now.unwrap_or_default() + history.symbols.text(more)),
            (Input::Cas(from, _), Output::Mismatch) if before != is(from) => continue,
            (Input::Cas(from, _), Output::Found(found)) if before == is(found) && found != from => {
                continue;
            }
            (Input::Cas(from, to), Output::Done | Output::Unknown) if before == is(from) => is(to),
            _ => return None,
        };
        next.insert(access.key, written);
    }
    Some(next)
}

/// Treats an operation that returns after `until` as open, unless it failed.
fn truncate(mut operation: Operation, until: u32) -> Operation {
    if operation.return_time > until && operation.output != Output::Failed {
        (operation.return_time, operation.output) = (OPEN, Output::Unknown);
    }
    operation
}

/// Whether the operations, projected onto `keys` and truncated at `until`, are linearizable.
fn brute_force(history: &History, operations: &[u32], keys: &[Symbol], until: u32) -> bool {
    let seen = |at: &u32| {
        let operation = truncate(history.operations[*at as usize], until);
        let is_relevant = operation.call_time <= until && operation.output != Output::Failed;
        is_relevant.then_some(operation)
    };
    let operations: Vec<Operation> = operations.iter().filter_map(seen).collect();
    can_linearize(history, &operations, (1 << operations.len()) - 1, &KeyStates::new(), keys)
}

fn can_linearize(
    history: &History,
    all: &[Operation],
    left: u32,
    state: &KeyStates,
    keys: &[Symbol],
) -> bool {
    let rest = || (0..all.len()).filter(|at| left >> at & 1 == 1);
    if rest().all(|at| all[at].is_open()) {
        return true;
    }
    let first = rest().map(|at| all[at].return_time).min().unwrap_or(OPEN);
    rest().filter(|at| all[*at].call_time < first).any(|at| {
        step(history, state, &all[at], keys)
            .is_some_and(|state| can_linearize(history, all, left & !(1 << at), &state, keys))
    })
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
    appends: bool,
    time: u32,
}

#[derive(Clone, Copy)]
enum Stage {
    Called,
    PartlyApplied(usize),
    Applied,
}

impl HistoryGenerator {
    fn new(seed: u64) -> Self {
        let mut rng = Rng::derive(seed, 78);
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
        let (loss_percent, appends) = (rng.below(40), !torn_only && rng.below(2) == 0);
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
            appends,
            time: 0,
        }
    }

    fn run(mut self) -> History {
        let more = if self.torn_only { 2 } else { 0 };
        let (count, clients) = (2 + more + self.rng.below(7) as usize, 2 + self.rng.below(3));
        for client in 0..clients {
            let name = self.history.symbols.intern(["c1", "c2", "c3", "c4"][client as usize]);
            self.history.clients.push(name);
        }
        let mut open: Vec<Option<(usize, Stage)>> = vec![None; clients as usize];
        while self.history.operations.len() < count || open.iter().any(Option::is_some) {
            let client = self.rng.below(clients) as usize;
            open[client] = match open[client] {
                None if self.history.operations.len() < count => {
                    self.call(client as u32);
                    Some((self.history.operations.len() - 1, Stage::Called))
                }
                None => None,
                // The request is lost.
                Some((_, Stage::Called)) if self.rng.below(400) < self.loss_percent => None,
                Some((at, Stage::Called)) => self.execute(at),
                Some((at, Stage::PartlyApplied(done))) => {
                    let accesses = self.accesses(at);
                    (done..accesses.len()).for_each(|index| self.apply(accesses[index]));
                    Some((at, Stage::Applied))
                }
                Some((at, Stage::Applied)) => {
                    match self.rng.below(100) < self.loss_percent {
                        true => self.history.operations[at].output = Output::Unknown,
                        false => self.respond(at),
                    }
                    None
                }
            };
        }
        self.history
    }

    fn value(&mut self) -> Symbol {
        self.values[self.rng.below(self.values.len() as u64) as usize]
    }

    fn input(&mut self) -> Input {
        let (one, other) = (self.value(), self.value());
        match self.rng.below(10) {
            0..4 => Input::Get,
            4 | 5 => Input::Put(one),
            6 if self.torn_only => Input::Get,
            6 => Input::Cas(one, other),
            7 => Input::Delete,
            _ if self.appends => Input::Append(one),
            _ => Input::Put(one),
        }
    }

    fn call(&mut self, client: u32) {
        let is_batch = self.rng.below(5) < 2;
        let count = if is_batch { 2 + self.rng.below(2) } else { 1 };
        let first = self.history.accesses.len() as u32;
        let mut accesses = Vec::new();
        let reads = self.rng.below(2) == 0;
        for index in 0..count {
            let mut key = self.keys[self.rng.below(self.keys.len() as u64) as usize];
            let mut input = self.input();
            if self.torn_only && is_batch {
                key = self.keys[index as usize % self.keys.len()];
                input = if reads { Input::Get } else { Input::Put(self.value()) };
            }
            accesses.push(Access { key, input, output: Output::Unknown });
        }
        let input = match is_batch {
            true => Input::Batch(first, count as u32),
            false => accesses[0].input,
        };
        self.history.operations.push(Operation {
            client,
            key: accesses[0].key,
            input,
            output: Output::Unknown,
            call_time: self.time,
            return_time: OPEN,
            call_ref: self.time,
            return_ref: self.time,
        });
        if is_batch {
            self.history.accesses.extend(accesses);
        }
        self.time += 1;
    }

    /// Indexes into `History::accesses` for a batch; a single `None` otherwise.
    fn accesses(&self, at: usize) -> Vec<Option<usize>> {
        match self.history.operations[at].input {
            Input::Batch(first, count) => {
                (first..first + count).map(|it| Some(it as usize)).collect()
            }
            _ => vec![None],
        }
    }

    fn execute(&mut self, at: usize) -> Option<(usize, Stage)> {
        let operation = self.history.operations[at];
        let found = |key: Symbol| self.state.get(&key).copied().unwrap_or(ABSENT);
        let differs = |access: &Access| match access.input {
            Input::Cas(from, _) => found(access.key) != from,
            _ => false,
        };
        let compares: Vec<Access> = self.history.accesses_of(&operation).filter(differs).collect();
        if operation.is_batch() {
            // On a mismatch, either reject the whole batch or apply the rest.
            if !compares.is_empty() && self.rng.below(2) == 0 {
                self.end(at, Output::Failed);
                return None;
            }
            let accesses = self.accesses(at);
            // Comparisons see the state before the batch.
            for index in accesses.iter().flatten() {
                let access = self.history.accesses[*index];
                if let Input::Cas(from, _) = access.input {
                    let before = self.state.get(&access.key).copied().unwrap_or(ABSENT);
                    let done = before == from;
                    let output = if done { Output::Done } else { Output::Mismatch };
                    self.history.accesses[*index].output = output;
                }
            }
            let torn = self.rng.below(100) < self.torn_percent;
            let half = if torn { 1 } else { accesses.len() };
            accesses[..half].iter().for_each(|index| self.apply(*index));
            return Some((at, if torn { Stage::PartlyApplied(half) } else { Stage::Applied }));
        }
        let before = found(operation.key);
        let Access { key, input, .. } = self.history.accesses_of(&operation).next()?;
        self.history.operations[at].output = match input {
            Input::Get => Output::Found(before),
            Input::Cas(from, _) if from != before => match self.rng.below(2) {
                0 => Output::Mismatch,
                _ => Output::Found(before),
            },
            input => {
                self.write(key, input);
                Output::Done
            }
        };
        Some((at, Stage::Applied))
    }

    fn apply(&mut self, index: Option<usize>) {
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
        let now = self.state.get(&key).copied().unwrap_or(ABSENT);
        let value = match input {
            Input::Put(value) | Input::Cas(_, value) => value,
            Input::Append(more) => {
                let words = &mut self.history.symbols;
                let text = [words.text(now), words.text(more)].concat();
                words.intern(&text)
            }
            _ => ABSENT,
        };
        self.state.insert(key, value);
    }

    fn end(&mut self, at: usize, output: Output) {
        let operation = &mut self.history.operations[at];
        (operation.output, operation.return_time, operation.return_ref) =
            (output, self.time, self.time);
        self.time += 1;
    }

    /// Completes an operation, possibly corrupting its output.
    fn respond(&mut self, at: usize) {
        for index in self.accesses(at) {
            let response = match index {
                Some(index) => self.history.accesses[index].output,
                None => self.history.operations[at].output,
            };
            let corrupt = self.rng.below(100) < self.corrupt_percent;
            let response = match response {
                Output::Found(_) if corrupt => Output::Found(self.value()),
                Output::Mismatch if corrupt => Output::Done,
                response => response,
            };
            match index {
                Some(index) => self.history.accesses[index].output = response,
                None => self.history.operations[at].output = response,
            }
        }
        let operation = self.history.operations[at];
        let output = if operation.is_batch() { Output::Done } else { operation.output };
        self.end(at, output);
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
    open: u32,
    open_batches: u32,
    empty: u32,
    absent: u32,
    appends: u32,
    compares: u32,
}

impl Coverage {
    fn record(&mut self, history: &History) {
        let any = |is: &dyn Fn(&Access) -> bool| {
            u32::from(
                history
                    .operations
                    .iter()
                    .any(|it| history.accesses_of(it).any(|access| is(&access))),
            )
        };
        let is_open = |it: &&Operation| it.is_open();
        let mut open = history.operations.iter().filter(is_open);
        self.open_batches += u32::from(open.clone().any(Operation::is_batch));
        self.open += u32::from(open.next().is_some());
        let empty = |symbol: Symbol| symbol != ABSENT && history.symbols.text(symbol).is_empty();
        self.empty += any(&|access| match (access.input, access.output) {
            (Input::Put(symbol) | Input::Append(symbol) | Input::Cas(_, symbol), _) => {
                empty(symbol)
            }
            (_, Output::Found(symbol)) => empty(symbol),
            _ => false,
        });
        self.absent += any(&|access| access.output == Output::Found(ABSENT));
        self.appends += any(&|access| matches!(access.input, Input::Append(_)));
        self.compares += any(&|access| matches!(access.input, Input::Cas(..)));
    }
}

fn keys_of(history: &History) -> Vec<Symbol> {
    let accesses = history.operations.iter().flat_map(|it| history.accesses_of(it));
    let mut keys: Vec<Symbol> = accesses.map(|access| access.key).collect();
    keys.sort_unstable();
    keys.dedup();
    keys
}

/// Asserts that `order` is legal, respects real time and includes every completed operation.
fn assert_linearization(
    history: &History,
    operations: &[u32],
    order: &[u32],
    keys: &[Symbol],
    until: u32,
) {
    let seen = |at: u32| truncate(history.operations[at as usize], until);
    let mut state = KeyStates::new();
    for (index, at) in order.iter().enumerate() {
        let next = step(history, &state, &seen(*at), keys);
        state = next.unwrap_or_else(|| panic!("operation {at} is illegal in {order:?} of {history:?}"));
        let in_time = |earlier: &u32| seen(*at).return_time > seen(*earlier).call_time;
        assert!(order[..index].iter().all(in_time), "{order:?} of {history:?}");
    }
    for at in operations {
        let must = !seen(*at).is_open() && seen(*at).output != Output::Failed;
        assert!(!must || order.contains(at), "{at} is not in {order:?} of {history:?}");
    }
}

/// Asserts that the violation starts at its culprit and that the counterexample is minimal.
fn assert_violation(history: &History, violation: &Violation, operations: &[u32]) {
    let Violation { keys, culprit, order, counterexample, is_minimal } = violation;
    let at = |operation: u32| &history.operations[operation as usize];
    let return_time = at(*culprit).return_time;
    let about = |it: &&u32| history.accesses_of(at(**it)).any(|access| keys.contains(&access.key));
    let operations: Vec<u32> = operations.iter().filter(about).copied().collect();
    assert!(
        !brute_force(history, &operations, keys, return_time),
        "should be non-linearizable once the culprit returns: {history:?}"
    );
    assert!(
        brute_force(history, &operations, keys, return_time - 1),
        "should be linearizable before the culprit returns: {history:?}"
    );
    assert_linearization(history, &operations, order, keys, return_time - 1);
    assert!(*is_minimal && counterexample.contains(culprit), "{violation:?} of {history:?}");
    let without =
        |out: u32| -> Vec<u32> { counterexample.iter().copied().filter(|it| *it != out).collect() };
    assert!(
        !brute_force(history, counterexample, &keys_of(history), return_time),
        "{violation:?} of {history:?}"
    );
    for out in counterexample.iter().filter(|out| *out != culprit) {
        let rest = without(*out);
        let seen = |it: u32| truncate(*at(it), return_time);
        let changes = |access: &Access| {
            access.input != Input::Get
                && !matches!(access.output, Output::Mismatch | Output::Found(_))
        };
        let written =
            history.accesses_of(&seen(*out)).filter(|access| changes(access)).collect::<Vec<_>>();
        let observes = |it: &u32| {
            history.accesses_of(&seen(*it)).any(|access| {
                !matches!(access.input, Input::Put(_) | Input::Delete | Input::Append(_))
                    && keys.contains(&access.key)
                    && written.iter().any(|write| write.key == access.key)
            })
        };
        // Writes may be retained to explain a read; everything else must be necessary.
        if !rest.iter().any(observes) {
            let left = brute_force(history, &rest, keys, return_time);
            assert!(left, "not minimal: operation {out} is removable from {violation:?} of {history:?}");
        }
    }
}

#[test]
fn multi_key_histories_match_brute_force() {
    let rounds = scale::count(5_000, 50_000);
    let mut counts = Coverage::default();
    for seed in 0..rounds {
        let history = Rc::new(HistoryGenerator::new(seed).run());
        let all: Vec<u32> = (0..history.operations.len() as u32).collect();
        let keys = keys_of(&history);
        counts.record(&history);
        let mut checker =
            LinearizabilityChecker::new(history.clone(), ModelKind::Store, Budget::default())
                .expect("model should support all operations");
        while !checker.advance(5) {}
        let expected = brute_force(&history, &all, &keys, OPEN);
        let multi_key = checker.partitions().iter().any(|part| part.keys.len() > 1);
        counts.multi_key += u32::from(multi_key);
        match checker.verdict() {
            Some(Verdict::Linearizable) => {
                assert!(expected, "seed {seed}: {history:?}");
                for part in checker.partitions() {
                    assert_linearization(&history, &part.operations, &part.order, &part.keys, OPEN);
                }
                counts.linearizable += 1;
            }
            Some(Verdict::NotLinearizable) => {
                assert!(!expected, "seed {seed}: {history:?}");
                let violation = checker.violation().expect("violation should be explained");
                let part = checker.partitions().iter();
                let part = part.filter(|part| part.keys.contains(&violation.keys[0]));
                assert_violation(
                    &history,
                    violation,
                    &part.flat_map(|it| it.operations.clone()).collect::<Vec<_>>(),
                );
                let alone = |key: &Symbol| brute_force(&history, &all, &[*key], OPEN);
                counts.violations += 1;
                counts.multi_key_violations += u32::from(multi_key);
                counts.cross_key_only += u32::from(keys.iter().all(alone));
            }
            other => panic!("seed {seed}: {other:?} of {history:?}"),
        }
    }
    println!("{rounds} histories: {counts:?}");
    let min_count = (rounds / 200) as u32;
    for (what, count) in [
        ("linearizable", counts.linearizable),
        ("violations", counts.violations),
        ("multi-key partitions", counts.multi_key),
        ("multi-key violations", counts.multi_key_violations),
        ("violations in which each key alone is linearizable", counts.cross_key_only),
        ("open operations", counts.open),
        ("open batches", counts.open_batches),
        ("empty values", counts.empty),
        ("absent keys", counts.absent),
        ("appends", counts.appends),
        ("compare-and-set operations", counts.compares),
    ] {
        assert!(count > min_count, "{what}: {count} of {rounds}");
    }
}
