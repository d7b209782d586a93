//! Tests of the cost model and the search, on inputs that are small enough to price by hand. All
//! use four shards, on which a scatter costs 3 more than a call to one shard.

use super::PricedPlan;
use super::describe::Namer;
use super::distribution::Distribution;
use super::domains::Domains;
use super::fanout::Fanout;
use super::profile::Profile;
use super::roles::{self, Role};
use crate::Advisor;
use crate::access::{ColumnId, analyze};
use crate::fixtures::{advise, assert_close, call, input, pin_key, template, traced_input};
use crate::model::{ColumnStats, CommonValue, Input, Options, Pin, Placement, Route, Template};
use crate::sizing::Outlook;
use alloc::{vec, vec::Vec};
use shardlab_routing::values::key_hashes;

const SHOP: &str = "
    create table countries (id int primary key, name text);
    create table customers (id int primary key, login text not null unique,
        country_id int not null references countries);
    create table orders (id int primary key, customer_id int not null references customers,
        total int);
    create table items (order_id int not null references orders, line int not null,
        primary key (order_id, line));";
const NO_GROWTH: Outlook = Outlook { growth: 1.0, one_server_share: 0.0 };
const ORDERS_OF_CUSTOMER: &str = "select * from orders where customer_id = $1";
const PAIRS: &str = "create table t (a int not null, b int not null);";

/// Copies `countries`, and shards `customers` and `orders` by customer but `items` by order.
/// `customers` has a global index on `login`.
fn pinned_shop(templates: Vec<Template>) -> Advisor {
    let pins = vec![
        Pin { table: "countries".into(), placement: Some(Placement::Reference), ..Pin::default() },
        Pin { global_indexes: Some(vec!["login".into()]), ..pin_key("customers", "id") },
        pin_key("orders", "customer_id"),
        pin_key("items", "order_id"),
    ];
    advise(input(SHOP, templates), pins)
}

/// The plan of a template under the recommended design.
fn plan(advisor: &Advisor, template: usize) -> &PricedPlan {
    advisor.ranking.evaluations[0].plans[template].as_ref().unwrap()
}

/// One named part of the recommended design's cost.
fn cost_of(advisor: &Advisor, name: &str) -> f64 {
    advisor.ranking.evaluations[0].costs.iter().find(|part| part.name == name).unwrap().cost
}

fn share_a_domain(input: &Input, left: ColumnId, right: ColumnId) -> bool {
    let (analysis, options) = (analyze(input), Options::default().or_shards(4));
    let domains = Domains::new(&Profile::new(input, &analysis, &options, NO_GROWTH));
    domains.id(left) == domains.id(right)
}

#[test]
fn two_values_share_one_of_four_shards_a_quarter_of_the_time() {
    let two = Fanout::of(2, 4.0);
    assert_close(two.single_shard_probability(4.0), 0.25);
    assert_close(two.expected_shards(4.0), 1.75);
    // Half of the calls have one value, and half have two.
    assert_close(Fanout::mean(&[1, 2], 4.0).expected_shards(4.0), 1.375);
    assert_close(two.and(Fanout::ALL).expected_shards(4.0), 4.0);
}

#[test]
fn a_call_costs_its_shards_joins_and_extra_writes() {
    let local_join = "select * from customers c join orders on customer_id = c.id where c.id = $1";
    let distributed_join = "select * from orders join items on line = total where customer_id = $1";
    let cases = [
        (ORDERS_OF_CUSTOMER, Route::OneShard, 1.0),
        (local_join, Route::OneShard, 1.0),
        ("select * from countries", Route::OneShard, 1.0),
        ("select * from orders where customer_id in ($1, $2)", Route::SeveralKeys, 1.75),
        ("select * from orders where total > $1", Route::Scatter, 1.0 + 3.0),
        // `items` is read on every shard, and is one input that must move.
        (distributed_join, Route::Scatter, 1.0 + 3.0 + 2.0),
        // postgres_fdw scatters until the application reads the lookup table, as the price assumes.
        ("select * from customers where login = $1", Route::Scatter, 1.0 + 1.2),
        // The delete also removes an entry from the global index.
        ("delete from customers where id = $1", Route::IndexLookup, 1.0 + 2.0),
        // There are three further copies to write.
        ("update countries set name = $1", Route::EveryCopy, 1.0 + 3.0 * 2.0),
    ];
    for (sql, route, cost) in cases {
        let advisor = pinned_shop(vec![template(sql, 100)]);
        assert_eq!(plan(&advisor, 0).route, route, "{sql}");
        assert_close(plan(&advisor, 0).cost, cost);
    }
}

