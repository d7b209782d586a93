//! Plans window functions.
//!
//! A window function needs all rows of a window partition on one node. That already holds on the
//! shards if every call's PARTITION BY includes the shard key, as for
//! `rank() OVER (PARTITION BY user_id ORDER BY total)` on a table sharded by `user_id`. Otherwise
//! the rows are gathered at the gateway. The parent module defines *fragment* and *gather*.

use super::{Fragment, Planner};
use crate::executor::{PhysicalAggregate, PhysicalPlan, PhysicalWindow};
use crate::plan::{ColumnSet, Expr, LogicalPlan, WindowCall};
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_value::SqlResult;

impl Planner<'_> {
    pub(super) fn plan_window(
        &mut self,
        plan: &LogicalPlan,
        input: &LogicalPlan,
        calls: &[WindowCall],
        needed: &ColumnSet,
    ) -> SqlResult<Fragment> {
        let exprs = || calls.iter().flat_map(WindowCall::exprs);
        let required = Self::required_columns(needed, exprs());
        let mut fragment = self.plan_node(input, &required)?;
        let is_colocated = calls.iter().all(|call| {
            fragment.is_partitioned_by(&|id| call.partition_by.contains(&Expr::Column(id)))
        });
        let has_whole_partitions = fragment.is_single_node() || is_colocated;
        let runs_in_place =
            has_whole_partitions && exprs().all(|expr| self.can_evaluate_at(expr, &fragment));
        if !runs_in_place {
            fragment = self.gather(fragment, &required);
        }
        let mut windows = Vec::with_capacity(calls.len());
        for call in calls {
            windows.push(self.compile_window(call, &mut fragment)?);
        }
        // The operator appends one column per call to those of its input.
        fragment.columns.extend(&plan.columns[input.columns.len()..]);
        let pushdown_note = if is_colocated && runs_in_place {
            " (pushed down: partitioned by the shard key)"
        } else {
            ""
        };
        let child = core::mem::take(&mut fragment.explain);
        fragment.explain = self.explain_node(|| format!("WindowAgg{pushdown_note}"), vec![child]);
        fragment.physical_plan = PhysicalPlan::Window(fragment.physical_plan.into(), windows);
        Ok(fragment)
    }

    fn compile_window(
        &mut self,
        call: &WindowCall,
        input: &mut Fragment,
    ) -> SqlResult<PhysicalWindow> {
        let args = self.compile_all_for_fragment(&call.args, input)?;
        let partition_by = self.compile_all_for_fragment(&call.partition_by, input)?;
        let order_by = self.compile_order_keys(&call.order_by, input)?;
        let filter = call
            .filter
            .as_ref()
            .map(|filter| self.compile_for_fragment(filter, input))
            .transpose()?;
        let aggregate = call.aggregate.map(|aggregate| PhysicalAggregate {
            function: aggregate.function,
            argument: args.first().cloned(),
            order_by: Vec::new(),
            second_argument: args.get(1).cloned(),
            distinct: aggregate.distinct,
            filter,
        });
        Ok(PhysicalWindow {
            function: call.function,
            args,
            aggregate,
            partition_by,
            order_by,
            frame: call.frame.clone(),
        })
    }
}
