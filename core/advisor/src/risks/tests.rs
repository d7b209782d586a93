//! Tests of the risks that are found in a column's definition, its statistics and a log.

use super::{KeyRisk, assess};
use crate::access::analyze;
use crate::fixtures::{call, input, template, traced_input};
use crate::model::{Call, ColumnStats, Input};
use alloc::{format, vec, vec::Vec};

const SCHEMA: &str = "create table t (a int);";

/// The risks of the first column of the first table.
fn first_risk(input: &Input) -> KeyRisk {
    assess(input, &analyze(input)).remove(0).remove(0)
}

fn risk_of_definition(column: &str) -> KeyRisk {
    first_risk(&input(&format!("create table t ({column});"), Vec::new()))
}

/// The risks of `t.a` after a log of one statement.
fn risk_from_log(sql: &str, log: Vec<Vec<Call>>) -> KeyRisk {
    first_risk(&traced_input(SCHEMA, vec![template(sql, 100)], log))
}

#[test]
fn a_date_repeats_while_a_serial_and_a_timestamp_only_rise() {
    let date = risk_of_definition("placed date");
    assert!(date.is_monotonic && date.repeats);
    for column in ["id serial", "created_at timestamp"] {
        let risk = risk_of_definition(column);
        assert!(risk.is_monotonic && !risk.repeats, "{column}");
    }
    assert!(!risk_of_definition("date_of_birth date").is_monotonic);
}

#[test]
fn names_suggest_personal_data_and_categories() {
    assert!(risk_of_definition("contact_email text").is_email);
    assert!(risk_of_definition("phone_number text").is_personal);
    assert!(risk_of_definition("order_status text").is_category);
    let flag = risk_of_definition("has_phone boolean");
    assert!(!flag.is_personal);
    assert_eq!(flag.distinct, Some(2.0));
}

#[test]
fn statistics_overrule_the_name_and_the_type() {
    let with_stats = |column: &str, stats: ColumnStats| {
        let mut input = input(&format!("create table t ({column});"), Vec::new());
        input.schema.tables[0].columns[0].stats = Some(stats);
        first_risk(&input)
    };
    let many_values = ColumnStats { distinct: 500.0, ..ColumnStats::default() };
    let status = with_stats("status text", many_values);
    assert!(!status.is_category);
    assert_eq!(status.largest_row_share, Some(1.0 / 500.0));

    let unordered = ColumnStats { correlation: Some(0.1), ..ColumnStats::default() };
    assert!(!with_stats("due date", unordered).is_monotonic);

    let addresses = ColumnStats { histogram: vec!["a@b.org".into()], ..ColumnStats::default() };
    assert!(with_stats("contact text", addresses).is_email);
}

#[test]
fn a_value_counts_once_for_each_transaction() {
    // Tenant 0 has 40 of 100 transactions, and the others have one each, of 20 calls.
    let transaction = |number: u64| {
        if number < 40 { vec![call(0, &[0])] } else { vec![call(0, &[number]); 20] }
    };
    let risk = risk_from_log("select * from t where a = $1", (0..100).map(transaction).collect());
    assert_eq!(risk.largest_call_share, Some(0.4));
}

#[test]
fn inserts_that_are_slightly_out_of_order_still_rise() {
    // Flipping the lowest bit swaps neighbors: 1, 0, 3, 2 and so on.
    let log = (0..100_u64).map(|number| vec![call(0, &[number ^ 1])]).collect();
    let risk = risk_from_log("insert into t (a) values ($1)", log);
    assert!(risk.is_monotonic && !risk.repeats);
}

#[test]
fn writing_back_the_old_value_is_no_update() {
    let update = "update t set a = $1 where a = $2";
    let unchanged = vec![call(0, &[7, 7])];
    assert!(!risk_from_log(update, vec![unchanged.clone()]).is_mutable);
    assert!(risk_from_log(update, vec![unchanged, vec![call(0, &[8, 7])]]).is_mutable);
}

#[test]
fn decimals_rise_by_value() {
    let insert = |number: u64| vec![Call { template: 0, arguments: vec![format!("{number}.5")] }];
    let risk = risk_from_log("insert into t (a) values ($1)", (1..=40).map(insert).collect());
    assert!(risk.is_monotonic);
}

#[test]
fn a_small_sample_shows_that_one_of_two_values_is_hot() {
    let log = (0..40).map(|number| vec![call(0, &[u64::from(number < 2)])]).collect();
    assert_eq!(risk_from_log("select * from t where a = $1", log).largest_call_share, Some(0.95));
}
