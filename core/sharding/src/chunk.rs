//! The chunks in which a migration copies a shard from its source group to its target group.
//!
//! A copy must survive lost and duplicated messages, and a change of leader on either side. Each
//! chunk therefore names the cursors at which it starts and ends. The target replicates its cursor
//! through its log, and the source derives the next chunk from that cursor alone.
//!
//! For example, a chunk from key `a` to key `k` moves the cursor to `k`. A duplicate of it no
//! longer starts at the cursor and is ignored, and a new source leader that learns the cursor
//! continues at `k`. The [crate documentation](crate) defines the terms.

use crate::catch_up::CopyStep;
use crate::configuration::{MigrationId, ShardId};
use crate::service::{SerializableService, Service};
use crate::store::OutgoingShard;
use alloc::rc::Rc;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::hash::StableHasher;
use shardlab_raft::host::GroupId;

/// One part of a migrating shard. It is both a message to the target and an entry in its log.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "S: SerializableService")]
pub struct MigrationChunk<S: Service> {
    pub shard: ShardId,
    /// The number of the configuration that assigns the shard to the target.
    pub epoch: u32,
    pub from: GroupId,
    pub to: GroupId,
    /// Cursor that the target must have for this chunk to apply, unless the service overrides
    /// `Service::continues_copy`.
    pub start: S::Cursor,
    /// Cursor after applying this chunk.
    pub end: S::Cursor,
    /// Shard state other than items that the target needs to start serving. The source attaches it
    /// to the final chunk.
    pub handoff: Option<Rc<S::Handoff>>,
    /// The target has the whole shard after this chunk.
    pub is_final: bool,
    /// The number of items in the whole shard.
    pub total_items: u64,
    /// Checksum of the whole shard; set on the final chunk if verification is on.
    pub checksum: Option<u64>,
    pub batch: S::Batch,
}

impl<S: Service> MigrationChunk<S> {
    #[must_use]
    pub fn new(outgoing: &OutgoingShard<S>, start: &S::Cursor, step: CopyStep<S>) -> Self {
        let OutgoingShard { shard, epoch, from, to, ref data } = *outgoing;
        let CopyStep { batch, end, handoff, is_final } = step;
        Self {
            shard,
            epoch,
            from,
            to,
            start: start.clone(),
            end,
            handoff,
            is_final,
            total_items: S::item_count(data),
            checksum: None,
            batch,
        }
    }

    #[must_use]
    pub fn migration(&self) -> MigrationId {
        MigrationId { shard: self.shard, epoch: self.epoch }
    }

    /// Simulated size on the wire.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        const HEADER_BYTES: u64 = 16;
        const CHECKSUM_BYTES: u64 = 8;
        HEADER_BYTES
            + S::batch_bytes(&self.batch)
            + self.checksum.map_or(0, |_| CHECKSUM_BYTES)
            + self.handoff.as_deref().map_or(0, S::handoff_bytes)
    }

    /// A probe carries no data and only requests the target's cursor.
    #[must_use]
    pub fn is_probe(&self) -> bool {
        S::is_batch_empty(&self.batch) && self.handoff.is_none() && !self.is_final
    }
}

impl<S: Service> Hash for MigrationChunk<S> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.shard, self.epoch, self.from, self.to, self.is_final, self.total_items).hash(state);
        (&self.start, &self.end, self.handoff.is_some(), self.checksum, &self.batch).hash(state);
    }
}

/// Compares hashes, so that a service's batches and handoffs need not implement `PartialEq`. The
/// hash omits the contents of the handoff, so chunks that differ only there are equal.
impl<S: Service> PartialEq for MigrationChunk<S> {
    fn eq(&self, other: &Self) -> bool {
        StableHasher::of(self) == StableHasher::of(other)
    }
}

/// The result of applying the chunk that makes the target serve a shard.
#[derive(Clone, Debug)]
pub struct InstalledShard<S: Service> {
    pub chunk: Rc<MigrationChunk<S>>,
    pub data: Rc<S::Shard>,
    /// Whether the target starts to serve the shard now. This is false only under the planted bug
    /// `ServeEarly`, with which the target starts before the data arrives.
    pub starts_serving: bool,
}

impl<S: Service> Hash for InstalledShard<S> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (&self.chunk, S::shard_digest(&self.data), self.starts_serving).hash(state);
    }
}

/// Compares hashes too. The data counts only as far as `Service::shard_digest` covers it.
impl<S: Service> PartialEq for InstalledShard<S> {
    fn eq(&self, other: &Self) -> bool {
        StableHasher::of(self) == StableHasher::of(other)
    }
}
