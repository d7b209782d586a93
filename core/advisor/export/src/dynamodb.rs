//! Exports a design as DynamoDB's CreateTable requests, with global secondary indexes.
//!
//! A DynamoDB table has one partition key attribute and at most one sort key attribute. The shard
//! key becomes the former, and the rest of the primary key the latter. If either consists of
//! several columns, their values are joined with `#` into a new attribute named `PK` or `SK`.

use crate::migration::transfer::{self, JsonField, Pipeline, Rows, as_text, tagged};
use crate::migration::{Deployment, file, shell_file};
use crate::plan::{Plan, PlannedTable, SplitKey};
use crate::quote::{identifier, is_word_character, join, restricted, shell, single_line};
use alloc::{collections::BTreeMap, format, string::String, vec, vec::Vec};
use serde_json::{Value, json};
use shardlab_advisor_model::{Column, Kind};

const MAX_NAME_BYTES: usize = 255;

const VALIDATION: &str = "Validated on an emulator: the test suite creates the tables of other \
    schemas in dynalite. It has never been run on DynamoDB.";

const REQUIREMENTS: &str = "Configure version 2 of the AWS CLI. `tables.json` has the same \
    requests for other tools. The copy puts one item at a time; import large tables from S3.";

const DIFFERENCES: &[&str] = &[
    "Every table is partitioned on its own, into as many partitions as DynamoDB chooses. There \
     are no reference tables, no co-location and no joins.",
    "A key of several columns becomes the attribute `PK` or `SK`; `create-tables.sh` lists its \
     columns. Join them with `#`, pad integers to 19 digits, and write `%` as `%25` and `#` as \
     `%23`.",
    "A key cannot be an empty string, and an item is limited to 400 KB.",
    "One partition serves at most 3,000 read units and 1,000 write units a second.",
    "Global secondary indexes are eventually consistent. Other indexes are not exported.",
];

pub(crate) fn deployment(plan: &Plan) -> Deployment {
    let requests: Value = plan.tables.iter().map(create_table).collect();
    Deployment {
        files: vec![
            file("tables.json", &format!("{requests:#}\n")),
            shell_file(
                "create-tables.sh",
                "Creates the tables.",
                &join(&plan.tables, "\n\n", create_commands),
            ),
            transfer::script(transfer::all_rows(plan).iter().map(pipeline)),
        ],
        validation: VALIDATION,
        requirements: REQUIREMENTS,
        create: "bash create-tables.sh".into(),
        finish: String::new(),
        differences: DIFFERENCES,
    }
}

/// The name of a table or an index. It is padded with hyphens to the minimum of three characters.
fn resource_name(name: &str) -> String {
    format!(
        "{:-<3}",
        restricted(name, MAX_NAME_BYTES, |symbol| is_word_character(symbol) || symbol == '.')
    )
}

fn attribute_name(name: &str) -> String {
    restricted(name, MAX_NAME_BYTES, |_| true)
}

/// The attribute that serves as a table's partition key or sort key.
struct KeyAttribute<'a> {
    name: String,
    /// The columns whose values make up the attribute.
    columns: &'a [String],
}

/// The partition key, followed by the sort key if there is one.
fn key_attributes(table: &PlannedTable) -> impl Iterator<Item = KeyAttribute<'_>> {
    let SplitKey { partition, sort } = table.split_primary_key();
    [("PK", partition), ("SK", sort)].into_iter().filter_map(|(combined_name, columns)| {
        let name = match columns {
            [] => return None,
            [column] => column.clone(),
            _ => table.unused_name(combined_name),
        };
        Some(KeyAttribute { name, columns })
    })
}

/// DynamoDB's code for an attribute type: number, binary or string.
fn scalar_type(kind: Kind) -> &'static str {
    match kind {
        Kind::Integer | Kind::Numeric | Kind::Float => "N",
        Kind::Bytes => "B",
        _ => "S",
    }
}

