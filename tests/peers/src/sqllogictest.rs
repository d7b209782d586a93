//! Times the statements of the sqllogictest corpus against SQLite. Outside the timing, it checks
//! our answers against the recorded ones, and our parser against sqlparser.

use std::path::{Path, PathBuf};

use rusqlite::Connection;
use shardlab::sql::{Cluster, Dialect, Settings};
use shardlab_bench_report::{Measurement, report_skipped};
use shardlab_conformance::slt::{self, Case};
use shardlab_test_scale::corpora;

use crate::measure::time_ms;
use crate::parser_oracle;
use crate::sql::sqlite_peer;

/// The engines take turns after this many statements, so that noise affects both alike.
const BATCH_STATEMENTS: usize = 500;

/// The sums over all files so far.
#[derive(Default)]
struct Totals {
    our_ms: f64,
    sqlite_ms: f64,
    statements: usize,
    parsed_by_both: usize,
}

pub(crate) fn run() {
    let mut paths = Vec::new();
    if let Some(dir) = corpora::find("slt") {
        collect_test_files(&dir, &mut paths);
    }
    if paths.is_empty() {
        return report_skipped("The corpus is missing (`cargo xtask corpora`).");
    }
    let mut totals = Totals::default();
    for path in paths {
        let text = std::fs::read(&path).expect("failed to read the file");
        let cases = slt::parse(&path, &String::from_utf8_lossy(&text), "sqlite")
            .expect("failed to parse the file");
        time_cases(&cases, &mut totals);
        if let Some(failure) = slt::check(&cases, settings()).first() {
            panic!("{failure}");
        }
        totals.statements += cases.len();
        totals.parsed_by_both +=
            cases.iter().filter(|case| parser_oracle::compare(&case.sql)).count();
    }
    Measurement::new("All statements of the corpus", totals.our_ms / 1e3, "s")
        .against(&sqlite_peer(), totals.sqlite_ms / 1e3)
        .ratio_at_most(5.0)
        .report();
    Measurement::new("Statements", totals.statements as f64, "").report();
    Measurement::new("Statements that sqlparser reads as we do", totals.parsed_by_both as f64, "")
        .report();
}

fn settings() -> Settings {
    Settings { shards: 1, dialect: Dialect::Sqlite, ..Settings::default() }
}

/// Runs one file on a new database of each engine. Some statements are meant to fail.
fn time_cases(cases: &[Case], totals: &mut Totals) {
    let mut cluster = Cluster::new(settings());
    let sqlite = Connection::open_in_memory().expect("failed to open SQLite");
    let run_sqlite =
        |sql: &str| sqlite.prepare(sql)?.query_map([], |_| Ok(()))?.collect::<Result<(), _>>();
    for batch in cases.chunks(BATCH_STATEMENTS) {
        let statements = || batch.iter().map(|case| case.sql.as_str());
        totals.our_ms += time_ms(|| statements().for_each(|sql| drop(cluster.run(sql)))).elapsed_ms;
        totals.sqlite_ms +=
            time_ms(|| statements().for_each(|sql| drop(run_sqlite(sql)))).elapsed_ms;
    }
}

fn collect_test_files(dir: &Path, found: &mut Vec<PathBuf>) {
    for path in dir.read_dir().into_iter().flatten().flatten().map(|entry| entry.path()) {
        // Skip SQLite-specific tests.
        if path.is_dir() && !path.ends_with("evidence") {
            collect_test_files(&path, found);
        } else if path.extension().is_some_and(|end| end == "test") {
            found.push(path);
        }
    }
}
