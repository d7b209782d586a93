//! Recursive CTEs, planned as a loop over stages.
//!
//! A stage is a step of the distributed plan whose rows later stages can read. A `Local` stage runs
//! at the gateway and a `Remote` one on shards. A `Fragment` is a physical subplan together with
//! the location of its output. An `Exchange` sends a stage's rows to the shards. `builds_hash_set`
//! is for stages that serve `IN (subquery)` lookups.

use super::{Exchange, Fragment, Location, Planner, Stage, StageKind};
use crate::executor::PhysicalPlan;
use crate::plan::{ColumnId, ColumnSet, LogicalOp, LogicalPlan, RecursiveCte};
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// Iterations assumed when estimating the size of a recursive CTE, as in PostgreSQL.
const ESTIMATED_ITERATIONS: u64 = 10;

#[derive(Clone, Copy, Debug)]
pub(super) struct ActiveCte {
    id: u32,
    work_table_stage: usize,
    estimated_rows: u64,
}

impl Planner<'_> {
    pub(super) fn plan_recursive_cte(
        &mut self,
        plan: &LogicalPlan,
        cte: &RecursiveCte,
    ) -> SqlResult<Fragment> {
        // The CTE is uncorrelated, so it is computed up front.
        // Plan it as a top-level query, even if it appears in a subquery that runs on the shards.
        let outer_scopes = core::mem::take(&mut self.outer_scopes);
        let was_in_shard_subquery = core::mem::replace(&mut self.in_shard_subquery, false);
        let mut base = self.plan_at_gateway(&cte.base_term)?;
        if !cte.union_all {
            base = self.add_distinct(base);
        }
        let (estimated_rows, base_explain) = (base.estimated_rows, base.explain);
        self.stages
            .push(Stage { kind: StageKind::Local(base.physical_plan), builds_hash_set: false });
        let work_table_stage = self.stages.len() - 1;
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
        self.stages.push(Stage { kind, builds_hash_set: false });
        self.outer_scopes = outer_scopes;
        self.in_shard_subquery = was_in_shard_subquery;
        let iteration = self.explain_node(
            || "Recursive Term (repeats until it returns no rows)".into(),
            vec![recursive_term.explain],
        );
        let explain = self.explain_node(|| "Recursive Union".into(), vec![base_explain, iteration]);
        Ok(self.stage_fragment(
            self.stages.len() - 1,
            &plan.columns,
            estimated_rows.saturating_mul(ESTIMATED_ITERATIONS),
            explain,
        ))
    }

    pub(super) fn plan_work_table(&mut self, plan: &LogicalPlan, id: u32) -> SqlResult<Fragment> {
        let Some(cte) = self.active_ctes.iter().rev().find(|it| it.id == id).copied() else {
            return Err(SqlError::new(
                SqlState::InternalError,
                "work table referenced outside its recursive CTE",
            ));
        };
        let explain = self.explain_node(|| "WorkTable Scan".into(), Vec::new());
        Ok(self.stage_fragment(cte.work_table_stage, &plan.columns, cte.estimated_rows, explain))
    }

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

    fn plan_at_gateway(&mut self, plan: &LogicalPlan) -> SqlResult<Fragment> {
        let needed = ColumnSet::from_columns(&plan.columns);
        let fragment = self.plan_node(plan, &needed)?;
        Ok(self.gather(Self::project_columns(fragment, &plan.columns), &needed))
    }

    /// Remote stages after the stage `work_table` that do not depend on it.
    fn loop_invariant_stages(&self, work_table: usize) -> Vec<usize> {
        let mut loop_invariant = Vec::new();
        for (pos, stage) in self.stages.iter().enumerate().skip(work_table + 1) {
            if let StageKind::Remote { exchanges, .. } = &stage.kind
                && exchanges.iter().all(|it| {
                    it.source_stage < work_table || loop_invariant.contains(&it.source_stage)
                })
            {
                loop_invariant.push(pos);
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
            let limit = recursive.limit.map_or(limit, |it| it.min(limit));
            LogicalOp::Recursive(
                RecursiveCte { limit: Some(limit), ..(**recursive).clone() }.into(),
            )
        }
        _ => return None,
    };
    Some(LogicalPlan { operation, columns: plan.columns.clone() })
}
