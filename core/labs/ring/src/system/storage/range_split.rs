//! Splits a key range that has outgrown its limit, under range placement.
//!
//! Only the controller can change the table of ranges, but it does not know the keys. The primary
//! of a range therefore counts them. When a new key takes the count beyond the limit, the node asks
//! the controller to split the range at its median key, so that both halves have room to grow.
//!
//! For example, with a limit of four keys, a range holds a, b, c and d. A write of e makes its
//! primary request a split at c.
//!
//! A node requests one split at a time. A range that fills up meanwhile is split when it gains
//! another key. The [crate documentation](crate) defines the terms.

use super::Storage;
use crate::system::machine::ProcessContext;
use crate::system::map::{TableEdit, TopologyTask};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_placement::{PlacementMap, Strategy};
use shardlab_storage::{Item, Key};

impl Storage {
    /// Counts a new key and requests a median split if its range exceeds the limit.
    pub(super) fn split_range_if_full(
        &mut self,
        me: NodeId,
        key: &Key,
        ctx: &mut ProcessContext<'_>,
    ) {
        let map = &self.cluster_map.ownership;
        let (Strategy::Range { split_threshold: Some(max_keys), .. }, PlacementMap::Range(range)) =
            (&**map.strategy(), map.placement())
        else {
            return;
        };
        let index = range.find(key.text().as_bytes());
        let Some(partition) =
            range.partitions().get(index).filter(|partition| partition.node == me)
        else {
            return;
        };
        let end = range.partitions().get(index + 1).map(|next| next.start.clone());
        let in_range = |item: &&Item| {
            let key = item.key.text().as_bytes();
            *partition.start <= *key && end.as_ref().is_none_or(|end| *key < **end)
        };
        // The caller has already stored the new key, so only a cached count lacks it.
        let count = match self.range_sizes.get(&partition.start) {
            Some(count) => count + 1,
            None => self.items.iter().filter(in_range).count() as u32,
        };
        if count <= *max_keys || self.requested_tasks.split.is_some() {
            self.range_sizes.insert(partition.start.clone(), count);
            return;
        }
        let mut keys: Vec<&str> =
            self.items.iter().filter(in_range).map(|item| item.key.text()).collect();
        keys.sort();
        if let Some(median) = keys.get(keys.len() / 2) {
            let split = TableEdit::Split(Rc::from(*median));
            self.range_sizes.insert(partition.start.clone(), count);
            self.requested_tasks.split = Some(split.clone());
            self.request_task(TopologyTask::Edit(split), ctx);
        }
    }
}
