//! The rows of the sequence diagram of a transfer.

use crate::LABS;
use shardlab_lab_commit::view::sequence::*;
use shardlab_runtime::session::Session;

fn rows_of_last_transfer(text: &str) -> Vec<SequenceRow> {
    let mut session = Session::open(LABS, text);
    session.run_to_end();
    session.seek(session.end());
    let bank = shardlab_lab_commit::view::view_model::bank(&session, 0).unwrap();
    sequence(&session, 0, &bank.transfers[0].name).unwrap().rows
}

#[test]
fn second_saga_step_on_a_shard_is_not_a_retransmission() {
    let text = "transfers 2 shards, saga\nat 100ms pay 10 from 1 2 to 3\nend 1s";
    let rows = rows_of_last_transfer(text);
    for label in ["EXECUTE", "done"] {
        assert_eq!(rows.iter().filter(|row| row.label == label).count(), 3, "{label}");
    }
}

#[test]
fn shard_that_unlocks_at_prepare_shows_no_lock() {
    let text = "transfers 2 shards, two-phase\nbug unlock-at-prepare\n\
        at 100ms pay 10 from 1 to 2\nend 1s";
    let rows = rows_of_last_transfer(text);
    let prepared = rows.iter().find(|row| row.label == "prepared, unlocked").unwrap();
    assert_eq!(prepared.kind, RowKind::Step { is_logged: true, lock: None });
}

#[test]
fn crash_is_shown_while_a_queued_credit_is_outstanding() {
    let text = "transfers 2 shards, queued\nat 50ms crash n2\nat 100ms pay 10 from 1 to 2\n\
        at 200ms crash coordinator\nend 1s";
    assert_eq!(rows_of_last_transfer(text).last().unwrap().kind, RowKind::Crash);
}

/// The coordinator pauses before it sends any commit, until both locks have expired.
const LATE_COMMIT: &str = "network latency 10ms\n\
    transfers 2 shards, 2 accounts = 100, percolator\nbug primary-last\n\
    at 100ms pay 30 from 1 to 2\nat 165ms pause coordinator\n\
    at 800ms resume coordinator\nend 835ms";

#[test]
fn retry_after_a_lost_reply_has_its_own_row() {
    let text = "network latency 10ms\ntransfers 2 shards, 2 accounts = 100, saga\n\
        at 100ms pay 30 from 1 to 2\nat 148ms drop n2 -> coordinator\nend 450ms";
    let rows = rows_of_last_transfer(text);
    assert_eq!(rows.iter().filter(|row| row.subject == Subject::ExecuteStep).count(), 3);
}

#[test]
fn concurrent_debit_lies_between_a_step_and_its_refund() {
    let text = "network latency 10ms\ntransfers 3 shards, 3 accounts = 100, saga\n\
        at 10ms pay 90 from 2 to 3\nat 200ms pay 100 from 1 2 to 3\n\
        at 225ms pay 80 from 1 to 3\nend 400ms";
    let mut session = Session::open(LABS, text);
    session.run_to_end();
    session.seek(session.end());
    let mut bill = sequence(&session, 0, "transfer 1.2").unwrap();
    let coat = sequence(&session, 0, "transfer 2.1").unwrap();
    add_concurrent_debit(&session, &mut bill, coat, "$80");
    let position = |label| bill.rows.iter().position(|row| row.label == label).unwrap();
    assert!(["apply -50", "$80 refused", "undo +50"].map(position).is_sorted());
}

#[test]
fn pause_has_a_row_at_each_end() {
    let kinds = rows_of_last_transfer(LATE_COMMIT).into_iter().map(|row| row.kind);
    let faults = Vec::from_iter(kinds.filter(|kind| kind.is_fault()));
    assert_eq!(faults, [RowKind::Pause, RowKind::Resume]);
}

#[test]
fn secondary_that_rolled_back_does_not_acknowledge_a_commit() {
    let rows = rows_of_last_transfer(LATE_COMMIT);
    assert!(rows.iter().any(|row| row.label == "COMMIT"));
    assert!(rows.iter().all(|row| row.subject != Subject::CommitAck));
}

#[test]
fn two_phase_commit_has_two_rounds_and_five_log_writes() {
    let text =
        "transfers 3 shards, 6 accounts = 100, two-phase\nat 100ms pay 30 from 1 to 2\nend 1s";
    let rows = rows_of_last_transfer(text);
    for label in ["PREPARE", "vote YES", "COMMIT"] {
        assert_eq!(rows.iter().filter(|row| row.label == label).count(), 2, "{label}");
    }
    let logged =
        rows.iter().filter(|row| matches!(row.kind, RowKind::Step { is_logged: true, .. }));
    assert_eq!(logged.count(), 5);
    let position = |label| rows.iter().position(|row| row.label == label).unwrap();
    assert!(["prepared", "vote YES", "decide commit", "COMMIT"].map(position).is_sorted());
}