/// The CreateTable request of a table.
fn create_table(table: &PlannedTable) -> Value {
    // The request must declare the type of every attribute that a key or an index uses, so
    // `element` records each attribute that it is given.
    let mut types = BTreeMap::new();
    let mut element = |name: &str, role: &str| {
        // A concatenated key is not a column, and is always a string.
        let kind = table.column(name).map_or(Kind::Text, |column| column.kind);
        types.insert(attribute_name(name), scalar_type(kind));
        json!({"AttributeName": attribute_name(name), "KeyType": role})
    };
    let roles = key_attributes(table).zip(["HASH", "RANGE"]);
    let key: Value = roles.map(|(attribute, role)| element(&attribute.name, role)).collect();
    let index = |column: &String| {
        json!({
            "IndexName": resource_name(&format!("by_{column}")),
            "KeySchema": [element(column, "HASH")],
            "Projection": {"ProjectionType": "ALL"},
        })
    };
    let indexes: Vec<_> = table.design.global_indexes.iter().map(index).collect();
    let definition = |(name, kind)| json!({"AttributeName": name, "AttributeType": kind});
    let mut request = json!({
        "TableName": resource_name(&table.name),
        "BillingMode": "PAY_PER_REQUEST",
        "KeySchema": key,
        "AttributeDefinitions": types.into_iter().map(definition).collect::<Value>(),
    });
    if !indexes.is_empty() {
        request["GlobalSecondaryIndexes"] = indexes.into();
    }
    request
}

/// The shell commands that create a table and wait until it is ready, after a comment on its key.
fn create_commands(table: &PlannedTable) -> String {
    let key = join(key_attributes(table), "; ", |KeyAttribute { name, columns }| match columns {
        [_] => name,
        _ => format!("{name} = {}", columns.join("#")),
    });
    format!(
        "# {}\naws dynamodb create-table --cli-input-json {} > /dev/null\n\
         aws dynamodb wait table-exists --table-name {}",
        single_line(&format!("Key of {}: {key}", table.name)),
        shell(&format!("{}", create_table(table))),
        resource_name(&table.name)
    )
}

/// The commands that print a table's rows as items and write those items.
fn pipeline(rows: &Rows<'_>) -> Pipeline {
    let table = rows.table;
    let columns = table.columns.iter().map(|column| JsonField {
        name: attribute_name(&column.name),
        value: attribute_value(table, column),
    });
    let composite_keys = key_attributes(table).filter(|key| key.columns.len() > 1);
    let concatenated = composite_keys.map(|key| {
        let text = join(table.columns_named(key.columns), " || '#' || ", key_part);
        JsonField { name: key.name, value: tagged("S", &text) }
    });
    let put = format!(
        "aws dynamodb put-item --table-name {} --item \"$item\"",
        resource_name(&table.name)
    );
    Pipeline {
        read: rows.as_json(columns.chain(concatenated)),
        write: format!("while read -r item; do {put}; done"),
    }
}

/// An expression for a column's value in DynamoDB's JSON, such as `{"N": "7"}`. A key cannot be a
/// boolean, so a boolean column in a key becomes a string.
fn attribute_value(table: &PlannedTable, column: &Column) -> String {
    let is_key = table.primary_key().contains(&column.name)
        || table.design.global_indexes.contains(&column.name);
    match column.kind {
        Kind::Boolean if !is_key => tagged("BOOL", &identifier(&column.name)),
        kind => tagged(scalar_type(kind), &as_text(column)),
    }
}

/// An expression for one column's part of a concatenated key. Padding keeps non-negative integers
/// in order, and escaping keeps different keys apart.
fn key_part(column: &Column) -> String {
    match column.kind {
        Kind::Integer => format!("to_char({}, 'FM' || repeat('0', 19))", identifier(&column.name)),
        _ => format!("replace(replace({}, '%', '%25'), '#', '%23')", as_text(column)),
    }
}