#[test]
fn a_scatter_is_discounted_if_the_application_could_add_the_key() {
    let by_id = template("select * from orders where id = $1", 50);
    // No statement gives the customer, so the application is not known to have it.
    assert_close(plan(&pinned_shop(vec![by_id.clone()]), 0).cost, 4.0);

    // Half of the calls give it, which is enough. The group reaches `customers`, `orders` and, by a
    // backfill, `items`. A reach of 2.8 is 40 % of the way from 2 to 4.
    let advisor = pinned_shop(vec![by_id, template(ORDERS_OF_CUSTOMER, 50)]);
    // The templates are sorted by their text, so `by_id` is now the second.
    assert_eq!(plan(&advisor, 1).route, Route::Scatter);
    assert_close(plan(&advisor, 1).cost, 4.0 - 3.0 * 0.9 * 0.4);
}

#[test]
fn the_cost_of_a_design_is_the_sum_of_its_parts() {
    let by_a = template("select * from t where a = $1", 60);
    let by_b = template("select * from t where b = $1", 40);
    let advisor = advise(input(PAIRS, vec![by_a, by_b]), Vec::new());
    let best = &advisor.ranking.candidates[0];
    assert_eq!(best.design.tables[0].key, ["a"]);

    let queries = 0.6 * 1.0 + 0.4 * 4.0;
    // Half of the 25 + 1.5 assumed calls are lookups, and a quarter of those miss the key.
    let assumed = 0.265 * 0.5 * 0.25 * 3.0;
    // The table weighs 100 + 1.5 calls. Its key is a mere attribute outside any primary key.
    let migration = 1.015 * 0.03;
    let risks = 1.015 * 0.1 * 3.0;
    assert_close(cost_of(&advisor, "cross-shard queries"), queries);
    assert_close(cost_of(&advisor, "assumed lookups and joins"), assumed);
    assert_close(cost_of(&advisor, "migration effort"), migration);
    assert_close(cost_of(&advisor, "key risks"), risks);
    assert_close(best.cost, queries + assumed + migration + risks);

    assert_close(best.estimated.single_shard_share.unwrap(), 0.6);
    assert_close(best.estimated.shards_per_call.unwrap(), 2.2);
}

#[test]
fn a_transfer_spans_shards_unless_its_accounts_share_the_key() {
    let transfers = |key: &str| {
        let schema = "create table accounts (tenant int not null, id int not null, balance int);";
        let update = "update accounts set balance = balance + 1 where tenant = $1 and id = $2";
        let log = (0..10_u64)
            .map(|tenant| vec![call(0, &[tenant, 100 + tenant]), call(0, &[tenant, 200 + tenant])])
            .collect();
        let input = traced_input(schema, vec![template(update, 20)], log);
        advise(input, vec![pin_key("accounts", key)])
    };
    let by_id = transfers("id");
    assert_close(by_id.ranking.candidates[0].estimated.cross_shard_share.unwrap(), 0.75);
    // Only the second call of each transaction pays for the commit.
    assert_close(cost_of(&by_id, "cross-shard transactions"), 0.75 * 0.5);
    assert_close(cost_of(&transfers("tenant"), "cross-shard transactions"), 0.0);
}

#[test]
fn the_lists_of_a_composite_key_are_paired_only_within_a_predicate() {
    let hashes = |condition: &str, arguments: &[u64]| {
        let sql = alloc::format!("select * from t where {condition}");
        let shape = analyze(&input(PAIRS, vec![template(&sql, 1)])).shapes.remove(0).unwrap();
        key_hashes(&shape, &[0, 1], &call(0, arguments).arguments)
    };
    let paired: &[[u64; 2]] = &[[1, 2], [3, 4]];
    let multiplied: &[[u64; 2]] = &[[1, 2], [1, 4], [3, 2], [3, 4]];
    for (condition, rows) in [
        ("(a, b) in (($1, $2), ($3, $4), ($1, $2))", paired),
        ("(a = $1 and b = $2) or (a = $3 and b = $4)", paired),
        ("a in ($1, $3) and b in ($2, $4)", multiplied),
    ] {
        let mut expected: Vec<u64> =
            rows.iter().flat_map(|row| hashes("a = $1 and b = $2", row.as_slice())).collect();
        expected.sort_unstable();
        assert_eq!(hashes(condition, &[1, 2, 3, 4]), expected, "{condition}");
    }
}

