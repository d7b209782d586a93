//! Schedule runners, and the Hermitage suite with PostgreSQL's results.
//!
//! Hermitage (Kleppmann, 2014) has a schedule for each isolation anomaly: Adya's G0 to G2, observed
//! transaction vanishes (OTV), predicate-many-preceders (PMP) and lost update (P4).

mod checker;
mod edge_cases;
mod gc;
mod model;
mod options;
mod products;
mod savepoints;
mod scripts;

use super::{
    Access, Assignment, Bugs, Engine, Filter, IsolationLevel, KeyValue, ResumedStatement,
    SavepointOp, Statement, StatementOutput, StatementStatus, TxnError,
};
use super::{CommittedVersion, DeadlockPolicy, KeySet, ReadOnlyMode, Timestamp, TransactionId};
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Rng;

const LEVELS: [IsolationLevel; 3] =
    [IsolationLevel::ReadCommitted, IsolationLevel::RepeatableRead, IsolationLevel::Serializable];

/// An executed schedule and the outcome of each step.
///
/// Schedules look like `T1 read 1; T2 update 1=12; T1 commit` and start from the rows `1=10` and
/// `2=20`. A filter is a key, a key range (`2..4`), `*`, `value:20` or `multiple-of:3`. The outcome
/// `T2:ok` means that T2's blocked statement resumed and succeeded. In an update, `=` sets the
/// value and `+` adds to it. The outcome `aborted` rejects a statement because its transaction has
/// already failed; committing that transaction gives `rolled-back`. A read that finds no rows gives
/// `none`. `lock` is SELECT FOR UPDATE. A filter may also list several keys, as in `0,1,2`.
struct Schedule {
    engine: Engine,
    outcomes: Vec<String>,
}

fn format_status(status: &StatementStatus) -> String {
    match status {
        StatementStatus::Done(StatementOutput::Rows(rows)) => {
            let rows: Vec<String> = rows
                .iter()
                .map(|KeyValue { key, value }| alloc::format!("{key}={value}"))
                .collect();
            if rows.is_empty() { String::from("none") } else { rows.join(",") }
        }
        StatementStatus::Done(
            StatementOutput::RowsAffected(_)
            | StatementOutput::Savepoint
            | StatementOutput::Ended { committed: true },
        ) => String::from("ok"),
        StatementStatus::Done(StatementOutput::Ended { committed: false }) => {
            String::from("rolled-back")
        }
        StatementStatus::Blocked(_) => String::from("blocked"),
        StatementStatus::Failed(TxnError::ConcurrentUpdate(_)) => String::from("conflict"),
        StatementStatus::Failed(TxnError::SerializationFailure) => String::from("unserializable"),
        StatementStatus::Failed(TxnError::Locked(_)) => String::from("locked"),
        StatementStatus::Failed(TxnError::Wounded(_)) => String::from("wounded"),
        StatementStatus::Failed(TxnError::Died(_)) => String::from("died"),
        StatementStatus::Failed(TxnError::DuplicateKey) => String::from("duplicate-key"),
        StatementStatus::Failed(TxnError::InvalidState) => String::from("invalid-state"),
        StatementStatus::Failed(TxnError::SnapshotUnavailable) => String::from("no-snapshot"),
        StatementStatus::Failed(TxnError::NoSavepoint) => String::from("no-savepoint"),
        StatementStatus::Failed(TxnError::ReadOnly) => String::from("read-only"),
        StatementStatus::Failed(other) => alloc::format!("{other:?}").to_lowercase(),
    }
}

impl Schedule {
    fn run(level: IsolationLevel, steps: &str) -> Self {
        Self::run_with_policy(level, DeadlockPolicy::Detect, steps)
    }

    fn run_with_policy(
        level: IsolationLevel,
        deadlock_policy: DeadlockPolicy,
        steps: &str,
    ) -> Self {
        Self::run_with_levels([level; 3], deadlock_policy, steps)
    }

