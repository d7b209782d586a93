//! The replicated state of a data group: a Raft group that stores shards.
//!
//! A shard migrates from a source group to a target group. On adopting the configuration that moves
//! it, the source freezes the shard and the target awaits it. The target installs the data in
//! chunks through its log, starts serving and acknowledges; the source then deletes its copy.
//!
//! A *configuration* assigns shards to groups and is numbered by *epoch*. A chunk's *handoff* is
//! the state other than keys, such as locks, that the target needs to start serving. A *dual write*
//! is a client write that the source forwards during the copy. Some strategies begin to copy before
//! the migration's epoch is adopted. `bugs` are deliberate faults that the checkers must detect.
//!
//! A group adopts the next configuration only when it has all data of the shards that it owns, so
//! being past an epoch implies having received its shards. Outgoing shards are kept separately by
//! shard and epoch and do not delay the next configuration.
//!
//! **Invariant:** replicas apply the same commands and so agree on which shards are served.

mod cancel;
mod incoming;
mod locks;
mod mvcc;
mod regions;
mod scan;
#[cfg(test)]
mod tests;

use self::incoming::IncomingShard;
pub use self::locks::TxnStepResult;
pub use self::mvcc::SnapshotRead;
use super::bugs::{Bug, BugSet};
use super::chunk::{CopyCursor, InstalledShard, MigrationChunk, checksum};
use super::configuration::{Configuration, ShardId};
use super::data::{ClientRequest, ExecResult, ShardData};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::hash::StableHasher;
use shardlab_base::hash::tagged;
use shardlab_base::{Duration, NodeId};
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::OpKind;
use shardlab_storage::Key;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct OutgoingShard {
    pub shard: ShardId,
    pub epoch: u32,
    pub from: GroupId,
    pub to: GroupId,
    pub data: Rc<ShardData>,
}

impl Hash for OutgoingShard {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.shard, self.epoch, self.from, self.to, self.data.digest()).hash(state);
    }
}

