//! Plans a recursive CTE as a loop over stages.
//!
//! The recursive term may read tables on any shard, so no single shard can iterate on its own. The
//! gateway instead keeps the rows of the latest iteration, the *work table*, as the output of a
//! stage. It reruns the stages of the recursive term until they yield no more rows.
//!
//! For example, a query for everyone below a manager has these stages, if its join runs on shards:
//!
//! ```text
//! 0  Remote    find the manager
//! 1  Local     the work table, which starts as the output of stage 0
//! 2  Remote    join the work table with the employees
//! 3  Iterate   make the output of stage 2 the work table, and repeat stage 2
//! ```
//!
//! The parent module defines *stage*, *fragment* and *exchange*.

use super::{Exchange, Fragment, Location, Planner, StageKind};
use crate::executor::PhysicalPlan;
use crate::plan::{ColumnId, LogicalOp, LogicalPlan, RecursiveCte};
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// Iterations assumed when estimating the size of a recursive CTE, as in PostgreSQL.
const ESTIMATED_ITERATIONS: u64 = 10;

/// A CTE whose recursive term is being planned, and whose work table that term may read.
#[derive(Clone, Copy, Debug)]
pub(super) struct ActiveCte {
    id: u32,
    work_table_stage: usize,
    /// The estimated size of the work table, which is taken to be that of the base term.
    estimated_rows: u64,
}

impl Planner<'_> {
    pub(super) fn plan_recursive_cte(
        &mut self,
        plan: &LogicalPlan,
        cte: &RecursiveCte,
    ) -> SqlResult<Fragment> {
        // The CTE is uncorrelated, so it is computed up front. Plan it as a top-level query, even
        // if it appears in a subquery that runs on the shards.
        let outer_scopes = core::mem::take(&mut self.outer_scopes);
        let was_in_shard_subquery = core::mem::replace(&mut self.in_shard_subquery, false);

        let mut base = self.plan_at_gateway(&cte.base_term)?;
        if !cte.union_all {
            base = self.add_distinct(base);
        }
        let (estimated_rows, base_explain) = (base.estimated_rows, base.explain);
        let work_table_stage = self.add_stage(StageKind::Local(base.physical_plan));

        self.active_ctes.push(ActiveCte { id: cte.id, work_table_stage, estimated_rows });
        let recursive_term = self.plan_at_gateway(&cte.recursive_term)?;
        self.active_ctes.pop();
        let loop_invariant_stages = self.loop_invariant_stages(work_table_stage);
        let RecursiveCte { union_all, limit, .. } = *cte;
        let kind = StageKind::Iterate {
            physical_plan: recursive_term.physical_plan,
            work_table_stage,
            loop_invariant_stages,
            union_all,
            limit,
        };
        let iterate_stage = self.add_stage(kind);

        self.outer_scopes = outer_scopes;
        self.in_shard_subquery = was_in_shard_subquery;
        let iteration = self.explain_node(
            || "Recursive Term (repeats until it returns no rows)".into(),
            vec![recursive_term.explain],
        );
        let explain = self.explain_node(|| "Recursive Union".into(), vec![base_explain, iteration]);
        Ok(self.stage_fragment(
            iterate_stage,
            &plan.columns,
            estimated_rows.saturating_mul(ESTIMATED_ITERATIONS),
            explain,
        ))
    }

    pub(super) fn plan_work_table(&mut self, plan: &LogicalPlan, id: u32) -> SqlResult<Fragment> {
        let Some(cte) = self.active_ctes.iter().rev().find(|cte| cte.id == id).copied() else {
            return Err(SqlError::new(
                SqlState::InternalError,
                "work table referenced outside its recursive CTE",
            ));
        };
        let explain = self.explain_node(|| "WorkTable Scan".into(), Vec::new());
        Ok(self.stage_fragment(cte.work_table_stage, &plan.columns, cte.estimated_rows, explain))
    }

    /// A fragment that reads the output of `source_stage`.
    fn stage_fragment(
        &self,
        source_stage: usize,
        columns: &[ColumnId],
        estimated_rows: u64,
        explain: super::ExplainNode,
    ) -> Fragment {
        // A subquery on a shard needs the rows broadcast: an exchange without repartitioning.
        let (location, exchanges) = if self.in_shard_subquery {
            (Location::Anywhere, vec![Exchange { source_stage, repartition: None }])
        } else {
            (Location::Gateway, Vec::new())
        };
        Fragment {
            physical_plan: PhysicalPlan::StageOutput(source_stage),
            columns: columns.to_vec(),
            location,
            estimated_rows,
            exchanges,
            explain,
        }
    }

    /// The remote stages after `work_table` that do not depend on it, and so need to run only once.
    fn loop_invariant_stages(&self, work_table: usize) -> Vec<usize> {
        let mut loop_invariant = Vec::new();
        for (index, stage) in self.stages.iter().enumerate().skip(work_table + 1) {
            let StageKind::Remote { exchanges, .. } = &stage.kind else { continue };
            // A remote stage can see the work table only through its exchanges. One that receives
            // only rows from before the loop, or from invariant stages, gives the same result each
            // time. Local stages cost no round trip, and are simply repeated.
            let is_invariant = |exchange: &Exchange| {
                exchange.source_stage < work_table
                    || loop_invariant.contains(&exchange.source_stage)
            };
            if exchanges.iter().all(is_invariant) {
                loop_invariant.push(index);
            }
        }
        loop_invariant
    }
}

/// Lets a recursive CTE stop iterating once it has produced `limit` rows. Returns `None` unless
/// `plan` is such a CTE, possibly under projections.
pub(super) fn push_limit_into_cte(plan: &LogicalPlan, limit: u64) -> Option<LogicalPlan> {
    let operation = match &plan.operation {
        LogicalOp::Project(input, exprs) => {
            LogicalOp::Project(push_limit_into_cte(input, limit)?.into(), exprs.clone())
        }
        LogicalOp::Recursive(recursive) => {
            let limit = recursive.limit.map_or(limit, |existing| existing.min(limit));
            LogicalOp::Recursive(
                RecursiveCte { limit: Some(limit), ..(**recursive).clone() }.into(),
            )
        }
        _ => return None,
    };
    Some(LogicalPlan { operation, columns: plan.columns.clone() })
}