#[test]
fn a_large_tenant_decides_the_skew() {
    let mut input = input(PAIRS, Vec::new());
    let table = &mut input.schema.tables[0];
    table.rows = Some(10_000);
    let common_values = vec![CommonValue { text: "7".into(), share: 0.4 }];
    table.columns[0].stats =
        Some(ColumnStats { distinct: 1000.0, common_values, ..ColumnStats::default() });
    let advisor = advise(input, vec![pin_key("t", "a")]);
    let estimated = &advisor.ranking.candidates[0].estimated;
    assert_close(estimated.largest_tenant_share.unwrap(), 0.4);
    // The tenant's shard also gets a quarter of the other rows.
    assert_close(estimated.data_skew.unwrap(), (0.4 + 0.6 / 4.0) / 0.25);
}

#[test]
fn joined_tables_move_to_a_key_together_even_if_one_needs_a_backfill() {
    let history = "select * from orders o join items on order_id = o.id where customer_id = $1";
    let advisor = advise(input(SHOP, vec![template(history, 1000)]), Vec::new());
    let design = &advisor.ranking.candidates[0].design;
    let (orders, items) = (design.table("orders").unwrap(), design.table("items").unwrap());
    assert_eq!(orders.key, ["customer_id"]);
    assert_eq!(items.placement, Placement::Backfill);
    assert_eq!(items.group, orders.group);
    assert_eq!(design.table("countries").unwrap().placement, Placement::Reference);
}

#[test]
fn a_reference_to_a_lookup_table_does_not_make_a_table_dependent() {
    let input = input(SHOP, Vec::new());
    let (analysis, options) = (analyze(&input), Options::default().or_shards(4));
    let profile = Profile::new(&input, &analysis, &options, NO_GROWTH);
    let roles = roles::classify(&profile, &Domains::new(&profile));
    assert_eq!(roles, [Role::Lookup, Role::Root, Role::Dependent, Role::Dependent]);
}

#[test]
fn a_polymorphic_column_does_not_unite_two_entities() {
    let schema = "
        create table users (id int primary key);
        create table teams (id int primary key);
        create table files (holder int);";
    let templates = vec![
        template("select * from files join users on holder = id", 1),
        template("select * from files join teams on holder = id", 1),
    ];
    let input = input(schema, templates);
    let [users, teams, holder] = [0, 1, 2].map(|table| ColumnId { table, column: 0 });
    assert_ne!(share_a_domain(&input, users, holder), share_a_domain(&input, teams, holder));
    assert!(!share_a_domain(&input, users, teams));
}

#[test]
fn columns_share_a_domain_if_most_transactions_give_them_one_value() {
    let agree_in = |matches: u64| {
        let schema = "create table accounts (number int); create table ledger (holder int);";
        let templates = vec![
            template("select * from accounts where number = $1", 10),
            template("select * from ledger where holder = $1", 10),
        ];
        let transaction = |number: u64| {
            let holder = if number < matches { number } else { 100 + number };
            vec![call(0, &[number]), call(1, &[holder])]
        };
        let input = traced_input(schema, templates, (0..10).map(transaction).collect());
        share_a_domain(&input, ColumnId { table: 0, column: 0 }, ColumnId { table: 1, column: 0 })
    };
    // Seven of the ten transactions are required.
    assert!(agree_in(8));
    assert!(!agree_in(6));
}

#[test]
fn a_composite_key_is_nullable_if_any_of_its_columns_is() {
    let effort = |schema: &str| {
        let pin = Pin { key: Some(vec!["a".into(), "b".into()]), ..pin_key("t", "a") };
        cost_of(&advise(input(schema, Vec::new()), vec![pin]), "migration effort")
    };
    assert_close(effort("create table t (a int not null, b int);") - effort(PAIRS), 0.05);
}

