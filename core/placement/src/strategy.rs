//! The choice of a placement strategy and its parameters, as a scenario states them.
//!
//! `PlacementMap::new` turns a [`Strategy`] into a map. Before that, the scenario's validator uses
//! the cost estimates here to reject a placement that would take too long to compute. The crate's
//! root compares the strategies and defines *work unit*.

use super::layered::PartitionLevel;
use super::list::ConfiguredValue;
use super::manual_ring::ConfiguredPoint;
use super::ring::HashSpace;
use super::slots::SlotHash;
use alloc::rc::Rc;
use shardlab_base::hash::HashFunction;
use shardlab_base::hash::tagged;

/// A method of mapping keys to nodes, with its parameters but without any nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Strategy {
    /// Hash modulo the number of nodes.
    Modulo,
    /// Consistent hashing. A node of the default weight (100) gets `vnodes` points on the ring.
    Ring { vnodes: u32, space: HashSpace },
    /// A ring whose points are given explicitly instead of being hashed.
    ManualRing { points: Rc<[ConfiguredPoint]> },
    /// Every node scores the key, and the highest score wins.
    Rendezvous,
    /// Hierarchical rendezvous hashing.
    Skeleton { fanout: u32 },
    /// Jump consistent hash.
    Jump,
    /// A lookup table that the nodes fill in turns.
    Maglev {
        /// Number of slots in the lookup table.
        size: u32,
    },
    /// A ring with one point per node, on which a key tries `probes` positions.
    MultiProbe { probes: u32 },
    /// Consistent hashing with bounded loads.
    Bounded {
        vnodes: u32,
        /// How far a node may exceed the mean load.
        slack_percent: u32,
    },
    /// AnchorHash.
    Anchor {
        /// The initial number of buckets. More nodes than this double it, which remaps all keys.
        capacity: u32,
    },
    /// A fixed number of hash slots that are assigned to nodes, as in Redis Cluster.
    Slots { count: u32, slot_hash: SlotHash },
    /// Contiguous ranges of keys.
    Range {
        /// Initial split points.
        splits: Rc<[Rc<str>]>,
        /// Without `splits`, the keys are divided into this many ranges per node.
        ranges_per_node: u32,
        /// A range with more keys than this is split.
        split_threshold: Option<u32>,
    },
    /// List partitioning on the first colon-separated part of the key.
    List {
        /// Each listed value of that part, with the name of the node that stores its keys.
        values: Rc<[ConfiguredValue]>,
    },
    /// Composite partitioning: each level subdivides the partitions of the previous one.
    Layered {
        /// The levels, the outermost first.
        levels: Rc<[PartitionLevel]>,
    },
    /// A lookup table with one entry per tenant, which is the first part of a key.
    Directory,
}

// Implements `Hash` with fixed variant tags.
tagged!(Strategy {
    0 Modulo,
    1 Ring { vnodes, space },
    2 ManualRing { points },
    3 Rendezvous,
    4 Skeleton { fanout },
    5 Jump,
    6 Maglev { size },
    7 MultiProbe { probes },
    8 Bounded { vnodes, slack_percent },
    9 Anchor { capacity },
    10 Slots { count, slot_hash },
    11 Range { splits, ranges_per_node, split_threshold },
    12 List { values },
    13 Layered { levels },
    14 Directory,
});

// Rough costs in work units: visits to a node, ring point or table slot.
/// Fixed overhead of a join or leave.
pub(crate) const CHANGE_OVERHEAD: u64 = 64;
/// One table read or indexed search.
pub(crate) const TABLE_LOOKUP: u64 = 16;
/// A lookup that hashes the key repeatedly.
pub(crate) const REHASH_LOOKUP: u64 = 64;
/// Fixed overhead of a lookup that loops over nodes or probes.
pub(crate) const LOOP_OVERHEAD: u64 = 4;

/// Estimated work in visits to a node, point or slot, used to reject oversized placements up front.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PlacementCost {
    /// Joining all initial nodes.
    pub build: u64,
    /// One join or leave.
    pub membership_change: u64,
    /// Finding the owner of one key.
    pub lookup: u64,
}

