//! Compares the simulator with real servers. With `--nocapture`, prints the tables of
//! `docs/accuracy.md`.

mod cpu;
mod etcd;
mod mongodb;
mod postgres;
mod valkey;

use shardlab_advisor_cli::Result;
use shardlab_advisor_cli::servers::{Package, run};
use shardlab_sql::{Cluster, Dialect, Reply, Settings};
use shardlab_test_scale::report_skipped;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

const SHARDS: usize = 4;
const ROWS: usize = 10_000;

/// Column types, each with an expression of the row number `n`.
const KEY_TYPES: [(&str, &str); 12] = [
    ("integer", "n"),
    ("bigint", "(n - 5000) * 10000000019"),
    ("numeric", "(n - 2000) * 0.05"),
    ("double precision", "n * 0.0003"),
    ("text", "'user' || n || '@example.com'"),
    ("varchar(20)", "'é' || n"),
    ("char(8)", "n::text"),
    ("uuid", "md5(n::text)"),
    ("bytea", "decode(md5(n::text), 'hex')"),
    ("boolean", "n % 3 = 0"),
    ("date", "date '1990-01-01' + n::int"),
    ("timestamp", "timestamp '2026-01-01' + n * interval '61 seconds'"),
];

fn find_or_skip(package: Package) -> Option<PathBuf> {
    package.find(None).map_err(report_skipped).ok()
}

fn print_version(program: &Path) -> Result<()> {
    let output = run(Command::new(program).arg("--version"))?;
    println!("\n{}", output.lines().next().unwrap_or_default());
    Ok(())
}

/// Starts a Markdown table.
fn print_header(columns: &[&str]) {
    println!("\n| {} |\n|{}", columns.join(" | "), " --- |".repeat(columns.len()));
}

fn list(items: impl IntoIterator<Item = impl ToString>) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(", ")
}

fn insert_series(table: &str, expressions: &str, rows: usize) -> String {
    format!("insert into {table} select {expressions} from generate_series(1, {rows}) n")
}

/// The simulated SQL database, without its network.
struct Simulator(Cluster);

impl Simulator {
    fn new() -> Self {
        Self(Cluster::new(Settings { shards: SHARDS, ..Settings::default() }))
    }

    fn run(&mut self, sql: &str) -> Reply {
        self.0.run(sql).expect(sql).remove(0)
    }

    fn rows_per_shard(&self, table: &str) -> Vec<u64> {
        self.0.gateway().row_counts(table).expect(table).into()
    }

    /// The shards that EXPLAIN ANALYZE reports a response from, as in `actual: 2 rows, 2 from s1`.
    fn shards_touched(&mut self, query: &str) -> BTreeSet<usize> {
        let plan = text_rows(&self.run(&format!("explain analyze {query}")));
        let responses = list(plan.iter().filter_map(|line| Some(line.split_once("actual:")?.1)));
        (0..SHARDS).filter(|shard| responses.contains(&format!("from s{shard}"))).collect()
    }
}

fn text_rows(reply: &Reply) -> Vec<String> {
    reply
        .rows
        .iter()
        .map(|row| list(row.iter().map(|value| value.to_text(Dialect::Postgres))))
        .collect()
}
