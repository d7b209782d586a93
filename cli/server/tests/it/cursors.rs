//! Cursors as portals of the extended protocol. PostgreSQL 15 gives the same replies.

use crate::harness::{Client, TestServer, frame};

const DECLARE: &str =
    "begin; declare c cursor for select id as key from t where id < 4 order by id";

/// Sends the messages as one pipeline.
fn pipeline(client: &mut Client, messages: &[Vec<u8>]) -> String {
    client.exchange(&[messages.concat(), frame("S", &[])].concat())
}

fn parse(statement: &str, sql: &str) -> Vec<u8> {
    frame("P", format!("{statement}\0{sql}\0\0\0").as_bytes())
}

fn bind(portal: &str, statement: &str) -> Vec<u8> {
    frame("B", format!("{portal}\0{statement}\0\0\0\0\0\0\0").as_bytes())
}

fn describe(portal: &str) -> Vec<u8> {
    frame("D", format!("P{portal}\0").as_bytes())
}

fn execute(portal: &str, max_rows: u8) -> Vec<u8> {
    frame("E", &[portal.as_bytes(), &[0, 0, 0, 0, max_rows]].concat())
}

fn close(portal: &str) -> Vec<u8> {
    frame("C", format!("P{portal}\0").as_bytes())
}

#[test]
fn describe_execute_and_close_find_a_cursor() {
    let server = TestServer::start();
    let client = &mut server.connect();
    client.run(DECLARE);
    assert_eq!(pipeline(client, &[describe("c"), execute("c", 1)]), "1, suspended, in block");
    assert!(client.details.contains("key"), "{}", client.details);
    assert_eq!(client.run("fetch c"), "2, FETCH 1, in block");
    let twice = [execute("c", 0), execute("c", 5)];
    assert_eq!(pipeline(client, &twice), "3, SELECT 1, SELECT 0, in block");
    assert_eq!(pipeline(client, &[close("c"), describe("c")]), "34000, failed");
    server.stop();
}

#[test]
fn a_failed_block_can_only_close_a_cursor() {
    let server = TestServer::start();
    let client = &mut server.connect();
    client.run(&format!("{DECLARE}; savepoint s; select 1 / 0"));
    assert_eq!(pipeline(client, &[describe("c")]), "25P02, failed");
    assert_eq!(pipeline(client, &[execute("c", 0)]), "25P02, failed");
    assert_eq!(pipeline(client, &[close("c")]), "failed");
    assert_eq!(client.run("rollback to s; fetch c"), "ROLLBACK, 34000, failed");
    server.stop();
}

#[test]
fn cursors_and_portals_share_their_names() {
    let server = TestServer::start();
    let client = &mut server.connect();
    client.run(DECLARE);
    assert_eq!(pipeline(client, &[parse("", "select 1"), bind("c", "")]), "42P03, failed");
    client.run("rollback; begin");
    assert_eq!(pipeline(client, &[parse("", "select 1"), bind("c", "")]), "in block");
    assert_eq!(client.run("declare c cursor for select 2"), "42P03, failed");
    server.stop();
}

#[test]
fn only_a_cursor_with_hold_exists_outside_a_block() {
    let server = TestServer::start();
    let client = &mut server.connect();
    let run = |sql| [parse("", sql), bind("", ""), execute("", 0)];
    assert_eq!(pipeline(client, &run("declare c cursor for select 7")), "25P01, idle");
    let with_hold = run("declare c cursor with hold for select 7");
    assert_eq!(pipeline(client, &with_hold), "DECLARE CURSOR, idle");
    let lookup = "SELECT 1 FROM pg_catalog.pg_cursors WHERE name = 'c'";
    assert_eq!(client.run(lookup), "1, SELECT 1, idle");
    assert_eq!(pipeline(client, &[execute("c", 0), close("c")]), "7, SELECT 1, idle");
    assert_eq!(client.run(lookup), "SELECT 0, idle");
    server.stop();
}

#[test]
fn a_prepared_fetch_follows_a_new_cursor_of_the_same_name() {
    let server = TestServer::start();
    let client = &mut server.connect();
    client.run(DECLARE);
    assert_eq!(pipeline(client, &[parse("next", "fetch c")]), "in block");
    client.run("close c; declare c cursor for select 'x' as letter");
    let fetch = [bind("", "next"), describe(""), execute("", 0)];
    assert_eq!(pipeline(client, &fetch), "x, FETCH 1, in block");
    assert!(client.details.contains("letter"), "{}", client.details);
    server.stop();
}
