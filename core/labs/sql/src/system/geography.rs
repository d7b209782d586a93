//! Places each Raft group within one region, for `placement regional` and `placement pinned`.
//!
//! The regions take turns. With `region eu: n1 n2 n3` and `region us: n4 n5 n6`, the groups g1 and
//! g3 are in `eu`, and g2 is in `us`. Each further group of a region starts one node later, so that
//! g1 is led by n1 and g3 by n2.

pub use crate::parts::geography::{Geography, RegionId};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_sharding::configuration::ReplicaGroup;

/// How the replicas of a group are distributed over regions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Placement {
    /// Each group has replicas in as many regions as possible.
    #[default]
    Spread,
    /// Each group stays within one region.
    Regional,
    /// Like `Regional`, and no shard may move to another region.
    Pinned,
}

/// The region that contains all replicas of the group, if there is one.
pub(crate) fn region_of_group(geography: &Geography, group: &ReplicaGroup) -> Option<RegionId> {
    let region = geography.region_of(*group.machines.first()?)?;
    group.machines.iter().all(|node| geography.region_of(*node) == Some(region)).then_some(region)
}

/// Assigns the groups in turn to the regions that have storage nodes.
pub(crate) fn place_groups(
    geography: &Geography,
    groups: &[ReplicaGroup],
    machines: &[NodeId],
) -> Result<Vec<ReplicaGroup>, String> {
    let mut regions = Vec::new();
    for (region, name) in geography.names.iter().enumerate() {
        let is_local = |node: &NodeId| geography.region_of(*node) == Some(region);
        let nodes: Vec<NodeId> = machines.iter().copied().filter(is_local).collect();
        if !nodes.is_empty() {
            regions.push((name, nodes));
        }
    }
    if regions.is_empty() {
        return Err("no storage node is in a region; add `region eu: n1`".into());
    }
    let place = |(index, group): (usize, &ReplicaGroup)| {
        let (name, nodes) = &regions[index % regions.len()];
        let replicas = group.machines.len();
        if nodes.len() < replicas {
            return Err(format!("region {name} needs {replicas} storage nodes, one per replica"));
        }
        let earlier_groups = index / regions.len();
        let chosen = nodes.iter().copied().cycle().skip(earlier_groups).take(replicas);
        Ok(ReplicaGroup {
            founding_node: chosen.clone().next(),
            machines: chosen.collect(),
            ..group.clone()
        })
    };
    groups.iter().enumerate().map(place).collect()
}
