//! Keys whose owners were all removed as failed.
//!
//! The controller removes a node that stays silent, so that its keys are replicated again. If all
//! owners of a key are removed together, the new owners have nobody to copy it from. They must not
//! report it as absent: the silent nodes may be intact, and may even still serve it to the clients
//! that can reach them. Such a key is *stranded*, and all operations on it are refused until the
//! owner that served it last has joined again and handed over what its disk holds.
//!
//! For example, with two replicas, n1 is suspected, then n2, and both are removed. A key that they
//! shared is unavailable until n2 returns. A key of n1 and n3 is copied from n3 as usual.
//!
//! The controller does not know the keys. It records the map from before the removal instead, from
//! which any node can compute whether a given key is stranded.
//!
//! The [crate documentation](crate) defines the terms.

use super::{Member, OwnershipMap};
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_storage::Key;

/// A removal of failed nodes that may have stranded keys.
#[derive(Clone, Debug)]
pub(super) struct ForcedRemoval {
    map_before: Rc<OwnershipMap>,
    /// The removed nodes that have not joined again.
    absent_nodes: Vec<NodeId>,
}

impl ForcedRemoval {
    /// Whether no owner of `key` was serving at the removal, and one that served it last is absent.
    fn strands(&self, key: &Key) -> bool {
        let map = &self.map_before;
        let owners = map.owners(key);
        let members = || owners.as_slice().iter().filter_map(|node| map.member(*node));
        if members().any(Member::serves) {
            return false;
        }
        let last_served_until = members().map(|member| member.synced_until).max();
        members().any(|member| {
            Some(member.synced_until) == last_served_until
                && self.absent_nodes.contains(&member.node)
        })
    }
}

impl OwnershipMap {
    /// Removes members that cannot hand over their keys.
    #[must_use]
    pub fn without_failed_members(&self, nodes: &[NodeId]) -> Self {
        let mut map = nodes.iter().fold(self.clone(), |map, node| map.without_member(*node));
        if self.may_lack_serving_owner() {
            let map_before = Rc::new(Self { forced_removals: Vec::new(), ..self.clone() });
            map.forced_removals.push(ForcedRemoval { map_before, absent_nodes: nodes.to_vec() });
        }
        map
    }

    /// Whether the latest value of `key` may exist only on nodes that were removed.
    #[must_use]
    pub fn is_stranded(&self, key: &Key) -> bool {
        self.forced_removals.iter().any(|removal| removal.strands(key))
    }

    /// Whether a scan could miss a stranded key.
    #[must_use]
    pub fn may_have_stranded_keys(&self) -> bool {
        !self.forced_removals.is_empty()
    }

    /// Releases the keys that waited for `node`. A joining node streams all keys on its disk to
    /// their owners before the map that includes it becomes active.
    pub(super) fn release_keys_of(&mut self, node: NodeId) {
        self.forced_removals.retain_mut(|removal| {
            removal.absent_nodes.retain(|absent| *absent != node);
            !removal.absent_nodes.is_empty()
        });
    }

    /// Whether the members that are out of service could be all owners of some key. They must be
    /// numerous enough, and span as many failure domains as the owners of a key do.
    fn may_lack_serving_owner(&self) -> bool {
        let owner_count = self.owners_per_key();
        let not_serving = || self.members.iter().filter(|member| !member.serves());
        let failed_domains: BTreeSet<_> =
            not_serving().map(|member| member.failure_domain).collect();
        let with_keys = self.members.iter().filter(|member| member.weight > 0);
        let all_domains: BTreeSet<_> = with_keys.map(|member| member.failure_domain).collect();
        not_serving().count() >= owner_count
            && failed_domains.len() >= owner_count.min(all_domains.len())
    }
}
