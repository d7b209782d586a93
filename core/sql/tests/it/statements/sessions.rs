//! Isolation tests with concurrent sessions.
//!
//! Each script line is a session number and a statement. Its output is the rows, `ok`, `waits` or
//! an error message. A blocked statement reports again when it finishes, prefixed with its session.
//! Values are separated by spaces and rows by commas. As in PostgreSQL, `commit` also reports `ok`
//! if there is no transaction, or if it rolls back a failed one.

use shardlab_sql::gateway::Resumed;
use shardlab_sql::{Cluster, Progress, Reply};
use shardlab_sql_query::{DefaultSharding, Settings};
use shardlab_sql_syntax::parse;
use shardlab_sql_value::Dialect;

fn format_result(reply: &Result<Reply, shardlab_sql_value::SqlError>) -> String {
    match reply {
        Err(error) => error.message.clone(),
        Ok(reply) if reply.columns.is_empty() => String::from("ok"),
        Ok(reply) => {
            let row = |row: &shardlab_sql_value::Row| {
                let row: Vec<String> =
                    row.iter().map(|value| value.to_text(Dialect::Postgres)).collect();
                row.join(" ")
            };
            let rows: Vec<String> = reply.rows.iter().map(row).collect();
            rows.join(", ")
        }
    }
}

pub(super) fn run_script(cluster: &mut Cluster, script: &str) -> Vec<String> {
    let mut output = Vec::new();
    for line in script.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let (session, text) = line.split_once(' ').unwrap_or_default();
        let session = session.parse().unwrap_or_default();
        let statements =
            parse(text, Dialect::Postgres).unwrap_or_else(|error| panic!("{}", error.render(text)));
        let statement = &statements[0].statement;
        match cluster.start(session, statement) {
            Progress::Done(reply) => output.push(format_result(&reply)),
            Progress::Blocked => output.push("waits".to_string()),
        }
        while let Some(Resumed { session, result: reply }) = cluster.resume_next_blocked() {
            output.push(format!("{session}: {}", format_result(&reply)));
        }
    }
    output
}

const SETUP: &str = "CREATE TABLE test (id INT PRIMARY KEY, value INT, code TEXT UNIQUE);
    INSERT INTO test VALUES (1, 10, 'a'), (2, 20, 'b'), (3, 30, 'c');";

/// Runs the script for several shard counts and each way to shard a table without `SHARD BY`.
pub(super) fn assert_on_all_layouts(script: &str, expected: &[&str]) {
    for shards in [1, 2, 3, 8] {
        for (label, default_sharding) in DefaultSharding::ALL {
            let mut cluster =
                Cluster::new(Settings { shards, default_sharding, ..Settings::default() });
            cluster.run(SETUP).unwrap_or_else(|error| panic!("{}", error.render(SETUP)));
            assert_eq!(
                run_script(&mut cluster, script),
                expected,
                "{shards} shards, by {label}:{script}"
            );
        }
    }
}

#[test]
fn no_dirty_reads() {
    assert_on_all_layouts(
        "1 begin
        1 update test set value = 11 where id = 1
        1 insert into test values (4, 40, 'd')
        1 delete from test where id = 2
        1 select id, value from test order by id
        2 select id, value from test order by id
        1 commit
        2 select id, value from test order by id
        2 select id from test where code = 'd'
        2 select count(*) from test where code = 'b'",
        &[
            "ok",
            "ok",
            "ok",
            "ok",
            "1 11, 3 30, 4 40",
            "1 10, 2 20, 3 30",
            "ok",
            "1 11, 3 30, 4 40",
            "4",
            "0",
        ],
    );
}

