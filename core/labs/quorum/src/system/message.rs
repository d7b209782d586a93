//! Messages, timers, requests, trace events and disk writes of the quorum lab.
//!
//! The simulator moves these values around, and the nodes and clients in `node` and `router` react
//! to them. The [crate documentation](crate) defines the terms, including `op` and `token`.
//!
//! `tagged!` implements `Hash` with fixed variant tags, so that reordering variants does not change
//! the hash of a run's trace, which tests pin.

use super::record::{CELL_OVERHEAD_BYTES, CONTEXT_ENTRY_BYTES, Cell, Cells, Record, cells_bytes};
use crate::system::replication::{
    ConsistencyLevel, DefaultLevels, Dot, Hint, MerkleTree, VersionVector,
};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::hash::tagged;
use shardlab_base::{MessageClass, NodeId};
pub use shardlab_runtime::client::Reply;
use shardlab_runtime::client::ScanRows;
use shardlab_runtime::client::workload::Workload;
use shardlab_storage::{Key, Value, Version};

/// Why a node sends or stores a record, which decides how the receiver treats it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum ReplicationReason {
    /// A coordinator replicates a client's write.
    Write = 0,
    /// Read repair or anti-entropy.
    Repair = 1,
    /// Delivery of a hint to its intended replica.
    Handoff = 2,
    /// The receiver is a fallback node and should store the record as a hint.
    Hint = 3,
    /// An expired tombstone, which every replica must confirm before any purges it.
    ConfirmTombstone = 4,
    /// The receiver's disk was wiped or corrupted.
    Rebuild = 5,
}

/// A client's write or delete. Every retry is identical.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct PutRequest {
    pub op: u32,
    pub key: Key,
    pub cell: Cell,
    /// Identifies the write across retries.
    pub dot: Dot,
    /// The writes that the client has observed and that this one supersedes.
    pub context: VersionVector,
    /// `None` uses the configured W.
    pub level: Option<ConsistencyLevel>,
}

/// A write that a coordinator has applied.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct CoordinatedWrite {
    pub client: NodeId,
    pub op: u32,
    pub key: Key,
    pub version: Version,
    pub dot: Dot,
    /// The causal context that this write overwrites; `None` under last write wins.
    pub superseded_writes: Option<VersionVector>,
    pub is_delete: bool,
    pub replicas: Rc<[NodeId]>,
}

/// The ring positions that one page of records covers.
#[derive(Clone, Copy, Debug, Hash)]
pub struct PositionRange {
    /// Exclusive lower bound; 0 means unbounded.
    pub after: u64,
    /// Inclusive upper bound; `u64::MAX` on the last page.
    pub until: u64,
}

impl PositionRange {
    /// The rest of the ring beyond the position `after`.
    #[must_use]
    pub fn beyond(after: u64) -> Self {
        Self { after, until: u64::MAX }
    }

    /// The range that a page of `records` beyond `after` covers. A full page, which has `page_size`
    /// records, ends at its last one, since more may follow.
    #[must_use]
    pub fn of_page(after: u64, records: &[Record], page_size: usize) -> Self {
        match records.last() {
            Some(last) if records.len() == page_size => Self { after, until: last.key.position() },
            Some(_) | None => Self::beyond(after),
        }
    }

    #[must_use]
    pub fn contains(self, position: u64) -> bool {
        (position > self.after || self.after == 0) && position <= self.until
    }

    #[must_use]
    pub fn is_last_page(self) -> bool {
        self.until == u64::MAX
    }
}

/// The differing Merkle leaves and one page of the sender's records in them.
#[derive(Clone, Debug, Hash)]
pub struct TreeDiffPage {
    pub leaves: Rc<[u32]>,
    pub range: PositionRange,
    pub records: Rc<[Record]>,
}

/// One page of records for a wiped node.
#[derive(Clone, Debug, Hash)]
pub struct RebuildPage {
    /// Copied from the `Message::Rebuild` that requested the page.
    pub token: u32,
    pub range: PositionRange,
    pub records: Rc<[Record]>,
}

/// The start of a write at its client, as the checker sees it.
#[derive(Clone, Debug, Hash)]
pub struct WriteInvocation {
    pub op: u32,
    pub key: Key,
    pub version: Version,
    /// Write quorum size.
    pub requested_quorum: u32,
    /// Whether hints count toward the quorum.
    pub counts_hints: bool,
}

