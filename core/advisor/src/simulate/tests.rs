//! Tests of the steps that prepare a simulation. `cli/advisor/tests` runs whole simulations.

use super::database::{Database, UsedIds, insert_head, unsharded};
use super::rewrite::{Rewrite, is_upsert};
use super::sample::{Limits, Sample, SampledCall, within_size_limit};
use super::scope::Scope;
use super::skew::peak_to_mean;
use crate::Advisor;
use crate::fixtures::{self, advise, pin_key};
use crate::input::{InMemoryFile, read_all};
use crate::model::{Call, Column, Input, Options, Pin, Target, Template};
use alloc::string::{String, ToString};
use alloc::{format, vec, vec::Vec};
use shardlab_runtime::session::{Session, Time};
use shardlab_sql::Value;
use shardlab_sql_datagen::population::State;

const SCHEMA: &str = "
    create table shops (id int primary key);
    create table orders (id int primary key, shop_id int not null references shops);
    create table lines (order_id int not null references orders, line_no int,
        primary key (order_id, line_no));
    create table jobs (id int primary key);";
const READ_ORDER: &str = "select * from orders where id = $1";
const READ_LINES: &str = "select * from lines where order_id = $1";
const ADD_JOB: &str = "insert into jobs (id) values ($1)";
const ADD_LINE: &str = "insert into lines (order_id, line_no) values ($1, $2)";
const LIMITS: Limits = Limits { tables: 4, rows: 40, calls: 100 };

fn template(sql: &str, calls: u64) -> Template {
    Template { sql: sql.into(), calls, ..Template::default() }
}

fn input(templates: Vec<Template>) -> Input {
    let mut input =
        read_all(&[InMemoryFile { name: "schema.sql", bytes: SCHEMA.as_bytes() }]).unwrap();
    input.workload.templates = templates;
    input
}

/// An advisor whose designs shard by shop, so that `lines` needs a backfill.
fn advisor(input: Input) -> Advisor {
    let pin = |table: &str, key: &str| Pin {
        table: table.into(),
        placement: None,
        key: Some(vec![key.into()]),
        global_indexes: Some(Vec::new()),
    };
    let pins = vec![pin("shops", "id"), pin("orders", "shop_id"), pin("lines", "shop_id")];
    Advisor::new(input, Options { pins, ..Options::default() }).unwrap()
}

/// The state of the sample's row with the given ID, if there is one.
fn row_state(sample: &Sample<'_>, table: &str, id: i64) -> Option<State> {
    let tables = &sample.scope.advisor.input.schema.tables;
    let position = tables.iter().position(|other| other.name == table)?;
    let rows = &sample.population.tables[position].rows;
    let row = rows.values.iter().position(|row| row[0] == Value::Integer(id))?;
    Some(rows.states[row])
}

/// Rewrites an INSERT into `lines` whose rows belong to the shops 7, 8 and so on.
fn rewritten(sql: &str) -> String {
    let advisor = advisor(input(vec![template(ADD_LINE, 1)]));
    let scope = Scope::new(&advisor, LIMITS.tables, usize::MAX);
    let design = &advisor.ranking.candidates[0].design;
    let key = &mut |_table: usize, row: usize, _column: &str| (7 + row).to_string();
    Rewrite {
        scope: &scope,
        design,
        ignores_conflicts: false,
        key,
        changes: alloc::collections::BTreeSet::new(),
    }
    .apply(0, sql.into())
}

#[test]
fn scope_takes_required_parents_before_their_children() {
    let advisor = advisor(input(vec![template(READ_LINES, 3), template(ADD_JOB, 1)]));
    let scope = Scope::new(&advisor, /* max_tables */ 3, usize::MAX);
    let names: Vec<_> = scope.tables.iter().map(|table| &*scope.table(*table).name).collect();
    assert_eq!(names, ["shops", "orders", "lines"]);
    let note = "The run is limited to 3 of 4 tables, which get 75 % of the understood calls.";
    assert_eq!(scope.note().as_deref(), Some(note));
}

