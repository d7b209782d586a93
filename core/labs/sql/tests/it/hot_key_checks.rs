//! No statement slips past the hot key parts, and their invariants do not hold without evidence.

use crate::LABS;
use crate::cases::check;
use crate::part_failures::assert_alert;
use shardlab_testkit::evidence::{EmptiestRun, assert_need_evidence, verdict_on};
use shardlab_testkit::{run_to_end, scale};

const SETUP: &str = "setup \"create table posts (id int primary key, slug int unique, likes int); \
    insert into posts values (1, 1, 0), (2, 2, 0); create table seen (n int); \
    create view popular as select id, likes from posts\"";
const LIKE: &str = "update posts set likes = likes + 1 where id = 1";
const SALT: &str = "salt posts, counter likes, key 1";
const COPY: &str = "copy posts, key 1";

/// Deploys `part`, runs `traffic` `count` times, and continues with `rest` from 900 ms.
fn scenario(part: &str, count: u32, traffic: &str, rest: &str) -> String {
    format!(
        "sql 2 shards, 1 cache\n{part}\n\
         workload 1 client, from 500ms, {count} transactions, \"{traffic}\", {SETUP}\n{rest}\nend 1300ms"
    )
}

/// Likes post 1 five times, runs `statement` through the part, and then runs `query` directly.
fn after_likes(part: &str, statement: &str, query: &str, result: i32, failed: u32) {
    let rest = format!(
        "at 900ms workload 1 client, 1 transactions, \"{statement}\"\nat 1200ms ann: run \"{query}\""
    );
    let text = scenario(part, 5, LIKE, &rest);
    check(&format!("{text}\nexpect result(ann) = {result}\nexpect failed = {failed}"));
}

#[test]
fn every_way_of_reading_a_salted_counter_is_merged() {
    let queries = [
        "select likes /* the user's post */ from posts where id = 1",
        "select `likes` from public.posts where id = 1",
        "select (to_jsonb(p) ->> 'likes')::int from posts p where id = 1",
        "select c from posts p (a, b, c) where a = 1",
        "select n from (select *, 5 as n from posts) p where p = (1, 1, 5::bigint, 5)",
        "select 5 from posts natural join (select 5 as likes) five",
        "values ((select max(likes) from posts))",
    ];
    scale::par_map(&queries, |query| {
        after_likes(SALT, &format!("insert into seen {query}"), "select sum(n) from seen", 5, 0);
    });
}

#[test]
fn statements_that_salting_cannot_serve_are_refused() {
    let statements = [
        "insert into seen select likes from popular",
        "create table other as select likes from posts",
        "begin; declare c cursor for select likes from posts; commit",
        "replace into posts values (1, 1, 0)",
        "insert into posts values (3, 1, 0) on conflict (slug) do update set likes = 0",
        "with reset as (update posts set likes = 0 returning id) select 1",
        "begin; prepare p as select likes from posts where id = $1; execute p(1); commit",
    ];
    scale::par_map(&statements, |statement| {
        after_likes(SALT, statement, "select sum(likes) from posts_salts", 5, 1);
    });
}

#[test]
fn hidden_writes_reach_the_side_table() {
    let deletes =
        ["truncate posts", "with gone as (delete from posts where id = 1) select 1 where false"];
    scale::par_map(&deletes, |delete| {
        after_likes(SALT, delete, "select count(*) from posts_salts", 0, 0);
        after_likes(COPY, delete, "select count(*) from posts_copies", 0, 0);
    });
    let upsert = "insert into posts values (2, 1, 0) on conflict (slug) do update set likes = 0";
    after_likes(COPY, upsert, "select count(*) from posts_copies", 0, 0);
}

#[test]
fn a_set_up_that_leaves_side_rows_behind_is_refused() {
    let rest = r#"at 900ms workload 1 transactions, "select 1", setup "truncate posts""#;
    let session = run_to_end(LABS, &scenario(SALT, 5, LIKE, rest));
    assert_alert(&session, "workload set-up: 0A000 posts_salts would keep data");
}

#[test]
fn other_work_in_an_intercepted_statement_is_kept() {
    let log = "with logged as (insert into seen values (1))";
    after_likes(COPY, &format!("{log} delete from posts where id = 9"), "select n from seen", 1, 0);
    let unrelated = "begin; prepare p as insert into seen values ($1); execute p(1); commit";
    after_likes(SALT, unrelated, "select n from seen", 1, 0);
}

