//! Hermitage's published results for products other than PostgreSQL.
//!
//! The anomalies are Adya's G0 to G2, observed transaction vanishes (OTV), predicate-many-preceders
//! (PMP) and lost update (P4).
//!
//! Every schedule starts from the rows `1=10` and `2=20`. A statement selects rows by key, by value
//! (`value:20`, `multiple-of:3`) or all of them (`*`). In an update, `=` sets the value and `+`
//! adds to it.
//!
//! Each step has one outcome, such as the rows that it read. An extra outcome like `T2:ok` is that
//! of T2's `blocked` statement when it resumes. A statement fails with `conflict` on a concurrent
//! update, with `locked` instead of waiting for a lock, and with `aborted` after an earlier
//! failure; the commit of a failed transaction yields `rolled-back`. `unserializable` is a
//! serialization failure, and `none` an empty result.
//!
//! In case names, `-predicate` reads by predicate, `-write` writes by predicate, and `g2-two-edges`
//! has a cycle with two anti-dependency edges.

use super::Schedule;
use crate::IsolationLevel;

/// Each case is an anomaly name, a level, a schedule and its expected outcomes.
fn assert_schedules(cases: &[(&str, IsolationLevel, &str, &str)]) {
    for (name, level, steps, expected) in cases {
        assert_eq!(Schedule::run(*level, steps).outcomes.join(" "), *expected, "{name} {level:?}");
    }
}

const G0: &str = "T1 update 1=11; T2 update 1=12; T1 update 2=21; T1 commit; T3 read *; \
    T2 update 2=22; T2 commit; T3 read *";
const G1A: &str = "T1 update 1=101; T2 read *; T1 abort; T2 read *; T2 commit";
const G1B: &str = "T1 update 1=101; T2 read *; T1 update 1=11; T1 commit; T2 read *; T2 commit";
const G1C: &str = "T1 update 1=11; T2 update 2=22; T1 read 2; T2 read 1; T1 commit; T2 commit";
const OTV: &str = "T1 update 1=11; T1 update 2=19; T2 update 1=12; T1 commit; T3 read *; \
    T2 update 2=18; T3 read *; T2 commit; T3 read *; T3 commit";
const PMP: &str = "T1 read value:30; T2 insert 3=30; T2 commit; T1 read multiple-of:3; T1 commit";
const P4: &str = "T1 read 1; T2 read 1; T1 update 1=11; T2 update 1=11; T1 commit; T2 commit";
const G_SINGLE: &str = "T1 read 1; T2 read 1; T2 read 2; T2 update 1=12; T2 update 2=18; T2 commit; \
    T1 read 2; T1 commit";
const G2_ITEM: &str = "T1 read *; T2 read *; T1 update 1=11; T2 update 2=21; T1 commit; T2 commit";
const G2: &str = "T1 read multiple-of:3; T2 read multiple-of:3; T1 insert 3=30; T2 insert 4=42; \
    T1 commit; T2 commit; T3 read multiple-of:3";

