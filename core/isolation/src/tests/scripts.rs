//! The cases of toyDB's MVCC scripts (TX2) and TinyKV's transaction tests (TX1), by their names, as far as they apply to one group.
//!
//! toyDB's second writer fails at once, as at Memgraph's snapshot level. Of its 24 scripts 21 are here, and the encoding of
//! keys is in `store/mvcc`; `resume` and `unversioned` have no counterpart. TinyKV's gets and scans at a timestamp are in
//! `store/mvcc`, too. Its lock records, their timeouts and their resolution belong to commits across shards.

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
    anomaly_dirty_read: "1 u1=11; 2 r1" => "ok 1=10",
    anomaly_dirty_write: "1 u1=11; 2 u1=12" => "ok locked",
    anomaly_fuzzy_read: "2 r1; 1 u1=11; 1 c; 2 r1" => "1=10 ok ok 1=10",
    anomaly_lost_update: "1 r1; 2 r1; 1 u1=11; 1 c; 2 u1=12" => "1=10 1=10 ok ok cu",
    anomaly_phantom_read: "1 r%3; 2 i3=30; 2 c; 1 r%3" => "none ok ok none",
    anomaly_read_skew: "1 r1; 2 u*+1; 2 c; 1 r2" => "1=10 ok ok 2=20",
    anomaly_write_skew_is_allowed: "1 r1; 2 r2; 1 u2=10; 2 u1=20; 1 c; 2 c; 3 r*" => "1=10 2=20 ok ok ok ok 1=20,2=10",
    bank: "1 u1+-5; 2 r*; 1 u2+5; 1 c; 2 r*; 3 r*" => "ok 1=10,2=20 ok ok 1=10,2=20 1=5,2=25",
    begin: "1 u1=11; 2 u2=21; 2 c; 3 r*; 1 c; 3 r*" => "ok ok ok 1=10,2=21 ok 1=10,2=21",
    begin_as_of: "1 u1=11; 1 c; 2 d1; 2 c; 3 o1; 3 r1; 3 o0; 3 r1; 3 o2; 3 r1" => "ok ok ok ok ok 1=11 ok 1=10 ok none",
    begin_as_of_the_future: "1 o1" => "nosnapshot",
    begin_read_only: "1 o; 1 r1; 1 u1=11; 2 o; 2 d1" => "ok 1=10 readonly ok readonly",
    delete: "1 d1; 1 d1; 1 d9; 1 c; 2 r*" => "ok ok ok ok 2=20",
    delete_conflict: "3 r1; 1 d1; 2 d1; 1 c; 3 d1" => "1=10 ok locked ok cu",
    get: "1 u1=11; 1 d2; 1 r1; 1 r2; 1 r9" => "ok ok 1=11 none none",
    get_isolation: "1 u1=11; 3 r9; 1 c; 2 d2; 3 r1; 3 r2" => "ok none ok ok 1=10 2=20",
    rollback: "1 u1=11; 1 d2; 1 i3=30; 1 a; 2 u1+2; 2 r*" => "ok ok ok ok ok 1=12,2=20",
    scan: "1 i0=5; 1 d2; 1 i3=30; 1 r*" => "ok ok ok 0=5,1=10,3=30",
    scan_isolation: "1 i3=30; 3 r9; 1 c; 2 d1; 2 c; 3 r*" => "ok none ok ok ok 1=10,2=20",
    scan_prefix: "1 i3=30; 1 i4=40; 1 c; 2 r~2; 2 d3; 2 r~2; 2 r~5" => "ok ok ok 2=20,3=30 ok 2=20 none",
    set: "1 u1=11; 1 u1=12; 1 d2; 1 i2=21; 1 c; 2 r*" => "ok ok ok ok ok 1=12,2=21",
    set_conflict: "3 r1; 1 u1=11; 2 u1=12; 1 c; 3 u1=13" => "1=10 ok locked ok cu",
}

scripts! { TiDbOptimistic;
    prewrite_written: "1 u1=11; 2 u1=12; 2 c; 1 c; 3 r1" => "ok ok ok cu 1=12",
    prewrite_written_no_conflict: "1 u1=11; 1 c; 2 u1=12; 2 c; 3 r1" => "ok ok ok ok 1=12",
    prewrite_single: "1 u1=11; 1 r1; 2 r1" => "ok 1=11 1=10",
    prewrites_of_different_keys: "1 u1=11; 2 u2=21; 1 c; 2 c; 3 r*" => "ok ok ok ok 1=11,2=21",
    prewrite_overwrite: "1 u1=11; 1 u1=12; 1 c; 2 r1" => "ok ok ok 1=12",
    prewrite_multiple: "1 i3=30; 1 u2=21; 1 d2; 1 i2=22; 1 c; 2 r*" => "ok ok ok ok ok 1=10,2=22,3=30",
    commit_single: "1 i3=30; 1 c; 2 r3" => "ok ok 3=30",
    commit_overwrite: "3 r2; 1 u1=11; 1 c; 2 r1; 3 r1" => "2=20 ok ok 1=11 1=10",
    commit_conflict_race: "1 i3=30; 2 i3=31; 2 c; 1 c; 3 r3" => "ok ok ok cu 3=31",
    rollback_empty: "1 a; 2 r*" => "ok 1=10,2=20",
    rollback_duplicate: "1 u1=11; 1 a; 1 a; 2 r1" => "ok ok ok 1=10",
    rollback_missing_prewrite: "1 a; 1 u1=11; 1 c; 2 r1" => "ok busy busy 1=10",
    commit_empty: "1 c; 2 r*" => "ok 1=10,2=20",
    commit_multiple_keys_or_none: "1 u*+1; 2 d2; 2 c; 1 c; 3 r*" => "ok ok ok cu 1=10",
    commit_repeated: "1 u1+1; 1 c; 1 c; 2 r1" => "ok ok busy 1=11",
    commit_after_rollback: "1 u1=11; 1 a; 1 c; 2 r1" => "ok ok busy 1=10",
    rollback_committed: "1 u1=11; 1 c; 1 a; 2 r1" => "ok ok ok 1=11",
    rollback_leaves_others: "1 u1=11; 2 u1=12; 1 a; 1 a; 2 c; 3 r1" => "ok ok ok ok ok 1=12",
}

// A write that is not committed is a lock here, as after a prewrite.
scripts! { CockroachSerializable;
    get_locked: "1 u1=11; 2 r1; 1 c" => "ok w ok 2:1=11",
    prewrite_locked: "1 u1=11; 2 u1=12; 1 a; 2 c; 3 r1" => "ok w ok 2:ok ok 1=12",
}
