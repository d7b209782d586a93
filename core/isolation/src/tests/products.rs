//! Hermitage's published results for products other than PostgreSQL.

use super::Schedule;
use crate::IsolationLevel;

fn assert_schedules(cases: &[(&str, IsolationLevel, &str, &str)]) {
    for (name, level, steps, expected) in cases {
        assert_eq!(Schedule::run(*level, steps).outcomes.join(" "), *expected, "{name} {level:?}");
    }
}

const G0: &str = "1 u1=11; 2 u1=12; 1 u2=21; 1 c; 3 r*; 2 u2=22; 2 c; 3 r*";
const G1A: &str = "1 u1=101; 2 r*; 1 a; 2 r*; 2 c";
const G1B: &str = "1 u1=101; 2 r*; 1 u1=11; 1 c; 2 r*; 2 c";
const G1C: &str = "1 u1=11; 2 u2=22; 1 r2; 2 r1; 1 c; 2 c";
const OTV: &str = "1 u1=11; 1 u2=19; 2 u1=12; 1 c; 3 r*; 2 u2=18; 3 r*; 2 c; 3 r*; 3 c";
const PMP: &str = "1 rv30; 2 i3=30; 2 c; 1 r%3; 1 c";
const P4: &str = "1 r1; 2 r1; 1 u1=11; 2 u1=11; 1 c; 2 c";
const G_SINGLE: &str = "1 r1; 2 r1; 2 r2; 2 u1=12; 2 u2=18; 2 c; 1 r2; 1 c";
const G2_ITEM: &str = "1 r*; 2 r*; 1 u1=11; 2 u2=21; 1 c; 2 c";
const G2: &str = "1 r%3; 2 r%3; 1 i3=30; 2 i4=42; 1 c; 2 c; 3 r%3";

