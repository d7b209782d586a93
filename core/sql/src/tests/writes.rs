//! INSERT, UPDATE and DELETE across shards.

use super::{cluster, everywhere, said};
use crate::Dialect;

const STOCK: &str = "
    CREATE TABLE stock (id INTEGER PRIMARY KEY, code TEXT UNIQUE, n INTEGER CHECK (n >= 0));
    INSERT INTO stock VALUES (1, 'a', 5), (2, 'b', 0), (3, NULL, 1), (4, NULL, 2);
";

#[test]
fn rows_change_and_move() {
    everywhere(
        STOCK,
        "UPDATE stock SET n = n + 1 WHERE id > 1; SELECT id, n FROM stock ORDER BY id",
        &["1 5", "2 1", "3 2", "4 3"],
    );
    // Updating the shard key moves rows. Old keys are freed before new ones are checked.
    everywhere(
        STOCK,
        "UPDATE stock SET id = id + 1; SELECT id, code FROM stock ORDER BY id",
        &["2 a", "3 b", "4 -", "5 -"],
    );
    everywhere(STOCK, "DELETE FROM stock WHERE code IS NULL; SELECT count(*) FROM stock", &["2"]);
    everywhere(
        STOCK,
        "INSERT INTO stock SELECT id + 10, code || '!', n FROM stock; SELECT sum(id) FROM stock",
        &["60"],
    );
}

#[test]
fn what_must_be_unique_is_so_on_all_shards() {
    let refused = [
        ("INSERT INTO stock VALUES (9, 'a', 1)", "code = a"),
        ("INSERT INTO stock VALUES (8, 'x', 1), (9, 'x', 1)", "code = x"),
        ("INSERT INTO stock VALUES (7, 'y', 1), (1, 'z', 1)", "id = 1"),
        ("UPDATE stock SET code = 'q' WHERE id > 2", "code = q"),
        ("INSERT INTO stock VALUES (9, 'n', -1)", "allows no such row"),
        ("INSERT INTO stock VALUES (NULL, 'n', 1)", "id must have a value"),
    ];
    for shards in [1, 2, 5] {
        let mut cluster = cluster(shards, Dialect::Postgres);
        assert!(cluster.run(STOCK).is_ok());
        let before = said(&mut cluster, "SELECT * FROM stock ORDER BY id");
        for (statement, why) in refused {
            let problem = cluster.run(statement).expect_err(statement);
            assert!(problem.message.contains(why), "{statement}: {}", problem.message);
            // All or nothing.
            assert_eq!(
                said(&mut cluster, "SELECT * FROM stock ORDER BY id"),
                before,
                "{statement}"
            );
        }
        let left_out =
            "INSERT INTO stock VALUES (9, 'a', 1), (10, 'new', 1) ON CONFLICT DO NOTHING";
        assert_eq!(cluster.run(left_out).map(|it| it[0].done.clone()), Ok("INSERT 1".into()));
    }
}

#[test]
fn an_index_that_cannot_be_unique_is_refused() {
    let mut cluster = cluster(4, Dialect::Postgres);
    let made = "CREATE TABLE t (a INTEGER, b INTEGER); INSERT INTO t VALUES (1, 7), (2, 7), (3, 8)";
    assert!(cluster.run(made).is_ok());
    assert!(cluster.run("CREATE UNIQUE INDEX i ON t (b)").is_err());
    assert!(cluster.run("DELETE FROM t WHERE a = 2; CREATE UNIQUE INDEX i ON t (b)").is_ok());
    assert!(cluster.run("INSERT INTO t VALUES (5, 8)").is_err());
    assert!(cluster.run("DROP INDEX i; INSERT INTO t VALUES (5, 8)").is_ok());
}

#[test]
fn a_replaced_row_is_gone_wherever_it_was() {
    for shards in [1, 3, 8] {
        let mut cluster = cluster(shards, Dialect::Sqlite);
        let made = "CREATE TABLE t (id INTEGER PRIMARY KEY, code TEXT UNIQUE); \
                    INSERT INTO t VALUES (1, 'a'), (2, 'b'), (3, 'c'); \
                    REPLACE INTO t VALUES (1, 'c'), (9, 'b'), (10, 'b');";
        assert!(cluster.run(made).is_ok());
        assert_eq!(said(&mut cluster, "SELECT * FROM t ORDER BY id"), ["1 c", "10 b"]);
        assert_eq!(
            said(&mut cluster, "INSERT INTO t (code) VALUES ('z'); SELECT max(id) FROM t"),
            ["11"]
        );
    }
}
