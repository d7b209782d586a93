//! Single-threaded DuckDB in a long-lived Python process, so that measurements can interleave.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdout, Command, Stdio};

use shardlab_bench_report::{Peer, report_skipped};

use crate::measure::Timed;

/// Reads one `[sql, csv]` JSON request per line and replies with `[cpu_ms, rows]`.
/// The CSV text is written to a temporary file, whose path replaces `$file` in the SQL.
const SCRIPT: &str = r#"
import duckdb, json, sys, tempfile, time
connection = duckdb.connect(config={"threads": 1})
connection.execute("set enable_progress_bar = false")
print(duckdb.__version__, flush=True)
for line in sys.stdin:
    text, csv = json.loads(line)
    with tempfile.NamedTemporaryFile("w") as file:
        print(csv, end="", file=file, flush=True)
        began = time.process_time()
        rows = connection.execute(text.replace("$file", file.name)).fetchall()
        cpu_ms = (time.process_time() - began) * 1000
    lines = ["|".join("" if cell is None else str(cell) for cell in row) for row in rows]
    print(json.dumps([cpu_ms, lines]), flush=True)
"#;

/// A connection to DuckDB, through the pipes of the Python process that hosts it.
pub(crate) struct DuckDb {
    python: Child,
    stdout: BufReader<ChildStdout>,
    pub(crate) peer: Peer,
}

impl DuckDb {
    /// Reports a skipped comparison if DuckDB is not installed.
    pub(crate) fn start_or_skip() -> Option<Self> {
        let mut python = Command::new("python3");
        python
            .args(["-c", SCRIPT])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null());
        let started = python.spawn().ok().and_then(|mut python| {
            let (mut stdout, mut version) = (BufReader::new(python.stdout.take()?), String::new());
            stdout.read_line(&mut version).ok().filter(|bytes_read| *bytes_read > 0)?;
            Some(Self { python, stdout, peer: Peer::project("DuckDB", version.trim()) })
        });
        if started.is_none() {
            report_skipped("DuckDB is not installed (`pip install duckdb`).");
        }
        started
    }

    fn send(&mut self, sql: &str, csv: &str) -> Timed<Vec<String>> {
        let stdin = self.python.stdin.as_mut().expect("stdin is piped");
        writeln!(stdin, "{}", serde_json::json!([sql, csv])).expect("failed to write to DuckDB");
        let mut line = String::new();
        self.stdout.read_line(&mut line).expect("failed to read from DuckDB");
        let (elapsed_ms, rows) =
            serde_json::from_str(&line).unwrap_or_else(|_| panic!("DuckDB rejected {sql}"));
        Timed { elapsed_ms, result: rows }
    }

    /// Returns each row as text, with its cells separated by `|`.
    pub(crate) fn query(&mut self, sql: &str) -> Timed<Vec<String>> {
        self.send(sql, "")
    }

    pub(crate) fn load(&mut self, table: &str, csv: &str) {
        self.send(&format!("copy {table} from '$file' (format csv, header false)"), csv);
    }
}

impl Drop for DuckDb {
    fn drop(&mut self) {
        drop(self.python.stdin.take());
        drop(self.python.wait());
    }
}
