//! Messages, timers, requests and trace events of a host.

use super::GroupId;
use crate::entry::Payload;
use crate::entry::Portable;
use crate::machine::{Reply as RaftReply, Request as RaftRequest};
use crate::{EntryId, Message, Note as RaftNote, ReplicaId, Term};
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};
use shardlab_base::NodeId;
use shardlab_base::hash::tagged;
use smallvec::SmallVec;

/// A batch of messages from one host to another.
#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
#[serde(bound = "P: Portable")]
pub struct Envelope<P: Payload> {
    /// Changes whenever the sender restarts.
    pub life: u64,
    pub pulse: Option<Pulse>,
    pub items: SmallVec<[(GroupId, Item<P>); 1]>,
}

/// Host-level heartbeat that replaces those of quiesced groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Pulse {
    /// XOR of the (group, term) hashes of the quiesced groups that the sender leads and the
    /// receiver follows.
    pub leads: u64,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound = "P: Portable")]
pub enum Item<P: Payload> {
    Raft(Message<P>),
    /// The leader is quiescing. A follower whose log ends at `last` does the same.
    Quiet {
        term: Term,
        to: ReplicaId,
        /// The last entry, which is committed.
        last: EntryId,
    },
    /// Asks whether the receiver is still the quiesced leader in this term.
    Believes(Term),
    /// Negative reply to `CheckQuiesced`.
    Awake(Term),
    Gone(ReplicaId),
}

tagged!(Item<P> where P: Payload {
    0 Raft(a),
    1 Quiet { term, to, last },
    2 Believes(a),
    3 Awake(a),
    4 Gone(a),
});

const HEADER: u64 = 32;
/// Group, term, replica ids and an index.
const ITEM: u64 = 24;

impl<P: Payload> Envelope<P> {
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let item = |(_, item): &(GroupId, Item<P>)| match item {
            Item::Raft(message) => ITEM + message.carries(),
            Item::Quiet { .. } => ITEM,
            Item::Believes(_) | Item::Awake(_) | Item::Gone(_) => 8,
        };
        HEADER + self.items.iter().map(item).sum::<u64>()
    }

    #[must_use]
    pub fn entries(&self) -> u64 {
        let item = |(_, item): &(GroupId, Item<P>)| match item {
            Item::Raft(message) => message.entries(),
            _ => 0,
        };
        self.items.iter().map(item).sum()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// The earliest deadline of any group has passed.
    Alarm,
    /// The linger time has elapsed.
    Release,
    /// The batched write with this sequence number is durable.
    Stored(u32),
}

tagged!(Timer {
    0 Alarm,
    1 Release,
    2 Stored(a),
});

#[derive(Clone, Debug, PartialEq)]
pub enum Request<P: Payload> {
    Group(GroupId, RaftRequest<P>),
    /// Creates a replica of a group with these initial voters.
    Create(GroupId, Vec<NodeId>),
    Destroy(GroupId),
    /// Like `Create` for a group known to be new, so that even a wiped host may use the first
    /// replica id.
    Found(GroupId, Vec<NodeId>),
    Name(u64),
}

tagged!(Request<P> where P: Payload {
    0 Group(a, b),
    1 Create(a, b),
    2 Destroy(a),
    3 Found(a, b),
    4 Name(a),
});

#[derive(Clone, Debug, PartialEq)]
pub enum Reply {
    Group(RaftReply),
    Noted,
    NoGroup,
    Exists,
}

tagged!(Reply {
    0 Group(a),
    1 Noted,
    2 NoGroup,
    3 Exists,
});

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum Waking {
    Asked = 0,
    Told = 1,
    /// A peer host timed out or restarted.
    PeerLost = 2,
    NotQuiet = 3,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Note<P: Payload> {
    Raft(GroupId, RaftNote<P>),
    Quiet(GroupId, Term),
    Woke(GroupId, Waking),
    Destroyed(GroupId, ReplicaId),
}

tagged!(Note<P> where P: Payload {
    0 Raft(a, b),
    1 Quiet(a, b),
    2 Woke(a, b),
    3 Destroyed(a, b),
});
