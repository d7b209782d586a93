//! The monitor that observes a run and collects the evidence for its verdicts.
//!
//! Every replica of a group applies the same log entries. The monitor passes each entry to the
//! checkers in the sibling modules once, when the first replica applies it:
//!
//! - `ownership` finds a shard that two groups serve at once.
//! - `snapshots` finds a snapshot read that disagrees with the committed writes.
//! - `misplaced_writes` finds a write that a group executed without a right to the shard.
//! - `unreachable_keys` finds an acknowledged write that the key's owner lacks.
//!
//! For example, the entry that installs s0 in g2 tells `ownership` that g2 now serves s0. That is a
//! violation if g1 has not stopped serving s0. The same entry tells `unreachable_keys` to examine
//! the keys of s0, in case the migration has left one behind.
//!
//! The last two checkers have no verdict of their own. The monitor reports the writes that they
//! find to be lost to the ledger, which identifies a group by its `ledger_id`. The `faults`
//! submodule does the same for losses that a damaged disk causes.
//!
//! The [crate documentation](crate) defines the ledger and the terms of migration.

mod faults;

use super::final_state::{FinalState, unexecuted_commands};
use super::misplaced_writes::MisplacedWrites;
use super::ownership::OwnershipChecker;
use super::snapshots::{SnapshotChecker, SnapshotViolation};
use super::stuck_groups::has_stuck_key;
use super::unreachable_keys::{
    PendingChecks, has_write, newest_store, replaces_lost_write, up_to_date_stores,
    update_unreachable_keys,
};
use crate::check::metrics::ledger_id;
use crate::check::replication::{SurvivingLogs, under_replicated};
use crate::configuration::{CONTROLLER, Configuration, ShardId};
use crate::controller::ControllerCommand;
use crate::system::app::{ApplyResult, KvOutput};
use crate::system::data::ShardData;
use crate::system::message::{Request, ShardingEvent};
use crate::{Process, ShardEvent};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use shardlab_base::cadence::{Cadence, Ticker};
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft::Role;
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::{ClientEvent, Outcome};
use shardlab_runtime::lab::{ClusterView, EventMeta, Monitor, MonitorResult, Observation};
use shardlab_runtime::metric::CommonMetrics;
use shardlab_runtime::metric::ledger::ReplicaLedger;
use shardlab_sharding::applied::AppliedIndexes;
use shardlab_sharding::store::InitialShard;
use shardlab_storage::{Item, Key};

/// A healthy follower has stored an entry within this time.
const MAX_REPLICATION_DELAY: Duration = Duration::seconds(1);
/// The checks of all keys, which a run without an end would otherwise never get.
const AUDITS: Cadence = Cadence::every(Duration::seconds(60));
/// Beyond this number of commands, the monitor forgets those that the controller has processed. It
/// must do so well before the controller forgets their IDs.
const MAX_TRACKED_COMMANDS: usize = 256;
/// The verdict names this many of the commands that expired without being executed.
const MAX_EXPIRED_COMMANDS: usize = 16;

/// The state of all checkers of one cluster.
#[derive(Clone, Debug, Default)]
pub struct ShardCheckers {
    /// Each group's highest applied index, so that an entry is checked once, not once per replica.
    applied: AppliedIndexes,
    pub(super) ownership: OwnershipChecker,
    /// The nodes that the controller last assigned to each group.
    group_nodes: BTreeMap<GroupId, Rc<[NodeId]>>,
    /// `None` without MVCC.
    pub(super) snapshot_checker: Option<SnapshotChecker>,
    misplaced_writes: MisplacedWrites,
    /// Regions that a group kept although a merge had abolished them. Their keys are already
    /// dropped.
    unmerged_regions: BTreeSet<(GroupId, ShardId)>,
    latest_config: Option<Rc<Configuration>>,
    /// A group has skipped a configuration, so the migrations that the groups perform may differ
    /// from those that the controller ordered.
    pub(super) has_skipped_configuration: bool,
    /// Keys whose owner lacks their acknowledged write and is not waiting for it.
    unreachable_keys: BTreeSet<Key>,
    pending_checks: PendingChecks,
    audits: Ticker,
    /// Some key depends on a group that awaits a shard which nobody will send.
    pub(crate) has_stuck_key: bool,
    /// The last report to the ledger named some lost write, so an empty one must withdraw it.
    has_reported_loss: bool,
    /// The node to which the runtime attributes the preloaded keys, although it stores none of
    /// them.
    preload_node: Option<NodeId>,
    /// The operator commands that the scenario has issued, by ID.
    commands: Rc<BTreeMap<u64, Rc<ControllerCommand>>>,
    /// Some disk has been wiped, has been corrupted or has lost acknowledged writes.
    has_damaged_disk: bool,
    /// Nodes with a corrupt record, which does no harm until they lose their memory too.
    corrupt_nodes: BTreeSet<NodeId>,
    /// A disk has lost acknowledged writes without its node knowing. A leader may then be elected
    /// that lacks committed entries, and overwrite their last copy.
    has_silent_loss: bool,
    /// Leaders that were elected after a silent loss, and have yet to write their first entry.
    new_leaders: BTreeSet<NodeId>,
    /// Groups whose most up-to-date log has lost entries that were already applied.
    truncated_groups: BTreeSet<GroupId>,
    /// One of the `truncated_groups` has applied further entries. These reuse the indexes of the
    /// lost entries, so the monitor may have mistaken them for repetitions and skipped them.
    pub(super) has_skipped_entries: bool,
    /// The controllers have lost committed entries, so the latest configuration is in doubt.
    pub(super) has_lost_configurations: bool,
    /// When each group last received a shard, whose keys its followers must store like new writes.
    installed_at: BTreeMap<GroupId, Time>,
    pub(super) has_ended: bool,
    pub(super) final_state: FinalState,
}

