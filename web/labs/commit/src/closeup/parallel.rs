//! Labels a parallel commit in the terms of CockroachDB, where the protocol comes from.
//!
//! The lab's protocols share their messages, which are named as in two-phase commit. In a parallel
//! commit, a prepared write is called an intent, and a vote only reports whether it is stored.

use shardlab_lab_commit::view::sequence::{RowKind, SequenceView, Subject, Tone};

pub(super) fn name_intents(sequence: &mut SequenceView) {
    for row in &mut sequence.rows {
        let is_success = matches!(row.kind, RowKind::Message { tone: Tone::Success, .. });
        let label = match row.subject {
            Subject::Prepare => "WRITE",
            Subject::Prepared => "intent",
            Subject::Vote if is_success => "stored",
            Subject::Vote => "not stored",
            Subject::CommitDecided => "learn commit",
            Subject::Other if row.label == "vote?" => "stored?",
            _ => continue,
        };
        row.label = label.into();
    }
}