#[test]
fn mysql_matches_hermitage() {
    use IsolationLevel::{
        MySqlReadCommitted as Committed, MySqlReadUncommitted as Uncommitted,
        MySqlRepeatableRead as Repeatable, MySqlSerializable as Serializable,
    };
    assert_schedules(&[
        ("g0", Uncommitted, G0, "ok w ok ok 2:ok 1=12,2=21 ok ok 1=12,2=22"),
        ("g1a", Uncommitted, G1A, "ok 1=101,2=20 ok 1=10,2=20 ok"),
        ("g1a", Committed, G1A, "ok 1=10,2=20 ok 1=10,2=20 ok"),
        ("g1b", Uncommitted, G1B, "ok 1=101,2=20 ok ok 1=11,2=20 ok"),
        ("g1b", Committed, G1B, "ok 1=10,2=20 ok ok 1=11,2=20 ok"),
        ("g1c", Uncommitted, G1C, "ok ok 2=22 1=11 ok ok"),
        ("g1c", Committed, G1C, "ok ok 2=20 1=10 ok ok"),
        ("otv", Uncommitted, OTV, "ok ok w ok 2:ok 1=12,2=19 ok 1=12,2=18 ok 1=12,2=18 ok"),
        ("otv", Committed, OTV, "ok ok w ok 2:ok 1=11,2=19 ok 1=11,2=19 ok 1=12,2=18 ok"),
        ("pmp", Committed, PMP, "none ok ok 3=30 ok"),
        ("pmp", Repeatable, PMP, "none ok ok none ok"),
        (
            "pmp-write",
            Committed,
            "1 u*+10; 2 r*; 2 dv20; 1 c; 2 r*; 2 c",
            "ok 1=10,2=20 w ok 2:ok 2=30 ok",
        ),
        (
            "pmp-write",
            Repeatable,
            "1 u*+10; 2 rv20; 2 dv20; 1 c; 2 r*; 2 c",
            "ok 2=20 w ok 2:ok 2=20 ok",
        ),
        (
            "pmp-write",
            Serializable,
            "2 rv20; 1 u*+10; 2 dv20; 1 a; 2 c",
            "2=20 w ok 1:deadlock ok ok",
        ),
        ("p4", Repeatable, P4, "1=10 1=10 ok w ok 2:ok ok"),
        (
            "p4",
            Serializable,
            "1 r1; 2 r1; 1 u1=11; 2 u1=11; 1 c; 2 a",
            "1=10 1=10 w deadlock 1:ok ok ok",
        ),
        ("g-single", Committed, G_SINGLE, "1=10 1=10 2=20 ok ok ok 2=18 ok"),
        ("g-single", Repeatable, G_SINGLE, "1=10 1=10 2=20 ok ok ok 2=20 ok"),
        (
            "g-single-predicate",
            Repeatable,
            "1 r%5; 2 uv10=12; 2 c; 1 r%3; 1 c",
            "1=10,2=20 ok ok none ok",
        ),
        (
            "g-single-write",
            Repeatable,
            "1 r1; 2 r*; 2 u1=12; 2 u2=18; 2 c; 1 dv20; 1 r2; 1 c",
            "1=10 1=10,2=20 ok ok ok ok 2=20 ok",
        ),
        (
            "g-single-write",
            Serializable,
            "1 r1; 2 r*; 2 u1=12; 1 dv20; 2 u2=18; 1 a; 2 c",
            "1=10 1=10,2=20 w deadlock 2:ok ok ok ok",
        ),
        ("g2-item", Repeatable, G2_ITEM, "1=10,2=20 1=10,2=20 ok ok ok ok"),
        (
            "g2-item",
            Serializable,
            "1 r*; 2 r*; 1 u1=11; 2 u2=21; 1 c; 2 a",
            "1=10,2=20 1=10,2=20 w deadlock 1:ok ok ok",
        ),
        ("g2", Repeatable, G2, "none none ok ok ok ok 3=30,4=42"),
        (
            "g2",
            Serializable,
            "1 r%3; 2 r%3; 1 i3=30; 2 i4=42; 1 c; 2 a",
            "none none w deadlock 1:ok ok ok",
        ),
        (
            "g2-two-edges",
            Serializable,
            "1 r*; 2 u2+5; 3 r*; 1 u1=0; 3 c; 1 c; 2 a",
            "1=10,2=20 w w w 2:deadlock 3:1=10,2=20 ok 1:ok ok ok",
        ),
    ]);
}

