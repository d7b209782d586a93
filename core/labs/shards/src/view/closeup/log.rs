//! The end of a replica's Raft log, reduced to the entries that change its keys or its ranges.
//!
//! A split is a log entry like any write, so all replicas cut a range between the same two writes.
//! The picture shows this as `put ann`, `split at eve`, `put fay` on each machine. Reads and
//! bookkeeping also pass through the log, but are left out because they would bury these entries.

use crate::configuration::ConfigChange;
use crate::system::app::{KvCommand, ShardCommand, ShardsApp};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_raft::host::GroupId;
use shardlab_raft::{EntryData, Index, IndexedEntry, Node};
use shardlab_runtime::client::OpKind;

const MAX_ENTRIES: usize = 3;
/// Bounds the work per frame in a log that consists mostly of reads.
const MAX_SEARCHED_ENTRIES: u64 = 64;

/// A put or a split in one replica's log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LogEntryView {
    pub text: String,
    pub is_split: bool,
    /// This replica knows that a majority has stored the entry.
    pub is_committed: bool,
}

/// The replica's latest puts and splits, oldest first.
pub(super) fn recent_entries(node: &Node<ShardsApp>, group: GroupId) -> Vec<LogEntryView> {
    let log = node.log();
    let search_start = Index(log.last().index.0.saturating_sub(MAX_SEARCHED_ENTRIES));
    let searched = log.iter_from(search_start);
    let mut entries = Vec::from_iter(searched.filter_map(|IndexedEntry { index, entry }| {
        let EntryData::Command(command) = &entry.data else { return None };
        Some(LogEntryView {
            text: describe(command, group)?,
            is_split: matches!(command, ShardCommand::Adopt(_)),
            is_committed: index <= node.commit_index(),
        })
    }));
    entries.split_off(entries.len().saturating_sub(MAX_ENTRIES))
}

/// Returns `None` for a command that is not drawn.
fn describe(command: &ShardCommand, group: GroupId) -> Option<String> {
    match command {
        ShardCommand::Service(KvCommand::Client(request)) => {
            let operation = &request.operation;
            (operation.kind == OpKind::Put).then(|| format!("put {}", operation.key.text()))
        }
        // Every group adopts the configuration with the new boundary, but only the owner splits.
        ShardCommand::Adopt(config) => {
            let ConfigChange::Split { right, .. } = config.reason else { return None };
            let boundary = config.regions.as_ref()?.bounds(right)?.start;
            (config.owner(right) == Some(group)).then(|| format!("split at {boundary}"))
        }
        _ => None,
    }
}
