//! Pins, invalid options and the order after simulation.

use super::{applications::SAAS, assert_advice, best, input};
use shardlab_advisor::Advisor;
use shardlab_advisor::model::{Options, Pin, Placement};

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