    fn run_with_levels(
        levels: [IsolationLevel; 3],
        deadlock_policy: DeadlockPolicy,
        steps: &str,
    ) -> Self {
        let mut schedule = Self {
            engine: Engine::new([KeyValue::new(1, 10), KeyValue::new(2, 20)]),
            outcomes: Vec::new(),
        };
        schedule.engine.set_deadlock_policy(deadlock_policy);
        let mut txns = levels.map(|level| schedule.engine.begin(level));
        for step in steps.split("; ") {
            let (session, op) = step.split_once(' ').expect("a session and an operation");
            let session = session[1..].parse::<usize>().expect("a session such as T1") - 1;
            let id = txns[session];
            let number = |text: &str| text.parse::<i64>().expect("a number");
            let filter = |text: &str| match (text.split_once(':'), text.split_once("..")) {
                (Some(("value", value)), _) => Filter::ValueEquals(number(value)),
                (Some(("multiple-of", divisor)), _) => Filter::MultipleOf(number(divisor)),
                (_, Some((first, end))) => Filter::Range {
                    first: number(first),
                    count: (number(end) - number(first)) as u32,
                },
                _ if text == "*" => Filter::All,
                _ if text.contains(',') => {
                    Filter::Keys(text.split(',').map(number).fold(KeySet::default(), KeySet::with))
                }
                _ => Filter::Key(number(text)),
            };
            let (verb, argument) = op.split_once(' ').unwrap_or((op, ""));
            let outcome = match verb {
                "begin-read-only" | "begin-deferrable" | "begin-as-of" => {
                    let mode = match verb {
                        "begin-read-only" => ReadOnlyMode::Now,
                        "begin-deferrable" => ReadOnlyMode::Deferrable,
                        _ => ReadOnlyMode::AsOf(Timestamp::after_commits(number(argument) as u64)),
                    };
                    let begin_result = schedule.engine.begin_read_only(levels[session], mode);
                    txns[session] = begin_result.unwrap_or(id);
                    // BEGIN has no output, so it borrows one that formats as `ok`.
                    begin_result.map_or_else(StatementStatus::Failed, |_| {
                        StatementStatus::Done(StatementOutput::Savepoint)
                    })
                }
                "commit" => schedule.engine.commit(id),
                "abort" => {
                    // `committed: true` only makes the outcome format as `ok`.
                    schedule.engine.abort(id);
                    StatementStatus::Done(StatementOutput::Ended { committed: true })
                }
                "savepoint" => {
                    schedule.engine.savepoint(id, SavepointOp::Set(number(argument) as u32))
                }
                "rollback-to" => {
                    schedule.engine.savepoint(id, SavepointOp::RollbackTo(number(argument) as u32))
                }
                "release" => {
                    schedule.engine.savepoint(id, SavepointOp::Release(number(argument) as u32))
                }
                "read" => schedule.engine.execute(id, Statement::Read(filter(argument))),
                "lock" => schedule
                    .engine
                    .execute(id, Statement::Lock(filter(argument), super::WaitPolicy::Wait)),
                "delete" => schedule.engine.execute(id, Statement::Delete(filter(argument))),
                "insert" => {
                    let (key, value) = argument.split_once('=').expect("a value");
                    schedule.engine.execute(id, Statement::Insert(number(key), number(value)))
                }
                "update" => {
                    let (rows, assignment) =
                        argument.split_once(['=', '+']).expect("an assignment");
                    let is_increment = argument.contains('+');
                    let assignment = if is_increment {
                        Assignment::By(number(assignment))
                    } else {
                        Assignment::To(number(assignment))
                    };
                    schedule.engine.execute(id, Statement::Update(filter(rows), assignment))
                }
                other => panic!("unknown operation `{other}`"),
            };
            schedule.outcomes.push(format_status(&outcome));
            while let Some(ResumedStatement { id, status }) = schedule.engine.resume_next() {
                let index = txns.iter().position(|txn| *txn == id).map_or(0, |index| index + 1);
                schedule.outcomes.push(alloc::format!("T{index}:{}", format_status(&status)));
            }
        }
        schedule
    }
}

