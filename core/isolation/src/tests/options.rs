//! Scripted and randomized tests of deadlock prevention, read-only transactions, hybrid timestamps
//! and conflict reports.
//!
//! Schedules start from the rows `1=10` and `2=20`. `update 1=12` sets key 1, `update 2+5` adds to
//! key 2, and `read *` reads all rows. Each step has one outcome; an extra `T2:ok` means that T2's
//! blocked statement resumed and succeeded. T1 is older than T2, whichever acts first.
//!
//! A *conflict report* explains an abort: it names the other transaction, the two statements and
//! the key. Under SSI, a read-only snapshot is *safe* if it cannot be part of an anomaly.

use super::{INITIAL_ROWS, Schedule, TxnHistory, has_serial_order, random_statement};
use crate::statement::read_filter;
use crate::{
    Assignment, DeadlockPolicy, Engine, Filter, IsolationLevel, ReadOnlyMode, ResumedStatement,
    Statement, StatementOutput, StatementStatus, Timestamp, TransactionId, TxnError,
};
use alloc::vec::Vec;
use shardlab_base::Rng;

const COMMIT_PROBABILITY_PPM: u32 = 400_000;

#[test]
fn deadlock_prevention_aborts_younger_transaction() {
    for level in [IsolationLevel::LockingSerializable, IsolationLevel::ReadCommitted] {
        let outcomes =
            |policy, steps| Schedule::run_with_policy(level, policy, steps).outcomes.join(" ");
        let (older_requests_lock, younger_requests_lock) = (
            "T2 update 1=12; T1 update 1=11; T2 commit",
            "T1 update 1=11; T2 update 1=12; T1 commit",
        );
        assert_eq!(outcomes(DeadlockPolicy::WoundWait, older_requests_lock), "ok ok wounded");
        assert_eq!(
            outcomes(DeadlockPolicy::WoundWait, younger_requests_lock),
            "ok blocked ok T2:ok"
        );
        assert_eq!(outcomes(DeadlockPolicy::WaitDie, older_requests_lock), "ok blocked ok T1:ok");
        assert_eq!(outcomes(DeadlockPolicy::WaitDie, younger_requests_lock), "ok died ok");
    }
}

#[test]
fn retry_inherits_age_of_first_attempt() {
    let mut engine = Engine::new(INITIAL_ROWS);
    engine.set_deadlock_policy(DeadlockPolicy::WaitDie);
    let [first, other, retry] =
        [IsolationLevel::LockingSerializable; 3].map(|level| engine.begin(level));
    engine.abort(first);
    engine.inherit_age(retry, first);
    let write = Statement::Update(Filter::Key(1), Assignment::By(1));
    engine.execute(other, write);
    // Under wait-die, only an older transaction may wait. `retry` began last but counts as older.
    assert_eq!(engine.execute(retry, write), StatementStatus::Blocked(other));
}

#[test]
fn a_safe_snapshot_is_not_tracked_and_a_deferrable_reader_waits_for_one() {
    let run = |steps| Schedule::run(IsolationLevel::Serializable, steps);
    assert_eq!(run("T1 begin-read-only; T1 read *; T1 read 1").engine.ssi_read_count(), 0);
    assert_eq!(run("T1 read *; T1 read 1").engine.ssi_read_count(), 2);
    // Skip the outcomes of the four setup steps.
    // T1 must precede T2, whose update it missed. T3 sees T2's update but not T1's, closing a
    // cycle, so T1 aborts. A deferrable T3 instead waits for T1 and then takes a new snapshot.
    let outcomes = |steps| run(steps).outcomes[4..].join(" ");
    assert_eq!(
        outcomes(
            "T1 read *; T2 update 2+5; T2 commit; T3 begin-read-only; T3 read *; \
             T1 update 1=0"
        ),
        "1=10,2=25 unserializable"
    );
    assert_eq!(
        outcomes(
            "T1 read *; T2 update 2+5; T2 commit; T3 begin-deferrable; T3 read *; \
             T1 update 1=0; T1 commit"
        ),
        "blocked ok ok T3:1=0,2=25"
    );
    // T1 did not read the row that T2 wrote, so T1 need not precede T2. T3's original snapshot is
    // therefore safe, and T3 keeps it instead of taking a new one as above.
    assert_eq!(
        outcomes(
            "T1 read 1; T2 update 2+5; T2 commit; T3 begin-deferrable; T3 read *; \
             T1 update 1=0; T1 commit"
        ),
        "blocked ok ok T3:1=10,2=25"
    );
}

#[derive(Default)]
struct TestClient {
    /// `None` until the client begins its only transaction.
    id: Option<TransactionId>,
    /// `None` for a read-write transaction.
    mode: Option<ReadOnlyMode>,
    /// Every statement issued, including failed ones.
    statements: Vec<Statement>,
    /// The successful statements with their results.
    history: TxnHistory,
    is_blocked: bool,
    has_requested_commit: bool,
}

