//! Plans GROUP BY and aggregates, so that as few rows as possible leave the shards.
//!
//! The rows of one group may be spread over several shards. The planner takes the first of three
//! strategies that applies:
//!
//! 1. **On the shards.** If the grouping keys include the shard key, each group is on one shard,
//!    which computes its final result.
//! 2. **In two phases.** If every aggregate is *decomposable*, each shard sends one partial state
//!    per group, and the gateway merges them. For `avg(x)`, the state is a count and a sum: the
//!    states (2, 10) and (3, 20) give the average 30 / 5.
//! 3. **At the gateway.** Otherwise, as for `count(DISTINCT x)` or `array_agg(x)`, the shards send
//!    their input rows.
//!
//! Over a join, the optional rewrite in `eager_aggregate` is tried before any of these.
//!
//! The parent module defines *fragment* and *gather*.

use super::cost::{DEFAULT_ROWS_PER_VALUE, NO_ROW_CAP};
use super::{Fragment, Location, Planner};
use crate::executor::{
    self, AggregateMode, ColumnSlot, PhysicalAggregate, PhysicalExpr, PhysicalPlan,
};
use crate::optimizer::{is_volatile, treats_equals_alike};
use crate::plan::{
    Aggregate, AggregateCall, Aggregation, ColumnId, ColumnSet, Expr, LogicalOp, LogicalPlan,
    PlanExpr, SortKey, format_expr,
};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_value::SqlResult;

/// If `plan` is a scan, possibly under filters, its last column, which is the hidden row ID.
fn row_id_column(plan: &LogicalPlan) -> Option<ColumnId> {
    match &plan.operation {
        LogicalOp::Scan(_) => plan.columns.last().copied(),
        LogicalOp::Filter(input, _) => row_id_column(input),
        _ => None,
    }
}

/// Whether the aggregates can be computed in two phases. With DISTINCT they cannot, because two
/// shards may have seen the same value.
fn is_decomposable(aggregation: &Aggregation) -> bool {
    aggregation.calls.iter().all(|call| call.function.is_decomposable() && !call.distinct)
}

fn depends_on_input_order(aggregation: &Aggregation) -> bool {
    aggregation.calls.iter().any(|call| call.function.is_buffered())
}

