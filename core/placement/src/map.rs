//! [`PlacementMap`], the type through which labs use whichever strategy a scenario names.
//!
//! Besides forwarding the [`Placement`] trait, it offers the operations that only some strategies
//! have, such as assigning a partition by hand, with a neutral result for the others. The
//! `deferred` methods split a membership change from the slow rebuild that Maglev needs afterwards,
//! so that the caller can spread that work over several steps.
//!
//! The crate's root defines *point*, *share*, *first part*, *work unit* and *budget*.

use super::keys::KeySet;
use super::layered::Layered;
use super::preset::PresetRing;
use super::ring::{HashSpace, Point, shares_ppm};
use super::strategy::{CHANGE_OVERHEAD, LOOP_OVERHEAD, REHASH_LOOKUP, TABLE_LOOKUP};
use super::{
    Anchor, BoundedLoadRing, Directory, HashedKey, Jump, List, Maglev, ManualRing, Modulo,
    MultiProbe, NodeSpec, Owners, Placement, Range, Rendezvous, Ring, Skeleton, Slots, Strategy,
};
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::hash::mix;

/// The current mapping from keys to nodes under one strategy. It is an enum rather than a trait
/// object so that it can be cloned and compared.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PlacementMap {
    Modulo(Modulo),
    Ring(Ring),
    /// A ring whose points the scenario lists explicitly.
    ManualRing(ManualRing),
    /// A ring compatible with libketama or Cassandra.
    Preset(PresetRing),
    Rendezvous(Rendezvous),
    /// Hierarchical rendezvous hashing.
    Skeleton(Skeleton),
    Jump(Jump),
    Maglev(Maglev),
    MultiProbe(MultiProbe),
    /// Consistent hashing with bounded loads.
    Bounded(BoundedLoadRing),
    /// AnchorHash.
    Anchor(Anchor),
    /// A fixed number of hash slots, each assigned to a node, as in Redis Cluster.
    Slots(Slots),
    Range(Range),
    List(List),
    /// Composite partitioning, such as by region, then month, then hash.
    Layered(Layered),
    Directory(Directory),
}

impl PlacementMap {
    /// A map without nodes.
    #[must_use]
    pub fn new(strategy: &Strategy) -> Self {
        match strategy {
            Strategy::Modulo => Self::Modulo(Modulo::default()),
            Strategy::Ring {
                space:
                    space @ (HashSpace::Ketama | HashSpace::Cassandra | HashSpace::CassandraRandom),
                ..
            } => Self::Preset(PresetRing::new(*space)),
            Strategy::Ring { vnodes, space } => Self::Ring(Ring::in_space(*space, *vnodes)),
            Strategy::ManualRing { points } => Self::ManualRing(ManualRing::new(points)),
            Strategy::Rendezvous => Self::Rendezvous(Rendezvous::default()),
            Strategy::Skeleton { fanout } => Self::Skeleton(Skeleton::new(*fanout)),
            Strategy::Jump => Self::Jump(Jump::default()),
            Strategy::Maglev { size } => Self::Maglev(Maglev::new(*size)),
            Strategy::MultiProbe { probes } => Self::MultiProbe(MultiProbe::new(*probes)),
            Strategy::Bounded { vnodes, slack_percent } => {
                Self::Bounded(BoundedLoadRing::new(*vnodes, *slack_percent))
            }
            Strategy::Anchor { capacity } => Self::Anchor(Anchor::new(*capacity)),
            Strategy::Slots { count, slot_hash } => Self::Slots(Slots::new(*count, *slot_hash)),
            Strategy::Range { splits, ranges_per_node, .. } => {
                Self::Range(Range::new(splits, *ranges_per_node))
            }
            Strategy::List { values } => Self::List(List::new(values)),
            Strategy::Layered { levels } => Self::Layered(Layered::new(levels)),
            Strategy::Directory => Self::Directory(Directory::default()),
        }
    }

