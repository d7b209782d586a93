//! `verify` says which statements it changed, and which of the changes the application needs.

use super::report::TestServer;
use super::{experiment, pin};
use shardlab_advisor::Advisor;
use shardlab_advisor::input::{InMemoryFile, read_all};
use shardlab_advisor::model::{Options, Route, Target};
use shardlab_advisor::simulate::Change;

const SCHEMA: &str = "
    create table clinics (id bigserial primary key, name text);
    create table visits (id bigint primary key, clinic_id bigint not null references clinics);
    create table doses (id bigint primary key, visit_id bigint not null references visits);";

const LOG: &str = "
    insert into clinics (name) values ('a');
    insert into visits values (100, 1);
    insert into doses values (200, 100);";

/// The global index on `email` costs `members` its cascade.
const CASCADING_SCHEMA: &str = "
    create table orgs (id bigint primary key);
    create table members (
        id bigint primary key,
        org_id bigint not null references orgs on delete cascade,
        email text not null unique
    );";

fn advisor_for(schema: &str, log: &str, pins: &[&str]) -> Advisor {
    let input = read_all(&[
        InMemoryFile { name: "schema.sql", bytes: schema.as_bytes() },
        InMemoryFile { name: "log.sql", bytes: log.as_bytes() },
    ])
    .unwrap();
    let pins = pins.iter().copied().map(pin).collect();
    let options = Options { target: Target::Postgres, shards: 2, pins, ..Options::default() };
    Advisor::new(input, options).unwrap()
}

fn advisor() -> Advisor {
    advisor_for(SCHEMA, LOG, &["clinics=id", "visits=clinic_id", "doses=clinic_id"])
}

fn cascading_advisor(members: &str) -> Advisor {
    let log = "delete from orgs where id = 1; select * from members where org_id = 1;";
    advisor_for(CASCADING_SCHEMA, log, &["orgs=id", members])
}

#[test]
fn the_report_counts_a_statement_that_must_change_as_refused() {
    let refused = |advisor: Advisor| {
        let report = advisor.report();
        let listed = report.queries.iter().filter(|query| query.route == Some(Route::Refused));
        let share = report.candidates[0].estimated.routes.get(&Route::Refused).copied();
        let listed_share: f64 = listed.map(|query| query.share).sum();
        assert!((share.unwrap_or(0.0) - listed_share).abs() < 1e-9);
        (listed_share * 100.0).round() as u32
    };
    assert_eq!(refused(advisor()), 33);
    assert_eq!(refused(cascading_advisor("members=org_id/email")), 50);
    assert_eq!(refused(cascading_advisor("members=org_id")), 0);
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn a_delete_whose_cascade_is_lost_is_not_said_to_agree() {
    let Some(server) = TestServer::start() else { return };
    let output = server.verify(&cascading_advisor("members=org_id/email")).to_string();
    assert!(output.contains("it failed, and the report asks to change it"), "{output}");
    assert!(output.contains("1 statement would fail or behave differently"), "{output}");
    assert!(!output.lines().any(|line| line.contains("agrees") && line.contains("delete")));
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
