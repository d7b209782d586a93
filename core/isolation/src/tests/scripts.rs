//! Ports of toyDB's MVCC test scripts and TinyKV's transaction tests, under their original names.
//!
//! Each case is `name: steps => one outcome per step` and starts from the rows `1=10` and `2=20`.
//! `update 1=11` sets row 1, `update 1+-5` adds -5 to it, and `*` means all rows. `begin-as-of 2`
//! reads the state after two commits. The outcome `T2:ok` is that of T2's resumed statement.
//! `multiple-of:3` selects rows by value. The outcomes `locked` and `conflict` are failures due to
//! another transaction's uncommitted and committed write, respectively; `blocked` is a wait.
//! A read of an unrelated row, such as `T3 read 9`, only makes the transaction take its snapshot.
//! `none` is an empty result, `no-snapshot` an unavailable `begin-as-of` state, `read-only` a write
//! in a read-only transaction, and `invalid-state` a step after the transaction has ended.
//!
//! Each `scripts!` block names the isolation level at which it runs. toyDB aborts the second writer
//! of a row immediately, like Memgraph's snapshot level. 21 of toyDB's 24 scripts are ported here;
//! `storage::mvcc` covers the one on key encoding, and the scripts `resume` and `unversioned` have
//! no counterpart. TinyKV's timestamped gets and scans are also tested in `storage::mvcc`. Its lock
//! expiry and resolution tests are omitted, because they apply only to cross-shard commits.

use super::Schedule;
use crate::IsolationLevel;

macro_rules! scripts {
    ($level:ident; $($name:ident: $steps:literal => $expected:literal,)*) => {$(
        #[test]
        fn $name() {
            assert_eq!(Schedule::run(IsolationLevel::$level, $steps).outcomes.join(" "), $expected);
        }
    )*};
}

scripts! { MemgraphSnapshot;
    anomaly_dirty_read: "T1 update 1=11; T2 read 1" => "ok 1=10",
    anomaly_dirty_write: "T1 update 1=11; T2 update 1=12" => "ok locked",
    anomaly_fuzzy_read: "T2 read 1; T1 update 1=11; T1 commit; T2 read 1" => "1=10 ok ok 1=10",
    anomaly_lost_update:
        "T1 read 1; T2 read 1; T1 update 1=11; T1 commit; T2 update 1=12"
        => "1=10 1=10 ok ok conflict",
    anomaly_phantom_read:
        "T1 read multiple-of:3; T2 insert 3=30; T2 commit; T1 read multiple-of:3"
        => "none ok ok none",
    anomaly_read_skew: "T1 read 1; T2 update *+1; T2 commit; T1 read 2" => "1=10 ok ok 2=20",
    anomaly_write_skew_is_allowed:
        "T1 read 1; T2 read 2; T1 update 2=10; T2 update 1=20; T1 commit; T2 commit; \
         T3 read *"
        => "1=10 2=20 ok ok ok ok 1=20,2=10",
    bank:
        "T1 update 1+-5; T2 read *; T1 update 2+5; T1 commit; T2 read *; T3 read *"
        => "ok 1=10,2=20 ok ok 1=10,2=20 1=5,2=25",
    begin:
        "T1 update 1=11; T2 update 2=21; T2 commit; T3 read *; T1 commit; T3 read *"
        => "ok ok ok 1=10,2=21 ok 1=10,2=21",
    begin_as_of:
        "T1 update 1=11; T1 commit; T2 delete 1; T2 commit; T3 begin-as-of 1; T3 read 1; \
         T3 begin-as-of 0; T3 read 1; T3 begin-as-of 2; T3 read 1"
        => "ok ok ok ok ok 1=11 ok 1=10 ok none",
    begin_as_of_the_future: "T1 begin-as-of 1" => "no-snapshot",
    begin_read_only:
        "T1 begin-read-only; T1 read 1; T1 update 1=11; T2 begin-read-only; T2 delete 1"
        => "ok 1=10 read-only ok read-only",
    delete: "T1 delete 1; T1 delete 1; T1 delete 9; T1 commit; T2 read *" => "ok ok ok ok 2=20",
    delete_conflict:
        "T3 read 1; T1 delete 1; T2 delete 1; T1 commit; T3 delete 1"
        => "1=10 ok locked ok conflict",
    get: "T1 update 1=11; T1 delete 2; T1 read 1; T1 read 2; T1 read 9" => "ok ok 1=11 none none",
    get_isolation:
        "T1 update 1=11; T3 read 9; T1 commit; T2 delete 2; T3 read 1; T3 read 2"
        => "ok none ok ok 1=10 2=20",
    rollback:
        "T1 update 1=11; T1 delete 2; T1 insert 3=30; T1 abort; T2 update 1+2; T2 read *"
        => "ok ok ok ok ok 1=12,2=20",
    scan: "T1 insert 0=5; T1 delete 2; T1 insert 3=30; T1 read *" => "ok ok ok 0=5,1=10,3=30",
    scan_isolation:
        "T1 insert 3=30; T3 read 9; T1 commit; T2 delete 1; T2 commit; T3 read *"
        => "ok none ok ok ok 1=10,2=20",
    scan_prefix:
        "T1 insert 3=30; T1 insert 4=40; T1 commit; T2 read 2..4; T2 delete 3; \
         T2 read 2..4; T2 read 5..7"
        => "ok ok ok 2=20,3=30 ok 2=20 none",
    set:
        "T1 update 1=11; T1 update 1=12; T1 delete 2; T1 insert 2=21; T1 commit; \
         T2 read *"
        => "ok ok ok ok ok 1=12,2=21",
    set_conflict:
        "T3 read 1; T1 update 1=11; T2 update 1=12; T1 commit; T3 update 1=13"
        => "1=10 ok locked ok conflict",
}

