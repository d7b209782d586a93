//! The reasons for which a balancer splits a region or moves data. A configuration records its
//! reason only so that the timeline can explain the change.

use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::hash::tagged;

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
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MoveCause {
    /// The nodes' load was this uneven.
    Load(LoadStats),
    NodeDown,
    NodeDraining,
    /// The replica needlessly shares a geographic area or rack with a peer.
    SharedDomain,
    /// The node may be running, but does not answer the group that was moving a replica to it.
    NodeUnreachable,
}

/// Tests pin the hashes of simulation traces, which include this value. `Hash` is written by hand
/// only to keep those pinned hashes; the particular values hashed have no meaning.
impl Hash for MoveCause {
    fn hash<H: Hasher>(&self, state: &mut H) {
        match self {
            Self::Load(stats) => stats.hash(state),
            Self::NodeDown | Self::NodeUnreachable => LoadStats::default().hash(state),
            Self::NodeDraining => state.write_u8(0),
            Self::SharedDomain => state.write_u8(1),
        }
    }
}

/// The reason for splitting a region.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SplitCause {
    Manual,
    /// The region was too large, at this many bytes.
    Size(u64),
    /// The region was too busy, at this many operations per second.
    Load(u64),
}

tagged!(SplitCause { 0 Manual, 1 Size(payload), 2 Load(payload) });
