//! Distributed aggregation: shard-local if the keys cover the shard key, otherwise partial on
//! shards and final at the gateway.

use super::cost::DEFAULT_ROWS_PER_VALUE;
use super::{Fragment, Location, Planner};
use crate::error::SqlResult;
use crate::executor::{
    self, AggregateMode, ColumnSlot, PhysicalAggregate, PhysicalExpr, PhysicalPlan,
};
use crate::plan::{
    Aggregate, AggregateCall, Aggregation, ColumnSet, Expr, LogicalOp, LogicalPlan, PlanExpr,
    SortKey, format_expr,
};
use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

fn call_exprs(call: &AggregateCall) -> impl Iterator<Item = &PlanExpr> {
    call.argument.iter().chain(&call.separator).chain(&call.filter)
}

fn row_id_column(plan: &LogicalPlan) -> Option<u32> {
    match &plan.operation {
        LogicalOp::Scan(_) => plan.columns.last().copied(),
        LogicalOp::Filter(input, _) => row_id_column(input),
        _ => None,
    }
}

impl Planner<'_> {
    pub(super) fn group(&mut self, plan: &LogicalPlan, group: &Aggregation) -> SqlResult<Fragment> {
        let exprs = || group.keys.iter().chain(group.calls.iter().flat_map(call_exprs));
        let mut required = Self::required_columns(&ColumnSet::default(), exprs());
        // `string_agg` concatenates in insertion order.
        let has_string_agg = group.calls.iter().any(|it| it.function == Aggregate::StringAgg);
        let row_id = if has_string_agg { row_id_column(&group.input) } else { None };
        row_id.into_iter().for_each(|id| required.insert(id));
        let keys: Vec<String> =
            group.keys.iter().map(|it| format_expr(it, self.column_info)).collect();
        let by = if keys.is_empty() { String::new() } else { format!(" by {}", keys.join(", ")) };
        if self.rewrites.eager_aggregate
            && self.outer_scopes.is_empty()
            && let Some(partial) = self.plan_eager_aggregate(group, &required)?
        {
            let rows = if group.keys.is_empty() { 1 } else { partial.rows };
            return Ok(self.final_aggregate(plan, group, Fragment { rows, ..partial }, &by));
        }
        let is_decomposable =
            group.calls.iter().all(|it| it.function.is_decomposable() && !it.distinct);
        // With partial aggregation, a join on shards sends at most one row per group and shard.
        let mut max_output_rows = if is_decomposable { self.shards as u64 } else { u64::MAX };
        for key in &group.keys {
            let values = if let Expr::Column(id) = key {
                self.estimate_distinct(*id, u64::MAX)
            } else {
                u64::MAX
            };
            max_output_rows = max_output_rows.saturating_mul(values);
        }
        let mut input = match &group.input.operation {
            LogicalOp::InnerJoin(inputs, on) => {
                self.plan_inner_join(inputs, on, &required, max_output_rows)
            }
            LogicalOp::OuterJoin(outer) => self.outer(outer, &required, max_output_rows),
            _ => self.plan_node(&group.input, &required),
        }?;
        if !exprs().all(|it| self.can_evaluate_at(it, &input)) {
            input = self.gather(input, &required);
        }
        let rows = if group.keys.is_empty() { 1 } else { (input.rows / DEFAULT_ROWS_PER_VALUE).max(1) };
        let is_key = |id| group.keys.contains(&Expr::Column(id));
        let is_colocated = input.is_partitioned_by(&is_key);
        if !input.is_single_node() && !is_colocated && !is_decomposable {
            // Not decomposable: gather the input, deduplicated first if the aggregates allow it.
            let ignores_duplicates = |it: &AggregateCall| {
                it.distinct && !has_string_agg
                    || matches!(it.function, Aggregate::Min | Aggregate::Max)
            };
            if group.calls.iter().all(ignores_duplicates) {
                let retained: Vec<u32> =
                    input.columns.iter().copied().filter(|it| required.contains(*it)).collect();
                input = self.add_distinct(Self::project_columns(input, &retained));
            }
            input = self.gather(input, &required);
            if let Some(column) = row_id {
                let key = SortKey { column, descending: false, nulls_first: false };
                input = self.add_sort(input, &[key], None)?;
            }
        }
        if input.is_single_node() || is_colocated {
            let text = if is_colocated && !input.is_single_node() {
                format!("HashAggregate{by} (pushed down: grouped by the shard key)")
            } else {
                format!("HashAggregate{by}")
            };
            let mut fragment =
                self.add_aggregate(input, &group.keys, &group.calls, AggregateMode::Single, text)?;
            if let Location::Shards(_, Some(by)) = &mut fragment.location {
                by.retain_columns(&is_key);
            }
            return Ok(Fragment { columns: plan.columns.clone(), rows, ..fragment });
        }
        // Placeholder column IDs suffice: the final aggregate reads by position.
        let mut partial = self.add_aggregate(
            input,
            &group.keys,
            &group.calls,
            AggregateMode::PartialBlock,
            format!("Partial HashAggregate{by}"),
        )?;
        let width = group.keys.len() + group.state_width();
        partial.columns = (0..width as u32).collect();
        partial.rows = rows.saturating_mul(self.shards as u64).min(partial.rows);
        let all = ColumnSet::from_columns(&partial.columns);
        let partial = self.gather(partial, &all);
        Ok(self.final_aggregate(plan, group, Fragment { rows, ..partial }, &by))
    }

    fn final_aggregate(
        &self,
        plan: &LogicalPlan,
        group: &Aggregation,
        partial: Fragment,
        by: &str,
    ) -> Fragment {
        let keys: Vec<PhysicalExpr> =
            (0..group.keys.len()).map(|pos| Expr::Column(ColumnSlot::Local(pos))).collect();
        let call = |it: &AggregateCall| PhysicalAggregate {
            function: it.function,
            argument: None,
            separator: None,
            distinct: false,
            filter: None,
        };
        let calls = group.calls.iter().map(call).collect();
        let last = executor::HashAggregate {
            input: partial.step,
            keys,
            calls,
            mode: AggregateMode::Final,
        };
        let explain = self.explain_node(
            || format!("Finalize HashAggregate{by}"),
            vec![partial.explain],
        );
        Fragment {
            step: PhysicalPlan::Aggregate(last.into()),
            columns: plan.columns.clone(),
            explain,
            ..partial
        }
    }

    pub(super) fn add_aggregate(
        &mut self,
        mut input: Fragment,
        by: &[PlanExpr],
        aggregates: &[AggregateCall],
        phase: AggregateMode,
        text: String,
    ) -> SqlResult<Fragment> {
        let mut keys = Vec::with_capacity(by.len());
        for key in by {
            keys.push(self.compile_for(key, &mut input)?);
        }
        let mut calls = Vec::with_capacity(aggregates.len());
        for call in aggregates {
            let mut compile = |expr: &Option<PlanExpr>| {
                expr.as_ref().map(|it| self.compile_for(it, &mut input)).transpose()
            };
            calls.push(PhysicalAggregate {
                function: call.function,
                argument: compile(&call.argument)?,
                separator: compile(&call.separator)?,
                distinct: call.distinct,
                filter: compile(&call.filter)?,
            });
        }
        let explain = self.explain_node(|| text, vec![core::mem::take(&mut input.explain)]);
        let step = PhysicalPlan::Aggregate(
            executor::HashAggregate { input: input.step, keys, calls, mode: phase }.into(),
        );
        Ok(Fragment { step, explain, ..input })
    }
}