/// Whether a group may have gained, completed or lost a shard. Client requests never cause that.
fn changes_shards(result: &ApplyResult) -> bool {
    match result {
        ApplyResult::NoOp
        | ApplyResult::Rejected(..)
        | ApplyResult::Bootstrapped(_)
        | ApplyResult::Service(_) => false,
        ApplyResult::Copied(chunk) => chunk.is_final,
        _ => true,
    }
}

impl ShardCheckers {
    pub(super) fn snapshot_violation(&self) -> Option<&SnapshotViolation> {
        self.snapshot_checker.as_ref()?.violation.as_ref()
    }

    /// The number of safety invariants that have been violated so far.
    fn violation_count(&self) -> usize {
        usize::from(self.ownership.violation.is_some())
            + usize::from(self.snapshot_violation().is_some())
    }

    pub(super) fn snapshot_read_count(&self) -> usize {
        self.snapshot_checker.as_ref().map_or(0, |checker| checker.checked_reads)
    }

    /// Whether some keys lack copies, but all of them are still being replicated: a healthy group
    /// has the key, and either the write or that group's last receipt of a shard lies within
    /// `MAX_REPLICATION_DELAY`.
    pub(crate) fn is_replicating(
        &self,
        cluster: ClusterView<'_, Process>,
        ledger: &ReplicaLedger,
    ) -> bool {
        let is_recent = |time: &Time| cluster.now().since(*time) <= MAX_REPLICATION_DELAY;
        let keys = under_replicated(cluster, ledger).unwrap_or_default();
        !keys.is_empty()
            && keys.iter().all(|key| {
                key.replicating_groups.iter().any(|group| {
                    is_recent(&key.written_at)
                        || self.installed_at.get(group).is_some_and(is_recent)
                })
            })
    }

    /// Whether an acknowledged value was lost because it was written in the wrong place. The ledger
    /// still counts its key as available, since the group that wrote it is up.
    pub(crate) fn has_lost_misplaced_value(&self) -> bool {
        self.misplaced_writes.has_lost_value()
    }

    /// Whether the owner of some key lacks its acknowledged value. The ledger still counts the key
    /// as available if a running group has a copy that no request reaches.
    pub(crate) fn has_unreachable_value(&self, ledger: &ReplicaLedger) -> bool {
        let mut acks = self.unreachable_keys.iter().filter_map(|key| ledger.latest_ack(key));
        acks.any(|ack| !ack.is_tombstone)
    }

    /// Drops the keys of each region that `group` still serves although `config` no longer has it,
    /// and returns whether there was such a region. A group that skips a merge leaves one behind.
    /// Region IDs are never reused, so no request will find those keys again.
    fn drop_unmerged_regions(
        &mut self,
        group: GroupId,
        config: &Configuration,
        cluster: &ClusterView<'_, Process>,
        ledger: &mut ReplicaLedger,
    ) -> bool {
        let mut has_unmerged_region = false;
        for (shard, servers) in self.ownership.serving_groups.iter() {
            let is_unmerged = config.regions.is_some()
                && config.owner(*shard).is_none()
                && servers.contains(&group);
            if !is_unmerged || !self.unmerged_regions.insert((group, *shard)) {
                continue;
            }
            has_unmerged_region = true;
            let states = SurvivingLogs::read(cluster).newest_states();
            let data = states.get(&group).and_then(|state| state.store.served_shard(*shard));
            for item in data.into_iter().flat_map(ShardData::items) {
                ledger.drop_key(ledger_id(group), &item.key, cluster.now());
            }
        }
        has_unmerged_region
    }

