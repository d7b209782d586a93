//! For how long nobody could write to a group because it had no leader, and how many keys that was about.

use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::number::part;
use shardlab_base::{Span, Time};
use shardlab_raft::host::GroupId;
use shardlab_storage::Key;

/// Who waits for longer notices it.
const LONG: Span = Span::seconds(1);

/// The outages of one store.
#[derive(Clone, Debug, Default)]
pub struct Outages {
    /// The keys of the start, each with whether nobody could write it for long. Shards come and go.
    keys: Rc<Vec<(Key, bool)>>,
    /// How many of them that is.
    hit: u64,
    /// Groups without a leader.
    open: BTreeMap<GroupId, Outage>,
    /// The longest one that is over.
    longest: Span,
    /// Groups that have had one.
    struck: BTreeMap<GroupId, ()>,
    /// Operations that have ended.
    pub operations: u64,
    /// Those that failed or took long since there was one: on keys of such groups, and others.
    pub suffered: [u64; 2],
}

#[derive(Clone, Debug)]
struct Outage {
    since: Time,
    /// The keys that it is about, by their places, without those that were hit before.
    keys: Rc<[u32]>,
}

impl Outages {
    /// The store has these keys at its start.
    pub fn know(&mut self, keys: impl Iterator<Item = Key>) {
        Rc::make_mut(&mut self.keys).extend(keys.map(|key| (key, false)));
    }

    /// Nobody leads a group that has keys, these among them.
    pub fn begin(&mut self, group: GroupId, is_there: impl Fn(&Key) -> bool, at: Time) {
        let places = (0..).zip(&*self.keys);
        let fresh = || {
            let hit = places.filter(|(_, (key, hit))| !hit && is_there(key));
            Outage { since: at, keys: hit.map(|(place, _)| place).collect() }
        };
        self.open.entry(group).or_insert_with(fresh);
        self.struck.insert(group, ());
    }

    /// An operation has ended, after some time or without an answer. It was for one group, or for all.
    pub fn ended(&mut self, group: Option<GroupId>, took: Option<Span>) {
        self.operations += 1;
        if !self.struck.is_empty() && took.is_none_or(|took| took > LONG) {
            let is_direct = group.is_some_and(|group| self.struck.contains_key(&group));
            self.suffered[usize::from(!is_direct)] += 1;
        }
    }

    /// Somebody leads it.
    pub fn end(&mut self, group: GroupId, at: Time) {
        let Some(outage) = self.open.remove(&group) else { return };
        let span = at.since(outage.since);
        self.longest = self.longest.max(span);
        if span <= LONG || outage.keys.is_empty() {
            return;
        }
        let keys = Rc::make_mut(&mut self.keys);
        for place in outage.keys.iter() {
            // Where it moved meanwhile, another outage may have hit it.
            if let Some((_, hit @ false)) = keys.get_mut(*place as usize) {
                *hit = true;
                self.hit += 1;
            }
        }
    }

    /// The longest one.
    #[must_use]
    pub fn longest(&self, now: Time) -> Span {
        let open = self.open.values().map(|it| now.since(it.since));
        open.max().unwrap_or_default().max(self.longest)
    }

    /// The share of the keys of the start, in millionths, that nobody could write for longer than a second.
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
        // What was hit once counts once.
        outages.begin(GroupId(2), last, Time(10_000_000));
        assert_eq!(outages.share(Time(20_000_000)), 250_000);
    }
}
