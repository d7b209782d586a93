//! Checks on real PostgreSQL servers that rows and statements go to the shards that the advisor
//! predicts.
//!
//! The export under test has one *coordinator*, whose tables are partitioned by hash, and which
//! stores each partition on a shard through postgres_fdw. `database` creates a temporary database
//! on each server, and `load` applies the export and copies the simulator's rows. Three checks
//! follow:
//!
//! - The rows on each shard are counted, for comparison with the simulator's counts.
//! - Some rows are given a shard key that belongs to another shard. postgres_fdw would update them
//!   in place, and so *strand* them where no query looks. The export must prevent that.
//! - `replay` runs the workload's statements, and observes the tables that each shard uses.

mod database;
mod load;
pub(super) mod migration;
mod replay;
mod unsharded;

use super::{Experiment, KeyUpdate, ServerSource, TableCheck, TargetRun, progress};
use crate::Result;
use crate::servers::Postgres;
use database::{Database, describe};
use postgres::Config;
use postgres::error::SqlState;
use shardlab_advisor::export::postgres::setup;
use shardlab_advisor::export::quote::{identifier, postgres_literal};
use shardlab_advisor::model::TableDesign;
use shardlab_sql::{Dialect, Value};

const SERVER_SETTINGS: [&str; 3] =
    ["shared_buffers=32MB", "jit=off", "max_locks_per_transaction=512"];

/// The databases to which the export is applied.
struct Deployment {
    coordinator: Database,
    shards: Vec<Database>,
    /// Has the original tables without any rows, to tell which effects are due to sharding.
    unsharded: Database,
}

pub(super) fn run(experiment: &Experiment<'_>, source: &ServerSource<'_>) -> Result<TargetRun> {
    let shards = experiment.advisor.options.shards;
    // Declared out here, because dropping it stops the temporary servers.
    let temporary;
    let servers: Vec<Config> = match source {
        ServerSource::Temporary(bin_dir) => {
            temporary = Postgres::start(bin_dir, shards + 1, &SERVER_SETTINGS)?;
            (0..=shards).map(|server| temporary.config(server)).collect()
        }
        ServerSource::Existing(urls) => database::parse_urls(urls, shards)?,
    };
    let needs_drop = matches!(source, ServerSource::Existing(_));
    let run = Deployment::create(&servers, needs_drop)
        .and_then(|deployment| deployment.verify(experiment));
    run.map_err(|error| describe(&*error).into())
}

impl Deployment {
    /// The first of `servers` is the coordinator.
    fn create(servers: &[Config], needs_drop: bool) -> Result<Self> {
        let create = |server| Database::create(server, needs_drop);
        Ok(Self {
            coordinator: create(&servers[0])?,
            shards: servers[1..].iter().map(create).collect::<Result<_>>()?,
            unsharded: create(&servers[0])?,
        })
    }

    fn verify(mut self, experiment: &Experiment<'_>) -> Result<TargetRun> {
        let version: String =
            self.coordinator.client.query_one("SHOW server_version", &[])?.try_get(0)?;
        let engine =
            format!("PostgreSQL {version} with postgres_fdw, {} shards", self.shards.len());
        let endpoints: Vec<_> = self.shards.iter().map(|shard| shard.endpoint.clone()).collect();
        let mut setup = setup(&experiment.advisor.input.schema, experiment.design, &endpoints);
        (experiment.edit_export)(&mut setup);
        progress("Applying the export and loading the rows");
        self.create_tables(&setup)?;
        let mut notes = self.load_rows(experiment)?;
        // The foreign keys are added after this check. They could otherwise refuse the probe's key
        // update, and hide whether the export's own partition constraint does.
        let tables = experiment.tables().map(|design| self.check_table(experiment, design));
        let tables = tables.collect::<Result<_>>()?;
        notes.extend(self.finish_setup(&setup)?);
        self.create_unsharded_tables(experiment, &setup)?;
        self.prepare_unsharded_planner()?;
        Ok(TargetRun { engine, tables, replay: self.replay(experiment)?, notes })
    }

    fn check_table(
        &mut self,
        experiment: &Experiment<'_>,
        design: &TableDesign,
    ) -> Result<TableCheck> {
        let name = identifier(&design.table);
        let count = |shard: &mut Database| {
            // An unsharded table exists only on the first shard.
            let catalog_entry =
                format!("pg_class WHERE oid = to_regclass({})", postgres_literal(&name));
            let exists = shard.count(&catalog_entry)? > 0;
            if exists { shard.count(&name) } else { Ok(0) }
        };
        let observed_rows = self.shards.iter_mut().map(count).collect::<Result<_>>()?;
        let key_update = if design.placement.has_key() {
            Some(self.probe_key_update(experiment, &design.table)?)
        } else {
            None
        };
        let predicted_rows = experiment.row_counts(&design.table);
        Ok(TableCheck { design: design.clone(), predicted_rows, observed_rows, key_update })
    }

    /// Gives the rows of one key a key from another shard, and rolls back.
    fn probe_key_update(&mut self, experiment: &Experiment<'_>, name: &str) -> Result<KeyUpdate> {
        let table = experiment.table(name)?;
        let Some([old, new]) = experiment.distant_rows(table) else {
            return Ok(KeyUpdate::NotProbed);
        };
        // Spells a row's key as `a = '1'` for each column, for a SET or a WHERE clause.
        let key = |row: &[Value], separator: &str| {
            let pair = |column: &usize| {
                format!(
                    "{} = {}",
                    identifier(&table.columns[*column].name),
                    postgres_literal(&row[*column].to_text(Dialect::Postgres))
                )
            };
            table.sharding.columns.iter().map(pair).collect::<Vec<_>>().join(separator)
        };
        let database = &mut self.coordinator;
        let name = identifier(name);
        let by_new_key = format!("{name} WHERE {}", key(&new, " AND "));
        let before = database.count(&by_new_key)?;
        let update = format!("UPDATE {name} SET {} WHERE {}", key(&new, ", "), key(&old, " AND "));
        database.client.batch_execute("BEGIN")?;
        let outcome = match database.client.execute(&update, &[]) {
            // The partition constraint that the export puts on each shard fails with this code.
            Err(error) if error.code() == Some(&SqlState::CHECK_VIOLATION) => KeyUpdate::Refused,
            Err(_) | Ok(0) => KeyUpdate::NotProbed,
            Ok(updated) if database.count(&by_new_key)? == before + updated => KeyUpdate::Moved,
            Ok(_) => KeyUpdate::Stranded,
        };
        database.client.batch_execute("ROLLBACK")?;
        Ok(outcome)
    }
}
