//! The profile of statements: their costs, each diagnosis, and the measured effects of the cures.

use shardlab_lab_sql::language::design::{Change, Placement, add_to_workload};
use shardlab_lab_sql::language::own_tables;
use shardlab_lab_sql::view::inspect::closeup::Commit;
use shardlab_lab_sql::view::profile::{
    Assessment, Cause, Profile, StatementId, StatementProfile, assess,
};
use shardlab_runtime::session::WhatIf;
use shardlab_testkit::run_to_end;

use crate::LABS;

const SHOP: &str = include_str!("../../../../../static/scenarios/sql/sql-own.lab");
const TWO_TABLES: &str = "create table customers (id int primary key, name text);
    create table orders (id int primary key, customer int references customers, total int)";

fn profile(text: &str) -> Profile {
    Profile::of_run(&run_to_end(LABS, text))
}

fn request(name: &str) -> StatementId {
    StatementId::Workload(name.into())
}

fn causes(statement: &StatementProfile) -> Vec<Cause> {
    statement.findings.iter().map(|finding| finding.cause).collect()
}

fn asked_shards(statement: &StatementProfile) -> usize {
    statement.execution.shards.iter().filter(|shard| shard.is_asked).count()
}

/// A cure that has been run.
struct Trial {
    title: String,
    /// The opening of the what-if's sentence.
    wording: String,
    after: Profile,
    assessment: Assessment,
}

fn try_cures(text: &str, before: &Profile, patient: &StatementId) -> Vec<Trial> {
    let try_cure = |cure: &shardlab_lab_sql::view::profile::Cure| {
        let changed = cure.apply(text).expect("the scenario defines the table");
        let after = profile(&changed);
        let what_if = WhatIf { before: text.into(), changed, until: shardlab_base::Time::ZERO };
        let assessment = assess(cure, patient, [before, &after], /* figures */ &[]);
        Trial { title: cure.title.clone(), wording: what_if.describe().unwrap(), after, assessment }
    };
    before.get(patient).unwrap().cures.iter().map(try_cure).collect()
}

#[test]
fn the_shop_has_a_scatter_a_scan_and_a_commit_across_shards() {
    let shop = profile(SHOP);
    assert_eq!(shop.workload[0].id, request("customer-orders"));
    for (name, expected, shards, commit) in [
        ("customer-orders", &[Cause::Scatter][..], 4, Commit::None),
        ("log-in", &[Cause::Scatter, Cause::Scan], 4, Commit::None),
        ("place-order", &[Cause::CommitAcrossShards], 2, Commit::TwoPhase),
        ("order-by-id", &[], 1, Commit::None),
    ] {
        let statement = shop.get(&request(name)).unwrap();
        assert_eq!(causes(statement), expected, "{statement:#?}");
        assert_eq!(
            (asked_shards(statement), statement.execution.commit),
            (shards, commit),
            "{name}"
        );
    }
}

#[test]
fn a_new_shard_key_has_a_gain_and_names_the_statement_that_pays() {
    let (before, patient) = (profile(SHOP), request("customer-orders"));
    let trials = try_cures(SHOP, &before, &patient);
    assert_eq!(trials.len(), 2);
    let Trial { title, wording, after, assessment } = &trials[0];
    assert_eq!(title, "Shard orders by customer_id");
    assert_eq!(wording, "With orders sharded by customer_id");
    assert!(assessment.gains[0].starts_with("It asks 1 shard instead of 4"), "{assessment:?}");
    assert!(assessment.prices[0].starts_with("“order-by-id” asks"), "{assessment:?}");
    // The two pictures show the same request.
    let [old, new] = [&before, after].map(|run| &run.get(&patient).unwrap().execution);
    assert_eq!(old.statements, new.statements);
    assert_eq!(trials[1].wording, "With a global index on orders (customer_id)");
}

#[test]
fn an_index_makes_a_lookup_read_one_row() {
    let (before, patient) = (profile(SHOP), request("log-in"));
    for trial in try_cures(SHOP, &before, &patient) {
        assert!(trial.after.get(&patient).unwrap().cost.rows_read <= 2, "{}", trial.title);
        assert!(!trial.assessment.gains.is_empty(), "{}", trial.title);
    }
}

#[test]
fn the_cure_for_a_commit_follows_the_key_of_the_other_write() {
    let cures = profile(SHOP).get(&request("place-order")).unwrap().cures.clone();
    assert_eq!(
        Vec::from_iter(cures.iter().map(|cure| &cure.title)),
        ["Shard orders by customer_id"]
    );
}

#[test]
fn a_join_of_pasted_tables_ships_rows_until_they_are_colocated() {
    let join = "select c.name, sum(o.total) from customers c join orders o on o.customer = c.id \
        where o.id <= 6000 group by c.name order by 2 desc, 1 limit 5";
    let own = own_tables::scenario(TWO_TABLES).unwrap().scenario;
    let text = format!("{own}at 5s you: run \"{join}\"\n");
    let (before, patient) = (profile(&text), StatementId::Scripted(join.into()));
    let statement = before.get(&patient).unwrap();
    assert_eq!(causes(statement), [Cause::JoinShipsRows]);
    let shards = &statement.execution.shards;
    let drawn: u64 = shards.iter().map(|shard| shard.rows_sent + shard.rows_received).sum();
    assert_eq!(drawn, statement.cost.rows_shipped);
    let trials = try_cures(&text, &before, &patient);
    let titles = Vec::from_iter(trials.iter().map(|trial| &trial.title));
    assert_eq!(titles, ["Shard orders by customer", "Copy customers to every shard"]);
    for Trial { after, assessment, .. } in &trials {
        let cured = after.get(&patient).unwrap();
        assert!(!causes(cured).contains(&Cause::JoinShipsRows) && !assessment.gains.is_empty());
        assert_eq!(cells(cured), cells(statement));
    }
}

