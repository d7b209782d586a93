//! Shard pruning, pushdown and EXPLAIN.
//!
//! `shop` has four shards. A table without `SHARD BY` is hashed on its primary key, and a
//! `REFERENCE` table is copied to every shard. `traffic` counts what a statement sent over the
//! network. `assert_on_all_layouts` repeats a query for several shard counts and shardings.

use super::{cluster, query_rows};
use shardlab_sql::{Cluster, Reply};
use shardlab_sql_value::Dialect;

const SHOP: &str = "
    CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT, country TEXT);
    CREATE TABLE orders (id INTEGER, user_id INTEGER, amount INTEGER) SHARD BY HASH (user_id);
    CREATE TABLE items (id INTEGER PRIMARY KEY, order_id INTEGER);
    CREATE TABLE countries (code TEXT, label TEXT) SHARD BY REFERENCE;
    CREATE TABLE days (day INTEGER, n INTEGER) SHARD BY RANGE (day) AT (10, 20, 30);
    CREATE TABLE places (region TEXT, n INTEGER) SHARD BY LIST (region) IN (('eu', 'uk'), ('us'), ('jp'));
    INSERT INTO users SELECT i, 'u' || i, CASE WHEN i % 2 = 0 THEN 'de' ELSE 'fr' END FROM generate_series(1, 100) AS i;
    INSERT INTO orders SELECT i, i % 100 + 1, i FROM generate_series(1, 1000) AS i;
    INSERT INTO items SELECT i, i % 1000 + 1 FROM generate_series(1, 1000) AS i;
    INSERT INTO countries VALUES ('de', 'Germany'), ('fr', 'France');
    INSERT INTO days SELECT i % 40, i FROM generate_series(1, 400) AS i;
    INSERT INTO places VALUES ('eu', 1), ('uk', 2), ('us', 3), ('jp', 4), ('br', 5), (NULL, 6);
";

fn shop() -> Cluster {
    let mut cluster = cluster(4, Dialect::Postgres);
    cluster.run(SHOP).unwrap_or_else(|error| panic!("{}", error.render(SHOP)));
    cluster
}

fn last_reply(cluster: &mut Cluster, sql: &str) -> Reply {
    let replies = cluster.run(sql).unwrap_or_else(|error| panic!("{}", error.render(sql)));
    replies.into_iter().last().unwrap_or_default()
}

#[test]
fn shards_are_pruned() {
    let mut cluster = shop();
    for (from_clause, expected_shards) in [
        ("users WHERE id = 7", 1),
        ("users WHERE 7 = id AND name <> 'x'", 1),
        ("users WHERE id IN (7, 7)", 1),
        ("users WHERE id = 3 + 4", 1),
        ("users WHERE id = NULL", 0),
        ("users WHERE id = 7 AND id = 8", 0),
        ("users WHERE name = 'u7'", 4),
        ("users WHERE id > 7", 4),
        ("users WHERE id = 7 OR name = 'u8'", 4),
        ("days WHERE day < 5", 1),
        ("days WHERE day BETWEEN 12 AND 25", 2),
        ("days WHERE day >= 20", 2),
        ("days WHERE day BETWEEN 25 AND 12", 0),
        ("places WHERE region = 'uk'", 1),
        ("places WHERE region IN ('eu', 'jp')", 2),
        ("places WHERE region IS NULL", 1),
        ("countries", 1),
    ] {
        let result = last_reply(&mut cluster, &format!("SELECT * FROM {from_clause}"));
        // Each contacted shard accounts for one request and one response.
        assert_eq!(result.traffic.messages, 2 * expected_shards, "{from_clause}");
    }
}

