//! Adapts the sequence diagram to the state that the close-up draws beside it.
//!
//! The lab's protocols share one set of messages, whereas a lesson uses the terms of a single
//! protocol. This module renames the rows, for example from PREPARE to Percolator's PREWRITE, and
//! removes those that would only repeat what the cards show.

use shardlab_lab_commit::view::closeup::BankDetails;
use shardlab_lab_commit::view::closeup::clocks::Timestamp;
use shardlab_lab_commit::view::sequence::{
    LockChange, RowKind, SequenceRow, SequenceView, Subject, Tone,
};

use super::clocks::{MICROS_PER_MILLI, format_timestamp, precision};

pub(super) fn adapt(sequence: &mut SequenceView, details: &BankDetails, shows_logs: bool) {
    // Fractions of a millisecond only reflect disk writes, which would distract from the protocol.
    for row in sequence.rows.iter_mut().filter(|row| row.elapsed.0 > MICROS_PER_MILLI) {
        row.elapsed.0 -= row.elapsed.0 % MICROS_PER_MILLI;
    }
    // A participant is in doubt from its vote on, although the lab reports it only after a timeout.
    for row in &mut sequence.rows {
        if matches!(row.kind, RowKind::Step { lock: Some(LockChange::InDoubt), .. }) {
            row.label = "still in doubt".into();
        }
    }
    merge_one_phase_commit(sequence);
    if !shows_logs {
        sequence.rows.retain(|row| row.subject != Subject::LogWrite);
    }
    if !details.percolator.is_empty() {
        // The coordinator decides nothing, and the arrows already show what it learns.
        sequence.rows.retain(|row| row.subject != Subject::CommitDecided);
        sequence.rows.iter_mut().for_each(|row| row.label = percolator_label(row));
    } else if let Some(clocks) = &details.clocks {
        let votes = sequence.rows.iter().filter(|row| is_yes_vote(row));
        let times = votes.filter_map(|row| Some(Timestamp::decode(row.timestamp?).physical.0));
        let precision = precision(clocks).distinguishing(times);
        for row in sequence.rows.iter_mut().filter(|row| is_yes_vote(row)) {
            if let Some(timestamp) = row.timestamp {
                row.label =
                    format!("YES, {}", format_timestamp(Timestamp::decode(timestamp), precision));
            }
        }
    }
}

/// A lone shard decides and applies in a single log write, which two rows would count twice.
fn merge_one_phase_commit(sequence: &mut SequenceView) {
    let is_one_write = |pair: &[SequenceRow]| {
        (pair[0].subject, pair[1].subject) == (Subject::CommitDecided, Subject::Applied)
            && pair[0].node == pair[1].node
    };
    let has_votes = sequence.rows.iter().any(|row| row.subject == Subject::Vote);
    if let Some(index) = sequence.rows.windows(2).position(is_one_write).filter(|_| !has_votes) {
        sequence.rows.remove(index);
        sequence.rows[index].label = "commit".into();
    }
}

fn is_yes_vote(row: &SequenceRow) -> bool {
    row.subject == Subject::Vote && matches!(row.kind, RowKind::Message { tone: Tone::Success, .. })
}

fn takes_lock(row: &SequenceRow) -> bool {
    matches!(row.kind, RowKind::Step { lock: Some(LockChange::Acquired), .. })
}

/// The lab's protocols share their messages, which are named as in two-phase commit.
fn percolator_label(row: &SequenceRow) -> String {
    let name = match row.subject {
        Subject::TimestampRequest => "timestamp?",
        // The oracle only tells the time. A reply named "commit" would look like an order.
        Subject::StartTimestamp | Subject::CommitTimestamp => "now",
        Subject::Prepare => "PREWRITE",
        Subject::Prepared if takes_lock(row) => "data + lock",
        Subject::Prepared => "data, no lock",
        Subject::Vote if is_yes_vote(row) => "ok",
        Subject::Vote => "refused",
        Subject::CommitAck => "done",
        Subject::Applied => "write record",
        _ => row.label.as_str(),
    };
    row.timestamp.map_or_else(|| name.to_owned(), |timestamp| format!("{name} @{timestamp}"))
}
