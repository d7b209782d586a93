//! Creates the temporary database in which `verify` works behind mongos, and reads from the
//! cluster's metadata where its documents are.

use crate::Result;
use crate::servers::{Cleanup, MongoClient};
use crate::verify::new_database_name;
use bson::{Document, doc};

/// The result of a query fits in one batch of this size.
pub(super) const BATCH_SIZE: i32 = 10_000;

/// A new database with a connection to it. The database goes away when this value is dropped.
pub(super) struct Database {
    pub(super) client: MongoClient,
    pub(super) name: String,
    pub(super) shard_names: Vec<String>,
    _cleanup: Cleanup,
}

impl Database {
    /// A database on a temporary cluster disappears with it, so `needs_drop` may be false.
    pub(super) fn create(url: &str, shards: usize, needs_drop: bool) -> Result<Self> {
        let mut client = MongoClient::connect(url)?;
        let name = new_database_name();
        let reply = client.try_run("admin", doc! { "listShards": 1 })?;
        let reply =
            reply.map_err(|error| format!("could not list the shards; is this mongos? {error}"))?;
        let shard_names = strings(&documents(&reply, "shards")?, "_id")?;
        if shard_names.len() != shards {
            return Err(format!(
                "the cluster has {0} shards; pass --shards {0}",
                shard_names.len()
            )
            .into());
        }
        // MongoDB creates a database with its first write, so only the drop needs to be arranged.
        let url = url.to_owned();
        let registered = Cleanup::acquire(
            || Ok(name.clone()),
            move |name| {
                let drop_database =
                    || MongoClient::connect(&url)?.run(&name, doc! { "dropDatabase": 1 });
                if needs_drop && let Err(error) = drop_database() {
                    eprintln!("warning: could not drop database {name}: {error}");
                }
            },
        )?;
        Ok(Self { client, name, shard_names, _cleanup: registered.cleanup })
    }

    /// Runs a command in any database. The inner error is the server's refusal. Any write would
    /// recreate the temporary database, so no command may overlap or follow the cleanup.
    pub(super) fn run_in(
        &mut self,
        database: &str,
        command: Document,
    ) -> Result<std::result::Result<Document, String>> {
        Cleanup::postpone(|| self.client.try_run(database, command))
    }

    /// Like `run_in`, for the temporary database.
    pub(super) fn run(
        &mut self,
        command: Document,
    ) -> Result<std::result::Result<Document, String>> {
        self.run_in(&self.name.clone(), command)
    }

    /// The shards in the simulator's order, which is that of their hash ranges. MongoDB assigns
    /// each collection's ranges at random, and keeps an unsharded collection on the database's
    /// primary shard. Shards that own nothing come last.
    pub(super) fn shard_order(&mut self, collection: &str) -> Result<Vec<String>> {
        let namespace = format!("{}.{collection}", self.name);
        let tracked = self.find_config("collections", doc! { "_id": namespace })?;
        let owners = match tracked.first().and_then(|entry| entry.get("uuid")) {
            Some(uuid) => strings(&self.find_config("chunks", doc! { "uuid": uuid })?, "shard")?,
            None => {
                strings(&self.find_config("databases", doc! { "_id": &self.name })?, "primary")?
            }
        };
        let first_range = |shard: &String| owners.iter().position(|owner| owner == shard);
        let mut order = self.shard_names.clone();
        order.sort_by_key(|shard| first_range(shard).unwrap_or(owners.len()));
        Ok(order)
    }

    /// The number of documents that each of `shards` stores.
    pub(super) fn counts(&mut self, collection: &str, shards: &[String]) -> Result<Vec<u64>> {
        let pipeline = vec![
            doc! { "$collStats": { "count": {} } },
            doc! { "$set": { "count": { "$toLong": "$count" } } },
        ];
        let cursor = doc! { "batchSize": BATCH_SIZE };
        let command = doc! { "aggregate": collection, "pipeline": pipeline, "cursor": cursor };
        let stats = first_batch(&self.run(command)??)?;
        let stats_of = |shard: &str| {
            stats.iter().find(|entry| entry.get_str("shard").is_ok_and(|name| name == shard))
        };
        let count = |shard: &String| match stats_of(shard) {
            Some(stats) => Ok(stats.get_i64("count")? as u64),
            None => Ok(0),
        };
        shards.iter().map(count).collect()
    }

    /// Queries the cluster's metadata. Chunks come in the order of their lower bounds.
    fn find_config(&mut self, collection: &str, filter: Document) -> Result<Vec<Document>> {
        let sort = doc! { "min": 1 };
        let find =
            doc! { "find": collection, "filter": filter, "sort": sort, "batchSize": BATCH_SIZE };
        first_batch(&self.client.run("config", find)?)
    }
}

pub(super) fn first_batch(reply: &Document) -> Result<Vec<Document>> {
    documents(reply.get_document("cursor")?, "firstBatch")
}

/// The documents in the array `field`.
pub(super) fn documents(parent: &Document, field: &str) -> Result<Vec<Document>> {
    Ok(parent
        .get_array(field)?
        .iter()
        .filter_map(|element| element.as_document().cloned())
        .collect())
}

/// The string `field` of each document.
pub(super) fn strings(documents: &[Document], field: &str) -> Result<Vec<String>> {
    documents.iter().map(|document| Ok(document.get_str(field)?.into())).collect()
}