    /// The configuration that names the owner of each key, unless it is in doubt.
    fn trusted_config(&self) -> Option<Rc<Configuration>> {
        if self.has_lost_configurations { None } else { self.latest_config.clone() }
    }

    /// Checks that the owner of its key has `item`, whose write was just acknowledged.
    fn check_owner(
        &mut self,
        item: &Item,
        cluster: &ClusterView<'_, Process>,
        ledger: &mut ReplicaLedger,
    ) {
        let Some(latest) = self.trusted_config() else { return };
        let key = &item.key;
        let owner = latest.owner(latest.shard(key));
        let mut stores = up_to_date_stores(owner.into_iter(), &self.applied, *cluster);
        // A group that has lost entries reuses their indexes. The ledger has then not been told of
        // the write, and no replica counts as up to date, so the newest one must show it.
        if let Some(group) = owner.filter(|group| self.truncated_groups.contains(group))
            && let Some(store) = newest_store(group, *cluster)
            && has_write(store, item)
        {
            ledger.record_replica(ledger_id(group), item, cluster.now());
            stores.insert(group, store);
        }
        if let Some(ack) = ledger.latest_ack(key).filter(|ack| ack.version > item.version)
            && stores.values().any(|store| replaces_lost_write(store, item, ack))
        {
            ledger.replace_lost_write(item, cluster.now());
        }
        self.unreachable_keys.remove(key);
        self.pending_checks.record_write(key, &latest, &stores);
        let keys = core::iter::once(key);
        update_unreachable_keys(&mut self.unreachable_keys, keys, &latest, &stores, ledger);
    }

    /// Checks the keys that the changes of shards so far may have put out of reach, or back in it.
    fn check_changed_owners(&mut self, cluster: &ClusterView<'_, Process>, ledger: &ReplicaLedger) {
        // If a group has skipped a configuration or lost entries, its shards may differ from what
        // the observed entries imply, so any key may be affected.
        if self.has_skipped_configuration || !self.truncated_groups.is_empty() {
            return self.check_all_owners(cluster, ledger);
        }
        let Some(latest) = self.trusted_config() else { return };
        let stores = up_to_date_stores(self.group_nodes.keys().copied(), &self.applied, *cluster);
        let keys = self.pending_checks.take_ready(&latest, &stores, ledger);
        update_unreachable_keys(&mut self.unreachable_keys, keys.iter(), &latest, &stores, ledger);
    }

    /// Checks that the owner of each key has its acknowledged write, or can still receive it.
    fn check_all_owners(&mut self, cluster: &ClusterView<'_, Process>, ledger: &ReplicaLedger) {
        let Some(latest) = self.trusted_config() else { return };
        let stores = up_to_date_stores(self.group_nodes.keys().copied(), &self.applied, *cluster);
        let keys = ledger.acked_versions().map(|(key, _)| key);
        update_unreachable_keys(&mut self.unreachable_keys, keys, &latest, &stores, ledger);
        let live_keys = ledger.live_versions().map(|(key, _)| key);
        self.has_stuck_key =
            self.has_skipped_configuration && has_stuck_key(live_keys, &latest, &stores);
    }

    /// Tells the ledger which misplaced or unreachable writes are lost. Returns whether its counts
    /// may have changed.
    fn report_misplaced_writes(&mut self, common: &mut CommonMetrics) -> bool {
        let mut lost_keys = self.misplaced_writes.lost_keys();
        lost_keys.extend(self.unreachable_keys.iter().cloned());
        let has_loss = !lost_keys.is_empty();
        let needs_report = has_loss || self.has_reported_loss;
        self.has_reported_loss = has_loss;
        if needs_report {
            common.ledger.report_lost(lost_keys);
        }
        needs_report
    }

