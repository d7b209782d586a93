//! Everything that enters or leaves a node of this lab: messages, timers, the scenario's requests
//! and trace events. Each type wraps its counterpart in `shardlab_sharding`, if it has one, and
//! adds the client protocol and this lab's migration strategies.
//!
//! `tagged!` implements `Hash` with fixed variant numbers, which keeps the hash of a run's trace
//! stable. The [crate documentation](crate) defines the terms.

use super::app::KvService;
use super::chunk::CopyCursor;
use super::data::{ClientId, ClientRequest};
use super::region::placement_driver::LeaderTransfer;
use super::region::plan::{GroupReport, HoldReason};
use crate::configuration::ShardId;
use crate::controller::ControllerCommand;
use crate::routing_hint::RoutingHint;
use alloc::boxed::Box;
use alloc::rc::Rc;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::hash::tagged;
use shardlab_base::{Duration, MessageClass, NodeId};
use shardlab_raft::Term;
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::workload::Workload;
use shardlab_runtime::client::{Op, Outcome};
use shardlab_sharding::message::{HEADER_BYTES, ShardingTimer};
use shardlab_storage::Key;

/// A message of Raft, the controller or the migration protocol.
pub type ShardingMessage = shardlab_sharding::message::ShardingMessage<KvService>;
/// A trace event of Raft, the controller or the migration protocol.
pub type ShardingEvent = shardlab_sharding::message::ShardingEvent<KvService>;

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

/// Identifies the operation that a response answers. The sequence number alone does not, because a
/// client that restarts takes a new `ClientId` and numbers its operations from 1 again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperationId {
    pub client: ClientId,
    pub op: u32,
}

impl OperationId {
    #[must_use]
    pub fn of(request: &ClientRequest) -> Self {
        Self { client: request.client, op: request.op }
    }
}

/// Omits `client`, which the request has already added to the trace hash.
impl Hash for OperationId {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.op.hash(state);
    }
}

/// A response that a server holds back until it has spent the cluster's `request` time.
#[derive(Clone, Debug, Hash, Serialize, Deserialize)]
pub struct HeldResponse {
    pub client: NodeId,
    pub request: Rc<ClientRequest>,
    pub outcome: Outcome,
    /// The CPU time that is still due after the current slice.
    pub remaining: Duration,
}

