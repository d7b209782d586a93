//! Statements that common clients send unprompted, when they connect or migrate.

use crate::harness::{TestServer, frame};

const CHILD_TABLE: &str =
    "create table c (id int, constraint c_fk foreign key (id) references t deferrable)";

#[test]
fn the_statements_of_sequelize_prisma_and_django_run() {
    let server = TestServer::start();
    let mut client = server.connect();
    client.run(CHILD_TABLE);
    assert_eq!(client.run("SET TIME ZONE INTERVAL '+00:00' HOUR TO MINUTE"), "SET, idle");
    let qualified = r#"SELECT "public"."t"."id" FROM "public"."t" WHERE "public"."t"."id" = 3"#;
    assert_eq!(client.run(qualified), "3, SELECT 1, idle");
    assert_eq!(client.run("SET CONSTRAINTS c_fk IMMEDIATE"), "SET CONSTRAINTS, idle");
    assert!(client.details.contains("can only be used in transaction blocks"));
    server.stop();
}

#[test]
fn asyncpg_and_sequelize_can_look_for_types() {
    let server = TestServer::start();
    let mut client = server.connect();
    let jit = "SELECT current_setting('jit') AS cur, set_config('jit', 'off', false) AS new";
    assert!(client.run(jit).ends_with("SELECT 1, idle"));
    let types = "WITH ranges AS (  SELECT pg_range.rngtypid, pg_type.typname AS rngtypname, \
        pg_range.rngsubtype FROM pg_range, pg_type) SELECT * FROM ranges;";
    assert_eq!(client.run(types), "SELECT 0, idle");
    server.stop();
}

#[test]
fn the_mode_of_a_constraint_survives_ddl_in_its_block() {
    let server = TestServer::start();
    let mut client = server.connect();
    client.run(CHILD_TABLE);
    client.run("begin; set constraints c_fk deferred; create table u (id int)");
    assert_eq!(client.run("insert into c values (99)"), "INSERT 0 1, in block");
    assert_eq!(client.run("commit"), "23503, idle");
    server.stop();
}

#[test]
fn a_refusal_points_to_the_proxy() {
    let server = TestServer::start();
    for sql in [
        "SET intervalstyle = iso_8601",
        "SET TIME ZONE 'Europe/Berlin'",
        "SET TIME ZONE INTERVAL '+02:00' HOUR TO MINUTE",
        "SELECT oid, typarray FROM pg_type WHERE typname = 'hstore'",
        "CREATE DATABASE test_app",
        "CREATE SCHEMA IF NOT EXISTS drizzle",
        "CREATE FUNCTION f() RETURNS int LANGUAGE sql AS 'SELECT 1'",
        "SELECT table_name FROM information_schema.tables",
        "SELECT set_config('search_path', '', false)",
    ] {
        let mut client = server.connect();
        assert_eq!(client.run(sql), "0A000, idle", "{sql}");
        assert!(client.details.contains("`shardlab record`"), "{sql}: {}", client.details);
    }
    let mut client = server.open();
    let startup = frame("", b"\0\x03\0\0user\0test\0TimeZone\0Europe/Berlin\0\0");
    assert_eq!(client.exchange(&startup), "0A000, closed");
    assert!(client.details.contains("`shardlab record`"), "{}", client.details);
    server.stop();
}