#[test]
fn snapshot_scope_follows_isolation_level() {
    let script = |level: &str| {
        format!(
            "1 begin isolation level {level}
            1 select value from test where id = 1
            2 update test set value = value + 1
            2 update test set value = value + 1
            2 insert into test values (4, 1, 'd')
            1 select value from test where id = 1
            1 select value from test where code = 'a'
            1 select sum(value) from test
            1 commit
            1 select sum(value) from test"
        )
    };
    assert_on_all_layouts(
        &script("read committed"),
        &["ok", "10", "ok", "ok", "ok", "12", "12", "67", "ok", "67"],
    );
    assert_on_all_layouts(
        &script("repeatable read"),
        &["ok", "10", "ok", "ok", "ok", "10", "10", "60", "ok", "67"],
    );
}

#[test]
fn blocked_update_rechecks_or_fails() {
    let script = |level: &str| {
        format!(
            "1 begin isolation level {level}
            2 begin isolation level {level}
            1 update test set value = value + 1 where id = 1
            2 update test set value = value * 10 where value < 30
            1 commit
            2 commit
            1 select id, value from test order by id"
        )
    };
    assert_on_all_layouts(
        &script("read committed"),
        &["ok", "ok", "ok", "waits", "ok", "2: ok", "ok", "1 110, 2 200, 3 30"],
    );
    let failure = "2: could not serialize access due to concurrent update";
    assert_on_all_layouts(
        &script("repeatable read"),
        &["ok", "ok", "ok", "waits", "ok", failure, "ok", "1 11, 2 20, 3 30"],
    );
    // Row 1 no longer matches and row 2 is deleted, so the resumed update returns no rows.
    assert_on_all_layouts(
        "1 begin
        2 begin
        1 update test set value = 99 where id = 1
        1 delete from test where id = 2
        2 update test set value = 0 where value < 30 returning id
        1 commit
        2 commit
        1 select id, value from test order by id",
        &["ok", "ok", "ok", "ok", "waits", "ok", "2: ", "ok", "1 99, 3 30"],
    );
}

#[test]
fn deadlock_is_detected() {
    assert_on_all_layouts(
        "1 begin
        2 begin
        1 update test set value = 1 where id = 1
        2 update test set value = 2 where id = 2
        1 update test set value = 1 where id = 2
        2 update test set value = 2 where id = 1
        2 select 1
        1 commit
        2 commit
        1 select id, value from test order by id",
        &[
            "ok",
            "ok",
            "ok",
            "ok",
            "waits",
            "deadlock detected",
            "1: ok",
            "current transaction is aborted, commands ignored until end of transaction block",
            "ok",
            "ok",
            "1 1, 2 1, 3 30",
        ],
    );
}

#[test]
fn rollback_to_savepoint() {
    assert_on_all_layouts(
        "1 begin
        1 update test set value = 11 where id = 1
        1 savepoint s
        1 update test set value = 12 where id = 1
        1 update test set value = 22 where id = 2
        1 insert into test values (1, 1, 'x')
        1 select 1
        1 rollback to s
        1 select id, value from test order by id
        2 update test set value = 23 where id = 2
        1 release s
        1 rollback to s
        1 rollback
        1 select id, value from test order by id",
        &[
            "ok",
            "ok",
            "ok",
            "ok",
            "ok",
            "duplicate key value violates unique constraint \"test_pkey\": key (id)=(1) already \
             exists",
            "current transaction is aborted, commands ignored until end of transaction block",
            "ok",
            "1 11, 2 20, 3 30",
            "ok",
            "ok",
            "savepoint \"s\" does not exist",
            "ok",
            "1 10, 2 23, 3 30",
        ],
    );
}

