//! The replicated state machine. The controller and the data groups share one command type so that
//! one Raft host can run both.
//!
//! The controller assigns shards to data groups in configurations numbered by *epoch*. A migration
//! copies a shard from a *source* group to a *target* group. `tagged!` implements `Hash` with fixed
//! variant numbers, which keeps trace hashes stable.

use super::chunk::{InstalledShard, MigrationChunk};
use super::configuration::{Configuration, ShardId};
use super::controller::{Controller, ControllerCommand, ControllerError};
use super::data::{ClientRequest, ExecResult, MvccTimestamp, TxnLock};
use super::store::{
    ConfigTransition, GroupBootstrap, GroupStore, InstallResult, OutgoingShard, SnapshotRead,
    TxnStepResult,
};
use alloc::rc::Rc;
use serde::{Deserialize, Serialize};
use shardlab_base::hash::{StableHasher, tagged};
use shardlab_raft::{App, Index, Payload};
use shardlab_runtime::client::Outcome;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum ShardCommand {
    InitController(Rc<Configuration>),
    /// A controller command and its unique ID.
    Controller {
        id: u64,
        command: Rc<ControllerCommand>,
    },
    /// Gives a data group its first configuration and its preloaded shards.
    Bootstrap(Rc<GroupBootstrap>),
    Client(Rc<ClientRequest>),
    /// Advances a group to the next configuration.
    Adopt(Rc<Configuration>),
    /// Adds a chunk to the target's copy of a migrating shard.
    Install(Rc<MigrationChunk>),
    /// Deletes the source's copy of a migrated shard, identified by shard and epoch.
    Release {
        shard: ShardId,
        epoch: u32,
    },
    /// Commits the target to never accepting a cancelled migration.
    AbortIncoming {
        shard: ShardId,
        epoch: u32,
    },
    /// Lets the source retain the shard once the target has aborted.
    AbortOutgoing {
        shard: ShardId,
        epoch: u32,
    },
    /// Drops versions that are invisible to reads at or after the timestamp.
    CollectGarbage(MvccTimestamp),
}

tagged!(ShardCommand {
    0 InitController(payload),
    1 Controller { id, command },
    2 Bootstrap(payload),
    3 Client(payload),
    4 Adopt(payload),
    5 Install(payload),
    6 Release { shard, epoch },
    7 AbortIncoming { shard, epoch },
    8 AbortOutgoing { shard, epoch },
    9 CollectGarbage(payload),
});

#[derive(Clone, Debug, PartialEq)]
pub enum ApplyResult {
    /// The command was a duplicate or stale.
    NoOp,
    /// The controller created this configuration.
    Configured(Rc<Configuration>),
    Rejected(Rc<ControllerCommand>, ControllerError),
    Bootstrapped(Rc<GroupBootstrap>),
    Executed {
        shard: ShardId,
        /// The outcome came from the deduplication table.
        is_duplicate: bool,
        outcome: Outcome,
    },
    /// This group does not serve the request's shard.
    NotServed(ShardId),
    Adopted(Rc<ConfigTransition>),
    /// The target now serves the shard.
    Installed(Rc<InstalledShard>),
    /// A chunk was added to the target's copy.
    Copied(Rc<MigrationChunk>),
    /// The source deleted its copy. It should have stopped serving the shard by then, so
    /// `was_serving` is true only under a deliberately planted bug.
    Released {
        outgoing: Rc<OutgoingShard>,
        was_serving: bool,
    },
    IncomingAborted {
        shard: ShardId,
        epoch: u32,
    },
    /// The source retains the shard of a cancelled migration.
    OutgoingAborted {
        shard: ShardId,
        epoch: u32,
        /// False if the source had not yet stopped serving the shard.
        resumes_serving: bool,
    },
    /// Verification failed on this final chunk; the copy restarts.
    ChecksumMismatch(Rc<MigrationChunk>),
    /// The result of a read at a given MVCC timestamp.
    SnapshotRead(Rc<SnapshotRead>),
    /// MVCC garbage collection ran.
    GarbageCollected {
        horizon: MvccTimestamp,
        dropped_versions: u64,
    },
    /// A step of a cross-shard transaction was applied.
    TxnStep(Rc<TxnStepResult>),
    /// The request was blocked by this lock.
    BlockedByLock(Rc<TxnLock>),
}

