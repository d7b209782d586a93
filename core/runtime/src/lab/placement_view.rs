//! View models of a cluster's key placement and data transfers. A lab fills them in, and the page
//! draws them as a ring or a table of slots, without knowing the lab.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::NodeId;
use shardlab_placement::explain::LookupStep;
use shardlab_placement::{HashedKey, PlacementMap, explain};

/// A node's standing in its cluster's placement map.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub enum MemberStatus {
    Serving,
    Joining,
    Leaving,
    /// Restarted and catching up.
    Behind,
    /// Considered down by the controller.
    Suspected,
    /// Not in the placement map.
    NonMember,
}

/// A data transfer between two nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct StreamView {
    pub from: NodeId,
    pub to: NodeId,
    /// Keys received so far.
    pub keys: u64,
    /// Bytes received so far.
    pub bytes: u64,
    /// Keys that `from` has not sent yet.
    pub unsent_keys: u64,
    /// Mean throughput since the stream started.
    pub bytes_per_second: u64,
}

/// One node of a placement map.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemberView {
    pub status: MemberStatus,
    /// Whether the node can be decommissioned.
    pub may_leave: bool,
    /// Relative capacity, in hundredths.
    pub weight: u32,
    /// Share of the key space, in parts per million.
    pub key_space_ppm: u32,
}

/// A machine of a placement analysis. It is not simulated, and so appears in no snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ComputedMember {
    pub name: String,
    /// Relative capacity, in hundredths.
    pub weight: u32,
}

/// A cluster's current placement map.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PlacementView {
    /// The version of the map.
    pub epoch: u32,
    /// Description of the change in progress.
    pub change_description: Option<String>,
    /// Current and joining members.
    pub members: BTreeMap<NodeId, MemberView>,
    pub streams: Vec<StreamView>,
}

/// Where a cluster stores one key, and how it finds that place.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyLocation {
    /// Where the cluster's placement strategy maps the key: a position on the hash ring, or the
    /// number of a slot, range or shard.
    pub position: u64,
    /// The lookup's intermediate results, such as the key's hash.
    pub lookup_steps: Vec<LookupStep>,
    /// Replicas, primary first.
    pub owners: Vec<String>,
}

impl KeyLocation {
    /// Explains the lookup of `key` in `placement`. `owners` are the names of its replicas.
    #[must_use]
    pub fn from_placement(placement: &PlacementMap, key: &str, owners: Vec<String>) -> Self {
        let hashed_key = HashedKey::new(key.as_bytes());
        Self {
            position: explain::locate(placement, hashed_key),
            lookup_steps: explain::lookup_steps(placement, hashed_key),
            owners,
        }
    }
}
