//! Decorrelates EXISTS and NOT EXISTS into semi and anti joins: `SET semi_join = on`.
//!
//! Subquery keys are deduplicated, so the join repeats no row. An anti join is a left join that
//! keeps only unmatched rows.
//!
//! A `Fragment` is a physical subplan together with the location of its output.

use super::{Fragment, Location, Planner};
use crate::executor::{JoinType, PhysicalPlan};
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
    is_anti: bool,
}

impl<'e> SemiJoin<'e> {
    pub(super) fn from_predicate(condition: &'e PlanExpr, outer: &Fragment) -> Option<Self> {
        let (exists, is_anti) = if let Expr::Not(operand) = condition {
            (&**operand, true)
        } else {
            (condition, false)
        };
        let Expr::Exists(query) = exists else { return None };
        let query = if let LogicalOp::Project(input, _) = &query.operation { input } else { query };
        let LogicalOp::Filter(input, terms) = &query.operation else { return None };
        let (mut on, mut columns, mut uncorrelated) = (Vec::new(), Vec::new(), Vec::new());
        for term in terms {
            if !ColumnSet::from_expr(term).contains_any(&outer.columns) {
                uncorrelated.push(term.clone());
                continue;
            }
            let Expr::Compare(Comparison::Equal, operands) = term else { return None };
            let (Expr::Column(lhs), Expr::Column(rhs)) = &**operands else { return None };
            columns.push(*input.columns.iter().find(|id| *id == lhs || *id == rhs)?);
            on.push(term);
        }
        let key_plan =
            LogicalPlan { operation: LogicalOp::Filter(input.clone(), uncorrelated), columns };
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
        let (left_estimated_rows, keys) =
            (left.estimated_rows, self.plan_distinct(&semi_join.key_plan)?);
        let (join_type, label) = match semi_join.is_anti {
            true => (JoinType::Left, "Anti Join"),
            false => (JoinType::Inner, "Semi Join"),
        };
        // Leaves the cost model's estimate of the join's output uncapped.
        let max_output_rows = u64::MAX;
        let mut fragment =
            self.plan_join(left, keys, &semi_join.on, join_type, required, max_output_rows)?;
        if semi_join.is_anti {
            let is_unmatched = Expr::IsNull {
                operand: Expr::Column(semi_join.key_plan.columns[0]).into(),
                negated: false,
            };
            let predicate = self.compile_for_fragment(&is_unmatched, &mut fragment)?;
            fragment.physical_plan =
                PhysicalPlan::Filter(fragment.physical_plan.into(), vec![predicate]);
        }
        let is_left_column = |id| !semi_join.key_plan.columns.contains(&id);
        if let Location::Shards(_, Some(partitioning)) = &mut fragment.location {
            partitioning.retain_columns(&is_left_column);
        }
        let mut left_columns = fragment.columns.clone();
        left_columns.retain(|id| is_left_column(*id));
        fragment.estimated_rows = fragment.estimated_rows.min(left_estimated_rows);
        fragment.explain = self.explain_node(|| label.into(), vec![fragment.explain]);
        Ok(Self::project_columns(fragment, &left_columns))
    }
}
