//! Cached and prepared plans return the same results as fresh ones.

use shardlab_sql::Cluster;
use shardlab_sql_query::Settings;

#[test]
fn cached_plan_matches_fresh_plan() {
    for shards in [1, 3] {
        let settings = Settings { shards, ..Settings::default() };
        // `keep_explain_trees` retains each query's EXPLAIN tree, and therefore bypasses the plan cache.
        let uncached = Settings { keep_explain_trees: true, ..settings };
        let mut clusters = [Cluster::new(settings), Cluster::new(uncached)];
        let mut run = |sql: &str| {
            let [cached_result, uncached_result] =
                clusters.each_mut().map(|cluster| cluster.run(sql));
            assert_eq!(
                format!("{cached_result:?}"),
                format!("{uncached_result:?}"),
                "{shards} shards: {sql}"
            );
        };
        let rows = |first_id: i64| {
            let row = |id: i64| format!("({id}, {}, 'w{id}', {id}.5)", id % 7);
            (first_id..first_id + 40).map(row).collect::<Vec<String>>().join(", ")
        };
        run("CREATE TABLE t (id INTEGER PRIMARY KEY, a INTEGER, w TEXT, n NUMERIC)");
        let changes = [
            format!("INSERT INTO t VALUES {}", rows(0)),
            "CREATE INDEX t_a ON t (a)".into(),
            "CREATE INDEX t_n ON t (n)".into(),
            "BEGIN; UPDATE t SET a = 3 WHERE id = 5".into(),
            "COMMIT".into(),
            "DROP INDEX t_a".into(),
            "CREATE INDEX t_covering ON t (a) INCLUDE (w) GLOBAL".into(),
            "DELETE FROM t WHERE id > 8".into(),
            format!(
                "DROP TABLE t; CREATE TABLE t (a INTEGER, id BIGINT, w TEXT, n NUMERIC); INSERT INTO t VALUES {}",
                rows(7)
            ),
            "CREATE INDEX t_id ON t (id)".into(),
            "CREATE VIEW v AS SELECT a, id FROM t".into(),
        ];
        for change in changes {
            run(&change);
            for parameter in ["3", "5", "3000000000", "99", "-1", "3.5", "'3'", "NULL", "4"] {
                run(&format!("SELECT * FROM t WHERE id = {parameter}"));
                run(&format!("SELECT w, a FROM t WHERE a = {parameter}"));
                run(&format!("SELECT x.w AS word FROM t x WHERE n = {parameter}"));
                run(&format!("SELECT * FROM v WHERE id = {parameter}"));
            }
        }
    }
}

#[test]
fn each_lookup_in_a_covering_global_index_reaches_its_own_shard() {
    let mut cluster = Cluster::new(Settings { shards: 4, ..Settings::default() });
    let setup = "create table t (id int primary key, a int, b int);
        insert into t select i, i + 1000, i from generate_series(1, 600) i;
        create index on t (a) include (b) global";
    cluster.run(setup).unwrap();
    for key in 1001..1020 {
        let replies = cluster.run(&format!("select b from t where a = {key}")).unwrap();
        assert_eq!(replies[0].rows.len(), 1, "a = {key}");
    }
}

#[test]
fn prepared_query_matches_unprepared() {
    for (shards, sharding) in
        [(1, "hash (id)"), (5, "hash (id)"), (3, "range (a) at (3, 5)"), (3, "reference")]
    {
        let mut cluster = Cluster::new(Settings { shards, ..Settings::default() });
        let table = format!(
            "create table t (id int primary key, a int, w text) shard by {sharding}; create index on t (a);
             insert into t select i * i / 50 + i, i % 7, 'w' || i from generate_series(1, 900) i"
        );
        cluster.run(&table).unwrap();
        let queries = [
            "select * from t where id = $1",
            "select w, id from t where a = $1",
            "select a + $1 from t where id = 2",
        ];
        let prepared = queries.map(|query| cluster.prepare(query).unwrap());
        let changes =
            ["select 1", "begin; delete from t where a = 3", "commit", "alter table t add b int"];
        let mut non_empty_results = 0;
        for change in changes {
            cluster.run(change).unwrap();
            for (sql, prepared) in queries.iter().zip(&prepared) {
                // Probes the small values of `a`, then every tenth ID: the ID formula above,
                // with `i = 10 * step`.
                for parameter in (-1..9).chain((0..60).map(|step| step * step * 2 + step * 10)) {
                    let mut rows = cluster.execute(prepared, parameter).unwrap();
                    let mut expected = cluster
                        .run(&sql.replace("$1", &format!("{parameter}")))
                        .unwrap()
                        .remove(0)
                        .rows;
                    rows.sort();
                    expected.sort();
                    assert_eq!(rows, expected, "{sharding}: {sql} with {parameter} after {change}");
                    non_empty_results += usize::from(!rows.is_empty());
                }
            }
        }
        assert!(non_empty_results > 400, "{non_empty_results}");
    }
}
