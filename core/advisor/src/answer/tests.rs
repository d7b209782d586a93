//! Tests of the report's sentences, on inputs whose figures can be worked out by hand.

use super::flaws::{FlawKind, combine, flaws};
use super::list;
use crate::fixtures::{advise, assert_close, input, pin_key, template};
use crate::model::Template;
use crate::risks::KeyRisk;
use alloc::{vec, vec::Vec};

const SHOP: &str = "
    create table orders (id int primary key, shop_id int not null, total int);
    create table refunds (order_id int not null, shop_id int not null);";

#[test]
fn long_lists_end_with_a_count() {
    assert_eq!(list(["a"]), "a");
    assert_eq!(list(["a", "b", "c"]), "a, b and c");
    assert_eq!(list(["a", "b", "c", "d", "e", "f"]), "a, b, c, d and 2 more");
}

#[test]
fn each_cause_of_a_scatter_has_its_own_remedy() {
    let change = |sql: &str| {
        let pins = vec![pin_key("orders", "shop_id"), pin_key("refunds", "shop_id")];
        advise(input(SHOP, vec![template(sql, 100)]), pins).report().queries.remove(0).change
    };
    assert_eq!(
        change("select * from orders where id = $1"),
        "Pass shop_id along with id, and add orders.shop_id = ?."
    );
    assert_eq!(
        change("select * from orders where shop_id > $1"),
        "Hashing scatters a range of shop_id; list its values with IN if they are few."
    );
    assert_eq!(
        change("select * from orders where total = $1"),
        "Add orders.shop_id = ? if it is known; otherwise, if each value has few rows, index total globally."
    );
    let join = "select * from orders join refunds on id = order_id where orders.shop_id = $1";
    assert!(change(join).starts_with("Add orders.shop_id = refunds.shop_id to the join"));
}

#[test]
fn the_runner_up_wins_once_its_statements_are_half_of_the_calls() {
    // Either key saves 3 on its own statement, and their other costs are equal.
    let by_a = template("select * from t where a = $1", 80);
    let by_b = template("select * from t where b = $1", 20);
    let schema = "create table t (a int not null, b int not null);";
    let reversal = advise(input(schema, vec![by_a, by_b]), Vec::new()).report().reversal;
    assert!(reversal.contains("from 20.0 % to 50.0 % of the calls"), "{reversal}");
    assert!(reversal.ends_with("select * from t where b = $1"), "{reversal}");
}

#[test]
fn a_value_is_hot_if_it_fills_half_a_shard_and_stands_out() {
    let is_hot = |share: f64, distinct: f64, shards: f64| {
        let risk = KeyRisk {
            largest_row_share: Some(share),
            distinct: Some(distinct),
            ..KeyRisk::default()
        };
        flaws(&risk, shards).iter().any(|flaw| flaw.kind == FlawKind::Hot)
    };
    // A value with 10 % of the rows fills 40 % of one of four shards, and 80 % of one of eight.
    assert!(!is_hot(0.1, 1000.0, 4.0));
    assert!(is_hot(0.1, 1000.0, 8.0));
    // Among ten values, that share is only the mean.
    assert!(!is_hot(0.1, 10.0, 8.0));
}

#[test]
fn slow_calls_lower_the_capacity_of_a_server() {
    let should_shard = |milliseconds_per_call: f64| {
        // There are 1,000 writes a second.
        let total_ms = Some(60_000.0 * milliseconds_per_call);
        let delete = Template { total_ms, ..template("delete from t where a = $1", 60_000) };
        let mut input = input("create table t (a int);", vec![delete]);
        input.workload.seconds = Some(60.0);
        input.schema.tables[0].bytes = Some(1_000_000_000);
        advise(input, Vec::new()).report().verdict.should_shard
    };
    // Sixteen cores complete 1,600 calls of 10 ms in a second, but only 160 of 100 ms. Even a
    // server of four times the size cannot keep up with those.
    assert_eq!(should_shard(10.0), Some(false));
    assert_eq!(should_shard(100.0), Some(true));
}

#[test]
fn calls_without_a_time_do_not_count_as_instant() {
    let timed = Template { total_ms: Some(100.0), ..template("delete from t where a = $1", 1) };
    let mut input = input("create table t (a int);", vec![timed, template("delete from t", 9)]);
    input.workload.seconds = Some(60.0);
    let explanation = advise(input, Vec::new()).report().verdict.explanation;
    assert!(explanation.contains("or 160 writes/s"), "{explanation}");
}

