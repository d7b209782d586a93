//! The state of a group that holds shards: its configuration, and each shard with its phase.
//!
//! ```text
//!      old owner                          new owner
//!      serves                             ·
//!      adopts configuration 5: stops      adopts configuration 5: awaits the shard
//!      sends it in pieces ──────────────▶ takes them through its log, and serves
//!      deletes it     ◀────────────────── confirms, once that is committed
//! ```
//!
//! A group adopts the next configuration only when it awaits nothing any more, so it goes through every
//! number, and whoever is past a number has installed what came with it. What it gives away lies apart,
//! by shard and number, and hinders nothing.
//!
//! **Invariant:** all replicas of a group apply the same commands, so they agree on what is served.

mod cancel;
mod incoming;
mod locks;
mod past;
mod regions;
mod scan;
#[cfg(test)]
mod tests;

use self::incoming::Copy;
pub use self::locks::Stepped;
pub use self::past::Snapshot;
use super::bugs::{Bug, Bugs};
use super::configuration::{Configuration, ShardId};
use super::copy::{Installation, Mark, Piece, checksum};
use super::data::{Call, Data, Done};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::hash::Fold;
use shardlab_base::hash::tagged;
use shardlab_base::{NodeId, Span};
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::Verb;
use shardlab_storage::Key;

/// A shard on its way from one group to another.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Parcel {
    /// Which.
    pub shard: ShardId,
    /// The configuration with which it changes hands.
    pub number: u32,
    /// Its old owner.
    pub from: GroupId,
    /// Its new owner.
    pub to: GroupId,
    /// What it holds.
    pub data: Rc<Data>,
}

impl Hash for Parcel {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.shard, self.number, self.from, self.to, self.data.digest()).hash(state);
    }
}

impl PartialEq for Parcel {
    fn eq(&self, other: &Self) -> bool {
        Fold::of(self) == Fold::of(other)
    }
}

/// How a group begins.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Founding {
    /// Which group.
    pub group: GroupId,
    /// The first configuration.
    pub first: Rc<Configuration>,
    /// What its shards hold from the start.
    pub shards: Vec<(ShardId, Rc<Data>)>,
    /// The node that tells what is there at the start, until the group has it.
    pub teller: NodeId,
    /// Mistakes that it makes.
    pub bugs: Bugs,
    /// How its store works.
    pub manner: Manner,
}

/// What all groups of a store do that others do not.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manner {
    /// They keep old versions of keys for so long.
    pub versions: Option<Span>,
    /// They refuse no call for a shard that moves: it waits, or is passed on.
    pub forwards: bool,
    /// Each has one shard, and its leader and replicas move.
    pub is_apart: bool,
}

impl Hash for Founding {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.group, self.first.number, self.bugs).hash(state);
        for (shard, data) in &self.shards {
            (shard, data.digest()).hash(state);
        }
    }
}

impl PartialEq for Founding {
    fn eq(&self, other: &Self) -> bool {
        Fold::of(self) == Fold::of(other)
    }
}

/// What a group has to do with a shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    /// It owns it, and answers.
    Serving,
    /// It owns it, and the data is still at that group.
    Awaited(GroupId),
    /// It owns it and answers; some keys are still at that group.
    Fetching(GroupId),
    /// It owns it no more. Only a group that makes a mistake goes on answering.
    Left,
}

tagged!(Phase {
    0 Serving,
    1 Awaited(a),
    2 Left,
    3 Fetching(a),
});

impl Phase {
    /// True if something of the shard has not come.
    fn is_open(self) -> bool {
        matches!(self, Self::Awaited(_) | Self::Fetching(_))
    }
}

/// A shard at a group.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Shard {
    /// Its phase.
    pub phase: Phase,
    /// What it holds.
    pub data: Rc<Data>,
}

/// What a piece of a shard came to.
#[derive(Clone, Debug)]
pub enum Taken {
    /// The copy has come further.
    Copied,
    /// The shard is served from now on.
    Installed(Installation),
    /// The copy is not what the old owner has, and begins again.
    Differs,
}

