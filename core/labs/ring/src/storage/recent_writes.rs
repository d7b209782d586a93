//! Recognizes duplicates of a client's write.
//!
//! The coordinating owner gives each write a version above the stored one. If it did the same for a
//! duplicate, an old value could overwrite a newer one: `put x 1` and `put x 2` are acknowledged,
//! then a delayed copy of the first message arrives, and `x` is 1 again. Every owner therefore
//! remembers the version of each recent write, and a duplicate keeps that version.
//!
//! The table stays small because a client gives up on a write at its deadline. Once a client has
//! started a write, its writes from more than a deadline earlier can be ignored, and so forgotten.
//! The table lives in memory. `Storage::min_put_epoch` covers the writes that a node never saw or
//! forgot in a restart.

use crate::message::WriteId;
use alloc::collections::BTreeMap;
use shardlab_base::{Duration, NodeId};
use shardlab_storage::Version;

/// The versions of the recent writes that this node has coordinated or replicated.
#[derive(Clone, Debug)]
pub(super) struct RecentWrites {
    client_deadline: Duration,
    /// Each client's writes are ordered by their start time.
    versions_by_client: BTreeMap<NodeId, BTreeMap<WriteId, Version>>,
}

impl RecentWrites {
    pub(super) fn new(client_deadline: Duration) -> Self {
        Self { client_deadline, versions_by_client: BTreeMap::new() }
    }

    pub(super) fn version_of(&self, write: WriteId) -> Option<Version> {
        self.versions_by_client.get(&write.client)?.get(&write).copied()
    }

    /// Whether the write's client is known to have stopped waiting for it.
    pub(super) fn is_expired(&self, write: WriteId) -> bool {
        let versions = self.versions_by_client.get(&write.client);
        let latest = versions.and_then(|versions| versions.keys().next_back());
        latest
            .is_some_and(|latest| latest.started_at.since(write.started_at) > self.client_deadline)
    }

    /// Remembers the highest version of `write`, and forgets the client's writes that have expired.
    pub(super) fn record(&mut self, write: WriteId, version: Version) {
        let versions = self.versions_by_client.entry(write.client).or_default();
        let known_version = versions.entry(write).or_insert(version);
        *known_version = version.max(*known_version);
        while let Some(oldest) = versions.first_entry()
            && write.started_at.since(oldest.key().started_at) > self.client_deadline
        {
            oldest.remove();
        }
    }
}
