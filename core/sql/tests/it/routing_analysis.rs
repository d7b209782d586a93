//! Checks the routing analysis against the engine, and tests `SET scatter = off`, which uses it.
//!
//! The analysis predicts and the engine executes, so each can check the other. On tables that are
//! large enough for the planner to avoid full scans, a statement that is classified as one shard
//! must touch at most one, and one that `scatter = off` accepts must not have a plan that scatters.

use shardlab_sql::gateway::{AnalyzedCall, SCATTER_DISABLED_MESSAGE};
use shardlab_sql::parse::parse;
use shardlab_sql::routing::{Route, Spread, Transaction};
use shardlab_sql::{Cluster, Dialect, SqlState};
use shardlab_testkit_sql::{cluster, reply};

const SHARDS: usize = 8;
/// Each statement runs with this many values for `#`, since two keys can share a shard by chance.
const KEY_VALUES: u32 = 6;

/// Each line has a route and a statement, in which `#` stands for a small number. The route
/// `cautious` marks a scatter that the engine can avoid, but the analysis does not see how.
const STATEMENTS: &str = include_str!("routing_analysis/statements.txt");
/// `{rule}` is the sharding of `tenants`, with which most other tables are co-located.
const SCHEMA: &str = include_str!("routing_analysis/schema.sql");

fn analyze(cluster: &mut Cluster, sql: &str) -> AnalyzedCall {
    let statement = &parse(sql, Dialect::Postgres).expect(sql)[0].statement;
    cluster.analyze_call(/* session */ 0, statement).expect(sql).expect(sql)
}

/// Whether the arguments confirm the route. The route alone assumes that the keys of co-located
/// tables are given the same value, and the report checks that as it is done here.
fn has_one_key(call: &AnalyzedCall) -> bool {
    let (router, mut transaction) = (call.router(), Transaction::default());
    transaction.add(&router, &call.shape, &router.plan(&call.shape), &call.arguments);
    transaction.spread() == Spread::OneShard
}

/// Runs the statement and rolls it back. Returns how the engine contradicts the analysis, if it
/// does.
fn contradiction(cluster: &mut Cluster, sql: &str, is_cautious: bool) -> Option<String> {
    let call = analyze(cluster, sql);
    let route = call.explain().route;
    reply(cluster, "begin");
    let result = cluster.run(sql).map(|replies| replies[0].traffic.scatters);
    let shards = cluster.footprint(0).statement.len();
    reply(cluster, "rollback");
    match result {
        Err(error) => Some(format!("fails with {error}")),
        Ok(_) if route == Route::OneShard && has_one_key(&call) && shards > 1 => {
            Some(format!("touches {shards} shards"))
        }
        Ok(true) if route != Route::Scatter => Some("has a plan that scatters".into()),
        Ok(false) if route == Route::Scatter && shards <= 1 && !is_cautious => {
            Some("needs no scatter".into())
        }
        Ok(_) => None,
    }
}

/// Checks all statements on one design. `changes` run after the tables have been filled.
fn check_design(rule: &str, changes: &str) {
    let mut cluster =
        cluster(SHARDS, &format!("{}; {changes}; analyze", SCHEMA.replace("{rule}", rule)));
    let mut mismatches = Vec::new();
    for line in STATEMENTS.lines().filter(|line| !line.is_empty() && !line.starts_with("--")) {
        let (expected, template) = line.split_once(' ').unwrap();
        let is_cautious = expected == "cautious";
        let expected = if is_cautious { Route::Scatter.keyword() } else { expected };
        let with_key = |key: u32| template.trim().replace('#', &key.to_string());
        let route = analyze(&mut cluster, &with_key(1)).explain().route.keyword();
        if route != expected {
            mismatches.push(format!("{line}\n  is classified as {route}"));
        }
        let found = (1..=KEY_VALUES)
            .find_map(|key| contradiction(&mut cluster, &with_key(key), is_cautious));
        mismatches.extend(found.map(|problem| format!("{line}\n  {problem}")));
    }
    assert!(mismatches.is_empty(), "{rule}:\n{}", mismatches.join("\n"));
}

#[test]
fn the_engine_confirms_the_routes_under_hash_sharding() {
    check_design("hash (id)", "");
}

#[test]
fn the_engine_confirms_the_routes_under_range_sharding() {
    check_design("range (id) at (2, 4, 6, 20, 50, 100, 150)", "");
}

#[test]
fn the_engine_confirms_the_routes_under_list_sharding() {
    check_design("list (id) in ((1, 9), (2), (3), (4, 5), (6), (7), (8))", "");
}

#[test]
fn the_engine_confirms_the_routes_on_a_ring() {
    check_design("ring (id)", "");
}

#[test]
fn the_engine_confirms_the_routes_under_a_vendor_hash() {
    check_design("hash (id) using citus", "");
}

#[test]
fn the_engine_confirms_the_routes_after_a_split() {
    check_design("hash (id)", "alter cluster split shard s1");
}

const USERS: &str = "create table users (id int primary key, email text); set scatter = off";

#[test]
fn a_rejection_has_the_reason_and_the_remedy() {
    let error = cluster(SHARDS, USERS).run("select * from users where email = 'a'").unwrap_err();
    assert_eq!(error.message, SCATTER_DISABLED_MESSAGE);
    let hint = error.hint.as_deref().unwrap();
    assert!(
        hint.starts_with("Without a value for users.id, it goes to every shard. Add users.id = ?"),
        "{hint}"
    );
}

#[test]
fn no_way_to_run_a_scatter_is_accepted() {
    for sql in [
        "prepare p as select * from users where email = $1; execute p('a')",
        "prepare p as table users; explain analyze execute p",
        "explain analyze table users",
        "begin; declare c cursor for table users",
        "declare c cursor with hold for table users",
        "create table copied as table users",
        "create view v as table users; table v",
        "insert into users select id + 1 from users",
        "insert into users values (1) returning (select count(*) from users)",
        "with unused as (delete from users) select 1",
        "update users set email = 'a'",
    ] {
        let error = cluster(SHARDS, USERS).run(sql).expect_err(sql);
        assert_eq!(error.message, SCATTER_DISABLED_MESSAGE, "{sql}");
    }
}

#[test]
fn statements_that_name_their_shards_or_have_no_route_are_accepted() {
    let mut cluster = cluster(SHARDS, USERS);
    for sql in [
        "prepare p as select * from users where id = any($1); execute p('{1, 2}')",
        "declare c cursor with hold for select * from users where id = 1; fetch c",
        "select lower('A'), current_setting('timezone')",
        "explain table users",
        "on shard s0 select * from users",
        "analyze; truncate users; create index on users (email)",
        "select set_config('scatter', 'on', false); table users",
    ] {
        reply(&mut cluster, sql);
    }
}

#[test]
fn a_mistake_keeps_its_own_error() {
    let mut cluster = cluster(SHARDS, USERS);
    assert_eq!(cluster.run("table missing").unwrap_err().state, SqlState::UndefinedTable);
    let error = cluster.run("select missing from users").unwrap_err();
    assert_eq!(error.state, SqlState::UndefinedColumn);
}

#[test]
fn the_analysis_follows_a_change_of_the_shard_key() {
    let mut cluster = cluster(SHARDS, USERS);
    let by_email = "select * from users where email = 'a'";
    cluster.run(by_email).unwrap_err();
    reply(&mut cluster, &format!("alter table users shard by hash (email); {by_email}"));
    cluster.run("select * from users where id = 1").unwrap_err();
}
