//! The replicated state of a data group.
//!
//! On adopting a configuration, the source freezes a shard and the target awaits it. The target
//! installs chunks through its log, serves and acknowledges; the source then deletes its copy.
//!
//! A group adopts the next configuration only when no shard is incomplete, so being past an epoch
//! implies having received its shards. Outgoing shards are kept separately by shard and epoch and
//! do not block progress.
//!
//! **Invariant:** replicas apply the same commands and so agree on which shards are served.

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

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Parcel {
    pub shard: ShardId,
    pub number: u32,
    pub from: GroupId,
    pub to: GroupId,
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

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Founding {
    pub group: GroupId,
    pub first: Rc<Configuration>,
    pub shards: Vec<(ShardId, Rc<Data>)>,
    /// Holds preloaded keys in the ledger until the group starts.
    pub teller: NodeId,
    pub bugs: Bugs,
    pub manner: Manner,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manner {
    /// `None` disables MVCC.
    pub versions: Option<Span>,
    /// Hold or forward requests for migrating shards.
    pub forwards: bool,
    /// Also enables leader and replica movement.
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

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    Serving,
    /// Owned, but the data is still at this source.
    Awaited(GroupId),
    /// Served while remaining keys are fetched from this source.
    Fetching(GroupId),
    /// Served without being owned; only under `Bug::KeepServing`.
    Left,
}

tagged!(Phase {
    0 Serving,
    1 Awaited(a),
    2 Left,
    3 Fetching(a),
});

impl Phase {
    fn is_open(self) -> bool {
        matches!(self, Self::Awaited(_) | Self::Fetching(_))
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Shard {
    pub phase: Phase,
    pub data: Rc<Data>,
}

#[derive(Clone, Debug)]
pub enum Taken {
    Copied,
    Installed(Installation),
    /// The copy restarts.
    Differs,
}

/// The effect of adopting a configuration on a group.
#[derive(Clone, Debug, PartialEq, Hash)]
pub struct Adoption {
    pub configuration: Rc<Configuration>,
    pub stopped: Vec<ShardId>,
    pub started: Vec<ShardId>,
    pub awaited: Vec<(ShardId, GroupId)>,
    pub given: Vec<(ShardId, GroupId)>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Store {
    id: GroupId,
    bugs: Bugs,
    keeps: bool,
    /// Lets stores that never held a lock skip the lock scan.
    had_lock: bool,
    configuration: Option<Rc<Configuration>>,
    shards: BTreeMap<ShardId, Shard>,
    parcels: BTreeMap<(ShardId, u32), Rc<Parcel>>,
    /// Partial copies by shard and epoch.
    copies: BTreeMap<(ShardId, u32), Copy>,
    forgone: BTreeMap<(ShardId, u32), ()>,
    kept: BTreeMap<(ShardId, u32), ()>,
}

impl Store {
    /// Returns false if already initialized.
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

    #[must_use]
    pub fn configuration(&self) -> Option<&Rc<Configuration>> {
        self.configuration.as_ref()
    }

    /// Zero before initialization.
    #[must_use]
    pub fn number(&self) -> u32 {
        self.configuration.as_ref().map_or(0, |it| it.number)
    }

    pub fn shards(&self) -> impl Iterator<Item = (ShardId, &Shard)> {
        self.shards.iter().map(|(shard, it)| (*shard, it))
    }

    #[must_use]
    pub fn shard(&self, shard: ShardId) -> Option<&Shard> {
        self.shards.get(&shard)
    }

    pub fn parcels(&self) -> impl Iterator<Item = &Rc<Parcel>> {
        self.parcels.values()
    }

    #[must_use]
    pub fn serves(&self, shard: ShardId) -> bool {
        self.shards.get(&shard).is_some_and(|it| match it.phase {
            Phase::Serving | Phase::Left | Phase::Fetching(_) => true,
            Phase::Awaited(_) => self.bugs.has(Bug::ServeEarly),
        })
    }

    fn served(&self) -> impl Iterator<Item = ShardId> {
        self.shards.keys().copied().filter(|shard| self.serves(*shard))
    }

    #[must_use]
    pub fn awaits(&self, shard: ShardId) -> bool {
        self.shards.get(&shard).is_some_and(|it| matches!(it.phase, Phase::Awaited(_)))
    }

    /// The group to fetch `key` from, if the shard is served but the key has not arrived.
    #[must_use]
    pub fn lacks(&self, shard: ShardId, key: &Key) -> Option<GroupId> {
        let held = self.shards.get(&shard)?;
        let Phase::Fetching(from) = held.phase else { return None };
        let copy = self.copies.get(&(shard, self.number()));
        let has = |it: &Copy| it.mark.has_passed(key) || it.fetched.contains_key(key);
        (held.data.item(key).is_none() && !copy.is_some_and(has)).then_some(from)
    }

    /// True if no shard is incomplete, so the next configuration can be adopted.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        !self.shards.values().any(|it| it.phase.is_open())
    }

    #[must_use]
    pub fn mark(&self, shard: ShardId, number: u32) -> Mark {
        self.copies.get(&(shard, number)).map_or_else(Mark::default, |it| it.mark.clone())
    }

    #[must_use]
    pub fn goes_on(&self, piece: &Piece) -> bool {
        match self.copies.get(&(piece.shard, piece.number)) {
            Some(copy) => copy.goes_on(piece),
            None => piece.after == Mark::default(),
        }
    }

    /// Executes a request. Fails with the shard ID if the key cannot be served here.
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

    /// Returns `None` unless `next` is the next epoch and the store is settled.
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

    /// Returns `None` for a duplicate or out-of-order chunk.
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
        // A handoff applies only at its own epoch.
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
            // Clients are already writing here, so verify the received items rather than the
            // contents.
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
            // The source may have collected versions that were copied earlier.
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

    fn fill(&mut self, piece: &Piece) {
        let Some(held) = self.shards.get_mut(&piece.shard) else { return };
        Rc::make_mut(&mut held.data).merge(&piece.items, &piece.backdated, self.keeps);
        if piece.whole {
            held.phase = Phase::Serving;
            self.copies.remove(&(piece.shard, piece.number));
        }
    }

    /// True if the migration is complete, so the source may delete its copy.
    #[must_use]
    pub fn has_taken(&self, shard: ShardId, number: u32) -> bool {
        let is_open = || self.shards.get(&shard).is_some_and(|it| it.phase.is_open());
        !self.has_forgone(shard, number)
            && (self.number() > number || self.number() == number && !is_open())
    }

    /// Deletes an outgoing shard. Also returns whether it was still being served.
    #[cold]
    pub fn release(&mut self, shard: ShardId, number: u32) -> Option<(Rc<Parcel>, bool)> {
        let parcel = self.parcels.remove(&(shard, number))?;
        let left = self.shards.get(&shard).is_some_and(|it| it.phase == Phase::Left);
        if left {
            self.shards.remove(&shard);
        }
        Some((parcel, left))
    }

    #[must_use]
    pub fn bytes(&self) -> u64 {
        let shards = self.shards.values().map(|it| it.data.bytes());
        let parcels = self.parcels.values().map(|it| it.data.bytes());
        let configuration = self.configuration.as_ref().map_or(0, |it| it.bytes());
        let copies = self.copies.values().map(|it| it.data.bytes());
        configuration + shards.chain(parcels).chain(copies).sum::<u64>()
    }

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
