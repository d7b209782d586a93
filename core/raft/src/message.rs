//! The vocabulary of a Raft node: the messages that it exchanges, its timers, the errors that it
//! returns and the events that it records in the trace. See the [crate's terms](crate#terms).

use super::entry::{Entry, Payload, Snapshot};
use super::entry_id::{EntryId, Index, Term};
use super::membership::{Membership, ReplicaId};
use super::message_kind::MessageKind;
use super::node::Role;
use crate::entry::SerializablePayload;
use alloc::rc::Rc;
use serde::{Deserialize, Serialize};
use shardlab_base::hash::tagged;
use shardlab_base::{MessageClass, NodeId, Time};

/// A message between two nodes of a group. The network supplies their addresses.
#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
#[serde(bound = "P: SerializablePayload")]
pub struct Message<P: Payload> {
    /// The sender's term, or the prospective term in a pre-vote.
    pub term: Term,
    /// The sender's replica id.
    pub replica: ReplicaId,
    /// The receiver's replica id as known to the sender (not a network address). The receiver
    /// trusts vote requests, and claims about its log such as `prev_acked`, only if this is its
    /// current id. A match shows that the sender knows of the receiver's readmission, which the
    /// receiver's own log may not contain yet.
    pub to: ReplicaId,
    pub body: Body<P>,
}

/// The contents of a message. Unlike the paper's RPCs, a request and its reply are separate one-way
/// messages, so each reply carries enough to be understood on its own.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound = "P: SerializablePayload")]
#[repr(u32)]
pub enum Body<P: Payload> {
    /// A candidate asks for a vote.
    RequestVote {
        /// The sender only asks whether it would get the vote, and has not entered the term.
        pre_vote: bool,
        /// The candidate's last entry.
        last: EntryId,
        /// Part of a leadership transfer, so voters respond even if they have a live leader.
        forced: bool,
    },
    Vote {
        /// This answers a pre-vote.
        pre_vote: bool,
        granted: bool,
    },
    /// The paper's `AppendEntries`.
    Append {
        /// The entry before `entries`, which the follower must already have.
        prev: EntryId,
        entries: Rc<[Entry<P>]>,
        /// The leader's commit index.
        commit: Index,
        /// The follower has acknowledged `prev` to this leader, so a rejection proves data loss.
        prev_acked: bool,
    },
    /// The append succeeded: the follower's log durably matches the leader's up to `upto`.
    Appended {
        upto: Index,
    },
    /// The append failed the consistency check, or carried a stale term.
    Rejected {
        /// The index of the rejected append's `prev`.
        prev: Index,
        /// The last entry at which the logs may match.
        hint: EntryId,
        /// Echoed from the append.
        prev_acked: bool,
    },
    /// Tells a follower that it has lost entries that it acknowledged.
    DataLost,
    Heartbeat {
        /// The last committed entry that the follower has acknowledged. Includes the term because
        /// the follower's disk may have lost that entry since.
        commit: EntryId,
        /// Echoed in the reply, so that the leader can count a quorum. Zero requests no reply.
        round: u64,
        /// The safe time of a follower whose log contains the entry `commit`; zero if unknown.
        timestamp: Time,
    },
    HeartbeatReply {
        round: u64,
    },
    /// One chunk of a snapshot.
    InstallSnapshot {
        /// The snapshot's last included entry.
        last_included: EntryId,
        offset: u64,
        /// The chunk's simulated length. Chunks carry no actual bytes.
        bytes: u64,
        /// The whole snapshot, attached to the final chunk only.
        snapshot: Option<Rc<Snapshot<P>>>,
    },
    SnapshotAck {
        /// The snapshot's last included index.
        index: Index,
        /// Bytes received so far.
        offset: u64,
        /// Offset of the acknowledged chunk; identifies replies to delayed duplicates.
        chunk_offset: u64,
    },
    /// Tells the target of a leadership transfer to start an election.
    TimeoutNow,
    /// A follower's request for a read index.
    ReadIndex {
        /// Chosen by the follower and never reused.
        id: u64,
    },
    ReadIndexReply {
        id: u64,
        /// `None` if the sender is not the leader.
        index: Option<Index>,
    },
}

tagged!(Body<P> where P: Payload {
    0 RequestVote { pre_vote, last, forced },
    1 Vote { pre_vote, granted },
    2 Append { prev, entries, commit, prev_acked },
    3 Appended { upto },
    4 Rejected { prev, hint, prev_acked },
    5 DataLost,
    6 Heartbeat { commit, round, timestamp },
    7 HeartbeatReply { round },
    8 InstallSnapshot { last_included, offset, bytes, snapshot },
    9 SnapshotAck { index, offset, chunk_offset },
    10 TimeoutNow,
    11 ReadIndex { id },
    12 ReadIndexReply { id, index },
});

/// The simulated size of a message without entries or snapshot data.
const HEADER_BYTES: u64 = 32;

