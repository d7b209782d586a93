//! Metrics derived from applied log entries.
//!
//! Each entry counts once, when the first replica applies it. Keys are accounted per group rather
//! than per node in the *ledger*, the runtime's record of who holds each key.
//!
//! A *configuration* is a version of the shard-to-group assignment, numbered by *epoch*; a shard
//! and an epoch identify a migration. A *region* is a shard under range sharding. `seq` is the
//! sequence number of a trace event.
//!
//! A migration begins when the controller publishes a configuration (*configured*), which each Raft
//! group then *adopts*. The source group sends the data in *chunks*. The shard is *installed* when
//! the target starts serving it, and *released* when the source deletes its copy.

mod attribution;
mod leaders;
mod regions;

use super::app::{ApplyResult, KvOutput};
use super::chunk::{InstalledShard, MigrationChunk};
use super::configuration::{CONTROLLER, ConfigChange, Configuration, ShardId};
use super::heat::LoadSeries;
use super::message::{ShardEvent, ShardingEvent};
use super::migration_control::MigrationControl;
use super::monitor::{self, GAUGES, GaugeSample, HealthMonitor};
use super::outage::OutageTracker;
use super::progress::MigrationProgress;
use super::region::plan::HoldReason;
use super::store::{ConfigTransition, GroupBootstrap, OutgoingShard, StoreFeatures};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::number::{Number, fraction_millionths};
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft::Term;
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::Outcome;
use shardlab_runtime::client::metrics::CompletedOp;
use shardlab_runtime::lab::{Alert, MetricsCollector};
use shardlab_runtime::metric::CommonMetrics;
use shardlab_sharding::applied::AppliedIndexes;
use shardlab_sharding::cause::MoveCause;
use shardlab_storage::Key;

#[derive(Clone, Debug, PartialEq)]
pub struct MigrationRecord {
    pub shard: ShardId,
    pub epoch: u32,
    pub from: GroupId,
    pub to: GroupId,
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
    pub serving: BTreeMap<ShardId, ()>,
    /// Shards that the group owns but has not yet received.
    pub awaited_shards: Vec<ShardId>,
}

#[derive(Clone, Debug, Default)]
pub struct ShardMetrics {
    applied: AppliedIndexes,
    pub configurations: Vec<(Time, Rc<Configuration>)>,
    /// In decision order.
    pub migrations: Vec<MigrationRecord>,
    pub groups: Rc<BTreeMap<GroupId, GroupStatus>>,
    leaders: BTreeMap<GroupId, (Term, NodeId)>,
    /// Targets of requested leadership transfers.
    pending_transfers: BTreeMap<GroupId, NodeId>,
    leader_moves: u64,
    /// Nodes suspended by a `pause` fault.
    paused_nodes: Vec<NodeId>,
    /// Groups whose leader is unreachable.
    groups_with_unreachable_leader: Vec<GroupId>,
    /// Set when `groups_with_unreachable_leader` must be recomputed.
    pub(super) needs_partition_check: bool,
    outages: OutageTracker,
    monitor: HealthMonitor,
    /// Whether the run has ended, so that the monitor's current interval will never be completed.
    has_run_ended: bool,
    /// Requests for shards that the group did not serve.
    pub wrong_group_requests: u64,
    /// Keys blocked by a migration: start of the wait, shard and epoch.
    blocked_keys: BTreeMap<Key, (Time, (ShardId, u32))>,
    /// Load over time, per shard.
    pub heat: LoadSeries,
    /// Load over time, per key. Used only under range sharding.
    pub key_heat: LoadSeries<Rc<str>>,
    /// The operator's pauses, cancellations and rate limit.
    pub migration_control: MigrationControl,
    /// Why the planner, which balances load automatically, is currently taking no action.
    pub hold_reasons: Rc<[HoldReason]>,
    has_planner: bool,
    pub features: StoreFeatures,
    /// Replicas moved off a node that is being emptied (drained), until the node deletes them.
    pub replicas_awaiting_deletion: Vec<(GroupId, NodeId)>,
    forwarded_requests: u64,
    /// Versions dropped by GC.
    collected_versions: u64,
    /// Reads refused because GC had passed their snapshot timestamp.
    too_old_reads: u64,
    /// CPU time not attributable to a key.
    pub unattributed_cpu_time: Duration,
    /// The longest downtime of a migration, and the `seq` of the event that ended it.
    longest_downtime: Option<(Duration, u32)>,
}