#[test]
fn a_reference_table_pays_for_its_rows_if_its_bytes_are_unknown() {
    let cost = |rows: u64| {
        let mut input = input(PAIRS, Vec::new());
        input.schema.tables[0].rows = Some(rows);
        let pin =
            Pin { table: "t".into(), placement: Some(Placement::Reference), ..Pin::default() };
        advise(input, vec![pin]).ranking.candidates[0].cost
    };
    assert!(cost(1_000_000_000) > cost(1_000_000));
}

#[test]
fn a_column_of_two_values_only_halves_a_hot_value() {
    let hot = Distribution { excess_rows: 0.8, ..Distribution::default() };
    let even = Distribution { distinct: Some(2.0), ..Distribution::default() };
    assert_close(hot.combine(even, None).excess_rows, 0.4);
    assert_close(even.combine(hot, None).excess_rows, 0.4);
}

#[test]
fn a_tenant_has_its_rows_in_all_tables_of_the_group() {
    let schema = "create table t (shop_id int); create table u (shop_id int);";
    let mut input = input(schema, Vec::new());
    for table in &mut input.schema.tables {
        table.rows = Some(1000);
        table.columns[0].stats = Some(ColumnStats { distinct: 5.0, ..ColumnStats::default() });
    }
    let advisor = advise(input, vec![pin_key("t", "shop_id"), pin_key("u", "shop_id")]);
    assert_close(advisor.ranking.candidates[0].estimated.largest_tenant_share.unwrap(), 0.2);
}

#[test]
fn a_mostly_null_column_of_distinct_values_gets_a_global_index() {
    let by_b = template("select * from t where b = $1", 100);
    let mut input = input("create table t (a int not null, b int);", vec![by_b]);
    let table = &mut input.schema.tables[0];
    table.rows = Some(10_000);
    table.columns[1].stats =
        Some(ColumnStats { distinct: 1000.0, null_share: 0.9, ..ColumnStats::default() });
    let only_the_key = Pin { global_indexes: None, ..pin_key("t", "a") };
    let advisor = advise(input, vec![only_the_key]);
    assert_eq!(advisor.ranking.candidates[0].design.tables[0].global_indexes, ["b"]);
}

#[test]
fn a_composite_key_keeps_a_row_with_only_one_of_two_parents() {
    let assumed_cost = |second_reference: &str| {
        let schema = alloc::format!(
            "create table p (a int, b int, primary key (a, b));
            create table t (a int not null, b int not null, c int not null,
                foreign key (a, b) references p {second_reference});"
        );
        let pin =
            |table: &str| Pin { key: Some(vec!["a".into(), "b".into()]), ..pin_key(table, "a") };
        let advisor = advise(input(&schema, Vec::new()), vec![pin("p"), pin("t")]);
        cost_of(&advisor, "assumed lookups and joins")
    };
    assert!(assumed_cost(", foreign key (a, c) references p") > assumed_cost(""));
}

#[test]
fn a_numbered_name_differs_from_one_that_was_given() {
    let mut namer = Namer::default();
    assert_eq!(["a (2)", "a", "a"].map(|name| namer.unique(name)), ["a (2)", "a", "a (2) (2)"]);
}

#[test]
fn two_computed_keys_share_a_shard_only_by_chance() {
    for condition in ["a in (abs($1), abs($2))", "a = abs($1) or a = abs($2)"] {
        let templates = vec![template(&alloc::format!("select * from t where {condition}"), 1)];
        let input = traced_input(PAIRS, templates, vec![vec![call(0, &[1, 2])]]);
        let advisor = advise(input, vec![pin_key("t", "a")]);
        let estimated = &advisor.ranking.candidates[0].estimated;
        assert_close(estimated.routes[&Route::SeveralKeys], 1.0);
        assert_close(estimated.shards_per_call.unwrap(), 1.75);
        assert_close(estimated.cross_shard_share.unwrap(), 0.75);
    }
}

#[test]
fn a_pinned_index_on_the_pinned_key_is_dropped() {
    let pin = Pin { global_indexes: Some(vec!["a".into(), "b".into()]), ..pin_key("t", "a") };
    let options = Options { shards: 4, pins: vec![pin], ..Options::default() };
    let pins = super::pins::validate(&input(PAIRS, Vec::new()).schema.tables, &options).unwrap();
    assert_eq!(pins[0].global_indexes, Some(vec!["b".into()]));
}
