//! The replicated state machine: SQL shards in the data groups, and metadata in the controller
//! group.
//!
//! `shardlab_sharding` replicates and migrates shards without knowing their contents.
//! [`SqlService`] tells it how to apply a log entry to a `ShardStore`, and how to copy a store to
//! another group: in batches of rows while the shard keeps serving, followed by a *handoff* of its
//! locks and open transactions once it is frozen.
//!
//! To *close* a timestamp on a shard is to promise that all later commits there exceed it. This
//! keeps snapshots stable. Reads bypass the log, so if the leader has served a read at timestamp
//! 10, the other replicas do not know that a commit at 9 would change its result. Each command
//! therefore carries a timestamp, here at least 10, which every replica closes before it applies
//! the command.
//!
//! **Invariant:** applying an entry is deterministic. Whatever only the leader knows, such as the
//! latest timestamp, is written into the command.

use crate::system::message::ShardCall;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::hash::StableHasher;
use shardlab_raft::Index;
use shardlab_sharding::Service;
use shardlab_sharding::app::{ApplyResult, ReplicaState};
use shardlab_sharding::catch_up::CopyStep;
use shardlab_sharding::configuration::ShardId;
use shardlab_sharding::service::NextBatch;
use shardlab_sharding::store::GroupStore;
use shardlab_sql::metadata::Metadata;
use shardlab_sql::shard::{
    AppliedCommand, Effects, ShardRequest, ShardResponse, ShardStore, TransferBatch,
    TransferCursor, TxnState,
};
use shardlab_sql::txn::{GcHorizon, Outcome, Timestamp};

/// The simulated log size of a command without rows.
const COMMAND_BYTES: u64 = 64;
const TABLE_DEFINITION_BYTES: u64 = 256;

/// The SQL implementation of `shardlab_sharding`'s `Service`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct SqlService;

/// A group's replicated state apart from its shards.
#[derive(Clone, Debug, Default)]
pub struct GroupState {
    /// The catalog and the rest of the metadata service's durable state. It is `None` in data
    /// groups, and until the first change.
    pub metadata: Option<Rc<Metadata>>,
    /// Enables `Bug::MoveDropsLocks`.
    pub(crate) move_drops_locks: bool,
}

/// An entry of a group's Raft log.
#[derive(Clone, Debug)]
pub enum LogCommand {
    /// A request that changes a shard.
    Shard {
        call: Rc<ShardCall>,
        /// The highest timestamp that the leader had seen, in reads too. It is closed first, so
        /// that the call cannot commit below a snapshot that has been read.
        floor: Timestamp,
    },
    /// Periodic work on the group's shards.
    Maintain {
        /// Closed on every shard, so that followers can serve recent snapshots of idle shards too.
        closed: Timestamp,
        /// Determines which old row versions no transaction or change feed can still need.
        horizon: Rc<GcHorizon>,
        /// The shards from which those versions are removed.
        shards: Rc<[ShardId]>,
    },
    /// Replaces the metadata in the controller group.
    SetMetadata(Rc<Metadata>),
    /// Unpins the records of the commits that all participants have applied.
    Settle {
        /// Closed on every shard, so that the resolved timestamps of idle shards advance too.
        closed: Timestamp,
        below: Timestamp,
    },
}

/// The result of applying a [`LogCommand`]. Both `Maintain` and `Settle` give `Maintained`.
#[derive(Clone, Debug)]
pub enum LogOutput {
    Shard(Rc<AppliedCall>),
    Maintained { collected_versions: u64 },
    Metadata(Rc<Metadata>),
}

/// A shard call that has been applied, with its answer and its effects on the shard.
#[derive(Clone, Debug)]
pub struct AppliedCall {
    pub call: Rc<ShardCall>,
    pub response: ShardResponse,
    pub effects: Effects,
}

/// These hashes feed the trace hash, which must be cheap to compute. A revision therefore stands
/// for its metadata. The tags are written by hand because `tagged!` hashes whole fields.
impl Hash for LogCommand {
    fn hash<H: Hasher>(&self, state: &mut H) {
        match self {
            Self::Shard { call, floor } => (0_u8, call, floor).hash(state),
            Self::Maintain { closed, horizon, shards } => {
                (1_u8, closed, horizon, shards).hash(state);
            }
            Self::Settle { closed, below } => (3_u8, closed, below).hash(state),
            Self::SetMetadata(metadata) => (2_u8, metadata.revision).hash(state),
        }
    }
}

