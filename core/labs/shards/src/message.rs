//! Messages, timers, external requests and trace events.
//!
//! The controller publishes configurations, which assign shards to Raft groups and are numbered by
//! *epoch*. A migration copies a shard in chunks from a *source* group to a *target* group; a
//! `CopyCursor` says how far the copy has come. `tagged!` implements `Hash` with fixed variant
//! numbers, which keeps the hash of a run's trace stable.

use super::app::{ApplyResult, ShardsApp};
use super::chunk::{CopyCursor, MigrationChunk};
use super::configuration::{Configuration, ShardId};
use super::controller::ControllerCommand;
use super::data::ClientRequest;
use super::region::balance::BalanceStep;
use super::region::placement_driver::MoveCause;
use super::region::plan::{GroupReport, HoldReason};
use super::routing_hint::RoutingHint;
use super::store::TxnStepResult;
use alloc::boxed::Box;
use alloc::rc::Rc;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::hash::tagged;
use shardlab_base::{Duration, MessageClass, NodeId};
use shardlab_raft::host::{self, Envelope, EnvelopeSummary, GroupId};
use shardlab_raft::{Index, Role, Term};
use shardlab_runtime::client::workload::Workload;
use shardlab_runtime::client::{Op, Outcome};
use shardlab_storage::Key;

/// A client request that a group passed on because it does not serve the shard.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ForwardedRequest {
    pub client: NodeId,
    /// The recipient.
    pub group: GroupId,
    pub request: Rc<ClientRequest>,
    /// Epoch at which `group` owns the shard.
    pub epoch: u32,
    /// Allows a follower to relay the request to its leader.
    pub may_relay_to_leader: bool,
    /// The group that forwarded the request, or that queues it until it can serve the shard.
    pub via: GroupId,
    /// Set on an extra copy of the request that searches for an earlier owner, which may still
    /// have the shard's data. Limits how often that copy is passed on.
    pub hops_left: Option<u32>,
}

/// Omits `via`: the event that caused the forwarding is already part of the trace hash.
impl Hash for ForwardedRequest {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.client, self.group, &self.request, self.epoch, self.may_relay_to_leader).hash(state);
        if let Some(hops_left) = self.hops_left {
            hops_left.hash(state);
        }
    }
}

/// Migration messages identify a migration by `shard` and `epoch`; their `group` is the recipient.
/// In responses to clients, `op` is the request's sequence number.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[repr(u32)]
pub enum Message {
    Raft(Rc<Envelope<ShardsApp>>),
    Request(GroupId, Rc<ClientRequest>),
    Response {
        op: u32,
        outcome: Outcome,
    },
    NotLeader {
        op: u32,
        group: GroupId,
        leader: Option<NodeId>,
    },
    /// The group does not currently serve the key's shard.
    NotServed {
        op: u32,
        /// The rejecting group's epoch.
        epoch: u32,
        hint: Rc<RoutingHint>,
    },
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
    Chunk(Rc<MigrationChunk>),
    /// Target to source: the committed copy cursor.
    ChunkAck {
        group: GroupId,
        shard: ShardId,
        epoch: u32,
        cursor: Box<CopyCursor>,
        /// The target has applied the configuration numbered `epoch`.
        target_ready: bool,
    },
    /// Target to source: requests a key that a client needs before the copy has reached it.
    Fetch {
        group: GroupId,
        shard: ShardId,
        epoch: u32,
        key: Key,
    },
    /// Target to source: the whole shard is committed.
    MigrationComplete {
        group: GroupId,
        shard: ShardId,
        epoch: u32,
    },
    /// Target to source: acknowledges a client write that was mirrored during the migration.
    DualWriteAck {
        group: GroupId,
        shard: ShardId,
        epoch: u32,
        /// The version of the mirrored write.
        version: u64,
        cursor: Box<CopyCursor>,
    },
    /// Source to target.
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
    /// Leader hint between servers.
    Redirect {
        group: GroupId,
        leader: Option<NodeId>,
    },
    /// Controller to server, with the latest epoch.
    GetLoad {
        epoch: u32,
    },
    LoadReport(Rc<GroupReport>),
    /// Reply to `GetLoad` from a server that leads no group.
    NoLoadReport,
    /// Asks the group's leader to hand leadership to this node.
    TransferLeader(GroupId, NodeId),
    /// Asks whether the sender's replica is still a member.
    CheckMembership(GroupId),
    /// Reply to `CheckMembership`: the recipient is not a member as of this commit index.
    RemoveReplica(GroupId, Index),
    Forward(Box<ForwardedRequest>),
    TxnResponse(Rc<TxnStepResult>),
    /// The request with this sequence number hit a lock on the key.
    Locked {
        op: u32,
        key: Key,
    },
    /// Trace summary of a `Raft` message. Never sent.
    // Must stay last: serde counts skipped variants when it encodes, but not when it decodes.
    #[serde(skip)]
    RaftSummary(EnvelopeSummary),
}

