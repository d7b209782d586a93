//! The inputs of the lab's nodes: messages, timers and the scenario's requests.
//!
//! The `Hash` implementations feed the trace hash. They cover identities and sizes rather than
//! rows, which would be slow to hash. `lib.rs` defines the terms.

use crate::language::command::SqlCommand;
use crate::parts::limits::Limits;
use crate::parts::{Deployment, PartId, Payload};
use crate::system::event::{Alert, StatementOutcome};
use crate::system::machine::ProcessContext;
use crate::system::service::SqlService;
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::hash::tagged;
use shardlab_base::machine::Admission;
use shardlab_base::{Duration, MessageClass, NodeId, Time};
use shardlab_raft::host::GroupId;
use shardlab_sharding::configuration::{Configuration, ReplicaGroup, ShardId};
use shardlab_sharding::controller::ControllerCommand;
use shardlab_sharding::message::{HEADER_BYTES, ShardingMessage, ShardingTimer};
use shardlab_sql::metadata::{CallIdentity, MetadataReply, MetadataRequest, MetadataResponse};
use shardlab_sql::shard::{ShardRequest, ShardResponse, WireSize};
use shardlab_sql::txn::{Outcome, Timestamp, TxnContext, TxnRef};
use shardlab_sql::{SqlError, Value};
use shardlab_workload::{TrafficSpec, Unhashed, WorkloadChange};

/// A message between two nodes of a SQL cluster.
#[derive(Clone, Debug)]
pub enum Message {
    /// Raft, configurations and migration.
    Sharding(ShardingMessage<SqlService>),

    /// SQL from a client to a gateway.
    Statement(Rc<StatementRequest>),
    /// The gateway's answer to the statement `seq` of a connection.
    Result {
        connection: u32,
        seq: u64,
        outcome: Rc<StatementOutcome>,
    },
    Ping(Rc<Ping>),
    /// Lists every deployed part, in the order of deployment. Application nodes receive the list
    /// periodically, start any parts that they lack, and take it as a sign that the sender is up.
    Deploy(Rc<[Rc<Deployment>]>),
    /// A message between the instances of a part on two nodes.
    Part(PartId, Rc<dyn Payload>),
    /// The answer to a `Ping`.
    Pong {
        /// Grows whenever the gateway forgets the node's connections.
        epoch: u64,
        /// The sequence numbers of the node's running statements, which need no retransmission.
        running: Rc<[u64]>,
        /// The `sent_at` of the latest `Ping` that the gateway has received.
        ping_sent_at: Unhashed<Time>,
    },
    /// A leading part of a large statement or result, which shows that the rest is on its way.
    Segment {
        is_result: bool,
    },

    /// A gateway's request to the group that it believes to hold the shard.
    Shard(GroupId, Rc<ShardCall>),
    ShardReply(Rc<ShardReply>),
    /// The replica does not lead its group; `leader` probably does.
    NotLeader {
        id: CallId,
        leader: Option<NodeId>,
    },
    /// The group does not serve the shard; `holder` probably does.
    NotServed {
        id: CallId,
        holder: Option<Rc<ReplicaGroup>>,
    },
    /// Cancels a hedged read that another replica has answered.
    Cancel(CallId),
    /// Asks a gateway to resolve transactions that their own gateways have abandoned.
    Abandoned(Rc<[AbandonedTxn]>),

    /// A batch of calls to the metadata service.
    Metadata(Rc<[MetadataCall]>),
    MetadataReplies(Rc<MetadataReplies>),
    /// Asks a gateway for a heartbeat that covers the transactions up to this timestamp.
    ReportNow(Timestamp),

    /// A node's message to itself, whose entries make the simulator charge a slice of CPU time.
    Work {
        id: u64,
        entries: u64,
    },
}

tagged!(Message {
    0 Sharding(payload), 1 Statement(payload), 2 Result { connection, seq, outcome },
    3 Ping(payload), 4 Pong { epoch, running, ping_sent_at }, 5 Shard(group, call), 6 ShardReply(payload),
    7 NotLeader { id, leader }, 8 NotServed { id, holder }, 9 Cancel(payload),
    10 Abandoned(payload), 11 Metadata(payload), 12 MetadataReplies(payload),
    13 ReportNow(payload), 14 Work { id, entries }, 15 Deploy(payload), 16 Part(part, payload),
    18 Segment { is_result },
});