/// What a new configuration means for a group.
#[derive(Clone, Debug, PartialEq, Hash)]
pub struct Adoption {
    /// The configuration.
    pub configuration: Rc<Configuration>,
    /// Shards that it serves no more.
    pub stopped: Vec<ShardId>,
    /// Shards that it serves from now on.
    pub started: Vec<ShardId>,
    /// Shards whose data it awaits, and from whom.
    pub awaited: Vec<(ShardId, GroupId)>,
    /// Shards that it gives away, and to whom.
    pub given: Vec<(ShardId, GroupId)>,
}

/// The state.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Store {
    id: GroupId,
    bugs: Bugs,
    /// It keeps old versions.
    keeps: bool,
    /// A lock has been here. Other stores need not look for any at each poll.
    had_lock: bool,
    configuration: Option<Rc<Configuration>>,
    shards: BTreeMap<ShardId, Shard>,
    parcels: BTreeMap<(ShardId, u32), Rc<Parcel>>,
    /// What has come of shards that are not all here, by the configuration with which they come.
    copies: BTreeMap<(ShardId, u32), Copy>,
    /// Shards that it will never take with these configurations: the moves were cancelled.
    forgone: BTreeMap<(ShardId, u32), ()>,
    /// Shards that it will not give away with these.
    kept: BTreeMap<(ShardId, u32), ()>,
}

impl Store {
    /// Begins, if it has not begun.
    #[cold]
    pub fn found(&mut self, founding: &Founding) -> bool {
        if self.configuration.is_some() {
            return false;
        }
        self.id = founding.group;
        self.bugs = founding.bugs;
        self.keeps = founding.manner.versions.is_some();
        self.configuration = Some(founding.first.clone());
        for (shard, data) in &founding.shards {
            self.shards.insert(*shard, Shard { phase: Phase::Serving, data: data.clone() });
        }
        true
    }

    /// The configuration that it goes by.
    #[must_use]
    pub fn configuration(&self) -> Option<&Rc<Configuration>> {
        self.configuration.as_ref()
    }

    /// The number of that; zero before the first.
    #[must_use]
    pub fn number(&self) -> u32 {
        self.configuration.as_ref().map_or(0, |it| it.number)
    }

    /// The shards that it has something to do with.
    pub fn shards(&self) -> impl Iterator<Item = (ShardId, &Shard)> {
        self.shards.iter().map(|(shard, it)| (*shard, it))
    }

    /// A shard that it has something to do with.
    #[must_use]
    pub fn shard(&self, shard: ShardId) -> Option<&Shard> {
        self.shards.get(&shard)
    }

    /// What it gives away, until the new owners have it.
    pub fn parcels(&self) -> impl Iterator<Item = &Rc<Parcel>> {
        self.parcels.values()
    }

    /// True if it answers calls about a shard.
    #[must_use]
    pub fn serves(&self, shard: ShardId) -> bool {
        self.shards.get(&shard).is_some_and(|it| match it.phase {
            Phase::Serving | Phase::Left | Phase::Fetching(_) => true,
            Phase::Awaited(_) => self.bugs.has(Bug::ServeEarly),
        })
    }

    /// The shards that it answers calls about.
    fn served(&self) -> impl Iterator<Item = ShardId> {
        self.shards.keys().copied().filter(|shard| self.serves(*shard))
    }

    /// True if it owns a shard that cannot be served, as its data has not come.
    #[must_use]
    pub fn awaits(&self, shard: ShardId) -> bool {
        self.shards.get(&shard).is_some_and(|it| matches!(it.phase, Phase::Awaited(_)))
    }

    /// The old owner of a shard that is served here, and lacks this key.
    #[must_use]
    pub fn lacks(&self, shard: ShardId, key: &Key) -> Option<GroupId> {
        let held = self.shards.get(&shard)?;
        let Phase::Fetching(from) = held.phase else { return None };
        let copy = self.copies.get(&(shard, self.number()));
        let has = |it: &Copy| it.mark.has_passed(key) || it.fetched.contains_key(key);
        (held.data.item(key).is_none() && !copy.is_some_and(has)).then_some(from)
    }

