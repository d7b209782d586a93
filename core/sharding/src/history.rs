//! The sequence of configurations, whose old part is compacted into a summary.
//!
//! A configuration assigns each shard to a replica group, and its *epoch* is its number in the
//! sequence. Groups adopt configurations one by one, and a restarted server reads them all to find
//! its replicas. Keeping every configuration for them would let memory grow for as long as shards
//! move.
//!
//! A group has *finished* an epoch once it has adopted it, and all of its migrations up to that
//! epoch have ended. The step from one configuration to the next concerns only the groups that own
//! a shard in either. When these have finished it, the earlier configuration can be discarded. The
//! oldest remaining one is the *base*, and a [`HistorySummary`] keeps the lasting effects of those
//! up to it, much as a Raft snapshot replaces a prefix of the log.
//!
//! For example, g1 and g2 pass s0 back and forth until epoch 200, and the base advances to 72. If
//! g3 then joins, it starts at epoch 1, skips to 72, and adopts the rest in order.
//!
//! A group that has given away its last shards may be switched off before it reports its progress,
//! which would block compaction for ever. Its progress is therefore inferred from the groups that
//! received those shards: they could not have finished the epoch unless it had handed them over. If
//! it returns and still holds copies of the shards, it sends them again and is told that they have
//! arrived.
//!
//! **Invariant:** a group that is behind the base owns no shard in any epoch from its own to the
//! base, so it misses nothing by skipping there.

use crate::configuration::{ConfigChange, Configuration, ReplicaGroup, ShardMove};
use crate::migration_control::MigrationControl;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};
use shardlab_base::NodeId;
use shardlab_raft::host::GroupId;

/// The base stays this far behind the latest epoch, since routing hints, cancellations and the
/// balancer consult recent configurations.
const RETAINED_EPOCHS: u32 = 128;
/// A history of this length is due for compaction. The excess over `RETAINED_EPOCHS` lets one
/// compaction discard many configurations.
const COMPACTION_THRESHOLD: usize = 192;
/// A stuck group prevents compaction, so the controller refuses most commands at this length.
pub(crate) const MAX_RETAINED_CONFIGS: usize = 2_048;
/// A delayed registration of an earlier disk can follow that of a node's present disk, so the
/// summary keeps more than the last one.
const RETAINED_DISKS_PER_NODE: usize = 8;

/// A configuration's instruction to a node to create a replica.
#[derive(Clone, Debug, Hash, Serialize, Deserialize)]
pub(crate) struct NewReplica {
    pub(crate) group: GroupId,
    pub(crate) node: NodeId,
    pub(crate) epoch: u32,
    /// Empty for a moved replica, which is not a member until the leader adds it.
    pub(crate) initial_voters: Rc<[NodeId]>,
}

/// The replicas that `config` places. Those of a rejoining group exist already, and are kept.
fn new_replicas(config: &Configuration) -> Vec<NewReplica> {
    let epoch = config.epoch;
    match config.reason {
        ConfigChange::Join(group) => {
            let Some(ReplicaGroup { machines, .. }) = config.group(group) else {
                return Vec::new();
            };
            let replica_on =
                |node: NodeId| NewReplica { group, node, epoch, initial_voters: machines.clone() };
            machines.iter().copied().map(replica_on).collect()
        }
        ConfigChange::MoveReplica(group, [_from, node], _) => {
            Vec::from([NewReplica { group, node, epoch, initial_voters: Rc::default() }])
        }
        _ => Vec::new(),
    }
}

/// A disk that a node has announced, and the epoch of the configuration that recorded it.
#[derive(Clone, Copy, Debug, Hash, Serialize, Deserialize)]
struct RegisteredDisk {
    disk_id: u64,
    epoch: u32,
}

/// The lasting effects of the configurations up to and including the base. Its size depends only on
/// the numbers of groups, nodes and shards.
#[derive(Clone, Debug, Default, Hash, Serialize, Deserialize)]
pub struct HistorySummary {
    /// `None` until the first compaction.
    base: Option<Rc<Configuration>>,
    /// The last description of each group, including those that have left.
    groups: BTreeMap<GroupId, ReplicaGroup>,
    /// The *first* placement of each group on each node. Given only a later placement, a node that
    /// has lost its disk would believe that it is new to the group. It may in fact have voted there
    /// before, and Raft is unsafe if it votes again in the same term.
    replicas: BTreeMap<(GroupId, NodeId), NewReplica>,
    /// The node from which each group's replica last moved to each node.
    replica_origins: BTreeMap<(GroupId, NodeId), NodeId>,
    disks: BTreeMap<NodeId, Vec<RegisteredDisk>>,
    pub(crate) migration_control: MigrationControl,
}