#[test]
fn sql_server_matches_hermitage() {
    use IsolationLevel::{
        SqlServerReadCommitted as Committed, SqlServerReadCommittedSnapshot as Each,
        SqlServerReadUncommitted as Uncommitted, SqlServerRepeatableRead as Repeatable,
        SqlServerSerializable as Serializable, SqlServerSnapshot as Snapshot,
    };
    assert_schedules(&[
        ("g0", Uncommitted, G0, "ok w ok ok 2:ok 1=12,2=21 ok ok 1=12,2=22"),
        ("g1a", Uncommitted, G1A, "ok 1=101,2=20 ok 1=10,2=20 ok"),
        ("g1a", Committed, "1 u1=101; 2 r*; 1 a; 2 c", "ok w ok 2:1=10,2=20 ok"),
        ("g1a", Each, G1A, "ok 1=10,2=20 ok 1=10,2=20 ok"),
        ("g1b", Uncommitted, G1B, "ok 1=101,2=20 ok ok 1=11,2=20 ok"),
        ("g1b", Committed, "1 u1=101; 2 r*; 1 u1=11; 1 c; 2 c", "ok w ok ok 2:1=11,2=20 ok"),
        ("g1b", Each, G1B, "ok 1=10,2=20 ok ok 1=11,2=20 ok"),
        ("g1c", Uncommitted, G1C, "ok ok 2=22 1=11 ok ok"),
        ("g1c", Committed, "1 u1=11; 2 u2=22; 1 r2; 2 r1; 1 c", "ok ok w deadlock 1:2=20 ok"),
        ("g1c", Each, G1C, "ok ok 2=20 1=10 ok ok"),
        ("otv", Uncommitted, OTV, "ok ok w ok 2:ok 1=12,2=19 ok 1=12,2=18 ok 1=12,2=18 ok"),
        (
            "otv",
            Committed,
            "1 u1=11; 1 u2=19; 2 u1=12; 1 c; 3 r*; 2 u2=18; 2 c; 3 c",
            "ok ok w ok 2:ok w ok ok 3:1=12,2=18 ok",
        ),
        ("otv", Each, OTV, "ok ok w ok 2:ok 1=11,2=19 ok 1=11,2=19 ok 1=12,2=18 ok"),
        ("pmp", Committed, PMP, "none ok ok 3=30 ok"),
        ("pmp", Each, PMP, "none ok ok 3=30 ok"),
        ("pmp", Repeatable, PMP, "none ok ok 3=30 ok"),
        ("pmp", Snapshot, PMP, "none ok ok none ok"),
        ("pmp", Serializable, "1 rv30; 2 i3=30; 1 r%3; 1 c; 2 c", "none w none ok 2:ok ok"),
        (
            "pmp-write",
            Committed,
            "2 r*; 1 u*+10; 2 r*; 1 c; 2 dv20; 2 r*; 2 c",
            "1=10,2=20 ok w ok 2:1=20,2=30 ok 2=30 ok",
        ),
        ("pmp-write", Each, "1 u*+10; 2 rv20; 2 dv20; 1 c; 2 r*; 2 c", "ok 2=20 w ok 2:ok 2=30 ok"),
        ("pmp-write", Repeatable, "2 r*; 1 u*+10; 2 dv20; 1 c", "1=10,2=20 w deadlock 1:ok ok"),
        ("pmp-write", Snapshot, "1 u*+10; 2 rv20; 2 dv20; 1 c", "ok 2=20 w ok 2:cu"),
        ("pmp-write", Serializable, "2 rv20; 1 u*+10; 2 dv20; 1 c", "2=20 w deadlock 1:ok ok"),
        ("p4", Committed, P4, "1=10 1=10 ok w ok 2:ok ok"),
        ("p4", Each, P4, "1=10 1=10 ok w ok 2:ok ok"),
        ("p4", Repeatable, "1 r1; 2 r1; 1 u1=11; 2 u1=11; 1 c", "1=10 1=10 w deadlock 1:ok ok"),
        ("p4", Snapshot, "1 r1; 2 r1; 1 u1=11; 2 u1=11; 1 c", "1=10 1=10 ok w ok 2:cu"),
        ("g-single", Committed, G_SINGLE, "1=10 1=10 2=20 ok ok ok 2=18 ok"),
        ("g-single", Each, G_SINGLE, "1=10 1=10 2=20 ok ok ok 2=18 ok"),
        (
            "g-single",
            Repeatable,
            "1 r1; 2 r1; 2 r2; 2 u1=12; 1 r2; 1 c; 2 u2=18; 2 c",
            "1=10 1=10 2=20 w 2=20 ok 2:ok ok ok",
        ),
        ("g-single", Snapshot, G_SINGLE, "1=10 1=10 2=20 ok ok ok 2=20 ok"),
        (
            "g-single-predicate",
            Repeatable,
            "1 r%5; 2 i3=30; 2 c; 1 r%3; 1 c",
            "1=10,2=20 ok ok 3=30 ok",
        ),
        (
            "g-single-predicate",
            Snapshot,
            "1 r%5; 2 i3=30; 2 c; 1 r%3; 1 c",
            "1=10,2=20 ok ok none ok",
        ),
        (
            "g-single-predicate",
            Serializable,
            "1 r%5; 2 i3=30; 1 r%3; 1 c; 2 c",
            "1=10,2=20 w none ok 2:ok ok",
        ),
        (
            "g-single-write",
            Repeatable,
            "1 r1; 2 r*; 2 u1=12; 1 dv20; 2 u2=18; 2 c",
            "1=10 1=10,2=20 w deadlock 2:ok ok ok",
        ),
        (
            "g-single-write",
            Snapshot,
            "1 r1; 2 r*; 2 u1=12; 2 u2=18; 2 c; 1 dv20",
            "1=10 1=10,2=20 ok ok ok cu",
        ),
        (
            "g2-item",
            Repeatable,
            "1 r*; 2 r*; 1 u1=11; 2 u2=21; 1 c",
            "1=10,2=20 1=10,2=20 w deadlock 1:ok ok",
        ),
        ("g2-item", Snapshot, G2_ITEM, "1=10,2=20 1=10,2=20 ok ok ok ok"),
        ("g2", Repeatable, G2, "none none ok ok ok ok 3=30,4=42"),
        ("g2", Snapshot, G2, "none none ok ok ok ok 3=30,4=42"),
        ("g2", Serializable, "1 r%3; 2 r%3; 1 i3=30; 2 i4=42; 1 c", "none none w deadlock 1:ok ok"),
        // Hermitage has T3 read 2 = 20, although 25 is already committed.
        (
            "g2-two-edges",
            Serializable,
            "1 r*; 2 u2+5; 3 r*; 1 u1=0; 2 c; 3 c",
            "1=10,2=20 w w deadlock 2:ok ok 3:1=10,2=25 ok",
        ),
    ]);
}

