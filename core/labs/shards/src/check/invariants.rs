//! This lab's own invariants: single ownership, convergence and snapshot consistency.
//!
//! `ShardCheckers` collects evidence while the run proceeds. This module turns that evidence into
//! the verdict of an `expect` statement. A verdict is *vacuous* if the invariant held only because
//! the run never put it to the test, as `one-owner` does in a run without migrations.
//!
//! Convergence (`settled`) is checked here, by comparing the groups with the latest configuration.
//! For example, if s0 was assigned to g2 five seconds ago and g1 still has its copy, the cluster is
//! not settled. The planner, however, may publish a configuration just before the run ends. If only
//! the changes of the last `SETTLING_TIME` are unfinished, the verdict is therefore vacuous rather
//! than a violation.
//!
//! A group's `machines` are its nodes. The [crate documentation](crate) defines the other terms.

mod checkers;
mod final_state;
mod misplaced_writes;
mod ownership;
mod snapshots;
mod stuck_groups;
mod unreachable_keys;

pub use self::checkers::ShardCheckers;
use self::ownership::DualOwnership;
use super::metrics::{MigrationRecord, ShardMetrics};
use crate::Process;
use crate::configuration::{Configuration, ReplicaGroup, ShardId};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::pluralize;
use shardlab_base::{Duration, NodeTable};
use shardlab_raft::host::GroupId;
use shardlab_runtime::lab::{
    CheckInput, ClusterView, Coverage, Invariant, InvariantKind, Unsettled,
};
use shardlab_sharding::display::{controller_command, group_name};

/// An invariant that a scenario can expect of a sharded store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ShardInvariant {
    /// A shard is served by at most one group at a time.
    OneOwner,
    /// At the end, every group has the latest configuration and all migrations have finished.
    Settled,
    /// A snapshot read sees exactly the writes up to its timestamp, and no write to a key that it
    /// covered later commits at or below that timestamp.
    SnapshotConsistency,
}

type CheckerInput<'p> = CheckInput<'p, ShardCheckers, ShardMetrics>;

/// A healthy cluster has adopted a configuration and migrated a small shard within this time.
const SETTLING_TIME: Duration = Duration::seconds(1);

/// Whether the target of a migration serves the shard but still lacks some of its keys, as under
/// `on-demand`. This can be so even after the source has deleted its copy, because a faulty source
/// may delete too early.
fn is_target_fetching(record: &MigrationRecord) -> bool {
    record.target_started_at.is_some()
        && record.cancelled_at.is_none()
        && !record.progress.has_final_chunk
}

/// Whether a configuration was published within `SETTLING_TIME` of the end of the run, while all
/// earlier changes were complete.
/// The planner splits, merges and moves regions by itself, so a scenario cannot always avoid this.
fn ended_while_settling(input: CheckerInput<'_>) -> bool {
    // Excusing a recent change during the run would hide a missed `eventually` deadline.
    if !input.monitor.has_ended {
        return false;
    }
    let metrics = input.metrics;
    let mut newest_first = metrics.configurations.iter().rev();
    // The newest configuration that is old enough to have taken effect.
    let overdue = newest_first.find(|published| input.now.since(published.at) > SETTLING_TIME);
    let overdue = overdue.map(|published| &published.config);
    let (Some(overdue), Some(latest)) = (overdue, metrics.latest_config()) else {
        return false;
    };
    let is_up_to_date = |group: &ReplicaGroup| {
        let mut epoch = metrics.groups.get(&group.id).map_or(0, |status| status.epoch);
        // A recent configuration does not excuse disks that have lost an earlier one.
        if let Some(stored_epochs) = &input.monitor.final_state.stored_epochs {
            epoch = epoch.min(stored_epochs.get(&group.id).copied().unwrap_or(0));
        }
        let is_draining =
            group.machines.iter().any(|node| overdue.topology.is_marked_for_drain(*node));
        !is_draining && (epoch >= overdue.epoch || overdue.group(group.id).is_none())
    };
    let mut unfinished = metrics
        .migrations
        .iter()
        .filter(|record| record.ended_at.is_none() || is_target_fetching(record));
    overdue.epoch < latest.epoch
        && latest.groups.iter().all(is_up_to_date)
        && unfinished.all(|record| record.epoch > overdue.epoch)
}

