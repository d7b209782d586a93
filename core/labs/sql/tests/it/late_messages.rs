//! Regression scenarios for requests that arrive late, and for state that outlives its transaction.
//!
//! `duplicates` covers one late message at a time. The scenarios here also need a crash, a
//! partition or a concurrent client at a particular moment.

use crate::cases::check;
use crate::cluster::client_results;

/// Row 1 is on `n1` and row 2 on `n2`. `ann` is connected to `gateway`, and `bob` to `gateway2`.
fn cluster(options: &str) -> String {
    format!(
        r#"network latency 1ms
        sql 2 shards, 2 gateways{options}
        at 100ms ann: run "create table t (id int primary key, v int) shard by range (id) at (2)"
        at 100ms ann: run "insert into t values (1, 0), (2, 0)"
        at 300ms bob: run "select 1""#
    )
}

#[test]
fn a_duplicate_decision_spares_a_later_transaction_of_the_same_name() {
    let cluster = cluster("");
    check(&format!(
        r#"{cluster}
        at 1s ann: run "begin; update t set v = 1; prepare transaction 'x'"
        at 1210ms ann: run "commit prepared 'x'"
        at 1211500us duplicate gateway -> controller1
        at 1211500us delay gateway -> controller1 by 1s
        at 1500ms ann: run "begin; update t set v = 666; prepare transaction 'x'"
        at 4s ann: run "rollback prepared 'x'"
        at 5s bob: run "select sum(v) from t"
        end 6s
        expect result(bob) = 2"#
    ));
}

/// The request is no duplicate, and no later request of its gateway declares it obsolete.
#[test]
fn the_decision_of_a_dead_gateway_spares_a_later_transaction_of_the_same_name() {
    let cluster = cluster("");
    check(&format!(
        r#"{cluster}
        at 1s ann: run "begin; update t set v = 1; prepare transaction 'x'"
        at 1210ms ann: run "commit prepared 'x'"
        at 1211500us delay gateway -> controller1 by 1s
        at 1212ms crash gateway
        at 1300ms bob: run "commit prepared 'x'; begin; update t set v = 666; prepare transaction 'x'"
        at 5s bob: run "rollback prepared 'x'; select sum(v) from t"
        end 6s
        expect result(bob) = 2"#
    ));
}

/// `gateway` is the worker, which finishes the decided transactions of `gateway2`. Its request
/// leaves at one of these times, and is still pending when Cyd has reused the name.
#[test]
fn the_worker_spares_a_later_transaction_of_the_same_name() {
    let cluster = cluster("");
    for partition_ms in [2_201, 2_301, 2_401] {
        check(&format!(
            r#"{cluster}
            at 400ms dan: run "select 1"
            at 500ms cyd: run "select 1"
            at 1s bob: run "begin; update t set v = 1; prepare transaction 'x'"
            at 1210ms bob: run "commit prepared 'x'"
            at 1213ms crash gateway2
            at 1300ms restart gateway2
            at {partition_ms}500us partition gateway -> controller1
            at 2450ms cyd: run "commit prepared 'x'"
            at 2500ms cyd: run "begin; update t set v = 666; prepare transaction 'x'"
            at 2700ms heal
            at 5s cyd: run "rollback prepared 'x'; select sum(v) from t"
            end 6s
            expect result(cyd) = 2"#
        ));
    }
}

#[test]
fn a_duplicate_prepare_leaves_no_ghost() {
    let cluster = cluster("");
    check(&format!(
        r#"{cluster}
        at 900ms ann: run "begin; update t set v = 1"
        at 1010ms ann: run "prepare transaction 'x'; commit prepared 'x'"
        at 1013500us duplicate gateway -> controller1
        at 1013500us delay gateway -> controller1 by 40ms
        at 2s bob: run "create table u (id int); select sum(v) from t"
        end 3s
        expect result(bob) = 2"#
    ));
}

#[test]
fn a_late_cancellation_spares_a_later_resharding() {
    let cluster = cluster("");
    for fault in ["at 1011500us duplicate gateway -> controller1", "at 1012ms crash gateway"] {
        check(&format!(
            r#"{cluster}
            at 1010ms ann: run "alter cluster cancel resharding"
            {fault}
            at 1011500us delay gateway -> controller1 by 500ms
            at 1490ms bob: run "alter cluster add shard"
            end 4s
            expect shard-count = 3"#
        ));
    }
}

#[test]
fn a_cancellation_whose_reply_is_lost_reports_success() {
    let cluster = cluster("");
    let session = check(&format!(
        r#"{cluster}
        # Some of these rows must move, so the cut-over waits for Cyd.
        at 400ms ann: run "insert into t select i, 0 from generate_series(3, 9) i"
        at 500ms cyd: run "begin; update t set v = 1"
        at 600ms bob: run "alter cluster add shard"
        at 1010ms ann: run "alter cluster cancel resharding"
        at 1011500us partition controller1 -> gateway
        at 1050ms heal
        at 2s cyd: run "commit"
        end 3s
        expect shard-count = 2"#
    ));
    assert_eq!(client_results(&session, "ann").last().unwrap(), "CANCEL RESHARDING");
}

#[test]
fn restarts_within_one_microsecond_reuse_no_transaction_id() {
    for options in ["", ", timestamps local"] {
        let cluster = cluster(options);
        let restart = "at 1s crash gateway\nat 1s restart gateway";
        check(&format!(
            r#"{cluster}
            at 900ms ann: run "begin; update t set v = 666"
            {restart}
            {restart}
            at 1100ms cyd: run "update t set v = v + 1 where id = 1; begin; update t set v = v + 1; commit"
            at 2s bob: run "select sum(v) from t"
            end 3s
            expect result(bob) = 3
            expect atomic-commits
            expect cleaned-up"#
        ));
    }
}

