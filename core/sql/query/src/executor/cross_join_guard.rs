//! Rejects cross joins that are certain to exceed the limit on the rows a statement may process.
//!
//! A forgotten join condition on two tables of a million rows each would otherwise run until it
//! reaches that limit. If lower bounds on the sizes of both inputs are known, their product shows
//! the outcome at once, and the statement fails with the same error without the wait.

use super::{Executor, PhysicalPlan};
use crate::storage::AccessPath;
use shardlab_sql_value::SqlResult;

impl Executor<'_> {
    /// Fails if `plan` is a cross join, possibly under filters and projections, that must examine
    /// more pairs of rows than the limit allows.
    ///
    /// The caller must be about to consume all rows of `plan`. Under a LIMIT, for example, the join
    /// may stop long before it reaches the row limit.
    pub(super) fn reject_oversized_cross_join(&self, plan: &PhysicalPlan) -> SqlResult<()> {
        match plan {
            PhysicalPlan::Filter(input, _) | PhysicalPlan::Project(input, _) => {
                self.reject_oversized_cross_join(input)
            }
            PhysicalPlan::Join(join) if join.keys.is_empty() => {
                let pairs = self.min_rows(&join.left).saturating_mul(self.min_rows(&join.right));
                if pairs > self.meter.max_rows { Err(self.row_limit_error()) } else { Ok(()) }
            }
            _ => Ok(()),
        }
    }

    /// A lower bound on the number of rows that `plan` produces; 0 if unknown.
    pub(super) fn min_rows(&self, plan: &PhysicalPlan) -> u64 {
        let rows = match plan {
            PhysicalPlan::Project(input, _) => return self.min_rows(input),
            PhysicalPlan::Join(join) if join.keys.is_empty() && join.residual.is_empty() => {
                return self.min_rows(&join.left).saturating_mul(self.min_rows(&join.right));
            }
            PhysicalPlan::FunctionScan { calls, .. }
                if !calls.iter().any(super::batch::has_correlated_subquery) =>
            {
                let row_counts = calls.iter().filter_map(|call| self.known_row_count(call));
                return row_counts.max().unwrap_or(0);
            }
            // The rows that an earlier stage of the distributed plan has already produced.
            PhysicalPlan::StageOutput(stage) => {
                self.stage_output(*stage).ok().map(|output| output.rows().len())
            }
            PhysicalPlan::Scan(table, AccessPath::FullScan, _) => {
                self.store.and_then(|store| store.min_row_count(table))
            }
            _ => None,
        };
        rows.unwrap_or(0) as u64
    }
}
