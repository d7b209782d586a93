//! Decides from the groups' load reports which regions to split, merge or move.
//!
//! Every change outdates the measurements, so a plan holds only one kind of change: splits if any
//! are due, or else a merge, or else balancing. Splits come first because moving a hot region whole
//! would only move the hot spot. A plan also records why no action is taken, for the page.
//!
//! For example, if g1 has one region with 300 requests per second and g2 is idle, the first plan
//! splits that region. Once both halves have been measured and need no further split, a later plan
//! moves one of them to g2. The [crate documentation](crate) defines regions, groups and load.

use super::balance::{self, BalanceRules, LoadMove, NoMove, balance};
use super::load_tracker::RequestRate;
use super::merge::{MergeBlocker, RegionLimits, RegionStats, check_merge};
use super::size_balance::{SizeMove, size_balancing_round};
use super::split::{NoSplitReason, SplitDecision};
use crate::configuration::{Configuration, MAX_SHARDS, ShardId};
use crate::controller::ControllerCommand;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::hash::tagged;
use shardlab_base::{Duration, NodeId};
use shardlab_raft::Term;
use shardlab_raft::host::GroupId;
use shardlab_sharding::cause::SplitCause;

/// The quantity that the planner evens out between groups.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum BalanceMode {
    #[default]
    Off = 0,
    /// By number of shards.
    Count = 1,
    Load = 2,
    /// By bytes, as in MongoDB.
    Size = 3,
    /// Each shard has a group of its own, so moving shards cannot even out load. Instead, the
    /// `placement_driver` module balances the groups' leaders and replicas across nodes.
    GroupPerShard = 4,
}

/// Each mode with its scenario keyword.
pub const BALANCE_MODES: &[(BalanceMode, &str)] = &[
    (BalanceMode::Off, "off"),
    (BalanceMode::Count, "count"),
    (BalanceMode::Load, "load"),
    (BalanceMode::Size, "size"),
    (BalanceMode::GroupPerShard, "group-per-shard"),
];

/// The settings of the planner, from the scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PlannerPolicy {
    pub limits: RegionLimits,
    pub balance: BalanceMode,
}

/// Tolerated excess over the mean load, in percent.
pub(super) const IMBALANCE_THRESHOLD_PERCENT: u64 = 20;

/// Once no region has split or moved for this long, the cluster counts as stable. `plan_balance`
/// then moves a region only if the gain exceeds the random fluctuation of measured load.
const STABLE_AFTER: Duration = Duration::seconds(5);

/// Tolerated size difference between groups, in maximum-size regions.
const SIZE_GAP_REGIONS: u64 = 3;

/// A leader's measurements of one shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardReport {
    pub shard: ShardId,
    pub bytes: u64,
    /// `None` until the shard has been measured for a second.
    pub load: Option<RequestRate>,
    /// The key at which a split would divide the load, or why there is none.
    pub load_split: SplitDecision<Rc<str>>,
    /// Set if the region is large enough to be split.
    pub size_split_key: Option<Rc<str>>,
}

/// A leader's answer to the controller's poll.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupReport {
    pub group: GroupId,
    /// The version of the shard configuration that the group has adopted.
    pub epoch: u32,
    /// No migration or membership change is in progress.
    pub is_settled: bool,
    /// The term in which the reporting node leads the group.
    pub term: Term,
    /// A node that should hold a replica, and for whose answer a membership change is waiting.
    pub silent_node: Option<NodeId>,
    pub shards: Vec<ShardReport>,
}

/// Feeds the trace hash. It omits `term`, `silent_node` and `load_split`, which `Eq` does compare.
impl Hash for GroupReport {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.group, self.epoch, self.is_settled).hash(state);
        for report in &self.shards {
            (report.shard, report.bytes, report.load, &report.size_split_key).hash(state);
        }
    }
}

/// A shard's latest report, together with what only the controller knows about it.
#[derive(Clone, Debug)]
pub struct ShardSummary {
    pub group: GroupId,
    pub report: ShardReport,
    /// Size, peak load, and the time since the region last split or moved.
    pub stats: RegionStats,
}

/// The planner's reason for taking no action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HoldReason {
    Unsplittable(ShardId, NoSplitReason),
    MergeBlocked(MergeBlocker),
    Balanced,
    /// The groups are imbalanced, but no move would help enough.
    NoImprovement,
    // The remaining reasons are not produced here; they concern the placement of replicas on nodes.
    /// No replica or leader moves: the nodes are balanced or, if not, no move would help.
    NodeBalance {
        is_balanced: bool,
    },
    /// A node is being emptied, but no other node can take its replica of this group.
    DrainBlocked(GroupId),
}