#[test]
fn one_slow_call_among_untimed_ones_is_no_reason_to_shard() {
    let should_shard = |untimed_calls| {
        let slow = Template { total_ms: Some(1000.0), ..template("select count(*) from t", 1) };
        let untimed = template("select * from t where a = $1", untimed_calls);
        let mut input = input("create table t (a int);", vec![slow, untimed]);
        input.workload.seconds = Some(100.0);
        input.schema.tables[0].bytes = Some(1_000_000_000);
        advise(input, Vec::new()).report().verdict.should_shard
    };
    assert_eq!(should_shard(100), Some(false));
    assert_eq!(should_shard(1_000_000), None);
    // Ten million reads a second are too many even at the default speed.
    assert_eq!(should_shard(1_000_000_000), Some(true));
}

#[test]
fn the_sizes_of_some_tables_cannot_rule_out_sharding() {
    let verdict = |bytes| {
        let schema = "create table t (a int); create table u (a int); create table v (a int);";
        let mut input = input(schema, vec![template("select * from v where a = $1", 60)]);
        input.workload.seconds = Some(60.0);
        input.schema.tables[0].bytes = Some(bytes);
        input.schema.tables[1].bytes = Some(bytes);
        input.schema.tables[2].rows = None;
        advise(input, Vec::new()).report().verdict
    };
    let small = verdict(10_000);
    assert_eq!(small.should_shard, None);
    assert!(small.explanation.contains("Add table sizes"), "{}", small.explanation);
    assert_eq!(verdict(1 << 46).should_shard, Some(true));
}

#[test]
fn a_pair_of_even_columns_has_no_hot_value() {
    let even = KeyRisk { largest_row_share: Some(0.1), distinct: Some(10.0), ..KeyRisk::default() };
    assert!(flaws(&combine(&even, &even), 8.0).is_empty());
}

#[test]
fn a_runner_up_that_ignores_a_pin_cannot_win() {
    let schema = "create table t (id int primary key, a int not null);";
    let input = input(schema, vec![template("select * from t where a = $1", 1)]);
    let reversal = advise(input, vec![pin_key("t", "a")]).report().reversal;
    assert!(reversal.contains("It cannot win"), "{reversal}");
}

#[test]
fn a_join_whose_sides_both_give_the_key_is_not_blamed() {
    let sql = "select * from orders a join orders b on a.total = b.total \
        join refunds on order_id = b.id where a.shop_id = $1 and b.shop_id = $2";
    let pins = vec![pin_key("orders", "shop_id"), pin_key("refunds", "shop_id")];
    let advice = advise(input(SHOP, vec![template(sql, 1)]), pins).report().queries.remove(0);
    assert!(
        advice.problem.starts_with("Rows of orders are combined with rows of refunds"),
        "{advice:?}"
    );
}

#[test]
fn a_self_join_on_a_reference_is_not_told_to_equate_its_keys() {
    let schema = "create table staff (id int primary key, boss int)";
    let join = template("select * from staff e join staff m on e.boss = m.id", 100);
    let pins = vec![pin_key("staff", "id")];
    let change = advise(input(schema, vec![join]), pins).report().queries.remove(0).change;
    assert!(change.starts_with("Query the two sides separately"), "{change}");
}

#[test]
fn a_category_and_a_flag_combine_as_independent_columns() {
    let status = KeyRisk { is_category: true, null_share: 0.5, ..KeyRisk::default() };
    let flag = KeyRisk { distinct: Some(2.0), null_share: 0.5, ..KeyRisk::default() };
    assert_eq!(combine(&status, &flag), KeyRisk { null_share: 0.25, ..status });
}

#[test]
fn lists_of_different_lengths_are_one_statement_to_change() {
    let templates = vec![
        template("select * from orders where id in ($1)", 10),
        template("select * from orders where id in ($1, $2)", 30),
        template("select * from orders where id in ($1, $2, $3)", 20),
        template("select * from orders where total = $1", 40),
    ];
    let queries =
        advise(input(SHOP, templates), vec![pin_key("orders", "shop_id")]).report().queries;
    let [by_id, by_total] = &queries[..] else { panic!("{queries:?}") };
    assert!(by_id.sql.ends_with("($1, $2)"), "{by_id:?}");
    assert_close(by_id.share, 0.6);
    assert_close(by_total.share, 0.4);
}
