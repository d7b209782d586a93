//! Replaces a SQL statement with the requests that an application would send to MongoDB, and
//! observes the shards that execute them.
//!
//! Each table reference becomes one request, whose filter has every column to which the statement
//! gives values. mongos alone decides which of them select a shard. Where the plan has a lookup
//! join, the documents of one request are fetched, and supply the keys for the next.
//!
//! For example, `offers o JOIN bids b ON b.buyer_id = o.buyer_id WHERE o.seller_id = 7` becomes a
//! `find` on `offers` for seller 7, and then a `find` on `bids` for the buyers of those offers.
//!
//! Each request is sent within MongoDB's `explain` command, whose reply names the shards that took
//! part. An explained write is not applied, so the replay leaves the documents unchanged. MongoDB
//! cannot explain an insert, so each new row is explained as an upsert of its key. A write of an
//! indexed column adds one request to the lookup collection for each old and new value.

use super::database::{BATCH_SIZE, documents, first_batch, strings};
use super::documents::{ROW_NUMBER, to_bson};
use super::{Deployment, without_values};
use crate::Result;
use crate::verify::call::PlannedCall;
use crate::verify::comparison::Observation;
use crate::verify::replay::Response;
use bson::{Bson, Document, doc};
use shardlab_advisor::export::mongodb::name;
use shardlab_routing::shape::{Access, AccessColumn, ColumnId, Operation};
use shardlab_routing::{Reach, SideEffectKind};
use shardlab_sql::Value;
use shardlab_sql::catalog::Table;
use std::collections::{BTreeMap, BTreeSet};

/// For each column of a request's filter, the values that it may have.
type Filter = BTreeMap<usize, BTreeSet<Value>>;

/// The requests of one call.
struct Requests<'r, 'a> {
    deployment: &'r mut Deployment<'a>,
    call: &'r PlannedCall<'r>,
    /// The filter of each access that has been sent.
    filters: BTreeMap<usize, Filter>,
    observation: Observation,
    /// The first error with which mongos has answered.
    refusal: Option<String>,
}

impl Deployment<'_> {
    pub(super) fn send_requests(&mut self, call: &PlannedCall<'_>) -> Result<Response> {
        if let Some(reason) = self.obstacle(call)? {
            return Ok(Response::Skipped(reason.into()));
        }
        let mut requests = Requests {
            deployment: self,
            call,
            filters: BTreeMap::new(),
            observation: Observation::default(),
            refusal: None,
        };
        for position in 0..call.shape.accesses.len() {
            requests.send(position)?;
        }
        requests.maintain_lookups()?;
        // Every request adds its table to the observation, even if it reaches no shard. A table is
        // thus missing only if each of its filters has a column without any value.
        let Observation { tables, unneeded_tables, .. } = &mut requests.observation;
        let accessed = call.shape.accesses.iter().map(|access| access.table);
        unneeded_tables.extend(accessed.filter(|table| !tables.contains_key(table)));
        Ok(requests.refusal.map_or(Response::Ran(requests.observation), Response::Refused))
    }

    /// The reason why the call's requests cannot be built, if there is one.
    fn obstacle(&self, call: &PlannedCall<'_>) -> Result<Option<&'static str>> {
        let router = self.experiment.router();
        for (access, step) in call.shape.accesses.iter().zip(&call.plan.steps) {
            let table = self.experiment.table_at(access.table)?;
            let filter = given_values(call, access, table);
            let has_key = table.sharding.columns.iter().all(|column| filter.contains_key(column));
            let needs_key =
                matches!(step.reach, Reach::Key(_) | Reach::Colocated | Reach::Computed);
            if needs_key && !has_key {
                return Ok(Some("the application would have to compute a shard key"));
            }
            if router.assigns_key(access) {
                return Ok(Some("a change of the shard key cannot be explained without making it"));
            }
        }
        Ok(None)
    }
}