/// Hashes a summary that omits the response and the contents of the changes.
impl Hash for LogOutput {
    fn hash<H: Hasher>(&self, state: &mut H) {
        match self {
            Self::Shard(applied) => {
                (0_u8, applied.call.id, applied.effects.ended, applied.effects.changes.len())
                    .hash(state);
            }
            Self::Maintained { collected_versions } => (1_u8, collected_versions).hash(state),
            Self::Metadata(metadata) => (2_u8, metadata.revision).hash(state),
        }
    }
}

/// `Service` requires equality, but the requests and plans inside cannot be compared, so this
/// compares the hashes above. **Commands that differ only in what the hash omits are equal.**
impl PartialEq for LogCommand {
    fn eq(&self, other: &Self) -> bool {
        StableHasher::of(self) == StableHasher::of(other)
    }
}

/// Compares only the hashed summaries. **Outputs with different responses can be equal,** so a
/// check that replicas agree must compare the responses or the shards' digests itself.
impl PartialEq for LogOutput {
    fn eq(&self, other: &Self) -> bool {
        StableHasher::of(self) == StableHasher::of(other)
    }
}

/// Applies a call to its shard, or returns `None` if the entry must have no effect.
///
/// The leader checked the call when it proposed it, but entries ahead of it in the log may since
/// have moved the shard away, or made the call wait for another transaction. Applying cannot block,
/// so every replica skips the entry, and the leader handles the call anew.
fn apply_call(
    store: &mut GroupStore<SqlService>,
    call: &Rc<ShardCall>,
    floor: Timestamp,
) -> Option<LogOutput> {
    let shard = store
        .served_shard_mut(call.shard)
        .filter(|shard| !shard.must_wait(&call.context, &call.request))?;
    shard.close(floor);
    let AppliedCommand { response, effects } = shard.apply(&call.context, &call.request);
    Some(LogOutput::Shard(Rc::new(AppliedCall { call: Rc::clone(call), response, effects })))
}

fn maintain(
    store: &mut GroupStore<SqlService>,
    closed: Timestamp,
    horizon: &GcHorizon,
    shards: &[ShardId],
) -> LogOutput {
    let mut collected_versions = 0;
    for id in store.served().collect::<Vec<_>>() {
        let Some(shard) = store.served_shard_mut(id) else { continue };
        shard.close(closed);
        if shards.contains(&id) {
            collected_versions += shard.collect_garbage(horizon);
        }
    }
    LogOutput::Maintained { collected_versions }
}

fn settle(store: &mut GroupStore<SqlService>, closed: Timestamp, below: Timestamp) -> LogOutput {
    for id in store.served().collect::<Vec<_>>() {
        let Some(shard) = store.served_shard_mut(id) else { continue };
        shard.close(closed);
        shard.unpin_settled_records(below);
    }
    LogOutput::Maintained { collected_versions: 0 }
}

/// The transactions of a shard that moves, which the target gets with the final chunk.
#[derive(Clone, Debug)]
pub struct Handoff {
    state: TxnState,
    /// The part of the state's size that no earlier chunk has carried.
    unsent_bytes: u64,
}

/// Like `CopyStep::scan`, but divides a handoff that exceeds `max_bytes` among several chunks. As
/// one log entry, it would hold up the target's heartbeats until its followers held an election.
pub(crate) fn copy_step(
    shard: &ShardStore,
    cursor: &TransferCursor,
    source_stopped: bool,
    max_bytes: u64,
) -> Option<CopyStep<SqlService>> {
    let mut step = CopyStep::<SqlService>::scan(shard, cursor, source_stopped, max_bytes)?;
    if let Some(handoff) = step.handoff.as_mut().map(Rc::make_mut) {
        handoff.unsent_bytes = handoff.unsent_bytes.saturating_sub(cursor.sent_state_bytes);
        if handoff.unsent_bytes > max_bytes {
            step.batch.state_bytes = max_bytes;
            step.end.sent_state_bytes += max_bytes;
            (step.handoff, step.is_final) = (None, false);
        }
    }
    Some(step)
}

impl Service for SqlService {
    type Shard = ShardStore;
    type Cursor = TransferCursor;
    type Batch = TransferBatch;
    type Handoff = Handoff;
    type CopyState = ();
    type State = GroupState;
    type Command = LogCommand;
    type Output = LogOutput;

    fn apply(
        replica: &mut ReplicaState<Self>,
        _: Index,
        command: &LogCommand,
    ) -> ApplyResult<Self> {
        let store = &mut replica.store;
        let output = match command {
            LogCommand::Shard { call, floor } => apply_call(store, call, *floor),
            LogCommand::Maintain { closed, horizon, shards } => {
                Some(maintain(store, *closed, horizon, shards))
            }
            LogCommand::Settle { closed, below } => Some(settle(store, *closed, *below)),
            LogCommand::SetMetadata(metadata) => {
                store.state.metadata = Some(Rc::clone(metadata));
                Some(LogOutput::Metadata(Rc::clone(metadata)))
            }
        };
        output.map_or(ApplyResult::NoOp, ApplyResult::Service)
    }

