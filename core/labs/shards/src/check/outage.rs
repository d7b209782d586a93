//! Measures the duration and the blast radius of outages, the periods in which a Raft group has no
//! leader.
//!
//! Sharding should confine a failure to the keys of one group. To show how well it does, the
//! tracker notes which keys a group serves when its outage begins, and counts them if the outage
//! lasts over a second. For example, if one of four equal groups is leaderless for 3 s, 25 % of the
//! keys are affected. Failed and slow operations are counted separately for the groups that had an
//! outage and for the others, whose clients may have been stuck behind them.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::number::fraction_millionths;
use shardlab_base::{Duration, Time};
use shardlab_raft::host::GroupId;
use shardlab_storage::Key;

/// Outages and operations that last longer than this count as user-visible.
const IMPACT_THRESHOLD: Duration = Duration::seconds(1);

/// The outages of one cluster and their effects so far.
#[derive(Clone, Debug, Default)]
pub struct OutageTracker {
    /// The preloaded keys. Outages are tracked by key because shards split and merge.
    keys: Rc<Vec<TrackedKey>>,
    affected_key_count: u64,
    ongoing: BTreeMap<GroupId, Outage>,
    /// Initial shard owners that have yet to serve. Every run begins with an election, so startup
    /// counts as an outage only if it exceeds `IMPACT_THRESHOLD`.
    starting: BTreeSet<GroupId>,
    longest: Duration,
    has_answered_operation: bool,
    /// Groups that have had an outage, however short.
    affected_groups: BTreeSet<GroupId>,
    /// Number of recorded operations, degraded or not.
    pub operations: u64,
    /// Failed or slow operations on groups that have had an outage.
    pub directly_affected_ops: u64,
    /// All other failed or slow operations since the first outage.
    pub indirectly_affected_ops: u64,
}

#[derive(Clone, Debug)]
struct TrackedKey {
    key: Key,
    /// An outage of the key's group has ended after lasting longer than `IMPACT_THRESHOLD`.
    was_affected: bool,
}

#[derive(Clone, Debug)]
struct Outage {
    since: Time,
    /// Indices into `OutageTracker::keys` of the group's keys that no earlier outage affected.
    keys: Rc<[u32]>,
}

impl OutageTracker {
    /// Adds a group's preloaded keys. `is_affected` says whether its startup was already an outage.
    pub fn register_keys(&mut self, keys: impl Iterator<Item = Key>, is_affected: bool) {
        for key in keys {
            Rc::make_mut(&mut self.keys).push(TrackedKey { key, was_affected: is_affected });
            self.affected_key_count += u64::from(is_affected);
        }
    }

    #[must_use]
    pub fn has_keys(&self) -> bool {
        !self.keys.is_empty()
    }

    /// Whether some initial owner has yet to serve, so that its keys are not registered.
    #[must_use]
    pub fn is_starting(&self) -> bool {
        !self.starting.is_empty()
    }

    /// Counts the groups that are still starting as affected, once startup has become an outage.
    pub fn check_startup(&mut self, now: Time) {
        if self.startup_outage(now).is_some() {
            self.affected_groups.extend(&self.starting);
        }
    }

    pub fn begin_startup(&mut self, groups: impl Iterator<Item = GroupId>) {
        self.starting.extend(groups);
    }

    /// Returns whether the group took so long to start that this counts as an outage.
    pub fn end_startup(&mut self, group: GroupId, at: Time) -> bool {
        self.check_startup(at);
        let outage = self.startup_outage(at);
        self.longest = self.longest.max(outage.unwrap_or_default());
        let was_starting = self.starting.remove(&group);
        was_starting && outage.is_some()
    }

    fn startup_outage(&self, now: Time) -> Option<Duration> {
        let elapsed = now.since(Time::ZERO);
        (!self.starting.is_empty() && elapsed > IMPACT_THRESHOLD).then_some(elapsed)
    }

    #[must_use]
    pub fn have_all_operations_failed(&self) -> bool {
        self.operations > 0 && !self.has_answered_operation
    }

