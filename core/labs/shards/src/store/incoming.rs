//! A partial copy of a shard at the target of a migration.
//!
//! The source copies in rounds, each covering the writes since the previous one, and the cursor
//! records the progress. It may also forward each new write at once, as a *dual write*.
//!
//! Some strategies instead let the target serve before the keys arrive. The target then fetches
//! keys on demand while the copy continues in the background.

use crate::chunk::{CopyCursor, MigrationChunk};
use crate::data::{ShardData, is_next_version};
use alloc::collections::BTreeMap;
use serde::{Deserialize, Serialize};
use shardlab_storage::Key;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct IncomingShard {
    pub(super) cursor: CopyCursor,
    /// Staging area until the shard is served.
    pub(super) data: ShardData,
    /// Keys fetched on demand, including absent ones.
    pub(super) fetched: BTreeMap<Key, ()>,
    /// Checksum of the items copied since the target began serving, to compare with the source's.
    /// The shard's own data cannot be used, because client writes have changed it.
    pub(super) received_checksum: u64,
    /// Versions of the dual writes that the cursor has not passed yet.
    dual_write_versions: BTreeMap<u64, ()>,
    /// Whether any dual write has ever arrived, even if the cursor has passed them all.
    has_dual_writes: bool,
}

impl IncomingShard {
    /// Whether `chunk`, whose `start` is the source's cursor, continues the copy without a gap.
    pub(super) fn accepts(&self, chunk: &MigrationChunk) -> bool {
        if chunk.client_states.is_some() {
            // This chunk carries only per-client deduplication and lock state, which is sent in
            // client ID order. Ignore the cursor's versions, which dual writes may have advanced.
            return (self.cursor.round, self.cursor.next_client)
                == (chunk.start.round, chunk.start.next_client);
        }
        self.cursor == chunk.start || self.has_dual_writes && self.cursor.can_continue_with(chunk)
    }

    /// Dual writes may arrive in any order. `keep_versions` retains older MVCC versions of the
    /// keys.
    pub(super) fn apply_dual_write(&mut self, chunk: &MigrationChunk, keep_versions: bool) {
        self.data.ingest(&chunk.items, &chunk.txn_commit_timestamps, keep_versions);
        self.has_dual_writes = true;
        for item in chunk.items.iter() {
            self.dual_write_versions.insert(item.version.0, ());
        }
        self.advance_cursor();
    }

    /// Moves the cursor past dual writes with consecutive versions, so that the next round need not
    /// copy them. Applies only once a round has completed and none is under way (no `last_key`).
    pub(super) fn advance_cursor(&mut self) {
        if self.cursor.round == 0 || self.cursor.last_key.is_some() || !self.has_dual_writes {
            return;
        }
        for version in self.dual_write_versions.keys() {
            if is_next_version(self.cursor.from_version, *version) {
                // As if a round had copied up to `to_version`; the next starts at `from_version`.
                (self.cursor.to_version, self.cursor.from_version) = (*version, version + 1);
            }
        }
        let from = self.cursor.from_version;
        self.dual_write_versions.retain(|version, ()| *version > from);
    }
}