/// Synthetic node ID that represents a group in the ledger.
#[must_use]
pub fn ledger_id(group: GroupId) -> NodeId {
    NodeId((u32::MAX / 2).saturating_add(group.0))
}

impl ShardMetrics {
    #[must_use]
    pub fn latest_config(&self) -> Option<&Configuration> {
        self.configurations.last().map(|(_, it)| &**it)
    }

    /// Shards that no group with a reachable leader serves.
    pub fn unserved_shards(&self) -> impl Iterator<Item = ShardId> + '_ {
        let served = move |shard: &ShardId| {
            let mut with_leader =
                self.groups.iter().filter(|(group, _)| self.has_reachable_leader(**group));
            // A group that has not yet adopted a split still serves both halves as one region.
            with_leader.any(|(_, it)| {
                it.serving.contains_key(shard) || self.serves_before_split(it, *shard)
            })
        };
        let shards = self.latest_config().into_iter().flat_map(Configuration::shards);
        shards.filter(move |shard| !served(shard))
    }

    pub fn completed_migrations(&self) -> impl Iterator<Item = &MigrationRecord> + Clone {
        self.migrations.iter().filter(|it| it.target_started_at.is_some())
    }

    /// The per-second samples of the health gauges up to `now`. Samples that are due but not yet
    /// taken are computed on a copy of the monitor.
    #[must_use]
    pub fn gauge_samples(&self, now: Time) -> Rc<Vec<GaugeSample>> {
        let Some(latest) = self.latest_config().filter(|_| self.monitor.is_sample_due(now)) else {
            return self.monitor.samples.clone();
        };
        let mut monitor = self.monitor.clone();
        monitor.sample_until(
            &latest.groups,
            /* is_throttled */ self.migration_control.rate_limit.is_some(),
            now,
        );
        monitor.samples
    }

    /// A gauge's highest value. The second in which the run ended counts although it is incomplete.
    fn gauge_peak(&self, gauge: usize, now: Time) -> Option<i64> {
        let final_config = self.latest_config().filter(|_| self.has_run_ended);
        let last = final_config.map(|latest| self.monitor.final_sample(&latest.groups, now));
        let samples = self.gauge_samples(now);
        samples.iter().chain(&last).map(|sample| sample.values[gauge]).max()
    }

    /// Call before recording an event, so that it counts toward the right one-second sample.
    fn sample_gauges(&mut self, now: Time) {
        if let Some((_, latest)) = self.configurations.last() {
            self.monitor.sample_until(
                &latest.groups,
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

    fn on_configured(
        &mut self,
        next: &Rc<Configuration>,
        at: Time,
        seq: u32,
        common: &mut CommonMetrics,
    ) {
        // If `next` cancels a shard's migration, this epoch identifies which one.
        let latest_migration_epoch =
            |shard| Some(self.migrations.iter().rev().find(|it| it.shard == shard)?.epoch);
        self.migration_control.apply(next, latest_migration_epoch);
        if let Some(latest) = self.latest_config() {
            let migrations = latest.moves(next);
            for (shard, from, to) in migrations {
                let (Some(from), Some(to)) = (from, to) else { continue };
                let epoch = next.epoch;
                let (source_stopped_at, target_started_at, ended_at, total_keys, copied_bytes) =
                    (None, None, None, 0, 0);
                let key_waits = BTreeMap::new();
                let decided_at = at;
                self.migrations.push(MigrationRecord {
                    shard,
                    epoch,
                    from,
                    to,
                    decided_at,
                    source_stopped_at,
                    target_started_at,
                    ended_at,
                    total_keys,
                    copied_bytes,
                    cancelled_at: None,
                    is_verified: false,
                    checksum_failures: 0,
                    progress: MigrationProgress::default(),
                    key_waits,
                });
            }
        }
        if let ConfigChange::MoveReplica(group, [from, _to], MoveCause::NodeDraining) = next.reason
        {
            self.replicas_awaiting_deletion.push((group, from));
        }
        // Forget replicas whose group no longer exists or has been placed on that node again.
        self.replicas_awaiting_deletion.retain(|(group, from)| {
            next.group(*group).is_some_and(|it| !it.machines.contains(from))
        });
        self.hold_reasons = Rc::default();
        self.configurations.push((at, next.clone()));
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
        common.ledger.set_running(group, true, at);
        let status = self.group_mut(bootstrap.group);
        status.epoch = bootstrap.initial_config.epoch;
        for (shard, _) in &bootstrap.shards {
            status.serving.insert(*shard, ());
        }
        // The ledger attributed the scenario's initial keys to a node; move them to the group.
        for (_, data) in &bootstrap.shards {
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
        status.awaited_shards = transition.awaited.iter().map(|(shard, _)| *shard).collect();
        for shard in &transition.stopped {
            status.serving.remove(shard);
        }
        for shard in &transition.started {
            status.serving.insert(*shard, ());
        }
        // A region that a merge absorbs is stopped too, but does not migrate.
        let handed_off = transition.outgoing.iter().map(|(shard, _)| shard);
        for shard in handed_off.filter(|shard| transition.stopped.contains(shard)) {
            if let Some(record) = self.migration_mut(*shard, epoch) {
                record.source_stopped_at = Some(at);
            }
        }
    }

    /// Keys enter the ledger only once the target serves the shard.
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
        let migration = (chunk.shard, chunk.epoch);
        self.end_waits(migration, at, |key| {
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

    /// Starts timing a key that a migration blocks. `awaits_fetch` means that the target already
    /// serves the shard but must still fetch this key from the source.
    fn begin_wait(&mut self, shard: ShardId, key: &Key, awaits_fetch: bool, at: Time) {
        let latest = self
            .migrations
            .iter()
            .rev()
            .find(|it| it.shard == shard && it.source_stopped_at.is_some());
        if let Some(record) =
            latest.filter(|record| awaits_fetch || record.target_started_at.is_none())
        {
            let migration = (shard, record.epoch);
            self.blocked_keys.entry(key.clone()).or_insert((at, migration));
        }
    }

    /// Starts timing a write that the source defers because the migration has paused writes.
    fn on_write_paused(&mut self, shard: ShardId, key: &Key, at: Time) {
        let latest = self.migrations.iter().rev().find(|it| it.shard == shard);
        if let Some(record) = latest.filter(|record| record.target_started_at.is_none()) {
            let migration = (shard, record.epoch);
            self.blocked_keys.entry(key.clone()).or_insert((at, migration));
        }
    }

    /// Whether some client operation has ended or has been blocked by a migration.
    fn has_requests(&self) -> bool {
        self.outages.operations > 0
            || !self.blocked_keys.is_empty()
            || self.migrations.iter().any(|record| !record.key_waits.is_empty())
    }

    /// The longest wait still in progress, among migrations whose final chunk has not arrived.
    fn longest_open_wait(&self, now: Time) -> Duration {
        let mut longest = Duration::ZERO;
        for record in self
            .migrations
            .iter()
            .filter(|record| record.ended_at.is_none() && !record.progress.has_final_chunk)
        {
            let pending = self
                .blocked_keys
                .values()
                .filter(|(_, migration)| *migration == (record.shard, record.epoch));
            longest = pending.map(|(since, _)| now.since(*since)).fold(longest, Duration::max);
        }
        longest
    }

    /// Ends a key's wait when a write to it succeeds, even if the migration is still running.
    fn end_migration_wait(&mut self, key: &Key, at: Time) {
        if let Some((_, migration)) = self.blocked_keys.get(key).copied() {
            self.end_waits(migration, at, |other| other == key);
        }
    }

    fn end_waits(
        &mut self,
        migration: (ShardId, u32),
        at: Time,
        matches_key: impl Fn(&Key) -> bool,
    ) {
        let mut ended = Vec::new();
        self.blocked_keys.retain(|key, (since, blocked_by)| {
            let ends = *blocked_by == migration && matches_key(key);
            if ends {
                ended.push((key.clone(), at.since(*since)));
            }
            !ends
        });
        let (shard, epoch) = migration;
        let Some(record) = self.migration_mut(shard, epoch) else { return };
        for (key, wait) in ended {
            let longest = record.key_waits.entry(key).or_default();
            *longest = wait.max(*longest);
        }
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
        status.serving.insert(chunk.shard, ());
        status.awaited_shards.retain(|shard| *shard != chunk.shard);
        for item in data.items() {
            common.ledger.record_replica(ledger_id(chunk.to), item, at);
        }
        if let Some(record) = self.migration_mut(chunk.shard, chunk.epoch) {
            record.target_started_at = Some(at);
            let downtime = record.downtime(at);
            if self.longest_downtime.is_none_or(|(longest, _)| downtime > longest) {
                self.longest_downtime = Some((downtime, seq));
            }
        }
        self.on_chunk(chunk, at, common);
    }

    /// Cancelling assigns the shard back to its source, which adds a second record: the *return
    /// move*. Marks both as cancelled.
    fn on_aborted(
        &mut self,
        group: GroupId,
        (shard, epoch): (ShardId, u32),
        resumes_serving: bool,
        at: Time,
    ) {
        let status = self.group_mut(group);
        if resumes_serving {
            status.serving.insert(shard, ());
            status.awaited_shards.retain(|other| *other != shard);
        }
        let affected =
            self.migrations.iter_mut().filter(|it| it.shard == shard && it.epoch >= epoch);
        for record in affected.take(2) {
            (record.cancelled_at, record.ended_at) = (Some(at), Some(at));
        }
        // End the waits of all keys.
        self.end_waits((shard, epoch), at, |_| true);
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

impl MetricsCollector for ShardMetrics {
    type Event = ShardEvent;

    fn record_event(
        &mut self,
        node: NodeId,
        at: Time,
        seq: u32,
        event: &ShardEvent,
        common: &mut CommonMetrics,
    ) {
        let (group, index, result) = match event {
            ShardEvent::Sharding(ShardingEvent::Applied { group, index, result }) => {
                (*group, *index, result)
            }
            ShardEvent::Rejected { shard, key, .. } => {
                self.wrong_group_requests += 1;
                return self.begin_wait(*shard, key, /* awaits_fetch */ false, at);
            }
            ShardEvent::Forwarded { shard, key, to } => {
                // `to` is `None` if the group queued the request instead of forwarding it.
                self.forwarded_requests += u64::from(to.is_some());
                return self.begin_wait(*shard, key, /* awaits_fetch */ false, at);
            }
            ShardEvent::WritePaused { shard, key, .. } => {
                return self.on_write_paused(*shard, key, at);
            }
            ShardEvent::AwaitingKey { shard, key, .. } => {
                return self.begin_wait(*shard, key, /* awaits_fetch */ true, at);
            }
            ShardEvent::Sharding(ShardingEvent::RoleChanged { group, role, term }) => {
                return self.on_role_change(node, (*group, *role, *term), at);
            }
            ShardEvent::PlannerIdle(hold_reasons) => {
                (self.has_planner, self.hold_reasons) = (true, hold_reasons.clone());
                return;
            }
            ShardEvent::LeaderTransfer(transfer) => {
                // In a leader transfer, the step's `region` is the Raft group.
                let (step, _cause) = &**transfer;
                self.pending_transfers.insert(step.region, step.to);
                return;
            }
            ShardEvent::Sharding(ShardingEvent::ReplicaRemoved(group)) => {
                return self.replicas_awaiting_deletion.retain(|it| *it != (*group, node));
            }
            ShardEvent::Sharding(ShardingEvent::MigrationStarted(_))
            | ShardEvent::CommandReceived { .. }
            | ShardEvent::FutureTimestampRejected(_) => return,
        };
        self.sample_gauges(at);
        self.monitor.record_apply((group, node), index);
        if !self.applied.advance(group, index) {
            return;
        }
        match result {
            ApplyResult::Configured(next) => self.on_configured(next, at, seq, common),
            ApplyResult::Bootstrapped(bootstrap) => self.on_bootstrapped(bootstrap, at, common),
            ApplyResult::Service(KvOutput::Executed { is_duplicate: false, shard, outcome }) => {
                self.record_operation((group, *shard), outcome, at, common);
            }
            ApplyResult::Service(KvOutput::SnapshotRead(read)) => {
                self.too_old_reads += u64::from(read.outcome == Outcome::Refused);
                self.record_operation((group, read.shard), &read.outcome, at, common);
            }
            ApplyResult::Service(KvOutput::GarbageCollected {
                dropped_versions: count, ..
            }) => {
                self.collected_versions += count;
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
                self.on_aborted(group, (*shard, *epoch), *resumes_serving, at);
            }
            ApplyResult::IncomingAborted { shard, .. } => {
                self.group_mut(group).awaited_shards.retain(|other| other != shard);
            }
            ApplyResult::Released { outgoing, was_serving } => {
                self.on_released(outgoing, *was_serving, at, common);
            }
            ApplyResult::Service(KvOutput::Executed { .. })
            | ApplyResult::Rejected(..)
            | ApplyResult::NoOp => {}
        }
        if group != CONTROLLER {
            let bytes = common.ledger.usage(ledger_id(group)).bytes;
            let is_client_operation = matches!(
                result,
                ApplyResult::Service(KvOutput::Executed { .. })
                    | ApplyResult::Service(KvOutput::SnapshotRead(_))
            );
            self.monitor.record_commit((group, index), is_client_operation, bytes, at);
        }
        debug_assert!(group != CONTROLLER || !matches!(result, ApplyResult::Adopted(_)));
    }

    fn record_completion(
        &mut self,
        CompletedOp { key, kind, latency: elapsed, is_answered }: &CompletedOp,
        at: Time,
    ) {
        self.sample_gauges(at);
        let Some(latest) = self.latest_config() else { return };
        let (shard, by_range) = (latest.shard(key), latest.regions.is_some());
        // A scatter-gather scan goes to every group, so it is attributed to none.
        let scatters = latest.needs_scatter(*kind);
        let group = latest.owner(shard).filter(|_| !scatters);
        self.outages.check_startup(at);
        self.outages.record_operation(group, is_answered.then_some(*elapsed));
        // Skip operations that the client rejected without sending them; their latency is zero.
        if *is_answered || *elapsed > Duration::ZERO {
            self.monitor.record_operation(*elapsed, scatters);
        }
        self.heat.record_completion(at, shard, *elapsed, *is_answered);
        if by_range {
            self.key_heat.record_completion(at, key.text().into(), *elapsed, *is_answered);
        }
    }

    fn record_end(&mut self) {
        self.has_run_ended = true;
    }

    fn alerts(&self, now: Time) -> Vec<Alert> {
        monitor::alerts(&self.gauge_samples(now))
    }

    /// The `seq` of the trace event that best explains the metric.
    fn evidence(&self, name: &str, _: &CommonMetrics) -> Option<u32> {
        self.longest_downtime.filter(|_| name == "shard-downtime").map(|(_, seq)| seq)
    }

    /// Why the metric has no samples, so that an expectation on it would prove nothing.
    fn vacuous_reason(&self, name: &str) -> Option<&'static str> {
        let lacks_operations = match name {
            "worst-p99" | "scatter-ratio" => !self.monitor.has_operations(),
            "affected-directly" | "affected-indirectly" => self.outages.operations == 0,
            _ => false,
        };
        if lacks_operations {
            return Some("no operation completed");
        }
        if name == "hot-shard" {
            let latest = self.latest_config();
            let can_compare = latest.is_some_and(|latest| self.monitor.has_loads(&latest.groups));
            return (!can_compare).then_some("too few operations completed to compare the groups");
        }
        if name == "keys-affected" {
            return (!self.outages.has_keys()).then_some("no preloaded key was ever served");
        }
        if name == "unserved" {
            return self.latest_config().is_none().then_some("no configuration was committed");
        }
        let is_unexercised = match name {
            "shard-downtime" | "key-downtime" => {
                self.migrations.iter().all(|it| it.source_stopped_at.is_none())
            }
            _ => name == "shard-bytes",
        };
        if is_unexercised && self.completed_migrations().next().is_none() {
            return Some("no shard was migrated");
        }
        (name == "key-downtime" && !self.has_requests()).then_some("no client asked for a key")
    }

    fn unknown_value_reason(&self, name: &str, _: Option<&str>, now: Time) -> Option<&'static str> {
        match name {
            "keys-affected" if self.outages.is_starting() => {
                Some("a group never began to serve, and its keys are not counted")
            }
            "group-load" if self.is_auto_balanced() && self.group_load_imbalance(now) == 0 => {
                Some("no operation was served in the last two seconds")
            }
            "alerts" if self.gauge_samples(now).is_empty() => {
                Some("the gauges are sampled once per second, and no sample was taken")
            }
            _ => None,
        }
    }

    /// The value of the metric `name` over all `clusters`.
    fn aggregate<'m>(
        name: &str,
        clusters: &(impl Iterator<Item = &'m Self> + Clone),
        now: Time,
    ) -> Option<Number> {
        let sum = |value_of: &dyn Fn(&Self) -> u64| -> u64 { clusters.clone().map(value_of).sum() };
        // Inapplicable metrics are absent rather than zero.
        match name {
            "region-count" | "region-splits" | "region-merges"
                if !clusters.clone().any(Self::is_range_sharded) =>
            {
                return None;
            }
            "verified-moves" | "checksum-mismatches"
                if !clusters
                    .clone()
                    .flat_map(|metrics| &metrics.migrations)
                    .any(|it| it.is_verified || it.checksum_failures > 0) =>
            {
                return None;
            }
            "group-count" | "leader-moves" | "replica-moves"
                if !clusters.clone().any(|metrics| metrics.features.group_per_shard) =>
            {
                return None;
            }
            "forwarded" if !clusters.clone().any(|metrics| metrics.features.forward_requests) => {
                return None;
            }
            "collected-versions" | "snapshot-too-old"
                if clusters.clone().all(|metrics| metrics.features.version_retention.is_none()) =>
            {
                return None;
            }
            "group-load" if !clusters.clone().any(Self::is_auto_balanced) => return None,
            _ => {}
        }
        Some(match name {
            "configurations" => Number::count(sum(&|metrics| metrics.configurations.len() as u64)),
            "shard-moves" => {
                Number::count(sum(&|metrics| metrics.completed_migrations().count() as u64))
            }
            "cancelled-moves" => {
                let is_cancelled = |it: &&MigrationRecord| it.cancelled_at.is_some();
                // Each cancellation marks a migration and its return move.
                Number::count(sum(&|metrics| {
                    metrics.migrations.iter().filter(is_cancelled).count() as u64 / 2
                }))
            }
            "verified-moves" => Number::count(sum(&|metrics| {
                metrics.completed_migrations().filter(|it| it.is_verified).count() as u64
            })),
            "checksum-mismatches" => Number::count(sum(&|metrics| {
                metrics.migrations.iter().map(|it| it.checksum_failures).sum()
            })),
            // Bytes transferred by completed migrations.
            "shard-bytes" => Number::bytes(sum(&|metrics| {
                metrics.completed_migrations().map(|it| it.copied_bytes).sum()
            })),
            "shard-downtime" => {
                let downtime = clusters
                    .clone()
                    .flat_map(|metrics| metrics.migrations.iter().map(|it| it.downtime(now).0));
                Number::time(downtime.max().unwrap_or(0))
            }
            "key-downtime" => {
                let migrations = clusters.clone().flat_map(|metrics| metrics.migrations.iter());
                let waits = migrations.flat_map(|it| it.key_waits.values().map(|wait| wait.0));
                let ongoing = clusters.clone().map(|metrics| metrics.longest_open_wait(now).0);
                Number::time(waits.chain(ongoing).max().unwrap_or(0))
            }
            "wrong-shard-errors" => Number::count(sum(&|metrics| metrics.wrong_group_requests)),
            "forwarded" => Number::count(sum(&|metrics| metrics.forwarded_requests)),
            "collected-versions" => Number::count(sum(&|metrics| metrics.collected_versions)),
            "snapshot-too-old" => Number::count(sum(&|metrics| metrics.too_old_reads)),
            "write-outage" => {
                let longest = clusters.clone().map(|metrics| metrics.outages.longest(now).0);
                // Zero would suggest a healthy cluster even if every operation failed.
                let all_failed = clusters.clone().any(|it| it.outages.have_all_operations_failed());
                Number::time(longest.max().filter(|micros| *micros > 0 || !all_failed)?)
            }
            "keys-affected" => {
                let shares =
                    clusters.clone().map(|metrics| metrics.outages.unwritable_keys_ppm(now));
                Number::fraction(shares.max().unwrap_or(0))
            }
            "affected-directly" | "affected-indirectly" => {
                // Failed or slow operations on groups with an outage (index 0) or on others (1).
                let degraded = sum(&|metrics| {
                    metrics.outages.degraded_ops[usize::from(name == "affected-indirectly")]
                });
                Number::fraction(fraction_millionths(
                    degraded,
                    sum(&|metrics| metrics.outages.operations).max(1),
                ))
            }
            "alerts" => Number::count(sum(&|metrics| {
                metrics.alerts(now).iter().filter(|it| !it.is_resolved).count() as u64
            })),
            "unserved" => Number::count(sum(&|metrics| metrics.unserved_shards().count() as u64)),
            "region-count" => Number::count(sum(&|metrics| {
                metrics.latest_config().map_or(0, |it| it.shards().count()) as u64
            })),
            "group-count" => Number::count(sum(&|metrics| {
                metrics.latest_config().map_or(0, |it| it.groups.len()) as u64
            })),
            "leader-moves" => Number::count(sum(&|metrics| metrics.leader_moves)),
            "replica-moves" => Number::count(sum(&Self::replica_moves)),
            "region-splits" => Number::count(sum(&|metrics| metrics.split_merge_counts().0)),
            "region-merges" => Number::count(sum(&|metrics| metrics.split_merge_counts().1)),
            "group-load" => {
                // Without load there is no ratio, and zero would suggest a perfect balance.
                let ratios = clusters.clone().map(|metrics| metrics.group_load_imbalance(now));
                Number::ratio(ratios.max().filter(|ratio| *ratio > 0)?)
            }
            _ => {
                let gauge_index = GAUGES.iter().position(|gauge| gauge.metric == name)?;
                let peak = |metrics: &Self| metrics.gauge_peak(gauge_index, now);
                (GAUGES[gauge_index].to_number)(clusters.clone().filter_map(peak).max()?)
            }
        })
    }
}
