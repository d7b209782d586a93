//! Runs the workload's calls on real PostgreSQL servers, and observes which tables each shard uses.
//!
//! Each call runs in its own transaction on the coordinator (see the parent module). postgres_fdw
//! keeps a transaction open on every shard that the call contacts, be it for rows, for a trigger or
//! only for an estimate. That transaction holds a lock on each table that it has used. Before the
//! commit, each shard is therefore asked for its `pg_locks`. For example, a lookup of an order by
//! its shard key should leave a lock on `orders` on exactly one shard.
//!
//! If the coordinator rejects a statement or skips one of its tables, `unsharded` finds out whether
//! sharding is the cause.
//!
//! Each call first runs on the simulated cluster, and is never sent if it fails there. That keeps
//! the administrative functions in a log away from the user's servers. A call commits on both sides
//! or on neither, so that their rows stay alike.

use super::Deployment;
use super::database::describe_server_error;
use crate::Result;
use crate::verify::Experiment;
use crate::verify::call::PlannedCall;
use crate::verify::comparison::Observation;
use crate::verify::replay::{Replay, Response, replay};
use postgres::error::{DbError, SqlState};
use shardlab_advisor::export::fragment::logged_statement;
use shardlab_advisor::simulate::describe_failure;
use shardlab_routing::shape::Operation;
use shardlab_routing::{Reach, Route};
use shardlab_sql::parse::parse;
use shardlab_sql::parse::statement::Statement;
use shardlab_sql::{Cluster, Dialect};
use std::collections::BTreeSet;

const NOT_SENT: &str = "it cannot be parsed, or it calls an administrative function";

/// Returns the name of each table that another client has locked in this database.
const LOCKED_TABLES: &str = "SELECT DISTINCT relname::text \
    FROM pg_locks JOIN pg_class ON pg_class.oid = relation JOIN pg_stat_activity USING (pid) \
    WHERE database = datid AND datname = current_database() AND backend_type = 'client backend' \
    AND pid <> pg_backend_pid() AND relkind = 'r' AND relnamespace = 'public'::regnamespace";

/// The SQLSTATE classes of the errors that depend on a statement's text and not on its values:
/// unsupported features, and violations of syntax or access rules.
const PLANNING_ERROR_CLASSES: [&str; 2] = ["0A", "42"];

/// The real servers and the simulated cluster during a replay.
struct Session<'a> {
    experiment: &'a Experiment<'a>,
    deployment: &'a mut Deployment,
    simulator: Cluster,
    /// `LOCKED_TABLES`, as prepared on each shard.
    probes: Vec<postgres::Statement>,
}

impl Deployment {
    pub(super) fn replay(&mut self, experiment: &Experiment<'_>) -> Result<Replay> {
        let probes = self.shards.iter_mut().map(|shard| Ok(shard.client.prepare(LOCKED_TABLES)?));
        let probes = probes.collect::<Result<_>>()?;
        let simulator = experiment.cluster.clone();
        let mut session = Session { experiment, deployment: self, simulator, probes };
        replay(experiment, |call| session.run_in_transaction(call))
    }
}