tagged!(HoldReason {
    0 Unsplittable(a, b),
    1 MergeBlocked(payload),
    2 Balanced,
    3 NoImprovement,
    4 NodeBalance { is_balanced },
    5 DrainBlocked(payload),
});

/// The commands that the planner proposes, and its reasons for proposing no others.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RebalancePlan {
    pub commands: Vec<ControllerCommand>,
    /// [`plan`] leaves this empty until every shard has been reported and measured.
    pub hold_reasons: Vec<HoldReason>,
}

/// Plans the next change. `shards` is in key order. If any are missing, only splits are planned.
#[must_use]
pub fn plan(
    config: &Configuration,
    shards: &[ShardSummary],
    policy: &PlannerPolicy,
) -> RebalancePlan {
    let mut plan = RebalancePlan::default();
    let by_range = config.regions.is_some();
    // Once the region IDs are used up, the controller rejects every split. Planning one anyway
    // would hold up all other changes forever.
    if by_range && config.owners.len() < MAX_SHARDS as usize {
        plan_splits(shards, &policy.limits, &mut plan);
    }
    let all_reported = shards.len() == config.shards().count();
    if by_range && all_reported && plan.commands.is_empty() {
        plan_merge(config, shards, &policy.limits, &mut plan);
    }
    if all_reported
        && plan.commands.is_empty()
        && !matches!(policy.balance, BalanceMode::Off | BalanceMode::GroupPerShard)
    {
        plan_balance(config, shards, policy, &mut plan);
    }
    // A reason drawn from partial measurements could be wrong, so none is shown.
    if !all_reported || shards.iter().any(|shard| shard.report.load.is_none()) {
        plan.hold_reasons.clear();
    }
    plan
}

/// Splits each region that is too large, or that is hot and has a key which divides its load.
fn plan_splits(shards: &[ShardSummary], limits: &RegionLimits, plan: &mut RebalancePlan) {
    for shard in shards {
        let load = shard.report.load.map_or(0, |rate| rate.mean);
        match (&shard.report.size_split_key, &shard.report.load_split) {
            (Some(key), _) => {
                plan.commands.push(ControllerCommand::Split {
                    key: key.clone(),
                    cause: SplitCause::Size(shard.report.bytes),
                });
            }
            (None, SplitDecision::SplitAt(key)) if load >= limits.split_load => {
                plan.commands.push(ControllerCommand::Split {
                    key: key.clone(),
                    cause: SplitCause::Load(load),
                });
            }
            (None, SplitDecision::NoSplit(reason)) => {
                plan.hold_reasons.push(HoldReason::Unsplittable(shard.report.shard, *reason));
            }
            (None, SplitDecision::InsufficientData | SplitDecision::SplitAt(_)) => {}
        }
    }
}

/// Merges the first mergeable pair of adjacent regions that one group owns. Failing that, it
/// *colocates* a mergeable pair: the smaller region moves to the other's group.
///
/// A region that just moved has no load measurement, so its pair is skipped for now. Colocation
/// waits until all regions are measured, or its partner could be moved away to another neighbour.
fn plan_merge(
    config: &Configuration,
    shards: &[ShardSummary],
    limits: &RegionLimits,
    plan: &mut RebalancePlan,
) {
    // `check_merge` rejects a pair whose combined load exceeds half of `split_load`. In a busy
    // cluster, cap `split_load` at half a group's mean load. A merged region then carries at most
    // a quarter of that mean, so moving whole regions can still even out the groups.
    let total_load: u64 = shards.iter().map(|shard| shard.stats.load).sum();
    let half_mean_group_load = total_load / (config.groups.len() as u64).max(1) / 2;
    let capped_split_load = if total_load < limits.split_load {
        limits.split_load
    } else {
        limits.split_load.min(half_mean_group_load)
    };
    let limits = &RegionLimits { split_load: capped_split_load, ..*limits };
    let mut colocation = None;
    for pair in shards.windows(2) {
        let [left_summary, right_summary] = pair else { continue };
        if left_summary.report.load.is_none() || right_summary.report.load.is_none() {
            continue;
        }
        let (left, right) = (left_summary.report.shard, right_summary.report.shard);
        match check_merge(&left_summary.stats, &right_summary.stats, limits) {
            // Being too large to merge is the normal state, so it is not reported.
            Err(MergeBlocker::Large) => {}
            Err(reason) if plan.hold_reasons.contains(&HoldReason::MergeBlocked(reason)) => {}
            Err(reason) => plan.hold_reasons.push(HoldReason::MergeBlocked(reason)),
            Ok(()) if left_summary.group == right_summary.group => {
                // A merge names the boundary to remove: the right region's start key.
                let bounds = config.regions.as_ref().and_then(|table| table.bounds(right));
                plan.commands
                    .extend(bounds.map(|range| ControllerCommand::Merge(range.start.clone())));
                return;
            }
            Ok(()) => {
                let command = if left_summary.stats.bytes < right_summary.stats.bytes {
                    ControllerCommand::Colocate(left, right_summary.group)
                } else {
                    ControllerCommand::Colocate(right, left_summary.group)
                };
                colocation.get_or_insert(command);
            }
        }
    }
    if shards.iter().all(|shard| shard.report.load.is_some()) {
        plan.commands.extend(colocation);
    }
}