#[test]
fn a_shard_rolls_back_an_unprepared_orphan_without_its_record() {
    let cluster = cluster("");
    check(&format!(
        r#"{cluster}
        at 1s ann: run "begin; update t set v = 1 where id = 2; update t set v = 1 where id = 1"
        at 1100ms crash n2 gateway
        at 1200ms restart gateway
        at 1300ms bob: run "update t set v = v + 2 where id = 1 returning v"
        end 3s
        expect result(bob) = 2"#
    ));
}

/// Ann's place in the lock queue would reserve the row once Bob has committed.
#[test]
fn a_shard_rolls_back_an_orphan_whose_write_was_blocked() {
    let cluster = cluster("");
    check(&format!(
        r#"{cluster}
        at 900ms bob: run "begin; update t set v = 5 where id = 1"
        at 1s ann: run "begin; update t set v = 1 where id = 2; update t set v = 1 where id = 1"
        at 1100ms crash n2 gateway
        at 1200ms restart gateway
        at 1300ms bob: run "commit; update t set v = v + 2 where id = 1 returning v"
        end 3s
        expect result(bob) = 7"#
    ));
}

/// A shard that holds only locks is not asked to prepare, so it cannot know that Ann has not
/// committed.
#[test]
fn a_wait_for_an_orphan_in_doubt_times_out() {
    let cluster = cluster("");
    check(&format!(
        r#"{cluster}
        at 1s ann: run "begin; update t set v = 1 where id = 2; select v from t where id = 1 for update"
        at 1100ms crash n2 gateway
        at 1200ms restart gateway
        at 1300ms bob: run "update t set v = v + 2 where id = 1"
        at 5s restart n2
        at 7s bob: run "update t set v = v + 3 where id = 1 returning v"
        end 8s
        expect statement-timeouts(bob) = 1
        expect result(bob) = 3"#
    ));
}

#[test]
fn nowait_and_skip_locked_meet_only_the_locks_of_running_transactions() {
    let cluster = cluster("");
    // `cyd` shares Ann's gateway, and `bob` does not.
    for (reader, ending) in [("bob", "commit"), ("bob", "rollback"), ("cyd", "commit")] {
        for (policy, if_locked) in
            [("nowait", "could not obtain lock on row in relation \"t\""), ("skip locked", "")]
        {
            let query = format!("select id from t where id = 2 for update {policy}");
            let session = check(&format!(
                r#"{cluster}
                at 400ms cyd: run "select 1"
                at 500ms ann: run "begin; update t set v = 1 where id = 1; select v from t where id = 2 for update"
                at 600ms {reader}: run "{query}"
                at 1s partition gateway -> n2
                at 1010ms ann: run "{ending}"
                at 1025ms heal
                at 1030ms {reader}: run "{query}"
                end 2s
                expect atomic-commits"#
            ));
            assert_eq!(client_results(&session, reader), ["1", if_locked, "2"]);
        }
    }
}

#[test]
fn setval_takes_effect_on_every_gateway_before_it_returns() {
    // Neither insert asks the oracle for a timestamp, whose reply would mention the `setval`.
    for (options, begin) in
        [(", timestamps local", ""), ("", "begin isolation level repeatable read;")]
    {
        let cluster = cluster(options);
        check(&format!(
            r#"{cluster}
            at 400ms ann: run "create table u (id serial primary key)"
            at 700ms bob: run "{begin} insert into u default values"
            at 1010ms ann: run "select setval('u_id_seq', 5000)"
            at 1060ms bob: run "insert into u default values returning id"
            end 2s
            expect result(ann) = 5000
            expect result(bob) = 5001"#
        ));
    }
}

/// Ann's insert needs the parent, so she precedes Bob's deletion. Bob read `v` before her update,
/// so he precedes her. Only the foreign key check reads the parent.
#[test]
fn foreign_key_checks_take_predicate_locks() {
    let cluster = cluster("");
    let session = check(&format!(
        r#"{cluster}
        at 400ms ann: run "create table parent (id int primary key); insert into parent values (1)"
        at 400ms ann: run "create table child (parent int references parent)"
        at 1s bob: run "begin isolation level serializable; select v from t where id = 1"
        at 1100ms ann: run "begin isolation level serializable; insert into child values (1)"
        at 1100ms ann: run "delete from child; update t set v = 1 where id = 1; commit"
        at 1300ms bob: run "delete from parent; commit"
        at 1500ms cyd: run "select count(*) from parent"
        end 2s
        expect result(cyd) = 1"#
    ));
    let results = client_results(&session, "bob");
    assert!(results.last().unwrap().starts_with("could not serialize"), "{results:?}");
}

#[test]
fn a_stray_rollback_to_leaves_the_session_usable() {
    let cluster = cluster("");
    check(&format!(
        r#"{cluster}
        at 1s bob: run "begin; savepoint s; update t set v = 1; commit"
        at 1100ms bob: run "rollback to s"
        at 1200ms bob: run "select sum(v) from t"
        end 2s
        expect result(bob) = 2"#
    ));
}

/// The retransmissions arrive while the write is in flight, so any reply to them must wait for it.
#[test]
fn a_failed_write_is_never_acknowledged() {
    let cluster = cluster("");
    let session = check(&format!(
        r#"{cluster}
        at 900ms disk n1 sync 300ms, fails 100%
        at 1s bob: run "update t set v = 1 where id = 1"
        end 3s
        expect statement-timeouts(bob) = 1"#
    ));
    assert!(client_results(&session, "bob")[1].starts_with("Unknown"));
}
