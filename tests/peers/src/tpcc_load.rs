//! Measures the time and memory that loading four TPC-C warehouses takes, under all foreign keys.

use shardlab::sql::{Cluster, Settings, Value};
use shardlab_bench_report::Measurement;

use crate::measure::{ResidentMemory, time_ms};

const SCRIPT: &str = include_str!("../../src/bench/tpcc_load.sql");
/// The default of `shardlab sql`.
const SHARDS: usize = 4;

const EXPECTED_ROWS: [(&str, i64); 9] = [
    ("item", 100_000),
    ("warehouse", 4),
    ("district", 40),
    ("stock", 400_000),
    ("customer", 120_000),
    ("history", 120_000),
    ("orders", 120_000),
    ("new_order", 36_000),
    ("order_line", 1_200_000),
];

pub(crate) fn run() {
    let mut cluster = Cluster::new(Settings { shards: SHARDS, ..Settings::default() });
    let load = time_ms(|| cluster.run(SCRIPT).expect("failed to load the tables"));
    // Read the memory first, because the queries below may fill caches.
    let memory = ResidentMemory::read_or_skip();

    for (table, expected) in EXPECTED_ROWS {
        let replies = cluster.run(&format!("select count(*) from {table}")).expect("query failed");
        assert_eq!(replies[0].rows[0][0], Value::Integer(expected), "the rows of {table}");
    }

    if let Some(ResidentMemory { current, peak }) = memory {
        Measurement::new("Resident memory after loading", current, "MB").at_most(600.0).report();
        Measurement::new("Peak resident memory", peak, "MB").report();
    }
    Measurement::new("Time to load", load.elapsed_ms / 1e3, "s").at_most(20.0).report();
}
