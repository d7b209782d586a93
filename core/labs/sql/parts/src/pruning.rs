//! Lets observers forget old records, so that their memory does not grow with the run.
//!
//! An observer links events that belong together, such as the shares of a commit. They are normally
//! milliseconds apart, but a fault can delay one for any length of time. A record therefore stays
//! for `RETENTION` after its last update, and for longer if the observer knows that it is needed.
//! For example, the first share of a commit stays for as long as the shard of the second is down.
//!
//! **Invariant:** a record is checked before it is dropped. An event whose record is gone is never
//! a violation, and the verdict admits that it was not checked.

use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_base::Duration;
use shardlab_base::cow_log::CowLog;

/// The least time between two calls of `Observer::prune`.
pub(crate) const PRUNING_INTERVAL: Duration = Duration::seconds(5);
/// The number of prunings that a record survives after its last update.
const RETAINED_GENERATIONS: u64 = 2;
/// The least time for which a record stays after its last update.
pub(crate) const RETENTION: Duration = Duration(PRUNING_INTERVAL.0 * RETAINED_GENERATIONS);
/// The retention of writes with an unknown outcome. It is long because they may commit only when an
/// outage ends, and affordable because they are rare.
pub(crate) const IN_DOUBT_RETENTION: Duration = Duration::seconds(120);

#[derive(Clone, Debug)]
struct Entry<V> {
    value: V,
    generation: u64,
}

/// A copy-on-write map whose entries expire. Their age is counted in *generations*, each of which
/// ends with a call of `prune`.
#[derive(Clone, Debug)]
pub(crate) struct RecentMap<K, V = ()> {
    entries: Rc<BTreeMap<K, Entry<V>>>,
    generation: u64,
}

impl<K, V> Default for RecentMap<K, V> {
    fn default() -> Self {
        Self { entries: Rc::default(), generation: 0 }
    }
}

impl<K: Copy + Ord, V: Clone> RecentMap<K, V> {
    pub(crate) fn get(&self, key: &K) -> Option<&V> {
        self.entries.get(key).map(|entry| &entry.value)
    }

    pub(crate) fn contains(&self, key: &K) -> bool {
        self.entries.contains_key(key)
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &K> {
        self.entries.keys()
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &V> {
        self.entries.values().map(|entry| &entry.value)
    }

    /// Adds or replaces an entry, whose age starts anew.
    pub(crate) fn insert(&mut self, key: K, value: V) {
        Rc::make_mut(&mut self.entries).insert(key, Entry { value, generation: self.generation });
    }

    pub(crate) fn remove(&mut self, key: &K) -> Option<V> {
        Rc::make_mut(&mut self.entries).remove(key).map(|entry| entry.value)
    }

    /// Drops the entries that are older than `RETENTION` and not needed. Returns their highest key.
    pub(crate) fn prune(&mut self, is_needed: impl Fn(&K, &V) -> bool) -> Option<K> {
        self.generation += 1;
        let oldest_retained = self.generation.saturating_sub(RETAINED_GENERATIONS);
        let dropped = Rc::make_mut(&mut self.entries).extract_if(.., |key, entry| {
            entry.generation < oldest_retained && !is_needed(key, &entry.value)
        });
        dropped.map(|(key, _)| key).max()
    }
}

/// Keeps only the needed items in `log`, and returns the others. Both keep their order.
pub(crate) fn prune_log<T: Clone>(
    log: &mut CowLog<T>,
    is_needed: impl Fn(&T) -> bool,
) -> CowLog<T> {
    let all = core::mem::take(log);
    let mut dropped = CowLog::default();
    for item in all.iter_from(0) {
        if is_needed(item) {
            log.push(item.clone());
        } else {
            dropped.push(item.clone());
        }
    }
    dropped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_old_entries_that_are_not_needed_expire() {
        let mut map = RecentMap::<u32, bool>::default();
        map.insert(1, false);
        map.insert(2, true);
        map.insert(3, false);
        for _ in 0..RETAINED_GENERATIONS {
            assert_eq!(map.prune(|_, is_needed| *is_needed), None);
        }
        map.insert(3, false);
        assert_eq!(map.prune(|_, is_needed| *is_needed), Some(1));
        assert!(map.keys().copied().eq([2, 3]));
    }
}
