//! Derives this lab's metrics from the trace, without looking into the nodes.
//!
//! Everything that matters to a group passes through its log, so `ShardMetrics` follows the applied
//! entries. Each counts once, when the first replica applies it. From them it rebuilds the history
//! of configurations and migrations, which the views and the invariants read too.
//!
//! For example, `Configured` opens a [`MigrationRecord`] for each shard that changes owner. The
//! source's `Adopted` starts its downtime, the target's `Installed` ends it, and the source's
//! `Released` closes the record.
//!
//! The same entries tell the ledger which group holds each key. The [crate documentation](crate)
//! defines the ledger, `seq` and the terms of migration.

mod attribution;
mod collector;
mod key_waits;
mod leaders;
mod regions;
mod retired;

use self::key_waits::KeyWait;
use self::retired::RetiredTotals;
use super::monitor::{GaugeHistory, HealthMonitor};
use super::outage::OutageTracker;
use crate::configuration::{
    CONTROLLER, ConfigChange, Configuration, MAX_SHARDS, MigrationId, ShardId, ShardMove,
};
use crate::migration_control::MigrationControl;
use crate::system::app::{ApplyResult, KvOutput};
use crate::system::chunk::{InstalledShard, MigrationChunk};
use crate::system::region::plan::HoldReason;
use crate::system::store::{ConfigTransition, GroupBootstrap, OutgoingShard, StoreFeatures};
use crate::view::heat::{KeyLoadSeries, LoadSeries};
use crate::view::progress::MigrationProgress;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft::host::GroupId;
use shardlab_raft::{Index, Term};
use shardlab_runtime::client::Outcome;
use shardlab_runtime::metric::{CommonMetrics, RecentBuckets};
use shardlab_sharding::applied::AppliedIndexes;
use shardlab_sharding::cause::MoveCause;
use shardlab_sharding::controller::ControllerError;
use shardlab_sharding::store::InitialShard;
use shardlab_storage::Key;

/// The history of one migration.
#[derive(Clone, Debug, PartialEq)]
pub struct MigrationRecord {
    pub shard: ShardId,
    pub epoch: u32,
    pub from: GroupId,
    pub to: GroupId,
    /// When the controller published the configuration.
    pub decided_at: Time,
    /// When the source stopped serving.
    pub source_stopped_at: Option<Time>,
    /// When the target started serving.
    pub target_started_at: Option<Time>,
    /// When the source deleted its copy of the shard, or when the migration was cancelled.
    pub ended_at: Option<Time>,
    /// Total keys in the shard, as reported by the latest chunk.
    pub total_keys: u64,
    /// Bytes committed to the target's log.
    pub copied_bytes: u64,
    /// When the source committed the abort.
    pub cancelled_at: Option<Time>,
    /// Whether the target's copy matched a checksum from the source.
    pub is_verified: bool,
    pub checksum_failures: u64,
    pub progress: MigrationProgress,
    /// Longest client wait per key.
    pub key_waits: BTreeMap<Key, Duration>,
}

impl MigrationRecord {
    fn new(id: MigrationId, from: GroupId, to: GroupId, decided_at: Time) -> Self {
        Self {
            shard: id.shard,
            epoch: id.epoch,
            from,
            to,
            decided_at,
            source_stopped_at: None,
            target_started_at: None,
            ended_at: None,
            total_keys: 0,
            copied_bytes: 0,
            cancelled_at: None,
            is_verified: false,
            checksum_failures: 0,
            progress: MigrationProgress::default(),
            key_waits: BTreeMap::new(),
        }
    }

    fn id(&self) -> MigrationId {
        MigrationId { shard: self.shard, epoch: self.epoch }
    }

    /// How long neither group has served the shard.
    #[must_use]
    pub fn downtime(&self, now: Time) -> Duration {
        let Some(source_stopped_at) = self.source_stopped_at else { return Duration::ZERO };
        self.target_started_at.or(self.cancelled_at).unwrap_or(now).since(source_stopped_at)
    }
}

/// A group's state according to its most advanced replica.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct GroupStatus {
    pub epoch: u32,
    pub serving: BTreeSet<ShardId>,
    /// Shards that the group owns but has not yet received.
    pub awaited_shards: Vec<ShardId>,
}

/// A replica that its group has left behind on a node that is being emptied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DrainedReplica {
    pub group: GroupId,
    pub node: NodeId,
}

/// A configuration and the time at which the controller committed it.
#[derive(Clone, Debug)]
pub struct PublishedConfig {
    pub at: Time,
    pub config: Rc<Configuration>,
}

