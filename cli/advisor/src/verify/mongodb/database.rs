//! A temporary database behind mongos.

use crate::Result;
use crate::servers::{Cleanup, MongoClient};
use crate::verify::new_database_name;
use bson::{Document, doc};

/// Metadata queries fit in one batch of this size.
const BATCH_SIZE: i32 = 10_000;

pub(super) struct Database {
    pub(super) client: MongoClient,
    pub(super) name: String,
    shard_names: Vec<String>,
    _cleanup: Cleanup,
}

impl Database {
    /// A database on a temporary cluster disappears with it, so `needs_drop` may be false.
    pub(super) fn create(url: &str, shards: usize, needs_drop: bool) -> Result<Self> {
        let (mut client, name) = (MongoClient::connect(url)?, new_database_name());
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
        let (_, _cleanup) = Cleanup::acquire(
            || Ok((url.to_owned(), name.clone())),
            move |(url, name)| {
                let drop_database =
                    || MongoClient::connect(&url)?.run(&name, doc! { "dropDatabase": 1 });
                if needs_drop && let Err(error) = drop_database() {
                    eprintln!("warning: could not drop database {name}: {error}");
                }
            },
        )?;
        Ok(Self { client, name, shard_names, _cleanup })
    }

    /// Any write would recreate the database, so no command may overlap or follow the cleanup.
    pub(super) fn run_in(
        &mut self,
        database: &str,
        command: Document,
    ) -> Result<std::result::Result<Document, String>> {
        Cleanup::postpone(|| self.client.try_run(database, command))
    }

    pub(super) fn run(
        &mut self,
        command: Document,
    ) -> Result<std::result::Result<Document, String>> {
        self.run_in(&self.name.clone(), command)
    }

    /// The shards in the simulator's order. MongoDB assigns each collection's hash ranges at random,
    /// and keeps an unsharded collection on the database's primary shard.
    pub(super) fn shard_order(&mut self, collection: &str) -> Result<Vec<String>> {
        let namespace = format!("{}.{collection}", self.name);
        let tracked = self.find_config("collections", doc! { "_id": namespace })?;
        let owners = match tracked.first().and_then(|it| it.get("uuid")) {
            Some(uuid) => strings(&self.find_config("chunks", doc! { "uuid": uuid })?, "shard")?,
            None => {
                strings(&self.find_config("databases", doc! { "_id": &self.name })?, "primary")?
            }
        };
        let mut order = self.shard_names.clone();
        order.sort_by_key(|shard| owners.iter().position(|it| it == shard).unwrap_or(usize::MAX));
        Ok(order)
    }

    /// The number of documents that each of `shards` stores.
    pub(super) fn counts(&mut self, collection: &str, shards: &[String]) -> Result<Vec<u64>> {
        let pipeline = vec![
            doc! { "$collStats": { "count": {} } },
            doc! { "$set": { "count": { "$toLong": "$count" } } },
        ];
        let stats = first_batch(&self.run(doc! { "aggregate": collection, "pipeline": pipeline, "cursor": { "batchSize": BATCH_SIZE } })??)?;
        let count = |shard: &String| match stats
            .iter()
            .find(|it| it.get_str("shard").is_ok_and(|it| it == shard))
        {
            Some(stats) => Ok(stats.get_i64("count")? as u64),
            None => Ok(0),
        };
        shards.iter().map(count).collect()
    }

    fn find_config(&mut self, collection: &str, filter: Document) -> Result<Vec<Document>> {
        let find = doc! { "find": collection, "filter": filter, "sort": { "min": 1 }, "batchSize": BATCH_SIZE };
        first_batch(&self.client.run("config", find)?)
    }
}

fn first_batch(reply: &Document) -> Result<Vec<Document>> {
    documents(reply.get_document("cursor")?, "firstBatch")
}

pub(super) fn documents(parent: &Document, field: &str) -> Result<Vec<Document>> {
    Ok(parent.get_array(field)?.iter().filter_map(|it| it.as_document().cloned()).collect())
}

pub(super) fn strings(documents: &[Document], field: &str) -> Result<Vec<String>> {
    documents.iter().map(|it| Ok(it.get_str(field)?.into())).collect()
}
