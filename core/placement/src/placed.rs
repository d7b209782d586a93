//! An enum over all placement strategies, so that a map can be cloned and compared.

use super::keys::KeySet;
use super::layered::Layered;
use super::preset::Preset;
use super::ring::{Circle, shares};
use super::{
    Anchor, Bounded, Directory, Jump, Laid, List, Maglev, Modulo, MultiProbe, Owners, Place,
    Placement, Range, Rendezvous, Ring, Skeleton, Slots, Spot, Strategy,
};
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::hash::mix;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Placed {
    Modulo(Modulo),
    Ring(Ring),
    Laid(Laid),
    Preset(Preset),
    Rendezvous(Rendezvous),
    Skeleton(Skeleton),
    Jump(Jump),
    Maglev(Maglev),
    MultiProbe(MultiProbe),
    Bounded(Bounded),
    Anchor(Anchor),
    Slots(Slots),
    Range(Range),
    List(List),
    Layered(Layered),
    Directory(Directory),
}

impl Placed {
    #[must_use]
    pub fn new(strategy: &Strategy) -> Self {
        match strategy {
            Strategy::Modulo => Self::Modulo(Modulo::default()),
            Strategy::Ring {
                circle: circle @ (Circle::Ketama | Circle::Cassandra | Circle::Random),
                ..
            } => Self::Preset(Preset::new(*circle)),
            Strategy::Ring { vnodes, circle } => Self::Ring(Ring::on(*circle, *vnodes)),
            Strategy::Laid { points } => Self::Laid(Laid::new(points)),
            Strategy::Rendezvous => Self::Rendezvous(Rendezvous::default()),
            Strategy::Skeleton { fan } => Self::Skeleton(Skeleton::new(*fan)),
            Strategy::Jump => Self::Jump(Jump::default()),
            Strategy::Maglev { size } => Self::Maglev(Maglev::new(*size)),
            Strategy::MultiProbe { probes } => Self::MultiProbe(MultiProbe::new(*probes)),
            Strategy::Bounded { vnodes, over } => Self::Bounded(Bounded::new(*vnodes, *over)),
            Strategy::Anchor { capacity } => Self::Anchor(Anchor::new(*capacity)),
            Strategy::Slots { count, slotting } => Self::Slots(Slots::new(*count, *slotting)),
            Strategy::Range { splits, each, .. } => Self::Range(Range::new(splits, *each)),
            Strategy::List { values } => Self::List(List::new(values)),
            Strategy::Layered { levels } => Self::Layered(Layered::new(levels)),
            Strategy::Directory => Self::Directory(Directory::default()),
        }
    }