tagged!(Message {
    0 Raft(payload),
    1 Request(a, b),
    2 Response { op, outcome },
    3 NotLeader { op, group, leader },
    4 NotServed { op, epoch, hint },
    5 GetConfigurations { after, latest_only },
    6 Configurations(payload),
    7 Chunk(payload),
    8 MigrationComplete { group, shard, epoch },
    9 Redirect { group, leader },
    10 Controller { id, command },
    11 ChunkAck { group, shard, epoch, cursor, target_ready },
    12 Fetch { group, shard, epoch, key },
    13 DualWriteAck { group, shard, epoch, version, cursor },
    14 AbortMigration { group, shard, epoch },
    15 MigrationAborted { group, shard, epoch },
    16 GetLoad { epoch },
    17 LoadReport(payload),
    18 NoLoadReport,
    19 TransferLeader(a, b),
    20 CheckMembership(payload),
    21 RemoveReplica(a, b),
    22 Forward(payload),
    23 TxnResponse(payload),
    24 Locked { op, key },
    25 RaftSummary(payload),
});

const HEADER_BYTES: u64 = 40;

impl Message {
    /// The modelled wire size. The literals approximate each message's fixed-size fields.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        match self {
            Self::Raft(envelope) => envelope.bytes(),
            Self::RaftSummary(_) => 0,
            Self::Request(_, request) => HEADER_BYTES + 16 + request.bytes(),
            Self::Forward(forwarded) => HEADER_BYTES + 24 + forwarded.request.bytes(),
            Self::Response { outcome, .. } => HEADER_BYTES + outcome.bytes(),
            Self::Configurations(list) => {
                HEADER_BYTES + list.iter().map(|it| it.bytes()).sum::<u64>()
            }
            Self::Chunk(chunk) => HEADER_BYTES + 16 + chunk.bytes(),
            Self::ChunkAck { .. } | Self::Fetch { .. } | Self::DualWriteAck { .. } => {
                HEADER_BYTES + 32
            }
            Self::NotLeader { .. }
            | Self::NotServed { .. }
            | Self::GetConfigurations { .. }
            | Self::MigrationComplete { .. }
            | Self::AbortMigration { .. }
            | Self::MigrationAborted { .. }
            | Self::GetLoad { .. }
            | Self::NoLoadReport
            | Self::TransferLeader(..)
            | Self::CheckMembership(_)
            | Self::RemoveReplica(..)
            | Self::Redirect { .. } => HEADER_BYTES + 8,
            Self::LoadReport(report) => HEADER_BYTES + 32 * report.shards.len() as u64,
            Self::Controller { .. } | Self::TxnResponse(_) | Self::Locked { .. } => {
                HEADER_BYTES + 24
            }
        }
    }

    /// Number of log entries or keys that incur per-item CPU cost.
    #[must_use]
    pub fn entry_count(&self) -> u64 {
        match self {
            Self::Raft(envelope) => envelope.entry_count(),
            Self::Request(_, request) => request.operation.kind.key_count(),
            Self::Forward(forwarded) => forwarded.request.operation.kind.key_count(),
            Self::Chunk(chunk) => chunk.items.len() as u64,
            _ => 0,
        }
    }

    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Raft(envelope) => EnvelopeSummary::of(envelope, /* digest */ 0).kind(),
            Self::RaftSummary(summary) => summary.kind(),
            Self::Request(_, request) if request.operation.kind.is_read() => "read",
            Self::Request(..) => "write",
            Self::Forward(_) => "forwarded",
            Self::Response { .. } | Self::TxnResponse(_) => "response",
            Self::Locked { .. } => "locked",
            Self::NotLeader { .. } | Self::Redirect { .. } => "not leader",
            Self::NotServed { .. } => "not served",
            Self::GetConfigurations { .. } => "get configuration",
            Self::Configurations(_) => "configuration",
            Self::Chunk(chunk) if chunk.is_dual_write => "dual write",
            Self::Chunk(_) => "chunk",
            Self::ChunkAck { .. } => "chunk ack",
            Self::DualWriteAck { .. } => "dual write ack",
            Self::Fetch { .. } => "fetch key",
            Self::MigrationComplete { .. } => "migration complete",
            Self::AbortMigration { .. } => "abort migration",
            Self::MigrationAborted { .. } => "migration aborted",
            Self::Controller { .. } => "controller command",
            Self::GetLoad { .. } => "get load",
            Self::LoadReport(_) | Self::NoLoadReport => "load report",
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
            Self::Request(..) | Self::Forward(_) | Self::Fetch { .. } => MessageClass::Request,
            Self::Response { .. } | Self::TxnResponse(_) => MessageClass::Response,
            Self::NotLeader { .. }
            | Self::NotServed { .. }
            | Self::Redirect { .. }
            | Self::Locked { .. } => MessageClass::Reject,
            Self::GetConfigurations { .. }
            | Self::Controller { .. }
            | Self::Configurations(_)
            | Self::GetLoad { .. }
            | Self::LoadReport(_)
            | Self::NoLoadReport
            | Self::TransferLeader(..)
            | Self::CheckMembership(_)
            | Self::RemoveReplica(..)
            | Self::AbortMigration { .. } => MessageClass::Control,
            Self::Chunk(_) => MessageClass::Bulk,
            Self::MigrationComplete { .. }
            | Self::ChunkAck { .. }
            | Self::DualWriteAck { .. }
            | Self::MigrationAborted { .. } => MessageClass::Ack,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    Raft(host::Timer),
    /// Processes the server's work queue.
    RunTask,
    /// Polls for configurations and retransmits.
    Poll,
    /// A client resends a rejected request.
    Retry,
    /// Starts the next workload operation.
    NextOperation,
    /// The request with this sequence number timed out.
    Timeout(u32),
    /// Resumes rate-limited migrations.
    Throttle,
}

