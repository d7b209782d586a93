//! Eager aggregation (Yan and Larson, 1995), enabled by `SET eager_aggregate = on`.
//!
//! A join that is followed by GROUP BY may move many rows only to collapse them afterwards. If all
//! aggregates read one join input, that input can be partially aggregated before the join, grouped
//! by the columns that the join and the GROUP BY use.
//!
//! For example, to sum `orders.total` by `customers.region`, each shard first sums its orders by
//! customer. The join then moves one row per customer and shard, instead of one per order.
//!
//! The result is the same even if a partial state joins with two rows. The final aggregation then
//! merges it twice, just as it would have counted each of the original rows twice.

use super::cost::{DEFAULT_ROWS_PER_VALUE, NO_ROW_CAP};
use super::join_order::JoinInput;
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

fn compares_two_columns(condition: &PlanExpr) -> bool {
    let Expr::Compare(_, operands) = condition else { return false };
    matches!(**operands, (Expr::Column(_), Expr::Column(_)))
}

/// Whether all aggregates can be computed partially from `source` alone. Their arguments must be
/// plain columns, because an expression could fail on a row that the join discards.
fn can_preaggregate(aggregation: &Aggregation, source: &LogicalPlan) -> bool {
    let is_source_column =
        |expr: &PlanExpr| as_column(expr).is_some_and(|id| source.columns.contains(&id));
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
    /// gateway. Returns `None` if no join input qualifies.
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
        let join_and_group_columns =
            Self::required_columns(&ColumnSet::from_columns(&output_columns), on);
        // An input needs a column to group by. An aggregate without keys returns a row even for an
        // empty input, and the join would treat that row as a match.
        let is_candidate = |source: &LogicalPlan| {
            join_and_group_columns.contains_any(&source.columns)
                && can_preaggregate(aggregation, source)
        };
        // Grouping merges values that are equal but distinguishable, such as 1.0 and 1.00. A key or
        // a condition with an expression might tell them apart, so only bare columns are allowed.
        let groups_by_columns = output_columns.len() == aggregation.keys.len();
        if !groups_by_columns
            || !on.iter().all(compares_two_columns)
            || !inputs.iter().any(is_candidate)
        {
            return Ok(None);
        }

        // Aggregate the largest input that qualifies, since it has the most to gain.
        let mut planned = self.plan_join_inputs(inputs, &Self::required_columns(required, on))?;
        let largest_candidate = (0..inputs.len())
            .filter(|index| is_candidate(&inputs[*index]))
            .max_by_key(|index| planned[*index].fragment.estimated_rows);
        let JoinInput { bit, fragment: source } = planned.remove(largest_candidate.unwrap_or(0));
        let mut partial_columns = source.columns.clone();
        partial_columns.retain(|id| join_and_group_columns.contains(*id));
        let keys: Vec<PlanExpr> = partial_columns.iter().map(|id| Expr::Column(*id)).collect();
        let label = "Partial HashAggregate (eager, below the join)".into();
        let mut partial =
            self.add_aggregate(source, &keys, &aggregation.calls, AggregateMode::Partial, label)?;
        if let Location::Shards(_, Some(partitioning)) = &mut partial.location {
            partitioning.retain_columns(&|id| partial_columns.contains(&id));
        }
        // The partial states need column IDs to pass through the join. The statement uses no ID
        // beyond `column_info`, so those are free.
        let first_state_id = self.column_info.len() as ColumnId;
        for id in first_state_id..first_state_id + aggregation.state_width() as ColumnId {
            partial_columns.push(id);
            output_columns.push(id);
        }
        // Each group is assumed to collapse the default number of rows per distinct key.
        let estimated_rows = (partial.estimated_rows / DEFAULT_ROWS_PER_VALUE).max(1);
        let fragment = Fragment { columns: partial_columns, estimated_rows, ..partial };
        planned.push(JoinInput { bit, fragment });

        // Join as usual, with the partial states in place of that input's rows.
        let output_column_set = ColumnSet::from_columns(&output_columns);
        let joined = self.join_greedily(planned, inputs, on, &output_column_set, NO_ROW_CAP)?;
        Ok(Some(self.gather(self.project_columns(joined, &output_columns), &output_column_set)))
    }
}
