//! The replicated state of a data group: which shards it serves, sends and receives.
//!
//! Two groups must never serve one shard at the same time, yet they share no log. They take turns
//! instead. For example, when epoch 2 moves s0 from g1 to g2:
//!
//! 1. g1 adopts epoch 2. It freezes s0, so later writes in its log are refused.
//! 2. g2 adopts epoch 2 and awaits s0, which it owns but may not serve yet.
//! 3. g2 installs the chunks of s0 through its log. The chunk with the handoff, which g1 sends only
//!    after freezing, makes g2 serve the shard. Other chunks may arrive before either adoption.
//! 4. g2 acknowledges, and g1 deletes its copy.
//!
//! A group adopts the next configuration only when it has all data of the shards that it owns, so
//! being past an epoch implies having received its shards. Frozen shards are kept separately and do
//! not delay the next configuration. The [crate documentation](crate) defines the terms.
//!
//! **Invariant:** replicas apply the same commands and so agree on which shards are served.

mod cancel;

use crate::bugs::ProtocolBugs;
use crate::chunk::{InstalledShard, MigrationChunk};
use crate::configuration::{ConfigChange, Configuration, MigrationId, ShardId, ShardMove};
use crate::service::{SerializableService, Service};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use core::ops::ControlFlow;
use serde::{Deserialize, Serialize};
use shardlab_base::hash::{StableHasher, tagged};
use shardlab_raft::host::GroupId;

/// A shard that its source is sending to the group `to`, which owns it from `epoch` on.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "S: SerializableService")]
pub struct OutgoingShard<S: Service> {
    pub shard: ShardId,
    pub epoch: u32,
    pub from: GroupId,
    pub to: GroupId,
    pub data: Rc<S::Shard>,
}

impl<S: Service> OutgoingShard<S> {
    #[must_use]
    pub fn migration(&self) -> MigrationId {
        MigrationId { shard: self.shard, epoch: self.epoch }
    }
}

impl<S: Service> Hash for OutgoingShard<S> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.shard, self.epoch, self.from, self.to, S::shard_digest(&self.data)).hash(state);
    }
}

/// Compares hashes, because a shard need not implement `PartialEq`. The data counts only as far as
/// `Service::shard_digest` covers it.
impl<S: Service> PartialEq for OutgoingShard<S> {
    fn eq(&self, other: &Self) -> bool {
        StableHasher::of(self) == StableHasher::of(other)
    }
}

/// The source's copy of a migrated shard, which it has just deleted.
#[derive(Clone, Debug)]
pub struct DeletedShard<S: Service> {
    pub outgoing: Rc<OutgoingShard<S>>,
    /// The source was still serving the shard, which only `bugs.keep_serving` allows.
    pub was_serving: bool,
}

/// The initial state of a data group, which is the first command in its log.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "S: SerializableService")]
pub struct GroupBootstrap<S: Service> {
    pub group: GroupId,
    pub initial_config: Rc<Configuration>,
    pub shards: Vec<InitialShard<S>>,
    pub bugs: ProtocolBugs,
    pub state: S::State,
}

/// A shard that a group serves from the start, with its preloaded data.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "S: SerializableService")]
pub struct InitialShard<S: Service> {
    pub shard: ShardId,
    pub data: Rc<S::Shard>,
}

impl<S: Service> Hash for GroupBootstrap<S> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.group, self.initial_config.epoch, self.bugs, S::state_digest(&self.state))
            .hash(state);
        for InitialShard { shard, data } in &self.shards {
            (shard, S::shard_digest(data)).hash(state);
        }
    }
}

/// Compares hashes, which cover only the epoch of the configuration and the digests of the data.
impl<S: Service> PartialEq for GroupBootstrap<S> {
    fn eq(&self, other: &Self) -> bool {
        StableHasher::of(self) == StableHasher::of(other)
    }
}

/// Whether a group serves a shard, and whether it has all of its data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ShardPhase {
    Serving,
    /// Owned but not yet served: the data is still at the given source group.
    Awaited(GroupId),
    /// Served while the remaining keys are fetched from the given source group.
    Fetching(GroupId),
    /// Served without being owned; only under `bugs.keep_serving`.
    ServingAfterHandoff,
}

