//! The shards that a statement touches, the rows that it processes, and the planner's estimates.

use super::{cluster, query_rows};
use shardlab_sql::{Cluster, Reply};
use shardlab_sql_value::Dialect;

/// Each of the 8 shards has 10 values of `k`, and each value has 10 rows.
const TENANTS: &str = "
    CREATE TABLE t (k BIGINT, id INT, v INT, PRIMARY KEY (k, id))
        SHARD BY RANGE (k) AT (10, 20, 30, 40, 50, 60, 70);
    CREATE TABLE u (k INT, id INT, PRIMARY KEY (k, id)) SHARD BY RANGE (k) AT (10, 20, 30, 40, 50, 60, 71);
    INSERT INTO t SELECT i / 10, i % 10, 0 FROM generate_series(0, 799) i;
    INSERT INTO u SELECT k, id FROM t";

fn run(cluster: &mut Cluster, sql: &str) -> Reply {
    let mut replies = cluster.run(sql).unwrap_or_else(|error| panic!("{}", error.render(sql)));
    replies.pop().unwrap_or_default()
}

fn loaded(setup: &str) -> Cluster {
    let mut cluster = cluster(8, Dialect::Postgres);
    run(&mut cluster, setup);
    cluster
}

fn rows_processed(cluster: &mut Cluster, sql: &str) -> u64 {
    let before = cluster.rows_processed;
    run(cluster, sql);
    cluster.rows_processed - before
}

/// The tables of `TENANTS` are not co-located, so each must be pruned by a filter of its own.
fn assert_routed(cluster: &mut Cluster, sql: &str, shards: &str, row_count: usize) {
    let plan = query_rows(cluster, &format!("EXPLAIN {sql}")).join("\n");
    let mut gathers = plan.lines().filter(|line| line.contains("Gather (")).peekable();
    assert!(gathers.peek().is_some(), "{sql}\n{plan}");
    assert!(gathers.all(|line| line.contains(&format!("from {shards} ("))), "{sql}\n{plan}");
    let reply = run(&mut cluster.clone(), sql);
    assert!(reply.command_tag.ends_with(&format!(" {row_count}")), "{sql}: {}", reply.command_tag);
}

#[test]
fn reads_and_writes_are_routed_by_any_form_of_the_key() {
    let mut cluster = loaded(TENANTS);
    for (condition, shards, row_count) in [
        ("k = '11'::bigint", "s1", 10),
        ("k::bigint = 10::bigint + 1", "s1", 10),
        ("k = coalesce(NULL::bigint, 11, k)", "s1", 10),
        ("k IS NOT DISTINCT FROM 11", "s1", 10),
        ("11::bigint IS NULL OR k = 11::bigint", "s1", 10),
        ("NULL::bigint IS NULL OR k = NULL::bigint", "all shards", 800),
        ("CASE WHEN 11::bigint IS NULL THEN true ELSE k = 11 END", "s1", 10),
        ("k = ANY ('{11, 21}')", "s1, s2", 20),
        ("k = ANY (ARRAY[11, 21]::bigint[])", "s1, s2", 20),
        ("(k, id) IN ((11, 1), (21, 2))", "s1, s2", 2),
        ("k = id AND id = 3", "s0", 1),
        ("k = (SELECT 11::bigint)", "s1", 10),
        ("k IN (VALUES (11), (21))", "s1, s2", 20),
        ("k IN (SELECT unnest('{11, 21}'::bigint[]))", "s1, s2", 20),
        ("k IN (SELECT k FROM u WHERE k = 11)", "s1", 10),
        ("k = 11 AND k IN (SELECT k FROM u)", "s1", 10),
        ("k = 11 AND id = (SELECT max(id) FROM u WHERE u.k = t.k)", "s1", 1),
        (
            "k IN (11, 21) AND NOT EXISTS (SELECT 1 FROM u WHERE u.k = t.k AND u.id > t.id)",
            "s1, s2",
            2,
        ),
        ("EXISTS (SELECT 1 FROM u WHERE u.k = t.k AND u.k = 11)", "s1", 10),
    ] {
        for command in ["SELECT * FROM t", "UPDATE t SET v = 1", "DELETE FROM t"] {
            assert_routed(&mut cluster, &format!("{command} WHERE {condition}"), shards, row_count);
        }
    }
}

