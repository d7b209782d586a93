//! Tests of a shard's Percolator-style transaction locks.
//!
//! A transaction is identified by its client and `op`, the client's sequence number. Its *record*
//! is its stored outcome. A prewrite lists the client's `unresolved` transactions, which may still
//! hold a lock; the shard may forget the records of the others. Most tests use a transaction that
//! writes the primary key "a" and the secondary key "x", which a split at "m" separates. `absorb`
//! merges two shards, and `digest` is a hash that changes with every write.

use super::*;
use crate::chunk::CopyCursor;
use crate::data::{ExecResult, ReadWindow};
use crate::strategy::{CopySource, STRATEGIES};
use shardlab_runtime::client::{Op, Outcome};

fn put_request(client: u64, key: &str, now: u64) -> ClientRequest {
    let operation = Op::put(Key::new(key), Value::Text("new".into()));
    ClientRequest {
        client,
        op: 1,
        operation,
        region: None,
        timestamp: Some(MvccTimestamp(now)),
        step: None,
    }
}

/// Runs a step of client 1's transaction, whose primary is "a".
fn step(data: &mut ShardData, key: &str, step: &TxnStep, now: u64) -> TxnStatus {
    let (status, _lock) = data
        .apply_txn_step(&put_request(1, key, now), step)
        .expect("step should not hit a conflicting lock");
    status
}

fn prewrite() -> TxnStep {
    TxnStep::Prewrite { primary: Key::new("a"), unresolved: Rc::default() }
}

/// The primary is committed at 20; the secondary is still locked.
fn half_committed() -> ShardData {
    let mut data = ShardData::default();
    assert_eq!(step(&mut data, "a", &prewrite(), 10), TxnStatus::Locked(MvccTimestamp(10)));
    assert_eq!(step(&mut data, "x", &prewrite(), 20), TxnStatus::Locked(MvccTimestamp(20)));
    assert!(is_committed_at_20(step(&mut data, "a", &TxnStep::Commit(MvccTimestamp(20)), 30)));
    data
}

fn is_committed_at_20(status: TxnStatus) -> bool {
    matches!(status, TxnStatus::Committed(MvccTimestamp(20), _))
}

/// Checks that the lock on "x" blocks client 2 until it is committed at the primary's timestamp.
fn assert_rolls_forward(mut data: ShardData) {
    assert!(matches!(data.apply(&put_request(2, "x", 40)), ExecResult::BlockedByLock(_)));
    assert!(is_committed_at_20(step(&mut data, "a", &TxnStep::CheckStatus, 50)));
    assert!(is_committed_at_20(step(&mut data, "x", &TxnStep::RollForward(MvccTimestamp(20)), 60)));
    for key in [Key::new("a"), Key::new("x")] {
        assert_eq!(data.get_at(&key, MvccTimestamp(19)), Some(Outcome::Absent));
        assert!(matches!(data.get_at(&key, MvccTimestamp(20)), Some(Outcome::Found(_))));
    }
    assert!(matches!(data.apply(&put_request(2, "x", 70)), ExecResult::Executed(_)));
}

#[test]
fn late_steps_do_not_change_a_decided_transaction() {
    let mut data = half_committed();
    assert!(data.apply_txn_step(&put_request(2, "x", 40), &prewrite()).is_err());
    let digest = data.digest();
    for late_step in [prewrite(), TxnStep::RollBack, TxnStep::Commit(MvccTimestamp(99))] {
        assert!(is_committed_at_20(step(&mut data, "a", &late_step, 40)));
    }
    assert_eq!(data.digest(), digest);
    let mut data = ShardData::default();
    step(&mut data, "a", &prewrite(), 10);
    for late_step in [TxnStep::RollBack, prewrite(), TxnStep::Commit(MvccTimestamp(20))] {
        assert_eq!(step(&mut data, "a", &late_step, 40), TxnStatus::RolledBack);
    }
    assert_eq!((data.key_count(), data.locks().len()), (0, 0));
}

/// Runs client 1's transaction number `op`, which prewrites "b" and "y" at time `t = 100 * op`. The
/// commit has timestamp `t + 5` and is applied at `t + 9`.
fn run_txn(data: &mut ShardData, op: u32, unresolved: &[u32]) {
    let (now, keys) = (100 * u64::from(op), ["b", "y"]);
    for step in [
        TxnStep::Prewrite { primary: Key::new("b"), unresolved: unresolved.into() },
        TxnStep::Commit(MvccTimestamp(now + 5)),
    ] {
        for key in keys {
            let now = if step == TxnStep::Commit(MvccTimestamp(now + 5)) { now + 9 } else { now };
            data.apply_txn_step(&ClientRequest { op, ..put_request(1, key, now) }, &step)
                .expect("step should not hit a conflicting lock");
        }
    }
}

