//! Shard pruning: finds the shards that may hold rows satisfying a query's conditions, so that the
//! query need not visit the others.
//!
//! Each condition on the shard key yields a set of shards. An equality yields the shard of its
//! value. An inequality yields the shards of the ranges that it overlaps, which helps only under
//! range sharding. AND intersects such sets, OR unites them, and a condition that is not understood
//! yields all shards. The result may therefore contain too many shards, but never too few.
//!
//! For example, with the split points 10 and 20 on three shards, `k >= 10 AND k < 20` yields
//! {s1, s2} ∩ {s0, s1}, which is s1 alone.
//!
//! A composite shard key is matched left to right. A *prefix* holds values for its leading columns.
//! For the key `(a, b)`, `a IN (1, 2)` yields the prefixes `[1]` and `[2]`, and the conditions on
//! `b` are then examined once for each.

use crate::executor::KeyInterner;
use crate::plan::Expr;
use crate::storage::{ShardingRule, Subpartitioning};
use alloc::vec::Vec;
use core::cell::Cell;
use shardlab_sql_value::Value;
use shardlab_sql_value::operator::Comparison;

/// Sorted shard indexes, or `None` if the conditions exclude no shard.
type ShardSet = Option<Vec<usize>>;

const ALL_SHARDS: ShardSet = None;
const NO_SHARDS: ShardSet = Some(Vec::new());

/// Bounds the work, since IN lists on several key columns multiply the prefixes. Beyond this many,
/// a prefix keeps all of its shards, whatever the predicates on later key columns.
const MAX_PREFIXES: u32 = 256;

/// Values of the `high_exclusive` argument of `shards_in_range`.
const EXCLUDE_HIGH: bool = true;
const INCLUDE_HIGH: bool = false;

/// The shards that may hold rows satisfying all `conditions`, for a table whose shard key consists
/// of the columns `key`. The conditions may come from a logical or a physical plan.
#[must_use]
pub fn prune_shards<C: Copy + PartialEq, Q: PartialEq>(
    rule: &ShardingRule,
    key: &[C],
    shard_count: usize,
    conditions: &[Expr<C, Q>],
) -> ShardSet {
    if *rule == ShardingRule::Unsharded {
        return Some(alloc::vec![0]);
    }
    let pruner = Pruner { rule, key, shard_count, prefix_budget: Cell::new(MAX_PREFIXES) };
    let ShardingRule::Subpartitioned(subpartitioning) = rule.declared() else {
        return pruner.prune_conjunction(&[], conditions);
    };
    let ShardingRule::Split(split) = rule else {
        return prune_subpartitions(subpartitioning, key, shard_count, conditions);
    };
    // The two levels describe only the initial shards, so follow those through the later splits.
    // If the conditions fix the whole key, routing it directly is more precise.
    let initial = prune_shards(&split.declared, key, split.initial_shards, conditions);
    let successors = initial.map(|shards| {
        split.successors(shards, /* low */ &[], /* high */ &[], INCLUDE_HIGH)
    });
    intersect(successors, pruner.prune_conjunction(&[], conditions))
}

/// The leading (outer) key columns select a partition, which is a run of shards. The remaining
/// (inner) columns select a shard within it. Each level is pruned on its own.
fn prune_subpartitions<C: Copy + PartialEq, Q: PartialEq>(
    levels: &Subpartitioning,
    key: &[C],
    shard_count: usize,
    conditions: &[Expr<C, Q>],
) -> ShardSet {
    let prune_level = |rule, key, count| {
        prune_shards(rule, key, count, conditions).unwrap_or_else(|| (0..count).collect())
    };
    let (outer_key, inner_key) = key.split_at(levels.outer_column_count);
    let mut candidates = Vec::new();
    for partition in prune_level(&levels.outer, outer_key, levels.partition_count(shard_count)) {
        let partition_shards = levels.partition_shards(partition, shard_count);
        let offsets = prune_level(&levels.inner, inner_key, partition_shards.len());
        candidates.extend(offsets.iter().map(|offset| partition_shards.start + offset));
    }
    (candidates.len() < shard_count).then_some(candidates)
}

/// The search for one table's shards. Its methods consider only keys that start with `prefix`.
struct Pruner<'p, C> {
    rule: &'p ShardingRule,
    key: &'p [C],
    shard_count: usize,
    /// How many more prefixes may be refined.
    prefix_budget: Cell<u32>,
}