/// A message between two nodes.
///
/// The messages of a migration identify it by `shard` and `epoch`, and their `group` is the
/// recipient. A rejection names only the request's sequence number, `op`, since a stale one merely
/// causes a retry.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Message {
    /// A client's request to the leader of this group.
    Request(GroupId, Rc<ClientRequest>),
    Response {
        id: OperationId,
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
    /// Target to source: requests a key that a client needs before the copy has reached it.
    Fetch {
        group: GroupId,
        shard: ShardId,
        epoch: u32,
        key: Key,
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
    /// Controller to server: asks for a `LoadReport` on each group that it leads. `epoch` is the
    /// latest.
    GetLoad {
        epoch: u32,
    },
    LoadReport(Rc<GroupReport>),
    /// Reply to `GetLoad` from a server that leads no group.
    NoLoadReport,
    Forward(Box<ForwardedRequest>),
    /// Controller to a group's leader: hand leadership to another node. The request holds only for
    /// `term`, so that a delayed duplicate cannot depose the node when it leads again.
    TransferLeader {
        group: GroupId,
        to: NodeId,
        term: Term,
    },
    Sharding(ShardingMessage),
    /// A server's message to itself, which is charged one slice of a request's CPU time.
    RequestWork {
        held: Box<HeldResponse>,
        entries: u64,
    },
}

tagged!(Message {
    0 Request(a, b),
    1 Response { id, outcome },
    2 NotLeader { op, group, leader },
    3 NotServed { op, epoch, hint },
    4 Fetch { group, shard, epoch, key },
    5 DualWriteAck { group, shard, epoch, version, cursor },
    6 GetLoad { epoch },
    7 LoadReport(payload),
    8 NoLoadReport,
    9 Forward(payload),
    12 Sharding(payload),
    13 TransferLeader { group, to, term },
    14 RequestWork { held, entries },
});

impl From<ShardingMessage> for Message {
    fn from(message: ShardingMessage) -> Self {
        Self::Sharding(message)
    }
}

impl Message {
    /// The modelled wire size. The literals approximate each message's fixed-size fields.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        match self {
            Self::Sharding(message) => message.bytes(),
            Self::RequestWork { .. } => 0,
            Self::Request(_, request) => HEADER_BYTES + 16 + request.bytes(),
            Self::Forward(forwarded) => HEADER_BYTES + 24 + forwarded.request.bytes(),
            Self::Response { outcome, .. } => HEADER_BYTES + outcome.bytes(),
            Self::Fetch { .. } | Self::DualWriteAck { .. } => HEADER_BYTES + 32,
            Self::NotLeader { .. }
            | Self::NotServed { .. }
            | Self::GetLoad { .. }
            | Self::TransferLeader { .. }
            | Self::NoLoadReport => HEADER_BYTES + 8,
            Self::LoadReport(report) => HEADER_BYTES + 32 * report.shards.len() as u64,
        }
    }

    /// Number of log entries or keys that incur per-item CPU cost.
    #[must_use]
    pub fn entry_count(&self) -> u64 {
        match self {
            Self::Sharding(message) => message.entry_count(),
            Self::RequestWork { entries, .. } => *entries,
            Self::Request(_, request) => request.operation.kind.key_count(),
            Self::Forward(forwarded) => forwarded.request.operation.kind.key_count(),
            _ => 0,
        }
    }

    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Sharding(ShardingMessage::Chunk(chunk)) if chunk.batch.is_dual_write => {
                "dual write"
            }
            Self::Sharding(message) => message.kind(),
            Self::RequestWork { .. } => "processing",
            Self::Request(_, request) if request.operation.kind.is_read() => "read",
            Self::Request(..) => "write",
            Self::Forward(_) => "forwarded",
            Self::Response { .. } => "response",
            Self::NotLeader { .. } => "not leader",
            Self::NotServed { .. } => "not served",
            Self::DualWriteAck { .. } => "dual write ack",
            Self::Fetch { .. } => "fetch key",
            Self::GetLoad { .. } => "get load",
            Self::TransferLeader { .. } => "transfer leader",
            Self::LoadReport(_) | Self::NoLoadReport => "load report",
        }
    }

    #[must_use]
    pub fn class(&self) -> MessageClass {
        match self {
            Self::Sharding(message) => message.class(),
            // Like a heartbeat, a slice of work is no step of the protocol.
            Self::RequestWork { .. } => MessageClass::Heartbeat,
            Self::Request(..) | Self::Forward(_) | Self::Fetch { .. } => MessageClass::Request,
            Self::Response { .. } => MessageClass::Response,
            Self::NotLeader { .. } | Self::NotServed { .. } => MessageClass::Reject,
            Self::GetLoad { .. }
            | Self::LoadReport(_)
            | Self::NoLoadReport
            | Self::TransferLeader { .. } => MessageClass::Control,
            Self::DualWriteAck { .. } => MessageClass::Ack,
        }
    }
}

/// A timer of a client or, if it is `Sharding`, of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// A client resends a rejected request.
    Retry,
    /// Starts the next workload operation.
    NextOperation,
    /// The request with this sequence number timed out.
    Timeout(u32),
    Sharding(ShardingTimer),
}

tagged!(Timer {
    0 Retry,
    1 NextOperation,
    2 Timeout(payload),
    3 Sharding(payload),
});

impl From<ShardingTimer> for Timer {
    fn from(timer: ShardingTimer) -> Self {
        Self::Sharding(timer)
    }
}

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
}

tagged!(Request {
    0 Execute(payload),
    1 SetWorkload(payload),
    2 Controller { id, command },
    3 SnapshotRead(a, b),
});

/// An event that a server records in the trace, for the timeline, the metrics and the checkers.
#[derive(Clone, Debug)]
pub enum ShardEvent {
    /// A client request was refused because `group` does not serve the shard.
    Rejected {
        group: GroupId,
        shard: ShardId,
        key: Key,
    },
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
    /// The planner asked a group's leader to hand over to another node.
    LeaderTransfer(Box<LeaderTransfer>),
    /// A snapshot read was rejected because its timestamp was this far ahead of the leader's clock.
    FutureTimestampRejected(Duration),
    /// A request for a shard that is not served here was passed on instead of rejected.
    Forwarded {
        shard: ShardId,
        key: Key,
        /// `None` if the request is queued at this group instead.
        to: Option<GroupId>,
    },
    /// A controller holds an operator's command, so far only in memory.
    CommandReceived {
        id: u64,
        command: Rc<ControllerCommand>,
    },
    Sharding(ShardingEvent),
}

tagged!(ShardEvent {
    0 Rejected { group, shard, key },
    1 AwaitingKey { group, shard, key },
    2 WritePaused { group, shard, key },
    3 PlannerIdle(payload),
    4 LeaderTransfer(payload),
    5 Forwarded { shard, key, to },
    6 FutureTimestampRejected(payload),
    7 Sharding(payload),
    8 CommandReceived { id, command },
});