    #[must_use]
    pub fn of(strategy: &Strategy, places: &[Place<'_>]) -> Self {
        let mut placed = Self::new(strategy);
        match &mut placed {
            // Batch joins build tables once and space tokens evenly.
            Self::Maglev(maglev) => maglev.join_all(places),
            Self::Preset(preset) => preset.join_all(places),
            Self::Ring(ring) => ring.join_all(places),
            _ => places.iter().for_each(|place| placed.join(place)),
        }
        placed
    }

    /// Whether `count` initial nodes should join at once, to build a table once, space tokens
    /// evenly or sort a small ring once.
    #[must_use]
    pub fn joins_together(&self, count: usize) -> bool {
        match self {
            Self::Ring(ring) => ring.is_small_with(count),
            _ => matches!(self, Self::Maglev(_) | Self::Preset(_)),
        }
    }

    /// Lookups are invalid until `advance` returns true.
    pub fn join_later(&mut self, places: &[Place<'_>]) {
        match self {
            Self::Maglev(maglev) => maglev.join_later(places),
            Self::Ring(ring) => ring.join_all(places),
            // Only the initial nodes get evenly spaced tokens.
            Self::Preset(preset) if preset.ring().points().is_empty() => preset.join_all(places),
            _ => places.iter().for_each(|place| self.join(place)),
        }
    }

    /// Lookups are invalid until `advance` returns true.
    pub fn leave_later(&mut self, node: NodeId) {
        match self {
            Self::Maglev(maglev) => maglev.leave_later(node),
            _ => self.leave(node),
        }
    }

    /// Continues a deferred rebuild until `budget` is spent. Returns true when the map is usable.
    pub fn advance(&mut self, work: &mut u64) -> bool {
        match self {
            Self::Maglev(maglev) => maglev.advance(work),
            _ => true,
        }
    }

    /// Approximate cost of a lookup, in visits to a node, point or slot.
    #[must_use]
    pub fn lookup_cost(&self) -> u64 {
        match self {
            Self::Rendezvous(_) => self.bytes() / 16 + 4,
            Self::MultiProbe(probe) => 16 * u64::from(probe.probes()) + 4,
            Self::Skeleton(_) | Self::Jump(_) | Self::Anchor(_) => 64,
            _ => 16,
        }
    }

    /// Approximate cost of a join or leave, excluding deferred rebuilds.
    #[must_use]
    pub fn change_cost(&self) -> u64 {
        64 + match self {
            Self::Maglev(_) => 0,
            Self::Layered(_) | Self::Slots(_) => 2 * self.pieces().len() as u64,
            Self::Directory(_) => self.bytes(),
            _ => self.points().len() as u64,
        }
    }

    /// Lets data-dependent strategies choose split points or assign tenants.
    pub fn learn<'k>(&mut self, keys: impl ExactSizeIterator<Item = &'k [u8]>) {
        match self {
            Self::Range(range) => range.learn(keys),
            Self::Directory(directory) => directory.learn(keys),
            _ => {}
        }
    }

    #[must_use]
    pub fn learns(&self) -> bool {
        matches!(self, Self::Range(_) | Self::Directory(_))
    }

    /// Assigns the key's slot, range, value or tenant to `node`. Returns false if the strategy does
    /// not support that.
    pub fn give(&mut self, key: &[u8], node: NodeId) -> bool {
        match self {
            Self::Slots(slots) => slots.give(slots.slot(Spot::of(key)), node),
            Self::Layered(layered) => layered.give(layered.partition(key), node),
            Self::Range(range) => range.give(key, node),
            Self::List(list) => list.give(super::list::first_part(key), node),
            Self::Directory(directory) => directory.give(super::list::first_part(key), node),
            _ => return false,
        }
        true
    }

    /// Sorted ring points; empty without a ring.
    #[must_use]
    pub fn points(&self) -> &[(u64, NodeId)] {
        match self {
            Self::Ring(ring) => ring.points(),
            Self::Laid(laid) => laid.ring().points(),
            Self::Preset(preset) => preset.ring().points(),
            Self::MultiProbe(probe) => probe.points(),
            Self::Bounded(bounded) => bounded.ring().points(),
            _ => &[],
        }
    }

    /// The owner of each slot or fixed partition; empty if there are none.
    #[must_use]
    pub fn pieces(&self) -> &[NodeId] {
        match self {
            Self::Slots(slots) => slots.pieces(),
            Self::Layered(layered) => layered.pieces(),
            Self::Maglev(maglev) => maglev.table(),
            _ => &[],
        }
    }

    /// Each node's share of the hash space, in millionths.
    #[must_use]
    pub fn shares(&self, nodes: &[NodeId]) -> Vec<u32> {
        // Tables can have millions of slots, so count in one pass.
        let width = nodes.iter().map(|node| node.index() + 1).max().unwrap_or(0);
        let counted = |owners: &mut dyn Iterator<Item = NodeId>| -> Vec<u32> {
            let mut counts = alloc::vec![0_u64; width];
            let mut all = 0;
            for owner in owners {
                if let Some(count) = counts.get_mut(owner.index()) {
                    *count += 1;
                }
                all += 1;
            }
            let count = |node: &NodeId| counts.get(node.index()).copied().unwrap_or(0);
            nodes.iter().map(|node| (count(node) * 1_000_000 / all.max(1)) as u32).collect()
        };
        match self {
            Self::MultiProbe(probe) => counted(&mut probe.sample()),
            _ if !self.points().is_empty() => shares(self.points(), nodes),
            _ if !self.pieces().is_empty() => counted(&mut self.pieces().iter().copied()),
            _ => nodes.iter().map(|node| self.share(*node)).collect(),
        }
    }

    /// Nodes in the key's order of preference. Rings go clockwise and omit nodes without points.
    /// Other strategies list the replicas, then the rest by rendezvous hash, so that membership
    /// changes keep their relative order.
    #[must_use]
    pub fn walk(&self, spot: Spot<'_>, nodes: impl Iterator<Item = NodeId>) -> Vec<NodeId> {
        let ring = match self {
            Self::Ring(ring) => Some(ring),
            Self::Laid(laid) => Some(laid.ring()),
            Self::Preset(preset) => Some(preset.ring()),
            Self::Bounded(bounded) => Some(bounded.ring()),
            _ => None,
        };
        let (at, points) = match (self, ring) {
            (Self::MultiProbe(probe), _) => (probe.chosen(spot.position), probe.points()),
            (_, Some(ring)) => (ring.circle().of(spot), ring.points()),
            (_, None) => {
                let mut walk = self.owners(spot, Owners::MAX).as_slice().to_vec();
                let drawn = |node: NodeId| (mix(spot.position ^ mix(u64::from(node.0))), node);
                let mut rest: Vec<(u64, NodeId)> =
                    nodes.filter(|node| !walk.contains(node)).map(drawn).collect();
                rest.sort();
                walk.extend(rest.into_iter().map(|(_, node)| node));
                return walk;
            }
        };
        let from = points.partition_point(|(point, _)| *point < at);
        // Stop once every node is listed.
        let all = ring.map_or(usize::MAX, Ring::count);
        let mut walk = Vec::new();
        for (_, node) in points[from..].iter().chain(&points[..from]) {
            if walk.len() == all {
                break;
            }
            if !walk.contains(node) {
                walk.push(*node);
            }
        }
        walk
    }

    fn inner(&self) -> &dyn Placement {
        match self {
            Self::Modulo(placed) => placed,
            Self::Ring(placed) => placed,
            Self::Laid(placed) => placed,
            Self::Preset(placed) => placed,
            Self::Rendezvous(placed) => placed,
            Self::Skeleton(placed) => placed,
            Self::Jump(placed) => placed,
            Self::Maglev(placed) => placed,
            Self::MultiProbe(placed) => placed,
            Self::Bounded(placed) => placed,
            Self::Anchor(placed) => placed,
            Self::Slots(placed) => placed,
            Self::Range(placed) => placed,
            Self::List(placed) => placed,
            Self::Layered(placed) => placed,
            Self::Directory(placed) => placed,
        }
    }

    fn inner_mut(&mut self) -> &mut dyn Placement {
        match self {
            Self::Modulo(placed) => placed,
            Self::Ring(placed) => placed,
            Self::Laid(placed) => placed,
            Self::Preset(placed) => placed,
            Self::Rendezvous(placed) => placed,
            Self::Skeleton(placed) => placed,
            Self::Jump(placed) => placed,
            Self::Maglev(placed) => placed,
            Self::MultiProbe(placed) => placed,
            Self::Bounded(placed) => placed,
            Self::Anchor(placed) => placed,
            Self::Slots(placed) => placed,
            Self::Range(placed) => placed,
            Self::List(placed) => placed,
            Self::Layered(placed) => placed,
            Self::Directory(placed) => placed,
        }
    }
}

impl Placement for Placed {
    fn owners(&self, spot: Spot<'_>, count: usize) -> Owners {
        self.inner().owners(spot, count)
    }

    fn owner(&self, spot: Spot<'_>) -> Option<NodeId> {
        self.inner().owner(spot)
    }

    fn place(&self, keys: &KeySet, range: core::ops::Range<usize>, held: &mut Vec<NodeId>) {
        self.inner().place(keys, range, held);
    }

    fn share(&self, node: NodeId) -> u32 {
        self.inner().share(node)
    }

    fn bytes(&self) -> u64 {
        self.inner().bytes()
    }

    fn join(&mut self, place: &Place<'_>) {
        self.inner_mut().join(place);
    }

    fn leave(&mut self, node: NodeId) {
        self.inner_mut().leave(node);
    }
}