tagged!(ApplyResult {
    0 NoOp,
    1 Configured(payload),
    2 Rejected(a, b),
    3 Bootstrapped(payload),
    4 Executed { shard, is_duplicate, outcome },
    5 NotServed(payload),
    6 Adopted(payload),
    7 Installed(payload),
    8 Released { outgoing, was_serving },
    9 Copied(payload),
    10 IncomingAborted { shard, epoch },
    11 OutgoingAborted { shard, epoch, resumes_serving },
    12 ChecksumMismatch(payload),
    13 SnapshotRead(payload),
    14 GarbageCollected { horizon, dropped_versions },
    15 TxnStep(payload),
    16 BlockedByLock(payload),
});

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ReplicaState {
    /// Empty in data groups.
    pub controller: Controller,
    /// Empty in the controller group.
    pub store: GroupStore,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct ShardsApp;

impl Payload for ShardsApp {
    type Command = ShardCommand;
    type State = Rc<ReplicaState>;

    /// Simulated size in the log. The constants stand for fixed-size fields.
    fn command_bytes(command: &ShardCommand) -> u64 {
        match command {
            ShardCommand::InitController(config) | ShardCommand::Adopt(config) => config.bytes(),
            ShardCommand::Controller { .. } => 64,
            // Preloaded data is not charged to the log.
            ShardCommand::Bootstrap(bootstrap) => bootstrap.initial_config.bytes(),
            ShardCommand::Client(request) => 12 + request.bytes(),
            ShardCommand::Install(chunk) => 16 + chunk.bytes(),
            ShardCommand::Release { .. }
            | ShardCommand::AbortIncoming { .. }
            | ShardCommand::AbortOutgoing { .. }
            | ShardCommand::CollectGarbage(_) => 8,
        }
    }

    fn state_bytes(state: &Rc<ReplicaState>) -> u64 {
        // Epochs start at 1, so these are all the configurations.
        let configurations = state.controller.configs_after(0).iter().map(|it| it.bytes());
        state.store.bytes() + configurations.sum::<u64>()
    }

    fn state_digest(state: &Rc<ReplicaState>) -> u64 {
        StableHasher::of(&(state.store.digest(), state.controller.configs_after(0).len()))
    }
}

impl App for ShardsApp {
    type Output = ApplyResult;
    type Options = ();

    fn initial_state() -> Rc<ReplicaState> {
        Rc::default()
    }

    fn apply(
        state: &mut Rc<ReplicaState>,
        _: Index,
        command: &ShardCommand,
        (): &(),
    ) -> ApplyResult {
        let ReplicaState { controller, store } = Rc::make_mut(state);
        let to_controller_result = |command: &Rc<ControllerCommand>, result| match result {
            Ok(next) => ApplyResult::Configured(next),
            // These are not reported as rejections. In order: the command must wait until a joining
            // group has a leader; it has already run; it was planned for an outdated configuration.
            Err(
                ControllerError::GroupNotReady
                | ControllerError::Duplicate
                | ControllerError::StaleEpoch,
            ) => ApplyResult::NoOp,
            Err(error) => ApplyResult::Rejected(command.clone(), error),
        };
        match command {
            ShardCommand::InitController(initial_config) => {
                match controller.bootstrap(initial_config) {
                    Ok(initial_config) => ApplyResult::Configured(initial_config),
                    Err(_) => ApplyResult::NoOp,
                }
            }
            ShardCommand::Controller { id, command } => {
                to_controller_result(command, controller.execute(*id, command))
            }
            ShardCommand::Bootstrap(bootstrap) => match store.init(bootstrap) {
                true => ApplyResult::Bootstrapped(bootstrap.clone()),
                false => ApplyResult::NoOp,
            },
            ShardCommand::Client(request) => {
                // `step` is set if the request is part of a cross-shard transaction.
                let result = match (
                    &request.step,
                    request.timestamp.filter(|_| request.operation.kind.is_read()),
                ) {
                    (Some(step), _) => store.apply_txn_step(request, step),
                    (None, Some(read_ts)) => {
                        let read = store.read_at(request, read_ts).map(Rc::new);
                        read.map_or_else(ApplyResult::NotServed, ApplyResult::SnapshotRead)
                    }
                    (None, None) => to_apply_result(store.execute(request)),
                };
                // A scan or snapshot read that covers a transaction's lock becomes `BlockedByLock`.
                store.check_read_locks(request, result)
            }
            ShardCommand::CollectGarbage(horizon) => ApplyResult::GarbageCollected {
                horizon: *horizon,
                dropped_versions: store.collect_garbage(*horizon),
            },
            ShardCommand::Adopt(next) => match store.adopt(next) {
                Some(transition) => ApplyResult::Adopted(Rc::new(transition)),
                None => ApplyResult::NoOp,
            },
            ShardCommand::Install(chunk) => match store.install(chunk) {
                Some(InstallResult::Installed(installed)) => {
                    ApplyResult::Installed(Rc::new(installed))
                }
                Some(InstallResult::Copied) => ApplyResult::Copied(chunk.clone()),
                Some(InstallResult::ChecksumMismatch) => {
                    ApplyResult::ChecksumMismatch(chunk.clone())
                }
                None => ApplyResult::NoOp,
            },
            ShardCommand::Release { shard, epoch } => match store.delete_outgoing(*shard, *epoch) {
                Some((outgoing, was_serving)) => ApplyResult::Released { outgoing, was_serving },
                None => ApplyResult::NoOp,
            },
            ShardCommand::AbortIncoming { shard, epoch } => {
                match store.abort_incoming(*shard, *epoch) {
                    true => ApplyResult::IncomingAborted { shard: *shard, epoch: *epoch },
                    false => ApplyResult::NoOp,
                }
            }
            ShardCommand::AbortOutgoing { shard, epoch } => {
                match store.abort_outgoing(*shard, *epoch) {
                    Some(resumes_serving) => ApplyResult::OutgoingAborted {
                        shard: *shard,
                        epoch: *epoch,
                        resumes_serving,
                    },
                    None => ApplyResult::NoOp,
                }
            }
        }
    }
}

/// `Err` holds a shard that this group does not serve.
fn to_apply_result(result: Result<(ShardId, ExecResult), ShardId>) -> ApplyResult {
    match result {
        Ok((shard, ExecResult::Executed(outcome))) => {
            ApplyResult::Executed { shard, is_duplicate: false, outcome }
        }
        Ok((shard, ExecResult::Duplicate(outcome))) => {
            ApplyResult::Executed { shard, is_duplicate: true, outcome }
        }
        // The client has since issued a later request.
        Ok((_, ExecResult::Stale)) => ApplyResult::NoOp,
        Ok((_, ExecResult::BlockedByLock(lock))) => ApplyResult::BlockedByLock(lock),
        Err(shard) => ApplyResult::NotServed(shard),
    }
}