#[test]
fn mysql_matches_hermitage() {
    use IsolationLevel::{
        MySqlReadCommitted as Committed, MySqlReadUncommitted as Uncommitted,
        MySqlRepeatableRead as Repeatable, MySqlSerializable as Serializable,
    };
    assert_schedules(&[
        ("g0", Uncommitted, G0, "ok blocked ok ok T2:ok 1=12,2=21 ok ok 1=12,2=22"),
        ("g1a", Uncommitted, G1A, "ok 1=101,2=20 ok 1=10,2=20 ok"),
        ("g1a", Committed, G1A, "ok 1=10,2=20 ok 1=10,2=20 ok"),
        ("g1b", Uncommitted, G1B, "ok 1=101,2=20 ok ok 1=11,2=20 ok"),
        ("g1b", Committed, G1B, "ok 1=10,2=20 ok ok 1=11,2=20 ok"),
        ("g1c", Uncommitted, G1C, "ok ok 2=22 1=11 ok ok"),
        ("g1c", Committed, G1C, "ok ok 2=20 1=10 ok ok"),
        ("otv", Uncommitted, OTV, "ok ok blocked ok T2:ok 1=12,2=19 ok 1=12,2=18 ok 1=12,2=18 ok"),
        ("otv", Committed, OTV, "ok ok blocked ok T2:ok 1=11,2=19 ok 1=11,2=19 ok 1=12,2=18 ok"),
        ("pmp", Committed, PMP, "none ok ok 3=30 ok"),
        ("pmp", Repeatable, PMP, "none ok ok none ok"),
        (
            "pmp-write",
            Committed,
            "T1 update *+10; T2 read *; T2 delete value:20; T1 commit; T2 read *; T2 commit",
            "ok 1=10,2=20 blocked ok T2:ok 2=30 ok",
        ),
        (
            "pmp-write",
            Repeatable,
            "T1 update *+10; T2 read value:20; T2 delete value:20; T1 commit; T2 read *; \
             T2 commit",
            "ok 2=20 blocked ok T2:ok 2=20 ok",
        ),
        (
            "pmp-write",
            Serializable,
            "T2 read value:20; T1 update *+10; T2 delete value:20; T1 abort; T2 commit",
            "2=20 blocked ok T1:deadlock ok ok",
        ),
        ("p4", Repeatable, P4, "1=10 1=10 ok blocked ok T2:ok ok"),
        (
            "p4",
            Serializable,
            "T1 read 1; T2 read 1; T1 update 1=11; T2 update 1=11; T1 commit; T2 abort",
            "1=10 1=10 blocked deadlock T1:ok ok ok",
        ),
        ("g-single", Committed, G_SINGLE, "1=10 1=10 2=20 ok ok ok 2=18 ok"),
        ("g-single", Repeatable, G_SINGLE, "1=10 1=10 2=20 ok ok ok 2=20 ok"),
        (
            "g-single-predicate",
            Repeatable,
            "T1 read multiple-of:5; T2 update value:10=12; T2 commit; T1 read multiple-of:3; \
             T1 commit",
            "1=10,2=20 ok ok none ok",
        ),
        (
            "g-single-write",
            Repeatable,
            "T1 read 1; T2 read *; T2 update 1=12; T2 update 2=18; T2 commit; \
             T1 delete value:20; T1 read 2; T1 commit",
            "1=10 1=10,2=20 ok ok ok ok 2=20 ok",
        ),
        (
            "g-single-write",
            Serializable,
            "T1 read 1; T2 read *; T2 update 1=12; T1 delete value:20; T2 update 2=18; \
             T1 abort; T2 commit",
            "1=10 1=10,2=20 blocked deadlock T2:ok ok ok ok",
        ),
        ("g2-item", Repeatable, G2_ITEM, "1=10,2=20 1=10,2=20 ok ok ok ok"),
        (
            "g2-item",
            Serializable,
            "T1 read *; T2 read *; T1 update 1=11; T2 update 2=21; T1 commit; T2 abort",
            "1=10,2=20 1=10,2=20 blocked deadlock T1:ok ok ok",
        ),
        ("g2", Repeatable, G2, "none none ok ok ok ok 3=30,4=42"),
        (
            "g2",
            Serializable,
            "T1 read multiple-of:3; T2 read multiple-of:3; T1 insert 3=30; T2 insert 4=42; \
             T1 commit; T2 abort",
            "none none blocked deadlock T1:ok ok ok",
        ),
        (
            "g2-two-edges",
            Serializable,
            "T1 read *; T2 update 2+5; T3 read *; T1 update 1=0; T3 commit; T1 commit; \
             T2 abort",
            "1=10,2=20 blocked blocked blocked T2:deadlock T3:1=10,2=20 ok T1:ok ok ok",
        ),
    ]);
}

