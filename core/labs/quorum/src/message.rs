//! Messages, timers, requests, trace events and disk writes of the quorum lab.
//!
//! `op` is a client's operation ID. `token` correlates a request between nodes with its reply.

use super::record::{Cell, Cells, Record, cells_bytes};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::hash::tagged;
use shardlab_base::{Form, NodeId};
use shardlab_quorum::{Context, Dot, Hint, Level, Tree};
pub use shardlab_runtime::client::Reply;
use shardlab_runtime::client::Rows;
use shardlab_runtime::client::workload::Workload;
use shardlab_storage::{Key, Value, Version};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Why {
    Write = 0,
    /// Read repair or anti-entropy.
    Repair = 1,
    /// Delivery of a hint to its intended replica.
    Handoff = 2,
    /// The receiver is a fallback node and should store the record as a hint.
    StandIn = 3,
    /// An expired tombstone, which every replica must confirm before any purges it.
    Confirm = 4,
    /// The receiver's disk was wiped.
    Refill = 5,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Put {
    pub op: u32,
    pub key: Key,
    pub cell: Cell,
    /// Identifies the write across retries.
    pub dot: Dot,
    /// The writes that the client has observed and that this one supersedes.
    pub seen: Context,
    /// `None` uses the configured W.
    pub level: Option<Level>,
}

/// A write that a coordinator has applied.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Coordinated {
    pub client: NodeId,
    pub op: u32,
    pub key: Key,
    pub version: Version,
    pub dot: Dot,
    /// The superseded writes; `None` under last write wins.
    pub replaces: Option<Context>,
    pub gone: bool,
    pub homes: Rc<[NodeId]>,
}

/// The differing Merkle leaves and one page of the sender's records in them.
#[derive(Clone, Debug, Hash)]
pub struct Differs {
    pub leaves: Rc<[u32]>,
    /// Exclusive lower bound on ring position; 0 means unbounded.
    pub after: u64,
    /// Inclusive upper bound on ring position.
    pub until: u64,
    pub records: Rc<[Record]>,
}

/// One page of records for a wiped node.
#[derive(Clone, Debug, Hash)]
pub struct Refilled {
    /// Identifies the incarnation that requested the page.
    pub token: u32,
    /// Exclusive lower bound on ring position; 0 means unbounded.
    pub after: u64,
    /// Inclusive upper bound; `u64::MAX` on the last page.
    pub until: u64,
    pub records: Rc<[Record]>,
}

#[derive(Clone, Debug, Hash)]
pub struct Writes {
    pub op: u32,
    pub key: Key,
    pub version: Version,
    /// Write quorum size.
    pub needs: u32,
    /// Whether hints count toward the quorum.
    pub hints: bool,
}

/// A node's disk contents at startup.
#[derive(Clone, Debug, Hash)]
pub struct Booted {
    pub records: Rc<[Record]>,
    pub hints: Rc<[(u64, Record)]>,
    /// The replicas of each entry in `records`.
    pub homes: Rc<[Rc<[NodeId]>]>,
    pub emptied: bool,
}

#[derive(Clone, Debug)]
pub enum Message {
    /// Client to coordinator.
    Get {
        op: u32,
        key: Key,
        /// `None` uses the configured R.
        level: Option<Level>,
    },
    /// Client to coordinator. Boxed to keep `Message` small.
    Put(Box<Put>),
    /// Coordinator to client: the merged responses of `copies` replicas.
    Found {
        op: u32,
        cells: Rc<Cells>,
        copies: u32,
    },
    /// Coordinator to client: the write is durable on `copies` replicas and `hints` hint holders.
    Written {
        op: u32,
        copies: u32,
        hints: u32,
    },
    /// Coordinator to client: the quorum was not reached in time.
    Failed {
        op: u32,
        got: u32,
        needed: u32,
    },
    /// Coordinator to replica.
    Read {
        token: u32,
        key: Key,
    },
    Holds {
        token: u32,
        /// Empty if the replica has no record.
        cells: Rc<Cells>,
    },
    Replicate {
        token: u32,
        record: Box<Record>,
        why: Why,
        /// The intended replica if `reason` is `Hint`, otherwise `NO_HINT_TARGET`.
        home: NodeId,
    },
    /// The record or hint is durable.
    Replicated {
        token: u32,
    },
    NoRoom {
        token: u32,
    },
    /// Starts anti-entropy with a Merkle tree over the keys that both nodes replicate.
    Compare {
        tree: Rc<Tree>,
    },
    Differs(Box<Differs>),
    /// Records that the receiver lacks or holds in a different version.
    Missing {
        records: Rc<[Record]>,
    },
    /// Replica to coordinator: the read is refused until the wiped disk is rebuilt.
    Unknown {
        token: u32,
    },
    /// Wiped node to peer: requests a page of their shared records.
    Refill {
        /// Identifies the sender's incarnation, so that replies to an earlier one are ignored.
        token: u32,
        /// Exclusive lower bound on ring position; 0 means unbounded.
        after: u64,
    },
    Refilled(Box<Refilled>),
    /// Client to coordinator: up to `count` keys, starting at `from`.
    Scan {
        op: u32,
        from: Key,
        count: u16,
    },
    Rows {
        op: u32,
        rows: Rc<Rows>,
    },
    /// Coordinator to every node.
    ReadRange {
        token: u32,
        from: Key,
        /// Record limit, including tombstones.
        count: u16,
    },
    HoldsRange {
        token: u32,
        /// In key order.
        records: Rc<[Record]>,
    },
}

