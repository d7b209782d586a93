//! Checks on a real MongoDB cluster that documents and queries go to the shards that the advisor
//! predicts.
//!
//! The exported commands create and shard the collections in a temporary database. Each table's
//! simulated rows are then inserted as documents, and counted on every shard. An update of the
//! shard key follows, which must be refused or move the documents. If it succeeded in place, it
//! would *strand* them on a shard where no query looks for them.
//!
//! MongoDB cannot run SQL, so `requests` replaces each statement with the requests that an
//! application would send, and asks mongos which shards execute them.

mod database;
mod documents;
mod requests;

pub use documents::to_bson;

use super::replay::replay;
use super::{Experiment, KeyUpdate, ServerSource, TableCheck, TargetRun, progress};
use crate::Result;
use crate::servers::MongoDb;
use bson::doc;
use database::Database;
use documents::{ROW_NUMBER, document};
use shardlab_advisor::export::mongodb::{LookupCollection, commands, lookup_collections, name};
use shardlab_advisor::model::TableDesign;
use shardlab_sql::catalog::Table;
use std::collections::BTreeMap;

const DOCUMENTS_PER_INSERT: usize = 500;
const NOTES: [&str; 3] = [
    "A write with several keys is taken to run in a transaction. Outside one, mongos sends it to \
     every shard.",
    "Each statement stands for one request to each of its collections and lookup collections.",
    "Shards are numbered by hash range for each collection: MongoDB does not co-locate \
     collections.",
];

/// The database to which the export is applied.
struct Deployment<'a> {
    experiment: &'a Experiment<'a>,
    database: Database,
    /// The shard names of each table, in the simulator's order.
    shard_orders: BTreeMap<String, Vec<String>>,
    lookups: Vec<LookupCollection>,
}

pub(super) fn run(experiment: &Experiment<'_>, source: &ServerSource<'_>) -> Result<TargetRun> {
    let shards = experiment.advisor.options.shards;
    // Declared out here, because dropping it stops the temporary cluster.
    let temporary;
    let url = match source {
        ServerSource::Temporary(bin_dir) => {
            temporary = MongoDb::start(bin_dir, shards)?;
            temporary.url()
        }
        ServerSource::Existing([url]) => url.clone(),
        ServerSource::Existing(_) => {
            return Err("give --connect once, with the URL of mongos".into());
        }
    };
    let needs_drop = matches!(source, ServerSource::Existing(_));
    let mut database = Database::create(&url, shards, needs_drop)?;
    let build = database.run(doc! { "buildInfo": 1 })??;
    let lookups = lookup_collections(&experiment.advisor.input.schema, experiment.design);
    let mut deployment =
        Deployment { experiment, database, shard_orders: BTreeMap::new(), lookups };
    progress("Applying the export and loading the rows");
    deployment.apply_export()?;
    let tables = experiment.tables().map(|design| deployment.check_table(design));
    Ok(TargetRun {
        engine: format!("MongoDB {}, {shards} shards", build.get_str("version")?),
        tables: tables.collect::<Result<_>>()?,
        replay: replay(experiment, |call| deployment.send_requests(call))?,
        notes: NOTES.map(String::from).into(),
    })
}

/// The start of a server's message. MongoDB quotes documents and values only after punctuation.
fn without_values(message: &str) -> &str {
    let is_prose = |character: char| character.is_ascii_alphanumeric() || character == ' ';
    message.split(|character| !is_prose(character)).next().unwrap_or_default().trim_end()
}

impl Deployment<'_> {
    fn apply_export(&mut self) -> Result<()> {
        let Experiment { advisor, design, .. } = self.experiment;
        for command in commands(&advisor.input.schema, design, &self.database.name) {
            let reply =
                self.database.run_in(&command.database, serde_json::from_str(&command.json)?)?;
            reply.map_err(|error| {
                format!("MongoDB refused the export's {}: {error}", command.json)
            })?;
        }
        Ok(())
    }

    /// Loads a table's rows, counts them on each shard, and probes a key update.
    fn check_table(&mut self, design: &TableDesign) -> Result<TableCheck> {
        let table = self.experiment.table(&design.table)?;
        let collection = name(&design.table);
        let mut rows = self.experiment.rows(&table.name);
        // MongoDB has no reference tables, and stores only the copy of the first shard.
        if table.is_reference() {
            rows[1..].fill(Vec::new());
        }
        let mut documents = Vec::new();
        for (number, row) in (0_i64..).zip(rows.iter().flatten()) {
            let mut fields = document(table, row, 0..table.columns.len());
            fields.insert(ROW_NUMBER, number);
            documents.push(fields);
        }
        for batch in documents.chunks(DOCUMENTS_PER_INSERT) {
            // An ordered insert waits for one shard after another.
            let reply = self
                .database
                .run(doc! { "insert": &collection, "documents": batch, "ordered": false })?;
            reply.map_err(|error| {
                format!("could not load {collection}: {}", without_values(&error))
            })?;
        }
        let order = self.database.shard_order(&collection)?;
        let observed_rows = self.database.counts(&collection, &order)?;
        self.shard_orders.insert(table.name.clone(), order);
        let predicted_rows = rows.iter().map(|shard_rows| shard_rows.len() as u64).collect();
        let key_update =
            if design.placement.has_key() { Some(self.probe_key_update(table)?) } else { None };
        Ok(TableCheck { design: design.clone(), predicted_rows, observed_rows, key_update })
    }

    /// Gives the documents of one key a key from another shard, and counts whether a query by the
    /// new key finds them. The update is not undone, so the shards' documents must be counted
    /// first. The replay is unaffected, because a request is routed by its filter alone.
    fn probe_key_update(&mut self, table: &Table) -> Result<KeyUpdate> {
        let Some(rows) = self.experiment.distant_rows(table) else {
            return Ok(KeyUpdate::NotProbed);
        };
        let [old, new] =
            rows.map(|row| document(table, &row, table.sharding.columns.iter().copied()));
        // The replies give the number of counted or updated documents as `n`.
        let count = doc! { "count": name(&table.name), "query": &new };
        let before = self.database.run(count.clone())??.get_i32("n")?;
        let update = doc! { "q": old, "u": { "$set": new }, "multi": true };
        Ok(match self.database.run(doc! { "update": name(&table.name), "updates": [update] })? {
            Err(message) if message.contains("shard key") => KeyUpdate::Refused,
            Ok(reply) if let Ok(updated @ 1..) = reply.get_i32("n") => {
                let found = self.database.run(count)??.get_i32("n")?;
                if found == before + updated { KeyUpdate::Moved } else { KeyUpdate::Stranded }
            }
            _ => KeyUpdate::NotProbed,
        })
    }
}
