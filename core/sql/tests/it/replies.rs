//! The parts of a reply that the recorded fixtures do not show: column names and row counts.

use shardlab_sql::{Cluster, Reply, Settings, SqlState};

fn cluster() -> Cluster {
    let mut cluster = Cluster::new(Settings { shards: 3, ..Settings::default() });
    let setup = "create table t (id int primary key, code text unique, n int);
        insert into t values (1, 'a', 10), (2, 'b', 20)";
    cluster.run(setup).unwrap();
    cluster
}

fn reply(sql: &str) -> Reply {
    cluster().run(sql).expect(sql).remove(0)
}

/// The expected names are those of PostgreSQL 15.
#[test]
fn unnamed_columns_get_postgres_names() {
    for (item, name) in [
        ("(select count(*) from t)", "count"),
        ("(select * from (select 1 as a) q)::text", "a"),
        ("(select 1)::text", "?column?"),
        ("(values (1))", "column1"),
        ("date '2020-01-01'", "date"),
        ("timestamp with time zone '2020-01-01'", "timestamptz"),
        ("interval '1 day'::text", "text"),
        ("case when n > 0 then 1 else id end::text", "id"),
        ("case when n > 0 then id else 2::int end", "case"),
        ("('{1}'::int[])[1]", "int4"),
    ] {
        assert_eq!(reply(&format!("select {item} from t")).columns, [name], "{item}");
    }
}

/// The expected counts follow the MySQL manual's sections on REPLACE and ON DUPLICATE KEY UPDATE.
#[test]
fn mysql_upserts_count_rows_as_mysql_does() {
    for (sql, count) in [
        ("insert into t values (3, 'c', 0) on duplicate key update n = 11", 1),
        ("insert into t values (1, 'x', 0) on duplicate key update n = 11", 2),
        ("insert into t values (1, 'x', 0) on duplicate key update n = 10", 0),
        ("insert into t values (1, 'x', 0), (3, 'c', 0) on duplicate key update n = 11", 3),
        ("replace into t values (3, 'c', 0)", 1),
        ("replace into t values (1, 'b', 0)", 3),
        ("replace into t values (3, 'c', 0), (3, 'd', 0)", 3),
        ("insert ignore into t values (1, 'x', 0), (3, 'c', 0)", 1),
        ("insert into t values (1, 'x', 0) on conflict (id) do update set n = 11", 1),
    ] {
        assert_eq!(reply(sql).command_tag, format!("INSERT {count}"), "{sql}");
    }
}

#[test]
fn create_table_as_commits_the_table_with_its_rows() {
    assert_eq!(reply("create table u as table t").command_tag, "SELECT 2");
    for (sql, state) in [
        ("create table u as select 1 / (id - 2) from t", SqlState::DivisionByZero),
        ("create table u (a int primary key) as select 1 from t", SqlState::UniqueViolation),
        ("create table u (a int references t) as select 7", SqlState::ForeignKeyViolation),
    ] {
        let mut cluster = cluster();
        let version = cluster.gateway().catalog().version;
        assert_eq!(cluster.run(sql).expect_err(sql).state, state, "{sql}");
        // An unchanged version shows that the table never existed, not even briefly.
        assert_eq!(cluster.gateway().catalog().version, version, "{sql}");
    }
}

#[test]
fn a_value_cannot_be_listed_for_two_shards() {
    let create =
        |lists| cluster().run(&format!("create table u (k int) shard by list (k) in {lists}"));
    create("((1, 1), (2))").unwrap();
    let error = create("((1, 2), (3, 2))").unwrap_err();
    assert!(error.message.contains("two shards"), "{error}");
}
