//! Messages, timers, requests, trace events and disk writes of the ring lab.
//!
//! The simulator moves these values around, and `controller`, `storage` and `router` react to them.
//! The [crate documentation](crate) defines the terms, including `op` and `request_id`.
//!
//! `tagged!` implements `Hash` with fixed variant tags, so that reordering variants does not change
//! the hash of a run's trace, which tests pin.

use super::map::{SharedClusterMap, TableEdit, TopologyTask};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::hash::tagged;
use shardlab_base::{MessageClass, NodeId, Time};
use shardlab_placement::failure_domain::FailureDomain;
use shardlab_runtime::client::ScanRows;
use shardlab_runtime::client::workload::Workload;
pub use shardlab_runtime::client::{OpKind, Outcome, Reply};
pub use shardlab_storage::Batch;
use shardlab_storage::{Item, Key, Value, Version};

/// Registers a storage node with the controller.
#[derive(Clone, Debug, Hash)]
pub struct Hello {
    /// Determines the node's ring tokens.
    pub name: Rc<str>,
    /// Relative capacity, in hundredths.
    pub weight: u32,
    pub failure_domain: FailureDomain,
    /// Identifies this boot of the node.
    pub incarnation: u64,
    /// True only on the first boot of a node in the initial cluster map. The controller detects a
    /// restart by a changed `incarnation`, but that map was made before the node chose one.
    pub first_boot: bool,
    /// Changes when the disk is wiped.
    pub disk_id: u64,
}

/// Identifies a client's write across retries and duplicates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WriteId {
    pub client: NodeId,
    /// When the client started the write, by its monotonic clock.
    pub started_at: Time,
    /// The client's operation ID.
    pub op: u32,
}

/// The version that a client's write was given. A node that has it recognizes the write's retries.
#[derive(Clone, Copy, Debug, Hash)]
pub struct WriteRecord {
    pub id: WriteId,
    pub version: Version,
    /// The hash of the written key, by which the record follows the key to its next owners.
    pub key_position: u64,
    /// When the client gives up on the write, by its monotonic clock.
    pub expires_at: Time,
}

/// A key in an offer, with the version that the sender holds.
#[derive(Clone, Debug, Hash)]
pub struct OfferedKey {
    pub key: Key,
    pub version: Version,
}

