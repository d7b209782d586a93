//! The messages, timers and trace events of a sharded server. A lab wraps each of the three types
//! in its own enum, next to those of its client protocol. The [crate documentation](crate) defines
//! epochs, chunks and cursors.

use crate::app::{ApplyResult, ShardsApp};
use crate::chunk::MigrationChunk;
use crate::configuration::{Configuration, ShardId};
use crate::controller::ControllerCommand;
use crate::history::HistorySummary;
use crate::service::{SerializableService, Service};
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use serde::{Deserialize, Serialize};
use shardlab_base::hash::tagged;
use shardlab_base::{MessageClass, NodeId, Time};
use shardlab_raft::host::{self, Envelope, EnvelopeSummary, GroupId};
use shardlab_raft::{Index, Role, Term};

/// A message between servers, or between a client and the controller.
///
/// The messages of a migration identify it by `shard` and `epoch`, and their `group` is the
/// recipient.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "S: SerializableService")]
#[repr(u32)]
pub enum ShardingMessage<S: Service> {
    /// The Raft messages of all groups that two nodes share, in one batch.
    Raft(Rc<Envelope<ShardsApp<S>>>),
    /// Polls a controller, which replies with `Configurations`.
    GetConfigurations {
        /// Latest epoch known to the sender.
        after: u32,
        /// Return only the latest configuration.
        latest_only: bool,
    },
    /// A controller command and its unique ID.
    Controller {
        id: u64,
        command: Rc<ControllerCommand>,
    },
    Configurations(Rc<[Rc<Configuration>]>),
    /// Source to target: the next part of a shard.
    Chunk(Rc<MigrationChunk<S>>),
    /// Target to source: the committed copy cursor.
    ChunkAck {
        group: GroupId,
        shard: ShardId,
        epoch: u32,
        cursor: Box<S::Cursor>,
        /// The target has applied the configuration numbered `epoch`.
        target_ready: bool,
    },
    /// Target to source: the whole shard is committed.
    MigrationComplete {
        group: GroupId,
        shard: ShardId,
        epoch: u32,
    },
    /// Source to target: an operator has cancelled the migration.
    AbortMigration {
        group: GroupId,
        shard: ShardId,
        epoch: u32,
    },
    /// Target to source: the shard will never be accepted at this epoch.
    MigrationAborted {
        group: GroupId,
        shard: ShardId,
        epoch: u32,
    },
    /// Reply from a server that does not lead `group`, with the leader that it knows of.
    Redirect {
        group: GroupId,
        leader: Option<NodeId>,
    },
    /// Asks the group's leader to hand leadership to this node.
    TransferLeader(GroupId, NodeId),
    /// Asks whether the sender's replica is still a member.
    CheckMembership(GroupId),
    /// Reply to `CheckMembership`: the recipient is not a member as of this commit index.
    RemoveReplica(GroupId, Index),
    /// An idle server asks a controller to wake it once there is an epoch later than `after`.
    Watch {
        after: u32,
        requested_at: Time,
    },
    /// Reply to the `Watch` that was sent at this time on the server's clock.
    WatchAccepted {
        requested_at: Time,
    },
    /// Tells an idle server to poll again.
    WakeWatcher,
    /// The controller's leader asks a server for `Progress`, in order to compact its history.
    GetProgress,
    /// The epoch that each of the sender's replicas has finished.
    Progress(Rc<BTreeMap<GroupId, u32>>),
    /// Replaces `Configurations` for a server once the controller has compacted its history.
    CompactedHistory(Rc<CompactedHistory>),
    /// Trace summary of a `Raft` message. Never sent.
    // Must stay last: serde counts skipped variants when it encodes, but not when it decodes.
    #[serde(skip)]
    RaftSummary(EnvelopeSummary),
}

/// The controller's summary, and the next retained configurations that a server lacks.
#[derive(Clone, Debug, Hash, Serialize, Deserialize)]
pub struct CompactedHistory {
    pub summary: Rc<HistorySummary>,
    pub configs: Rc<[Rc<Configuration>]>,
}

tagged!(ShardingMessage<S> where S: Service {
    0 Raft(payload),
    1 GetConfigurations { after, latest_only },
    2 Configurations(payload),
    3 Chunk(payload),
    4 MigrationComplete { group, shard, epoch },
    5 Redirect { group, leader },
    6 Controller { id, command },
    7 ChunkAck { group, shard, epoch, cursor, target_ready },
    8 AbortMigration { group, shard, epoch },
    9 MigrationAborted { group, shard, epoch },
    10 TransferLeader(a, b),
    11 CheckMembership(payload),
    12 RemoveReplica(a, b),
    13 RaftSummary(payload),
    14 Watch { after, requested_at },
    15 WatchAccepted { requested_at },
    16 WakeWatcher,
    17 GetProgress,
    18 Progress(payload),
    19 CompactedHistory(payload),
});

/// The simulated overhead of every message.
pub const HEADER_BYTES: u64 = 40;

impl<S: Service> ShardingMessage<S> {
    /// See `Machine::summarize_for_trace`.
    #[inline]
    pub fn summarize_for_trace(&self, digest: u64) -> Option<Self> {
        let Self::Raft(envelope) = self else { return None };
        Some(Self::RaftSummary(EnvelopeSummary::of(envelope, digest)))
    }

