//! `shardlab verify --migrate`: rehearses the exported migration on real servers, under writes.
//!
//! The migration moves a database from one server, the *source*, to the shards behind a
//! coordinator, the *target*. It copies the rows in the background and follows later changes by
//! logical replication. The step `switch` then makes the source read-only, waits for the shards to
//! catch up, and lets the target take writes. `go-back` does the reverse. Either is a *handover*,
//! and the mechanism that makes a side refuse writes is its *fence*.
//!
//! A migration that works on an idle database can still lose the writes that arrive at the wrong
//! moment. The rehearsal therefore runs the exported `migrate.sh`, unchanged, while several
//! `writers` insert, update and delete rows of the user's tables. `source` loads those tables,
//! `choice` and `statements` build the writes, and `write_log` records their results. `script`
//! kills each step a few times before it lets it finish, and then runs it once more.
//!
//! Like a real application, the writers at first know nothing of the backfilled keys, and the
//! source's triggers fill them. They supply the keys after the copy, as the switch demands.
//!
//! The scripts' own checksums are under test, so the rehearsal does not rely on them. The writers
//! keep a `ledger` of what the rows must be after their acknowledged writes. The ledger is audited
//! on the target after the switch, and on the source after the way back.
//!
//! For example, if the switch did not wait for a shard, an update that the source had acknowledged
//! would be missing there. The next write to that row would not find it, or else the audit would.

mod choice;
mod ledger;
mod outcome;
mod script;
mod source;
mod statements;
mod write_log;
mod writers;

pub use outcome::{MigrationReport, Phase, StepRun, WriteCounts};

use super::database::{Database, describe};
use crate::Result;
use crate::servers::Postgres;
use crate::verify::{Experiment, progress};
use ledger::Ledger;
use postgres::{Config, NoTls};
use script::Script;
use shardlab_advisor::model::ExportFile;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use std::{fmt, thread};

/// The writers continue for this long after a handover, so that the new side takes some writes too.
/// They do the same once they have begun to supply the backfilled keys.
const SETTLING_TIME: Duration = Duration::from_secs(2);

const KEYS_NOTE: &str = "Note: after the copy, the writers supplied the backfilled keys. Your \
    application must do the same, or the switch is refused.";

/// The advisor reads a partitioned table as one table, so it cannot tell whether this applies.
const COVERAGE_NOTE: &str = "Note: the rehearsal's source has plain tables. It does not cover your \
    partitioning, inheritance, triggers or functions, so also run the steps on a restored backup \
    if you have any.";

/// One of the two databases to which the application can write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Side {
    Source,
    Target,
}

impl Side {
    fn other(self) -> Self {
        if self == Self::Source { Self::Target } else { Self::Source }
    }
}

impl fmt::Display for Side {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if *self == Self::Source { "source" } else { "target" })
    }
}

/// The addresses of the source and the coordinator.
struct Sides {
    source: Config,
    target: Config,
}

impl Sides {
    fn connect(&self, side: Side) -> Result<postgres::Client> {
        let config = if side == Side::Source { &self.source } else { &self.target };
        Ok(config.connect(NoTls)?)
    }
}

/// One direction of the rehearsal: the steps of `migrate.sh` that move the writes from `origin` to
/// `destination`. Its result is a `Phase`.
struct Leg {
    name: &'static str,
    steps: &'static [&'static str],
    origin: Side,
    destination: Side,
}

const LEGS: [Leg; 2] = [
    Leg {
        name: "to the target",
        steps: &["backfill", "create", "copy", "compare", "switch"],
        origin: Side::Source,
        destination: Side::Target,
    },
    Leg {
        name: "back to the source",
        steps: &["compare", "go-back", "clean-up"],
        origin: Side::Target,
        destination: Side::Source,
    },
];

/// Exports the design, and rehearses its migration with the PostgreSQL programs in `bin_dir`.
/// `edit_files` lets tests plant a bug in the exported files.
pub(in crate::verify) fn rehearse(
    experiment: &Experiment<'_>,
    bin_dir: &Path,
    edit_files: impl FnOnce(&mut [ExportFile]),
) -> Result<MigrationReport> {
    let mut files = experiment.advisor.export(&experiment.advisor.report()).files;
    edit_files(&mut files);
    run(experiment, bin_dir, &files).map_err(|error| describe(&*error).into())
}

