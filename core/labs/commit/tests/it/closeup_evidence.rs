//! What a close-up shows of decisions and of waiting audits.

use crate::LABS;
use shardlab_lab_commit::view::closeup::evidence::*;
use shardlab_runtime::session::Session;

/// The copies of the first of twelve payments. The others push it out of the entries that
/// compaction retains, and a log is compacted once it is a minute old.
fn copies_at(end: &str, amount: u32) -> Vec<DecisionCopy> {
    let payments = (1..=12).map(|second| format!("at {second}s pay {amount} from 1 to 2"));
    let text = format!(
        "transfers 2 shards, 2 accounts = 100, two-phase, 3 replicas\n{}\nend {end}",
        Vec::from_iter(payments).join("\n")
    );
    let mut session = Session::open(LABS, &text);
    session.run_to_end();
    session.seek(session.end());
    decision_copies(&session, 0, "transfer 1.1").unwrap().into_values().collect()
}

#[test]
fn compacted_decision_is_not_mistaken_for_no_decision() {
    assert_eq!(copies_at("1500ms", 1), [DecisionCopy::OnDisk; 3]);
    assert_eq!(copies_at("70s", 1), [DecisionCopy::Compacted; 3]);
}

#[test]
fn audit_waits_at_an_abandoned_lock() {
    let text = "network latency 10ms\n\
        transfers 2 shards, 2 accounts = 100, percolator, snapshot-reads\n\
        at 100ms pay 30 from 1 to 2\nat 185ms crash coordinator\nat 200ms audit\nend 300ms";
    let mut session = Session::open(LABS, text);
    session.run_to_end();
    session.seek(session.end());
    let audit = latest_audit(&session, 0);
    assert_eq!(audit.read_ts, Some(3));
    let progress = Vec::from_iter(audit.progress.into_values());
    assert_eq!(progress, [AuditProgress::Read(70), AuditProgress::Waiting]);
}

#[test]
fn refused_transfer_has_no_decision() {
    assert!(copies_at("1500ms", 130).is_empty());
}