#[test]
fn duplicate_key_waits_for_first_writer() {
    assert_on_all_layouts(
        "1 begin
        1 insert into test values (4, 40, 'd')
        2 insert into test values (5, 50, 'd')
        3 insert into test values (6, 60, 'd') on conflict do nothing
        1 rollback
        3 select id from test where code = 'd'",
        &["ok", "ok", "waits", "waits", "ok", "2: ok", "3: ok", "5"],
    );
    // A key is free only once its deletion commits.
    assert_on_all_layouts(
        "1 begin
        1 delete from test where id = 1
        2 insert into test values (1, 50, 'e')
        1 insert into test values (1, 51, 'f')
        1 commit
        2 select value from test where id = 1",
        &[
            "ok",
            "ok",
            "waits",
            "ok",
            "ok",
            "2: duplicate key value violates unique constraint \
         \"test_pkey\": key (id)=(1) already exists",
            "51",
        ],
    );
    assert_on_all_layouts(
        "1 begin
        1 update test set value = 11 where id = 1
        2 insert into test values (1, 5, 'z') on conflict (id) do update set value = test.value + excluded.value
        1 commit
        2 select value from test where id = 1",
        &["ok", "ok", "waits", "ok", "2: ok", "16"],
    );
}

#[test]
fn skip_locked_and_nowait() {
    // Sessions 1 and 2 lock rows 1 and 2. Session 3's last query waits for row 1, skips it because
    // its new value no longer matches, and then waits for row 2.
    let lock_next_row = "select id from test where value < 100 order by id limit 1 for update";
    assert_on_all_layouts(
        &format!(
            "1 begin
            2 begin
            3 begin
            1 {lock_next_row} skip locked
            2 {lock_next_row} skip locked
            3 {lock_next_row} nowait
            3 rollback
            3 {lock_next_row}
            1 update test set value = 100 where id = 1
            1 commit
            2 commit
            3 commit"
        ),
        &[
            "ok",
            "ok",
            "ok",
            "1",
            "2",
            "could not obtain lock on row in relation \"test\"",
            "ok",
            "waits",
            "ok",
            "ok",
            "ok",
            "3: 2",
            "ok",
        ],
    );
}

#[test]
fn serializable_prevents_write_skew() {
    let failure = "could not serialize access due to read/write dependencies among transactions";
    let script = |second_row_id: &str| {
        format!(
            "1 begin isolation level serializable
            2 begin isolation level serializable
            1 select sum(value) from test where id in (1, 2)
            2 select sum(value) from test where id in (1, 2)
            1 update test set value = 0 where id = 1
            2 update test set value = 0 where id = {second_row_id}
            1 commit
            2 commit
            1 select id, value from test order by id"
        )
    };
    let expected = ["ok", "ok", "30", "30", "ok", "ok", "ok", failure, "1 0, 2 20, 3 30"];
    assert_on_all_layouts(&script("2"), &expected);
    // Session 1 does not read row 3, so there is no cycle.
    let expected = ["ok", "ok", "30", "30", "ok", "ok", "ok", "ok", "1 0, 2 20, 3 0"];
    assert_on_all_layouts(&script("3"), &expected);
    // Predicate locks detect phantoms.
    assert_on_all_layouts(
        "1 begin isolation level serializable
        2 begin isolation level serializable
        1 select count(*) from test where value % 3 = 0
        2 select count(*) from test where value % 3 = 0
        1 insert into test values (4, 33, 'd')
        2 insert into test values (5, 42, 'e')
        1 commit
        2 commit",
        &["ok", "ok", "1", "1", "ok", "ok", "ok", failure],
    );
}

#[test]
fn rollback_to_savepoint_restores_the_access_mode() {
    assert_on_all_layouts(
        "1 begin
        1 savepoint s
        1 set transaction read only
        1 rollback to s
        1 show transaction_read_only
        1 select value from test where id = 1 for share
        1 commit",
        &["ok", "ok", "ok", "ok", "off", "10", "ok"],
    );
}

#[test]
fn release_savepoint_restores_the_access_mode() {
    assert_on_all_layouts(
        "1 begin
        1 savepoint s
        1 set transaction read only
        1 release s
        1 show transaction_read_only
        1 select value from test where id = 1 for share
        1 commit",
        &["ok", "ok", "ok", "ok", "off", "10", "ok"],
    );
}

