//! The report, which classifies statements by their text and the design.

use crate::harness::{Client, TestServer, frame, query};
use crate::protocol::extended;

/// Runs each statement as a query of its own, as psql does.
fn run_script(client: &mut Client, script: &str) {
    for statement in script.split(';') {
        let reply = client.run(statement);
        let starts_with_error = reply.split(',').next().is_some_and(|first| {
            first.len() == 5 && first.starts_with(|digit: char| digit.is_ascii_digit())
        });
        assert!(!starts_with_error, "{statement}: {}", client.details);
    }
}

fn insert_in_savepoints(ids: std::ops::Range<u32>) -> String {
    ids.map(|id| format!("savepoint s; insert into t values ({id}); release s;"))
        .collect::<Vec<_>>()
        .concat()
}

#[test]
fn the_class_of_a_statement_does_not_depend_on_the_number_of_rows() {
    let server = TestServer::start();
    let client = &mut server.connect();
    run_script(
        client,
        "create table a (id int primary key, b_id int); create table b (id int primary key, v int)",
    );
    let join = "SELECT * FROM a JOIN b ON b.id = a.b_id WHERE a.id = ";
    for (first, last) in [(1, 1), (2, 1000)] {
        let rows = format!("select g, g from generate_series({first}, {last}) g");
        run_script(client, &format!("insert into a {rows}; insert into b {rows}"));
        run_script(client, &format!("reset shardlab.report; set scatter = off; {join}1"));
        assert_eq!(client.report(), [format!("several-keys | 1 | {join}$1")]);
    }
    server.stop();
}

#[test]
fn unrelated_keys_cross_shards_even_if_they_are_equal() {
    let server = TestServer::with_shards(64);
    let client = &mut server.connect();
    run_script(
        client,
        "create table users (id serial primary key, n int);
         create table orders (id serial primary key, user_id int references users, n int);
         begin; insert into users default values; insert into orders (user_id) values (1); commit;
         begin; update users set n = 1 where id = 1; update orders set n = 1 where id = 1; commit",
    );
    let mut report = client.report();
    report.sort();
    let expected = [
        "constraint-check | 1 | insert into orders (user_id) values ($1)",
        "cross-shard-write | 1 | insert into users default values;\n\
         insert into orders (user_id) values ($1)",
        "cross-shard-write | 1 | update users set n = $1 where id = $2;\n\
         update orders set n = $1 where id = $2",
    ];
    assert_eq!(report, expected);
    server.stop();
}

#[test]
fn a_transaction_is_judged_by_its_arguments() {
    let server = TestServer::start();
    let client = &mut server.connect();
    let update = "update t set n = n + 1 where id = $1";
    let cross_shard = [format!("cross-shard-write | 1 | {}", update.replace("+ 1", "+ $2"))];
    for (second_id, expected) in [(1, &[][..]), (2, &cross_shard[..])] {
        for id in [1, second_id] {
            client.send(&extended(update, &[0, 0, 0, id], 0));
        }
        assert_eq!(client.exchange(&frame("S", &[])), "UPDATE 1, UPDATE 1, idle");
        assert_eq!(client.report(), expected);
    }
    server.stop();
}

#[test]
fn every_way_to_run_a_query_is_counted_under_its_text() {
    let server = TestServer::start();
    let client = &mut server.connect();
    run_script(
        client,
        "begin; declare c1 cursor for select * from t; fetch all from c1; commit;
         declare c2 no scroll cursor with hold for select * from t;
         prepare p as select * from t; execute p; explain analyze execute p; explain execute p;
         explain analyze table t; explain table t",
    );
    // Neither a rejection nor an error in the data hides a statement.
    assert_eq!(client.run("set scatter = off; select * from t"), "SET, 2F003, idle");
    assert_eq!(client.run("insert into t values (1), (2)"), "23505, idle");
    let expected = [
        "scatter | 5 | select * from t",
        "scatter | 1 | explain analyze table t",
        "cross-shard-write | 1 | insert into t values ($1), ($2)",
        "several-keys | 1 | insert into t values ($1), ($2)",
    ];
    assert_eq!(client.report(), expected);
    server.stop();
}