#[test]
fn sql_server_matches_hermitage() {
    use IsolationLevel::{
        SqlServerReadCommitted as Committed, SqlServerReadCommittedSnapshot as CommittedSnapshot,
        SqlServerReadUncommitted as Uncommitted, SqlServerRepeatableRead as Repeatable,
        SqlServerSerializable as Serializable, SqlServerSnapshot as Snapshot,
    };
    assert_schedules(&[
        ("g0", Uncommitted, G0, "ok blocked ok ok T2:ok 1=12,2=21 ok ok 1=12,2=22"),
        ("g1a", Uncommitted, G1A, "ok 1=101,2=20 ok 1=10,2=20 ok"),
        (
            "g1a",
            Committed,
            "T1 update 1=101; T2 read *; T1 abort; T2 commit",
            "ok blocked ok T2:1=10,2=20 ok",
        ),
        ("g1a", CommittedSnapshot, G1A, "ok 1=10,2=20 ok 1=10,2=20 ok"),
        ("g1b", Uncommitted, G1B, "ok 1=101,2=20 ok ok 1=11,2=20 ok"),
        (
            "g1b",
            Committed,
            "T1 update 1=101; T2 read *; T1 update 1=11; T1 commit; T2 commit",
            "ok blocked ok ok T2:1=11,2=20 ok",
        ),
        ("g1b", CommittedSnapshot, G1B, "ok 1=10,2=20 ok ok 1=11,2=20 ok"),
        ("g1c", Uncommitted, G1C, "ok ok 2=22 1=11 ok ok"),
        (
            "g1c",
            Committed,
            "T1 update 1=11; T2 update 2=22; T1 read 2; T2 read 1; T1 commit",
            "ok ok blocked deadlock T1:2=20 ok",
        ),
        ("g1c", CommittedSnapshot, G1C, "ok ok 2=20 1=10 ok ok"),
        ("otv", Uncommitted, OTV, "ok ok blocked ok T2:ok 1=12,2=19 ok 1=12,2=18 ok 1=12,2=18 ok"),
        (
            "otv",
            Committed,
            "T1 update 1=11; T1 update 2=19; T2 update 1=12; T1 commit; T3 read *; \
             T2 update 2=18; T2 commit; T3 commit",
            "ok ok blocked ok T2:ok blocked ok ok T3:1=12,2=18 ok",
        ),
        (
            "otv",
            CommittedSnapshot,
            OTV,
            "ok ok blocked ok T2:ok 1=11,2=19 ok 1=11,2=19 ok 1=12,2=18 ok",
        ),
        ("pmp", Committed, PMP, "none ok ok 3=30 ok"),
        ("pmp", CommittedSnapshot, PMP, "none ok ok 3=30 ok"),
        ("pmp", Repeatable, PMP, "none ok ok 3=30 ok"),
        ("pmp", Snapshot, PMP, "none ok ok none ok"),
        (
            "pmp",
            Serializable,
            "T1 read value:30; T2 insert 3=30; T1 read multiple-of:3; T1 commit; T2 commit",
            "none blocked none ok T2:ok ok",
        ),
        (
            "pmp-write",
            Committed,
            "T2 read *; T1 update *+10; T2 read *; T1 commit; T2 delete value:20; T2 read *; \
             T2 commit",
            "1=10,2=20 ok blocked ok T2:1=20,2=30 ok 2=30 ok",
        ),
        (
            "pmp-write",
            CommittedSnapshot,
            "T1 update *+10; T2 read value:20; T2 delete value:20; T1 commit; T2 read *; \
             T2 commit",
            "ok 2=20 blocked ok T2:ok 2=30 ok",
        ),
        (
            "pmp-write",
            Repeatable,
            "T2 read *; T1 update *+10; T2 delete value:20; T1 commit",
            "1=10,2=20 blocked deadlock T1:ok ok",
        ),
        (
            "pmp-write",
            Snapshot,
            "T1 update *+10; T2 read value:20; T2 delete value:20; T1 commit",
            "ok 2=20 blocked ok T2:conflict",
        ),
        (
            "pmp-write",
            Serializable,
            "T2 read value:20; T1 update *+10; T2 delete value:20; T1 commit",
            "2=20 blocked deadlock T1:ok ok",
        ),
        ("p4", Committed, P4, "1=10 1=10 ok blocked ok T2:ok ok"),
        ("p4", CommittedSnapshot, P4, "1=10 1=10 ok blocked ok T2:ok ok"),
        (
            "p4",
            Repeatable,
            "T1 read 1; T2 read 1; T1 update 1=11; T2 update 1=11; T1 commit",
            "1=10 1=10 blocked deadlock T1:ok ok",
        ),
        (
            "p4",
            Snapshot,
            "T1 read 1; T2 read 1; T1 update 1=11; T2 update 1=11; T1 commit",
            "1=10 1=10 ok blocked ok T2:conflict",
        ),
        ("g-single", Committed, G_SINGLE, "1=10 1=10 2=20 ok ok ok 2=18 ok"),
        ("g-single", CommittedSnapshot, G_SINGLE, "1=10 1=10 2=20 ok ok ok 2=18 ok"),
        (
            "g-single",
            Repeatable,
            "T1 read 1; T2 read 1; T2 read 2; T2 update 1=12; T1 read 2; T1 commit; \
             T2 update 2=18; T2 commit",
            "1=10 1=10 2=20 blocked 2=20 ok T2:ok ok ok",
        ),
        ("g-single", Snapshot, G_SINGLE, "1=10 1=10 2=20 ok ok ok 2=20 ok"),
        (
            "g-single-predicate",
            Repeatable,
            "T1 read multiple-of:5; T2 insert 3=30; T2 commit; T1 read multiple-of:3; \
             T1 commit",
            "1=10,2=20 ok ok 3=30 ok",
        ),
        (
            "g-single-predicate",
            Snapshot,
            "T1 read multiple-of:5; T2 insert 3=30; T2 commit; T1 read multiple-of:3; \
             T1 commit",
            "1=10,2=20 ok ok none ok",
        ),
        (
            "g-single-predicate",
            Serializable,
            "T1 read multiple-of:5; T2 insert 3=30; T1 read multiple-of:3; T1 commit; \
             T2 commit",
            "1=10,2=20 blocked none ok T2:ok ok",
        ),
        (
            "g-single-write",
            Repeatable,
            "T1 read 1; T2 read *; T2 update 1=12; T1 delete value:20; T2 update 2=18; \
             T2 commit",
            "1=10 1=10,2=20 blocked deadlock T2:ok ok ok",
        ),
        (
            "g-single-write",
            Snapshot,
            "T1 read 1; T2 read *; T2 update 1=12; T2 update 2=18; T2 commit; \
             T1 delete value:20",
            "1=10 1=10,2=20 ok ok ok conflict",
        ),
        (
            "g2-item",
            Repeatable,
            "T1 read *; T2 read *; T1 update 1=11; T2 update 2=21; T1 commit",
            "1=10,2=20 1=10,2=20 blocked deadlock T1:ok ok",
        ),
        ("g2-item", Snapshot, G2_ITEM, "1=10,2=20 1=10,2=20 ok ok ok ok"),
        ("g2", Repeatable, G2, "none none ok ok ok ok 3=30,4=42"),
        ("g2", Snapshot, G2, "none none ok ok ok ok 3=30,4=42"),
        (
            "g2",
            Serializable,
            "T1 read multiple-of:3; T2 read multiple-of:3; T1 insert 3=30; T2 insert 4=42; \
             T1 commit",
            "none none blocked deadlock T1:ok ok",
        ),
        // Differs from Hermitage, whose transcript has T3 read `2=20` although T2 has committed 25.
        (
            "g2-two-edges",
            Serializable,
            "T1 read *; T2 update 2+5; T3 read *; T1 update 1=0; T2 commit; T3 commit",
            "1=10,2=20 blocked blocked deadlock T2:ok ok T3:1=10,2=25 ok",
        ),
    ]);
}

