//! The state machine that Raft replicates: its commands, their results and the function that
//! applies them.
//!
//! The controller and the data groups share one command type, so that one Raft host can run both.
//! [`ShardsApp`] only dispatches each command to the controller, the group's store or the lab's
//! service. For example, moving a shard puts `Controller` into the controller's log, `Adopt` into
//! the logs of both groups, one `Install` per chunk into the target's, and `Release` into the
//! source's.
//!
//! A leader cannot know whether an earlier proposal will commit, so it may propose a command again.
//! The commands of this crate therefore check the state first, and yield `NoOp` if they are out of
//! date. A lab must detect duplicates of its own `Service` commands itself.
//!
//! The [crate documentation](crate) defines epochs, sources and targets.

use crate::chunk::{InstalledShard, MigrationChunk};
use crate::configuration::{Configuration, ShardId};
use crate::controller::{Controller, ControllerCommand, ControllerError};
use crate::service::{SerializableService, Service};
use crate::store::{
    ConfigTransition, DeletedShard, GroupBootstrap, GroupStore, InstallResult, OutgoingShard,
};
use alloc::rc::Rc;
use core::marker::PhantomData;
use serde::{Deserialize, Serialize};
use shardlab_base::hash::{StableHasher, tagged};
use shardlab_raft::{App, Index, Payload};

/// An entry in the log of the controller or of a data group.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound = "S: SerializableService")]
pub enum ShardCommand<S: Service> {
    /// Gives the controller its first configuration.
    InitController(Rc<Configuration>),
    /// A controller command and its unique ID.
    Controller { id: u64, command: Rc<ControllerCommand> },
    /// Gives a data group its first configuration and its preloaded shards.
    Bootstrap(Rc<GroupBootstrap<S>>),
    /// Advances a group to the next configuration.
    Adopt(Rc<Configuration>),
    /// Adds a chunk to the target's copy of a migrating shard.
    Install(Rc<MigrationChunk<S>>),
    /// Deletes the source's copy of a migrated shard, identified by shard and epoch.
    Release { shard: ShardId, epoch: u32 },
    /// Commits the target to never accepting a cancelled migration.
    AbortIncoming { shard: ShardId, epoch: u32 },
    /// Lets the source retain the shard once the target has aborted.
    AbortOutgoing { shard: ShardId, epoch: u32 },
    /// A command of the lab, such as a client's write.
    Service(S::Command),
    /// Announces a new base epoch. The controller discards the earlier configurations, and a data
    /// group forgets the migrations that were aborted up to it.
    Compact(u32),
    /// Advances a group that owns nothing to the base, past the discarded configurations.
    SkipTo(Rc<Configuration>),
}

tagged!(ShardCommand<S> where S: Service {
    0 InitController(payload),
    1 Controller { id, command },
    2 Bootstrap(payload),
    3 Adopt(payload),
    4 Install(payload),
    5 Release { shard, epoch },
    6 AbortIncoming { shard, epoch },
    7 AbortOutgoing { shard, epoch },
    8 Service(payload),
    9 Compact(payload),
    10 SkipTo(payload),
});

/// The effect of applying a [`ShardCommand`].
#[derive(Clone, Debug, PartialEq)]
pub enum ApplyResult<S: Service> {
    /// The command was a duplicate or stale, or only discarded old records.
    NoOp,
    /// The controller created this configuration.
    Configured(Rc<Configuration>),
    /// The controller refused this command.
    Rejected(Rc<ControllerCommand>, ControllerError),
    Bootstrapped(Rc<GroupBootstrap<S>>),
    Adopted(Rc<ConfigTransition>),
    /// The target now serves the shard.
    Installed(Rc<InstalledShard<S>>),
    /// A chunk was added to the target's copy.
    Copied(Rc<MigrationChunk<S>>),
    /// The source deleted its copy. It should have stopped serving the shard by then, so
    /// `was_serving` is true only under a deliberately planted bug.
    Released {
        outgoing: Rc<OutgoingShard<S>>,
        was_serving: bool,
    },
    /// The target will never accept the shard of a cancelled migration.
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
    ChecksumMismatch(Rc<MigrationChunk<S>>),
    Service(S::Output),
}

tagged!(ApplyResult<S> where S: Service {
    0 NoOp,
    1 Configured(payload),
    2 Rejected(a, b),
    3 Bootstrapped(payload),
    4 Adopted(payload),
    5 Installed(payload),
    6 Released { outgoing, was_serving },
    7 Copied(payload),
    8 IncomingAborted { shard, epoch },
    9 OutgoingAborted { shard, epoch, resumes_serving },
    10 ChecksumMismatch(payload),
    11 Service(payload),
});

