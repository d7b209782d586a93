//! Directory-based sharding: a table maps each tenant (a key's text before `:`) to a node.
//!
//! Hashing ignores how large tenants are, and cannot move just one of them. A directory can, at the
//! price of a table that grows with the number of tenants and whose cached copies can go stale.
//!
//! The tenants are first assigned greedily, the largest first, each to the node with the fewest
//! keys for its weight. For example, tenants with 5, 4, 3 and 2 keys on two equal nodes give the
//! first node 5+2 keys and the second 4+3. A tenant without an entry is hashed.
//!
//! A node's *quota* is its share of the keys by weight. A node that joins or whose share grows
//! takes the largest tenants that fit its quota from the nodes that hold more than their own.
//! Lowering a node's weight thus relieves it, because the shares of the others grow. A leaving
//! node's tenants go to the least loaded nodes.

use super::keys::KeySet;
use super::list::first_part;
use super::ring::{HashSpace, Point};
use super::{
    HashedKey, NO_OWNER, NodeSpec, Owners, Placement, Ring, WeightedNode, load_per_weight,
    total_weight, update_weights,
};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cmp::Reverse;
use shardlab_base::NodeId;
use shardlab_base::hash::HashFunction;

/// One tenant's row in the directory.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Entry {
    tenant: Rc<[u8]>,
    node: NodeId,
    /// The tenant's size when `fit_to_keys` saw it; 0 if it was only assigned by hand.
    key_count: u32,
}

/// The table from tenants to nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Directory {
    /// Keyed by the hash of the tenant, which is quicker to compare than its name.
    entries: BTreeMap<u64, Entry>,
    /// Sorted by node ID.
    nodes: Vec<WeightedNode>,
}

impl Directory {
    /// Assigns every tenant in `keys`, largest first, to the least loaded node, if there is one.
    pub fn fit_to_keys<'k>(&mut self, keys: impl Iterator<Item = &'k [u8]>) {
        let mut sizes: BTreeMap<u64, CountedTenant<'_>> = BTreeMap::new();
        for key in keys {
            let tenant = first_part(key);
            let hash = HashFunction::Xxh3.hash_bytes(tenant);
            sizes.entry(hash).or_insert(CountedTenant { tenant, key_count: 0 }).key_count += 1;
        }
        let mut by_size: Vec<CountedTenant<'_>> = sizes.into_values().collect();
        // By descending key count, then by tenant name.
        by_size.sort_by_key(|&CountedTenant { tenant, key_count }| (Reverse(key_count), tenant));
        let mut loads = self.loads();
        for CountedTenant { tenant, key_count } in by_size {
            let Some(target) = least_loaded(&mut loads) else { return };
            target.key_count += u64::from(key_count);
            let entry = Entry { tenant: tenant.into(), node: target.node, key_count };
            self.entries.insert(HashFunction::Xxh3.hash_bytes(tenant), entry);
        }
    }

    /// Moves a tenant to `node`, adding an entry if it has none.
    pub fn assign(&mut self, tenant: &[u8], node: NodeId) {
        let hash = HashFunction::Xxh3.hash_bytes(tenant);
        let new_entry = || Entry { tenant: tenant.into(), node, key_count: 0 };
        self.entries.entry(hash).or_insert_with(new_entry).node = node;
    }

    /// Changes all the weights before any tenant moves, so that none moves for the sake of a quota
    /// that the next change overturns.
    pub(crate) fn set_weights(&mut self, specs: &[NodeSpec<'_>]) {
        let old_nodes = self.nodes.clone();
        update_weights(&mut self.nodes, specs);
        let (old_total, new_total) = (total_weight(&old_nodes), total_weight(&self.nodes));
        for (old, new) in old_nodes.into_iter().zip(self.nodes.clone()) {
            let has_larger_share =
                u64::from(new.weight) * old_total > u64::from(old.weight) * new_total;
            if has_larger_share {
                self.rebalance_onto(new);
            }
        }
    }

    /// The node of a tenant without an entry.
    fn fallback_owner(&self, hash: u64) -> Option<NodeId> {
        let index = hash.checked_rem(self.nodes.len() as u64)?;
        self.nodes.get(index as usize).map(|member| member.node)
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
        let load = |member: &WeightedNode| NodeLoad {
            node: member.node,
            key_count: keys.get(&member.node).copied().unwrap_or(0),
            weight: member.weight,
        };
        self.nodes.iter().map(load).collect()
    }

    fn total_keys(&self) -> u64 {
        self.entries.values().map(|entry| u64::from(entry.key_count)).sum()
    }

    /// Moves tenants to `recipient` from the nodes above their quotas. The largest tenants are
    /// tried first, and each moves only if it fits the recipient's quota.
    fn rebalance_onto(&mut self, recipient: WeightedNode) {
        let tenant_size = |(hash, entry): (&u64, &Entry)| TenantSize {
            key_count: u64::from(entry.key_count),
            hash: *hash,
        };
        let mut tenants: Vec<TenantSize> = self.entries.iter().map(tenant_size).collect();
        tenants.sort_by_key(|tenant| Reverse((tenant.key_count, tenant.hash)));
        let quotas = self.quotas(&tenants);
        let quota = |node: NodeId| quotas.get(&node).copied().unwrap_or(0);

        let mut loads: BTreeMap<NodeId, u64> =
            self.loads().into_iter().map(|load| (load.node, load.key_count)).collect();
        let mut recipient_load = loads.get(&recipient.node).copied().unwrap_or(0);
        for TenantSize { key_count, hash } in tenants {
            let Some(entry) = self.entries.get_mut(&hash) else { continue };
            let donor_load = loads.get(&entry.node).copied().unwrap_or(0);
            let can_donate = entry.node != recipient.node && donor_load > quota(entry.node);
            if can_donate && key_count > 0 && recipient_load + key_count <= quota(recipient.node) {
                loads.insert(entry.node, donor_load - key_count);
                entry.node = recipient.node;
                recipient_load += key_count;
            }
        }
    }

    /// The load at which to aim for each node.
    ///
    /// A tenant above the mean load fills a node by itself and would inflate the quota. It is
    /// therefore left out of the totals, together with one node of average weight.
    fn quotas(&self, largest_first: &[TenantSize]) -> BTreeMap<NodeId, u64> {
        let mut remaining_keys = self.total_keys();
        let mut remaining_weight = total_weight(&self.nodes);
        let mut remaining_nodes = self.nodes.len() as u64;
        for tenant in largest_first {
            if remaining_nodes <= 1 || tenant.key_count <= remaining_keys / remaining_nodes {
                break;
            }
            remaining_keys -= tenant.key_count;
            remaining_weight -= remaining_weight / remaining_nodes;
            remaining_nodes -= 1;
        }
        let quota = |weight: u32| remaining_keys * u64::from(weight) / remaining_weight.max(1);
        self.nodes.iter().map(|member| (member.node, quota(member.weight))).collect()
    }
}