#[test]
fn drawn_calls_follow_their_counts_and_name_loaded_rows() {
    let advisor = advisor(input(vec![template(READ_ORDER, 3), template(ADD_JOB, 1)]));
    let sample = Sample::new(&advisor, LIMITS);
    let calls = sample.transactions.iter().flatten().map(|sampled| &sampled.call);
    let is_read = |call: &&Call| advisor.input.workload.templates[call.template].sql == READ_ORDER;
    let (reads, inserts): (Vec<&Call>, Vec<&Call>) = calls.partition(is_read);
    assert_eq!([reads.len(), inserts.len()], [75, 25]);
    for read in reads {
        let id = read.arguments[0].parse().unwrap();
        assert_eq!(row_state(&sample, "orders", id), Some(State::Loaded));
    }
}

#[test]
fn logged_reads_find_their_rows_and_logged_inserts_do_not() {
    let mut input = input(vec![template(READ_ORDER, 1), template(ADD_JOB, 1)]);
    let call = |template: usize| Call { template, arguments: vec!["4711".into()] };
    input.workload.sample = vec![vec![call(0), call(1)]];
    input.workload.is_traced = true;
    let advisor = advisor(input);
    let sample = Sample::new(&advisor, LIMITS);
    assert_eq!(row_state(&sample, "orders", 4711), Some(State::Loaded));
    assert_eq!(row_state(&sample, "jobs", 4711), Some(State::Inserted));
}

#[test]
fn a_sample_ends_before_its_repeated_arguments_exceed_the_size_limit() {
    let sql = format!("select * from orders where id in ({})", ["$1"; 100].join(", "));
    let advisor = advisor(input(vec![template(&sql, 1)]));
    let scope = Scope::new(&advisor, LIMITS.tables, usize::MAX);
    // Each call expands to 10 MB, and the limit is 64 MiB.
    let call = Call { template: 0, arguments: vec!["7".repeat(100_000)] };
    let transaction = |_| vec![SampledCall { call: call.clone(), ..SampledCall::default() }];
    assert_eq!(within_size_limit(&scope, (0..10).map(transaction).collect()).len(), 6);
}

#[test]
fn only_a_short_example_argument_is_copied_into_drawn_calls() {
    let sql = "select * from jobs where id::text like $1 escape $2";
    let long = format!("'{}'", "#".repeat(10_000));
    for (example, expected) in [("'#'", "'#'"), (long.as_str(), "'!'")] {
        let mut input = input(vec![template(sql, 1)]);
        let arguments = vec!["'1%'".into(), example.into()];
        input.workload.sample = vec![vec![Call { template: 0, arguments }]];
        let advisor = advisor(input);
        let sample = Sample::new(&advisor, LIMITS);
        assert_eq!(sample.transactions[0][0].call.arguments[1], expected);
    }
}

#[test]
fn inserted_rows_and_conflict_targets_gain_the_shard_key() {
    assert_eq!(
        rewritten("insert into lines (order_id, line_no) values (5, 1), (6, 1)"),
        "insert into lines (shop_id, order_id, line_no) values ( 7, 5, 1), ( 8, 6, 1)"
    );
    assert_eq!(
        rewritten("insert into lines values (5, 1) on conflict (order_id, line_no) do nothing"),
        "insert into lines (shop_id, order_id, line_no) values ( 7, 5, 1) \
         on conflict (shop_id, order_id, line_no) do nothing"
    );
}

#[test]
fn skew_compares_the_fullest_shard_with_the_mean() {
    assert_eq!(peak_to_mean(&[6.0, 1.0, 1.0, 0.0]), Some(3.0));
    assert_eq!(peak_to_mean(&[0.0, 0.0]), None);
}

