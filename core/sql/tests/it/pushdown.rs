//! UPDATE and DELETE behave the same on the shards as through the gateway, which handles all writes
//! to reference tables.

use shardlab_sql::{Cluster, Progress, SqlState};
use shardlab_testkit_sql::{cluster, reply, rows, start};

fn tables(shards: usize, sharding: &str) -> Cluster {
    cluster(
        shards,
        &format!(
            "create table t (id int primary key, n int, code int) shard by {sharding};
            create table u (id int primary key, m int) shard by {sharding};
            insert into t select i, 10 * i, i from generate_series(1, 6) as i;
            insert into u select id, n from t"
        ),
    )
}

fn layouts() -> [Cluster; 3] {
    [tables(3, "reference"), tables(1, "hash (id)"), tables(3, "hash (id)")]
}

#[test]
fn rows_stay_on_their_shards_unless_a_key_changes() {
    for (sql, is_pushed_down) in [
        ("update t set n = n + 1", true),
        ("delete from t where n > 20", true),
        ("update t set id = id + 10", false),
        ("update t set n = m from u where u.id = t.id + 1", false),
    ] {
        let traffic = reply(&mut tables(3, "hash (id)"), sql).traffic;
        assert_eq!(traffic.rows == 0, is_pushed_down, "{sql}");
    }
}

#[test]
fn returning_order_does_not_depend_on_placement() {
    for mut cluster in layouts() {
        for sql in ["update t set n = 0 returning id", "delete from t returning id"] {
            assert_eq!(rows(&mut cluster, sql), ["1", "2", "3", "4", "5", "6"], "{sql}");
        }
    }
}

#[test]
fn rechecks_agree_with_locking_through_the_gateway() {
    let concurrent_writes = [
        "update t set n = n + 1 where id = 2",
        "update t set code = 0 where id < 4; update u set m = 0",
        "update t set id = 9 where id = 2",
        "delete from t where id = 2",
    ];
    let blocked_writes = [
        "update t set n = 2 * n where id = 2",
        "update t set n = 2 * n where n % 10 = 0",
        "update t set n = n + m from u where u.id = t.id and t.id = 2",
        "update t set n = n + m from u where u.id = t.id and m = n",
        "update t set n = n + (select max(m) from u where u.id = t.id)",
        "delete from t where exists (select 1 from u where u.id = t.id and m = n)",
        "delete from t using u where u.id = t.id and m = n",
    ];
    for first in concurrent_writes {
        for second in blocked_writes {
            let results = layouts().map(|mut cluster| {
                reply(&mut cluster, &format!("begin; {first}"));
                assert_eq!(
                    start(&mut cluster, 1, &format!("{second} returning *")),
                    Progress::Blocked
                );
                reply(&mut cluster, "commit");
                let result = cluster.resume_next_blocked().expect(second).result;
                (result.expect(second).rows, rows(&mut cluster, "select * from t order by id"))
            });
            assert!(
                results.iter().all(|result| *result == results[0]),
                "{first}; {second}: {results:?}"
            );
        }
    }
}

#[test]
fn insert_waits_for_a_blocked_delete_that_has_passed_the_duplicate() {
    for mut cluster in layouts() {
        reply(&mut cluster, "begin; select * from t where id = 6 for update");
        assert_eq!(start(&mut cluster, 1, "delete from t"), Progress::Blocked);
        // A mere lock does not postpone the error.
        assert!(matches!(
            start(&mut cluster, 2, "insert into t values (6, 0, 0)"),
            Progress::Done(Err(_))
        ));
        assert_eq!(start(&mut cluster, 2, "insert into t values (1, 0, 0)"), Progress::Blocked);
        reply(&mut cluster, "commit");
        while cluster.resume_next_blocked().is_some() {}
        assert_eq!(rows(&mut cluster, "table t"), ["1|0|0"]);
    }
}

#[test]
fn insert_waits_for_an_update_that_bypasses_the_global_index() {
    for mut cluster in layouts() {
        reply(&mut cluster, "create unique index by_code on t (code) global");
        reply(&mut cluster, "begin; update t set n = 0 where id = 1");
        start(&mut cluster, 1, "begin isolation level repeatable read");
        let insert = "insert into t values (7, 0, 1) on conflict do nothing";
        assert_eq!(start(&mut cluster, 1, insert), Progress::Blocked);
        reply(&mut cluster, "commit");
        let result = cluster.resume_next_blocked().expect(insert).result;
        assert_eq!(result.expect_err(insert).state, SqlState::SerializationFailure);
    }
}
