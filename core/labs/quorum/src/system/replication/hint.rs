//! The store for hinted handoff, in which a node buffers writes for replicas that are down.
//!
//! A replica may stay down indefinitely, so the store is bounded: it rejects new hints when it is
//! full, and drops those that outlive their time to live (TTL). Both losses are counted, because
//! each is a write that its replica lacks until another mechanism, such as anti-entropy, repairs
//! it.
//!
//! Reading a hint does not remove it, since its delivery may fail. For example, a node stores a
//! hint for n3, resends whatever `pending_for` returns until n3 acknowledges it, and only then
//! calls `remove`.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};

/// A write, the `payload`, that waits to be delivered to the replica `target`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hint<T> {
    pub target: NodeId,
    /// Start of the TTL, on a local clock that is monotonic across restarts.
    pub ttl_start: Time,
    pub payload: T,
    /// Unique within the store.
    pub id: u64,
}

/// One node's hints, oldest first.
#[derive(Clone, Debug)]
pub struct HintStore<T> {
    capacity: usize,
    ttl: Duration,
    entries: VecDeque<Hint<T>>,
    next_id: u64,
    /// Hints rejected because the store was full.
    pub rejected: u64,
    /// Hints dropped after their TTL.
    pub expired: u64,
}

impl<T> HintStore<T> {
    #[must_use]
    pub fn new(capacity: usize, ttl: Duration) -> Self {
        Self { capacity, ttl, entries: VecDeque::new(), next_id: 0, rejected: 0, expired: 0 }
    }

    /// Restores persisted hints with their IDs and ages. New IDs continue after the highest.
    #[must_use]
    pub fn restored(
        capacity: usize,
        ttl: Duration,
        entries: impl IntoIterator<Item = Hint<T>>,
    ) -> Self {
        let mut entries: Vec<Hint<T>> = entries.into_iter().collect();
        entries.sort_by_key(|hint| hint.id);
        let next_id = entries.last().map_or(0, |hint| hint.id.saturating_add(1));
        Self { entries: entries.into(), next_id, ..Self::new(capacity, ttl) }
    }

    /// Oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &Hint<T>> {
        self.entries.iter()
    }

    /// Returns the hint's ID, or `None` if the store is full; a rejected hint must not count
    /// towards a quorum. If the hint does count towards a sloppy quorum, the caller can keep it
    /// from expiring by passing a `ttl_start` in the future.
    pub fn store(&mut self, target: NodeId, payload: T, ttl_start: Time, now: Time) -> Option<u64> {
        self.expire(now);
        if self.entries.len() >= self.capacity {
            self.rejected = self.rejected.saturating_add(1);
            return None;
        }
        let id = self.next_id;
        self.next_id += 1;
        self.entries.push_back(Hint { target, ttl_start, payload, id });
        Some(id)
    }

    /// The oldest hints for `target`. They remain stored until `remove`.
    pub fn pending_for(
        &mut self,
        target: NodeId,
        limit: usize,
        now: Time,
    ) -> impl Iterator<Item = &Hint<T>> {
        self.expire(now);
        self.entries.iter().filter(move |hint| hint.target == target).take(limit)
    }

    /// Replaces a hint's payload, preserving its ID and age.
    pub fn replace(&mut self, id: u64, payload: T) {
        let position = self.entries.binary_search_by(|hint| hint.id.cmp(&id));
        if let Some(hint) = position.ok().and_then(|index| self.entries.get_mut(index)) {
            hint.payload = payload;
        }
    }

    /// Removes a delivered hint. Returns whether it was still stored.
    pub fn remove(&mut self, id: u64) -> bool {
        let position = self.entries.binary_search_by(|hint| hint.id.cmp(&id));
        position.is_ok_and(|index| self.entries.remove(index).is_some())
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    fn expire(&mut self, now: Time) {
        let (previous_len, ttl) = (self.entries.len(), self.ttl);
        self.entries.retain(|hint| now.since(hint.ttl_start) <= ttl);
        self.expired = self.expired.saturating_add((previous_len - self.entries.len()) as u64);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_base::Rng;

    #[test]
    fn restart_preserves_ids_and_ages() {
        let mut hints = HintStore::new(8, Duration(100));
        let ids: Vec<u64> = (0..4)
            .filter_map(|index| hints.store(NodeId(1), index, Time(10 * index), Time(10 * index)))
            .collect();
        assert!(hints.remove(ids[1]));
        let entries: Vec<Hint<u64>> = hints.iter().cloned().collect();
        let mut restored = HintStore::restored(8, Duration(100), entries.into_iter().rev());
        assert_eq!(restored.store(NodeId(2), 9, Time(105), Time(105)), Some(ids[3] + 1));
        let remaining: Vec<u64> = restored.iter().map(|hint| hint.id).collect();
        assert_eq!(remaining, [ids[2], ids[3], ids[3] + 1], "the first hint should have expired");
        assert_eq!(restored.expired, 1);
    }

    #[test]
    fn matches_bounded_list_with_ttl() {
        let (mut total_expired, mut total_rejected, mut total_delivered) = (0, 0, 0);
        for seed in 0..300 {
            let mut rng = Rng::derive(seed, /* stream */ 6);
            let (capacity, ttl) = (rng.between(1, 8) as usize, Duration(rng.between(20, 200)));
            let mut hints = HintStore::new(capacity, ttl);
            let mut model: Vec<(u64, NodeId, Time)> = Vec::new();
            let (mut now, mut expired, mut rejected) = (Time::ZERO, 0, 0);
            for payload in 0..100_u64 {
                now += Duration(rng.below(20));
                let previous_len = model.len();
                let node = NodeId(rng.below(3) as u32);
                // Store a hint, list a node's pending hints, or acknowledge a random ID.
                match rng.below(3) {
                    0 => {
                        model.retain(|(_, _, ttl_start)| now.since(*ttl_start) <= ttl);
                        expired += (previous_len - model.len()) as u64;
                        let stored = hints.store(node, payload, now, now);
                        assert_eq!(stored.is_some(), model.len() < capacity);
                        match stored {
                            Some(id) => model.push((id, node, now)),
                            None => rejected += 1,
                        }
                    }
                    1 => {
                        model.retain(|(_, _, ttl_start)| now.since(*ttl_start) <= ttl);
                        expired += (previous_len - model.len()) as u64;
                        let pending_ids: Vec<u64> =
                            hints.pending_for(node, 2, now).map(|hint| hint.id).collect();
                        let for_node = model.iter().filter(|(_, target, _)| *target == node);
                        assert!(for_node.take(2).map(|(id, ..)| *id).eq(pending_ids));
                    }
                    _ => {
                        // `payload` is also the iteration number, so no higher ID has been issued.
                        let id = rng.below(payload + 1);
                        model.retain(|(hint_id, ..)| *hint_id != id);
                        let acknowledged = hints.remove(id);
                        assert_eq!(acknowledged, model.len() < previous_len);
                        total_delivered += u64::from(acknowledged);
                    }
                }
                assert_eq!((hints.len(), hints.is_empty()), (model.len(), model.is_empty()));
            }
            assert_eq!((hints.expired, hints.rejected), (expired, rejected), "seed {seed}");
            total_expired += expired;
            total_rejected += rejected;
        }
        let coverage = [total_expired, total_rejected, total_delivered];
        assert!(coverage.iter().all(|count| *count > 100), "{coverage:?}");
    }
}
