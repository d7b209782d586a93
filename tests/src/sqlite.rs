//! SQLite as a test oracle, through Python's `sqlite3` module.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};

use shardlab::sql::Value;
use shardlab::sql::value::Row;

/// One statement and one response per line. A response starts with `=` for rows or `!` for an
/// error. ASCII separators delimit rows and values; `N` is NULL and `T` prefixes text.
const SCRIPT: &str = r#"
import sqlite3, sys
connection = sqlite3.connect(":memory:")
def format_value(value):
    if value is None: return "N"
    if isinstance(value, int): return "%d.000000" % value
    if isinstance(value, float): return "%.6f" % (value + 0.0)
    return "T" + value
for line in sys.stdin:
    try:
        rows = connection.execute(line).fetchall()
        print("\x1e".join(["="] + ["\x1f".join(format_value(value) for value in row) for row in rows]), flush=True)
    except Exception as error:
        print("!" + str(error).replace("\n", " "), flush=True)
"#;

/// Fails unless SQLite has `RIGHT JOIN` and `FULL JOIN`, which came with version 3.39.
const VERSION_PROBE: &str = "import sqlite3; assert sqlite3.sqlite_version_info >= (3, 39)";

/// A running SQLite.
#[derive(Debug)]
pub struct Oracle {
    process: Child,
    stdin: ChildStdin,
    stdout: BufReader<ChildStdout>,
}

/// A statement's rows, each formatted as one string, or its error message.
pub type QueryResult = Result<Vec<String>, String>;

impl Oracle {
    /// Opens an empty database. Returns `None` without Python or SQLite 3.39.
    ///
    /// # Panics
    /// If both are installed, but our script does not answer.
    #[must_use]
    pub fn new() -> Option<Self> {
        let probe = Command::new("python3").args(["-c", VERSION_PROBE]).output();
        if !probe.is_ok_and(|output| output.status.success()) {
            return None;
        }
        let mut command = Command::new("python3");
        command.args(["-c", SCRIPT]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = command.spawn().expect("python3 should start");
        let stdin = process.stdin.take().expect("stdin is piped");
        let stdout = BufReader::new(process.stdout.take().expect("stdout is piped"));
        let mut oracle = Self { process, stdin, stdout };
        oracle.query("SELECT 1").expect("the script should answer");
        Some(oracle)
    }

    pub fn query(&mut self, sql: &str) -> QueryResult {
        let mut line = String::new();
        let written = writeln!(self.stdin, "{}", sql.replace('\n', " "));
        written
            .and_then(|()| self.stdout.read_line(&mut line))
            .map_err(|error| error.to_string())?;
        let line = line.trim_end_matches('\n');
        match line.strip_prefix('=') {
            Some(rows) => Ok(rows.split('\u{1e}').skip(1).map(str::to_owned).collect()),
            None => Err(line.trim_start_matches('!').to_owned()),
        }
    }
}

impl Drop for Oracle {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Formats rows the way the oracle does.
#[must_use]
pub fn format_rows(rows: &[Row]) -> Vec<String> {
    let format_value = |value: &Value| match value {
        Value::Null => "N".to_owned(),
        Value::Boolean(truth) => format!("{}.000000", i64::from(*truth)),
        // UNION may keep either 9 or 9.0, so both format alike.
        Value::Integer(number) => format!("{number}.000000"),
        // Adding 0.0 normalizes -0.0.
        Value::Real(number) => format!("{:.6}", number + 0.0),
        Value::Numeric(number) => format!("{:.6}", number.to_f64()),
        Value::Text(text) => format!("T{text}"),
        Value::Bytes(bytes) => format!("B{bytes:?}"),
        // SQLite stores dates and times as text.
        time => format!("T{}", time.to_text(shardlab::sql::Dialect::Sqlite)),
    };
    rows.iter().map(|row| row.iter().map(format_value).collect::<Vec<_>>().join("\u{1f}")).collect()
}
