//! `shardlab conformance tpch`: runs TPC-H on sharded tables and compares with DuckDB.
//!
//! TPC-H is the standard analytical benchmark: 22 queries over eight tables of orders, parts and
//! customers. Its large joins test the distributed planner. The choice of [`ShardKey`] decides
//! which joins are local to a shard and which must move rows, but must never change an answer.

pub mod duckdb;

use std::fmt::Display;
use std::time::Instant;

use shardlab::base::number::pluralize;
use shardlab::sql::value::Row;
use shardlab::sql::{Cluster, Dialect, Reply, SqlError, Value};
use shardlab_cli_support::sql::{
    DialectArg, Placement, ShardCountError, StatementError, copy, execute, settings,
};
use tpchgen::{csv, generators};

const SCHEMA: &str = include_str!("schema.sql");
/// The fastest of this many runs of a query is reported.
const TIMING_RUNS: usize = 3;

/// The benchmark could not be run.
#[derive(Debug, thiserror::Error)]
pub enum TpchError {
    #[error(transparent)]
    Statement(#[from] StatementError),
    #[error(transparent)]
    ShardCount(#[from] ShardCountError),
    #[error("expected a scale factor from 0.01 to 1, found {0}")]
    Scale(f64),
    #[error("cannot load table `{table}`: {error}")]
    Load { table: &'static str, error: SqlError },
    #[error("cannot run DuckDB")]
    DuckDb(#[source] std::io::Error),
}

/// The generated contents of one table.
#[derive(Debug)]
pub struct Table {
    name: &'static str,
    /// The rows, without a header.
    csv: String,
}

/// All the tables of the benchmark.
pub type Tables = [Table; 8];

/// The shard key of the large tables.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum ShardKey {
    /// Co-locate line items with their orders.
    Order,
    /// Co-locate orders with their customers.
    Customer,
    /// Co-locate line items with their parts.
    Part,
}

/// Arguments of `shardlab conformance tpch`.
#[derive(Debug, Clone, clap::Args)]
pub struct TpchArgs {
    /// The scale factor, from 0.01 (60,000 line items) to 1.
    #[arg(long, default_value_t = 0.01)]
    pub scale: f64,
    /// Number of shards.
    #[arg(long, default_value_t = 4)]
    pub shards: usize,
    /// Shard keys to run the queries with.
    #[arg(long, value_enum, value_delimiter = ',', default_value = "order")]
    pub key: Vec<ShardKey>,
}

/// The 22 queries.
pub fn queries() -> impl Iterator<Item = &'static str> {
    include_str!("queries.sql").split_terminator(";\n")
}

fn lines(rows: impl Iterator<Item = impl Display>) -> String {
    rows.map(|row| row.to_string() + "\n").collect()
}

/// Generates the same rows as dbgen.
pub fn generate(scale: f64) -> Result<Tables, TpchError> {
    if !(0.01..=1.0).contains(&scale) {
        return Err(TpchError::Scale(scale));
    }
    macro_rules! rows {
        ($generator:ident, $record:ident) => {
            // The arguments `1, 1` select part 1 of 1, which is the whole table.
            lines(generators::$generator::new(scale, 1, 1).iter().map(csv::$record::new))
        };
    }
    Ok([
        Table { name: "region", csv: rows!(RegionGenerator, RegionCsv) },
        Table { name: "nation", csv: rows!(NationGenerator, NationCsv) },
        Table { name: "supplier", csv: rows!(SupplierGenerator, SupplierCsv) },
        Table { name: "customer", csv: rows!(CustomerGenerator, CustomerCsv) },
        Table { name: "part", csv: rows!(PartGenerator, PartCsv) },
        Table { name: "partsupp", csv: rows!(PartSuppGenerator, PartSuppCsv) },
        Table { name: "orders", csv: rows!(OrderGenerator, OrderCsv) },
        Table { name: "lineitem", csv: rows!(LineItemGenerator, LineItemCsv) },
    ])
}

/// Creates the tables and fills them.
pub fn load(cluster: &mut Cluster, tables: &Tables, key: ShardKey) -> Result<(), TpchError> {
    // Each table is loaded by one statement, whose size the scale factor already bounds.
    let memory_limit = cluster.set_memory_limit(u64::MAX);
    let result = load_without_limit(cluster, tables, key);
    cluster.set_memory_limit(memory_limit);
    result
}

fn load_without_limit(
    cluster: &mut Cluster,
    tables: &Tables,
    key: ShardKey,
) -> Result<(), TpchError> {
    run_query(cluster, SCHEMA)?;
    for Table { name, csv } in tables {
        copy(cluster, name, /* columns */ &[], csv.clone())
            .map_err(|error| TpchError::Load { table: name, error })?;
    }
    let reshard = match key {
        // `SCHEMA` already shards by order.
        ShardKey::Order => return Ok(()),
        ShardKey::Customer => "alter table orders shard by hash (o_custkey)",
        ShardKey::Part => "alter table lineitem shard by hash (l_partkey)",
    };
    run_query(cluster, reshard).map(drop)
}

fn run_query(cluster: &mut Cluster, text: &str) -> Result<Reply, TpchError> {
    Ok(execute(cluster, text)?.pop().unwrap_or_default())
}

/// The first mismatch with DuckDB's rows, whose cells are separated by `|`. DuckDB divides in
/// floating point, so quotients get a tolerance; all other values must match exactly.
#[must_use]
pub fn first_mismatch(actual: &[Row], expected: &[String]) -> Option<String> {
    let values_match = |(actual, expected): (&Value, &str)| value_matches(actual, expected);
    for (actual, expected) in actual.iter().zip(expected) {
        if actual.len() != expected.split('|').count()
            || !actual.iter().zip(expected.split('|')).all(values_match)
        {
            return Some(format!("expected {expected}, found {actual:?}"));
        }
    }
    (actual.len() != expected.len())
        .then(|| format!("expected {} rows, found {}", expected.len(), actual.len()))
}

fn value_matches(actual: &Value, expected: &str) -> bool {
    const RELATIVE_TOLERANCE: f64 = 1e-13;
    match (actual, expected.parse::<f64>()) {
        // TPC-H decimals have two places, and a product has at most six; more implies a quotient.
        (Value::Numeric(actual), Ok(expected)) if actual.scale() > 6 => {
            (actual.to_f64() - expected).abs() <= expected.abs() * RELATIVE_TOLERANCE
        }
        _ => actual.to_text(Dialect::Postgres) == expected,
    }
}

/// Returns `false` if a result differs from DuckDB's.
pub fn tpch(args: &TpchArgs) -> Result<bool, TpchError> {
    let tables = generate(args.scale)?;
    let duckdb_results = if duckdb::is_installed() {
        duckdb::run_queries(&tables).map_err(TpchError::DuckDb)?
    } else {
        eprintln!("skipped the comparison: the Python module `duckdb` is not installed");
        Vec::new()
    };
    let mut passed = true;
    for key in &args.key {
        // `Placement::Key` shards tables without a SHARD BY clause by their primary key.
        let mut cluster =
            Cluster::new(settings(args.shards, DialectArg::Postgresql, Placement::Key)?);
        // The queries are known, and the larger scale factors shuffle millions of rows.
        cluster.set_memory_limit(u64::MAX);
        load(&mut cluster, &tables, *key)?;
        println!(
            "{}, by {key:?}\nquery rounds rows moved bytes moved       ms   DuckDB",
            pluralize(args.shards, "shard")
        );
        passed &= report_queries(&mut cluster, &duckdb_results)?;
    }
    Ok(passed)
}

/// Prints a line for each query, and then totals. Returns whether the results equal
/// `duckdb_results`, which is empty if DuckDB is not installed.
fn report_queries(
    cluster: &mut Cluster,
    duckdb_results: &[duckdb::QueryResult],
) -> Result<bool, TpchError> {
    let mut passed = true;
    let (mut bytes, mut log_ratio_sum) = (0, 0.0);
    for (index, query) in queries().enumerate() {
        let (mut reply, mut seconds) = (Reply::default(), f64::MAX);
        for _ in 0..TIMING_RUNS {
            let start = Instant::now();
            reply = run_query(cluster, query)?;
            seconds = seconds.min(start.elapsed().as_secs_f64());
        }
        // Traffic between the SQL gateway and the shards; `rounds` are sequential round trips.
        let traffic = reply.traffic;
        bytes += traffic.bytes;
        print!(
            "{:5} {:6} {:10} {:11} {:8.1}",
            index + 1,
            traffic.rounds,
            traffic.rows,
            traffic.bytes,
            seconds * 1e3
        );
        if let Some(duckdb::QueryResult { seconds: duckdb_seconds, rows }) =
            duckdb_results.get(index)
        {
            let difference = first_mismatch(&reply.rows, rows);
            passed &= difference.is_none();
            log_ratio_sum += (seconds / duckdb_seconds).ln();
            print!(
                " {:8.1}  {}",
                duckdb_seconds * 1e3,
                difference.as_deref().unwrap_or("results match")
            );
        }
        println!();
    }
    println!("{bytes} bytes moved in total");
    if !duckdb_results.is_empty() {
        println!(
            "geometric mean: {:.2} of DuckDB's time",
            (log_ratio_sum / duckdb_results.len() as f64).exp()
        );
    }
    Ok(passed)
}
