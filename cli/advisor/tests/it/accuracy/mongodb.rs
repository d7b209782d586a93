//! Hashed shard keys on a MongoDB cluster of four shards.

use super::{
    KEY_TYPES, ROWS, SHARDS, Simulator, find_or_skip, insert_series, list, print_header,
    print_version,
};
use bson::{Bson, Document, bson, doc};
use shardlab_advisor_cli::Result;
use shardlab_advisor_cli::servers::{MongoClient, MongoDb, Package};
use shardlab_advisor_cli::verify::to_bson;
use shardlab_sql::shard::mongodb_hash;
use std::collections::BTreeSet;

const DATABASE: &str = "accuracy";

fn documents(array: &[Bson]) -> Vec<Document> {
    array.iter().filter_map(Bson::as_document).cloned().collect()
}

/// The same tables in the simulator and on real servers.
struct Comparison {
    simulator: Simulator,
    client: MongoClient,
}

impl Comparison {
    fn aggregate(
        &mut self,
        database: &str,
        collection: &str,
        pipeline: Bson,
    ) -> Result<Vec<Document>> {
        let cursor = doc! { "batchSize": ROWS as i64 };
        let reply = self.client.run(
            database,
            doc! { "aggregate": collection, "pipeline": pipeline, "cursor": cursor },
        )?;
        Ok(documents(reply.get_document("cursor")?.get_array("firstBatch")?))
    }

    /// Numbers the shards by their hash ranges, which MongoDB assigns in an arbitrary order.
    fn shard_number(&mut self, table: &str, shard: &str) -> Result<usize> {
        let by_name = bson!([{ "$match": { "_id": format!("{DATABASE}.{table}") } }]);
        let uuid = self.aggregate("config", "collections", by_name)?[0].get("uuid").cloned();
        let in_order = bson!([{ "$match": { "uuid": uuid } }, { "$sort": { "min": 1 } }]);
        let chunks = self.aggregate("config", "chunks", in_order)?;
        assert_eq!(chunks.len(), SHARDS, "expected one initial chunk per shard, as in MongoDB 8");
        Ok(chunks
            .iter()
            .position(|chunk| chunk.get_str("shard").ok() == Some(shard))
            .ok_or(shard)?)
    }

    /// Returns the predicted hashes, in the order of `_id`.
    fn load(&mut self, table: &str, key_type: &str, value: &str) -> Result<Vec<i64>> {
        self.simulator.run(&format!(
            "create table {table} (id int, k {key_type}) shard by hash (k) using mongodb"
        ));
        self.simulator.run(&insert_series(table, &format!("n, ({value})::{key_type}"), ROWS));
        let keys = self.simulator.run(&format!("select k from {table} order by id"));
        let data_type = keys.column_types[0];
        let mut rows = Vec::new();
        for (row, id) in keys.rows.iter().zip(1..) {
            rows.push(doc! { "_id": Bson::Int32(id), "k": to_bson(&row[0], data_type) });
        }
        let name = format!("{DATABASE}.{table}");
        self.client.run("admin", doc! { "shardCollection": name, "key": { "k": "hashed" } })?;
        self.client.run(DATABASE, doc! { "insert": table, "documents": rows, "ordered": false })?;
        Ok(keys.rows.iter().map(|row| mongodb_hash(&row[0], data_type)).collect())
    }

    fn compare_placement(&mut self, table: &str, key_type: &str, value: &str) -> Result<()> {
        let hashes = self.load(table, key_type, value)?;
        let hash = doc! { "$project": { "hash": { "$toHashedIndexKey": "$k" } } };
        let hashed = self.aggregate(DATABASE, table, bson!([{ "$sort": { "_id": 1 } }, hash]))?;
        let equal = hashed
            .iter()
            .zip(hashes)
            .filter(|(document, hash)| document.get_i64("hash").ok() == Some(*hash))
            .count();
        let to_long = doc! { "$set": { "count": { "$toLong": "$count" } } };
        let pipeline = bson!([{ "$collStats": { "count": {} } }, to_long]);
        let mut observed = [0; SHARDS];
        for stats in self.aggregate(DATABASE, table, pipeline)? {
            observed[self.shard_number(table, stats.get_str("shard")?)?] =
                stats.get_i64("count")? as u64;
        }
        let predicted = self.simulator.rows_per_shard(table);
        println!("| {key_type} | {equal} | {} | {} |", list(&predicted), list(observed));
        assert_eq!(equal, ROWS);
        assert_eq!(predicted, observed);
        Ok(())
    }

    fn compare_routing(&mut self, table: &str, condition: &str, filter: Document) -> Result<()> {
        let reply =
            self.client.run(DATABASE, doc! { "explain": { "find": table, "filter": filter } })?;
        let plan = reply.get_document("queryPlanner")?.get_document("winningPlan")?;
        let mut observed = BTreeSet::new();
        for shard in documents(plan.get_array("shards")?) {
            observed.insert(self.shard_number(table, shard.get_str("shardName")?)?);
        }
        let predicted =
            self.simulator.shards_touched(&format!("select * from {table} where {condition}"));
        println!("| `{condition}` | {} | {} |", list(&predicted), list(&observed));
        assert!(!observed.is_empty());
        assert_eq!(predicted, observed);
        Ok(())
    }
}

#[test]
#[ignore = "full tier: needs MongoDB"]
fn hashes_placement_and_routing_match() -> Result<()> {
    let Some(bin_dir) = find_or_skip(Package::MONGODB) else { return Ok(()) };
    print_version(&bin_dir.join("mongod"))?;
    let servers = MongoDb::start(&bin_dir, SHARDS)?;
    let mut comparison =
        Comparison { simulator: Simulator::new(), client: MongoClient::connect(&servers.url())? };
    print_header(&["Key type", "Equal hashes", "Simulator", "MongoDB"]);
    // BSON has only one string type.
    let key_types = KEY_TYPES.iter().filter(|key_type| !key_type.0.contains("char"));
    for (index, (key_type, value)) in key_types.enumerate() {
        comparison.compare_placement(&format!("t{index}"), key_type, value)?;
    }
    print_header(&["Filter", "Simulator", "MongoDB"]);
    for (condition, filter) in [
        ("k = 7", doc! { "k": 7 }),
        ("k in (2, 3)", doc! { "k": { "$in": [2, 3] } }),
        ("k = 2 or k = 3", doc! { "$or": [{ "k": 2 }, { "k": 3 }] }),
        ("k = 7 and id > 0", doc! { "k": 7, "_id": { "$gt": 0 } }),
        ("id = 7", doc! { "_id": 7 }),
        ("k between 7 and 40", doc! { "k": { "$gte": 7, "$lte": 40 } }),
    ] {
        comparison.compare_routing("t0", condition, filter)?;
    }
    Ok(())
}
