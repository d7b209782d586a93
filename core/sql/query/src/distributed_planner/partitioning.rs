//! Partitioning of intermediate results, used to detect co-located joins and aggregations.

use crate::plan::{ColumnId, Expr, PlanExpr};
use crate::storage::ShardingRule;
use alloc::vec::Vec;

/// Equi-join keys as (left, right).
pub(super) type EquiKeys<'e> = Vec<(&'e PlanExpr, &'e PlanExpr)>;

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Partitioning {
    pub(super) rule: ShardingRule,
    /// Number of columns in the key.
    width: usize,
    /// The partitioning key, followed by any keys that equi-joins have made equivalent to it.
    /// Each key has `width` columns.
    pub(super) columns: Vec<ColumnId>,
}

/// Stands for a key column that has been projected away; matches no real column.
const DROPPED_COLUMN: ColumnId = ColumnId::MAX;

impl Partitioning {
    pub(super) fn new(rule: &ShardingRule, key: Vec<ColumnId>) -> Self {
        Self { rule: rule.clone(), width: key.len(), columns: key }
    }

    /// Whether `predicate` accepts the column at `key_pos` in any of the equivalent keys.
    fn any_key_column(&self, key_pos: usize, predicate: &dyn Fn(ColumnId) -> bool) -> bool {
        self.columns.chunks(self.width).any(|key| predicate(key[key_pos]))
    }

    fn is_key_part(&self, key_pos: usize, expr: &PlanExpr) -> bool {
        self.any_key_column(key_pos, &|id| *expr == Expr::Column(id))
    }

    /// Whether `includes_column` accepts the whole key, so that rows that agree on the accepted
    /// columns are on the same shard.
    pub(super) fn is_covered_by(&self, includes_column: &dyn Fn(ColumnId) -> bool) -> bool {
        (0..self.width).all(|key_pos| self.any_key_column(key_pos, includes_column))
    }

    pub(super) fn retain_columns(&mut self, is_retained: &dyn Fn(ColumnId) -> bool) {
        self.columns.iter_mut().filter(|id| !is_retained(**id)).for_each(|id| *id = DROPPED_COLUMN);
    }

    /// Requires the same sharding rule and an equality on every key part.
    pub(super) fn is_colocated_with(&self, other: &Self, equi_keys: &EquiKeys<'_>) -> bool {
        let is_equated = |key_pos| {
            equi_keys.iter().any(|&(left, right)| {
                self.is_key_part(key_pos, left) && other.is_key_part(key_pos, right)
            })
        };
        self.rule == other.rule && self.width == other.width && (0..self.width).all(is_equated)
    }

    /// The partitioning that co-locates the other join input, if the join covers the whole key.
    pub(super) fn matching_partitioning(&self, equi_keys: &EquiKeys<'_>) -> Option<Self> {
        let mut key = Vec::new();
        for key_pos in 0..self.width {
            key.push(equi_keys.iter().find_map(|pair| match pair {
                (expr, Expr::Column(id)) | (Expr::Column(id), expr)
                    if self.is_key_part(key_pos, expr) =>
                {
                    Some(*id)
                }
                _ => None,
            })?);
        }
        Some(Self::new(&self.rule, key))
    }
}