tagged!(Message {
    0 Get { op, key, level },
    1 Put(a),
    2 Found { op, cells, copies },
    3 Written { op, copies, hints },
    4 Failed { op, got, needed },
    5 Read { token, key },
    6 Holds { token, cells },
    7 Replicate { token, record, why, home },
    8 Replicated { token },
    9 NoRoom { token },
    10 Compare { tree },
    11 Differs(a),
    12 Missing { records },
    13 Unknown { token },
    14 Refill { token, after },
    15 Refilled(a),
    16 Scan { op, from, count },
    17 Rows { op, rows },
    18 ReadRange { token, from, count },
    19 HoldsRange { token, records },
});

const HEADER: u64 = 40;

fn records_bytes(records: &[Record]) -> u64 {
    records.iter().map(Record::bytes).sum()
}

impl Message {
    /// Simulated wire size.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let context = |context: &Context| 16 * context.dots().len() as u64;
        HEADER
            + match self {
                Self::Get { key, .. } | Self::Read { key, .. } => key.text().len() as u64,
                Self::Put(put) => {
                    put.key.text().len() as u64 + 24 + put.cell.value.bytes() + context(&put.seen)
                }
                Self::Found { cells, .. } | Self::Holds { cells, .. } => cells_bytes(cells),
                Self::Replicate { record, .. } => record.bytes(),
                Self::Compare { tree } => tree.bytes(),
                Self::Differs(it) => 16 + 4 * it.leaves.len() as u64 + records_bytes(&it.records),
                Self::Missing { records } | Self::HoldsRange { records, .. } => {
                    records_bytes(records)
                }
                Self::Refilled(it) => 20 + records_bytes(&it.records),
                Self::Scan { from, .. } | Self::ReadRange { from, .. } => {
                    2 + from.text().len() as u64
                }
                Self::Rows { rows, .. } => rows.bytes(),
                Self::Refill { .. } => 12,
                Self::Written { .. }
                | Self::Failed { .. }
                | Self::Replicated { .. }
                | Self::NoRoom { .. }
                | Self::Unknown { .. } => 8,
            }
    }

    /// Number of records that the receiver must process individually.
    #[must_use]
    pub fn entries(&self) -> u64 {
        match self {
            Self::Put(_) | Self::Replicate { .. } => 1,
            Self::Differs(it) => it.records.len() as u64,
            Self::Missing { records } | Self::HoldsRange { records, .. } => records.len() as u64,
            Self::Refilled(it) => it.records.len() as u64,
            Self::Scan { count, .. } | Self::ReadRange { count, .. } => u64::from(*count),
            Self::Get { .. }
            | Self::Rows { .. }
            | Self::Found { .. }
            | Self::Written { .. }
            | Self::Failed { .. }
            | Self::Read { .. }
            | Self::Holds { .. }
            | Self::Replicated { .. }
            | Self::NoRoom { .. }
            | Self::Unknown { .. }
            | Self::Refill { .. }
            | Self::Compare { .. } => 0,
        }
    }

    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Get { .. } => "get",
            Self::Scan { .. } => "scan",
            Self::Rows { .. } => "rows",
            Self::Put(_) => "put",
            Self::Found { .. } => "found",
            Self::Written { .. } => "written",
            Self::Failed { .. } => "failed",
            Self::Read { .. } | Self::ReadRange { .. } => "read",
            Self::Holds { .. } | Self::HoldsRange { .. } => "holds",
            Self::Replicate { why, .. } => match why {
                Why::Write => "replicate",
                Why::Repair => "repair",
                Why::Handoff => "handoff",
                Why::StandIn => "hint",
                Why::Confirm => "confirm",
                Why::Refill => "refill",
            },
            Self::Replicated { .. } => "replicated",
            Self::NoRoom { .. } => "no-room",
            Self::Compare { .. } => "compare",
            Self::Differs(_) => "differs",
            Self::Missing { .. } => "missing",
            Self::Unknown { .. } => "unknown",
            Self::Refill { .. } => "refill",
            Self::Refilled(_) => "refilled",
        }
    }

    /// Determines how the UI draws the message.
    #[must_use]
    pub fn form(&self) -> Form {
        match self {
            Self::Get { .. }
            | Self::Put(_)
            | Self::Read { .. }
            | Self::Refill { .. }
            | Self::Scan { .. }
            | Self::ReadRange { .. } => Form::Ask,
            Self::Found { .. }
            | Self::Written { .. }
            | Self::Holds { .. }
            | Self::Rows { .. }
            | Self::HoldsRange { .. } => Form::Tell,
            Self::Failed { .. } | Self::NoRoom { .. } | Self::Unknown { .. } => Form::No,
            Self::Replicate { .. } => Form::Data,
            Self::Replicated { .. } => Form::Ack,
            Self::Compare { .. } => Form::Rule,
            Self::Differs(_) | Self::Missing { .. } | Self::Refilled(_) => Form::Block,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// A coordinator's wait for replicas has elapsed.
    Wait(u32),
    Own(u32),
    OwnHint(u32),
    Handoff,
    AntiEntropy,
    Collect,
    /// Retries a rebuild, or checks whether it is durable.
    Refill,
    /// A client's next workload operation is due.
    Next,
    /// A client's request has timed out.
    Timeout(u32),
}

tagged!(Timer {
    0 Wait(a),
    1 Handoff,
    2 AntiEntropy,
    3 Collect,
    4 Next,
    5 Timeout(a),
    6 Own(a),
    7 OwnHint(a),
    8 Refill,
});

/// External requests. All but `Repair` are addressed to clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    Get(Key, Option<Level>),
    /// A tombstone value deletes the key.
    Put(Key, Box<Value>, Option<Level>),
    /// `None` stops the workload.
    Work(Option<Rc<Workload>>),
    /// Runs anti-entropy with all peers immediately.
    Repair,
    /// Start key and limit.
    Scan(Key, u16),
}

