//! Node names and roles, and resolution of the names used in scenarios.

use super::NodeId;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
pub enum Role {
    Storage,
    /// Owns the placement map.
    Controller,
    Client,
    /// Runs an offline placement analysis.
    Survey,
    /// Generates IDs.
    Maker,
    Replica,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeEntry {
    /// Name within the cluster: `n3`.
    pub short: Rc<str>,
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
    parties: Rc<[Rc<str>]>,
    /// Names for sets of nodes.
    groups: Rc<[(String, Vec<String>)]>,
    /// Racks and regions with their members. Node and group names shadow these.
    places: Rc<[(String, Vec<String>)]>,
}

impl NodeTable {
    #[must_use]
    pub fn new<'p>(
        parties: impl Iterator<Item = &'p str>,
        groups: &[(String, Vec<String>)],
        places: Vec<(String, Vec<String>)>,
    ) -> Self {
        Self {
            entries: Rc::default(),
            parties: parties.map(Rc::from).collect(),
            groups: groups.into(),
            places: places.into(),
        }
    }

    #[must_use]
    pub fn party(&self, party: usize) -> &str {
        self.parties.get(party).map_or("", |name| name)
    }

    #[must_use]
    pub fn all(&self) -> &[NodeEntry] {
        &self.entries
    }

    #[must_use]
    pub fn get(&self, node: NodeId) -> Option<&NodeEntry> {
        self.entries.get(node.index())
    }

    /// The node's global name, or `world` if unknown.
    #[must_use]
    pub fn name(&self, node: NodeId) -> String {
        self.get(node).map_or_else(|| String::from("world"), |entry| String::from(&*entry.name))
    }

    #[must_use]
    pub fn find(&self, cluster: usize, short: &str) -> Option<NodeId> {
        let at =
            self.entries.iter().position(|one| one.cluster == cluster && &*one.short == short)?;
        Some(NodeId(at as u32))
    }

    pub fn add(&mut self, cluster: usize, short: &str, role: Role) -> NodeId {
        let name = match self.parties.get(cluster) {
            Some(party) if self.parties.len() > 1 => format!("{party}.{short}"),
            _ => String::from(short),
        };
        let entry = NodeEntry { short: short.into(), name: name.as_str().into(), cluster, role };
        let list = Rc::make_mut(&mut self.entries);
        list.push(entry);
        NodeId((list.len() - 1) as u32)
    }

    /// Resolves a group, node, rack or region name, in that order. An unqualified node name matches
    /// in every cluster.
    #[must_use]
    pub fn meant(&self, name: &str) -> Vec<NodeId> {
        if let Some((_, members)) = self.groups.iter().find(|(group, _)| group == name) {
            // Groups do not nest.
            return members.iter().flat_map(|member| self.named(member)).collect();
        }
        let named = self.named(name);
        if !named.is_empty() {
            return named;
        }
        let there = self.places.iter().filter(|(place, _)| place == name);
        let mut nodes: Vec<NodeId> = Vec::new();
        for node in there.flat_map(|(_, members)| members).flat_map(|member| self.named(member)) {
            if !nodes.contains(&node) {
                nodes.push(node);
            }
        }
        nodes
    }

    /// Whether `resolve(name)` contains `node`.
    #[must_use]
    pub fn means(&self, name: &str, node: NodeId) -> bool {
        let Some(entry) = self.get(node) else { return false };
        let is = |one: &NodeEntry, name: &str| &*one.name == name || &*one.short == name;
        if let Some((_, members)) = self.groups.iter().find(|(group, _)| group == name) {
            return members.iter().any(|member| is(entry, member));
        }
        let mut there = self.places.iter().filter(|(place, _)| place == name);
        is(entry, name)
            || there.any(|(_, members)| members.iter().any(|member| is(entry, member)))
                && !self.entries.iter().any(|other| is(other, name))
    }

    /// Nodes that store data; the default targets of CPU cost settings.
    pub fn workers(&self) -> impl Iterator<Item = NodeId> {
        let keeps = |entry: &NodeEntry| matches!(entry.role, Role::Storage | Role::Replica);
        (0..).zip(self.entries.iter()).filter(move |(_, one)| keeps(one)).map(|(n, _)| NodeId(n))
    }

    fn named(&self, name: &str) -> Vec<NodeId> {
        let fits = |entry: &NodeEntry| &*entry.name == name || &*entry.short == name;
        let all = (0..).zip(self.entries.iter());
        all.filter(|(_, entry)| fits(entry)).map(|(n, _)| NodeId(n)).collect()
    }
}
