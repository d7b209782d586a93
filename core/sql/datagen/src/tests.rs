//! Tests of the shared parts, and of both forms of rows.

use crate::checks::candidates;
use crate::population::{
    ColumnSpec, CommonValue, Distribution, Link, PartialRow, State, TableSpec,
};
use crate::{InsertHead, Population, Values, fill_script, to_cell};
use alloc::{string::String, vec, vec::Vec};
use shardlab_sql::{Cluster, Dialect, Settings, Value};

fn cluster(schema: &str) -> Cluster {
    let mut cluster = Cluster::new(Settings::default());
    cluster.run(schema).unwrap();
    cluster
}

fn first_column(cluster: &mut Cluster, query: &str) -> Vec<String> {
    let reply = cluster.run(query).unwrap().pop().unwrap();
    reply.rows.iter().map(|row| row[0].to_text(Dialect::Postgres)).collect()
}

/// Creates a schema and runs its fill script, which must cover every table.
fn filled(schema: &str) -> Cluster {
    let mut cluster = cluster(schema);
    let script = fill_script(&mut cluster.clone(), /* scale */ 1);
    assert!(script.warnings.is_empty(), "{script:#?}");
    for batch in &script.batches {
        cluster.run(&batch.sql).unwrap();
    }
    cluster
}

/// A table of NOT NULL integer columns, the first of which is unique.
fn integer_table<'a>(name: &'a str, columns: &[&'a str]) -> TableSpec<'a> {
    let column = |name: &&'a str| ColumnSpec {
        name,
        sql_type: "integer",
        is_integer: true,
        not_null: true,
        ..ColumnSpec::default()
    };
    let columns = columns.iter().map(column).collect();
    TableSpec { name, columns, unique_keys: vec![vec![0]], ..TableSpec::default() }
}

#[test]
fn numbered_values_fit_their_types() {
    let mut values = Values::new(cluster("create type mood as enum ('sad', 'glad')"));
    let mut text = |sql_type, number| to_cell(&values.nth(sql_type, number)).unwrap();
    assert_eq!(text("integer", 40_000), "40000");
    assert_eq!(text("smallint", 40_000), "10000");
    assert_eq!(text("date", 7), "2025-01-08");
    assert_eq!(text("mood", 3), "glad");
}

#[test]
fn candidates_surround_the_numbers_of_a_check() {
    let cluster = cluster("create table t (n int)");
    let declared = cluster.gateway().catalog().tables["t"].columns[0].declared_type();
    assert_eq!(
        candidates("n between -5 and 10", &declared),
        [-6, -5, -4, 9, 10, 11].map(Value::Integer)
    );
    assert_eq!(
        candidates("n > 0 /* 7 */ or kind = 'x'", &declared),
        [-1, 0, 1].map(Value::Integer)
    );
}

#[test]
fn inserts_leave_out_generated_columns() {
    let head = InsertHead::stored_columns("t", &["a", "b", "c"], |column| column == 1);
    let row = vec![Some("it's".into()), Some("unused".into()), None];
    assert_eq!(head.values(&[row]), "insert into t (a, c) values ('it''s',null)");
}

#[test]
fn script_fills_parents_before_children() {
    let mut cluster = filled(
        "create table z (id uuid primary key); \
         create table a (id int primary key, z uuid not null references z)",
    );
    assert_eq!(first_column(&mut cluster, "select count(*) from a join z on a.z = z.id"), ["300"]);
}

#[test]
fn script_replaces_only_the_values_that_fail_a_check() {
    let mut cluster = filled(
        "create table t (id int primary key, email text check (email like '%@%'), \
         status text check (status in ('on', 'off')), low int, high int, \
         check (low < -5 and high > 500))",
    );
    assert_eq!(
        first_column(&mut cluster, "select distinct status from t order by 1"),
        ["off", "on"]
    );
    assert_eq!(
        first_column(&mut cluster, "select email from t where id = 1"),
        ["user1@example.com"]
    );
}

#[test]
fn script_uses_the_whole_range_of_a_check() {
    let mut cluster = filled("create table t (grade int check (grade between 1 and 6))");
    assert_eq!(first_column(&mut cluster, "select count(distinct grade) from t"), ["6"]);
}

#[test]
fn script_explains_skipped_tables() {
    let script = fill_script(&mut cluster("create table t (n int not null check (n < n))"), 1);
    assert!(script.batches.is_empty());
    assert!(script.warnings[0].starts_with("Skipped t: "), "{script:?}");
}

