//! The contents of this lab's migration chunks, and the cursor that makes a copy resumable.
//!
//! Clients keep writing while a shard is copied, so one pass over its keys is not enough. Each
//! round scans the keys in order, and copies those written since the previous round began.
//!
//! For example, a copy starts when the shard is at version 100, and its first chunk ends at key
//! `k`. The cursor is then `from_version: 0, to_version: 100, last_key: k`. When the round ends, it
//! becomes `from_version: 101` without a `last_key`, so the next round copies only later writes.
//!
//! Besides keys, a migration moves the deduplication table, in several chunks if it is large. The
//! [crate documentation](crate) defines versions, dual writes and the terms of migration.
//!
//! **Invariant:** the target's copy of every key up to `last_key` is at least as new as shard
//! version `to_version`. Later keys are at least as new as the previous round's `to_version`.

use super::app::KvService;
use super::data::{ClientId, ClientStates, ShardData};
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::hash::StableHasher;
use shardlab_storage::{Item, Key};

/// The position that the target's copy of a shard has reached.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct CopyCursor {
    /// Number of completed rounds.
    pub round: u32,
    /// The current round copies the writes with this shard version or a later one. Between rounds,
    /// the bound applies to the next round.
    pub from_version: u64,
    /// Shard version at the start of the round.
    pub to_version: u64,
    /// The last key copied in this round; `None` between rounds.
    pub last_key: Option<Key>,
    /// The deduplication entries of clients with lower IDs have already been sent.
    pub next_client: ClientId,
}

impl CopyCursor {
    /// Whether a round has completed and the next has not begun. The target then has the whole
    /// shard, except for the writes from `from_version` on.
    #[must_use]
    pub fn is_between_rounds(&self) -> bool {
        self.round > 0 && self.last_key.is_none()
    }

    /// True if the copy is fully caught up with `data`.
    #[must_use]
    pub fn is_caught_up_with(&self, data: &ShardData) -> bool {
        self.last_key.is_none() && self.from_version > data.version()
    }

    /// Whether the chunk continues the copy without a gap even if its `start` differs from this
    /// cursor. Between rounds, dual writes may advance `from_version` while the chunk is in flight.
    /// The chunk still fits if that version lies within the range that it covers.
    #[must_use]
    pub fn can_continue_with(&self, chunk: &MigrationChunk) -> bool {
        // A chunk that holds part of a round covers only some keys, so it cannot close a gap.
        let is_whole_round =
            [self, &chunk.start, &chunk.end].iter().all(|cursor| cursor.last_key.is_none());
        let is_same_step =
            self.round == chunk.start.round && self.next_client == chunk.start.next_client;
        let covered_versions = chunk.start.from_version..=chunk.end.from_version;
        is_whole_round && is_same_step && covered_versions.contains(&self.from_version)
    }

    /// Whether `key` has been copied. Valid only for on-demand migration, in which the target
    /// serves the shard while it fetches the data: round 0 sends only the `handoff`, and round 1
    /// all keys.
    #[must_use]
    pub fn has_backfilled(&self, key: &Key) -> bool {
        self.round > 1 || self.last_key.as_ref().is_some_and(|last_key| key <= last_key)
    }
}

/// The items that a source sends next, and the position that the copy reaches with them.
#[derive(Clone, Debug, PartialEq)]
pub struct NextItems {
    pub items: Vec<Item>,
    pub end: CopyCursor,
}

/// An order-independent checksum. The checksums of disjoint sets add up to that of their union.
pub fn checksum(records: impl Iterator<Item = impl Hash>) -> u64 {
    records.fold(0, |sum, record| sum.wrapping_add(StableHasher::of(&record)))
}

/// One part of a migrating shard, with a [`KvBatch`] as its payload.
pub type MigrationChunk = shardlab_sharding::chunk::MigrationChunk<KvService>;
/// A shard that its target has just begun to serve.
pub type InstalledShard = shardlab_sharding::chunk::InstalledShard<KvService>;

/// The payload of a chunk.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct KvBatch {
    /// Versions of one key are adjacent.
    pub items: Rc<[Item]>,
    /// Deduplication entries too many for `handoff`, sent ahead in a chunk of their own.
    pub client_states: Option<Rc<ClientStates>>,
    /// Set on the reply to an on-demand fetch, which does not advance the cursor.
    pub requested_key: Option<Key>,
    /// The batch holds one client write, which is sent independently of the cursor.
    pub is_dual_write: bool,
}

impl KvBatch {
    #[must_use]
    pub fn new(items: Vec<Item>) -> Self {
        Self { items: items.into(), ..Self::default() }
    }

    /// Simulated size on the wire.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let items: u64 = self.items.iter().map(Item::bytes).sum();
        items + self.client_states.as_ref().map_or(0, |clients| clients.bytes())
    }

    /// The batch's part of the shard's checksum.
    #[must_use]
    pub fn checksum(&self) -> u64 {
        checksum(self.items.iter())
    }

    #[must_use]
    pub fn key_count(&self) -> u64 {
        self.items.chunk_by(|first, second| first.key == second.key).count() as u64
    }
}

/// Feeds the trace hash. A key and a version identify an item, so values are omitted, as is the
/// client state.
impl Hash for KvBatch {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (&self.requested_key, self.is_dual_write).hash(state);
        for item in self.items.iter() {
            (&item.key, item.version.0).hash(state);
        }
    }
}

/// Removes from `handoff` the client state that was already sent. If the rest exceeds
/// `max_bytes`, returns instead a chunk with only the next batch of clients. That chunk
/// advances only `next_client`, so the items and the handoff follow in a later one.
#[must_use]
pub fn limit_client_state_bytes(mut chunk: MigrationChunk, max_bytes: u64) -> MigrationChunk {
    let Some(handoff) = &mut chunk.handoff else { return chunk };
    let rest = &mut Rc::make_mut(handoff).client_states;
    rest.retain(&|client| client >= chunk.start.next_client);
    let Some(first_deferred) = rest.first_client_beyond(max_bytes) else { return chunk };
    rest.retain(&|client| client < first_deferred);
    MigrationChunk {
        batch: KvBatch { client_states: Some(Rc::new(rest.clone())), ..KvBatch::default() },
        end: CopyCursor { next_client: first_deferred, ..chunk.start.clone() },
        handoff: None,
        is_final: false,
        checksum: None,
        ..chunk
    }
}