    /// Bounds `commands`, by the state of the controller's replica on `node`.
    fn forget_processed_commands(&mut self, node: NodeId, cluster: &ClusterView<'_, Process>) {
        let Some(Process::Server(server)) = cluster.machine(node) else { return };
        let Some(replica) = server.replica(CONTROLLER) else { return };
        let controller = &replica.state().controller;
        let commands = Rc::make_mut(&mut self.commands);
        commands.retain(|id, _| !controller.has_processed(*id));
        // Expired IDs are the lowest, so the first ones remain as examples.
        if let Some(first_excess) = commands.keys().nth(MAX_EXPIRED_COMMANDS).copied() {
            commands.retain(|id, _| *id < first_excess || !controller.has_expired(*id));
        }
    }

    /// Runs all checks on a log entry that no replica has applied before.
    fn check_entry(
        &mut self,
        group: GroupId,
        result: &ApplyResult,
        meta: EventMeta,
        cluster: &ClusterView<'_, Process>,
        common: &mut CommonMetrics,
    ) -> MonitorResult {
        let violations_before = self.violation_count();
        if group == CONTROLLER && self.commands.len() > MAX_TRACKED_COMMANDS {
            self.forget_processed_commands(meta.node, cluster);
        }
        if let Some(latest) = &self.latest_config {
            self.pending_checks.record_entry(group, result, latest);
        }
        self.on_applied(group, result, meta);
        let mut metrics_changed = false;
        if let ApplyResult::Adopted(transition) = result {
            let config = &transition.configuration;
            metrics_changed |=
                self.drop_unmerged_regions(group, config, cluster, &mut common.ledger);
        }
        if changes_shards(result) {
            self.check_changed_owners(cluster, &common.ledger);
        }
        if self.audits.tick(meta.at, AUDITS) {
            self.check_all_owners(cluster, &common.ledger);
        }
        metrics_changed |= self.report_misplaced_writes(common);
        MonitorResult { violated: self.violation_count() > violations_before, metrics_changed }
    }

    fn on_applied(&mut self, group: GroupId, result: &ApplyResult, meta: EventMeta) {
        // This test needs the group's previous epoch, which `misplaced_writes` is about to replace.
        if let ApplyResult::Adopted(transition) = result {
            let previous_epoch = transition.configuration.epoch - 1;
            // An entry that the checkers skipped may have adopted the previous configuration.
            self.has_skipped_configuration |= !self.has_skipped_entries
                && !transition.is_skip_to_base
                && !self.misplaced_writes.is_at_epoch(group, previous_epoch);
        }
        self.misplaced_writes.on_applied(group, result);
        self.update_layout(group, result, meta.at);
        if let Some(checker) = &mut self.snapshot_checker {
            checker.advance_horizon(meta.at);
        }
        self.check_snapshots(result, meta.seq);
        self.check_ownership(group, result, meta.seq);
    }

    /// Follows the controller's configurations, and notes when `group` receives a shard.
    fn update_layout(&mut self, group: GroupId, result: &ApplyResult, at: Time) {
        match result {
            // The controller issued a new configuration, which groups adopt later.
            ApplyResult::Configured(next) => {
                self.latest_config = Some(next.clone());
                for group in next.groups.iter() {
                    self.group_nodes.insert(group.id, group.machines.clone());
                }
            }
            ApplyResult::Bootstrapped(bootstrap) => {
                self.latest_config.get_or_insert_with(|| Rc::clone(&bootstrap.initial_config));
            }
            ApplyResult::Installed(_) => {
                self.installed_at.insert(group, at);
            }
            _ => {}
        }
    }

    /// Passes writes and snapshot reads to the snapshot checker.
    fn check_snapshots(&mut self, result: &ApplyResult, seq: u32) {
        match result {
            // A retention period for old versions is set only with MVCC.
            ApplyResult::Bootstrapped(bootstrap)
                if bootstrap.state.features.version_retention.is_some() =>
            {
                let snapshots = self.snapshot_checker.get_or_insert_default();
                snapshots.retention =
                    bootstrap.state.features.version_retention.unwrap_or_default();
                for item in bootstrap.shards.iter().flat_map(|initial| initial.data.items()) {
                    snapshots.record_write(item, seq);
                }
            }
            ApplyResult::Service(KvOutput::Executed {
                is_duplicate: false,
                outcome: Outcome::Written(item),
                ..
            }) => {
                if let Some(checker) = &mut self.snapshot_checker {
                    checker.record_write(item, seq);
                }
            }
            ApplyResult::Service(KvOutput::SnapshotRead(read)) => {
                if let Some(checker) = &mut self.snapshot_checker {
                    checker.check_read(read, seq);
                }
            }
            _ => {}
        }
    }

