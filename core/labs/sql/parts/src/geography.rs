//! The regions of a cluster's nodes.
//!
//! A scenario places nodes with statements such as `region eu: n1 gateway`. The parts that route by
//! region, price traffic or check data residency look up those places here.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{NodeId, NodeTable};
use shardlab_runtime::lab::Lab;
use shardlab_runtime::lab::setup::Builder;
use shardlab_sharding::configuration::Configuration;

/// A position in [`Geography::names`].
pub type RegionId = usize;

/// The regions that a scenario declares, and the nodes in each.
#[derive(Clone, Debug, Default)]
pub struct Geography {
    /// The names of the regions, in the order of declaration.
    pub names: Vec<String>,
    /// The region of each node name that the scenario mentions, even if no such node exists yet.
    members: BTreeMap<String, RegionId>,
    nodes: BTreeMap<NodeId, RegionId>,
    /// The region for each number that a `FailureDomain` can have.
    domains: BTreeMap<u16, RegionId>,
}

impl Geography {
    /// Reads the scenario's `region` statements, and locates `nodes` in them.
    pub fn new<L: Lab>(builder: &Builder<'_, L>, nodes: &[NodeId]) -> Self {
        let mut geography = Self::default();
        for (number, location) in
            (1..).zip(builder.locations()).filter(|(_, location)| location.is_region)
        {
            let region = geography.find_or_add(&location.name);
            geography.domains.insert(number, region);
            geography.members.extend(location.nodes.iter().map(|name| (name.clone(), region)));
        }
        for node in nodes {
            let short_name = builder.short_name(*node);
            geography.add_node(*node, &short_name, &builder.full_name(&short_name));
        }
        geography
    }

    fn find_or_add(&mut self, name: &str) -> RegionId {
        if let Some(region) = self.find(name) {
            return region;
        }
        self.names.push(name.into());
        self.names.len() - 1
    }

    /// Locates a node, which the scenario may name with or without its cluster's prefix.
    fn add_node(&mut self, node: NodeId, short_name: &str, full_name: &str) {
        if let Some(&region) = self.members.get(full_name).or(self.members.get(short_name)) {
            self.nodes.insert(node, region);
        }
    }

    /// Adds the nodes that have joined since the start, and those of other clusters.
    #[must_use]
    pub fn with_all_nodes(mut self, table: &NodeTable) -> Self {
        for (id, entry) in (0..).zip(table.all()) {
            self.add_node(NodeId(id), &entry.short_name, &entry.name);
        }
        self
    }

    #[must_use]
    pub fn find(&self, name: &str) -> Option<RegionId> {
        self.names.iter().position(|known| known == name)
    }

    /// Like `region_of`, but also knows the machines that have joined the cluster since this copy
    /// was made, because the shard map records their failure domains.
    #[must_use]
    pub fn locate(&self, node: NodeId, shard_map: &Configuration) -> Option<RegionId> {
        let domain = || shard_map.topology.failure_domains.0.get(&node);
        self.region_of(node).or_else(|| self.domains.get(&domain()?.region).copied())
    }

    /// `None` if the scenario has put the node in no region.
    #[must_use]
    pub fn region_of(&self, node: NodeId) -> Option<RegionId> {
        self.nodes.get(&node).copied()
    }
}
