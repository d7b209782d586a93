//! Helpers and random statement generators for tests of the SQL engine.

pub mod concurrent;
pub mod random;
pub mod typed;

use shardlab_sql::parse::parse;
use shardlab_sql::{Cluster, Dialect, Progress, Reply, Settings, Value};

/// An in-process cluster that has executed `setup`.
pub fn cluster(shards: usize, setup: &str) -> Cluster {
    let mut cluster = Cluster::new(Settings { shards, ..Settings::default() });
    reply(&mut cluster, setup);
    cluster
}

/// Executes statements that must succeed, and returns the reply to the last one.
pub fn reply(cluster: &mut Cluster, sql: &str) -> Reply {
    cluster
        .run(sql)
        .unwrap_or_else(|error| panic!("{}", error.render(sql)))
        .pop()
        .unwrap_or_default()
}

/// Starts one statement, which may block.
pub fn start(cluster: &mut Cluster, session: u32, sql: &str) -> Progress {
    cluster.start(session, parse(sql, Dialect::Postgres).expect(sql).remove(0))
}

/// The rows of [`reply`] in psql's unaligned format.
pub fn rows(cluster: &mut Cluster, sql: &str) -> Vec<String> {
    let cells = |row: &[Value]| {
        row.iter().map(|value| value.to_text(Dialect::Postgres)).collect::<Vec<_>>()
    };
    reply(cluster, sql).rows.iter().map(|row| cells(row).join("|")).collect()
}
