//! A cut-over holds back only what moves, and the cluster no longer needs a shard that it empties.

use shardlab_base::Time;
use shardlab_runtime::session::Session;

use crate::cases::check;
use crate::job_availability::success_time;
use crate::job_support::last_statement;

/// The rows with IDs below 10 are on s0, and the others on s1. Each has `k` equal to its ID.
const TABLE: &str = r#"at 50ms ann: run "create table t (id int primary key, k int, v int) shard by range (id) at (10)"
    at 50ms ann: run "insert into t select i, i, 0 from generate_series(1, 30) i""#;

/// Runs `statements` during a cut-over that moves the rows 10 to 19 to s0, and returns whether they
/// had to wait for it. The job first waits for `early`. Meanwhile `late` writes a moving row, and so
/// keeps the hold in place until 1.9 s.
fn is_held(new_sharding: &str, statements: &str) -> bool {
    let session = check(&format!(
        r#"sql 2 shards, 2 gateways
        {TABLE}
        at 900ms early: run "begin; select v from t where id = 1"
        at 1s ann: run "alter table t shard by {new_sharding}"
        at 1500ms late: run "begin; update t set v = 1 where id = 19"
        at 1550ms early: run "commit"
        at 1800ms bob: run "{statements}"
        at 1900ms late: run "commit"
        at 3s eve: run "select * from t order by id"
        end 3500ms
        expect failed = 0
        expect correct-results
        expect atomic-commits"#
    ));
    success_time(&session, "bob") > Time(1_900_000)
}

const SNAPSHOT_READS: &str = "begin isolation level repeatable read; select v from t where id = 2; \
    select v from t where id = 25; commit";

#[test]
fn a_new_boundary_holds_only_the_keys_that_cross_it() {
    let is_held = |statements| is_held("range (id) at (20)", statements);
    assert!(is_held("update t set v = 2 where id = 15"));
    assert!(!is_held("update t set v = 2 where id in (5, 25); insert into t values (40, 0, 0)"));
    assert!(!is_held("select sum(v) from t"));
    assert!(!is_held(SNAPSHOT_READS));
}

#[test]
fn a_new_shard_key_lets_queries_and_writes_to_staying_rows_through() {
    let is_held = |statements| is_held("range (k) at (20)", statements);
    assert!(is_held("update t set v = 2 where id = 15"));
    assert!(!is_held("update t set v = 2 where id in (5, 25); delete from t where id = 6"));
    assert!(!is_held("select sum(v) from t"));
    // The first makes its row move, and the second needs a key lock that moves.
    assert!(is_held("update t set k = 99 where id = 5"));
    assert!(is_held("insert into t values (40, 40, 0)"));
    assert!(is_held(SNAPSHOT_READS));
}

fn fetched_changes(session: &Session, client: &str) -> Option<usize> {
    last_statement(session, client).outcome.result.reply().map(|reply| reply.rows.len())
}

#[test]
fn a_feed_does_not_need_a_shard_that_never_stored_its_table() {
    let session = check(&format!(
        r#"sql 4 shards
        {TABLE}
        at 500ms ann: run "create changefeed f for t"
        at 1s crash n4
        at 2s bob: run "update t set v = 1; fetch changes from f"
        end 2500ms"#
    ));
    assert_eq!(fetched_changes(&session, "bob"), Some(30));
}

#[test]
fn a_feed_needs_an_emptied_shard_only_for_its_unread_changes() {
    for resharding in ["cluster merge shard s1 into s0", "table t shard by none"] {
        let session = check(&format!(
            r#"sql 2 shards
            {TABLE}
            at 300ms ann: run "create changefeed behind for t; update t set v = 1; create changefeed idle for t"
            at 600ms ann: run "alter {resharding}"
            at 1500ms crash n2
            at 1600ms bob: run "update t set v = 2; fetch changes from idle"
            at 1800ms eve: run "fetch changes from behind"
            at 2s restart n2
            end 4s"#
        ));
        assert!(success_time(&session, "bob") < Time(1_800_000), "{resharding}");
        assert_eq!(fetched_changes(&session, "bob"), Some(30));
        assert_eq!(fetched_changes(&session, "eve"), Some(60));
    }
}

#[test]
fn reference_tables_do_not_need_an_emptied_shard() {
    check(&format!(
        r#"sql 4 shards, 2 gateways
        {TABLE}
        at 300ms ann: run "create table r (id int primary key) shard by reference; insert into r values (1), (2)"
        at 500ms ann: run "alter cluster merge shard s1 into s2"
        at 1500ms crash n2
        at 1600ms bob: run "insert into r values (15); delete from r where id = 1; alter table r add z int unique"
        at 2500ms bob: run "create table later (id int) shard by reference; alter cluster add shard"
        every 70ms from 400ms until 5s eve: run "select count(*) from r"
        at 5s bob: run "select sum(t.id) from t join r using (id)"
        end 5500ms
        expect failed = 0
        expect result(bob) = 17
        expect correct-results
        expect atomic-commits"#
    ));
}

/// At every moment, one of the two tables is being altered.
#[test]
fn overlapping_ddl_does_not_starve_a_resharding() {
    let session = check(
        r#"sql 2 shards, backfill 200/s, timeout 20s
        at 50ms ann: run "create table a as select i from generate_series(1, 100) i; create table b as table a"
        every 300ms from 500ms until 8s ann: run "alter table a add check (i > 0)"
        every 300ms from 750ms until 8s bob: run "alter table b add check (i > 0)"
        at 1s eve: run "alter cluster add shard"
        end 20s
        expect failed = 0"#,
    );
    assert!(success_time(&session, "eve") < Time(5_000_000));
}

#[test]
fn moving_a_boundary_needs_only_the_shards_on_its_sides() {
    let session = check(
        r#"sql 3 shards
        at 50ms ann: run "create table t (id int primary key, v int) shard by range (id) at (10, 20)"
        at 50ms ann: run "insert into t select i, 0 from generate_series(1, 30) i"
        at 500ms crash n3
        at 600ms ann: run "alter table t shard by range (id) at (12, 20)"
        at 2s restart n3
        at 3s bob: run "update t set v = 1; table t; on shard s0 select sum(v) from t"
        end 4s
        expect result(bob) = 11
        expect correct-results
        expect atomic-commits"#,
    );
    assert!(success_time(&session, "ann") < Time(1_500_000));
}

#[test]
fn a_transaction_can_outlive_the_change_to_a_reference_table() {
    check(&format!(
        r#"sql 2 shards
        {TABLE}
        at 900ms early: run "begin; select v from t where id = 1"
        at 1s ann: run "alter table t shard by reference"
        at 1500ms bob: run "begin; update t set v = 1 where id = 99"
        at 1550ms early: run "commit"
        at 2500ms bob: run "update t set v = 1 where id = 1; commit; select sum(v) from t"
        end 3s
        expect result(bob) = 1
        expect correct-results"#
    ));
}
