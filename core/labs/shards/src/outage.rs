//! Duration and blast radius of leaderless periods.

use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::number::part;
use shardlab_base::{Span, Time};
use shardlab_raft::host::GroupId;
use shardlab_storage::Key;

const LONG: Span = Span::seconds(1);

#[derive(Clone, Debug, Default)]
pub struct Outages {
    /// Preloaded keys, flagged once affected. Tracked by key because shards split and merge.
    keys: Rc<Vec<(Key, bool)>>,
    hit: u64,
    open: BTreeMap<GroupId, Outage>,
    longest: Span,
    struck: BTreeMap<GroupId, ()>,
    pub operations: u64,
    /// Failed or slow operations since the first outage: on affected groups, and on others.
    pub suffered: [u64; 2],
}

#[derive(Clone, Debug)]
struct Outage {
    since: Time,
    /// Indices of keys not already affected.
    keys: Rc<[u32]>,
}

impl Outages {
    pub fn know(&mut self, keys: impl Iterator<Item = Key>) {
        Rc::make_mut(&mut self.keys).extend(keys.map(|key| (key, false)));
    }

    pub fn begin(&mut self, group: GroupId, is_there: impl Fn(&Key) -> bool, at: Time) {
        let places = (0..).zip(&*self.keys);
        let fresh = || {
            let hit = places.filter(|(_, (key, hit))| !hit && is_there(key));
            Outage { since: at, keys: hit.map(|(place, _)| place).collect() }
        };
        self.open.entry(group).or_insert_with(fresh);
        self.struck.insert(group, ());
    }

    /// `group` is `None` for a scatter; `elapsed` is `None` for a failure.
    pub fn ended(&mut self, group: Option<GroupId>, took: Option<Span>) {
        self.operations += 1;
        if !self.struck.is_empty() && took.is_none_or(|took| took > LONG) {
            let is_direct = group.is_some_and(|group| self.struck.contains_key(&group));
            self.suffered[usize::from(!is_direct)] += 1;
        }
    }

    pub fn end(&mut self, group: GroupId, at: Time) {
        let Some(outage) = self.open.remove(&group) else { return };
        let span = at.since(outage.since);
        self.longest = self.longest.max(span);
        if span <= LONG || outage.keys.is_empty() {
            return;
        }
        let keys = Rc::make_mut(&mut self.keys);
        for place in outage.keys.iter() {
            // A key that migrated may have been counted by another outage.
            if let Some((_, hit @ false)) = keys.get_mut(*place as usize) {
                *hit = true;
                self.hit += 1;
            }
        }
    }

    #[must_use]
    pub fn longest(&self, now: Time) -> Span {
        let open = self.open.values().map(|it| now.since(it.since));
        open.max().unwrap_or_default().max(self.longest)
    }

    /// Share of preloaded keys unwritable for over a second, in millionths.
    #[must_use]
    pub fn share(&self, now: Time) -> i64 {
        let open = self.open.values().filter(|it| now.since(it.since) > LONG);
        let all = self.keys.len() as u64;
        let hit = self.hit + open.map(|it| it.keys.len() as u64).sum::<u64>();
        part(hit.min(all), all.max(1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_counts_until_somebody_leads() {
        let mut outages = Outages::default();
        outages.know(["a", "b", "c", "x"].into_iter().map(Key::new));
        let last = |key: &Key| key.text() > "m";
        outages.begin(GroupId(1), last, Time(1_000_000));
        assert_eq!(outages.share(Time(1_500_000)), 0);
        assert_eq!(outages.longest(Time(3_000_000)), Span::seconds(2));
        outages.end(GroupId(1), Time(4_000_000));
        let now = Time(9_000_000);
        assert_eq!((outages.longest(now), outages.share(now)), (Span::seconds(3), 250_000));
        // Each key counts once.
        outages.begin(GroupId(2), last, Time(10_000_000));
        assert_eq!(outages.share(Time(20_000_000)), 250_000);
    }
}