/// A hint that was found on a node's disk.
#[derive(Clone, Debug, Hash)]
pub struct RecoveredHint {
    /// Unique among the node's hints.
    pub id: u64,
    pub record: Record,
}

impl From<&Hint<Record>> for RecoveredHint {
    fn from(hint: &Hint<Record>) -> Self {
        Self { id: hint.id, record: hint.payload.clone() }
    }
}

/// A node's disk contents at startup.
#[derive(Clone, Debug, Hash)]
pub struct BootState {
    pub records: Rc<[Record]>,
    pub hints: Rc<[RecoveredHint]>,
    /// The replicas of each entry in `records`.
    pub replicas_by_record: Rc<[Rc<[NodeId]>]>,
    /// The node knows that records are missing, and rebuilds them before it serves reads.
    pub needs_rebuild: bool,
}

/// The highest heartbeat of `node` that the sender of a gossip message has seen.
#[derive(Clone, Copy, Debug, Hash)]
pub struct KnownHeartbeat {
    pub node: NodeId,
    pub heartbeat: u64,
}

/// Everything that clients and storage nodes send to each other.
#[derive(Clone, Debug)]
pub enum Message {
    /// Client to coordinator.
    Get {
        op: u32,
        key: Key,
        /// `None` uses the configured R.
        level: Option<ConsistencyLevel>,
    },
    /// Client to coordinator. Boxed to keep `Message` small.
    Put(Box<PutRequest>),
    /// Coordinator to client: the merged responses of `copies` replicas.
    GetReply {
        op: u32,
        cells: Rc<Cells>,
        copies: u32,
    },
    /// Coordinator to client: the write is durable on `copies` replicas and `hints` hint holders.
    PutReply {
        op: u32,
        copies: u32,
        hints: u32,
    },
    /// Coordinator to client: the quorum was not reached in time.
    Failed {
        op: u32,
        received: u32,
        needed: u32,
    },
    /// Coordinator to replica.
    Read {
        token: u32,
        key: Key,
    },
    ReadReply {
        token: u32,
        /// Empty if the replica has no record.
        cells: Rc<Cells>,
    },
    /// Asks the receiver to store a record and to answer with `ReplicateAck`.
    Replicate {
        token: u32,
        record: Box<Record>,
        reason: ReplicationReason,
        /// The intended replica if `reason` is `Hint`, otherwise `NO_HINT_TARGET`.
        hint_target: NodeId,
    },
    /// The record or hint is durable.
    ReplicateAck {
        token: u32,
    },
    /// Fallback to coordinator: the hint was not stored.
    HintStoreFull {
        token: u32,
    },
    /// Starts anti-entropy with a Merkle tree over the keys that both nodes replicate.
    CompareTree {
        tree: Rc<MerkleTree>,
    },
    /// Answers `CompareTree` if the trees differ.
    TreeDiff(Box<TreeDiffPage>),
    /// Records that the receiver lacks or holds in a different version.
    MissingRecords {
        records: Rc<[Record]>,
    },
    /// Replica to coordinator: the read is refused until the damaged disk is rebuilt.
    Rebuilding {
        token: u32,
    },
    /// Wiped node to peer: requests a page of their shared records.
    Rebuild {
        /// Identifies the sender's current boot, so that replies from before a restart are ignored.
        token: u32,
        /// Exclusive lower bound on ring position; 0 means unbounded.
        after: u64,
    },
    RebuildReply(Box<RebuildPage>),
    /// Client to coordinator: up to `count` keys, starting at `from`.
    Scan {
        op: u32,
        from: Key,
        count: u16,
    },
    ScanReply {
        op: u32,
        rows: Rc<ScanRows>,
    },
    /// Coordinator to every node.
    ReadRange {
        token: u32,
        from: Key,
        /// Record limit, including tombstones.
        count: u16,
    },
    ReadRangeReply {
        token: u32,
        /// In key order.
        records: Rc<[Record]>,
    },
    /// The highest heartbeat that the sender knows for each node.
    Gossip {
        heartbeats: Rc<[KnownHeartbeat]>,
        /// A message that is not a reply asks the receiver for its own heartbeats.
        is_reply: bool,
    },
}

