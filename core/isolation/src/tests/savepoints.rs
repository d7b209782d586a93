//! Savepoint rollback, lock release and serializability.

use super::{LEVELS, ROWS, Schedule, random_statement};
use crate::{
    Engine, IsolationLevel, SavepointOp, Statement, StatementOutput, StatementStatus, TransactionId,
};
use alloc::vec::Vec;
use shardlab_base::Rng;

#[test]
fn savepoints_work_as_in_postgresql() {
    for (name, steps, expected) in [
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
        assert_eq!(
            Schedule::run(IsolationLevel::ReadCommitted, steps).outcomes.join(" "),
            expected,
            "{name}"
        );
    }
}

#[derive(Clone, Copy, Debug)]
enum Op {
    Statement(Statement),
    Savepoint(SavepointOp),
}

fn act(engine: &mut Engine, id: TransactionId, act: Op) -> StatementStatus {
    match act {
        Op::Statement(statement) => engine.execute(id, statement),
        Op::Savepoint(point) => engine.savepoint(id, point),
    }
}

fn random_op(rng: &mut Rng) -> Op {
    let label = rng.below(2) as u32;
    match rng.below(9) {
        0 | 1 => Op::Savepoint(SavepointOp::Set(label)),
        2 | 3 => Op::Savepoint(SavepointOp::RollbackTo(label)),
        4 => Op::Savepoint(SavepointOp::Release(label)),
        _ => Op::Statement(random_statement(rng)),
    }
}

type TxnHistory = Vec<(Op, StatementOutput)>;

/// Searches for a serial order that reproduces all results and the final rows.
fn has_serial_order(
    histories: &[TxnHistory],
    prefix: &mut Vec<usize>,
    rows: &[(i64, i64)],
) -> bool {
    let mut engine = Engine::new(ROWS);
    for at in prefix.iter() {
        let id = engine.begin(IsolationLevel::ReadCommitted);
        for (op, answer) in &histories[*at] {
            if act(&mut engine, id, *op) != StatementStatus::Done(answer.clone()) {
                return false;
            }
        }
        engine.commit(id);
    }
    if prefix.len() == histories.len() {
        return engine.rows() == rows;
    }
    (0..histories.len()).any(|at| {
        if prefix.contains(&at) {
            return false;
        }
        prefix.push(at);
        let found = has_serial_order(histories, prefix, rows);
        prefix.pop();
        found
    })
}

/// Interleaves three transactions. Returns whether the run is serializable, and the number of
/// savepoint rollbacks.
fn random_run(level: IsolationLevel, rng: &mut Rng) -> (bool, u32) {
    let mut engine = Engine::new(ROWS);
    let txns: Vec<TransactionId> = (0..3).map(|_| engine.begin(level)).collect();
    let (mut histories, mut remaining): (Vec<TxnHistory>, _) = (alloc::vec![Vec::new(); 3], [7; 3]);
    let (mut waits, mut committed, mut rollbacks): ([Option<Op>; 3], _, _) =
        ([None; 3], Vec::new(), 0);
    loop {
        let runnable: Vec<usize> =
            (0..3).filter(|at| remaining[*at] > 0 && waits[*at].is_none()).collect();
        let Some(at) = runnable.get(rng.below(runnable.len().max(1) as u64) as usize).copied()
        else {
            break;
        };
        remaining[at] -= 1;
        if remaining[at] == 0 {
            if engine.commit(txns[at]) == StatementStatus::Done(StatementOutput::Ended(true)) {
                committed.push(at);
            }
        } else {
            let op = random_op(rng);
            match act(&mut engine, txns[at], op) {
                StatementStatus::Done(answer) => {
                    rollbacks += u32::from(matches!(op, Op::Savepoint(SavepointOp::RollbackTo(_))));
                    histories[at].push((op, answer));
                }
                StatementStatus::Blocked(_) => waits[at] = Some(op),
                StatementStatus::Failed(_) => {}
            }
        }
        while let Some((id, step)) = engine.resume_next() {
            let at = txns.iter().position(|known| *known == id).expect("one of these");
            match (step, waits[at].take()) {
                (StatementStatus::Done(answer), Some(op)) => histories[at].push((op, answer)),
                (StatementStatus::Blocked(_), op) => waits[at] = op,
                _ => {}
            }
        }
    }
    assert!(waits.iter().all(Option::is_none), "{level:?}: nobody waits for ever");
    let histories: Vec<TxnHistory> =
        committed.into_iter().map(|at| core::mem::take(&mut histories[at])).collect();
    (has_serial_order(&histories, &mut Vec::new(), &engine.rows()), rollbacks)
}

#[test]
fn partial_rollbacks_preserve_serializability() {
    for level in LEVELS.into_iter().chain([
        IsolationLevel::Optimistic,
        IsolationLevel::CockroachSerializable,
        IsolationLevel::LockedSerializable,
    ]) {
        let mut rng = Rng::derive(15, 50);
        let (mut non_serializable, mut total_rollbacks) = (0, 0);
        for _ in 0..6_000 {
            let (has_serial_order, rollbacks) = random_run(level, &mut rng);
            non_serializable += u32::from(!has_serial_order);
            total_rollbacks += rollbacks;
        }
        let serializable =
            !matches!(level, IsolationLevel::ReadCommitted | IsolationLevel::RepeatableRead);
        assert_eq!(
            non_serializable == 0,
            serializable,
            "{level:?}: {non_serializable} without an order"
        );
        assert!(total_rollbacks > 500, "{level:?}: {total_rollbacks}");
    }
}
