//! Messages, timers, requests and trace events of a host: a node that runs replicas of many Raft
//! groups. An idle group *quiesces*, which stops its heartbeats until it is woken.
//!
//! `tagged!` implements `Hash` with fixed variant tags, which keeps trace hashes stable.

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
    pub liveness: Option<LivenessHeartbeat>,
    pub items: SmallVec<[(GroupId, GroupMessage<P>); 1]>,
}

/// Host-level heartbeat that replaces those of quiesced groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct LivenessHeartbeat {
    /// XOR of the (group, term) hashes of the quiesced groups that the sender leads and the
    /// receiver follows.
    pub quiesced_digest: u64,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound = "P: SerializablePayload")]
pub enum GroupMessage<P: Payload> {
    Raft(Message<P>),
    /// The leader is quiescing. A follower whose log ends at `last` does the same.
    Quiesce {
        term: Term,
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
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let item_bytes = |(_, message): &(GroupId, GroupMessage<P>)| match message {
            GroupMessage::Raft(message) => ITEM_HEADER_BYTES + message.payload_bytes(),
            GroupMessage::Quiesce { .. } => ITEM_HEADER_BYTES,
            GroupMessage::CheckQuiesced(_)
            | GroupMessage::Unquiesce(_)
            | GroupMessage::ReplicaDestroyed(_) => CONTROL_ITEM_BYTES,
        };
        HEADER_BYTES + self.items.iter().map(item_bytes).sum::<u64>()
    }

    #[must_use]
    pub fn entry_count(&self) -> u64 {
        let entry_count = |(_, message): &(GroupId, GroupMessage<P>)| match message {
            GroupMessage::Raft(message) => message.entry_count(),
            _ => 0,
        };
        self.items.iter().map(entry_count).sum()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// The earliest deadline of any group has passed.
    Tick,
    /// The batching delay (`Config::linger`) has elapsed.
    Flush,
    /// The batched write with this sequence number is durable.
    Stored(u32),
}

tagged!(Timer {
    0 Tick,
    1 Flush,
    2 Stored(payload),
});

#[derive(Clone, Debug, PartialEq)]
pub enum Request<P: Payload> {
    Group(GroupId, RaftRequest<P>),
    /// Creates a replica of a group with these initial voters. A host whose disk was wiped gives it
    /// a fresh replica id, because a replica on the lost disk may already have voted.
    Create(GroupId, Vec<NodeId>),
    Destroy(GroupId),
    /// Like `Create` for a group known to be new. No earlier replica can have voted, so even a
    /// wiped host needs no fresh replica id.
    Bootstrap(GroupId, Vec<NodeId>),
    /// Persists an identifier of this host's disk.
    SetDiskId(u64),
}

tagged!(Request<P> where P: Payload {
    0 Group(a, b),
    1 Create(a, b),
    2 Destroy(payload),
    3 Bootstrap(a, b),
    4 SetDiskId(payload),
});

#[derive(Clone, Debug, PartialEq)]
pub enum Reply {
    Group(RaftReply),
    Accepted,
    UnknownGroup,
    AlreadyExists,
}

tagged!(Reply {
    0 Group(payload),
    1 Accepted,
    2 UnknownGroup,
    3 AlreadyExists,
});

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum WakeReason {
    Request = 0,
    Message = 1,
    /// A peer host timed out or restarted.
    PeerLost = 2,
    LeaderNotQuiesced = 3,
}

#[derive(Clone, Debug, PartialEq)]
pub enum HostEvent<P: Payload> {
    Raft(GroupId, RaftEvent<P>),
    Quiesced(GroupId, Term),
    Woke(GroupId, WakeReason),
    Destroyed(GroupId, ReplicaId),
}

tagged!(HostEvent<P> where P: Payload {
    0 Raft(a, b),
    1 Quiesced(a, b),
    2 Woke(a, b),
    3 Destroyed(a, b),
});
