//! Finds duplicates among an unlimited number of IDs in bounded memory.
//!
//! The lab inserts every ID into a model of a database index, which would grow for ever. That index
//! therefore starts a new, empty *partition* every [`PARTITION_IDS`] IDs. The archive keeps the
//! previous partition whole. Of all older ones it keeps only the least and the greatest ID of each
//! worker, if the IDs name their worker. Most schemes ascend on each worker, so a new ID normally
//! lies outside that range, which proves that it repeats no forgotten one.
//!
//! For example, if a counter's forgotten IDs range from 1 to 20,000, then 35,000 is not among them,
//! 20,000 is, and 15,000 is unknown.

use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::ops::RangeInclusive;
use shardlab_ids::IdScheme;

/// A new ID is compared with at least this many of its predecessors.
pub(crate) const PARTITION_IDS: u64 = 10_000;

/// Whether an ID occurs in an earlier partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lookup {
    Absent,
    Present,
    Unknown,
}

/// The remains of the partitions before the current one.
#[derive(Clone, Debug, Default)]
pub(crate) struct Archive {
    /// The IDs of the previous partition, in ascending order.
    previous: Rc<[u128]>,
    /// The key is `None` if the scheme embeds no worker ID.
    forgotten_by_worker: BTreeMap<Option<u64>, RangeInclusive<u128>>,
}

impl Archive {
    pub(crate) fn is_empty(&self) -> bool {
        self.previous.is_empty()
    }

    /// Stores a partition that has filled up, and reduces its predecessor to ranges.
    pub(crate) fn add_partition(&mut self, scheme: IdScheme, sorted_ids: Vec<u128>) {
        for &id in &*self.previous {
            let range = self.forgotten_by_worker.entry(scheme.node_id(id)).or_insert(id..=id);
            *range = id.min(*range.start())..=id.max(*range.end());
        }
        self.previous = sorted_ids.into();
    }

    pub(crate) fn lookup(&self, scheme: IdScheme, id: u128) -> Lookup {
        if self.previous.binary_search(&id).is_ok() {
            return Lookup::Present;
        }
        match self.forgotten_by_worker.get(&scheme.node_id(id)) {
            Some(range) if id == *range.start() || id == *range.end() => Lookup::Present,
            Some(range) if range.contains(&id) => Lookup::Unknown,
            _ => Lookup::Absent,
        }
    }
}
