//! Runs the TPC-H queries on DuckDB, whose answers and times we compare with ours.
//!
//! DuckDB is called through its Python module, so that building Shardlab does not compile it. We
//! load our own rows because DuckDB's data generator fills the address and comment columns
//! differently.

use std::io::Write;
use std::process::{Command, Stdio};

use super::{SCHEMA, Tables};

/// Loads CSV tables, then prints each query's best time of three and its rows. The arguments are
/// the schema, from which our `shard by reference` clause is removed, and the queries.
const SCRIPT: &str = r#"
import duckdb, json, sys, tempfile, time
db = duckdb.connect(config={"threads": 1})
db.execute("set enable_progress_bar = false;" + sys.argv[1].replace(" shard by reference", ""))
for name, text in json.load(sys.stdin):
    with tempfile.NamedTemporaryFile("w") as file:
        print(text, end="", file=file, flush=True)
        db.execute("copy %s from '%s' (format csv, header false)" % (name, file.name))
def timed(query):
    start = time.perf_counter()
    rows = db.execute(query).fetchall()
    seconds = time.perf_counter() - start
    lines = ["|".join("" if cell is None else str(cell) for cell in row) for row in rows]
    return seconds, lines
print(json.dumps([min(timed(query) for _ in range(3)) for query in sys.argv[2:]]))
"#;

/// DuckDB's answer to one query.
#[derive(Debug)]
pub struct QueryResult {
    /// The best single-threaded run time.
    pub seconds: f64,
    /// Each row as text, with its cells separated by `|`.
    pub rows: Vec<String>,
}

/// Whether `python3` can import DuckDB.
#[must_use]
pub fn is_installed() -> bool {
    Command::new("python3")
        .args(["-c", "import duckdb"])
        .output()
        .is_ok_and(|output| output.status.success())
}

/// Loads the tables and runs the 22 queries in order.
pub fn run_queries(tables: &Tables) -> std::io::Result<Vec<QueryResult>> {
    let mut python = Command::new("python3");
    python.args(["-c", SCRIPT, SCHEMA]).args(super::queries());
    let mut python = python.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    if let Some(mut input) = python.stdin.take() {
        let names_and_rows = tables.each_ref().map(|table| [table.name, table.csv.as_str()]);
        input.write_all(&serde_json::to_vec(&names_and_rows)?)?;
    }
    let results: Vec<(f64, Vec<String>)> =
        serde_json::from_slice(&python.wait_with_output()?.stdout)?;
    Ok(results.into_iter().map(|(seconds, rows)| QueryResult { seconds, rows }).collect())
}
