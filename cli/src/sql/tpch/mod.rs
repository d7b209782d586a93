//! `shardlab tpch`: runs TPC-H on sharded tables and compares with DuckDB.

pub mod duckdb;

use std::fmt::Display;
use std::time::Instant;

use shardlab::sql::value::Row;
use shardlab::sql::{Cluster, Dialect, Reply, Value};
use tpchgen::{csv, generators};

use super::{Engine, Placement, SqlError, execute, import, settings};

const SCHEMA: &str = include_str!("schema.sql");

/// The name of each table, and its rows as CSV.
pub type Tables = [(&'static str, String); 8];

/// By what the large tables are sharded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Key {
    /// Co-locate line items with their orders.
    Order,
    /// Co-locate orders with their customers.
    Customer,
    /// Co-locate line items with their parts.
    Part,
}

/// Arguments of `shardlab tpch`.
#[derive(Debug, Clone, clap::Args)]
pub struct Tpch {
    /// The scale factor, from 0.01 (60,000 line items) to 0.4.
    #[arg(long, default_value_t = 0.01)]
    pub scale: f64,
    /// Number of shards.
    #[arg(long, default_value_t = 4)]
    pub shards: usize,
    /// Shard keys to run the queries with.
    #[arg(long, value_enum, value_delimiter = ',', default_value = "order")]
    pub key: Vec<Key>,
}

/// The 22 queries.
pub fn queries() -> impl Iterator<Item = &'static str> {
    include_str!("queries.sql").split_terminator(";\n")
}

fn lines(rows: impl Iterator<Item = impl Display>) -> String {
    rows.map(|row| row.to_string() + "\n").collect()
}

/// Generates the same rows as dbgen.
pub fn generate(scale: f64) -> Result<Tables, SqlError> {
    if !(0.01..=0.4).contains(&scale) {
        return Err(SqlError::Scale(scale));
    }
    macro_rules! rows {
        ($generator:ident, $record:ident) => {
            lines(generators::$generator::new(scale, 1, 1).iter().map(csv::$record::new))
        };
    }
    Ok([
        ("region", rows!(RegionGenerator, RegionCsv)),
        ("nation", rows!(NationGenerator, NationCsv)),
        ("supplier", rows!(SupplierGenerator, SupplierCsv)),
        ("customer", rows!(CustomerGenerator, CustomerCsv)),
        ("part", rows!(PartGenerator, PartCsv)),
        ("partsupp", rows!(PartSuppGenerator, PartSuppCsv)),
        ("orders", rows!(OrderGenerator, OrderCsv)),
        ("lineitem", rows!(LineItemGenerator, LineItemCsv)),
    ])
}

/// Creates the tables and fills them.
pub fn load(cluster: &mut Cluster, tables: &Tables, key: Key) -> Result<(), SqlError> {
    ask(cluster, SCHEMA)?;
    for (name, text) in tables {
        import::copy(cluster, name, &[], text.clone())
            .map_err(|problem| SqlError::Load { table: name, problem })?;
    }
    let moves = match key {
        Key::Order => return Ok(()),
        Key::Customer => "alter table orders shard by hash (o_custkey)",
        Key::Part => "alter table lineitem shard by hash (l_partkey)",
    };
    ask(cluster, moves).map(drop)
}

fn ask(cluster: &mut Cluster, text: &str) -> Result<Reply, SqlError> {
    Ok(execute(cluster, text)?.pop().unwrap_or_default())
}

/// The first mismatch with DuckDB's rows. DuckDB divides in floating point, so quotients get a
/// tolerance; all other values must match exactly.
#[must_use]
pub fn difference(ours: &[Row], theirs: &[String]) -> Option<String> {
    let same = |(ours, theirs): (&Value, &str)| match (ours, theirs.parse::<f64>()) {
        (Value::Numeric(ours), Ok(theirs)) if ours.scale() > 6 => {
            (ours.real() - theirs).abs() <= theirs.abs() * 1e-13
        }
        _ => ours.shown(Dialect::Postgres) == theirs,
    };
    for (ours, theirs) in ours.iter().zip(theirs) {
        if ours.len() != theirs.split('|').count() || !ours.iter().zip(theirs.split('|')).all(same)
        {
            return Some(format!("{ours:?} instead of {theirs}"));
        }
    }
    (ours.len() != theirs.len()).then(|| format!("{} rows instead of {}", ours.len(), theirs.len()))
}

/// Returns `false` if a result differs from DuckDB's.
pub fn tpch(args: &Tpch) -> Result<bool, SqlError> {
    let (tables, mut oracle, mut is_well) = (generate(args.scale)?, Vec::new(), true);
    if duckdb::is_there() {
        oracle = duckdb::answers(&tables).map_err(SqlError::DuckDb)?;
    } else {
        eprintln!("skipped the comparison: the Python module `duckdb` is not installed");
    }
    for key in &args.key {
        let mut cluster = Cluster::new(settings(args.shards, Engine::Postgresql, Placement::Key)?);
        load(&mut cluster, &tables, *key)?;
        println!(
            "{} shards, by {key:?}\nquery rounds rows moved bytes moved       ms   DuckDB",
            args.shards
        );
        let (mut bytes, mut logs) = (0, 0.0);
        for (at, query) in queries().enumerate() {
            let (mut reply, mut took) = (Reply::default(), f64::MAX);
            for _ in 0..3 {
                let began = Instant::now();
                reply = ask(&mut cluster, query)?;
                took = took.min(began.elapsed().as_secs_f64());
            }
            let moved = reply.traffic;
            bytes += moved.bytes;
            print!(
                "{:5} {:6} {:10} {:11} {:8.1}",
                at + 1,
                moved.rounds,
                moved.rows,
                moved.bytes,
                took * 1e3
            );
            if let Some((theirs, rows)) = oracle.get(at) {
                let difference = difference(&reply.rows, rows);
                is_well &= difference.is_none();
                logs += (took / theirs).ln();
                print!(
                    " {:8.1}  {}",
                    theirs * 1e3,
                    difference.as_deref().unwrap_or("the same rows")
                );
            }
            println!();
        }
        println!("{bytes} bytes moved in all");
        if !oracle.is_empty() {
            println!("geometric mean: {:.2} of DuckDB's time", (logs / oracle.len() as f64).exp());
        }
    }
    Ok(is_well)
}