/// Moves regions between groups to even out the quantity that the policy names.
fn plan_balance(
    config: &Configuration,
    shards: &[ShardSummary],
    policy: &PlannerPolicy,
    plan: &mut RebalancePlan,
) {
    // An unmeasured group would look idle, and a region just colocated for a merge would be sent
    // back.
    if shards.iter().any(|shard| shard.report.load.is_none()) {
        return;
    }
    let regions: Vec<_> = shards
        .iter()
        .map(|shard| {
            let load = match policy.balance {
                BalanceMode::Load => shard.report.load.map_or(0, |rate| rate.mean),
                BalanceMode::Size => shard.report.bytes,
                BalanceMode::Count | BalanceMode::Off | BalanceMode::GroupPerShard => 1,
            };
            let (id, owner) = (shard.report.shard, shard.group);
            // A region belongs to exactly one group, so there are no follower replicas to balance.
            balance::RegionLoad { id, load, replica_load: 0, owner, followers: Vec::new() }
        })
        .collect();
    // A group's capacity is zero until it is ready for shards.
    let ready = config.groups.iter().filter(|group| group.capacity > 0);
    let groups: Vec<GroupId> = ready.map(|group| group.id).collect();
    if policy.balance == BalanceMode::Size {
        plan_size_balance(&regions, &groups, &policy.limits, plan);
        return;
    }
    // Counts are exact, so any improvement is real.
    let min_gain = if policy.balance == BalanceMode::Load {
        let total_load: u64 = regions.iter().map(|region| region.load).sum();
        min_load_gain(total_load / groups.len().max(1) as u64, shards)
    } else {
        0
    };
    match balance(
        &regions,
        &groups,
        &BalanceRules { threshold_percent: IMBALANCE_THRESHOLD_PERCENT, min_gain },
    ) {
        Ok(LoadMove { step, stats }) => {
            plan.commands.push(ControllerCommand::BalanceLoad(step.region, step.to, stats));
        }
        Err(NoMove::Balanced(_)) => plan.hold_reasons.push(HoldReason::Balanced),
        Err(NoMove::NoImprovement(_)) => plan.hold_reasons.push(HoldReason::NoImprovement),
    }
}

/// Plans one round of moves from the fullest groups to the emptiest. A region's `load` is its size.
fn plan_size_balance(
    regions: &[balance::RegionLoad<ShardId, GroupId>],
    groups: &[GroupId],
    limits: &RegionLimits,
    plan: &mut RebalancePlan,
) {
    let gap = SIZE_GAP_REGIONS * limits.split_bytes;
    let moves = size_balancing_round(regions, groups, gap);
    if moves.is_empty() {
        // Hash shards never split, so all of them may be too large for a move to help.
        let sizes = groups.iter().map(|group| {
            let owned = regions.iter().filter(|region| region.owner == *group);
            owned.map(|region| region.load).sum::<u64>()
        });
        let spread = sizes.clone().max().unwrap_or(0) - sizes.min().unwrap_or(0);
        let reason = if spread <= gap { HoldReason::Balanced } else { HoldReason::NoImprovement };
        plan.hold_reasons.push(reason);
    }
    for SizeMove { step, source_bytes, target_bytes } in moves {
        plan.commands.push(ControllerCommand::BalanceSize {
            shard: step.region,
            to: step.to,
            group_bytes: [source_bytes, target_bytes],
        });
    }
}

