//! Eager aggregation (Yan and Larson, 1995): `SET eager_aggregate = on`.
//!
//! If all aggregates read one join input, it is partially aggregated by its join and grouping
//! columns. A partial state with two matches is merged twice, just as its rows would have counted
//! twice.

use super::cost::DEFAULT_ROWS_PER_VALUE;
use super::{Fragment, Location, Planner};
use crate::error::SqlResult;
use crate::executor::AggregateMode;
use crate::plan::{
    Aggregate, Aggregation, ColumnId, ColumnSet, Expr, LogicalOp, LogicalPlan, PlanExpr,
};
use alloc::vec::Vec;

fn column(expr: &PlanExpr) -> Option<ColumnId> {
    if let Expr::Column(id) = expr { Some(*id) } else { None }
}

/// Arguments must be plain columns: an expression could fail on a row that the join discards.
fn can_preaggregate(group: &Aggregation, source: &LogicalPlan) -> bool {
    let is_source_column =
        |it: &PlanExpr| column(it).is_some_and(|id| source.columns.contains(&id));
    group.calls.iter().all(|it| {
        let is_plain = !it.distinct && it.filter.is_none() && it.function != Aggregate::First;
        is_plain
            && it.function.is_decomposable()
            && it.argument.as_ref().is_none_or(is_source_column)
    })
}

impl Planner<'_> {
    /// Returns keys and partial states at the gateway, or `None` if no input qualifies.
    pub(super) fn plan_eager_aggregate(
        &mut self,
        group: &Aggregation,
        required: &ColumnSet,
    ) -> SqlResult<Option<Fragment>> {
        let LogicalOp::InnerJoin(inputs, on) = &group.input.operation else { return Ok(None) };
        let mut columns: Vec<ColumnId> = group.keys.iter().filter_map(column).collect();
        let is_plain = |it: &PlanExpr| matches!(it, Expr::Compare(_, operands) if column(&operands.0).and(column(&operands.1)).is_some());
        let above = Self::required_columns(&ColumnSet::from_columns(&columns), on);
        let is_candidate = |source: &LogicalPlan| {
            above.contains_any(&source.columns) && can_preaggregate(group, source)
        };
        if columns.len() < group.keys.len()
            || !on.iter().all(is_plain)
            || !inputs.iter().any(is_candidate)
        {
            return Ok(None);
        }
        let mut sources = self.plan_join_inputs(inputs, &Self::required_columns(required, on))?;
        let largest =
            (0..inputs.len()).max_by_key(|pos| (is_candidate(&inputs[*pos]), sources[*pos].1.rows));
        let (bit, source) = sources.remove(largest.unwrap_or(0));
        let mut partial_columns = source.columns.clone();
        partial_columns.retain(|id| above.contains(*id));
        let keys: Vec<PlanExpr> = partial_columns.iter().map(|id| Expr::Column(*id)).collect();
        let text = "Partial HashAggregate (eager, below the join)".into();
        let mut partial =
            self.add_aggregate(source, &keys, &group.calls, AggregateMode::Partial, text)?;
        if let Location::Shards(_, Some(partitioning)) = &mut partial.location {
            partitioning.retain_columns(&|id| partial_columns.contains(&id));
        }
        // Allocate fresh column IDs for the partial states.
        let first = self.column_info.len() as ColumnId;
        for id in first..first + group.state_width() as ColumnId {
            partial_columns.push(id);
            columns.push(id);
        }
        sources.push((
            bit,
            Fragment { columns: partial_columns, rows: (partial.rows / DEFAULT_ROWS_PER_VALUE).max(1), ..partial },
        ));
        let needed = ColumnSet::from_columns(&columns);
        let joined = self.join_greedily(sources, inputs, on, &needed, u64::MAX)?;
        Ok(Some(self.gather(Self::project_columns(joined, &columns), &needed)))
    }
}
