//! Sets of columns.

use super::{ColumnId, Plan, PlanExpr};
use alloc::vec::Vec;

/// A bitset of column IDs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ids(Vec<u64>);

impl Ids {
    #[must_use]
    pub fn of(columns: &[ColumnId]) -> Self {
        let mut ids = Self::default();
        columns.iter().for_each(|id| ids.add(*id));
        ids
    }

    /// Columns referenced by `expr`, including all those in its subqueries.
    #[must_use]
    pub fn named(expr: &PlanExpr) -> Self {
        let mut ids = Self::default();
        ids.add_named(expr);
        ids
    }

    /// Columns referenced anywhere in `plan`, correlated or not.
    #[must_use]
    pub fn of_plan(plan: &Plan) -> Self {
        let mut ids = Self::default();
        ids.add_plan(plan);
        ids
    }

    pub fn add(&mut self, id: ColumnId) {
        let word = id as usize / 64;
        if word >= self.0.len() {
            self.0.resize(word + 1, 0);
        }
        self.0[word] |= 1 << (id % 64);
    }

    pub fn add_named(&mut self, expr: &PlanExpr) {
        if let PlanExpr::Column(id) = expr {
            self.add(*id);
        }
        if let Some(query) = expr.own_query() {
            self.add_plan(query);
        }
        expr.parts(&mut |part| self.add_named(part));
    }

    fn add_plan(&mut self, plan: &Plan) {
        plan.expressions(&mut |it| self.add_named(it));
        plan.inputs(&mut |input| self.add_plan(input));
    }

    #[must_use]
    pub fn has(&self, id: ColumnId) -> bool {
        self.0.get(id as usize / 64).is_some_and(|word| word >> (id % 64) & 1 == 1)
    }

    #[must_use]
    pub fn has_any(&self, columns: &[ColumnId]) -> bool {
        columns.iter().any(|id| self.has(*id))
    }

    /// Iterates in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = ColumnId> {
        (0..self.0.len() as u32 * 64).filter(|id| self.has(*id))
    }
}
