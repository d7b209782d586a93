//! Isolation tests with concurrent sessions.
//!
//! Each script line is a session number and a statement. Its output is the rows, `ok`, `waits` or
//! an error message. A blocked statement reports again when it finishes, prefixed with its session.

use crate::parse::parse;
use crate::{Cluster, Dialect, Progress, Reply, Settings, Spread};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

fn word(reply: &Result<Reply, crate::Problem>) -> String {
    match reply {
        Err(problem) => problem.message.clone(),
        Ok(reply) if reply.columns.is_empty() => String::from("ok"),
        Ok(reply) => {
            let row = |row: &crate::value::Row| {
                let row: Vec<String> = row.iter().map(|it| it.shown(Dialect::Postgres)).collect();
                row.join(" ")
            };
            let rows: Vec<String> = reply.rows.iter().map(row).collect();
            rows.join(", ")
        }
    }
}

fn played(cluster: &mut Cluster, play: &str) -> Vec<String> {
    let mut told = Vec::new();
    for line in play.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let (session, text) = line.split_once(' ').unwrap_or_default();
        let session = session.parse().unwrap_or_default();
        let statements =
            parse(text, Dialect::Postgres).unwrap_or_else(|it| panic!("{}", it.shown(text)));
        match cluster.start(session, &statements[0].0) {
            Progress::Done(reply) => told.push(word(&reply)),
            Progress::Waits => told.push("waits".to_string()),
        }
        while let Some((session, reply)) = cluster.go_on() {
            told.push(format!("{session}: {}", word(&reply)));
        }
    }
    told
}

const SETUP: &str = "CREATE TABLE test (id INT PRIMARY KEY, value INT, code TEXT UNIQUE);
    INSERT INTO test VALUES (1, 10, 'a'), (2, 20, 'b'), (3, 30, 'c');";

/// Runs the script for several shard counts and every default sharding.
fn everywhere(play: &str, wanted: &[&str]) {
    for shards in [1, 2, 3, 8] {
        for (way, spread) in Spread::ALL {
            let mut cluster = Cluster::new(Settings { shards, spread, ..Settings::default() });
            cluster.run(SETUP).unwrap_or_else(|problem| panic!("{}", problem.shown(SETUP)));
            assert_eq!(played(&mut cluster, play), wanted, "{shards} shards, by {way}:{play}");
        }
    }
}

#[test]
fn nobody_sees_what_is_not_committed() {
    everywhere(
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
fn a_snapshot_lasts_for_a_statement_or_for_a_transaction() {
    let play = |level: &str| {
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
    everywhere(
        &play("read committed"),
        &["ok", "10", "ok", "ok", "ok", "12", "12", "67", "ok", "67"],
    );
    everywhere(
        &play("repeatable read"),
        &["ok", "10", "ok", "ok", "ok", "10", "10", "60", "ok", "67"],
    );
}

#[test]
fn who_waits_looks_again_or_is_refused() {
    let play = |level: &str| {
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
    everywhere(
        &play("read committed"),
        &["ok", "ok", "ok", "waits", "ok", "2: ok", "ok", "1 110, 2 200, 3 30"],
    );
    let refused = "2: could not serialize access due to concurrent update";
    everywhere(
        &play("repeatable read"),
        &["ok", "ok", "ok", "waits", "ok", refused, "ok", "1 11, 2 20, 3 30"],
    );
    // The row no longer matches, or was deleted.
    everywhere(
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
fn a_circle_of_waits_is_cut() {
    everywhere(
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
fn savepoints_take_back_what_came_later() {
    everywhere(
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
            "test has a row with id = 1 already",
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
fn a_key_that_comes_twice_waits_for_the_first() {
    everywhere(
        "1 begin
        1 insert into test values (4, 40, 'd')
        2 insert into test values (5, 50, 'd')
        3 insert into test values (6, 60, 'd') on conflict do nothing
        1 rollback
        3 select id from test where code = 'd'",
        &["ok", "ok", "waits", "waits", "ok", "2: ok", "3: ok", "5"],
    );
    // A key is free only once its deletion commits.
    everywhere(
        "1 begin
        1 delete from test where id = 1
        2 insert into test values (1, 50, 'e')
        1 insert into test values (1, 51, 'f')
        1 commit
        2 select value from test where id = 1",
        &["ok", "ok", "waits", "ok", "ok", "2: test has a row with id = 1 already", "51"],
    );
    everywhere(
        "1 begin
        1 update test set value = 11 where id = 1
        2 insert into test values (1, 5, 'z') on conflict (id) do update set value = test.value + excluded.value
        1 commit
        2 select value from test where id = 1",
        &["ok", "ok", "waits", "ok", "2: ok", "16"],
    );
}

#[test]
fn a_queue_hands_each_row_to_one() {
    let next = "select id from test where value < 100 order by id limit 1 for update";
    everywhere(
        &format!(
            "1 begin
            2 begin
            3 begin
            1 {next} skip locked
            2 {next} skip locked
            3 {next} nowait
            3 rollback
            3 {next}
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
fn serializable_transactions_could_have_come_one_after_the_other() {
    let refused = "could not serialize access due to read/write dependencies among transactions";
    let play = |second: &str| {
        format!(
            "1 begin isolation level serializable
            2 begin isolation level serializable
            1 select sum(value) from test where id in (1, 2)
            2 select sum(value) from test where id in (1, 2)
            1 update test set value = 0 where id = 1
            2 update test set value = 0 where id = {second}
            1 commit
            2 commit
            1 select id, value from test order by id"
        )
    };
    let wanted = ["ok", "ok", "30", "30", "ok", "ok", "ok", refused, "1 0, 2 20, 3 30"];
    everywhere(&play("2"), &wanted);
    // The other transaction does not read this row.
    let wanted = ["ok", "ok", "30", "30", "ok", "ok", "ok", "ok", "1 0, 2 20, 3 0"];
    everywhere(&play("3"), &wanted);
    // Predicate locks detect phantoms.
    everywhere(
        "1 begin isolation level serializable
        2 begin isolation level serializable
        1 select count(*) from test where value % 3 = 0
        2 select count(*) from test where value % 3 = 0
        1 insert into test values (4, 33, 'd')
        2 insert into test values (5, 42, 'e')
        1 commit
        2 commit",
        &["ok", "ok", "1", "1", "ok", "ok", "ok", refused],
    );
}

#[test]
fn what_cannot_be_done_is_refused() {
    everywhere(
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
            "tables, views and indexes cannot change inside a transaction block",
            "ok",
            "ok",
            "1",
            "waits",
            "10",
            "ok",
            "2: ok",
            "0",
        ],
    );
}
