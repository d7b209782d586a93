//! Savepoint rollback, lock release and serializability.

use super::{INITIAL_ROWS, LEVELS, Schedule, random_statement};
use crate::{
    Engine, IsolationLevel, KeyValue, ResumedStatement, SavepointOp, Statement, StatementOutput,
    StatementStatus, TransactionId,
};
use alloc::vec::Vec;
use shardlab_base::Rng;

#[test]
fn savepoints_work_as_in_postgresql() {
    // The table starts as 1=10, 2=20, and savepoints are named by numbers. Each step yields one
    // outcome; `aborted` means that its transaction had already failed. `T2:ok` and `T2:blocked`
    // are additional outcomes: those of T2's blocked statement when it is retried.
    for (name, steps, expected) in [
        (
            "ROLLBACK TO undoes later writes",
            "T1 update 1=11; T1 savepoint 1; T1 update 2=21; T1 rollback-to 1; T1 read *; \
             T1 commit; T2 read *",
            "ok ok ok ok 1=11,2=20 ok 1=11,2=20",
        ),
        (
            "ROLLBACK TO recovers from a failed statement",
            "T1 update 1=11; T1 savepoint 1; T1 update 2=21; T1 insert 1=5; T1 read 1; \
             T1 rollback-to 1; T1 read *; T1 commit",
            "ok ok ok duplicate-key aborted ok 1=11,2=20 ok",
        ),
        (
            "COMMIT of a failed transaction rolls back everything",
            "T1 update 1=11; T1 savepoint 1; T1 insert 1=5; T1 commit; T2 read 1",
            "ok ok duplicate-key rolled-back 1=10",
        ),
        (
            "a savepoint survives a rollback to it",
            "T1 savepoint 1; T1 update 1=11; T1 rollback-to 1; T1 update 1=12; \
             T1 rollback-to 1; T1 read 1",
            "ok ok ok ok ok 1=10",
        ),
        (
            "ROLLBACK TO drops later savepoints",
            "T1 savepoint 1; T1 savepoint 2; T1 rollback-to 1; T1 rollback-to 2",
            "ok ok ok no-savepoint",
        ),
        (
            "RELEASE keeps the writes",
            "T1 savepoint 1; T1 update 1=11; T1 release 1; T1 read 1; T1 rollback-to 1; \
             T1 read 1",
            "ok ok ok 1=11 no-savepoint aborted",
        ),
        (
            "a savepoint shadows an older one of the same name",
            "T1 savepoint 1; T1 update 1=11; T1 savepoint 1; T1 update 2=21; T1 rollback-to 1; \
             T1 release 1; T1 rollback-to 1; T1 read *",
            "ok ok ok ok ok ok ok 1=10,2=20",
        ),
        (
            "a failure without a savepoint is unrecoverable",
            "T1 insert 1=5; T1 savepoint 1; T1 rollback-to 1; T1 commit",
            "duplicate-key aborted no-savepoint rolled-back",
        ),
        (
            "ROLLBACK TO releases later row locks",
            "T1 savepoint 1; T1 update 1=11; T2 update 1=12; T1 rollback-to 1; T2 commit; \
             T1 read 1",
            "ok ok blocked ok T2:ok ok 1=12",
        ),
        (
            "ROLLBACK TO keeps earlier row locks",
            "T1 update 1=11; T1 savepoint 1; T1 update 1=12; T2 update 1=13; T1 rollback-to 1; \
             T1 commit",
            "ok ok ok blocked ok T2:blocked ok T2:ok",
        ),
        (
            "a failed statement releases row locks taken after the savepoint",
            "T1 savepoint 1; T1 update 1=11; T2 update 1=12; T1 insert 2=5; T2 commit; \
             T1 rollback-to 1; T1 read 1",
            "ok ok blocked duplicate-key T2:ok ok ok 1=12",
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

fn execute_op(engine: &mut Engine, id: TransactionId, op: Op) -> StatementStatus {
    match op {
        Op::Statement(statement) => engine.execute(id, statement),
        Op::Savepoint(savepoint_op) => engine.savepoint(id, savepoint_op),
    }
}

fn random_op(rng: &mut Rng) -> Op {
    let name = rng.below(2) as u32;
    match rng.below(9) {
        0 | 1 => Op::Savepoint(SavepointOp::Set(name)),
        2 | 3 => Op::Savepoint(SavepointOp::RollbackTo(name)),
        4 => Op::Savepoint(SavepointOp::Release(name)),
        _ => Op::Statement(random_statement(rng)),
    }
}

type TxnHistory = Vec<(Op, StatementOutput)>;

/// Searches for a serial order that reproduces all results and the final `rows`. The order must
/// begin with `prefix`, a list of indexes into `histories`.
fn has_serial_order(histories: &[TxnHistory], prefix: &mut Vec<usize>, rows: &[KeyValue]) -> bool {
    let mut engine = Engine::new(INITIAL_ROWS);
    for index in prefix.iter() {
        // The transactions run one at a time, so the isolation level does not matter.
        let id = engine.begin(IsolationLevel::ReadCommitted);
        for (op, output) in &histories[*index] {
            if execute_op(&mut engine, id, *op) != StatementStatus::Done(output.clone()) {
                return false;
            }
        }
        engine.commit(id);
    }
    if prefix.len() == histories.len() {
        return engine.committed_rows() == rows;
    }
    (0..histories.len()).any(|index| {
        if prefix.contains(&index) {
            return false;
        }
        prefix.push(index);
        let found = has_serial_order(histories, prefix, rows);
        prefix.pop();
        found
    })
}

/// The result of one random interleaving.
struct RunOutcome {
    has_serial_order: bool,
    rollbacks: u32,
}

/// Interleaves three transactions. Returns whether the run is serializable, and the number of
/// savepoint rollbacks.
fn random_run(level: IsolationLevel, rng: &mut Rng) -> RunOutcome {
    let mut engine = Engine::new(INITIAL_ROWS);
    let txns: Vec<TransactionId> = (0..3).map(|_| engine.begin(level)).collect();
    let (mut histories, mut remaining_steps): (Vec<TxnHistory>, _) =
        (alloc::vec![Vec::new(); 3], [7; 3]);
    let (mut blocked_ops, mut committed, mut rollbacks): ([Option<Op>; 3], _, _) =
        ([None; 3], Vec::new(), 0);
    loop {
        let runnable: Vec<usize> = (0..3)
            .filter(|index| remaining_steps[*index] > 0 && blocked_ops[*index].is_none())
            .collect();
        let Some(index) = runnable.get(rng.below(runnable.len().max(1) as u64) as usize).copied()
        else {
            break;
        };
        remaining_steps[index] -= 1;
        // A transaction's last step is its commit.
        if remaining_steps[index] == 0 {
            if engine.commit(txns[index])
                == StatementStatus::Done(StatementOutput::Ended { committed: true })
            {
                committed.push(index);
            }
        } else {
            let op = random_op(rng);
            match execute_op(&mut engine, txns[index], op) {
                StatementStatus::Done(output) => {
                    rollbacks += u32::from(matches!(op, Op::Savepoint(SavepointOp::RollbackTo(_))));
                    histories[index].push((op, output));
                }
                StatementStatus::Blocked(_) => blocked_ops[index] = Some(op),
                StatementStatus::Failed(_) => {}
            }
        }
        // The step may have released locks, so retry the blocked statements.
        while let Some(ResumedStatement { id, status }) = engine.resume_next() {
            let index = txns
                .iter()
                .position(|txn| *txn == id)
                .expect("the resumed transaction should belong to this run");
            match (status, blocked_ops[index].take()) {
                (StatementStatus::Done(output), Some(op)) => histories[index].push((op, output)),
                (StatementStatus::Blocked(_), op) => blocked_ops[index] = op,
                _ => {}
            }
        }
    }
    assert!(blocked_ops.iter().all(Option::is_none), "{level:?}: a statement is still blocked");
    let histories: Vec<TxnHistory> =
        committed.into_iter().map(|index| core::mem::take(&mut histories[index])).collect();
    RunOutcome {
        has_serial_order: has_serial_order(&histories, &mut Vec::new(), &engine.committed_rows()),
        rollbacks,
    }
}

#[test]
fn partial_rollbacks_preserve_serializability() {
    // `LEVELS` holds PostgreSQL's read committed, repeatable read and serializable.
    for level in LEVELS.into_iter().chain([
        IsolationLevel::Optimistic,
        IsolationLevel::CockroachSerializable,
        IsolationLevel::LockingSerializable,
    ]) {
        let mut rng = Rng::derive(/* seed */ 15, /* stream */ 50);
        let (mut non_serializable, mut total_rollbacks) = (0, 0);
        for _ in 0..6_000 {
            let RunOutcome { has_serial_order, rollbacks } = random_run(level, &mut rng);
            non_serializable += u32::from(!has_serial_order);
            total_rollbacks += rollbacks;
        }
        let level_is_serializable =
            !matches!(level, IsolationLevel::ReadCommitted | IsolationLevel::RepeatableRead);
        assert_eq!(
            non_serializable == 0,
            level_is_serializable,
            "{level:?}: {non_serializable} runs have no serial order"
        );
        assert!(total_rollbacks > 500, "{level:?}: {total_rollbacks}");
    }
}
