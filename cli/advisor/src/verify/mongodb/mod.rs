//! Checks on a real MongoDB cluster that documents and queries go to the shards that the simulator
//! predicts.
//!
//! The exported commands create and shard the collections in a temporary database. Each table's
//! simulated rows are then inserted as documents, and counted on every shard. An update of the
//! shard key follows, which must be refused or move the documents. If it succeeded in place, it
//! would *strand* them on a shard where no query looks for them.
//!
//! MongoDB cannot run SQL, so each table that a statement reads becomes one `find` with that
//! table's equalities and ranges. For example, `SELECT * FROM orders WHERE shop = 7` becomes a
//! `find` on `orders` for `shop` equal to 7. Explaining the `find` shows which shards executed it,
//! and these are compared with the prediction. The workload's writes are not applied.

mod database;
mod documents;

pub use documents::to_bson;

use super::outcome::{Call, Request};
use super::scans::{Scan, parse, scans};
use super::{Experiment, KeyUpdate, ServerSource, Shards, TableCheck, Verification, progress};
use crate::Result;
use crate::servers::MongoDb;
use bson::{Document, doc};
use database::{Database, documents, strings};
use documents::{document, filter};
use shardlab_advisor::export::mongodb::{commands, name};
use shardlab_advisor::model::TableDesign;
use shardlab_sql::catalog::Table;
use std::collections::BTreeMap;

const DOCUMENTS_PER_INSERT: usize = 500;
const NOTES: [&str; 2] = [
    "Each table of a statement is read by one find with its lookups and ranges, and the shards are \
     added up.",
    "Shards are numbered by hash range for each collection: MongoDB does not co-locate \
     collections.",
];

/// The query on one table that stands for a part of a statement.
struct Find {
    table: String,
    filter: Document,
    predicted: Shards,
}

/// The database to which the export is applied.
struct Deployment<'a> {
    experiment: &'a Experiment<'a>,
    database: Database,
    /// The shard names of each table, in the simulator's order.
    shard_orders: BTreeMap<String, Vec<String>>,
}

pub(super) fn run(experiment: &Experiment<'_>, source: &ServerSource<'_>) -> Result<Verification> {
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
    let mut deployment = Deployment { experiment, database, shard_orders: BTreeMap::new() };
    progress("Applying the export and loading the rows");
    deployment.apply_export()?;
    Ok(Verification {
        engine: format!("MongoDB {}, {shards} shards", build.get_str("version")?),
        tables: experiment
            .tables()
            .map(|design| deployment.check_table(design))
            .collect::<Result<_>>()?,
        statements: experiment.replay(|_, sql| deployment.replay(sql))?,
        notes: NOTES.map(String::from).into(),
        ..Default::default()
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
        for batch in rows.concat().chunks(DOCUMENTS_PER_INSERT) {
            let batch: Vec<_> =
                batch.iter().map(|row| document(table, row, 0..table.columns.len())).collect();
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
    /// first. The replay is unaffected, because routing depends only on a query's filter.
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

    fn replay(&mut self, sql: &str) -> Result<Call> {
        let finds = match self.predict(sql) {
            Ok(finds) => finds,
            Err(reason) => return Ok(Call::NotCompared(reason.to_string())),
        };
        let mut requests = Vec::new();
        for Find { table, filter, predicted } in finds {
            let find = doc! { "find": name(&table), "filter": filter };
            match self.database.run(doc! { "explain": find, "verbosity": "executionStats" })? {
                Ok(reply) => {
                    let observed = self.executing_shards(&table, &reply)?;
                    requests.push(Request { predicted, observed });
                }
                Err(reason) => return Ok(Call::Refused(without_values(&reason).into())),
            }
        }
        Ok(Call::Compared { requests, simulator_shards: None })
    }

    /// The queries that stand for a statement. Fails if their shards cannot be predicted.
    fn predict(&self, sql: &str) -> Result<Vec<Find>> {
        let scans = scans(&self.experiment.cluster, &parse(sql)?)?;
        if scans.is_empty() {
            return Err("only lookups and ranges are replayed on MongoDB".into());
        }
        let predict = |mut scan: Scan| {
            let filter = filter(&mut scan);
            let shards = if scan.table.sharding.rule.has_key() {
                scan.shards(self.experiment.advisor.options.shards)?
            } else {
                // `shard_order` numbers the one shard that stores an unsharded collection 0.
                Shards::from([0])
            };
            if shards.is_empty() {
                return Err("mongos sends a filter that cannot match to an arbitrary shard".into());
            }
            Ok(Find { table: scan.table.name.clone(), filter, predicted: shards })
        };
        scans.into_iter().map(predict).collect()
    }

    /// The shards that an `explain` reply names, by their numbers in the simulator.
    fn executing_shards(&self, table: &str, explain: &Document) -> Result<Shards> {
        let stages = explain.get_document("executionStats")?.get_document("executionStages")?;
        let number =
            |shard: &String| self.shard_orders.get(table)?.iter().position(|known| known == shard);
        let names = strings(&documents(stages, "shards")?, "shardName")?;
        let shards: Option<_> = names.iter().map(number).collect();
        Ok(shards.ok_or("the cluster's shards changed during the run")?)
    }
}
