//! The vocabulary of a host: the envelopes that it exchanges with its peers, its timers, the
//! requests that it accepts and the events that it traces. See the [module's terms](super#terms).

use super::GroupId;
use crate::entry::Payload;
use crate::entry::SerializablePayload;
use crate::machine::{Reply as RaftReply, Request as RaftRequest};
use crate::{EntryId, Message, RaftEvent, ReplicaId, Term};
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};
use shardlab_base::NodeId;
use shardlab_base::hash::tagged;
use smallvec::SmallVec;

/// A batch of messages from one host to another.
#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
#[serde(bound = "P: SerializablePayload")]
pub struct Envelope<P: Payload> {
    /// Changes whenever the sender restarts.
    pub incarnation: u64,
    /// Present once per tick, if the two hosts share a quiesced group.
    pub liveness: Option<LivenessHeartbeat>,
    /// In the order in which they were sent.
    pub items: SmallVec<EnvelopeItem<P>, 1>,
}

/// A message in an envelope, with the group that it concerns.
#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
#[serde(bound = "P: SerializablePayload")]
pub struct EnvelopeItem<P: Payload> {
    pub group: GroupId,
    pub message: GroupMessage<P>,
}

/// Host-level heartbeat that replaces those of quiesced groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct LivenessHeartbeat {
    /// XOR of the (group, term) hashes of the quiesced groups that the sender leads and the
    /// receiver follows.
    pub quiesced_digest: u64,
}

/// A message between two replicas of one group.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound = "P: SerializablePayload")]
pub enum GroupMessage<P: Payload> {
    Raft(Message<P>),
    /// The leader is quiescing. A follower whose log ends at `last` does the same.
    Quiesce {
        term: Term,
        /// The follower's replica id, as the leader knows it.
        to: ReplicaId,
        /// The last entry, which is committed.
        last: EntryId,
    },
    /// Asks whether the receiver is still the quiesced leader in this term.
    CheckQuiesced(Term),
    /// Negative reply to `CheckQuiesced`.
    Unquiesce(Term),
    /// Reply to a Raft message for a group whose replica on this host has been destroyed.
    ReplicaDestroyed(ReplicaId),
}

tagged!(GroupMessage<P> where P: Payload {
    0 Raft(payload),
    1 Quiesce { term, to, last },
    2 CheckQuiesced(payload),
    3 Unquiesce(payload),
    4 ReplicaDestroyed(payload),
});

/// Modeled wire size of an envelope without its items.
const HEADER_BYTES: u64 = 32;
/// Group, term, replica ids and an index.
const ITEM_HEADER_BYTES: u64 = 24;
/// Group, and a term or replica id.
const CONTROL_ITEM_BYTES: u64 = 8;

impl<P: Payload> Envelope<P> {
    /// Simulated size on the wire.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let item_bytes = |item: &EnvelopeItem<P>| match &item.message {
            GroupMessage::Raft(message) => ITEM_HEADER_BYTES + message.payload_bytes(),
            GroupMessage::Quiesce { .. } => ITEM_HEADER_BYTES,
            GroupMessage::CheckQuiesced(_)
            | GroupMessage::Unquiesce(_)
            | GroupMessage::ReplicaDestroyed(_) => CONTROL_ITEM_BYTES,
        };
        HEADER_BYTES + self.items.iter().map(item_bytes).sum::<u64>()
    }

    /// The number of log entries in all items, each of which costs the receiver CPU time.
    #[must_use]
    pub fn entry_count(&self) -> u64 {
        let entry_count = |item: &EnvelopeItem<P>| match &item.message {
            GroupMessage::Raft(message) => message.entry_count(),
            _ => 0,
        };
        self.items.iter().map(entry_count).sum()
    }
}

/// The timers of a host. Those of its groups are multiplexed onto `Tick`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// The earliest deadline of any group has passed.
    Tick,
    /// The batching delay (`Config::linger`) has elapsed.
    Flush,
    /// The batched write with this sequence number is durable.
    Stored(u32),
    /// Some groups have committed entries left to apply.
    Apply,
}

tagged!(Timer {
    0 Tick,
    1 Flush,
    2 Stored(payload),
    3 Apply,
});

/// An operation that a caller asks of a host.
#[derive(Clone, Debug, PartialEq)]
pub enum Request<P: Payload> {
    /// Passes a request to the local replica of a group.
    Group(GroupId, RaftRequest<P>),
    /// Creates a replica of a group with these initial voters. A host whose disk was wiped gives it
    /// a fresh replica id, because a replica on the lost disk may already have voted.
    Create(GroupId, Vec<NodeId>),
    /// Deletes the local replica of a group, and leaves a tombstone.
    Destroy(GroupId),
    /// Like `Create` for a group known to be new. No earlier replica can have voted, so even a
    /// wiped host needs no fresh replica id.
    Bootstrap(GroupId, Vec<NodeId>),
    /// Persists an identifier of this host's disk.
    SetDiskId(u64),
}

tagged!(Request<P> where P: Payload {
    0 Group(group, request),
    1 Create(group, voters),
    2 Destroy(payload),
    3 Bootstrap(group, voters),
    4 SetDiskId(payload),
});

/// The answer to a [`Request`].
#[derive(Clone, Debug, PartialEq)]
pub enum Reply {
    Group(RaftReply),
    Accepted,
    /// This host has no replica of the group.
    UnknownGroup,
    AlreadyExists,
}

tagged!(Reply {
    0 Group(payload),
    1 Accepted,
    2 UnknownGroup,
    3 AlreadyExists,
});

/// Why a quiesced replica woke.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum WakeReason {
    Request = 0,
    Message = 1,
    /// A peer host timed out or restarted.
    PeerLost = 2,
    /// The leader's host answered `CheckQuiesced` with `Unquiesce`.
    LeaderNotQuiesced = 3,
}

/// What a host records in the trace.
#[derive(Clone, Debug, PartialEq)]
pub enum HostEvent<P: Payload> {
    Raft(GroupId, RaftEvent<P>),
    Quiesced(GroupId, Term),
    Woke(GroupId, WakeReason),
    Destroyed(GroupId, ReplicaId),
}

tagged!(HostEvent<P> where P: Payload {
    0 Raft(group, event),
    1 Quiesced(group, term),
    2 Woke(group, reason),
    3 Destroyed(group, replica),
});