#[test]
fn key_values_pass_through_joins() {
    let mut cluster = loaded(TENANTS);
    for (sql, shards, row_count) in [
        ("SELECT * FROM t JOIN u USING (k, id) WHERE u.k IN (11, 21)", "s1, s2", 20),
        ("SELECT * FROM t JOIN u USING (k, id) WHERE t.k = 11 OR t.k = 21", "s1, s2", 20),
        ("SELECT * FROM t LEFT JOIN u USING (k, id) WHERE t.k = 11", "s1", 10),
        ("SELECT * FROM t FULL JOIN u ON t.k = u.k AND t.k = 11", "all shards", 1680),
        (
            "WITH a AS (SELECT * FROM t WHERE k = 11 LIMIT 2) SELECT * FROM a JOIN u USING (k)",
            "s1",
            20,
        ),
        ("SELECT * FROM (VALUES (11), (21)) x (k) LEFT JOIN t USING (k)", "s1, s2", 20),
        ("SELECT * FROM unnest('{11, 21}'::bigint[]) x (k) JOIN t USING (k)", "s1, s2", 20),
        ("UPDATE t SET v = n FROM (VALUES (11::bigint, 1)) x (k, n) WHERE t.k = x.k", "s1", 10),
        ("DELETE FROM t USING (VALUES ('11')) x (k) WHERE t.k = x.k::bigint", "s1", 10),
        ("DELETE FROM t USING u WHERE t.k = u.k AND u.k IN (11, 12)", "s1", 20),
        ("SELECT (SELECT count(*) FROM u WHERE u.k = t.k) FROM t WHERE k = 11", "s1", 10),
        (
            "SELECT * FROM t, LATERAL (SELECT id FROM u WHERE k = t.k LIMIT 1) x WHERE k = 11",
            "s1",
            10,
        ),
        ("SELECT * FROM (SELECT k, rank() OVER (PARTITION BY k) FROM t) x WHERE k = 11", "s1", 10),
    ] {
        assert_routed(&mut cluster, sql, shards, row_count);
    }
}

#[test]
fn join_on_a_disjunction_filters_its_inputs() {
    let mut cluster = loaded("CREATE TABLE t AS SELECT i a, i b FROM generate_series(1, 1000) i");
    let sql = "SELECT * FROM t x JOIN t y ON (x.a = 1 AND y.a = 2) OR (x.b = 3 AND y.b = 4)";
    let reply = run(&mut cluster, sql);
    assert_eq!((reply.rows.len(), reply.traffic.rows), (2, 4));
}

#[test]
fn foreign_key_checks_read_only_the_referenced_rows() {
    let mut cluster = loaded(
        "CREATE TABLE p (a INT, b INT, PRIMARY KEY (a, b));
         CREATE TABLE c (b INT, a INT, FOREIGN KEY (b, a) REFERENCES p (b, a));
         INSERT INTO p SELECT 1, i FROM generate_series(1, 2000) i",
    );
    // Each row is written, and its parent is read and locked.
    for count in [1, 100, 2000] {
        let sql = format!("INSERT INTO c SELECT i, 1 FROM generate_series(1, {count}) i");
        assert_eq!(rows_processed(&mut cluster, &sql), 3 * count);
    }
    let error = cluster.run("INSERT INTO c SELECT i, 1 FROM generate_series(1, 2001) i");
    assert_eq!(
        error.map_err(|error| error.state),
        Err(shardlab_sql_value::SqlState::ForeignKeyViolation)
    );
}

#[test]
fn foreign_key_checks_look_up_uncommitted_parents() {
    let mut cluster = loaded(
        "CREATE TABLE p (id INT PRIMARY KEY); CREATE TABLE c (id INT REFERENCES p);
         BEGIN; INSERT INTO p SELECT i FROM generate_series(1, 1000) i",
    );
    assert_eq!(rows_processed(&mut cluster, "INSERT INTO c VALUES (7)"), 3);
}

#[test]
fn analyze_estimates_skewed_columns() {
    let mut cluster = loaded(
        "CREATE TABLE t (id INT, status TEXT, n INT) SHARD BY RANGE (id) AT (1000, 2000);
         INSERT INTO t SELECT i, CASE i % 10 WHEN 0 THEN 's' || i % 500 WHEN 1 THEN NULL ELSE 'done' END,
             i * i FROM generate_series(1, 6000) i;
         ANALYZE",
    );
    for condition in [
        "status = 'done'",
        "status <> 'done'",
        "status IN ('done', 's10')",
        "status IS NOT NULL AND n < 1000000",
        "n >= 9000000 AND n < 16000000",
        "id BETWEEN 1100 AND 1900",
    ] {
        let sql = format!("SELECT * FROM t WHERE {condition}");
        let plan = query_rows(&mut cluster, &format!("EXPLAIN {sql}")).join("\n");
        let estimate =
            plan.split(['=', ')']).nth(1).and_then(|number| number.parse::<usize>().ok());
        let actual = run(&mut cluster, &sql).rows.len();
        assert!(
            estimate.is_some_and(|estimate| estimate.abs_diff(actual) < actual / 8),
            "{actual}\n{plan}"
        );
    }
}

#[test]
fn large_transaction_sees_its_latest_writes() {
    let setup = "CREATE TABLE t (id INT PRIMARY KEY); BEGIN;
        INSERT INTO t SELECT i FROM generate_series(1, 100) i;
        DELETE FROM t WHERE id > 90; SAVEPOINT s; DELETE FROM t WHERE id > 80; ROLLBACK TO s;
        INSERT INTO t VALUES (95); UPDATE t SET id = 0 WHERE id = 1";
    super::assert_on_all_layouts(setup, "SELECT count(*), min(id), max(id) FROM t", &["91 0 95"]);
}
