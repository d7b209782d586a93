//! `verify` says which statements it changed, and which of the changes the application needs.

use super::report::TestServer;
use super::{experiment, pin};
use shardlab_advisor::Advisor;
use shardlab_advisor::input::{InMemoryFile, read_all};
use shardlab_advisor::model::{Options, Target};
use shardlab_advisor::simulate::Change;

const SCHEMA: &str = "
    create table clinics (id bigserial primary key, name text);
    create table visits (id bigint primary key, clinic_id bigint not null references clinics);
    create table doses (id bigint primary key, visit_id bigint not null references visits);";

const LOG: &str = "
    insert into clinics (name) values ('a');
    insert into visits values (100, 1);
    insert into doses values (200, 100);";

fn advisor() -> Advisor {
    let input = read_all(&[
        InMemoryFile { name: "schema.sql", bytes: SCHEMA.as_bytes() },
        InMemoryFile { name: "log.sql", bytes: LOG.as_bytes() },
    ])
    .unwrap();
    let pins = ["clinics=id", "visits=clinic_id", "doses=clinic_id"].map(pin).into();
    let options = Options { target: Target::Postgres, shards: 2, pins, ..Options::default() };
    Advisor::new(input, options).unwrap()
}

#[test]
fn a_backfilled_key_is_a_required_change_but_a_serial_one_is_not() {
    let advisor = advisor();
    let calls: Vec<_> = experiment(&advisor).dataset.transactions.into_iter().flatten().collect();
    for (table, expected) in [
        ("clinics", Some(Change::DefaultKey)),
        ("visits", None),
        ("doses", Some(Change::MissingKey)),
    ] {
        let call = calls.iter().find(|call| call.sql.contains(table)).unwrap();
        let key_change = call.changes.iter().find(|change| **change != Change::IgnoredConflict);
        assert_eq!(key_change.copied(), expected, "{}", call.sql);
    }
    assert!(Change::MissingKey.is_required() && !Change::DefaultKey.is_required());
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn an_insert_that_lacks_a_backfilled_key_agrees_only_if_changed() {
    let Some(server) = TestServer::start() else { return };
    let output = server.verify(&advisor()).to_string();
    let conditional: Vec<_> = output.lines().filter(|line| line.contains("if changed")).collect();
    assert!(matches!(conditional[..], [line] if line.contains("doses")), "{output}");
    assert!(output.contains("required: the shard key was added"), "{output}");
    let advice = output.lines().last().unwrap();
    assert!(advice.starts_with("1 statement ran only in a changed form. Before the switch"));
}
