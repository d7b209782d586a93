//! Pins, invalid options and the order after simulation.

use super::large_tenant::invoicing;
use super::safety::{MARKET, MARKET_CALLS, WIKI, forum};
use super::tenant_share::freight;
use super::{applications::SAAS, assert_advice, best, corpus, input, outline};
use shardlab_advisor::Advisor;
use shardlab_advisor::model::{Input, Options, Pin, Placement, Target};
use std::path::Path;

fn key(table: &str, columns: &str) -> Pin {
    let key = Some(columns.split_terminator(',').map(String::from).collect());
    Pin { table: table.into(), key, ..Pin::default() }
}

fn placed(table: &str, placement: Placement) -> Pin {
    Pin { table: table.into(), placement: Some(placement), ..Pin::default() }
}

fn pinned(pins: Vec<Pin>) -> Result<Advisor, String> {
    let input = input(SAAS, &[(1, "select * from projects where account_id = $1")]);
    Advisor::new(input, Options { pins, ..Options::default() })
}

#[test]
fn pins_hold_and_a_backfill_binds_its_parents() {
    let indexed = Pin { global_indexes: Some(vec!["total".into()]), ..key("invoices", "id") };
    let pins = vec![key("comments", "plan_id"), placed("users", Placement::Unsharded), indexed];
    let expected = "comments=+plan_id tasks=+plan_id projects=+plan_id accounts=plan_id
        users=unsharded invoices=id/total";
    assert_advice(&pinned(pins).unwrap(), expected);
}

#[test]
fn a_fully_pinned_design_is_kept() {
    for candidate in pinned(vec![]).unwrap().ranking.candidates {
        let pins = candidate.design.tables.iter().map(|table| Pin {
            key: table.placement.has_key().then(|| table.key.clone()),
            global_indexes: Some(table.global_indexes.clone()),
            ..placed(&table.table, table.placement)
        });
        let advisor = pinned(pins.collect()).unwrap();
        assert_eq!(*best(&advisor), candidate.design);
        assert_eq!(advisor.ranking.candidates[0].estimated, candidate.estimated);
        assert!((advisor.ranking.candidates[0].cost - candidate.cost).abs() < 1e-9);
    }
}

#[test]
fn invalid_options_are_explained() {
    for (pins, expected) in [
        (vec![key("user", "id")], "did you mean `users`"),
        (vec![key("users", "emial")], "no column `emial`"),
        (vec![key("users", "")], "at least one column"),
        (vec![key("users", "id,id")], "listed twice"),
        (vec![key("users", "id"), key("users", "id")], "pinned twice"),
        (vec![key("comments", "account_id"), key("tasks", "id")], "needs a parent"),
    ] {
        let error = pinned(pins).err().unwrap();
        assert!(error.contains(expected), "{error}");
    }
    for (shards, growth) in [(1, 1.0), (usize::MAX, 1.0), (4, f64::NAN), (4, -1.0)] {
        let options = Options { shards, growth: Some(growth), ..Options::default() };
        assert!(Advisor::new(input(SAAS, &[]), options).is_err());
    }
}

/// Only `stops` can copy `org_id` through references that are never NULL.
const DOCUMENTS: &str = "
    create table orgs (id bigserial primary key);
    create table loads (id bigserial primary key, org_id bigint not null references orgs);
    create table invoices (id bigserial primary key, org_id bigint not null references orgs);
    create table stops (id bigserial primary key, load_id bigint not null references loads);
    create table documents (id uuid primary key, load_id bigint references loads,
        invoice_id bigint references invoices, body bytea);
    create table photos (id uuid primary key, load_id bigint references loads, body bytea);
    create table scans (id uuid primary key, document_id uuid not null references documents,
        body bytea);
    create table stop_notes (id uuid primary key, photo_id uuid references photos,
        stop_id bigint not null references stops);";

#[test]
fn only_a_pinned_chain_passes_an_optional_reference() {
    for (pinned_table, expected) in [
        ("stops", vec!["stop_notes", "stops"]),
        ("stop_notes", vec!["stop_notes", "stops"]),
        ("photos", vec!["photos", "stop_notes", "stops"]),
        ("scans", vec!["documents", "scans", "stop_notes", "stops"]),
    ] {
        let options = Options { pins: vec![key(pinned_table, "org_id")], ..Options::default() };
        let advisor = Advisor::new(input(DOCUMENTS, &[]), options).unwrap();
        let keys = advisor.ranking.keys.iter();
        let offered = keys.filter(|key| key.needs_backfill && key.key == ["org_id"]);
        let tables: Vec<&str> = offered.map(|key| key.table.as_str()).collect();
        assert_eq!(tables, expected, "{pinned_table}");
        assert_advice(&advisor, &format!("{pinned_table}=+org_id"));
    }
}

/// Pins each table in turn as `--pin` would, and returns the pins that change the design.
fn pins_that_change_the_design(input: &Input, target: Target) -> Vec<String> {
    let design = |pins: Vec<Pin>| {
        let options = Options { target, pins, ..Options::default() };
        best(&Advisor::new(input.clone(), options).unwrap()).clone()
    };
    let unpinned = design(Vec::new());
    let changes = unpinned.tables.iter().filter_map(|table| {
        let pin = if table.placement.has_key() {
            key(&table.table, &table.key.join(","))
        } else {
            placed(&table.table, table.placement)
        };
        let pinned = design(vec![pin]);
        let (before, mut after) = (outline(&unpinned), outline(&pinned));
        after.retain(|choice| !before.contains(choice));
        (pinned != unpinned).then(|| format!("{target:?}: pinning {} gives {after:?}", table.table))
    });
    changes.collect()
}

#[test]
fn pinning_a_table_to_its_placement_changes_nothing() {
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../static/advisor");
    let example = |name: &str| corpus::read(&examples.join(name), &corpus::ALL_FILES);
    let schemas = [
        DOCUMENTS,
        SAAS,
        WIKI,
        &forum("favorite_team_id int"),
        include_str!("../export/fixtures/agency.sql"),
        include_str!("../verify/schema.sql"),
    ];
    let mut inputs =
        vec![input(MARKET, &MARKET_CALLS), invoicing(45), freight(/* has_transactions */ true)];
    inputs.extend(schemas.map(|schema| input(schema, &[])));
    inputs.extend(["helpdesk", "shop", "social"].map(example));
    let mut changes = Vec::new();
    for input in &inputs {
        for target in [Target::Postgres, Target::Citus, Target::Cassandra] {
            changes.extend(pins_that_change_the_design(input, target));
        }
    }
    assert!(changes.is_empty(), "{changes:#?}");
}

#[test]
#[ignore = "full tier: reads the corpus"]
fn pinning_a_real_table_to_its_placement_changes_nothing() {
    let mut changes = Vec::new();
    for directory in corpus::CASES.into_iter().filter_map(corpus::directory_or_skip) {
        let input = corpus::read(&directory, &["schema.sql"]);
        changes.extend(pins_that_change_the_design(&input, Target::Postgres));
    }
    assert!(changes.is_empty(), "{changes:#?}");
}
