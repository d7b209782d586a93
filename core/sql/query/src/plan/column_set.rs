//! Sets of column IDs, with which the optimizer and the planner track the columns that an
//! expression reads and those that an operator must deliver.

use super::{ColumnId, LogicalPlan, PlanExpr};
use smallvec::SmallVec;

const WORD_BITS: u32 = u64::BITS;

/// A set of column IDs. It is a bitset, because a statement numbers its columns from zero.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ColumnSet {
    /// Most statements have at most 128 columns, whose bits need no allocation.
    words: SmallVec<u64, 2>,
}

impl ColumnSet {
    #[must_use]
    pub fn from_columns(columns: &[ColumnId]) -> Self {
        let mut ids = Self::default();
        columns.iter().for_each(|id| ids.insert(*id));
        ids
    }

    /// Columns referenced by `expr`, including all those in its subqueries.
    #[must_use]
    pub fn from_expr(expr: &PlanExpr) -> Self {
        let mut ids = Self::default();
        ids.add_expr(expr);
        ids
    }

    /// Columns referenced anywhere in `plan`, correlated or not.
    #[must_use]
    pub fn from_plan(plan: &LogicalPlan) -> Self {
        let mut ids = Self::default();
        ids.add_plan(plan);
        ids
    }

    pub fn insert(&mut self, id: ColumnId) {
        let index = (id / WORD_BITS) as usize;
        if index >= self.words.len() {
            self.words.resize(index + 1, 0);
        }
        self.words[index] |= 1 << (id % WORD_BITS);
    }

    /// Adds the columns that `expr` references, including those in its subqueries.
    pub fn add_expr(&mut self, expr: &PlanExpr) {
        if let PlanExpr::Column(id) = expr {
            self.insert(*id);
        }
        if let Some(query) = expr.subquery() {
            self.add_plan(query);
        }
        expr.for_each_child(&mut |child| self.add_expr(child));
    }

    fn add_plan(&mut self, plan: &LogicalPlan) {
        plan.for_each_expr(&mut |expr| self.add_expr(expr));
        plan.for_each_input(&mut |input| self.add_plan(input));
    }

    #[must_use]
    pub fn contains(&self, id: ColumnId) -> bool {
        let word = self.words.get((id / WORD_BITS) as usize);
        word.is_some_and(|word| word & (1 << (id % WORD_BITS)) != 0)
    }

    #[must_use]
    pub fn contains_any(&self, columns: &[ColumnId]) -> bool {
        columns.iter().any(|id| self.contains(*id))
    }

    /// Iterates in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = ColumnId> {
        let unused_bits = self.words.last().map_or(0, |word| word.leading_zeros());
        let end = self.words.len() as u32 * WORD_BITS - unused_bits;
        (0..end).filter(|id| self.contains(*id))
    }
}
