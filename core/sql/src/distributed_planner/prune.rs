//! Shard pruning.
//!
//! Composite keys are matched left to right: each value that the predicates allow extends a prefix,
//! under which the next column is examined.

use crate::operator::Comparison;
use crate::plan::{ColumnId, Expr, PlanExpr};
use crate::shard::ShardingRule;
use crate::value::Value;
use alloc::vec::Vec;
use core::cell::Cell;

/// Sorted shard indexes; `None` means all shards.
type ShardSet = Option<Vec<usize>>;

/// The number of key prefixes to expand. Further prefixes are not narrowed by later key columns.
const MAX_PREFIXES: u32 = 256;

pub(super) fn prune_shards(
    rule: &ShardingRule,
    key: &[ColumnId],
    shards: usize,
    conditions: &[PlanExpr],
) -> ShardSet {
    let ShardingRule::Subpartitioned(sub) = rule else {
        return Pruner { rule, key, shards, budget: Cell::new(MAX_PREFIXES) }
            .prune_conjunction(&[], conditions);
    };
    let level = |rule, key, shards| {
        prune_shards(rule, key, shards, conditions).unwrap_or_else(|| (0..shards).collect())
    };
    let (outer, inner) = key.split_at(sub.width);
    let mut candidates = Vec::new();
    for pos in level(&sub.outer, outer, sub.partition_count(shards)) {
        let run = sub.partition_shards(pos, shards);
        level(&sub.inner, inner, run.len()).iter().for_each(|it| candidates.push(run.start + it));
    }
    (candidates.len() < shards).then_some(candidates)
}

struct Pruner<'p> {
    rule: &'p ShardingRule,
    key: &'p [ColumnId],
    shards: usize,
    budget: Cell<u32>,
}

impl Pruner<'_> {
    fn prune_conjunction(&self, prefix: &[Value], conditions: &[PlanExpr]) -> ShardSet {
        let mut candidates: ShardSet = None;
        for condition in conditions {
            candidates = intersect(candidates, self.prune_predicate(prefix, condition, conditions));
        }
        candidates
    }

    fn prune_prefix(&self, prefix: &[Value], conditions: &[PlanExpr]) -> ShardSet {
        if prefix.len() == self.key.len() {
            return Some(alloc::vec![self.rule.shard(prefix, self.shards)]);
        }
        let budget = self.budget.replace(self.budget.get().saturating_sub(1));
        let further = if budget > 0 { self.prune_conjunction(prefix, conditions) } else { None };
        intersect(further, Some(self.rule.shards_in_range(prefix, prefix, false, self.shards)))
    }

    /// Prunes on the key column after `prefix`. `conjuncts` are known to hold as well.
    fn prune_predicate(
        &self,
        prefix: &[Value],
        condition: &PlanExpr,
        conjuncts: &[PlanExpr],
    ) -> ShardSet {
        let is_key = |expr: &PlanExpr| *expr == Expr::Column(self.key[prefix.len()]);
        let extended = |value: &Value| {
            let mut longer = prefix.to_vec();
            longer.push(value.clone());
            longer
        };
        let between = |low: &[Value], high: &[Value], is_open| {
            Some(self.rule.shards_in_range(low, high, is_open, self.shards))
        };
        let equal_to = |value: &Value| {
            if value.is_null() {
                Some(Vec::new())
            } else {
                self.prune_prefix(&extended(value), conjuncts)
            }
        };
        match condition {
            Expr::Literal(value) => {
                let is_false =
                    matches!(value, Value::Null | Value::Boolean(false) | Value::Integer(0));
                is_false.then(Vec::new)
            }
            Expr::Compare(op, operands) => {
                let (op, value) = match &**operands {
                    (one, Expr::Literal(value)) if is_key(one) => (*op, value),
                    (Expr::Literal(value), other) if is_key(other) => (op.commuted(), value),
                    // A comparison with NULL never holds.
                    (one, other) => {
                        let is_null = |it: &PlanExpr| it.literal().is_some_and(Value::is_null);
                        return (is_null(one) || is_null(other)).then(Vec::new);
                    }
                };
                if value.is_null() {
                    return Some(Vec::new());
                }
                match op {
                    Comparison::Equal => equal_to(value),
                    Comparison::NotEqual => None,
                    Comparison::Less => between(prefix, &extended(value), true),
                    Comparison::LessEqual => between(prefix, &extended(value), false),
                    _ => between(&extended(value), prefix, false),
                }
            }
            Expr::Between(all, false) if is_key(&all.0) => match (&all.1, &all.2) {
                (Expr::Literal(low), Expr::Literal(high))
                    if low.is_null() || high.is_null() || low > high =>
                {
                    Some(Vec::new())
                }
                (Expr::Literal(low), Expr::Literal(high)) => {
                    between(&extended(low), &extended(high), false)
                }
                _ => None,
            },
            Expr::In(operand, list, false) if is_key(operand) => {
                let mut candidates = Some(Vec::new());
                for item in list {
                    candidates = union(candidates, item.literal().and_then(equal_to));
                }
                candidates
            }
            Expr::IsNull(operand, false) if is_key(operand) => {
                self.prune_prefix(&extended(&Value::Null), conjuncts)
            }
            Expr::And(parts) => self.prune_conjunction(prefix, parts),
            Expr::Or(parts) => {
                let mut candidates = Some(Vec::new());
                for part in parts {
                    candidates = union(candidates, self.prune_predicate(prefix, part, conjuncts));
                }
                candidates
            }
            _ => None,
        }
    }
}

fn intersect(one: ShardSet, other: ShardSet) -> ShardSet {
    match (one, other) {
        (Some(mut one), Some(other)) => {
            one.retain(|shard| other.contains(shard));
            Some(one)
        }
        (one, other) => one.or(other),
    }
}

fn union(one: ShardSet, other: ShardSet) -> ShardSet {
    let (mut one, other) = (one?, other?);
    for shard in other {
        if let Err(pos) = one.binary_search(&shard) {
            one.insert(pos, shard);
        }
    }
    Some(one)
}
