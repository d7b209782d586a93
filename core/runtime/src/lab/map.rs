//! View models of a cluster's key placement and data transfers.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_placement::{Placed, Spot, way};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
pub enum Standing {
    Serving,
    Joining,
    Leaving,
    /// Restarted and catching up.
    Behind,
    /// Considered down by the controller.
    Suspected,
    /// Not in the placement map.
    Outside,
}

/// A data transfer between two nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
pub struct StreamFact {
    pub from: NodeId,
    pub to: NodeId,
    /// Keys received so far.
    pub keys: u64,
    /// Bytes received so far.
    pub bytes: u64,
    /// Keys remaining.
    pub left: u64,
    /// Recent throughput in bytes per second.
    pub rate: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemberFact {
    pub standing: Standing,
    pub may_leave: bool,
    /// In hundredths.
    pub weight: u32,
    /// Share of the key space, in parts per million.
    pub share: u32,
}

/// A cluster's current placement map.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MapFact {
    pub epoch: u32,
    /// Description of the change in progress.
    pub doing: Option<String>,
    /// Sorted tokens on the 64-bit ring; empty if the strategy has no ring.
    pub points: Vec<(u64, NodeId)>,
    /// Run-length encoding of the slot table's owners.
    pub pieces: Vec<(NodeId, u32)>,
    /// Current and joining members.
    pub members: BTreeMap<NodeId, MemberFact>,
    pub streams: Vec<StreamFact>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// Ring position, slot or range index.
    pub place: u64,
    /// The lookup's steps, as labels and values.
    pub steps: Vec<(&'static str, String)>,
    /// Replicas, primary first.
    pub owners: Vec<String>,
}

impl Found {
    #[must_use]
    pub fn by(placed: &Placed, key: &str, owners: Vec<String>) -> Self {
        let spot = Spot::of(key.as_bytes());
        Self { place: way::place(placed, spot), steps: way::steps(placed, spot), owners }
    }
}
