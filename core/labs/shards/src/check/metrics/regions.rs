//! The metrics of range sharding and of load balance.
//!
//! Splits and merges change the shard to which a key belongs, and each group adopts them at its own
//! pace. To tell whether a group serves a key, this module therefore looks the key up in the
//! configuration of that group's own epoch. The [crate documentation](crate) defines regions,
//! epochs and adoption.

use super::{GroupStatus, MigrationRecord, ShardMetrics};
use crate::configuration::{ConfigChange, ShardId};
use crate::system::store::OutgoingShard;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::number::peak_to_mean_and_cv;
use shardlab_base::{Duration, Time};
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::Outcome;
use shardlab_runtime::metric::buckets::recent_bucket_start;
use shardlab_storage::Key;

const RECENT_WINDOW: Duration = Duration::seconds(2);

impl ShardMetrics {
    #[must_use]
    pub fn split_count(&self) -> u64 {
        self.retired.splits
            + self.count_changes(|change| matches!(change, ConfigChange::Split { .. }))
    }

    #[must_use]
    pub fn merge_count(&self) -> u64 {
        self.retired.merges
            + self.count_changes(|change| matches!(change, ConfigChange::Merge { .. }))
    }

    #[must_use]
    pub fn replica_moves(&self) -> u64 {
        self.retired.replica_moves
            + self.count_changes(|change| matches!(change, ConfigChange::MoveReplica(..)))
    }

    fn count_changes(&self, is_counted: fn(&ConfigChange) -> bool) -> u64 {
        self.configurations.iter().filter(|published| is_counted(&published.config.reason)).count()
            as u64
    }

    /// The mean rate of reads and writes per shard in the period that `recent_ops` covers.
    #[must_use]
    pub fn ops_per_second(&self, now: Time) -> BTreeMap<ShardId, u64> {
        // The time before the run began counts as idle, so the period is never empty.
        let period = now.since(recent_bucket_start(now - RECENT_WINDOW)).max(RECENT_WINDOW);
        let counts = self.recent_ops(now).into_iter();
        counts.map(|(shard, count)| (shard, count * Duration::seconds(1).0 / period.0)).collect()
    }

    /// Counts a read or write that a server has executed.
    pub(super) fn record_shard_access(
        &mut self,
        at: Time,
        shard: ShardId,
        is_write: bool,
        bytes: u64,
    ) {
        self.heat.record_access(at, shard, is_write, bytes);
        *self.recent_accesses.bucket_mut(at, RECENT_WINDOW).entry(shard).or_default() += 1;
    }

    /// Reads and writes per shard during the last `RECENT_WINDOW`, which is extended back to the
    /// start of a bucket.
    #[must_use]
    pub fn recent_ops(&self, now: Time) -> BTreeMap<ShardId, u64> {
        let mut ops_by_shard = BTreeMap::new();
        let buckets = self.recent_accesses.since(recent_bucket_start(now - RECENT_WINDOW));
        for (shard, count) in buckets.flat_map(|(_, counts)| counts) {
            *ops_by_shard.entry(*shard).or_default() += *count;
        }
        ops_by_shard
    }

    #[must_use]
    pub fn is_range_sharded(&self) -> bool {
        self.latest_config().is_some_and(|config| config.regions.is_some())
    }

    /// Whether the controller runs a planner, which splits, merges or moves shards unprompted.
    #[must_use]
    pub fn is_auto_balanced(&self) -> bool {
        self.is_range_sharded() || self.has_planner
    }

    /// Whether `group`, in the epoch that it has adopted, serves the region that contains the start
    /// key of `shard`. That region is the parent of `shard` until the group adopts the split.
    pub(super) fn serves_before_split(&self, group: &GroupStatus, shard: ShardId) -> bool {
        let table = self.latest_config().and_then(|config| config.regions.as_ref());
        let Some(range) = table.and_then(|table| table.bounds(shard)) else { return false };
        let adopted_table =
            self.config_of_epoch(group.epoch).and_then(|config| config.regions.as_ref());
        adopted_table.is_some_and(|table| group.serving.contains(&table.region(range.start)))
    }

    /// Whether the group that gave away `outgoing` has since received `key` back and still stores
    /// it. The group either serves the key, possibly in another region, or is giving it away again
    /// and has not yet deleted its copy.
    pub(super) fn has_reacquired(&self, outgoing: &OutgoingShard, key: &Key) -> bool {
        let shard_at = |epoch: u32| self.config_of_epoch(epoch).map(|config| config.shard(key));
        let source_still_stores_key = |migration: &MigrationRecord| {
            let is_outgoing = migration.source_stopped_at.is_some() && migration.ended_at.is_none();
            is_outgoing
                && migration.from == outgoing.from
                && shard_at(migration.epoch) == Some(migration.shard)
        };
        let serves_key = self.groups.get(&outgoing.from).is_some_and(|status| {
            shard_at(status.epoch).is_some_and(|shard| status.serving.contains(&shard))
        });
        let mut later_migrations =
            self.migrations.iter().filter(|migration| migration.epoch > outgoing.epoch);
        serves_key || later_migrations.any(source_still_stores_key)
    }