/// One SQL statement on a connection to a gateway.
#[derive(Clone, Debug, Hash)]
pub struct StatementRequest {
    /// When the sender booted. It numbers its connections anew after each restart.
    pub booted_at: Time,
    /// The gateway's epoch when the connection was opened.
    pub epoch: u64,
    pub connection: u32,
    /// Grows with each statement, so that a retransmission is not executed again.
    pub seq: u64,
    pub client: Rc<str>,
    pub text: Rc<str>,
    /// A user will inspect the result, so the gateway records its plan and costs.
    pub is_scripted: bool,
    /// The statement is a part's or the cluster's own work, such as the switch of a hot key. It may be
    /// what ends an overload, so it does not queue behind the clients.
    pub is_background: bool,
    /// See `Work::is_setup`.
    pub is_setup: bool,
    /// The statement is a health check; see `PartContext::probe`.
    pub is_probe: Unhashed<bool>,
    /// The connection pool and throttle that the gateway must apply to the statement, if any.
    pub limits: Option<Rc<Limits>>,
    /// The error with which a part has refused the statement. The gateway returns it instead of
    /// running the statement, and so aborts the transaction block.
    pub refusal: Unhashed<Option<SqlError>>,
}

/// A transaction that is active on `shard`, although no gateway is running it.
#[derive(Clone, Debug, Hash)]
pub struct AbandonedTxn {
    pub shard: ShardId,
    pub txn: TxnRef,
}

/// Each application node numbers its connections within a range of this size.
pub(crate) const CONNECTIONS_PER_NODE: u32 = 1 << 24;

/// A keep-alive from the clients. Connections below `next_connection` that are not `open` are
/// closed.
#[derive(Clone, Debug, Default, Hash)]
pub struct Ping {
    pub booted_at: Time,
    pub sent_at: Time,
    pub next_connection: u32,
    pub open: BTreeSet<u32>,
}

/// Identifies one request of one round of a gateway's task.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallId {
    pub task: u64,
    pub round: u32,
    /// Distinguishes the round's calls to one kind of recipient, so that a reply matches only one.
    ///
    /// Shard calls run in parallel, and are numbered by their position in the round. Metadata calls
    /// are numbered in sequence: a round has one at a time, and replaces it with the next if the
    /// service finds it outdated (see [`MetadataCall`]). Both series start at 0, and the type of
    /// the reply tells them apart.
    pub slot: u32,
}

/// A request to one shard, on behalf of a transaction.
#[derive(Clone, Debug)]
pub struct ShardCall {
    pub id: CallId,
    pub shard: ShardId,
    pub context: Rc<TxnContext>,
    pub request: ShardRequest,
    /// The rows and bytes of `request`, computed once.
    pub size: WireSize,
    /// The time for which the gateway would still wait when it first sent the call. `None` if the
    /// shard is not told (see `Limits::retry`).
    pub time_limit: Option<Duration>,
    /// The call belongs to a client's transaction that holds no locks yet. An overloaded node serves
    /// such calls last, and drops those that have waited for too long.
    pub is_new_work: bool,
    /// See `Work::is_setup`.
    pub is_setup: bool,
}

impl ShardCall {
    /// Whether a follower may serve the request. Such a read belongs to no transaction.
    pub(crate) fn is_stale_read(&self) -> bool {
        self.context.txn.id == Timestamp::ZERO
    }
}

impl Hash for ShardCall {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.id, self.shard, self.context.txn.id, self.context.snapshot, self.size).hash(state);
    }
}

/// A shard's answer to a [`ShardCall`].
#[derive(Clone, Debug)]
pub struct ShardReply {
    pub id: CallId,
    /// The group that served the call, which the gateway remembers as the shard's holder.
    pub group: GroupId,
    pub response: ShardResponse,
    pub size: WireSize,
    pub rows_scanned: u64,
    /// The CPU time that the call costs the shard's replicas together.
    pub cpu_nanos: u64,
    pub is_from_follower: bool,
    /// With limited memory, whether the request was served without a disk read. `None` if the
    /// request was not looked up in such a memory.
    pub memory_hit: Option<bool>,
}