tagged!(ShardPhase {
    0 Serving,
    1 Awaited(payload),
    2 ServingAfterHandoff,
    3 Fetching(payload),
});

impl ShardPhase {
    fn is_incomplete(self) -> bool {
        matches!(self, Self::Awaited(_) | Self::Fetching(_))
    }
}

/// A shard that a group owns or serves. Its data is empty while the group awaits it.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "S: SerializableService")]
pub struct LocalShard<S: Service> {
    pub phase: ShardPhase,
    pub data: Rc<S::Shard>,
}

/// The effect of a chunk on the target.
#[derive(Clone, Debug)]
pub enum InstallResult<S: Service> {
    /// The chunk was added to the target's copy.
    Copied,
    /// The chunk carried the handoff, so the target now serves the shard.
    Installed(InstalledShard<S>),
    /// The copy differs from the source's data, and restarts from the beginning.
    ChecksumMismatch,
}

/// A partial copy of a shard at the target of a migration.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(bound = "S: SerializableService")]
pub struct IncomingShard<S: Service> {
    pub cursor: S::Cursor,
    /// Staging area until the shard is served.
    pub data: S::Shard,
    pub state: S::CopyState,
}

/// The effect of adopting a configuration on a group.
#[derive(Clone, Debug, PartialEq)]
pub struct ConfigTransition {
    pub configuration: Rc<Configuration>,
    /// Shards that the group stopped serving.
    pub stopped: Vec<ShardId>,
    /// Shards that the group started serving.
    pub started: Vec<ShardId>,
    /// Incoming shards with their source groups.
    pub awaited: Vec<MovingShard>,
    /// Outgoing shards with their target groups.
    pub outgoing: Vec<MovingShard>,
    /// The group passed over discarded configurations, in which it owned nothing.
    pub is_skip_to_base: bool,
}

/// Omits `is_skip_to_base`, so that recorded trace hashes stay valid.
impl Hash for ConfigTransition {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (&self.configuration, &self.stopped, &self.started, &self.awaited, &self.outgoing)
            .hash(state);
    }
}

/// A shard that moves into or out of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct MovingShard {
    pub shard: ShardId,
    /// The group at the other end of the move.
    pub peer: GroupId,
}

/// The shards of one data group. Apart from caches, only log entries change it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(bound = "S: SerializableService")]
pub struct GroupStore<S: Service> {
    id: GroupId,
    bugs: ProtocolBugs,
    pub state: S::State,
    /// The latest adopted configuration; `None` before the group is bootstrapped.
    configuration: Option<Rc<Configuration>>,
    pub shards: BTreeMap<ShardId, LocalShard<S>>,
    /// Frozen shards that their targets have not acknowledged yet.
    outgoing_shards: BTreeMap<MigrationId, Rc<OutgoingShard<S>>>,
    /// Partial copies of the shards that migrate to this group.
    pub incoming: BTreeMap<MigrationId, IncomingShard<S>>,
    /// Cancelled migrations whose shard this group has promised never to accept.
    aborted_incoming: BTreeSet<MigrationId>,
    /// Migrations from this group that were cancelled before it adopted their epoch.
    aborted_outgoing: BTreeSet<MigrationId>,
}

impl<S: Service> GroupStore<S> {
    /// Returns false if already initialized.
    #[cold]
    pub fn init(&mut self, bootstrap: &GroupBootstrap<S>) -> bool {
        if self.configuration.is_some() {
            return false;
        }
        self.id = bootstrap.group;
        self.bugs = bootstrap.bugs;
        self.state = bootstrap.state.clone();
        self.configuration = Some(bootstrap.initial_config.clone());
        for InitialShard { shard, data } in &bootstrap.shards {
            self.shards
                .insert(*shard, LocalShard { phase: ShardPhase::Serving, data: data.clone() });
        }
        true
    }