#[test]
fn added_row_brings_its_parent() {
    let scratch =
        cluster("create table orders (id int); create table items (id int, order_id int)");
    let link = Link { columns: vec![1], parent: 0, parent_columns: vec![0], is_declared: true };
    let items = TableSpec { links: vec![link], ..integer_table("items", &["id", "order_id"]) };
    let specs = vec![integer_table("orders", &["id"]), items];
    let mut population = Population::new(specs, &[0, 1], scratch, 100);
    population.add(1, &PartialRow::from([(1, Value::Integer(7))]), State::Loaded).unwrap();
    assert_eq!(population.tables[0].rows.values, [[Value::Integer(7)]]);
}

#[test]
fn population_follows_checks_and_common_values() {
    let checks = ["n > 500".into()];
    let mut table = TableSpec { checks: &checks, ..integer_table("t", &["id", "n", "tenant"]) };
    table.columns[2].stats = Some(Distribution {
        distinct: 1.0,
        common_values: vec![CommonValue { text: "42", share: 1.0 }],
        ..Distribution::default()
    });
    let scratch = cluster("create table t (id int, n int, tenant int)");
    let mut population = Population::new(vec![table], &[0], scratch, 40);
    population.fill();
    let rows = &population.tables[0].rows.values;
    assert_eq!(rows.len(), 20);
    assert!(rows.iter().all(|row| row[1..] == [501, 42].map(Value::Integer)), "{rows:?}");
}

#[test]
fn keys_copied_from_an_identity_are_joined_instead_of_assumed() {
    let schema = "create table a (id serial primary key); \
        create table b (id int primary key references a); create table c (b_id int references b)";
    let script = fill_script(&mut cluster(schema), /* scale */ 1);
    assert!(script.batches[2].sql.contains(" join "), "{script:#?}");
}

#[test]
fn script_follows_checks_whose_text_is_abridged() {
    let long_word = "x".repeat(200);
    filled(&alloc::format!("create table t (w text check (w in ('{long_word}', 'y')))"));
    filled("create table t (n int check (case when n > 500 then true else false end))");
    filled("create table t (d date check (d >= '2030-01-01'))");
}

/// Fills the tables with up to 100 rows each, and counts the rows that the last one keeps.
fn kept_rows(schema: &str, specs: Vec<TableSpec<'_>>) -> usize {
    let selected: Vec<usize> = (0..specs.len()).collect();
    let mut population = Population::new(specs, &selected, cluster(schema), 200 * selected.len());
    population.fill();
    let states = &population.tables.last().unwrap().rows.states;
    states.iter().filter(|state| **state == State::Loaded).count()
}

#[test]
fn duplicates_in_an_expression_key_do_not_end_generation() {
    let schema = "create table t (id int primary key, x int); create unique index on t (abs(x))";
    let table = TableSpec { has_expression_key: true, ..integer_table("t", &["id", "x"]) };
    assert!(kept_rows(schema, vec![table]) > 75);
}

#[test]
fn repair_draws_from_all_checks_of_a_column() {
    let checks = ["x > 1000", "x <> 0"].map(String::from);
    let table = TableSpec { checks: &checks, ..integer_table("t", &["id", "x"]) };
    assert_eq!(kept_rows("create table t (id int primary key, x int)", vec![table]), 100);
}

#[test]
fn repair_varies_the_inputs_of_a_generated_column() {
    let schema = "create table t (id int, x int, y int generated always as (x * 2) stored)";
    let checks = [String::from("y > 1000")];
    let mut table = TableSpec { checks: &checks, ..integer_table("t", &["id", "x", "y"]) };
    table.columns[2].is_generated = true;
    assert_eq!(kept_rows(schema, vec![table]), 100);
}

#[test]
fn a_repaired_foreign_key_gets_its_parent() {
    let schema = "create table p (id int primary key); create table t (id int primary key, x int)";
    let checks = [String::from("x > 1000")];
    let mut child = TableSpec { checks: &checks, ..integer_table("t", &["id", "x"]) };
    child.links.push(Link {
        columns: vec![1],
        parent: 0,
        parent_columns: vec![0],
        is_declared: true,
    });
    assert_eq!(kept_rows(schema, vec![integer_table("p", &["id"]), child]), 100);
}
