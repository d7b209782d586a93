//! Renders the MongoDB export as files: a mongosh script that creates and shards the collections,
//! and a shell script that pipes the source's rows into mongoimport.

use super::{commands_of, name};
use crate::migration::transfer::{self, JsonField, Pipeline, as_milliseconds, as_text, tagged};
use crate::migration::{Deployment, file};
use crate::plan::Plan;
use crate::quote::{identifier, join, shell};
use alloc::{format, string::String, vec};
use serde_json::json;
use shardlab_advisor_model::{Column, Kind};

const DATABASE: &str = "app";

const VALIDATION: &str = "Validated on a real server: the test suite sends the commands for other \
    schemas to a sharded MongoDB, though not through mongosh or mongoimport. `shardlab verify` \
    does so with yours.";

const REQUIREMENTS: &str = "Set `TARGET` to the URI of a mongos (MongoDB 8), without a database. \
    Add all shards first, so that the empty collections are spread over them.";

const DIFFERENCES: &[&str] = &[
    "Collections are balanced independently, so equal keys need not share a shard. Embed child \
     rows in their parent if they must change together cheaply.",
    "There are no reference collections. They and the unsharded ones stay on the primary shard.",
    "Changing a shard key needs a transaction or a retryable write, with the whole key in the \
     filter.",
    "MongoDB generates `_id`; the primary key becomes a unique index.",
    "NULL becomes a missing field, and a UUID binary data. Timestamps keep milliseconds.",
];

pub(crate) fn deployment(plan: &Plan) -> Deployment {
    let calls = join(commands_of(plan, DATABASE), "", |command| {
        format!("db.getSiblingDB({}).runCommand({});\n", json!(command.database), command.json)
    });
    let pipelines = transfer::all_rows(plan).into_iter().map(|rows| {
        let fields = rows
            .table
            .columns
            .iter()
            .map(|column| JsonField { name: name(&column.name), value: extended_json(column) });
        let collection = shell(&name(&rows.table.name));
        let import =
            format!("mongoimport --uri \"$TARGET\" --db {DATABASE} --collection={collection}");
        // By default, mongoimport skips a row with a duplicate key and still succeeds.
        Pipeline { read: rows.as_json(fields), write: import + " --stopOnError" }
    });
    Deployment {
        files: vec![
            file("mongodb.js", &format!("// Creates and shards the collections.\n\n{calls}")),
            transfer::script(pipelines),
        ],
        validation: VALIDATION,
        requirements: REQUIREMENTS,
        create: "mongosh \"$TARGET\" --file mongodb.js".into(),
        finish: String::new(),
        differences: DIFFERENCES,
    }
}

/// An expression for a column's value in MongoDB's Extended JSON, whose tags, such as
/// `$numberLong`, preserve the types that plain JSON lacks.
fn extended_json(column: &Column) -> String {
    let text = as_text(column);
    match column.kind {
        Kind::Integer => tagged("$numberLong", &text),
        Kind::Numeric => tagged("$numberDecimal", &text),
        Kind::Float => tagged("$numberDouble", &text),
        Kind::Date | Kind::Timestamp => {
            tagged("$date", &format!("({})::json", tagged("$numberLong", &as_milliseconds(column))))
        }
        Kind::Bytes => format!(r#"'{{"$binary":{{"base64":"' || {text} || '","subType":"00"}}}}'"#),
        Kind::Boolean | Kind::Json | Kind::Array => {
            format!("to_jsonb({})", identifier(&column.name))
        }
        Kind::Uuid => tagged("$uuid", &text),
        Kind::Text | Kind::Enum | Kind::Other => format!("to_json({text})"),
    }
}
