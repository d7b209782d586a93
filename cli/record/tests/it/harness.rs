//! Starts proxies, and the real PostgreSQL servers of the full tier.

use postgres::{Client, Config, NoTls};
use shardlab_advisor::input::{InMemoryFile, ProxyLine, read_all};
use shardlab_advisor::model::Input;
use shardlab_advisor::{Advisor, SavedDesign};
use shardlab_advisor_cli::servers::{Package, Postgres, free_ports};
use shardlab_record::{
    AcceptedFindings, Policy, Proxy, Recording, Sink, Summary, TransactionMode, Upstream,
    ValuePolicy,
};
use shardlab_routing::{Category, Route};
use shardlab_test_scale::report_skipped;
use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;
use tempfile::TempDir;

pub(crate) const PASSWORD: &str = "hunter2";

pub(crate) struct TestProxy {
    pub(crate) port: u16,
    recording: Arc<Recording>,
    directory: TempDir,
    stop: Arc<AtomicBool>,
    thread: JoinHandle<()>,
}

/// The results of a proxy that has been stopped.
pub(crate) struct Recorded {
    pub(crate) summary: Summary,
    pub(crate) text: String,
}

impl TestProxy {
    /// `query` is the part of the upstream's URL after the question mark.
    pub(crate) fn start(upstream_port: u16, query: &str, policy: ValuePolicy) -> Self {
        Self::start_with_sinks(upstream_port, query, policy, Vec::new())
    }

    /// The `sinks` receive the same events as the recording.
    pub(crate) fn start_with_sinks(
        upstream_port: u16,
        query: &str,
        policy: ValuePolicy,
        mut sinks: Vec<Arc<dyn Sink>>,
    ) -> Self {
        let upstream =
            Upstream::from_url(&format!("postgresql://127.0.0.1:{upstream_port}?{query}"));
        let directory = tempfile::tempdir().unwrap();
        let recording =
            Arc::new(Recording::create(&directory.path().join("file"), policy).unwrap());
        let proxy = Proxy::bind(0).unwrap();
        sinks.push(recording.clone());
        let (port, stop, sink) = (proxy.address().port(), proxy.stop_flag(), Arc::new(sinks));
        let thread = thread::spawn(|| proxy.run(upstream.unwrap(), TransactionMode::Server, sink));
        Self { port, recording, directory, stop, thread }
    }

    pub(crate) fn with_values(upstream_port: u16, query: &str) -> Self {
        Self::start(upstream_port, query, ValuePolicy::new(/* keeps_values */ true))
    }

    pub(crate) fn stop(self) -> Recorded {
        self.stop.store(true, Ordering::Relaxed);
        self.thread.join().unwrap();
        let summary = self.recording.finish().unwrap();
        Recorded { summary, text: fs::read_to_string(self.directory.path().join("file")).unwrap() }
    }
}

impl Recorded {
    /// Each call's template with its arguments in place.
    pub(crate) fn statements(&self) -> Vec<String> {
        let statement = |line| match serde_json::from_str(line).unwrap() {
            ProxyLine::Call(call) => {
                Some(shardlab_advisor::input::instantiate(&call.sql, &call.arguments))
            }
            _ => None,
        };
        self.text.lines().filter_map(statement).collect()
    }
}

pub(crate) fn read_input(schema: &str, recording: &[u8]) -> Input {
    let schema = InMemoryFile { name: "schema", bytes: schema.as_bytes() };
    read_all(&[schema, InMemoryFile { name: "recording", bytes: recording }]).unwrap()
}

/// The recommended design, after a round trip through its file.
pub(crate) fn saved_design(advisor: &Advisor) -> SavedDesign {
    let file = SavedDesign::new(advisor, &advisor.ranking.candidates[0].design).to_file();
    serde_json::from_str(&file.text).unwrap()
}

pub(crate) fn default_policy() -> Policy {
    let routes = [Route::Refused, Route::Scatter].map(Category::Statement);
    let fail_on = routes.into_iter().chain([Category::CrossShardWrite]).collect();
    Policy { fail_on, accepted: AcceptedFindings::default() }
}

