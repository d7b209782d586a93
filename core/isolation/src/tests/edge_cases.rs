//! Cases that Kleppmann's Hermitage isolation tests omit: failed statements, locking reads, mixed
//! levels and long runs.
//!
//! Scripted schedules start with the rows 1=10 and 2=20, and `lock` is SELECT FOR UPDATE. Each step
//! yields one outcome. `blocked` means that it waits, and a later `T2:ok` is its result on
//! resuming; `locked` means that it failed on a lock instead of waiting.
//! `none` is a read without rows, and `conflict` reports a concurrent update. `update 1+1` adds 1
//! to row 1, and `read *` reads all rows. `run_with_levels` takes the levels of T1, T2 and T3.

use super::checker::check_run;
use super::{INITIAL_ROWS, RandomRun, Schedule, format_status, random_statement};
use crate::statement::read_filter;
use crate::{
    DeadlockPolicy, Engine, Filter, IsolationLevel, Key, ReadOnlyMode, ResumedStatement,
    SavepointOp, Statement, StatementOutput, StatementStatus, Timestamp, WaitPolicy,
};
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Rng;

fn outcomes(level: IsolationLevel, steps: &str) -> String {
    Schedule::run(level, steps).outcomes.join(" ")
}

#[test]
fn duplicate_key_error_keeps_shared_lock() {
    for level in [
        IsolationLevel::LockingSerializable,
        IsolationLevel::MySqlSerializable,
        IsolationLevel::SqlServerSerializable,
    ] {
        assert_eq!(
            outcomes(
                level,
                "T1 insert 1=5; T3 read 1; T3 commit; T2 delete 1; T1 read 1; T1 commit"
            ),
            "duplicate-key 1=10 ok blocked 1=10 ok T2:ok"
        );
    }
}

#[test]
fn wait_on_aborted_insert_leaves_no_lock() {
    assert_eq!(
        outcomes(
            IsolationLevel::LockingReadCommitted,
            "T1 insert 3=30; T2 read 3; T1 abort; T3 insert 3=31"
        ),
        "ok blocked ok T2:none ok"
    );
}

#[test]
fn a_waiting_lookup_has_locked_the_missing_keys_behind_it() {
    // If the insert succeeded, T2 would see T1's update but not its insert.
    let steps = "T1 update 2=21; T2 read 0,1,2; T1 insert 0=5";
    assert_eq!(
        outcomes(IsolationLevel::LockingSerializable, steps),
        "ok blocked deadlock T2:1=10,2=20"
    );
}

#[test]
fn a_scan_that_blocks_on_an_earlier_row_withdraws_its_request() {
    let steps = "T1 update 1=11; T2 read *; T3 insert 0=5; T1 commit; T3 update 1=12; T3 commit";
    assert_eq!(
        outcomes(IsolationLevel::LockingReadCommitted, steps),
        "ok blocked ok ok T2:blocked ok ok T2:0=5,1=12,2=20"
    );
}

#[test]
fn an_insert_that_blocks_on_a_gap_withdraws_its_row_request() {
    // T1 keeps its lock on key 3 after the row is gone, so T2 waits for the row and then the gap.
    let steps = "T1 savepoint 1; T1 insert 3=30; T1 rollback-to 1; T2 insert 3=31; T3 read 3; \
                 T1 commit; T3 insert 3=32";
    assert_eq!(
        outcomes(IsolationLevel::LockingSerializable, steps),
        "ok ok ok blocked none ok T2:blocked ok"
    );
}

#[test]
fn skip_locked_locks_the_gap_before_a_skipped_row() {
    let level = IsolationLevel::LockingSerializable;
    let mut engine = Schedule::run(level, "T1 update 1=11").engine;
    let (reader, inserter) = (engine.begin(level), engine.begin(level));
    let status = engine.execute(reader, Statement::Lock(Filter::All, WaitPolicy::Skip));
    assert_eq!(format_status(&status), "2=20");
    assert_eq!(engine.execute(inserter, Statement::Insert(0, 5)), StatementStatus::Blocked(reader));
}

#[test]
fn nowait_and_skip_locked_do_not_wait_for_a_write_intent() {
    let level = IsolationLevel::CockroachSerializable;
    for (policy, expected) in [(WaitPolicy::NoWait, "locked"), (WaitPolicy::Skip, "2=20")] {
        let mut engine = Schedule::run(level, "T1 update 1=11").engine;
        let reader = engine.begin(level);
        let status = engine.execute(reader, Statement::Lock(Filter::All, policy));
        assert_eq!(format_status(&status), expected);
    }
}

