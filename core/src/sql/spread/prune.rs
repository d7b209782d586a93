//! Which shards can have rows for which conditions hold.

use super::Planner;
use crate::sql::catalog::Table;
use crate::sql::operator::Comparison;
use crate::sql::plan::{ColumnId, Expr, PlanExpr};
use crate::sql::value::Value;
use alloc::vec::Vec;

/// Shards in their order; none means that nothing is known, so all of them.
type Found = Option<Vec<usize>>;

impl Planner<'_> {
    /// The shards on which all conditions can hold; none if that may be all of them.
    pub(super) fn pruned(&self, table: &Table, key: ColumnId, conditions: &[PlanExpr]) -> Found {
        let mut found: Found = None;
        for condition in conditions {
            found = both(found, self.shards_of(table, key, condition));
        }
        found
    }

    fn shards_of(&self, table: &Table, key: ColumnId, condition: &PlanExpr) -> Found {
        let rule = &table.sharding.rule;
        let is_key = |expr: &PlanExpr| *expr == Expr::Column(key);
        // NULL is equal to nothing.
        let of = |value: &Value| {
            if value.is_null() { Vec::new() } else { alloc::vec![rule.shard(value, self.shards)] }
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
                    Comparison::Equal => Some(of(value)),
                    Comparison::NotEqual => None,
                    Comparison::Less => Some(rule.below(value, self.shards)),
                    Comparison::LessEqual => Some(rule.between(None, Some(value), self.shards)),
                    _ => Some(rule.between(Some(value), None, self.shards)),
                }
            }
            Expr::Between(all, false) if is_key(&all.0) => match (&all.1, &all.2) {
                (Expr::Literal(low), Expr::Literal(high))
                    if low.is_null() || high.is_null() || low > high =>
                {
                    Some(Vec::new())
                }
                (Expr::Literal(low), Expr::Literal(high)) => {
                    Some(rule.between(Some(low), Some(high), self.shards))
                }
                _ => None,
            },
            Expr::In(it, list, false) if is_key(it) => {
                let mut found = Some(Vec::new());
                for one in list {
                    found = either(found, one.literal().map(of));
                }
                found
            }
            Expr::IsNull(it, false) if is_key(it) => {
                Some(alloc::vec![rule.shard(&Value::Null, self.shards)])
            }
            Expr::All(parts) => self.pruned(table, key, parts),
            Expr::Any(parts) => {
                let mut found = Some(Vec::new());
                for part in parts {
                    found = either(found, self.shards_of(table, key, part));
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
