//! Shard pruning.
//!
//! Composite keys are matched left to right: each value that the predicates allow extends a prefix,
//! under which the next column is examined.

use crate::operator::Comparison;
use crate::plan::{ColumnId, Expr, PlanExpr};
use crate::shard::Rule;
use crate::value::Value;
use alloc::vec::Vec;
use core::cell::Cell;

/// Sorted shard indexes; `None` means all shards.
type Found = Option<Vec<usize>>;

/// Prefixes beyond this budget map to every shard that they could reach.
const PREFIXES: u32 = 256;

pub(super) fn pruned(
    rule: &Rule,
    key: &[ColumnId],
    shards: usize,
    conditions: &[PlanExpr],
) -> Found {
    let Rule::Sub(sub) = rule else {
        return Pruner { rule, key, shards, left: Cell::new(PREFIXES) }.all(&[], conditions);
    };
    let level = |rule, key, shards| {
        pruned(rule, key, shards, conditions).unwrap_or_else(|| (0..shards).collect())
    };
    let (outer, inner) = key.split_at(sub.width);
    let mut found = Vec::new();
    for at in level(&sub.outer, outer, sub.runs(shards)) {
        let run = sub.run(at, shards);
        level(&sub.inner, inner, run.len()).iter().for_each(|it| found.push(run.start + it));
    }
    (found.len() < shards).then_some(found)
}

struct Pruner<'p> {
    rule: &'p Rule,
    key: &'p [ColumnId],
    shards: usize,
    left: Cell<u32>,
}

impl Pruner<'_> {
    fn all(&self, prefix: &[Value], conditions: &[PlanExpr]) -> Found {
        let mut found: Found = None;
        for condition in conditions {
            found = both(found, self.one(prefix, condition, conditions));
        }
        found
    }

    fn under(&self, prefix: &[Value], conditions: &[PlanExpr]) -> Found {
        if prefix.len() == self.key.len() {
            return Some(alloc::vec![self.rule.shard(prefix, self.shards)]);
        }
        let left = self.left.replace(self.left.get().saturating_sub(1));
        let further = if left > 0 { self.all(prefix, conditions) } else { None };
        both(further, Some(self.rule.between(prefix, prefix, false, self.shards)))
    }

    /// Prunes on the key column after `prefix`. `conjuncts` are known to hold as well.
    fn one(&self, prefix: &[Value], condition: &PlanExpr, beside: &[PlanExpr]) -> Found {
        let is_key = |expr: &PlanExpr| *expr == Expr::Column(self.key[prefix.len()]);
        let with = |value: &Value| {
            let mut longer = prefix.to_vec();
            longer.push(value.clone());
            longer
        };
        let between = |low: &[Value], high: &[Value], is_open| {
            Some(self.rule.between(low, high, is_open, self.shards))
        };
        let of = |value: &Value| {
            if value.is_null() { Some(Vec::new()) } else { self.under(&with(value), beside) }
        };
        match condition {
            Expr::Literal(value) => {
                let is_false =
                    matches!(value, Value::Null | Value::Boolean(false) | Value::Integer(0));
                is_false.then(Vec::new)
            }
            Expr::Compare(how, operands) => {
                let (how, value) = match &**operands {
                    (one, Expr::Literal(value)) if is_key(one) => (*how, value),
                    (Expr::Literal(value), other) if is_key(other) => (how.turned(), value),
                    // A comparison with NULL never holds.
                    (one, other) => {
                        let is_null = |it: &PlanExpr| it.literal().is_some_and(Value::is_null);
                        return (is_null(one) || is_null(other)).then(Vec::new);
                    }
                };
                if value.is_null() {
                    return Some(Vec::new());
                }
                match how {
                    Comparison::Equal => of(value),
                    Comparison::NotEqual => None,
                    Comparison::Less => between(prefix, &with(value), true),
                    Comparison::LessEqual => between(prefix, &with(value), false),
                    _ => between(&with(value), prefix, false),
                }
            }
            Expr::Between(all, false) if is_key(&all.0) => match (&all.1, &all.2) {
                (Expr::Literal(low), Expr::Literal(high))
                    if low.is_null() || high.is_null() || low > high =>
                {
                    Some(Vec::new())
                }
                (Expr::Literal(low), Expr::Literal(high)) => {
                    between(&with(low), &with(high), false)
                }
                _ => None,
            },
            Expr::In(it, list, false) if is_key(it) => {
                let mut found = Some(Vec::new());
                for one in list {
                    found = either(found, one.literal().and_then(of));
                }
                found
            }
            Expr::IsNull(it, false) if is_key(it) => self.under(&with(&Value::Null), beside),
            Expr::All(parts) => self.all(prefix, parts),
            Expr::Any(parts) => {
                let mut found = Some(Vec::new());
                for part in parts {
                    found = either(found, self.one(prefix, part, beside));
                }
                found
            }
            _ => None,
        }
    }
}

fn both(one: Found, other: Found) -> Found {
    match (one, other) {
        (Some(mut one), Some(other)) => {
            one.retain(|shard| other.contains(shard));
            Some(one)
        }
        (one, other) => one.or(other),
    }
}

fn either(one: Found, other: Found) -> Found {
    let (mut one, other) = (one?, other?);
    for shard in other {
        if let Err(at) = one.binary_search(&shard) {
            one.insert(at, shard);
        }
    }
    Some(one)
}
