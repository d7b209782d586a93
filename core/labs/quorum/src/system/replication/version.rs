//! Dotted version vectors (Preguiça et al., 2010).
//!
//! Without a leader, writes of one key arrive at its replicas in any order, and a replica must tell
//! an overwrite from a concurrent write. A dot therefore identifies each write. A read returns the
//! values and a causal context, which covers the dots that the replica has seen. A write passes
//! that context back and supersedes exactly the values that it covers. Concurrent values remain as
//! *siblings*.
//!
//! For example, A writes "milk" with the dot A1, and B, having read nothing, writes "eggs" with B1.
//! Both remain. A then reads them with the context {A1, B1} and writes "milk, eggs" as A2, which
//! supersedes both. A replica that missed A2 drops the old values when it merges, because the other
//! replica's context covers dots whose values that replica no longer holds.
//!
//! Plain per-node version vectors either lose concurrent writes through one coordinator or
//! accumulate siblings. With dots, there are never more siblings than concurrent writes.
//!
//! Our actors are clients, not nodes. A retry at another coordinator therefore keeps its dot, and a
//! new or wiped node has no counter to recover. The cost is a context that grows with the number of
//! writers; stores that count per node avoid that but create a sibling per retry.
//!
//! Invariant: a dot supersedes all earlier dots of its actor, seen or not, in any arrival order. An
//! actor must never reuse a counter, so a client that loses its counter must become a new actor.
//!
//! The crate root defines *dot*.

use alloc::vec::Vec;

/// A writer: one client, for as long as it remembers its counter and causal contexts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Actor(pub u64);

/// Identifies a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Dot {
    pub actor: Actor,
    /// Per-actor counter, starting at 1.
    pub counter: u64,
}

/// A causal context, which covers each actor's dots up to a counter. It holds the last dot of each
/// actor, sorted by actor.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct VersionVector(Vec<Dot>);

impl VersionVector {
    /// The actor's highest known counter, or 0.
    #[must_use]
    pub fn counter(&self, actor: Actor) -> u64 {
        self.find(actor).map_or(0, |index| self.0[index].counter)
    }

    #[must_use]
    pub fn covers(&self, dot: Dot) -> bool {
        dot.counter <= self.counter(dot.actor)
    }

    /// Whether every dot covered by `other` is covered by `self`.
    #[must_use]
    pub fn includes(&self, other: &Self) -> bool {
        other.0.iter().all(|dot| self.covers(*dot))
    }

    /// Advances the actor's counter to cover `dot`.
    pub fn observe(&mut self, dot: Dot) {
        match self.find(dot.actor) {
            Ok(index) => self.0[index].counter = self.0[index].counter.max(dot.counter),
            Err(index) => self.0.insert(index, dot),
        }
    }

    /// Pointwise maximum.
    pub fn join(&mut self, other: &Self) {
        for dot in &other.0 {
            self.observe(*dot);
        }
    }

    /// The last known dot of each actor, sorted by actor.
    #[must_use]
    pub fn dots(&self) -> &[Dot] {
        &self.0
    }

    fn find(&self, actor: Actor) -> Result<usize, usize> {
        self.0.binary_search_by(|dot| dot.actor.cmp(&actor))
    }
}

/// One of a key's concurrent values, with the dot of the write that produced it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Sibling<V> {
    pub dot: Dot,
    pub value: V,
}

/// One replica's state for a key: concurrent values and their causal context.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Siblings<V> {
    context: VersionVector,
    /// Sorted by dot.
    values: Vec<Sibling<V>>,
}

impl<V> Default for Siblings<V> {
    fn default() -> Self {
        Self { context: VersionVector::default(), values: Vec::new() }
    }
}

impl<V: Clone> Siblings<V> {
    /// The context that a reader passes back with its next write.
    #[must_use]
    pub fn context(&self) -> &VersionVector {
        &self.context
    }

    /// The values with their dots, sorted by dot.
    #[must_use]
    pub fn values(&self) -> &[Sibling<V>] {
        &self.values
    }