tagged!(Message {
    0 Get { op, key, level },
    1 Put(payload),
    2 GetReply { op, cells, copies },
    3 PutReply { op, copies, hints },
    4 Failed { op, received, needed },
    5 Read { token, key },
    6 ReadReply { token, cells },
    7 Replicate { token, record, reason, hint_target },
    8 ReplicateAck { token },
    9 HintStoreFull { token },
    10 CompareTree { tree },
    11 TreeDiff(payload),
    12 MissingRecords { records },
    13 Rebuilding { token },
    14 Rebuild { token, after },
    15 RebuildReply(payload),
    16 Scan { op, from, count },
    17 ScanReply { op, rows },
    18 ReadRange { token, from, count },
    19 ReadRangeReply { token, records },
    20 Gossip { heartbeats, is_reply },
});

// Simulated encoded sizes.
const HEADER_BYTES: u64 = 40;
const TOKEN_BYTES: u64 = 4;
const POSITION_BYTES: u64 = 8;
const HEARTBEAT_BYTES: u64 = 12;
const LEAF_INDEX_BYTES: u64 = 4;
const SCAN_LIMIT_BYTES: u64 = 2;
/// A hint's ID, target and creation time.
const HINT_OVERHEAD_BYTES: u64 = 24;
/// A message or disk write that carries no record.
const CONTROL_BYTES: u64 = 8;

fn records_bytes(records: &[Record]) -> u64 {
    records.iter().map(Record::bytes).sum()
}

impl Message {
    /// A `Replicate` message for a node that is not asked to hold a hint.
    #[must_use]
    pub fn replicate(token: u32, record: Record, reason: ReplicationReason) -> Self {
        Self::Replicate { token, record: Box::new(record), reason, hint_target: NO_HINT_TARGET }
    }

    /// Simulated wire size.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let context_bytes =
            |vector: &VersionVector| CONTEXT_ENTRY_BYTES * vector.dots().len() as u64;
        HEADER_BYTES
            + match self {
                Self::Get { key, .. } | Self::Read { key, .. } => key.text().len() as u64,
                Self::Put(put) => {
                    put.key.text().len() as u64
                        + CELL_OVERHEAD_BYTES
                        + put.cell.value.bytes()
                        + context_bytes(&put.context)
                }
                Self::GetReply { cells, .. } | Self::ReadReply { cells, .. } => cells_bytes(cells),
                Self::Replicate { record, .. } => record.bytes(),
                Self::Gossip { heartbeats, .. } => HEARTBEAT_BYTES * heartbeats.len() as u64,
                Self::CompareTree { tree } => tree.bytes(),
                Self::TreeDiff(diff) => {
                    2 * POSITION_BYTES
                        + LEAF_INDEX_BYTES * diff.leaves.len() as u64
                        + records_bytes(&diff.records)
                }
                Self::MissingRecords { records } | Self::ReadRangeReply { records, .. } => {
                    records_bytes(records)
                }
                Self::RebuildReply(page) => {
                    TOKEN_BYTES + 2 * POSITION_BYTES + records_bytes(&page.records)
                }
                Self::Scan { from, .. } | Self::ReadRange { from, .. } => {
                    SCAN_LIMIT_BYTES + from.text().len() as u64
                }
                Self::ScanReply { rows, .. } => rows.bytes(),
                Self::Rebuild { .. } => TOKEN_BYTES + POSITION_BYTES,
                Self::PutReply { .. }
                | Self::Failed { .. }
                | Self::ReplicateAck { .. }
                | Self::HintStoreFull { .. }
                | Self::Rebuilding { .. } => CONTROL_BYTES,
            }
    }

    /// Number of records that the receiver must process individually; for a scan, its limit.
    #[must_use]
    pub fn entry_count(&self) -> u64 {
        match self {
            Self::Put(_) | Self::Replicate { .. } => 1,
            Self::TreeDiff(diff) => diff.records.len() as u64,
            Self::MissingRecords { records } | Self::ReadRangeReply { records, .. } => {
                records.len() as u64
            }
            Self::RebuildReply(page) => page.records.len() as u64,
            Self::Scan { count, .. } | Self::ReadRange { count, .. } => u64::from(*count),
            Self::Get { .. }
            | Self::ScanReply { .. }
            | Self::GetReply { .. }
            | Self::PutReply { .. }
            | Self::Failed { .. }
            | Self::Read { .. }
            | Self::ReadReply { .. }
            | Self::ReplicateAck { .. }
            | Self::HintStoreFull { .. }
            | Self::Rebuilding { .. }
            | Self::Rebuild { .. }
            | Self::Gossip { .. }
            | Self::CompareTree { .. } => 0,
        }
    }

    /// The name of the message on the timeline.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Get { .. } => "get",
            Self::Scan { .. } => "scan",
            Self::ScanReply { .. } => "rows",
            Self::Put(_) => "put",
            Self::GetReply { .. } => "get reply",
            Self::PutReply { .. } => "put ack",
            Self::Failed { .. } => "failed",
            Self::Read { .. } | Self::ReadRange { .. } => "read",
            Self::ReadReply { .. } | Self::ReadRangeReply { .. } => "read reply",
            Self::Replicate { reason, .. } => match reason {
                ReplicationReason::Write => "replicate",
                ReplicationReason::Repair => "repair",
                ReplicationReason::Handoff => "handoff",
                ReplicationReason::Hint => "hint",
                ReplicationReason::ConfirmTombstone => "confirm tombstone",
                ReplicationReason::Rebuild => "rebuild",
            },
            Self::ReplicateAck { .. } => "replicate ack",
            Self::HintStoreFull { .. } => "hint store full",
            Self::Gossip { .. } => "gossip",
            Self::CompareTree { .. } => "compare",
            Self::TreeDiff(_) => "tree diff",
            Self::MissingRecords { .. } => "missing records",
            Self::Rebuilding { .. } => "rebuilding",
            Self::Rebuild { .. } => "rebuild",
            Self::RebuildReply(_) => "rebuild page",
        }
    }

    /// Determines how the UI draws the message.
    #[must_use]
    pub fn class(&self) -> MessageClass {
        match self {
            Self::Get { .. }
            | Self::Put(_)
            | Self::Read { .. }
            | Self::Rebuild { .. }
            | Self::Scan { .. }
            | Self::ReadRange { .. } => MessageClass::Request,
            Self::GetReply { .. }
            | Self::PutReply { .. }
            | Self::ReadReply { .. }
            | Self::ScanReply { .. }
            | Self::ReadRangeReply { .. } => MessageClass::Response,
            Self::Failed { .. } | Self::HintStoreFull { .. } | Self::Rebuilding { .. } => {
                MessageClass::Reject
            }
            Self::Replicate { .. } => MessageClass::Data,
            Self::ReplicateAck { .. } => MessageClass::Ack,
            Self::Gossip { .. } | Self::CompareTree { .. } => MessageClass::Control,
            Self::TreeDiff(_) | Self::MissingRecords { .. } | Self::RebuildReply(_) => {
                MessageClass::Bulk
            }
        }
    }
}