#[test]
fn oracle_matches_hermitage() {
    use IsolationLevel::{OracleReadCommitted as Committed, OracleSerializable as Serializable};
    assert_schedules(&[
        ("g0", Committed, G0, "ok blocked ok ok T2:ok 1=11,2=21 ok ok 1=12,2=22"),
        ("g1a", Committed, G1A, "ok 1=10,2=20 ok 1=10,2=20 ok"),
        ("g1b", Committed, G1B, "ok 1=10,2=20 ok ok 1=11,2=20 ok"),
        ("g1c", Committed, G1C, "ok ok 2=20 1=10 ok ok"),
        ("otv", Committed, OTV, "ok ok blocked ok T2:ok 1=11,2=19 ok 1=11,2=19 ok 1=12,2=18 ok"),
        ("pmp", Committed, PMP, "none ok ok 3=30 ok"),
        ("pmp", Serializable, PMP, "none ok ok none ok"),
        (
            "pmp-write",
            Committed,
            "T1 update *+10; T2 read *; T2 delete value:20; T1 commit; T2 read *; T2 commit",
            "ok 1=10,2=20 blocked ok T2:ok 2=30 ok",
        ),
        (
            "pmp-write",
            Serializable,
            "T1 update *+10; T2 delete value:20; T1 commit; T2 abort",
            "ok blocked ok T2:conflict ok",
        ),
        ("p4", Committed, P4, "1=10 1=10 ok blocked ok T2:ok ok"),
        ("p4", Serializable, P4, "1=10 1=10 ok blocked ok T2:conflict rolled-back"),
        ("g-single", Committed, G_SINGLE, "1=10 1=10 2=20 ok ok ok 2=18 ok"),
        ("g-single", Serializable, G_SINGLE, "1=10 1=10 2=20 ok ok ok 2=20 ok"),
        (
            "g-single-write",
            Serializable,
            "T1 read 1; T2 read *; T2 update 1=12; T2 update 2=18; T2 commit; \
             T1 delete value:20; T1 abort",
            "1=10 1=10,2=20 ok ok ok conflict ok",
        ),
        ("g2-item", Serializable, G2_ITEM, "1=10,2=20 1=10,2=20 ok ok ok ok"),
        ("g2", Committed, G2, "none none ok ok ok ok 3=30,4=42"),
        // Hermitage saw an abort here once but could not reproduce it, so none is expected.
        ("g2", Serializable, G2, "none none ok ok ok ok 3=30,4=42"),
        // Differs from Hermitage, where T1 aborts: Oracle detects conflicts per disk block, and
        // both rows share one. This model detects them per row, so T1 commits.
        (
            "g2-two-edges",
            Serializable,
            "T1 read *; T2 update 2+5; T2 commit; T3 read *; T3 commit; T1 update 1=0; \
             T1 commit",
            "1=10,2=20 ok ok 1=10,2=25 ok ok ok",
        ),
    ]);
}

