//! Exports a design as DynamoDB's CreateTable requests, with global secondary indexes.
//!
//! A DynamoDB table has one partition key attribute and at most one sort key attribute. The shard
//! key becomes the former, and the rest of the primary key the latter. If either consists of
//! several columns, their values are joined with `#` into a new attribute named `PK` or `SK`.

use crate::migration::transfer::{self, Rows, as_text, tagged};
use crate::migration::{Deployment, file, shell_file};
use crate::plan::{Plan, PlannedTable};
use crate::quote::{identifier, is_word_character, join, restricted, shell, single_line};
use alloc::{collections::BTreeMap, format, string::String, vec, vec::Vec};
use serde_json::{Value, json};
use shardlab_advisor_model::{Column, Kind};

const MAX_NAME_BYTES: usize = 255;

const VALIDATION: &str = "Validated on an emulator: the test suite creates the tables of other \
    schemas in dynalite. Never run on DynamoDB.";

const REQUIREMENTS: &str = "Configure version 2 of the AWS CLI. `tables.json` has the same \
    requests for other tools. The copy puts one item at a time; import large tables from S3.";

const DIFFERENCES: &[&str] = &[
    "Every table is partitioned on its own, into as many partitions as DynamoDB chooses. There \
     are no reference tables, no co-location and no joins.",
    "A key of several columns becomes the attribute `PK` or `SK`; `create-tables.sh` lists its \
     columns. Join them with `#`, pad integers to 19 digits, and write `%` as `%25` and `#` as `%23`.",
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

/// The name of a table or an index, which needs at least three characters.
fn resource_name(name: &str) -> String {
    format!("{:-<3}", restricted(name, MAX_NAME_BYTES, |c| is_word_character(c) || c == '.'))
}

fn attribute_name(name: &str) -> String {
    restricted(name, MAX_NAME_BYTES, |_| true)
}

/// The partition key and the sort key, if any, each with the columns that it consists of.
fn keys(table: &PlannedTable) -> impl Iterator<Item = (String, &[String])> {
    let (partition, sort) = table.partition_and_sort_key();
    [("PK", partition), ("SK", sort)].into_iter().filter_map(|(name, columns)| match columns {
        [] => None,
        [column] => Some((column.clone(), columns)),
        _ => Some((table.unused_name(name), columns)),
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

fn create_table(table: &PlannedTable) -> Value {
    // The request must declare the type of every attribute that a key or an index uses, so
    // `element` records each attribute that it is given.
    let mut types = BTreeMap::new();
    let mut element = |name: &str, role: &str| {
        types.insert(
            attribute_name(name),
            table.column(name).map_or("S", |it| scalar_type(it.kind)),
        );
        json!({"AttributeName": attribute_name(name), "KeyType": role})
    };
    let key: Value =
        keys(table).zip(["HASH", "RANGE"]).map(|(key, role)| element(&key.0, role)).collect();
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

fn create_commands(table: &PlannedTable) -> String {
    let key = join(keys(table), "; ", |(name, columns)| match columns {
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

/// The shell command that prints a table's rows as items, and the one that writes those items.
fn pipeline(rows: &Rows<'_>) -> (String, String) {
    let table = rows.table;
    let columns = table.columns.iter().map(|it| (attribute_name(&it.name), value(table, it)));
    let concatenated = keys(table).filter(|it| it.1.len() > 1).map(|(name, columns)| {
        (name, tagged("S", &join(table.columns_named(columns), " || '#' || ", key_part)))
    });
    let put = format!(
        "aws dynamodb put-item --table-name {} --item \"$item\"",
        resource_name(&table.name)
    );
    (rows.as_json(columns.chain(concatenated)), format!("while read -r item; do {put}; done"))
}

fn value(table: &PlannedTable, column: &Column) -> String {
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