    fn command_bytes(command: &LogCommand) -> u64 {
        COMMAND_BYTES
            + match command {
                LogCommand::Shard { call, .. } => call.size.bytes,
                LogCommand::Maintain { .. } | LogCommand::Settle { .. } => 0,
                LogCommand::SetMetadata(metadata) => {
                    TABLE_DEFINITION_BYTES * metadata.catalog.tables.len() as u64
                }
            }
    }

    fn state_digest(state: &GroupState) -> u64 {
        state.metadata.as_ref().map_or(0, |metadata| metadata.revision)
    }

    fn shard_bytes(shard: &ShardStore) -> u64 {
        shard.bytes()
    }

    fn shard_digest(shard: &ShardStore) -> u64 {
        shard.digest()
    }

    fn item_count(shard: &ShardStore) -> u64 {
        shard.row_count()
    }

    fn checksum(shard: &ShardStore) -> u64 {
        shard.checksum()
    }

    fn next_batch(
        shard: &ShardStore,
        cursor: &TransferCursor,
        max_bytes: u64,
    ) -> Option<NextBatch<Self>> {
        let step = shard.next_transfer_batch(cursor, max_bytes)?;
        Some(NextBatch { batch: step.batch, end: step.cursor })
    }

    fn completed_rounds(cursor: &TransferCursor) -> u32 {
        cursor.spent_rounds()
    }

    fn is_caught_up(shard: &ShardStore, cursor: &TransferCursor) -> bool {
        shard.is_transferred(cursor)
    }

    fn ingest(copy: &mut ShardStore, batch: &TransferBatch, _: &GroupState) {
        copy.ingest(batch);
    }

    fn is_batch_empty(batch: &TransferBatch) -> bool {
        batch.is_empty()
    }

    fn batch_bytes(batch: &TransferBatch) -> u64 {
        batch.bytes()
    }

    fn batch_items(batch: &TransferBatch) -> u64 {
        (batch.row_count() + batch.change_count()) as u64
    }

    fn freeze(shard: &Rc<ShardStore>, state: &GroupState) -> Rc<ShardStore> {
        let mut frozen = Rc::clone(shard);
        // Planted bug `MoveDropsLocks`: the shard's new owner does not learn of its locks.
        if state.move_drops_locks {
            Rc::make_mut(&mut frozen).set_txn_state(shard.txn_state().clone().without_locks());
        }
        frozen
    }

    fn handoff(shard: &ShardStore) -> Handoff {
        Handoff { state: shard.txn_state().clone(), unsent_bytes: shard.txn_state().bytes() }
    }

    fn apply_handoff(copy: &mut ShardStore, handoff: &Handoff) {
        copy.set_txn_state(handoff.state.clone());
    }

    fn handoff_bytes(handoff: &Handoff) -> u64 {
        handoff.unsent_bytes
    }

    fn output_trigger(output: &LogOutput) -> Option<&'static str> {
        let LogOutput::Shard(applied) = output else { return None };
        // A shard refuses to prepare a transaction that it has rolled back, for example.
        let is_accepted = matches!(applied.response, ShardResponse::Receipt(_));
        match (&applied.call.request, applied.effects.ended) {
            (ShardRequest::Prepare, _) if is_accepted => Some("shard-prepared"),
            (ShardRequest::Commit { one_phase: false, .. }, Some(Outcome::Committed(_))) => {
                Some("commit-recorded")
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::system::message::CallId;
    use shardlab_sql::Dialect;
    use shardlab_sql::parse::parse;

    #[test]
    fn a_refused_prepare_triggers_nothing() {
        let trigger = |response| {
            let call = Rc::new(ShardCall {
                id: CallId::default(),
                shard: ShardId(0),
                context: Rc::default(),
                request: ShardRequest::Prepare,
                size: ShardRequest::Prepare.size(),
                time_limit: None,
                is_new_work: false,
                is_setup: false,
            });
            let applied = AppliedCall { call, response, effects: Effects::default() };
            SqlService::output_trigger(&LogOutput::Shard(Rc::new(applied)))
        };
        let any_error = parse("(", Dialect::Postgres).unwrap_err();
        assert_eq!(trigger(ShardResponse::Receipt(Rc::default())), Some("shard-prepared"));
        assert_eq!(trigger(ShardResponse::Failed(any_error)), None);
    }
}