    /// Adds an operation to `key_heat`. An outcome that names no key, such as "not found", counts
    /// as a read of the region's start key.
    pub(super) fn record_key_access(&mut self, shard: ShardId, outcome: &Outcome, at: Time) {
        let Some(regions) = self.latest_config().and_then(|config| config.regions.as_ref()) else {
            return;
        };
        let (key, bytes) = match outcome {
            Outcome::Written(item) | Outcome::Found(item) => (item.key.text().into(), item.bytes()),
            Outcome::Rows(rows) => (rows.from.text().into(), rows.bytes()),
            _ => match regions.bounds(shard) {
                Some(range) => (range.start.clone(), 0),
                None => return,
            },
        };
        let is_write = matches!(outcome, Outcome::Written(_));
        self.key_heat.record_access(at, key, is_write, bytes);
    }

    /// Recent load of the busiest group relative to the mean, in millionths. Zero without load.
    #[must_use]
    pub fn group_load_imbalance(&self, now: Time) -> i64 {
        let recent_ops = self.recent_ops(now);
        let Some(config) = self.latest_config() else { return 0 };
        let load = |group: GroupId| {
            let owned = recent_ops.iter().filter(|(shard, _)| config.owner(**shard) == Some(group));
            owned.map(|(_, load)| load).sum::<u64>()
        };
        let loads: Vec<u64> = config.groups.iter().map(|group| load(group.id)).collect();
        peak_to_mean_and_cv(&loads).peak_to_mean
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::metrics::{Leader, PublishedConfig};
    use crate::configuration::Configuration;
    use alloc::rc::Rc;
    use shardlab_base::NodeId;
    use shardlab_raft::Term;
    use shardlab_sharding::cause::SplitCause;
    use shardlab_sharding::region_table::RegionTable;
    use shardlab_sim::Fault;

    /// A region moves from g1 to g2 (epoch 2) and splits at "m" (epoch 3); its right half moves
    /// back (epoch 4).
    fn metrics_after_right_half_returns() -> ShardMetrics {
        let (g1, g2) = (Some(GroupId(1)), Some(GroupId(2)));
        let whole = RegionTable::evenly_split(/* keys */ Vec::new(), /* regions */ 1);
        let split = whole.split("m", ShardId(1)).expect("key should not be a boundary yet").table;
        let (old, new) = (ShardId(0), ShardId(1));
        // Per epoch: the change, the owner of each shard, and the region boundaries.
        let steps: [(ConfigChange, &[Option<GroupId>], &RegionTable); 4] = [
            (ConfigChange::Initial, &[g1], &whole),
            (ConfigChange::Move(old, GroupId(2)), &[g2], &whole),
            (
                ConfigChange::Split { left: old, right: new, cause: SplitCause::Manual },
                &[g2, g2],
                &split,
            ),
            (ConfigChange::Move(new, GroupId(1)), &[g2, g1], &split),
        ];
        let mut metrics = ShardMetrics::default();
        for (epoch, (reason, owners, table)) in (1..).zip(steps) {
            let (owners, groups) = (Rc::from(owners), Rc::default());
            let regions = Some(Rc::new(table.clone()));
            let next = Configuration {
                epoch,
                reason,
                owners,
                groups,
                regions,
                topology: crate::topology::Topology::default(),
            };
            metrics.configurations.push(PublishedConfig { at: Time(0), config: Rc::new(next) });
        }
        metrics.group_mut(GroupId(1)).epoch = 4;
        metrics.group_mut(GroupId(1)).serving.insert(new);
        metrics
    }

    #[test]
    fn detects_key_reacquired_by_source_group_in_another_region() {
        let metrics = metrics_after_right_half_returns();
        let (from, to, data) = (GroupId(1), GroupId(2), Rc::default());
        let outgoing = OutgoingShard { shard: ShardId(0), epoch: 2, from, to, data };
        let is_reacquired = |key| metrics.has_reacquired(&outgoing, &Key::new(key));
        assert_eq!((is_reacquired("a"), is_reacquired("x")), (false, true));
    }

    #[test]
    fn outage_after_split_counts_only_own_keys() {
        let mut metrics = metrics_after_right_half_returns();
        metrics
            .outages
            .register_keys(["a", "x"].into_iter().map(Key::new), /* is_affected */ false);
        metrics.leaders.insert(GroupId(1), Leader { term: Term(1), node: NodeId(5) });
        metrics.on_fault(NodeId(5), Fault::Crashed, Time(0));
        // Two seconds after its leader crashed, g1's key "x" is unwritable, but g2's "a" is not:
        // half of the keys, in millionths.
        assert_eq!(metrics.outages.unwritable_keys_ppm(Time(2_000_000)), 500_000);
    }

    #[test]
    fn steady_rate_is_exact_in_the_middle_of_a_bucket() {
        let mut metrics = ShardMetrics::default();
        for millis in (0..3_200).step_by(10) {
            let at = Time(millis * 1_000);
            metrics.record_shard_access(
                at,
                ShardId(0),
                /* is_write */ false,
                /* bytes */ 1,
            );
        }
        assert_eq!(metrics.ops_per_second(Time(3_200_000))[&ShardId(0)], 100);
    }

    #[test]
    fn region_is_served_before_split_is_adopted() {
        let mut metrics = metrics_after_right_half_returns();
        // The split (epoch 3) is the latest configuration, but g2 is still in epoch 2.
        metrics.configurations.truncate(3);
        let group = metrics.group_mut(GroupId(2));
        (group.epoch, group.serving) = (2, [ShardId(0)].into());
        let group = metrics.group_mut(GroupId(2)).clone();
        assert!(metrics.serves_before_split(&group, ShardId(1)));
    }
}
