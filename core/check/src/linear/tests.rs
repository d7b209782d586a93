//! Compares verdicts and explanations with brute force on small random histories.
//!
//! `OPEN` is the return time of an operation that never returned; as a cutoff, it selects the whole
//! history. `explain` defines a violation's *culprit*. Values are interned as `Symbol`s, and
//! `ABSENT` is the value of a missing key. `Output::Failed` marks an operation that certainly had
//! no effect.

use super::*;
use crate::model::replay;
use crate::{ABSENT, Operation, Symbol, SymbolTable};
use shardlab_base::Rng;

/// Whether the history up to `cutoff_time` is linearizable, by trying every order.
fn brute_force<M: Model>(model: &M, history: &History, cutoff_time: u32) -> bool {
    let mut remaining: Vec<Operation> = history.operations.clone();
    remaining.retain(|operation| {
        operation.call_time <= cutoff_time && operation.output != Output::Failed
    });
    for operation in &mut remaining {
        if operation.return_time > cutoff_time {
            (operation.return_time, operation.output) = (OPEN, Output::Unknown);
        }
    }
    let start =
        (history.initial_value != ABSENT).then(|| history.symbols.text(history.initial_value));
    can_linearize(model, &history.symbols, &remaining, &model.initial_state(start))
}

fn can_linearize<M: Model>(
    model: &M,
    symbols: &SymbolTable,
    remaining: &[Operation],
    state: &M::State,
) -> bool {
    if remaining.iter().all(Operation::is_open) {
        return true;
    }
    let earliest_return =
        remaining.iter().map(|operation| operation.return_time).min().unwrap_or(OPEN);
    remaining.iter().enumerate().filter(|(_, next)| next.call_time < earliest_return).any(
        |(index, next)| {
            model.step(state, next.input, next.output, symbols).is_some_and(|state| {
                let mut remaining = remaining.to_vec();
                remaining.remove(index);
                can_linearize(model, symbols, &remaining, &state)
            })
        },
    )
}

/// Simulates random clients, occasionally corrupting or losing a response.
struct HistoryGenerator {
    rng: Rng,
    model_kind: ModelKind,
    /// Number of distinct values; 0 makes every write unique.
    value_count: u64,
    corrupt_percent: u64,
    loss_percent: u64,
}

