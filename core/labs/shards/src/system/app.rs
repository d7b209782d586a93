//! Plugs the key-value store into [`shardlab_sharding`], which replicates and moves its shards.
//!
//! [`KvService`] tells that crate how to apply a command and how to copy a shard. Most of its
//! methods only delegate to `ShardData` or to the `store` module. The [crate documentation](crate)
//! defines the terms.

use super::bugs::Bug;
use super::chunk::{CopyCursor, KvBatch, MigrationChunk, NextItems};
use super::data::{ClientRequest, ExecResult, HandoffState, MvccTimestamp, ShardData};
use super::store::{
    CopyState, Execution, GroupState, GroupStore, IncomingShard, InstallResult, SnapshotRead,
};
use crate::configuration::{Configuration, ShardId};
use alloc::rc::Rc;
use core::ops::ControlFlow;
use serde::{Deserialize, Serialize};
use shardlab_base::hash::{StableHasher, tagged};
use shardlab_raft::Index;
use shardlab_runtime::client::Outcome;
use shardlab_sharding::service::{NextBatch, SerializableService, Service};

/// The effect of a log entry in this lab.
pub type ApplyResult = shardlab_sharding::app::ApplyResult<KvService>;
/// The replicated state of one group in this lab.
pub type ReplicaState = shardlab_sharding::app::ReplicaState<KvService>;
/// A log entry in this lab.
pub type ShardCommand = shardlab_sharding::app::ShardCommand<KvService>;
/// The state machine that this lab's Raft groups replicate.
pub type ShardsApp = shardlab_sharding::app::ShardsApp<KvService>;

/// A log entry that reads or changes a group's keys.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum KvCommand {
    Client(Rc<ClientRequest>),
    /// Drops versions that are invisible to reads at or after the timestamp.
    CollectGarbage(MvccTimestamp),
}

tagged!(KvCommand {
    0 Client(payload),
    1 CollectGarbage(payload),
});

/// The result of a [`KvCommand`].
#[derive(Clone, Debug, PartialEq)]
pub enum KvOutput {
    Executed {
        shard: ShardId,
        /// The outcome came from the deduplication table.
        is_duplicate: bool,
        outcome: Outcome,
    },
    /// This group does not serve the request's shard.
    NotServed(ShardId),
    /// The result of a read at a given MVCC timestamp.
    SnapshotRead(Rc<SnapshotRead>),
    /// MVCC garbage collection ran.
    GarbageCollected { horizon: MvccTimestamp, dropped_versions: u64 },
}

tagged!(KvOutput {
    0 Executed { shard, is_duplicate, outcome },
    1 NotServed(payload),
    2 SnapshotRead(payload),
    3 GarbageCollected { horizon, dropped_versions },
});

/// The key-value store as a [`Service`]. Its state lives in each group's store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct KvService;

impl SerializableService for KvService {}

impl Service for KvService {
    type Shard = ShardData;
    type Cursor = CopyCursor;
    type Batch = KvBatch;
    type Handoff = HandoffState;
    type CopyState = CopyState;
    type State = GroupState;
    type Command = KvCommand;
    type Output = KvOutput;

    fn apply(replica: &mut ReplicaState, _: Index, command: &KvCommand) -> ApplyResult {
        let store = &mut replica.store;
        match command {
            KvCommand::Client(request) => {
                // A read with a timestamp is a snapshot read.
                if request.operation.kind.is_read()
                    && let Some(read_ts) = request.timestamp
                {
                    return ApplyResult::Service(match Self::read_at(store, request, read_ts) {
                        Ok(read) => KvOutput::SnapshotRead(Rc::new(read)),
                        Err(shard) => KvOutput::NotServed(shard),
                    });
                }
                to_apply_result(Self::execute(store, request))
            }
            KvCommand::CollectGarbage(horizon) => {
                ApplyResult::Service(KvOutput::GarbageCollected {
                    horizon: *horizon,
                    dropped_versions: Self::collect_garbage(store, *horizon),
                })
            }
        }
    }

    fn command_bytes(command: &KvCommand) -> u64 {
        /// A request's client ID and sequence number.
        const REQUEST_ID_BYTES: u64 = 12;
        const TIMESTAMP_BYTES: u64 = 8;
        match command {
            KvCommand::Client(request) => REQUEST_ID_BYTES + request.bytes(),
            KvCommand::CollectGarbage(_) => TIMESTAMP_BYTES,
        }
    }

    fn shard_bytes(shard: &ShardData) -> u64 {
        shard.bytes()
    }

    fn shard_digest(shard: &ShardData) -> u64 {
        shard.digest()
    }

