//! Cross-checks the isolation checker against an exhaustive search for a serial order.

use super::{RandomRun, has_serial_order, random_run, random_run_with_bugs};
use crate::{
    AccessKind, Assignment, Bug, Bugs, Engine, Filter, IsolationLevel, Statement, StatementOutput,
    StatementStatus, TransactionId, TxnError, VersionId,
};
use alloc::string::ToString;
use alloc::vec::Vec;
use shardlab_base::Rng;
use shardlab_check::isolation::{
    IsolationReport, StatementRead, Transaction, TxnHistory, TxnOutcome, Version, check_exact,
};
use shardlab_check::{ABSENT, OPEN, Symbol, SymbolTable};

/// In PostgreSQL a re-inserted key is a new row: waiters on the old row miss it, and a transaction
/// that still sees the old row may insert it.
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

/// Runs the isolation checker. Transaction IDs start at 1, after the initial load.
pub(super) fn check_run(run: &RandomRun) -> IsolationReport {
    let (mut symbols, mut known) = (SymbolTable::default(), Vec::new());
    let mut symbol = |number: i64| {
        let symbol = symbols.intern(&number.to_string());
        if !known.contains(&(symbol, number)) {
            known.push((symbol, number));
        }
        symbol
    };
    let loaded = run.initial_versions.iter().map(|(key, number, value)| {
        let (key, value) = (symbol(*key), symbol(*value));
        Version { writer: None, key, number: *number, value, is_retained: true }
    });
    let (mut versions, mut reads): (Vec<Version>, _) = (loaded.collect(), Vec::new());
    let undone = run.accesses.iter().filter_map(|access| match access.kind {
        AccessKind::Undo(_, number) => Some(number),
        AccessKind::Read(..) | AccessKind::Write(..) => None,
    });
    let undone: Vec<VersionId> = undone.collect();
    for access in &run.accesses {
        let by = access.txn.0.checked_sub(1);
        match &access.kind {
            AccessKind::Write(key, number, value) => {
                let (key, value) = (symbol(*key), value.map_or(ABSENT, &mut symbol));
                let is_kept = !undone.contains(number);
                versions.push(Version {
                    writer: by,
                    key,
                    number: *number,
                    value,
                    is_retained: is_kept,
                });
            }
            AccessKind::Read(filter, seen) => {
                let seen: Vec<_> =
                    seen.iter().map(|(key, number)| (symbol(*key), *number)).collect();
                reads.extend(by.map(|by| (by, *filter, seen)));
            }
            AccessKind::Undo(..) => {}
        }
    }
    let number =
        |symbol: Symbol| known.iter().find(|entry| entry.0 == symbol).map_or(0, |entry| entry.1);
    let matches = |filter: Filter| {
        move |key: Symbol, value: Symbol| match value {
            ABSENT => filter.covers_key(number(key)),
            value => filter.matches(number(key), number(value)),
        }
    };
    let named = |filter: Filter| {
        let keys = known.iter().filter(|(_, number)| filter.covers_key(*number));
        filter.is_point_lookup().then(|| keys.map(|(symbol, _)| *symbol).collect())
    };
    let to_read = |(by, filter, seen): (u32, Filter, _)| {
        let (keys, matches) = (named(filter), matches(filter));
        StatementRead { reader: by, keys, predicate: matches, seen }
    };
    let reads: Vec<_> = reads.into_iter().map(to_read).collect();
    let all = (0..run.count as u32).map(|at| Transaction {
        client: ABSENT,
        call_time: at,
        return_time: OPEN,
        outcome: match run.committed.contains(&TransactionId(at + 1)) {
            true => TxnOutcome::Committed,
            false => TxnOutcome::Aborted,
        },
        accesses: Vec::new(),
        display_id: at + 1,
    });
    let history = TxnHistory { transactions: all.collect(), symbols };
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
fn checker_is_sound_for_locking_levels() {
    assert_guarantees(&[
        (IsolationLevel::LockedReadUncommitted, "read-uncommitted", false),
        (IsolationLevel::LockedReadCommitted, "read-committed", false),
        (IsolationLevel::LockedRepeatableRead, "repeatable-read", false),
        (IsolationLevel::LockedSerializable, "serializable", true),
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
fn every_planted_bug_is_caught() {
    for (bug, level, guarantee) in [
        (Bug::BlindDeletes, IsolationLevel::RepeatableRead, "snapshot-isolation"),
        (Bug::BlindDeletes, IsolationLevel::Optimistic, "serializable"),
        (Bug::LateSnapshot, IsolationLevel::RepeatableRead, "snapshot-isolation"),
        (Bug::RowSnapshots, IsolationLevel::RepeatableRead, "snapshot-isolation"),
        (Bug::EarlyGc, IsolationLevel::RepeatableRead, "read-committed"),
        (Bug::UntrackedSearches, IsolationLevel::Serializable, "serializable"),
        (Bug::EarlyUnlock, IsolationLevel::ReadCommitted, "read-committed"),
        (Bug::TwoOracles, IsolationLevel::RepeatableRead, "snapshot-isolation"),
        (Bug::EarlyTimestamp, IsolationLevel::CockroachSerializable, "serializable"),
        (Bug::BlindRefresh, IsolationLevel::CockroachSerializable, "serializable"),
        (Bug::TwoCyclesOnly, IsolationLevel::Serializable, "serializable"),
    ] {
        let mut rng = Rng::derive(15, 17);
        let bugs = Bugs::default().with(bug);
        let mut caught =
            |_: &u32| !check_run(&random_run_with_bugs(level, bugs, &mut rng)).allows(guarantee);
        let found = (0..4_000).filter(&mut caught).take(3).count();
        assert_eq!(found, 3, "{bug:?} should violate {guarantee} at {level:?}");
    }
}

#[test]
fn a_search_misses_a_row_only_if_its_version_was_collected() {
    for bugs in [Bugs::default(), Bugs::default().with(Bug::EarlyGc)] {
        let mut rng = Rng::derive(15, 20);
        let mut all = (0..1_000).flat_map(|_| {
            check_run(&random_run_with_bugs(IsolationLevel::RepeatableRead, bugs, &mut rng))
                .anomalies
        });
        assert_eq!(all.any(|it| it.name == "predicate-read-miss"), bugs != Bugs::default());
    }
}

#[test]
fn reused_timestamp_is_caught() {
    for bugs in [Bugs::default(), Bugs::default().with(Bug::ReusedTimestamp)] {
        let mut engine = Engine::new([(1, 1), (2, 1)]);
        engine.set_bugs(bugs);
        engine.enable_access_log();
        let (start, level) = (engine.versions(), IsolationLevel::CockroachSerializable);
        let (one, other) = (engine.begin(level), engine.begin(level));
        for id in [one, other] {
            engine.execute(id, Statement::Read(Filter::All));
        }
        engine.execute(one, Statement::Update(Filter::Key(1), Assignment::To(0)));
        engine.execute(other, Statement::Update(Filter::Key(2), Assignment::To(0)));
        assert_eq!(engine.commit(one), StatementStatus::Done(StatementOutput::Ended(true)));
        assert_eq!(engine.commit(other), StatementStatus::Failed(TxnError::SerializationFailure));
        let retry = engine.begin_after(other, level);
        engine.execute(retry, Statement::Read(Filter::All));
        engine.execute(retry, Statement::Update(Filter::Key(2), Assignment::To(0)));
        assert_eq!(engine.commit(retry), StatementStatus::Done(StatementOutput::Ended(true)));
        let (rows, accesses, done) = (engine.rows(), engine.take_accesses(), Vec::new());
        let committed = Vec::from([one, retry]);
        let run = RandomRun {
            committed,
            histories: done,
            count: 3,
            rows,
            aborted: true,
            accesses,
            initial_versions: start,
        };
        assert_eq!(check_run(&run).allows("serializable"), bugs == Bugs::default(), "{bugs:?}");
    }
}

#[test]
fn each_level_violates_the_next_stronger_one() {
    for (level, next) in [
        (IsolationLevel::LockedReadUncommitted, "read-committed"),
        (IsolationLevel::LockedReadCommitted, "repeatable-read"),
        (IsolationLevel::LockedRepeatableRead, "serializable"),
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
            (0..4_000).any(|_| !check_run(&random_run(level, &mut rng)).allows(next)),
            "{level:?}"
        );
    }
}

/// Runs each schedule with and without SSI. An abort is a false positive if the run without SSI is
/// serializable.
#[test]
fn ssi_aborts_where_it_must_and_its_false_positives_are_counted() {
    let (mut necessary, mut false_positives) = (0, 0);
    for seed in 0..10_000 {
        let [plain, tracked] = [IsolationLevel::RepeatableRead, IsolationLevel::Serializable]
            .map(|level| random_run(level, &mut Rng::derive(seed, 19)));
        let differs = plain.committed != tracked.committed;
        let is_serializable = check_run(&plain).allows("serializable");
        assert!(is_serializable || tracked.aborted, "{seed}");
        necessary += u32::from(!is_serializable);
        false_positives += u32::from(is_serializable && differs);
    }
    std::println!(
        "SSI aborts in 10000 runs: {necessary} necessary, {false_positives} false positives"
    );
    assert!(necessary > 100 && false_positives < necessary, "{necessary} {false_positives}");
}

fn assert_guarantees(levels: &[Guarantee]) {
    let rounds = shardlab_test_scale::count(1_000, 4_000) as u32;
    for (level, guarantee, serializable) in levels.iter().copied() {
        let mut rng = Rng::derive(15, 16);
        let (mut rejected, mut false_positives, mut failed) = (0, 0, 0);
        for round in 0..rounds {
            let mut run = random_run(level, &mut rng);
            let report = check_run(&run);
            let passes = report.allows("serializable");
            let has_order = has_serial_order(&mut run.histories, &mut Vec::new(), &run.rows);
            assert!(
                has_order || !passes,
                "{level:?} {round}: {:?} {:?}\n{:?}",
                run.histories,
                run.rows,
                run.accesses
            );
            assert!(
                report.allows(guarantee)
                    || !level.survives_statement_error() && reinserts_deleted_key(&run),
                "{level:?} {round}: {report:?}\n{:?}",
                run.accesses
            );
            rejected += u32::from(!passes);
            false_positives += u32::from(!passes && has_order);
            failed += u32::from(run.aborted);
        }
        assert_eq!(rejected == 0, serializable, "{level:?}: {rejected}");
        // A cyclic history may still have a serial order when values coincide.
        assert!(
            false_positives * 2 <= rejected.max(1),
            "{level:?}: {false_positives} of {rejected}"
        );
        assert!(!serializable || failed > rounds / 40, "{level:?}: only {failed} runs had an abort");
    }
}
