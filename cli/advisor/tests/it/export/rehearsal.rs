//! Runs the commands of a runbook.

use super::cases::{self, Case, with_names};
use postgres::{Client, NoTls};
use shardlab_advisor::model::Target;
use shardlab_advisor_cli::Result;
use shardlab_advisor_cli::servers::{Package, Postgres, run};
use shardlab_advisor_cli::verify::Servers;
use shardlab_test_scale::report_skipped;
use std::{fs, process::Command};

/// Lets an older server accept a schema from PostgreSQL 18.
const NEWER_FUNCTIONS: &str = "CREATE FUNCTION uuidv7() RETURNS uuid RETURN gen_random_uuid()";

/// The online migration needs logical replication between the databases.
const SETTINGS: [&str; 6] = [
    "wal_level=logical",
    "wal_retrieve_retry_interval=500ms",
    "max_replication_slots=20",
    "max_wal_senders=20",
    "max_logical_replication_workers=12",
    "max_worker_processes=20",
];

/// One PostgreSQL server, with a database for the source and for each part of a target.
pub(super) struct Rehearsal {
    server: Postgres,
    target: Target,
}

pub(super) fn commands(runbook: &str) -> Vec<&str> {
    runbook
        .split("```sh\n")
        .skip(1)
        .flat_map(|block| block.lines().take_while(|line| *line != "```"))
        .collect()
}

fn needs_source(command: &str) -> bool {
    let is_online_step = command.contains("migrate.sh") && !command.ends_with(" create");
    is_online_step || command.contains("$SOURCE") || command.contains("copy-data")
}

impl Rehearsal {
    /// `None` if PostgreSQL is missing, or if `probe`, a shell command, finds a tool missing.
    pub(super) fn start(target: Target, probe: &str) -> Option<Self> {
        Self::start_with_settings(target, probe, &[])
    }

    /// Like `start`, with `overrides` in place of the usual settings of the same names.
    pub(super) fn start_with_settings(
        target: Target,
        probe: &str,
        overrides: &[&str],
    ) -> Option<Self> {
        let settings = [&SETTINGS, overrides].concat();
        let probe = format!("type psql && {probe}");
        let found = run(Command::new("bash").args(["-c", &probe]))
            .and_then(|_| Package::POSTGRES.find(None));
        let directory = found.map_err(report_skipped).ok()?;
        let rehearsal = Self { server: Postgres::start(&directory, 1, &settings).unwrap(), target };
        rehearsal.connect("template1").batch_execute(NEWER_FUNCTIONS).unwrap();
        Some(rehearsal)
    }

    pub(super) fn connect(&self, database: &str) -> Client {
        self.server.config(0).dbname(database).connect(NoTls).unwrap()
    }

    /// The options that make `shardlab verify` use this server.
    pub(super) fn as_servers(&self) -> Servers {
        let url = format!("host={} user=postgres", self.server.socket_dir().display());
        Servers { connect: vec![url], ..Servers::default() }
    }

    pub(super) fn recreate(&self, database: &str) {
        let mut admin = self.connect("postgres");
        admin.batch_execute(&format!("DROP DATABASE IF EXISTS {database} (FORCE)")).unwrap();
        admin.batch_execute(&format!("CREATE DATABASE {database}")).unwrap();
    }

    /// Reports every case that fails.
    pub(super) fn check_all<T>(&self, mut check: impl FnMut(&Case) -> Result<T>) {
        let failure = |case: Case| {
            check(&case)
                .inspect_err(|error| eprintln!("{}: {error}", case.name))
                .err()
                .map(|_| case.name)
        };
        let failures: Vec<_> = cases::all(self.target).filter_map(failure).collect();
        assert!(failures.is_empty(), "{}", failures.join(", "));
    }

    /// Returns the output of the runbook between two shell scripts.
    pub(super) fn run(&self, case: &Case, before: &str, after: &str) -> Result<String> {
        let directory = tempfile::tempdir()?;
        for file in case.export(self.target).files {
            fs::write(directory.path().join(file.name), file.text)?;
        }
        let runbook = fs::read_to_string(directory.path().join("runbook.md"))?;
        let mut commands = commands(&runbook);
        if let Some(suffix) = case.suffix {
            self.recreate("source");
            let sql =
                concat!(include_str!("fixtures/schema.sql"), include_str!("fixtures/rows.sql"));
            self.connect("source").batch_execute(&with_names(sql, suffix))?;
        } else {
            commands.retain(|command| !needs_source(command));
        }
        let mut bash = Command::new("bash");
        bash.args(["-euc", &[before, &commands.join("\n"), after].join("\n")])
            .current_dir(&directory);
        bash.envs([
            ("PGUSER", "postgres"),
            ("PGPORT", "5432"),
            ("SOURCE", "source"),
            ("TARGET", "target"),
        ]);
        run(bash
            .env("PGHOST", self.server.socket_dir())
            .env("PGOPTIONS", "-c client_min_messages=error"))
    }
}
