//! Recursive CTEs, planned as a loop over stages.

use super::{Exchange, Fragment, Location, Planner, Stage, StageKind};
use crate::SqlState;
use crate::error::{SqlError, SqlResult};
use crate::executor::PhysicalPlan;
use crate::plan::{ColumnId, ColumnSet, LogicalOp, LogicalPlan, RecursiveCte};
use alloc::vec;
use alloc::vec::Vec;

/// Iterations assumed when estimating the size of a recursive CTE, as in PostgreSQL.
const ESTIMATED_ITERATIONS: u64 = 10;

#[derive(Clone, Copy, Debug)]
pub(super) struct ActiveCte {
    id: u32,
    /// Stage that holds the work table.
    stage: usize,
    rows: u64,
}

impl Planner<'_> {
    pub(super) fn recursive(
        &mut self,
        plan: &LogicalPlan,
        recursive: &RecursiveCte,
    ) -> SqlResult<Fragment> {
        // The CTE is uncorrelated, so it is computed up front.
        let outer_scopes = core::mem::take(&mut self.outer_scopes);
        let was_inside = core::mem::replace(&mut self.in_shard_subquery, false);
        let mut base = self.plan_at_gateway(&recursive.base)?;
        if !recursive.union_all {
            base = self.add_distinct(base);
        }
        let (rows, first) = (base.rows, base.explain);
        self.stages.push(Stage { kind: StageKind::Local(base.step), is_set: false });
        let from = self.stages.len() - 1;
        self.active_ctes.push(ActiveCte { id: recursive.id, stage: from, rows });
        let next = self.plan_at_gateway(&recursive.next)?;
        self.active_ctes.pop();
        let loop_invariant = self.loop_invariant_stages(from);
        let RecursiveCte { union_all: all, limit, .. } = *recursive;
        let work = StageKind::Iterate {
            step: next.step,
            work_table: from,
            loop_invariant,
            union_all: all,
            limit,
        };
        self.stages.push(Stage { kind: work, is_set: false });
        self.outer_scopes = outer_scopes;
        self.in_shard_subquery = was_inside;
        let iteration = self.explain_node(
            || "Recursive Term (repeats until it returns no rows)".into(),
            vec![next.explain],
        );
        let explain =
            self.explain_node(|| "Recursive Union".into(), vec![first, iteration]);
        Ok(self.stage_fragment(
            self.stages.len() - 1,
            &plan.columns,
            rows.saturating_mul(ESTIMATED_ITERATIONS),
            explain,
        ))
    }

    pub(super) fn plan_work_table(&mut self, plan: &LogicalPlan, id: u32) -> SqlResult<Fragment> {
        let Some(cte) = self.active_ctes.iter().rev().find(|it| it.id == id).copied() else {
            return Err(SqlError::new(SqlState::InternalError, "work table referenced outside its recursive CTE"));
        };
        let explain = self.explain_node(|| "WorkTable Scan".into(), Vec::new());
        Ok(self.stage_fragment(cte.stage, &plan.columns, cte.rows, explain))
    }

    fn stage_fragment(
        &self,
        stage: usize,
        columns: &[ColumnId],
        rows: u64,
        explain: super::ExplainNode,
    ) -> Fragment {
        // A subquery on a shard needs the rows broadcast.
        let (location, exchanges) = if self.in_shard_subquery {
            (Location::Anywhere, vec![Exchange { stage, repartition: None }])
        } else {
            (Location::Gateway, Vec::new())
        };
        Fragment {
            step: PhysicalPlan::StageOutput(stage),
            columns: columns.to_vec(),
            location,
            rows,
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
    fn loop_invariant_stages(&self, from: usize) -> Vec<usize> {
        let mut loop_invariant = Vec::new();
        for (pos, stage) in self.stages.iter().enumerate().skip(from + 1) {
            if let StageKind::Remote { exchanges, .. } = &stage.kind
                && exchanges.iter().all(|it| it.stage < from || loop_invariant.contains(&it.stage))
            {
                loop_invariant.push(pos);
            }
        }
        loop_invariant
    }
}

/// Returns `None` unless `plan` is a recursive CTE, possibly under projections.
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
