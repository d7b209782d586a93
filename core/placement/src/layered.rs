//! Composite partitioning, such as by region, then month, then hash.
//!
//! One partitioning method rarely serves every query, so this strategy nests several. A key's
//! colon-separated parts are its columns, and each *level* partitions one column by list, range or
//! hash. Every combination of one partition per level is a final partition, which a
//! [`PartitionTable`] assigns to a node.
//!
//! For example, a list of `eu` and `us` (plus a default) followed by 4 hash partitions gives 12
//! final partitions. The key `us:17` is in partition 1 of the first level. If `17` hashes to 2, its
//! final partition is 1 · 4 + 2 = 6.

use super::list::{key_part, key_parts};
use super::table::PartitionTable;
use super::{HashedKey, NodeSpec, Owners, Placement};
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::hash::HashFunction;
use shardlab_base::hash::tagged;

/// How one level divides the values of its column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PartitionMethod {
    /// One partition per value, plus a default partition.
    List(Rc<[Rc<str>]>),
    /// Range partitions with these ascending lower bounds, plus one below the first.
    Range(Rc<[Rc<str>]>),
    /// Number of hash partitions.
    Hash(u32),
}

// Implements `Hash` with fixed variant tags, which keeps trace hashes stable.
tagged!(PartitionMethod {
    0 List(values),
    1 Range(bounds),
    2 Hash(count),
});

/// One level of a composite partitioning, which subdivides each partition of the level above.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct PartitionLevel {
    /// The name by which queries refer to the column.
    pub column: Rc<str>,
    /// Zero-based index of the column among the key's parts; `None` uses the whole key.
    pub key_part_index: Option<u32>,
    pub method: PartitionMethod,
}

impl PartitionLevel {
    /// Number of partitions; at least 1.
    #[must_use]
    pub fn len(&self) -> u32 {
        match &self.method {
            PartitionMethod::List(values) | PartitionMethod::Range(values) => {
                values.len() as u32 + 1
            }
            PartitionMethod::Hash(count) => (*count).max(1),
        }
    }

    /// Always false. It exists only as the conventional companion of `len`.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Index of the partition that contains `value`.
    #[must_use]
    pub fn partition_of(&self, value: &[u8]) -> u32 {
        match &self.method {
            PartitionMethod::List(values) => {
                let index = values.iter().position(|listed| listed.as_bytes() == value);
                index.unwrap_or(values.len()) as u32
            }
            PartitionMethod::Range(values) => {
                values.partition_point(|from| from.as_bytes() <= value) as u32
            }
            PartitionMethod::Hash(count) => {
                (HashFunction::Xxh3.hash_bytes(value) % u64::from((*count).max(1))) as u32
            }
        }
    }

    fn column_value<'k>(&self, key: &'k [u8]) -> &'k [u8] {
        self.key_part_index.map_or(key, |number| key_part(key, number as usize))
    }
}

/// A composite partitioning and the owner of each of its final partitions. It is named after its
/// strategy, `layered`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Layered {
    levels: Rc<[PartitionLevel]>,
    table: PartitionTable,
}

/// The limit on the number of final partitions, which bounds the size of the table.
pub const MAX_PARTITIONS: u32 = 65_536;

impl Layered {
    /// The levels must have at most `MAX_PARTITIONS` combinations, which the scenario parser
    /// checks. Beyond that, partitions would share table entries and pruning would be wrong.
    #[must_use]
    pub fn new(levels: &Rc<[PartitionLevel]>) -> Self {
        let count = levels.iter().fold(1_u32, |count, level| count.saturating_mul(level.len()));
        Self { levels: levels.clone(), table: PartitionTable::new(count.min(MAX_PARTITIONS)) }
    }

    /// The levels, the outermost first.
    #[must_use]
    pub fn levels(&self) -> &[PartitionLevel] {
        &self.levels
    }

    #[must_use]
    pub fn partition_owners(&self) -> &[NodeId] {
        self.table.partition_owners()
    }