#[test]
fn tidb_matches_hermitage() {
    use IsolationLevel::{TiDbReadCommitted as Committed, TiDbRepeatableRead as Repeatable};
    assert_schedules(&[
        ("g1a", Committed, G1A, "ok 1=10,2=20 ok 1=10,2=20 ok"),
        ("g1b", Committed, G1B, "ok 1=10,2=20 ok ok 1=11,2=20 ok"),
        ("g1c", Committed, G1C, "ok ok 2=20 1=10 ok ok"),
        ("otv", Committed, OTV, "ok ok blocked ok T2:ok 1=11,2=19 ok 1=11,2=19 ok 1=12,2=18 ok"),
        ("pmp", Committed, PMP, "none ok ok 3=30 ok"),
        ("pmp", Repeatable, PMP, "none ok ok none ok"),
        (
            "pmp-write",
            Committed,
            "T1 update *+10; T2 read *; T2 delete value:20; T1 commit; T2 read *; T2 commit",
            "ok 1=10,2=20 blocked ok T2:ok 2=30 ok",
        ),
        (
            "pmp-write",
            Repeatable,
            "T1 update *+10; T2 read value:20; T2 delete value:20; T1 commit; T2 read *; \
             T2 commit",
            "ok 2=20 blocked ok T2:ok 2=20 ok",
        ),
        ("p4", Repeatable, P4, "1=10 1=10 ok blocked ok T2:ok ok"),
        ("g-single", Committed, G_SINGLE, "1=10 1=10 2=20 ok ok ok 2=18 ok"),
        ("g-single", Repeatable, G_SINGLE, "1=10 1=10 2=20 ok ok ok 2=20 ok"),
        (
            "g-single-write",
            Repeatable,
            "T1 read 1; T2 read *; T2 update 1=12; T2 update 2=18; T2 commit; \
             T1 delete value:20; T1 read 2; T1 commit",
            "1=10 1=10,2=20 ok ok ok ok 2=20 ok",
        ),
        ("g2-item", Repeatable, G2_ITEM, "1=10,2=20 1=10,2=20 ok ok ok ok"),
        ("g2", Repeatable, G2, "none none ok ok ok ok 3=30,4=42"),
    ]);
}

