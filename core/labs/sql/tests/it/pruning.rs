//! The checkers neither miss violations nor invent them after they have pruned their state.

use crate::LABS;
use crate::cases::{ACCOUNTS, check};
use shardlab_base::{Duration, Time};
use shardlab_testkit::{assert_holds, open, run_headless, scale};

/// Slow traffic, which lets windows close and records expire.
const TRAFFIC: &str = "at 1s workload bank, 10 accounts, 4/s, for 72s";

#[test]
fn bugs_that_first_act_after_several_windows_are_caught() {
    let cases = [
        (
            "read-past-prepared",
            "at 75s workload bank, 10 accounts, 4 clients, for 2s
            expect isolated-transactions",
        ),
        (
            "reapply-retransmissions",
            r#"at 75s ann: run "begin; update a set v = v + 1 where id = 1; commit"
            at 75015ms partition n1 | gateway gateway2
            at 75050ms heal
            expect correct-results"#,
        ),
        (
            "rewrite-loses-row",
            r#"at 75s ann: run "alter table a alter column v type text"
            expect atomic-commits"#,
        ),
        (
            "rollback-prepared-commits",
            r#"at 75s ann: run "begin; update a set v = 0; prepare transaction 'x'"
            at 76s ann: run "rollback prepared 'x'"
            expect atomic-commits"#,
        ),
    ];
    for (bug, ending) in cases.into_iter().take(scale::count(1, 4) as usize) {
        // YCSB commits in one phase, so no bug acts early.
        let correct = format!(
            "sql 4 shards, 2 gateways
            disk sync 20ms
            {ACCOUNTS}
            at 1s workload ycsb-a, 4/s, for 72s
            {ending}
            end 78s"
        );
        let correct = correct.lines().map(str::trim).collect::<Vec<_>>().join("\n");
        assert_holds(&run_headless(LABS, &correct));
        let verdict = run_headless(LABS, &format!("{correct}\nbug {bug}")).verdicts().remove(0);
        assert!(
            verdict.holds == Some(false) && !verdict.is_untested(),
            "{bug}: {}",
            verdict.reason
        );
    }
}

#[test]
fn a_transaction_that_outlasts_all_retention_is_still_checked() {
    let session = check(&format!(
        r#"sql 4 shards
        {ACCOUNTS}
        {TRAFFIC}
        at 5s bob: run "begin isolation level repeatable read; select * from bank order by id"
        at 5s cyd: run "begin; update a set v = 0; prepare transaction 'x'"
        at 75s bob: run "select * from bank order by id; commit"
        at 76s cyd: run "commit prepared 'x'"
        end 78s
        expect correct-results
        expect atomic-commits
        expect isolated-transactions"#
    ));
    let verdicts = session.verdicts();
    assert_eq!(verdicts[0].measured, "4 results correct");
    assert!(verdicts[1].measured.contains("each outcome was compared"));
    assert!(verdicts[2].measured.contains("overlapping windows"));
}

#[test]
fn a_lost_shard_is_reported_before_the_run_ends() {
    let scenario =
        format!("sql 2 shards\n{TRAFFIC}\nat 40s wipe n1\nend 70s\nexpect atomic-commits");
    let verdict = run_headless(LABS, &scenario).verdicts().remove(0);
    assert_eq!(verdict.holds, Some(false));
    assert!(verdict.at.unwrap() < Time::ZERO + Duration::seconds(60), "{}", verdict.reason);
}

#[test]
fn a_lost_shard_is_reported_without_any_traffic() {
    let scenario =
        format!("sql 4 shards\n{ACCOUNTS}\nat 25s wipe n1\nend 45s\nexpect atomic-commits");
    let verdict = run_headless(LABS, &scenario).verdicts().remove(0);
    assert_eq!(verdict.holds, Some(false));
    assert!(verdict.at.unwrap() < Time::ZERO + Duration::seconds(40), "{}", verdict.reason);
}

#[test]
fn a_leftover_shows_during_the_run_until_it_is_cleaned_up() {
    let scenario = format!(
        r#"sql 4 shards
{ACCOUNTS}
at 1s cyd: run "begin; update a set v = 0; prepare transaction 'x'"
at 75s cyd: run "commit prepared 'x'"
end 78s
expect cleaned-up"#
    );
    let mut session = open(LABS, &scenario);
    while !session.verdicts()[0].measured.contains("; first: ") {
        assert!(!session.compute_without_checkpoints(100), "no leftover was shown");
    }
    session.run_to_end();
    assert_holds(&session);
}
