//! Times the 22 TPC-H queries at scale factor 0.1 on one shard against DuckDB. Only row counts are
//! compared here; `cargo lab conformance tpch` verifies the results.

use std::fmt::Display;

use shardlab::sql::{Cluster, Settings};
use tpchgen::{csv, generators};

use crate::duckdb::DuckDb;
use crate::measure::report_target;
use crate::sql::{Timed, median_after_warmup, time_ms};

const SCHEMA: &str = include_str!("../../../cli/conformance/src/tpch/schema.sql");
const QUERIES: &str = include_str!("../../../cli/conformance/src/tpch/queries.sql");
/// Timed runs per query. One more run comes first as a warm-up, which `median_after_warmup` ignores.
const ROUNDS: usize = 5;

/// Returns whether the performance target is met, or true if DuckDB is not installed.
pub(crate) fn tpch() -> bool {
    let Some(mut duck) = DuckDb::new() else { return true };
    let mut cluster =
        Cluster::new(Settings { shards: 1, memory_limit: u64::MAX, ..Settings::default() });
    cluster.run(SCHEMA).expect("failed to create tables");
    // `shard by reference` is Shardlab's syntax for a table that is copied to every shard.
    duck.query(&SCHEMA.replace(" shard by reference", ""));
    let mut load = |table: &str, rows: &mut dyn Iterator<Item = Box<dyn Display + '_>>| {
        let rows: Vec<String> = rows.map(|row| format!("{row}\n")).collect();
        duck.load(table, &rows.concat());
        for chunk in rows.chunks(50_000) {
            cluster
                .run(&format!("copy {table} from csv $${}$$", chunk.concat()))
                .expect("query failed");
        }
    };
    macro_rules! load {
        ($($table:literal $generator:ident $record:ident),*) => {$(
            let (scale_factor, part, part_count) = (0.1, 1, 1);
            let generator = generators::$generator::new(scale_factor, part, part_count);
            load($table, &mut generator.iter().map(|row| Box::new(csv::$record::new(row)) as _));
        )*};
    }
    load!(
        "region" RegionGenerator RegionCsv, "nation" NationGenerator NationCsv,
        "supplier" SupplierGenerator SupplierCsv, "customer" CustomerGenerator CustomerCsv,
        "part" PartGenerator PartCsv, "partsupp" PartSuppGenerator PartSuppCsv,
        "orders" OrderGenerator OrderCsv, "lineitem" LineItemGenerator LineItemCsv
    );
    println!("TPC-H SF 0.1 vs DuckDB {}, single-thread CPU time", duck.version);
    let mut log_ratios = Vec::new();
    for query in QUERIES.split_terminator(";\n") {
        let (mut ours, mut theirs) = (Vec::new(), Vec::new());
        for _ in 0..=ROUNDS {
            let Timed { elapsed_ms: time, result: rows } =
                time_ms(|| cluster.run(query).expect("query failed")[0].rows.len());
            let Timed { elapsed_ms: duckdb_ms, result: expected_rows } = duck.query(query);
            assert_eq!(rows, expected_rows, "{query}");
            ours.push(time);
            theirs.push(duckdb_ms);
        }
        let (ours, theirs) = (median_after_warmup(&ours), median_after_warmup(&theirs));
        log_ratios.push((ours / theirs).ln());
        println!(
            "  Q{:<2} {ours:>7.1} ms   DuckDB {theirs:>7.1} ms   {:>5.2}x",
            log_ratios.len(),
            ours / theirs
        );
    }
    let mean = (log_ratios.iter().sum::<f64>() / log_ratios.len() as f64).exp();
    report_target(
        "TPC-H vs DuckDB, geometric mean",
        &format!("{mean:.2}x"),
        "1.5x at most",
        mean <= 1.5,
    )
}
