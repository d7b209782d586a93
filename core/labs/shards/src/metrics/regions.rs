//! Region and load balance metrics.

use super::{GroupStatus, MigrationRecord, ShardMetrics};
use crate::configuration::{ConfigChange, ShardId};
use crate::store::OutgoingShard;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::number::imbalance;
use shardlab_base::{Duration, Time};
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::Outcome;
use shardlab_storage::Key;

const RECENT_WINDOW: Duration = Duration::seconds(2);

impl ShardMetrics {
    #[must_use]
    pub fn split_merge_counts(&self) -> (u64, u64) {
        let count = |predicate: fn(&ConfigChange) -> bool| {
            self.configurations.iter().filter(|(_, it)| predicate(&it.reason)).count() as u64
        };
        (
            count(|reason| matches!(reason, ConfigChange::Split(..))),
            count(|reason| matches!(reason, ConfigChange::Merge(..))),
        )
    }

    #[must_use]
    pub fn replica_moves(&self) -> u64 {
        let all = self.configurations.iter();
        all.filter(|(_, it)| matches!(it.reason, ConfigChange::MoveReplica(..))).count() as u64
    }

    #[must_use]
    pub fn recent_ops(&self, now: Time) -> BTreeMap<ShardId, u64> {
        let mut all = BTreeMap::new();
        for (shard, it) in self.heat.since(Time(now.0.saturating_sub(RECENT_WINDOW.0))) {
            *all.entry(*shard).or_default() += u64::from(it.reads + it.writes);
        }
        all
    }

    #[must_use]
    pub fn by_range(&self) -> bool {
        self.latest_config().is_some_and(|last| last.regions.is_some())
    }

    #[must_use]
    pub fn is_auto_balanced(&self) -> bool {
        self.by_range() || self.has_planner
    }

    /// True if the group serves the region's parent because it has not adopted the split.
    pub(super) fn serves_before_split(&self, group: &GroupStatus, shard: ShardId) -> bool {
        let table = self.latest_config().and_then(|last| last.regions.as_ref());
        let Some((first, _)) = table.and_then(|table| table.bounds(shard)) else { return false };
        let known = self.configurations.get((group.epoch as usize).wrapping_sub(1));
        let region = known.and_then(|(_, it)| Some(it.regions.as_ref()?.region(first)));
        region.is_some_and(|region| group.serving.contains_key(&region))
    }

    /// True if a migrated key has since returned to the source, possibly in another region or as
    /// part of a later outgoing shard.
    pub(super) fn has_reacquired(&self, outgoing: &OutgoingShard, key: &Key) -> bool {
        let shard_at = |number: u32| {
            let known = self.configurations.get((number as usize).checked_sub(1)?);
            known.map(|(_, it)| it.shard(key))
        };
        let is_retained = |it: &MigrationRecord| {
            let is_outgoing = it.stopped_at.is_some() && it.deleted_at.is_none();
            is_outgoing && it.from == outgoing.from && shard_at(it.epoch) == Some(it.shard)
        };
        let status = self.groups.get(&outgoing.from);
        status.is_some_and(|it| {
            shard_at(it.epoch).is_some_and(|shard| it.serving.contains_key(&shard))
        }) || self.moves.iter().any(|it| it.epoch > outgoing.epoch && is_retained(it))
    }

    /// A miss carries no key, so it counts towards the region's start key.
    pub(super) fn record_key_access(&mut self, shard: ShardId, outcome: &Outcome, at: Time) {
        let Some(regions) = self.latest_config().and_then(|last| last.regions.as_ref()) else {
            return;
        };
        let (key, writes, bytes) = match outcome {
            Outcome::Written(item) => (item.key.text().into(), true, item.bytes()),
            Outcome::Found(item) => (item.key.text().into(), false, item.bytes()),
            Outcome::Rows(rows) => (rows.from.text().into(), false, rows.bytes()),
            _ => match regions.bounds(shard) {
                Some((first, _)) => (first.clone(), false, 0),
                None => return,
            },
        };
        self.key_heat.record_access(at, key, writes, bytes);
    }

    /// Recent load of the busiest group relative to the mean, in millionths.
    #[must_use]
    pub fn group_load(&self, now: Time) -> i64 {
        let recent_ops = self.recent_ops(now);
        let Some(last) = self.latest_config() else { return 0 };
        let load = |group: GroupId| {
            let owned = recent_ops.iter().filter(|(shard, _)| last.owner(**shard) == Some(group));
            owned.map(|(_, load)| load).sum::<u64>()
        };
        let loads: Vec<u64> = last.groups.iter().map(|group| load(group.id)).collect();
        imbalance(&loads).0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::configuration::Configuration;
    use crate::region::plan::SplitCause;
    use crate::region::table::RegionTable;
    use alloc::rc::Rc;
    use shardlab_base::NodeId;
    use shardlab_raft::Term;
    use shardlab_sim::Fault;

    /// A region moves from g1 to g2 and splits; its right half moves back.
    fn returned_half() -> ShardMetrics {
        let (one, other) = (Some(GroupId(1)), Some(GroupId(2)));
        let whole = RegionTable::evenly_split(Vec::new(), 1);
        let split = whole.split("m", ShardId(1)).expect("key should not be a boundary yet").0;
        let (old, new) = (ShardId(0), ShardId(1));
        let steps: [(ConfigChange, &[Option<GroupId>], &RegionTable); 4] = [
            (ConfigChange::Initial, &[one], &whole),
            (ConfigChange::Move(old, GroupId(2)), &[other], &whole),
            (ConfigChange::Split(old, new, SplitCause::Manual), &[other, other], &split),
            (ConfigChange::Move(new, GroupId(1)), &[other, one], &split),
        ];
        let mut metrics = ShardMetrics::default();
        for (number, (reason, owners, table)) in (1..).zip(steps) {
            let (owners, groups) = (Rc::from(owners), Rc::default());
            let regions = Some(Rc::new(table.clone()));
            let next = Configuration {
                epoch: number,
                reason,
                owners,
                groups,
                regions,
                topology: crate::topology::Topology::default(),
            };
            metrics.configurations.push((Time(0), Rc::new(next)));
        }
        metrics.group_mut(GroupId(1)).epoch = 4;
        metrics.group_mut(GroupId(1)).serving.insert(new, ());
        metrics
    }

    #[test]
    fn detects_key_returned_in_another_region() {
        let metrics = returned_half();
        let (from, to, data) = (GroupId(1), GroupId(2), Rc::default());
        let outgoing = OutgoingShard { shard: ShardId(0), epoch: 2, from, to, data };
        let has = |key| metrics.has_reacquired(&outgoing, &Key::new(key));
        assert_eq!((has("a"), has("x")), (false, true));
    }

    #[test]
    fn outage_after_split_counts_only_own_keys() {
        let mut metrics = returned_half();
        metrics.outages.register_keys(["a", "x"].into_iter().map(Key::new));
        metrics.leaders.insert(GroupId(1), (Term(1), NodeId(5)));
        metrics.on_fault(NodeId(5), Fault::Crashed, Time(0));
        assert_eq!(metrics.outages.affected_share(Time(2_000_000)), 500_000);
    }

    #[test]
    fn region_is_served_before_split_is_adopted() {
        let mut metrics = returned_half();
        metrics.configurations.truncate(3);
        let group = metrics.group_mut(GroupId(2));
        (group.epoch, group.serving) = (2, BTreeMap::from_iter([(ShardId(0), ())]));
        let group = metrics.group_mut(GroupId(2)).clone();
        assert!(metrics.serves_before_split(&group, ShardId(1)));
    }
}