#[derive(Clone, Copy, Debug)]
struct Leader {
    term: Term,
    node: NodeId,
}

/// The downtime of a migration, and the trace event that ended it.
#[derive(Clone, Copy, Debug)]
struct Downtime {
    duration: Duration,
    seq: u32,
}

/// Everything that the trace of one cluster has shown so far.
#[derive(Clone, Debug, Default)]
pub struct ShardMetrics {
    applied: AppliedIndexes,
    /// The recent configurations, in order.
    pub configurations: Vec<PublishedConfig>,
    /// The migrations of those configurations, in decision order.
    pub migrations: Vec<MigrationRecord>,
    pub(crate) retired: RetiredTotals,
    pub groups: Rc<BTreeMap<GroupId, GroupStatus>>,
    leaders: BTreeMap<GroupId, Leader>,
    /// Targets of requested leadership transfers.
    pending_transfers: BTreeMap<GroupId, NodeId>,
    leader_moves: u64,
    /// Nodes suspended by a `pause` fault.
    paused_nodes: Vec<NodeId>,
    /// Groups whose leader is unreachable.
    groups_with_unreachable_leader: Vec<GroupId>,
    /// Set when `groups_with_unreachable_leader` must be recomputed.
    pub(crate) needs_partition_check: bool,
    outages: OutageTracker,
    monitor: HealthMonitor,
    /// Whether the run has ended, so that the monitor's current interval will never be completed.
    has_run_ended: bool,
    /// Requests for shards that the group did not serve.
    pub wrong_group_requests: u64,
    blocked_keys: BTreeMap<Key, KeyWait>,
    /// Load over time, per shard.
    pub heat: LoadSeries,
    /// Load over time, per key. Used only under range sharding.
    pub key_heat: KeyLoadSeries,
    /// Reads and writes per shard. Metrics use these, because the buckets of `heat` keep widening.
    recent_accesses: RecentBuckets<BTreeMap<ShardId, u64>>,
    /// The operator's pauses, cancellations and rate limit.
    pub migration_control: MigrationControl,
    /// Why the planner, which balances load automatically, is currently taking no action.
    pub hold_reasons: Rc<[HoldReason]>,
    has_planner: bool,
    /// When a split took the last region ID.
    region_ids_exhausted_at: Option<Time>,
    /// When the controller first refused a command because its history was full.
    history_full_at: Option<Time>,
    pub features: StoreFeatures,
    /// Replicas moved off a node that is being emptied (drained), until the node deletes them.
    pub replicas_awaiting_deletion: Vec<DrainedReplica>,
    forwarded_requests: u64,
    /// Versions dropped by GC.
    collected_versions: u64,
    /// Reads refused because GC had passed their snapshot timestamp.
    too_old_reads: u64,
    has_snapshot_read: bool,
    /// CPU time not attributable to a key.
    pub unattributed_cpu_time: Duration,
    longest_downtime: Option<Downtime>,
}

/// The synthetic node ID that represents a group in the ledger. It is far above those of real
/// nodes.
#[must_use]
pub fn ledger_id(group: GroupId) -> NodeId {
    NodeId((u32::MAX / 2).saturating_add(group.0))
}

impl ShardMetrics {
    #[must_use]
    pub fn latest_config(&self) -> Option<&Configuration> {
        self.configurations.last().map(|published| &*published.config)
    }

    /// The number of shards that the latest configuration assigns to its fullest group.
    fn most_shards_per_group(&self) -> u64 {
        let mut counts: BTreeMap<GroupId, u64> = BTreeMap::new();
        let owners = self.latest_config().into_iter().flat_map(|config| config.owners.iter());
        for owner in owners.flatten() {
            *counts.entry(*owner).or_default() += 1;
        }
        counts.into_values().max().unwrap_or(0)
    }

    fn config_of_epoch(&self, epoch: u32) -> Option<&Rc<Configuration>> {
        let index = u64::from(epoch).checked_sub(self.retired.configurations + 1)?;
        self.configurations.get(index as usize).map(|published| &published.config)
    }

