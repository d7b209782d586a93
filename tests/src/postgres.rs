//! A local PostgreSQL server for differential tests.

use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::Duration;

use shardlab_advisor_cli::servers::{Package, Postgres};
use shardlab_test_scale::report_skipped;

const SETTINGS: [&str; 3] =
    ["max_connections=20", "deadlock_timeout=20ms", "max_prepared_transactions=8"];

/// A server in a temporary directory, stopped on drop.
#[derive(Debug)]
pub struct Server(Postgres);

impl Server {
    /// Starts an empty server.
    pub fn start() -> Result<Self, String> {
        let server = Postgres::start(&find_binaries()?, 1, &SETTINGS);
        server.map(Self).map_err(|error| error.to_string())
    }

    /// Starts an empty server, or reports the current test as skipped if PostgreSQL is missing.
    ///
    /// # Panics
    /// If PostgreSQL is installed but does not start, which may be a bug of ours.
    #[must_use]
    pub fn start_or_skip() -> Option<Self> {
        find_binaries().map_err(report_skipped).ok()?;
        Some(Self::start().expect("PostgreSQL is installed and should start"))
    }

    #[must_use]
    pub fn connection_string(&self) -> String {
        format!("host='{}' user=postgres", self.dir().display())
    }

    /// The socket directory, for `PGHOST`.
    #[must_use]
    pub fn dir(&self) -> &Path {
        self.0.socket_dir()
    }
}

/// The directory of PostgreSQL's programs. Version 15 is preferred, as it recorded the fixtures.
fn find_binaries() -> Result<PathBuf, String> {
    let preferred = Package::POSTGRES.find(Some(Path::new("/usr/lib/postgresql/15/bin")));
    preferred.or_else(|_| Package::POSTGRES.find(None)).map_err(|error| error.to_string())
}

/// One client of a server, through `psql`.
#[derive(Debug)]
pub struct Client {
    process: Child,
    input: ChildStdin,
    output: Receiver<String>,
    backend_pid: String,
}

impl Client {
    /// Connects.
    ///
    /// # Panics
    /// If `psql` does not start.
    #[must_use]
    pub fn open(server: &Server) -> Self {
        let mut shell = Command::new("sh");
        // Ignore psqlrc (-X), omit command tags (-q), and print rows unaligned (-A) without headers
        // (-t). Errors go to the same stream.
        let psql = "exec psql -X -q -A -t -v VERBOSITY=terse -U postgres -d postgres 2>&1";
        shell.args(["-c", psql]).env("PGHOST", server.dir());
        shell.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = shell.spawn().expect("psql starts");
        let input = process.stdin.take().expect("stdin is piped");
        let lines = BufReader::new(process.stdout.take().expect("stdout is piped")).lines();
        let (sender, output) = channel();
        std::thread::spawn(move || {
            for line in lines.map_while(Result::ok) {
                if sender.send(line).is_err() {
                    return;
                }
            }
        });
        let mut client = Self { process, input, output, backend_pid: String::new() };
        client.backend_pid = client.query("select pg_backend_pid();").concat();
        client
    }

    /// The backend process ID.
    #[must_use]
    pub fn pid(&self) -> &str {
        &self.backend_pid
    }

    /// Sends a statement without waiting. An echoed `~` marks the end of its output.
    ///
    /// # Panics
    /// If `psql` has ended.
    pub fn send(&mut self, text: &str) {
        writeln!(self.input, "{text}\n\\echo ~").expect("failed to write to psql");
    }

    /// Appends output until the statement completes. Returns false on timeout.
    ///
    /// # Panics
    /// If `psql` has exited.
    #[must_use]
    pub fn read_response(&self, lines: &mut Vec<String>, timeout: Duration) -> bool {
        loop {
            match self.output.recv_timeout(timeout) {
                Ok(line) if line == "~" => return true,
                Ok(line) => lines.push(line),
                Err(RecvTimeoutError::Timeout) => return false,
                Err(RecvTimeoutError::Disconnected) => panic!("psql has ended: {lines:?}"),
            }
        }
    }

    /// Runs a statement to completion.
    ///
    /// # Panics
    /// If it blocks for 20 seconds.
    pub fn query(&mut self, text: &str) -> Vec<String> {
        let mut lines = Vec::new();
        self.send(text);
        assert!(self.read_response(&mut lines, Duration::from_secs(20)), "{text}: {lines:?}");
        lines
    }

    /// Waits until the statement completes (true) or blocks on another client (false).
    /// `control` is a separate connection, used to ask the server about locks.
    #[must_use]
    pub fn finishes_unblocked(&self, control: &mut Self, lines: &mut Vec<String>) -> bool {
        loop {
            if self.read_response(lines, Duration::from_millis(3)) {
                return true;
            }
            let count_blockers =
                format!("select cardinality(pg_blocking_pids({}));", self.backend_pid);
            if control.query(&count_blockers).concat() != "0" {
                // The lock may have been released since the check.
                return self.read_response(lines, Duration::from_millis(1));
            }
        }
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Reduces output to its sorted rows or a short error name. Only lines containing `=` count as
/// rows, so queries must format each row as `key=value`.
#[must_use]
pub fn normalize_response(lines: &[String]) -> String {
    let error = lines.iter().find(|line| line.starts_with("ERROR"));
    let Some(error) = error else {
        let mut rows: Vec<&str> =
            lines.iter().map(String::as_str).filter(|line| line.contains('=')).collect();
        rows.sort_unstable();
        return rows.join(",");
    };
    // Pairs of a fragment of PostgreSQL's error message and the short name.
    let labels = [
        ("due to concurrent", "concurrent-update"),
        ("due to read/write", "serialization-failure"),
        ("deadlock", "deadlock"),
        ("duplicate key", "unique-violation"),
        ("could not obtain lock", "lock-not-available"),
        ("transaction is aborted", "aborted"),
        ("savepoint", "invalid-savepoint"),
        ("foreign key", "foreign-key-violation"),
    ];
    let label = labels.iter().find(|(fragment, _)| error.contains(fragment));
    label.map_or_else(|| error.clone(), |(_, label)| (*label).to_owned())
}