/// The improvement that a move must bring, in operations per second: a tenth of the mean load.
///
/// The longer a cluster stays unchanged, the likelier it is that some measurement is a random
/// outlier. In a stable cluster, the improvement must therefore also reach three standard
/// deviations. Requests are taken to arrive at random (a Poisson process), so one deviation is the
/// square root of the mean. For example, a mean of 400 demands a gain of 40, or 60 once stable.
fn min_load_gain(mean_group_load: u64, shards: &[ShardSummary]) -> u64 {
    let is_stable = shards.iter().all(|shard| shard.stats.since_change > STABLE_AFTER);
    let noise = if is_stable { 3 * mean_group_load.isqrt() } else { 0 };
    (mean_group_load / 10).max(noise)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::configuration::{ConfigChange, ReplicaGroup};
    use shardlab_base::Duration;
    use shardlab_sharding::region_table::RegionTable;

    /// Groups 1 and 2, and one region per entry of `owners`, a group ID. Splits are at "b" and "c".
    fn config_with_owners(owners: &[u32]) -> Configuration {
        let group = |id| ReplicaGroup {
            id: GroupId(id),
            capacity: 100,
            machines: Rc::default(),
            founding_node: None,
        };
        let keys = ["a", "b", "c"][..owners.len()].to_vec();
        Configuration {
            epoch: 1,
            reason: ConfigChange::Initial,
            owners: owners.iter().map(|id| Some(GroupId(*id))).collect(),
            groups: Rc::new([group(1), group(2)]),
            regions: Some(Rc::new(RegionTable::evenly_split(keys, owners.len()))),
            topology: crate::topology::Topology::default(),
        }
    }

    fn cold_shard(group: u32, shard: u16, load: Option<RequestRate>) -> ShardSummary {
        let (shard, load_split, size_split_key) =
            (ShardId(shard), SplitDecision::InsufficientData, None);
        let report = ShardReport { shard, bytes: 10, load, load_split, size_split_key };
        let stats = RegionStats { bytes: 10, load: 0, since_change: Duration::seconds(9) };
        ShardSummary { group: GroupId(group), report, stats }
    }

    const LIMITS: RegionLimits = RegionLimits {
        split_bytes: 1_000,
        split_load: 100,
        merge_bytes: 100,
        cooldown: Duration::seconds(3),
    };
    const MEASURED_IDLE: Option<RequestRate> = Some(RequestRate { mean: 0, peak: 0 });

    #[test]
    fn colocated_cold_regions_stay_in_place_and_merge_once_measured() {
        let policy = PlannerPolicy { limits: LIMITS, balance: BalanceMode::Count };
        let config = config_with_owners(&[1, 1]);
        let unmeasured =
            plan(&config, &[cold_shard(1, 0, MEASURED_IDLE), cold_shard(1, 1, None)], &policy);
        assert_eq!(unmeasured, RebalancePlan::default());
        let measured = plan(
            &config,
            &[cold_shard(1, 0, MEASURED_IDLE), cold_shard(1, 1, MEASURED_IDLE)],
            &policy,
        );
        assert_eq!(measured.commands, [ControllerCommand::Merge("b".into())]);
    }

    #[test]
    fn merge_prefers_neighbour_in_same_group_over_moving_region() {
        let policy = PlannerPolicy { limits: LIMITS, balance: BalanceMode::Off };
        let config = config_with_owners(&[1, 2, 2]);
        let commands = |loads: [Option<RequestRate>; 3]| {
            let shards = [
                cold_shard(1, 0, loads[0]),
                cold_shard(2, 1, loads[1]),
                cold_shard(2, 2, loads[2]),
            ];
            plan(&config, &shards, &policy).commands
        };
        assert_eq!(commands([MEASURED_IDLE; 3]), [ControllerCommand::Merge("c".into())]);
        assert_eq!(commands([MEASURED_IDLE, MEASURED_IDLE, None]), []);
        let config = config_with_owners(&[1, 2]);
        let across_groups = plan(
            &config,
            &[cold_shard(1, 0, MEASURED_IDLE), cold_shard(2, 1, MEASURED_IDLE)],
            &policy,
        );
        assert_eq!(across_groups.commands, [ControllerCommand::Colocate(ShardId(1), GroupId(1))]);
    }

    #[test]
    fn no_split_is_planned_once_region_ids_are_used_up() {
        let policy = PlannerPolicy { limits: LIMITS, balance: BalanceMode::Off };
        let mut config = config_with_owners(&[1]);
        let mut shards = [cold_shard(1, 0, MEASURED_IDLE)];
        shards[0].report.size_split_key = Some("m".into());
        assert_eq!(plan(&config, &shards, &policy).commands.len(), 1);
        config.owners = (0..MAX_SHARDS).map(|id| (id == 0).then_some(GroupId(1))).collect();
        assert_eq!(plan(&config, &shards, &policy).commands, []);
    }

    #[test]
    fn shard_that_is_too_large_to_move_is_not_reported_as_balanced() {
        let policy = PlannerPolicy { limits: LIMITS, balance: BalanceMode::Size };
        let mut shard = cold_shard(1, 0, MEASURED_IDLE);
        shard.report.bytes = 10 * LIMITS.split_bytes;
        let reasons = plan(&config_with_owners(&[1]), &[shard], &policy).hold_reasons;
        assert_eq!(reasons, [HoldReason::NoImprovement]);
    }
}
