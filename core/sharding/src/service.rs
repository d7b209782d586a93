//! The interface between this crate and the data that a lab keeps in its shards.
//!
//! This crate replicates and moves shards without knowing what they hold. To move one, it calls
//! `next_batch` at the source and `ingest` at the target until the copy `is_caught_up`. Once the
//! source has stopped serving, it calls `handoff` there and `apply_handoff` at the target.
//!
//! For example, in a key-value store a batch is a list of keys with their values, and the cursor
//! says where the next list begins. The handoff holds the record of the requests already executed,
//! so that the target does not execute a client's retry a second time.
//!
//! The defaults of the methods from `continues_copy` on suit a copy whose chunks arrive strictly in
//! order. A lab overrides them for a strategy that also sends data outside that order, such as keys
//! that the target fetches on demand. The [crate documentation](crate) defines cursors, rounds and
//! handoffs.

use crate::app::{ApplyResult, ReplicaState};
use crate::chunk::MigrationChunk;
use crate::configuration::Configuration;
use crate::store::{GroupStore, IncomingShard, InstallResult};
use alloc::rc::Rc;
use core::fmt::Debug;
use core::hash::Hash;
use core::ops::ControlFlow;
use serde::Serialize;
use serde::de::DeserializeOwned;
use shardlab_raft::Index;

/// The part of a shard that follows a cursor.
#[derive(Clone, Debug)]
pub struct NextBatch<S: Service> {
    pub batch: S::Batch,
    /// The cursor after this batch.
    pub end: S::Cursor,
}

/// Defines a shard's contents, how they are copied, and the log commands that change them.
/// Implemented by a unit type. All functions must be deterministic, and all sizes are simulated.
pub trait Service: Clone + Debug + Default + Eq + Hash + 'static {
    type Shard: Clone + Debug + Default;
    /// The position of a copy; the default is its start. Valid on every replica of the source.
    type Cursor: Clone + Debug + Default + PartialEq + Hash;
    /// The data between two cursors.
    type Batch: Clone + Debug + Hash;
    /// State that is sent once, after the source has stopped serving, such as locks.
    type Handoff: Clone + Debug;
    /// Extra bookkeeping for a partial copy; `()` unless chunks are intercepted.
    type CopyState: Clone + Debug + Default;
    /// Replicated state outside of shards. Starts as the default in the controller group, and as
    /// `ServerConfig::initial_state` in data groups.
    type State: Clone + Debug + Default;
    type Command: Clone + Debug + PartialEq + Hash;
    /// The result of a command, which the handler turns into a response.
    type Output: Clone + Debug + PartialEq + Hash;

    /// Applies a committed command and returns `ApplyResult::Service` or `ApplyResult::NoOp`.
    fn apply(
        replica: &mut ReplicaState<Self>,
        index: Index,
        command: &Self::Command,
    ) -> ApplyResult<Self>;
    fn command_bytes(command: &Self::Command) -> u64;

    fn shard_bytes(shard: &Self::Shard) -> u64;
    /// A cheap hash that is equal on all replicas of a group.
    fn shard_digest(shard: &Self::Shard) -> u64;
    fn item_count(shard: &Self::Shard) -> u64;
    /// A hash of the data that batches carry. The target compares it before `apply_handoff`.
    fn checksum(shard: &Self::Shard) -> u64;

    /// About `max_bytes` of the data after `cursor`; `None` if the cursor is ahead of this replica.
    fn next_batch(
        shard: &Self::Shard,
        cursor: &Self::Cursor,
        max_bytes: u64,
    ) -> Option<NextBatch<Self>>;
    /// The rounds that count towards forcing a cutover, including any whose work was discarded.
    fn completed_rounds(cursor: &Self::Cursor) -> u32;
    /// Whether a copy that has reached `cursor` has everything in `shard`.
    fn is_caught_up(shard: &Self::Shard, cursor: &Self::Cursor) -> bool;
    /// Adds the next batch to a partial copy. A batch may also reset the copy.
    fn ingest(copy: &mut Self::Shard, batch: &Self::Batch, state: &Self::State);
    /// The target takes a chunk with an empty batch and no handoff for a mere request for its
    /// cursor, and does not advance. `next_batch` must therefore return an empty batch only when
    /// the copy is caught up, or the copy would stall.
    fn is_batch_empty(batch: &Self::Batch) -> bool;
    fn batch_bytes(batch: &Self::Batch) -> u64;
    /// The number of items that incur CPU cost.
    fn batch_items(batch: &Self::Batch) -> u64;

    fn handoff(shard: &Self::Shard) -> Self::Handoff;
    fn apply_handoff(copy: &mut Self::Shard, handoff: &Self::Handoff);

    /// Whether `copy`, to which `handoff` was just applied, matches the source. A mismatch restarts
    /// the copy.
    fn verify_handoff(_copy: &Self::Shard, _handoff: &Self::Handoff) -> bool {
        true
    }

    fn handoff_bytes(handoff: &Self::Handoff) -> u64;

    /// The name by which a scenario's `when` statement refers to this output.
    fn output_trigger(_: &Self::Output) -> Option<&'static str> {
        None
    }

    fn state_bytes(_: &Self::State) -> u64 {
        0
    }

    fn state_digest(_: &Self::State) -> u64 {
        0
    }

    /// Splits or merges shards as the group adopts `next`.
    fn on_adopt(_: &mut GroupStore<Self>, _next: &Configuration) {}

    /// The data to send once the source has stopped serving the shard.
    fn freeze(shard: &Rc<Self::Shard>, _: &Self::State) -> Rc<Self::Shard> {
        shard.clone()
    }

    /// Whether the chunk continues the copy without a gap.
    fn continues_copy(copy: &IncomingShard<Self>, chunk: &MigrationChunk<Self>) -> bool {
        copy.cursor == chunk.start
    }

    /// Whether the batch is independent of the cursor, and so gets no `ChunkAck`.
    fn is_out_of_band(_: &Self::Batch) -> bool {
        false
    }

    /// Returns `Break` with the result of `GroupStore::install` to handle a chunk specially.
    fn intercept_install(
        _: &mut GroupStore<Self>,
        _: &MigrationChunk<Self>,
    ) -> ControlFlow<Option<InstallResult<Self>>> {
        ControlFlow::Continue(())
    }

    /// Runs between `ingest` and checksum verification.
    fn after_ingest(_: &mut IncomingShard<Self>, _: &MigrationChunk<Self>) {}
}

/// Marks a service whose messages can be sent over a real network.
pub trait SerializableService:
    Service<
        Shard: Serialize + DeserializeOwned,
        Cursor: Serialize + DeserializeOwned,
        Batch: Serialize + DeserializeOwned,
        Handoff: Serialize + DeserializeOwned,
        CopyState: Serialize + DeserializeOwned,
        State: Serialize + DeserializeOwned,
        Command: Serialize + DeserializeOwned,
    >
{
}
