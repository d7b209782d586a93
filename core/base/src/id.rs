//! Node identifiers.

use core::fmt;
use serde::{Deserialize, Serialize};

/// Zero-based node index, in order of creation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NodeId(pub u32);

impl NodeId {
    /// Pseudo-node for global events, such as a partition or a caption.
    pub const WORLD: Self = Self(u32::MAX);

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
