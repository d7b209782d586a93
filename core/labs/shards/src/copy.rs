//! Migration chunks and the resumable copy cursor.
//!
//! A copy proceeds in rounds: the first sends every key in order, and each later one sends the
//! writes since the previous round began. The target replicates the cursor through its log and the
//! source derives the next chunk from it alone, so leader changes lose nothing and duplicate chunks
//! are harmless.
//!
//! **Invariant:** every copied key is at least as new as at `upto_version`. For keys after
//! `last_key` this holds for the previous round.

use super::configuration::ShardId;
use super::data::{Backdated, ClientId, Clients, Data, Ending};
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::hash::Fold;
use shardlab_raft::host::GroupId;
use shardlab_storage::{Item, Key};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    /// Number of completed rounds.
    pub round: u32,
    /// Lowest version that this round copies.
    pub from: u64,
    /// Shard version at the start of the round.
    pub upto: u64,
    /// `None` between rounds.
    pub cursor: Option<Key>,
    /// State of lower client IDs was sent ahead of the handoff.
    pub client: ClientId,
}

impl Hash for Mark {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.round, self.from, self.upto, &self.cursor).hash(state);
        if self.client > 0 {
            self.client.hash(state);
        }
    }
}

impl Mark {
    /// True if the copy is fully caught up with `data`.
    #[must_use]
    pub fn covers(&self, data: &Data) -> bool {
        self.cursor.is_none() && self.from > data.version()
    }

    /// True if this cursor, advanced by dual writes, lies in the chunk's version range.
    #[must_use]
    pub fn is_within(&self, piece: &Piece) -> bool {
        let whole_rounds = [self, &piece.after, &piece.upto].iter().all(|it| it.cursor.is_none());
        whole_rounds
            && (self.round, self.client) == (piece.after.round, piece.after.client)
            && (piece.after.from..=piece.upto.from).contains(&self.from)
    }

    /// True if the copy of a frozen shard has passed `key`.
    #[must_use]
    pub fn has_passed(&self, key: &Key) -> bool {
        self.round > 1 || self.cursor.as_ref().is_some_and(|cursor| key <= cursor)
    }
}

/// Order-independent, additive checksum of keys, versions and values.
pub fn checksum<'i>(items: impl Iterator<Item = &'i Item>) -> u64 {
    items.fold(0, |sum, item| sum.wrapping_add(Fold::of(item)))
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Piece {
    pub shard: ShardId,
    /// Epoch of the ownership change.
    pub number: u32,
    pub from: GroupId,
    pub to: GroupId,
    /// Cursor that the target must have for this chunk to apply.
    pub after: Mark,
    /// Cursor after applying this chunk.
    pub upto: Mark,
    /// Versions of one key are adjacent.
    pub items: Rc<[Item]>,
    pub backdated: Vec<Backdated>,
    /// Client state that does not fit in `handoff`.
    pub clients: Option<Rc<Clients>>,
    /// Lets the target start serving.
    pub ending: Option<Rc<Ending>>,
    pub whole: bool,
    /// Set on the reply to an on-demand fetch, which does not advance the cursor.
    pub wanted: Option<Key>,
    pub keys: u64,
    pub doubled: bool,
    /// Checksum of the whole shard; set on the final chunk if verification is on.
    pub sum: Option<u64>,
}

impl Piece {
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let items: u64 = self.items.iter().map(Item::bytes).sum();
        16 + items
            + Backdated::BYTES * self.backdated.len() as u64
            + self.sum.map_or(0, |_| 8)
            + self.clients.as_ref().map_or(0, |clients| clients.bytes())
            + self.ending.as_ref().map_or(0, |ending| ending.bytes())
    }

    /// Drops client state already sent. If the rest exceeds `max_bytes`, returns a chunk with only
    /// the next batch of clients.
    #[must_use]
    pub fn within(mut self, room: u64) -> Self {
        let Some(ending) = &mut self.ending else { return self };
        let rest = &mut Rc::make_mut(ending).clients;
        rest.retain(&|client| client >= self.after.client);
        let Some(next) = rest.beyond(room) else { return self };
        rest.retain(&|client| client < next);
        Self {
            clients: Some(Rc::new(rest.clone())),
            upto: Mark { client: next, ..self.after.clone() },
            items: Rc::default(),
            backdated: Vec::new(),
            ending: None,
            whole: false,
            sum: None,
            ..self
        }
    }

    #[must_use]
    pub fn keys_in_it(&self) -> u64 {
        self.items.chunk_by(|one, other| one.key == other.key).count() as u64
    }

    /// A probe carries no data and only requests the target's cursor.
    #[must_use]
    pub fn only_asks(&self) -> bool {
        let is_empty = self.items.is_empty() && self.clients.is_none() && self.ending.is_none();
        is_empty && !self.whole && self.wanted.is_none()
    }
}

impl Hash for Piece {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.shard, self.number, self.from, self.to, self.whole, self.keys).hash(state);
        (&self.after, &self.upto, &self.wanted, self.ending.is_some()).hash(state);
        if self.doubled {
            self.doubled.hash(state);
        }
        if let Some(sum) = self.sum {
            sum.hash(state);
        }
        for item in self.items.iter() {
            (&item.key, item.version.0).hash(state);
        }
    }
}

impl PartialEq for Piece {
    fn eq(&self, other: &Self) -> bool {
        Fold::of(self) == Fold::of(other)
    }
}

#[derive(Clone, Debug)]
pub struct Installation {
    pub piece: Rc<Piece>,
    pub data: Rc<Data>,
    /// False if the target already served the shard (planted bug).
    pub starts: bool,
}

impl Hash for Installation {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (&self.piece, self.data.digest(), self.starts).hash(state);
    }
}

impl PartialEq for Installation {
    fn eq(&self, other: &Self) -> bool {
        Fold::of(self) == Fold::of(other)
    }
}
