//! Dotted version vectors (Preguiça et al., 2010).
//!
//! A *dot* (actor, counter) identifies a write. A read returns the values and a causal context; a
//! write passes that context back and supersedes exactly the values it covers. Concurrent values
//! remain as *siblings*. Plain per-node version vectors either lose concurrent writes through one
//! coordinator or accumulate siblings; with dots, there are never more siblings than concurrent
//! writes.
//!
//! Our actors are clients, not nodes. A retry at another coordinator therefore keeps its dot, and
//! added nodes or wiped disks do not matter. The cost is a context that grows with the number of
//! writers; stores that count per node avoid that but create a sibling per retry.
//!
//! Invariant: a dot supersedes all earlier dots of its actor, seen or not, in any arrival order. An
//! actor must never reuse a counter, so a client that loses its counter must become a new actor.

use alloc::vec::Vec;

/// One incarnation of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Actor(pub u64);

/// Identifies a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Dot {
    pub actor: Actor,
    /// Per-actor counter, starting at 1.
    pub count: u64,
}

/// A causal context: covers each actor's dots up to a counter.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct VersionVector(Vec<Dot>);

impl VersionVector {
    /// The actor's highest known counter, or 0.
    #[must_use]
    pub fn counter(&self, actor: Actor) -> u64 {
        self.find(actor).map_or(0, |at| self.0[at].count)
    }

    #[must_use]
    pub fn covers(&self, dot: Dot) -> bool {
        dot.count <= self.counter(dot.actor)
    }

    /// Whether every dot covered by `other` is covered by `self`.
    #[must_use]
    pub fn includes(&self, other: &Self) -> bool {
        other.0.iter().all(|dot| self.covers(*dot))
    }

    /// Advances the actor's counter to cover `dot`.
    pub fn observe(&mut self, dot: Dot) {
        match self.find(dot.actor) {
            Ok(at) => self.0[at].count = self.0[at].count.max(dot.count),
            Err(at) => self.0.insert(at, dot),
        }
    }

    /// Pointwise maximum.
    pub fn join(&mut self, other: &Self) {
        for dot in &other.0 {
            self.observe(*dot);
        }
    }

    /// The last known dot of each actor, by actor.
    #[must_use]
    pub fn dots(&self) -> &[Dot] {
        &self.0
    }

    fn find(&self, actor: Actor) -> Result<usize, usize> {
        self.0.binary_search_by(|dot| dot.actor.cmp(&actor))
    }
}

