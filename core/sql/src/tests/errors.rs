//! Error messages, positions and hints.

use super::{cluster, query_rows};
use crate::Dialect;

fn assert_error(text: &str, fragments: &[&str]) {
    let mut cluster = cluster(2, Dialect::Postgres);
    assert!(
        cluster
            .run("CREATE TABLE orders (id INTEGER PRIMARY KEY, amount INTEGER, status TEXT)")
            .is_ok()
    );
    let output = query_rows(&mut cluster, text).concat();
    for fragment in fragments {
        assert!(output.contains(fragment), "{text}\n{output}\nlacks {fragment}");
    }
}

#[test]
fn caret_marks_error_span() {
    let text = "SELECT id,\n       amuont\nFROM orders";
    let output = query_rows(
        &mut cluster(1, Dialect::Postgres),
        &alloc::format!("CREATE TABLE orders (id INTEGER, amount INTEGER); {text}"),
    );
    assert_eq!(
        output,
        [
            "error: there is no column amuont\nline 2:        amuont\n               ^^^^^^\nhint: did you mean amount?"
        ]
    );
}

#[test]
fn errors_have_messages_and_hints() {
    assert_error("SELCT 1", &["a statement is expected", "did you mean SELECT?"]);
    assert_error("SELECT id FORM orders", &["did you mean FROM"]);
    assert_error("SELECT id FROM ordres", &["there is no table ordres", "did you mean orders?"]);
    assert_error("SELECT cuont(*) FROM orders", &["did you mean count?"]);
    assert_error("SELECT id FROM orders WHERE amount = 'five'", &["'five' is no integer"]);
    assert_error(
        "SELECT id FROM orders WHERE status = 5",
        &["text and integer cannot be compared"],
    );
    assert_error(
        "SELECT id FROM orders WHERE amount",
        &["a condition is true or false, not integer"],
    );
    assert_error(
        "SELECT id, sum(amount) FROM orders",
        &["neither in GROUP BY nor in an aggregate"],
    );
    assert_error(
        "SELECT id FROM orders WHERE sum(amount) > 5",
        &["cannot stand in WHERE", "HAVING"],
    );
    assert_error("SELECT status + 1 FROM orders", &["+ takes numbers, not text"]);
    assert_error("SELECT 1 / 0", &["division by zero"]);
    assert_error("SELECT 9223372036854775807 + 1", &["out of range"]);
    assert_error("SELECT 'open", &["this text has no end"]);
    assert_error(
        "SELECT (SELECT id FROM orders, generate_series(1, 2) UNION ALL VALUES (1), (2))",
        &["more than one row"],
    );
    assert_error("INSERT INTO orders VALUES (1, 2, 'a', 4)", &["3 values are wanted"]);
    assert_error("DROP VIEW orders", &["orders is a table", "DROP TABLE"]);
}
