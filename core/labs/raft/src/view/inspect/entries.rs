//! Chooses and describes the log entries that a replica's view lists. A log can grow without bound,
//! so the view has only its tail, and a few entries where other replicas have stopped.

use crate::system::kv::Kv;
use crate::view::display::format_op;
use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::number::pluralize;
use shardlab_base::text::bidi::isolate_rtl;
use shardlab_raft::{self as raft, EntryData};

/// The number of entries that are listed on each side of a landmark.
const LANDMARK_RADIUS: u64 = 6;

/// Bounds the entries in a view, which is rebuilt on every frame.
pub const MAX_VISIBLE_ENTRIES: usize = 64;

/// What a log entry holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum EntryKind {
    Command,
    /// A membership change.
    Members,
    /// The first entry of a new leader.
    NoOp,
}

/// One entry of a replica's log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LogEntryView {
    pub index: u64,
    pub term: u32,
    /// Description, such as `put x 1`.
    pub text: String,
    pub kind: EntryKind,
    /// Hash of the entry.
    pub digest: u64,
}

/// The last `MAX_VISIBLE_ENTRIES` entries of the log.
pub(super) fn visible_entries(log: &raft::Log<Kv>) -> Vec<LogEntryView> {
    let last_hidden_index = log.last().index.0.saturating_sub(MAX_VISIBLE_ENTRIES as u64);
    let entries = log.iter_from(raft::Index(last_hidden_index + 1));
    entries.map(|indexed| entry_view(indexed.index, indexed.entry)).collect()
}

fn entry_view(index: raft::Index, entry: &raft::Entry<Kv>) -> LogEntryView {
    let (kind, text) = match &entry.data {
        EntryData::Noop => (EntryKind::NoOp, String::from("no-op of a new leader")),
        EntryData::Members(members) => {
            (EntryKind::Members, pluralize(members.voters.len(), "voter"))
        }
        EntryData::Command(command) => {
            let ops: Vec<String> = command.ops.iter().map(format_op).collect();
            (EntryKind::Command, ops.join(" and "))
        }
    };
    // Right-to-left text in keys or values must not reorder the words around it.
    let text = isolate_rtl(text);
    LogEntryView { index: index.0, term: entry.term.0, text, kind, digest: entry.digest() }
}

/// The entries before the tail that lie near one of the `landmarks`, which are log indexes.
pub(super) fn older_entries(log: &raft::Log<Kv>, landmarks: &BTreeSet<u64>) -> Vec<LogEntryView> {
    let last_hidden_index = log.last().index.0.saturating_sub(MAX_VISIBLE_ENTRIES as u64);
    let mut entries: Vec<LogEntryView> = Vec::new();
    for landmark in landmarks {
        let listed_through = entries.last().map_or(log.base().index.0, |entry| entry.index);
        let first = landmark.saturating_sub(LANDMARK_RADIUS).max(listed_through.saturating_add(1));
        let last = landmark.saturating_add(LANDMARK_RADIUS).min(last_hidden_index);
        if first <= last {
            let nearby = log.iter_from(raft::Index(first)).take((last - first + 1) as usize);
            entries.extend(nearby.map(|indexed| entry_view(indexed.index, indexed.entry)));
        }
    }
    entries
}