/// An unsharded database in which `jobs` has the further `columns`.
fn database_with(columns: Vec<Column>) -> Database {
    let mut input = input(vec![template(ADD_JOB, 1)]);
    input
        .schema
        .tables
        .iter_mut()
        .find(|table| table.name == "jobs")
        .unwrap()
        .columns
        .extend(columns);
    let advisor = advisor(input);
    let scope = Scope::new(&advisor, LIMITS.tables, usize::MAX);
    Database::create(
        &scope,
        &unsharded(&advisor.input.schema),
        /* shards */ 1,
        UsedIds::UpTo(0),
    )
}

fn column(name: &str, sql_type: &str) -> Column {
    Column { name: name.into(), sql_type: sql_type.into(), ..Column::default() }
}

/// A call that passes the advisor's check of the schema, but that the simulator lacks.
const UNSUPPORTED_CALL: &str = "gen_salt('bf')";

fn refused_generated_column() -> Column {
    Column { generated: Some(format!("length({UNSUPPORTED_CALL})")), ..column("bucket", "integer") }
}

#[test]
fn column_whose_generation_is_refused_is_loaded() {
    let mut database = database_with(vec![refused_generated_column()]);
    let head = insert_head(database.schema.table("jobs").unwrap());
    let insert = head.values(&[vec![Some("1".into()), Some("7".into())]]);
    assert!(insert.contains("'7'"), "{insert}");
    database.run(&insert).unwrap();
}

#[test]
fn notes_count_every_fallback() {
    let database = database_with(vec![
        refused_generated_column(),
        column("shape", "no_such_type"),
        Column { default: Some(UNSUPPORTED_CALL.into()), ..column("token", "text") },
    ]);
    let notes = database.notes(Target::Postgres).join(" ");
    for expected in ["text for 1 column", "left out 1 default", "1 table without defaults"] {
        assert!(notes.contains(expected), "{notes}");
    }
}

#[test]
fn type_in_a_generation_expression_is_used() {
    let schema = "create type mood as enum ('ok');
        create table t (id int primary key, a text,
            b bool generated always as (a::mood is null) stored);
        select * from t where id = 1;";
    let input = read_all(&[InMemoryFile { name: "t.sql", bytes: schema.as_bytes() }]).unwrap();
    let advisor = Advisor::new(input, Options::default()).unwrap();
    let scope = Scope::new(&advisor, LIMITS.tables, usize::MAX);
    assert!(super::used_names::UsedNames::new(&scope).contains("mood"));
}

#[test]
fn added_key_follows_select_all() {
    let sql = rewritten("insert into lines (order_id, line_no) select all 1, 2");
    assert_eq!(sql, "insert into lines (shop_id, order_id, line_no) select all 7,  1, 2");
}

#[test]
fn added_key_shifts_ordinals_but_not_constants() {
    assert_eq!(
        rewritten("insert into lines select a, max(b) from t group by 1 order by 2 desc, 1 + a"),
        "insert into lines (shop_id, order_id, line_no) \
         select 7,  a, max(b) from t group by 2 order by 3 desc, 1 + a"
    );
}

#[test]
fn parenthesized_queries_gain_the_key_but_subqueries_do_not() {
    for head in ["insert into lines", "insert into lines (order_id, line_no)"] {
        assert_eq!(
            rewritten(&format!("{head} (select 5, (select 1))")),
            "insert into lines (shop_id, order_id, line_no) (select 7,  5, (select 1))"
        );
    }
}

#[test]
fn added_key_shifts_nested_ordinals() {
    for (clause, expected) in [
        ("group by grouping sets ((1, 2), 1, ())", "group by grouping sets ((2, 3), 2, ())"),
        ("group by distinct 1, rollup ((1, 2))", "group by distinct 2, rollup ((2, 3))"),
        ("order by ((1)) desc, abs(1), a + (1)", "order by ((2)) desc, abs(1), a + (1)"),
    ] {
        let sql = rewritten(&format!("insert into lines select a, b from t {clause}"));
        assert!(sql.ends_with(expected), "{sql}");
    }
}

