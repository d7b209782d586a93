//! Configuration and cost estimates of placement strategies.

use super::layered::Level;
use super::ring::Circle;
use super::slots::Slotting;
use alloc::rc::Rc;
use shardlab_base::hash::Family;
use shardlab_base::hash::tagged;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Strategy {
    /// Hash modulo the number of nodes.
    Modulo,
    /// Consistent hashing with `vnodes` points per node of weight 100.
    Ring {
        vnodes: u32,
        circle: Circle,
    },
    Laid {
        /// Node names and ring positions.
        points: Rc<[(Rc<str>, u64)]>,
    },
    Rendezvous,
    /// Hierarchical rendezvous hashing.
    Skeleton {
        fan: u32,
    },
    Jump,
    Maglev {
        size: u32,
    },
    MultiProbe {
        probes: u32,
    },
    /// Consistent hashing with bounded loads.
    Bounded {
        vnodes: u32,
        /// How far a node may exceed the mean load.
        over: u32,
    },
    Anchor {
        capacity: u32,
    },
    Slots {
        count: u32,
        slotting: Slotting,
    },
    Range {
        /// Initial split points.
        splits: Rc<[Rc<str>]>,
        /// Without `splits`, the keys are divided into this many ranges per node.
        each: u32,
        /// A range with more keys than this is split.
        most: Option<u32>,
    },
    /// The first part of a key decides, by a table.
    List {
        /// Values, each with the name of its node.
        values: Rc<[(Rc<str>, Rc<str>)]>,
    },
    /// Composite partitioning.
    Layered {
        /// The levels, the outermost first.
        levels: Rc<[Level]>,
    },
    /// An entry for each tenant.
    Directory,
}

tagged!(Strategy {
    0 Modulo,
    1 Ring { vnodes, circle },
    2 Laid { points },
    3 Rendezvous,
    4 Skeleton { fan },
    5 Jump,
    6 Maglev { size },
    7 MultiProbe { probes },
    8 Bounded { vnodes, over },
    9 Anchor { capacity },
    10 Slots { count, slotting },
    11 Range { splits, each, most },
    12 List { values },
    13 Layered { levels },
    14 Directory,
});

/// Estimated work in visits to a node, point or slot, used to reject oversized placements up front.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Work {
    /// Joining all initial nodes.
    pub start: u64,
    /// One join or leave.
    pub change: u64,
    pub lookup: u64,
}

impl Work {
    #[must_use]
    pub fn first(&self, keys: u64) -> u64 {
        self.start.saturating_add(keys.saturating_mul(self.lookup))
    }

    #[must_use]
    pub fn again(&self, keys: u64) -> u64 {
        self.change.saturating_add(keys.saturating_mul(self.lookup))
    }
}

impl Strategy {
    /// True if a node of twice the weight holds twice as many keys.
    #[must_use]
    pub fn weighs(&self) -> bool {
        !matches!(
            self,
            Self::Modulo
                | Self::Jump
                | Self::MultiProbe { .. }
                | Self::Anchor { .. }
                | Self::Bounded { .. }
        )
    }

    #[must_use]
    pub fn work(&self, nodes: u64) -> Work {
        let one_by_one = |change: u64, lookup| Work { start: nodes * change / 2, change, lookup };
        match self {
            // Populating takes about log(size) random probes per slot.
            Self::Maglev { size } => {
                let fill = 40 * u64::from(*size) + nodes;
                Work { start: fill, change: fill, lookup: 16 }
            }
            Self::Ring { vnodes, .. } => one_by_one(nodes * u64::from(*vnodes) + 64, 16),
            // Less slack means more full nodes to skip.
            Self::Bounded { vnodes, over } => {
                let passed = 1_000 / u64::from(*over).pow(2).max(1);
                one_by_one(nodes * u64::from(*vnodes) + 64, 16 + passed)
            }
            Self::Rendezvous => one_by_one(nodes + 64, nodes + 4),
            Self::MultiProbe { probes } => one_by_one(nodes + 64, 16 * u64::from(*probes) + 4),
            Self::Skeleton { .. } | Self::Jump | Self::Anchor { .. } => one_by_one(nodes + 64, 64),
            Self::Slots { count, .. } => one_by_one(2 * u64::from(*count) + 64, 16),
            Self::Modulo
            | Self::Laid { .. }
            | Self::Range { .. }
            | Self::List { .. }
            | Self::Layered { .. }
            | Self::Directory => one_by_one(nodes + 64, 16),
        }
    }

    /// A 64-bit XXH3 ring.
    #[must_use]
    pub fn ring(vnodes: u32) -> Self {
        Self::Ring { vnodes, circle: Circle::Wide(Family::Xxh3) }
    }

    /// The strategy's name in scenarios.
    #[must_use]
    pub fn word(&self) -> &'static str {
        match self {
            Self::Modulo => "modulo",
            Self::Ring { circle: Circle::Ketama, .. } => "ketama",
            Self::Ring { circle: Circle::Cassandra | Circle::Random, .. } => "cassandra",
            Self::Ring { .. } | Self::Laid { .. } => "ring",
            Self::Rendezvous => "rendezvous",
            Self::Skeleton { .. } => "skeleton",
            Self::Jump => "jump",
            Self::Maglev { .. } => "maglev",
            Self::MultiProbe { .. } => "multiprobe",
            Self::Bounded { .. } => "bounded",
            Self::Anchor { .. } => "anchor",
            Self::Slots { .. } => "slots",
            Self::Range { .. } => "range",
            Self::List { .. } => "list",
            Self::Layered { .. } => "layered",
            Self::Directory => "directory",
        }
    }

    #[must_use]
    pub fn keeps_order(&self) -> bool {
        matches!(self, Self::Range { .. })
    }

    /// True if where a key goes depends on the keys before it.
    #[must_use]
    pub fn is_by_load(&self) -> bool {
        matches!(self, Self::Bounded { .. })
    }
}