/// Everything that clients, storage nodes and the controller send to each other.
#[derive(Clone, Debug)]
pub enum Message {
    /// Client to owner.
    Get {
        op: u32,
        key: Key,
    },
    /// Client to owner, which assigns the version.
    Put {
        id: WriteId,
        /// The epoch of the client's map.
        epoch: u32,
        item: Rc<Item>,
        /// Whether the client has sent this write before, possibly to another owner.
        is_retry: bool,
    },
    /// Owner to client.
    Response {
        op: u32,
        /// For a `Get`, the stored item, or `None` if there is none. For a `Put`, the item written.
        found: Option<Rc<Item>>,
    },
    /// The request was misrouted or stale; carries the rejecting node's map.
    Rejected {
        /// The client's `op`, or the `request_id` if the request came from a node.
        op: u32,
        cluster_map: SharedClusterMap,
    },
    /// Coordinating owner to the other owners.
    Replicate {
        request_id: u32,
        epoch: u32,
        id: WriteId,
        item: Rc<Item>,
        /// The records of the sender's other pending writes to this key.
        records: Rc<Vec<WriteRecord>>,
    },
    /// The item is durable.
    ReplicateAck {
        request_id: u32,
    },
    /// Bulk transfer to a new or lagging owner.
    Batch {
        request_id: u32,
        epoch: u32,
        batch: Rc<Batch>,
        /// The recent writes to these keys. Like a `WriteId`, they have no simulated size.
        records: Rc<Vec<WriteRecord>>,
    },
    /// The batch is durable.
    BatchAck {
        request_id: u32,
        epoch: u32,
        /// When the batch arrived, by the receiver's clock. The sender paces its stream by this.
        received_at: Time,
    },
    /// Storage node to controller. Boxed to keep `Message` small.
    Hello(Box<Hello>),
    /// Storage node to controller: asks for a topology change, such as the node's own departure.
    RequestTask {
        task: Box<TopologyTask>,
        /// The epoch of the map in which the sender found the change missing.
        epoch: u32,
    },
    /// Controller to storage node.
    Heartbeat {
        epoch: u32,
        /// The `sent_at` of the node's latest acknowledgement, from which its read lease runs.
        lease_start: Time,
        /// A reading of the sender's `VersionClock`.
        version_time: Time,
    },
    /// Repeats the identity from `Hello`, so that the controller detects restarts and wipes.
    HeartbeatAck {
        epoch: u32,
        incarnation: u64,
        first_boot: bool,
        disk_id: u64,
        /// By the sender's monotonic clock.
        sent_at: Time,
        /// A reading of the sender's `VersionClock`.
        version_time: Time,
    },
    /// An owner without a lease asks another whether `epoch` is still the newest that it has seen.
    ConfirmEpoch {
        request_id: u32,
        epoch: u32,
        /// A reading of the sender's `VersionClock`.
        version_time: Time,
        /// The write that waits for this confirmation, or `None` for a read.
        write: Option<Box<WriteId>>,
    },
    EpochConfirmed {
        request_id: u32,
        /// The witness's record of that write, if an earlier attempt has reached it.
        record: Option<Box<WriteRecord>>,
    },
    ClusterMap(SharedClusterMap),
    /// Client to controller.
    GetClusterMap,
    /// Storage node to controller: all outgoing streams are acknowledged.
    Streamed {
        epoch: u32,
    },
    /// Storage node to controller, while draining: the node has adopted the map with this epoch.
    MapAdopted {
        epoch: u32,
    },
    /// Before dropping keys, a former owner asks an owner whether it has these or newer versions.
    Offer {
        request_id: u32,
        epoch: u32,
        keys: Rc<Vec<OfferedKey>>,
    },
    /// All offered versions are durable, except `missing`.
    OfferReply {
        request_id: u32,
        /// Indices into the offer's keys.
        missing: Rc<[u32]>,
    },
    /// Client to node: up to `count` of the node's keys, starting at `from`.
    Scan {
        op: u32,
        epoch: u32,
        from: Box<Key>,
        count: u16,
    },
    ScanReply {
        op: u32,
        epoch: u32,
        rows: Rc<ScanRows>,
    },
}

tagged!(Message {
    0 Get { op, key },
    1 Put { id, epoch, item, is_retry },
    2 Response { op, found },
    3 Rejected { op, cluster_map },
    4 Replicate { request_id, epoch, id, item, records },
    5 ReplicateAck { request_id },
    6 Batch { request_id, epoch, batch, records },
    7 BatchAck { request_id, epoch, received_at },
    8 Hello(payload),
    9 RequestTask { task, epoch },
    10 Heartbeat { epoch, lease_start, version_time },
    11 HeartbeatAck { epoch, incarnation, first_boot, disk_id, sent_at, version_time },
    12 ClusterMap(payload),
    13 GetClusterMap,
    14 Streamed { epoch },
    15 MapAdopted { epoch },
    22 Offer { request_id, epoch, keys },
    23 OfferReply { request_id, missing },
    24 Scan { op, epoch, from, count },
    25 ScanReply { op, epoch, rows },
    26 ConfirmEpoch { request_id, epoch, version_time, write },
    27 EpochConfirmed { request_id, record },
});

// Simulated encoded sizes.
const HEADER_BYTES: u64 = 40;
/// All numeric fields of a small message together.
const FIXED_FIELDS_BYTES: u64 = 8;
const VERSION_BYTES: u64 = 8;
const INDEX_BYTES: u64 = 4;
const DISK_ID_BYTES: u64 = 8;
const KEY_DELETION_BYTES: u64 = 8;

/// The `kind` of `Message::Batch`, for code that sees only a message's kind.
pub(crate) const BATCH_KIND: &str = "batch";

