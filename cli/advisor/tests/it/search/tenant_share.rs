//! An application that names its tenant once and then follows IDs: the figures about its largest
//! tenant, and the questions about its ties.

use super::{advise, assert_advice, input, with_sizes};
use shardlab_advisor::Advisor;
use shardlab_advisor::export::report::{percent, text};
use shardlab_advisor::model::{Call, Input, Options, Pin};
use shardlab_base::hash::mix;

/// Of 1,000 requests, tenant 1 makes 400. Each has two calls that give the tenant, an insert into a
/// table that lacks its key, and an update that scatters. They form one transaction, or else four.
pub(super) fn freight(has_transactions: bool) -> Input {
    let schema = "
        create table shops (id bigint primary key);
        create table loads (id bigint primary key, status text,
            shop_id bigint not null references shops);
        create table stops (id bigserial primary key, load_id bigint not null references loads);";
    let statements = [
        (2000, "select * from loads where shop_id = $1"),
        (1000, "insert into stops (load_id) values ($1)"),
        (1000, "update loads set status = 'done' where id = $1"),
    ];
    let mut input = input(schema, &statements);
    for request in 0..1000 {
        let shop = if request % 5 < 2 { 1 } else { 2 + mix(request) % 500 };
        let call = |template, value: u64| Call { template, arguments: vec![value.to_string()] };
        let calls = [call(0, shop), call(0, shop), call(1, request), call(2, request)];
        if has_transactions {
            input.workload.sample.push(calls.into());
        } else {
            input.workload.sample.extend(calls.map(|call| vec![call]));
        }
    }
    input.workload.is_traced = true;
    input
}

fn by_shop(input: Input) -> Advisor {
    let pin = |table: &str| Pin {
        table: table.into(),
        key: Some(vec!["shop_id".into()]),
        global_indexes: Some(Vec::new()),
        ..Pin::default()
    };
    let options =
        Options { shards: 4, pins: vec![pin("loads"), pin("stops")], ..Options::default() };
    Advisor::new(input, options).unwrap()
}

#[track_caller]
fn assert_near(found: f64, expected: f64) {
    assert!((found - expected).abs() < 0.01, "expected {expected}, found {found}");
}

#[test]
fn calls_without_the_key_count_for_the_tenant() {
    for has_transactions in [true, false] {
        let advisor = by_shop(freight(has_transactions));
        assert_near(advisor.ranking.candidates[0].estimated.largest_tenant_share.unwrap(), 0.4);
        // A quarter of all calls scatter. The tenant has 30 % more, and the others have 45 %.
        let tenant = advisor.ranking.evaluations[0].large_tenant.unwrap();
        assert_near(tenant.load.server.traffic, 0.25 + 0.3);
        assert_near(tenant.load.shard.traffic, 0.25 + 0.3 + 0.45 / 4.0);
        // Hashing does not divide the other tenants quite evenly.
        let imbalance = tenant.relief.busiest_after - (0.25 + 0.45 / 4.0);
        assert!((0.0..0.03).contains(&imbalance), "{tenant:?}");
    }
}

#[test]
fn every_part_of_the_report_has_the_same_figures() {
    let report = by_shop(freight(/* has_transactions */ true)).report();
    let estimated = &report.candidates[0].estimated;
    let tenant = format!("has {} of all calls", percent(estimated.largest_tenant_share.unwrap()));
    let skew = estimated.load_skew.unwrap();
    let busiest = percent(skew * estimated.shards_per_call.unwrap() / 4.0);
    let explanation = &report.isolation.as_ref().unwrap().explanation;
    for part in [
        tenant.clone(),
        format!("gets about {busiest} of all calls, which is {skew:.2} times the mean"),
        format!("That one then has about {busiest} of all calls"),
    ] {
        assert!(explanation.contains(&part), "{part}: {explanation}");
    }
    let hot = report.warnings.iter().find(|warning| warning.kind == "hot").unwrap();
    assert!(hot.message.contains(&tenant), "{hot:?}");

    // A terminal has no tooltips, and a procedure is useless without its last step.
    let printed = text(&report);
    assert!(printed.contains("The calls of the busiest shard, divided by"), "{printed}");
    let steps = report.isolation.unwrap().steps.len();
    assert!(steps > 10 && printed.contains(&format!("- {steps}. ")), "{printed}");
}

/// A table with `searches` by tenant in each hundred calls, and inserts otherwise. One tenant makes
/// 60 % of the calls.
fn invoices(searches: u64, bytes: u64) -> Input {
    let schema = "create table invoices (id bigint primary key, shop_id bigint not null);";
    let statements = [
        (10 * searches, "select * from invoices where shop_id = $1"),
        (1000 - 10 * searches, "insert into invoices (shop_id, id) values ($1, $2)"),
    ];
    let mut input = with_sizes(input(schema, &statements), &[("invoices", bytes)]);
    for number in 0..1000 {
        let shop = if mix(number) % 100 < 60 { 1 } else { 2 + number };
        let template = usize::from(number % 100 >= searches);
        let arguments = vec![shop.to_string(), mix(number).to_string()];
        input.workload.sample.push(vec![Call { template, arguments }]);
    }
    input.workload.is_traced = true;
    input
}

/// The questions about `invoices` for a range of workloads, some of which are nearly tied.
fn questions_about_invoices(bytes: u64) -> Vec<String> {
    let advisors = (10..90).step_by(4).map(|searches| advise(invoices(searches, bytes)));
    let questions = advisors.flat_map(|advisor| advisor.report().questions);
    questions.map(|asked| asked.question).collect()
}

#[test]
fn a_tie_that_a_hot_tenant_causes_is_asked_about_as_such() {
    let questions = questions_about_invoices(100_000_000_000);
    assert!(questions.iter().any(|asked| asked.contains("accept an uneven load")), "{questions:?}");
    assert!(!questions.iter().any(|asked| asked.contains("more requests")), "{questions:?}");

    let advisor = advise(invoices(10, 100_000_000_000));
    assert_advice(&advisor, "invoices=id");
    let reason = &advisor.report().reasons[0].explanation;
    assert!(reason.contains("Most use shop_id, but one of its values is hot"), "{reason}");
}

#[test]
fn no_question_suggests_a_pin_that_overloads_a_server() {
    let questions = questions_about_invoices(40_000_000_000_000);
    assert!(!questions.iter().any(|asked| asked.contains("uneven load")), "{questions:?}");
}

#[test]
fn a_logged_null_answers_the_question_about_a_reference() {
    let schema = "
        create table shops (id bigint primary key);
        create table loads (id bigint primary key, shop_id bigint not null references shops);
        create table documents (id bigint primary key, load_id bigint references loads);";
    let asks = |load_id: &str| {
        let mut input =
            input(schema, &[(1, "insert into documents (id, load_id) values ($1, $2)")]);
        let arguments = vec!["1".into(), load_id.into()];
        input.workload.sample.push(vec![Call { template: 0, arguments }]);
        let questions = advise(input).report().questions;
        questions.iter().any(|asked| asked.question.contains("have a value in load_id"))
    };
    assert!(asks("7") && !asks("NULL"));
}
