//! INSERT, UPDATE and DELETE across shards.
//!
//! A *layout* is a shard count with a sharding method. Expected rows are written as space-separated
//! values, with `-` for NULL.

use super::{assert_on_all_layouts, cluster, query_rows};
use shardlab_sql_value::Dialect;

const STOCK: &str = "
    CREATE TABLE stock (id INTEGER PRIMARY KEY, code TEXT UNIQUE, n INTEGER CHECK (n >= 0));
    INSERT INTO stock VALUES (1, 'a', 5), (2, 'b', 0), (3, NULL, 1), (4, NULL, 2);
";

#[test]
fn dml_gives_same_results_on_all_layouts() {
    assert_on_all_layouts(
        STOCK,
        "UPDATE stock SET n = n + 1 WHERE id > 1; SELECT id, n FROM stock ORDER BY id",
        &["1 5", "2 1", "3 2", "4 3"],
    );
    // Updating the shard key moves rows. Old keys are freed before new ones are checked.
    assert_on_all_layouts(
        STOCK,
        "UPDATE stock SET id = id + 1; SELECT id, code FROM stock ORDER BY id",
        &["2 a", "3 b", "4 -", "5 -"],
    );
    assert_on_all_layouts(
        STOCK,
        "DELETE FROM stock WHERE code IS NULL; SELECT count(*) FROM stock",
        &["2"],
    );
    assert_on_all_layouts(
        STOCK,
        "INSERT INTO stock SELECT id + 10, code || '!', n FROM stock; SELECT sum(id) FROM stock",
        &["60"],
    );
}

#[test]
fn constraint_violations_have_no_effect_on_any_shard() {
    let violations = [
        ("INSERT INTO stock VALUES (9, 'a', 1)", "(code)=(a)"),
        ("INSERT INTO stock VALUES (8, 'x', 1), (9, 'x', 1)", "(code)=(x)"),
        ("INSERT INTO stock VALUES (7, 'y', 1), (1, 'z', 1)", "(id)=(1)"),
        ("UPDATE stock SET code = 'q' WHERE id > 2", "(code)=(q)"),
        ("INSERT INTO stock VALUES (9, 'n', -1)", "violates check constraint"),
        ("INSERT INTO stock VALUES (NULL, 'n', 1)", "null value in column \"id\""),
    ];
    for shards in [1, 2, 5] {
        let mut cluster = cluster(shards, Dialect::Postgres);
        assert!(cluster.run(STOCK).is_ok());
        let before = query_rows(&mut cluster, "SELECT * FROM stock ORDER BY id");
        for (statement, expected) in violations {
            let error = cluster.run(statement).expect_err(statement);
            assert!(error.message.contains(expected), "{statement}: {}", error.message);
            // The failed statement must have no effect.
            assert_eq!(
                query_rows(&mut cluster, "SELECT * FROM stock ORDER BY id"),
                before,
                "{statement}"
            );
        }
        let do_nothing =
            "INSERT INTO stock VALUES (9, 'a', 1), (10, 'new', 1) ON CONFLICT DO NOTHING";
        assert_eq!(
            cluster.run(do_nothing).map(|replies| replies[0].command_tag.clone()),
            Ok("INSERT 1".into())
        );
    }
}

#[test]
fn unique_index_rejects_existing_duplicates() {
    let mut cluster = cluster(4, Dialect::Postgres);
    let setup =
        "CREATE TABLE t (a INTEGER, b INTEGER); INSERT INTO t VALUES (1, 7), (2, 7), (3, 8)";
    assert!(cluster.run(setup).is_ok());
    assert!(cluster.run("CREATE UNIQUE INDEX i ON t (b)").is_err());
    assert!(cluster.run("DELETE FROM t WHERE a = 2; CREATE UNIQUE INDEX i ON t (b)").is_ok());
    assert!(cluster.run("INSERT INTO t VALUES (5, 8)").is_err());
    assert!(cluster.run("DROP INDEX i; INSERT INTO t VALUES (5, 8)").is_ok());
}

#[test]
fn replace_deletes_across_shards() {
    for shards in [1, 3, 8] {
        let mut cluster = cluster(shards, Dialect::Sqlite);
        let setup = "CREATE TABLE t (id INTEGER PRIMARY KEY, code TEXT UNIQUE); \
                    INSERT INTO t VALUES (1, 'a'), (2, 'b'), (3, 'c'); \
                    REPLACE INTO t VALUES (1, 'c'), (9, 'b'), (10, 'b');";
        assert!(cluster.run(setup).is_ok());
        assert_eq!(query_rows(&mut cluster, "SELECT * FROM t ORDER BY id"), ["1 c", "10 b"]);
        assert_eq!(
            query_rows(&mut cluster, "INSERT INTO t (code) VALUES ('z'); SELECT max(id) FROM t"),
            ["11"]
        );
    }
}

#[test]
fn do_update_evaluates_nothing_for_a_skipped_row() {
    let sql = "INSERT INTO stock (id) VALUES (1), (2) ON CONFLICT (id)
        DO UPDATE SET n = 10 / stock.n WHERE stock.n <> 0 RETURNING id, n";
    assert_on_all_layouts(STOCK, sql, &["1 2"]);
}

#[test]
fn invalid_inserts_are_explained_and_lose_no_row() {
    let mut cluster = cluster(3, Dialect::Postgres);
    cluster.run(STOCK).unwrap();
    cluster.run("CREATE UNIQUE INDEX folded ON stock (lower(code))").unwrap();
    for (sql, expected) in [
        ("INSERT IGNORE INTO stock VALUES (1) ON DUPLICATE KEY UPDATE code = 'b'", "duplicate key"),
        ("REPLACE INTO stock VALUES (1) ON CONFLICT (id) DO UPDATE SET n = 1", "not supported"),
        ("INSERT INTO stock VALUES (1) ON CONFLICT (id) DO UPDATE SET n = true", "is of type"),
        ("INSERT INTO stock VALUES (1) ON CONFLICT (n) DO NOTHING", "index \"folded\""),
        ("INSERT INTO stock (id, n) VALUES (1)", "1 expression for"),
    ] {
        let error = cluster.run(sql).expect_err(sql).render(sql);
        assert!(error.contains(expected), "{error}");
    }
    assert_eq!(query_rows(&mut cluster, "SELECT count(*) FROM stock"), ["4"]);
}