impl Hash for ShardReply {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.id, self.size, self.rows_scanned, self.response.outcome()).hash(state);
    }
}

/// Requests that the metadata service executes together and in order.
///
/// A delayed call must not act on something newer than itself, such as a prepared transaction that
/// has reused a name. If it might, the service executes nothing and replies
/// [`MetadataResponse::Outdated`]. A gateway that still waits then sends the same requests in a new
/// call, with a fresh timestamp and the next [`CallId::slot`].
#[derive(Clone, Debug)]
pub struct MetadataCall {
    /// Matches the reply to the call.
    pub id: CallId,
    /// `None` for a storage node's request, which may safely be executed any number of times.
    pub identity: Option<CallIdentity>,
    pub requests: Rc<[MetadataRequest]>,
    /// See `Work::is_setup`.
    pub is_setup: bool,
}

impl MetadataCall {
    /// Whether a client's request has caused the call, and not the set-up or a timer.
    pub(crate) fn serves_client(&self) -> bool {
        use MetadataRequest::{Heartbeat, Retention, Settle, Survey};
        let is_periodic =
            |request| matches!(request, &(Heartbeat(_) | Retention | Settle(_) | Survey(_)));
        !self.is_setup && !self.requests.iter().all(is_periodic)
    }
}

impl Hash for MetadataCall {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.id, self.requests.len()).hash(state);
    }
}

/// The replies to the requests of one [`MetadataCall`].
#[derive(Clone, Debug)]
pub struct AnsweredCall {
    pub id: CallId,
    pub replies: Vec<MetadataReply>,
}

/// The answer to a batch of metadata calls.
#[derive(Clone, Debug)]
pub struct MetadataReplies {
    /// In the order of the batch.
    pub calls: Vec<AnsweredCall>,
    /// The latest assignment of shards to groups.
    pub configuration: Rc<Configuration>,
    /// The oracle's time when the batch was sent, which may have waited for replication.
    pub released_at: Timestamp,
}

impl MetadataReplies {
    /// The replies of all calls.
    pub(crate) fn replies(&self) -> impl Iterator<Item = &MetadataReply> {
        self.calls.iter().flat_map(|call| &call.replies)
    }
}

impl Hash for MetadataReplies {
    fn hash<H: Hasher>(&self, state: &mut H) {
        for AnsweredCall { id, replies } in &self.calls {
            (id, replies.last().map(|reply| reply.now)).hash(state);
        }
    }
}

/// The simulated size of one element of a list in a message.
const ITEM_BYTES: u64 = 16;
const SEGMENT_BYTES: u64 = 16 << 10;

/// The kinds of message that an idle cluster sends.
pub(crate) const BACKGROUND_KINDS: &[&str] = &[
    "heartbeat",
    "heartbeat ack",
    "liveness",
    "keep-alive",
    "get configuration",
    "configuration",
    "processing",
];

impl Message {
    /// Whether the message is only a periodic exchange with the metadata service.
    fn is_metadata_heartbeat(&self) -> bool {
        use MetadataResponse::{Gossip, Retention, Settled};
        match self {
            Self::Metadata(calls) => {
                let mut requests = calls.iter().flat_map(|call| &*call.requests);
                requests.all(|request| {
                    matches!(
                        request,
                        MetadataRequest::Heartbeat(_)
                            | MetadataRequest::Retention
                            | MetadataRequest::Settle(_)
                    )
                })
            }
            Self::MetadataReplies(batch) => {
                let mut replies = batch.replies();
                replies.all(|reply| {
                    matches!(reply.response, Ok(Gossip { .. } | Retention { .. } | Settled { .. }))
                })
            }
            _ => false,
        }
    }

