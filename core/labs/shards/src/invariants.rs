//! Invariants: single ownership, convergence, snapshot consistency and transaction atomicity.
//!
//! A *group* is a Raft group that serves shards. A *configuration*, numbered by its epoch, assigns
//! shards to groups. A node is *drained* once it has been told to give up its replicas. A group's
//! `machines` are its nodes, whereas `cluster.machine(node)` is a node's process, if it is up.
//!
//! The monitor also updates `common.ledger`, which tracks the holders of each key to count lost and
//! unavailable keys. The ledger treats a whole group as one node, identified by `ledger_id`.

mod atomicity;
mod snapshots;

use self::atomicity::AtomicityChecker;
use self::snapshots::SnapshotChecker;
use super::app::{ApplyResult, KvOutput};
use super::configuration::{ReplicaGroup, ShardId};
use super::message::ShardingEvent;
use super::metrics::{ShardMetrics, ledger_id};
use super::{Process, ShardEvent};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::pluralize;
use shardlab_base::{NodeId, NodeTable};
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::Outcome;
use shardlab_runtime::lab::{
    CheckInput, ClusterView, EventMeta, Invariant, Monitor, MonitorResult, Observation,
};
use shardlab_runtime::metric::CommonMetrics;
use shardlab_sharding::applied::AppliedIndexes;
use shardlab_sim::Fault;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct DualOwnership {
    shard: ShardId,
    groups: (GroupId, GroupId),
    /// The trace event at which the second group started serving.
    seq: u32,
}

#[derive(Clone, Debug, Default)]
pub struct ShardCheckers {
    /// Each group's highest applied index, so that an entry is checked once, not once per replica.
    applied: AppliedIndexes,
    serving_groups: Rc<BTreeMap<ShardId, Vec<GroupId>>>,
    dual_ownership: Option<DualOwnership>,
    group_nodes: BTreeMap<GroupId, Rc<[NodeId]>>,
    /// `None` without MVCC.
    snapshot_checker: Option<SnapshotChecker>,
    atomicity: AtomicityChecker,
}

impl ShardCheckers {
    /// The violation's message and the sequence numbers of its trace events.
    fn snapshot_violation(&self) -> Option<&(Rc<str>, [u32; 2])> {
        self.snapshot_checker.as_ref()?.violation.as_ref()
    }

    fn snapshot_read_count(&self) -> usize {
        self.snapshot_checker.as_ref().map_or(0, |it| it.reads.len())
    }

    /// A group is up while a majority of its nodes is.
    fn update_liveness(&self, cluster: &ClusterView<'_, Process>, common: &mut CommonMetrics) {
        for (group, machines) in self.group_nodes.iter() {
            let up = machines.iter().filter(|node| cluster.machine(**node).is_some()).count();
            common.ledger.set_running(ledger_id(*group), 2 * up > machines.len(), cluster.now());
        }
    }

    /// Marks a group's keys as lost if none of its nodes still has the group's replica on disk.
    fn on_wipe(&self, cluster: &ClusterView<'_, Process>, common: &mut CommonMetrics) {
        for (group, machines) in self.group_nodes.iter() {
            let has_replica = |node: &NodeId| {
                cluster.durable(*node).is_some_and(|disk| disk.groups.contains_key(group))
            };
            if !machines.iter().any(has_replica) {
                common.ledger.reset_from_disk(
                    ledger_id(*group),
                    core::iter::empty(),
                    cluster.now(),
                );
            }
        }
    }

