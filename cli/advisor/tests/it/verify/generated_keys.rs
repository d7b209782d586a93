//! Checks the transactions in which the database generates a shard key.

use super::pin;
use super::report::TestServer;
use shardlab_advisor::Advisor;
use shardlab_advisor::input::{InMemoryFile, read_all};
use shardlab_advisor::model::{Options, Target};
use shardlab_advisor_cli::verify::{Omission, Verification};

const SCHEMA: &str = "
    create table invoices (id serial primary key, total int not null);
    create table lines (id serial primary key, invoice_id int not null references invoices);
    create table gyms (id serial primary key);
    create table members (id serial primary key, gym_id int not null references gyms);";
const NEW_INVOICE: &str = "insert into invoices (id, total) values (default, 5) returning id";
const NEW_LINE: &str = "insert into lines (id, invoice_id) values (default, #)";

/// Verifies 60 transactions of these statements. Each `#` becomes a key from 7001 on.
fn verify(server: &TestServer, statements: &[&str]) -> Verification {
    let transaction = format!("begin; {}; commit;\n", statements.join("; "));
    let log: String = (7001..=7060).map(|key| transaction.replace('#', &key.to_string())).collect();
    let input = read_all(&[
        InMemoryFile { name: "schema.sql", bytes: SCHEMA.as_bytes() },
        InMemoryFile { name: "log.sql", bytes: log.as_bytes() },
    ]);
    let pins = ["invoices=id", "lines=invoice_id", "gyms=id", "members=gym_id"].map(pin).into();
    let options = Options { target: Target::Postgres, shards: 4, pins, ..Options::default() };
    server.verify(&Advisor::new(input.unwrap(), options).unwrap())
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn a_new_parent_with_its_child_is_left_out() {
    let Some(server) = TestServer::start() else { return };
    // A file with nothing but INSERTs would be read as a dump of rows.
    let result = verify(&server, &[NEW_INVOICE, NEW_LINE, "select * from invoices where id = #"]);
    assert!(result.passed && result.differing_transaction.is_none(), "{result}");
    let counts = result.transactions.as_ref().unwrap();
    assert_eq!(counts.left_out, [(Omission::GeneratedKey, 60)].into());
    assert!(result.to_string().contains("Only 0 of 60 transactions"), "{result}");
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn a_key_that_cannot_be_the_generated_one_is_compared() {
    let Some(server) = TestServer::start() else { return };
    let named_earlier = ["select * from invoices where id = #", NEW_INVOICE, NEW_LINE];
    let of_another_table = [NEW_INVOICE, "select * from members where gym_id = #"];
    for statements in [&named_earlier[..], &of_another_table] {
        let result = verify(&server, statements);
        assert_eq!(result.transactions.as_ref().unwrap().compared, 60, "{result}");
    }
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn a_transaction_that_differs_is_printed_without_its_values() {
    let Some(server) = TestServer::start() else { return };
    // The analysis assumes that a computed key is one that the transaction uses elsewhere.
    let result = verify(&server, &[NEW_LINE, "select * from invoices where id = abs(-1 - #)"]);
    let text = result.to_string();
    assert_eq!(result.failures, ["the report's figures differ"], "{text}");
    let (_, example) = text.split_once("A transaction that differs\n").unwrap();
    let lines: Vec<_> = example.lines().collect();
    assert!(lines[0].contains("into lines") && lines[1].contains("from invoices"), "{text}");
    assert!(lines[2].contains("it used 2 shards, and the report gives it a chance of 0.0 %"));
    assert!(!example.contains("70"), "{text}");
}
