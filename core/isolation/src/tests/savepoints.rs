//! Savepoint rollback, lock release and serializability.

use super::{LEVELS, Play, ROWS, random};
use crate::{Answer, Engine, Level, Point, Statement, Step, TransactionId};
use alloc::vec::Vec;
use shardlab_base::Rng;

#[test]
fn savepoints_work_as_in_postgresql() {
    for (name, steps, told) in [
        (
            "what came since is taken back",
            "1 u1=11; 1 s1; 1 u2=21; 1 b1; 1 r*; 1 c; 2 r*",
            "ok ok ok ok 1=11,2=20 ok 1=11,2=20",
        ),
        (
            "a failure is taken back up to there",
            "1 u1=11; 1 s1; 1 u2=21; 1 i1=5; 1 r1; 1 b1; 1 r*; 1 c",
            "ok ok ok exists aborted ok 1=11,2=20 ok",
        ),
        (
            "who ends a failed one keeps nothing",
            "1 u1=11; 1 s1; 1 i1=5; 1 c; 2 r1",
            "ok ok exists undone 1=10",
        ),
        (
            "one can go back twice",
            "1 s1; 1 u1=11; 1 b1; 1 u1=12; 1 b1; 1 r1",
            "ok ok ok ok ok 1=10",
        ),
        ("later ones are gone with it", "1 s1; 1 s2; 1 b1; 1 b2", "ok ok ok nosavepoint"),
        (
            "what is released stays done",
            "1 s1; 1 u1=11; 1 e1; 1 r1; 1 b1; 1 r1",
            "ok ok ok 1=11 nosavepoint aborted",
        ),
        (
            "the newer one of a name hides the older",
            "1 s1; 1 u1=11; 1 s1; 1 u2=21; 1 b1; 1 e1; 1 b1; 1 r*",
            "ok ok ok ok ok ok ok 1=10,2=20",
        ),
        (
            "without one nothing helps",
            "1 i1=5; 1 s1; 1 b1; 1 c",
            "exists aborted nosavepoint undone",
        ),
        (
            "rows are free again",
            "1 s1; 1 u1=11; 2 u1=12; 1 b1; 2 c; 1 r1",
            "ok ok w ok 2:ok ok 1=12",
        ),
        (
            "those from before are not",
            "1 u1=11; 1 s1; 1 u1=12; 2 u1=13; 1 b1; 1 c",
            "ok ok ok w ok 2:w ok 2:ok",
        ),
        (
            "a failure lets go, too",
            "1 s1; 1 u1=11; 2 u1=12; 1 i2=5; 2 c; 1 b1; 1 r1",
            "ok ok w exists 2:ok ok ok 1=12",
        ),
    ] {
        assert_eq!(Play::of(Level::ReadCommitted, steps).told.join(" "), told, "{name}");
    }
}

#[derive(Clone, Copy, Debug)]
enum Act {
    Do(Statement),
    Mark(Point),
}

fn act(engine: &mut Engine, id: TransactionId, act: Act) -> Step {
    match act {
        Act::Do(statement) => engine.execute(id, statement),
        Act::Mark(point) => engine.mark(id, point),
    }
}

fn any(rng: &mut Rng) -> Act {
    let label = rng.below(2) as u32;
    match rng.below(9) {
        0 | 1 => Act::Mark(Point::Set(label)),
        2 | 3 => Act::Mark(Point::Back(label)),
        4 => Act::Mark(Point::Release(label)),
        _ => Act::Do(random(rng)),
    }
}

type Done = Vec<(Act, Answer)>;

/// Searches for a serial order that reproduces all results and the final rows.
fn has_order(done: &[Done], before: &mut Vec<usize>, rows: &[(i64, i64)]) -> bool {
    let mut engine = Engine::new(ROWS);
    for at in before.iter() {
        let id = engine.begin(Level::ReadCommitted);
        for (what, answer) in &done[*at] {
            if act(&mut engine, id, *what) != Step::Done(answer.clone()) {
                return false;
            }
        }
        engine.commit(id);
    }
    if before.len() == done.len() {
        return engine.rows() == rows;
    }
    (0..done.len()).any(|at| {
        if before.contains(&at) {
            return false;
        }
        before.push(at);
        let found = has_order(done, before, rows);
        before.pop();
        found
    })
}

/// Interleaves three transactions. Returns whether the run is serializable, and the number of
/// savepoint rollbacks.
fn played(level: Level, rng: &mut Rng) -> (bool, u32) {
    let mut engine = Engine::new(ROWS);
    let all: Vec<TransactionId> = (0..3).map(|_| engine.begin(level)).collect();
    let (mut done, mut left): (Vec<Done>, _) = (alloc::vec![Vec::new(); 3], [7; 3]);
    let (mut waits, mut committed, mut backs): ([Option<Act>; 3], _, _) =
        ([None; 3], Vec::new(), 0);
    loop {
        let free: Vec<usize> = (0..3).filter(|at| left[*at] > 0 && waits[*at].is_none()).collect();
        let Some(at) = free.get(rng.below(free.len().max(1) as u64) as usize).copied() else {
            break;
        };
        left[at] -= 1;
        if left[at] == 0 {
            if engine.commit(all[at]) == Step::Done(Answer::Ended(true)) {
                committed.push(at);
            }
        } else {
            let what = any(rng);
            match act(&mut engine, all[at], what) {
                Step::Done(answer) => {
                    backs += u32::from(matches!(what, Act::Mark(Point::Back(_))));
                    done[at].push((what, answer));
                }
                Step::Waits(_) => waits[at] = Some(what),
                Step::Failed(_) => {}
            }
        }
        while let Some((id, step)) = engine.go_on() {
            let at = all.iter().position(|known| *known == id).expect("one of these");
            match (step, waits[at].take()) {
                (Step::Done(answer), Some(what)) => done[at].push((what, answer)),
                (Step::Waits(_), what) => waits[at] = what,
                _ => {}
            }
        }
    }
    assert!(waits.iter().all(Option::is_none), "{level:?}: nobody waits for ever");
    let done: Vec<Done> = committed.into_iter().map(|at| core::mem::take(&mut done[at])).collect();
    (has_order(&done, &mut Vec::new(), &engine.rows()), backs)
}

#[test]
fn transactions_that_go_back_have_an_order_where_that_is_promised() {
    for level in LEVELS.into_iter().chain([
        Level::Optimistic,
        Level::CockroachSerializable,
        Level::LockedSerializable,
    ]) {
        let mut rng = Rng::derive(15, 50);
        let (mut without, mut went_back) = (0, 0);
        for _ in 0..6_000 {
            let (has_order, backs) = played(level, &mut rng);
            without += u32::from(!has_order);
            went_back += backs;
        }
        let promised = !matches!(level, Level::ReadCommitted | Level::RepeatableRead);
        assert_eq!(without == 0, promised, "{level:?}: {without} without an order");
        assert!(went_back > 500, "{level:?}: {went_back}");
    }
}