    /// The key's partition index: a mixed-radix number with one digit per level.
    #[must_use]
    pub fn partition(&self, key: &[u8]) -> usize {
        let mut number = 0_usize;
        for level in &*self.levels {
            number = number * level.len() as usize
                + level.partition_of(level.column_value(key)) as usize;
        }
        // The remainder only keeps the index within the table if `new` was given too many levels.
        number % self.table.partition_owners().len()
    }

    /// Counts the nodes that the key range `from..to` can touch. If a level's column is among the
    /// leading parts that all those keys share, only one partition of that level can match.
    #[must_use]
    pub fn nodes_in_range(&self, from: &[u8], to: &[u8]) -> usize {
        let shared_parts = shared_part_count(from, to);
        // The only partition of a level that can match, or `None` if all can.
        let fixed_partition = |level: &PartitionLevel| {
            let part_index = level.key_part_index? as usize;
            (part_index < shared_parts)
                .then(|| level.partition_of(key_part(from, part_index)) as usize)
        };
        let fixed_partitions: Vec<Option<usize>> =
            self.levels.iter().map(fixed_partition).collect();
        // Takes a final partition's number apart again, beginning with the innermost level.
        let may_match = |partition: &usize| {
            let mut number = *partition;
            self.levels.iter().zip(&fixed_partitions).rev().all(|(level, fixed)| {
                let index = number % level.len() as usize;
                number /= level.len() as usize;
                fixed.is_none_or(|fixed| fixed == index)
            })
        };
        let partition_owners = self.table.partition_owners();
        let nodes =
            (0..partition_owners.len()).filter(may_match).map(|index| partition_owners[index]);
        nodes.collect::<BTreeSet<NodeId>>().len()
    }

    pub fn assign(&mut self, partition: usize, node: NodeId) {
        self.table.assign(partition, node);
    }

    pub(crate) fn set_weights(&mut self, specs: &[NodeSpec<'_>]) {
        self.table.set_weights(specs);
    }
}

/// The number of leading parts that are equal in all keys from `from` to `to`, in byte order.
///
/// Unless the bounds are equal, a part counts only if a colon ends it in both. For example, `a` and
/// `a:9` have the same first part, but `a1:x` lies between them.
fn shared_part_count(from: &[u8], to: &[u8]) -> usize {
    if from == to {
        return key_parts(from).count();
    }
    let common_prefix = from.iter().zip(to).take_while(|(lower, upper)| lower == upper);
    common_prefix.filter(|(byte, _)| **byte == b':').count()
}

impl Placement for Layered {
    fn owners(&self, key: HashedKey<'_>, count: usize) -> Owners {
        self.table.owners(self.partition(key.key), count)
    }

    fn owner(&self, key: HashedKey<'_>) -> Option<NodeId> {
        self.table.owner_of(self.partition(key.key))
    }

    fn needs_key_bytes(&self) -> bool {
        true
    }

    fn share_ppm(&self, node: NodeId) -> u32 {
        self.table.share_ppm(node)
    }

    fn memory_bytes(&self) -> u64 {
        let level_bytes = self.levels.iter().map(|level| match &level.method {
            PartitionMethod::List(values) | PartitionMethod::Range(values) => {
                values.iter().map(|value| value.len() as u64).sum()
            }
            PartitionMethod::Hash(_) => size_of::<u32>() as u64,
        });
        self.table.memory_bytes() + level_bytes.sum::<u64>()
    }

    fn join(&mut self, spec: &NodeSpec<'_>) {
        self.table.join(spec.node, spec.weight);
    }

    fn leave(&mut self, node: NodeId) {
        self.table.leave(node);
    }
}

#[cfg(test)]
mod tests {
    use super::shared_part_count;

    #[test]
    fn part_is_shared_only_if_it_ends_in_both_bounds() {
        assert_eq!(shared_part_count(b"a", b"a:9"), 0);
        assert_eq!(shared_part_count(b"eu:1:x", b"eu:12:x"), 1);
        assert_eq!(shared_part_count(b"eu:1", b"eu:1"), 2);
    }
}