    fn item_count(shard: &ShardData) -> u64 {
        shard.key_count()
    }

    fn checksum(shard: &ShardData) -> u64 {
        shard.versions_checksum()
    }

    fn next_batch(
        shard: &ShardData,
        cursor: &CopyCursor,
        max_bytes: u64,
    ) -> Option<NextBatch<Self>> {
        let NextItems { items, end } = shard.next_batch(cursor, max_bytes)?;
        Some(NextBatch { batch: KvBatch::new(items), end })
    }

    fn completed_rounds(cursor: &CopyCursor) -> u32 {
        cursor.round
    }

    fn is_caught_up(shard: &ShardData, cursor: &CopyCursor) -> bool {
        cursor.is_caught_up_with(shard)
    }

    fn ingest(copy: &mut ShardData, batch: &KvBatch, state: &GroupState) {
        copy.ingest(&batch.items, state.keeps_versions());
    }

    fn is_batch_empty(batch: &KvBatch) -> bool {
        batch.items.is_empty() && batch.client_states.is_none() && batch.requested_key.is_none()
    }

    fn batch_bytes(batch: &KvBatch) -> u64 {
        batch.bytes()
    }

    fn batch_items(batch: &KvBatch) -> u64 {
        batch.items.len() as u64
    }

    fn handoff(shard: &ShardData) -> HandoffState {
        shard.handoff_state()
    }

    fn apply_handoff(copy: &mut ShardData, handoff: &HandoffState) {
        copy.apply_handoff(handoff);
    }

    fn verify_handoff(copy: &ShardData, handoff: &HandoffState) -> bool {
        handoff.checksum.is_none_or(|expected| expected == copy.handoff_checksum())
    }

    fn handoff_bytes(handoff: &HandoffState) -> u64 {
        handoff.bytes()
    }

    fn state_digest(state: &GroupState) -> u64 {
        StableHasher::of(&state.bugs)
    }

    fn on_adopt(store: &mut GroupStore, next: &Configuration) {
        Self::apply_split_or_merge(store, next);
    }

    fn continues_copy(copy: &IncomingShard, chunk: &MigrationChunk) -> bool {
        Self::accepts(copy, chunk)
    }

    fn is_out_of_band(batch: &KvBatch) -> bool {
        batch.is_dual_write || batch.requested_key.is_some()
    }

    /// Diverts the chunks that the shared protocol cannot apply: dual writes, fetched keys, batches
    /// of deduplication entries, and any chunk for a shard that is already served.
    fn intercept_install(
        store: &mut GroupStore,
        chunk: &MigrationChunk,
    ) -> ControlFlow<Option<InstallResult>> {
        let is_special = Self::is_out_of_band(&chunk.batch)
            || chunk.batch.client_states.is_some()
            || Self::is_fetching(store, chunk);
        if is_special {
            ControlFlow::Break(Self::install_special(store, chunk))
        } else {
            ControlFlow::Continue(())
        }
    }

    fn after_ingest(copy: &mut IncomingShard, chunk: &MigrationChunk) {
        if let Some(handoff) = &chunk.handoff {
            // The source may have garbage-collected versions after sending them. Adopt its GC
            // horizon (part of `read_window`) to drop them here too, or the checksums would differ.
            copy.data.advance_read_window(handoff.read_window);
        }
        // Skip the versions that have already arrived as dual writes.
        Self::advance_cursor(copy);
    }

    fn freeze(shard: &Rc<ShardData>, state: &GroupState) -> Rc<ShardData> {
        // Planted bugs omit the deduplication table, old versions or the highest read timestamp.
        // If several of them are switched on, only the first takes effect.
        if state.bugs.contains(Bug::LoseDedup) {
            Rc::new(shard.without_dedup())
        } else if state.bugs.contains(Bug::LoseVersions) {
            Rc::new(shard.without_history())
        } else if state.bugs.contains(Bug::LoseReadTimestamp) {
            Rc::new(shard.without_read_ts())
        } else {
            shard.clone()
        }
    }
}

/// `Err` holds a shard that this group does not serve.
fn to_apply_result(execution: Result<Execution, ShardId>) -> ApplyResult {
    let Execution { shard, result } = match execution {
        Ok(execution) => execution,
        Err(shard) => return ApplyResult::Service(KvOutput::NotServed(shard)),
    };
    let is_duplicate = matches!(result, ExecResult::Duplicate(_));
    match result {
        ExecResult::Executed(outcome) | ExecResult::Duplicate(outcome) => {
            ApplyResult::Service(KvOutput::Executed { shard, is_duplicate, outcome })
        }
        // The client has since issued a later request.
        ExecResult::Stale => ApplyResult::NoOp,
    }
}
