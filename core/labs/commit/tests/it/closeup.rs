//! The view model that follows one transfer through its protocol.

use crate::LABS;
use shardlab_lab_commit::view::closeup::*;
use shardlab_runtime::session::Session;

fn run(options: &str, script: &str) -> BankDetails {
    let text = format!(
        "network latency 2ms\ntransfers 3 shards, 3 accounts = 100, {options}\n\
         at 100ms pay 90 from 2 to 3\n{script}\nend 1s"
    );
    let mut session = Session::open(LABS, &text);
    session.run_to_end();
    session.seek(session.end());
    let bank = shardlab_lab_commit::view::view_model::bank(&session, 0).unwrap();
    details(&session, 0, Some(&bank.transfers[0].name)).unwrap()
}

#[test]
fn unlogged_prepare_leaves_the_log_empty() {
    let crash = "when n3 prepared crash coordinator";
    assert_eq!(run("two-phase", crash).logs.get("n3"), Some(&"prepared"));
    assert!(run("two-phase\nbug prepare-unlogged", crash).logs.is_empty());
}

#[test]
fn refused_saga_compensates_its_first_leg() {
    use SagaProgress::{Compensated, NotRun, Refused};
    let legs = run("saga", "at 400ms pay 100 from 1 2 to 3").legs;
    assert_eq!(
        Vec::from_iter(legs.iter().filter_map(|leg| leg.progress)),
        [Compensated, Refused, NotRun]
    );
}

#[test]
fn percolator_write_points_at_the_start_timestamp() {
    let details = run("percolator", "");
    let version = |balance, start_ts, commit_ts| percolator::PercolatorVersion {
        balance,
        start_ts: Some(start_ts),
        commit_ts: Some(commit_ts),
    };
    assert_eq!(details.percolator[&2].versions, [version(10, 1, 2), version(100, 0, 0)]);
}

#[test]
fn audit_is_stale_only_if_the_skew_exceeds_the_bound() {
    let script = "skew c -40ms\nat 130ms audit";
    assert!(run("percolator, hybrid 5ms", script).is_audit_stale);
    assert!(!run("percolator, hybrid 50ms", script).is_audit_stale);
}