#[test]
fn foundationdb_matches_hermitage() {
    let level = IsolationLevel::Optimistic;
    assert_schedules(&[
        ("g0", level, G0, "ok ok ok ok 1=11,2=21 ok conflict 1=11,2=21"),
        ("g1a", level, G1A, "ok 1=10,2=20 ok 1=10,2=20 ok"),
        ("g1b", level, G1B, "ok 1=10,2=20 ok ok 1=10,2=20 ok"),
        // Hermitage omits T2's outcome. The two cannot both commit.
        (
            "g1c",
            level,
            "T1 update 1=11; T2 update 2=22; T1 read *; T2 read *; T1 commit; T2 commit",
            "ok ok 1=11,2=20 1=10,2=22 ok conflict",
        ),
        ("otv", level, OTV, "ok ok ok ok 1=11,2=19 ok 1=11,2=19 conflict 1=11,2=19 ok"),
        (
            "pmp",
            level,
            "T1 read value:30; T2 insert 3=30; T2 commit; T1 read value:30; T1 commit",
            "none ok ok none ok",
        ),
        (
            "pmp-write",
            level,
            "T1 update *+10; T2 read *; T2 delete value:20; T1 commit; T2 read *; T2 commit",
            "ok 1=10,2=20 ok ok 1=10 conflict",
        ),
        ("p4", level, P4, "1=10 1=10 ok ok ok conflict"),
        ("g-single", level, G_SINGLE, "1=10 1=10 2=20 ok ok ok 2=20 ok"),
        (
            "g-single-write",
            level,
            "T1 read 1; T2 read *; T2 update 1=12; T2 update 2=18; T2 commit; \
             T1 delete value:20; T1 read 2; T1 commit",
            "1=10 1=10,2=20 ok ok ok ok none conflict",
        ),
        (
            "g-single-write",
            level,
            "T1 read 1; T2 read *; T2 update 1=12; T1 delete value:20; T2 update 2=18; \
             T1 abort; T2 commit",
            "1=10 1=10,2=20 ok ok ok ok ok",
        ),
        ("g2-item", level, G2_ITEM, "1=10,2=20 1=10,2=20 ok ok ok conflict"),
        (
            "g2",
            level,
            "T1 read multiple-of:3; T2 read multiple-of:3; T1 insert 3=30; T2 insert 4=42; \
             T1 commit; T2 commit",
            "none none ok ok ok conflict",
        ),
    ]);
}

const PMP_WRITE: &str =
    "T1 update *+10; T2 delete value:20; T1 commit; T2 read value:20; T2 commit";

