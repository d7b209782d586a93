//! Distributed aggregation: shard-local if the GROUP BY keys cover the shard key, otherwise partial
//! on shards and final at the gateway. Aggregates that are not *decomposable* into those two phases
//! run entirely at the gateway.
//!
//! The gateway is the coordinator, to which `gather` sends rows. A `Fragment` is a physical subplan
//! together with the location of its output.

use super::cost::DEFAULT_ROWS_PER_VALUE;
use super::{Fragment, Location, Planner};
use crate::executor::{
    self, AggregateMode, ColumnSlot, PhysicalAggregate, PhysicalExpr, PhysicalPlan,
};
use crate::plan::{
    Aggregate, AggregateCall, Aggregation, ColumnSet, Expr, LogicalOp, LogicalPlan, PlanExpr,
    SortKey, format_expr,
};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_value::SqlResult;

/// If `plan` is a scan, possibly under filters, its last column, which is the hidden row ID.
fn row_id_column(plan: &LogicalPlan) -> Option<u32> {
    match &plan.operation {
        LogicalOp::Scan(_) => plan.columns.last().copied(),
        LogicalOp::Filter(input, _) => row_id_column(input),
        _ => None,
    }
}

impl Planner<'_> {
    pub(super) fn plan_aggregate(
        &mut self,
        plan: &LogicalPlan,
        aggregation: &Aggregation,
    ) -> SqlResult<Fragment> {
        let exprs = || {
            aggregation.keys.iter().chain(aggregation.calls.iter().flat_map(AggregateCall::exprs))
        };
        let mut required = Self::required_columns(&ColumnSet::default(), exprs());
        // Buffered aggregates default to insertion order. Gathering from several shards loses
        // that order, so keep the row ID to sort by.
        let needs_order = aggregation.calls.iter().any(|it| it.function.is_buffered());
        let row_id = if needs_order { row_id_column(&aggregation.input) } else { None };
        row_id.into_iter().for_each(|id| required.insert(id));
        let keys: Vec<String> =
            aggregation.keys.iter().map(|it| format_expr(it, self.column_info)).collect();
        let group_by_label =
            if keys.is_empty() { String::new() } else { format!(" by {}", keys.join(", ")) };
        // Eager aggregation pushes a partial aggregate below a join. It is not tried within a
        // correlated subquery, which is when `outer_scopes` is non-empty.
        if self.rewrites.eager_aggregate
            && self.outer_scopes.is_empty()
            && let Some(partial) = self.plan_eager_aggregate(aggregation, &required)?
        {
            let estimated_rows =
                if aggregation.keys.is_empty() { 1 } else { partial.estimated_rows };
            return Ok(self.final_aggregate(
                plan,
                aggregation,
                Fragment { estimated_rows, ..partial },
                &group_by_label,
            ));
        }
        let is_decomposable =
            aggregation.calls.iter().all(|it| it.function.is_decomposable() && !it.distinct);
        // The join planner needs a bound on the rows that will be sent to the gateway. With partial
        // aggregation, that is shards × groups, where the number of groups is at most the product
        // of the keys' distinct values. `u64::MAX` means unbounded.
        let mut max_gathered_rows =
            if is_decomposable { self.shard_count as u64 } else { u64::MAX };
        for key in &aggregation.keys {
            let distinct_values = if let Expr::Column(id) = key {
                self.estimate_distinct(*id, /* input rows */ u64::MAX)
            } else {
                u64::MAX
            };
            max_gathered_rows = max_gathered_rows.saturating_mul(distinct_values);
        }
        let mut input = match &aggregation.input.operation {
            LogicalOp::InnerJoin(inputs, on) => {
                self.plan_inner_join(inputs, on, &required, max_gathered_rows)
            }
            LogicalOp::OuterJoin(outer) => {
                self.plan_outer_join(outer, &required, max_gathered_rows)
            }
            _ => self.plan_node(&aggregation.input, &required),
        }?;
        if !exprs().all(|it| self.can_evaluate_at(it, &input)) {
            input = self.gather(input, &required);
        }
        let estimated_rows = if aggregation.keys.is_empty() {
            1
        } else {
            (input.estimated_rows / DEFAULT_ROWS_PER_VALUE).max(1)
        };
        let is_key = |id| aggregation.keys.contains(&Expr::Column(id));
        let groups_are_shard_local = input.is_partitioned_by(&is_key);
        if !input.is_single_node() && !groups_are_shard_local && !is_decomposable {
            // Not decomposable: gather the input, deduplicated first if the aggregates allow it.
            let ignores_duplicates = |call: &AggregateCall| {
                call.distinct && !needs_order
                    || matches!(call.function, Aggregate::Min | Aggregate::Max)
            };
            if aggregation.calls.iter().all(ignores_duplicates) {
                let retained: Vec<u32> =
                    input.columns.iter().copied().filter(|it| required.contains(*it)).collect();
                input = self.add_distinct(Self::project_columns(input, &retained));
            }
            input = self.gather(input, &required);
            if let Some(column) = row_id {
                let key = SortKey { column, descending: false, nulls_first: false };
                input = self.add_sort(input, &[key], /* limit */ None)?;
            }
        }
        if input.is_single_node() || groups_are_shard_local {
            let label = if groups_are_shard_local && !input.is_single_node() {
                format!("HashAggregate{group_by_label} (pushed down: grouped by the shard key)")
            } else {
                format!("HashAggregate{group_by_label}")
            };
            let mut fragment = self.add_aggregate(
                input,
                &aggregation.keys,
                &aggregation.calls,
                AggregateMode::Single,
                label,
            )?;
            // The output remains partitioned only by columns that are grouping keys.
            if let Location::Shards(_, Some(partitioning)) = &mut fragment.location {
                partitioning.retain_columns(&is_key);
            }
            return Ok(Fragment { columns: plan.columns.clone(), estimated_rows, ..fragment });
        }
        // `PartialBlock` computes partial aggregate states, which each shard sends in one batch.
        let mut partial = self.add_aggregate(
            input,
            &aggregation.keys,
            &aggregation.calls,
            AggregateMode::PartialBlock,
            format!("Partial HashAggregate{group_by_label}"),
        )?;
        let width = aggregation.keys.len() + aggregation.state_width();
        // Placeholder column IDs suffice: the final aggregate reads by position.
        partial.columns = (0..width as u32).collect();
        partial.estimated_rows =
            estimated_rows.saturating_mul(self.shard_count as u64).min(partial.estimated_rows);
        let all_columns = ColumnSet::from_columns(&partial.columns);
        let partial = self.gather(partial, &all_columns);
        Ok(self.final_aggregate(
            plan,
            aggregation,
            Fragment { estimated_rows, ..partial },
            &group_by_label,
        ))
    }

    fn final_aggregate(
        &self,
        plan: &LogicalPlan,
        aggregation: &Aggregation,
        partial: Fragment,
        group_by_label: &str,
    ) -> Fragment {
        let keys: Vec<PhysicalExpr> =
            (0..aggregation.keys.len()).map(|pos| Expr::Column(ColumnSlot::Local(pos))).collect();
        let to_merge_call = |logical: &AggregateCall| PhysicalAggregate {
            function: logical.function,
            argument: None,
            order_by: Vec::new(),
            second_argument: None,
            distinct: false,
            filter: None,
        };
        let calls = aggregation.calls.iter().map(to_merge_call).collect();
        let aggregate = executor::HashAggregate {
            input: partial.physical_plan,
            keys,
            calls,
            mode: AggregateMode::Final,
        };
        let explain = self.explain_node(
            || format!("Finalize HashAggregate{group_by_label}"),
            vec![partial.explain],
        );
        Fragment {
            physical_plan: PhysicalPlan::Aggregate(aggregate.into()),
            columns: plan.columns.clone(),
            explain,
            ..partial
        }
    }

    pub(super) fn add_aggregate(
        &mut self,
        mut input: Fragment,
        group_keys: &[PlanExpr],
        aggregates: &[AggregateCall],
        mode: AggregateMode,
        label: String,
    ) -> SqlResult<Fragment> {
        let mut keys = Vec::with_capacity(group_keys.len());
        for key in group_keys {
            keys.push(self.compile_for_fragment(key, &mut input)?);
        }
        let mut calls = Vec::with_capacity(aggregates.len());
        for call in aggregates {
            let mut order_by = Vec::new();
            for (key, descending, nulls_first) in &call.order_by {
                order_by.push((
                    self.compile_for_fragment(key, &mut input)?,
                    *descending,
                    *nulls_first,
                ));
            }
            let mut compile = |expr: &Option<PlanExpr>| {
                expr.as_ref().map(|it| self.compile_for_fragment(it, &mut input)).transpose()
            };
            calls.push(PhysicalAggregate {
                function: call.function,
                argument: compile(&call.argument)?,
                order_by,
                second_argument: compile(&call.second_argument)?,
                distinct: call.distinct,
                filter: compile(&call.filter)?,
            });
        }
        let explain = self.explain_node(|| label, vec![core::mem::take(&mut input.explain)]);
        let physical_plan = PhysicalPlan::Aggregate(
            executor::HashAggregate { input: input.physical_plan, keys, calls, mode }.into(),
        );
        Ok(Fragment { physical_plan, explain, ..input })
    }
}
