//! Sharding rules, which map a row's shard key to the shard that stores the row.
//!
//! The gateway uses a rule to route each written row, and the planner to skip the shards that
//! cannot hold a match. The rules make different trade-offs:
//!
//! - *Hash* spreads keys evenly, but a range of keys touches every shard.
//! - *Ring* is consistent hashing (Karger et al., 1997). Each shard owns many points, called
//!   tokens, on a circle of hashes, and a key belongs to the first token at or after its hash.
//! - *Range* keeps neighboring keys together. With the split points 10 and 20 on three shards, the
//!   key 15 is on the second shard, and `key < 20` need not visit the third.
//! - *List* names the values of each shard, such as the countries of a region.
//!
//! The other variants of [`ShardingRule`] imitate another database's hash, combine two rules, adapt
//! a rule to added shards, or do not divide the table at all.

use super::{SplitRule, VendorHash};
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use core::ops::Range;
use shardlab_base::hash::{StableHasher, mix};
use shardlab_sql_value::{Type, Value};

/// A table's shard key and placement rule.
#[derive(Clone, Debug, PartialEq)]
pub struct Sharding {
    /// Positions of the shard key columns. Meaningless unless `rule.has_key()`.
    pub columns: Vec<usize>,
    pub rule: ShardingRule,
}

/// Maps a key to a shard. Tables with equal rules are co-located.
#[derive(Clone, Debug, PartialEq)]
pub enum ShardingRule {
    Hash,
    /// The hash function of another database, such as Citus, and the key types that it is given.
    Vendor(VendorHash, Rc<[Type]>),
    /// Consistent hashing: the tokens of all shards, in ascending order.
    Ring(Rc<[RingToken]>),
    /// Sorted split points, each the inclusive start of a range. NULL sorts first, and a split
    /// point may be a key prefix. Ranges are assigned to shards round-robin.
    Range(Vec<Vec<Value>>),
    /// List `i` holds the values of shard `i`, modulo the shard count. Unlisted values count as one
    /// more list at the end.
    List(Vec<Vec<Value>>),
    /// Chooses a group of shards by one rule, and then a shard of that group by another.
    Subpartitioned(Rc<Subpartitioning>),
    /// Another rule, after shards were added or merged.
    Split(Rc<SplitRule>),
    /// Every shard has all rows, except for the shards that merges have `emptied`.
    Reference {
        emptied: Vec<usize>,
    },
    /// The first shard has all rows.
    Unsharded,
}

/// A point on the ring. Its shard owns the hashes after the previous token, up to this one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RingToken {
    hash: u64,
    shard: u64,
}

/// Two-level placement: the leading key columns select a contiguous group of shards, and the rest
/// select one within it.
#[derive(Clone, Debug, PartialEq)]
pub struct Subpartitioning {
    /// Chooses the partition.
    pub outer: ShardingRule,
    /// Number of key columns used by `outer`.
    pub outer_column_count: usize,
    /// Chooses the shard within the partition.
    pub inner: ShardingRule,
    /// Target number of shards per partition.
    pub shards_per_partition: usize,
}

impl Subpartitioning {
    /// The number of partitions that fit into `shards` shards, and at least one.
    #[must_use]
    pub fn partition_count(&self, shards: usize) -> usize {
        (shards / self.shards_per_partition.max(1)).max(1)
    }

    /// The shards of a partition. Leftover shards make some partitions larger.
    #[must_use]
    pub fn partition_shards(&self, partition: usize, shards: usize) -> Range<usize> {
        let partition_count = self.partition_count(shards);
        let first_shard = |partition: usize| partition * shards / partition_count;
        first_shard(partition)..first_shard(partition + 1)
    }
}

/// The shards that store one row. Every write needs this set, so it allocates no memory.
#[derive(Clone, Debug, Default)]
pub struct ShardSet<'r> {
    range: Range<usize>,
    excluded: &'r [usize],
}

impl<'r> ShardSet<'r> {
    fn new(range: Range<usize>, excluded: &'r [usize]) -> Self {
        Self { range, excluded }
    }

    #[must_use]
    pub fn contains(&self, shard: &usize) -> bool {
        self.range.contains(shard) && !self.excluded.contains(shard)
    }
}

impl Iterator for ShardSet<'_> {
    type Item = usize;

    fn next(&mut self) -> Option<usize> {
        self.range.find(|shard| !self.excluded.contains(shard))
    }
}

