//! Turns EXISTS and NOT EXISTS into semi and anti joins, if `SET semi_join = on`.
//!
//! A correlated subquery that is not co-located with its outer rows runs at the gateway, so both
//! tables must be sent there. As a join, it can instead use a broadcast or a repartitioning. For
//! example:
//!
//! ```text
//! FROM users WHERE EXISTS (SELECT FROM orders WHERE user_id = users.id AND total > 100)
//! FROM users JOIN (SELECT DISTINCT user_id FROM orders WHERE total > 100) ON user_id = users.id
//! ```
//!
//! The keys are made distinct, so the join repeats no user. NOT EXISTS becomes a left join that
//! keeps only the unmatched rows. The parent module defines *fragment* and *co-located*.

use super::cost::NO_ROW_CAP;
use super::join::JoinSides;
use super::{Fragment, Location, Planner};
use crate::executor::{JoinType, PhysicalPlan};
use crate::plan::size::plan_bytes;
use crate::plan::{ColumnSet, Expr, LogicalOp, LogicalPlan, PlanExpr};
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_value::SqlResult;
use shardlab_sql_value::operator::Comparison;

/// A subquery correlated only through column equalities.
pub(super) struct SemiJoin<'e> {
    /// The subquery without those equalities, projecting their columns.
    key_plan: LogicalPlan,
    /// The correlating equalities, which become the join condition.
    on: Vec<&'e PlanExpr>,
    /// Whether the predicate is NOT EXISTS.
    is_anti: bool,
}

impl<'e> SemiJoin<'e> {
    /// Matches `[NOT] EXISTS` of a filter that refers to `outer` only by equating columns.
    pub(super) fn from_predicate(condition: &'e PlanExpr, outer: &Fragment) -> Option<Self> {
        let (exists, is_anti) = if let Expr::Not(operand) = condition {
            (&**operand, true)
        } else {
            (condition, false)
        };
        let Expr::Exists(query) = exists else { return None };
        // EXISTS ignores the select list.
        let query = if let LogicalOp::Project(input, _) = &query.operation { input } else { query };
        let LogicalOp::Filter(input, terms) = &query.operation else { return None };

        // Separate the terms that mention the outer row from those that do not. Each of the former
        // must equate an outer column with a column of the subquery, which becomes a join key.
        let mut on = Vec::new();
        let mut columns = Vec::new();
        let mut uncorrelated = Vec::new();
        for term in terms {
            if !ColumnSet::from_expr(term).contains_any(&outer.columns) {
                uncorrelated.push(term.clone());
                continue;
            }
            let Expr::Compare(Comparison::Equal, operands) = term else { return None };
            let (Expr::Column(left), Expr::Column(right)) = &**operands else { return None };
            columns.push(*input.columns.iter().find(|id| *id == left || *id == right)?);
            on.push(term);
        }
        let key_plan =
            LogicalPlan { operation: LogicalOp::Filter(input.clone(), uncorrelated), columns };
        // The join needs a key, and no outer reference may remain below the filter.
        let is_decorrelated =
            !on.is_empty() && !ColumnSet::from_plan(&key_plan).contains_any(&outer.columns);
        is_decorrelated.then_some(Self { key_plan, on, is_anti })
    }
}

impl Planner<'_> {
    pub(super) fn plan_semi_join(
        &mut self,
        left: Fragment,
        semi_join: &SemiJoin<'_>,
        required: &ColumnSet,
    ) -> SqlResult<Fragment> {
        // The key plan is a copy, and nested subqueries are copied again at each level.
        self.charge(plan_bytes(&semi_join.key_plan))?;
        let left_estimated_rows = left.estimated_rows;
        let sides = JoinSides { left, right: self.plan_distinct(&semi_join.key_plan)? };
        let join_type = if semi_join.is_anti { JoinType::Left } else { JoinType::Inner };
        let mut fragment = self.plan_join(sides, &semi_join.on, join_type, required, NO_ROW_CAP)?;
        if semi_join.is_anti {
            // A key that matched is not NULL, so a NULL key marks a row padded by the left join.
            let is_unmatched = Expr::IsNull {
                operand: Expr::Column(semi_join.key_plan.columns[0]).into(),
                negated: false,
            };
            let predicate = self.compile_for_fragment(&is_unmatched, &mut fragment)?;
            fragment.physical_plan =
                PhysicalPlan::Filter(fragment.physical_plan.into(), vec![predicate]);
        }

        // The subquery's keys are not part of the result.
        let is_left_column = |id| !semi_join.key_plan.columns.contains(&id);
        if let Location::Shards(_, Some(partitioning)) = &mut fragment.location {
            partitioning.retain_columns(&is_left_column);
        }
        let mut left_columns = fragment.columns.clone();
        left_columns.retain(|id| is_left_column(*id));
        fragment.estimated_rows = fragment.estimated_rows.min(left_estimated_rows);
        let label = if semi_join.is_anti { "Anti Join" } else { "Semi Join" };
        fragment.explain = self.explain_node(|| label.into(), vec![fragment.explain]);
        Ok(self.project_columns(fragment, &left_columns))
    }
}
