//! Directory-based sharding: a table maps each tenant (a key's text before `:`) to a node.
//!
//! Tenants are initially assigned largest first to the least loaded node, and can be moved
//! individually. Unlisted tenants are hashed. The table grows with the tenant count, and cached
//! copies can go stale.

use super::keys::KeySet;
use super::list::first_part;
use super::ring::HashSpace;
use super::{HashedKey, NO_OWNER, NodeSpec, Owners, Placement, Ring};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::hash::HashFunction;

#[derive(Clone, Debug, PartialEq, Eq)]
struct Entry {
    tenant: Rc<[u8]>,
    node: NodeId,
    key_count: u32,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Directory {
    /// By the hash of the tenant, which is quicker to compare than its name.
    entries: BTreeMap<u64, Entry>,
    /// (node, weight) pairs, sorted by node. Weights are in hundredths: 100 is the default.
    nodes: Vec<(NodeId, u32)>,
}

impl Directory {
    pub fn tenants(&self) -> impl Iterator<Item = (&[u8], NodeId)> {
        self.entries.values().map(|entry| (&*entry.tenant, entry.node))
    }

    /// Assigns every tenant in `keys`, largest first, to the least loaded node, if there is one.
    pub fn fit_to_keys<'k>(&mut self, keys: impl Iterator<Item = &'k [u8]>) {
        let mut sizes: BTreeMap<u64, (u32, &[u8])> = BTreeMap::new();
        for key in keys {
            let tenant = first_part(key);
            let (key_count, _) =
                sizes.entry(HashFunction::Xxh3.hash_bytes(tenant)).or_insert((0, tenant));
            *key_count += 1;
        }
        let mut by_size: Vec<(u32, &[u8])> = sizes.into_values().collect();
        // By descending key count, then by tenant name.
        by_size.sort_by_key(|&(key_count, tenant)| (core::cmp::Reverse(key_count), tenant));
        let mut loads = self.loads();
        for (key_count, tenant) in by_size {
            let Some(target) = least_loaded(&mut loads) else { return };
            target.key_count += u64::from(key_count);
            let entry = Entry { tenant: tenant.into(), node: target.node, key_count };
            self.entries.insert(HashFunction::Xxh3.hash_bytes(tenant), entry);
        }
    }

    pub fn assign(&mut self, tenant: &[u8], node: NodeId) {
        let new = || Entry { tenant: tenant.into(), node, key_count: 0 };
        self.entries.entry(HashFunction::Xxh3.hash_bytes(tenant)).or_insert_with(new).node = node;
    }

    /// The node of a tenant without an entry.
    fn fallback_owner(&self, hash: u64) -> Option<NodeId> {
        let index = hash.checked_rem(self.nodes.len() as u64)?;
        self.nodes.get(index as usize).map(|(node, _)| *node)
    }

    fn load(&self, node: NodeId) -> u64 {
        let owned = self.entries.values().filter(|entry| entry.node == node);
        owned.map(|entry| u64::from(entry.key_count)).sum()
    }

    fn loads(&self) -> Vec<NodeLoad> {
        let mut keys: BTreeMap<NodeId, u64> = BTreeMap::new();
        for entry in self.entries.values() {
            *keys.entry(entry.node).or_default() += u64::from(entry.key_count);
        }
        let load = |(node, weight): &(NodeId, u32)| NodeLoad {
            node: *node,
            key_count: keys.get(node).copied().unwrap_or(0),
            weight: u64::from(*weight),
        };
        self.nodes.iter().map(load).collect()
    }
}

impl Placement for Directory {
    fn owners(&self, hashed: HashedKey<'_>, count: usize) -> Owners {
        let mut owners = Owners::NONE;
        let Some(first) = self.owner(hashed) else { return owners };
        let nodes: Vec<NodeId> = self.nodes.iter().map(|(node, _)| *node).collect();
        let index = nodes.iter().position(|node| *node == first).unwrap_or(0);
        // Further replicas go to the nodes that follow the owner.
        owners.fill(&nodes, index, count.min(nodes.len()));
        owners
    }

    fn owner(&self, hashed: HashedKey<'_>) -> Option<NodeId> {
        let hash = HashFunction::Xxh3.hash_bytes(first_part(hashed.key));
        if let Some(entry) = self.entries.get(&hash) {
            return Some(entry.node);
        }
        self.fallback_owner(hash)
    }

    fn needs_key_bytes(&self) -> bool {
        true
    }

    /// Appends the owner of each key in `range`. The temporary `Ring` does no consistent hashing:
    /// it only serves as a fast exact-match index from tenant hash to node.
    fn place_keys(
        &self,
        keys: &KeySet,
        range: core::ops::Range<usize>,
        assignments: &mut Vec<NodeId>,
    ) {
        let entries = self.entries.iter().map(|(hash, entry)| (*hash, entry.node)).collect();
        let entries = Ring::from_points(HashSpace::Hash64(HashFunction::Xxh3), entries);
        let node = |key| {
            let hash = HashFunction::Xxh3.hash_bytes(first_part(key));
            entries.node_at_point(hash).or_else(|| self.fallback_owner(hash)).unwrap_or(NO_OWNER)
        };
        assignments.extend(range.map(|index| node(keys.key(index))));
    }