#[test]
fn hermitage_matches_postgresql() {
    // Each case has one expected string per entry of `LEVELS`.
    for (name, steps, expected) in [
        (
            "g0",
            "T1 update 1=11; T2 update 1=12; T1 update 2=21; T1 commit; T2 update 2=22; \
             T2 commit; T3 read *",
            [
                "ok blocked ok ok T2:ok ok ok 1=12,2=22",
                "ok blocked ok ok T2:conflict aborted rolled-back 1=11,2=21",
                "ok blocked ok ok T2:conflict aborted rolled-back 1=11,2=21",
            ],
        ),
        (
            "g1a",
            "T1 update 1=101; T2 read 1; T1 abort; T2 read 1; T2 commit",
            ["ok 1=10 ok 1=10 ok"; 3],
        ),
        (
            "g1b",
            "T1 update 1=101; T2 read 1; T1 update 1=11; T1 commit; T2 read 1; T2 commit",
            ["ok 1=10 ok ok 1=11 ok", "ok 1=10 ok ok 1=10 ok", "ok 1=10 ok ok 1=10 ok"],
        ),
        (
            "g1c",
            "T1 update 1=11; T2 update 2=22; T1 read 2; T2 read 1; T1 commit; T2 commit",
            ["ok ok 2=20 1=10 ok ok", "ok ok 2=20 1=10 ok ok", "ok ok 2=20 1=10 ok unserializable"],
        ),
        (
            "otv",
            "T1 update 1=11; T1 update 2=19; T2 update 1=12; T1 commit; T3 read 1; \
             T2 update 2=18; T3 read 2; T2 commit; T3 read 2; T3 read 1",
            [
                "ok ok blocked ok T2:ok 1=11 ok 2=19 ok 2=18 1=12",
                "ok ok blocked ok T2:conflict 1=11 aborted 2=19 rolled-back 2=19 1=11",
                "ok ok blocked ok T2:conflict 1=11 aborted 2=19 rolled-back 2=19 1=11",
            ],
        ),
        (
            "pmp",
            "T1 read value:30; T2 insert 3=30; T2 commit; T1 read multiple-of:3; T1 commit",
            ["none ok ok 3=30 ok", "none ok ok none ok", "none ok ok none ok"],
        ),
        (
            "pmp-write",
            "T1 update *+10; T2 delete value:20; T1 commit; T2 read value:20; T2 commit",
            [
                "ok blocked ok T2:ok 1=20 ok",
                "ok blocked ok T2:conflict aborted rolled-back",
                "ok blocked ok T2:conflict aborted rolled-back",
            ],
        ),
        (
            "p4",
            "T1 read 1; T2 read 1; T1 update 1=11; T2 update 1=11; T1 commit; T2 commit",
            [
                "1=10 1=10 ok blocked ok T2:ok ok",
                "1=10 1=10 ok blocked ok T2:conflict rolled-back",
                "1=10 1=10 ok blocked ok T2:conflict rolled-back",
            ],
        ),
        (
            "g-single",
            "T1 read 1; T2 read 1; T2 read 2; T2 update 1=12; T2 update 2=18; T2 commit; \
             T1 read 2; T1 commit",
            [
                "1=10 1=10 2=20 ok ok ok 2=18 ok",
                "1=10 1=10 2=20 ok ok ok 2=20 ok",
                "1=10 1=10 2=20 ok ok ok 2=20 ok",
            ],
        ),
        (
            "g-single-predicate",
            "T1 read multiple-of:5; T2 update value:10=12; T2 commit; T1 read multiple-of:3; \
             T1 commit",
            ["1=10,2=20 ok ok 1=12 ok", "1=10,2=20 ok ok none ok", "1=10,2=20 ok ok none ok"],
        ),
        (
            "g-single-write",
            "T1 read 1; T2 read *; T2 update 1=12; T2 update 2=18; T2 commit; \
             T1 delete value:20; T1 commit",
            [
                "1=10 1=10,2=20 ok ok ok ok ok",
                "1=10 1=10,2=20 ok ok ok conflict rolled-back",
                "1=10 1=10,2=20 ok ok ok conflict rolled-back",
            ],
        ),
        (
            "g2-item",
            "T1 read *; T2 read *; T1 update 1=11; T2 update 2=21; T1 commit; T2 commit",
            [
                "1=10,2=20 1=10,2=20 ok ok ok ok",
                "1=10,2=20 1=10,2=20 ok ok ok ok",
                "1=10,2=20 1=10,2=20 ok ok ok unserializable",
            ],
        ),
        (
            "g2",
            "T1 read multiple-of:3; T2 read multiple-of:3; T1 insert 3=30; T2 insert 4=42; \
             T1 commit; T2 commit",
            ["none none ok ok ok ok", "none none ok ok ok ok", "none none ok ok ok unserializable"],
        ),
        (
            "g2-two-edges",
            "T1 read *; T2 update 2+5; T2 commit; T3 read *; T3 commit; T1 update 1=0",
            [
                "1=10,2=20 ok ok 1=10,2=25 ok ok",
                "1=10,2=20 ok ok 1=10,2=25 ok ok",
                "1=10,2=20 ok ok 1=10,2=25 ok unserializable",
            ],
        ),
    ] {
        for (level, expected) in LEVELS.into_iter().zip(expected) {
            assert_eq!(
                Schedule::run(level, steps).outcomes.join(" "),
                expected,
                "{name} {level:?}"
            );
        }
    }
}

