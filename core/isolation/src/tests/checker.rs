//! Cross-checks the isolation checker against an exhaustive search for a serial order.
//!
//! A level is a database's implementation of isolation. A model, named by a string, is a
//! specification that the checker knows; `report.allows(model)` means that the run satisfies it.
//! Levels without a database prefix are PostgreSQL's, except for the textbook `Locking*` and
//! `Optimistic`. A planted bug (`Bug`) is a deliberate engine defect that the checker must detect.
//! A `RandomRun` records a random interleaving of a few transactions; its `histories` are the
//! statements and results of those that committed.
//!
//! The models `monotonic-view` and `monotonic-snapshot-read` are Adya's PL-2L and PL-MSR. In the
//! first, no statement misses a transaction that an earlier one observed; in the second, each
//! statement also reads a single snapshot.

use super::{RandomRun, has_serial_order, random_run, random_run_with_bugs};
use crate::{
    AccessKind, Assignment, Bug, Bugs, Engine, Filter, IsolationLevel, KeyValue, Statement,
    StatementOutput, StatementStatus, TransactionId, TxnError, VersionId, read_filter,
};
use alloc::string::ToString;
use alloc::vec::Vec;
use shardlab_base::Rng;
use shardlab_check::isolation::{
    IsolationReport, StatementRead, Transaction, TxnHistory, TxnOutcome, Version, VisibleVersion,
    check_exact,
};
use shardlab_check::{ABSENT, OPEN, Symbol, SymbolTable};

/// Whether a key is deleted (written as `None`) and then re-inserted. Such a run may be anomalous
/// in PostgreSQL, where a re-inserted key is a new row: waiters on the old row miss it, and a
/// transaction that still sees the old row may insert it.
fn reinserts_deleted_key(run: &RandomRun) -> bool {
    let mut deleted = Vec::new();
    run.accesses.iter().any(|access| match access.kind {
        AccessKind::Write(key, _, None) => {
            deleted.push(key);
            false
        }
        AccessKind::Write(key, _, Some(_)) => deleted.contains(&key),
        AccessKind::Read(..) | AccessKind::Undo(..) => false,
    })
}

/// Converts the run to the checker's format, in which keys and values are interned symbols, and
/// checks it. The engine's transaction 0 is the initial load, so transaction `n` has index `n - 1`.
pub(super) fn check_run(run: &RandomRun) -> IsolationReport {
    let (mut symbols, mut interned) = (SymbolTable::default(), Vec::new());
    let mut symbol = |number: i64| {
        let symbol = symbols.intern(&number.to_string());
        if !interned.contains(&(symbol, number)) {
            interned.push((symbol, number));
        }
        symbol
    };
    let loaded = run.initial_versions.iter().map(|row| {
        let (key, value) = (symbol(row.key), symbol(row.value));
        Version { writer: None, key, number: row.version, value, is_retained: true }
    });
    let (mut versions, mut reads): (Vec<Version>, _) = (loaded.collect(), Vec::new());
    // Writes undone by a rollback to a savepoint; their versions are not `is_retained`.
    let undone = run.accesses.iter().filter_map(|access| match access.kind {
        AccessKind::Undo(_, version_id) => Some(version_id),
        AccessKind::Read(..) | AccessKind::Write(..) => None,
    });
    let undone: Vec<VersionId> = undone.collect();
    for access in &run.accesses {
        let txn_index = access.txn.0.checked_sub(1);
        match &access.kind {
            AccessKind::Write(key, version_id, value) => {
                let (key, value) = (symbol(*key), value.map_or(ABSENT, &mut symbol));
                let is_retained = !undone.contains(version_id);
                versions.push(Version {
                    writer: txn_index,
                    key,
                    number: *version_id,
                    value,
                    is_retained,
                });
            }
            AccessKind::Read(statement, seen) => {
                let filter = read_filter(*statement);
                let seen: Vec<_> = seen
                    .iter()
                    .map(|read| VisibleVersion { key: symbol(read.key), number: read.version })
                    .collect();
                reads.extend(txn_index.map(|txn_index| (txn_index, filter, seen)));
            }
            AccessKind::Undo(..) => {}
        }
    }
    let resolve = |symbol: Symbol| {
        interned.iter().find(|(known, _)| *known == symbol).map_or(0, |(_, number)| *number)
    };
    let matches = |filter: Filter| {
        move |key: Symbol, value: Symbol| match value {
            ABSENT => filter.covers_key(resolve(key)),
            value => filter.matches(resolve(key), resolve(value)),
        }
    };
    let lookup_keys = |filter: Filter| {
        let keys = interned.iter().filter(|(_, number)| filter.covers_key(*number));
        filter.is_point_lookup().then(|| keys.map(|(symbol, _)| *symbol).collect())
    };
    let to_read = |(txn_index, filter, visible): (u32, Filter, _)| {
        let (keys, matches) = (lookup_keys(filter), matches(filter));
        StatementRead { reader: txn_index, keys, predicate: matches, visible, uses_values: true }
    };
    let reads: Vec<_> = reads.into_iter().map(to_read).collect();
    // No transaction has a return time (`OPEN`), so the checker infers no real-time order.
    let transactions = (0..run.txn_count as u32).map(|index| Transaction {
        client: ABSENT,
        call_time: index,
        return_time: OPEN,
        outcome: match run.committed.contains(&TransactionId(index + 1)) {
            true => TxnOutcome::Committed,
            false => TxnOutcome::Aborted,
        },
        accesses: Vec::new(),
        display_id: index + 1,
    });
    let history = TxnHistory { transactions: transactions.collect(), symbols };
    check_exact(&history, &versions, &reads)
}

