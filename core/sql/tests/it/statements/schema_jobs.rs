//! Schema changes among open transactions. Each line of a script has a session, a statement and,
//! after `=>`, its output. See `sessions` for the outputs and for the table, which job 1 created.

use super::sessions::run_script;
use shardlab_sql::Cluster;
use shardlab_sql_query::Settings;

/// An omitted output is `ok`, and `;` separates those of the statements that finish together.
fn check(script: &str) {
    let lines = script.lines().map(|line| line.split_once(" => ").unwrap_or((line, "ok")));
    let (statements, outputs): (Vec<_>, Vec<_>) = lines.unzip();
    let expected: Vec<&str> = outputs.iter().flat_map(|output| output.split("; ")).collect();
    super::sessions::assert_on_all_layouts(&statements.join("\n"), &expected);
}

#[test]
fn adding_a_column_waits_for_earlier_users_and_converts_the_writes_of_later_ones() {
    check(
        "1 begin
        1 select value from test where id = 1 => 10
        2 alter table test add column n int default 7 => waits
        3 begin
        3 insert into test values (4, 40, 'd')
        4 update test set value = 21 where id = 2
        1 commit => ok; 2: ok
        3 select * from test where id in (2, 4) order by id => 2 21 b 7, 4 40 d 7
        3 commit
        1 select sum(value), sum(n) from test => 101 28",
    );
}

#[test]
fn rows_of_several_formats_are_read_alike() {
    check(
        "1 create index on test (code) global
        1 alter table test drop column value
        1 insert into test values (4, 'd')
        1 alter table test add column value int default 5
        1 update test set value = 6 where code = 'a'
        1 alter table test rename to renamed
        1 create index on renamed (value)
        1 select * from renamed order by id => 1 a 6, 2 b 5, 3 c 5, 4 d 5
        1 delete from renamed where code = 'b'
        1 select count(*) from renamed where value = 5 => 2",
    );
}

#[test]
fn a_blocked_statement_is_planned_again_after_a_column_is_dropped() {
    check(
        "1 alter table test add column n int default 0
        1 begin
        1 select count(*) from test => 3
        2 alter table test drop column value => waits
        3 begin
        3 update test set n = n + 1 where id = 1
        4 update test set n = n + 1 => waits
        1 commit => ok; 2: ok
        3 commit => ok; 4: ok
        1 select * from test order by id => 1 a 2, 2 b 1, 3 c 1",
    );
}

#[test]
fn validation_sees_the_write_of_a_transaction_that_predates_the_index() {
    check(
        "1 begin
        1 insert into test values (4, 10, 'd')
        2 create unique index i on test (value) global => waits
        3 insert into test values (5, 50, 'e')
        1 commit => ok; 2: could not create unique index \"i\": key (value)=(10) is duplicated
        3 insert into test values (6, 50, 'f')
        2 create index i on test (value) global
        2 select count(*) from test where value = 50 => 2",
    );
}

#[test]
fn an_old_snapshot_does_not_use_a_new_global_index() {
    check(
        "1 begin isolation level repeatable read
        1 select 1 => 1
        2 update test set value = 11 where id = 1
        2 create index on test (value) global
        1 select id from test where value = 10 => 1",
    );
}

#[test]
fn an_old_snapshot_of_a_rewritten_table_is_refused() {
    check(
        "1 begin isolation level repeatable read
        1 select 1 => 1
        2 alter table test alter value type bigint using value + 1
        1 table test => transaction was aborted: the table was altered or resharded after its snapshot",
    );
}

#[test]
fn a_cancelled_constraint_is_removed_and_lets_the_next_job_run() {
    check(
        "1 begin
        1 select count(*) from test => 3
        2 alter table test alter value set not null => waits
        3 update test set value = null => null value in column \"value\" of relation \"test\" violates not-null constraint
        4 create index on test (value) => waits
        3 create table other (id int)
        3 cancel job 2
        1 commit => ok; 2: the schema change was canceled; 4: ok
        3 update test set value = null
        3 cancel job 2 => job 2 has already ended",
    );
}

#[test]
fn a_foreign_key_waits_for_the_deletion_of_a_parent() {
    check(
        "1 create table child (id int)
        1 insert into child values (1)
        1 begin
        1 delete from test where id = 1
        2 alter table child add constraint k foreign key (id) references test => waits
        1 commit => ok; 2: insert or update on table \"child\" violates foreign key constraint \"k\"
        1 insert into child values (9)",
    );
}

#[test]
fn a_table_that_is_created_during_a_resharding_is_moved_too() {
    check(
        "1 create table hashed (id int) shard by hash (id)
        1 begin
        1 select count(*) from hashed => 0
        2 alter cluster add shard => waits
        3 create table late (id int primary key) shard by hash (id)
        3 insert into late select generate_series(1, 100)
        1 commit => ok; 2: ok
        3 select count(*) from late => 100
        3 insert into late select generate_series(1, 100) on conflict do nothing
        3 select count(*) from late => 100",
    );
}

