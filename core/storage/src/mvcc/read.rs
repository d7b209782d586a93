//! Snapshot reads: the newest version of each key at or below a timestamp.

use super::key::{Timestamp, decode, seek_key};
use crate::disk::{Entry, IoCost, Key, StorageOp, StorageResponse};
use alloc::vec::Vec;

#[derive(Clone, Debug)]
pub(super) struct SnapshotRead {
    pub(super) op_id: u32,
    pub(super) read_ts: Timestamp,
    pub(super) cost: IoCost,
    /// `None` for a point read.
    limit: Option<u32>,
    /// The first key whose version is not known yet.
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
        self.cost.blocks_read += cost.blocks_read;
        // A decoded version has its timestamp in `seq`, and no `value_len` if it is a tombstone.
        let mut versions = entries.iter().map(decode);
        let Some(limit) = self.limit.map(|it| it as usize) else {
            return Some(StorageResponse::Found(
                versions.next().filter(|it| it.key == self.resume_key && it.value_len.is_some()),
            ));
        };
        for version in versions {
            if version.key >= self.resume_key {
                let is_visible = version.seq <= self.read_ts;
                // Versions come newest first, so the first visible one settles its key.
                self.resume_key = version.key + Key::from(is_visible);
                self.found.extend(Some(version).filter(|it| is_visible && it.value_len.is_some()));
            }
        }
        self.found.truncate(limit);
        let is_done = self.found.len() == limit || entries.len() < limit;
        is_done.then(|| StorageResponse::Scanned(core::mem::take(&mut self.found)))
    }
}