    /// The message's simulated size on the network.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.whole_bytes() - self.segment_count() * SEGMENT_BYTES
    }

    /// The number of `Segment`s that carry the beginning of a statement or a result.
    fn segment_count(&self) -> u64 {
        let is_on_connection = matches!(self, Self::Statement(_) | Self::Result { .. });
        if is_on_connection { (self.whole_bytes() - HEADER_BYTES) / SEGMENT_BYTES } else { 0 }
    }

    /// Sends a statement or a result, after the segments that carry its beginning. A large message
    /// holds up the keep-alives behind it, so its receiver would otherwise take the sender for dead.
    pub(crate) fn send_in_segments(
        self,
        to: NodeId,
        admission: Admission,
        ctx: &mut ProcessContext<'_>,
    ) {
        let is_result = matches!(self, Self::Result { .. });
        (0..self.segment_count()).for_each(|_| ctx.send(to, Self::Segment { is_result }));
        ctx.send_with(to, self, admission);
    }

    fn whole_bytes(&self) -> u64 {
        match self {
            Self::Sharding(message) => message.bytes(),
            Self::Segment { .. } => SEGMENT_BYTES,
            Self::Statement(request) => HEADER_BYTES + request.text.len() as u64,
            Self::Result { outcome, .. } => {
                let rows = outcome.result.reply().into_iter().flat_map(|reply| &reply.rows);
                HEADER_BYTES + rows.flat_map(|row| row.iter()).map(Value::size_bytes).sum::<u64>()
            }
            Self::Shard(_, call) => call.size.bytes,
            Self::ShardReply(reply) => reply.size.bytes,
            Self::Work { .. } => 0,
            Self::Part(_, payload) => HEADER_BYTES + payload.bytes(),
            _ => HEADER_BYTES + ITEM_BYTES * self.entry_count(),
        }
    }

    /// The number of items for which the receiver is charged. Rows are charged through `Work`.
    #[must_use]
    pub fn entry_count(&self) -> u64 {
        match self {
            Self::Sharding(message) => message.entry_count(),
            Self::Metadata(calls) => {
                let requests = calls.iter().flat_map(|call| &*call.requests);
                requests.map(|request| request.item_count() as u64).sum()
            }
            Self::MetadataReplies(batch) => batch.calls.len() as u64,
            Self::Abandoned(txns) => txns.len() as u64,
            Self::Work { entries, .. } => *entries,
            _ => 0,
        }
    }

    /// The message's label in traces. A label names a category of traffic rather than a variant,
    /// because diagrams and transfer metrics skip messages by label (`BACKGROUND_KINDS`).
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Sharding(message) => message.kind(),
            _ if self.is_metadata_heartbeat() => "heartbeat",
            Self::Statement(_) | Self::Segment { is_result: false } => "statement",
            Self::Result { .. } | Self::Segment { is_result: true } => "result",
            // `Deploy` is repeated even if no part is new, and shows that its sender is up.
            Self::Ping(_) | Self::Pong { .. } | Self::Deploy(_) => "keep-alive",
            Self::Part(_, payload) => payload.kind(),
            Self::Shard(_, call) => request_kind(&call.request),
            Self::ShardReply(_) => "response",
            Self::NotLeader { .. } => "not leader",
            Self::NotServed { .. } => "not served",
            Self::Cancel(_) => "cancel",
            Self::Abandoned(_) => "abandoned",
            Self::Metadata(_) | Self::ReportNow(_) => "metadata",
            // Whatever the request, its reply carries the oracle's timestamp, `MetadataReply::now`.
            Self::MetadataReplies(_) => "timestamp",
            Self::Work { .. } => "processing",
        }
    }

    /// The message's shape in diagrams.
    #[must_use]
    pub fn class(&self) -> MessageClass {
        match self {
            Self::Sharding(message) => message.class(),
            _ if self.is_metadata_heartbeat() => MessageClass::Heartbeat,
            Self::Shard(_, call) if !call.request.is_read() => MessageClass::Data,
            Self::Statement(_) | Self::Shard(..) => MessageClass::Request,
            Self::ShardReply(reply) if matches!(reply.response, ShardResponse::Failed(_)) => {
                MessageClass::Reject
            }
            Self::Result { .. } | Self::ShardReply(_) => MessageClass::Response,
            Self::NotLeader { .. } | Self::NotServed { .. } => MessageClass::Reject,
            Self::Abandoned(_)
            | Self::Metadata(_)
            | Self::MetadataReplies(_)
            | Self::ReportNow(_) => MessageClass::Control,
            Self::Segment { .. } => MessageClass::Data,
            Self::Part(_, payload) => payload.class(),
            // `Cancel` and `Work` are not periodic, but neither is a step of the protocol: one only
            // saves effort, and the other never leaves its node. They share the class of heartbeats
            // because playback does not slow down to show that class in flight.
            Self::Deploy(_)
            | Self::Ping(_)
            | Self::Pong { .. }
            | Self::Cancel(_)
            | Self::Work { .. } => MessageClass::Heartbeat,
        }
    }
}

