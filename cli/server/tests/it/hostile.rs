//! One client must not leave the server unusable for the others.

use crate::harness::{TestServer, frame};
use shardlab_sql::limits::MAX_SESSION_OBJECTS;

#[test]
fn a_timeout_interrupts_a_write() {
    let server = TestServer::start();
    let mut client = server.connect();
    client.run("set statement_timeout = 20");
    assert_eq!(
        client.run("insert into t select i, 0 from generate_series(21, 500000) i"),
        "57014, idle"
    );
    assert_eq!(server.connect().run("select count(*) from t"), "20, SELECT 1, idle");
    server.stop();
}

#[test]
fn padding_and_json_count_toward_memory_limits() {
    let server = TestServer::start();
    let mut client = server.connect();
    client.run("create table wide (c char(10000000), a char(10000000)[], j jsonb)");
    client.run("insert into wide (c, j) values ('x', to_jsonb(repeat('x', 1000000)))");
    assert_eq!(client.run("update wide set a = array_fill('x'::text, array[9])"), "53200, idle");
    assert_eq!(
        client.run("select length(row(c, c, c, c, c, c, c)::text) from wide"),
        "53200, idle"
    );
    let rows = "from wide, generate_series(1, 50000) i";
    assert_eq!(client.run(&format!("select j || to_jsonb(i) {rows}")), "53200, idle");
    // Counting keeps no document, so it is stopped by the limit on work instead.
    assert_eq!(client.run(&format!("select count(j || to_jsonb(i)) {rows}")), "53400, idle");
    server.stop();
}

#[test]
fn temporary_tables_are_dropped_after_other_transactions_end() {
    let server = TestServer::start();
    let (mut owner, mut other) = (server.connect(), server.connect());
    owner.run("create temp table scratch (n int)");
    other.run("begin; delete from t");
    assert_eq!(owner.exchange(&frame("X", b"")), "closed");
    other.run("commit");
    assert_eq!(other.run("create temp table scratch (n int)"), "CREATE TABLE, idle");
    server.stop();
}

#[test]
fn suspended_portals_share_one_memory_budget() {
    let server = TestServer::start();
    let mut client = server.connect();
    // The result is charged 110 MB, but is cheap to compute, because its rows share one value.
    let large = "select s from (select '' s union all \
                 select repeat('x', 1000000) from generate_series(1, 110)) q";
    client.run("begin");
    client.send(&frame("P", format!("\0{large}\0\0\0").as_bytes()));
    let mut fetch_one_row = |portal: &str| {
        let bind = frame("B", format!("{portal}\0\0\0\0\0\0\0\0").as_bytes());
        let execute = frame("E", format!("{portal}\0\0\0\0\x01").as_bytes());
        client.exchange(&[bind, execute, frame("S", &[])].concat())
    };
    for portal in ["a", "b", "c", "d"] {
        assert!(fetch_one_row(portal).ends_with("suspended, in block"));
    }
    assert_eq!(fetch_one_row("e"), "53200, failed");
    server.stop();
}

#[test]
fn the_unnamed_statement_and_portal_work_at_the_limit() {
    let server = TestServer::start();
    let mut client = server.connect();
    let parse = |name: &str, sql: &str| frame("P", format!("{name}\0{sql}\0\0\0").as_bytes());
    let bind = |name: &str| frame("B", format!("{name}\0{name}\0\0\0\0\0\0\0").as_bytes());
    let (execute, sync) = (frame("E", &[0; 5]), frame("S", &[]));
    client.run("begin");
    for number in 0..MAX_SESSION_OBJECTS {
        let name = number.to_string();
        client.send(&[parse(&name, ""), bind(&name)].concat());
    }
    let unnamed = [parse("", "select 7"), bind(""), execute, sync.clone()].concat();
    // The second round replaces the statement and the portal of the first.
    for _ in 0..2 {
        assert_eq!(client.exchange(&unnamed), "7, SELECT 1, in block");
    }
    assert_eq!(client.exchange(&[parse("extra", ""), sync].concat()), "54000, failed");
    server.stop();
}