impl Placement for Directory {
    fn owners(&self, hashed: HashedKey<'_>, count: usize) -> Owners {
        let mut owners = Owners::NONE;
        let Some(first) = self.owner(hashed) else { return owners };
        let nodes: Vec<NodeId> = self.nodes.iter().map(|member| member.node).collect();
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
        let entries = self
            .entries
            .iter()
            .map(|(hash, entry)| Point { position: *hash, node: entry.node })
            .collect();
        let entries = Ring::from_points(HashSpace::Hash64(HashFunction::Xxh3), entries);
        let node = |key| {
            let hash = HashFunction::Xxh3.hash_bytes(first_part(key));
            entries.node_at_point(hash).or_else(|| self.fallback_owner(hash)).unwrap_or(NO_OWNER)
        };
        assignments.extend(range.map(|index| node(keys.key(index))));
    }

    fn share_ppm(&self, node: NodeId) -> u32 {
        (self.load(node) * 1_000_000 / self.total_keys().max(1)) as u32
    }

    fn memory_bytes(&self) -> u64 {
        const ENTRY_OVERHEAD_BYTES: u64 = 8;
        self.entries.values().map(|entry| ENTRY_OVERHEAD_BYTES + entry.tenant.len() as u64).sum()
    }

    fn join(&mut self, spec: &NodeSpec<'_>) {
        let joining = WeightedNode::new(spec.node, spec.weight);
        if self.nodes.iter().any(|member| member.node == spec.node && *member != joining) {
            return self.set_weights(core::slice::from_ref(spec));
        }
        self.nodes.retain(|member| member.node != spec.node);
        self.nodes.push(joining);
        self.nodes.sort();
        self.rebalance_onto(joining);
    }

    fn leave(&mut self, node: NodeId) {
        self.nodes.retain(|member| member.node != node);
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

/// A tenant that has no entry yet, and the number of its keys.
struct CountedTenant<'k> {
    tenant: &'k [u8],
    key_count: u32,
}

struct TenantSize {
    key_count: u64,
    /// The tenant's key in `Directory::entries`.
    hash: u64,
}

struct NodeLoad {
    node: NodeId,
    key_count: u64,
    weight: u32,
}

fn least_loaded(loads: &mut [NodeLoad]) -> Option<&mut NodeLoad> {
    loads.iter_mut().min_by_key(|load| load_per_weight(load.key_count, load.weight))
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;
    use alloc::string::String;

    #[test]
    fn tenants_follow_a_raised_or_lowered_weight() {
        let mut directory = Directory::default();
        let spec = |number, weight| NodeSpec { node: NodeId(number), name: "", weight };
        (0..2).for_each(|number| directory.join(&spec(number, 100)));
        directory.fit_to_keys(["a", "b", "c", "d"].into_iter().map(str::as_bytes));
        directory.join(&spec(0, 300));
        assert_eq!(directory.share_ppm(NodeId(0)), 750_000);
        directory.join(&spec(0, 100));
        assert_eq!(directory.share_ppm(NodeId(0)), 500_000);
    }

    #[test]
    fn tenants_balance_by_size_and_move_individually() {
        // Tenant `tN` has N² keys.
        let keys: Vec<String> = (1..=20_u32)
            .flat_map(|tenant| {
                (0..tenant * tenant).map(move |number| format!("t{tenant}:{number}"))
            })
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
        let moved = |old: &Directory, new: &Directory| {
            keys.iter().filter(|key| owner(old, key) != owner(new, key)).count()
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
