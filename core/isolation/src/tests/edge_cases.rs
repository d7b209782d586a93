//! Cases Hermitage omits: failed statements, locking reads, mixed levels and long runs.

use super::checker::check_run;
use super::{ROWS, RandomRun, Schedule, random_statement};
use crate::statement::read_filter;
use crate::{
    DeadlockPolicy, Engine, IsolationLevel, ReadOnlyMode, SavepointOp, Statement, StatementOutput,
    StatementStatus, Timestamp, WaitPolicy,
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
        IsolationLevel::LockedSerializable,
        IsolationLevel::MySqlSerializable,
        IsolationLevel::SqlServerSerializable,
    ] {
        assert_eq!(
            outcomes(level, "1 i1=5; 3 r1; 3 c; 2 d1; 1 r1; 1 c"),
            "exists 1=10 ok w 1=10 ok 2:ok"
        );
    }
}

#[test]
fn wait_on_aborted_insert_leaves_no_lock() {
    assert_eq!(
        outcomes(IsolationLevel::LockedReadCommitted, "1 i3=30; 2 r3; 1 a; 3 i3=31"),
        "ok w ok 2:none ok"
    );
}

#[test]
fn an_optimistic_read_for_update_prevents_write_skew() {
    assert_eq!(
        outcomes(IsolationLevel::TiDbOptimistic, "1 l2; 2 l1; 1 u1=0; 2 u2=0; 1 c; 2 c"),
        "2=20 1=10 ok ok ok cu"
    );
}

#[test]
fn serializable_commit_preserves_weaker_snapshots() {
    let levels = [
        IsolationLevel::CockroachRepeatableRead,
        IsolationLevel::CockroachSerializable,
        IsolationLevel::CockroachSerializable,
    ];
    let outcomes =
        |steps| Schedule::run_with_levels(levels, DeadlockPolicy::Detect, steps).outcomes.join(" ");
    assert_eq!(outcomes("1 r1; 2 u1=11; 2 c; 1 r1"), "1=10 ok ok 1=10");
    assert_eq!(outcomes("2 u1=11; 1 r1; 2 c; 1 r1"), "ok 1=10 ok 1=10");
}

#[test]
fn levels_with_and_without_a_lock_table_see_each_other() {
    let outcomes = |one, other, steps| {
        Schedule::run_with_levels([one, other, other], DeadlockPolicy::Detect, steps)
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
    assert_eq!(yugabyte("2 u1=11; 1 r1"), "ok locked");
    assert_eq!(yugabyte("1 r*; 2 u1=11; 3 i3=30"), "1=10,2=20 locked locked");
    let tidb =
        |steps| outcomes(IsolationLevel::TiDbOptimistic, IsolationLevel::TiDbRepeatableRead, steps);
    assert_eq!(tidb("1 u1=50; 2 u1+1; 1 c; 2 c; 3 r1"), "ok ok locked ok 1=11");
}

/// Runs four sessions of back-to-back transactions using every engine feature.
fn long_run(levels: &[IsolationLevel], seed: u64) -> RandomRun {
    let (mut engine, mut rng) = (Engine::new(ROWS), Rng::derive(seed, 23));
    engine.enable_conflict_reports();
    engine.set_deadlock_policy(
        [DeadlockPolicy::Detect, DeadlockPolicy::WoundWait, DeadlockPolicy::WaitDie]
            [seed as usize % 3],
    );
    let (start, mut committed, mut count) = (engine.versions(), Vec::new(), 0);
    let (mut open, mut waiting) = ([None; 4], Vec::new());
    for round in 0..150 {
        if seed % 2 == 1 {
            engine.observe(Timestamp::at_wall(round / 4));
        }
        let slot = &mut open[rng.below(4) as usize];
        let id = *slot.get_or_insert_with(|| {
            count += 1;
            let level = levels[rng.below(levels.len() as u64) as usize];
            let modes = [
                ReadOnlyMode::Now,
                ReadOnlyMode::Deferrable,
                ReadOnlyMode::AsOf(Timestamp(engine.gc_watermark.max(1))),
            ];
            match modes.get(rng.below(15) as usize) {
                Some(mode) => engine.begin_read_only(level, *mode).expect("it is kept"),
                None => engine.begin(level),
            }
        });
        if waiting.contains(&id) {
            continue;
        }
        let statement = random_statement(&mut rng);
        let step = match rng.below(16) {
            0..4 => {
                *slot = None;
                engine.commit(id)
            }
            4 => engine.savepoint(id, SavepointOp::Set(1)),
            5 if !engine.transactions[id.index()].savepoints.is_empty() => {
                engine.savepoint(id, SavepointOp::RollbackTo(1))
            }
            6 => engine.execute(
                id,
                read_filter(statement)
                    .map_or(statement, |it| Statement::Lock(it, WaitPolicy::Wait)),
            ),
            7 => engine.execute(
                id,
                read_filter(statement)
                    .map_or(statement, |it| Statement::Lock(it, WaitPolicy::NoWait)),
            ),
            8 => engine.execute(id, Statement::Insert(rng.between(1, 4) as i64, 20)),
            _ => engine.execute(id, statement),
        };
        let mut next = Some((id, step));
        while let Some((id, step)) = next {
            waiting.retain(|it| *it != id);
            waiting.extend(matches!(step, StatementStatus::Blocked(_)).then_some(id));
            committed.extend(
                (step == StatementStatus::Done(StatementOutput::Ended(true))).then_some(id),
            );
            next = engine.resume_next();
        }
        assert!(waiting.len() < open.iter().flatten().count().max(1), "{levels:?} {seed}: stuck");
    }
    let (rows, accesses) = (engine.rows(), engine.take_accesses());
    RandomRun {
        committed,
        histories: Vec::new(),
        count,
        rows,
        aborted: false,
        accesses,
        initial_versions: start,
    }
}

#[test]
fn long_runs_satisfy_weakest_level() {
    let runs = shardlab_test_scale::count(8, 100);
    let mut broken = Vec::new();
    for (levels, guarantee) in [
        (&[IsolationLevel::Serializable][..], "serializable"),
        (&[IsolationLevel::LockedSerializable], "serializable"),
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
        let mut all = (0..runs).map(|seed| (seed, check_run(&long_run(levels, seed))));
        if let Some((seed, report)) = all.find(|(_, report)| !report.allows(guarantee)) {
            broken.push(alloc::format!(
                "{levels:?} {seed}: {} {}",
                report.anomalies[0].name,
                report.anomalies[0].description
            ));
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
}
