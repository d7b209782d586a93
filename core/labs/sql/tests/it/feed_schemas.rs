//! Consumers and standbys whose tables are altered while they follow them.

use crate::LABS;
use crate::part_failures::assert_alert;
use shardlab_runtime::session::Session;
use shardlab_testkit::{assert_holds, run_to_end};

/// The table `t` is on n1, and `u` is on n2.
const TABLES: &str = r#"sql 2 shards, 1 worker, timeout 300ms
at 0s ann: run "create table t (id int primary key, x int, n int) shard by range (id) at (1000000);"
  "create table u (id int primary key, x int, n int) shard by range (id) at (0)""#;
const STANDBY: &str = "at 200ms standby spare, from t, into u, promote-after 500ms";
const CONSUMER: &str =
    r#"at 200ms consumer c, from t, apply "insert into u (id, n) select id, n from inserted""#;
const INSERTS: &str = r#"at 200ms workload 50/s, 32 clients, from 500ms, for 2s, id unique,
  "insert into t (id, x, n) values (:id, 0, 1)""#;
const FILL_NEW_COLUMN: &str =
    r#"at 1s ann: run "alter table t add note text; insert into t values (-1, 0, 0, 'a')""#;

fn check(lines: &[&str]) -> Session {
    let session = run_to_end(LABS, &format!("{TABLES}\n{}\nend 4s\n", lines.join("\n")));
    assert_holds(&session);
    session
}

#[test]
fn standby_waits_for_a_column_and_resumes() {
    let session = check(&[
        STANDBY,
        INSERTS,
        FILL_NEW_COLUMN,
        r#"at 1500ms ann: run "alter table u add note text""#,
        "at 2400ms crash n1",
        "expect standby-lost-writes < 20",
        "expect consistent-standby",
    ]);
    assert_alert(&session, "to get the column `note`");
    assert!(session.alerts().iter().all(|alert| !alert.text.contains("stopped copying")));
}

#[test]
fn promoting_a_stopped_standby_raises_an_alert() {
    for cause in [FILL_NEW_COLUMN, "at 1s crash worker1"] {
        let lines =
            [STANDBY, INSERTS, cause, "at 2400ms crash n1", "expect standby-promotions = 1"];
        assert_alert(&check(&lines), "although it had stopped copying");
    }
}

#[test]
fn promoting_a_standby_that_lacks_a_column_raises_an_alert() {
    let alter = r#"at 1s ann: run "alter table t add note text""#;
    let lines = [STANDBY, alter, "at 2400ms crash n1", "expect standby-promotions = 1"];
    assert_alert(&check(&lines), "although `u` lacks the column `note`");
}

#[test]
fn lagging_standby_catches_up_across_a_change() {
    for change in
        ["drop x", "rename n to m", "add y int default 7", "alter n type text using n * 2"]
    {
        check(&[
            STANDBY,
            "at 800ms crash worker1",
            r#"at 900ms ann: run "insert into t values (1, 2, 3)""#,
            &format!(r#"at 1s ann: run "alter table t {change}; alter table u {change}""#),
            r#"at 1500ms ann: run "insert into t (id) values (2)""#,
            "at 2s restart worker1",
            r#"at 3500ms bob: run "select count(*) from (table t intersect table u) common""#,
            "expect result(bob) = 2",
            "expect consistent-standby",
        ]);
    }
}

#[test]
fn consumer_keeps_the_columns_that_it_reads() {
    for change in ["rename n to m", "alter n type bigint", "drop n"] {
        check(&[
            CONSUMER,
            "at 800ms crash worker1",
            r#"at 900ms ann: run "insert into t values (1, 0, 3)""#,
            &format!(r#"at 1s admin: run "alter table t {change}""#),
            r#"at 1500ms ann: run "insert into t values (2, 0, 4)""#,
            "at 2s restart worker1",
            r#"at 3500ms bob: run "select sum(n) from u""#,
            "expect result(bob) = 7",
            "expect exactly-once-effects",
        ]);
    }
}

#[test]
fn consumer_follows_a_migration_unless_it_reads_the_old_column() {
    let migration = r#"at 1050ms migrate-column t, old x, new "y bigint""#;
    let consumer = r#"at 200ms consumer c, from t,
  apply "insert into u (id) select id from inserted except select id from deleted""#;
    let session = check(&[consumer, INSERTS, migration, "expect consumer-backlog = 0"]);
    assert!(session.alerts().iter().all(|alert| !alert.text.contains("conflicts")));

    let migration = migration.replace("old x", "old n");
    let session = run_to_end(LABS, &format!("{TABLES}\n{CONSUMER}\n{migration}\nat 1100ms stop\n"));
    assert_alert(&session, "a column that the consumer reads");
}

#[test]
fn splitting_another_table_does_not_scatter_the_copy() {
    let session = check(&[
        r#"at 0s ann: run "create table w (id int) shard by range (id) at (5)""#,
        r#"at 300ms ann: run "alter table w split at (9)""#,
        "at 1s standby spare, from t, into u",
        "expect shard-count = 3",
    ]);
    assert!(session.alerts().iter().all(|alert| !alert.text.contains("spread over")));
}