    /// Tells the ownership checker which shards `group` starts or stops serving.
    fn check_ownership(&mut self, group: GroupId, result: &ApplyResult, seq: u32) {
        match result {
            ApplyResult::Bootstrapped(bootstrap) => {
                for InitialShard { shard, .. } in &bootstrap.shards {
                    self.ownership.start_serving(*shard, group, seq);
                }
            }
            // The group switched to a new configuration.
            ApplyResult::Adopted(transition) => {
                for shard in &transition.stopped {
                    self.ownership.stop_serving(*shard, group);
                }
                for shard in &transition.started {
                    self.ownership.start_serving(*shard, group, seq);
                }
            }
            // In a migration, the target installs the shard and the source releases (deletes) its
            // copy. If the migration is aborted, the source keeps the shard.
            ApplyResult::Installed(installed) if installed.starts_serving => {
                self.ownership.start_serving(installed.chunk.shard, group, seq);
            }
            ApplyResult::Released { outgoing, was_serving: true } => {
                self.ownership.stop_serving(outgoing.shard, group);
            }
            // A target that has adopted the migration's configuration may have been serving early.
            ApplyResult::IncomingAborted { shard, epoch }
                if self.misplaced_writes.is_at_epoch(group, *epoch) =>
            {
                self.ownership.stop_serving(*shard, group);
            }
            ApplyResult::OutgoingAborted { shard, resumes_serving: true, .. } => {
                self.ownership.start_serving(*shard, group, seq);
            }
            _ => {}
        }
    }
}

impl Monitor<Process> for ShardCheckers {
    fn observe(
        &mut self,
        meta: EventMeta,
        observation: Observation<'_, Process>,
        cluster: &ClusterView<'_, Process>,
        common: &mut CommonMetrics,
    ) -> MonitorResult {
        match observation {
            Observation::Lab(ShardEvent::Sharding(ShardingEvent::Applied {
                group,
                index,
                result,
            })) => {
                self.has_skipped_entries |= self.truncated_groups.contains(group);
                if !self.applied.advance(*group, *index) {
                    return MonitorResult::default();
                }
                self.check_entry(*group, result, meta, cluster, common)
            }
            Observation::Lab(ShardEvent::Sharding(ShardingEvent::RoleChanged {
                role: Role::Leader,
                ..
            })) => {
                if self.has_silent_loss {
                    self.new_leaders.insert(meta.node);
                }
                MonitorResult::default()
            }
            // The new leader's first entry may have overwritten the last copy of a write.
            Observation::WriteCompleted if self.new_leaders.contains(&meta.node) => {
                self.new_leaders.remove(&meta.node);
                self.drop_lost_keys(cluster, common);
                MonitorResult { violated: false, metrics_changed: true }
            }
            Observation::Client(ClientEvent::Completed {
                outcome: Outcome::Written(item), ..
            }) => {
                self.misplaced_writes.on_acknowledged(item);
                self.check_owner(item, cluster, &mut common.ledger);
                let metrics_changed = self.report_misplaced_writes(common);
                MonitorResult { violated: false, metrics_changed }
            }
            Observation::Fault(fault) => self.on_fault(meta.node, fault, cluster, common),
            Observation::Request(Request::Controller { id, command }) => {
                Rc::make_mut(&mut self.commands).insert(*id, command.clone());
                MonitorResult::default()
            }
            _ => MonitorResult::default(),
        }
    }

    fn finish(&mut self, cluster: &ClusterView<'_, Process>, common: &mut CommonMetrics) {
        self.has_ended = true;
        self.check_all_owners(cluster, &common.ledger);
        self.report_misplaced_writes(common);
        let logs = SurvivingLogs::read(cluster);
        let down = self
            .group_nodes
            .iter()
            .filter(|(group, machines)| !self.is_up(**group, machines, cluster));
        self.final_state.down_groups = down.map(|(group, _)| *group).collect();
        self.final_state.find_replicas(self.group_nodes.keys().copied(), cluster);
        self.final_state.unexecuted_commands = unexecuted_commands(&self.commands, cluster, &logs);
        // Replaying the logs is slow. It is needed only if the disks may differ from what the trace
        // events imply, which takes a damaged disk or a skipped configuration.
        if self.has_damaged_disk || self.has_skipped_configuration {
            self.final_state.inspect_disks(&logs.newest_states());
        }
    }
}
