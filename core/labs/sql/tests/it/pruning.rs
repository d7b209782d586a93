//! The checkers neither miss violations nor invent them after they have pruned their state.

use crate::LABS;
use crate::cases::{ACCOUNTS, check};
use shardlab_base::{Duration, Time};
use shardlab_testkit::{assert_holds, open, run_headless};

/// Slow traffic, which lets windows close and records expire.
const TRAFFIC: &str = "at 1s workload bank, 10 accounts, 4/s, for 72s";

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
