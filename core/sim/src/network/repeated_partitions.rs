//! Merges partitions that repeat one another.
//!
//! A partition is kept until a heal, so `every 1s partition n1 | n2` would add 3,600 equal ones in
//! an hour. Whenever the list has doubled, only the first of each kind is therefore kept. The names
//! of the sides must be equal too, because they decide which future nodes a partition covers.

use super::{FaultIndex, MIN_COMPACTION_THRESHOLD, Network};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Time;

impl Network {
    /// Call before adding a partition at `now`. Merging renumbers the partitions, and observers
    /// look one up in the instant of its addition, so only the first call of an instant merges.
    pub(crate) fn merge_repeated_partitions(&mut self, now: Time) {
        let previous_at = core::mem::replace(&mut self.last_partition_at, now);
        let threshold = (2 * self.merged_partition_count).max(MIN_COMPACTION_THRESHOLD);
        if previous_at == now || self.partitions.len() < threshold {
            return;
        }
        let kept: Vec<usize> =
            (0..self.partitions.len()).filter(|index| !self.is_repeated(*index)).collect();
        self.partitions = kept.iter().map(|index| self.partitions[*index].clone()).collect();
        self.merged_partition_count = kept.len();
        Rc::make_mut(&mut self.side_names).retain_mut(|named| {
            let FaultIndex::Partition(old_index) = named.target else { return true };
            let Ok(new_index) = kept.binary_search(&old_index) else { return false };
            named.target = FaultIndex::Partition(new_index);
            true
        });
    }

    fn is_repeated(&self, index: usize) -> bool {
        let names = self.names_of(&FaultIndex::Partition(index));
        (0..index).any(|earlier| {
            self.partitions[earlier] == self.partitions[index]
                && self.names_of(&FaultIndex::Partition(earlier)) == names
        })
    }
}