#[test]
fn stale_snapshot_update_fails_without_waiting_but_read_committed_waits() {
    // As in PostgreSQL, T1 need not wait for T2's lock: T3's commit already dooms its update.
    let steps = "T1 read 1; T3 update 2=40; T3 commit; T2 update 2=41; T1 update 2=30; T2 commit";
    assert_eq!(
        Schedule::run(IsolationLevel::RepeatableRead, steps).outcomes.join(" "),
        "1=10 ok ok ok conflict ok"
    );
    assert_eq!(
        Schedule::run(IsolationLevel::ReadCommitted, steps).outcomes.join(" "),
        "1=10 ok ok ok blocked ok T1:ok"
    );
}

#[test]
fn failed_recheck_keeps_row_lock() {
    // After T3 commits, T1 locks row 2 and finds that it no longer matches the filter. As in
    // PostgreSQL, T1 keeps the lock anyway, which blocks T2.
    let steps = "T3 update 2=15; T1 delete value:20; T3 commit; T2 update 2=16; T1 commit";
    assert_eq!(
        Schedule::run(IsolationLevel::ReadCommitted, steps).outcomes.join(" "),
        "ok blocked ok T1:ok blocked ok T2:ok"
    );
}

#[test]
fn deadlock_aborts_last_waiter() {
    let outcome = Schedule::run(
        IsolationLevel::ReadCommitted,
        "T1 update 1=11; T2 update 2=22; T1 update 2=12; T2 update 1=21; T2 commit; \
             T1 commit; T3 read *",
    )
    .outcomes;
    assert_eq!(outcome.join(" "), "ok ok blocked deadlock T1:ok rolled-back ok 1=11,2=12");
}

#[test]
fn gc_keeps_visible_versions() {
    let mut engine = Engine::new([KeyValue::new(1, 10), KeyValue::new(2, 20)]);
    let old_reader = engine.begin(IsolationLevel::RepeatableRead);
    assert_eq!(format_status(&engine.execute(old_reader, Statement::Read(Filter::Key(2)))), "2=20");
    for value in 0..5 {
        let id = engine.begin(IsolationLevel::ReadCommitted);
        engine.execute(id, Statement::Update(Filter::Key(1), Assignment::To(value)));
        engine.execute(id, Statement::Delete(Filter::Key(2)));
        engine.commit(id);
    }
    assert_eq!(
        engine.collect_garbage(),
        0,
        "the open snapshot should hold back garbage collection"
    );
    assert_eq!(
        format_status(&engine.execute(old_reader, Statement::Read(Filter::All))),
        "1=10,2=20"
    );
    engine.commit(old_reader);
    // Row 1 has five superseded versions, and row 2 has one deleted version.
    assert_eq!(engine.collect_garbage(), 6);
    assert_eq!(engine.committed_rows(), [KeyValue::new(1, 4)]);
}

/// A committed transaction's statements and results.
type TxnHistory = Vec<(Statement, StatementOutput)>;

fn random_statement(rng: &mut Rng) -> Statement {
    let key = |rng: &mut Rng| rng.between(1, 4) as i64;
    let filter = match rng.below(6) {
        5 => Filter::Range { first: key(rng), count: 2 },
        0 => Filter::All,
        1 => Filter::ValueEquals(10 * key(rng)),
        2 => Filter::MultipleOf(rng.between(3, 4) as i64),
        _ => Filter::Key(key(rng)),
    };
    match rng.below(10) {
        0..=4 => Statement::Read(filter),
        5 => Statement::Update(filter, Assignment::By(5)),
        6 | 7 => Statement::Update(filter, Assignment::To(10 * key(rng))),
        8 => Statement::Delete(filter),
        _ => Statement::Insert(key(rng), 10 * key(rng)),
    }
}