    /// The values without their dots, in the same order.
    pub fn iter(&self) -> impl Iterator<Item = &V> {
        self.values.iter().map(|sibling| &sibling.value)
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    /// Applies a write with the actor's next locally known counter. Returns `None` on overflow.
    pub fn write(&mut self, context: &VersionVector, actor: Actor, value: V) -> Option<Dot> {
        let last_counter = self.context.counter(actor).max(context.counter(actor));
        let dot = Dot { actor, counter: last_counter.checked_add(1)? };
        self.apply(context, dot, value);
        Some(dot)
    }

    /// Applies a write with the writer's causal `context`. Returns false, changing nothing, if
    /// `dot` is already covered.
    pub fn apply(&mut self, context: &VersionVector, dot: Dot, value: V) -> bool {
        if self.context.covers(dot) {
            return false;
        }
        // The write is merged like the state of a replica that holds nothing else.
        let mut write = Self::default();
        write.context.join(context);
        // Observing the dot also covers its actor's earlier dots, and so supersedes them.
        write.context.observe(dot);
        write.put(dot, value);
        self.merge(&write)
    }

    /// Merges another replica's state. Returns whether anything changed.
    pub fn merge(&mut self, other: &Self) -> bool {
        // Drop the values that `other` has seen but no longer holds, even if the contexts are
        // equal. A delete supersedes the values that its coordinator has seen, so a retry at
        // another coordinator can remove different values under the same dot.
        let before = self.values.len();
        self.values
            .retain(|Sibling { dot, .. }| other.contains(*dot) || !other.context.covers(*dot));
        let mut changed = self.values.len() < before || !self.context.includes(&other.context);
        // Adopt the values that are new here. One that is covered but absent has been superseded.
        for Sibling { dot, value } in &other.values {
            if !self.context.covers(*dot) {
                self.put(*dot, value.clone());
                changed = true;
            }
        }
        self.context.join(&other.context);
        changed
    }

    /// Last write wins: silently discards all but the highest-ranked value. All replicas must use
    /// the same `rank`.
    ///
    /// Call this after every write and merge, and write with an empty context. Otherwise replicas
    /// can diverge: suppose a write of rank 5 causally supersedes one of rank 9, and a write of
    /// rank 7 is concurrent. A replica that has already discarded 7 in favor of 9 ends up with 5,
    /// while the others keep 7.
    pub fn resolve_lww<K: Ord>(&mut self, rank: impl Fn(&V) -> K) {
        let ranked = self.values.iter().map(|sibling| (rank(&sibling.value), sibling.dot));
        let Some((_, winner)) = ranked.max() else { return };
        self.values.retain(|sibling| sibling.dot == winner);
    }

    #[must_use]
    pub fn contains(&self, dot: Dot) -> bool {
        self.values.binary_search_by_key(&dot, |sibling| sibling.dot).is_ok()
    }

    fn put(&mut self, dot: Dot, value: V) {
        if let Err(index) = self.values.binary_search_by_key(&dot, |sibling| sibling.dot) {
            self.values.insert(index, Sibling { dot, value });
        }
    }

    /// The sorted values without dots, for comparing replicas.
    #[must_use]
    pub fn sorted_values(&self) -> Vec<V>
    where
        V: Ord,
    {
        let mut values: Vec<V> = self.iter().cloned().collect();
        values.sort();
        values
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::collections::{BTreeMap, BTreeSet};
    use shardlab_base::Rng;

    /// A probability of 50 %, in parts per million.
    const ONE_HALF_PPM: u32 = 500_000;

    /// Reference model: the explicit causal history of each write.
    type Histories = BTreeMap<u32, BTreeSet<u32>>;

    /// The writes that are in no other write's causal history.
    fn maximal_writes(writes: &BTreeSet<u32>, histories: &Histories) -> BTreeSet<u32> {
        let is_superseded =
            |write: &u32| writes.iter().any(|other| histories[other].contains(write));
        writes.iter().copied().filter(|write| !is_superseded(write)).collect()
    }

    fn causal_past(writes: &BTreeSet<u32>, histories: &Histories) -> BTreeSet<u32> {
        let mut all = writes.clone();
        for write in writes {
            all.extend(&histories[write]);
        }
        all
    }

    #[test]
    fn matches_causal_history_model() {
        let (mut max_siblings, mut superseded) = (0, 0);
        // Actors are clients, so each has seen its own writes.
        for seed in 0..2_000 {
            let mut rng = Rng::derive(seed, /* stream */ 1);
            let mut histories = Histories::new();
            let mut replicas: Vec<Siblings<u32>> = alloc::vec![Siblings::default(); 3];
            let mut model: Vec<BTreeSet<u32>> = alloc::vec![BTreeSet::new(); 3];
            // Each client has a causal context and, for the model, the set of writes it has seen.
            let mut clients = alloc::vec![(VersionVector::default(), BTreeSet::new()); 3];
            for write in 0..40 {
                let (replica_index, client) = (rng.below(3) as usize, rng.below(3) as usize);
                // Write, merge from the next replica, or read.
                match rng.below(3) {
                    0 => {
                        let (context, history) = &clients[client];
                        let dot =
                            Dot { actor: Actor(client as u64), counter: u64::from(write) + 1 };
                        assert!(replicas[replica_index].apply(context, dot, write));
                        histories.insert(write, history.clone());
                        clients[client].0.observe(dot);
                        clients[client].1.insert(write);
                        model[replica_index].insert(write);
                        let surviving = maximal_writes(&model[replica_index], &histories);
                        superseded += model[replica_index].len() - surviving.len();
                        model[replica_index] = surviving;
                    }
                    1 => {
                        let other = replicas[(replica_index + 1) % 3].clone();
                        replicas[replica_index].merge(&other);
                        let combined: BTreeSet<u32> = model[replica_index]
                            .union(&model[(replica_index + 1) % 3])
                            .copied()
                            .collect();
                        model[replica_index] = maximal_writes(&combined, &histories);
                    }
                    _ => {
                        // A read extends the client's context.
                        clients[client].0.join(replicas[replica_index].context());
                        clients[client].1.extend(causal_past(&model[replica_index], &histories));
                    }
                }
                assert!(
                    model[replica_index]
                        .iter()
                        .copied()
                        .eq(replicas[replica_index].sorted_values()),
                    "seed {seed}"
                );
                max_siblings = max_siblings.max(replicas[replica_index].values().len());
            }
        }
        assert!(
            max_siblings > 2 && superseded > 1_000,
            "{max_siblings} siblings, {superseded} superseded"
        );
    }

    #[test]
    fn merge_is_commutative_and_idempotent() {
        for seed in 0..500 {
            let mut rng = Rng::derive(seed, /* stream */ 2);
            let mut replicas: Vec<Siblings<u32>> = alloc::vec![Siblings::default(); 3];
            for write in 0..12 {
                let (index, from) = (rng.below(3) as usize, rng.below(3) as usize);
                let context = if rng.bernoulli(ONE_HALF_PPM) {
                    replicas[from].context().clone()
                } else {
                    VersionVector::default()
                };
                replicas[index].write(&context, Actor(index as u64), write);
            }
            let merged = |order: [usize; 4]| {
                let mut all = Siblings::default();
                for index in order {
                    all.merge(&replicas[index]);
                }
                all
            };
            let first = merged([0, 1, 2, 0]);
            assert_eq!(first, merged([2, 1, 0, 0]), "seed {seed}");
            assert_eq!(first, merged([1, 1, 2, 0]), "seed {seed}");
            assert!(!first.clone().merge(&replicas[0]), "seed {seed}");
        }
    }

    #[test]
    fn retried_write_is_not_duplicated_or_resurrected() {
        let (empty, dot) = (VersionVector::default(), Dot { actor: Actor(1), counter: 1 });
        let mut replicas: Vec<Siblings<u32>> = alloc::vec![Siblings::default(); 3];
        for replica in &mut replicas {
            assert!(replica.apply(&empty, dot, 1) && !replica.apply(&empty, dot, 1));
        }
        let other = replicas[1].clone();
        assert!(!replicas[0].merge(&other));
        assert_eq!(replicas[0].sorted_values(), [1]);
        // The write is superseded, then retried.
        let context = replicas[0].context().clone();
        assert!(replicas[0].apply(&context, Dot { actor: Actor(2), counter: 1 }, 2));
        assert!(!replicas[0].apply(&empty, dot, 1));
        // At another replica, the actor's next write arrives first.
        let mut reordered = Siblings::default();
        assert!(reordered.apply(&empty, Dot { actor: Actor(1), counter: 2 }, 3));
        assert!(!reordered.apply(&empty, dot, 1));
        assert!(replicas[0].merge(&reordered));
        assert_eq!(replicas[0].sorted_values(), [2, 3]);
    }

    #[test]
    fn equal_contexts_with_different_values_converge() {
        let (empty, delete) = (VersionVector::default(), Dot { actor: Actor(2), counter: 1 });
        let mut replica_a = Siblings::default();
        replica_a.write(&empty, Actor(1), 1);
        let (context, mut replica_b) = (replica_a.context().clone(), replica_a.clone());
        // The delete is tried at two coordinators; only one has seen the value.
        // The value 0 stands for its tombstone.
        assert!(replica_a.apply(&context, delete, 0) && replica_b.apply(&empty, delete, 0));
        assert_eq!(replica_a.context(), replica_b.context());
        assert!(!replica_a.clone().merge(&replica_b) && replica_b.merge(&replica_a));
        assert_eq!(
            (replica_a.sorted_values(), replica_b.sorted_values()),
            (alloc::vec![0], alloc::vec![0])
        );
    }

    #[test]
    fn siblings_are_bounded_by_client_count() {
        let (mut replica, mut contexts) =
            (Siblings::default(), [VersionVector::default(), VersionVector::default()]);
        for round in 0..100_u32 {
            let client = round as usize % 2;
            replica.write(&contexts[client], Actor(client as u64), round);
            assert!(replica.values().len() <= 2);
            // Each client reads before the other's next write.
            contexts[client] = replica.context().clone();
        }
    }

    #[test]
    fn lww_keeps_maximum_and_counter_overflow_is_rejected() {
        let mut replica = Siblings::default();
        for value in [3, 9, 4] {
            replica.write(&VersionVector::default(), Actor(value), value);
        }
        replica.resolve_lww(|value| *value);
        assert_eq!(replica.sorted_values(), [9]);
        let mut exhausted = VersionVector::default();
        exhausted.observe(Dot { actor: Actor(1), counter: u64::MAX });
        assert_eq!(replica.write(&exhausted, Actor(1), 5), None);
        assert_eq!(replica.sorted_values(), [9]);
    }

    /// A last-write-wins timestamp and a write id.
    type Ranked = (u64, u32);

    fn rank(value: &Ranked) -> u64 {
        value.0
    }

    #[test]
    fn lww_converges_to_maximum() {
        for seed in 0..1_000 {
            let mut rng = Rng::derive(seed, /* stream */ 9);
            let mut replicas: Vec<Siblings<Ranked>> = alloc::vec![Siblings::default(); 3];
            let mut received_writes: Vec<BTreeMap<Dot, u64>> = alloc::vec![BTreeMap::new(); 3];
            let mut clocks = [0; 3];
            for write in 0..30 {
                let (index, from) = (rng.below(3) as usize, rng.below(3) as usize);
                if rng.bernoulli(ONE_HALF_PPM) {
                    // Skewed timestamps with frequent ties, monotonic per actor.
                    clocks[index] += rng.below(3);
                    let value = (clocks[index], write);
                    let dot = replicas[index].write(
                        &VersionVector::default(),
                        Actor(index as u64),
                        value,
                    );
                    received_writes[index]
                        .insert(dot.expect("the counter should not overflow"), value.0);
                } else {
                    let (other, other_writes) =
                        (replicas[from].clone(), received_writes[from].clone());
                    replicas[index].merge(&other);
                    received_writes[index].extend(other_writes);
                }
                replicas[index].resolve_lww(rank);
                let expected = received_writes[index].iter().map(|(dot, rank)| (*rank, *dot)).max();
                let stored =
                    replicas[index].values().iter().map(|Sibling { dot, value }| (value.0, *dot));
                assert!(stored.eq(expected), "seed {seed}");
            }
        }
    }

    /// Shows the misuse that `resolve_lww` warns of. Values are `(timestamp, write ID)`.
    #[test]
    fn lww_with_causal_contexts_diverges() {
        let (first, second, empty) = (Actor(1), Actor(2), VersionVector::default());
        let mut origin = Siblings::default();
        origin.write(&empty, first, (9, 1));
        let mut concurrent = Siblings::default();
        concurrent.write(&empty, second, (7, 2));
        let mut replica_a = origin.clone();
        replica_a.merge(&concurrent);
        replica_a.resolve_lww(rank);
        // A causally later write has a lower timestamp.
        let context = origin.context().clone();
        origin.write(&context, first, (5, 3));
        let mut replica_b = origin.clone();
        for (replica, other) in [(&mut replica_a, &origin), (&mut replica_b, &concurrent)] {
            replica.merge(other);
            replica.resolve_lww(rank);
        }
        assert_eq!(replica_a.context(), replica_b.context());
        assert_eq!(
            (replica_a.sorted_values(), replica_b.sorted_values()),
            (alloc::vec![(5, 3)], alloc::vec![(7, 2)])
        );
    }
}
