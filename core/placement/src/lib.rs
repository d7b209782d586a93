//! Key placement strategies behind the `Placement` trait. A strategy maps keys to nodes; it moves
//! no data.
//!
//! | strategy | keys moved on join | lookup | router state |
//! | --- | --- | --- | --- |
//! | `Modulo` | almost all | one division | node list |
//! | `Ring` | 1/(N+1) | indexed search | V points per node |
//! | `Rendezvous` | 1/(N+1) | O(N) scores | node list |
//! | `Skeleton` | slightly more | O(log N) scores | node list |
//! | `Jump` | 1/(N+1), append only | O(log N) | bucket count |
//! | `Maglev` | slightly more | table read | table |
//! | `MultiProbe` | 1/(N+1) | k probes | one point per node |
//! | `BoundedLoadRing` | slightly more | ring walk | ring and loads |
//! | `Anchor` | 1/(N+1) | a few hashes | five integers per bucket |
//! | `Slots` | 1/(N+1), whole slots | table read | table |
//! | `Range` | by policy | binary search | split points |
//! | `List`, `Layered` | by policy | search | values |
//! | `Directory` | by policy | search | one entry per tenant |
//!
//! N is the number of nodes and V the number of virtual nodes per node. "Slightly more" is relative
//! to 1/(N+1), and "by policy" means that keys move only when they are reassigned.
//!
//! `Skeleton` is hierarchical rendezvous hashing, and `Layered` is composite partitioning, such as
//! by region and then by hash.
//!
//! Invariant: placement is deterministic. The same sequence of joins and leaves gives the same
//! owners.
//!
//! # Terms
//!
//! - A key's *owner* is the node that stores it. With replication it has several, the primary
//!   first.
//! - A key's *position* is its 64-bit hash, which is also its place on a hash ring.
//! - A *point* is a position on a ring that belongs to a node. It is also known as a token or a
//!   virtual node (vnode).
//! - A node's *weight* is its relative capacity in hundredths, so [`DEFAULT_WEIGHT`] means 1.
//! - A node's *share* is the fraction of the key space that it owns, in parts per million (ppm).
//! - A key's *parts* are separated by colons. The *first part* of `acme:17` is `acme`, and
//!   typically names a tenant or a region.
//! - A [`KeySet`] may repeat a key, as a table repeats its shard key. Each occurrence is a *row*.
//! - A *work unit* is roughly one visit to a node, point or table slot. Long computations take a
//!   *budget* of these units and stop when it is spent, so that the page stays responsive.
//!
//! # Example
//!
//! With jump consistent hashing, adding a bucket moves keys only to that bucket:
//!
//! ```
//! use shardlab_placement::jump::jump;
//!
//! for key in 0..1_000 {
//!     let (before, after) = (jump(key, 4), jump(key, 5));
//!     assert!(after == before || after == 4);
//! }
//! ```
#![no_std]

extern crate alloc;

pub mod anchor;
pub mod bounded;
pub mod column;
pub mod directory;
pub mod explain;
pub mod failure_domain;
pub mod job;
pub mod jump;
pub mod keys;
pub mod layered;
pub mod list;
pub mod maglev;
pub mod manual_ring;
pub mod map;
pub mod modulo;
pub mod owners;
pub mod preset;
pub mod probe;
pub mod prune;
pub mod range;
pub mod rebalance;
pub mod rendezvous;
pub mod ring;
pub mod skeleton;
pub mod slots;
pub mod strategy;
pub mod table;
mod valkey;

pub use anchor::Anchor;
pub use bounded::BoundedLoadRing;
pub use directory::Directory;
pub use jump::Jump;
pub use layered::{Layered, PartitionLevel};
pub use list::List;
pub use maglev::Maglev;
pub use manual_ring::ManualRing;
pub use map::PlacementMap;
pub use modulo::Modulo;
pub use owners::Owners;
pub use probe::MultiProbe;
pub use range::Range;
pub use rendezvous::Rendezvous;
pub use ring::Ring;
pub use skeleton::Skeleton;
pub use slots::Slots;
pub use strategy::Strategy;

use alloc::string::String;
use alloc::vec::Vec;
use keys::KeySet;
use shardlab_base::NodeId;
use shardlab_base::hash::HashFunction;

/// Sentinel for a key, slot or partition that no node owns. `WORLD` is never a real node's ID.
pub const NO_OWNER: NodeId = NodeId::WORLD;

/// The weight of a node for which none is given.
pub const DEFAULT_WEIGHT: u32 = 100;

