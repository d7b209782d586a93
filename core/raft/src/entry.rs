//! Log entries and snapshots, which are generic over the application's [`Payload`].
//!
//! The simulator needs the size and the hash of every message that it delivers, and an entry is
//! sent many times. Both types therefore compute their size and a *digest* of their contents once,
//! when they are created.

use super::entry_id::{EntryId, Term};
use super::membership::Membership;
use alloc::rc::Rc;
use core::fmt::Debug;
use core::hash::{Hash, Hasher};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use shardlab_base::hash::StableHasher;
use shardlab_base::hash::tagged;

/// The application's command and state types.
pub trait Payload: Clone + Debug + PartialEq + Eq + Hash + Default {
    type Command: Clone + Debug + PartialEq + Hash;
    type State: Clone + Debug;

    /// The simulated size of a command, which determines network and disk times.
    fn command_bytes(command: &Self::Command) -> u64;
    /// The simulated size of a snapshot of `state`.
    fn state_bytes(state: &Self::State) -> u64;
    /// Hash used to compare states.
    fn state_digest(state: &Self::State) -> u64;
}

/// A payload whose messages can be sent over a real network. Implemented automatically.
pub trait SerializablePayload:
    Payload<Command: Serialize + DeserializeOwned, State: Serialize + DeserializeOwned>
{
}

impl<P: Payload<Command: Serialize + DeserializeOwned, State: Serialize + DeserializeOwned>>
    SerializablePayload for P
{
}

/// The contents of a log entry.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound = "P: SerializablePayload")]
pub enum EntryData<P: Payload> {
    /// A new leader's first entry, which lets it commit entries from earlier terms.
    Noop,
    Command(P::Command),
    /// A membership change; takes effect when appended.
    Members(Rc<Membership>),
}

// Implements `Hash` with fixed variant tags.
tagged!(EntryData<P> where P: Payload {
    0 Noop,
    1 Command(payload),
    2 Members(payload),
});

/// A log entry. Its index is its position in the log, and is not stored.
#[derive(Clone, Debug, PartialEq)]
pub struct Entry<P: Payload> {
    pub term: Term,
    pub data: EntryData<P>,
    bytes: u64,
    /// Cached hash of `term` and `data`.
    digest: u64,
}

/// `bytes` is recomputed on deserialization rather than transmitted. A corrupt message could
/// otherwise claim a huge size and overflow the sums of entry sizes.
impl<P: SerializablePayload> Serialize for Entry<P> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.term, &self.data, self.digest).serialize(serializer)
    }
}

impl<'de, P: SerializablePayload> Deserialize<'de> for Entry<P> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (term, data, digest) = Deserialize::deserialize(deserializer)?;
        Ok(Self { digest, ..Self::new(term, data) })
    }
}

/// Simulated fixed overhead of an entry or a snapshot.
const HEADER_BYTES: u64 = 16;
pub(crate) const NODE_ID_BYTES: u64 = 4;

impl<P: Payload> Entry<P> {
    #[must_use]
    pub fn new(term: Term, data: EntryData<P>) -> Self {
        let digest = StableHasher::of(&(term, &data));
        let bytes = match &data {
            EntryData::Noop => 0,
            EntryData::Command(command) => P::command_bytes(command),
            EntryData::Members(members) => NODE_ID_BYTES * members.all_nodes().count() as u64,
        };
        Self { term, data, bytes: HEADER_BYTES + bytes, digest }
    }

    #[must_use]
    pub fn digest(&self) -> u64 {
        self.digest
    }

    /// Simulated size on disk and on the wire.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.bytes
    }
}

impl<P: Payload> Hash for Entry<P> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.digest);
    }
}

/// The application state and membership as of `last_included`.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "P: SerializablePayload")]
pub struct Snapshot<P: Payload> {
    pub last_included: EntryId,
    /// The membership in effect at `last_included`, whose entry the snapshot may replace.
    pub members: Rc<Membership>,
    pub state: P::State,
    bytes: u64,
    digest: u64,
}

impl<P: Payload> Snapshot<P> {
    #[must_use]
    pub fn new(last_included: EntryId, members: Rc<Membership>, state: P::State) -> Self {
        let bytes = HEADER_BYTES + P::state_bytes(&state);
        let digest = StableHasher::of(&(last_included, &*members, P::state_digest(&state)));
        Self { last_included, members, state, bytes, digest }
    }

    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    #[must_use]
    pub fn digest(&self) -> u64 {
        self.digest
    }
}

/// Compares digests, because a state need not implement `PartialEq`. The state counts only as far
/// as `Payload::state_digest` covers it.
impl<P: Payload> PartialEq for Snapshot<P> {
    fn eq(&self, other: &Self) -> bool {
        self.digest == other.digest
    }
}

impl<P: Payload> Hash for Snapshot<P> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.digest);
    }
}
