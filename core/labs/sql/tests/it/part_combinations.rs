//! Parts that share a table or a workload.

use crate::LABS;
use crate::cases::check;
use crate::part_failures::assert_alert;
use shardlab_testkit::{events, run_to_end};

const TRAFFIC: &str = r#"sql 3 shards, 1 worker, 1 cache
    at 50ms ann: run "create table posts (id int primary key, author int, likes int, created_at int)"
    at 100ms ann: run "insert into posts values (1, 1, 0, 0), (2, 1, 0, 0), (3, 1, 0, 0); create table log (id int, n int)"
    workload 100/s, from 400ms, for 1s, "update posts set likes = likes + 1 where id = 1", "select likes from posts where id = 1"
    end 2s"#;
const CONSUMER: &str =
    r#"consumer c, from posts, apply "insert into log (id) select id from inserted""#;

#[test]
fn a_migration_does_not_turn_off_caches_and_buffers() {
    check(&format!(
        r#"{TRAFFIC}
        cache posts, ttl 300ms
        buffer posts
        at 200ms migrate-column log, old n, new "m bigint"
        expect cache-freshness
        expect exact-flushes"#
    ));
}

#[test]
fn an_expired_row_loses_its_copies_and_sub_keys() {
    for (part, side_table, served) in
        [("copy", "posts_copies", "copy-reads"), ("salt", "posts_salts", "salted-writes")]
    {
        check(&format!(
            r#"{TRAFFIC}
            at 200ms {part} posts, key 1
            expire posts, ttl 1s
            at 1800ms eve: run "select count(*) from {side_table}"
            expect {served} > 0
            expect safe-expiry
            expect result(eve) = 0"#
        ));
    }
}

#[test]
fn the_later_of_two_conflicting_parts_is_refused() {
    const SALT: &str = "salt posts, key 1, counter likes";
    const MIGRATION: &str = r#"migrate-column posts, old likes, new "n bigint""#;
    const STANDBY: &str = "standby spare, from posts, into log";
    for pair in [
        [SALT, CONSUMER],
        [SALT, STANDBY],
        [SALT, "backup posts"],
        [SALT, MIGRATION],
        ["copy posts, key 1", MIGRATION],
        [STANDBY, MIGRATION],
        [STANDBY, "standby second, from posts, into archive"],
        [STANDBY, "standby second, from drafts, into log"],
        [STANDBY, "standby second, from log, into archive"],
        [STANDBY, "retention posts, drop-after 1s"],
    ] {
        for [first, second] in [pair, [pair[1], pair[0]]] {
            let traffic = TRAFFIC.lines().map(str::trim).collect::<Vec<_>>().join("\n");
            let text = format!("{traffic}\nat 200ms {first}\nat 210ms {second}\nat 220ms stop\n");
            let session = run_to_end(LABS, &text);
            assert_alert(&session, "it conflicts with");
            let deployed = events(&session).iter().filter(|event| event.kind == "deployed").count();
            assert_eq!(deployed, 1, "{text}");
        }
    }
}

#[test]
fn the_later_of_an_expiry_and_the_salting_of_its_inferred_column_is_refused() {
    const EXPIRY: &str = "expire posts, ttl 1s, column likes";
    for (expiry_time, alert) in [
        ("300ms", "`salt posts` cannot work: its counter would be `likes`, and it conflicts with"),
        ("800ms", "refused `expire posts`: it conflicts with `salt posts`"),
    ] {
        let traffic = TRAFFIC.lines().map(str::trim).collect::<Vec<_>>().join("\n");
        let text = format!("{traffic}\nat 200ms salt posts, key 1\nat {expiry_time} {EXPIRY}\n");
        let session = run_to_end(LABS, &text);
        assert_alert(&session, alert);
        assert_eq!(session.alerts().len(), 1, "{:?}", session.alerts());
    }
}

#[test]
fn dropping_a_salted_table_violates_nothing() {
    check(&format!(
        r#"{TRAFFIC}
        at 200ms salt posts, key 1, counter likes
        at 1600ms ann: run "drop table posts, posts_salts"
        expect salted-writes > 0"#
    ));
}

#[test]
fn a_cached_row_that_equals_a_deleted_one_is_not_stale() {
    check(&format!(
        r#"{TRAFFIC}
        cache posts, ttl 100ms
        at 500ms workload 100/s, "select created_at from posts where author = 1"
        at 800ms ann: run "delete from posts where id = 2"
        expect cache-freshness"#
    ));
}

#[test]
fn dropped_partitions_violate_no_other_invariant() {
    check(&format!(
        r#"sql 2 shards, 1 worker
        at 50ms ann: run "create table posts (id int, t int) shard by hash (id) partition by range (t) every 200"
        at 100ms ann: run "insert into posts values (1, 0), (2, 5000); create table log (id int)"
        at 200ms {CONSUMER}
        at 500ms backup posts
        at 1s retention posts, drop-after 500ms
        end 2s
        expect dropped-rows = 1"#
    ));
}

#[test]
fn columns_agree_with_local_timestamps() {
    for seed in 1..=4 {
        check(&format!(
            r#"seed {seed}
            sql 3 shards, 1 worker, timestamps local
            at 50ms ann: run "create table t (id int primary key, a int); insert into t select i, 0 from generate_series(1, 20) i"
            workload 300/s, from 300ms, "update t set a = a + 1 where id = :k", k uniform of 20
            at 400ms migrate-column t, old a, new "b bigint"
            end 1s
            expect columns-agree"#
        ));
    }
}

#[test]
fn following_users_by_a_missing_column_raises_an_alert() {
    let text = r#"sql 2 shards, 2 gateways, placement regional
region eu: n1 gateway controller1
region us: n2 gateway2
at 0s ann: run "create table people (region text, id int) shard by list (region) in (('eu'), ('us'))"
at 300ms users visitors, in us
at 300ms follow-user people, user-column uid
workload 1 client, 4 transactions, from 400ms, "select id from people where id = 2"
end 2s
"#;
    assert_alert(&run_to_end(LABS, text), "`follow-user people` cannot work: no column uid");
}