impl HistoryGenerator {
    fn history(&mut self, operations: usize, clients: u64) -> History {
        let mut history = History::default();
        let key = history.symbols.intern("x");
        let texts = ["a", "b", "ab", "c", "ba"].iter().take(self.value_count as usize);
        let unique =
            ["d", "e", "f", "g", "h", "i", "j", "k"].iter().filter(|_| self.value_count == 0);
        let mut unused_values =
            unique.clone().map(|text| history.symbols.intern(text)).collect::<Vec<_>>();
        let values: Vec<Symbol> =
            texts.chain(unique).map(|text| history.symbols.intern(text)).collect();
        for client in 0..clients {
            let name =
                history.symbols.intern(["c0", "c1", "c2", "c3", "c4", "c5"][client as usize]);
            history.clients.push(name);
        }
        // Per client: the running operation's index and, once applied, its correct output.
        let mut running: Vec<Option<(usize, Option<Output>)>> = alloc::vec![None; clients as usize];
        let (mut state, mut version) = (ABSENT, 0_u32);
        let mut time = 0;
        while history.operations.len() < operations || running.iter().any(Option::is_some) {
            let client = self.rng.below(clients) as usize;
            match running[client] {
                None if history.operations.len() < operations => {
                    running[client] = Some((history.operations.len(), None));
                    let input = self.input(&values, unused_values.pop(), state, version);
                    history.operations.push(Operation {
                        client: client as u32,
                        key,
                        input,
                        output: Output::Unknown,
                        call_time: time,
                        return_time: OPEN,
                        // There are no trace events or input lines to refer to.
                        call_ref: time,
                        return_ref: time,
                    });
                    time += 1;
                }
                None => {}
                Some((index, None)) => {
                    let output = match history.operations[index].input {
                        Input::Get if self.model_kind == ModelKind::Versioned => {
                            Output::FoundVersioned { version, value: state }
                        }
                        Input::Get => Output::Found(state),
                        Input::Put(value) => {
                            state = value;
                            Output::Done
                        }
                        Input::Append(suffix) => {
                            let text = [history.symbols.text(state), history.symbols.text(suffix)]
                                .concat();
                            state = history.symbols.intern(&text);
                            Output::Done
                        }
                        Input::Delete => {
                            state = ABSENT;
                            Output::Done
                        }
                        Input::Cas { expected: from, new: to } if from == state => {
                            state = to;
                            Output::Done
                        }
                        // A failed comparison may or may not report the actual value.
                        Input::Cas { .. } if self.rng.below(2) == 0 => Output::Mismatch,
                        Input::Cas { .. } => Output::Found(state),
                        Input::PutIfVersion { version: expected_version, value }
                            if expected_version == version =>
                        {
                            (state, version) = (value, version + 1);
                            Output::Done
                        }
                        Input::PutIfVersion { .. } => Output::Mismatch,
                        // Never generated.
                        Input::Transaction(_) | Input::Batch { .. } => Output::Failed,
                    };
                    running[client] = Some((index, Some(output)));
                }
                Some((index, Some(output))) => {
                    running[client] = None;
                    if self.rng.below(100) < self.loss_percent {
                        continue;
                    }
                    let output = match output {
                        Output::Found(_) if self.rng.below(100) < self.corrupt_percent => {
                            Output::Found(values[self.rng.below(values.len() as u64) as usize])
                        }
                        Output::FoundVersioned { version: read_version, value: found }
                            if self.rng.below(100) < self.corrupt_percent =>
                        {
                            Output::FoundVersioned {
                                version: read_version.saturating_sub(self.rng.below(2) as u32),
                                value: found,
                            }
                        }
                        Output::Mismatch if self.rng.below(100) < self.corrupt_percent => {
                            Output::Done
                        }
                        output => output,
                    };
                    let operation = &mut history.operations[index];
                    (operation.output, operation.return_time) = (output, time);
                    operation.return_ref = time;
                    time += 1;
                }
            }
        }
        history
    }

    /// A random operation that the model supports, 40 % of them reads. A write stores `unique`, a
    /// value not yet written, if there is one. `current` and `version` are the key's actual state.
    fn input(
        &mut self,
        values: &[Symbol],
        unique: Option<Symbol>,
        current: Symbol,
        version: u32,
    ) -> Input {
        let mut value = || values[self.rng.below(values.len() as u64) as usize];
        let (first_value, second_value) = (value(), value());
        let written_value = unique.unwrap_or(first_value);
        match (self.model_kind, self.rng.below(10)) {
            (_, 0..4) => Input::Get,
            (ModelKind::Versioned, _) => Input::PutIfVersion {
                // The current version or, half of the time, the one before it.
                version: (version + self.rng.below(2) as u32).saturating_sub(1),
                value: written_value,
            },
            (ModelKind::Register, _) | (_, 4 | 5) => Input::Put(written_value),
            (ModelKind::CasRegister, 6) => Input::Cas { expected: ABSENT, new: written_value },
            (ModelKind::CasRegister, _) | (_, 6) => unique
                .map_or(Input::Cas { expected: first_value, new: second_value }, |unique| {
                    Input::Cas { expected: current, new: unique }
                }),
            (ModelKind::Store, 7) => Input::Delete,
            (ModelKind::Store, _) => Input::Append(written_value),
        }
    }
}

/// The numbers of linearizable and non-linearizable histories.
struct VerdictCounts {
    linearizable: u32,
    violations: u32,
}

/// Compares the checker with brute force.
fn compare<M: Model>(model: &M, model_kind: ModelKind, history_count: u64) -> VerdictCounts {
    compare_with(model, model_kind, history_count, |rng| 1 + rng.below(5))
}

