//! The logical shards of a cluster: those it started with, and those split off since.
//!
//! Applying a table's sharding rule to a larger number of shards could move nearly every row.
//! Instead, the rule always places a key among the *initial* shards, and each later shard is
//! described by a *split*, which selects the keys that moved to it. To find a key's shard, start
//! with the rule's answer and replay the splits in order.
//!
//! For example, a cluster starts with s0 and s1, and then splits s1 at the key 100. If the rule
//! puts the keys 70 and 150 on s1, then 70 stays there and 150 moves to the new shard s2.
//!
//! Tables with equal rules are co-located. A split looks only at the rule and the key, so such
//! tables stay co-located.
//!
//! The parent module defines *co-located*.

use super::ShardingRule;
use super::sharding::hash_key;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::hash::mix;
use shardlab_sql_value::Value;

/// The history of a cluster's shards.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Layout {
    pub initial_shards: usize,
    /// Split `i` created shard `initial_shards + i`.
    pub splits: Vec<Split>,
}

/// Selects the keys that move to a new shard. A split with a `rule` applies only to the tables
/// that have that rule, and compares the first column of their shard key.
#[derive(Clone, Debug, PartialEq)]
pub enum Split {
    /// An equal share of every shard, as in jump consistent hashing (Lamping and Veach, 2014). The
    /// keys that a `Tenant` split has isolated do not move.
    Rebalance,
    /// Half of this shard, by hash.
    Half(usize),
    /// The keys of `shard` from `value` on.
    At { rule: ShardingRule, shard: usize, value: Value },
    /// The keys that equal `value`, which isolates one tenant on a shard of its own.
    Tenant { rule: ShardingRule, value: Value },
}

/// A table's declared rule, followed by the cluster's splits.
#[derive(Clone, Debug, PartialEq)]
pub struct SplitRule {
    pub declared: ShardingRule,
    pub layout: Layout,
}

/// A split, and the shard that it created.
struct AppliedSplit<'l> {
    split: &'l Split,
    new_shard: usize,
}

impl Split {
    /// Whether the split may move keys of the tables that were declared with `declared`.
    #[must_use]
    pub fn applies_to(&self, declared: &ShardingRule) -> bool {
        match self {
            Self::Rebalance | Self::Half(_) => declared.has_key(),
            Self::At { rule, .. } | Self::Tenant { rule, .. } => rule == declared,
        }
    }
}

impl Layout {
    #[must_use]
    pub fn shard_count(&self) -> usize {
        self.initial_shards + self.splits.len()
    }

    /// Combines the declared part of `rule` with this layout's splits.
    pub fn apply(&self, rule: &ShardingRule) -> ShardingRule {
        let declared = rule.declared().clone();
        if self.splits.is_empty() || !declared.has_key() {
            return declared;
        }
        ShardingRule::Split(Rc::new(SplitRule { declared, layout: self.clone() }))
    }
}

impl SplitRule {
    /// The splits that apply to this rule, oldest first.
    fn splits(&self) -> impl Iterator<Item = AppliedSplit<'_>> {
        let numbered = (self.layout.initial_shards..).zip(&self.layout.splits);
        let splits = numbered.map(|(new_shard, split)| AppliedSplit { split, new_shard });
        splits.filter(|applied| applied.split.applies_to(&self.declared))
    }

    /// The shard that holds `key` after all splits.
    pub(super) fn shard(&self, key: &[Value]) -> usize {
        let mut shard = self.declared.shard(key, self.layout.initial_shards);
        let hash = hash_key(key);
        // The number of shards so far that are not reserved for a single tenant.
        let mut shared_shards = self.layout.initial_shards as u64;
        let mut is_isolated = false;
        for AppliedSplit { split, new_shard } in self.splits() {
            let is_tenant = matches!(split, Split::Tenant { .. });
            shared_shards += u64::from(!is_tenant);
            // A pseudo-random number that is fixed for this key and split.
            let draw = mix(hash ^ mix(new_shard as u64));
            let moves = match split {
                // The n-th shard takes each key with probability 1/n, which keeps the shares equal.
                Split::Rebalance => !is_isolated && draw.is_multiple_of(shared_shards),
                Split::Half(source) => shard == *source && draw.is_multiple_of(2),
                Split::At { shard: source, value, .. } => {
                    shard == *source && key.first() >= Some(value)
                }
                Split::Tenant { value, .. } => key.first() == Some(value),
            };
            if moves {
                shard = new_shard;
                is_isolated |= is_tenant;
            }
        }
        shard
    }

    /// Follows a range of keys through the splits, so that a query can still skip shards.
    ///
    /// `low` and `high` are inclusive bounds on the first key column; `None` leaves a side open.
    /// `shards` lists the initial shards that the declared rule gives those keys. The result has
    /// every shard that may hold one of them now. In the example of the module header, the keys 120
    /// to 130 start on s1 and are now on s2 alone, while the keys 90 to 130 are on s1 and s2.
    pub(crate) fn successors(
        &self,
        mut shards: Vec<usize>,
        low: Option<&Value>,
        high: Option<&Value>,
    ) -> Vec<usize> {
        let starts_at_or_below = |value: &Value| low.is_none_or(|low| low <= value);
        let ends_at_or_above = |value: &Value| high.is_none_or(|high| high >= value);
        for AppliedSplit { split, new_shard } in self.splits() {
            let gains_keys = match split {
                Split::Rebalance => !shards.is_empty(),
                Split::Half(source) => shards.contains(source),
                Split::At { shard, value, .. } => shards.contains(shard) && ends_at_or_above(value),
                Split::Tenant { value, .. } => starts_at_or_below(value) && ends_at_or_above(value),
            };
            // Drop the shards that have given up every key within the bounds.
            match split {
                Split::At { shard, value, .. } if low.is_some_and(|low| low >= value) => {
                    shards.retain(|candidate| candidate != shard);
                }
                Split::Tenant { value, .. } if low == Some(value) && high == low => shards.clear(),
                _ => {}
            }
            if gains_keys {
                shards.push(new_shard);
            }
        }
        shards
    }
}