/// A server on loopback, whose superuser logs in with SCRAM.
pub(crate) struct TestServer {
    pub(crate) port: u16,
    postgres: Postgres,
}

impl TestServer {
    /// Reports a skip and returns `None` if PostgreSQL or its clients are not installed.
    pub(crate) fn start(settings: &[&str]) -> Option<Self> {
        let bin_dir = Package::POSTGRES.find(None).map_err(report_skipped).ok()?;
        let mut clients = ["psql", "pg_dump", "pgbench"].into_iter();
        clients.all(|name| is_installed(Command::new(name).arg("--version"))).then_some(())?;
        let port = free_ports(1).unwrap()[0];
        let settings = [&["listen_addresses=127.0.0.1"], settings].concat();
        let postgres = Postgres::start_at(port, &bin_dir, 1, &settings).unwrap();
        let server = Self { port, postgres };
        server.administer(
            "set password_encryption = 'scram-sha-256'; alter role postgres password 'hunter2'",
        );
        server.allow("host all all all scram-sha-256");
        Some(server)
    }

    /// Runs statements through the Unix socket.
    pub(crate) fn administer(&self, sql: &str) {
        self.postgres.config(0).connect(NoTls).unwrap().batch_execute(sql).unwrap();
    }

    /// Sets the rule of `pg_hba.conf` for TCP connections, and reloads the configuration.
    pub(crate) fn allow(&self, rule: &str) {
        let rules = format!("local all all trust\n{rule}\n");
        self.write_file("pg_hba.conf", rules.as_bytes());
        let mut client = self.postgres.config(0).connect(NoTls).unwrap();
        let load_time = |client: &mut Client| -> String {
            client.query_one("select pg_conf_load_time()::text", &[]).unwrap().get(0)
        };
        let previous = load_time(&mut client);
        client.batch_execute("select pg_reload_conf()").unwrap();
        // A new backend inherits the time from the postmaster, which reloads before it forks again.
        while load_time(&mut self.postgres.config(0).connect(NoTls).unwrap()) == previous {
            thread::sleep(Duration::from_millis(10));
        }
    }

    /// Writes a file to the data directory, which only the server's user can read.
    pub(crate) fn write_file(&self, name: &str, content: &[u8]) {
        let data_dir = self.postgres.socket_dir().join("data0");
        let (path, owner) = (data_dir.join(name), data_dir.metadata().unwrap());
        fs::write(&path, content).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).unwrap();
        chown(&path, Some(owner.uid()), Some(owner.gid())).unwrap();
    }
}

/// One of PostgreSQL's client programs, such as `pgbench`, set up to connect to `port`.
pub(crate) fn client_program(name: &str, port: u16) -> Command {
    let mut command = Command::new(name);
    direct_to(&mut command, port);
    command
}

/// Sets libpq's environment variables.
pub(crate) fn direct_to(command: &mut Command, port: u16) -> &mut Command {
    command.env("PGHOST", "127.0.0.1").env("PGPORT", port.to_string());
    command.env("PGUSER", "postgres").env("PGPASSWORD", PASSWORD).env("PGDATABASE", "postgres")
}

pub(crate) fn config(port: u16) -> Config {
    let mut config = Config::new();
    config.host("127.0.0.1").port(port).user("postgres").password(PASSWORD);
    config
}

/// Returns the standard output of a command that must succeed.
pub(crate) fn output_of(command: &mut Command) -> String {
    let output = command.output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{command:?} failed:\n{errors}");
    String::from_utf8(output.stdout).unwrap()
}

/// Reports a skip if the command, which asks for a program's version, fails.
pub(crate) fn is_installed(command: &mut Command) -> bool {
    let works = command.output().is_ok_and(|output| output.status.success());
    if !works {
        report_skipped(format!("{} is not installed", command.get_program().display()));
    }
    works
}