impl PlacementCost {
    /// The work to build the placement and place `keys` keys.
    #[must_use]
    pub fn initial_placement_work(&self, keys: u64) -> u64 {
        self.build.saturating_add(keys.saturating_mul(self.lookup))
    }

    /// The work to apply one join or leave and then place `keys` keys again.
    #[must_use]
    pub fn after_change(&self, keys: u64) -> u64 {
        self.membership_change.saturating_add(keys.saturating_mul(self.lookup))
    }
}

impl Strategy {
    /// Whether the strategy takes weights into account. Those that assign whole ranges or tenants
    /// follow them only roughly.
    #[must_use]
    pub fn supports_weights(&self) -> bool {
        !matches!(
            self,
            Self::Modulo
                | Self::Jump
                | Self::MultiProbe { .. }
                | Self::Anchor { .. }
                | Self::Bounded { .. }
                | Self::Ring { space: HashSpace::Cassandra | HashSpace::CassandraRandom, .. }
                | Self::ManualRing { .. }
                | Self::List { .. }
        )
    }

    /// The cost of this strategy on a cluster of `nodes` nodes.
    #[must_use]
    pub fn estimate_cost(&self, nodes: u64) -> PlacementCost {
        // Nodes join one by one, and the average join costs half as much as the last.
        let incremental = |membership_change: u64, lookup| PlacementCost {
            build: nodes * membership_change / 2,
            membership_change,
            lookup,
        };
        match self {
            // Populating takes about log(size) random probes per slot, budgeted as 40 units.
            Self::Maglev { size } => {
                let fill = 40 * u64::from(*size) + nodes;
                PlacementCost { build: fill, membership_change: fill, lookup: TABLE_LOOKUP }
            }
            Self::Ring { vnodes, .. } => {
                incremental(nodes * u64::from(*vnodes) + CHANGE_OVERHEAD, TABLE_LOOKUP)
            }
            // A lookup skips full nodes, whose number grows with the inverse square of the slack.
            // The factor 1,000 sets the estimate to 10 skipped nodes at 10% slack.
            Self::Bounded { vnodes, slack_percent } => {
                let skipped_nodes = 1_000 / u64::from(*slack_percent).pow(2).max(1);
                incremental(
                    nodes * u64::from(*vnodes) + CHANGE_OVERHEAD,
                    TABLE_LOOKUP + skipped_nodes,
                )
            }
            Self::Rendezvous => incremental(nodes + CHANGE_OVERHEAD, nodes + LOOP_OVERHEAD),
            Self::MultiProbe { probes } => incremental(
                nodes + CHANGE_OVERHEAD,
                TABLE_LOOKUP * u64::from(*probes) + LOOP_OVERHEAD,
            ),
            Self::Skeleton { .. } | Self::Jump | Self::Anchor { .. } => {
                incremental(nodes + CHANGE_OVERHEAD, REHASH_LOOKUP)
            }
            // A change is budgeted as two visits to every slot.
            Self::Slots { count, .. } => {
                incremental(2 * u64::from(*count) + CHANGE_OVERHEAD, TABLE_LOOKUP)
            }
            Self::Modulo
            | Self::ManualRing { .. }
            | Self::Range { .. }
            | Self::List { .. }
            | Self::Layered { .. }
            | Self::Directory => incremental(nodes + CHANGE_OVERHEAD, TABLE_LOOKUP),
        }
    }

    /// A 64-bit XXH3 ring.
    #[must_use]
    pub fn ring(vnodes: u32) -> Self {
        Self::Ring { vnodes, space: HashSpace::Hash64(HashFunction::Xxh3) }
    }

    /// The strategy's name in scenarios.
    #[must_use]
    pub fn keyword(&self) -> &'static str {
        match self {
            Self::Modulo => "modulo",
            Self::Ring { space: HashSpace::Ketama, .. } => "ketama",
            Self::Ring { space: HashSpace::Cassandra | HashSpace::CassandraRandom, .. } => {
                "cassandra"
            }
            Self::Ring { .. } | Self::ManualRing { .. } => "ring",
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

    /// True if a key's node depends on the load from the keys that were placed earlier.
    #[must_use]
    pub fn is_load_dependent(&self) -> bool {
        matches!(self, Self::Bounded { .. })
    }
}