fn estimate_groups(aggregation: &Aggregation, input_rows: u64) -> u64 {
    if aggregation.keys.is_empty() { 1 } else { (input_rows / DEFAULT_ROWS_PER_VALUE).max(1) }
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
        // Without an ORDER BY of its own, an aggregate such as `array_agg` takes its input in
        // insertion order. Gathering from several shards loses that order, so keep the row ID to
        // sort by.
        let needs_order = depends_on_input_order(aggregation);
        let row_id = if needs_order { row_id_column(&aggregation.input) } else { None };
        if let Some(id) = row_id {
            required.insert(id);
        }
        let group_by_label = self.group_by_label(aggregation);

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

        let mut input = self.plan_aggregate_input(aggregation, &required)?;
        if !exprs().all(|expr| self.can_evaluate_at(expr, &input)) {
            input = self.gather(input, &required);
        }
        let estimated_rows = estimate_groups(aggregation, input.estimated_rows);
        let is_key = |id| aggregation.keys.contains(&Expr::Column(id));
        let groups_are_shard_local = input.is_partitioned_by(&is_key);
        if !input.is_single_node() && !groups_are_shard_local && !is_decomposable(aggregation) {
            input = self.gather_aggregate_input(input, aggregation, &required, row_id)?;
        }

        // One phase suffices once each group is on a single node.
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

        // Otherwise each shard sends its partial states, and the gateway merges them.
        let mut partial = self.add_aggregate(
            input,
            &aggregation.keys,
            &aggregation.calls,
            AggregateMode::PartialBlock,
            format!("Partial HashAggregate{group_by_label}"),
        )?;
        let width = aggregation.keys.len() + aggregation.state_width();
        // Placeholder column IDs suffice: the final aggregate reads by position.
        partial.columns = (0..width as ColumnId).collect();
        // Each shard may send a state for every group, but no more states than it has input rows.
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

    /// The ending of the operator's line in EXPLAIN, such as ` by city, age`.
    fn group_by_label(&self, aggregation: &Aggregation) -> String {
        let keys: Vec<String> =
            aggregation.keys.iter().map(|key| format_expr(key, self.column_info)).collect();
        if keys.is_empty() { String::new() } else { format!(" by {}", keys.join(", ")) }
    }

    /// Plans the input. A join is told that partial aggregation will shrink its output, since that
    /// makes joining on the shards cheaper.
    fn plan_aggregate_input(
        &mut self,
        aggregation: &Aggregation,
        required: &ColumnSet,
    ) -> SqlResult<Fragment> {
        let max_gathered_rows = self.max_partial_states(aggregation);
        match &aggregation.input.operation {
            LogicalOp::InnerJoin(inputs, on) => {
                self.plan_inner_join(inputs, on, required, max_gathered_rows)
            }
            LogicalOp::OuterJoin(outer) => self.plan_outer_join(outer, required, max_gathered_rows),
            _ => self.plan_node(&aggregation.input, required),
        }
    }

    /// Bounds the rows that the shards send: one for each shard and group, where the number of
    /// groups is at most the product of the keys' numbers of distinct values.
    fn max_partial_states(&self, aggregation: &Aggregation) -> u64 {
        if !is_decomposable(aggregation) {
            return NO_ROW_CAP;
        }
        let distinct_values = aggregation.keys.iter().map(|key| match key {
            Expr::Column(id) => self.estimate_distinct(*id, NO_ROW_CAP),
            _ => NO_ROW_CAP,
        });
        distinct_values.fold(self.shard_count as u64, u64::saturating_mul)
    }

    /// Brings the input of aggregates that are not decomposable to the gateway. With `row_id`, the
    /// rows are then put back into insertion order.
    fn gather_aggregate_input(
        &mut self,
        mut input: Fragment,
        aggregation: &Aggregation,
        required: &ColumnSet,
        row_id: Option<ColumnId>,
    ) -> SqlResult<Fragment> {
        // If duplicates cannot affect any result, each shard drops its own before sending. That
        // holds for `min` and `max`, and for DISTINCT unless the input's order must be restored.
        let needs_order = depends_on_input_order(aggregation);
        let ignores_duplicates = |call: &AggregateCall| {
            (call.distinct && !needs_order)
                || matches!(call.function, Aggregate::Min | Aggregate::Max)
        };
        // The rows are compared before the keys and arguments are evaluated, so those must agree on
        // equal rows. `n::text` tells 1.0 from 1.00, and `random()` differs even on identical rows.
        let call_exprs = aggregation.calls.iter().flat_map(AggregateCall::exprs);
        let equal_rows_are_duplicates = aggregation.keys.iter().chain(call_exprs).all(|expr| {
            !is_volatile(expr) && treats_equals_alike(expr, &input.columns, self.column_info)
        });
        if equal_rows_are_duplicates && aggregation.calls.iter().all(ignores_duplicates) {
            let retained: Vec<ColumnId> =
                input.columns.iter().copied().filter(|id| required.contains(*id)).collect();
            input = self.add_distinct(self.project_columns(input, &retained));
        }
        let input = self.gather(input, required);
        let Some(column) = row_id else { return Ok(input) };
        let key = SortKey { column, descending: false, nulls_first: false };
        self.add_sort(input, &[key], /* limit */ None)
    }

    /// Adds the phase that merges partial states. Each row of `partial` holds the grouping keys,
    /// followed by the states.
    fn final_aggregate(
        &self,
        plan: &LogicalPlan,
        aggregation: &Aggregation,
        partial: Fragment,
        group_by_label: &str,
    ) -> Fragment {
        let keys: Vec<PhysicalExpr> = (0..aggregation.keys.len())
            .map(|position| Expr::Column(ColumnSlot::Local(position)))
            .collect();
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

    /// Adds an aggregation at the input's location. The caller must update the fragment's columns
    /// and row estimate.
    pub(super) fn add_aggregate(
        &mut self,
        mut input: Fragment,
        group_keys: &[PlanExpr],
        aggregates: &[AggregateCall],
        mode: AggregateMode,
        label: String,
    ) -> SqlResult<Fragment> {
        let keys = self.compile_all_for_fragment(group_keys, &mut input)?;
        let mut calls = Vec::with_capacity(aggregates.len());
        for call in aggregates {
            let order_by = self.compile_order_keys(&call.order_by, &mut input)?;
            let mut compile = |expr: &Option<PlanExpr>| {
                expr.as_ref().map(|expr| self.compile_for_fragment(expr, &mut input)).transpose()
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