/// The columns of an access whose values the arguments show.
fn given_values(call: &PlannedCall<'_>, access: &Access, table: &Table) -> Filter {
    let mut filter = Filter::new();
    for equality in &access.equalities {
        if let Some(values) = call.values(equality.class, table.columns[equality.column].data_type)
        {
            // In MongoDB, unlike in SQL, a comparison with NULL can match.
            let is_kept = |value: &Value| access.operation == Operation::Insert || !value.is_null();
            filter.insert(equality.column, values.into_iter().filter(is_kept).collect());
        }
    }
    filter
}

/// A filter as a query, such as `{"id": {"$in": [1, 2]}, "shop": {"$eq": 7}}`.
fn query(table: &Table, filter: &Filter) -> Document {
    let condition = |(column, values): (&usize, &BTreeSet<Value>)| {
        let column = &table.columns[*column];
        let values: Vec<Bson> =
            values.iter().map(|value| to_bson(value, column.data_type)).collect();
        let test = match &values[..] {
            [value] => doc! { "$eq": value },
            _ => doc! { "$in": values },
        };
        (name(&column.name), Bson::Document(test))
    };
    filter.iter().map(condition).collect()
}

/// An update that sets a field which no shard key or index has.
fn update(collection: &str, query: &Document, is_upsert: bool) -> Document {
    let change = doc! { "$set": { ROW_NUMBER: -1 } };
    let statement = doc! { "q": query, "u": change, "multi": !is_upsert, "upsert": is_upsert };
    doc! { "update": collection, "updates": [statement] }
}

/// The commands that perform one access. A filter that nothing can match needs none.
fn commands(table: &Table, operation: Operation, filter: &Filter) -> Vec<Document> {
    let (collection, whole) = (name(&table.name), query(table, filter));
    let key = table.sharding.columns.first().filter(|_| table.sharding.rule.has_key());
    match (operation, key) {
        _ if filter.values().any(BTreeSet::is_empty) => Vec::new(),
        (Operation::Read, _) => vec![doc! { "find": collection, "filter": whole }],
        (Operation::Update, _) => vec![update(&collection, &whole, /* is_upsert */ false)],
        (Operation::Delete, _) => {
            vec![doc! { "delete": collection, "deletes": [{ "q": whole, "limit": 0 }] }]
        }
        (Operation::Insert, None) => vec![update(&collection, &doc! {}, /* is_upsert */ true)],
        (Operation::Insert, Some(&key)) => {
            let values = filter.get(&key).into_iter().flatten();
            values.map(|value| upsert(&collection, table, key, value)).collect()
        }
    }
}

/// An upsert into `collection` of the document that has `value` in a column of `table`.
fn upsert(collection: &str, table: &Table, column: usize, value: &Value) -> Document {
    let filter = Filter::from([(column, BTreeSet::from([value.clone()]))]);
    update(collection, &query(table, &filter), /* is_upsert */ true)
}

