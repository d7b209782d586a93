//! By which columns rows are spread, and what follows from it for joins and groups.

use crate::plan::{ColumnId, Expr, PlanExpr};
use crate::shard::Rule;
use alloc::vec::Vec;

/// Expressions that a join wants to be equal: of one side, and of the other.
pub(super) type Pairs<'e> = Vec<(&'e PlanExpr, &'e PlanExpr)>;

/// By which columns rows are spread.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct By {
    pub(super) rule: Rule,
    /// How many parts the key has.
    width: usize,
    /// Keys, one after the other. After a join there are several, which are equal part by part.
    pub(super) columns: Vec<ColumnId>,
}

/// Stands for a column that the rows do not have any more.
const GONE: ColumnId = ColumnId::MAX;

impl By {
    pub(super) fn new(rule: &Rule, key: Vec<ColumnId>) -> Self {
        Self { rule: rule.clone(), width: key.len(), columns: key }
    }

    /// Whether some column that holds a part of the key passes a test.
    fn has(&self, part: usize, test: &dyn Fn(ColumnId) -> bool) -> bool {
        self.columns.chunks(self.width).any(|key| test(key[part]))
    }

    fn is_part(&self, part: usize, expr: &PlanExpr) -> bool {
        self.has(part, &|id| *expr == Expr::Column(id))
    }

    /// Whether the whole key is among some columns: then rows that are equal in those lie on one shard.
    pub(super) fn is_among(&self, columns: &dyn Fn(ColumnId) -> bool) -> bool {
        (0..self.width).all(|part| self.has(part, columns))
    }

    /// Forgets the columns that do not stay.
    pub(super) fn keep(&mut self, stays: &dyn Fn(ColumnId) -> bool) {
        self.columns.iter_mut().filter(|id| !stays(**id)).for_each(|id| *id = GONE);
    }

    /// Whether partners lie on one shard: the rules are the same, and the keys are equal part by part.
    pub(super) fn is_with(&self, other: &Self, pairs: &Pairs<'_>) -> bool {
        let is_linked =
            |part| pairs.iter().any(|it| self.is_part(part, it.0) && other.is_part(part, it.1));
        self.rule == other.rule && self.width == other.width && (0..self.width).all(is_linked)
    }

    /// How the other side of a join has to be spread to meet these rows, if it has the whole key as columns.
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
