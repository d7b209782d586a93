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
//! | `Bounded` | slightly more | ring walk | ring and loads |
//! | `Anchor` | 1/(N+1) | a few hashes | four integers per bucket |
//! | `Slots` | 1/(N+1), whole slots | table read | table |
//! | `Range` | by policy | binary search | split points |
//! | `List`, `Layered` | by policy | search | values |
//! | `Directory` | by policy | search | one entry per tenant |
//!
//! Invariant: placement is deterministic. The same sequence of joins and leaves gives the same
//! owners.
#![no_std]

extern crate alloc;

pub mod anchor;
pub mod bounded;
pub mod choice;
pub mod column;
pub mod directory;
pub mod jump;
pub mod keys;
pub mod laid;
pub mod layered;
pub mod list;
pub mod maglev;
pub mod modulo;
pub mod owners;
pub mod placed;
pub mod placing;
pub mod preset;
pub mod probe;
pub mod prune;
pub mod range;
pub mod rebalance;
pub mod rendezvous;
pub mod ring;
pub mod site;
pub mod skeleton;
pub mod slots;
pub mod strategy;
pub mod table;
pub mod way;

pub use anchor::Anchor;
pub use bounded::Bounded;
pub use directory::Directory;
pub use jump::Jump;
pub use laid::Laid;
pub use layered::{Layered, Level};
pub use list::List;
pub use maglev::Maglev;
pub use modulo::Modulo;
pub use owners::Owners;
pub use placed::Placed;
pub use probe::MultiProbe;
pub use range::Range;
pub use rendezvous::Rendezvous;
pub use ring::Ring;
pub use skeleton::Skeleton;
pub use slots::Slots;
pub use strategy::Strategy;

use alloc::vec::Vec;
use keys::KeySet;
use shardlab_base::NodeId;
use shardlab_base::hash::Family;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place<'a> {
    pub node: NodeId,
    /// Hashed instead of the ID, because names are stable across runs.
    pub name: &'a str,
    /// In hundredths; 100 is the default.
    pub weight: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spot<'k> {
    /// XXH3 hash of `key`.
    pub position: u64,
    pub key: &'k [u8],
}

impl<'k> Spot<'k> {
    #[must_use]
    pub fn of(key: &'k [u8]) -> Self {
        Self { position: Family::Xxh3.of(key), key }
    }
}

pub trait Placement {
    /// Up to `count` distinct replicas, primary first.
    fn owners(&self, spot: Spot<'_>, count: usize) -> Owners;

    fn owner(&self, spot: Spot<'_>) -> Option<NodeId> {
        self.owners(spot, 1).as_slice().first().copied()
    }

    /// Whether lookups use the key's bytes and not only its hash.
    fn reads_keys(&self) -> bool {
        false
    }

    /// Appends the owner of each key in `range`, or `NodeId::WORLD` if it has none. A trait method,
    /// so that the loop is monomorphized per strategy.
    fn place(&self, keys: &KeySet, range: core::ops::Range<usize>, held: &mut Vec<NodeId>) {
        let node = |spot| self.owner(spot).unwrap_or(NodeId::WORLD);
        if self.reads_keys() {
            held.extend(range.map(|at| node(keys.spot(at))));
        } else {
            let positions = keys.positions()[range].iter();
            held.extend(positions.map(|position| node(Spot { position: *position, key: &[] })));
        }
    }

    /// The node's share of the hash space, in millionths; of keys or values for strategies that do
    /// not hash.
    fn share(&self, node: NodeId) -> u32;

    /// Size of the routing state.
    fn bytes(&self) -> u64;

    /// Adds a node, or updates its weight.
    fn join(&mut self, place: &Place<'_>);

    fn leave(&mut self, node: NodeId);
}