    /// Shards that no group with a reachable leader serves.
    pub fn unserved_shards(&self) -> impl Iterator<Item = ShardId> + '_ {
        let served = move |shard: &ShardId| {
            let mut with_leader =
                self.groups.iter().filter(|(group, _)| self.has_reachable_leader(**group));
            // A group that has not yet adopted a split still serves both halves as one region.
            with_leader.any(|(_, status)| {
                status.serving.contains(shard) || self.serves_before_split(status, *shard)
            })
        };
        let shards = self.latest_config().into_iter().flat_map(Configuration::shards);
        shards.filter(move |shard| !served(shard))
    }

    /// The recent migrations whose target has started to serve. A target that serves early may
    /// still be receiving keys.
    pub fn completed_migrations(&self) -> impl Iterator<Item = &MigrationRecord> + Clone {
        self.migrations.iter().filter(|record| record.target_started_at.is_some())
    }

    /// The per-second samples of the health gauges up to `now`. Samples that are due but not yet
    /// taken are computed on a copy of the monitor.
    #[must_use]
    pub fn gauges(&self, now: Time) -> GaugeHistory {
        let Some(latest) = self.latest_config() else { return self.monitor.history.clone() };
        if !self.monitor.is_sample_due(now) {
            return self.monitor.history.clone();
        }
        let mut monitor = self.monitor.clone();
        monitor.sample_until(
            &latest.groups,
            /* is_throttled */ self.migration_control.rate_limit.is_some(),
            now,
        );
        monitor.history
    }

    /// A gauge's highest value. The second in which the run ended counts although it is incomplete.
    fn gauge_peak(&self, gauge: usize, now: Time) -> Option<i64> {
        let last = match self.latest_config() {
            Some(latest) if self.has_run_ended => {
                Some(self.monitor.final_sample(&latest.groups, now))
            }
            _ => None,
        };
        self.gauges(now).peak(gauge).max(last.map(|sample| sample.values[gauge]))
    }

    /// Call before recording an event, so that it counts toward the right one-second sample.
    fn sample_gauges(&mut self, now: Time) {
        if let Some(latest) = self.configurations.last() {
            self.monitor.sample_until(
                &latest.config.groups,
                /* is_throttled */ self.migration_control.rate_limit.is_some(),
                now,
            );
        }
    }

    fn group_mut(&mut self, group: GroupId) -> &mut GroupStatus {
        Rc::make_mut(&mut self.groups).entry(group).or_default()
    }

    /// The migration that the groups perform on adopting `epoch`. It may date from an earlier
    /// epoch, if they skipped configurations under the planted bug `skip-configuration`.
    fn migration_mut(&mut self, shard: ShardId, epoch: u32) -> Option<&mut MigrationRecord> {
        let mut newest_first = self.migrations.iter_mut().rev();
        newest_first.find(|record| record.shard == shard && record.epoch <= epoch)
    }

    /// Records a log entry that no replica has applied before.
    fn on_applied(
        &mut self,
        group: GroupId,
        index: Index,
        result: &ApplyResult,
        at: Time,
        seq: u32,
        common: &mut CommonMetrics,
    ) {
        match result {
            ApplyResult::Configured(next) => self.on_configured(next, at, seq, common),
            ApplyResult::Bootstrapped(bootstrap) => self.on_bootstrapped(bootstrap, at, common),
            ApplyResult::Service(KvOutput::Executed { is_duplicate: false, shard, outcome }) => {
                self.record_operation(group, *shard, outcome, at, common);
            }
            ApplyResult::Service(KvOutput::SnapshotRead(read)) => {
                self.has_snapshot_read = true;
                self.too_old_reads += u64::from(read.outcome == Outcome::Refused);
                self.record_operation(group, read.shard, &read.outcome, at, common);
            }
            ApplyResult::Service(KvOutput::GarbageCollected { dropped_versions, .. }) => {
                self.collected_versions += dropped_versions;
            }
            ApplyResult::Service(KvOutput::NotServed(_)) => {
                // With forwarding, such a request may still be passed on. If it is rejected
                // instead, a `ShardEvent::Rejected` counts it.
                self.wrong_group_requests += u64::from(!self.features.forward_requests);
            }
            ApplyResult::Adopted(transition) => self.on_adopted(group, transition, at),
            ApplyResult::Installed(installed) => self.on_installed(installed, at, seq, common),
            ApplyResult::Copied(chunk) => self.on_chunk(chunk, at, common),
            ApplyResult::ChecksumMismatch(chunk) => self.on_checksum_mismatch(chunk),
            ApplyResult::OutgoingAborted { shard, epoch, resumes_serving } => {
                let migration = MigrationId { shard: *shard, epoch: *epoch };
                self.on_aborted(group, migration, *resumes_serving, at, seq);
            }
            ApplyResult::IncomingAborted { shard, .. } => {
                self.group_mut(group).awaited_shards.retain(|other| other != shard);
            }
            ApplyResult::Released { outgoing, was_serving } => {
                self.on_released(outgoing, *was_serving, at, common);
            }
            ApplyResult::Rejected(_, ControllerError::HistoryFull) => {
                self.history_full_at.get_or_insert(at);
            }
            ApplyResult::Service(KvOutput::Executed { .. })
            | ApplyResult::Rejected(..)
            | ApplyResult::NoOp => {}
        }
        if group != CONTROLLER {
            let bytes = common.ledger.usage(ledger_id(group)).bytes;
            let is_client_operation = matches!(
                result,
                ApplyResult::Service(KvOutput::Executed { .. } | KvOutput::SnapshotRead(_))
            );
            self.monitor.record_commit(group, index, is_client_operation, bytes, at);
        }
        debug_assert!(group != CONTROLLER || !matches!(result, ApplyResult::Adopted(_)));
    }

    fn on_configured(
        &mut self,
        next: &Rc<Configuration>,
        at: Time,
        seq: u32,
        common: &mut CommonMetrics,
    ) {
        // If `next` cancels a shard's migration, this epoch identifies which one.
        let latest_migration_epoch =
            |shard| Some(self.migrations.iter().rev().find(|record| record.shard == shard)?.epoch);
        self.migration_control.apply(next, latest_migration_epoch);
        if let Some(latest) = self.latest_config() {
            let moves = latest.moves(next);
            for ShardMove { shard, from, to } in moves {
                let (Some(from), Some(to)) = (from, to) else { continue };
                let id = MigrationId { shard, epoch: next.epoch };
                self.migrations.push(MigrationRecord::new(id, from, to, at));
            }
        }
        if let ConfigChange::MoveReplica(group, [from, _to], MoveCause::NodeDraining) = next.reason
        {
            self.replicas_awaiting_deletion.push(DrainedReplica { group, node: from });
        }
        // Forget replicas whose group no longer exists or has been placed on that node again.
        self.replicas_awaiting_deletion.retain(|DrainedReplica { group, node }| {
            next.group(*group).is_some_and(|placement| !placement.machines.contains(node))
        });
        if next.regions.is_some() && next.owners.len() >= MAX_SHARDS as usize {
            self.region_ids_exhausted_at.get_or_insert(at);
        }
        self.hold_reasons = Rc::default();
        self.configurations.push(PublishedConfig { at, config: next.clone() });
        self.retire_old_records(at);
        common.last_rebalance_seq = Some(seq);
    }

    fn on_bootstrapped(
        &mut self,
        bootstrap: &GroupBootstrap,
        at: Time,
        common: &mut CommonMetrics,
    ) {
        self.features = bootstrap.state.features;
        let started_late = self.outages.end_startup(bootstrap.group, at);
        let group = ledger_id(bootstrap.group);
        // The ledger treats the group as a node; mark that node as up.
        common.ledger.set_running(group, /* running */ true, at);
        let status = self.group_mut(bootstrap.group);
        status.epoch = bootstrap.initial_config.epoch;
        for InitialShard { shard, .. } in &bootstrap.shards {
            status.serving.insert(*shard);
        }
        // The ledger attributed the scenario's initial keys to a node; move them to the group.
        for InitialShard { data, .. } in &bootstrap.shards {
            self.outages.register_keys(data.items().map(|item| item.key.clone()), started_late);
            for item in data.items() {
                common.ledger.record_replica(group, item, at);
                if let Some(node) = bootstrap.state.preload_node {
                    common.ledger.drop_key(node, &item.key, at);
                }
            }
        }
    }

    fn on_adopted(&mut self, group: GroupId, transition: &ConfigTransition, at: Time) {
        let epoch = transition.configuration.epoch;
        let status = self.group_mut(group);
        status.epoch = epoch;
        status.awaited_shards = transition.awaited.iter().map(|moving| moving.shard).collect();
        for shard in &transition.stopped {
            status.serving.remove(shard);
        }
        for shard in &transition.started {
            status.serving.insert(*shard);
        }
        // A region that a merge absorbs is stopped too, but does not migrate.
        let handed_off = transition.outgoing.iter().map(|moving| &moving.shard);
        for shard in handed_off.filter(|shard| transition.stopped.contains(shard)) {
            if let Some(record) = self.migration_mut(*shard, epoch) {
                record.source_stopped_at = Some(at);
            }
        }
    }

    /// Adds a chunk to its migration's progress. If the target already serves the shard, the
    /// chunk's keys also enter the ledger, and the requests for them stop waiting.
    fn on_chunk(&mut self, chunk: &MigrationChunk, at: Time, common: &mut CommonMetrics) {
        self.monitor.record_copy(chunk.bytes());
        let Some(record) = self.migration_mut(chunk.shard, chunk.epoch) else { return };
        record.total_keys = chunk.total_items;
        record.copied_bytes += chunk.bytes();
        record.progress.add(chunk, at);
        record.is_verified |= chunk.checksum.is_some();
        if record.target_started_at.is_none() {
            return;
        }
        // The target began serving before it had all keys. A request waits until its key arrives,
        // a fetch of that key is answered, or the last chunk shows that the key does not exist.
        for item in chunk.batch.items.iter() {
            common.ledger.record_replica(ledger_id(chunk.to), item, at);
        }
        let matches_key = |key: &Key| chunk.batch.items.iter().any(|item| item.key == *key);
        self.end_waits(chunk.migration(), at, |key| {
            chunk.is_final || chunk.batch.requested_key.as_ref() == Some(key) || matches_key(key)
        });
    }

    /// The copy starts over, but the bytes already sent still count.
    fn on_checksum_mismatch(&mut self, chunk: &MigrationChunk) {
        self.monitor.record_copy(chunk.bytes());
        let Some(record) = self.migration_mut(chunk.shard, chunk.epoch) else { return };
        record.copied_bytes += chunk.bytes();
        record.checksum_failures += 1;
        record.progress = MigrationProgress::default();
    }

    fn on_installed(
        &mut self,
        installed: &InstalledShard,
        at: Time,
        seq: u32,
        common: &mut CommonMetrics,
    ) {
        let InstalledShard { chunk, data, .. } = installed;
        let status = self.group_mut(chunk.to);
        status.serving.insert(chunk.shard);
        status.awaited_shards.retain(|shard| *shard != chunk.shard);
        for item in data.items() {
            common.ledger.record_replica(ledger_id(chunk.to), item, at);
        }
        if let Some(record) = self.migration_mut(chunk.shard, chunk.epoch) {
            record.target_started_at = Some(at);
        }
        self.end_downtime(chunk.migration(), at, seq);
        self.on_chunk(chunk, at, common);
    }

    /// Keeps `seq` as the evidence for `shard-downtime` if it ended the longest downtime so far.
    fn end_downtime(&mut self, migration: MigrationId, at: Time, seq: u32) {
        let Some(record) = self.migration_mut(migration.shard, migration.epoch) else { return };
        let duration = record.downtime(at);
        if self.longest_downtime.is_none_or(|longest| duration > longest.duration) {
            self.longest_downtime = Some(Downtime { duration, seq });
        }
    }

    /// Cancelling assigns the shard back to its source, which adds a second record: the *return
    /// move*. Marks both as cancelled.
    fn on_aborted(
        &mut self,
        group: GroupId,
        MigrationId { shard, epoch }: MigrationId,
        resumes_serving: bool,
        at: Time,
        seq: u32,
    ) {
        let status = self.group_mut(group);
        if resumes_serving {
            status.serving.insert(shard);
            status.awaited_shards.retain(|other| *other != shard);
        }
        let affected = self
            .migrations
            .iter_mut()
            .filter(|record| record.shard == shard && record.epoch >= epoch);
        for record in affected.take(2) {
            record.cancelled_at = Some(at);
            record.ended_at = Some(at);
        }
        self.end_downtime(MigrationId { shard, epoch }, at, seq);
        // End the waits of all keys.
        self.end_waits(MigrationId { shard, epoch }, at, |_| true);
    }

    fn on_released(
        &mut self,
        outgoing: &OutgoingShard,
        was_serving: bool,
        at: Time,
        common: &mut CommonMetrics,
    ) {
        if was_serving {
            self.group_mut(outgoing.from).serving.remove(&outgoing.shard);
        }
        // Keep keys that a later migration has already brought back to the source group.
        for item in outgoing.data.items().filter(|item| !self.has_reacquired(outgoing, &item.key)) {
            common.ledger.drop_key(ledger_id(outgoing.from), &item.key, at);
        }
        if let Some(record) = self.migration_mut(outgoing.shard, outgoing.epoch) {
            record.ended_at = Some(at);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cancellation_is_evidence_for_the_downtime_that_it_ends() {
        let id = MigrationId { shard: ShardId(0), epoch: 2 };
        let mut record = MigrationRecord::new(id, GroupId(1), GroupId(2), Time::ZERO);
        record.source_stopped_at = Some(Time::ZERO);
        let mut metrics = ShardMetrics::default();
        metrics.migrations.push(record);
        let (resumes_serving, seq) = (true, 7);
        metrics.on_aborted(GroupId(1), id, resumes_serving, Time(1_000), seq);
        assert_eq!(metrics.longest_downtime.map(|downtime| downtime.seq), Some(seq));
    }
}