#[test]
fn a_cache_is_invalidated_by_hidden_writes_and_refuses_prepared_ones() {
    let read = "select likes from posts where id = 1";
    let writes = [
        (format!("with liked as ({LIKE}) select 1"), "cache-fetches = 2"),
        ("replace into posts values (3, 1, 0)".into(), "cache-fetches = 2"),
        (format!("begin; prepare p as {LIKE}; execute p; commit"), "failed = 1"),
    ];
    scale::par_map(&writes, |(write, expectation)| {
        let rest = format!(
            "at 800ms workload 1 client, 1 transactions, \"{write}\"\n\
             at 1s workload 1 client, 1 transactions, \"{read}\""
        );
        check(&format!(
            "{}\nexpect {expectation}",
            scenario("cache posts, ttl 5s, invalidate", 2, read, &rest)
        ));
    });
}

#[test]
fn the_statements_of_workers_are_unchecked_by_the_detector() {
    let scenario = "sql 2 shards, 1 worker
at 0s ann: run \"create table t (id int primary key, created_at timestamptz default now())\"
at 100ms ann: run \"insert into t (id) values (2)\"
at 200ms expire t, ttl 300ms
at 200ms detect t, window 400ms
workload 300/s, from 250ms, \"select id from t where id = 1\"
end 2s";
    let verdict = verdict_on(LABS, "accurate-detection", scenario);
    assert!(verdict.reason.contains("unchecked"), "{}", verdict.reason);
}

#[test]
fn verdicts_count_the_unchecked_statements() {
    // Without the point read, no read would be checked, and `exact-counters` would be untested.
    let scans = "at 900ms workload 1 client, 3 transactions, \"select sum(likes) from posts\"
at 1100ms workload 1 client, 1 transactions, \"select likes from posts where id = 1\"";
    for (part, invariant) in [(SALT, "exact-counters"), ("detect posts", "accurate-detection")] {
        let verdict = verdict_on(LABS, invariant, &scenario(part, 12, LIKE, scans));
        assert!(verdict.reason.contains("3 statements unchecked"), "{}", verdict.reason);
    }
}

#[test]
fn hot_key_invariants_need_evidence() {
    let ddl = |sql: &str| format!("at 900ms ann: run \"drop view popular; {sql}\"");
    let unchecked = |sql: &str| format!("bug admit-harmful-ddl\n{}", ddl(sql));
    let drop_counter = "alter table posts_salts rename likes to old; alter table posts drop likes";
    let cold =
        "at 900ms workload 1 client, 2 transactions, \"select likes from posts where id = 2\"";
    let in_block = format!("begin; {LIKE}; commit");
    let scan = "select count(*) from posts";
    let runs = [
        EmptiestRun {
            invariant: "exact-counters",
            holds: &scenario(SALT, 1, LIKE, ""),
            insufficient: &[
                &scenario(SALT, 1, "select likes from posts where id = 1", ""),
                &scenario(SALT, 1, &in_block, cold),
                &scenario(SALT, 1, LIKE, &ddl("drop table posts, posts_salts")),
                &scenario(SALT, 1, LIKE, &ddl(drop_counter)),
                &scenario(SALT, 1, LIKE, &unchecked("drop table posts_salts")),
            ],
        },
        EmptiestRun {
            invariant: "identical-copies",
            holds: &scenario(COPY, 1, "select 1", ""),
            insufficient: &[
                &scenario("copy posts, key 9", 1, LIKE, ""),
                &scenario(COPY, 1, LIKE, &ddl("drop table posts, posts_copies")),
                &scenario(COPY, 1, LIKE, &unchecked("drop table posts_copies")),
                &scenario(COPY, 1, LIKE, &ddl("update posts_copies set likes = 9")),
            ],
        },
        EmptiestRun {
            invariant: "accurate-detection",
            holds: &scenario("detect posts, window 400ms", 10, LIKE, ""),
            insufficient: &[
                &scenario("detect posts, window 400ms", 9, LIKE, ""),
                &scenario("detect posts", 20, scan, ""),
                &scenario("detect posts, window 5s", 20, LIKE, ""),
            ],
        },
    ];
    assert_need_evidence(LABS, &runs);
}

#[test]
fn a_counter_that_feeds_a_generated_column_is_not_salted() {
    let column = "likes int, score int generated always as (likes * 2) stored)";
    let text = scenario(SALT, 5, LIKE, "").replace("likes int)", column);
    let alerts = format!("{:?}", run_to_end(LABS, &text).alerts());
    assert!(alerts.contains("a generated column would not see"), "{alerts}");
}

#[test]
fn a_table_with_a_generated_shard_key_is_neither_salted_nor_copied() {
    for part in [SALT, COPY] {
        let text = scenario(part, 5, LIKE, "")
            .replace("id int primary", "id int generated always as (slug + 0) stored primary")
            .replace("values (1, 1, 0), (2, 2, 0)", "(slug, likes) values (1, 0), (2, 0)");
        let alerts = format!("{:?}", run_to_end(LABS, &text).alerts());
        assert!(alerts.contains("a generated shard key"), "{alerts}");
    }
}
