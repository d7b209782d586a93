//! Decorrelates EXISTS and NOT EXISTS into semi and anti joins: `SET semi_join = on`.
//!
//! Subquery keys are deduplicated, so the join repeats no row. An anti join is a left join that
//! keeps only unmatched rows.

use super::{Fragment, Location, Planner};
use crate::error::SqlResult;
use crate::executor::{JoinType, PhysicalPlan};
use crate::operator::Comparison;
use crate::plan::{ColumnSet, Expr, LogicalOp, LogicalPlan, PlanExpr};
use alloc::vec;
use alloc::vec::Vec;

/// A subquery correlated only through column equalities.
pub(super) struct SemiJoin<'e> {
    /// The subquery without those equalities, projecting their columns.
    keys: LogicalPlan,
    on: Vec<&'e PlanExpr>,
    is_anti: bool,
}

impl<'e> SemiJoin<'e> {
    pub(super) fn from_predicate(condition: &'e PlanExpr, outer: &Fragment) -> Option<Self> {
        let (test, is_anti) =
            if let Expr::Not(it) = condition { (&**it, true) } else { (condition, false) };
        let Expr::Exists(query) = test else { return None };
        let query = if let LogicalOp::Project(input, _) = &query.operation { input } else { query };
        let LogicalOp::Filter(input, terms) = &query.operation else { return None };
        let (mut on, mut columns, mut rest) = (Vec::new(), Vec::new(), Vec::new());
        for term in terms {
            if !ColumnSet::from_expr(term).contains_any(&outer.columns) {
                rest.push(term.clone());
                continue;
            }
            let Expr::Compare(Comparison::Equal, operands) = term else { return None };
            let (Expr::Column(one), Expr::Column(other)) = &**operands else { return None };
            columns.push(*input.columns.iter().find(|id| *id == one || *id == other)?);
            on.push(term);
        }
        let keys = LogicalPlan { operation: LogicalOp::Filter(input.clone(), rest), columns };
        let is_decorrelated =
            !on.is_empty() && !ColumnSet::from_plan(&keys).contains_any(&outer.columns);
        is_decorrelated.then_some(Self { keys, on, is_anti })
    }
}

impl Planner<'_> {
    pub(super) fn semi(
        &mut self,
        left: Fragment,
        semi: &SemiJoin<'_>,
        required: &ColumnSet,
    ) -> SqlResult<Fragment> {
        let (max_rows, keys) = (left.rows, self.plan_distinct(&semi.keys)?);
        let (join_type, text) = match semi.is_anti {
            true => (JoinType::Left, "Anti Join"),
            false => (JoinType::Inner, "Semi Join"),
        };
        let mut fragment = self.plan_join(left, keys, &semi.on, join_type, required, u64::MAX)?;
        if semi.is_anti {
            let is_unmatched = Expr::IsNull(Expr::Column(semi.keys.columns[0]).into(), false);
            let predicate = self.compile_for(&is_unmatched, &mut fragment)?;
            fragment.step = PhysicalPlan::Filter(fragment.step.into(), vec![predicate]);
        }
        let is_left_column = |id| !semi.keys.columns.contains(&id);
        if let Location::Shards(_, Some(partitioning)) = &mut fragment.location {
            partitioning.retain_columns(&is_left_column);
        }
        let mut left_columns = fragment.columns.clone();
        left_columns.retain(|id| is_left_column(*id));
        fragment.rows = fragment.rows.min(max_rows);
        fragment.explain = self.explain_node(|| text.into(), vec![fragment.explain]);
        Ok(Self::project_columns(fragment, &left_columns))
    }
}