// TinyKV's tests. "Prewrite" is the first phase of its Percolator commit. At this level, writes do
// not block, and conflicts surface at `commit`.

scripts! { TiDbOptimistic;
    prewrite_written:
        "T1 update 1=11; T2 update 1=12; T2 commit; T1 commit; T3 read 1"
        => "ok ok ok conflict 1=12",
    prewrite_written_no_conflict:
        "T1 update 1=11; T1 commit; T2 update 1=12; T2 commit; T3 read 1"
        => "ok ok ok ok 1=12",
    prewrite_single: "T1 update 1=11; T1 read 1; T2 read 1" => "ok 1=11 1=10",
    prewrites_of_different_keys:
        "T1 update 1=11; T2 update 2=21; T1 commit; T2 commit; T3 read *"
        => "ok ok ok ok 1=11,2=21",
    prewrite_overwrite: "T1 update 1=11; T1 update 1=12; T1 commit; T2 read 1" => "ok ok ok 1=12",
    prewrite_multiple:
        "T1 insert 3=30; T1 update 2=21; T1 delete 2; T1 insert 2=22; T1 commit; \
         T2 read *"
        => "ok ok ok ok ok 1=10,2=22,3=30",
    commit_single: "T1 insert 3=30; T1 commit; T2 read 3" => "ok ok 3=30",
    commit_overwrite:
        "T3 read 2; T1 update 1=11; T1 commit; T2 read 1; T3 read 1"
        => "2=20 ok ok 1=11 1=10",
    commit_conflict_race:
        "T1 insert 3=30; T2 insert 3=31; T2 commit; T1 commit; T3 read 3"
        => "ok ok ok conflict 3=31",
    rollback_empty: "T1 abort; T2 read *" => "ok 1=10,2=20",
    rollback_duplicate: "T1 update 1=11; T1 abort; T1 abort; T2 read 1" => "ok ok ok 1=10",
    rollback_missing_prewrite:
        "T1 abort; T1 update 1=11; T1 commit; T2 read 1"
        => "ok invalid-state invalid-state 1=10",
    commit_empty: "T1 commit; T2 read *" => "ok 1=10,2=20",
    commit_multiple_keys_or_none:
        "T1 update *+1; T2 delete 2; T2 commit; T1 commit; T3 read *"
        => "ok ok ok conflict 1=10",
    commit_repeated: "T1 update 1+1; T1 commit; T1 commit; T2 read 1" => "ok ok invalid-state 1=11",
    commit_after_rollback:
        "T1 update 1=11; T1 abort; T1 commit; T2 read 1"
        => "ok ok invalid-state 1=10",
    rollback_committed: "T1 update 1=11; T1 commit; T1 abort; T2 read 1" => "ok ok ok 1=11",
    rollback_leaves_others:
        "T1 update 1=11; T2 update 1=12; T1 abort; T1 abort; T2 commit; T3 read 1"
        => "ok ok ok ok ok 1=12",
}

// At this level an uncommitted write locks its row, like a Percolator prewrite.
scripts! { CockroachSerializable;
    get_locked: "T1 update 1=11; T2 read 1; T1 commit" => "ok blocked ok T2:1=11",
    prewrite_locked:
        "T1 update 1=11; T2 update 1=12; T1 abort; T2 commit; T3 read 1"
        => "ok blocked ok T2:ok ok 1=12",
}