/// The first respect in which the cluster does not match its latest configuration.
fn convergence_failure(input: CheckerInput<'_>) -> Option<String> {
    let config = input.metrics.latest_config()?;
    lagging_group(input, config)
        .or_else(|| unserved_shard(input.metrics, config))
        .or_else(|| replica_on_drained_node(input, config))
        .or_else(|| unfinished_migration(input))
        .or_else(|| leftover_shard(input, config))
}

fn is_lagging(metrics: &ShardMetrics, group: GroupId, config: &Configuration) -> bool {
    metrics.groups.get(&group).is_none_or(|status| status.epoch < config.epoch)
}

/// Describes a group that has not adopted `config`, or whose disks have lost it.
fn lagging_group(input: CheckerInput<'_>, config: &Configuration) -> Option<String> {
    let metrics = input.metrics;
    let mut groups = config.groups.iter().map(|group| &group.id);
    if let Some(group) = groups.find(|group| is_lagging(metrics, **group, config)) {
        let epoch = metrics.groups.get(group).map_or(0, |status| status.epoch);
        return Some(format!("g{} is still at configuration {epoch} of {}", group.0, config.epoch));
    }
    if let Some(stored_epochs) = &input.monitor.final_state.stored_epochs {
        let is_lost = |group: &&ReplicaGroup| {
            stored_epochs.get(&group.id).is_none_or(|epoch| *epoch < config.epoch)
        };
        if let Some(group) = config.groups.iter().find(is_lost) {
            return Some(format!(
                "no disk of g{} holds configuration {}",
                group.id.0, config.epoch
            ));
        }
    }
    None
}

fn unserved_shard(metrics: &ShardMetrics, config: &Configuration) -> Option<String> {
    let is_served = |shard: &ShardId| {
        let owner = config.owner(*shard).and_then(|owner| metrics.groups.get(&owner));
        owner.is_some_and(|status| {
            status.serving.contains(shard) && !status.awaited_shards.contains(shard)
        })
    };
    let shard = config.shards().find(|shard| !is_served(shard))?;
    Some(format!("s{} is not served by its owner", shard.0))
}

fn replica_on_drained_node(input: CheckerInput<'_>, config: &Configuration) -> Option<String> {
    let metrics = input.metrics;
    let uses_drained_node = |group: &&ReplicaGroup| {
        group.machines.iter().any(|node| config.topology.is_marked_for_drain(*node))
    };
    let group_on_drained_node = config.groups.iter().find(uses_drained_node).map(|group| group.id);
    let undeleted_replica = metrics
        .replicas_awaiting_deletion
        .iter()
        .find(|replica| !input.monitor.final_state.is_replica_gone(replica.group, replica.node));
    let group = group_on_drained_node.or(undeleted_replica.map(|replica| replica.group))?;
    Some(format!("g{} still has a replica on a drained node", group.0))
}

fn unfinished_migration(input: CheckerInput<'_>) -> Option<String> {
    let metrics = input.metrics;
    // A migration that the groups skipped never ends, although it leaves no copy behind. Once a
    // group has skipped a configuration, an unfinished migration record thus proves nothing, and
    // only the check of the disks in `leftover_shard` applies.
    if !input.monitor.has_skipped_configuration
        && let Some(undeleted) = metrics.migrations.iter().find(|record| record.ended_at.is_none())
    {
        return Some(format!(
            "g{} has not deleted its copy of migrated shard s{}",
            undeleted.from.0, undeleted.shard.0
        ));
    }
    let incomplete = metrics.migrations.iter().find(|record| is_target_fetching(record))?;
    Some(format!(
        "g{} has not received all of migrated shard s{}",
        incomplete.to.0, incomplete.shard.0
    ))
}

