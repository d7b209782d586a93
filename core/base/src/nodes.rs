//! Node names and roles, and resolution of the names used in scenarios.

use super::NodeId;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;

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

/// All nodes, indexed by `NodeId`. Copy-on-write.
#[derive(Clone, Debug, Default)]
pub struct NodeTable {
    entries: Rc<Vec<NodeEntry>>,
    cluster_names: Rc<[Rc<str>]>,
    /// User-defined node groups, as `(group name, member names)`.
    groups: Rc<[(String, Vec<String>)]>,
    /// Racks and geographic regions, as `(name, member names)`. Node and group names shadow these.
    locations: Rc<[(String, Vec<String>)]>,
}

impl NodeTable {
    #[must_use]
    pub fn new<'p>(
        clusters: impl Iterator<Item = &'p str>,
        groups: &[(String, Vec<String>)],
        locations: Vec<(String, Vec<String>)>,
    ) -> Self {
        Self {
            entries: Rc::default(),
            cluster_names: clusters.map(Rc::from).collect(),
            groups: groups.into(),
            locations: locations.into(),
        }
    }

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
    /// in every cluster.
    #[must_use]
    pub fn resolve(&self, name: &str) -> Vec<NodeId> {
        if let Some((_, members)) = self.groups.iter().find(|(group, _)| group == name) {
            // Groups do not nest.
            return members.iter().flat_map(|member| self.find_by_name(member)).collect();
        }
        let named = self.find_by_name(name);
        if !named.is_empty() {
            return named;
        }
        let matching = self.locations.iter().filter(|(location, _)| location == name);
        let mut nodes: Vec<NodeId> = Vec::new();
        for node in
            matching.flat_map(|(_, members)| members).flat_map(|member| self.find_by_name(member))
        {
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
        let has_name =
            |entry: &NodeEntry, name: &str| &*entry.name == name || &*entry.short_name == name;
        if let Some((_, members)) = self.groups.iter().find(|(group, _)| group == name) {
            return members.iter().any(|member| has_name(entry, member));
        }
        let mut matching = self.locations.iter().filter(|(location, _)| location == name);
        has_name(entry, name)
            || matching.any(|(_, members)| members.iter().any(|member| has_name(entry, member)))
                && !self.entries.iter().any(|other| has_name(other, name))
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
        let has_name = |entry: &NodeEntry| &*entry.name == name || &*entry.short_name == name;
        let all = (0..).zip(self.entries.iter());
        all.filter(|(_, entry)| has_name(entry)).map(|(index, _)| NodeId(index)).collect()
    }
}
