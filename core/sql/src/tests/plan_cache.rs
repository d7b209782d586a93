//! Cached and prepared plans return the same results as fresh ones.

use crate::{Cluster, Settings};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

#[test]
fn cached_plan_matches_fresh_plan() {
    for shards in [1, 3] {
        let settings = Settings { shards, ..Settings::default() };
        // `keep_plans` bypasses the plan cache.
        let uncached = Settings { keep_plans: true, ..settings };
        let mut clusters = [Cluster::new(settings), Cluster::new(uncached)];
        let mut run = |text: &str| {
            let [one, other] = clusters.each_mut().map(|it| it.run(text));
            assert_eq!(format!("{one:?}"), format!("{other:?}"), "{shards} shards: {text}");
        };
        let rows = |from: i64| {
            let row = |id: i64| format!("({id}, {}, 'w{id}', {id}.5)", id % 7);
            (from..from + 40).map(row).collect::<Vec<String>>().join(", ")
        };
        run("CREATE TABLE t (id INTEGER PRIMARY KEY, a INTEGER, w TEXT, n NUMERIC)");
        let changes = [
            format!("INSERT INTO t VALUES {}", rows(0)),
            "CREATE INDEX t_a ON t (a)".into(),
            "CREATE INDEX t_n ON t (n)".into(),
            "BEGIN; UPDATE t SET a = 3 WHERE id = 5".into(),
            "COMMIT".into(),
            "DROP INDEX t_a".into(),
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
            for number in ["3", "5", "3000000000", "99", "-1", "3.5", "'3'", "NULL", "4"] {
                run(&format!("SELECT * FROM t WHERE id = {number}"));
                run(&format!("SELECT w, a FROM t WHERE a = {number}"));
                run(&format!("SELECT x.w AS word FROM t x WHERE n = {number}"));
                run(&format!("SELECT * FROM v WHERE id = {number}"));
            }
        }
    }
}

#[test]
fn prepared_query_matches_unprepared() {
    for (shards, by) in
        [(1, "hash (id)"), (5, "hash (id)"), (3, "range (a) at (3, 5)"), (3, "reference")]
    {
        let mut cluster = Cluster::new(Settings { shards, ..Settings::default() });
        let table = format!(
            "create table t (id int primary key, a int, w text) shard by {by}; create index on t (a);
             insert into t select i * i / 50 + i, i % 7, 'w' || i from generate_series(1, 900) i"
        );
        cluster.run(&table).unwrap();
        let texts = [
            "select * from t where id = $1",
            "select w, id from t where a = $1",
            "select a + $1 from t where id = 2",
        ];
        let prepared = texts.map(|it| cluster.prepare(it).unwrap());
        let changes =
            ["select 1", "begin; delete from t where a = 3", "commit", "alter table t add b int"];
        let mut found = 0;
        for change in changes {
            cluster.run(change).unwrap();
            for (text, prepared) in texts.iter().zip(&prepared) {
                for number in (-1..9).chain((0..60).map(|it| it * it * 2 + it * 10)) {
                    let mut rows = cluster.execute(prepared, number).unwrap();
                    let mut expected = cluster
                        .run(&text.replace("$1", &format!("{number}")))
                        .unwrap()
                        .remove(0)
                        .rows;
                    rows.sort();
                    expected.sort();
                    assert_eq!(rows, expected, "{by}: {text} with {number} after {change}");
                    found += usize::from(!rows.is_empty());
                }
            }
        }
        assert!(found > 400, "{found}");
    }
}
