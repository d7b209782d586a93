//! Applies, at a migration's target, the chunks that are specific to this lab.
//!
//! An ordinary chunk continues the copy at the target's *cursor*, the position that the copy has
//! reached, and `shardlab_sharding` applies it. Four kinds of chunk need other treatment.
//!
//! - A *dual write* may arrive in any order. The target stores it at once, but moves its cursor
//!   only over consecutive versions. For example, if the cursor is at version 11 and versions 11
//!   and 13 arrive, it moves to 12. The source's next round fills any gap that remains.
//! - A *fetch reply* carries one key for which a request is waiting. It occurs under `on-demand`,
//!   where the target serves the shard before its keys arrive.
//! - A *backfill* chunk is part of the background copy under `on-demand`.
//! - A batch of *client state* carries part of a deduplication table that is too large for one
//!   chunk.
//!
//! Fetched and backfilled keys go straight into the served shard. That is safe because an item
//! never replaces a newer version of its key, so a client's write at the target survives. The
//! [crate documentation](crate) defines the other terms.

use super::{GroupStore, IncomingShard, InstallResult};
use crate::system::app::KvService;
use crate::system::chunk::{CopyCursor, MigrationChunk};
use crate::system::data::is_next_version;
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use serde::{Deserialize, Serialize};
use shardlab_sharding::store::ShardPhase;
use shardlab_storage::Key;

/// The target's bookkeeping for dual writes and on-demand fetches during one migration.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct CopyState {
    /// Keys fetched on demand, including absent ones.
    pub(super) fetched: BTreeSet<Key>,
    /// Checksum of the items copied since the target began serving, to compare with the source's.
    /// The shard's own data cannot be used, because client writes have changed it.
    pub(super) received_checksum: u64,
    /// Versions of the dual writes that the cursor has not passed yet.
    dual_write_versions: BTreeSet<u64>,
    /// Whether any dual write has ever arrived, even if the cursor has passed them all.
    has_dual_writes: bool,
}

impl KvService {
    /// Whether `chunk`, whose `start` is the source's cursor, continues the copy without a gap.
    pub(crate) fn accepts(copy: &IncomingShard, chunk: &MigrationChunk) -> bool {
        if chunk.batch.client_states.is_some() {
            // This chunk carries only deduplication entries, which are sent in client ID order.
            // Ignore the cursor's versions, which dual writes may have advanced.
            return (copy.cursor.round, copy.cursor.next_client)
                == (chunk.start.round, chunk.start.next_client);
        }
        // Dual writes move the target's cursor without the source's knowledge, so the two may then
        // differ although no version is missing.
        copy.cursor == chunk.start
            || (copy.state.has_dual_writes && copy.cursor.can_continue_with(chunk))
    }

    /// Stores a dual write, and advances the cursor if no earlier version is missing.
    /// `keep_versions` retains older MVCC versions of the key.
    pub(crate) fn apply_dual_write(
        copy: &mut IncomingShard,
        chunk: &MigrationChunk,
        keep_versions: bool,
    ) {
        copy.data.ingest(&chunk.batch.items, keep_versions);
        copy.state.has_dual_writes = true;
        for item in chunk.batch.items.iter() {
            copy.state.dual_write_versions.insert(item.version.0);
        }
        Self::advance_cursor(copy);
    }

    /// Moves the cursor past dual writes with consecutive versions, so that the next round need not
    /// copy them. Applies only once a round has completed and none is under way (no `last_key`).
    pub(crate) fn advance_cursor(copy: &mut IncomingShard) {
        if !copy.cursor.is_between_rounds() || !copy.state.has_dual_writes {
            return;
        }
        for version in &copy.state.dual_write_versions {
            if is_next_version(copy.cursor.from_version, *version) {
                // As if a round had copied up to `to_version`; the next starts at `from_version`.
                copy.cursor.to_version = *version;
                copy.cursor.from_version = version + 1;
            }
        }
        let from = copy.cursor.from_version;
        copy.state.dual_write_versions.retain(|version| *version > from);
    }

    /// Installs dual writes, fetched keys, batches of client state and backfill chunks. Returns
    /// `None`, and changes nothing, if the chunk does not fit the state of the copy.
    pub(crate) fn install_special(
        store: &mut GroupStore,
        chunk: &MigrationChunk,
    ) -> Option<InstallResult> {
        let keep_versions = store.state.keeps_versions();
        let is_fetching = Self::is_fetching(store, chunk);
        let copy = store.incoming.get_mut(&chunk.migration())?;
        // A chunk with a `requested_key` answers an on-demand fetch of that key.
        if is_fetching && let Some(key) = &chunk.batch.requested_key {
            copy.state.fetched.insert(key.clone());
            Self::backfill(store, chunk);
            return Some(InstallResult::Copied);
        }
        if chunk.batch.is_dual_write {
            // A dual write belongs in the incoming copy, which is over once the shard is served.
            if is_fetching {
                return None;
            }
            Self::apply_dual_write(copy, chunk, keep_versions);
            return Some(InstallResult::Copied);
        }
        // Ignore an out-of-order chunk, and a fetch reply outside phase `Fetching`.
        if !Self::accepts(copy, chunk) || chunk.batch.requested_key.is_some() {
            return None;
        }
        // This chunk carries deduplication entries instead of items.
        if let Some(clients) = &chunk.batch.client_states {
            copy.cursor.next_client = chunk.end.next_client;
            copy.data.import_clients(clients);
            return Some(InstallResult::Copied);
        }
        // Any other chunk is part of the backfill.
        if !Self::record_backfill(copy, chunk) {
            return Some(InstallResult::ChecksumMismatch);
        }
        Self::backfill(store, chunk);
        Some(InstallResult::Copied)
    }

    /// Advances the cursor and the running checksum past a backfill chunk. If the chunk carries the
    /// source's checksum and the two differ, restarts the backfill and returns false.
    fn record_backfill(copy: &mut IncomingShard, chunk: &MigrationChunk) -> bool {
        copy.cursor = chunk.end.clone();
        copy.state.received_checksum =
            copy.state.received_checksum.wrapping_add(chunk.batch.checksum());
        let is_intact = chunk.checksum.is_none_or(|sum| sum == copy.state.received_checksum);
        if !is_intact {
            // Round 0 only delivered the handoff, so restart at round 1, which copies the keys.
            copy.cursor = CopyCursor { round: 1, ..CopyCursor::default() };
            copy.state.received_checksum = 0;
        }
        is_intact
    }

    /// Whether the target already serves the chunk's shard, as under `on-demand`. The result is
    /// meaningful only while the chunk's migration is unfinished.
    pub(crate) fn is_fetching(store: &GroupStore, chunk: &MigrationChunk) -> bool {
        chunk.epoch == store.epoch() && !store.awaits(chunk.shard)
    }

    /// Adds the chunk's keys to a shard that is already being served.
    fn backfill(store: &mut GroupStore, chunk: &MigrationChunk) {
        let Some(local) = store.shards.get_mut(&chunk.shard) else { return };
        Rc::make_mut(&mut local.data).ingest(&chunk.batch.items, store.state.keeps_versions());
        if chunk.is_final {
            local.phase = ShardPhase::Serving;
            store.incoming.remove(&chunk.migration());
        }
    }
}