/// Some strategies find further replicas by rehashing the key until it maps to a new node. After
/// this many attempts per replica, they take the remaining replicas in node order.
const REHASH_ATTEMPTS_PER_REPLICA: usize = 64;

/// A node as placement strategies see it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeSpec<'a> {
    pub node: NodeId,
    /// Hashed instead of the ID, because names are stable across runs.
    pub name: &'a str,
    /// In hundredths; 100 is the default.
    pub weight: u32,
}

/// A [`NodeSpec`] that a strategy keeps, because it hashes the names again on every change.
#[derive(Clone, Debug, PartialEq, Eq)]
struct OwnedNodeSpec {
    node: NodeId,
    name: String,
    weight: u32,
}

impl OwnedNodeSpec {
    fn new(spec: &NodeSpec<'_>) -> Self {
        Self { node: spec.node, name: spec.name.into(), weight: spec.weight }
    }
}

/// A member of a cluster and its weight. Members are ordered by node ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct WeightedNode {
    pub node: NodeId,
    pub weight: u32,
}

impl WeightedNode {
    /// Raises a weight of 0 to 1, so that loads can be divided by it.
    #[must_use]
    pub fn new(node: NodeId, weight: u32) -> Self {
        Self { node, weight: weight.max(1) }
    }
}

fn total_weight(members: &[WeightedNode]) -> u64 {
    members.iter().map(|member| u64::from(member.weight)).sum()
}

/// Gives each member that `specs` names its new weight.
fn update_weights(members: &mut [WeightedNode], specs: &[NodeSpec<'_>]) {
    for member in members {
        if let Some(spec) = specs.iter().find(|spec| spec.node == member.node) {
            *member = WeightedNode::new(spec.node, spec.weight);
        }
    }
}

/// A measure by which to compare the loads of nodes with different weights.
fn load_per_weight(load: u64, weight: u32) -> u64 {
    /// Preserves precision in the integer division.
    const SCALE: u64 = 100_000;
    load * SCALE / u64::from(weight)
}

/// Divides the 64-bit hashes into `count` equal ranges and returns the index of the one that
/// contains `hash`.
#[inline]
fn scale_hash(hash: u64, count: usize) -> usize {
    ((u128::from(hash) * count as u128) >> 64) as usize
}

/// A key together with its hash, so that the hash is computed only once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HashedKey<'k> {
    /// XXH3 hash of `key`.
    pub position: u64,
    /// May be left empty for a strategy that does not [need it](Placement::needs_key_bytes).
    pub key: &'k [u8],
}

impl<'k> HashedKey<'k> {
    #[must_use]
    pub fn new(key: &'k [u8]) -> Self {
        Self { position: HashFunction::Xxh3.hash_bytes(key), key }
    }
}

/// A mapping from keys to nodes that adapts as nodes join and leave.
pub trait Placement {
    /// Up to `count` distinct replicas, primary first.
    fn owners(&self, key: HashedKey<'_>, count: usize) -> Owners;

    /// The primary owner, or `None` if there are no nodes.
    fn owner(&self, key: HashedKey<'_>) -> Option<NodeId> {
        self.owners(key, 1).as_slice().first().copied()
    }

    /// Whether lookups use the key's bytes and not only its hash.
    fn needs_key_bytes(&self) -> bool {
        false
    }

    /// Appends the owner of each key in `range`, or `NO_OWNER` if it has none. A trait method,
    /// so that the loop is monomorphized per strategy.
    fn place_keys(
        &self,
        keys: &KeySet,
        range: core::ops::Range<usize>,
        assignments: &mut Vec<NodeId>,
    ) {
        let node = |key| self.owner(key).unwrap_or(NO_OWNER);
        if self.needs_key_bytes() {
            assignments.extend(range.map(|index| node(keys.hashed_key(index))));
        } else {
            let positions = keys.positions()[range].iter();
            assignments.extend(
                positions.map(|position| node(HashedKey { position: *position, key: &[] })),
            );
        }
    }

    /// The node's share of the hash space, in parts per million. `Directory` reports its share of
    /// the keys instead, and `Range`, `List` and `Layered` its share of the ranges, values or
    /// partitions.
    fn share_ppm(&self, node: NodeId) -> u32;

    /// The modelled size of the state that a router needs, which is not the size of this value.
    fn memory_bytes(&self) -> u64;

    /// Adds a node, or updates its weight.
    fn join(&mut self, spec: &NodeSpec<'_>);

    /// Removes a node and gives its keys to the others.
    fn leave(&mut self, node: NodeId);
}
