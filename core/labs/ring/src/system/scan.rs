//! Divides a scan among the storage nodes, so that every key is read exactly once.
//!
//! Under range placement, neighboring keys share a primary, so a scan visits one range at a time.
//! Other strategies scatter neighboring keys, and the scan goes to all serving members. It does so
//! under range placement too if the primary of the range is out of service, because the other
//! owners may differ from key to key.
//!
//! Replicas would then return each key several times, so a node returns only the keys of which it
//! is the first serving owner. For example, if n1 and n2 own a key, n1 returns it. Once n1 is
//! suspected, n2 does. This works only if the client and all nodes use the same epoch of the map.
//!
//! A scan waits rather than omit a key. It does not go to all serving members while some key may
//! lack a serving owner. It goes nowhere while some key may be stranded (see `map::stranded`).
//!
//! The client's `router` calls `scan_targets`, and each node calls `scan_local`. The [crate
//! documentation](crate) defines the other terms.

use super::map::OwnershipMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_placement::PlacementMap;
use shardlab_placement::range::Range;
use shardlab_runtime::client::{ScanRows, scan};
use shardlab_storage::{CowMap, Item, Key};

/// The nodes to ask for a scan that starts at key `from`: the serving primary of its range, or else
/// all serving members. Empty if the result could be incomplete.
pub(crate) fn scan_targets(map: &OwnershipMap, from: &Key) -> Vec<NodeId> {
    if map.may_have_stranded_keys() {
        return Vec::new();
    }
    if range_table(map, from).is_some() {
        return map.serving_owners(from).as_slice().iter().take(1).copied().collect();
    }
    let serving: Vec<NodeId> = map.serving_members().collect();
    if map.members().len() - serving.len() < map.owners_per_key() { serving } else { Vec::new() }
}

/// Scans up to `count` keys, starting at `from`, for which the local node `me` is the first serving
/// owner. If `from` is in a range whose primary is serving, the scan stops where that range ends.
pub(crate) fn scan_local(
    map: &OwnershipMap,
    me: NodeId,
    store: &mut CowMap<Item>,
    from: &Key,
    count: u16,
) -> Rc<ScanRows> {
    let mut next_range_start = None;
    if let Some(range) = range_table(map, from) {
        let following = range.partitions().get(range.find(from.text().as_bytes()) + 1);
        next_range_start =
            following.map(|partition| Key::new(&String::from_utf8_lossy(&partition.start)));
    }
    let is_responsible = |key: &Key| {
        let owners = map.owners(key);
        let first_serving =
            owners.as_slice().iter().find(|owner| **owner == me || map.serves(**owner));
        first_serving == Some(&me)
    };
    let items = scan::scan_local(store, from, count, next_range_start.as_ref(), &is_responsible);
    // The node's ID identifies its part of a scatter-gather scan.
    ScanRows::new(from, items, next_range_start, [me.0].into())
}

/// The range table, if placement is by range and the primary of `from` is serving. A secondary
/// cannot scan the whole range, because secondaries may differ from key to key.
fn range_table<'m>(map: &'m OwnershipMap, from: &Key) -> Option<&'m Range> {
    let PlacementMap::Range(range) = map.placement() else { return None };
    map.serves(*map.owners(from).as_slice().first()?).then_some(range)
}
