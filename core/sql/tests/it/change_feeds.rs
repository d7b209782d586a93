//! Change feeds, and garbage collection of the versions that they share with snapshots.

use shardlab_sql::{Cluster, Progress, SqlState, Value};
use shardlab_testkit_sql::{cluster, reply, rows, start};

const TABLE: &str = "create table t (id int primary key, n int) shard by range (id) at (10, 20);
    insert into t values (1, 0), (11, 0), (21, 0)";

fn with_feed() -> Cluster {
    cluster(3, &format!("{TABLE}; create changefeed f for t"))
}

/// The operation and the images of each new change.
fn fetch(cluster: &mut Cluster) -> Vec<String> {
    let changes = rows(cluster, "fetch changes from f");
    changes.iter().map(|change| Vec::from_iter(change.split('|'))[2..5].join("|")).collect()
}

fn retained_versions(cluster: &Cluster) -> usize {
    cluster.shards().iter().map(|shard| shard.changes().count()).sum()
}

#[test]
fn feed_has_committed_changes_in_commit_order() {
    let mut cluster = with_feed();
    for sql in ["begin", "update t set n = 1 where id = 1", "update t set n = 2 where id = 1"] {
        start(&mut cluster, 1, sql);
    }
    reply(
        &mut cluster,
        "delete from t where id = 21; begin; insert into t values (5, 5); rollback",
    );
    start(&mut cluster, 1, "commit");
    reply(&mut cluster, "update t set id = 2 where id = 11");
    assert_eq!(
        fetch(&mut cluster),
        ["delete|(21,0)|", "update|(1,0)|(1,2)", "delete|(11,0)|", "insert||(2,0)"]
    );
    assert!(fetch(&mut cluster).is_empty());
}

#[test]
fn fetch_after_acknowledges_only_up_to_its_cursor() {
    let mut cluster = with_feed();
    for id in [21, 1, 11] {
        reply(&mut cluster, &format!("delete from t where id = {id}"));
    }
    let changes = rows(&mut cluster, "fetch changes from f after '0.0'");
    assert_eq!(changes.len(), 3);
    let after = |position: usize| {
        let (timestamp, _) = changes[position].split_once('|').expect("several columns");
        format!("fetch changes from f after '{timestamp}'")
    };
    for position in [0, 0, 1] {
        assert_eq!(rows(&mut cluster, &after(position)), changes[position + 1..]);
    }
    for sql in [&after(0), "fetch changes from f after '9.9'"] {
        assert_eq!(cluster.run(sql).expect_err(sql).state, SqlState::InvalidParameterValue);
    }
}

#[test]
fn resharding_neither_adds_nor_loses_changes() {
    let mut cluster = with_feed();
    for sql in [
        "alter table t split at 11",
        "alter table t isolate tenant 11",
        "alter table t shard by reference",
        "alter cluster add shard",
        "alter table t shard by hash (id)",
        "alter cluster split shard s0",
    ] {
        let set = |value| format!("update t set n = {value} where id = 11");
        reply(&mut cluster, &format!("{}; {sql}; {}", set(1), set(0)));
        assert_eq!(fetch(&mut cluster), ["update|(11,0)|(11,1)", "update|(11,1)|(11,0)"], "{sql}");
    }
}

#[test]
fn unread_feed_holds_back_garbage_collection_of_its_table() {
    let mut cluster = with_feed();
    reply(&mut cluster, "create table u (n int); insert into u values (1); update t set n = 1");
    assert_eq!(retained_versions(&cluster), 3);
    reply(&mut cluster, "fetch changes from f; delete from t where id = 1");
    assert_eq!(retained_versions(&cluster), 1);
    reply(&mut cluster, "drop changefeed f");
    assert_eq!(retained_versions(&cluster), 0);
}

#[test]
fn versions_are_kept_until_the_oldest_snapshot_ends() {
    let mut cluster = cluster(3, TABLE);
    for session in [1, 2] {
        start(&mut cluster, session, "begin isolation level repeatable read");
        start(&mut cluster, session, "select 1");
        reply(&mut cluster, "update t set n = n + 1");
    }
    assert_eq!(retained_versions(&cluster), 6);
    for (session, sum, remaining) in [(1, 0, 3), (2, 3, 0)] {
        let read = start(&mut cluster, session, "select sum(n) from t");
        assert!(
            matches!(read, Progress::Done(Ok(reply)) if reply.rows[0][0] == Value::Integer(sum))
        );
        start(&mut cluster, session, "commit");
        // An in-process cluster collects garbage after each write statement.
        reply(&mut cluster, "delete from t where id = 99");
        assert_eq!(retained_versions(&cluster), remaining);
    }
}

#[test]
fn each_change_has_the_version_and_columns_that_it_was_written_with() {
    let mut cluster = with_feed();
    for change in ["add m int default 7", "drop n", "rename m to k", "alter k type text"] {
        reply(
            &mut cluster,
            &format!("alter table t {change}; update t set id = id + 1 where id < 9"),
        );
    }
    let changes = rows(&mut cluster, "fetch changes from f");
    let decoded = changes.iter().filter_map(|change| change.splitn(5, '|').last());
    assert_eq!(
        Vec::from_iter(decoded.filter(|change| change.starts_with('('))),
        [
            "(2,0,7)|2|(id integer, n integer, m integer)",
            "(3,7)|3|(id integer, m integer)",
            "(4,7)|4|(id integer, k integer)",
            "(5,7)|5|(id integer, k text)",
        ]
    );
}

#[test]
fn feed_forgets_the_layouts_that_its_reader_has_passed() {
    let mut cluster = with_feed();
    for _ in 0..10 {
        reply(&mut cluster, "alter table t add x int default 7; update t set n = 0 where id = 1");
        reply(&mut cluster, "alter table t drop x");
        assert_eq!(fetch(&mut cluster), ["update|(1,0,7)|(1,0,7)"]);
    }
    assert!(cluster.gateway().catalog().feeds["f"].layouts.len() <= 5);
}

#[test]
fn a_key_is_freed_before_another_row_takes_it() {
    let mut cluster = with_feed();
    reply(&mut cluster, "insert into t values (2, 7)");
    fetch(&mut cluster);
    reply(
        &mut cluster,
        "begin; update t set id = 3 where id = 2; update t set id = 2 where id = 1; commit",
    );
    assert_eq!(
        fetch(&mut cluster),
        ["delete|(1,0)|", "delete|(2,7)|", "insert||(2,0)", "insert||(3,7)"]
    );
}

#[test]
fn ddl_may_not_change_rows_behind_a_feed() {
    let mut cluster = with_feed();
    reply(&mut cluster, "update t set n = 1");
    for change in
        ["alter n type bigint using n * 100", "add extra int generated always as (n + 1) stored"]
    {
        let error = cluster.run(&format!("alter table t {change}")).expect_err(change);
        assert_eq!(error.state, SqlState::FeatureNotSupported);
    }
    reply(&mut cluster, "alter table t alter n type bigint; alter table t add extra int");
    reply(&mut cluster, "drop changefeed f; create changefeed f for t omitting rewrites");
    reply(&mut cluster, "alter table t alter n type int using n * 100");
}