#[test]
fn a_table_query_gains_the_key() {
    assert_eq!(
        rewritten("insert into lines table drafts order by 1"),
        "insert into lines (shop_id, order_id, line_no) select 7, * from drafts order by 2"
    );
}

#[test]
fn default_values_gain_the_key() {
    let sql = rewritten("insert into lines default values");
    assert_eq!(sql, "insert into lines (shop_id) values (7)");
}

#[test]
fn only_the_union_before_a_recursive_term_drops_duplicates() {
    for unchanged in [
        "select recursive from a union all select recursive from b",
        "with recursive r as (select 1 union all select 1) table r",
    ] {
        assert_eq!(rewritten(unchanged), unchanged);
    }
    assert_eq!(
        rewritten("with recursive r as (select 1 union all table r) table r union all table r"),
        "with recursive r as (select 1 union  table r) table r union all table r"
    );
}

#[test]
fn column_named_conflict_is_no_conflict_clause() {
    assert!(!is_upsert("insert into merges (conflict) values ($1)"));
    assert!(!is_upsert("insert into merges select id from a join b on conflict = id"));
    assert!(is_upsert("insert into merges (id) values ($1) ON CONFLICT (id) DO NOTHING"));
    assert!(is_upsert("insert into merges (id) values ($1) on conflict do nothing"));
}

#[test]
fn global_unique_index_keeps_the_name_that_an_upsert_uses() {
    let upsert =
        "insert into orders values ($1, $2) on conflict on constraint orders_pkey do nothing";
    let mut advisor = advisor(input(vec![template(upsert, 1)]));
    advisor.options.target = Target::CockroachDb;
    let scope = Scope::new(&advisor, LIMITS.tables, usize::MAX);
    let design = &advisor.ranking.candidates[0].design;
    let mut database = Database::create(&scope, design, 2, UsedIds::UpTo(0));
    assert_eq!(database.run(&upsert.replace('$', "")), Ok(()));
}

#[test]
fn keywords_after_a_dot_or_as_are_names() {
    assert_eq!(
        rewritten("insert into lines select t.table, a as select from t order by t.limit, 1"),
        "insert into lines (shop_id, order_id, line_no) \
         select 7,  t.table, a as select from t order by t.limit, 2"
    );
}

#[test]
fn two_inserts_into_one_table_get_separate_keys() {
    let insert = "insert into lines values (5, 1)";
    let sql = rewritten(&format!("with a as ({insert}, (6, 1)) {insert}"));
    assert!(sql.ends_with("values ( 9, 5, 1)"), "{sql}");
}

#[test]
fn drawn_pattern_is_text_without_the_escape_character() {
    let sql = "select * from jobs where id::text like $1 escape $2";
    let advisor = advisor(input(vec![template(sql, 1)]));
    let sample = Sample::new(&advisor, LIMITS);
    let arguments = &sample.transactions[0][0].call.arguments;
    assert!(arguments[0].starts_with('\''), "{arguments:?}");
    assert_eq!(arguments[1], "'!'");
}

#[test]
fn scenario_reads_existing_rows_and_inserts_distinct_ones() {
    for (sql, expected) in [
        ("insert into jobs select id + id from jobs where id = $1", ":row_no on conflict"),
        ("with a as (insert into jobs values ($1)) insert into jobs values ($2)", ":new_no + 2000"),
    ] {
        let advisor = advisor(input(vec![template(sql, 1)]));
        let text = super::scenario(&advisor, &advisor.ranking.candidates[0].design).unwrap();
        assert!(text.contains(expected), "{text}");
    }
}

