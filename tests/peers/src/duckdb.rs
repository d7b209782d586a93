//! Single-threaded DuckDB in a long-lived Python process, so that measurements can interleave.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdout, Command, Stdio};

/// Takes a statement a line, perhaps with CSV for it, and says its processor time in milliseconds and its number of rows.
const SCRIPT: &str = r#"
import duckdb, json, sys, tempfile, time
base = duckdb.connect(config={"threads": 1})
base.execute("set enable_progress_bar = false")
print(duckdb.__version__, flush=True)
for line in sys.stdin:
    text, csv = json.loads(line)
    with tempfile.NamedTemporaryFile("w") as file:
        print(csv, end="", file=file, flush=True)
        began = time.process_time()
        rows = base.execute(text.replace("$file", file.name)).fetchall()
        print(json.dumps([(time.process_time() - began) * 1000, len(rows)]), flush=True)
"#;

pub(crate) struct DuckDb {
    python: Child,
    stdout: BufReader<ChildStdout>,
    pub(crate) version: String,
}

impl DuckDb {
    /// Prints a notice and returns `None` if DuckDB is not installed.
    pub(crate) fn new() -> Option<Self> {
        let mut python = Command::new("python3");
        python
            .args(["-c", SCRIPT])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null());
        let started = python.spawn().ok().and_then(|mut python| {
            let (mut stdout, mut version) = (BufReader::new(python.stdout.take()?), String::new());
            stdout.read_line(&mut version).ok().filter(|it| *it > 0)?;
            Some(Self { python, stdout, version: version.trim().into() })
        });
        if started.is_none() {
            println!("skipped: DuckDB, which python3 does not have here (pip install duckdb)");
        }
        started
    }

    fn send(&mut self, text: &str, csv: &str) -> (f64, usize) {
        let stdin = self.python.stdin.as_mut().expect("a pipe");
        writeln!(stdin, "{}", serde_json::json!([text, csv])).expect("DuckDB listens");
        let mut line = String::new();
        self.stdout.read_line(&mut line).expect("DuckDB answers");
        serde_json::from_str(&line).unwrap_or_else(|_| panic!("DuckDB refuses {text}"))
    }

    /// The milliseconds of a statement, and how many rows it gives.
    pub(crate) fn query(&mut self, text: &str) -> (f64, usize) {
        self.send(text, "")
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