/// Describes a shard that a group still serves or stores although it should be gone.
fn leftover_shard(input: CheckerInput<'_>, config: &Configuration) -> Option<String> {
    // A source that splits a region after its handoff deletes only the left half, and a group
    // that skips a merge keeps a region that no longer exists.
    for (shard, servers) in input.monitor.ownership.serving_groups.iter() {
        let serves_wrongly = |group: &&GroupId| {
            config.owner(*shard) != Some(**group) && !is_lagging(input.metrics, **group, config)
        };
        if let Some(group) = servers.iter().find(serves_wrongly) {
            return Some(format!("g{} still serves s{}, which it does not own", group.0, shard.0));
        }
    }
    let group = input.monitor.final_state.migrating_group?;
    Some(format!("the disks of g{} hold an unfinished migration", group.0))
}

/// What a reader of a `settled` verdict should know besides the number of migrations.
fn settled_caveats(input: &CheckerInput<'_>) -> Vec<String> {
    let (state, config) = (&input.monitor.final_state, input.metrics.latest_config());
    let is_member = |group: &&GroupId| config.is_some_and(|config| config.group(**group).is_some());
    let down_groups = state.down_groups.iter().filter(is_member);
    let commands = state.unexecuted_commands.iter();
    let fate = if input.monitor.has_lost_configurations {
        "was never executed or has been forgotten"
    } else {
        "was never executed"
    };
    commands
        .map(|command| format!("\"{}\" {fate}", controller_command(command)))
        .chain(down_groups.map(|group| format!("{} is down", group_name(*group))))
        .collect()
}

