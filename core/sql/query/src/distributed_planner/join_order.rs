//! Greedy left-deep join ordering, starting from the smallest input.
//!
//! A `Fragment` is a physical subplan with the location of its output (the shards or the gateway).
//! `needed` holds the columns that the parent operator reads; `needed_with_conditions` adds those
//! of the join conditions. `sources` pairs each planned input with a one-bit mask that identifies
//! it. `max_output_rows` caps the cost model's estimate of the rows that the final join sends to
//! the gateway; it does not limit the result.

use super::cost::{DEFAULT_ROWS_PER_VALUE, INEQUALITY_REDUCTION};
use super::{Fragment, Planner};
use crate::executor::JoinType;
use crate::plan::{ColumnSet, Expr, LogicalPlan, PlanExpr};
use alloc::vec::Vec;
use shardlab_sql_value::SqlResult;
use shardlab_sql_value::operator::Comparison;

struct JoinPredicate<'e> {
    condition: &'e PlanExpr,
    /// Bit `i` is set if the condition references join input `i`.
    input_mask: u128,
    /// Whether the condition is an equality that references at least two inputs.
    is_equality: bool,
}

impl Planner<'_> {
    pub(super) fn plan_inner_join(
        &mut self,
        inputs: &[LogicalPlan],
        on: &[PlanExpr],
        needed: &ColumnSet,
        max_output_rows: u64,
    ) -> SqlResult<Fragment> {
        let sources = self.plan_join_inputs(inputs, &Self::required_columns(needed, on))?;
        self.join_greedily(sources, inputs, on, needed, max_output_rows)
    }

    /// Pairs each planned input with its bit in `input_mask`.
    pub(super) fn plan_join_inputs(
        &mut self,
        inputs: &[LogicalPlan],
        needed_with_conditions: &ColumnSet,
    ) -> SqlResult<Vec<(u128, Fragment)>> {
        let mut sources = Vec::with_capacity(inputs.len());
        for (pos, input) in inputs.iter().enumerate() {
            sources.push((1_u128 << pos, self.plan_node(input, needed_with_conditions)?));
        }
        Ok(sources)
    }

    pub(super) fn join_greedily(
        &mut self,
        mut sources: Vec<(u128, Fragment)>,
        inputs: &[LogicalPlan],
        on: &[PlanExpr],
        needed: &ColumnSet,
        max_output_rows: u64,
    ) -> SqlResult<Fragment> {
        let needed_with_conditions = Self::required_columns(needed, on);
        let mut predicates: Vec<JoinPredicate<'_>> =
            on.iter().map(|it| join_predicate(it, inputs)).collect();
        let smallest =
            (0..sources.len()).min_by_key(|pos| sources[*pos].1.estimated_rows).unwrap_or(0);
        let (mut joined_mask, mut result) = sources.remove(smallest);
        while !sources.is_empty() {
            let next =
                self.choose_next_input(&sources, joined_mask, result.estimated_rows, &predicates);
            let (input_bit, source) = sources.remove(next);
            joined_mask |= input_bit;
            let (applicable, pending): (Vec<_>, Vec<_>) = predicates
                .into_iter()
                .partition(|it| it.input_mask & !joined_mask == 0 && it.input_mask != 0);
            predicates = pending;
            let conditions: Vec<&PlanExpr> = applicable.iter().map(|it| it.condition).collect();
            // Keep the columns of pending predicates.
            let mut retained = needed.clone();
            predicates.iter().for_each(|it| retained.add_expr(it.condition));
            let max_output_rows = if sources.is_empty() { max_output_rows } else { u64::MAX };
            result = self.plan_join(
                result,
                source,
                &conditions,
                JoinType::Inner,
                &retained,
                max_output_rows,
            )?;
        }
        // Predicates that no join applied, such as those that reference no input, become a filter.
        if predicates.is_empty() {
            return Ok(result);
        }
        self.add_filter(
            result,
            predicates.iter().map(|it| it.condition).collect(),
            &needed_with_conditions,
        )
    }

    /// Prefers inputs connected by an equality, then the smallest estimated result.
    fn choose_next_input(
        &self,
        sources: &[(u128, Fragment)],
        joined_mask: u128,
        joined_rows: u64,
        predicates: &[JoinPredicate<'_>],
    ) -> usize {
        let rank = |pos: &usize| {
            let (input_bit, source) = &sources[*pos];
            let connecting = predicates.iter().filter(|predicate| {
                predicate.is_equality
                    && predicate.input_mask & input_bit != 0
                    && predicate.input_mask & joined_mask != 0
                    && predicate.input_mask & !(joined_mask | input_bit) == 0
            });
            // The rank is `(lacks a connecting equality, estimated rows)`; the lowest wins.
            match connecting
                .map(|join_predicate| {
                    self.estimate_join_rows(
                        joined_rows,
                        source.estimated_rows,
                        join_predicate.condition,
                    )
                })
                .min()
            {
                Some(rows) => (false, rows),
                None => (true, joined_rows.saturating_mul(source.estimated_rows)),
            }
        };
        (0..sources.len()).min_by_key(rank).unwrap_or(0)
    }

    /// Divides the cross product by the larger distinct count of an equality's operands, as in
    /// System R. Any other condition is assumed to keep one pair in `INEQUALITY_REDUCTION`.
    pub(super) fn estimate_join_rows(
        &self,
        left_rows: u64,
        right_rows: u64,
        condition: &PlanExpr,
    ) -> u64 {
        let pairs = left_rows.saturating_mul(right_rows);
        let Expr::Compare(Comparison::Equal, operands) = condition else {
            return pairs / INEQUALITY_REDUCTION;
        };
        let distinct_count = |expr: &PlanExpr, rows: u64| match expr {
            Expr::Column(id) => self.estimate_distinct(*id, rows),
            _ => (rows / DEFAULT_ROWS_PER_VALUE).max(1),
        };
        pairs
            / distinct_count(&operands.0, left_rows)
                .max(distinct_count(&operands.1, right_rows))
                .max(1)
    }
}

fn join_predicate<'e>(condition: &'e PlanExpr, inputs: &[LogicalPlan]) -> JoinPredicate<'e> {
    let referenced = ColumnSet::from_expr(condition);
    let mut input_mask = 0_u128;
    for (pos, input) in inputs.iter().enumerate() {
        if referenced.contains_any(&input.columns) {
            input_mask |= 1 << pos;
        }
    }
    let is_equality =
        matches!(condition, Expr::Compare(Comparison::Equal, _)) && input_mask.count_ones() > 1;
    JoinPredicate { condition, input_mask, is_equality }
}

/// Splits an equi-join predicate into its left and right key.
pub(super) fn equi_key<'e>(
    condition: &'e PlanExpr,
    left: &Fragment,
    right: &Fragment,
) -> Option<(&'e PlanExpr, &'e PlanExpr)> {
    let Expr::Compare(Comparison::Equal, operands) = condition else { return None };
    if crate::optimizer::has_subquery(condition) {
        return None;
    }
    let (lhs_columns, rhs_columns) =
        (ColumnSet::from_expr(&operands.0), ColumnSet::from_expr(&operands.1));
    let references_only = |ids: &ColumnSet, side: &Fragment, opposite: &Fragment| {
        ids.contains_any(&side.columns) && !ids.contains_any(&opposite.columns)
    };
    if references_only(&lhs_columns, left, right) && references_only(&rhs_columns, right, left) {
        Some((&operands.0, &operands.1))
    } else if references_only(&lhs_columns, right, left)
        && references_only(&rhs_columns, left, right)
    {
        Some((&operands.1, &operands.0))
    } else {
        None
    }
}