tagged!(Timer {
    0 Raft(payload),
    1 RunTask,
    2 Poll,
    3 Retry,
    4 NextOperation,
    5 Timeout(payload),
    6 Throttle,
});

/// A command from the scenario to a node. Unlike `Message::Request`, it does not cross the network.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    Execute(Op),
    /// `None` stops the workload.
    SetWorkload(Option<Rc<Workload>>),
    Controller {
        id: u64,
        command: Rc<ControllerCommand>,
    },
    /// Reads as of this long ago.
    SnapshotRead(Op, Duration),
    /// Atomic blind writes to two distinct keys.
    Transaction(Box<[Op; 2]>),
}

tagged!(Request {
    0 Execute(payload),
    1 SetWorkload(payload),
    2 Controller { id, command },
    3 SnapshotRead(a, b),
    4 Transaction(payload),
});

#[derive(Clone, Debug)]
pub enum ShardEvent {
    RoleChanged {
        group: GroupId,
        role: Role,
        term: Term,
    },
    Applied {
        group: GroupId,
        index: Index,
        result: ApplyResult,
    },
    /// A client request was refused because `group` does not serve the shard.
    Rejected {
        group: GroupId,
        shard: ShardId,
        key: Key,
    },
    /// The source sent the first chunk of a migration.
    MigrationStarted(Rc<MigrationChunk>),
    /// A write is deferred because a migration has paused writes to its shard.
    WritePaused {
        group: GroupId,
        shard: ShardId,
        key: Key,
    },
    /// A request is blocked until its key arrives from the migration's source.
    AwaitingKey {
        group: GroupId,
        shard: ShardId,
        key: Key,
    },
    /// The planner of splits, merges and moves declined to act, for these reasons.
    PlannerIdle(Rc<[HoldReason]>),
    LeaderTransfer(Box<(BalanceStep<GroupId, NodeId>, MoveCause)>),
    ReplicaRemoved(GroupId),
    /// A snapshot read was rejected because its timestamp was this far ahead of the leader's clock.
    FutureTimestampRejected(Duration),
    Forwarded {
        shard: ShardId,
        key: Key,
        /// `None` if the request is queued at this group instead.
        to: Option<GroupId>,
    },
}

tagged!(ShardEvent {
    0 RoleChanged { group, role, term },
    1 Applied { group, index, result },
    2 Rejected { group, shard, key },
    3 MigrationStarted(payload),
    4 AwaitingKey { group, shard, key },
    5 WritePaused { group, shard, key },
    6 PlannerIdle(payload),
    7 LeaderTransfer(payload),
    8 ReplicaRemoved(payload),
    9 Forwarded { shard, key, to },
    10 FutureTimestampRejected(payload),
});
