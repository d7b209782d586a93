//! Eager aggregation (Yan and Larson, 1995): `SET eager_aggregate = on`.
//!
//! If all aggregates read one join input, that input is partially aggregated by its join and
//! grouping columns before the join. If a partial state joins with two rows, the final aggregation
//! merges it twice, just as it would have counted each of the original rows twice.

use super::cost::DEFAULT_ROWS_PER_VALUE;
use super::{Fragment, Location, Planner};
use crate::executor::AggregateMode;
use crate::plan::{
    Aggregate, Aggregation, ColumnId, ColumnSet, Expr, LogicalOp, LogicalPlan, PlanExpr,
};
use alloc::vec::Vec;
use shardlab_sql_value::SqlResult;

fn as_column(expr: &PlanExpr) -> Option<ColumnId> {
    if let Expr::Column(id) = expr { Some(*id) } else { None }
}

/// Arguments must be plain columns: an expression could fail on a row that the join discards.
fn can_preaggregate(aggregation: &Aggregation, source: &LogicalPlan) -> bool {
    let is_source_column =
        |it: &PlanExpr| as_column(it).is_some_and(|id| source.columns.contains(&id));
    aggregation.calls.iter().all(|call| {
        let is_simple_call =
            !call.distinct && call.filter.is_none() && call.function != Aggregate::First;
        is_simple_call
            && call.function.is_decomposable()
            && call.argument.as_ref().is_none_or(is_source_column)
    })
}

impl Planner<'_> {
    /// Plans the join so that it delivers the grouping keys and partial aggregate states to the
    /// gateway (the coordinating node). Returns `None` if no join input qualifies.
    pub(super) fn plan_eager_aggregate(
        &mut self,
        aggregation: &Aggregation,
        required: &ColumnSet,
    ) -> SqlResult<Option<Fragment>> {
        let LogicalOp::InnerJoin(inputs, on) = &aggregation.input.operation else {
            return Ok(None);
        };
        let mut output_columns: Vec<ColumnId> =
            aggregation.keys.iter().filter_map(as_column).collect();
        let compares_two_columns = |condition: &PlanExpr| matches!(condition, Expr::Compare(_, operands) if as_column(&operands.0).and(as_column(&operands.1)).is_some());
        let join_and_group_columns =
            Self::required_columns(&ColumnSet::from_columns(&output_columns), on);
        let is_candidate = |source: &LogicalPlan| {
            join_and_group_columns.contains_any(&source.columns)
                && can_preaggregate(aggregation, source)
        };
        if output_columns.len() < aggregation.keys.len()
            || !on.iter().all(compares_two_columns)
            || !inputs.iter().any(is_candidate)
        {
            return Ok(None);
        }
        // Each source pairs a one-bit mask that identifies the join input with its physical plan.
        let mut sources = self.plan_join_inputs(inputs, &Self::required_columns(required, on))?;
        let largest_candidate = (0..inputs.len())
            .max_by_key(|pos| (is_candidate(&inputs[*pos]), sources[*pos].1.estimated_rows));
        let (input_bit, source) = sources.remove(largest_candidate.unwrap_or(0));
        let mut partial_columns = source.columns.clone();
        partial_columns.retain(|id| join_and_group_columns.contains(*id));
        let keys: Vec<PlanExpr> = partial_columns.iter().map(|id| Expr::Column(*id)).collect();
        let label = "Partial HashAggregate (eager, below the join)".into();
        let mut partial =
            self.add_aggregate(source, &keys, &aggregation.calls, AggregateMode::Partial, label)?;
        if let Location::Shards(_, Some(partitioning)) = &mut partial.location {
            partitioning.retain_columns(&|id| partial_columns.contains(&id));
        }
        // Allocate fresh column IDs for the partial states.
        let first_state_id = self.column_info.len() as ColumnId;
        for id in first_state_id..first_state_id + aggregation.state_width() as ColumnId {
            partial_columns.push(id);
            output_columns.push(id);
        }
        sources.push((
            input_bit,
            Fragment {
                // Each group is assumed to collapse the default number of rows per distinct key.
                columns: partial_columns,
                estimated_rows: (partial.estimated_rows / DEFAULT_ROWS_PER_VALUE).max(1),
                ..partial
            },
        ));
        let output_column_set = ColumnSet::from_columns(&output_columns);
        let max_output_rows = u64::MAX;
        let joined =
            self.join_greedily(sources, inputs, on, &output_column_set, max_output_rows)?;
        Ok(Some(self.gather(Self::project_columns(joined, &output_columns), &output_column_set)))
    }
}