    #[must_use]
    pub fn with_nodes(strategy: &Strategy, specs: &[NodeSpec<'_>]) -> Self {
        let mut map = Self::new(strategy);
        match &mut map {
            // See `prefers_batch_join` for why these join all nodes at once.
            Self::Maglev(maglev) => maglev.join_all(specs),
            Self::Preset(preset) => preset.join_all(specs),
            Self::Ring(ring) => ring.join_all(specs),
            Self::Slots(slots) => slots.join_all(specs),
            _ => specs.iter().for_each(|spec| map.join(spec)),
        }
        map
    }

    /// Whether `count` initial nodes should join in one batch instead of one by one. Maglev then
    /// builds its table only once, and a preset ring can space its tokens (points) evenly. A plain
    /// ring sorts its points only once, but that cannot be spread over frames, so it must be small.
    /// Redis slots start as one contiguous range per node.
    #[must_use]
    pub fn prefers_batch_join(&self, count: usize) -> bool {
        match self {
            Self::Ring(ring) => ring.builds_within_ui_frame(count),
            Self::Slots(slots) => slots.prefers_batch_join(),
            _ => matches!(self, Self::Maglev(_) | Self::Preset(_)),
        }
    }

    /// Adds nodes, but leaves the rebuild of a Maglev table to `advance_rebuild`. Lookups are
    /// invalid until that returns true.
    pub fn join_deferred(&mut self, specs: &[NodeSpec<'_>]) {
        match self {
            Self::Maglev(maglev) => maglev.join_deferred(specs),
            Self::Ring(ring) => ring.join_all(specs),
            Self::Slots(slots) => slots.join_all(specs),
            // Only the initial nodes get evenly spaced tokens.
            Self::Preset(preset) if preset.ring().points().is_empty() => preset.join_all(specs),
            _ => specs.iter().for_each(|spec| self.join(spec)),
        }
    }

    /// Changes the weights of members in one step. Lookups are invalid until `advance_rebuild`
    /// returns true.
    pub fn set_weights_deferred(&mut self, specs: &[NodeSpec<'_>]) {
        match self {
            Self::Slots(slots) => slots.set_weights(specs),
            Self::Layered(layered) => layered.set_weights(specs),
            Self::Range(range) => range.set_weights(specs),
            Self::Directory(directory) => directory.set_weights(specs),
            _ => self.join_deferred(specs),
        }
    }

    /// Lookups are invalid until `advance_rebuild` returns true.
    pub fn leave_deferred(&mut self, node: NodeId) {
        match self {
            Self::Maglev(maglev) => maglev.leave_deferred(node),
            _ => self.leave(node),
        }
    }

    /// Continues a deferred rebuild until `budget` is spent. Returns true when the map is usable.
    pub fn advance_rebuild(&mut self, budget: &mut u64) -> bool {
        match self {
            Self::Maglev(maglev) => maglev.advance_rebuild(budget),
            _ => true,
        }
    }

    /// Approximate cost of a lookup, in work units.
    #[must_use]
    pub fn lookup_cost(&self) -> u64 {
        match self {
            Self::Rendezvous(rendezvous) => rendezvous.node_count() as u64 + LOOP_OVERHEAD,
            Self::MultiProbe(probe) => TABLE_LOOKUP * u64::from(probe.probes()) + LOOP_OVERHEAD,
            Self::Skeleton(_) | Self::Jump(_) | Self::Anchor(_) => REHASH_LOOKUP,
            _ => TABLE_LOOKUP,
        }
    }

    /// Approximate cost of a join or leave, excluding deferred rebuilds.
    #[must_use]
    pub fn membership_change_cost(&self) -> u64 {
        let visits = match self {
            Self::Maglev(_) => 0,
            // Each partition is visited once to count it and at most once to move it.
            Self::Layered(_) | Self::Slots(_) => 2 * self.partition_owners().len() as u64,
            // The directory's size in bytes stands in for the work of visiting its entries.
            Self::Directory(_) => self.memory_bytes(),
            _ => self.points().len() as u64,
        };
        CHANGE_OVERHEAD + visits
    }

    /// Lets data-dependent strategies choose split points or assign tenants.
    pub fn fit_to_keys<'k>(&mut self, keys: impl ExactSizeIterator<Item = &'k [u8]>) {
        match self {
            Self::Range(range) => range.fit_to_keys(keys),
            Self::Directory(directory) => directory.fit_to_keys(keys),
            _ => {}
        }
    }

    /// Whether `fit_to_keys` has any effect on this strategy.
    #[must_use]
    pub fn needs_key_sample(&self) -> bool {
        matches!(self, Self::Range(_) | Self::Directory(_))
    }

    /// Assigns the key's slot, range, value or tenant to `node`. Returns false if the strategy does
    /// not support that.
    pub fn assign(&mut self, key: &[u8], node: NodeId) -> bool {
        match self {
            Self::Slots(slots) => slots.assign(slots.slot(HashedKey::new(key)), node),
            Self::Layered(layered) => layered.assign(layered.partition(key), node),
            Self::Range(range) => range.assign(key, node),
            Self::List(list) => list.assign(super::list::first_part(key), node),
            Self::Directory(directory) => directory.assign(super::list::first_part(key), node),
            _ => return false,
        }
        true
    }

    /// Sorted ring points; empty without a ring.
    #[must_use]
    pub fn points(&self) -> &[Point] {
        match self {
            Self::Ring(ring) => ring.points(),
            Self::ManualRing(manual) => manual.ring().points(),
            Self::Preset(preset) => preset.ring().points(),
            Self::MultiProbe(probe) => probe.points(),
            Self::Bounded(bounded) => bounded.ring().points(),
            _ => &[],
        }
    }

    /// The owner of each slot or fixed partition; empty if there are none.
    #[must_use]
    pub fn partition_owners(&self) -> &[NodeId] {
        match self {
            Self::Slots(slots) => slots.slot_owners(),
            Self::Layered(layered) => layered.partition_owners(),
            Self::Maglev(maglev) => maglev.table(),
            _ => &[],
        }
    }

    /// Each node's share of the hash space, in millionths.
    #[must_use]
    pub fn shares_ppm(&self, nodes: &[NodeId]) -> Vec<u32> {
        match self {
            // Multi-probe shares are not arc lengths, so estimate them from sample lookups.
            Self::MultiProbe(probe) => shares_by_count(probe.sample_owners(), nodes),
            _ if !self.points().is_empty() => shares_ppm(self.points(), nodes),
            _ if !self.partition_owners().is_empty() => {
                shares_by_count(self.partition_owners().iter().copied(), nodes)
            }
            _ => nodes.iter().map(|node| self.share_ppm(*node)).collect(),
        }
    }

    /// Nodes in the key's order of preference. Rings go clockwise and omit nodes without points.
    /// Other strategies list the key's owners, then the rest of `nodes` by rendezvous hash, so that
    /// their relative order survives joins and leaves.
    #[must_use]
    pub fn preference_list(
        &self,
        key: HashedKey<'_>,
        nodes: impl Iterator<Item = NodeId>,
    ) -> Vec<NodeId> {
        let clockwise = |ring: &Ring| {
            nodes_clockwise(ring.points(), ring.space().position(key), ring.node_count())
        };
        match self {
            Self::Ring(ring) => clockwise(ring),
            Self::ManualRing(manual) => clockwise(manual.ring()),
            Self::Preset(preset) => clockwise(preset.ring()),
            Self::Bounded(bounded) => clockwise(bounded.ring()),
            Self::MultiProbe(probe) => {
                // Each node has exactly one point.
                let node_count = probe.points().len();
                nodes_clockwise(probe.points(), probe.best_probe(key.position), node_count)
            }
            _ => {
                let mut order = self.owners(key, Owners::MAX).as_slice().to_vec();
                let mut rest: Vec<NodeId> = nodes.filter(|node| !order.contains(node)).collect();
                rest.sort_by_key(|node| (mix(key.position ^ mix(u64::from(node.0))), *node));
                order.extend(rest);
                order
            }
        }
    }

    fn inner(&self) -> &dyn Placement {
        match self {
            Self::Modulo(map) => map,
            Self::Ring(map) => map,
            Self::ManualRing(map) => map,
            Self::Preset(map) => map,
            Self::Rendezvous(map) => map,
            Self::Skeleton(map) => map,
            Self::Jump(map) => map,
            Self::Maglev(map) => map,
            Self::MultiProbe(map) => map,
            Self::Bounded(map) => map,
            Self::Anchor(map) => map,
            Self::Slots(map) => map,
            Self::Range(map) => map,
            Self::List(map) => map,
            Self::Layered(map) => map,
            Self::Directory(map) => map,
        }
    }

    fn inner_mut(&mut self) -> &mut dyn Placement {
        match self {
            Self::Modulo(map) => map,
            Self::Ring(map) => map,
            Self::ManualRing(map) => map,
            Self::Preset(map) => map,
            Self::Rendezvous(map) => map,
            Self::Skeleton(map) => map,
            Self::Jump(map) => map,
            Self::Maglev(map) => map,
            Self::MultiProbe(map) => map,
            Self::Bounded(map) => map,
            Self::Anchor(map) => map,
            Self::Slots(map) => map,
            Self::Range(map) => map,
            Self::List(map) => map,
            Self::Layered(map) => map,
            Self::Directory(map) => map,
        }
    }
}

/// The fraction of `owners` that equals each of `nodes`, in millionths. A table can have millions
/// of slots, so all nodes are counted in one pass.
fn shares_by_count(owners: impl Iterator<Item = NodeId>, nodes: &[NodeId]) -> Vec<u32> {
    let node_index_limit = nodes.iter().map(|node| node.index() + 1).max().unwrap_or(0);
    let mut counts = alloc::vec![0_u64; node_index_limit];
    let mut total = 0_u64;
    for owner in owners {
        if let Some(count) = counts.get_mut(owner.index()) {
            *count += 1;
        }
        total += 1;
    }
    nodes.iter().map(|node| (counts[node.index()] * 1_000_000 / total.max(1)) as u32).collect()
}

/// The `node_count` nodes of a ring, in the order in which a walk from `position` meets them.
fn nodes_clockwise(points: &[Point], position: u64, node_count: usize) -> Vec<NodeId> {
    let first = points.partition_point(|point| point.position < position);
    let mut order = Vec::new();
    for Point { node, .. } in points[first..].iter().chain(&points[..first]) {
        if order.len() == node_count {
            break;
        }
        if !order.contains(node) {
            order.push(*node);
        }
    }
    order
}

impl Placement for PlacementMap {
    fn owners(&self, key: HashedKey<'_>, count: usize) -> Owners {
        self.inner().owners(key, count)
    }

    fn owner(&self, key: HashedKey<'_>) -> Option<NodeId> {
        self.inner().owner(key)
    }

    fn needs_key_bytes(&self) -> bool {
        self.inner().needs_key_bytes()
    }

    fn place_keys(
        &self,
        keys: &KeySet,
        range: core::ops::Range<usize>,
        assignments: &mut Vec<NodeId>,
    ) {
        self.inner().place_keys(keys, range, assignments);
    }

    fn share_ppm(&self, node: NodeId) -> u32 {
        self.inner().share_ppm(node)
    }

    fn memory_bytes(&self) -> u64 {
        self.inner().memory_bytes()
    }

    fn join(&mut self, spec: &NodeSpec<'_>) {
        self.inner_mut().join(spec);
    }

    fn leave(&mut self, node: NodeId) {
        self.inner_mut().leave(node);
    }
}

#[cfg(test)]
mod tests {
    use super::{Placement, PlacementMap, Strategy};

    #[test]
    fn needs_key_bytes_if_its_strategy_does() {
        assert!(PlacementMap::new(&Strategy::Directory).needs_key_bytes());
        assert!(!PlacementMap::new(&Strategy::Jump).needs_key_bytes());
    }
}