    fn on_applied(&mut self, group: GroupId, result: &ApplyResult, seq: u32) {
        self.atomicity.on_applied(result, seq);
        match result {
            // The controller issued a new configuration, which groups adopt later.
            ApplyResult::Configured(next) => {
                for group in next.groups.iter() {
                    self.group_nodes.insert(group.id, group.machines.clone());
                }
            }
            ApplyResult::Bootstrapped(bootstrap) => {
                for (shard, _) in &bootstrap.shards {
                    self.start_serving(*shard, group, seq);
                }
                // A retention period for old versions is set only with MVCC.
                if bootstrap.state.features.version_retention.is_some() {
                    let snapshots = self.snapshot_checker.get_or_insert_default();
                    for item in bootstrap.shards.iter().flat_map(|(_, data)| data.items()) {
                        snapshots.record_write(item, seq);
                    }
                }
            }
            ApplyResult::Service(KvOutput::Executed {
                is_duplicate: false,
                outcome: Outcome::Written(item),
                ..
            }) => {
                self.snapshot_checker.iter_mut().for_each(|it| it.record_write(item, seq));
            }
            ApplyResult::Service(KvOutput::SnapshotRead(read)) => {
                self.snapshot_checker.iter_mut().for_each(|it| it.check_read(read, seq));
            }
            ApplyResult::Service(KvOutput::TxnStep(step)) => {
                if let Some((snapshots, (item, at))) =
                    self.snapshot_checker.as_mut().zip(step.written())
                {
                    snapshots.record_write_at(&item, at, seq);
                }
            }
            // The group switched to a new configuration.
            ApplyResult::Adopted(transition) => {
                for shard in &transition.stopped {
                    self.stop_serving(*shard, group);
                }
                for shard in &transition.started {
                    self.start_serving(*shard, group, seq);
                }
            }
            // In a migration, the target installs the shard and the source releases (deletes) its
            // copy. If the migration is aborted, the source keeps the shard.
            ApplyResult::Installed(installed) if installed.starts_serving => {
                self.start_serving(installed.chunk.shard, group, seq);
            }
            ApplyResult::Released { outgoing, was_serving: true } => {
                self.stop_serving(outgoing.shard, group);
            }
            ApplyResult::OutgoingAborted { shard, resumes_serving: true, .. } => {
                self.start_serving(*shard, group, seq);
            }
            _ => {}
        }
    }

    fn start_serving(&mut self, shard: ShardId, group: GroupId, seq: u32) {
        let groups = Rc::make_mut(&mut self.serving_groups).entry(shard).or_default();
        if let Some(other) = groups.iter().find(|other| **other != group)
            && self.dual_ownership.is_none()
        {
            self.dual_ownership = Some(DualOwnership { shard, groups: (*other, group), seq });
        }
        groups.push(group);
    }

    fn stop_serving(&mut self, shard: ShardId, group: GroupId) {
        Rc::make_mut(&mut self.serving_groups)
            .entry(shard)
            .or_default()
            .retain(|other| *other != group);
    }
}

