//! Parts survive the loss of a worker, a message or `clients`, or they refuse what would harm them.

use crate::cases::check;
use shardlab_runtime::session::Session;

#[track_caller]
pub(crate) fn assert_alert(session: &Session, expected: &str) {
    let alerts = session.alerts();
    let is_raised = alerts.iter().any(|alert| alert.text.contains(expected));
    assert!(is_raised, "no alert says `{expected}`: {alerts:?}\n{}", session.text());
}

/// The orders are on n1, and their copy and its cursor are on n2.
const STANDBY: &str = r#"sql 2 shards, 1 worker, timeout 300ms
    at 0s ann: run "create table orders (id int primary key) shard by range (id) at (1000000)"
    at 0s ann: run "create table spare (id int primary key) shard by range (id) at (0)"
    at 200ms standby guard, from orders, into spare, promote-after 300ms
    at 200ms workload 50/s, 32 clients, from 500ms, for 2500ms, "insert into orders values (:id)", id unique"#;

#[test]
fn no_change_of_placement_lets_a_standby_fail_with_its_source() {
    for (change, refusal) in [
        (r#"ann: run "alter cluster add shard""#, true),
        (r#"ann: run "alter cluster split shard s1""#, true),
        (r#"ann: run "alter table spare split at (10)""#, true),
        (r#"ann: run "alter table spare isolate tenant 1""#, true),
        (r#"ann: run "alter table spare shard by hash (id)""#, true),
        (r#"ann: run "alter table guard_cursor shard by range (id) at (9)""#, true),
        ("move s1 to g1", true),
        ("join n3", true),
        ("leave n2", true),
        ("drain n2", true),
        (r#"ann: run "create table t (a int, b int); alter table t shard by hash (b)""#, false),
    ] {
        let session = check(&format!(
            r#"{STANDBY}
            at 800ms {change}
            at 1500ms crash n1
            at 3400ms bob: run "select count(*) from spare where id > 0"
            end 3500ms
            expect standby-promotions = 1
            expect standby-recovery-time < 1s
            expect result(bob) > 70"#
        ));
        let alerts = session.alerts();
        let is_refused = alerts.iter().any(|alert| alert.text.contains("while a standby is"));
        assert_eq!(is_refused, refusal, "{change}: {alerts:?}");
    }
}

#[test]
fn a_standby_refuses_a_copy_that_it_could_not_keep_equal_to_its_source() {
    for (copy, obstacle) in [
        ("u (id int primary key, p int references t)", "a foreign key links the copy"),
        ("u (id int primary key, p int); create table k (p int references u)", "`u` with `k`"),
        ("u (id int primary key, p int references u, unique (id, p))", "references itself"),
        ("u (id numeric primary key, p numeric references u on update cascade)", "ON UPDATE"),
        (
            "r (id int primary key, p int) partition by range (id); \
             create table u partition of r for values from (0) to (9)",
            "`u` is a partition",
        ),
    ] {
        let session = check(&format!(
            r#"sql 2 shards, 1 worker
            at 0s ann: run "create table t (id int primary key, p int); insert into t values (1, 1)"
            at 0s ann: run "create table {copy}"
            at 200ms standby s, from t, into u
            at 700ms bob: run "select count(*) from u"
            end 800ms
            expect result(bob) = 0"#
        ));
        assert_alert(&session, obstacle);
    }
}

#[test]
fn a_standby_that_shares_its_sources_machine_raises_an_alert() {
    for (text, alert) in [
        (STANDBY.replace("range (id) at (0)", "hash (id)"), "may fail with its source"),
        (
            format!("{STANDBY}\nat 0s ann: run \"alter cluster add shard\""),
            "may fail with its source",
        ),
        (STANDBY.replace("into spare,", "into spare, cursor-shard 0,"), "cannot take over"),
    ] {
        assert_alert(
            &check(&format!("{text}\nat 1s crash n1\nend 2500ms\nexpect failed > 0")),
            alert,
        );
    }
}

#[test]
fn a_promotion_outlives_a_crash_of_the_clients() {
    check(&format!(
        r#"{STANDBY}
        at 1s crash n1
        at 2s crash clients
        at 2100ms restart clients n1
        at 2200ms workload 100/s, from 3s, 10 transactions, "insert into orders values (:id)", id unique from 5000
        at 3500ms bob: run "select count(*) from spare where id >= 5000"
        end 3600ms
        expect standby-promotions = 1
        expect result(bob) = 10"#
    ));
}

const POSTS: &str = r#"at 50ms ann: run "create table posts (id int primary key, likes int); create table log (id int)"
    at 50ms ann: run "insert into posts values (1, 0), (2, 0)""#;
const CONSUMER: &str = r#"consumer c, from posts, apply "insert into log select id from inserted""#;

#[test]
fn parts_are_deployed_and_resume_after_a_crash_of_the_clients() {
    // In the second case no node remembers the first part.
    for crashed in ["clients", "clients worker1 cache1"] {
        check(&format!(
            r#"sql 2 shards, 1 worker, 1 cache
            {POSTS}
            at 200ms {CONSUMER}
            at 600ms crash {crashed}
            at 700ms restart {crashed}
            at 800ms cache posts, ttl 200ms
            at 800ms workload 100/s, from 1s, for 500ms, "select likes from posts where id = 1"
            at 1s bob: run "insert into posts values (3, 0)"
            at 1200ms bob: run "update posts set likes = 1 where id = 1"
            at 1800ms bob: run "select count(*) from log"
            end 2s
            expect cache-hit-rate > 80%
            expect cache-freshness
            expect exactly-once-effects
            expect result(bob) = 4"#
        ));
    }
}

#[test]
fn a_workload_is_refused_once_the_hot_keys_are_forgotten() {
    let session = check(&format!(
        r#"sql 2 shards
        {POSTS}
        at 200ms salt posts, counter likes
        at 200ms workload 100/s, from 300ms, 20 transactions, like "update posts set likes = likes + 1 where id = 1"
        at 1s crash clients
        at 1050ms retry driver
        at 1100ms restart clients
        at 1200ms workload 20 transactions, like "update posts set likes = likes + 1 where id = 1"
        end 2s
        expect commits(like) = 20"#
    ));
    assert_alert(&session, "`salt posts` lost its state");
    assert_alert(&session, "`clients`, which deploys it, is down");
}

#[test]
fn another_worker_takes_over_each_part_whose_progress_is_in_the_database() {
    for fault in [
        "at 700ms crash worker1 worker2",
        "at 700ms crash worker2 worker3",
        "at 700ms pause worker1\nat 1600ms resume worker1",
        // Each worker then presumes that the others are down, and runs every part.
        "at 700ms partition worker1 | worker2 worker3\nat 700ms partition worker2 | worker3",
    ] {
        let session = check(&format!(
            r#"sql 2 shards, 3 workers
            at 0s ann: run "create table posts (id int primary key, paid int default 0, step int default 0, state text default 'running')"
            at 0s ann: run "create table log (id int); create table sessions (created_at int)"
            at 0s ann: run "create table events (t int) partition by range (t) every 100"
            at 200ms {CONSUMER}
            at 200ms saga posts, step pay "update posts set paid = paid + 1 where id = :id"
            at 200ms expire sessions, ttl 1500ms
            at 200ms retention events, drop-after 1500ms
            at 200ms ann: run "insert into sessions values (0); insert into events values (0)"
            workload 25/s, from 400ms, 40 transactions, "insert into posts (id) values (:id)", id unique
            {fault}
            at 3800ms paid: run "select count(*) from posts where paid = 1"
            at 3800ms old: run "select (select count(*) from sessions) + count(*) from events"
            end 4s
            expect result(paid) = 40
            expect result(old) = 0
            expect consumer-backlog = 0
            expect exactly-once-effects
            expect atomic-sagas"#
        ));
        assert!(
            !session.alerts().iter().any(|alert| alert.text.contains("cannot apply")),
            "{fault}"
        );
    }
}

#[test]
fn a_lost_invalidation_is_retransmitted() {
    check(&format!(
        r#"sql 2 shards, 1 cache
        {POSTS}
        cache posts, ttl 10s, invalidate, leases
        workload 100/s, from 300ms, for 300ms, "select likes from posts where id = 1"
        at 700ms partition clients | cache1
        at 700ms workload 1 transactions, "update posts set likes = 1 where id = 1"
        at 1s heal
        at 1200ms workload 100/s, for 300ms, "select likes from posts where id = 1"
        end 2s
        expect cache-hit-rate > 80%
        expect stale-hits = 0"#
    ));
}

#[test]
fn a_migration_that_would_lose_a_property_of_its_column_does_not_start() {
    for (columns, obstacle) in [
        ("a int default 7", "has a default"),
        ("a int check (a > 0)", "has a constraint"),
        ("a int, unique (id, a)", "is indexed"),
        ("a int, b int", "`b` already exists"),
        ("a int, g int generated always as (a + 1) stored", "is read by a generated column"),
        ("a int); create view w as (select a from t", "is read by a view"),
        ("a int, rowid int", "hides the row IDs"),
    ] {
        let session = check(&format!(
            r#"sql 2 shards, 1 worker
            at 0s ann: run "create table t (id int primary key, {columns}); insert into t (id, a) values (1, 5)"
            at 100ms migrate-column t, old a, new "b bigint"
            at 900ms bob: run "select a from t"
            end 1s
            expect expanded-shards = 0
            expect result(bob) = 5"#
        ));
        assert_alert(&session, obstacle);
    }
}

#[test]
fn a_migration_of_a_partition_key_does_not_start() {
    let session = check(
        r#"sql 2 shards, 1 worker
        at 0s ann: run "create table t (id int, a int) partition by range (a)"
        at 100ms migrate-column t, old a, new "b bigint"
        end 1s
        expect expanded-shards = 0"#,
    );
    assert_alert(&session, "is part of a partition key");
}

#[test]
fn an_insert_that_cannot_write_both_columns_fails() {
    let session = check(
        r#"sql 2 shards, 1 worker
        at 0s ann: run "create table t (id int primary key, a int)"
        workload 100/s, from 100ms, for 1s, add "insert into t (id, a) select :id, 5", id unique
        at 300ms migrate-column t, old a, new "b bigint"
        at 1900ms bob: run "select count(*) from t where b = 5"
        end 2s
        expect result(bob) = commits(add)"#,
    );
    assert_alert(&session, "needs a column list and VALUES");
}

#[test]
fn a_dual_write_fails_if_a_set_operation_follows_its_values() {
    let session = check(
        r#"sql 2 shards, 1 worker
        at 0s ann: run "create table t (id int primary key, a int)"
        at 200ms migrate-column t, old a, new "b bigint", steps "expand dual-write"
        workload 20/s, from 900ms, for 200ms, attempt "insert into t (id, a) values (2, 1) union all select 3, 2"
        end 1200ms
        expect commits(attempt) = 0"#,
    );
    assert_alert(&session, "needs a column list and VALUES");
}

#[test]
fn a_dual_write_of_an_array_element_fails_if_it_needs_a_cast() {
    let session = check(
        r#"sql 2 shards, 1 worker
        at 0s ann: run "create table t (id int primary key, a text[])"
        at 200ms migrate-column t, old a, new "b int[]", steps "expand dual-write"
        workload 20/s, from 900ms, for 200ms, attempt "update t set a[1] = '2'"
        end 1200ms
        expect commits(attempt) = 0"#,
    );
    assert_alert(&session, "must be assigned as a whole");
}

#[test]
fn a_statement_that_a_migration_would_misread_fails() {
    for (statement, reason) in [
        ("insert into t values (2, 7, 0)", "needs a column list"),
        ("update t set c = (select a from other)", "from that of another relation"),
        ("select s.a from t, (select o.a from other o) s", "from that of another relation"),
        ("select id from t natural join other", "from that of another relation"),
        ("select (select count(*) from newer where a = 5) from t", "from that of another relation"),
        ("select c as b from t order by a", "that the statement declares"),
        ("select (select sum(a) from generate_series(1, 9) a) from t", "the statement declares"),
        ("update t1 set a = a + 1", "on a partition"),
    ] {
        let session = check(&format!(
            r#"sql 2 shards, 1 worker
            at 0s ann: run "create table t (id int primary key, a int, c int) partition by range (id)"
            at 0s ann: run "create table t1 partition of t for values from (0) to (9)"
            at 0s ann: run "create table newer (b int)"
            at 0s ann: run "create table other (a int); insert into t values (1, 5, 0)"
            at 200ms migrate-column t, old a, new "b bigint"
            workload 20/s, from 900ms, for 200ms, attempt "{statement}"
            end 1200ms
            expect commits(attempt) = 0"#
        ));
        assert_alert(&session, reason);
    }
}

/// Charged in batches of a hundred rows, the same work would stall one read for half a second.
#[test]
fn row_work_is_charged_at_the_nodes_current_entry_cost() {
    check(&format!(
        r#"sql 1 shard
        {POSTS}
        at 200ms node n1 entry 5ms
        workload 1 clients, from 300ms, 300 transactions, "select likes from posts where id = 1"
        end 5s
        expect p50 > 10ms
        expect longest-commit-gap < 30ms"#
    ));
}

#[test]
fn duplicate_ids_do_not_crowd_out_later_sagas() {
    let session = check(
        r#"sql 1 shard, 1 worker
        at 0s ann: run "create table t (id int, step int default 0, state text default 'running')"
        at 0s ann: run "insert into t (id) values (1), (1), (1), (2)"
        at 300ms saga t, concurrency 1, step pay "select 1"
        end 2s
        expect sagas-completed = 1"#,
    );
    assert_alert(&session, "several rows have id = 1");
}

#[test]
fn a_crash_of_the_clients_raises_an_alert_only_if_it_ends_a_workload() {
    for faults in ["at 1s crash clients\nat 1100ms restart clients", "at 1s restart clients"] {
        for (duration, is_lost) in [("", true), (", for 300ms", false)] {
            let session = check(&format!(
                "sql 2 shards\nworkload bank, 10 accounts, 50/s{duration}\n{faults}\nend 2s\n\
                 expect commits > 0"
            ));
            let alerts = format!("{:?}", session.alerts());
            assert_eq!(alerts.contains("a restart does not resume it"), is_lost, "{alerts}");
        }
    }
}

#[test]
fn a_dual_write_rounds_the_elements_of_an_array_once() {
    check(
        r#"sql 2 shards, 1 worker
        at 0s ann: run "create table t (id int primary key, a numeric(10,2)[])"
        at 0s ann: run "insert into t select i, array[1] from generate_series(1, 8) i"
        workload 60/s, from 200ms, k uniform of 8, "update t set a = array[1.496] where id = :k"
        at 300ms migrate-column t, old a, new "b int[]"
        end 5s
        expect columns-agree
        expect failed = 0"#,
    );
}
