//! Node names and roles, and resolution of the names used in scenarios.
//!
//! The simulator knows nodes only by `NodeId`. The runtime uses a [`NodeTable`] to find the nodes
//! that a statement such as `crash n3` refers to, and to name the nodes in its output. See the
//! [crate's terms](crate#terms) for *scenario* and *cluster*.

use super::NodeId;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;

/// The part that a node plays in its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
pub enum Role {
    /// A data node in any kind of cluster except a single Raft group, which uses `Replica`.
    Storage,
    /// Owns the placement map.
    Controller,
    Client,
    /// Computes which node would own each key, without simulating storage or messages.
    Analyzer,
    /// Generates IDs.
    IdGenerator,
    /// A member of a cluster that is a single Raft group.
    Replica,
}

/// The names and role of one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeEntry {
    /// Name within the cluster: `n3`.
    pub short_name: Rc<str>,
    /// Global name: `n3`, or `a.n3` if there are several clusters.
    pub name: Rc<str>,
    /// Cluster index, in declaration order.
    pub cluster: usize,
    pub role: Role,
}

impl NodeEntry {
    /// Whether `name` is this node's global name or its name within the cluster.
    fn has_name(&self, name: &str) -> bool {
        &*self.name == name || &*self.short_name == name
    }
}

/// A set of nodes that a scenario has named, as in `group left: n1 n2` or `rack r1: n1 n2`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeSet {
    pub name: String,
    /// Node names, which need not exist yet.
    pub members: Vec<String>,
}

/// All nodes, indexed by `NodeId`. Copy-on-write.
#[derive(Clone, Debug, Default)]
pub struct NodeTable {
    entries: Rc<Vec<NodeEntry>>,
    cluster_names: Rc<[Rc<str>]>,
    /// The groups of nodes that the scenario defines.
    groups: Rc<[NodeSet]>,
    /// Racks and geographic regions. Node and group names shadow these.
    locations: Rc<[NodeSet]>,
}

impl NodeTable {
    /// A table without nodes. `clusters` yields the names of the clusters in declaration order.
    #[must_use]
    pub fn new<'p>(
        clusters: impl Iterator<Item = &'p str>,
        groups: &[NodeSet],
        locations: Vec<NodeSet>,
    ) -> Self {
        Self {
            entries: Rc::default(),
            cluster_names: clusters.map(Rc::from).collect(),
            groups: groups.into(),
            locations: locations.into(),
        }
    }

    /// Empty if there is no such cluster.
    #[must_use]
    pub fn cluster_name(&self, cluster: usize) -> &str {
        self.cluster_names.get(cluster).map_or("", |name| name)
    }

    #[must_use]
    pub fn all(&self) -> &[NodeEntry] {
        &self.entries
    }

    #[must_use]
    pub fn get(&self, node: NodeId) -> Option<&NodeEntry> {
        self.entries.get(node.index())
    }

    /// The node's global name. An unknown ID yields `world`, the pseudo-node for global events.
    #[must_use]
    pub fn name(&self, node: NodeId) -> String {
        self.get(node).map_or_else(|| String::from("world"), |entry| String::from(&*entry.name))
    }

    #[must_use]
    pub fn find(&self, cluster: usize, short_name: &str) -> Option<NodeId> {
        let index = self
            .entries
            .iter()
            .position(|entry| entry.cluster == cluster && &*entry.short_name == short_name)?;
        Some(NodeId(index as u32))
    }

    /// Registers a node and returns its ID, which is the next unused one.
    pub fn add(&mut self, cluster: usize, short_name: &str, role: Role) -> NodeId {
        let name = match self.cluster_names.get(cluster) {
            Some(cluster_name) if self.cluster_names.len() > 1 => {
                format!("{cluster_name}.{short_name}")
            }
            _ => String::from(short_name),
        };
        let entry =
            NodeEntry { short_name: short_name.into(), name: name.as_str().into(), cluster, role };
        let list = Rc::make_mut(&mut self.entries);
        list.push(entry);
        NodeId((list.len() - 1) as u32)
    }

    /// Resolves a group, node, rack or region name, in that order. An unqualified node name matches
    /// in every cluster. Each node is returned once.
    #[must_use]
    pub fn resolve(&self, name: &str) -> Vec<NodeId> {
        if let Some(members) = self.group_members(name) {
            // Groups do not nest.
            return self.find_members(members.iter());
        }
        let named = self.find_by_name(name);
        if !named.is_empty() {
            return named;
        }
        self.find_members(self.location_members(name))
    }

    /// Removes duplicates, because two members, such as `n1` and `a.n1`, can name the same node.
    fn find_members<'m>(&self, members: impl Iterator<Item = &'m String>) -> Vec<NodeId> {
        let mut nodes: Vec<NodeId> = Vec::new();
        for node in members.flat_map(|member| self.find_by_name(member)) {
            if !nodes.contains(&node) {
                nodes.push(node);
            }
        }
        nodes
    }

    /// Whether `resolve(name)` contains `node`.
    #[must_use]
    pub fn resolves_to(&self, name: &str, node: NodeId) -> bool {
        let Some(entry) = self.get(node) else { return false };
        if let Some(members) = self.group_members(name) {
            return members.iter().any(|member| entry.has_name(member));
        }
        if entry.has_name(name) {
            return true;
        }
        let is_in_location = self.location_members(name).any(|member| entry.has_name(member));
        // The location does not count if the name of some node shadows it.
        is_in_location && !self.entries.iter().any(|other| other.has_name(name))
    }

    /// The nodes that store data.
    pub fn data_nodes(&self) -> impl Iterator<Item = NodeId> {
        let stores_data = |entry: &NodeEntry| matches!(entry.role, Role::Storage | Role::Replica);
        (0..)
            .zip(self.entries.iter())
            .filter(move |(_, entry)| stores_data(entry))
            .map(|(index, _)| NodeId(index))
    }

    fn find_by_name(&self, name: &str) -> Vec<NodeId> {
        let all = (0..).zip(self.entries.iter());
        all.filter(|(_, entry)| entry.has_name(name)).map(|(index, _)| NodeId(index)).collect()
    }

    fn group_members(&self, name: &str) -> Option<&[String]> {
        let group = self.groups.iter().find(|group| group.name == name)?;
        Some(&group.members)
    }

    /// The members of every location called `name`. A member may appear more than once.
    fn location_members(&self, name: &str) -> impl Iterator<Item = &String> {
        let matching = self.locations.iter().filter(move |location| location.name == name);
        matching.flat_map(|location| &location.members)
    }
}