#[test]
fn a_second_begin_sets_its_modes() {
    assert_on_all_layouts(
        "1 begin
        1 begin isolation level serializable
        1 show transaction_isolation
        1 select value from test where id = 1
        1 set transaction isolation level serializable",
        &["ok", "ok", "serializable", "10", "ok"],
    );
}

#[test]
fn the_isolation_level_cannot_change_after_a_savepoint() {
    assert_on_all_layouts(
        "1 begin isolation level serializable
        1 savepoint s
        1 set transaction isolation level read committed",
        &["ok", "ok", "SET TRANSACTION ISOLATION LEVEL must not be called in a subtransaction"],
    );
}

#[test]
fn a_cancelled_wait_for_a_safe_snapshot_resumes() {
    let mut cluster = Cluster::new(Settings::default());
    cluster.run(SETUP).unwrap();
    let before = "1 begin isolation level serializable
        1 update test set value = 11 where id = 1
        2 begin isolation level serializable read only deferrable
        2 savepoint s
        2 select value from test where id = 2";
    assert_eq!(run_script(&mut cluster, before), ["ok", "ok", "ok", "ok", "waits"]);
    cluster.cancel(2);
    let after = "2 rollback to s
        2 select value from test where id = 2
        1 commit";
    assert_eq!(run_script(&mut cluster, after), ["ok", "waits", "ok", "2: 20"]);
}

#[test]
fn transaction_block_restrictions() {
    // Session 2's DDL does not wait for a transaction that uses other tables.
    assert_on_all_layouts(
        "1 savepoint s
        1 begin read only
        1 select value from test where id = 1 for share
        1 rollback
        1 begin
        1 create table other (a int)
        1 commit
        1 begin
        1 select 1
        2 create table other (a int)
        1 select value from test where id = 1
        1 commit
        1 select count(*) from other",
        &[
            "SAVEPOINT can only be used in transaction blocks",
            "ok",
            "cannot execute SELECT FOR UPDATE in a read-only transaction",
            "ok",
            "ok",
            "DDL cannot run inside a transaction block",
            "ok",
            "ok",
            "1",
            "ok",
            "10",
            "ok",
            "0",
        ],
    );
}

#[test]
fn delete_locks_the_right_row_with_a_composite_shard_key() {
    // The rows share `b`, but session 1's delete must lock only the one with `a = 1`.
    let mut cluster = super::cluster(/* shards */ 3, Dialect::Postgres);
    let script = "1 create table p (a int, b int) shard by hash (a, b)
        1 insert into p values (1, 7), (2, 7)
        1 begin
        1 delete from p where a = 1
        2 delete from p where a = 2
        3 select a from p where a = 1 for update";
    assert_eq!(run_script(&mut cluster, script), ["ok", "ok", "ok", "ok", "ok", "waits"]);
}

#[test]
fn child_committed_after_the_snapshot_violates_the_foreign_key() {
    assert_on_all_layouts(
        "1 create table child (up int references test)
        1 begin isolation level repeatable read
        1 select count(*) from child
        2 insert into child values (1)
        1 delete from test where id = 1",
        &[
            "ok",
            "ok",
            "0",
            "ok",
            "update or delete on table \"test\" violates foreign key constraint \
             \"child_up_fkey\" on table \"child\"",
        ],
    );
}

#[test]
fn a_blocked_session_refuses_another_statement() {
    let mut cluster = Cluster::new(Settings::default());
    cluster.run(SETUP).unwrap();
    let script = "1 begin
        1 update test set value = 11 where id = 1
        0 update test set value = value + 1 where id = 1 returning value";
    run_script(&mut cluster, script);
    let error = cluster.run("delete from test").unwrap_err();
    assert_eq!(error.state.code(), "55000");
    assert_eq!(run_script(&mut cluster, "1 commit"), ["ok", "0: 12"]);
}