/// A level, the model it must satisfy, and whether it is serializable.
type Guarantee = (IsolationLevel, &'static str, bool);

#[test]
fn checker_is_sound_for_postgresql_levels() {
    assert_guarantees(&[
        (IsolationLevel::ReadCommitted, "monotonic-view", false),
        (IsolationLevel::RepeatableRead, "snapshot-isolation", false),
        (IsolationLevel::Serializable, "serializable", true),
    ]);
}

#[test]
fn checker_is_sound_for_locking_snapshot_and_optimistic_levels() {
    assert_guarantees(&[
        (IsolationLevel::LockingReadUncommitted, "read-uncommitted", false),
        (IsolationLevel::LockingReadCommitted, "read-committed", false),
        (IsolationLevel::LockingRepeatableRead, "repeatable-read", false),
        (IsolationLevel::LockingSerializable, "serializable", true),
        (IsolationLevel::MySqlReadUncommitted, "read-uncommitted", false),
        (IsolationLevel::MySqlReadCommitted, "read-committed", false),
        (IsolationLevel::MySqlRepeatableRead, "read-committed", false),
        (IsolationLevel::MySqlSerializable, "serializable", true),
        (IsolationLevel::SqlServerReadUncommitted, "read-uncommitted", false),
        (IsolationLevel::SqlServerReadCommitted, "read-committed", false),
        (IsolationLevel::SqlServerReadCommittedSnapshot, "read-committed", false),
        (IsolationLevel::SqlServerRepeatableRead, "repeatable-read", false),
        (IsolationLevel::SqlServerSnapshot, "snapshot-isolation", false),
        (IsolationLevel::SqlServerSerializable, "serializable", true),
        (IsolationLevel::OracleReadCommitted, "read-committed", false),
        (IsolationLevel::OracleSerializable, "snapshot-isolation", false),
        (IsolationLevel::TiDbReadCommitted, "read-committed", false),
        (IsolationLevel::TiDbRepeatableRead, "read-committed", false),
        (IsolationLevel::Optimistic, "serializable", true),
    ]);
}

#[test]
fn checker_is_sound_for_no_wait_and_timestamp_levels() {
    assert_guarantees(&[
        (IsolationLevel::TiDbOptimistic, "snapshot-isolation", false),
        (IsolationLevel::CockroachReadCommitted, "monotonic-snapshot-read", false),
        (IsolationLevel::CockroachRepeatableRead, "snapshot-isolation", false),
        (IsolationLevel::CockroachSerializable, "serializable", true),
        (IsolationLevel::YugabyteReadCommitted, "read-committed", false),
        (IsolationLevel::YugabyteRepeatableRead, "snapshot-isolation", false),
        (IsolationLevel::YugabyteSerializable, "serializable", true),
        (IsolationLevel::MemgraphReadUncommitted, "read-uncommitted", false),
        (IsolationLevel::MemgraphReadCommitted, "read-committed", false),
        (IsolationLevel::MemgraphSnapshot, "snapshot-isolation", false),
    ]);
}

#[test]
fn planted_bugs_are_caught_by_random_runs() {
    for (bug, level, guarantee) in [
        (Bug::IgnoreConcurrentDeletes, IsolationLevel::RepeatableRead, "snapshot-isolation"),
        (Bug::IgnoreConcurrentDeletes, IsolationLevel::Optimistic, "serializable"),
        (Bug::SnapshotPerStatement, IsolationLevel::RepeatableRead, "snapshot-isolation"),
        // Each row is read from its own snapshot, taken at first access.
        (Bug::RowSnapshots, IsolationLevel::RepeatableRead, "snapshot-isolation"),
        // Garbage collection removes versions that a snapshot still needs.
        (Bug::EarlyGc, IsolationLevel::RepeatableRead, "read-committed"),
        (Bug::UntrackedPredicateReads, IsolationLevel::Serializable, "serializable"),
        // Write locks are released right after the write.
        (Bug::EarlyUnlock, IsolationLevel::ReadCommitted, "read-committed"),
        // There are two timestamp oracles, and a transaction sees the other one's commits late.
        (Bug::TwoOracles, IsolationLevel::RepeatableRead, "snapshot-isolation"),
        // A writer's timestamp is not pushed past earlier reads of the rows that it overwrites.
        (Bug::SkipTimestampPush, IsolationLevel::CockroachSerializable, "serializable"),
        // A transaction whose timestamp was pushed commits without revalidating its reads.
        (Bug::SkipReadRefresh, IsolationLevel::CockroachSerializable, "serializable"),
        // SSI detects dangerous structures of two transactions, but not of three.
        (Bug::TwoCyclesOnly, IsolationLevel::Serializable, "serializable"),
    ] {
        let mut rng = Rng::derive(15, 17);
        let bugs = Bugs::default().with(bug);
        let mut is_caught =
            |_: &u32| !check_run(&random_run_with_bugs(level, bugs, &mut rng)).allows(guarantee);
        let detections = (0..4_000).filter(&mut is_caught).take(3).count();
        assert_eq!(detections, 3, "{bug:?} should violate {guarantee} at {level:?}");
    }
}

#[test]
fn predicate_read_misses_rows_only_with_early_gc() {
    for bugs in [Bugs::default(), Bugs::default().with(Bug::EarlyGc)] {
        let mut rng = Rng::derive(15, 20);
        let mut anomalies = (0..1_000).flat_map(|_| {
            check_run(&random_run_with_bugs(IsolationLevel::RepeatableRead, bugs, &mut rng))
                .anomalies
        });
        assert_eq!(
            anomalies.any(|anomaly| anomaly.name == "predicate-read-miss"),
            bugs != Bugs::default()
        );
    }
}

#[test]
fn reused_timestamp_is_caught() {
    for bugs in [Bugs::default(), Bugs::default().with(Bug::ReusedTimestamp)] {
        let mut engine = Engine::new([KeyValue::new(1, 1), KeyValue::new(2, 1)]);
        engine.set_bugs(bugs);
        engine.enable_access_log();
        let (initial_versions, level) =
            (engine.latest_committed_versions(), IsolationLevel::CockroachSerializable);
        // Write skew: both transactions read both rows, and each updates a different one.
        let (first, second) = (engine.begin(level), engine.begin(level));
        for id in [first, second] {
            engine.execute(id, Statement::Read(Filter::All));
        }
        engine.execute(first, Statement::Update(Filter::Key(1), Assignment::To(0)));
        engine.execute(second, Statement::Update(Filter::Key(2), Assignment::To(0)));
        assert_eq!(
            engine.commit(first),
            StatementStatus::Done(StatementOutput::Ended { committed: true })
        );
        assert_eq!(engine.commit(second), StatementStatus::Failed(TxnError::SerializationFailure));
        // `retry` follows `second` in the same session. With the bug, it reads at that aborted
        // attempt's timestamp and misses the write of `first`.
        let retry = engine.begin_after(second, level);
        engine.execute(retry, Statement::Read(Filter::All));
        engine.execute(retry, Statement::Update(Filter::Key(2), Assignment::To(0)));
        assert_eq!(
            engine.commit(retry),
            StatementStatus::Done(StatementOutput::Ended { committed: true })
        );
        let (rows, accesses, histories) =
            (engine.committed_rows(), engine.take_accesses(), Vec::new());
        let committed = Vec::from([first, retry]);
        let run = RandomRun {
            committed,
            histories,
            txn_count: 3,
            rows,
            had_conflict_abort: true,
            accesses,
            initial_versions,
        };
        assert_eq!(check_run(&run).allows("serializable"), bugs == Bugs::default(), "{bugs:?}");
    }
}

#[test]
fn weak_levels_violate_stronger_models() {
    for (level, stronger_model) in [
        (IsolationLevel::LockingReadUncommitted, "read-committed"),
        (IsolationLevel::LockingReadCommitted, "repeatable-read"),
        (IsolationLevel::LockingRepeatableRead, "serializable"),
        (IsolationLevel::ReadCommitted, "snapshot-isolation"),
        (IsolationLevel::ReadCommitted, "monotonic-snapshot-read"),
        (IsolationLevel::MySqlRepeatableRead, "monotonic-view"),
        (IsolationLevel::RepeatableRead, "serializable"),
        (IsolationLevel::MySqlReadUncommitted, "read-committed"),
        (IsolationLevel::MySqlReadCommitted, "repeatable-read"),
        (IsolationLevel::MySqlRepeatableRead, "snapshot-isolation"),
        (IsolationLevel::SqlServerReadUncommitted, "read-committed"),
        (IsolationLevel::SqlServerReadCommitted, "repeatable-read"),
        (IsolationLevel::SqlServerReadCommittedSnapshot, "snapshot-isolation"),
        (IsolationLevel::OracleReadCommitted, "snapshot-isolation"),
        (IsolationLevel::TiDbReadCommitted, "snapshot-isolation"),
        (IsolationLevel::TiDbRepeatableRead, "snapshot-isolation"),
        (IsolationLevel::CockroachReadCommitted, "snapshot-isolation"),
        (IsolationLevel::YugabyteReadCommitted, "snapshot-isolation"),
        (IsolationLevel::MemgraphReadUncommitted, "read-committed"),
        (IsolationLevel::MemgraphReadCommitted, "snapshot-isolation"),
    ] {
        let mut rng = Rng::derive(15, 18);
        assert!(
            (0..4_000).any(|_| !check_run(&random_run(level, &mut rng)).allows(stronger_model)),
            "{level:?}"
        );
    }
}

/// Runs each schedule with and without SSI. An abort is a false positive if the run without SSI is
/// serializable.
#[test]
fn ssi_aborts_all_anomalies_with_few_false_positives() {
    let (mut necessary, mut false_positives) = (0, 0);
    for seed in 0..10_000 {
        let [without_ssi, with_ssi] =
            [IsolationLevel::RepeatableRead, IsolationLevel::Serializable]
                .map(|level| random_run(level, &mut Rng::derive(seed, 19)));
        let differs = without_ssi.committed != with_ssi.committed;
        let is_serializable = check_run(&without_ssi).allows("serializable");
        assert!(is_serializable || with_ssi.had_conflict_abort, "{seed}");
        necessary += u32::from(!is_serializable);
        false_positives += u32::from(is_serializable && differs);
    }
    std::println!(
        "SSI aborts in 10000 runs: {necessary} necessary, {false_positives} false positives"
    );
    assert!(necessary > 100 && false_positives < necessary, "{necessary} {false_positives}");
}

fn assert_guarantees(levels: &[Guarantee]) {
    // The two counts are for quick and full test runs.
    let rounds = shardlab_test_scale::count(1_000, 4_000) as u32;
    for (level, guarantee, serializable) in levels.iter().copied() {
        let mut rng = Rng::derive(15, 16);
        let (mut non_serializable_runs, mut false_positives, mut runs_with_aborts) = (0, 0, 0);
        for round in 0..rounds {
            let mut run = random_run(level, &mut rng);
            let report = check_run(&run);
            let is_reported_serializable = report.allows("serializable");
            let has_order =
                has_serial_order(&mut run.histories, /* prefix */ &mut Vec::new(), &run.rows);
            assert!(
                has_order || !is_reported_serializable,
                "{level:?} {round}: {:?} {:?}\n{:?}",
                run.histories,
                run.rows,
                run.accesses
            );
            // PostgreSQL can violate its model when a deleted key is re-inserted (see
            // `reinserts_deleted_key`), so such runs are exempt. As an approximation, any level
            // that aborts the transaction on a failed statement counts as PostgreSQL-like.
            let is_postgres_like = !level.survives_statement_error();
            assert!(
                report.allows(guarantee) || is_postgres_like && reinserts_deleted_key(&run),
                "{level:?} {round}: {report:?}\n{:?}",
                run.accesses
            );
            non_serializable_runs += u32::from(!is_reported_serializable);
            false_positives += u32::from(!is_reported_serializable && has_order);
            runs_with_aborts += u32::from(run.had_conflict_abort);
        }
        assert_eq!(non_serializable_runs == 0, serializable, "{level:?}: {non_serializable_runs}");
        // The checker compares versions, but the search compares only values. If two versions have
        // equal values, a run with a dependency cycle may therefore still have a serial order.
        assert!(
            false_positives * 2 <= non_serializable_runs.max(1),
            "{level:?}: {false_positives} of {non_serializable_runs}"
        );
        assert!(
            !serializable || runs_with_aborts > rounds / 40,
            "{level:?}: only {runs_with_aborts} runs had an abort"
        );
    }
}
