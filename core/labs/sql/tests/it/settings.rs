//! Workloads and parts that change during a run.

use shardlab_lab_sql::Process;
use shardlab_runtime::scenario::parse;
use shardlab_testkit::{metric, run_headless};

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
fn a_version_without_work_does_not_leave_the_part_untested() {
    let base = requests("update posts set likes = likes + 1 where id = 1");
    let session = check(&format!(
        "{base}
        buffer posts, flush 300ms
        at 1ms change-part buffer posts, flush 50ms
        expect exact-flushes"
    ));
    let verdict = format!("{:?}", session.verdicts()[0]);
    assert!(verdict.contains("1 of 2 versions"), "{verdict}");
}

#[test]
fn a_changed_detector_counts_a_hot_key_once() {
    let base = requests("select likes from posts where id = 1");
    check(&format!(
        "{base}
        detect posts
        at 600ms change-part detect posts, window 200ms
        at 1400ms remove-part detect posts
        expect hot-keys = 1
        expect accurate-detection"
    ));
}

#[test]
fn a_changed_or_removed_expiry_spares_the_rows_of_its_old_ttl() {
    check(
        r#"sql 2 shards, 1 worker
        at 0s ann: run "create table t (id int primary key, touched int)"
        at 0s ann: run "insert into t values (1, 0), (2, 1000), (3, 2000)"
        at 200ms expire t, ttl 500ms, column touched
        at 1200ms change-part expire t, ttl 2s
        at 2800ms bob: run "select count(*) from t"
        at 3600ms remove-part expire t
        at 5s cat: run "select count(*) from t"
        end 6s
        expect result(bob) = 2
        expect result(cat) = 1
        expect expiry-lag < 400ms
        expect safe-expiry"#,
    );
}

#[test]
fn the_limit_on_changes_is_shown_even_after_other_alerts() {
    let mut text = String::from("sql 1 shard, 1 cache\nend 700ms\ncache t\n");
    for name in ["a", "b", "c"] {
        let removal = format!("remove-part cache {name}");
        text += &format!("cache {name}\nat 1ms {removal}\nat 2ms {removal}\n");
    }
    text += "every 2ms until 600ms change-part cache t, ttl 1s\n";
    let session = run_headless(LABS, &text);
    let view = session.final_lab_views::<Process>().next().expect("a SQL cluster");
    let errors = Vec::from_iter(view.lab_metrics().expect("the cluster's metrics").parts.errors());
    assert!(errors.iter().any(|error| error.contains("at most 256 deployments")), "{errors:?}");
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
        ("change-part retention bank, drop-after 1s", "by the old policy"),
    ] {
        let text = format!("sql 2 shards, 1 cache\nworkload bank\ncache bank\nat 1s {command}");
        let diagnostics = parse(LABS, &text).diagnostics;
        assert!(diagnostics[0].message.contains(error), "{diagnostics:?}");
    }
}