/// The timers of storage nodes and, in `NextOp` and `Timeout`, of clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// A coordinator's wait for replicas has elapsed.
    QuorumTimeout {
        token: u32,
    },
    /// The coordinator's own copy is durable. A timer set after a disk write waits for that write.
    LocalWriteDurable {
        token: u32,
    },
    /// A hint that the coordinator stored on its own disk is durable.
    LocalHintDurable {
        token: u32,
    },
    /// Time to try delivering stored hints to their intended replicas.
    Handoff,
    AntiEntropy,
    TombstoneGc,
    /// Repeats a wiped node's page requests, or checks whether the rebuilt data is durable.
    Rebuild,
    /// A client's next workload operation is due.
    NextOp,
    /// A client's request has timed out.
    Timeout {
        op: u32,
    },
    Gossip,
}

tagged!(Timer {
    0 QuorumTimeout { token },
    1 Handoff,
    2 AntiEntropy,
    3 TombstoneGc,
    4 NextOp,
    5 Timeout { op },
    6 LocalWriteDurable { token },
    7 LocalHintDurable { token },
    8 Rebuild,
    9 Gossip,
});

/// External requests. All but `Repair` take effect only at clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    Get(Key, Option<ConsistencyLevel>),
    /// A tombstone value deletes the key.
    Put(Key, Box<Value>, Option<ConsistencyLevel>),
    /// `None` stops the workload.
    SetWorkload(Option<Rc<Workload>>),
    SetLevels(DefaultLevels),
    /// Runs anti-entropy with all peers immediately.
    Repair,
    /// Reads up to `count` keys, starting at `from`.
    Scan {
        from: Key,
        count: u16,
    },
}

tagged!(Request {
    0 Get(key, level),
    1 Put(key, value, level),
    2 SetWorkload(payload),
    3 Repair,
    4 Scan { from, count },
    5 SetLevels(levels),
});