fn cells(statement: &StatementProfile) -> Vec<Vec<String>> {
    statement
        .execution
        .result
        .iter()
        .flat_map(|grid| &grid.rows)
        .map(|row| row.cells.clone())
        .collect()
}

#[test]
fn a_deep_offset_is_replaced_by_a_key_that_gives_the_same_page() {
    for clauses in ["-- page\" \"order by id", "where n = 1 or n = 2 order by id desc"] {
        let page = format!("select id, n from t {clauses} limit 3 offset 500");
        let text = format!(
            "sql 4 shards\nann: run \"create table t (id int primary key, n int); \
             insert into t select 2 * i, i % 3 from generate_series(1, 3000) i\"\n\
             at 3s bob: run \"{page}\"\nend 4s\n"
        );
        let (before, patient) =
            (profile(&text), StatementId::Scripted(page.replace("\" \"", "\n")));
        let statement = before.get(&patient).unwrap();
        assert_eq!(causes(statement), [Cause::DeepOffset]);
        let [trial] = &try_cures(&text, &before, &patient)[..] else { panic!("one cure") };
        assert_eq!(cells(&trial.after.scripted[0]), cells(statement));
        assert!(
            trial.assessment.gains[0].starts_with("It ships 12 rows"),
            "{:?}",
            trial.assessment
        );
    }
}

#[test]
fn a_cure_that_breaks_the_set_up_has_no_gain() {
    let (before, patient) = (profile(SHOP), request("log-in"));
    let cure = &before.get(&patient).unwrap().cures[0];
    let broken = profile(&SHOP.replace("into products", "into nothing"));
    let Assessment { gains, prices } = assess(cure, &patient, [&before, &broken], &[]);
    assert!(gains.is_empty() && prices[0].contains("\"nothing\" does not exist"), "{prices:?}");
}

#[test]
fn a_placement_replaces_the_last_one_and_keeps_other_options() {
    let place = Change::Place { table: "t".into(), placement: Placement::Copied };
    for (sql, expected) in [
        (
            "CREATE TABLE IF NOT EXISTS T (a int) -- é\" \"; select 1",
            "(a int) shard by reference -- é",
        ),
        (
            "create table t (a int)\"\n  \"shard by range (a) at (5) with (x = 1)",
            "\"shard by reference with (x",
        ),
        (
            "create table t (a int); alter table t shard by hash (a)",
            "(a int); alter table t shard by reference\"",
        ),
    ] {
        let edited = place
            .apply(&format!("sql 2 shards\nat 0s caption \"Ann's\"\nann: run \"{sql}\"\n"))
            .unwrap();
        assert!(edited.contains(expected), "{edited}");
    }
    assert_eq!(
        place.apply("sql 2 shards\nann: run \"create table tt (t int)\"\nworkload bank"),
        None
    );
}

#[test]
fn added_statements_get_a_share_and_their_parameters() {
    let text = add_to_workload(SHOP, "select * from orders\nwhere total = :total and id > :order");
    let text =
        add_to_workload(&text.unwrap(), "select \"name\" from customers where id = 1").unwrap();
    let added = profile(&text.replace("expect", "# expect").replace("evidence", "# evidence"));
    for name in ["your-statement-1", "your-statement-2"] {
        assert!((12..55).contains(&added.get(&request(name)).unwrap().count), "{text}");
    }
    assert!(add_to_workload("sql 2 shards\nworkload bank", "select 1").is_err());
    assert!(add_to_workload(SHOP, "selct 1").is_err());
}

/// Runs a script after two tables have been filled, and returns the profile of its last statement.
fn last_of(customers_placement: &str, script: &str) -> (String, StatementProfile) {
    let text = format!(
        "sql 4 shards\nann: run \"create table customers (id int primary key) {customers_placement}; \
         create table orders (shop int, id int, customer int, total int, primary key (shop, id)); \
         insert into customers select generate_series(1, 200); \
         insert into orders select i % 2, i, 1 + i % 200, i from generate_series(1, 2000) i; {script}\"\nend 3s\n"
    );
    let last = profile(&text).scripted.remove(0);
    (text, last)
}

#[test]
fn findings_do_not_depend_on_the_simplest_form_of_a_statement() {
    for (script, expected) in [
        (
            "begin; update orders set total = 0 where id < 40; update customers set id = id where id < 9; commit",
            Cause::CommitAcrossShards,
        ),
        ("select id from orders where shop = 1 and total = 7", Cause::Scan),
        (
            "select id as order from customers where id > 0 order by id limit 2 offset 150",
            Cause::DeepOffset,
        ),
    ] {
        assert_eq!(causes(&last_of("", script).1), [expected], "{script}");
    }
}

#[test]
fn the_cure_for_a_join_gives_both_tables_one_rule() {
    let join = "select count(*) from customers c join orders o on o.customer = c.id";
    for placement in ["shard by range (id) at (50, 100, 150)", "shard by hash (id) using citus"] {
        let (text, statement) = last_of(placement, join);
        let cured = profile(&statement.cures[0].apply(&text).unwrap());
        assert!(cured.scripted[0].cost.rows_shipped <= 4, "{placement}: {:?}", statement.cures);
    }
}

#[test]
fn a_statement_whose_table_has_changed_is_not_declared_healthy() {
    let (text, _) =
        last_of("", "select id from orders where total = 7; create index on orders (total)");
    let query = profile(&text).scripted.remove(1);
    assert!(!query.is_diagnosed && query.findings.is_empty());
}