/// `value_count` picks `HistoryGenerator::value_count` for each history.
fn compare_with<M: Model>(
    model: &M,
    model_kind: ModelKind,
    history_count: u64,
    value_count: fn(&mut Rng) -> u64,
) -> VerdictCounts {
    let (mut linearizable, mut violations) = (0, 0);
    for seed in 0..history_count {
        let mut rng = Rng::derive(seed, /* stream */ 77);
        let (value_count, corrupt_percent, loss_percent) =
            (value_count(&mut rng), rng.below(50), rng.below(40));
        let (operations, clients) = (2 + rng.below(7) as usize, 2 + rng.below(4));
        let mut generator =
            HistoryGenerator { rng, model_kind, value_count, corrupt_percent, loss_percent };
        let history = Rc::new(generator.history(operations, clients));
        let expected = brute_force(model, &history, OPEN);
        let mut checker = run_checker(&history, model_kind);
        match checker.verdict() {
            Some(Verdict::Linearizable) => {
                assert!(expected, "seed {seed}: {history:?}");
                // The checker partitions a history by key, and there is only one key.
                assert_linearization(model, &history, &checker.partitions()[0].linearization, OPEN);
                linearizable += 1;
            }
            Some(Verdict::NotLinearizable) => {
                assert!(!expected, "seed {seed}: {history:?}");
                check_violation(
                    model,
                    &history,
                    checker.violation().expect("violation should be explained"),
                );
                violations += 1;
            }
            other => panic!("seed {seed}: {other:?}"),
        }
        assert!(checker.advance(1), "a finished checker should stay finished");
    }
    VerdictCounts { linearizable, violations }
}

fn run_checker(history: &Rc<History>, model_kind: ModelKind) -> LinearizabilityChecker {
    let checker = LinearizabilityChecker::new(history.clone(), model_kind, Budget::default());
    let mut checker = checker.expect("model should support all operations");
    // Small work increments exercise suspending and resuming the search.
    while !checker.advance(7) {}
    checker
}

/// Asserts that `order` is legal, respects real time and includes every operation that completed
/// by `cutoff_time` without failing.
fn assert_linearization<M: Model>(model: &M, history: &History, order: &[u32], cutoff_time: u32) {
    let mut truncated = history.clone();
    for operation in &mut truncated.operations {
        if operation.return_time > cutoff_time {
            (operation.return_time, operation.output) = (OPEN, Output::Unknown);
        }
    }
    assert!(replay(model, &truncated, order).is_ok(), "{order:?} of {truncated:?}");
    let operation = |index: u32| &truncated.operations[index as usize];
    for (index, later) in order.iter().enumerate() {
        for earlier in &order[..index] {
            assert!(
                operation(*later).return_time > operation(*earlier).call_time,
                "{order:?} of {truncated:?}"
            );
        }
    }
    for (index, operation) in (0..).zip(&truncated.operations) {
        let is_required = !operation.is_open() && operation.output != Output::Failed;
        assert!(
            !is_required || order.contains(&index),
            "{index} is not in {order:?} of {truncated:?}"
        );
    }
}

fn check_violation<M: Model>(model: &M, history: &History, violation: &Violation) {
    let culprit = history.operations[violation.culprit as usize];
    assert!(
        !brute_force(model, history, culprit.return_time),
        "history should be non-linearizable once the culprit returns"
    );
    assert!(
        brute_force(model, history, culprit.return_time - 1),
        "history should be linearizable before the culprit returns"
    );
    assert_linearization(model, history, &violation.prefix_linearization, culprit.return_time - 1);
    let subhistory = |operations: &[u32]| History {
        operations: operations.iter().map(|index| history.operations[*index as usize]).collect(),
        ..history.clone()
    };
    assert!(
        !brute_force(model, &subhistory(&violation.counterexample), culprit.return_time),
        "{violation:?} {history:?}"
    );
    assert!(violation.counterexample.contains(&violation.culprit) && violation.is_minimal);
    // Minimality: every remaining read is necessary.
    for removed in &violation.counterexample {
        let operation = history.operations[*removed as usize];
        if !history.may_write(&operation) && *removed != violation.culprit {
            let mut remaining = violation.counterexample.clone();
            remaining.retain(|index| index != removed);
            assert!(
                brute_force(model, &subhistory(&remaining), culprit.return_time),
                "counterexample is not minimal: operation {removed} is removable"
            );
        }
    }
}