    /// Starts an outage of the keys that the group `owns`, unless it is already in one.
    pub fn begin(&mut self, group: GroupId, owns: impl Fn(&Key) -> bool, at: Time) {
        let indexed = (0..).zip(&*self.keys);
        let new_outage = || {
            let affected =
                indexed.filter(|(_, tracked)| !tracked.was_affected && owns(&tracked.key));
            Outage { since: at, keys: affected.map(|(index, _)| index).collect() }
        };
        self.ongoing.entry(group).or_insert_with(new_outage);
        self.affected_groups.insert(group);
    }

    /// `group` is `None` for an operation scattered across groups; `elapsed` is `None` for a
    /// failure.
    pub fn record_operation(&mut self, group: Option<GroupId>, elapsed: Option<Duration>) {
        self.operations += 1;
        self.has_answered_operation |= elapsed.is_some();
        if !self.affected_groups.is_empty()
            && elapsed.is_none_or(|elapsed| elapsed > IMPACT_THRESHOLD)
        {
            let is_on_affected_group =
                group.is_some_and(|group| self.affected_groups.contains(&group));
            if is_on_affected_group {
                self.directly_affected_ops += 1;
            } else {
                self.indirectly_affected_ops += 1;
            }
        }
    }

    pub fn end(&mut self, group: GroupId, at: Time) {
        let Some(outage) = self.ongoing.remove(&group) else { return };
        let duration = at.since(outage.since);
        self.longest = self.longest.max(duration);
        if duration <= IMPACT_THRESHOLD || outage.keys.is_empty() {
            return;
        }
        let keys = Rc::make_mut(&mut self.keys);
        for index in outage.keys.iter() {
            // A key that migrated may have been counted by another outage.
            if let Some(tracked) = keys.get_mut(*index as usize)
                && !tracked.was_affected
            {
                tracked.was_affected = true;
                self.affected_key_count += 1;
            }
        }
    }

    #[must_use]
    pub fn longest(&self, now: Time) -> Duration {
        let ongoing = self.ongoing.values().map(|outage| now.since(outage.since));
        ongoing.chain(self.startup_outage(now)).max().unwrap_or_default().max(self.longest)
    }

    /// Share of preloaded keys unwritable for over a second, in millionths.
    #[must_use]
    pub fn unwritable_keys_ppm(&self, now: Time) -> i64 {
        let ongoing =
            self.ongoing.values().filter(|outage| now.since(outage.since) > IMPACT_THRESHOLD);
        // A key that migrated may belong to several outages, of which some may have ended.
        let uncounted: BTreeSet<u32> = ongoing
            .flat_map(|outage| outage.keys.iter().copied())
            .filter(|index| !self.keys[*index as usize].was_affected)
            .collect();
        let affected = self.affected_key_count + uncounted.len() as u64;
        fraction_millionths(affected, self.keys.len().max(1) as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tracks_longest_outage_and_counts_each_affected_key_once() {
        let mut outages = OutageTracker::default();
        outages.register_keys(
            ["a", "b", "c", "x"].into_iter().map(Key::new),
            /* is_affected */ false,
        );
        let owns_key = |key: &Key| key.text() > "m";
        outages.begin(GroupId(1), owns_key, Time(1_000_000));
        assert_eq!(outages.unwritable_keys_ppm(Time(1_500_000)), 0);
        assert_eq!(outages.longest(Time(3_000_000)), Duration::seconds(2));
        outages.end(GroupId(1), Time(4_000_000));
        let now = Time(9_000_000);
        assert_eq!(
            (outages.longest(now), outages.unwritable_keys_ppm(now)),
            (Duration::seconds(3), 250_000)
        );
        // Each key counts once.
        outages.begin(GroupId(2), owns_key, Time(10_000_000));
        assert_eq!(outages.unwritable_keys_ppm(Time(20_000_000)), 250_000);
    }

    #[test]
    fn key_in_overlapping_outages_counts_once() {
        let mut outages = OutageTracker::default();
        outages.register_keys(["a", "x"].into_iter().map(Key::new), /* is_affected */ false);
        for group in [GroupId(1), GroupId(2)] {
            outages.begin(group, |key| key.text() == "x", Time::ZERO);
        }
        let now = Time(2_000_000);
        assert_eq!(outages.unwritable_keys_ppm(now), 500_000);
        outages.end(GroupId(1), now);
        assert_eq!(outages.unwritable_keys_ppm(now), 500_000);
    }
}
