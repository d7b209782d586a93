//! Region and load balance metrics.

use super::{Measures, Move, Standing};
use crate::configuration::{Reason, ShardId};
use crate::store::Parcel;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::number::even;
use shardlab_base::{Span, Time};
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::Outcome;
use shardlab_storage::Key;

const LATE: Span = Span::seconds(2);

impl Measures {
    #[must_use]
    pub fn reshaped(&self) -> (u64, u64) {
        let count = |is_it: fn(&Reason) -> bool| {
            self.configurations.iter().filter(|(_, it)| is_it(&it.reason)).count() as u64
        };
        (
            count(|reason| matches!(reason, Reason::Split(..))),
            count(|reason| matches!(reason, Reason::Merge(..))),
        )
    }

    #[must_use]
    pub fn replica_moves(&self) -> u64 {
        let all = self.configurations.iter();
        all.filter(|(_, it)| matches!(it.reason, Reason::Replace(..))).count() as u64
    }

    #[must_use]
    pub fn late(&self, now: Time) -> BTreeMap<ShardId, u64> {
        let mut all = BTreeMap::new();
        for (shard, it) in self.heat.since(Time(now.0.saturating_sub(LATE.0))) {
            *all.entry(*shard).or_default() += u64::from(it.reads + it.writes);
        }
        all
    }

    #[must_use]
    pub fn by_range(&self) -> bool {
        self.last().is_some_and(|last| last.regions.is_some())
    }

    #[must_use]
    pub fn decides(&self) -> bool {
        self.by_range() || self.is_planned
    }

    /// True if the group serves the region's parent because it has not adopted the split.
    pub(super) fn has_uncut(&self, group: &Standing, shard: ShardId) -> bool {
        let table = self.last().and_then(|last| last.regions.as_ref());
        let Some((first, _)) = table.and_then(|table| table.stretch(shard)) else { return false };
        let known = self.configurations.get((group.number as usize).wrapping_sub(1));
        let region = known.and_then(|(_, it)| Some(it.regions.as_ref()?.region(first)));
        region.is_some_and(|region| group.has.contains_key(&region))
    }

    /// True if a migrated key has since returned to the source, possibly in another region or as
    /// part of a later outgoing shard.
    pub(super) fn has_again(&self, parcel: &Parcel, key: &Key) -> bool {
        let by = |number: u32| {
            let known = self.configurations.get((number as usize).checked_sub(1)?);
            known.map(|(_, it)| it.shard(key))
        };
        let is_kept = |it: &Move| {
            let is_apart = it.stopped.is_some() && it.deleted.is_none();
            is_apart && it.from == parcel.from && by(it.number) == Some(it.shard)
        };
        let standing = self.groups.get(&parcel.from);
        standing.is_some_and(|it| by(it.number).is_some_and(|shard| it.has.contains_key(&shard)))
            || self.moves.iter().any(|it| it.number > parcel.number && is_kept(it))
    }

    /// A miss carries no key, so it counts towards the region's start key.
    pub(super) fn asked(&mut self, shard: ShardId, outcome: &Outcome, at: Time) {
        let Some(regions) = self.last().and_then(|last| last.regions.as_ref()) else { return };
        let (key, writes, bytes) = match outcome {
            Outcome::Written(item) => (item.key.text().into(), true, item.bytes()),
            Outcome::Found(item) => (item.key.text().into(), false, item.bytes()),
            Outcome::Rows(rows) => (rows.from.text().into(), false, rows.bytes()),
            _ => match regions.stretch(shard) {
                Some((first, _)) => (first.clone(), false, 0),
                None => return,
            },
        };
        self.keys.count(at, key, writes, bytes);
    }

    /// Recent load of the busiest group relative to the mean, in millionths.
    #[must_use]
    pub fn group_load(&self, now: Time) -> i64 {
        let late = self.late(now);
        let Some(last) = self.last() else { return 0 };
        let load = |group: GroupId| {
            let own = late.iter().filter(|(shard, _)| last.owner(**shard) == Some(group));
            own.map(|(_, load)| load).sum::<u64>()
        };
        let loads: Vec<u64> = last.groups.iter().map(|group| load(group.id)).collect();
        even(&loads).0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::configuration::Configuration;
    use crate::region::plan::Cause;
    use crate::region::table::Table;
    use alloc::rc::Rc;
    use shardlab_base::NodeId;
    use shardlab_raft::Term;
    use shardlab_sim::Fault;

    /// A region moves from g1 to g2 and splits; its right half moves back.
    fn came_back() -> Measures {
        let (one, other) = (Some(GroupId(1)), Some(GroupId(2)));
        let whole = Table::even(Vec::new(), 1);
        let cut = whole.cut("m", ShardId(1)).expect("no region begins there").0;
        let (old, new) = (ShardId(0), ShardId(1));
        let steps: [(Reason, &[Option<GroupId>], &Table); 4] = [
            (Reason::Founded, &[one], &whole),
            (Reason::Move(old, GroupId(2)), &[other], &whole),
            (Reason::Split(old, new, Cause::Wanted), &[other, other], &cut),
            (Reason::Move(new, GroupId(1)), &[other, one], &cut),
        ];
        let mut measures = Measures::default();
        for (number, (reason, owners, table)) in (1..).zip(steps) {
            let (owners, groups) = (Rc::from(owners), Rc::default());
            let regions = Some(Rc::new(table.clone()));
            let next = Configuration {
                number,
                reason,
                owners,
                groups,
                regions,
                estate: crate::estate::Estate::default(),
            };
            measures.configurations.push((Time(0), Rc::new(next)));
        }
        measures.standing(GroupId(1)).number = 4;
        measures.standing(GroupId(1)).has.insert(new, ());
        measures
    }

    #[test]
    fn a_group_has_again_what_came_back_in_another_region() {
        let measures = came_back();
        let (from, to, data) = (GroupId(1), GroupId(2), Rc::default());
        let parcel = Parcel { shard: ShardId(0), number: 2, from, to, data };
        let has = |key| measures.has_again(&parcel, &Key::new(key));
        assert_eq!((has("a"), has("x")), (false, true));
    }

    #[test]
    fn an_outage_of_a_region_that_was_cut_off_is_about_its_keys() {
        let mut measures = came_back();
        measures.outages.know(["a", "x"].into_iter().map(Key::new));
        measures.leaders.insert(GroupId(1), (Term(1), NodeId(5)));
        measures.harmed(NodeId(5), Fault::Crashed, Time(0));
        assert_eq!(measures.outages.share(Time(2_000_000)), 500_000);
    }

    #[test]
    fn a_region_is_served_before_its_group_has_heard_of_the_cut() {
        let mut measures = came_back();
        measures.configurations.truncate(3);
        let group = measures.standing(GroupId(2));
        (group.number, group.has) = (2, BTreeMap::from_iter([(ShardId(0), ())]));
        let group = measures.standing(GroupId(2)).clone();
        assert!(measures.has_uncut(&group, ShardId(1)));
    }
}
