//! Partitioning of intermediate results, used to detect co-located joins and aggregations.

use crate::plan::{ColumnId, Expr, PlanExpr};
use crate::shard::Rule;
use alloc::vec::Vec;

/// Equi-join keys as (left, right).
pub(super) type Pairs<'e> = Vec<(&'e PlanExpr, &'e PlanExpr)>;

#[derive(Clone, Debug, PartialEq)]
pub(super) struct By {
    pub(super) rule: Rule,
    /// Number of columns in the key.
    width: usize,
    /// Concatenated equivalent keys of `width` columns each. Joins add keys.
    pub(super) columns: Vec<ColumnId>,
}

const GONE: ColumnId = ColumnId::MAX;

impl By {
    pub(super) fn new(rule: &Rule, key: Vec<ColumnId>) -> Self {
        Self { rule: rule.clone(), width: key.len(), columns: key }
    }

    fn has(&self, part: usize, test: &dyn Fn(ColumnId) -> bool) -> bool {
        self.columns.chunks(self.width).any(|key| test(key[part]))
    }

    fn is_part(&self, part: usize, expr: &PlanExpr) -> bool {
        self.has(part, &|id| *expr == Expr::Column(id))
    }

    /// Whether `columns` include the whole key, so that rows equal on them share a shard.
    pub(super) fn is_among(&self, columns: &dyn Fn(ColumnId) -> bool) -> bool {
        (0..self.width).all(|part| self.has(part, columns))
    }

    pub(super) fn keep(&mut self, stays: &dyn Fn(ColumnId) -> bool) {
        self.columns.iter_mut().filter(|id| !stays(**id)).for_each(|id| *id = GONE);
    }

    /// Requires the same sharding rule and an equality on every key part.
    pub(super) fn is_with(&self, other: &Self, pairs: &Pairs<'_>) -> bool {
        let is_linked =
            |part| pairs.iter().any(|it| self.is_part(part, it.0) && other.is_part(part, it.1));
        self.rule == other.rule && self.width == other.width && (0..self.width).all(is_linked)
    }

    /// The partitioning that co-locates the other join input, if the join covers the whole key.
    pub(super) fn partner(&self, pairs: &Pairs<'_>) -> Option<Self> {
        let mut key = Vec::new();
        for part in 0..self.width {
            key.push(pairs.iter().find_map(|pair| match pair {
                (own, Expr::Column(id)) | (Expr::Column(id), own) if self.is_part(part, own) => {
                    Some(*id)
                }
                _ => None,
            })?);
        }
        Some(Self::new(&self.rule, key))
    }
}