fn run(
    experiment: &Experiment<'_>,
    bin_dir: &Path,
    files: &[ExportFile],
) -> Result<MigrationReport> {
    let shards = experiment.advisor.options.shards;
    let settings = server_settings(shards);
    let settings: Vec<_> = settings.iter().map(String::as_str).collect();
    // The first server is the source, and the second is the coordinator.
    let servers = Postgres::start(bin_dir, shards + 2, &settings)?;
    let create = |server| Database::create(&servers.config(server), /* needs_drop */ false);
    let mut databases = (0..shards + 2).map(create).collect::<Result<Vec<_>>>()?;
    let config = |server: usize| {
        let mut config = servers.config(server);
        config.dbname(&databases[server].endpoint.database).options("-c statement_timeout=60s");
        config
    };
    let sides = Sides { source: config(0), target: config(1) };

    progress("Loading the source");
    let source = &mut databases[0];
    let mut notes = source::load(source, experiment)?;
    notes.push(COVERAGE_NOTE.into());
    if experiment.design.tables.iter().any(|table| table.backfill.is_some()) {
        notes.push(KEYS_NOTE.into());
    }
    let version: String = source.client.query_one("SHOW server_version", &[])?.try_get(0)?;
    let mut ledger = Ledger::read(&mut source.client, experiment)?;
    let mut report = MigrationReport {
        engine: format!("PostgreSQL {version}, from one server to {shards} shards"),
        rows: ledger.rows(),
        notes,
        ..MigrationReport::default()
    };
    let mut script = Script::new(files, bin_dir, databases)?;
    for leg in &LEGS {
        let phase = leg.run(&mut script, &mut ledger, &sides)?;
        let can_continue = phase.steps.iter().all(|step| step.error.is_none()) && phase.is_intact();
        report.phases.push(phase);
        if !can_continue {
            break;
        }
    }
    report.conclude();
    Ok(report)
}

/// The settings that the runbook asks for. Failed workers restart sooner than by default.
fn server_settings(shards: usize) -> Vec<String> {
    let limit = 3 * (shards + 1);
    let mut settings = Vec::from(super::SERVER_SETTINGS.map(String::from));
    settings.extend([
        "wal_level=logical".into(),
        "wal_retrieve_retry_interval=500ms".into(),
        format!("max_replication_slots={limit}"),
        format!("max_wal_senders={limit}"),
        format!("max_logical_replication_workers={limit}"),
        format!("max_worker_processes={}", 2 * limit),
    ]);
    settings
}

impl Leg {
    /// Runs the steps under writes until one fails, and then audits the side that should have all
    /// writes.
    fn run(&self, script: &mut Script, ledger: &mut Ledger, sides: &Sides) -> Result<Phase> {
        let supplies_keys = AtomicBool::new(self.origin == Side::Target);
        let run_steps = || -> Result<Vec<StepRun>> {
            let mut runs = Vec::new();
            for step in self.steps {
                progress(&format!("Running migrate.sh {step}"));
                let mut run = script.rehearse(step)?;
                if *step == "copy" {
                    supplies_keys.store(true, Ordering::Relaxed);
                }
                if ["copy", "switch", "go-back"].contains(step) {
                    thread::sleep(SETTLING_TIME);
                }
                run.ended = Instant::now();
                let has_failed = run.error.is_some();
                runs.push(run);
                if has_failed {
                    break;
                }
            }
            Ok(runs)
        };
        let (steps, log) =
            writers::write_during(ledger, sides, self.origin, &supplies_keys, run_steps)?;
        let mut steps = steps?;
        for step in &mut steps {
            step.longest_wait_ms = log.longest_wait(step.started, step.ended).as_millis() as u64;
        }
        // After a failed step, the writes must be on whichever side was last to take one.
        let is_complete = steps.iter().all(|step| step.error.is_none());
        let audited = if is_complete { self.destination } else { log.last_side(self.origin) };
        let unproven_writes =
            if is_complete { log.unproven_writes(self.origin, &ledger.tables) } else { Vec::new() };
        Ok(Phase {
            name: self.name.into(),
            steps,
            on_source: log.on_source,
            on_target: log.on_target,
            lost_writes: log.lost_writes,
            repeated_ids: log.repeated_ids,
            wrong_rows: ledger.audit(&mut sides.connect(audited)?)?,
            write_errors: log.errors.into_iter().collect(),
            unproven_writes,
        })
    }
}
