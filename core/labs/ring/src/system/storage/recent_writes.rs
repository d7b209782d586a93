//! Recognizes duplicates of a client's write, in the manner of RIFL (Lee et al., 2015).
//!
//! The coordinating owner gives each write a version above the stored one. If it did the same for a
//! duplicate, an old value could overwrite a newer one: `put x 1` is stored but its response is
//! lost, another client writes `x = 2`, the first client retries, and `x` is 1 again. Every owner
//! therefore keeps a *record* of each recent write's version, and a duplicate keeps that version.
//! A delete is the write of a tombstone, so it is covered too.
//!
//! A retry may arrive after the owner has restarted, or after the key has moved, so the records
//! must survive whatever the data survives.
//!
//! Invariant: a record reaches the disk in the same write as its item, and every batch that copies
//! a key to another node carries the key's records.
//!
//! A retry may also arrive at an owner that the first attempt never reached. An owner that has no
//! record of a retry therefore asks the other serving owners for theirs before it picks a version.
//! The first coordinator may have failed by then, so each write also carries the records of the
//! pending writes that it overwrites at its coordinator.
//!
//! The table stays small because a client gives up on a write at its deadline. Once a client has
//! started a write, its writes from more than a deadline earlier can be ignored, and so forgotten.

use crate::system::message::{Batch, WriteId, WriteRecord};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId};
use shardlab_storage::Version;

/// The records of the recent writes that a node knows of.
#[derive(Clone, Debug, Default)]
pub(crate) struct RecentWrites {
    /// Each client's writes are ordered by their start time.
    records_by_client: BTreeMap<NodeId, BTreeMap<WriteId, WriteRecord>>,
}

impl RecentWrites {
    pub(super) fn version_of(&self, write: WriteId) -> Option<Version> {
        Some(self.record_of(write)?.version)
    }

    pub(super) fn record_of(&self, write: WriteId) -> Option<WriteRecord> {
        self.records_by_client.get(&write.client)?.get(&write).copied()
    }

    /// Whether the write's client is known to have stopped waiting for it.
    pub(super) fn is_expired(&self, write: WriteId, client_deadline: Duration) -> bool {
        let records = self.records_by_client.get(&write.client);
        let latest = records.and_then(|records| records.keys().next_back());
        latest.is_some_and(|latest| latest.started_at.since(write.started_at) > client_deadline)
    }

    /// Remembers the highest version of a write, and forgets the client's writes that have expired.
    /// Returns whether the table changed.
    pub(crate) fn insert(&mut self, record: WriteRecord) -> bool {
        if self.version_of(record.id).is_some_and(|known| known >= record.version) {
            return false;
        }
        let records = self.records_by_client.entry(record.id.client).or_default();
        records.insert(record.id, record);
        while let Some(oldest) = records.first_entry()
            && oldest.get().expires_at < record.id.started_at
        {
            oldest.remove();
        }
        true
    }

    /// The records that must accompany `batch`. Besides those of its keys, they include each
    /// client's latest, which shows the receiver that the forgotten writes have expired.
    pub(super) fn records_for(&self, batch: &Batch) -> Rc<Vec<WriteRecord>> {
        let positions: BTreeSet<u64> = batch.items.iter().map(|item| item.key.position()).collect();
        let mut selected = Vec::new();
        for records in self.records_by_client.values() {
            let mut records = records.values().copied();
            let latest = records.next_back();
            selected.extend(records.filter(|record| positions.contains(&record.key_position)));
            selected.extend(latest);
        }
        Rc::new(selected)
    }
}
