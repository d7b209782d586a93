//! Of a part and a schema change that would break it, the later is refused, even after a crash.

use crate::cases::check;
use crate::part_failures::assert_alert;
use shardlab_runtime::session::Session;
use shardlab_testkit::scale;

const TABLES: &str = r#"sql 2 shards, 1 worker, timeout 300ms
    at 0s ann: run "create table t (id int primary key, v int, x int, step int, state text)"
    at 0s ann: run "create table u (id int, n int); create table log (a int, b int)"
    at 0s ann: run "create table p (v int) partition by range (v) every 100"
    at 0s ann: run "insert into t values (1, 0, 0, 0, 'running'); insert into p values (1)"
    end 2s"#;
const SAGA: &str =
    r#"saga t, step a "update u set n = n + :v; insert into log values (1, 2)", wait 700ms"#;
const EXPIRY: &str = "expire t, column v, ttl 1s";
const CONSUMER: &str = r#"consumer c, from t, apply "insert into log select id, v from inserted""#;
const SALT: &str = "salt t, counter v, key 1";
const MIGRATION: &str = r#"migrate-column t, old v, new "w int""#;
const INCREMENTS: &str =
    r#"workload 50/s, from 300ms, for 200ms, "update t set v = v + 1 where id = 1""#;

/// Runs each of the `harmful` forms of ALTER TABLE, which must fail, and then a harmless one.
fn check_alterations(part: &str, harmful: &[&str], harmless: &str, expectation: &str) {
    let attempts = harmful.iter().map(|sql| format!(r#"at 500ms bob: run "alter table {sql}""#));
    let (attempts, count) = (Vec::from_iter(attempts).join("\n"), harmful.len());
    let session = check(&format!(
        r#"{TABLES}
        at 200ms {part}
        {attempts}
        at 600ms cat: run "alter table {harmless}"
        expect failed(bob) = {count}
        expect failed(cat) = 0
        {expectation}"#
    ));
    assert_alert(&session, "uses it");
}

#[test]
fn a_saga_keeps_what_its_steps_use() {
    let harmful = [
        "t drop v",
        "t alter step type int using 1",
        "t rename state to s",
        "t rename to z",
        "u alter n type text",
        "u rename n to m",
        "log drop a",
    ];
    check_alterations(SAGA, &harmful, "t drop x", "expect sagas-completed = 1");
}

#[test]
fn an_expiry_keeps_its_column_until_it_is_removed() {
    let harmful = ["t alter v type text", "t drop v", "t add rowid int", "t rename to z"];
    check_alterations(EXPIRY, &harmful, "t alter v type bigint", "expect expired-rows = 1");
    check_alterations(
        &format!("{EXPIRY}\nat 550ms remove-part expire t"),
        &harmful,
        "t drop v",
        "",
    );
}

#[test]
fn a_retention_policy_keeps_the_name_of_its_table() {
    let part = "retention p, drop-after 1s";
    check_alterations(part, &["p rename to z"], "p rename v to w", "expect dropped-rows = 1");
}

#[test]
fn following_users_keeps_both_columns() {
    let harmful =
        ["t rename id to k", "t alter state type int using 0", "t drop state", "t rename to z"];
    check_alterations("follow-user t, home-column state", &harmful, "t drop x", "");
}

fn after_restart(part: &str, rest: &str) -> Session {
    check(&format!("{TABLES}\nat 200ms {part}\n{INCREMENTS}\nat 690ms restart clients\n{rest}"))
}

#[test]
fn a_restarted_node_still_refuses_harmful_ddl() {
    let stalled_migration = format!("{MIGRATION}\nwhen backfill-started crash worker1");
    let cases = [
        (CONSUMER, "drop table t", "`consumer c` uses it"),
        (SALT, "drop table t_salts", "drop both tables"),
        (&stalled_migration, "alter table t drop v", "`migrate-column t` uses it"),
    ];
    scale::par_map(&cases, |(part, sql, reason)| {
        let script = format!(
            r#"at 700ms bob: run "{sql}"
            at 700ms cat: run "alter table u drop n"
            expect failed(bob) = 1
            expect failed(cat) = 0"#
        );
        assert_alert(&after_restart(part, &script), reason);
    });
    let set_up = r#"at 700ms workload 1/s, "select 1", setup "drop table t""#;
    assert_alert(&after_restart(CONSUMER, set_up), "`consumer c` uses it");
}

#[test]
fn increments_from_before_a_restart_keep_their_column_until_they_are_flushed() {
    after_restart(
        "buffer t, flush 800ms",
        r#"at 700ms bob: run "alter table t rename v to w"
        at 1600ms cat: run "alter table t rename v to w"
        expect failed(bob) = 1
        expect failed(cat) = 0
        expect lost-increments = 0
        expect exact-flushes"#,
    );
}

/// Bob's job waits for Ann. It has yet to be created at 300 ms, and has lost its client at 900 ms.
#[test]
fn a_part_is_refused_until_a_harmful_job_has_ended() {
    scale::par_map(&[SAGA, EXPIRY, CONSUMER, SALT, MIGRATION], |part| {
        for (millis, is_refused) in [(300, true), (900, true), (1800, false)] {
            let session = check(&format!(
                r#"{TABLES}
                at 200ms ann: run "begin; update t set x = 1; prepare transaction 'a'"
                at 300ms bob: run "alter table t rename v to q"
                at 800ms restart clients
                at 1s cat: run "cancel job 5; commit prepared 'a'"
                at {millis}ms {part}
                expect failed(cat) = 0"#
            ));
            let alerts = format!("{:?}", session.alerts());
            assert_eq!(alerts.contains("about to rename"), is_refused, "{part}: {alerts}");
        }
    });
}

#[test]
fn a_part_cannot_use_the_new_name_of_a_copied_table() {
    let session = check(&format!(
        r#"{TABLES}
        at 200ms copy t, key 1
        at 900ms ann: run "alter table t rename to z"
        at 1300ms consumer c, from u, apply "update z set v = v + 1 where id = 1""#
    ));
    assert_alert(&session, "would not recognize the renamed table");
}

/// The rename waits for Ann, and so takes effect between the increments and their flush.
#[test]
fn a_buffer_yields_to_a_job_from_before_a_restart() {
    check(&format!(
        r#"{TABLES}
        at 200ms buffer t, flush 800ms
        at 200ms ann: run "begin; insert into t (id) values (2); prepare transaction 'a'"
        at 300ms bob: run "alter table t rename v to w"
        at 400ms restart clients
        at 600ms workload 50/s, 10 transactions, "update t set v = v + 1 where id = 1"
        at 1100ms cat: run "commit prepared 'a'"
        at 1950ms cat: run "select w from t where id = 1"
        expect result(cat) = 10"#
    ));
}

#[test]
fn a_migration_keeps_its_column_before_its_first_release() {
    let session = check(&format!(
        r#"{TABLES}
        at 200ms {MIGRATION}
        when expand-started bob: run "alter table t rename v to q"
        expect failed(bob) = 1
        expect contracted-shards = 2"#
    ));
    assert_alert(&session, "`migrate-column t` uses it");
}

#[test]
fn a_refused_migration_keeps_no_column() {
    let session = check(&format!(
        r#"{TABLES}
        at 200ms migrate-column t, old v, new "x int"
        at 600ms bob: run "alter table t drop x"
        expect failed(bob) = 0"#
    ));
    assert_alert(&session, "refused to migrate");
}

#[test]
fn a_refused_migration_stays_refused_after_its_worker_restarts() {
    check(&format!(
        r#"{TABLES}
        at 200ms migrate-column t, old v, new "x int"
        at 600ms bob: run "alter table t drop x"
        at 700ms restart worker1
        at 1900ms bob: run "alter table t add x int; select v from t"
        expect failed(bob) = 0"#
    ));
}

/// Bob's job waits for Ann, and outlives both its client and the controller.
#[test]
fn a_part_is_refused_while_no_controller_can_rule_out_a_harmful_job() {
    scale::par_map(&[EXPIRY, SALT], |part| {
        for fault in ["", "at 1300ms restart clients"] {
            let session = check(&format!(
                r#"{TABLES}
                at 200ms ann: run "begin; update t set x = 1; prepare transaction 'a'"
                at 300ms bob: run "alter table t rename v to q"
                at 450ms crash controller1
                {fault}
                at 1400ms {part}"#
            ));
            assert_alert(&session, "the controllers are unavailable");
        }
    });
}

/// The consumer comes first before the rename, and then while the rename waits for Ann.
#[test]
fn a_part_cannot_use_the_future_name_of_a_copied_table() {
    for millis in [500, 950] {
        let session = check(&format!(
            r#"{TABLES}
            at 200ms copy t, key 1
            at {millis}ms consumer c, from u, apply "update z set v = v + 1 where id = 1"
            at 850ms ann: run "begin; insert into t (id) values (2)"
            at 900ms bob: run "alter table t rename to z"
            at 1s ann: run "rollback""#
        ));
        assert_alert(&session, "would not recognize the renamed table");
    }
}