/// Extends `random_statement` with key sets, and with inserts on both sides of `INITIAL_ROWS`.
///
/// A row can appear behind a waiting scan only if a missing key precedes an existing one. The only
/// key of `random_statement` that starts without a row is its last, and a delete leaves a tombstone
/// that scans lock like any row. This generator therefore adds key 0.
fn random_statement_with_gaps(rng: &mut Rng) -> Statement {
    match rng.below(4) {
        0 => {
            let keys = (0..=4).filter(|_| rng.below(4) != 0);
            Statement::Read(Filter::Keys(keys.fold(KeySet::default(), KeySet::with)))
        }
        1 => Statement::Insert(if rng.below(2) == 0 { 0 } else { 4 }, /* value */ 20),
        // These updates make the scans wait partway.
        2 => Statement::Update(Filter::Key(rng.between(1, 3) as i64), Assignment::By(5)),
        _ => random_statement(rng),
    }
}

struct RandomRun {
    /// Parallel to `histories`.
    committed: Vec<TransactionId>,
    histories: Vec<TxnHistory>,
    /// Transactions started.
    txn_count: usize,
    /// The rows at the end.
    rows: Vec<KeyValue>,
    /// Whether any transaction aborted on a conflict.
    had_conflict_abort: bool,
    /// The engine's log of reads and writes.
    accesses: Vec<Access>,
    initial_versions: Vec<CommittedVersion>,
}

/// Randomly interleaves two to four transactions.
fn random_run(level: IsolationLevel, rng: &mut Rng) -> RandomRun {
    random_run_with_bugs(level, Bugs::default(), rng)
}

fn random_run_with_bugs(level: IsolationLevel, bugs: Bugs, rng: &mut Rng) -> RandomRun {
    random_run_with_generator(level, bugs, random_statement, rng)
}

fn random_run_with_generator(
    level: IsolationLevel,
    bugs: Bugs,
    generate_statement: fn(&mut Rng) -> Statement,
    rng: &mut Rng,
) -> RandomRun {
    let mut engine = Engine::new(INITIAL_ROWS);
    engine.set_bugs(bugs);
    engine.enable_access_log();
    let initial_versions = engine.latest_committed_versions();
    let txns: Vec<TransactionId> = (0..rng.between(2, 4)).map(|_| engine.begin(level)).collect();
    let mut histories: Vec<TxnHistory> = txns.iter().map(|_| Vec::new()).collect();
    let mut remaining_steps: Vec<u64> = txns.iter().map(|_| rng.between(2, 5)).collect();
    let mut blocked_statements: Vec<Option<Statement>> = txns.iter().map(|_| None).collect();
    let (mut committed, mut had_conflict_abort) = (Vec::new(), false);
    loop {
        let runnable = (0..txns.len())
            .filter(|index| remaining_steps[*index] > 0 && blocked_statements[*index].is_none());
        let runnable: Vec<usize> = runnable.collect();
        let Some(index) = runnable.get(rng.below(runnable.len().max(1) as u64) as usize).copied()
        else {
            break;
        };
        remaining_steps[index] -= 1;
        if remaining_steps[index] == 0 {
            match engine.commit(txns[index]) {
                StatementStatus::Done(StatementOutput::Ended { committed: true }) => {
                    committed.push(index);
                }
                outcome => had_conflict_abort |= is_conflict_abort(&outcome),
            }
        } else {
            let statement = generate_statement(rng);
            match engine.execute(txns[index], statement) {
                StatementStatus::Done(output) => histories[index].push((statement, output)),
                StatementStatus::Blocked(_) => blocked_statements[index] = Some(statement),
                outcome @ StatementStatus::Failed(_) => {
                    had_conflict_abort |= is_conflict_abort(&outcome);
                }
            }
        }
        while let Some(ResumedStatement { id, status }) = engine.resume_next() {
            let index = txns
                .iter()
                .position(|txn| *txn == id)
                .expect("the resumed transaction should belong to this run");
            match (status, blocked_statements[index].take()) {
                (StatementStatus::Done(output), Some(statement)) => {
                    histories[index].push((statement, output));
                }
                (StatementStatus::Blocked(_), statement) => blocked_statements[index] = statement,
                (outcome, _) => had_conflict_abort |= is_conflict_abort(&outcome),
            }
        }
    }
    assert!(
        blocked_statements.iter().all(Option::is_none),
        "{level:?}: a statement is still blocked"
    );
    let histories = committed.iter().map(|index| core::mem::take(&mut histories[*index])).collect();
    let committed = committed.into_iter().map(|index| txns[index]).collect();
    let (txn_count, rows, accesses) = (txns.len(), engine.committed_rows(), engine.take_accesses());
    RandomRun {
        committed,
        histories,
        txn_count,
        rows,
        had_conflict_abort,
        accesses,
        initial_versions,
    }
}