#[test]
fn register_matches_brute_force() {
    let VerdictCounts { linearizable, violations } =
        compare(&Register, ModelKind::Register, 20_000);
    assert!(linearizable > 1_500 && violations > 1_000, "{linearizable} {violations}");
}

#[test]
fn cas_register_matches_brute_force() {
    let VerdictCounts { linearizable, violations } =
        compare(&CasRegister, ModelKind::CasRegister, 8_000);
    assert!(linearizable > 1_500 && violations > 1_000, "{linearizable} {violations}");
}

#[test]
fn store_matches_brute_force() {
    let VerdictCounts { linearizable, violations } = compare(&KvEntry, ModelKind::Store, 20_000);
    assert!(linearizable > 1_500 && violations > 1_000, "{linearizable} {violations}");
}

#[test]
fn versioned_store_matches_brute_force() {
    let VerdictCounts { linearizable, violations } =
        compare(&VersionedEntry, ModelKind::Versioned, 6_000);
    assert!(linearizable > 1_500 && violations > 500, "{linearizable} {violations}");
}

#[test]
fn unique_values_match_brute_force() {
    // `|_| 0` sets `value_count` to 0, which makes every written value unique.
    let VerdictCounts { linearizable, violations } =
        compare_with(&Register, ModelKind::Register, 20_000, |_| 0);
    assert!(linearizable > 1_500 && violations > 1_000, "{linearizable} {violations}");
    let VerdictCounts { linearizable, violations } =
        compare_with(&CasRegister, ModelKind::CasRegister, 20_000, |_| 0);
    assert!(linearizable > 1_500 && violations > 1_000, "{linearizable} {violations}");
    let VerdictCounts { linearizable, violations } =
        compare_with(&KvEntry, ModelKind::Store, 20_000, |_| 0);
    assert!(linearizable > 1_500 && violations > 1_000, "{linearizable} {violations}");
}

#[test]
fn keys_are_checked_independently() {
    let mut generator = HistoryGenerator {
        rng: Rng::derive(3, 3),
        model_kind: ModelKind::Store,
        value_count: 3,
        corrupt_percent: 0,
        loss_percent: 5,
    };
    let mut history = generator.history(60, 4);
    let [written_value, second_key, _] = ["p", "q", "r"].map(|text| history.symbols.intern(text));
    // Add a linearizable register history on a second key, later in time and with its own clients.
    // Its symbols belong to another table, so all its values become `written_value`.
    let register_history =
        HistoryGenerator { model_kind: ModelKind::Register, ..generator }.history(9, 3);
    let (first_key_op_count, clients) =
        (history.operations.len() as u32, history.clients.len() as u32);
    for operation in &register_history.operations {
        let symbol = |symbol: Symbol| if symbol == ABSENT { symbol } else { written_value };
        let input = match operation.input {
            Input::Put(_) => Input::Put(written_value),
            input => input,
        };
        let output = match operation.output {
            Output::Found(found) => Output::Found(symbol(found)),
            output => output,
        };
        let (call_time, return_time) =
            (operation.call_time + 1_000, operation.return_time.saturating_add(1_000));
        let client = operation.client + clients;
        let key = second_key;
        history.operations.push(Operation {
            client,
            key,
            input,
            output,
            call_time,
            return_time,
            ..*operation
        });
    }
    let history = Rc::new(history);
    let checker = run_checker(&history, ModelKind::Store);
    assert_eq!(checker.verdict(), Some(Verdict::Linearizable));
    assert_eq!(checker.partitions().len(), 2);
    // Partitions are sorted by size, so the second key's comes first.
    assert!(checker.partitions()[0].operations.iter().all(|index| *index >= first_key_op_count));
}

