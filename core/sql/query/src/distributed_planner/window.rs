//! Window functions run on the shards if each window partition is on a single shard, and
//! otherwise at the gateway (the coordinator). A `Fragment` is a physical subplan together with the
//! location of its output.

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
        needed_by_parent: &ColumnSet,
    ) -> SqlResult<Fragment> {
        let required =
            Self::required_columns(needed_by_parent, calls.iter().flat_map(WindowCall::exprs));
        let mut fragment = self.plan_node(input, &required)?;
        let is_colocated = calls.iter().all(|call| {
            fragment.is_partitioned_by(&|id| call.partition_by.contains(&Expr::Column(id)))
        });
        let is_evaluable_in_place =
            calls.iter().flat_map(WindowCall::exprs).all(|it| self.can_evaluate_at(it, &fragment));
        if !fragment.is_single_node() && !is_colocated || !is_evaluable_in_place {
            fragment = self.gather(fragment, &required);
        }
        let mut windows = Vec::with_capacity(calls.len());
        for call in calls {
            let mut args = Vec::with_capacity(call.args.len());
            for expr in &call.args {
                args.push(self.compile_for_fragment(expr, &mut fragment)?);
            }
            let mut partition_by = Vec::with_capacity(call.partition_by.len());
            for expr in &call.partition_by {
                partition_by.push(self.compile_for_fragment(expr, &mut fragment)?);
            }
            let mut order_by = Vec::with_capacity(call.order_by.len());
            for (expr, descending, nulls_first) in &call.order_by {
                order_by.push((
                    self.compile_for_fragment(expr, &mut fragment)?,
                    *descending,
                    *nulls_first,
                ));
            }
            let filter = call.filter.as_ref();
            let filter =
                filter.map(|it| self.compile_for_fragment(it, &mut fragment)).transpose()?;
            let aggregate = call.aggregate.map(|(function, distinct)| PhysicalAggregate {
                function,
                argument: args.first().cloned(),
                order_by: Vec::new(),
                second_argument: args.get(1).cloned(),
                distinct,
                filter,
            });
            windows.push(PhysicalWindow {
                function: call.function,
                args,
                aggregate,
                partition_by,
                order_by,
                frame: call.frame.clone(),
            });
        }
        let added_column_count = plan.columns.len() - input.columns.len();
        fragment.columns.extend(&plan.columns[plan.columns.len() - added_column_count..]);
        let pushdown_note =
            if is_colocated { " (pushed down: partitioned by the shard key)" } else { "" };
        let child = core::mem::take(&mut fragment.explain);
        fragment.explain = self.explain_node(|| format!("WindowAgg{pushdown_note}"), vec![child]);
        fragment.physical_plan = PhysicalPlan::Window(fragment.physical_plan.into(), windows);
        Ok(fragment)
    }
}
