//! Tests of the whole engine on an in-process cluster.

mod arrays;
mod clock;
mod ddl;
mod errors;
mod foreign_keys;
mod functions;
mod json;
mod limits;
mod locking;
mod mysql_dml;
mod parameters;
mod plan_cache;
mod plans;
mod postgres_fixtures;
mod queries;
mod regressions;
mod routing;
mod schema_jobs;
mod sessions;
mod vectorized;
mod writes;

use shardlab_sql::Cluster;
use shardlab_sql_query::{DefaultSharding, Settings};
use shardlab_sql_value::Dialect;

fn cluster(shards: usize, dialect: Dialect) -> Cluster {
    Cluster::new(Settings { shards, dialect, ..Settings::default() })
}

/// Returns the last statement's rows as space-separated text with `-` for NULL, or the error.
fn query_rows(cluster: &mut Cluster, sql: &str) -> Vec<String> {
    try_query_rows(cluster, sql).unwrap_or_else(|error| vec![error.render(sql)])
}

fn try_query_rows(cluster: &mut Cluster, sql: &str) -> shardlab_sql_value::SqlResult<Vec<String>> {
    let replies = cluster.run(sql)?;
    let rows = replies.last().map_or_default(|reply| reply.rows.clone());
    let format_value = |cell: &shardlab_sql_value::Value| match cell {
        shardlab_sql_value::Value::Null => "-".to_string(),
        value => value.to_text(cluster.gateway().settings.dialect),
    };
    Ok(rows.iter().map(|row| row.iter().map(format_value).collect::<Vec<_>>().join(" ")).collect())
}

/// Asserts that `query` returns `rows`, in order, for several shard counts and for every way of
/// sharding the tables that have no SHARD BY clause.
fn assert_on_all_layouts(setup: &str, query: &str, rows: &[&str]) {
    for shards in [1, 2, 3, 8] {
        for (label, default_sharding) in DefaultSharding::ALL {
            let mut cluster =
                Cluster::new(Settings { shards, default_sharding, ..Settings::default() });
            cluster.run(setup).unwrap_or_else(|error| panic!("{}", error.render(setup)));
            assert_eq!(
                query_rows(&mut cluster, query),
                rows,
                "{shards} shards, by {label}: {query}"
            );
        }
    }
}

#[test]
fn regex_bound_with_a_sign_is_invalid() {
    let error = cluster(1, Dialect::Postgres).run("select 'aa' ~ 'a{1,+2}'").unwrap_err();
    assert!(error.message.contains("invalid repetition count"), "{error}");
}

#[test]
fn setting_with_an_unknown_unit_is_invalid() {
    let mut cluster = cluster(1, Dialect::Postgres);
    cluster.run("set work_mem = '64kB'; set jit_above_cost = '1e5'").unwrap();
    let error = cluster.run("set work_mem = '4bananas'").unwrap_err();
    assert!(error.message.contains("invalid value for parameter"), "{error}");
}

#[test]
fn sqlite_does_not_skip_a_no_break_space_before_a_number() {
    assert_eq!(query_rows(&mut cluster(1, Dialect::Sqlite), "select '\u{a0}1' + 0"), ["0"]);
}