tagged!(Request {
    0 Get(a, b),
    1 Put(a, b, c),
    2 Work(a),
    3 Repair,
    4 Scan(a, b),
});

/// Trace events that feed the checker, the metrics and the UI.
#[derive(Clone, Debug)]
pub enum Note {
    Reads {
        op: u32,
        key: Key,
        /// Read quorum size.
        needs: u32,
    },
    Writes(Box<Writes>),
    /// A delete raised its version above the one that its preliminary read returned.
    Raised {
        op: u32,
        version: Version,
    },
    Saw {
        op: u32,
        versions: Rc<[Version]>,
        /// Number of `versions` that are not tombstones.
        alive: u32,
        /// Number of replicas that responded.
        copies: u32,
    },
    /// A client received an acknowledgement, with the counts that the coordinator claimed.
    Acked {
        op: u32,
        dot: Dot,
        copies: u32,
        hints: u32,
    },
    /// Only these replicas, in the coordinator's region, counted toward the quorum.
    Near {
        op: u32,
        homes: Rc<[NodeId]>,
    },
    GaveUp {
        op: u32,
    },
    Coordinated(Box<Coordinated>),
    Unmet {
        key: Key,
        got: u32,
        needed: u32,
    },
    /// A record became durable.
    Stored(Record, Why),
    /// A hint for `replica` became durable.
    Kept {
        /// Hint ID, local to the node.
        number: u64,
        home: NodeId,
        record: Rc<Record>,
    },
    HandedOver {
        number: u64,
        home: NodeId,
        key: Key,
    },
    Expired {
        numbers: Rc<[u64]>,
    },
    /// A read returned concurrent values.
    Siblings {
        key: Key,
        count: u32,
    },
    Repairs {
        key: Key,
        behind: Rc<Vec<NodeId>>,
    },
    Compared {
        with: NodeId,
        differ: u32,
        /// Number of hashes compared.
        hashes: u32,
    },
    Collected(Record),
    /// A record was deleted without a tombstone (`Bug::NoTombstones`).
    Removed(Key),
    Booted(Box<Booted>),
}

tagged!(Note {
    0 Reads { op, key, needs },
    16 Writes(a),
    1 Saw { op, versions, alive, copies },
    2 Acked { op, dot, copies, hints },
    3 GaveUp { op },
    4 Coordinated(a),
    5 Unmet { key, got, needed },
    6 Stored(a, b),
    7 Kept { number, home, record },
    8 HandedOver { number, home, key },
    9 Expired { numbers },
    10 Siblings { key, count },
    11 Repairs { key, behind },
    12 Compared { with, differ, hashes },
    13 Collected(a),
    14 Removed(a),
    15 Booted(a),
    17 Near { op, homes },
    18 Raised { op, version },
});

#[derive(Clone, Debug)]
pub enum Write {
    Record(Box<Record>),
    Records(Rc<Vec<Record>>),
    Hint(Box<Hint<Record>>),
    HintDone(u64),
    Forget(Box<Key>),
    /// Restores the initialization marker of a wiped disk.
    Whole,
}

impl Write {
    #[must_use]
    pub fn bytes(&self) -> u64 {
        match self {
            Self::Record(record) => record.bytes(),
            Self::Records(records) => records_bytes(records),
            Self::Hint(hint) => 24 + hint.what.bytes(),
            Self::HintDone(_) | Self::Forget(_) | Self::Whole => 8,
        }
    }
}

pub const NOBODY: NodeId = NodeId::WORLD;