#[test]
fn exhausted_budget_yields_unknown() {
    let mut generator = HistoryGenerator {
        rng: Rng::derive(9, 9),
        model_kind: ModelKind::CasRegister,
        value_count: 3,
        corrupt_percent: 0,
        loss_percent: 30,
    };
    let history = Rc::new(generator.history(400, 6));
    // The first two budgets run out of search steps, and the third out of memory.
    for (work, max_memory_words) in [(0, 1 << 20), (100, 1 << 20), (u64::MAX, 100)] {
        let budget = Budget { work, max_memory_words };
        let checker = LinearizabilityChecker::new(history.clone(), ModelKind::CasRegister, budget);
        let mut checker = checker.expect("model should support all operations");
        while !checker.advance(1_000) {}
        assert_eq!(checker.verdict(), Some(Verdict::Unknown), "{work} {max_memory_words}");
    }
    assert_eq!(
        run_checker(&history, ModelKind::CasRegister).verdict(),
        Some(Verdict::Linearizable)
    );
}

#[test]
fn rejects_unsupported_operations() {
    let mut generator = HistoryGenerator {
        rng: Rng::derive(1, 1),
        model_kind: ModelKind::Store,
        value_count: 3,
        corrupt_percent: 0,
        loss_percent: 0,
    };
    let history = Rc::new(generator.history(50, 3));
    assert!(LinearizabilityChecker::new(history, ModelKind::Register, Budget::default()).is_err());
}

fn sequential_history(ops: &[(Input, Output)], symbols: SymbolTable) -> History {
    let mut history = History { symbols, ..History::default() };
    let key = history.symbols.intern("x");
    history.clients.push(history.symbols.intern("c0"));
    for (time, (input, output)) in (0..).step_by(2).zip(ops) {
        history.operations.push(Operation {
            client: 0,
            key,
            input: *input,
            output: *output,
            call_time: time,
            return_time: time + 1,
            call_ref: time,
            return_ref: time + 1,
        });
    }
    history
}

#[test]
fn empty_append_creates_key() {
    let mut symbols = SymbolTable::default();
    let [empty, a] = ["", "a"].map(|text| symbols.intern(text));
    let get = |found| (Input::Get, Output::Found(found));
    let append = |suffix| (Input::Append(suffix), Output::Done);
    // Appending `ABSENT` is the same as appending the empty string.
    for (ops, expected) in [
        (alloc::vec![append(empty), get(empty)], Verdict::Linearizable),
        (alloc::vec![append(ABSENT), get(empty)], Verdict::Linearizable),
        (alloc::vec![append(ABSENT), append(a), append(empty), get(a)], Verdict::Linearizable),
        (alloc::vec![append(empty), get(ABSENT)], Verdict::NotLinearizable),
        (alloc::vec![append(ABSENT), get(ABSENT)], Verdict::NotLinearizable),
        (alloc::vec![append(a), append(empty), get(empty)], Verdict::NotLinearizable),
    ] {
        let history = Rc::new(sequential_history(&ops, symbols.clone()));
        assert_eq!(brute_force(&KvEntry, &history, OPEN), expected == Verdict::Linearizable);
        assert_eq!(run_checker(&history, ModelKind::Store).verdict(), Some(expected), "{ops:?}");
    }
}

#[test]
fn counterexample_keeps_a_write_that_was_called_after_its_observer() {
    let log = "0 :invoke :cas [1 2]
               1 :invoke :write 1
               1 :ok :write 1
               0 :ok :cas [1 2]
               0 :invoke :write 3
               0 :ok :write 3
               0 :invoke :read nil
               0 :ok :read 2";
    let history = crate::reader::Format::Jepsen.read(log.as_bytes()).expect("log should parse");
    let checker = run_checker(&Rc::new(history), ModelKind::Store);
    let violation = checker.violation().expect("the read is stale");
    assert_eq!(violation.counterexample, [0, 1, 2, 3]);
}
