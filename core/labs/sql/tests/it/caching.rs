//! The cache and the write buffer, alone and combined with salting.

use crate::LABS;
use crate::cases::check;
use shardlab_runtime::session::Session;
use shardlab_testkit::{SeedReport, counters, run_headless, scale, sweep, violations};

const POSTS: &str = "at 100ms admin: run \"create table posts (id int primary key, likes int); \
                     insert into posts select i, 0 from generate_series(1, 8) i\"";
const VIEW: &str = "select likes from posts where id = :k";
const LIKE: &str = "update posts set likes = likes + 1 where id = :k";

fn faulty_scenario(seed: u64) -> String {
    let pick = |choices: &[&'static str]| choices[seed as usize % choices.len()];
    let cache = pick(&[
        "evict lfu",
        "invalidate, leases",
        "invalidate, coalesce",
        "invalidate, leases, coalesce",
        "evict fifo",
    ]);
    let buffer = pick(&["flush 50ms, ack-after-flush", "flush 200ms"]);
    let salt = pick(&["salt posts, key 1, counter likes", "", ""]);
    let sub_keys = pick(&["+ (select coalesce(sum(likes), 0) from posts_salts)", "", ""]);
    format!(
        r#"seed {seed}
sql 2 shards, 3 machines, 3 replicas, 2 gateways, 2 caches, 1 worker
cache posts, ttl 300ms, capacity 3, {cache}
buffer posts, {buffer}
{salt}
{POSTS}
workload 150/s, 32 clients, from 600ms, for 3s, view "{VIEW}", like "{LIKE}", k zipf of 8
at 900ms crash worker1 cache1
at 950ms restart worker1 cache1
nemesis crash pause partition lose duplicate reorder replay, from 1s, every 100ms..400ms, lasting 100ms..800ms, until 3s
at 7s stored: run "select (select sum(likes) from posts) {sub_keys}"
end 8s
expect cache-freshness
expect exact-flushes
expect unflushed-writes = 0
expect result(stored) <= buffered-writes
{}
"#,
        pick(&["expect result(stored) >= commits(like)", ""])
    )
}

#[test]
fn faults_break_neither_freshness_nor_flushes() {
    let coverage = ["stale-hits", "cache-evictions", "lost-increments"];
    let totals = sweep(&scale::seeds(3, 1..=100), |seed| {
        let session = run_headless(LABS, &faulty_scenario(seed));
        SeedReport { counts: counters(&session, coverage), violations: violations(&session) }
    });
    assert!(scale::is_replay() || totals.iter().all(|total| *total > 0), "{totals:?}");
}

/// The crash comes before the flushes, while they wait for the disk, or after them.
#[test]
fn lost_increments_are_exactly_those_missing_from_the_table() {
    let losses = [690, 715, 740, 900].map(|crash_at| {
        let scenario = format!(
            r#"sql 1 shard, 1 worker
            disk sync 20ms
            buffer posts, flush 200ms
            {POSTS}
            workload 400/s, from 500ms, 40 transactions, like "{LIKE}", k uniform of 8
            at {crash_at}ms crash worker1
            at 2s stored: run "select sum(likes) from posts"
            end 3s
            expect commits(like) = 40"#
        );
        let [lost] = counters(&check(&scenario), ["lost-increments"]);
        check(&format!("{scenario}\nexpect result(stored) = {}", 40 - lost));
        lost
    });
    assert!(matches!(losses, [40, 1..40, _, 0]), "{losses:?}");
}

#[test]
fn commits_and_flushes_invalidate_a_cache_deployed_under_traffic() {
    let block = format!("begin; {LIKE}; commit");
    for (part, like) in
        [("", &*block), ("buffer posts", LIKE), ("buffer posts\nsalt posts, key 1", LIKE)]
    {
        check(&format!(
            r#"sql 2 shards, 2 caches, 1 worker
            at 700ms cache posts, invalidate, leases
            {part}
            {POSTS}
            workload 200/s, from 500ms, 90% "{VIEW}", 10% "{like}", k zipf of 4
            end 2s
            expect failed = 0
            expect cache-hit-rate > 50%
            expect cache-staleness < 20ms"#
        ));
    }
}

#[test]
fn impossible_settings_are_explained() {
    for (part, advice) in [
        ("cache posts", "1 cache"),
        ("buffer posts", "1 worker"),
        ("cache posts, ttl 0ms", "at least 1ms"),
    ] {
        let problems = Session::open(LABS, &format!("sql 1 shard\n{part}")).diagnostics();
        assert!(problems.iter().any(|problem| problem.message.contains(advice)), "{problems:?}");
    }
}

#[test]
fn a_salted_counter_can_be_cached_and_then_buffered() {
    check(&format!(
        r#"sql 2 shards, 1 cache, 1 worker
        salt posts, key 1, counter likes
        cache posts, ttl 300ms
        {POSTS}
        workload 200/s, from 600ms, for 2s, "{VIEW}", like "{LIKE}", k uniform of 1
        at 1500ms buffer posts
        at 3s stored: run "select (select sum(likes) from posts) + sum(likes) from posts_salts"
        end 3500ms
        expect salted-writes > 50
        expect buffered-writes > 50
        expect result(stored) = commits(like)
        expect cache-staleness > 250ms
        expect exact-counters"#
    ));
}

#[test]
fn increments_that_change_a_generated_column_in_where_are_not_combined() {
    check(
        r#"sql 1 shard, 1 worker
        buffer t
        at 0s ann: run "create table t (n int, g int generated always as (n * 2) stored)"
        at 0s ann: run "insert into t (n) values (0)"
        workload 400/s, from 500ms, 20 transactions, "update t set n = n + 1 where g = 0"
        at 1500ms stored: run "select n from t"
        end 2s
        expect result(stored) = 1"#,
    );
}

#[test]
fn a_write_invalidates_other_spellings_of_its_key() {
    check(
        r#"sql 1 shard, 1 cache
        cache t, ttl 5s, invalidate
        at 0s ann: run "create table t (price numeric, a int); insert into t values (1.5, 0)"
        workload 40/s, from 300ms, "select a from t where price = 1.50"
        at 400ms workload 1 transactions, "update t set a = 1 where price = 1.5"
        at 600ms workload 40/s, "select a from t where price = 1.50"
        end 1s
        expect cache-staleness < 100ms"#,
    );
}
