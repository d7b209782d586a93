//! The placement of Raft groups within regions.

pub use crate::parts::geography::{Geography, RegionId};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_sharding::configuration::ReplicaGroup;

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

/// `None` unless all replicas are in the same region.
pub(crate) fn region_of_group(geography: &Geography, group: &ReplicaGroup) -> Option<RegionId> {
    let region = geography.region_of(*group.machines.first()?)?;
    group.machines.iter().all(|it| geography.region_of(*it) == Some(region)).then_some(region)
}

/// Assigns the groups in turn to the regions that have storage nodes.
pub(crate) fn place_groups(
    geography: &Geography,
    groups: &[ReplicaGroup],
    machines: &[NodeId],
) -> Result<Vec<ReplicaGroup>, String> {
    let local = |region| {
        Vec::from_iter(machines.iter().filter(|it| geography.region_of(**it) == Some(region)))
    };
    let regions =
        (0..geography.names.len()).map(|region| (&geography.names[region], local(region)));
    let regions = Vec::from_iter(regions.filter(|(_, nodes)| !nodes.is_empty()));
    if regions.is_empty() {
        return Err("no storage node is in a region; add `region eu: n1`".into());
    }
    let place = |(index, group): (usize, &ReplicaGroup)| {
        let ((name, nodes), replicas) = (&regions[index % regions.len()], group.machines.len());
        if nodes.len() < replicas {
            return Err(format!("region {name} needs {replicas} storage nodes, one per replica"));
        }
        let chosen = nodes.iter().cycle().skip(index / regions.len()).take(replicas).map(|it| **it);
        Ok(ReplicaGroup {
            founding_node: chosen.clone().next(),
            machines: chosen.collect(),
            ..group.clone()
        })
    };
    groups.iter().enumerate().map(place).collect()
}