/// Runs and checks four random transactions. Returns the number of conflict reports.
fn run_random_transactions(
    level: IsolationLevel,
    deadlock_policy: DeadlockPolicy,
    seed: u64,
) -> u32 {
    let (mut rng, mut engine) = (Rng::derive(seed, /* stream */ 21), Engine::new(INITIAL_ROWS));
    engine.set_deadlock_policy(deadlock_policy);
    engine.enable_conflict_reports();
    let mut clients: [TestClient; 4] = Default::default();
    let (mut committed, mut report_count, mut timestamps) = (Vec::new(), 0, Vec::new());
    while clients.iter().any(|client| !client.has_requested_commit) {
        assert!(
            clients.iter().any(|client| !client.has_requested_commit && !client.is_blocked),
            "{level:?} {deadlock_policy:?} {seed}: all clients are blocked"
        );
        let client = &mut clients[rng.below(4) as usize];
        if client.has_requested_commit || client.is_blocked {
            continue;
        }
        // Odd seeds feed the engine wall-clock readings, which makes its clock a hybrid logical
        // one.
        if seed % 2 == 1 {
            engine.advance_clock_to(Timestamp::from_wall_micros(
                timestamps.len() as u64 + rng.below(4),
            ));
        }
        timestamps.push(engine.now());
        let id = *client.id.get_or_insert_with(|| {
            let modes = [
                ReadOnlyMode::Now,
                ReadOnlyMode::Deferrable,
                ReadOnlyMode::AsOf(timestamps[timestamps.len() / 2]),
            ];
            // Only three of the nine indexes select a mode, so one transaction in three is
            // read-only.
            client.mode = modes.get(rng.below(9) as usize).copied();
            match client.mode {
                Some(mode) => engine
                    .begin_read_only(level, mode)
                    .expect("no version has been garbage-collected"),
                None => engine.begin(level),
            }
        });
        client.has_requested_commit =
            !client.statements.is_empty() && rng.bernoulli(COMMIT_PROBABILITY_PPM);
        let status = if client.has_requested_commit {
            engine.commit(id)
        } else {
            let candidate = random_statement(&mut rng);
            // A read-only transaction reads the rows that the random statement would touch.
            let statement =
                client.mode.map_or(candidate, |_| Statement::Read(read_filter(candidate)));
            client.statements.push(statement);
            engine.execute(id, statement)
        };
        let mut next = Some(ResumedStatement { id, status });
        while let Some(ResumedStatement { id, status }) = next {
            let client_index = |id| {
                clients
                    .iter()
                    .position(|client| client.id == Some(id))
                    .expect("every transaction should have a client")
            };
            let index = client_index(id);
            // Every failure caused by a conflict must have a report. `Aborted` only means that the
            // transaction had already failed.
            if let StatementStatus::Failed(failure) = status
                && !matches!(failure, TxnError::Aborted | TxnError::DuplicateKey)
            {
                assert!(failure != TxnError::Deadlock || deadlock_policy == DeadlockPolicy::Detect);
                // A deferrable reader has a safe snapshot, so SSI never aborts it.
                assert!(
                    level != IsolationLevel::Serializable
                        || clients[index].mode != Some(ReadOnlyMode::Deferrable)
                );
                let report = engine
                    .take_conflict_report(id)
                    .unwrap_or_else(|| panic!("{level:?} {seed}: {failure:?}"));
                assert!(
                    report.other_txn != id
                        && clients[client_index(report.other_txn)]
                            .statements
                            .contains(&report.other_statement)
                );
                assert!(clients[index].statements.contains(&report.statement));
                assert_eq!(report.deadlock_cycle.len() > 1, failure == TxnError::Deadlock);
                let reported_statements = [report.statement, report.other_statement];
                let covering = reported_statements
                    .iter()
                    .filter(|statement| read_filter(**statement).covers_key(report.key))
                    .count();
                // Both statements' filters must cover the key. At the lock-based levels one is
                // enough, because a gap lock also covers keys outside the statement's filter. Of
                // the levels tested here, exactly those keep a transaction open after an error.
                let is_lock_based = level.survives_statement_error();
                assert!(
                    covering == 2 || covering == 1 && is_lock_based,
                    "{level:?} {seed}: {report:?}"
                );
                report_count += 1;
            }
            let client = &mut clients[index];
            client.is_blocked = matches!(status, StatementStatus::Blocked(_));
            match status {
                StatementStatus::Done(StatementOutput::Ended { committed: true }) => {
                    committed.push(client.history.clone());
                }
                StatementStatus::Done(output) => {
                    client.history.push((client.statements[client.statements.len() - 1], output));
                }
                StatementStatus::Blocked(_) | StatementStatus::Failed(_) => {}
            }
            next = engine.resume_next();
        }
    }
    assert!(
        has_serial_order(
            &mut committed,
            /* order so far */ &mut Vec::new(),
            &engine.committed_rows()
        ),
        "{level:?} {deadlock_policy:?} {seed}: {committed:?}"
    );
    report_count
}

#[test]
fn all_options_preserve_serializability_and_report_conflicts() {
    let runs = shardlab_test_scale::count(/* quick */ 300, /* full */ 1_500);
    for level in [
        IsolationLevel::Serializable,
        IsolationLevel::LockingSerializable,
        IsolationLevel::MySqlSerializable,
        IsolationLevel::SqlServerSerializable,
        IsolationLevel::Optimistic,
        IsolationLevel::CockroachSerializable,
    ] {
        for deadlock_policy in
            [DeadlockPolicy::Detect, DeadlockPolicy::WoundWait, DeadlockPolicy::WaitDie]
        {
            let report_count: u32 =
                (0..runs).map(|seed| run_random_transactions(level, deadlock_policy, seed)).sum();
            // Conflicts must be common enough for the checks of their reports to mean something.
            assert!(
                u64::from(report_count) > runs / 30,
                "{level:?} {deadlock_policy:?}: {report_count}"
            );
        }
    }
}
