//! Reuses a join that is the same in every run of a correlated subquery.
//!
//! A correlated subquery runs once for each outer row, but parts of it may not depend on that row.
//! For example, a subquery may first join suppliers with their countries, and only then with the
//! offers for the outer row's product. The first join is *invariant*, like a loop-invariant
//! expression in a compiler. Its first run therefore saves its batches, and later runs emit them
//! again, as PostgreSQL's Materialize node does.
//!
//! Invariant: each run is charged as many rows as the first one processed. The reuse thus saves
//! real time, but changes neither the simulated cost nor whether the work limit is reached.

use super::batch::BatchSink;
use super::saved_batch::SavedBatch;
use super::{ColumnSlot, Executor, PhysicalPlan};
use crate::plan::Expr;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql_value::SqlResult;

/// The saved output of a join.
#[derive(Debug)]
pub(super) struct InvariantJoin {
    /// The join, by which later runs find this output. Equal plans have identical outputs, because
    /// the equality of expressions tells `2` from `2.0`.
    plan: PhysicalPlan,
    /// The columns that `batches` are certain to have.
    required: Vec<usize>,
    batches: Vec<SavedBatch>,
    /// The work that computing the batches took.
    rows_processed: u64,
}

impl Executor<'_> {
    /// Whether `plan` is within a correlated subquery, and has the same output and cost in each
    /// run. A nested subquery rules that out, since its first run may also build a hash table.
    pub(super) fn is_invariant(&self, plan: &PhysicalPlan) -> bool {
        if self.outer.is_none() || !self.can_save_batches(plan) {
            return false;
        }
        let mut may_vary = false;
        plan.for_each_expr(&mut |expr| {
            may_vary |= matches!(expr, Expr::Column(ColumnSlot::Outer { .. }));
            may_vary |= expr.subquery().is_some();
        });
        !may_vary
    }

    /// Emits the batches of the invariant join `plan`, which are computed only once.
    pub(super) fn emit_invariant_join(
        &self,
        plan: &PhysicalPlan,
        required: &[usize],
        visit: &mut BatchSink<'_>,
    ) -> SqlResult<()> {
        let is_wanted = |join: &&Rc<InvariantJoin>| join.plan == *plan && join.required == required;
        let saved = self.meter.invariant_joins.borrow().iter().find(is_wanted).cloned();
        let join = match saved {
            Some(join) => {
                self.charge_rows(usize::try_from(join.rows_processed).unwrap_or(usize::MAX))?;
                join
            }
            None => self.save_join(plan, required)?,
        };
        join.batches.iter().try_for_each(|batch| visit(&batch.to_batch()))
    }

    /// Runs the join, and keeps its batches in the meter until the plan fragment ends.
    fn save_join(&self, plan: &PhysicalPlan, required: &[usize]) -> SqlResult<Rc<InvariantJoin>> {
        let (earlier_rows, earlier_bytes) = (self.meter.rows_processed(), self.buffer_bytes());
        let mut batches = Vec::new();
        // Without an outer row, the joins below this one are not saved as well.
        Executor { outer: None, ..*self }.for_each_batch(plan, required, &mut |batch| {
            let saved = SavedBatch::new(batch.clone());
            self.charge_memory(saved.bytes())?;
            batches.push(saved);
            Ok(())
        })?;
        self.keep_buffers_since(earlier_bytes);
        let join = Rc::new(InvariantJoin {
            plan: plan.clone(),
            required: required.to_vec(),
            batches,
            rows_processed: self.meter.rows_processed() - earlier_rows,
        });
        self.meter.invariant_joins.borrow_mut().push(Rc::clone(&join));
        Ok(join)
    }
}