impl<P: Payload> Message<P> {
    #[must_use]
    pub fn entry_count(&self) -> u64 {
        match &self.body {
            Body::Append { entries, .. } => entries.len() as u64,
            _ => 0,
        }
    }

    /// Simulated size on the wire.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        HEADER_BYTES + self.payload_bytes()
    }

    /// The size of the entries or the snapshot chunk that the message carries.
    #[must_use]
    pub fn payload_bytes(&self) -> u64 {
        match &self.body {
            Body::Append { entries, .. } => entries.iter().map(Entry::bytes).sum(),
            Body::InstallSnapshot { bytes, .. } => *bytes,
            _ => 0,
        }
    }

    /// A short label for diagrams, such as `vote request`.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        MessageKind::of(&self.body).label()
    }

    /// How the UI draws the message.
    #[must_use]
    pub fn message_class(&self) -> MessageClass {
        MessageKind::of(&self.body).message_class()
    }
}

/// The timers of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// The election timeout may have passed.
    Election,
    /// The leader's next heartbeat round is due.
    Heartbeat,
    /// The leader must check that it has recently heard from a quorum.
    CheckQuorum,
    /// Leadership transfer timeout.
    Transfer,
    /// Not a timeout: fires as soon as the disk write with this sequence number is durable.
    Stored(u32),
}

tagged!(Timer {
    0 Election,
    1 Heartbeat,
    2 CheckQuorum,
    3 Transfer,
    4 Stored(payload),
});

/// Why a request was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RaftError {
    /// Carries the leader, if known.
    NotLeader(Option<NodeId>),
    /// A leadership transfer is in progress.
    Transferring,
    /// Too many uncommitted bytes or forwarded reads.
    BacklogFull,
    /// A membership change is pending, or the leader has not yet committed in its term.
    NotReadyToReconfigure,
    InvalidMembership(super::membership::MembershipError),
    /// The transfer target cannot become leader.
    IneligibleTransferTarget,
}

tagged!(RaftError {
    0 NotLeader(payload),
    1 Transferring,
    2 BacklogFull,
    3 NotReadyToReconfigure,
    4 InvalidMembership(payload),
    5 IneligibleTransferTarget,
});

/// What a node records in the trace. The invariant checker reconstructs every log from these
/// events.
#[derive(Clone, Debug, PartialEq)]
pub enum RaftEvent<P: Payload> {
    /// The role or the term changed.
    RoleChanged {
        role: Role,
        term: Term,
        /// The last entry of the node's log.
        last: EntryId,
    },
    Voted {
        /// The candidate that received the vote.
        to: NodeId,
        term: Term,
        /// The voter's replica id.
        replica: ReplicaId,
    },
    /// Appended in memory; not yet durable.
    Appended {
        after: Index,
        entries: Rc<[Entry<P>]>,
    },
    /// The entries after this index were discarded, because they conflict with the leader's.
    Truncated {
        after: Index,
    },
    Committed {
        upto: Index,
        /// The membership in which the leader counted a quorum; `None` on followers.
        quorum_members: Option<Rc<Membership>>,
    },
    Compacted {
        /// The snapshot's last included entry.
        last_included: EntryId,
        bytes: u64,
    },
    /// The node lost acknowledged data and is excluded from quorums until readmitted.
    DiskLost {
        /// The new replica id.
        replica: ReplicaId,
        /// The last surviving entry.
        last: EntryId,
    },
    /// The leader has detected that a follower lost acknowledged data.
    FollowerLostData {
        node: NodeId,
        /// The follower's match index before the loss.
        upto: Index,
    },
    SnapshotInstalled {
        /// The snapshot's last included entry.
        last_included: EntryId,
        digest: u64,
    },
    /// A membership took effect at `index`.
    MembershipChanged {
        index: Index,
        members: Rc<Membership>,
    },
    /// The leader has begun to transfer its leadership.
    Transferring {
        to: NodeId,
    },
    TransferAborted,
    /// The leader has not heard from a quorum and steps down.
    QuorumLost {
        term: Term,
    },
    SnapshotSent {
        to: NodeId,
        /// The snapshot's last included entry.
        last_included: EntryId,
        bytes: u64,
    },
    /// The leader's log conflicts with a committed entry; the node halts.
    CommitConflict {
        /// The last matching index.
        after: Index,
    },
}

tagged!(RaftEvent<P> where P: Payload {
    0 RoleChanged { role, term, last },
    1 Voted { to, term, replica },
    2 Appended { after, entries },
    3 Truncated { after },
    4 Committed { upto, quorum_members },
    5 Compacted { last_included, bytes },
    6 DiskLost { replica, last },
    7 FollowerLostData { node, upto },
    8 SnapshotInstalled { last_included, digest },
    9 MembershipChanged { index, members },
    10 Transferring { to },
    11 TransferAborted,
    12 QuorumLost { term },
    13 SnapshotSent { to, last_included, bytes },
    14 CommitConflict { after },
});
