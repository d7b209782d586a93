//! Plans DISTINCT ON, which keeps the first row for each value of some keys.
//!
//! The first row overall is also the first on its own shard, so each shard can drop its other rows
//! before the gateway decides. For example, to find the latest order of each user, each shard sends
//! its own latest order of each user, and the gateway keeps the latest of those.
//!
//! The parent module defines *fragment*, *gather*, `needed` and `required`.

use super::{Fragment, Planner};
use crate::executor::PhysicalPlan;
use crate::plan::{ColumnId, ColumnSet, LogicalOp, LogicalPlan, SortKey};
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

impl Planner<'_> {
    pub(super) fn plan_distinct_on(
        &mut self,
        input: &LogicalPlan,
        keys: &[ColumnId],
        needed: &ColumnSet,
    ) -> SqlResult<Fragment> {
        let mut required = needed.clone();
        keys.iter().for_each(|id| required.insert(*id));
        // ORDER BY defines which row is first, so the sort is repeated wherever rows are dropped.
        let (input, order) = match &input.operation {
            LogicalOp::Sort(inner, order) => (&**inner, &**order),
            _ => (input, &[][..]),
        };
        order.iter().for_each(|key| required.insert(key.column));
        let mut fragment = self.plan_node(input, &required)?;
        if !fragment.is_single_node() {
            fragment = self.add_distinct_on(fragment, keys, order)?;
            fragment = self.gather(fragment, &required);
        }
        self.add_distinct_on(fragment, keys, order)
    }

    fn add_distinct_on(
        &self,
        mut fragment: Fragment,
        keys: &[ColumnId],
        order: &[SortKey],
    ) -> SqlResult<Fragment> {
        if !order.is_empty() {
            fragment = self.add_sort(fragment, order, /* limit */ None)?;
        }
        let positions: Option<Vec<usize>> =
            keys.iter().map(|id| fragment.position_of(*id)).collect();
        let Some(positions) = positions else {
            let message = "DISTINCT ON column not found in subplan output";
            return Err(SqlError::new(SqlState::InternalError, message));
        };
        fragment.explain =
            self.explain_node(|| "Unique (DISTINCT ON)".into(), vec![fragment.explain]);
        fragment.physical_plan = PhysicalPlan::DistinctOn(fragment.physical_plan.into(), positions);
        Ok(fragment)
    }
}
