//! Exports a design as commands that create and shard MongoDB collections.
//!
//! Each table becomes a collection. A shard key hashes its first field, and any others follow in
//! ascending order, so the key `(a, b)` becomes `{"a": "hashed", "b": 1}`. MongoDB has no reference
//! tables, so those become unsharded collections. `files` turns the commands into a script.

mod files;

pub(crate) use files::deployment;

use crate::plan::{Plan, PlannedTable};
use crate::quote::{join, restricted};
use alloc::{collections::BTreeMap, format, string::String, vec, vec::Vec};
use serde_json::json;
use shardlab_advisor_model::{Design, Index, Schema, Target};

/// Leaves room for the database's name within MongoDB's limit on a sharded namespace.
const MAX_NAME_BYTES: usize = 120;

// The index types of a field in a key pattern, as JSON.
const HASHED: &str = r#""hashed""#;
const ASCENDING: &str = "1";

/// A command for mongos, the router of a sharded MongoDB cluster.
#[derive(Clone, Debug)]
pub struct Command {
    pub database: String,
    /// JSON text, because the order of the fields matters.
    pub json: String,
}

/// The collection that serves as the global index on one column.
#[derive(Clone, Debug)]
pub struct LookupCollection {
    /// The names of the indexed table and column in the schema.
    pub table: String,
    pub column: String,
    pub collection: String,
}

/// The lookup collections that `commands` creates.
#[must_use]
pub fn lookup_collections(schema: &Schema, design: &Design) -> Vec<LookupCollection> {
    let mut collections = Vec::new();
    for owner in Plan::new(schema, design, Target::MongoDb).tables {
        collections.extend(owner.lookups.iter().map(|lookup| LookupCollection {
            table: owner.name.clone(),
            column: lookup.column.clone(),
            collection: name(&lookup.table.name),
        }));
    }
    collections
}

/// The name of a table's collection or of a column's field.
#[must_use]
pub fn name(original: &str) -> String {
    // In a JavaScript object literal, this key sets the prototype instead of a field.
    if original == "__proto__" {
        return "__proto__field".into();
    }
    restricted(original, MAX_NAME_BYTES, |symbol| !symbol.is_control() && !"$.".contains(symbol))
}

/// The commands that create, shard and index the collections in `database`. `schema` is the
/// original schema, before any backfill.
#[must_use]
pub fn commands(schema: &Schema, design: &Design, database: &str) -> Vec<Command> {
    commands_of(&Plan::new(schema, design, Target::MongoDb), database)
}

fn commands_of(plan: &Plan, database: &str) -> Vec<Command> {
    let admin = |json| Command { database: "admin".into(), json };
    let local = |json| Command { database: database.into(), json };
    let mut commands = vec![admin(format!(r#"{{"enableSharding": {}}}"#, json!(database)))];
    for table in plan.with_lookups() {
        let collection = json!(name(&table.name));
        commands.push(if table.is_sharded() {
            let namespace = json!(format!("{database}.{}", name(&table.name)));
            let key = key_pattern(table.shard_key(), HASHED);
            admin(format!(r#"{{"shardCollection": {namespace}, "key": {key}}}"#))
        } else {
            local(format!(r#"{{"create": {collection}}}"#))
        });
        let indexes =
            join(distinct_indexes(table), ", ", |index| index_specification(table, index));
        if !indexes.is_empty() {
            commands.push(local(format!(
                r#"{{"createIndexes": {collection}, "indexes": [{indexes}]}}"#
            )));
        }
    }
    commands
}

/// A key pattern in which the first field has the index type `first`, and the others ascend.
fn key_pattern(columns: &[String], first: &str) -> String {
    let fields = join(columns.iter().enumerate(), ", ", |(position, column)| {
        format!("{}: {}", json!(name(column)), if position == 0 { first } else { ASCENDING })
    });
    format!("{{{fields}}}")
}

/// One index for each list of fields, preferring a unique one. MongoDB refuses a second index on
/// the same fields, and always has one on `_id`.
fn distinct_indexes(table: &PlannedTable) -> impl Iterator<Item = &Index> {
    let mut distinct = BTreeMap::new();
    for index in table.indexes.iter().filter(|index| index.columns != ["_id"]) {
        if index.is_unique || !distinct.contains_key(&index.columns) {
            distinct.insert(&index.columns, index);
        }
    }
    distinct.into_values()
}

/// An entry of `createIndexes`. A unique index leaves out nulls, which MongoDB, unlike SQL, treats
/// as equal.
fn index_specification(table: &PlannedTable, index: &Index) -> String {
    // A partial index cannot test for "not null", so this lists the other types instead.
    const NOT_NULL: &str =
        r#"{"$type": ["number", "string", "bool", "date", "binData", "object"]}"#;
    let mut fields = format!(
        r#""key": {}, "name": {}"#,
        key_pattern(&index.columns, ASCENDING),
        json!(index.name)
    );
    if index.is_unique {
        fields += r#", "unique": true"#;
        let nullable = table.columns_named(&index.columns).filter(|column| !column.not_null);
        let filter =
            join(nullable, ", ", |column| format!("{}: {NOT_NULL}", json!(name(&column.name))));
        if !filter.is_empty() {
            fields += &format!(r#", "partialFilterExpression": {{{filter}}}"#);
        }
    }
    format!("{{{fields}}}")
}