#[test]
fn a_full_scan_blocks_inserts_of_the_extreme_keys() {
    for key in [Key::MIN, Key::MAX] {
        let steps = alloc::format!("T1 read *; T2 insert {key}=1");
        assert_eq!(outcomes(IsolationLevel::LockingSerializable, &steps), "1=10,2=20 blocked");
    }
}

#[test]
fn an_optimistic_read_for_update_prevents_write_skew() {
    assert_eq!(
        outcomes(
            IsolationLevel::TiDbOptimistic,
            "T1 lock 2; T2 lock 1; T1 update 1=0; T2 update 2=0; T1 commit; T2 commit"
        ),
        "2=20 1=10 ok ok ok conflict"
    );
}

#[test]
fn serializable_commit_is_invisible_to_open_repeatable_read_snapshot() {
    let levels = [
        IsolationLevel::CockroachRepeatableRead,
        IsolationLevel::CockroachSerializable,
        IsolationLevel::CockroachSerializable,
    ];
    let outcomes =
        |steps| Schedule::run_with_levels(levels, DeadlockPolicy::Detect, steps).outcomes.join(" ");
    assert_eq!(outcomes("T1 read 1; T2 update 1=11; T2 commit; T1 read 1"), "1=10 ok ok 1=10");
    assert_eq!(outcomes("T2 update 1=11; T1 read 1; T2 commit; T1 read 1"), "ok 1=10 ok 1=10");
}

/// Some levels record locks in a lock table. Others lock a row *implicitly*, by an uncommitted
/// version or a mark on the row. Transactions of both kinds must respect each other's locks.
#[test]
fn lock_table_and_implicit_locks_conflict() {
    let outcomes = |first_level, other_level, steps| {
        Schedule::run_with_levels(
            [first_level, other_level, other_level],
            DeadlockPolicy::Detect,
            steps,
        )
        .outcomes
        .join(" ")
    };
    let yugabyte = |steps| {
        outcomes(
            IsolationLevel::YugabyteSerializable,
            IsolationLevel::YugabyteRepeatableRead,
            steps,
        )
    };
    assert_eq!(yugabyte("T2 update 1=11; T1 read 1"), "ok locked");
    assert_eq!(yugabyte("T1 read *; T2 update 1=11; T3 insert 3=30"), "1=10,2=20 locked locked");
    let tidb =
        |steps| outcomes(IsolationLevel::TiDbOptimistic, IsolationLevel::TiDbRepeatableRead, steps);
    assert_eq!(
        tidb("T1 update 1=50; T2 update 1+1; T1 commit; T2 commit; T3 read 1"),
        "ok ok locked ok 1=11"
    );
}

/// Runs four sessions of back-to-back transactions that mix random statements with savepoints,
/// explicit locks and read-only modes. The seed also selects the deadlock policy.
fn long_run(levels: &[IsolationLevel], seed: u64) -> RandomRun {
    let (mut engine, mut rng) = (Engine::new(INITIAL_ROWS), Rng::derive(seed, 23));
    engine.enable_conflict_reports();
    engine.set_deadlock_policy(
        [DeadlockPolicy::Detect, DeadlockPolicy::WoundWait, DeadlockPolicy::WaitDie]
            [seed as usize % 3],
    );
    let (initial_versions, mut committed, mut txn_count) =
        (engine.latest_committed_versions(), Vec::new(), 0);
    let (mut sessions, mut waiting) = ([None; 4], Vec::new());
    for round in 0..150 {
        // Odd seeds also feed wall-clock time into the engine's timestamps.
        if seed % 2 == 1 {
            engine.advance_clock_to(Timestamp::from_wall_micros(round / 4));
        }
        let session_txn = &mut sessions[rng.below(4) as usize];
        let id = *session_txn.get_or_insert_with(|| {
            txn_count += 1;
            let level = levels[rng.below(levels.len() as u64) as usize];
            let modes = [
                ReadOnlyMode::Now,
                ReadOnlyMode::Deferrable,
                ReadOnlyMode::AsOf(Timestamp(engine.gc_watermark.max(1))),
            ];
            // Three in fifteen transactions are read-only.
            match modes.get(rng.below(15) as usize) {
                Some(mode) => engine
                    .begin_read_only(level, *mode)
                    .expect("the snapshot at the GC watermark should be readable"),
                None => engine.begin(level),
            }
        });
        if waiting.contains(&id) {
            continue;
        }
        let statement = random_statement(&mut rng);
        // Cases 6 and 7 lock the rows that the statement would read, instead of running it.
        let status = match rng.below(16) {
            0..4 => {
                *session_txn = None;
                engine.commit(id)
            }
            4 => engine.savepoint(id, SavepointOp::Set(/* savepoint ID */ 1)),
            5 if !engine.transactions[id.index()].savepoints.is_empty() => {
                engine.savepoint(id, SavepointOp::RollbackTo(/* savepoint ID */ 1))
            }
            6 => engine.execute(id, Statement::Lock(read_filter(statement), WaitPolicy::Wait)),
            7 => engine.execute(id, Statement::Lock(read_filter(statement), WaitPolicy::NoWait)),
            8 => engine.execute(id, Statement::Insert(rng.between(1, 4) as i64, /* value */ 20)),
            _ => engine.execute(id, statement),
        };
        let mut next = Some(ResumedStatement { id, status });
        while let Some(ResumedStatement { id, status }) = next {
            waiting.retain(|waiter| *waiter != id);
            waiting.extend(matches!(status, StatementStatus::Blocked(_)).then_some(id));
            committed.extend(
                (status == StatementStatus::Done(StatementOutput::Ended { committed: true }))
                    .then_some(id),
            );
            next = engine.resume_next();
        }
        assert!(
            waiting.len() < sessions.iter().flatten().count().max(1),
            "{levels:?} {seed}: all sessions are blocked"
        );
    }
    let (rows, accesses) = (engine.committed_rows(), engine.take_accesses());
    // `check_run` reads neither `histories` nor `had_conflict_abort`, so they are placeholders.
    RandomRun {
        committed,
        histories: Vec::new(),
        txn_count,
        rows,
        had_conflict_abort: false,
        accesses,
        initial_versions,
    }
}