impl HistorySummary {
    #[must_use]
    pub fn base_epoch(&self) -> u32 {
        self.base.as_ref().map_or(1, |base| base.epoch)
    }

    /// The simulated size in a message or snapshot, at 16 bytes per record.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let disks: usize = self.disks.values().map(Vec::len).sum();
        let records = self.groups.len() + self.replicas.len() + self.replica_origins.len() + disks;
        self.base.as_ref().map_or(0, |base| base.bytes()) + 16 * records as u64
    }

    /// Makes the next configuration the base.
    fn advance(&mut self, config: &Rc<Configuration>) {
        self.groups.extend(config.groups.iter().map(|group| (group.id, group.clone())));
        for replica in new_replicas(config) {
            self.replicas.entry((replica.group, replica.node)).or_insert(replica);
        }
        match config.reason {
            ConfigChange::MoveReplica(group, [from, to], _) => {
                self.replica_origins.insert((group, to), from);
            }
            ConfigChange::NewDisk { node, disk_id } => {
                let disks = self.disks.entry(node).or_default();
                disks.insert(0, RegisteredDisk { disk_id, epoch: config.epoch });
                disks.truncate(RETAINED_DISKS_PER_NODE);
            }
            _ => {}
        }
        // Migrations up to the base have ended, so none is left to cancel.
        self.migration_control.apply(config, /* move_epoch */ |_| None);
        self.base = Some(config.clone());
    }
}

/// The configurations that the controller has published, or that a server has polled.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ConfigHistory {
    summary: Rc<HistorySummary>,
    /// Consecutive epochs, starting with the base.
    configs: Vec<Rc<Configuration>>,
}

impl ConfigHistory {
    pub(crate) fn new(initial_config: Rc<Configuration>) -> Self {
        Self { summary: Rc::default(), configs: Vec::from([initial_config]) }
    }

    pub(crate) fn summary(&self) -> &Rc<HistorySummary> {
        &self.summary
    }

    /// The base and all later configurations.
    #[must_use]
    pub fn retained(&self) -> &[Rc<Configuration>] {
        &self.configs
    }

    #[must_use]
    pub fn base_epoch(&self) -> u32 {
        self.summary.base_epoch()
    }

    #[must_use]
    pub fn latest(&self) -> Option<&Rc<Configuration>> {
        self.configs.last()
    }

    /// Zero before the controller is bootstrapped.
    #[must_use]
    pub fn latest_epoch(&self) -> u32 {
        self.latest().map_or(0, |config| config.epoch)
    }

    #[must_use]
    pub fn get(&self, epoch: u32) -> Option<&Rc<Configuration>> {
        self.configs.get(epoch.checked_sub(self.base_epoch())? as usize)
    }

    /// The retained configurations that are later than `epoch`.
    #[must_use]
    pub fn after(&self, epoch: u32) -> &[Rc<Configuration>] {
        &self.configs[self.configs.partition_point(|config| config.epoch <= epoch)..]
    }

    /// Appends the successor of the latest configuration.
    pub(crate) fn push(&mut self, next: Rc<Configuration>) {
        self.configs.push(next);
    }

    /// The latest description of a group, even if it has left.
    pub(crate) fn group(&self, id: GroupId) -> Option<&ReplicaGroup> {
        let recent = self.configs.iter().rev().find_map(|config| config.group(id));
        recent.or_else(|| self.summary.groups.get(&id))
    }

    /// The epoch of the configuration that registered the disk.
    pub(crate) fn disk_epoch(&self, node: NodeId, disk_id: u64) -> Option<u32> {
        let change = ConfigChange::NewDisk { node, disk_id };
        if let Some(config) = self.configs.iter().rfind(|config| config.reason == change) {
            return Some(config.epoch);
        }
        let disks = self.summary.disks.get(&node)?;
        disks.iter().find(|disk| disk.disk_id == disk_id).map(|disk| disk.epoch)
    }

    /// The node from which the group's replica last moved to `node`.
    #[must_use]
    pub fn replica_origin(&self, group: GroupId, node: NodeId) -> Option<NodeId> {
        let recent = self.configs.iter().rev().find_map(|config| match config.reason {
            ConfigChange::MoveReplica(id, [from, to], _) if (id, to) == (group, node) => Some(from),
            _ => None,
        });
        recent.or_else(|| self.summary.replica_origins.get(&(group, node)).copied())
    }

