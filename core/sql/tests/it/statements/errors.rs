//! Error messages, positions and hints.

use super::{cluster, query_rows};
use shardlab_sql_value::Dialect;

fn assert_error(sql: &str, fragments: &[&str]) {
    let shard_count = 2;
    let mut cluster = cluster(shard_count, Dialect::Postgres);
    assert!(
        cluster
            .run("CREATE TABLE orders (id INTEGER PRIMARY KEY, amount INTEGER, status TEXT)")
            .is_ok()
    );
    let output = query_rows(&mut cluster, sql).concat();
    for fragment in fragments {
        assert!(output.contains(fragment), "{sql}\n{output}\ndoes not contain: {fragment}");
    }
}

#[test]
fn caret_marks_error_span() {
    let sql = "SELECT id,\n       amuont\nFROM orders";
    let output = query_rows(
        &mut cluster(1, Dialect::Postgres),
        &format!("CREATE TABLE orders (id INTEGER, amount INTEGER); {sql}"),
    );
    assert_eq!(
        output,
        [
            "error: column \"amuont\" does not exist (SQLSTATE 42703)\nline 2:        amuont\n               ^^^^^^\nhint: did you mean \"amount\"?"
        ]
    );
}

#[test]
fn errors_have_messages_and_hints() {
    assert_error("SELCT 1", &["expected a statement", "did you mean \"SELECT\"?"]);
    assert_error("SELECT id FORM orders", &["did you mean FROM"]);
    assert_error(
        "SELECT id FROM ordres",
        &["relation \"ordres\" does not exist", "did you mean \"orders\"?"],
    );
    assert_error("SELECT cuont(*) FROM orders", &["did you mean \"count\"?"]);
    assert_error(
        "SELECT id FROM orders WHERE amount = 'five'",
        &["invalid input syntax for type integer: \"five\""],
    );
    assert_error("SELECT id FROM orders WHERE status = 5", &["cannot compare text with integer"]);
    assert_error(
        "SELECT id FROM orders WHERE amount",
        &["condition must be type boolean, not type integer"],
    );
    assert_error("SELECT id, sum(amount) FROM orders", &["must appear in the GROUP BY clause"]);
    assert_error(
        "SELECT id FROM orders WHERE sum(amount) > 5",
        &["not allowed in WHERE", "HAVING"],
    );
    assert_error("SELECT status + 1 FROM orders", &["operator + does not exist for type text"]);
    assert_error("SELECT 1 / 0", &["division by zero"]);
    assert_error("SELECT 9223372036854775807 + 1", &["out of range"]);
    assert_error("SELECT 'open", &["unterminated quoted string"]);
    assert_error(
        "SELECT (SELECT id FROM orders, generate_series(1, 2) UNION ALL VALUES (1), (2))",
        &["more than one row"],
    );
    assert_error(
        "INSERT INTO orders VALUES (1, 2, 'a', 4)",
        &["4 expressions for 3 target columns"],
    );
    assert_error("DROP VIEW orders", &["\"orders\" is not a view", "DROP TABLE"]);
}

#[test]
fn input_that_would_be_misread_is_refused() {
    assert_error("DELETE FROM orders ORDER BY 1 LIMIT 1", &["ORDER BY a position"]);
    assert_error("WITH orders AS (SELECT 1) DELETE FROM orders LIMIT 1", &["rename the WITH"]);
    assert_error("SELECT make_interval(days => 2, 3)", &["cannot follow named argument"]);
    assert_error("ALTER SEQUENCE s RESTART +1.5", &["expected an integer"]);
    assert_error("SELECT 'ab' LIKE 'a%' ESCAPE '%'", &["must not end with escape"]);
    assert_error("SELECT 'a\0b'", &["invalid byte sequence"]);
    assert_error("CREATE TYPE e AS ENUM ('a'); SELECT 'a '::bpchar::e", &["enum e: \"a \""]);
}
