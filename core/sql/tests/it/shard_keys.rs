//! Pruning and co-location with composite keys, subpartitions, partial indexes and rewrites.
//!
//! `reply` runs SQL and returns its result, whose `traffic` counts the messages and rows sent
//! between nodes. `rows` returns only the rows, as text with NULL as the empty string.

use shardlab_sql::{Cluster, SqlState};
use shardlab_sql_import::import_schema;
use shardlab_testkit_sql::{cluster, reply, rows};

/// Six shards with a table of all pairs of digits.
fn digit_pair_cluster(sharding: &str) -> Cluster {
    cluster(
        6,
        &format!(
            "create table t (a int, b int, n int, primary key (a, b)) shard by {sharding};
        insert into t select i / 10, i % 10, i from generate_series(0, 99) as i"
        ),
    )
}

/// Five split points, giving six ranges. A point with one value lies before all keys with that `a`.
const RANGES: &str = "range (a, b) at ((2), (4, 3), (4, 7), (5), (8))";
/// Three list partitions (the third holds unlisted values), each hashed over two shards.
const SUBPARTITIONS: &str = "list (a) in ((0, 1), (2)) subpartition by hash (b) subpartitions 2";

#[test]
fn predicates_prune_shards() {
    for (sharding, filter, expected_rows, expected_shards) in [
        ("hash (a, b)", "b = 2 and a = 1", 1, 1),
        ("hash (a, b)", "(a, b) = (1, 2)", 1, 1),
        ("hash (a, b)", "a = 1", 10, 6),
        ("hash (a, b)", "a = 1 and b = null::int", 0, 0),
        (RANGES, "a = 3", 10, 1),
        (RANGES, "a = 4", 10, 3),
        (RANGES, "a = 4 and b < 7", 7, 2),
        (RANGES, "a = 4 and b >= 7", 3, 1),
        (RANGES, "a < 2", 20, 1),
        (RANGES, "a in (4, 9) and b = 5", 2, 2),
        (RANGES, "a = 4 and b = 0 or a = 4 and b = 9", 2, 2),
        (RANGES, "b = 5", 10, 6),
        (SUBPARTITIONS, "a = 2", 10, 2),
        (SUBPARTITIONS, "b = 2", 10, 3),
        (SUBPARTITIONS, "a in (0, 1) and b = 2", 2, 1),
    ] {
        let mut cluster = digit_pair_cluster(sharding);
        // Fill the plan cache. If the next query reuses this plan, it must still prune anew.
        reply(&mut cluster, "select n from t where a = 9");
        let result = reply(&mut cluster, &format!("select n from t where {filter}"));
        // Each contacted shard accounts for one request and one response.
        assert_eq!(
            (result.rows.len(), result.traffic.messages / 2),
            (expected_rows, expected_shards),
            "{sharding}: {filter}"
        );
    }
}

#[test]
fn colocated_join_requires_the_whole_shard_key() {
    for sharding in ["hash (a, b)", "ring (a, b)", RANGES, SUBPARTITIONS] {
        let mut cluster = digit_pair_cluster(sharding);
        reply(
            &mut cluster,
            "create table u (y bigint, x int) shard by (x, y) colocate with t; insert into u select b, a from t",
        );
        assert_eq!(cluster.gateway().row_counts("t"), cluster.gateway().row_counts("u"));
        let mut rows_transferred =
            |clause| reply(&mut cluster, &format!("select count(*) from t {clause}")).traffic.rows;
        // A co-located join transfers only one partial count per shard.
        assert_eq!(rows_transferred("join u on a = x and y = b"), 6, "{sharding}");
        assert_eq!(
            rows_transferred("where exists (select 1 from u where a = x and y = b)"),
            6,
            "{sharding}"
        );
        // Other joins transfer the 100 rows of both tables.
        assert!(
            rows_transferred("join u on a = y and b = x") >= 200
                && rows_transferred("join u on a = x") >= 200,
            "{sharding}"
        );
    }
}