    #[must_use]
    pub fn configuration(&self) -> Option<&Rc<Configuration>> {
        self.configuration.as_ref()
    }

    /// Zero before initialization.
    #[must_use]
    pub fn epoch(&self) -> u32 {
        self.configuration.as_ref().map_or(0, |config| config.epoch)
    }

    /// The entries of the `shards` map, in the order of their IDs.
    pub fn shards(&self) -> impl Iterator<Item = (ShardId, &LocalShard<S>)> {
        self.shards.iter().map(|(shard, local)| (*shard, local))
    }

    #[must_use]
    pub fn shard(&self, shard: ShardId) -> Option<&LocalShard<S>> {
        self.shards.get(&shard)
    }

    #[must_use]
    pub fn id(&self) -> GroupId {
        self.id
    }

    /// The shard's data, if this group serves it.
    #[must_use]
    pub fn served_shard(&self, shard: ShardId) -> Option<&S::Shard> {
        if !self.serves(shard) {
            return None;
        }
        self.shard(shard).map(|local| &*local.data)
    }

    /// Clones the data first if a snapshot or checkpoint shares it.
    pub fn served_shard_mut(&mut self, shard: ShardId) -> Option<&mut S::Shard> {
        if !self.serves(shard) {
            return None;
        }
        self.shards.get_mut(&shard).map(|local| Rc::make_mut(&mut local.data))
    }

    pub fn outgoing_shards(&self) -> impl Iterator<Item = &Rc<OutgoingShard<S>>> {
        self.outgoing_shards.values()
    }

    #[must_use]
    pub fn serves(&self, shard: ShardId) -> bool {
        self.shards.get(&shard).is_some_and(|local| match local.phase {
            ShardPhase::Serving | ShardPhase::ServingAfterHandoff | ShardPhase::Fetching(_) => true,
            ShardPhase::Awaited(_) => self.bugs.serve_early,
        })
    }

    pub fn served(&self) -> impl Iterator<Item = ShardId> {
        self.shards.keys().copied().filter(|shard| self.serves(*shard))
    }

    #[must_use]
    pub fn awaits(&self, shard: ShardId) -> bool {
        self.shards.get(&shard).is_some_and(|local| matches!(local.phase, ShardPhase::Awaited(_)))
    }