#[test]
fn unique_key_in_another_order_holds_no_tenants() {
    let schema = "create table t (a int, b int, primary key (a, b));";
    let pin = Pin { key: Some(vec!["b".into(), "a".into()]), ..pin_key("t", "b") };
    let advisor = advise(fixtures::input(schema, Vec::new()), vec![pin]);
    let text = super::scenario(&advisor, &advisor.ranking.candidates[0].design).unwrap();
    assert!(text.contains("insert into t select i, i from"), "{text}");
}

#[test]
fn backfill_from_a_generated_column_is_not_simulated() {
    let schema = "create table p (id int primary key, g int generated always as (id * 2) stored);
        create table c (id int primary key, p_id int not null references p);";
    let pins = vec![pin_key("p", "g"), pin_key("c", "g")];
    let advisor = advise(fixtures::input(schema, Vec::new()), pins);
    let design = &advisor.ranking.candidates[0].design;
    let reason = "a backfill copies a generated column of p";
    let notes = super::measure(&advisor, design).notes;
    assert!(notes[0].contains(reason), "{notes:?}");
    assert_eq!(super::dataset(&advisor, design).err().as_deref(), Some(reason));
    assert_eq!(super::scenario(&advisor, design).unwrap_err(), reason);
}

#[test]
fn bound_of_a_slice_is_no_workload_parameter() {
    let sql = "select (array[id])[id:id] from jobs where id = $1";
    let advisor = advisor(input(vec![template(sql, 1)]));
    let text = super::scenario(&advisor, &advisor.ranking.candidates[0].design).unwrap();
    assert!(text.contains("[id: id]"), "{text}");
}

#[test]
fn listed_rows_exist_and_belong_to_the_tenant_of_the_query() {
    let sql = "select * from orders where shop_id = $1 and id in ($2, $3, $4)";
    let advisor = advisor(input(vec![template(sql, 1)]));
    let text = super::scenario(&advisor, &advisor.ranking.candidates[0].design).unwrap();
    for row in ["((:row_no + 99) % 300 + 1)", "((:row_no + 199) % 300 + 1)"] {
        assert!(text.contains(row), "{text}");
    }
}

#[test]
fn a_sharded_table_keeps_its_unique_expression_index() {
    let schema = "create table users (id int primary key, email text);
        create unique index by_email on users (lower(email));";
    let sql = "insert into users values ($1, $2) on conflict (lower(email)) do nothing";
    for (target, keys) in [(Target::CockroachDb, "(lower"), (Target::Citus, "(id, lower")] {
        let options = Options { target, pins: vec![pin_key("users", "id")], ..Options::default() };
        let advisor =
            Advisor::new(fixtures::input(schema, vec![template(sql, 1)]), options).unwrap();
        let text = super::scenario(&advisor, &advisor.ranking.candidates[0].design).unwrap();
        assert!(text.contains(&format!("create unique index on users {keys}")), "{text}");
        assert!(text.contains(&format!("on conflict {keys}")), "{text}");
    }
}

#[test]
fn endless_traffic_starts_after_the_indexes_are_built() {
    let table = |number| {
        format!(
            "create table t{number} (id int primary key, a int, b int, c int);
             create index on t{number} (a); create index on t{number} (b);
             create index on t{number} (c);"
        )
    };
    let schema: String = (0..6).map(table).collect();
    let advisor = advise(fixtures::input(&schema, Vec::new()), Vec::new());
    let text = super::scenario(&advisor, &advisor.ranking.candidates[0].design).unwrap();
    assert_eq!(text.matches("create index").count(), 18, "{text}");
    let mut session = Session::open(super::scenario::LABS, &text);
    assert!(session.scenario().is_endless());
    session.seek(Time(3_000_000));
    let buckets = session.activity(0, Time::ZERO, Time::NEVER).buckets;
    assert_eq!(buckets.iter().map(|bucket| bucket.failed).sum::<u64>(), 0, "{text}");
    assert!(buckets.iter().map(|bucket| bucket.completed).sum::<u64>() > 100, "{text}");
}
