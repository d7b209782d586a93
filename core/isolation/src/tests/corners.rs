//! Cases Hermitage omits: failed statements, locking reads, mixed levels and long runs.

use super::judged::judged;
use super::{Mixed, Play, ROWS, random};
use crate::statement::read_by;
use crate::{Answer, Busy, Deadlocks, Engine, Level, Point, ReadOnly, Statement, Step, Timestamp};
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Rng;

fn told(level: Level, steps: &str) -> String {
    Play::of(level, steps).told.join(" ")
}

#[test]
fn a_duplicate_key_stays_there_for_who_was_told_of_it() {
    for level in [Level::LockedSerializable, Level::MySqlSerializable, Level::SqlServerSerializable]
    {
        assert_eq!(
            told(level, "1 i1=5; 3 r1; 3 c; 2 d1; 1 r1; 1 c"),
            "exists 1=10 ok w 1=10 ok 2:ok"
        );
    }
}

#[test]
fn a_wait_for_a_row_that_never_came_leaves_no_lock() {
    assert_eq!(
        told(Level::LockedReadCommitted, "1 i3=30; 2 r3; 1 a; 3 i3=31"),
        "ok w ok 2:none ok"
    );
}

#[test]
fn an_optimistic_read_for_update_prevents_write_skew() {
    assert_eq!(
        told(Level::TiDbOptimistic, "1 l2; 2 l1; 1 u1=0; 2 u2=0; 1 c; 2 c"),
        "2=20 1=10 ok ok ok cu"
    );
}

#[test]
fn nobody_commits_into_the_snapshot_of_a_weaker_level() {
    let levels = [
        Level::CockroachRepeatableRead,
        Level::CockroachSerializable,
        Level::CockroachSerializable,
    ];
    let told = |steps| Play::each(levels, Deadlocks::Detect, steps).told.join(" ");
    assert_eq!(told("1 r1; 2 u1=11; 2 c; 1 r1"), "1=10 ok ok 1=10");
    assert_eq!(told("2 u1=11; 1 r1; 2 c; 1 r1"), "ok 1=10 ok 1=10");
}

#[test]
fn levels_with_and_without_a_lock_table_see_each_other() {
    let told = |one, other, steps| {
        Play::each([one, other, other], Deadlocks::Detect, steps).told.join(" ")
    };
    let yugabyte = |steps| told(Level::YugabyteSerializable, Level::YugabyteRepeatableRead, steps);
    assert_eq!(yugabyte("2 u1=11; 1 r1"), "ok locked");
    assert_eq!(yugabyte("1 r*; 2 u1=11; 3 i3=30"), "1=10,2=20 locked locked");
    let tidb = |steps| told(Level::TiDbOptimistic, Level::TiDbRepeatableRead, steps);
    assert_eq!(tidb("1 u1=50; 2 u1+1; 1 c; 2 c; 3 r1"), "ok ok locked ok 1=11");
}

/// Runs four sessions of back-to-back transactions using every engine feature.
fn long(levels: &[Level], seed: u64) -> Mixed {
    let (mut engine, mut rng) = (Engine::new(ROWS), Rng::derive(seed, 23));
    engine.keep_statements();
    engine.handle([Deadlocks::Detect, Deadlocks::WoundWait, Deadlocks::WaitDie][seed as usize % 3]);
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
            let ways = [
                ReadOnly::Now,
                ReadOnly::Deferrable,
                ReadOnly::AsOf(Timestamp(engine.collected.max(1))),
            ];
            match ways.get(rng.below(15) as usize) {
                Some(how) => engine.begin_read_only(level, *how).expect("it is kept"),
                None => engine.begin(level),
            }
        });
        if waiting.contains(&id) {
            continue;
        }
        let any = random(&mut rng);
        let step = match rng.below(16) {
            0..4 => {
                *slot = None;
                engine.commit(id)
            }
            4 => engine.mark(id, Point::Set(1)),
            5 if !engine.transactions[id.index()].savepoints.is_empty() => {
                engine.mark(id, Point::Back(1))
            }
            6 => engine.execute(id, read_by(any).map_or(any, |it| Statement::Lock(it, Busy::Wait))),
            7 => {
                engine.execute(id, read_by(any).map_or(any, |it| Statement::Lock(it, Busy::NoWait)))
            }
            8 => engine.execute(id, Statement::Insert(rng.between(1, 4) as i64, 20)),
            _ => engine.execute(id, any),
        };
        let mut next = Some((id, step));
        while let Some((id, step)) = next {
            waiting.retain(|it| *it != id);
            waiting.extend(matches!(step, Step::Waits(_)).then_some(id));
            committed.extend((step == Step::Done(Answer::Ended(true))).then_some(id));
            next = engine.go_on();
        }
        assert!(waiting.len() < open.iter().flatten().count().max(1), "{levels:?} {seed}: stuck");
    }
    let (rows, accesses) = (engine.rows(), engine.accesses());
    Mixed { committed, done: Vec::new(), count, rows, refused: false, accesses, start }
}

#[test]
fn long_runs_keep_what_their_weakest_level_promises() {
    let plays = shardlab_test_scale::count(8, 100);
    let mut broken = Vec::new();
    for (levels, promised) in [
        (&[Level::Serializable][..], "serializable"),
        (&[Level::LockedSerializable], "serializable"),
        (&[Level::MySqlSerializable], "serializable"),
        (&[Level::SqlServerSerializable], "serializable"),
        (&[Level::YugabyteSerializable], "serializable"),
        (&[Level::CockroachSerializable], "serializable"),
        (&[Level::Optimistic], "serializable"),
        (&[Level::TiDbOptimistic], "snapshot-isolation"),
        (&[Level::OracleSerializable], "snapshot-isolation"),
        (&[Level::SqlServerSerializable, Level::SqlServerSnapshot], "snapshot-isolation"),
        (&[Level::CockroachSerializable, Level::CockroachRepeatableRead], "snapshot-isolation"),
        (&[Level::CockroachSerializable, Level::CockroachReadCommitted], "monotonic-snapshot-read"),
        (&[Level::YugabyteSerializable, Level::YugabyteRepeatableRead], "snapshot-isolation"),
        (&[Level::YugabyteSerializable, Level::YugabyteReadCommitted], "monotonic-snapshot-read"),
        (&[Level::TiDbOptimistic, Level::TiDbRepeatableRead], "read-committed"),
        (&[Level::MySqlSerializable, Level::MySqlReadCommitted], "read-committed"),
        (&[Level::OracleSerializable, Level::OracleReadCommitted], "read-committed"),
        (&[Level::MemgraphSnapshot, Level::MemgraphReadCommitted], "read-committed"),
    ] {
        let mut all = (0..plays).map(|seed| (seed, judged(&long(levels, seed))));
        if let Some((seed, told)) = all.find(|(_, told)| !told.allows(promised)) {
            broken.push(alloc::format!(
                "{levels:?} {seed}: {} {}",
                told.anomalies[0].name,
                told.anomalies[0].words
            ));
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
}