#[test]
fn a_copy_inserts_several_keys() {
    let server = TestServer::start();
    let client = &mut server.connect();
    client.run("create table log (tenant int, n int)");
    assert_eq!(client.run("copy log from stdin"), "copying");
    client.exchange(&[frame("d", b"1\t5\n"), frame("c", &[])].concat());
    let expected =
        ["cross-shard-write | 1 | copy log from stdin", "several-keys | 1 | copy log from stdin"];
    assert_eq!(client.report(), expected);
    server.stop();
}

#[test]
fn savepoints_can_count_as_transactions() {
    let server = TestServer::start();
    let client = &mut server.connect();
    let one_write = ["cross-shard-write | 1 | insert into t values ($1)"];
    let test = format!("begin; {} rollback", insert_in_savepoints(21..29));
    run_script(client, &test);
    assert_eq!(client.report(), one_write);

    run_script(client, &format!("reset shardlab.report; set shardlab.savepoints = 1; {test}"));
    assert_eq!(client.report(), [""; 0]);
    let two_keys = "savepoint s; insert into t values (21); insert into t values (22); release s";
    run_script(client, &format!("begin; {two_keys}; {} rollback", insert_in_savepoints(23..25)));
    assert_eq!(client.report(), one_write);

    // A block that commits is no test's wrapper.
    run_script(
        client,
        &format!("reset shardlab.report; begin; {} commit", insert_in_savepoints(21..23)),
    );
    assert_eq!(client.report(), one_write);
    client.run("set shardlab.savepoints = many");
    assert_eq!(client.run("begin"), "22023, idle");
    server.stop();
}

#[test]
fn a_block_that_is_open_when_the_server_stops_is_counted() {
    let server = TestServer::start();
    let client = &mut server.connect();
    run_script(client, "set shardlab.savepoints = 1; begin; select * from t");
    assert!(server.stop().contains("Scatter: 1 of 1"));
}

#[test]
fn a_statement_that_the_analysis_cannot_read_is_listed_or_rejected() {
    let server = TestServer::start();
    let client = &mut server.connect();
    // The parser limits the depth of each view, but not that of their expansion.
    let nested = |inner: &str| format!("{}{inner}{}", "abs(".repeat(70), ")".repeat(70));
    client.run(&format!("create view v as select {} as m from t", nested("n")));
    let unreadable = format!("select {}", nested("(select max(m) from v)"));
    assert_eq!(client.run(&unreadable), "0, SELECT 1, idle");
    assert!(client.report()[0].starts_with("not-analyzed | 1 | select abs("));
    client.run("set scatter = off");
    assert_eq!(client.exchange(&query(&unreadable)), "2F003, idle");
    assert!(client.details.contains("cannot be analyzed"), "{}", client.details);
    server.stop();
}

#[test]
fn the_printed_report_lists_each_statement_once() {
    let server = TestServer::start();
    let client = &mut server.connect();
    run_script(
        client,
        "select * from t where id + 0 in (1, 2); select * from t  where id + 0 in (1, 2, 3);
         select n from t where id = 1",
    );
    client.run("delete from t where id = 1; delete from t where id = 2");
    client.run("copy t to stdout");
    let expected = "\
One shard: 3 of 6 statements

Refused: 1 of 6
  1 call
    copy t to stdout
    COPY TO is not supported (SQLSTATE 0A000)

Scatter: 2 of 6
  2 calls
    select * from t where id + $1 in ($2, $3)
    Without a value for t.id, it goes to every shard.
    Add t.id = ?, or run it on an analytics copy if it must cover all rows.

Transactions that write several shards: 1 of 4
  1 transaction
    delete from t where id = $1
    The written rows can be on different shards, so an atomic commit needs two phases.
    Give the rows one shard key, or commit each part by itself and make it safe to retry.
";
    assert_eq!(server.stop(), expected);
}
