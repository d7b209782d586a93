//! Routing through arrays, and their resource limits.

use super::try_query_rows;
use shardlab_sql::Cluster;
use shardlab_sql_query::Settings;
use shardlab_sql_value::SqlState;

#[test]
fn constant_arrays_route_to_one_shard() {
    let mut cluster = Cluster::new(Settings { shards: 4, ..Settings::default() });
    try_query_rows(&mut cluster, "CREATE TABLE t (id bigint PRIMARY KEY)").unwrap();
    for clause in [
        "WHERE id = ANY('{7}')",
        "WHERE id = ANY(ARRAY[7::bigint])",
        "WHERE id IN (SELECT unnest('{7}'::bigint[]))",
        "JOIN (SELECT unnest('{7}'::bigint[]) AS id) input USING (id)",
    ] {
        let plan = try_query_rows(&mut cluster, &format!("EXPLAIN SELECT * FROM t {clause}"))
            .unwrap()
            .join("\n");
        assert!(plan.contains("(1 of 4)"), "{clause}\n{plan}");
    }
}

#[test]
fn arrays_and_records_cannot_grow_without_bound() {
    let mut cluster = Cluster::new(Settings::default());
    for (sql, state) in [
        ("SELECT array_fill(0, '{0,-1}')", SqlState::ProgramLimitExceeded),
        ("SELECT array_fill(0, '{100000,100000}')", SqlState::ProgramLimitExceeded),
        ("SELECT '{{{{{{{1}}}}}}}'::int[]", SqlState::ProgramLimitExceeded),
        (
            "WITH RECURSIVE r (x) AS (SELECT ROW(1) UNION ALL SELECT ROW(x) FROM r) SELECT x FROM r",
            SqlState::OutOfMemory,
        ),
    ] {
        let error = try_query_rows(&mut cluster, sql).unwrap_err();
        assert_eq!(error.state, state, "{sql}");
    }
}