/// Trace events that feed the checker, the metrics and the UI.
#[derive(Clone, Debug)]
pub enum QuorumEvent {
    ReadInvoked {
        op: u32,
        key: Key,
        read_quorum: u32,
    },
    WriteInvoked(Box<WriteInvocation>),
    /// The client raised its tombstone's version to `version`, because the read that precedes a
    /// delete returned a value that the tombstone would otherwise not have superseded.
    TombstoneVersionRaised {
        op: u32,
        version: Version,
    },
    ReadCompleted {
        op: u32,
        versions: Rc<[Version]>,
        /// Number of `versions` that are not tombstones.
        live_count: u32,
        /// Number of replicas that responded.
        copies: u32,
    },
    /// A client received an acknowledgement, with the counts that the coordinator claimed.
    WriteAcked {
        op: u32,
        dot: Dot,
        copies: u32,
        hints: u32,
    },
    /// The consistency level was local to a geographic region, so only these replicas counted.
    LocalQuorumUsed {
        op: u32,
        replicas: Rc<[NodeId]>,
    },
    /// A client gave up on an operation.
    Abandoned {
        op: u32,
    },
    WriteCoordinated(Box<CoordinatedWrite>),
    QuorumFailed {
        key: Key,
        received: u32,
        needed: u32,
    },
    /// A record became durable.
    Stored(Record, ReplicationReason),
    /// A hint for `replica` became durable.
    HintStored {
        /// Hint ID, local to the node.
        hint_id: u64,
        replica: NodeId,
        record: Rc<Record>,
    },
    HintDelivered {
        hint_id: u64,
        replica: NodeId,
        key: Key,
    },
    HintsExpired {
        hint_ids: Rc<[u64]>,
    },
    /// A read returned concurrent values.
    Siblings {
        key: Key,
        count: u32,
    },
    ReadRepair {
        key: Key,
        stale_replicas: Rc<Vec<NodeId>>,
    },
    TreesCompared {
        peer: NodeId,
        differing_leaves: u32,
        hashes_compared: u32,
    },
    TombstonePurged(Record),
    /// A record was deleted without a tombstone, which only a deliberately planted bug does.
    RemovedWithoutTombstone(Key),
    Booted(Box<BootState>),
    GossipStarted,
    /// Gossip changed this node's view of `peer`.
    PeerMarked {
        peer: NodeId,
        is_down: bool,
    },
}

tagged!(QuorumEvent {
    0 ReadInvoked { op, key, read_quorum },
    16 WriteInvoked(payload),
    1 ReadCompleted { op, versions, live_count, copies },
    2 WriteAcked { op, dot, copies, hints },
    3 Abandoned { op },
    4 WriteCoordinated(payload),
    5 QuorumFailed { key, received, needed },
    6 Stored(record, reason),
    7 HintStored { hint_id, replica, record },
    8 HintDelivered { hint_id, replica, key },
    9 HintsExpired { hint_ids },
    10 Siblings { key, count },
    11 ReadRepair { key, stale_replicas },
    12 TreesCompared { peer, differing_leaves, hashes_compared },
    13 TombstonePurged(payload),
    14 RemovedWithoutTombstone(payload),
    15 Booted(payload),
    17 LocalQuorumUsed { op, replicas },
    18 TombstoneVersionRaised { op, version },
    19 GossipStarted,
    20 PeerMarked { peer, is_down },
});

/// A write to a node's disk.
#[derive(Clone, Debug)]
pub enum Write {
    Record(Box<Record>),
    Records(Rc<Vec<Record>>),
    Hint(Box<Hint<Record>>),
    RemoveHint {
        hint_id: u64,
    },
    RemoveKey(Box<Key>),
    /// Marks a wiped or corrupted disk as rebuilt.
    RebuildComplete {
        /// The corrupt records found at startup. Any later ones need another rebuild.
        corrupt_records: u32,
    },
}

impl Write {
    #[must_use]
    pub fn bytes(&self) -> u64 {
        match self {
            Self::Record(record) => record.bytes(),
            Self::Records(records) => records_bytes(records),
            Self::Hint(hint) => HINT_OVERHEAD_BYTES + hint.payload.bytes(),
            Self::RemoveHint { .. } | Self::RemoveKey(_) | Self::RebuildComplete { .. } => {
                CONTROL_BYTES
            }
        }
    }
}

/// Placeholder for `hint_target` in a `Replicate` message that is not a hint.
/// `NodeId::WORLD` is a reserved ID that no replica has.
pub const NO_HINT_TARGET: NodeId = NodeId::WORLD;
