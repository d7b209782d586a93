//! Tracks how the rows of an intermediate result are spread over the shards.
//!
//! A join or an aggregation needs no data movement if the rows that it combines share a shard. A
//! scan starts with its table's rule and shard key, and later operators keep that knowledge up to
//! date. For example, after a co-located join on `users.id = orders.user_id`, either column
//! determines the shard, so a GROUP BY on either one can finish on the shards.

use crate::plan::{ColumnId, Expr, PlanExpr};
use crate::storage::ShardingRule;
use alloc::vec::Vec;

/// A join condition `left = right`, where `left` reads only the join's left input, and `right` only
/// its right input.
#[derive(Clone, Copy)]
pub(super) struct EquiKey<'e> {
    pub(super) left: &'e PlanExpr,
    pub(super) right: &'e PlanExpr,
}

impl EquiKey<'_> {
    pub(super) fn swapped(self) -> Self {
        Self { left: self.right, right: self.left }
    }
}

/// States that each row is on the shard that `rule` gives for the row's key.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Partitioning {
    pub(super) rule: ShardingRule,
    /// Number of columns in the key.
    width: usize,
    /// The partitioning key, followed by any keys that equi-joins have made equivalent to it.
    /// Each key has `width` columns: after a join on `a = x AND b = y`, the key `(a, b)` gives
    /// `[a, b, x, y]`. A *part* is a position within a key, so part 1 is either `b` or `y`.
    pub(super) columns: Vec<ColumnId>,
}

/// Stands for a key column that has been projected away; matches no real column.
const DROPPED_COLUMN: ColumnId = ColumnId::MAX;

impl Partitioning {
    pub(super) fn new(rule: &ShardingRule, key: Vec<ColumnId>) -> Self {
        Self { rule: rule.clone(), width: key.len(), columns: key }
    }

    /// Whether `predicate` accepts the column at the position `part` in any of the equivalent keys.
    fn any_key_column(&self, part: usize, predicate: &dyn Fn(ColumnId) -> bool) -> bool {
        self.columns.chunks(self.width).any(|key| predicate(key[part]))
    }

    fn is_key_part(&self, part: usize, expr: &PlanExpr) -> bool {
        self.any_key_column(part, &|id| *expr == Expr::Column(id))
    }

    /// Whether `includes_column` accepts the whole key, so that rows that agree on the accepted
    /// columns are on the same shard.
    pub(super) fn is_covered_by(&self, includes_column: &dyn Fn(ColumnId) -> bool) -> bool {
        (0..self.width).all(|part| self.any_key_column(part, includes_column))
    }

    /// Forgets the key columns that an operator does not pass on. They are overwritten rather than
    /// removed, so that the others keep their positions.
    pub(super) fn retain_columns(&mut self, is_retained: &dyn Fn(ColumnId) -> bool) {
        self.columns.iter_mut().filter(|id| !is_retained(**id)).for_each(|id| *id = DROPPED_COLUMN);
    }

    /// Whether rows that satisfy `equi_keys` share a shard, with `self` describing the left input
    /// and `other` the right. That takes the same rule and an equality on every part of the key.
    pub(super) fn is_colocated_with(&self, other: &Self, equi_keys: &[EquiKey<'_>]) -> bool {
        let is_equated = |part| {
            equi_keys
                .iter()
                .any(|key| self.is_key_part(part, key.left) && other.is_key_part(part, key.right))
        };
        self.rule == other.rule && self.width == other.width && (0..self.width).all(is_equated)
    }

    /// The partitioning that would co-locate the other join input with this one. `None` unless each
    /// part of the key is equated with a bare column of that input.
    pub(super) fn matching_partitioning(&self, equi_keys: &[EquiKey<'_>]) -> Option<Self> {
        // This input may be either side of the join, so try each equality both ways.
        let equated_column = |part: usize| {
            equi_keys.iter().find_map(|key| match (key.left, key.right) {
                (ours, Expr::Column(theirs)) | (Expr::Column(theirs), ours)
                    if self.is_key_part(part, ours) =>
                {
                    Some(*theirs)
                }
                _ => None,
            })
        };
        let key = (0..self.width).map(equated_column).collect::<Option<_>>()?;
        Some(Self::new(&self.rule, key))
    }
}