impl Sharding {
    #[must_use]
    pub fn by_column(column: usize, rule: ShardingRule) -> Self {
        Self { columns: alloc::vec![column], rule }
    }

    /// The shard of a row.
    #[must_use]
    pub fn shard(&self, row: &[Value], shards: usize) -> usize {
        let value = |position: &usize| row.get(*position).cloned().unwrap_or(Value::Null);
        match &*self.columns {
            [position] => self.rule.shard(&[value(position)], shards),
            columns => self.rule.shard(&columns.iter().map(value).collect::<Vec<_>>(), shards),
        }
    }

    /// Given the query planner's ID for each table column, returns the IDs of the shard key
    /// columns.
    #[must_use]
    pub fn key_column_ids(&self, ids: &[u32]) -> Vec<u32> {
        self.columns.iter().map(|position| ids[*position]).collect()
    }
}

pub(crate) fn hash_key(key: &[Value]) -> u64 {
    let mut hasher = StableHasher::default();
    key.iter().for_each(|value| value.hash(&mut hasher));
    hasher.finish()
}

/// The tokens (virtual nodes) of each shard on a ring. More tokens even out the shards' shares.
const VNODES_PER_SHARD: u64 = 128;

impl ShardingRule {
    /// The rule of a reference table, before `Layout::apply` has taken merges into account.
    pub const REFERENCE: Self = Self::Reference { emptied: Vec::new() };

    #[must_use]
    pub fn is_reference(&self) -> bool {
        matches!(self, Self::Reference { .. })
    }

