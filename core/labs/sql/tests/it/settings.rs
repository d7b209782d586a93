//! Workloads and parts that change during a run.

use shardlab_runtime::scenario::parse;
use shardlab_testkit::metric;

use crate::LABS;
use crate::cases::check;

/// A scenario in which 300 requests run `sql` on one post, over about 1.5 s.
fn requests(sql: &str) -> String {
    format!(
        "sql 2 shards, 1 cache, 1 worker\nend 4s\n\
         workload 200/s, 300 transactions, \"{sql}\", \
         setup \"create table posts (id int primary key, likes int)\", \
         setup \"insert into posts values (1, 0)\""
    )
}

#[test]
fn the_rate_mix_and_hot_key_change_one_at_a_time() {
    check(
        r#"sql 2 shards
        workload ycsb-c, 50 records, 10/s
        at 500ms change-workload hot-key 7 gets 100%
        at 600ms change-workload 100/s
        at 1s change-workload mix 100% update
        at 2s workload off
        at 2500ms ann: run "select sum(writes) from usertable where ycsb_key <> 7"
        at 2500ms bob: run "select count(*) from usertable where writes between 65 and 135"
        end 3s
        expect result(ann) = 0
        expect result(bob) = 1
        expect failed = 0"#,
    );
}

#[test]
fn transfers_in_progress_keep_their_accounts() {
    check(
        "sql 2 shards
        workload bank, 20 accounts, 4 clients, for 1s
        every 70ms until 900ms change-workload keys zipf 2, 2 clients
        every 110ms until 900ms change-workload keys uniform, hot-key 3 gets 50%, 5 clients
        end 3s
        expect failed = 0
        expect consistent-tables
        expect isolated-transactions",
    );
}

#[test]
fn a_changed_or_removed_cache_answers_every_read() {
    let fetches = |change: &str| {
        let base = requests("select likes from posts where id = 1");
        let text = format!("{base}\ncache posts, ttl 20ms\n{change}\nexpect commits = 300");
        metric(&check(&text), "cache-fetches")
    };
    let unchanged = fetches("");
    assert!(2 * fetches("at 500ms change-part cache posts, ttl 5s") < unchanged);
    assert!(2 * fetches("at 500ms remove-part cache posts") < unchanged);
}

#[test]
fn a_changed_and_then_removed_buffer_loses_no_increment() {
    let base = requests("update posts set likes = likes + 1 where id = 1");
    check(&format!(
        r#"{base}
        buffer posts, flush 300ms
        at 500ms change-part buffer posts, flush 50ms
        at 1s remove-part buffer posts
        at 3s ann: run "select likes from posts"
        expect result(ann) = 300
        expect buffered-writes < 260
        expect exact-flushes"#
    ));
}

#[test]
fn a_change_that_cannot_work_is_an_error() {
    for (command, error) in [
        ("change-workload 500 accounts", "needs a new `workload`"),
        ("change-workload mix 100% payment", "no request `payment`"),
        ("change-workload mix 60% total", "add up to 100%"),
        ("change-workload hot-key 101 gets 5%", "does not exist"),
        ("change-part cache bank, ttl soon", "an entry lifetime"),
        ("remove-part cache posts", "not deployed"),
        ("remove-part salt bank", "cannot be removed"),
    ] {
        let text = format!("sql 2 shards, 1 cache\nworkload bank\ncache bank\nat 1s {command}");
        let diagnostics = parse(LABS, &text).diagnostics;
        assert!(diagnostics[0].message.contains(error), "{diagnostics:?}");
    }
}