    /// The replicas that the configurations up to the base have placed.
    pub(crate) fn summarized_replicas(&self) -> impl Iterator<Item = &NewReplica> {
        self.summary.replicas.values()
    }

    /// The replicas placed after `epoch`. If that precedes the base, earlier ones are included.
    pub(crate) fn new_replicas_after(&self, epoch: u32) -> Vec<NewReplica> {
        let mut replicas = Vec::new();
        if epoch < self.base_epoch() {
            replicas.extend(self.summarized_replicas().cloned());
        }
        for config in self.after(epoch) {
            replicas.extend(new_replicas(config));
        }
        replicas
    }

    /// The pauses and the throttle that are in force at the latest epoch.
    pub(crate) fn migration_control(&self) -> MigrationControl {
        let mut control = self.summary.migration_control.clone();
        for config in self.after(self.base_epoch()) {
            control.apply(config, /* move_epoch */ |_| None);
        }
        control
    }

    pub(crate) fn is_full(&self) -> bool {
        self.configs.len() >= MAX_RETAINED_CONFIGS
    }

    pub(crate) fn is_compaction_due(&self) -> bool {
        self.configs.len() >= COMPACTION_THRESHOLD
    }

    /// Extends the reports to the groups whose last shards have arrived elsewhere. The steps are
    /// visited from the newest, because a target may itself have left since.
    fn infer_finished_epochs(&self, reported: &BTreeMap<GroupId, u32>) -> BTreeMap<GroupId, u32> {
        let mut finished_epochs = reported.clone();
        let mut later_owners: BTreeSet<GroupId> = BTreeSet::new();
        for (previous, next) in self.configs.iter().zip(self.configs.iter().skip(1)).rev() {
            later_owners.extend(next.owners.iter().flatten().copied());
            // A cancellation involves two moves that finish without a handoff, and so prove nothing
            // about their sources. The move back is skipped here. The aborted move is skipped
            // below, because its source gets the shard back and is thus a later owner.
            if matches!(next.reason, ConfigChange::Cancel(..)) {
                continue;
            }
            for ShardMove { from, to, .. } in previous.moves(next) {
                let (Some(source), Some(target)) = (from, to) else { continue };
                let has_arrived =
                    finished_epochs.get(&target).is_some_and(|epoch| *epoch >= next.epoch);
                // One handoff proves that the source has adopted this epoch. If it had other
                // targets, `next_base` still waits for those to finish.
                if has_arrived && !later_owners.contains(&source) {
                    let finished = finished_epochs.entry(source).or_default();
                    *finished = (*finished).max(next.epoch);
                }
            }
        }
        finished_epochs
    }

    /// The latest epoch that may become the base, given the epoch that each group has finished.
    /// `None` if the base cannot advance.
    pub(crate) fn next_base(&self, reported: &BTreeMap<GroupId, u32>) -> Option<u32> {
        let finished_epochs = self.infer_finished_epochs(reported);
        let limit = self.latest_epoch().saturating_sub(RETAINED_EPOCHS);
        let mut base = None;
        for (previous, next) in self.configs.iter().zip(self.configs.iter().skip(1)) {
            let has_finished = |group: &GroupId| {
                finished_epochs.get(group).is_some_and(|epoch| *epoch >= next.epoch)
            };
            let mut owners = previous.owners.iter().chain(next.owners.iter()).flatten();
            if next.epoch > limit || !owners.all(has_finished) {
                break;
            }
            base = Some(next.epoch);
        }
        base
    }

    /// Advances the base to `epoch`, which must come from `next_base`. Repeating this has no
    /// effect.
    pub(crate) fn compact(&mut self, epoch: u32) {
        let summarized_epoch = self.summary.base.as_ref().map_or(0, |base| base.epoch);
        let mut summary = HistorySummary::clone(&self.summary);
        for config in self.after(summarized_epoch).iter().filter(|config| config.epoch <= epoch) {
            summary.advance(config);
        }
        self.install(&Rc::new(summary));
    }

    /// Replaces the configurations before the summary's base, unless the summary is outdated.
    pub(crate) fn install(&mut self, summary: &Rc<HistorySummary>) {
        let Some(base) = summary.base.as_ref().filter(|base| base.epoch > self.base_epoch()) else {
            return;
        };
        self.configs.retain(|config| config.epoch > base.epoch);
        self.configs.insert(0, base.clone());
        self.summary = summary.clone();
    }
}