impl<C: Copy + PartialEq> Pruner<'_, C> {
    fn prune_conjunction<Q: PartialEq>(
        &self,
        prefix: &[Value],
        conditions: &[Expr<C, Q>],
    ) -> ShardSet {
        let mut candidates = ALL_SHARDS;
        for condition in conditions {
            candidates = intersect(candidates, self.prune_predicate(prefix, condition, conditions));
        }
        candidates
    }

    /// The shards of the keys that start with `prefix` and satisfy `conditions`.
    fn prune_prefix<Q: PartialEq>(&self, prefix: &[Value], conditions: &[Expr<C, Q>]) -> ShardSet {
        if prefix.len() == self.key.len() {
            return Some(alloc::vec![self.rule.shard(prefix, self.shard_count)]);
        }
        let narrowed = match self.prefix_budget.get().checked_sub(1) {
            Some(remaining) => {
                self.prefix_budget.set(remaining);
                self.prune_conjunction(prefix, conditions)
            }
            None => ALL_SHARDS,
        };
        // The inclusive range from `prefix` to itself covers every key that starts with it.
        intersect(
            narrowed,
            Some(self.rule.shards_in_range(prefix, prefix, INCLUDE_HIGH, self.shard_count)),
        )
    }

    /// Prunes by a list of keys (`Expr::InKeys`), using its values for the key columns that
    /// directly follow `prefix`.
    fn prune_keys<Q: PartialEq>(
        &self,
        prefix: &[Value],
        operands: &[Expr<C, Q>],
        keys: &KeyInterner,
        conjuncts: &[Expr<C, Q>],
    ) -> ShardSet {
        let positions = operand_positions(&self.key[prefix.len()..], operands);
        if positions.is_empty() {
            return ALL_SHARDS;
        }
        let mut candidates = Vec::new();
        for values in keys.project(&positions).keys() {
            let shards = self.prune_prefix(&[prefix, values].concat(), conjuncts);
            let Some(united) = union(Some(candidates), shards) else { return ALL_SHARDS };
            candidates = united;
            // A long list soon reaches every shard, and the remaining keys cannot change that.
            if candidates.len() >= self.shard_count {
                return ALL_SHARDS;
            }
        }
        Some(candidates)
    }

    /// Prunes by `condition` on the key column after `prefix`. If it fixes that column's value,
    /// `conjuncts`, the terms of the enclosing AND, are examined for the next key column.
    fn prune_predicate<Q: PartialEq>(
        &self,
        prefix: &[Value],
        condition: &Expr<C, Q>,
        conjuncts: &[Expr<C, Q>],
    ) -> ShardSet {
        let is_next_key_column = |expr: &Expr<C, Q>| *expr == Expr::Column(self.key[prefix.len()]);
        let extend_prefix = |value: &Value| [prefix, core::slice::from_ref(value)].concat();
        // Bounds are key prefixes, so `prefix` itself leaves this column unbounded on that side.
        let between = |low: &[Value], high: &[Value], high_exclusive| {
            Some(self.rule.shards_in_range(low, high, high_exclusive, self.shard_count))
        };
        let equal_to = |value: &Value| {
            if value.is_null() {
                NO_SHARDS
            } else {
                self.prune_prefix(&extend_prefix(value), conjuncts)
            }
        };
        let compared_to = |op: Comparison, value: &Value| match op {
            Comparison::Equal => equal_to(value),
            Comparison::NotEqual => ALL_SHARDS,
            Comparison::Less => between(prefix, &extend_prefix(value), EXCLUDE_HIGH),
            Comparison::LessEqual => between(prefix, &extend_prefix(value), INCLUDE_HIGH),
            // `>` is treated as `>=`, which at worst keeps a shard too many.
            Comparison::Greater | Comparison::GreaterEqual => {
                between(&extend_prefix(value), prefix, INCLUDE_HIGH)
            }
        };
        match condition {
            Expr::Literal(value) => {
                let is_false =
                    matches!(value, Value::Null | Value::Boolean(false) | Value::Integer(0));
                if is_false { NO_SHARDS } else { ALL_SHARDS }
            }
            Expr::Compare(op, operands) => match &**operands {
                // A comparison with NULL never holds, whichever column it tests.
                (left, right) if is_null_literal(left) || is_null_literal(right) => NO_SHARDS,
                (left, Expr::Literal(value)) if is_next_key_column(left) => compared_to(*op, value),
                (Expr::Literal(value), right) if is_next_key_column(right) => {
                    compared_to(op.commuted(), value)
                }
                _ => ALL_SHARDS,
            },
            Expr::Between { operands, negated: false } => match &**operands {
                (tested, Expr::Literal(low), Expr::Literal(high)) if is_next_key_column(tested) => {
                    let is_empty = low.is_null() || high.is_null() || low > high;
                    if is_empty {
                        NO_SHARDS
                    } else {
                        between(&extend_prefix(low), &extend_prefix(high), INCLUDE_HIGH)
                    }
                }
                _ => ALL_SHARDS,
            },
            Expr::In { operand, list, negated: false } if is_next_key_column(operand) => {
                let mut candidates = NO_SHARDS;
                for item in list {
                    // An item that is not a literal could have any value.
                    candidates = union(candidates, item.literal().map_or(ALL_SHARDS, equal_to));
                }
                candidates
            }
            Expr::InKeys(operands, keys) => self.prune_keys(prefix, operands, keys, conjuncts),
            Expr::IsNull { operand, negated: false } if is_next_key_column(operand) => {
                self.prune_prefix(&extend_prefix(&Value::Null), conjuncts)
            }
            Expr::And(terms) => self.prune_conjunction(prefix, terms),
            Expr::Or(terms) => {
                let mut candidates = NO_SHARDS;
                for term in terms {
                    candidates = union(candidates, self.prune_predicate(prefix, term, conjuncts));
                }
                candidates
            }
            _ => ALL_SHARDS,
        }
    }
}

/// The position among `operands` of each column of `key`, up to the first that is missing.
pub(super) fn operand_positions<C: Copy + PartialEq, Q: PartialEq>(
    key: &[C],
    operands: &[Expr<C, Q>],
) -> Vec<usize> {
    let position = |id: &C| operands.iter().position(|operand| *operand == Expr::Column(*id));
    key.iter().map_while(position).collect()
}

fn is_null_literal<C, Q>(expr: &Expr<C, Q>) -> bool {
    expr.literal().is_some_and(Value::is_null)
}

fn intersect(left: ShardSet, right: ShardSet) -> ShardSet {
    match (left, right) {
        (Some(mut left), Some(right)) => {
            left.retain(|shard| right.contains(shard));
            Some(left)
        }
        (left, right) => left.or(right),
    }
}

fn union(left: ShardSet, right: ShardSet) -> ShardSet {
    let (mut left, right) = (left?, right?);
    for shard in right {
        if let Err(position) = left.binary_search(&shard) {
            left.insert(position, shard);
        }
    }
    Some(left)
}
