//! Each test changes one property of an input and expects different advice.

use super::{advise, assert_advice, best, input};
use shardlab_advisor::model::{Call, ColumnStats, CommonValue, Input, Template};

/// A log in which `source` gives the `source_id` of each transaction.
fn readings(source: fn(u64) -> u64) -> Input {
    let schema = "create table readings (id bigint primary key, source_id int not null, v int);";
    let statements = [
        (400, "insert into readings (source_id, id) values ($1, $2)"),
        (400, "select v from readings where source_id = $1 and id = $2"),
        (80, "select v from readings where source_id = $1"),
    ];
    let mut input = input(schema, &statements);
    input.workload.is_traced = true;
    for at in 0..400 {
        let arguments = vec![source(at).to_string(), at.to_string()];
        let templates = 0..if at % 5 == 0 { 3 } else { 2 };
        let calls = templates.map(|template| Call { template, arguments: arguments.clone() });
        input.workload.sample.push(calls.collect());
    }
    input
}

fn uniform(at: u64) -> u64 {
    shardlab_base::hash::mix(at) % 100
}

fn stats(distinct: f64, top: f64) -> Option<ColumnStats> {
    Some(ColumnStats {
        distinct,
        common_values: vec![CommonValue { text: "7".into(), share: top }],
        ..Default::default()
    })
}

#[track_caller]
fn assert_changes_the_key(planted: Input) {
    assert_advice(&advise(readings(uniform)), "readings=source_id");
    assert_ne!(best(&advise(planted)).tables[0].key, ["source_id"]);
}

#[test]
fn a_tenant_with_most_calls() {
    assert_changes_the_key(readings(|at| if at % 5 < 3 { 7 } else { uniform(at) }));
}

#[test]
fn a_tenant_with_many_rows() {
    let mut input = readings(uniform);
    input.schema.tables[0].columns[1].stats = stats(100.0, 0.4);
    assert_changes_the_key(input);
}

#[test]
fn a_monotonic_key() {
    assert_changes_the_key(readings(|at| at / 10));
}

#[test]
fn a_mutable_key() {
    let mut input = readings(uniform);
    let sql = "update readings set source_id = $1 where source_id = $2 and id = $3".into();
    input.workload.templates.push(Template { sql, calls: 10, ..Template::default() });
    assert_changes_the_key(input);
}

#[test]
fn two_coarse_columns_form_a_composite_key() {
    let schema = "create table bins (site int, aisle int, n int, primary key (site, aisle, n));";
    let mut input = input(schema, &[(1000, "delete from bins where site = $1 and aisle = $2")]);
    assert_advice(&advise(input.clone()), "bins=site");
    input.schema.tables[0].columns[0].stats = stats(5.0, 0.2);
    input.schema.tables[0].columns[1].stats = stats(10.0, 0.1);
    assert_advice(&advise(input), "bins=site,aisle");
}

#[test]
fn values_that_occur_together_form_a_group() {
    let schema = "create table a (x int, v int); create table b (y int, w int);";
    let share_a_group = |offset| {
        let statements = [(50, "delete from a where x = $1"), (50, "delete from b where y = $1")];
        let mut input = input(schema, &statements);
        let call = |template, at| Call { template, arguments: vec![uniform(at).to_string()] };
        input.workload.sample = (0..50).map(|at| vec![call(0, at), call(1, at + offset)]).collect();
        input.workload.is_traced = true;
        let advisor = advise(input);
        assert_advice(&advisor, "a=x b=y");
        best(&advisor).tables[0].group == best(&advisor).tables[1].group
    };
    assert!(share_a_group(0) && !share_a_group(1));
}