impl Message {
    /// Simulated wire size.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        HEADER_BYTES
            + match self {
                Self::Get { key, .. } => key.text().len() as u64,
                Self::Scan { from, .. } => FIXED_FIELDS_BYTES + from.text().len() as u64,
                Self::ScanReply { rows, .. } => rows.bytes(),
                Self::Put { item, .. } | Self::Replicate { item, .. } => item.bytes(),
                Self::Response { found, .. } => found.as_ref().map_or(0, |item| item.bytes()),
                Self::Rejected { cluster_map, .. } | Self::ClusterMap(cluster_map) => {
                    cluster_map.bytes()
                }
                Self::Batch { batch, .. } => batch.bytes(),
                Self::Offer { keys, .. } => {
                    keys.iter().map(|offered| VERSION_BYTES + offered.key.text().len() as u64).sum()
                }
                Self::OfferReply { missing, .. } => {
                    FIXED_FIELDS_BYTES + INDEX_BYTES * missing.len() as u64
                }
                Self::ReplicateAck { .. }
                | Self::BatchAck { .. }
                | Self::Hello(_)
                | Self::RequestTask { .. }
                | Self::Heartbeat { .. }
                | Self::HeartbeatAck { .. }
                | Self::GetClusterMap
                | Self::Streamed { .. }
                | Self::ConfirmEpoch { .. }
                | Self::EpochConfirmed { .. }
                | Self::MapAdopted { .. } => FIXED_FIELDS_BYTES,
            }
    }

    /// Number of items that cost the receiver CPU time: those written or, for a scan, its limit.
    #[must_use]
    pub fn entry_count(&self) -> u64 {
        match self {
            Self::Put { .. } | Self::Replicate { .. } => 1,
            Self::Batch { batch, .. } => batch.items.len() as u64,
            Self::Scan { count, .. } => u64::from(*count),
            Self::Get { .. }
            | Self::ScanReply { .. }
            | Self::Response { .. }
            | Self::Rejected { .. }
            | Self::ReplicateAck { .. }
            | Self::BatchAck { .. }
            | Self::Hello(_)
            | Self::RequestTask { .. }
            | Self::Heartbeat { .. }
            | Self::HeartbeatAck { .. }
            | Self::ClusterMap(_)
            | Self::GetClusterMap
            | Self::Streamed { .. }
            | Self::MapAdopted { .. }
            | Self::Offer { .. }
            | Self::ConfirmEpoch { .. }
            | Self::EpochConfirmed { .. }
            | Self::OfferReply { .. } => 0,
        }
    }

    /// The name of the message on the timeline.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Get { .. } => "get",
            Self::Scan { .. } => "scan",
            Self::ScanReply { .. } => "scan-reply",
            Self::Put { .. } => "put",
            Self::Response { .. } => "response",
            Self::Rejected { .. } => "rejected",
            Self::Replicate { .. } => "replicate",
            Self::ReplicateAck { .. } => "replicate-ack",
            Self::Batch { .. } => BATCH_KIND,
            Self::BatchAck { .. } => "batch-ack",
            Self::Hello(_) => "hello",
            Self::RequestTask { .. } => "request-task",
            Self::Heartbeat { .. } => "heartbeat",
            Self::HeartbeatAck { .. } => "heartbeat-ack",
            Self::ConfirmEpoch { .. } => "confirm-epoch",
            Self::EpochConfirmed { .. } => "epoch-confirmed",
            Self::ClusterMap(_) => "cluster-map",
            Self::GetClusterMap => "get-cluster-map",
            Self::Streamed { .. } => "streamed",
            Self::MapAdopted { .. } => "drained",
            Self::Offer { .. } => "offer",
            Self::OfferReply { .. } => "offer-reply",
        }
    }

    /// Determines how the UI draws the message.
    #[must_use]
    pub fn class(&self) -> MessageClass {
        match self {
            Self::Get { .. } | Self::Put { .. } | Self::Scan { .. } => MessageClass::Request,
            Self::Response { .. }
            | Self::Rejected { .. }
            | Self::ReplicateAck { .. }
            | Self::BatchAck { .. }
            | Self::OfferReply { .. }
            | Self::EpochConfirmed { .. }
            | Self::ScanReply { .. } => MessageClass::Response,
            Self::Replicate { .. } | Self::Batch { .. } => MessageClass::Data,
            Self::Heartbeat { .. } => MessageClass::Heartbeat,
            Self::HeartbeatAck { .. } => MessageClass::Ack,
            Self::Hello(_)
            | Self::RequestTask { .. }
            | Self::ClusterMap(_)
            | Self::GetClusterMap
            | Self::Streamed { .. }
            | Self::MapAdopted { .. }
            | Self::ConfirmEpoch { .. }
            | Self::Offer { .. } => MessageClass::Control,
        }
    }
}