impl Session<'_> {
    fn run_in_transaction(&mut self, call: &PlannedCall<'_>) -> Result<Response> {
        // Both sides get the printed form, so they cannot disagree on where a string ends.
        let Ok(sql) = logged_statement(&call.statement.sql) else {
            return Ok(Response::Skipped(NOT_SENT.into()));
        };
        self.simulate("BEGIN")?;
        if let Err(reason) = self.simulate(&sql) {
            self.simulate("ROLLBACK")?;
            return Ok(Response::Skipped(reason));
        }
        self.deployment.coordinator.client.batch_execute("BEGIN")?;
        // The extended protocol accepts only one statement.
        let response = match self.deployment.coordinator.client.execute(&sql, &[]) {
            Ok(rows) => {
                let mut observation =
                    self.observe(counts_only_write(call, &sql).then_some(rows))?;
                observation.unneeded_tables = self.unneeded_tables(call, &observation);
                Response::Ran(observation)
            }
            Err(error) => self.classify(call, error)?,
        };
        // The simulator commits first. If that fails, the server can still roll back.
        let commits = matches!(response, Response::Ran(_)) && self.simulate("COMMIT").is_ok();
        if !commits {
            self.simulate("ROLLBACK")?;
        }
        let end = if commits { "COMMIT" } else { "ROLLBACK" };
        self.deployment.coordinator.client.batch_execute(end)?;
        Ok(response)
    }

    fn simulate(&mut self, sql: &str) -> std::result::Result<(), String> {
        match self.simulator.run(sql) {
            Ok(_) => Ok(()),
            Err(error) => Err(format!("it failed in the simulator: {}", describe_failure(&error))),
        }
    }

    /// Reads the locks of the coordinator's open transaction. A table that the schema does not have
    /// is one of the export's lookup tables.
    fn observe(&mut self, changed_rows: Option<u64>) -> Result<Observation> {
        let mut observation = Observation { changed_rows, ..Observation::default() };
        let tables = &self.experiment.design.tables;
        let shards = self.deployment.shards.iter_mut().zip(&self.probes);
        for (shard, (database, probe)) in shards.enumerate() {
            for row in database.client.query(probe, &[])? {
                let name: &str = row.try_get(0)?;
                observation.servers.insert(shard);
                if let Some(table) = tables.iter().position(|table| table.table == name) {
                    observation.tables.entry(table).or_default().insert(shard);
                } else {
                    observation.writes_index = true;
                }
            }
        }
        Ok(observation)
    }

    /// The tables that no shard has seen, and that the call would not use without shards either.
    fn unneeded_tables(
        &mut self,
        call: &PlannedCall<'_>,
        observation: &Observation,
    ) -> BTreeSet<usize> {
        // The coordinator reads its own copy of a reference table, so no shard should see those.
        let steps = call.shape.accesses.iter().zip(&call.plan.steps);
        let remote = steps.filter(|(_, step)| step.reach != Reach::AnyShard);
        let mut unseen: BTreeSet<usize> = remote.map(|(access, _)| access.table).collect();
        unseen.retain(|table| !observation.tables.contains_key(table));
        if unseen.is_empty() {
            return unseen;
        }
        let Some(planned) = self.deployment.tables_in_unsharded_plan(self.experiment, call) else {
            return BTreeSet::new();
        };
        unseen.retain(|&table| !planned.contains(&self.experiment.design.tables[table].table));
        unseen
    }

    /// Finds out whether sharding has caused an error. A lost connection (SQLSTATE class 08) or a
    /// shutdown (57P) ends the run instead.
    fn classify(&mut self, call: &PlannedCall<'_>, error: postgres::Error) -> Result<Response> {
        let is_outage = |code: &str| code.starts_with("08") || code.starts_with("57P");
        let rejection = match error.as_db_error() {
            Some(rejection) if !is_outage(rejection.code().code()) => rejection,
            _ => return Err(error.into()),
        };
        let (code, reason) = (rejection.code(), without_arguments(rejection));
        let is_planning_error =
            PLANNING_ERROR_CLASSES.iter().any(|class| code.code().starts_with(class));
        // Only the message tells a partition constraint from one of the user's own checks.
        let violates_partition = *code == SqlState::CHECK_VIOLATION
            && rejection.message().ends_with("violates partition constraint");
        Ok(if violates_partition && self.assigns_key(call) {
            Response::KeyMoved
        } else if violates_partition || (is_planning_error && self.runs_unsharded(call)) {
            Response::Refused(reason)
        } else if self.is_expected_to_fail(call) {
            Response::Skipped(format!("it failed, and the report asks to change it: {reason}"))
        } else {
            Response::Skipped(format!("it failed for a reason other than sharding: {reason}"))
        })
    }

    /// Whether the report expects the statement to fail, as a DELETE does whose cascade is lost.
    fn is_expected_to_fail(&self, call: &PlannedCall<'_>) -> bool {
        self.experiment.router().explain(&call.shape, &call.plan).route == Route::Refused
    }

    fn assigns_key(&self, call: &PlannedCall<'_>) -> bool {
        let router = self.experiment.router();
        call.shape.accesses.iter().any(|access| router.assigns_key(access))
    }

    /// Whether the unsharded database can plan the user's original statement.
    fn runs_unsharded(&mut self, call: &PlannedCall<'_>) -> bool {
        self.deployment.tables_in_unsharded_plan(self.experiment, call).is_some()
    }
}

/// Whether the number of rows that the server reports is that of the call's only write.
fn counts_only_write(call: &PlannedCall<'_>, sql: &str) -> bool {
    let writes = call.shape.accesses.iter().filter(|access| access.operation != Operation::Read);
    // A SELECT with a write in its WITH clause reports the rows that it returns instead.
    let is_write = |statement: &Statement| !matches!(statement, Statement::Query(_));
    writes.count() == 1
        && parse(sql, Dialect::Postgres)
            .is_ok_and(|parsed| parsed.iter().all(|parsed| is_write(&parsed.statement)))
}

/// Describes an error up to its first quote, since even a message about a name can quote an
/// argument.
fn without_arguments(error: &DbError) -> String {
    let reason = describe_server_error(error);
    match reason.split_once('"') {
        Some((start, _)) => format!("{start}… (SQLSTATE {})", error.code().code()),
        None => reason,
    }
}
