//! Snapshot reads, which return the newest version of each key at or below a timestamp.
//!
//! The engine stores each version as an entry, ordered by key and then newest first (see `key`). A
//! point read therefore needs one seek. A range read must also pass over versions that are too new
//! or superseded, so one engine scan may yield fewer keys than were asked for. It then seeks again,
//! which skips the remaining versions of the last key. For example, a scan for two keys that
//! returns two versions of `a` is followed by one that starts after `a`.
//!
//! The caller runs the engine scan from `next_op` and passes its result to `consume`, until that
//! returns a response.

use super::key::{Timestamp, decode, seek_key};
use crate::disk::{Entry, IoCost, Key, StorageOp, StorageResponse};
use alloc::vec::Vec;

/// How many keys a read asks for.
#[derive(Clone, Copy, Debug)]
pub(super) enum ReadKind {
    Point,
    /// Up to `limit` keys.
    Range {
        limit: u32,
    },
}

/// A get or scan in progress.
#[derive(Clone, Debug)]
pub(super) struct SnapshotRead {
    /// The caller's ID for the operation.
    pub(super) op_id: u32,
    pub(super) read_ts: Timestamp,
    /// The total of the engine scans so far.
    pub(super) cost: IoCost,
    kind: ReadKind,
    /// Where the next scan starts: the first key whose visible version is not known yet.
    resume_key: Key,
    found: Vec<Entry>,
}

impl SnapshotRead {
    pub(super) fn new(op_id: u32, resume_key: Key, kind: ReadKind, read_ts: Timestamp) -> Self {
        Self { op_id, read_ts, cost: IoCost::default(), kind, resume_key, found: Vec::new() }
    }

    pub(super) fn next_op(&self) -> StorageOp {
        let limit = match self.kind {
            ReadKind::Point => 1,
            ReadKind::Range { limit } => limit,
        };
        StorageOp::Scan { start: seek_key(self.resume_key, self.read_ts), limit }
    }

    /// Consumes scanned entries; returns the response once complete.
    pub(super) fn consume(&mut self, entries: &[Entry], cost: IoCost) -> Option<StorageResponse> {
        self.cost.blocks_accessed += cost.blocks_accessed;
        self.cost.cache_misses += cost.cache_misses;
        let mut versions = entries.iter().map(decode);
        let ReadKind::Range { limit } = self.kind else {
            // The seek lands on a later key if this one has no version that is old enough.
            let version = versions.next().filter(|version| version.key == self.resume_key);
            return Some(StorageResponse::GetResult(
                version.filter(|version| !version.is_tombstone()),
            ));
        };
        let limit = limit as usize;
        for version in versions {
            if version.key < self.resume_key {
                // A newer version of this key was visible, and hides this one.
                continue;
            }
            if version.seq > self.read_ts {
                // This version is too new, but an older one of its key may follow.
                self.resume_key = version.key;
                continue;
            }
            self.resume_key = version.key + 1;
            if !version.is_tombstone() {
                self.found.push(version);
            }
        }
        self.found.truncate(limit);
        // A short engine scan has reached the end of the data.
        let is_done = self.found.len() == limit || entries.len() < limit;
        is_done.then(|| StorageResponse::Scanned(core::mem::take(&mut self.found)))
    }
}