impl Monitor<Process> for ShardCheckers {
    fn observe(
        &mut self,
        meta: EventMeta,
        observation: Observation<'_, ShardEvent>,
        cluster: &ClusterView<'_, Process>,
        common: &mut CommonMetrics,
    ) -> MonitorResult {
        match observation {
            Observation::Lab(ShardEvent::Sharding(ShardingEvent::Applied {
                group,
                index,
                result,
            })) => {
                if !self.applied.advance(*group, *index) {
                    return MonitorResult::default();
                }
                let violations = |checkers: &Self| {
                    (
                        checkers.dual_ownership.is_some(),
                        checkers.snapshot_violation().is_some(),
                        checkers.atomicity.violation.is_some(),
                    )
                };
                let before = violations(self);
                self.on_applied(*group, result, meta.seq);
                MonitorResult { violated: before != violations(self), metrics_changed: false }
            }
            Observation::Fault(
                Fault::Started | Fault::Crashed | Fault::Halted | Fault::Paused | Fault::Resumed,
            ) => {
                self.update_liveness(cluster, common);
                MonitorResult { violated: false, metrics_changed: true }
            }
            Observation::Fault(Fault::Wiped) => {
                self.on_wipe(cluster, common);
                MonitorResult { violated: false, metrics_changed: true }
            }
            Observation::Lab(_)
            | Observation::Client(_)
            | Observation::WriteCompleted
            | Observation::Fault(_) => MonitorResult::default(),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ShardInvariant {
    /// A shard is served by at most one group at a time.
    OneOwner,
    /// At the end, every group has the latest configuration and all migrations have finished.
    Settled,
    /// A snapshot read sees exactly the writes up to its timestamp, and no write later commits
    /// below that timestamp.
    SnapshotConsistency,
    /// A transaction, which in this lab writes a primary and a secondary key as in Percolator,
    /// writes both at one timestamp or neither.
    TxnAtomicity,
    /// At the end every lock was committed or rolled back.
    LocksReleased,
}

type CheckerInput<'p> = CheckInput<'p, ShardCheckers, ShardMetrics>;

fn convergence_failure(metrics: &ShardMetrics) -> Option<String> {
    let config = metrics.latest_config()?;
    let is_lagging = |group: &&GroupId| {
        metrics.groups.get(group).is_none_or(|status| status.epoch < config.epoch)
    };
    let mut groups = config.groups.iter().map(|group| &group.id);
    if let Some(group) = groups.find(is_lagging) {
        let epoch = metrics.groups.get(group).map_or(0, |it| it.epoch);
        return Some(format!("g{} is still at configuration {epoch} of {}", group.0, config.epoch));
    }
    let unserved = config.shards().find(|shard| {
        let owner = config.owner(*shard).and_then(|owner| metrics.groups.get(&owner));
        !owner
            .is_some_and(|it| it.serving.contains_key(shard) && !it.awaited_shards.contains(shard))
    });
    if let Some(shard) = unserved {
        return Some(format!("s{} is not served by its owner", shard.0));
    }
    let uses_drained_node = |group: &&ReplicaGroup| {
        group.machines.iter().any(|it| config.topology.is_marked_for_drain(*it))
    };
    let group_on_drained_node = config.groups.iter().find(uses_drained_node).map(|it| it.id);
    if let Some(group) = group_on_drained_node
        .or(metrics.replicas_awaiting_deletion.first().map(|(group, _)| *group))
    {
        return Some(format!("g{} still has a replica on a drained node", group.0));
    }
    let undeleted = metrics.migrations.iter().find(|it| it.ended_at.is_none())?;
    Some(format!(
        "g{} has not deleted its copy of migrated shard s{}",
        undeleted.from.0, undeleted.shard.0
    ))
}

impl Invariant<Process> for ShardInvariant {
    fn from_keyword(keyword: &str) -> Option<Self> {
        Some(match keyword {
            "one-owner" => Self::OneOwner,
            "settled" => Self::Settled,
            "stable-snapshots" => Self::SnapshotConsistency,
            "atomic-pairs" => Self::TxnAtomicity,
            "unlocked" => Self::LocksReleased,
            _ => return None,
        })
    }

    fn is_checked_at_end(self) -> bool {
        matches!(self, Self::Settled | Self::LocksReleased)
    }

    fn holds(self, input: CheckerInput<'_>) -> bool {
        match self {
            Self::OneOwner => input.monitor.dual_ownership.is_none(),
            Self::Settled => convergence_failure(input.metrics).is_none(),
            Self::SnapshotConsistency => input.monitor.snapshot_violation().is_none(),
            Self::TxnAtomicity => input.monitor.atomicity.violation.is_none(),
            Self::LocksReleased => input.metrics.locks.outstanding.is_empty(),
        }
    }

    /// Explains why the run did not exercise the invariant; `None` if it did.
    fn vacuous_reason(self, input: CheckerInput<'_>) -> Option<&'static str> {
        if self == Self::SnapshotConsistency {
            return (input.monitor.snapshot_read_count() == 0)
                .then_some("no snapshot read completed");
        }
        if self == Self::TxnAtomicity {
            let is_unexercised = self.holds(input) && input.metrics.locks.committed() == 0;
            return is_unexercised.then_some("no transaction committed");
        }
        if self == Self::LocksReleased {
            return (input.metrics.locks.acquired == 0).then_some("no key was locked");
        }
        // Splits, merges and replica moves also exercise convergence.
        let has_split_merge_or_move =
            input.metrics.split_merge_counts() != (0, 0) || input.metrics.replica_moves() > 0;
        let exercises_convergence = self == Self::Settled && has_split_merge_or_move;
        let is_unexercised = input.metrics.migrations.is_empty() && !exercises_convergence;
        (self.holds(input) && is_unexercised).then_some("no shard migration was started")
    }

    fn describe(self, clusters: &[CheckerInput<'_>], _: &NodeTable) -> String {
        let migration_count: usize =
            clusters.iter().map(|input| input.metrics.completed_migrations().count()).sum();
        match self {
            Self::OneOwner => {
                match clusters.iter().find_map(|input| input.monitor.dual_ownership) {
                    Some(DualOwnership { shard, groups: (first, other), .. }) => {
                        format!(
                            "g{} and g{} served s{} at the same time",
                            first.0, other.0, shard.0
                        )
                    }
                    None => format!(
                        "{} migrated, none served by two groups at once",
                        pluralize(migration_count, "shard")
                    ),
                }
            }
            Self::Settled => {
                match clusters.iter().find_map(|input| convergence_failure(input.metrics)) {
                    Some(message) => message,
                    None => format!(
                        "{} migrated, all groups converged",
                        pluralize(migration_count, "shard")
                    ),
                }
            }
            Self::SnapshotConsistency => {
                match clusters.iter().find_map(|input| input.monitor.snapshot_violation()) {
                    Some((message, _)) => String::from(&**message),
                    None => {
                        let reads: usize =
                            clusters.iter().map(|input| input.monitor.snapshot_read_count()).sum();
                        format!(
                            "{} matched the committed history",
                            pluralize(reads, "snapshot read")
                        )
                    }
                }
            }
            Self::TxnAtomicity => {
                match clusters.iter().find_map(|input| input.monitor.atomicity.violation.as_ref()) {
                    Some((message, _)) => String::from(&**message),
                    None => {
                        let transactions: u64 =
                            clusters.iter().map(|input| input.metrics.locks.committed()).sum();
                        let transactions = pluralize(transactions, "transaction");
                        match clusters
                            .iter()
                            .map(|input| input.monitor.atomicity.unresolved_secondary_count())
                            .sum::<usize>()
                        {
                            0 => format!("{transactions} committed, none partially"),
                            pending => format!(
                                "{transactions} committed, {pending} with the secondary key still pending"
                            ),
                        }
                    }
                }
            }
            Self::LocksReleased => match clusters
                .iter()
                .find_map(|input| input.metrics.locks.outstanding.first())
            {
                Some(lock) => {
                    format!("the lock on {} was neither committed nor rolled back", lock.key.text())
                }
                None => {
                    let locks: u64 =
                        clusters.iter().map(|input| input.metrics.locks.acquired).sum();
                    format!("{} acquired, all released", pluralize(locks, "lock"))
                }
            },
        }
    }

    /// The sequence numbers of the trace events that show the violations.
    fn evidence(self, clusters: &[CheckerInput<'_>]) -> Vec<u32> {
        match self {
            Self::OneOwner => clusters
                .iter()
                .filter_map(|input| input.monitor.dual_ownership.map(|it| it.seq))
                .collect(),
            Self::Settled | Self::LocksReleased => Vec::new(),
            Self::SnapshotConsistency | Self::TxnAtomicity => {
                let violations = clusters.iter().filter_map(|input| match self {
                    Self::SnapshotConsistency => input.monitor.snapshot_violation(),
                    _ => input.monitor.atomicity.violation.as_ref(),
                });
                let mut events: Vec<u32> = violations.flat_map(|(_, events)| *events).collect();
                events.dedup();
                events
            }
        }
    }
}
