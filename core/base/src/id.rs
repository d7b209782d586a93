//! The identifier by which the simulator, the protocols and the trace refer to a node. `NodeTable`
//! maps it to the name that users see.

use core::fmt;
use serde::{Deserialize, Serialize};

/// Zero-based node index, in order of creation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NodeId(pub u32);

impl NodeId {
    /// Pseudo-node for events that belong to no node, such as a network partition.
    pub const WORLD: Self = Self(u32::MAX);

    /// The position of this node in a vector that has an element for each node.
    #[must_use]
    pub fn index(self) -> usize {
        self.0 as usize
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if *self == Self::WORLD { out.write_str("world") } else { write!(out, "#{}", self.0) }
    }
}
