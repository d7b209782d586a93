//! The replicated state machine. The controller and the data groups share one command type so that
//! one Raft host can run both.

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
    Controller(u64, Rc<ControllerCommand>),
    Bootstrap(Rc<GroupBootstrap>),
    Client(Rc<ClientRequest>),
    /// Advances a group to the next configuration.
    Adopt(Rc<Configuration>),
    Install(Rc<MigrationChunk>),
    /// Deletes the source's copy of a migrated shard, identified by shard and epoch.
    Release(ShardId, u32),
    /// Commits the target to never accepting a cancelled migration.
    AbortIncoming(ShardId, u32),
    /// Lets the source retain the shard once the target has aborted.
    AbortOutgoing(ShardId, u32),
    /// Drops versions that are invisible to reads at or after the timestamp.
    CollectGarbage(MvccTimestamp),
}

tagged!(ShardCommand {
    0 InitController(a),
    1 Controller(a, b),
    2 Bootstrap(a),
    3 Client(a),
    4 Adopt(a),
    5 Install(a),
    6 Release(a, b),
    7 AbortIncoming(a, b),
    8 AbortOutgoing(a, b),
    9 CollectGarbage(a),
});

#[derive(Clone, Debug, PartialEq)]
pub enum ApplyResult {
    /// The command was a duplicate or stale.
    NoOp,
    Configured(Rc<Configuration>),
    Rejected(Rc<ControllerCommand>, ControllerError),
    Bootstrapped(Rc<GroupBootstrap>),
    Executed {
        shard: ShardId,
        /// The outcome came from the deduplication table.
        is_duplicate: bool,
        outcome: Outcome,
    },
    NotServed(ShardId),
    Adopted(Rc<ConfigTransition>),
    /// The target now serves the shard.
    Installed(Rc<InstalledShard>),
    /// A chunk was added to the target's copy.
    Copied(Rc<MigrationChunk>),
    /// The source deleted its copy. `was_serving` is true only under a planted bug.
    Released(Rc<OutgoingShard>, bool),
    IncomingAborted(ShardId, u32),
    /// The source retains the shard of a cancelled migration.
    OutgoingAborted(ShardId, u32, bool),
    /// Verification failed on this final chunk; the copy restarts.
    ChecksumMismatch(Rc<MigrationChunk>),
    Read(Rc<SnapshotRead>),
    /// MVCC garbage collection ran.
    Collected(MvccTimestamp, u64),
    TxnStep(Rc<TxnStepResult>),
    /// The request was blocked by this lock.
    Locked(Rc<TxnLock>),
}