#[test]
fn oracle_matches_hermitage() {
    use IsolationLevel::{OracleReadCommitted as Committed, OracleSerializable as Serializable};
    assert_schedules(&[
        ("g0", Committed, G0, "ok w ok ok 2:ok 1=11,2=21 ok ok 1=12,2=22"),
        ("g1a", Committed, G1A, "ok 1=10,2=20 ok 1=10,2=20 ok"),
        ("g1b", Committed, G1B, "ok 1=10,2=20 ok ok 1=11,2=20 ok"),
        ("g1c", Committed, G1C, "ok ok 2=20 1=10 ok ok"),
        ("otv", Committed, OTV, "ok ok w ok 2:ok 1=11,2=19 ok 1=11,2=19 ok 1=12,2=18 ok"),
        ("pmp", Committed, PMP, "none ok ok 3=30 ok"),
        ("pmp", Serializable, PMP, "none ok ok none ok"),
        (
            "pmp-write",
            Committed,
            "1 u*+10; 2 r*; 2 dv20; 1 c; 2 r*; 2 c",
            "ok 1=10,2=20 w ok 2:ok 2=30 ok",
        ),
        ("pmp-write", Serializable, "1 u*+10; 2 dv20; 1 c; 2 a", "ok w ok 2:cu ok"),
        ("p4", Committed, P4, "1=10 1=10 ok w ok 2:ok ok"),
        ("p4", Serializable, P4, "1=10 1=10 ok w ok 2:cu undone"),
        ("g-single", Committed, G_SINGLE, "1=10 1=10 2=20 ok ok ok 2=18 ok"),
        ("g-single", Serializable, G_SINGLE, "1=10 1=10 2=20 ok ok ok 2=20 ok"),
        (
            "g-single-write",
            Serializable,
            "1 r1; 2 r*; 2 u1=12; 2 u2=18; 2 c; 1 dv20; 1 a",
            "1=10 1=10,2=20 ok ok ok cu ok",
        ),
        ("g2-item", Serializable, G2_ITEM, "1=10,2=20 1=10,2=20 ok ok ok ok"),
        ("g2", Committed, G2, "none none ok ok ok ok 3=30,4=42"),
        // Hermitage reports one abort here that it could not reproduce.
        ("g2", Serializable, G2, "none none ok ok ok ok 3=30,4=42"),
        // Aborts in Hermitage: Oracle detects conflicts per block, and this table has one block.
        (
            "g2-two-edges",
            Serializable,
            "1 r*; 2 u2+5; 2 c; 3 r*; 3 c; 1 u1=0; 1 c",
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
        ("otv", Committed, OTV, "ok ok w ok 2:ok 1=11,2=19 ok 1=11,2=19 ok 1=12,2=18 ok"),
        ("pmp", Committed, PMP, "none ok ok 3=30 ok"),
        ("pmp", Repeatable, PMP, "none ok ok none ok"),
        (
            "pmp-write",
            Committed,
            "1 u*+10; 2 r*; 2 dv20; 1 c; 2 r*; 2 c",
            "ok 1=10,2=20 w ok 2:ok 2=30 ok",
        ),
        (
            "pmp-write",
            Repeatable,
            "1 u*+10; 2 rv20; 2 dv20; 1 c; 2 r*; 2 c",
            "ok 2=20 w ok 2:ok 2=20 ok",
        ),
        ("p4", Repeatable, P4, "1=10 1=10 ok w ok 2:ok ok"),
        ("g-single", Committed, G_SINGLE, "1=10 1=10 2=20 ok ok ok 2=18 ok"),
        ("g-single", Repeatable, G_SINGLE, "1=10 1=10 2=20 ok ok ok 2=20 ok"),
        (
            "g-single-write",
            Repeatable,
            "1 r1; 2 r*; 2 u1=12; 2 u2=18; 2 c; 1 dv20; 1 r2; 1 c",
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
        ("g0", level, G0, "ok ok ok ok 1=11,2=21 ok cu 1=11,2=21"),
        ("g1a", level, G1A, "ok 1=10,2=20 ok 1=10,2=20 ok"),
        ("g1b", level, G1B, "ok 1=10,2=20 ok ok 1=10,2=20 ok"),
        // Hermitage omits T2's outcome. The two cannot both commit.
        ("g1c", level, "1 u1=11; 2 u2=22; 1 r*; 2 r*; 1 c; 2 c", "ok ok 1=11,2=20 1=10,2=22 ok cu"),
        ("otv", level, OTV, "ok ok ok ok 1=11,2=19 ok 1=11,2=19 cu 1=11,2=19 ok"),
        ("pmp", level, "1 rv30; 2 i3=30; 2 c; 1 rv30; 1 c", "none ok ok none ok"),
        ("pmp-write", level, "1 u*+10; 2 r*; 2 dv20; 1 c; 2 r*; 2 c", "ok 1=10,2=20 ok ok 1=10 cu"),
        ("p4", level, P4, "1=10 1=10 ok ok ok cu"),
        ("g-single", level, G_SINGLE, "1=10 1=10 2=20 ok ok ok 2=20 ok"),
        (
            "g-single-write",
            level,
            "1 r1; 2 r*; 2 u1=12; 2 u2=18; 2 c; 1 dv20; 1 r2; 1 c",
            "1=10 1=10,2=20 ok ok ok ok none cu",
        ),
        (
            "g-single-write",
            level,
            "1 r1; 2 r*; 2 u1=12; 1 dv20; 2 u2=18; 1 a; 2 c",
            "1=10 1=10,2=20 ok ok ok ok ok",
        ),
        ("g2-item", level, G2_ITEM, "1=10,2=20 1=10,2=20 ok ok ok cu"),
        ("g2", level, "1 r%3; 2 r%3; 1 i3=30; 2 i4=42; 1 c; 2 c", "none none ok ok ok cu"),
    ]);
}

const PMP_WRITE: &str = "1 u*+10; 2 dv20; 1 c; 2 rv20; 2 c";

#[test]
fn cockroachdb_matches_hermitage() {
    use IsolationLevel::{
        CockroachReadCommitted as Committed, CockroachRepeatableRead as Repeatable,
        CockroachSerializable as Serializable,
    };
    assert_schedules(&[
        ("g0", Committed, G0, "ok w ok ok 2:ok 1=11,2=21 ok ok 1=12,2=22"),
        ("g1a", Committed, G1A, "ok 1=10,2=20 ok 1=10,2=20 ok"),
        ("g1b", Committed, G1B, "ok 1=10,2=20 ok ok 1=11,2=20 ok"),
        ("g1c", Committed, G1C, "ok ok 2=20 1=10 ok ok"),
        ("otv", Committed, OTV, "ok ok w ok 2:ok 1=11,2=19 ok 1=11,2=19 ok 1=12,2=18 ok"),
        ("pmp", Committed, PMP, "none ok ok 3=30 ok"),
        ("pmp", Repeatable, PMP, "none ok ok none ok"),
        ("pmp-write", Committed, PMP_WRITE, "ok w ok 2:ok none ok"),
        ("pmp-write", Repeatable, PMP_WRITE, "ok w ok 2:cu aborted undone"),
        ("p4", Committed, P4, "1=10 1=10 ok w ok 2:ok ok"),
        ("p4", Repeatable, P4, "1=10 1=10 ok w ok 2:cu undone"),
        ("g-single", Committed, G_SINGLE, "1=10 1=10 2=20 ok ok ok 2=18 ok"),
        ("g-single", Repeatable, G_SINGLE, "1=10 1=10 2=20 ok ok ok 2=20 ok"),
        (
            "g-single-write",
            Repeatable,
            "1 r1; 2 r*; 2 u1=12; 2 u2=18; 2 c; 1 dv20; 1 a",
            "1=10 1=10,2=20 ok ok ok cu ok",
        ),
        ("g2-item", Repeatable, G2_ITEM, "1=10,2=20 1=10,2=20 ok ok ok ok"),
        ("g2-item", Serializable, G2_ITEM, "1=10,2=20 1=10,2=20 ok ok ok rw"),
        ("g2", Repeatable, G2, "none none ok ok ok ok 3=30,4=42"),
        ("g2", Serializable, G2, "none none ok ok ok rw 3=30"),
        (
            "g2-two-edges",
            Serializable,
            "1 r*; 2 u2+5; 2 c; 3 r*; 3 c; 1 u1=0; 1 c",
            "1=10,2=20 ok ok 1=10,2=25 ok ok rw",
        ),
    ]);
}

#[test]
fn yugabytedb_matches_hermitage() {
    use IsolationLevel::{
        YugabyteReadCommitted as Committed, YugabyteRepeatableRead as Repeatable,
    };
    assert_schedules(&[
        ("g0", Committed, G0, "ok w ok ok 2:ok 1=11,2=21 ok ok 1=12,2=22"),
        ("g1b", Committed, G1B, "ok 1=10,2=20 ok ok 1=11,2=20 ok"),
        ("otv", Committed, OTV, "ok ok w ok 2:ok 1=11,2=19 ok 1=11,2=19 ok 1=12,2=18 ok"),
        ("pmp", Repeatable, PMP, "none ok ok none ok"),
        ("pmp-write", Committed, PMP_WRITE, "ok w ok 2:ok none ok"),
        ("pmp-write", Repeatable, PMP_WRITE, "ok locked ok aborted undone"),
        ("p4", Repeatable, P4, "1=10 1=10 ok locked ok undone"),
        ("g-single", Repeatable, G_SINGLE, "1=10 1=10 2=20 ok ok ok 2=20 ok"),
        ("g2-item", Repeatable, G2_ITEM, "1=10,2=20 1=10,2=20 ok ok ok ok"),
    ]);
}

/// Derived from the documentation, not Hermitage: reads lock, and at equal priority the requester
/// aborts.
#[test]
fn yugabytedb_serializable_fails_on_conflict() {
    let level = IsolationLevel::YugabyteSerializable;
    assert_schedules(&[
        ("g0", level, "1 u1=11; 2 u1=12; 1 u2=21; 1 c; 2 c", "ok locked ok ok undone"),
        ("g1a", level, "1 u1=101; 2 r1; 1 a; 2 c", "ok locked ok undone"),
        ("p4", level, P4, "1=10 1=10 locked ok undone ok"),
        ("g2-item", level, G2_ITEM, "1=10,2=20 1=10,2=20 locked ok undone ok"),
        ("g2", level, G2, "none none locked ok undone ok 4=42"),
        ("exists", level, "1 i1=5; 1 r1; 1 c", "exists aborted undone"),
    ]);
}