#[test]
fn record_is_retained_only_while_unresolved() {
    let mut data = half_committed();
    run_txn(&mut data, 2, &[1]);
    // The handoff state, which a migration sends with the data, holds the transaction records. Its
    // constant size shows that resolved records are dropped, while unresolved record 1 is kept.
    let bytes = data.handoff_state().bytes();
    (3..500).for_each(|op| run_txn(&mut data, op, &[1]));
    assert_eq!(data.handoff_state().bytes(), bytes);
    assert_rolls_forward(data.clone());
    step(&mut data, "x", &TxnStep::Commit(MvccTimestamp(20)), 60);
    run_txn(&mut data, 500, &[]);
    // Transaction 1 is now forgotten. Its late steps have no effect, even after a split or merge.
    let ((left, right), mut merged) = (data.split_at("m"), ShardData::default());
    merged.absorb(&right);
    for (mut data, key) in [(left, "a"), (right, "x"), (merged, "x")] {
        let digest = data.digest();
        for late_step in [
            prewrite(),
            TxnStep::Commit(MvccTimestamp(20)),
            TxnStep::CheckStatus,
            TxnStep::RollBack,
        ] {
            assert_eq!(step(&mut data, key, &late_step, 70), TxnStatus::Forgotten);
        }
        assert_eq!((data.digest(), data.locks().len()), (digest, 0));
    }
}

/// A backdated version bears the time at which it was applied (209) but is visible from its earlier
/// commit timestamp (205).
/// Once the garbage collection horizon reaches the later time, no allowed read can tell the two
/// apart, so the shard forgets the commit timestamp.
#[test]
fn a_version_is_backdated_until_the_horizon_has_passed_it() {
    let mut data = ShardData::default();
    (1..4).for_each(|op| run_txn(&mut data, op, &[]));
    let visible_version_ts =
        |data: &mut ShardData, read_ts| match data.get_at(&Key::new("y"), MvccTimestamp(read_ts)) {
            Some(Outcome::Found(item)) => MvccTimestamp::from_version(item.version).0,
            _ => 0,
        };
    data.advance_read_window(ReadWindow {
        gc_horizon: MvccTimestamp(204),
        ..ReadWindow::default()
    });
    assert_eq!(
        [204, 205, 304, 305].map(|read_ts| visible_version_ts(&mut data, read_ts)),
        [109, 209, 209, 309]
    );
    data.advance_read_window(ReadWindow {
        gc_horizon: MvccTimestamp(306),
        ..ReadWindow::default()
    });
    assert_eq!(visible_version_ts(&mut data, 306), 309);
    data.advance_read_window(ReadWindow {
        gc_horizon: MvccTimestamp(309),
        ..ReadWindow::default()
    });
    // `history_size` is the number of old versions, and their bytes plus those of the remembered
    // commit timestamps.
    assert_eq!((visible_version_ts(&mut data, 309), data.history_size()), (309, (0, 0)));
}

#[test]
fn lock_timestamp_exceeds_earlier_reads() {
    let mut data = ShardData::default();
    data.get_at(&Key::new("a"), MvccTimestamp(90));
    assert_eq!(step(&mut data, "a", &prewrite(), 10), TxnStatus::Locked(MvccTimestamp(91)));
}

#[test]
fn locks_survive_split_and_merge() {
    let (mut left, right) = half_committed().split_at("m");
    assert_eq!((left.locks().len(), right.locks().len()), (0, 1));
    // For contrast: if the split had dropped the lock, the secondary's write would be lost.
    let mut without_locks = right.clone().without_locks();
    assert_eq!(
        step(&mut without_locks, "x", &TxnStep::Commit(MvccTimestamp(20)), 40),
        TxnStatus::RolledBack
    );
    let mut reverse_merged = right.clone();
    left.absorb(&right);
    let (original_left, _) = half_committed().split_at("m");
    reverse_merged.absorb(&original_left);
    assert_eq!(left.bytes(), half_committed().bytes());
    assert_rolls_forward(left);
    assert_rolls_forward(reverse_merged);
}

#[test]
fn locks_survive_every_migration_strategy() {
    let data = half_committed();
    for (strategy, ..) in STRATEGIES {
        let (mut copy, mut cursor, mut is_complete) =
            (ShardData::default(), CopyCursor::default(), false);
        while !is_complete {
            let source = CopySource { data: &data, stream: None, first_dual_write: None };
            // A stopped source no longer serves the shard, so its data is frozen.
            let (is_source_stopped, max_bytes) = (true, 1);
            let batch = strategy
                .protocol()
                .next_batch(source, &cursor, is_source_stopped, max_bytes)
                .expect("strategy should produce a batch");
            // Retain superseded MVCC versions in the copy.
            let keep_versions = true;
            copy.ingest(
                &batch.batch.items,
                &data.backdated_versions_of_items(&batch.batch.items),
                keep_versions,
            );
            batch.handoff.iter().for_each(|handoff| copy.apply_handoff(handoff));
            (cursor, is_complete) = (batch.end, batch.is_final);
        }
        assert_rolls_forward(copy);
    }
}