#[test]
fn cockroachdb_matches_hermitage() {
    use IsolationLevel::{
        CockroachReadCommitted as Committed, CockroachRepeatableRead as Repeatable,
        CockroachSerializable as Serializable,
    };
    assert_schedules(&[
        ("g0", Committed, G0, "ok blocked ok ok T2:ok 1=11,2=21 ok ok 1=12,2=22"),
        ("g1a", Committed, G1A, "ok 1=10,2=20 ok 1=10,2=20 ok"),
        ("g1b", Committed, G1B, "ok 1=10,2=20 ok ok 1=11,2=20 ok"),
        ("g1c", Committed, G1C, "ok ok 2=20 1=10 ok ok"),
        ("otv", Committed, OTV, "ok ok blocked ok T2:ok 1=11,2=19 ok 1=11,2=19 ok 1=12,2=18 ok"),
        ("pmp", Committed, PMP, "none ok ok 3=30 ok"),
        ("pmp", Repeatable, PMP, "none ok ok none ok"),
        ("pmp-write", Committed, PMP_WRITE, "ok blocked ok T2:ok none ok"),
        ("pmp-write", Repeatable, PMP_WRITE, "ok blocked ok T2:conflict aborted rolled-back"),
        ("p4", Committed, P4, "1=10 1=10 ok blocked ok T2:ok ok"),
        ("p4", Repeatable, P4, "1=10 1=10 ok blocked ok T2:conflict rolled-back"),
        ("g-single", Committed, G_SINGLE, "1=10 1=10 2=20 ok ok ok 2=18 ok"),
        ("g-single", Repeatable, G_SINGLE, "1=10 1=10 2=20 ok ok ok 2=20 ok"),
        (
            "g-single-write",
            Repeatable,
            "T1 read 1; T2 read *; T2 update 1=12; T2 update 2=18; T2 commit; \
             T1 delete value:20; T1 abort",
            "1=10 1=10,2=20 ok ok ok conflict ok",
        ),
        ("g2-item", Repeatable, G2_ITEM, "1=10,2=20 1=10,2=20 ok ok ok ok"),
        ("g2-item", Serializable, G2_ITEM, "1=10,2=20 1=10,2=20 ok ok ok unserializable"),
        ("g2", Repeatable, G2, "none none ok ok ok ok 3=30,4=42"),
        ("g2", Serializable, G2, "none none ok ok ok unserializable 3=30"),
        (
            "g2-two-edges",
            Serializable,
            "T1 read *; T2 update 2+5; T2 commit; T3 read *; T3 commit; T1 update 1=0; \
             T1 commit",
            "1=10,2=20 ok ok 1=10,2=25 ok ok unserializable",
        ),
    ]);
}

#[test]
fn yugabytedb_matches_hermitage() {
    use IsolationLevel::{
        YugabyteReadCommitted as Committed, YugabyteRepeatableRead as Repeatable,
    };
    assert_schedules(&[
        ("g0", Committed, G0, "ok blocked ok ok T2:ok 1=11,2=21 ok ok 1=12,2=22"),
        ("g1b", Committed, G1B, "ok 1=10,2=20 ok ok 1=11,2=20 ok"),
        ("otv", Committed, OTV, "ok ok blocked ok T2:ok 1=11,2=19 ok 1=11,2=19 ok 1=12,2=18 ok"),
        ("pmp", Repeatable, PMP, "none ok ok none ok"),
        ("pmp-write", Committed, PMP_WRITE, "ok blocked ok T2:ok none ok"),
        ("pmp-write", Repeatable, PMP_WRITE, "ok locked ok aborted rolled-back"),
        ("p4", Repeatable, P4, "1=10 1=10 ok locked ok rolled-back"),
        ("g-single", Repeatable, G_SINGLE, "1=10 1=10 2=20 ok ok ok 2=20 ok"),
        ("g2-item", Repeatable, G2_ITEM, "1=10,2=20 1=10,2=20 ok ok ok ok"),
    ]);
}

/// Derived from the documentation, not Hermitage. Reads take locks, and YugabyteDB resolves a lock
/// conflict by transaction priority. Priorities are equal here, so the later requester aborts.
#[test]
fn yugabytedb_serializable_fails_on_conflict() {
    let level = IsolationLevel::YugabyteSerializable;
    assert_schedules(&[
        (
            "g0",
            level,
            "T1 update 1=11; T2 update 1=12; T1 update 2=21; T1 commit; T2 commit",
            "ok locked ok ok rolled-back",
        ),
        (
            "g1a",
            level,
            "T1 update 1=101; T2 read 1; T1 abort; T2 commit",
            "ok locked ok rolled-back",
        ),
        ("p4", level, P4, "1=10 1=10 locked ok rolled-back ok"),
        ("g2-item", level, G2_ITEM, "1=10,2=20 1=10,2=20 locked ok rolled-back ok"),
        ("g2", level, G2, "none none locked ok rolled-back ok 4=42"),
        (
            "duplicate-key",
            level,
            "T1 insert 1=5; T1 read 1; T1 commit",
            "duplicate-key aborted rolled-back",
        ),
    ]);
}
