//! Detection, salting and copying of hot keys, and the heat map that leads to them.

use crate::LABS;
use crate::cases::check;
use shardlab_lab_sql::view::heat::{CellDetails, cell_details, first_hot_cell, heat_map};
use shardlab_lab_sql::view::profile::{Cure, Profile};
use shardlab_testkit::{SeedReport, counters, run_headless, run_to_end, scale, sweep, violations};

const SETUP: &str = "setup \"create table posts (id int primary key, author int, likes int); \
    insert into posts select i, i, 0 from generate_series(1, 20) i\"";
const LIKE: &str = "\"update posts set likes = likes + 1 where id = :k\"";
const VIEW: &str = "\"select likes from posts where id = :k\"";

fn workload(rate: u32, likes: u32) -> String {
    format!("workload {rate}/s, {likes}% {LIKE}, {}% {VIEW}, k hot 70% of 20, {SETUP}", 100 - likes)
}

fn fault_sweep(part: &str, likes: u32, invariant: &str, served: &str) {
    let totals = sweep(&scale::seeds(2, 1..=100), |seed| {
        let text = format!(
            "seed {seed}\nsql 3 shards, 3 machines, 3 replicas, 2 gateways\n{}\nat 300ms {part}\n\
             nemesis mix, from 300ms, every 150ms..600ms, lasting 100ms..800ms, until 3s\n\
             at 1500ms admin: run \"alter cluster add shard\"\nat 4s workload off\nend 6s\n\
             expect {invariant}\nexpect accurate-detection",
            workload(80, likes)
        );
        let session = run_headless(LABS, &text);
        SeedReport {
            counts: counters(&session, ["hot-keys", served]),
            violations: violations(&session),
        }
    });
    assert!(scale::is_replay() || totals.iter().all(|total| *total > 0), "{totals:?}");
}

#[test]
fn salting_survives_faults() {
    fault_sweep("salt posts", 80, "exact-counters", "salted-writes");
}

#[test]
fn copies_survive_faults() {
    fault_sweep("copy posts", 15, "identical-copies", "copy-reads");
}

/// Likes post 1 twenty times, runs `statement` once through the part, and then queries directly.
fn after_likes(part: &str, statement: &str, query: &str, result: u32, failed: u32) {
    check(&format!(
        "sql 3 shards
        {part}, key 1
        workload 1 client, from 300ms, 20 transactions, {LIKE}, k uniform of 1, {SETUP}
        at 900ms ann: run \"create table seen (n int)\"
        at 1s workload 1 transactions, \"{statement}\"
        at 1200ms ann: run \"{query}\"
        end 1300ms
        expect result(ann) = {result}
        expect failed = {failed}"
    ));
}

#[test]
fn other_statements_see_or_refuse_a_salted_counter() {
    let salt = "salt posts, counter likes";
    let join = "insert into seen select sum(a.likes) from posts a join posts b on a.author = b.id";
    after_likes(salt, join, "select n from seen", 20, 0);
    after_likes(
        salt,
        "delete from posts where author = 1",
        "select count(*) from posts_salts",
        0,
        0,
    );
    after_likes(salt, "update posts set likes = 0", "select sum(likes) from posts_salts", 20, 1);
}

#[test]
fn other_writes_refresh_or_drop_a_copy() {
    let block = "update posts set author = 7 where id = 1; select 1";
    after_likes("copy posts", block, "select author + likes from posts_copies", 27, 0);
    after_likes(
        "copy posts",
        "update posts set likes = 0",
        "select count(*) from posts_copies",
        0,
        0,
    );
}

#[test]
fn impossible_settings_are_explained() {
    for (option, problem) in [("counter views", "no integer column"), ("key abc", "not a value")] {
        let text = format!("sql 2 shards\nsalt posts, {option}\n{}\nend 400ms", workload(20, 50));
        let alerts = format!("{:?}", run_to_end(LABS, &text).alerts());
        assert!(alerts.contains(problem), "{alerts}");
    }
}

fn hot_cell(text: &str) -> CellDetails {
    let session = run_to_end(LABS, text);
    let map = heat_map(&session, 0).expect("a workload ran");
    let cell = first_hot_cell(&map).expect("the map has cells");
    cell_details(&session, 0, map.column_start(cell.column), cell.row).expect("a cell")
}

/// The cures for the workload's costliest statement.
fn cures(text: &str) -> Vec<Cure> {
    Profile::of_run(&run_to_end(LABS, text)).workload.remove(0).cures
}

#[test]
fn cures_suit_the_mix_and_are_valid_commands() {
    for (likes, expected) in
        [(1, ["Cache", "Copy", "Isolate"]), (99, ["Buffer", "Salt", "Isolate"])]
    {
        let text =
            format!("sql a: 4 shards, 1 cache, 1 worker\n{}\nend 600ms\n", workload(300, likes));
        assert_eq!(hot_cell(&text).keys[0].label(), "posts.id = 1");
        let offered = cures(&text);
        let verbs = offered.iter().filter_map(|cure| cure.title.split(' ').next());
        assert_eq!(Vec::from_iter(verbs), expected);
        for cure in offered {
            let cured = run_to_end(LABS, &cure.apply(&text).unwrap());
            assert!(cured.alerts().is_empty(), "{}: {:?}", cure.title, cured.alerts());
        }
        assert_eq!(cures(&text.replace("hot 70% of 20", "uniform of 900")), []);
    }
}

#[test]
fn a_key_that_is_isolated_under_another_rule_can_still_be_isolated() {
    let offered = cures(&format!(
        "sql 4 shards\n{}\nat 300ms ann: run \"create table r (id int) shard by range (id) at (10); \
         alter table r isolate tenant 1\"\nend 600ms",
        workload(300, 1)
    ));
    assert!(offered.iter().any(|cure| cure.title.starts_with("Isolate")));
}

#[test]
fn sample_does_not_fall_in_step_with_alternating_statements() {
    let pairs = "select * from posts where id = 1; select * from posts where id = 2; ".repeat(200);
    let cell = hot_cell(&format!(
        "network latency 10us\nsql 1 shard\nworkload 10/s, {VIEW}, k uniform of 9, {SETUP}
at 1s ann: run \"{pairs}\"\nend 1500ms"
    ));
    assert!(cell.sampled < cell.statements, "{cell:?}");
    assert!(cell.keys[1].count > cell.sampled / 3, "{cell:?}");
}

#[test]
fn merged_columns_count_each_statement_once() {
    let text = format!(
        "sql 1 shard\nworkload 4/s, from 2s, 60 transactions, {VIEW}, k uniform of 9, {SETUP}\nend 24s"
    );
    let map = heat_map(&run_to_end(LABS, &text), 0).expect("a workload ran");
    assert_eq!((map.column_width.0, map.rows[0][1..].iter().sum::<u64>()), (500_000, 60));
}
