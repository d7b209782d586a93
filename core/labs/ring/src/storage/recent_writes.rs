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
//! A retry may also arrive at an owner that the first attempt never reached, and is then executed
//! as a new write. No client can tell, because such an attempt has been neither acknowledged nor
//! read (see `held_reads`).
//!
//! The table stays small because a client gives up on a write at its deadline. Once a client has
//! started a write, its writes from more than a deadline earlier can be ignored, and so forgotten.

use crate::message::{Batch, WriteId, WriteRecord};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId};
use shardlab_storage::{Item, Version};

/// One version under which a recent write was stored.
#[derive(Clone, Copy, Debug)]
struct Attempt {
    id: WriteId,
    /// Whether this version is known to be on all owners. A restart forgets this.
    is_confirmed: bool,
}

/// The records of the recent writes that a node knows of.
#[derive(Clone, Debug, Default)]
pub(crate) struct RecentWrites {
    /// Each client's writes are ordered by their start time.
    records_by_client: BTreeMap<NodeId, BTreeMap<WriteId, WriteRecord>>,
    /// Finds the write that stored an item, by the position of its key and by its version.
    attempts: BTreeMap<(u64, Version), Attempt>,
}

impl RecentWrites {
    pub(super) fn version_of(&self, write: WriteId) -> Option<Version> {
        Some(self.records_by_client.get(&write.client)?.get(&write)?.version)
    }

    /// Whether `item` was stored by a write that may still be retried.
    pub(super) fn contains(&self, item: &Item) -> bool {
        self.attempts.contains_key(&(item.key.position(), item.version))
    }

    /// The write that stored `item`, if it may still be retried and may be missing on an owner.
    pub(super) fn unconfirmed_write(&self, item: &Item) -> Option<WriteId> {
        let attempt = self.attempts.get(&(item.key.position(), item.version))?;
        (!attempt.is_confirmed).then_some(attempt.id)
    }

    /// Notes that all owners have `item` and its record.
    pub(super) fn confirm(&mut self, item: &Item) {
        if let Some(attempt) = self.attempts.get_mut(&(item.key.position(), item.version)) {
            attempt.is_confirmed = true;
        }
    }

    /// Whether the write's client is known to have stopped waiting for it.
    pub(super) fn is_expired(&self, write: WriteId, client_deadline: Duration) -> bool {
        let records = self.records_by_client.get(&write.client);
        let latest = records.and_then(|records| records.keys().next_back());
        latest.is_some_and(|latest| latest.started_at.since(write.started_at) > client_deadline)
    }

    /// Remembers the highest version of a write, and forgets the client's writes that have expired.
    /// Returns whether the record is new.
    pub(crate) fn insert(&mut self, record: WriteRecord) -> bool {
        let attempt = Attempt { id: record.id, is_confirmed: false };
        self.attempts.entry((record.key_position, record.version)).or_insert(attempt);
        if self.version_of(record.id).is_some_and(|known| known >= record.version) {
            return false;
        }
        let records = self.records_by_client.entry(record.id.client).or_default();
        records.insert(record.id, record);
        while let Some(oldest) = records.first_entry()
            && oldest.get().expires_at < record.id.started_at
        {
            let expired = oldest.remove();
            self.attempts.remove(&(expired.key_position, expired.version));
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