#[test]
fn work_is_pushed_down() {
    let mut cluster = shop();
    for (query, rows_transferred) in [
        // One partial sum per shard.
        ("SELECT sum(amount) FROM orders", 4),
        // Grouping by the shard key: each group is aggregated on one shard.
        ("SELECT user_id, sum(amount) FROM orders GROUP BY user_id", 100),
        // The first three of each shard.
        ("SELECT id FROM orders ORDER BY amount DESC LIMIT 3", 12),
        // Both countries from each shard.
        ("SELECT DISTINCT country FROM users", 8),
        // Co-located joins.
        ("SELECT count(*) FROM users u JOIN orders o ON o.user_id = u.id", 4),
        ("SELECT count(*) FROM users u JOIN countries c ON c.code = u.country", 4),
        (
            "SELECT count(*) FROM users u WHERE EXISTS (SELECT 1 FROM orders o WHERE o.user_id = u.id)",
            4,
        ),
        // Not co-located: the 100 users are gathered and sent to all 4 shards, which return one
        // partial sum each.
        ("SELECT sum(amount) FROM orders o JOIN users u ON u.id = o.id", 504),
        // Only this user's 10 orders.
        ("SELECT count(*) OVER (PARTITION BY user_id) FROM orders WHERE user_id = 3", 10),
    ] {
        assert_eq!(last_reply(&mut cluster, query).traffic.rows, rows_transferred, "{query}");
    }
}

#[test]
fn explain_lists_rejected_alternatives() {
    let mut cluster = shop();
    let query =
        "EXPLAIN SELECT u.name FROM users u JOIN orders o ON o.user_id = u.id WHERE u.id = 5";
    let lines = query_rows(&mut cluster, query).join("\n");
    assert!(lines.contains("1 of 4"), "{lines}");
    let query = "EXPLAIN SELECT count(*) FROM orders o JOIN items i ON i.order_id = o.id";
    let lines = query_rows(&mut cluster, query).join("\n");
    assert!(lines.contains("Rejected: ") && lines.contains("chosen plan: bytes="), "{lines}");
    // Planning is deterministic: an identical cluster gives the same output.
    let second_plan: String = query_rows(&mut shop(), query).join("\n");
    assert_eq!(lines, second_plan);
}

// Dropping `x` shifts the indexed columns. The last transaction stays open, so the queries run
// inside it and see its update.
#[test]
fn covering_index_is_maintained_and_allows_index_only_scans() {
    let setup =
        "CREATE TABLE u (id INTEGER PRIMARY KEY, x INTEGER, email TEXT, name TEXT, age INTEGER);
        INSERT INTO u SELECT i, 0, 'e' || i, 'n' || i, i % 50 FROM generate_series(1, 300) i;
        CREATE UNIQUE INDEX by_email ON u (email) INCLUDE (name) GLOBAL;
        ALTER TABLE u DROP COLUMN x;
        UPDATE u SET name = 'new' WHERE email = 'e7';
        DELETE FROM u WHERE email = 'e8';
        BEGIN; UPDATE u SET name = 'undone' WHERE id = 9; ROLLBACK;
        BEGIN; UPDATE u SET name = 'open' WHERE id = 10";
    let from_clause = "FROM u WHERE email IN ('e7', 'e8', 'e9', 'e10') ORDER BY name";
    super::assert_on_all_layouts(
        setup,
        &format!("SELECT name {from_clause}"),
        &["n9", "new", "open"],
    );
    super::assert_on_all_layouts(setup, &format!("SELECT age {from_clause}"), &["9", "7", "10"]);
    let mut cluster = super::cluster(8, shardlab_sql_value::Dialect::Postgres);
    cluster.run(setup).expect("setup should succeed");
    for (query, is_index_only) in [
        ("SELECT id, name FROM u WHERE email = 'e7'", true),
        ("SELECT name FROM u WHERE email = 'e7' AND age = 7", false),
        ("SELECT * FROM u WHERE email = 'e7'", false),
        ("DELETE FROM u WHERE email = 'e7'", false),
    ] {
        let plan = super::query_rows(&mut cluster, &format!("EXPLAIN {query}")).join("\n");
        assert!(
            plan.contains("by_email") && plan.contains("index only") == is_index_only,
            "{plan}"
        );
    }
}

#[test]
fn merge_of_sorted_shards_matches_full_sort() {
    let setup = "CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER);
        INSERT INTO t SELECT i, nullif(i * 7 % 10, 0) FROM generate_series(1, 200) i";
    let query = "SELECT n, id FROM t ORDER BY n DESC, id DESC LIMIT 4 OFFSET 18";
    // NULL is printed as `-`. The 20 NULLs sort first, so the offset leaves two of them.
    super::assert_on_all_layouts(setup, query, &["- 20", "- 10", "9 197", "9 187"]);
    super::assert_on_all_layouts(
        setup,
        "SELECT id FROM t WHERE id > 198 ORDER BY id LIMIT 9",
        &["199", "200"],
    );
}
