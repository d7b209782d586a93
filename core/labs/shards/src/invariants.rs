//! Invariants: single ownership, convergence and snapshot consistency.
//!
//! A *group* is a Raft group that serves shards. A *configuration*, numbered by its epoch, assigns
//! shards to groups. A node is *drained* once it has been told to give up its replicas. A group's
//! `machines` are its nodes, whereas `cluster.machine(node)` is a node's process, if it is up.

mod checkers;
mod final_state;
mod misplaced_writes;
mod snapshots;
mod stuck_groups;
mod unreachable_keys;

use self::checkers::DualOwnership;
pub use self::checkers::ShardCheckers;
use super::Process;
use super::configuration::ReplicaGroup;
use super::metrics::{MigrationRecord, ShardMetrics};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::pluralize;
use shardlab_base::{Duration, NodeTable};
use shardlab_raft::host::GroupId;
use shardlab_runtime::lab::{CheckInput, Invariant};
use shardlab_sharding::display::{controller_command, group_name};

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

/// Whether the end of the run interrupted a recent change, while all earlier ones were complete.
/// The planner splits, merges and moves regions by itself, so a scenario cannot always avoid this.
fn ended_while_settling(input: CheckerInput<'_>) -> bool {
    let metrics = input.metrics;
    let mut newest_first = metrics.configurations.iter().rev();
    let overdue = newest_first.find(|(issued_at, _)| input.now.since(*issued_at) > SETTLING_TIME);
    let (Some((_, overdue)), Some(latest)) = (overdue, metrics.latest_config()) else {
        return false;
    };
    let is_up_to_date = |group: &ReplicaGroup| {
        let epoch = metrics.groups.get(&group.id).map_or(0, |status| status.epoch);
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

fn convergence_failure(input: CheckerInput<'_>) -> Option<String> {
    let metrics = input.metrics;
    let config = metrics.latest_config()?;
    let is_lagging = |group: &&GroupId| {
        metrics.groups.get(group).is_none_or(|status| status.epoch < config.epoch)
    };
    let mut groups = config.groups.iter().map(|group| &group.id);
    if let Some(group) = groups.find(is_lagging) {
        let epoch = metrics.groups.get(group).map_or(0, |it| it.epoch);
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
    let undeleted_replica = metrics
        .replicas_awaiting_deletion
        .iter()
        .find(|(group, node)| !input.monitor.final_state.is_replica_gone(*group, *node));
    if let Some(group) = group_on_drained_node.or(undeleted_replica.map(|(group, _)| *group)) {
        return Some(format!("g{} still has a replica on a drained node", group.0));
    }
    // A migration that the groups skipped never ends, although it leaves no copy behind. Once a
    // group has skipped a configuration, an unfinished migration record thus proves nothing, and
    // only the check of the disks below applies.
    if !input.monitor.has_skipped_configuration
        && let Some(undeleted) = metrics.migrations.iter().find(|record| record.ended_at.is_none())
    {
        return Some(format!(
            "g{} has not deleted its copy of migrated shard s{}",
            undeleted.from.0, undeleted.shard.0
        ));
    }
    if let Some(incomplete) = metrics.migrations.iter().find(|record| is_target_fetching(record)) {
        return Some(format!(
            "g{} has not received all of migrated shard s{}",
            incomplete.to.0, incomplete.shard.0
        ));
    }
    // A source that splits a region after its handoff deletes only the left half, and a group
    // that skips a merge keeps a region that no longer exists.
    for (shard, servers) in input.monitor.serving_groups.iter() {
        if let Some(group) =
            servers.iter().find(|group| config.owner(*shard) != Some(**group) && !is_lagging(group))
        {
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

impl Invariant<Process> for ShardInvariant {
    fn from_keyword(keyword: &str) -> Option<Self> {
        Some(match keyword {
            "one-owner" => Self::OneOwner,
            "settled" => Self::Settled,
            "stable-snapshots" => Self::SnapshotConsistency,
            _ => return None,
        })
    }

    fn is_checked_at_end(self) -> bool {
        self == Self::Settled
    }

    fn holds(self, input: CheckerInput<'_>) -> bool {
        match self {
            Self::OneOwner => input.monitor.dual_ownership.is_none(),
            Self::Settled => convergence_failure(input).is_none() || ended_while_settling(input),
            Self::SnapshotConsistency => input.monitor.snapshot_violation().is_none(),
        }
    }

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
            Self::OneOwner if metrics.migrations.is_empty() => {
                Some("no shard migration was started")
            }
            Self::OneOwner => {
                let has_handed_over = metrics.completed_migrations().next().is_some()
                    || metrics.migrations.iter().any(|record| record.cancelled_at.is_some());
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
                let has_changed = !metrics.migrations.is_empty()
                    || metrics.split_merge_counts() != (0, 0)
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
            Self::Settled => match clusters.iter().find_map(|input| convergence_failure(*input)) {
                Some(message) => message,
                None => {
                    let shards = pluralize(migration_count, "shard");
                    let mut parts = Vec::from([format!("{shards} migrated, all groups converged")]);
                    parts.extend(clusters.iter().flat_map(settled_caveats));
                    parts.join("; ")
                }
            },
            Self::SnapshotConsistency => {
                match clusters.iter().find_map(|input| input.monitor.snapshot_violation()) {
                    Some((message, _)) => String::from(&**message),
                    None => {
                        let reads: usize =
                            clusters.iter().map(|input| input.monitor.snapshot_read_count()).sum();
                        let checkers = clusters
                            .iter()
                            .filter_map(|input| input.monitor.snapshot_checker.as_ref());
                        let matched = format!(
                            "{} matched the committed history",
                            pluralize(reads, "snapshot read")
                        );
                        match checkers.map(|checker| checker.refused_reads).sum::<u64>() {
                            0 => matched,
                            refused => {
                                format!("{matched}; not checked: {refused} refused as too old")
                            }
                        }
                    }
                }
            }
        }
    }

    /// The sequence numbers of the trace events that show the violations.
    fn evidence(self, clusters: &[CheckerInput<'_>]) -> Vec<u32> {
        match self {
            Self::OneOwner => clusters
                .iter()
                .filter_map(|input| input.monitor.dual_ownership.map(|it| it.seq))
                .collect(),
            Self::Settled => Vec::new(),
            Self::SnapshotConsistency => {
                let violations =
                    clusters.iter().filter_map(|input| input.monitor.snapshot_violation());
                let mut events: Vec<u32> = violations.flat_map(|(_, events)| *events).collect();
                events.dedup();
                events
            }
        }
    }
}