#[test]
fn long_runs_satisfy_weakest_level() {
    let (quick_runs, full_runs) = (8, 100);
    let runs = shardlab_test_scale::count(quick_runs, full_runs);
    let mut violations = Vec::new();
    // Each case mixes some levels in one run, and names the guarantee that the mix must keep.
    // `monotonic-snapshot-read` is Adya's PL-MSR, in which each statement reads one snapshot.
    for (levels, guarantee) in [
        (&[IsolationLevel::Serializable][..], "serializable"),
        (&[IsolationLevel::LockingSerializable], "serializable"),
        (&[IsolationLevel::MySqlSerializable], "serializable"),
        (&[IsolationLevel::SqlServerSerializable], "serializable"),
        (&[IsolationLevel::YugabyteSerializable], "serializable"),
        (&[IsolationLevel::CockroachSerializable], "serializable"),
        (&[IsolationLevel::Optimistic], "serializable"),
        (&[IsolationLevel::TiDbOptimistic], "snapshot-isolation"),
        (&[IsolationLevel::OracleSerializable], "snapshot-isolation"),
        (
            &[IsolationLevel::SqlServerSerializable, IsolationLevel::SqlServerSnapshot],
            "snapshot-isolation",
        ),
        (
            &[IsolationLevel::CockroachSerializable, IsolationLevel::CockroachRepeatableRead],
            "snapshot-isolation",
        ),
        (
            &[IsolationLevel::CockroachSerializable, IsolationLevel::CockroachReadCommitted],
            "monotonic-snapshot-read",
        ),
        (
            &[IsolationLevel::YugabyteSerializable, IsolationLevel::YugabyteRepeatableRead],
            "snapshot-isolation",
        ),
        (
            &[IsolationLevel::YugabyteSerializable, IsolationLevel::YugabyteReadCommitted],
            "monotonic-snapshot-read",
        ),
        (&[IsolationLevel::TiDbOptimistic, IsolationLevel::TiDbRepeatableRead], "read-committed"),
        (
            &[IsolationLevel::MySqlSerializable, IsolationLevel::MySqlReadCommitted],
            "read-committed",
        ),
        (
            &[IsolationLevel::OracleSerializable, IsolationLevel::OracleReadCommitted],
            "read-committed",
        ),
        (
            &[IsolationLevel::MemgraphSnapshot, IsolationLevel::MemgraphReadCommitted],
            "read-committed",
        ),
    ] {
        let mut reports = (0..runs).map(|seed| (seed, check_run(&long_run(levels, seed))));
        if let Some((seed, report)) = reports.find(|(_, report)| !report.allows(guarantee)) {
            violations.push(alloc::format!(
                "{levels:?} {seed}: {} {}",
                report.anomalies[0].name,
                report.anomalies[0].description
            ));
        }
    }
    assert!(violations.is_empty(), "{violations:#?}");
}