impl From<ShardingMessage<SqlService>> for Message {
    fn from(message: ShardingMessage<SqlService>) -> Self {
        Self::Sharding(message)
    }
}

/// A command from the scenario to a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    Run(SqlCommand),
    /// Starts or replaces the workload; `None` stops it.
    Workload(Option<Rc<TrafficSpec>>),
    ChangeWorkload(Rc<WorkloadChange>),
    /// A controller command and its unique ID.
    Controller(u64, Rc<ControllerCommand>),
    Deploy(Rc<Deployment>),
    /// Replaces a scenario command that must not or cannot run. For example, it would move shards
    /// although a part depends on their placement, or all controllers are down. The recipient only
    /// traces the alert, which tells the user why.
    Refuse(Alert),
    /// Wraps a request to the node `clients`, which deploys the parts and forgets them if it
    /// crashes. The first field lists all parts accepted so far. The node starts those that it
    /// lacks, and then handles the second field, the original request.
    Recover(Rc<[Rc<Deployment>]>, Rc<Self>),
    /// The recipient reports that the command with this ID waits for a paused controller.
    ReportDeferred(u64),
}

tagged!(Request {
    0 Run(payload), 1 Workload(payload), 2 Controller(id, command), 3 Deploy(payload),
    4 Refuse(payload), 5 Recover(parts, request), 6 ReportDeferred(payload),
    7 ChangeWorkload(payload),
});

/// The reason why a node asked to be woken up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    Sharding(ShardingTimer),
    /// A gateway's heartbeat or the clients' keep-alive.
    Tick,
    /// A gateway's task must retransmit, wake up or time out.
    Task(u64),
    /// The cold tier returns the data of the requests that arrived at this time.
    ColdRead(Time),
    /// The disk read with this number has brought missing rows into memory.
    DiskRead(u64),
    /// The workload's next arrival or retry.
    Workload,
    /// A part's timer, with the token that the part chose.
    Part(PartId, u64),
}

tagged!(Timer {
    0 Sharding(payload), 1 Tick, 2 Task(payload), 3 Workload, 4 Part(part, token),
    7 DiskRead(id), 9 ColdRead(payload),
});

impl From<ShardingTimer> for Timer {
    fn from(timer: ShardingTimer) -> Self {
        Self::Sharding(timer)
    }
}

/// A word or two that label the request in traces.
pub(crate) fn request_kind(request: &ShardRequest) -> &'static str {
    match request {
        ShardRequest::Run { .. } => "read",
        ShardRequest::Probe { .. } => "probe",
        ShardRequest::AwaitLock(_) => "await lock",
        ShardRequest::Changes { .. } => "read changes",
        ShardRequest::Export { .. } => "export",
        ShardRequest::Verify { .. } => "verify",
        ShardRequest::Lock { .. } => "lock",
        ShardRequest::Write { .. } | ShardRequest::Modify(_) => "write",
        ShardRequest::Release => "release",
        ShardRequest::Prepare => "prepare",
        ShardRequest::Commit { .. } | ShardRequest::Finish(Outcome::Committed(_)) => "commit",
        ShardRequest::Finish(Outcome::Aborted) | ShardRequest::AbortUnprepared => "abort",
        ShardRequest::Fence(_) => "fence",
        ShardRequest::Import(_) => "import",
        ShardRequest::StageSchema(_) => "stage schema",
        ShardRequest::LookUp { .. } => "look up keys",
        ShardRequest::Hold(_) => "hold",
        ShardRequest::BuildIndexes(_) => "build index",
        ShardRequest::Backfill(_) => "backfill",
    }
}
