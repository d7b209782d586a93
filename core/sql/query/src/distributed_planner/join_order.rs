//! Chooses the order in which the inputs of an inner join are joined.
//!
//! The order decides the size of the intermediate results, but the number of orders grows too fast
//! to try them all. So the search is greedy. It starts from the smallest input, and repeatedly
//! joins the input that gives the smallest estimated result. Inputs that an equality connects to
//! the result so far come first, since any other would compare all pairs of rows.
//!
//! For example, with 25 nations, 1,000 customers and 10,000 orders, it starts from the nations.
//! Only the customers have an equality with them, so they are next, and the orders are last.
//!
//! Sets of inputs are bit masks, in which bit `i` stands for input `i`. The parent module defines
//! *fragment*, `needed` and `required`, and `plan_join` explains `max_gathered_rows`.

use super::cost::{DEFAULT_ROWS_PER_VALUE, INEQUALITY_REDUCTION, NO_ROW_CAP};
use super::join::JoinSides;
use super::{Fragment, Planner};
use crate::executor::JoinType;
use crate::plan::{ColumnSet, Expr, LogicalPlan, PlanExpr};
use alloc::format;
use alloc::vec::Vec;
use shardlab_sql_value::operator::Comparison;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// The number of bits in a mask. The parser's limit on a FROM clause does not imply this one,
/// because the binder flattens nested joins and subqueries into a single join.
const MAX_JOIN_INPUTS: usize = u128::BITS as usize;

/// A planned input that is waiting to be joined.
pub(super) struct JoinInput {
    /// The mask that contains only this input.
    pub(super) bit: u128,
    pub(super) fragment: Fragment,
}

/// A join condition, with the inputs that must be joined before it can be applied.
struct JoinPredicate<'e> {
    condition: &'e PlanExpr,
    /// The inputs that the condition references.
    input_mask: u128,
    /// Whether the condition is an equality that references at least two inputs.
    is_equality: bool,
}

impl JoinPredicate<'_> {
    /// Whether the condition references some input, and none outside `joined_mask`.
    fn applies_to(&self, joined_mask: u128) -> bool {
        self.input_mask != 0 && self.input_mask & !joined_mask == 0
    }

    /// Whether this equality could be a key for joining `input` to the inputs in `joined_mask`.
    fn connects(&self, joined_mask: u128, input: &JoinInput) -> bool {
        self.is_equality
            && self.input_mask & input.bit != 0
            && self.input_mask & joined_mask != 0
            && self.applies_to(joined_mask | input.bit)
    }
}

/// How attractive an input is as the next one to join. The fields compare in order, and the lowest
/// rank wins.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    lacks_equality: bool,
    estimated_rows: u64,
}

impl Planner<'_> {
    pub(super) fn plan_inner_join(
        &mut self,
        inputs: &[LogicalPlan],
        on: &[PlanExpr],
        needed: &ColumnSet,
        max_gathered_rows: u64,
    ) -> SqlResult<Fragment> {
        let planned = self.plan_join_inputs(inputs, &Self::required_columns(needed, on))?;
        self.join_greedily(planned, inputs, on, needed, max_gathered_rows)
    }

    pub(super) fn plan_join_inputs(
        &mut self,
        inputs: &[LogicalPlan],
        required: &ColumnSet,
    ) -> SqlResult<Vec<JoinInput>> {
        if inputs.len() > MAX_JOIN_INPUTS {
            let message = format!("join has more than {MAX_JOIN_INPUTS} inputs");
            return Err(SqlError::new(SqlState::StatementTooComplex, message));
        }
        let mut planned = Vec::with_capacity(inputs.len());
        for (index, input) in inputs.iter().enumerate() {
            planned.push(JoinInput { bit: 1 << index, fragment: self.plan_node(input, required)? });
        }
        Ok(planned)
    }

    /// Joins `remaining`, which holds the planned form of each of `inputs`. The two lists may be
    /// ordered differently, since `JoinInput::bit` gives the position in `inputs`.
    pub(super) fn join_greedily(
        &mut self,
        mut remaining: Vec<JoinInput>,
        inputs: &[LogicalPlan],
        on: &[PlanExpr],
        needed: &ColumnSet,
        max_gathered_rows: u64,
    ) -> SqlResult<Fragment> {
        let mut pending: Vec<JoinPredicate<'_>> =
            on.iter().map(|condition| join_predicate(condition, inputs)).collect();
        let smallest =
            (0..remaining.len()).min_by_key(|index| remaining[*index].fragment.estimated_rows);
        let JoinInput { bit: mut joined_mask, fragment: mut joined } =
            remaining.remove(smallest.unwrap_or(0));
        while !remaining.is_empty() {
            let best = (0..remaining.len()).min_by_key(|index| {
                self.rank(&remaining[*index], joined_mask, joined.estimated_rows, &pending)
            });
            let next = remaining.remove(best.unwrap_or(0));
            joined_mask |= next.bit;

            // Apply each condition at the first join that has all its inputs.
            let conditions: Vec<&PlanExpr> = pending
                .extract_if(.., |predicate| predicate.applies_to(joined_mask))
                .map(|predicate| predicate.condition)
                .collect();
            let pending_conditions = pending.iter().map(|predicate| predicate.condition);
            let needed_later = Self::required_columns(needed, pending_conditions);
            // The cap describes only the output of the last join.
            let row_cap = if remaining.is_empty() { max_gathered_rows } else { NO_ROW_CAP };
            let sides = JoinSides { left: joined, right: next.fragment };
            joined = self.plan_join(sides, &conditions, JoinType::Inner, &needed_later, row_cap)?;
        }
        // Conditions that no join applied, such as those that reference no input, become a filter.
        if pending.is_empty() {
            return Ok(joined);
        }
        let conditions = pending.iter().map(|predicate| predicate.condition).collect();
        self.add_filter(joined, conditions, &Self::required_columns(needed, on))
    }

    fn rank(
        &self,
        input: &JoinInput,
        joined_mask: u128,
        joined_rows: u64,
        predicates: &[JoinPredicate<'_>],
    ) -> Rank {
        let input_rows = input.fragment.estimated_rows;
        let connecting =
            predicates.iter().filter(|predicate| predicate.connects(joined_mask, input));
        let estimates = connecting
            .map(|predicate| self.estimate_join_rows(joined_rows, input_rows, predicate.condition));
        match estimates.min() {
            Some(estimated_rows) => Rank { lacks_equality: false, estimated_rows },
            None => Rank {
                lacks_equality: true,
                estimated_rows: joined_rows.saturating_mul(input_rows),
            },
        }
    }

    /// Divides the cross product by the larger distinct count of an equality's operands, as in
    /// System R. Any other condition is assumed to keep one pair in `INEQUALITY_REDUCTION`.
    ///
    /// The operand that is written first is taken to belong to the left input. If it does not,
    /// only the estimate for computed values suffers, since a table's column has its own count.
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
        let (left, right) = &**operands;
        let key_count = distinct_count(left, left_rows).max(distinct_count(right, right_rows));
        pairs / key_count.max(1)
    }
}

fn join_predicate<'e>(condition: &'e PlanExpr, inputs: &[LogicalPlan]) -> JoinPredicate<'e> {
    let referenced = ColumnSet::from_expr(condition);
    let mut input_mask = 0_u128;
    for (index, input) in inputs.iter().enumerate() {
        if referenced.contains_any(&input.columns) {
            input_mask |= 1 << index;
        }
    }
    let is_equality =
        matches!(condition, Expr::Compare(Comparison::Equal, _)) && input_mask.count_ones() > 1;
    JoinPredicate { condition, input_mask, is_equality }
}
