//! The changes that a scenario asks of the analyzer, and the reports in which it describes their
//! effects.
//!
//! Reports are trace events, from which the metrics and views are derived. They are hashed with the
//! trace, so the order of their fields must not change.

use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::hash::tagged;

/// An alteration of an analysis's topology. Nodes are given by name, and weights in hundredths.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PlacementChange {
    /// No change; marks the report on the initial placement.
    Initial,
    Join {
        name: Rc<str>,
        weight: u32,
    },
    Leave(Rc<str>),
    SetWeight {
        name: Rc<str>,
        weight: u32,
    },
    /// Starts a new range at this key.
    Split(Rc<str>),
    /// Merges the range that starts at this key into its predecessor.
    Merge(Rc<str>),
    /// Assigns the partition containing a key to a node.
    Assign {
        key: Rc<str>,
        node: Rc<str>,
    },
    /// The joins, leaves or new weights of a command that names several nodes. Keys move once,
    /// straight to their final owners. A batch is never empty and contains no other batch.
    Batch(Vec<Self>),
}

// Implements `Hash` with an explicit tag per variant, which keeps trace hashes stable.
tagged!(PlacementChange {
    0 Initial,
    1 Join { name, weight },
    2 Leave(name),
    3 SetWeight { name, weight },
    4 Split(key),
    5 Merge(key),
    6 Assign { key, node },
    7 Batch(steps),
});

impl PlacementChange {
    /// The parts of a batch, or else the change itself.
    #[must_use]
    pub fn steps(&self) -> &[Self] {
        match self {
            Self::Batch(steps) => steps,
            _ => core::slice::from_ref(self),
        }
    }

    /// The node that must be a member for this step to have an effect, if any.
    #[must_use]
    pub fn required_member(&self) -> Option<&str> {
        match self {
            Self::Leave(name) | Self::SetWeight { name, .. } | Self::Assign { node: name, .. } => {
                Some(name)
            }
            Self::Initial
            | Self::Join { .. }
            | Self::Split(_)
            | Self::Merge(_)
            | Self::Batch(_) => None,
        }
    }
}

/// The reason why the analyzer refuses a change, of which it then applies no part.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum Refusal {
    /// None of the nodes that the change names is a member.
    NotAMember = 0,
    /// No member would remain to own the keys.
    LastNode = 1,
    /// A range already starts at the key of a split.
    AlreadyABoundary = 2,
    /// No two ranges meet at the key of a merge.
    NotABoundary = 3,
}

/// The part of the keys that one member owns.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct NodeKeyLoad {
    pub name: Rc<str>,
    /// In hundredths.
    pub weight: u32,
    pub keys: u32,
    /// Fraction of the key space owned, in millionths, regardless of the actual keys.
    pub key_space_ppm: u32,
}

/// The keys that a change moved from one node to another. A node is given as an index into the
/// report's `nodes` followed by its `removed_nodes`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct KeyMove {
    pub from: u32,
    pub to: u32,
    pub keys: u32,
}

/// The distribution of the keys after a change, and how much moved to reach it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct PlacementReport {
    pub change: PlacementChange,
    pub keys: u32,
    /// Keys moved by this change.
    pub moved: u32,
    /// Keys moved by all changes so far.
    pub total_moved: u64,
    /// Sum, over all changes so far, of the fraction of keys that each should move, in millionths.
    pub expected_total_moved_ppm: u64,
    pub moves: Vec<KeyMove>,
    /// The current members.
    pub nodes: Vec<NodeKeyLoad>,
    /// The nodes that left in this change.
    pub removed_nodes: Vec<Rc<str>>,
    /// Mean number of nodes per range query, in thousandths.
    pub fan_out_thousandths: u32,
    /// Size of the metadata needed to route a key to its node.
    pub routing_bytes: u64,
    /// The number of distinct keys, counted by their hashes.
    pub distinct_keys: u64,
    /// The number of rows with the most frequent key.
    pub hottest_key_count: u64,
    /// Number of nodes that received keys in this change.
    pub receiver_count: u32,
    /// For *salted* keys (a random prefix, then an ascending suffix like a timestamp) under range
    /// partitioning: like `fan_out_thousandths`, for queries that select a range of suffixes.
    pub salted_fan_out: UnhashedMetric,
}

impl PlacementReport {
    /// Prefers `salted_fan_out`, because ranges of random prefixes are never queried.
    #[must_use]
    pub fn range_query_fan_out(&self) -> u32 {
        self.salted_fan_out.0.unwrap_or(self.fan_out_thousandths)
    }
}

/// A value that is left out of the trace hash, to keep the hashes of existing scenarios stable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnhashedMetric(pub Option<u32>);

impl Hash for UnhashedMetric {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