    /// The shards that have the same rows as `shard`, including itself, out of `shards`.
    #[must_use]
    pub fn copies_of(&self, shard: usize, shards: usize) -> ShardSet<'_> {
        match self {
            Self::Reference { emptied } => ShardSet::new(0..shards, emptied),
            _ => ShardSet::new(shard..shard + 1, &[]),
        }
    }

    /// Whether a row's shard depends on its values.
    #[must_use]
    pub fn has_key(&self) -> bool {
        !matches!(self, Self::Reference { .. } | Self::Unsharded)
    }

    /// The rule as written in SHARD BY, without later splits.
    #[must_use]
    pub fn declared(&self) -> &Self {
        if let Self::Split(split) = self { &split.declared } else { self }
    }

    /// Whether the rule keeps related keys together, which a split by hash would undo.
    #[must_use]
    pub fn is_ordered(&self) -> bool {
        match self.declared() {
            Self::Range(_) | Self::List(_) => true,
            Self::Subpartitioned(levels) => levels.outer.is_ordered(),
            _ => false,
        }
    }

    /// The shards that may have rows, in ascending order. They exclude those that no range or list
    /// reaches, those that merges have emptied, and those that were split off for other rules.
    #[must_use]
    pub fn all_shards(&self, shards: usize) -> Vec<usize> {
        match self {
            Self::Split(split) => split.shards.clone(),
            Self::Reference { emptied } => ShardSet::new(0..shards, emptied).collect(),
            _ => (0..self.initial_spread(shards)).collect(),
        }
    }

    /// The number of shards, counting from the first, over which the declared rule spreads its
    /// keys.
    pub(super) fn initial_spread(&self, shards: usize) -> usize {
        match self {
            Self::Split(split) => split.declared.initial_spread(split.initial_shards),
            Self::Range(parts) | Self::List(parts) => shards.min(parts.len() + 1),
            Self::Unsharded => 1,
            _ => shards,
        }
    }

    /// Builds a ring. Adding a shard moves keys only to the new shard.
    #[must_use]
    pub fn ring(shards: usize) -> Self {
        // A token is a hash of its virtual node's number, so it is independent of the shard count.
        let tokens = (0..shards as u64 * VNODES_PER_SHARD)
            .map(|vnode| RingToken { hash: mix(!vnode), shard: vnode / VNODES_PER_SHARD });
        let mut tokens: Vec<RingToken> = tokens.collect();
        tokens.sort();
        Self::Ring(tokens.into())
    }

    /// The shard of a key; 0 for a reference table.
    #[must_use]
    pub fn shard(&self, key: &[Value], shards: usize) -> usize {
        let value = key.first().unwrap_or(&Value::Null);
        let shards = shards.max(1);
        match self {
            Self::Hash => {
                // Multiply and shift maps the 64-bit hash uniformly onto `0..shards`.
                let bucket = (u128::from(hash_key(key)) * shards as u128) >> 64;
                bucket as usize
            }
            Self::Vendor(vendor, key_types) => vendor.shard(key_types, key, shards as u64) as usize,
            Self::Ring(tokens) => {
                let hash = hash_key(key);
                let next = tokens.get(tokens.partition_point(|token| token.hash < hash));
                // A hash beyond the last token wraps around to the first.
                next.or(tokens.first()).map_or(0, |token| token.shard as usize % shards)
            }
            Self::Range(bounds) => {
                let range_index = bounds.partition_point(|bound| **bound <= *key);
                range_index % shards
            }
            Self::Subpartitioned(levels) => {
                let (outer, inner) = key.split_at(levels.outer_column_count.min(key.len()));
                let partition = levels.outer.shard(outer, levels.partition_count(shards));
                let partition_shards = levels.partition_shards(partition, shards);
                partition_shards.start + levels.inner.shard(inner, partition_shards.len())
            }
            Self::List(lists) => {
                let list_index = lists.iter().position(|list| list.contains(value));
                list_index.unwrap_or(lists.len()) % shards
            }
            Self::Split(split) => split.shard(key),
            Self::Reference { .. } | Self::Unsharded => 0,
        }
    }

    /// Returns the shards that may hold keys between two prefixes: all of them unless the declared
    /// rule is `Range`. `high_exclusive` omits keys that start with `high`. Every key starts with
    /// the empty prefix, so an empty inclusive bound leaves its side of the range open.
    #[must_use]
    pub fn shards_in_range(
        &self,
        low: &[Value],
        high: &[Value],
        high_exclusive: bool,
        shards: usize,
    ) -> Vec<usize> {
        if let Self::Split(split) = self {
            let initial =
                split.declared.shards_in_range(low, high, high_exclusive, split.initial_shards);
            return split.successors(initial, low, high, high_exclusive);
        }
        let Self::Range(bounds) = self else { return self.all_shards(shards) };
        // Range `i` ends just before split point `i`, so counting split points gives a range's
        // index.
        let first_range = bounds.partition_point(|bound| **bound <= *low);
        // The last range is the last one that starts below `high`. If `high` is inclusive, a range
        // that starts with that prefix counts too: `a <= 5` must visit the range from (5, 9) on.
        let last_range = bounds.partition_point(|bound| {
            **bound < *high || (!high_exclusive && bound.starts_with(high))
        });
        if first_range > last_range {
            return Vec::new();
        }
        let mut is_selected = alloc::vec![false; shards];
        // Ranges are assigned round-robin, so `shards` consecutive ones cover every shard.
        for range_index in (first_range..=last_range).take(shards) {
            is_selected[range_index % shards] = true;
        }
        (0..shards).filter(|shard| is_selected[*shard]).collect()
    }

    /// The SHARD BY keyword.
    #[must_use]
    pub fn keyword(&self) -> &'static str {
        match self {
            Self::Hash | Self::Vendor(..) => "HASH",
            Self::Ring(_) => "RING",
            Self::Range(_) => "RANGE",
            Self::List(_) => "LIST",
            Self::Subpartitioned(levels) => levels.outer.keyword(),
            Self::Split(split) => split.declared.keyword(),
            Self::Reference { .. } => "REFERENCE",
            Self::Unsharded => "NONE",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::ShardingRule;
    use alloc::vec;
    use shardlab_sql_value::Value;

    #[test]
    fn range_pruning_matches_point_routing() {
        let bounds = [10, 20, 30, 40].map(|bound| vec![Value::Integer(bound)]).to_vec();
        let rule = ShardingRule::Range(bounds);
        for shards in 1..7 {
            for low in 0..50 {
                for high in low..50 {
                    let found = rule.shards_in_range(
                        &[Value::Integer(low)],
                        &[Value::Integer(high)],
                        /* high_exclusive */ false,
                        shards,
                    );
                    let expected =
                        (low..=high).map(|key| rule.shard(&[Value::Integer(key)], shards));
                    let mut expected: vec::Vec<usize> = expected.collect();
                    expected.sort_unstable();
                    expected.dedup();
                    assert_eq!(found, expected, "{low}..{high} on {shards}");
                }
            }
        }
    }

    #[test]
    fn equal_values_hash_to_same_shard() {
        for number in -500..500 {
            let (integer, real) = (Value::Integer(number), Value::Real(number as f64));
            assert_eq!(
                ShardingRule::Hash.shard(&[integer], /* shards */ 7),
                ShardingRule::Hash.shard(&[real], /* shards */ 7)
            );
        }
    }
}