tagged!(ApplyResult {
    0 NoOp,
    1 Configured(a),
    2 Rejected(a, b),
    3 Bootstrapped(a),
    4 Executed { shard, is_duplicate, outcome },
    5 NotServed(a),
    6 Adopted(a),
    7 Installed(a),
    8 Released(a, b),
    9 Copied(a),
    10 IncomingAborted(a, b),
    11 OutgoingAborted(a, b, c),
    12 ChecksumMismatch(a),
    13 Read(a),
    14 Collected(a, b),
    15 TxnStep(a),
    16 Locked(a),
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

    fn command_bytes(command: &ShardCommand) -> u64 {
        match command {
            ShardCommand::InitController(it) | ShardCommand::Adopt(it) => it.bytes(),
            ShardCommand::Controller(..) => 64,
            // Preloaded data is not charged to the log.
            ShardCommand::Bootstrap(it) => it.initial_config.bytes(),
            ShardCommand::Client(call) => 12 + call.bytes(),
            ShardCommand::Install(chunk) => 16 + chunk.bytes(),
            ShardCommand::Release(..)
            | ShardCommand::AbortIncoming(..)
            | ShardCommand::AbortOutgoing(..)
            | ShardCommand::CollectGarbage(_) => 8,
        }
    }

    fn state_bytes(state: &Rc<ReplicaState>) -> u64 {
        let configurations = state.controller.after(0).iter().map(|it| it.bytes());
        state.store.bytes() + configurations.sum::<u64>()
    }

    fn state_digest(state: &Rc<ReplicaState>) -> u64 {
        StableHasher::of(&(state.store.digest(), state.controller.after(0).len()))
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
        let configured = |order: &Rc<ControllerCommand>, result| match result {
            Ok(next) => ApplyResult::Configured(next),
            // Deferred, duplicate and stale automatic commands are not user errors.
            Err(
                ControllerError::GroupNotReady
                | ControllerError::Duplicate
                | ControllerError::StaleEpoch,
            ) => ApplyResult::NoOp,
            Err(error) => ApplyResult::Rejected(order.clone(), error),
        };
        match command {
            ShardCommand::InitController(first) => match controller.bootstrap(first) {
                Ok(first) => ApplyResult::Configured(first),
                Err(_) => ApplyResult::NoOp,
            },
            ShardCommand::Controller(number, order) => {
                configured(order, controller.execute(*number, order))
            }
            ShardCommand::Bootstrap(bootstrap) => match store.init(bootstrap) {
                true => ApplyResult::Bootstrapped(bootstrap.clone()),
                false => ApplyResult::NoOp,
            },
            ShardCommand::Client(call) => {
                let done =
                    match (&call.step, call.timestamp.filter(|_| call.operation.verb.is_read())) {
                        (Some(step), _) => store.step(call, step),
                        (None, Some(at)) => {
                            let read = store.read_at(call, at).map(Rc::new);
                            read.map_or_else(ApplyResult::NotServed, ApplyResult::Read)
                        }
                        (None, None) => to_apply_result(store.call(call)),
                    };
                store.check_read_locks(call, done)
            }
            ShardCommand::CollectGarbage(horizon) => {
                ApplyResult::Collected(*horizon, store.collect_garbage(*horizon))
            }
            ShardCommand::Adopt(next) => match store.adopt(next) {
                Some(adoption) => ApplyResult::Adopted(Rc::new(adoption)),
                None => ApplyResult::NoOp,
            },
            ShardCommand::Install(chunk) => match store.install(chunk) {
                Some(InstallResult::Installed(it)) => ApplyResult::Installed(Rc::new(it)),
                Some(InstallResult::Copied) => ApplyResult::Copied(chunk.clone()),
                Some(InstallResult::ChecksumMismatch) => {
                    ApplyResult::ChecksumMismatch(chunk.clone())
                }
                None => ApplyResult::NoOp,
            },
            ShardCommand::Release(shard, number) => match store.release(*shard, *number) {
                Some((outgoing, stops)) => ApplyResult::Released(outgoing, stops),
                None => ApplyResult::NoOp,
            },
            ShardCommand::AbortIncoming(shard, number) => {
                match store.abort_incoming(*shard, *number) {
                    true => ApplyResult::IncomingAborted(*shard, *number),
                    false => ApplyResult::NoOp,
                }
            }
            ShardCommand::AbortOutgoing(shard, number) => {
                match store.abort_outgoing(*shard, *number) {
                    Some(starts) => ApplyResult::OutgoingAborted(*shard, *number, starts),
                    None => ApplyResult::NoOp,
                }
            }
        }
    }
}

fn to_apply_result(result: Result<(ShardId, ExecResult), ShardId>) -> ApplyResult {
    match result {
        Ok((shard, ExecResult::Executed(outcome))) => {
            ApplyResult::Executed { shard, is_duplicate: false, outcome }
        }
        Ok((shard, ExecResult::Duplicate(outcome))) => {
            ApplyResult::Executed { shard, is_duplicate: true, outcome }
        }
        Ok((_, ExecResult::Stale)) => ApplyResult::NoOp,
        Ok((_, ExecResult::Locked(lock))) => ApplyResult::Locked(lock),
        Err(shard) => ApplyResult::NotServed(shard),
    }
}