    /// True if no shard is incomplete, so the next configuration can be adopted.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        !self.shards.values().any(|local| local.phase.is_incomplete())
    }

    /// The position that the copy of an incoming shard has reached.
    #[must_use]
    pub fn copy_cursor(&self, shard: ShardId, epoch: u32) -> S::Cursor {
        self.incoming
            .get(&MigrationId { shard, epoch })
            .map_or_else(S::Cursor::default, |copy| copy.cursor.clone())
    }

    /// Whether the chunk continues the copy from the position (cursor) that it has reached.
    #[must_use]
    pub fn accepts(&self, chunk: &MigrationChunk<S>) -> bool {
        match self.incoming.get(&chunk.migration()) {
            Some(copy) => S::continues_copy(copy, chunk),
            None => chunk.start == S::Cursor::default(),
        }
    }

    /// Switches to `next`: freezes the shards that the group loses, and awaits those that it gains.
    ///
    /// Returns `None` unless `next` is the next epoch and the store is settled. The planted bug
    /// `skip_configuration` accepts any later epoch.
    #[cold]
    pub fn adopt(&mut self, next: &Rc<Configuration>) -> Option<ConfigTransition> {
        let current = self.configuration.clone()?;
        let is_successor = if self.bugs.skip_configuration {
            next.epoch > current.epoch
        } else {
            next.epoch == current.epoch + 1
        };
        if !is_successor || !self.is_settled() {
            return None;
        }
        let served_before: Vec<ShardId> = self.served().collect();
        S::on_adopt(self, next);
        if let ConfigChange::AddShard(shard, owner) = next.reason
            && owner == self.id
        {
            self.shards
                .insert(shard, LocalShard { phase: ShardPhase::Serving, data: Rc::default() });
        }
        let (mut awaited, mut outgoing) = (Vec::new(), Vec::new());
        for ShardMove { shard, from, to } in current.moves(next) {
            let (Some(from), Some(to)) = (from, to) else { continue };
            if self.is_migration_aborted(shard, next.epoch) {
                continue;
            }
            let phase = self.shards.get(&shard).map(|local| local.phase);
            // After a cancellation, the next configuration "moves" the shard back although it never
            // left. Its supposed source then has nothing to send, and its target already serves it.
            if from == self.id && phase.is_some() {
                self.freeze_outgoing(shard, next.epoch, to);
                outgoing.push(MovingShard { shard, peer: to });
            } else if to == self.id && phase != Some(ShardPhase::Serving) {
                let placeholder =
                    LocalShard { phase: ShardPhase::Awaited(from), data: Rc::default() };
                self.shards.insert(shard, placeholder);
                awaited.push(MovingShard { shard, peer: from });
            }
        }
        self.configuration = Some(next.clone());
        let served = |shard: &ShardId| self.serves(*shard);
        let stopped = served_before.iter().copied().filter(|shard| !served(shard)).collect();
        let started = self.served().filter(|shard| !served_before.contains(shard)).collect();
        Some(ConfigTransition {
            configuration: next.clone(),
            stopped,
            started,
            awaited,
            outgoing,
            is_skip_to_base: false,
        })
    }

    /// Whether the group is behind `base`, and owns no shard either now or there.
    pub(crate) fn can_skip_to(&self, base: &Configuration) -> bool {
        self.configuration.as_ref().is_some_and(|current| {
            current.epoch < base.epoch
                && !current.assigns_shards_to(self.id)
                && !base.assigns_shards_to(self.id)
        })
    }

    /// Switches to the base of a compacted history. The `history` module explains why the group
    /// owns nothing in between.
    pub(crate) fn skip_to(&mut self, base: &Rc<Configuration>) -> Option<ConfigTransition> {
        if !self.can_skip_to(base) {
            return None;
        }
        self.configuration = Some(base.clone());
        Some(ConfigTransition {
            configuration: base.clone(),
            stopped: Vec::new(),
            started: Vec::new(),
            awaited: Vec::new(),
            outgoing: Vec::new(),
            is_skip_to_base: true,
        })
    }

    /// The latest adopted epoch up to which the group has no shard left to receive or to send.
    pub(crate) fn finished_epoch(&self) -> u32 {
        let receiving = (!self.is_settled()).then_some(self.epoch());
        let sending = self.outgoing_shards.keys().map(|migration| migration.epoch);
        let oldest_unfinished = sending.chain(receiving).min();
        oldest_unfinished.map_or(self.epoch(), |epoch| epoch.saturating_sub(1))
    }

    fn freeze_outgoing(&mut self, shard: ShardId, epoch: u32, to: GroupId) {
        let Some(local) = self.shards.remove(&shard) else { return };
        let data = S::freeze(&local.data, &self.state);
        let outgoing = OutgoingShard { shard, epoch, from: self.id, to, data };
        self.outgoing_shards.insert(MigrationId { shard, epoch }, Rc::new(outgoing));
        if self.bugs.keep_serving {
            self.shards
                .insert(shard, LocalShard { phase: ShardPhase::ServingAfterHandoff, ..local });
        }
    }

    /// Adds a chunk to the copy of its shard, and starts serving if the chunk has the handoff.
    /// Returns `None` for a duplicate or out-of-order chunk.
    #[cold]
    pub fn install(&mut self, chunk: &Rc<MigrationChunk<S>>) -> Option<InstallResult<S>> {
        let (shard, epoch) = (chunk.shard, chunk.epoch);
        if self.has_received(shard, epoch) || self.has_aborted_incoming(shard, epoch) {
            return None;
        }
        self.incoming.entry(chunk.migration()).or_default();
        if let ControlFlow::Break(result) = S::intercept_install(self, chunk) {
            return result;
        }
        // A handoff must not start serving before the group has adopted its epoch.
        let is_early_handoff = chunk.handoff.is_some() && epoch != self.epoch();
        if !self.accepts(chunk) || is_early_handoff {
            return None;
        }
        let copy = self.incoming.get_mut(&chunk.migration())?;
        copy.cursor = chunk.end.clone();
        S::ingest(&mut copy.data, &chunk.batch, &self.state);
        S::after_ingest(copy, chunk);
        if chunk.checksum.is_some_and(|sum| sum != S::checksum(&copy.data)) {
            *copy = IncomingShard::default();
            return Some(InstallResult::ChecksumMismatch);
        }
        let Some(handoff) = &chunk.handoff else { return Some(InstallResult::Copied) };
        S::apply_handoff(&mut copy.data, handoff);
        if !S::verify_handoff(&copy.data, handoff) {
            *copy = IncomingShard::default();
            return Some(InstallResult::ChecksumMismatch);
        }
        let data = Rc::new(core::mem::take(&mut copy.data));
        // Only `bugs.serve_early` serves the shard before this point.
        let starts_serving = !self.serves(shard);
        // A strategy may hand off before the copy is complete, and fetch the rest while serving.
        let phase =
            if chunk.is_final { ShardPhase::Serving } else { ShardPhase::Fetching(chunk.from) };
        self.shards.insert(shard, LocalShard { phase, data: data.clone() });
        if chunk.is_final {
            self.incoming.remove(&chunk.migration());
        }
        Some(InstallResult::Installed(InstalledShard {
            chunk: chunk.clone(),
            data,
            starts_serving,
        }))
    }

    /// True if the migration is complete, so the source may delete its copy.
    #[must_use]
    pub fn has_received(&self, shard: ShardId, epoch: u32) -> bool {
        let is_incomplete =
            || self.shards.get(&shard).is_some_and(|local| local.phase.is_incomplete());
        // A group leaves an epoch only when it has all its shards, except for aborted migrations.
        !self.has_aborted_incoming(shard, epoch)
            && (self.epoch() > epoch || (self.epoch() == epoch && !is_incomplete()))
    }

    /// Deletes a frozen shard; `None` if it is already gone.
    #[cold]
    pub fn delete_outgoing(&mut self, shard: ShardId, epoch: u32) -> Option<DeletedShard<S>> {
        let outgoing = self.outgoing_shards.remove(&MigrationId { shard, epoch })?;
        let was_serving = self
            .shards
            .get(&shard)
            .is_some_and(|local| local.phase == ShardPhase::ServingAfterHandoff);
        if was_serving {
            self.shards.remove(&shard);
        }
        Some(DeletedShard { outgoing, was_serving })
    }

    /// The simulated size of a snapshot of the store.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let shards = self.shards.values().map(|local| S::shard_bytes(&local.data));
        let outgoing_shards =
            self.outgoing_shards.values().map(|outgoing| S::shard_bytes(&outgoing.data));
        let configuration = self.configuration.as_ref().map_or(0, |config| config.bytes());
        let incoming = self.incoming.values().map(|copy| S::shard_bytes(&copy.data));
        configuration
            + S::state_bytes(&self.state)
            + shards.chain(outgoing_shards).chain(incoming).sum::<u64>()
    }

    /// A hash by which the replicas of a group are compared.
    #[must_use]
    pub fn digest(&self) -> u64 {
        let shards = self.shards.iter();
        let shards = shards.map(|(shard, local)| {
            StableHasher::of(&(*shard, local.phase, S::shard_digest(&local.data)))
        });
        let outgoing_shards =
            self.outgoing_shards.values().map(|outgoing| StableHasher::of(&**outgoing));
        let incoming = self
            .incoming
            .values()
            .map(|copy| StableHasher::of(&(&copy.cursor, S::shard_digest(&copy.data))));
        let aborted =
            self.aborted_incoming.iter().chain(&self.aborted_outgoing).map(StableHasher::of);
        let digests = shards
            .chain(outgoing_shards)
            .chain(incoming)
            .chain(aborted)
            .chain([S::state_digest(&self.state)]);
        digests.fold(u64::from(self.epoch()), |sum, digest| StableHasher::of(&(sum, digest)))
    }
}