    /// True if it awaits nothing, so that the next configuration may come.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        !self.shards.values().any(|it| it.phase.is_open())
    }

    /// How far the copy of a shard is that comes with a configuration.
    #[must_use]
    pub fn mark(&self, shard: ShardId, number: u32) -> Mark {
        self.copies.get(&(shard, number)).map_or_else(Mark::default, |it| it.mark.clone())
    }

    /// True if a piece brings the copy of its shard on.
    #[must_use]
    pub fn goes_on(&self, piece: &Piece) -> bool {
        match self.copies.get(&(piece.shard, piece.number)) {
            Some(copy) => copy.goes_on(piece),
            None => piece.after == Mark::default(),
        }
    }

    /// Does what a client wants; nothing if the shard is not served here.
    pub fn call(&mut self, call: &Call) -> Result<(ShardId, Done), ShardId> {
        let shard = self.meant(call);
        if let Verb::Scan(count) = call.what.verb {
            return Ok((shard, Done::Now(self.scan(shard, &call.what.key, count).ok_or(shard)?)));
        }
        if !self.serves(shard) || self.lacks(shard, &call.what.key).is_some() {
            return Err(shard);
        }
        let held = self.shards.get_mut(&shard).ok_or(shard)?;
        Ok((shard, Rc::make_mut(&mut held.data).apply(call)))
    }

    /// Goes to the next configuration, if it is the next one and nothing is awaited.
    #[cold]
    pub fn adopt(&mut self, next: &Rc<Configuration>) -> Option<Adoption> {
        let now = self.configuration.clone()?;
        let follows = match self.bugs.has(Bug::SkipConfiguration) {
            true => next.number > now.number,
            false => next.number == now.number + 1,
        };
        if !follows || !self.is_settled() {
            return None;
        }
        let before: Vec<ShardId> = self.served().collect();
        self.reshape(next);
        let (mut awaited, mut given) = (Vec::new(), Vec::new());
        for (shard, from, to) in now.moves(next) {
            let (Some(from), Some(to)) = (from, to) else { continue };
            if self.is_cancelled(shard, next.number) {
                continue;
            }
            let phase = self.shards.get(&shard).map(|it| it.phase);
            if from == self.id && phase.is_some() {
                self.give(shard, next.number, to);
                given.push((shard, to));
            } else if to == self.id && phase != Some(Phase::Serving) {
                let shard_here = Shard { phase: Phase::Awaited(from), data: Rc::default() };
                self.shards.insert(shard, shard_here);
                awaited.push((shard, from));
            }
        }
        self.configuration = Some(next.clone());
        let served = |shard: &ShardId| self.serves(*shard);
        let stopped = before.iter().copied().filter(|shard| !served(shard)).collect();
        let started = self.served().filter(|shard| !before.contains(shard)).collect();
        Some(Adoption { configuration: next.clone(), stopped, started, awaited, given })
    }

    /// Lays a shard apart for its new owner.
    fn give(&mut self, shard: ShardId, number: u32, to: GroupId) {
        let Some(held) = self.shards.remove(&shard) else { return };
        let data = match self.bugs {
            bugs if bugs.has(Bug::LoseDedup) => Rc::new(held.data.without_clients()),
            bugs if bugs.has(Bug::LoseVersions) => Rc::new(held.data.without_past()),
            bugs if bugs.has(Bug::ForgetReads) => Rc::new(held.data.unsealed()),
            _ => held.data.clone(),
        };
        let parcel = Parcel { shard, number, from: self.id, to, data };
        self.parcels.insert((shard, number), Rc::new(parcel));
        if self.bugs.has(Bug::KeepServing) {
            self.shards.insert(shard, Shard { phase: Phase::Left, ..held });
        }
    }

    /// Takes a piece of a shard, if the copy goes on with it.
    #[cold]
    pub fn install(&mut self, piece: &Rc<Piece>) -> Option<Taken> {
        let (shard, number) = (piece.shard, piece.number);
        if self.has_taken(shard, number) || self.has_forgone(shard, number) {
            return None;
        }
        let is_due = number == self.number();
        let fetches = is_due && !self.awaits(shard);
        let copy = self.copies.entry((shard, number)).or_default();
        if let Some(key) = piece.wanted.as_ref().filter(|_| fetches) {
            copy.fetched.insert(key.clone(), ());
            self.fill(piece);
            return Some(Taken::Copied);
        }
        if piece.doubled {
            if fetches {
                return None;
            }
            copy.double(piece, self.keeps);
            return Some(Taken::Copied);
        }
        // What ends a copy counts only once the shard is awaited.
        if !copy.goes_on(piece) || piece.wanted.is_some() || piece.ending.is_some() && !is_due {
            return None;
        }
        if let Some(clients) = &piece.clients {
            copy.mark.client = piece.upto.client;
            copy.data.admit(clients);
            return Some(Taken::Copied);
        }
        copy.mark = piece.upto.clone();
        if fetches {
            // Clients write here meanwhile, so it is what came that is verified, not what is there.
            copy.came = copy.came.wrapping_add(checksum(piece.items.iter()));
            if piece.sum.is_some_and(|sum| sum != copy.came) {
                (copy.mark, copy.came) = (Mark { round: 1, ..Mark::default() }, 0);
                return Some(Taken::Differs);
            }
            self.fill(piece);
            return Some(Taken::Copied);
        }
        copy.data.merge(&piece.items, &piece.backdated, self.keeps);
        if let Some(ending) = &piece.ending {
            // The old owner may have collected versions that had come before.
            copy.data.collect(ending.window);
        }
        if piece.sum.is_some_and(|sum| sum != checksum(copy.data.all())) {
            *copy = Copy::default();
            return Some(Taken::Differs);
        }
        copy.join();
        let Some(ending) = &piece.ending else { return Some(Taken::Copied) };
        copy.data.end(ending);
        self.had_lock |= !copy.data.locks().is_empty();
        let data = Rc::new(core::mem::take(&mut copy.data));
        let starts = !self.serves(shard);
        let phase = match piece.whole {
            true => Phase::Serving,
            false => Phase::Fetching(piece.from),
        };
        self.shards.insert(shard, Shard { phase, data: data.clone() });
        if piece.whole {
            self.copies.remove(&(shard, number));
        }
        Some(Taken::Installed(Installation { piece: piece.clone(), data, starts }))
    }

    /// Keys come for a shard that is served.
    fn fill(&mut self, piece: &Piece) {
        let Some(held) = self.shards.get_mut(&piece.shard) else { return };
        Rc::make_mut(&mut held.data).merge(&piece.items, &piece.backdated, self.keeps);
        if piece.whole {
            held.phase = Phase::Serving;
            self.copies.remove(&(piece.shard, piece.number));
        }
    }

    /// True if a shard that came with a configuration is safe here: its old owner may delete it.
    #[must_use]
    pub fn has_taken(&self, shard: ShardId, number: u32) -> bool {
        let is_open = || self.shards.get(&shard).is_some_and(|it| it.phase.is_open());
        !self.has_forgone(shard, number)
            && (self.number() > number || self.number() == number && !is_open())
    }

    /// Deletes what it gave away, and says what that was, and whether it had served it until now.
    #[cold]
    pub fn release(&mut self, shard: ShardId, number: u32) -> Option<(Rc<Parcel>, bool)> {
        let parcel = self.parcels.remove(&(shard, number))?;
        let left = self.shards.get(&shard).is_some_and(|it| it.phase == Phase::Left);
        if left {
            self.shards.remove(&shard);
        }
        Some((parcel, left))
    }

    /// How many bytes it takes.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let shards = self.shards.values().map(|it| it.data.bytes());
        let parcels = self.parcels.values().map(|it| it.data.bytes());
        let configuration = self.configuration.as_ref().map_or(0, |it| it.bytes());
        let copies = self.copies.values().map(|it| it.data.bytes());
        configuration + shards.chain(parcels).chain(copies).sum::<u64>()
    }

    /// A number that tells two states apart.
    #[must_use]
    pub fn digest(&self) -> u64 {
        let shards = self.shards.iter();
        let shards = shards.map(|(shard, it)| Fold::of(&(*shard, it.phase, it.data.digest())));
        let parcels = self.parcels.values().map(|parcel| Fold::of(&**parcel));
        let copies = self.copies.values().map(|it| Fold::of(&(&it.mark, it.data.digest())));
        let cancelled = self.forgone.keys().chain(self.kept.keys()).map(Fold::of);
        let all = shards.chain(parcels).chain(copies).chain(cancelled);
        all.fold(u64::from(self.number()), |sum, one| Fold::of(&(sum, one)))
    }
}