fn is_conflict_abort(outcome: &StatementStatus) -> bool {
    let StatementStatus::Failed(failure) = outcome else { return false };
    matches!(
        failure,
        TxnError::SerializationFailure
            | TxnError::Deadlock
            | TxnError::ConcurrentUpdate(_)
            | TxnError::Locked(_)
    )
}

const INITIAL_ROWS: [KeyValue; 3] =
    [KeyValue::new(1, 10), KeyValue::new(2, 20), KeyValue::new(3, 30)];

/// Searches for a serial order that reproduces all results and the final `rows`. The order must
/// begin with `prefix`, which holds indices into `histories`.
fn has_serial_order(
    histories: &mut Vec<TxnHistory>,
    prefix: &mut Vec<usize>,
    rows: &[KeyValue],
) -> bool {
    let mut engine = Engine::new(INITIAL_ROWS);
    for index in prefix.iter() {
        let id = engine.begin(IsolationLevel::ReadCommitted);
        for (statement, output) in &histories[*index] {
            if engine.execute(id, *statement) != StatementStatus::Done(output.clone()) {
                return false;
            }
        }
        engine.commit(id);
    }
    if prefix.len() == histories.len() {
        return engine.committed_rows() == rows;
    }
    for index in 0..histories.len() {
        if !prefix.contains(&index) {
            prefix.push(index);
            if has_serial_order(histories, prefix, rows) {
                return true;
            }
            prefix.pop();
        }
    }
    false
}

#[test]
fn only_serializable_guarantees_a_serial_order() {
    for (level, is_serializable) in [
        (IsolationLevel::Serializable, true),
        (IsolationLevel::RepeatableRead, false),
        (IsolationLevel::ReadCommitted, false),
    ] {
        let mut rng = Rng::derive(15, 15);
        let (mut non_serializable_runs, mut runs_with_abort) = (0, 0);
        for round in 0..20_000 {
            let RandomRun { mut histories, rows, had_conflict_abort: had_abort, .. } =
                random_run(level, &mut rng);
            let has_serial_order = has_serial_order(&mut histories, &mut Vec::new(), &rows);
            assert!(
                has_serial_order || !is_serializable,
                "{level:?} {round}: {histories:?} {rows:?}"
            );
            non_serializable_runs += u32::from(!has_serial_order);
            runs_with_abort += u32::from(had_abort);
        }
        assert_eq!(
            non_serializable_runs > 100,
            !is_serializable,
            "{level:?}: {non_serializable_runs} runs have no serial order"
        );
        assert!(
            runs_with_abort > 100 || !is_serializable,
            "{level:?}: only {runs_with_abort} runs had an abort"
        );
    }
}

#[test]
fn random_inserts_into_gaps_keep_a_serial_order() {
    for level in [
        IsolationLevel::LockingSerializable,
        IsolationLevel::MySqlSerializable,
        IsolationLevel::SqlServerSerializable,
        IsolationLevel::YugabyteSerializable,
        IsolationLevel::CockroachSerializable,
        IsolationLevel::Serializable,
        IsolationLevel::Optimistic,
    ] {
        let mut rng = Rng::derive(15, 24);
        for round in 0..5_000 {
            let RandomRun { mut histories, rows, .. } = random_run_with_generator(
                level,
                Bugs::default(),
                random_statement_with_gaps,
                &mut rng,
            );
            assert!(
                has_serial_order(&mut histories, &mut Vec::new(), &rows),
                "{level:?} {round}: {histories:?} {rows:?}"
            );
        }
    }
}