#[test]
fn invalid_shard_keys_are_rejected() {
    for (sharding, expected) in [
        ("(x) colocate with t", "does not match HASH (a, b) of table \"t\""),
        ("(x, s) colocate with t", "does not match"),
        ("list (x, s) in ((1))", "single-column shard key"),
        ("range (x, s) at ((1, 'a', 2))", "more values"),
        ("range (x, s) at ((1, 'a'), (1))", "strictly increasing"),
        ("hash (x) subpartition by hash (s) subpartitions 0", "between 1 and 4096"),
        ("reference subpartition by hash (s) subpartitions 2", "both partitioning levels"),
        ("hash (x, s); alter table u drop s", "part of the shard key"),
    ] {
        let error = digit_pair_cluster("hash (a, b)")
            .run(&format!("create table u (x int, s text) shard by {sharding}"))
            .expect_err(sharding);
        assert!(error.message.contains(expected), "{sharding}: {}", error.message);
    }
}

#[test]
fn partial_index_is_used_only_if_query_implies_its_predicate() {
    let mut cluster = digit_pair_cluster("hash (a)");
    reply(
        &mut cluster,
        "create index b_is_3 on t (n) where b = 3; create index half_n_is_2 on t (n) where n / 2.0 = 2",
    );
    // `n / 2` is integer division, so it does not imply the predicate with `n / 2.0`.
    for (filter, expected_rows, rows_scanned) in
        [("b = 3", 10, 10), ("b = 4", 10, 100), ("b = 3 and n = 13", 1, 1), ("n / 2 = 2", 2, 100)]
    {
        cluster.rows_processed = 0;
        let result = rows(&mut cluster, &format!("select n from t where {filter}"));
        assert_eq!(
            (result.len(), cluster.rows_processed),
            (expected_rows, rows_scanned),
            "{filter}"
        );
    }
    // The plan cached for `n = 5` uses the partial index and must not be reused for `n = 16`.
    reply(&mut cluster, "create index n_is_5 on t (n) where n = 5; select a from t where n = 5");
    assert_eq!(rows(&mut cluster, "select a from t where n = 16"), ["1"]);
}

#[test]
fn update_moves_rows_into_and_out_of_a_partial_index() {
    let mut cluster = digit_pair_cluster("hash (a)");
    reply(&mut cluster, "create index n_is_5 on t (a) where n = 5; update t set n = n + 1");
    assert_eq!(rows(&mut cluster, "select b from t where n = 5"), ["4"]);
}

#[test]
fn schema_import_keeps_partial_indexes_and_time_zones() {
    let imported = import_schema(
        "CREATE TABLE public.u (mail text, deleted_at timestamp with time zone);
        CREATE UNIQUE INDEX live ON public.u USING btree (mail) WHERE (deleted_at IS NULL);",
    );
    assert!(imported.warnings.is_empty(), "{:?}", imported.warnings);
    let mut cluster = cluster(/* shards */ 3, &imported.sql);
    let insert =
        "insert into u values ('a', '2024-01-01 02:00+02'), ('a', null) returning deleted_at";
    assert_eq!(rows(&mut cluster, insert), ["2024-01-01 00:00:00+00", ""]);
    // A second live row with the same address violates the partial unique index.
    assert!(cluster.run(insert).is_err());
}

#[test]
fn eager_aggregation_and_semi_join_transfer_fewer_rows() {
    let mut cluster = digit_pair_cluster("hash (n)");
    reply(
        &mut cluster,
        "create table o (id int, n int); insert into o select i, i % 20 from generate_series(1, 3000) as i",
    );
    for (option, sql) in [
        (
            "eager_aggregate",
            "select a, count(*), avg(id) from t join o using (n) group by a order by a",
        ),
        ("semi_join", "select count(*) from t where exists (select 1 from o where o.n = t.n)"),
        ("semi_join", "select count(*) from t where not exists (select 1 from o where o.n = t.n)"),
    ] {
        let [off, on] = ["off", "on"]
            .map(|value| reply(&mut cluster, &format!("set {option} = {value}; {sql}")));
        assert_eq!(off.rows, on.rows, "{sql}");
        assert!(
            on.traffic.rows * 3 < off.traffic.rows,
            "{sql}: {:?}, {:?}",
            on.traffic,
            off.traffic
        );
    }
}

#[test]
fn an_overlong_bound_is_refused() {
    let mut cluster = cluster(2, "create table t (a varchar(2)) shard by range (a) at ('mm')");
    for sql in [
        "create table u (a varchar(2)) shard by list (a) in (('abc'), ('x'))",
        "create table u (a char(2)) shard by range (a) at ('abc')",
        "alter table t split at ('abc')",
    ] {
        assert_eq!(cluster.run(sql).expect_err(sql).state, SqlState::StringDataRightTruncation);
    }
}
