//! Times the 22 TPC-H queries on one shard against DuckDB, and compares their answers.

use std::fmt::{Display, Write};

use shardlab::sql::{Cluster, Settings};
use shardlab_bench_report::{Measurement, geometric_mean};
use shardlab_conformance::tpch::{first_mismatch, queries};
use tpchgen::{csv, generators};

use crate::duckdb::DuckDb;
use crate::measure::{median_after_warmup, time_ms};

const SCHEMA: &str = include_str!("../../../cli/conformance/src/tpch/schema.sql");
/// Six million line items.
const SCALE_FACTOR: f64 = 1.0;
/// Timed runs per query, after one that warms up.
const ROUNDS: usize = 3;
/// Tables are loaded in batches, so that no table's text has to be in memory at once.
const ROWS_PER_COPY: usize = 100_000;

/// The times of one query, in milliseconds.
struct QueryTimes {
    name: String,
    /// The medians of the warm executions.
    ours: f64,
    duckdb: f64,
    /// The first execution also builds the column vectors that no earlier query has needed.
    our_first: f64,
    duckdb_first: f64,
}

impl QueryTimes {
    fn ratio(&self) -> f64 {
        self.ours / self.duckdb
    }
}

/// Both databases, with the same rows.
struct Engines {
    cluster: Cluster,
    duckdb: DuckDb,
}

pub(crate) fn run() {
    let Some(duckdb) = DuckDb::start_or_skip() else { return };
    let peer = duckdb.peer.clone();
    let mut engines = Engines::load(duckdb);
    let times: Vec<QueryTimes> = queries()
        .zip(1..)
        .map(|(query, number)| engines.time_query(format!("Q{number}"), query))
        .collect();

    let measurement = |name: &str, ours, duckdb| {
        let name = format!("Scale factor {SCALE_FACTOR}, {name}");
        Measurement::new(name, ours, "ms").against(&peer, duckdb)
    };
    let our_mean = geometric_mean(times.iter().map(|query| query.ours));
    let duckdb_mean = geometric_mean(times.iter().map(|query| query.duckdb));
    measurement("geometric mean", our_mean, duckdb_mean).ratio_at_most(1.0).report();
    let our_mean = geometric_mean(times.iter().map(|query| query.our_first));
    let duckdb_mean = geometric_mean(times.iter().map(|query| query.duckdb_first));
    measurement("geometric mean of first executions", our_mean, duckdb_mean)
        .ratio_at_most(1.0)
        .report();

    let worst = times.iter().max_by(|one, other| one.ratio().total_cmp(&other.ratio()));
    let worst = worst.expect("there are queries");
    let name = format!("worst ratio ({})", worst.name);
    measurement(&name, worst.ours, worst.duckdb).ratio_at_most(2.0).report();

    for QueryTimes { name, ours, duckdb, .. } in times {
        Measurement::new(name, ours, "ms").against(&peer, duckdb).report();
    }
}

impl Engines {
    fn load(mut duckdb: DuckDb) -> Self {
        let mut cluster =
            Cluster::new(Settings { shards: 1, memory_limit: u64::MAX, ..Settings::default() });
        cluster.run(SCHEMA).expect("failed to create tables");
        // `shard by reference` is Shardlab's syntax for a table that is copied to every shard.
        duckdb.query(&SCHEMA.replace(" shard by reference", ""));

        let mut engines = Self { cluster, duckdb };
        macro_rules! copy {
            ($table:literal, $generator:ident, $record:ident) => {
                let (part, part_count) = (1, 1);
                let generator = generators::$generator::new(SCALE_FACTOR, part, part_count);
                engines.copy($table, generator.iter().map(csv::$record::new));
            };
        }
        copy!("region", RegionGenerator, RegionCsv);
        copy!("nation", NationGenerator, NationCsv);
        copy!("supplier", SupplierGenerator, SupplierCsv);
        copy!("customer", CustomerGenerator, CustomerCsv);
        copy!("part", PartGenerator, PartCsv);
        copy!("partsupp", PartSuppGenerator, PartSuppCsv);
        copy!("orders", OrderGenerator, OrderCsv);
        copy!("lineitem", LineItemGenerator, LineItemCsv);
        engines
    }

    fn copy(&mut self, table: &str, records: impl Iterator<Item = impl Display>) {
        let mut records = records.peekable();
        while records.peek().is_some() {
            let mut csv = String::new();
            for record in records.by_ref().take(ROWS_PER_COPY) {
                writeln!(csv, "{record}").expect("writing to a string cannot fail");
            }
            self.duckdb.load(table, &csv);
            self.cluster.run(&format!("copy {table} from csv $${csv}$$")).expect("COPY failed");
        }
    }

    fn time_query(&mut self, name: String, query: &str) -> QueryTimes {
        let (mut our_ms, mut duckdb_ms) = (Vec::new(), Vec::new());
        for _ in 0..=ROUNDS {
            let ours = time_ms(|| self.cluster.run(query).expect("query failed").remove(0).rows);
            let expected = self.duckdb.query(query);
            assert_eq!(first_mismatch(&ours.result, &expected.result), None, "{name}");
            our_ms.push(ours.elapsed_ms);
            duckdb_ms.push(expected.elapsed_ms);
        }
        let (ours, duckdb) = (median_after_warmup(&our_ms), median_after_warmup(&duckdb_ms));
        QueryTimes { name, ours, duckdb, our_first: our_ms[0], duckdb_first: duckdb_ms[0] }
    }
}