#[test]
fn an_old_snapshot_is_refused_after_an_emptied_partition_leaves_or_joins() {
    for change in [
        "drop table part",
        "alter table root detach partition part",
        "alter table root attach partition other for values in (2)",
    ] {
        check(&format!(
            "1 create table root (id int) partition by list (id)
            1 create table part partition of root for values in (1)
            1 create table other (id int)
            1 insert into root values (1)
            1 insert into other values (2)
            1 begin isolation level repeatable read
            1 select 1 => 1
            2 delete from root
            2 delete from other
            2 {change}
            1 table root => transaction was aborted: the table was altered or resharded after its snapshot"
        ));
    }
}

/// Session 2 owns `scratch`, and has cancelled job 3, whose rollback waits for session 1.
fn cluster_with_waiting_rollback() -> Cluster {
    let mut cluster = Cluster::new(Settings::default());
    let script = "1 create table t (id int)
        2 create temporary table scratch (id int)
        1 begin
        1 select count(*) from t
        2 create index on t (id)";
    assert_eq!(run_script(&mut cluster, script), ["ok", "ok", "ok", "0", "waits"]);
    cluster.cancel(2);
    cluster
}

#[test]
fn closing_a_session_unblocks_a_rollback_and_the_job_behind_it() {
    let mut cluster = cluster_with_waiting_rollback();
    assert_eq!(run_script(&mut cluster, "3 alter table t add n int"), ["waits"]);
    cluster.close_session(1);
    assert!(cluster.resume_next_blocked().is_some_and(|resumed| resumed.result.is_ok()));
}

#[test]
fn resuming_a_job_does_not_take_over_the_temporary_tables_of_its_session() {
    let mut cluster = cluster_with_waiting_rollback();
    let output = run_script(&mut cluster, "3 resume job 3\n1 commit");
    assert_eq!(output, ["waits", "ok", "3: the schema change was canceled"]);
    cluster.close_session(3);
    assert_eq!(run_script(&mut cluster, "2 select count(*) from scratch"), ["0"]);
}

#[test]
fn the_number_of_unfinished_jobs_is_limited() {
    let mut cluster = cluster_with_waiting_rollback();
    for session in 101..200 {
        let script = format!("{session} alter table t add n int");
        assert_eq!(run_script(&mut cluster, &script), ["waits"]);
    }
    let script = "3 create table u (id int)\n3 cancel job 4\n3 create table u (id int)";
    let refusal = "a cluster can have at most 100 unfinished jobs";
    let expected = [refusal, "ok", "101: the schema change was canceled", "ok"];
    assert_eq!(run_script(&mut cluster, script), expected);
}

#[test]
fn a_cut_over_waits_for_a_row_that_a_savepoint_can_bring_back() {
    check(
        "1 create table t (k int) shard by range (k) at (10)
        1 begin
        1 select count(*) from t => 0
        2 alter table t split at (100) => waits
        3 begin
        3 insert into t values (150)
        3 savepoint s
        3 delete from t
        1 commit
        3 rollback to s
        3 commit => ok; 2: ok
        3 select count(*) from t where k = 150 => 1",
    );
}

#[test]
fn a_deferred_check_follows_renames_and_ends_with_its_constraint() {
    check(
        "1 create table child (id int constraint k references test deferrable initially deferred)
        1 begin
        1 insert into child values (1)
        3 begin
        3 insert into child values (10)
        2 alter table test rename id to old_id
        1 commit
        2 alter table test rename value to id
        3 commit => insert or update on table \"child\" violates foreign key constraint \"k\"
        1 begin
        1 delete from test where old_id = 1
        2 drop table child
        1 commit",
    );
}

#[test]
fn an_old_snapshot_survives_a_merge_for_the_keys_that_stay() {
    check(
        "1 create table t (k int primary key, v int) shard by range (k) at (10)
        1 alter table t split at (20)
        1 insert into t values (1, 0), (2, 0), (15, 0), (25, 0)
        1 begin isolation level repeatable read
        1 select 1 => 1
        2 update t set v = 1 where k <> 2
        2 alter cluster merge shard s1 into s0
        1 update t set v = 5 where k = 2
        1 select v from t where k < 5 order by k => 0, 5
        1 insert into t values (16, 0), (26, 0)
        1 select v from t where k in (15, 25) => transaction was aborted: the table was altered or resharded after its snapshot",
    );
}

#[test]
fn an_old_snapshot_reads_a_reference_table_from_a_shard_that_has_its_history() {
    check(
        "1 create table t (k int) shard by range (k) at (10)
        1 create table r (k int) shard by reference
        1 begin isolation level repeatable read
        1 select 1 => 1
        2 insert into r values (1)
        2 alter table t split at (100)
        1 insert into t values (150)
        1 select count(*) from r => 0",
    );
}

#[test]
fn a_renamed_asynchronous_index_keeps_its_pending_changes() {
    check(
        "1 create index i on test (value) global async
        1 update test set value = 11 where id = 1
        1 refresh index i
        1 update test set value = 12 where id = 1
        1 alter index i rename to j
        1 refresh index j
        1 select id from test where value = 12 => 1
        1 select count(*) from test where value = 11 => 0",
    );
}
