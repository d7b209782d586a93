//! Sets of columns.

use super::{ColumnId, LogicalPlan, PlanExpr};
use alloc::vec::Vec;

/// A bitset of column IDs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ColumnSet(Vec<u64>);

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
        let word = id as usize / 64;
        if word >= self.0.len() {
            self.0.resize(word + 1, 0);
        }
        self.0[word] |= 1 << (id % 64);
    }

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
        plan.for_each_expr(&mut |it| self.add_expr(it));
        plan.for_each_input(&mut |input| self.add_plan(input));
    }

    #[must_use]
    pub fn contains(&self, id: ColumnId) -> bool {
        self.0.get(id as usize / 64).is_some_and(|word| word >> (id % 64) & 1 == 1)
    }

    #[must_use]
    pub fn contains_any(&self, columns: &[ColumnId]) -> bool {
        columns.iter().any(|id| self.contains(*id))
    }

    /// Iterates in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = ColumnId> {
        (0..self.0.len() as u32 * 64).filter(|id| self.contains(*id))
    }
}