    fn share_ppm(&self, node: NodeId) -> u32 {
        let total: u64 = self.entries.values().map(|entry| u64::from(entry.key_count)).sum();
        (self.load(node) * 1_000_000 / total.max(1)) as u32
    }

    fn memory_bytes(&self) -> u64 {
        const ENTRY_OVERHEAD_BYTES: u64 = 8;
        self.entries.values().map(|entry| ENTRY_OVERHEAD_BYTES + entry.tenant.len() as u64).sum()
    }

    fn join(&mut self, spec: &NodeSpec<'_>) {
        self.nodes.retain(|(node, _)| *node != spec.node);
        self.nodes.push((spec.node, spec.weight.max(1)));
        self.nodes.sort();
        let mut total_weight: u64 = self.nodes.iter().map(|(_, weight)| u64::from(*weight)).sum();
        let mut total_keys: u64 =
            self.entries.values().map(|entry| u64::from(entry.key_count)).sum();
        // The new node takes, from overloaded nodes, the largest tenants that fit its key quota.
        let mut by_size: Vec<(u32, u64)> = self
            .entries
            .iter()
            .map(|(tenant_hash, entry)| (entry.key_count, *tenant_hash))
            .collect();
        by_size.sort_by(|a, b| b.cmp(a));
        let mut loads: BTreeMap<NodeId, u64> =
            self.loads().into_iter().map(|load| (load.node, load.key_count)).collect();
        let mut new_node_keys = loads.get(&spec.node).copied().unwrap_or(0);
        // A tenant above the mean load fills a node by itself and would inflate the quota. Leave it
        // out of the totals, together with one node of average weight.
        let mut remaining_nodes = self.nodes.len() as u64;
        for (keys, _) in &by_size {
            if remaining_nodes <= 1 || u64::from(*keys) <= total_keys / remaining_nodes {
                break;
            }
            total_keys -= u64::from(*keys);
            total_weight -= total_weight / remaining_nodes;
            remaining_nodes -= 1;
        }
        let quota = total_keys * u64::from(spec.weight.max(1)) / total_weight.max(1);
        let mean = total_keys / remaining_nodes.max(1);
        for (keys, tenant_hash) in by_size {
            let keys = u64::from(keys);
            let Some(entry) = self.entries.get_mut(&tenant_hash) else { continue };
            let donor_load = loads.get(&entry.node).copied().unwrap_or(0);
            if entry.node != spec.node
                && new_node_keys + keys <= quota
                && donor_load > mean
                && keys > 0
            {
                loads.insert(entry.node, donor_load - keys);
                entry.node = spec.node;
                new_node_keys += keys;
            }
        }
    }

    fn leave(&mut self, node: NodeId) {
        self.nodes.retain(|(other, _)| *other != node);
        let mut loads = self.loads();
        for entry in self.entries.values_mut().filter(|entry| entry.node == node) {
            let Some(target) = least_loaded(&mut loads) else { break };
            entry.node = target.node;
            target.key_count += u64::from(entry.key_count);
        }
        // Entries still point here only if the last node left.
        self.entries.retain(|_, entry| entry.node != node);
    }
}

struct NodeLoad {
    node: NodeId,
    key_count: u64,
    weight: u64,
}

fn least_loaded(loads: &mut [NodeLoad]) -> Option<&mut NodeLoad> {
    // The factor preserves precision in the integer division.
    loads.iter_mut().min_by_key(|load| load.key_count * 100_000 / load.weight)
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;
    use alloc::string::String;

    #[test]
    fn tenants_balance_by_size_and_move_individually() {
        // Tenant `tN` has N² keys.
        let keys: Vec<String> = (1..=20_u32)
            .flat_map(|tenant| (0..tenant * tenant).map(move |n| format!("t{tenant}:{n}")))
            .collect();
        let mut directory = Directory::default();
        let spec = |number| NodeSpec { node: NodeId(number), name: "", weight: 100 };
        (0..4).for_each(|number| directory.join(&spec(number)));
        directory.fit_to_keys(keys.iter().map(String::as_bytes));
        for node in 0..4 {
            assert!((235_000..265_000).contains(&directory.share_ppm(NodeId(node))));
        }
        let owner =
            |directory: &Directory, key: &str| directory.owner(HashedKey::new(key.as_bytes()));
        let before = directory.clone();
        directory.assign(b"t3", NodeId(3));
        let moved = |a: &Directory, b: &Directory| {
            keys.iter().filter(|key| owner(a, key) != owner(b, key)).count()
        };
        // The nine keys of `t3` move, unless they were already on that node.
        assert!([0, 9].contains(&moved(&before, &directory)));
        directory.join(&spec(4));
        assert!((120_000..=200_000).contains(&directory.share_ppm(NodeId(4))));
        directory.leave(NodeId(0));
        assert!(keys.iter().all(|key| owner(&directory, key).is_some_and(|node| node.0 != 0)));
        (1..5).for_each(|node| directory.leave(NodeId(node)));
        assert_eq!(owner(&directory, "t1:0"), None);
    }
}
