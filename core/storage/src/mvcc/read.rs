//! Snapshot reads: the newest version of each key at or below a timestamp.
//!
//! The underlying engine stores each version as an entry, ordered by key and then newest first.
//! The caller runs the engine scan from `next_op` and passes its result to `consume`, repeating
//! until that returns a response.

use super::key::{Timestamp, decode, seek_key};
use crate::disk::{Entry, IoCost, Key, StorageOp, StorageResponse};
use alloc::vec::Vec;

#[derive(Clone, Debug)]
pub(super) struct SnapshotRead {
    pub(super) op_id: u32,
    pub(super) read_ts: Timestamp,
    pub(super) cost: IoCost,
    /// The maximum number of keys that a range read returns; `None` for a point read.
    limit: Option<u32>,
    /// Where the next scan starts: the first key whose visible version is not known yet.
    resume_key: Key,
    found: Vec<Entry>,
}

impl SnapshotRead {
    pub(super) fn new(op_id: u32, resume_key: Key, limit: Option<u32>, read_ts: Timestamp) -> Self {
        Self { op_id, read_ts, cost: IoCost::default(), limit, resume_key, found: Vec::new() }
    }

    pub(super) fn next_op(&self) -> StorageOp {
        StorageOp::Scan {
            start: seek_key(self.resume_key, self.read_ts),
            limit: self.limit.unwrap_or(1),
        }
    }

    /// Consumes scanned entries; returns the response once complete.
    pub(super) fn consume(&mut self, entries: &[Entry], cost: IoCost) -> Option<StorageResponse> {
        self.cost.blocks_accessed += cost.blocks_accessed;
        // `cache_misses` counts only the accesses that missed the cache.
        self.cost.cache_misses += cost.cache_misses;
        // A decoded version has its timestamp in `seq`, and no `value_len` if it is a tombstone.
        let mut versions = entries.iter().map(decode);
        let Some(limit) = self.limit.map(|it| it as usize) else {
            return Some(StorageResponse::GetResult(
                versions.next().filter(|it| it.key == self.resume_key && it.value_len.is_some()),
            ));
        };
        for version in versions {
            if version.key >= self.resume_key {
                let is_visible = version.seq <= self.read_ts;
                // Versions come newest first, so a visible one hides its key's later entries.
                self.resume_key = if is_visible { version.key + 1 } else { version.key };
                if is_visible && version.value_len.is_some() {
                    self.found.push(version);
                }
            }
        }
        self.found.truncate(limit);
        let is_done = self.found.len() == limit || entries.len() < limit;
        is_done.then(|| StorageResponse::Scanned(core::mem::take(&mut self.found)))
    }
}