impl<'a> Requests<'_, 'a> {
    fn table(&self, position: usize) -> Result<&'a Table> {
        Ok(self.deployment.experiment.table_at(self.call.shape.accesses[position].table)?)
    }

    /// Sends the request of one access, after those that supply its key, unless it has been sent.
    fn send(&mut self, position: usize) -> Result<()> {
        if self.filters.contains_key(&position) {
            return Ok(());
        }
        let (access, table) = (&self.call.shape.accesses[position], self.table(position)?);
        let mut filter = given_values(self.call, access, table);
        if let Reach::Join { source, .. } = self.call.plan.steps[position].reach {
            let key = AccessColumn { access: position, column: table.sharding.columns[0] };
            let values = self.look_up(source, key)?;
            self.observation.supplied_keys.insert(position, values.iter().cloned().collect());
            filter.insert(key.column, values);
        }
        for command in commands(table, access.operation, &filter) {
            let names = self.explain(command)?;
            let order = &self.deployment.shard_orders[&table.name];
            let shards = self.observation.tables.entry(access.table).or_default();
            shards.extend((0..order.len()).filter(|&shard| names.contains(&order[shard])));
        }
        self.filters.insert(position, filter);
        Ok(())
    }

    /// The values that the documents of the access `source` supply for the column `key`.
    fn look_up(&mut self, source: usize, key: AccessColumn) -> Result<BTreeSet<Value>> {
        self.send(source)?;
        let mut joins = self.call.shape.join_filters.iter();
        let join = joins.find(|join| join.target == key && join.source.access == source);
        self.fetch(join.ok_or("a lookup join has no join condition")?.source)
    }

    /// The values other than NULL that a column has in the documents that its access matches.
    fn fetch(&mut self, AccessColumn { access, column }: AccessColumn) -> Result<BTreeSet<Value>> {
        let table = self.table(access)?;
        let find = doc! {
            "find": name(&table.name),
            "filter": query(table, &self.filters[&access]),
            "projection": { ROW_NUMBER: 1 },
            "batchSize": BATCH_SIZE,
        };
        let reply = self.deployment.database.run(find)?;
        let reply =
            reply.map_err(|error| format!("a lookup failed: {}", without_values(&error)))?;
        let rows = self.deployment.experiment.rows(&table.name).concat();
        let mut values = BTreeSet::new();
        for document in first_batch(&reply)? {
            let row = rows.get(usize::try_from(document.get_i64(ROW_NUMBER)?)?);
            values.extend(row.map(|row| row[column].clone()).filter(|value| !value.is_null()));
        }
        Ok(values)
    }

    /// Sends a request for each entry of a lookup collection that the call's writes change.
    fn maintain_lookups(&mut self) -> Result<()> {
        for effect in &self.call.plan.side_effects {
            let (SideEffectKind::WriteIndex(columns) | SideEffectKind::CheckUnique(columns)) =
                &effect.kind
            else {
                continue;
            };
            let (table, column) = (self.table(effect.access)?, columns[0]);
            let lookup = self.deployment.lookups.iter().find(|lookup| {
                lookup.table == table.name && lookup.column == table.columns[column].name
            });
            let collection =
                lookup.ok_or("the export lacks a lookup collection")?.collection.clone();
            for value in self.entry_values(AccessColumn { access: effect.access, column })? {
                self.explain(upsert(&collection, table, column, &value))?;
                self.observation.writes_index = true;
            }
        }
        Ok(())
    }

    /// The values of an indexed column that a write removes or adds.
    fn entry_values(&mut self, indexed: AccessColumn) -> Result<BTreeSet<Value>> {
        let access = &self.call.shape.accesses[indexed.access];
        let mut values = BTreeSet::new();
        if access.operation != Operation::Insert {
            values = self.fetch(indexed)?;
            // The number of distinct values is enough to show that several rows change.
            self.observation.changed_rows = Some(values.len() as u64).filter(|rows| *rows > 1);
        }
        let data_type = self.table(indexed.access)?.columns[indexed.column].data_type;
        let column = Some(ColumnId { table: access.table, column: indexed.column });
        let parameters = self.call.shape.parameters.iter().enumerate();
        let assigned = parameters.filter(|(_, assigned_to)| **assigned_to == column);
        let arguments =
            assigned.filter_map(|(parameter, _)| self.call.argument(parameter, data_type));
        values.extend(arguments.filter(|value| !value.is_null()));
        Ok(values)
    }

    /// The names of the shards that execute a command. They are also added to the observation.
    fn explain(&mut self, command: Document) -> Result<Vec<String>> {
        let explain = doc! { "explain": command, "verbosity": "executionStats" };
        let reply = match self.deployment.database.run(explain)? {
            Ok(reply) => reply,
            Err(error) => {
                self.refusal.get_or_insert(without_values(&error).into());
                return Ok(Vec::new());
            }
        };
        let stages = reply.get_document("executionStats")?.get_document("executionStages")?;
        let names = strings(&documents(stages, "shards")?, "shardName")?;
        for name in &names {
            let server =
                self.deployment.database.shard_names.iter().position(|known| known == name);
            self.observation.servers.insert(server.ok_or("the cluster's shards changed")?);
        }
        Ok(names)
    }
}
