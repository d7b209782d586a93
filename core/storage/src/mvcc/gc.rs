//! Garbage collection of versions that no snapshot can read.
//!
//! Every write adds a version, so the old ones must be removed, but an open snapshot may still need
//! some of them. The *watermark* is the lowest timestamp at which a read is running or a snapshot
//! is open, or else the timestamp of the last acknowledged write. Reads below it are refused. Among
//! a key's versions at or below the watermark, only the newest can therefore be read. For example,
//! with versions at 9, 5 and 2 and a watermark of 7, the version at 2 is obsolete.
//!
//! When the watermark reaches one of a key's writes, the key is queued for a *sweep*. The sweep
//! scans the key's versions from the watermark down, and removes the obsolete ones with ordinary
//! deletes.
//!
//! If the version at 5 is a tombstone, it can be removed too, since a read that finds no version
//! also reports the key as absent. It must outlive the version at 2, however, which would otherwise
//! become visible again. A second sweep therefore removes the tombstone once it hides nothing.

use super::key::{decode, seek_key};
use super::{Mvcc, Task, Timestamp};
use crate::disk::{Entry, Key, StorageOp};

/// Bounds the I/O that garbage collection takes away from clients.
const MAX_CONCURRENT_SWEEPS: usize = 32;
/// The most versions that one sweep examines.
const SWEEP_BATCH: u32 = 16;

impl Mvcc {
    /// Timestamp of the oldest open snapshot or in-flight read, and at most that of the last
    /// acknowledged write.
    #[must_use]
    pub fn watermark(&self) -> Timestamp {
        let reads = self.tasks.values().filter_map(|task| match task {
            Task::Read(read) => Some(read.read_ts),
            Task::Write(_) | Task::GcScan(_) | Task::GcDelete(_) => None,
        });
        // `ignores_snapshots` is a planted bug.
        let snapshots: &[Timestamp] = if self.ignores_snapshots { &[] } else { &self.snapshots };
        reads.chain(snapshots.iter().copied()).fold(self.last_acked_ts, Timestamp::min)
    }

    /// Starts sweeps for keys that were written at or below the watermark.
    pub(super) fn collect_garbage(&mut self) {
        self.gc_watermark = self.gc_watermark.max(self.watermark());
        while let Some(write) =
            self.acked_writes.pop_front_if(|write| write.timestamp <= self.gc_watermark)
        {
            self.gc_pending.insert(write.key);
        }
        while self.gc_ops_outstanding.len() < MAX_CONCURRENT_SWEEPS {
            // Round-robin, so that hot keys cannot starve the others.
            let candidates = self.gc_pending.range(self.gc_cursor..).chain(self.gc_pending.iter());
            let is_idle = |key: &Key| !self.gc_ops_outstanding.contains_key(key);
            let Some(key) = candidates.copied().find(is_idle) else { return };
            self.gc_cursor = key + 1;
            self.gc_pending.remove(&key);
            // `gc_ops_outstanding` counts each key's outstanding operations, starting with this
            // scan.
            self.gc_ops_outstanding.insert(key, 1);
            self.enqueue(
                StorageOp::Scan { start: seek_key(key, self.gc_watermark), limit: SWEEP_BATCH },
                Task::GcScan(key),
            );
        }
    }

    /// Deletes the obsolete versions of `key` among the scanned `entries`, which are newest first.
    pub(super) fn sweep(&mut self, key: Key, entries: &[Entry]) {
        // The scan may have run on into the versions of later keys.
        let versions = &entries[..entries.partition_point(|entry| decode(entry).key == key)];
        let is_deleted = versions.first().is_some_and(|newest| decode(newest).is_tombstone());
        let obsolete = match versions {
            [] => versions,
            // A tombstone that hides nothing is not needed.
            [_] if is_deleted => versions,
            // The newest version stays, even if it is a tombstone. Deletes may become durable in
            // any order, so removing it with the others could resurrect one of them in a crash.
            [_, older @ ..] => older,
        };
        let may_have_more_versions = versions.len() == SWEEP_BATCH as usize;
        let keeps_tombstone = is_deleted && versions.len() > 1;
        if may_have_more_versions || keeps_tombstone {
            self.gc_pending.insert(key);
        }
        for entry in obsolete {
            *self.gc_ops_outstanding.entry(key).or_default() += 1;
            self.enqueue(StorageOp::Delete(entry.key), Task::GcDelete(key));
        }
        self.finish_sweep_op(key);
    }

    /// Notes that a scan or delete of a sweep has completed. The sweep ends with the last of them.
    pub(super) fn finish_sweep_op(&mut self, key: Key) {
        let outstanding_ops = self.gc_ops_outstanding.entry(key).or_default();
        *outstanding_ops -= 1;
        if *outstanding_ops == 0 {
            self.gc_ops_outstanding.remove(&key);
        }
    }
}
