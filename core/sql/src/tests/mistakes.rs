//! Error messages, positions and hints.

use super::{cluster, said};
use crate::Dialect;

fn refused(text: &str, words: &[&str]) {
    let mut cluster = cluster(2, Dialect::Postgres);
    assert!(
        cluster
            .run("CREATE TABLE orders (id INTEGER PRIMARY KEY, amount INTEGER, status TEXT)")
            .is_ok()
    );
    let answer = said(&mut cluster, text).concat();
    for word in words {
        assert!(answer.contains(word), "{text}\n{answer}\nlacks {word}");
    }
}

#[test]
fn a_caret_stands_below_the_place() {
    let text = "SELECT id,\n       amuont\nFROM orders";
    let answer = said(
        &mut cluster(1, Dialect::Postgres),
        &alloc::format!("CREATE TABLE orders (id INTEGER, amount INTEGER); {text}"),
    );
    assert_eq!(
        answer,
        [
            "error: there is no column amuont\nline 2:        amuont\n               ^^^^^^\nhint: did you mean amount?"
        ]
    );
}

#[test]
fn what_was_meant_is_suggested() {
    refused("SELCT 1", &["a statement is expected", "did you mean SELECT?"]);
    refused("SELECT id FORM orders", &["did you mean FROM"]);
    refused("SELECT id FROM ordres", &["there is no table ordres", "did you mean orders?"]);
    refused("SELECT cuont(*) FROM orders", &["did you mean count?"]);
    refused("SELECT id FROM orders WHERE amount = 'five'", &["'five' is no integer"]);
    refused("SELECT id FROM orders WHERE status = 5", &["text and integer cannot be compared"]);
    refused("SELECT id FROM orders WHERE amount", &["a condition is true or false, not integer"]);
    refused("SELECT id, sum(amount) FROM orders", &["neither in GROUP BY nor in an aggregate"]);
    refused("SELECT id FROM orders WHERE sum(amount) > 5", &["cannot stand in WHERE", "HAVING"]);
    refused("SELECT status + 1 FROM orders", &["+ takes numbers, not text"]);
    refused("SELECT 1 / 0", &["division by zero"]);
    refused("SELECT 9223372036854775807 + 1", &["out of range"]);
    refused("SELECT 'open", &["this text has no end"]);
    refused(
        "SELECT (SELECT id FROM orders, generate_series(1, 2) UNION ALL VALUES (1), (2))",
        &["more than one row"],
    );
    refused("INSERT INTO orders VALUES (1, 2, 'a', 4)", &["3 values are wanted"]);
    refused("DROP VIEW orders", &["orders is a table", "DROP TABLE"]);
}