impl PartialEq for OutgoingShard {
    fn eq(&self, other: &Self) -> bool {
        StableHasher::of(self) == StableHasher::of(other)
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct GroupBootstrap {
    pub group: GroupId,
    pub initial_config: Rc<Configuration>,
    pub shards: Vec<(ShardId, Rc<ShardData>)>,
    /// The node to which the metrics attribute preloaded keys until the group starts.
    pub preload_node: NodeId,
    pub bugs: BugSet,
    pub features: StoreFeatures,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreFeatures {
    /// `None` disables MVCC.
    pub version_retention: Option<Duration>,
    /// Hold or forward requests for migrating shards.
    pub forward_requests: bool,
    /// Each shard has its own Raft group. Also enables leader and replica movement.
    pub group_per_shard: bool,
}

impl Hash for GroupBootstrap {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.group, self.initial_config.epoch, self.bugs).hash(state);
        for (shard, data) in &self.shards {
            (shard, data.digest()).hash(state);
        }
    }
}

impl PartialEq for GroupBootstrap {
    fn eq(&self, other: &Self) -> bool {
        StableHasher::of(self) == StableHasher::of(other)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ShardPhase {
    Serving,
    /// Owned but not yet served: the data is still at the given source group.
    Awaited(GroupId),
    /// Served while the remaining keys are fetched from the given source group.
    Fetching(GroupId),
    /// Served without being owned; only under `Bug::KeepServing`.
    ServingAfterHandoff,
}
// Implements `Hash` with fixed variant tags, which keeps trace hashes stable.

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

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LocalShard {
    pub phase: ShardPhase,
    pub data: Rc<ShardData>,
}

#[derive(Clone, Debug)]
pub enum InstallResult {
    /// The chunk was added to the target's copy.
    Copied,
    /// The chunk carried the handoff, so the target now serves the shard.
    Installed(InstalledShard),
    /// The copy differs from the source's data, and restarts from the beginning.
    ChecksumMismatch,
}

/// The effect of adopting a configuration on a group.
#[derive(Clone, Debug, PartialEq, Hash)]
pub struct ConfigTransition {
    pub configuration: Rc<Configuration>,
    /// Shards that the group stopped serving.
    pub stopped: Vec<ShardId>,
    /// Shards that the group started serving.
    pub started: Vec<ShardId>,
    /// Incoming shards with their source groups.
    pub awaited: Vec<(ShardId, GroupId)>,
    /// Outgoing shards with their target groups.
    pub outgoing: Vec<(ShardId, GroupId)>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct GroupStore {
    id: GroupId,
    bugs: BugSet,
    /// Whether old MVCC versions are retained.
    keep_versions: bool,
    /// False until the first transaction lock, so that requests need not search for locks.
    may_hold_locks: bool,
    configuration: Option<Rc<Configuration>>,
    shards: BTreeMap<ShardId, LocalShard>,
    outgoing_shards: BTreeMap<(ShardId, u32), Rc<OutgoingShard>>,
    /// Partial copies. Like the other migration maps, keyed by shard and epoch.
    incoming: BTreeMap<(ShardId, u32), IncomingShard>,
    aborted_incoming: BTreeMap<(ShardId, u32), ()>,
    aborted_outgoing: BTreeMap<(ShardId, u32), ()>,
}

impl GroupStore {
    /// Returns false if already initialized.
    #[cold]
    pub fn init(&mut self, bootstrap: &GroupBootstrap) -> bool {
        if self.configuration.is_some() {
            return false;
        }
        self.id = bootstrap.group;
        self.bugs = bootstrap.bugs;
        self.keep_versions = bootstrap.features.version_retention.is_some();
        self.configuration = Some(bootstrap.initial_config.clone());
        for (shard, data) in &bootstrap.shards {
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
        self.configuration.as_ref().map_or(0, |it| it.epoch)
    }

    pub fn shards(&self) -> impl Iterator<Item = (ShardId, &LocalShard)> {
        self.shards.iter().map(|(shard, it)| (*shard, it))
    }

    #[must_use]
    pub fn shard(&self, shard: ShardId) -> Option<&LocalShard> {
        self.shards.get(&shard)
    }

    pub fn outgoing_shards(&self) -> impl Iterator<Item = &Rc<OutgoingShard>> {
        self.outgoing_shards.values()
    }

    #[must_use]
    pub fn serves(&self, shard: ShardId) -> bool {
        self.shards.get(&shard).is_some_and(|it| match it.phase {
            ShardPhase::Serving | ShardPhase::ServingAfterHandoff | ShardPhase::Fetching(_) => true,
            ShardPhase::Awaited(_) => self.bugs.contains(Bug::ServeEarly),
        })
    }

    fn served(&self) -> impl Iterator<Item = ShardId> {
        self.shards.keys().copied().filter(|shard| self.serves(*shard))
    }

    #[must_use]
    pub fn awaits(&self, shard: ShardId) -> bool {
        self.shards.get(&shard).is_some_and(|it| matches!(it.phase, ShardPhase::Awaited(_)))
    }

    /// The group to fetch `key` from, if the shard is served but the key has not arrived.
    #[must_use]
    pub fn pending_fetch_source(&self, shard: ShardId, key: &Key) -> Option<GroupId> {
        let local = self.shards.get(&shard)?;
        let ShardPhase::Fetching(from) = local.phase else { return None };
        let copy = self.incoming.get(&(shard, self.epoch()));
        let has_key =
            |it: &IncomingShard| it.cursor.has_backfilled(key) || it.fetched.contains_key(key);
        (local.data.item(key).is_none() && !copy.is_some_and(has_key)).then_some(from)
    }

    /// True if no shard is incomplete, so the next configuration can be adopted.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        !self.shards.values().any(|it| it.phase.is_incomplete())
    }

    #[must_use]
    pub fn copy_cursor(&self, shard: ShardId, epoch: u32) -> CopyCursor {
        self.incoming.get(&(shard, epoch)).map_or_else(CopyCursor::default, |it| it.cursor.clone())
    }

    /// Whether the chunk continues the copy from the position (cursor) that it has reached.
    #[must_use]
    pub fn accepts(&self, chunk: &MigrationChunk) -> bool {
        match self.incoming.get(&(chunk.shard, chunk.epoch)) {
            Some(copy) => copy.accepts(chunk),
            None => chunk.start == CopyCursor::default(),
        }
    }

    /// Executes a request. Fails with the shard ID if the key cannot be served here.
    pub fn execute(&mut self, request: &ClientRequest) -> Result<(ShardId, ExecResult), ShardId> {
        let shard = self.shard_for(request);
        if let OpKind::Scan(count) = request.operation.kind {
            return Ok((
                shard,
                ExecResult::Executed(self.scan(shard, &request.operation.key, count).ok_or(shard)?),
            ));
        }
        if !self.serves(shard) || self.pending_fetch_source(shard, &request.operation.key).is_some()
        {
            return Err(shard);
        }
        let local = self.shards.get_mut(&shard).ok_or(shard)?;
        Ok((shard, Rc::make_mut(&mut local.data).apply(request)))
    }

    /// Returns `None` unless `next` is the next epoch and the store is settled.
    /// The planted bug `SkipConfiguration` accepts any later epoch.
    #[cold]
    pub fn adopt(&mut self, next: &Rc<Configuration>) -> Option<ConfigTransition> {
        let current = self.configuration.clone()?;
        let is_successor = match self.bugs.contains(Bug::SkipConfiguration) {
            true => next.epoch > current.epoch,
            false => next.epoch == current.epoch + 1,
        };
        if !is_successor || !self.is_settled() {
            return None;
        }
        let served_before: Vec<ShardId> = self.served().collect();
        self.apply_split_or_merge(next);
        let (mut awaited, mut outgoing) = (Vec::new(), Vec::new());
        for (shard, from, to) in current.moves(next) {
            let (Some(from), Some(to)) = (from, to) else { continue };
            if self.is_migration_aborted(shard, next.epoch) {
                continue;
            }
            let phase = self.shards.get(&shard).map(|it| it.phase);
            if from == self.id && phase.is_some() {
                self.freeze_outgoing(shard, next.epoch, to);
                outgoing.push((shard, to));
            } else if to == self.id && phase != Some(ShardPhase::Serving) {
                let placeholder =
                    LocalShard { phase: ShardPhase::Awaited(from), data: Rc::default() };
                self.shards.insert(shard, placeholder);
                awaited.push((shard, from));
            }
        }
        self.configuration = Some(next.clone());
        let served = |shard: &ShardId| self.serves(*shard);
        let stopped = served_before.iter().copied().filter(|shard| !served(shard)).collect();
        let started = self.served().filter(|shard| !served_before.contains(shard)).collect();
        Some(ConfigTransition { configuration: next.clone(), stopped, started, awaited, outgoing })
    }

    fn freeze_outgoing(&mut self, shard: ShardId, epoch: u32, to: GroupId) {
        let Some(local) = self.shards.remove(&shard) else { return };
        // Planted bugs omit the deduplication table, old versions or the highest read timestamp.
        let data = match self.bugs {
            bugs if bugs.contains(Bug::LoseDedup) => Rc::new(local.data.without_dedup()),
            bugs if bugs.contains(Bug::LoseVersions) => Rc::new(local.data.without_history()),
            bugs if bugs.contains(Bug::LoseReadTimestamp) => Rc::new(local.data.without_read_ts()),
            _ => local.data.clone(),
        };
        let outgoing = OutgoingShard { shard, epoch, from: self.id, to, data };
        self.outgoing_shards.insert((shard, epoch), Rc::new(outgoing));
        if self.bugs.contains(Bug::KeepServing) {
            self.shards
                .insert(shard, LocalShard { phase: ShardPhase::ServingAfterHandoff, ..local });
        }
    }

    /// Returns `None` for a duplicate or out-of-order chunk.
    #[cold]
    pub fn install(&mut self, chunk: &Rc<MigrationChunk>) -> Option<InstallResult> {
        let (shard, epoch) = (chunk.shard, chunk.epoch);
        if self.has_received(shard, epoch) || self.has_aborted_incoming(shard, epoch) {
            return None;
        }
        let is_current_epoch = epoch == self.epoch();
        // The shard is incomplete here, so if it is no longer awaited, it is in phase `Fetching`.
        let is_fetching = is_current_epoch && !self.awaits(shard);
        let copy = self.incoming.entry((shard, epoch)).or_default();
        // A chunk with a `requested_key` answers an on-demand fetch of that key.
        if let Some(key) = chunk.requested_key.as_ref().filter(|_| is_fetching) {
            copy.fetched.insert(key.clone(), ());
            self.backfill(chunk);
            return Some(InstallResult::Copied);
        }
        if chunk.is_dual_write {
            if is_fetching {
                return None;
            }
            copy.apply_dual_write(chunk, self.keep_versions);
            return Some(InstallResult::Copied);
        }
        // Ignore an out-of-order chunk, a fetch reply outside phase `Fetching`, and a handoff that
        // would start serving before the group has adopted its epoch.
        if !copy.accepts(chunk)
            || chunk.requested_key.is_some()
            || chunk.handoff.is_some() && !is_current_epoch
        {
            return None;
        }
        // This chunk carries per-client deduplication and lock state instead of items.
        if let Some(clients) = &chunk.client_states {
            copy.cursor.next_client = chunk.end.next_client;
            copy.data.import_clients(clients);
            return Some(InstallResult::Copied);
        }
        copy.cursor = chunk.end.clone();
        if is_fetching {
            // Client writes have already made this shard differ from the source's, so checksum the
            // received items instead.
            copy.received_checksum =
                copy.received_checksum.wrapping_add(checksum(chunk.items.iter()));
            if chunk.checksum.is_some_and(|sum| sum != copy.received_checksum) {
                // A cursor's `round` counts passes over the shard. Restart at round 1, which copies
                // the keys; round 0 only delivered the handoff.
                (copy.cursor, copy.received_checksum) =
                    (CopyCursor { round: 1, ..CopyCursor::default() }, 0);
                return Some(InstallResult::ChecksumMismatch);
            }
            self.backfill(chunk);
            return Some(InstallResult::Copied);
        }
        copy.data.ingest(&chunk.items, &chunk.txn_commit_timestamps, self.keep_versions);
        if let Some(handoff) = &chunk.handoff {
            // The source may have garbage-collected versions after sending them. Adopt its GC
            // horizon (part of `read_window`) to drop them here too, or the checksums would differ.
            copy.data.advance_read_window(handoff.read_window);
        }
        if chunk.checksum.is_some_and(|sum| sum != checksum(copy.data.all_versions())) {
            *copy = IncomingShard::default();
            return Some(InstallResult::ChecksumMismatch);
        }
        // Skip the versions that have already arrived as dual writes.
        copy.advance_cursor();
        let Some(handoff) = &chunk.handoff else { return Some(InstallResult::Copied) };
        copy.data.apply_handoff(handoff);
        self.may_hold_locks |= !copy.data.locks().is_empty();
        let data = Rc::new(core::mem::take(&mut copy.data));
        // Only `Bug::ServeEarly` serves the shard before this point.
        let starts_serving = !self.serves(shard);
        let phase = match chunk.is_final {
            true => ShardPhase::Serving,
            false => ShardPhase::Fetching(chunk.from),
        };
        self.shards.insert(shard, LocalShard { phase, data: data.clone() });
        if chunk.is_final {
            self.incoming.remove(&(shard, epoch));
        }
        Some(InstallResult::Installed(InstalledShard {
            chunk: chunk.clone(),
            data,
            starts_serving,
        }))
    }

    /// Adds the chunk's keys to a shard that is already being served.
    fn backfill(&mut self, chunk: &MigrationChunk) {
        let Some(local) = self.shards.get_mut(&chunk.shard) else { return };
        Rc::make_mut(&mut local.data).ingest(
            &chunk.items,
            &chunk.txn_commit_timestamps,
            self.keep_versions,
        );
        if chunk.is_final {
            local.phase = ShardPhase::Serving;
            self.incoming.remove(&(chunk.shard, chunk.epoch));
        }
    }

    /// True if the migration is complete, so the source may delete its copy.
    #[must_use]
    pub fn has_received(&self, shard: ShardId, epoch: u32) -> bool {
        let is_incomplete = || self.shards.get(&shard).is_some_and(|it| it.phase.is_incomplete());
        !self.has_aborted_incoming(shard, epoch)
            && (self.epoch() > epoch || self.epoch() == epoch && !is_incomplete())
    }

    /// Deletes an outgoing shard. Also returns whether `Bug::KeepServing` was still serving it.
    #[cold]
    pub fn delete_outgoing(
        &mut self,
        shard: ShardId,
        epoch: u32,
    ) -> Option<(Rc<OutgoingShard>, bool)> {
        let outgoing = self.outgoing_shards.remove(&(shard, epoch))?;
        let was_serving =
            self.shards.get(&shard).is_some_and(|it| it.phase == ShardPhase::ServingAfterHandoff);
        if was_serving {
            self.shards.remove(&shard);
        }
        Some((outgoing, was_serving))
    }

    #[must_use]
    pub fn bytes(&self) -> u64 {
        let shards = self.shards.values().map(|it| it.data.bytes());
        let outgoing_shards = self.outgoing_shards.values().map(|it| it.data.bytes());
        let configuration = self.configuration.as_ref().map_or(0, |it| it.bytes());
        let incoming = self.incoming.values().map(|it| it.data.bytes());
        configuration + shards.chain(outgoing_shards).chain(incoming).sum::<u64>()
    }

    #[must_use]
    pub fn digest(&self) -> u64 {
        let shards = self.shards.iter();
        let shards =
            shards.map(|(shard, it)| StableHasher::of(&(*shard, it.phase, it.data.digest())));
        let outgoing_shards =
            self.outgoing_shards.values().map(|outgoing| StableHasher::of(&**outgoing));
        let incoming =
            self.incoming.values().map(|it| StableHasher::of(&(&it.cursor, it.data.digest())));
        let aborted =
            self.aborted_incoming.keys().chain(self.aborted_outgoing.keys()).map(StableHasher::of);
        let digests = shards.chain(outgoing_shards).chain(incoming).chain(aborted);
        digests.fold(u64::from(self.epoch()), |sum, digest| StableHasher::of(&(sum, digest)))
    }
}
