//! Tests of the design search.

mod applications;
mod confidence;
mod corpus;
pub(crate) mod large_tenant;
mod order;
mod pins;
mod planted;
mod recorded_skew;
mod safety;
mod scale;
mod seeds;
mod targets;
mod tenant_share;
mod viability;
mod whole_rows;

use serde_json::json;
use shardlab_advisor::model::{Design, Input, Options, Placement, Template};
use shardlab_advisor::{
    Advisor,
    input::{InMemoryFile, read_all},
};

fn input(schema: &str, statements: &[(u64, &str)]) -> Input {
    let mut input =
        read_all(&[InMemoryFile { name: "schema.sql", bytes: schema.as_bytes() }]).unwrap();
    let template =
        |&(calls, sql): &(u64, &str)| Template { sql: sql.into(), calls, ..Template::default() };
    input.workload.templates = statements.iter().map(template).collect();
    input
}

/// A recording of the proxy. Each call is a transaction's number, a statement and its argument.
fn recording<'a>(calls: impl Iterator<Item = (u64, &'a str, u64)>) -> String {
    let header = json!({"shardlab_recording": {"version": 1, "pseudonyms": true}});
    let lines = calls.map(|(transaction, sql, argument)| {
        json!({"call": {"time": "2027-01-04T14:19:58Z", "session": 1,
            "transaction": transaction, "sql": sql, "arguments": [argument.to_string()]}})
    });
    [header].into_iter().chain(lines).map(|line| line.to_string() + "\n").collect()
}

/// Reads files that are given by their names and texts.
fn read_texts(files: &[(&str, &str)]) -> Input {
    let files = files.iter().map(|&(name, text)| InMemoryFile { name, bytes: text.as_bytes() });
    read_all(&files.collect::<Vec<_>>()).unwrap()
}

/// Gives the named tables their sizes in bytes, with rows of 100 bytes.
fn with_sizes(mut input: Input, sizes: &[(&str, u64)]) -> Input {
    for &(name, bytes) in sizes {
        let table = input.schema.tables.iter_mut().find(|table| table.name == name).unwrap();
        (table.rows, table.bytes) = (Some(bytes / 100), Some(bytes));
    }
    input
}

fn advise(input: Input) -> Advisor {
    Advisor::new(input, Options::default()).unwrap()
}

fn best(advisor: &Advisor) -> &Design {
    &advisor.ranking.candidates[0].design
}

/// Words such as `item=reference`, `ads=+company_id` (a backfill) and `users=id/email` (an index).
fn outline(design: &Design) -> Vec<String> {
    let words = design.tables.iter().map(|table| {
        let choice = match table.placement {
            Placement::Sharded => table.key.join(","),
            Placement::Backfill => format!("+{}", table.key[0]),
            other => other.keyword().into(),
        };
        format!("{}={}", table.table, [&[choice], &table.global_indexes[..]].concat().join("/"))
    });
    words.collect()
}

#[track_caller]
fn assert_advice(advisor: &Advisor, expected: &str) {
    let found = outline(best(advisor));
    for word in expected.split_whitespace() {
        assert!(
            found.iter().any(|choice| choice == word),
            "expected {word}, found {}",
            found.join(" ")
        );
    }
}