/// The timers of all three kinds of machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// The controller sends heartbeats and looks for failures.
    Heartbeat,
    /// A storage node may need to repeat its registration.
    Hello,
    /// A storage node resends its unacknowledged requests.
    Retransmit,
    /// A client's next workload operation is due.
    NextOp,
    /// The client operation with this ID has timed out.
    Timeout(u32),
}

tagged!(Timer {
    0 Heartbeat,
    1 Hello,
    2 Retransmit,
    3 NextOp,
    4 Timeout(payload),
});

/// External requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// To a client: read a key.
    Get(Key),
    /// To a client: write a key.
    Put(Key, Value),
    /// To a client; `None` stops the workload.
    SetWorkload(Option<Rc<Workload>>),
    /// To a storage node: decommission.
    Leave,
    /// To a storage node: set its weight, in hundredths.
    Weight(u32),
    /// To the controller: split, merge or reassign a partition.
    Edit(TableEdit),
    /// To the controller, on behalf of a node that cannot request the change itself, or of a group.
    /// A storage node requests the change after its earlier ones.
    ChangeTopology(TopologyTask),
    /// To a client: read up to `count` keys, starting at `from`.
    Scan { from: Key, count: u16 },
}

tagged!(Request {
    0 Get(payload),
    1 Put(key, value),
    2 SetWorkload(payload),
    3 Leave,
    4 Weight(payload),
    5 Edit(payload),
    6 ChangeTopology(payload),
    7 Scan { from, count },
});

/// Trace events that feed the metrics and the UI. A `TopologyTask::Group` is traced as one event
/// for each of its changes.
#[derive(Clone, Debug)]
pub enum RingEvent {
    /// An item became durable.
    Stored(Rc<Item>),
    /// A streamed batch became durable.
    BatchStored(Rc<Batch>),
    /// An outgoing stream started.
    StreamStarted {
        to: NodeId,
        keys: u32,
        bytes: u64,
    },
    /// The node deleted keys that it no longer owns.
    KeysDropped(Rc<Vec<Key>>),
    TaskStarted(TopologyTask),
    /// A task waits for an unreachable joiner, or for nodes that may hold the only copies of moving
    /// keys.
    TaskBlocked {
        task: Box<TopologyTask>,
        blockers: Rc<[NodeId]>,
    },
    TaskCompleted(TopologyTask),
    /// The node stopped answering the controller's heartbeats.
    Suspected(NodeId),
    /// A suspected node is responding again.
    Recovered(NodeId),
    /// The controller refuses to start, because its disk was wiped.
    ClusterMapLost,
}

tagged!(RingEvent {
    5 Stored(payload),
    6 BatchStored(payload),
    7 StreamStarted { to, keys, bytes },
    8 KeysDropped(payload),
    9 TaskStarted(payload),
    10 TaskBlocked { task, blockers },
    11 TaskCompleted(payload),
    12 Suspected(payload),
    13 Recovered(payload),
    14 ClusterMapLost,
});

/// A write to the disk of a storage node or the controller.
#[derive(Clone, Debug)]
pub enum Write {
    /// Gives the disk this ID, on the first boot or after damage. It erases no items.
    Format(u64),
    Item {
        item: Rc<Item>,
        records: Vec<WriteRecord>,
    },
    Batch {
        batch: Rc<Batch>,
        records: Vec<WriteRecord>,
    },
    DeleteKeys(Rc<Vec<Key>>),
    ControllerState(Rc<super::controller::ControllerState>),
}

impl Write {
    /// Simulated size on disk.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        match self {
            Self::Format(_) => DISK_ID_BYTES,
            Self::Item { item, .. } => item.bytes(),
            Self::Batch { batch, .. } => batch.bytes(),
            Self::DeleteKeys(keys) => KEY_DELETION_BYTES * keys.len() as u64,
            Self::ControllerState(state) => state.cluster_map.bytes(),
        }
    }
}

/// Placeholder in a client's write; the coordinating owner assigns the real version.
pub const UNASSIGNED_VERSION: Version = Version(0);