/// The replicated state of one group.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(bound = "S: SerializableService")]
pub struct ReplicaState<S: Service> {
    /// Empty in data groups.
    pub controller: Controller,
    /// Holds only `Service::State` in the controller group.
    pub store: GroupStore<S>,
}

/// The Raft application for the service `S`. It has no state of its own.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct ShardsApp<S>(PhantomData<S>);

impl<S: Service> Payload for ShardsApp<S> {
    type Command = ShardCommand<S>;
    type State = Rc<ReplicaState<S>>;

    /// Simulated size in the log. The constants stand for fixed-size fields.
    fn command_bytes(command: &ShardCommand<S>) -> u64 {
        match command {
            ShardCommand::Service(command) => S::command_bytes(command),
            ShardCommand::InitController(config)
            | ShardCommand::Adopt(config)
            | ShardCommand::SkipTo(config) => config.bytes(),
            ShardCommand::Controller { .. } => 64,
            // Preloaded data is not charged to the log.
            ShardCommand::Bootstrap(bootstrap) => bootstrap.initial_config.bytes(),
            ShardCommand::Install(chunk) => 16 + chunk.bytes(),
            ShardCommand::Release { .. }
            | ShardCommand::Compact(_)
            | ShardCommand::AbortIncoming { .. }
            | ShardCommand::AbortOutgoing { .. } => 8,
        }
    }

    fn state_bytes(state: &Rc<ReplicaState<S>>) -> u64 {
        let history = state.controller.history();
        let configurations = history.retained().iter().map(|config| config.bytes());
        state.store.bytes() + history.summary().bytes() + configurations.sum::<u64>()
    }

    fn state_digest(state: &Rc<ReplicaState<S>>) -> u64 {
        StableHasher::of(&(
            state.store.digest(),
            state.controller.history().latest_epoch() as usize,
        ))
    }
}

fn execute_controller_command<S: Service>(
    controller: &mut Controller,
    id: u64,
    command: &Rc<ControllerCommand>,
) -> ApplyResult<S> {
    match controller.execute(id, command) {
        Ok(next) => ApplyResult::Configured(next),
        // These errors are routine, so they are not reported as rejections. The command must wait
        // until a joining group has a leader, has already run, or was planned for an outdated
        // configuration.
        Err(
            ControllerError::GroupNotReady
            | ControllerError::Duplicate
            | ControllerError::StaleEpoch,
        ) => ApplyResult::NoOp,
        Err(error) => ApplyResult::Rejected(command.clone(), error),
    }
}

impl<S: Service> App for ShardsApp<S> {
    type Output = ApplyResult<S>;
    type Options = ();

    fn initial_state() -> Rc<ReplicaState<S>> {
        Rc::default()
    }

    fn apply(
        state: &mut Rc<ReplicaState<S>>,
        index: Index,
        command: &ShardCommand<S>,
        (): &(),
    ) -> ApplyResult<S> {
        let ReplicaState { controller, store } = Rc::make_mut(state);
        match command {
            ShardCommand::InitController(initial_config) => {
                match controller.bootstrap(initial_config) {
                    Ok(initial_config) => ApplyResult::Configured(initial_config),
                    Err(_) => ApplyResult::NoOp,
                }
            }
            ShardCommand::Controller { id, command } => {
                execute_controller_command(controller, *id, command)
            }
            ShardCommand::Bootstrap(bootstrap) => {
                let is_first = store.init(bootstrap);
                if is_first {
                    ApplyResult::Bootstrapped(bootstrap.clone())
                } else {
                    ApplyResult::NoOp
                }
            }
            ShardCommand::Service(command) => S::apply(Rc::make_mut(state), index, command),
            ShardCommand::Adopt(next) => match store.adopt(next) {
                Some(transition) => ApplyResult::Adopted(Rc::new(transition)),
                None => ApplyResult::NoOp,
            },
            ShardCommand::SkipTo(base) => match store.skip_to(base) {
                Some(transition) => ApplyResult::Adopted(Rc::new(transition)),
                None => ApplyResult::NoOp,
            },
            ShardCommand::Compact(base_epoch) => {
                controller.compact(*base_epoch);
                store.forget_aborts_until(*base_epoch);
                ApplyResult::NoOp
            }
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
                Some(DeletedShard { outgoing, was_serving }) => {
                    ApplyResult::Released { outgoing, was_serving }
                }
                None => ApplyResult::NoOp,
            },
            ShardCommand::AbortIncoming { shard, epoch } => {
                if store.abort_incoming(*shard, *epoch) {
                    ApplyResult::IncomingAborted { shard: *shard, epoch: *epoch }
                } else {
                    ApplyResult::NoOp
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