/// One replica's state for a key: concurrent values and their causal context.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Siblings<V> {
    context: VersionVector,
    /// Sorted by dot.
    values: Vec<(Dot, V)>,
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

    /// The values, by dot.
    #[must_use]
    pub fn values(&self) -> &[(Dot, V)] {
        &self.values
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    /// Applies a write with the actor's next locally known counter. Returns `None` on overflow.
    pub fn write(&mut self, seen: &VersionVector, actor: Actor, value: V) -> Option<Dot> {
        let known = self.context.counter(actor).max(seen.counter(actor));
        let dot = Dot { actor, count: known.checked_add(1)? };
        self.apply(seen, dot, value);
        Some(dot)
    }

    /// Applies a write with the writer's causal `context`. Returns false, changing nothing, if
    /// `dot` is already covered.
    pub fn apply(&mut self, seen: &VersionVector, dot: Dot, value: V) -> bool {
        if self.context.covers(dot) {
            return false;
        }
        let mut write = Self::default();
        write.context.join(seen);
        write.context.observe(Dot { count: dot.count - 1, ..dot });
        write.context.observe(dot);
        write.put(dot, value);
        self.merge(&write)
    }

    /// Merges another replica's state. Returns whether anything changed.
    pub fn merge(&mut self, other: &Self) -> bool {
        // Equal contexts do not imply equal values: a delete supersedes its coordinator's values
        // and may be retried at another coordinator.
        let before = self.values.len();
        self.values.retain(|(dot, _)| other.contains(*dot) || !other.context.covers(*dot));
        let mut is_new = self.values.len() < before || !self.context.includes(&other.context);
        for (dot, value) in &other.values {
            if !self.context.covers(*dot) {
                self.put(*dot, value.clone());
                is_new = true;
            }
        }
        self.context.join(&other.context);
        is_new
    }

    /// Last write wins: silently discards all but the highest-ranked value. All replicas must use
    /// the same `rank`.
    ///
    /// Call this after every write and merge, and write with an empty context. Otherwise a
    /// lower-ranked value could causally supersede a higher one, and replicas with equal contexts
    /// would diverge.
    pub fn resolve_lww<K: Ord>(&mut self, rank: impl Fn(&V) -> K) {
        let ranked = self.values.iter().map(|(dot, value)| (rank(value), *dot));
        let Some((_, last)) = ranked.max() else { return };
        self.values.retain(|(dot, _)| *dot == last);
    }

    #[must_use]
    pub fn contains(&self, dot: Dot) -> bool {
        self.values.binary_search_by(|(known, _)| known.cmp(&dot)).is_ok()
    }

    fn put(&mut self, dot: Dot, value: V) {
        if let Err(at) = self.values.binary_search_by(|(known, _)| known.cmp(&dot)) {
            self.values.insert(at, (dot, value));
        }
    }

    /// The sorted values without dots, for comparing replicas.
    #[must_use]
    pub fn sorted(&self) -> Vec<V>
    where
        V: Ord,
    {
        let mut values: Vec<V> = self.values.iter().map(|(_, value)| value.clone()).collect();
        values.sort();
        values
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::collections::{BTreeMap, BTreeSet};
    use shardlab_base::Rng;

    /// Reference model: the explicit causal history of each write.
    type Histories = BTreeMap<u32, BTreeSet<u32>>;

    /// The writes that are in no other write's causal history.
    fn maximal_writes(writes: &BTreeSet<u32>, histories: &Histories) -> BTreeSet<u32> {
        let seen = |write: &u32| writes.iter().any(|other| histories[other].contains(write));
        writes.iter().copied().filter(|write| !seen(write)).collect()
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
            let mut rng = Rng::derive(seed, 1);
            let mut histories = Histories::new();
            let mut replicas: Vec<Siblings<u32>> = alloc::vec![Siblings::default(); 3];
            let mut model: Vec<BTreeSet<u32>> = alloc::vec![BTreeSet::new(); 3];
            let mut clients = alloc::vec![(VersionVector::default(), BTreeSet::new()); 3];
            for write in 0..40 {
                let (at, client) = (rng.below(3) as usize, rng.below(3) as usize);
                match rng.below(3) {
                    0 => {
                        let (seen, known) = &clients[client];
                        let dot = Dot { actor: Actor(client as u64), count: u64::from(write) + 1 };
                        assert!(replicas[at].apply(seen, dot, write));
                        histories.insert(write, known.clone());
                        clients[client].0.observe(dot);
                        clients[client].1.insert(write);
                        model[at].insert(write);
                        let left = maximal_writes(&model[at], &histories);
                        superseded += model[at].len() - left.len();
                        model[at] = left;
                    }
                    1 => {
                        let other = replicas[(at + 1) % 3].clone();
                        replicas[at].merge(&other);
                        let both: BTreeSet<u32> =
                            model[at].union(&model[(at + 1) % 3]).copied().collect();
                        model[at] = maximal_writes(&both, &histories);
                    }
                    _ => {
                        // A read extends the client's context.
                        clients[client].0.join(replicas[at].context());
                        clients[client].1.extend(causal_past(&model[at], &histories));
                    }
                }
                assert!(model[at].iter().copied().eq(replicas[at].sorted()), "seed {seed}");
                max_siblings = max_siblings.max(replicas[at].values().len());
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
            let mut rng = Rng::derive(seed, 2);
            let mut replicas: Vec<Siblings<u32>> = alloc::vec![Siblings::default(); 3];
            for write in 0..12 {
                let (at, from) = (rng.below(3) as usize, rng.below(3) as usize);
                let seen = if rng.bernoulli(500_000) {
                    replicas[from].context().clone()
                } else {
                    VersionVector::default()
                };
                replicas[at].write(&seen, Actor(at as u64), write);
            }
            let merged = |order: [usize; 4]| {
                let mut all = Siblings::default();
                for at in order {
                    all.merge(&replicas[at]);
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
        let (empty, dot) = (VersionVector::default(), Dot { actor: Actor(1), count: 1 });
        let mut replicas: Vec<Siblings<u32>> = alloc::vec![Siblings::default(); 3];
        for replica in &mut replicas {
            assert!(replica.apply(&empty, dot, 1) && !replica.apply(&empty, dot, 1));
        }
        let other = replicas[1].clone();
        assert!(!replicas[0].merge(&other));
        assert_eq!(replicas[0].sorted(), [1]);
        // The write is superseded, then retried.
        let seen = replicas[0].context().clone();
        assert!(replicas[0].apply(&seen, Dot { actor: Actor(2), count: 1 }, 2));
        assert!(!replicas[0].apply(&empty, dot, 1));
        // At another replica, the actor's next write arrives first.
        let mut late = Siblings::default();
        assert!(late.apply(&empty, Dot { actor: Actor(1), count: 2 }, 3));
        assert!(!late.apply(&empty, dot, 1));
        assert!(replicas[0].merge(&late));
        assert_eq!(replicas[0].sorted(), [2, 3]);
    }

    #[test]
    fn equal_contexts_with_different_values_converge() {
        let (empty, delete) = (VersionVector::default(), Dot { actor: Actor(2), count: 1 });
        let mut one = Siblings::default();
        one.write(&empty, Actor(1), 1);
        let (seen, mut two) = (one.context().clone(), one.clone());
        // The delete is tried at two coordinators; only one has seen the value.
        assert!(one.apply(&seen, delete, 0) && two.apply(&empty, delete, 0));
        assert_eq!(one.context(), two.context());
        assert!(!one.clone().merge(&two) && two.merge(&one));
        assert_eq!((one.sorted(), two.sorted()), (alloc::vec![0], alloc::vec![0]));
    }

    #[test]
    fn siblings_are_bounded_by_client_count() {
        let (mut replica, mut seen) =
            (Siblings::default(), [VersionVector::default(), VersionVector::default()]);
        for round in 0..100_u32 {
            let client = round as usize % 2;
            replica.write(&seen[client], Actor(client as u64), round);
            assert!(replica.values().len() <= 2);
            // Each client reads before the other's next write.
            seen[client] = replica.context().clone();
        }
    }

    #[test]
    fn lww_keeps_maximum_and_counter_overflow_is_rejected() {
        let mut replica = Siblings::default();
        for value in [3, 9, 4] {
            replica.write(&VersionVector::default(), Actor(value), value);
        }
        replica.resolve_lww(|value| *value);
        assert_eq!(replica.sorted(), [9]);
        let mut end = VersionVector::default();
        end.observe(Dot { actor: Actor(1), count: u64::MAX });
        assert_eq!(replica.write(&end, Actor(1), 5), None);
        assert_eq!(replica.sorted(), [9]);
    }

    /// A last-write-wins timestamp and a write id.
    type Ranked = (u64, u32);

    fn rank(value: &Ranked) -> u64 {
        value.0
    }

    #[test]
    fn lww_converges_to_maximum() {
        for seed in 0..1_000 {
            let mut rng = Rng::derive(seed, 9);
            let mut replicas: Vec<Siblings<Ranked>> = alloc::vec![Siblings::default(); 3];
            let mut known: Vec<BTreeMap<Dot, u64>> = alloc::vec![BTreeMap::new(); 3];
            let mut last = [0; 3];
            for write in 0..30 {
                let (at, from) = (rng.below(3) as usize, rng.below(3) as usize);
                if rng.bernoulli(500_000) {
                    // Skewed timestamps with frequent ties, monotonic per actor.
                    last[at] += rng.below(3);
                    let value = (last[at], write);
                    let dot =
                        replicas[at].write(&VersionVector::default(), Actor(at as u64), value);
                    known[at].insert(dot.expect("the counter should not overflow"), value.0);
                } else {
                    let (other, more) = (replicas[from].clone(), known[from].clone());
                    replicas[at].merge(&other);
                    known[at].extend(more);
                }
                replicas[at].resolve_lww(rank);
                let last = known[at].iter().map(|(dot, rank)| (*rank, *dot)).max();
                let held = replicas[at].values().iter().map(|(dot, value)| (value.0, *dot));
                assert!(held.eq(last), "seed {seed}");
            }
        }
    }

    #[test]
    fn lww_with_causal_contexts_diverges() {
        let (first, second, empty) = (Actor(1), Actor(2), VersionVector::default());
        let mut origin = Siblings::default();
        origin.write(&empty, first, (9, 1));
        let mut concurrent = Siblings::default();
        concurrent.write(&empty, second, (7, 2));
        let mut one = origin.clone();
        one.merge(&concurrent);
        one.resolve_lww(rank);
        // A causally later write has a lower timestamp.
        let seen = origin.context().clone();
        origin.write(&seen, first, (5, 3));
        let mut two = origin.clone();
        for (replica, other) in [(&mut one, &origin), (&mut two, &concurrent)] {
            replica.merge(other);
            replica.resolve_lww(rank);
        }
        assert_eq!(one.context(), two.context());
        assert_eq!((one.sorted(), two.sorted()), (alloc::vec![(5, 3)], alloc::vec![(7, 2)]));
    }
}