    /// The modelled wire size. The literals approximate each message's fixed-size fields.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        match self {
            Self::Raft(envelope) => envelope.bytes(),
            Self::RaftSummary(_) => 0,
            Self::Configurations(list) => {
                HEADER_BYTES + list.iter().map(|config| config.bytes()).sum::<u64>()
            }
            Self::CompactedHistory(history) => {
                let configs = history.configs.iter().map(|config| config.bytes());
                HEADER_BYTES + history.summary.bytes() + configs.sum::<u64>()
            }
            Self::Progress(epochs) => HEADER_BYTES + 8 * epochs.len() as u64,
            Self::Chunk(chunk) => HEADER_BYTES + 16 + chunk.bytes(),
            Self::ChunkAck { .. } => HEADER_BYTES + 32,
            Self::GetConfigurations { .. }
            | Self::MigrationComplete { .. }
            | Self::AbortMigration { .. }
            | Self::MigrationAborted { .. }
            | Self::TransferLeader(..)
            | Self::CheckMembership(_)
            | Self::RemoveReplica(..)
            | Self::Watch { .. }
            | Self::WatchAccepted { .. }
            | Self::WakeWatcher
            | Self::GetProgress
            | Self::Redirect { .. } => HEADER_BYTES + 8,
            Self::Controller { .. } => HEADER_BYTES + 24,
        }
    }

    /// Number of log entries or keys that incur per-item CPU cost.
    #[must_use]
    pub fn entry_count(&self) -> u64 {
        match self {
            Self::Raft(envelope) => envelope.entry_count(),
            Self::Chunk(chunk) => S::batch_items(&chunk.batch),
            _ => 0,
        }
    }

    /// A short label, by which the page groups and filters messages.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Raft(envelope) => EnvelopeSummary::of(envelope, /* digest */ 0).kind(),
            Self::RaftSummary(summary) => summary.kind(),
            Self::Redirect { .. } => "not leader",
            Self::GetConfigurations { .. } | Self::Watch { .. } => "get configuration",
            Self::Configurations(_)
            | Self::CompactedHistory(_)
            | Self::WatchAccepted { .. }
            | Self::WakeWatcher => "configuration",
            Self::GetProgress => "get progress",
            Self::Progress(_) => "progress",
            Self::Chunk(_) => "chunk",
            Self::ChunkAck { .. } => "chunk ack",
            Self::MigrationComplete { .. } => "migration complete",
            Self::AbortMigration { .. } => "abort migration",
            Self::MigrationAborted { .. } => "migration aborted",
            Self::Controller { .. } => "controller command",
            Self::TransferLeader(..) => "transfer leader",
            Self::CheckMembership(_) => "check membership",
            Self::RemoveReplica(..) => "remove replica",
        }
    }

    #[must_use]
    pub fn class(&self) -> MessageClass {
        match self {
            Self::Raft(envelope) => envelope.message_class(),
            Self::RaftSummary(summary) => summary.message_class(),
            Self::Redirect { .. } => MessageClass::Reject,
            Self::GetConfigurations { .. }
            | Self::Controller { .. }
            | Self::Configurations(_)
            | Self::TransferLeader(..)
            | Self::CheckMembership(_)
            | Self::RemoveReplica(..)
            | Self::Watch { .. }
            | Self::WatchAccepted { .. }
            | Self::WakeWatcher
            | Self::GetProgress
            | Self::Progress(_)
            | Self::CompactedHistory(_)
            | Self::AbortMigration { .. } => MessageClass::Control,
            Self::Chunk(_) => MessageClass::Bulk,
            Self::MigrationComplete { .. }
            | Self::ChunkAck { .. }
            | Self::MigrationAborted { .. } => MessageClass::Ack,
        }
    }
}

/// A timer that a server has set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ShardingTimer {
    Raft(host::Timer),
    /// Processes the server's work queue.
    RunTask,
    /// Polls for configurations and retransmits.
    Poll,
    /// Resumes rate-limited migrations.
    Throttle,
}

tagged!(ShardingTimer {
    0 Raft(payload),
    1 RunTask,
    2 Poll,
    3 Throttle,
});

/// An event that a server records in the trace, for the timeline, the metrics and the checkers.
#[derive(Clone, Debug)]
pub enum ShardingEvent<S: Service> {
    RoleChanged {
        group: GroupId,
        role: Role,
        term: Term,
    },
    /// A replica applied the log entry at `index`.
    Applied {
        group: GroupId,
        index: Index,
        result: ApplyResult<S>,
    },
    /// The source sent the first chunk of a migration. A retransmission repeats the event.
    MigrationStarted(Rc<MigrationChunk<S>>),
    /// The node deleted its replica of a group that has moved elsewhere.
    ReplicaRemoved(GroupId),
}

tagged!(ShardingEvent<S> where S: Service {
    0 RoleChanged { group, role, term },
    1 Applied { group, index, result },
    2 MigrationStarted(payload),
    3 ReplicaRemoved(payload),
});
