//! The reasons for which a balancer splits a region or moves data. A configuration records its
//! reason only so that the timeline can explain the change.

use serde::{Deserialize, Serialize};

/// The spread of load over the groups or nodes that a balancer compared, in the unit that it
/// balances, such as operations per second.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct LoadStats {
    pub max: u64,
    pub mean: u64,
    pub min: u64,
}

/// The reason for moving a replica or a leader to another node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum MoveCause {
    /// The nodes' load was this uneven.
    Load(LoadStats),
    NodeDown,
    NodeDraining,
    /// The replica needlessly shares a failure domain, such as a rack, with a peer.
    SharedDomain,
    /// The node may be running, but does not answer the group that was moving a replica to it.
    NodeUnreachable,
}

/// The reason for splitting a region.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum SplitCause {
    Manual,
    /// The region was too large, at this many bytes.
    Size(u64),
    /// The region was too busy, at this many operations per second.
    Load(u64),
}