fn describe_snapshot_reads(clusters: &[CheckerInput<'_>]) -> String {
    if let Some(violation) = clusters.iter().find_map(|input| input.monitor.snapshot_violation()) {
        return String::from(&*violation.message);
    }
    let reads: usize = clusters.iter().map(|input| input.monitor.snapshot_read_count()).sum();
    let mut matched =
        format!("{} matched the committed history", pluralize(reads, "snapshot read"));
    let checkers = clusters.iter().filter_map(|input| input.monitor.snapshot_checker.as_ref());
    let unchecked: u64 = checkers.clone().map(|checker| checker.unchecked_operations).sum();
    if unchecked > 0 {
        let operations = pluralize(unchecked, "operation");
        matched = format!("{matched}; {operations} too far in the past to check");
    }
    match checkers.map(|checker| checker.refused_reads).sum::<u64>() {
        0 => matched,
        refused => format!("{matched}; not checked: {refused} refused as too old"),
    }
}

impl ShardInvariant {
    /// Explains why the run did not exercise the invariant; `None` if it did.
    fn vacuous_reason(self, input: CheckerInput<'_>) -> Option<&'static str> {
        let (monitor, metrics) = (input.monitor, input.metrics);
        if !self.holds(input) {
            return None;
        }
        if monitor.has_skipped_entries {
            return Some(
                "a group carried on after losing committed log entries, and the entries that \
                 replaced them could not be checked",
            );
        }
        match self {
            Self::OneOwner if !metrics.has_migrations() => Some("no shard migration was started"),
            Self::OneOwner => {
                let has_handed_over =
                    metrics.completed_migration_count() > 0 || metrics.cancelled_record_count() > 0;
                (!has_handed_over)
                    .then_some("no shard migration reached its cutover or was cancelled")
            }
            Self::Settled if convergence_failure(input).is_some() => {
                Some("the run ended within a second of a new configuration, before it took effect")
            }
            Self::Settled if monitor.has_lost_configurations => Some(
                "the controllers lost committed log entries, so the latest configuration is in doubt",
            ),
            Self::Settled if !monitor.final_state.unexecuted_commands.is_empty() => Some(
                "a command was never executed, because the controllers were down or crashed \
                 before persisting it, or because it was still waiting at the end",
            ),
            Self::Settled => {
                // Splits, merges and replica moves also exercise convergence.
                let has_changed = metrics.has_migrations()
                    || metrics.split_count() > 0
                    || metrics.merge_count() > 0
                    || metrics.replica_moves() > 0;
                (!has_changed).then_some("no shard migration was started")
            }
            Self::SnapshotConsistency if monitor.snapshot_read_count() == 0 => {
                Some("no snapshot read completed")
            }
            Self::SnapshotConsistency => {
                let checker = monitor.snapshot_checker.as_ref();
                let is_trivial = checker.is_none_or(|checker| checker.reads_of_written_keys == 0);
                is_trivial.then_some("no snapshot read covered a key that had been written")
            }
        }
    }
}

impl Invariant<Process> for ShardInvariant {
    fn from_keyword(keyword: &str) -> Option<Self> {
        Some(match keyword {
            "one-owner" => Self::OneOwner,
            "settled" => Self::Settled,
            "stable-snapshots" => Self::SnapshotConsistency,
            _ => return None,
        })
    }

    fn kind(self) -> InvariantKind {
        match self {
            Self::Settled => InvariantKind::State,
            Self::OneOwner | Self::SnapshotConsistency => InvariantKind::Safety,
        }
    }

    fn holds(self, input: CheckerInput<'_>) -> bool {
        match self {
            Self::OneOwner => input.monitor.ownership.violation.is_none(),
            Self::Settled => convergence_failure(input).is_none() || ended_while_settling(input),
            Self::SnapshotConsistency => input.monitor.snapshot_violation().is_none(),
        }
    }

    /// A new cluster is unsettled until its groups have adopted the first configuration.
    fn unsettled(self, input: CheckerInput<'_>, _: ClusterView<'_, Process>) -> Option<Unsettled> {
        let configurations = &input.metrics.configurations;
        let is_starting = configurations.len() == 1
            && configurations.iter().all(|first| input.now.since(first.at) <= SETTLING_TIME);
        (self == Self::Settled && is_starting).then_some(Unsettled::WorkInFlight)
    }

    fn coverage(self, input: CheckerInput<'_>) -> Coverage {
        Coverage::from_gap(self.vacuous_reason(input))
    }

    fn describe(self, clusters: &[CheckerInput<'_>], _: &NodeTable) -> String {
        let migration_count: usize =
            clusters.iter().map(|input| input.metrics.completed_migration_count()).sum();
        match self {
            Self::OneOwner => {
                match clusters.iter().find_map(|input| input.monitor.ownership.violation) {
                    Some(DualOwnership { shard, first, second, .. }) => {
                        format!(
                            "g{} and g{} served s{} at the same time",
                            first.0, second.0, shard.0
                        )
                    }
                    None => format!(
                        "{} migrated, none served by two groups at once",
                        pluralize(migration_count, "shard")
                    ),
                }
            }
            Self::Settled => match clusters.iter().find_map(|input| convergence_failure(*input)) {
                Some(message) => message,
                None => {
                    let shards = pluralize(migration_count, "shard");
                    let mut parts = Vec::from([format!("{shards} migrated, all groups converged")]);
                    parts.extend(clusters.iter().flat_map(settled_caveats));
                    parts.join("; ")
                }
            },
            Self::SnapshotConsistency => describe_snapshot_reads(clusters),
        }
    }

    /// The sequence numbers of the trace events that show the violations.
    fn evidence(self, clusters: &[CheckerInput<'_>]) -> Vec<u32> {
        match self {
            Self::OneOwner => clusters
                .iter()
                .filter_map(|input| {
                    input.monitor.ownership.violation.map(|violation| violation.seq)
                })
                .collect(),
            Self::Settled => Vec::new(),
            Self::SnapshotConsistency => {
                let violations =
                    clusters.iter().filter_map(|input| input.monitor.snapshot_violation());
                let mut events: Vec<u32> =
                    violations.flat_map(|violation| violation.events).collect();
                events.dedup();
                events
            }
        }
    }
}
