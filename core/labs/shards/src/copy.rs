//! How far the copy of a shard has come, and the pieces that bring it on.
//!
//! A copy is made in rounds. The first one brings every key, in order; each later one what was written since the
//! round before began. The new owner keeps the mark in its log, and whoever leads the old one works out the next
//! piece from it alone. So nothing is lost with a leader on either side, and a piece that comes twice changes nothing.
//!
//! **Invariant:** with a mark, every key has the value that it had at version `upto`, or a newer one, except those
//! behind `cursor`, of which that holds for the round before.

use super::configuration::ShardId;
use super::data::{Backdated, ClientId, Clients, Data, Ending};
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::hash::Fold;
use shardlab_raft::host::GroupId;
use shardlab_storage::{Item, Key};

/// How far a copy is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    /// Rounds that are done.
    pub round: u32,
    /// This round brings what was written from this version on.
    pub from: u64,
    /// The version of the shard when the round began.
    pub upto: u64,
    /// The last key that the round has brought; none between two rounds.
    pub cursor: Option<Key>,
    /// The clients before this one have come ahead of the ending.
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
    /// True if the copy lacks nothing.
    #[must_use]
    pub fn covers(&self, data: &Data) -> bool {
        self.cursor.is_none() && self.from > data.version()
    }

    /// True if a copy that is so far, and knows of single writes beyond its last piece, can go on with this one.
    #[must_use]
    pub fn is_within(&self, piece: &Piece) -> bool {
        let whole_rounds = [self, &piece.after, &piece.upto].iter().all(|it| it.cursor.is_none());
        whole_rounds
            && (self.round, self.client) == (piece.after.round, piece.after.client)
            && (piece.after.from..=piece.upto.from).contains(&self.from)
    }

    /// True if a copy of what changes no more has that key, if there is such a key.
    #[must_use]
    pub fn has_passed(&self, key: &Key) -> bool {
        self.round > 1 || self.cursor.as_ref().is_some_and(|cursor| key <= cursor)
    }
}

/// A checksum of keys with their versions and values. Those of two parts add up, in whatever order they came.
pub fn checksum<'i>(items: impl Iterator<Item = &'i Item>) -> u64 {
    items.fold(0, |sum, item| sum.wrapping_add(Fold::of(item)))
}

/// A part of a shard on its way.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Piece {
    /// Which shard.
    pub shard: ShardId,
    /// The configuration with which it changes hands.
    pub number: u32,
    /// Its old owner.
    pub from: GroupId,
    /// Its new owner.
    pub to: GroupId,
    /// How far the copy must be.
    pub after: Mark,
    /// How far it is then.
    pub upto: Mark,
    /// Keys with their values; where versions are kept, several of a key side by side.
    pub items: Rc<[Item]>,
    /// Those of them that count from an earlier moment.
    pub backdated: Vec<Backdated>,
    /// Clients for which the ending has no room.
    pub clients: Option<Rc<Clients>>,
    /// With this the new owner can serve.
    pub ending: Option<Rc<Ending>>,
    /// With this everything is there.
    pub whole: bool,
    /// The new owner has asked for this key; the copy goes on as if nothing had come.
    pub wanted: Option<Key>,
    /// How many keys the shard has.
    pub keys: u64,
    /// It is a write that the old owner has just done, and that both are to have.
    pub doubled: bool,
    /// The checksum that all keys must have with it, if it is the last one and copies are verified.
    pub sum: Option<u64>,
}

impl Piece {
    /// How many bytes it takes on a disk or on the wire.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let items: u64 = self.items.iter().map(Item::bytes).sum();
        16 + items
            + Backdated::BYTES * self.backdated.len() as u64
            + self.sum.map_or(0, |_| 8)
            + self.clients.as_ref().map_or(0, |clients| clients.bytes())
            + self.ending.as_ref().map_or(0, |ending| ending.bytes())
    }

    /// The same without the clients that have come. Where the others take more than so many bytes, the next ones go in its place.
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

    /// Of how many keys it has versions.
    #[must_use]
    pub fn keys_in_it(&self) -> u64 {
        self.items.chunk_by(|one, other| one.key == other.key).count() as u64
    }

    /// True if it only asks how far the copy is.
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

/// A shard that a new owner begins to serve.
#[derive(Clone, Debug)]
pub struct Installation {
    /// The piece that made it so.
    pub piece: Rc<Piece>,
    /// What is there.
    pub data: Rc<Data>,
    /// It was not served here before.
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
