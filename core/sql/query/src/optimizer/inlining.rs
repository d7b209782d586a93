//! Restates a condition on an operator's output in terms of its input, so that predicate pushdown
//! can move the condition below that operator.
//!
//! In `SELECT * FROM (SELECT x + 1 AS y FROM t) q WHERE y > 5`, the column `y` does not exist below
//! the projection. Replacing it by its definition gives `x + 1 > 5`, which can filter `t`.
//!
//! Inlining copies a definition for each reference to its column. A condition therefore stays above
//! the operator if the copies would make it too large, or would repeat a subquery or volatile call.

use super::push_down_filter::DividedConditions;
use super::{RewriteContext, has_subquery, has_volatile_call};
use crate::plan::size::NODE_BYTES;
use crate::plan::{ColumnId, ColumnSet, Expr, ExprRewriter, LogicalPlan, PlanExpr};
use alloc::boxed::Box;
use alloc::vec::Vec;
use shardlab_sql_value::SqlResult;

/// The number of expression nodes that inlining column definitions may add to a predicate.
const MAX_INLINING_GROWTH: usize = 256;

/// Replaces each of `columns` by the definition at the same position. Subqueries are left
/// unchanged.
struct ColumnSubstitution<'p> {
    columns: &'p [ColumnId],
    definitions: &'p [PlanExpr],
}

impl ColumnSubstitution<'_> {
    fn definition(&self, column: ColumnId) -> Option<&PlanExpr> {
        self.definitions.get(self.columns.iter().position(|id| *id == column)?)
    }

    /// The nodes that substitution would add to `expr`. Counting stops above `MAX_INLINING_GROWTH`.
    fn growth(&self, expr: &PlanExpr) -> usize {
        if let Expr::Column(id) = expr {
            return self.definition(*id).map_or(0, |definition| node_count(definition) - 1);
        }
        let mut growth = 0;
        expr.for_each_child(&mut |child| {
            if growth <= MAX_INLINING_GROWTH {
                growth += self.growth(child);
            }
        });
        growth
    }
}

impl ExprRewriter<ColumnId, Box<LogicalPlan>, ColumnId, Box<LogicalPlan>>
    for ColumnSubstitution<'_>
{
    fn column(&mut self, column: &ColumnId) -> SqlResult<PlanExpr> {
        Ok(self.definition(*column).map_or(Expr::Column(*column), Clone::clone))
    }

    fn query(&mut self, query: &Box<LogicalPlan>) -> SqlResult<Box<LogicalPlan>> {
        Ok(query.clone())
    }
}

fn node_count(expr: &PlanExpr) -> usize {
    let mut count = 1;
    expr.for_each_child(&mut |child| count += node_count(child));
    count
}

/// Restates conditions on an operator's output `columns` in terms of its input, by inlining their
/// `definitions`. The conditions that cannot be restated are returned as `retained`.
pub(super) fn inline_definitions(
    conditions: Vec<PlanExpr>,
    columns: &[ColumnId],
    definitions: &[PlanExpr],
    context: RewriteContext<'_>,
) -> DividedConditions {
    let mut divided = DividedConditions::default();
    for condition in conditions {
        let referenced = ColumnSet::from_expr(&condition);
        let mut used = columns.iter().zip(definitions).filter(|(id, _)| referenced.contains(**id));
        let needs_rewrite = used.clone().any(|(id, expr)| *expr != Expr::Column(*id));
        // Inlining a subquery or a volatile call would evaluate it twice. A condition with a
        // subquery of its own is retained too, because substitution does not reach into it.
        let repeats_evaluation =
            used.any(|(_, expr)| has_subquery(expr) || has_volatile_call(expr));
        if !needs_rewrite {
            divided.pushed.push(condition);
        } else if repeats_evaluation || has_subquery(&condition) {
            divided.retained.push(condition);
        } else {
            // Nested projections could grow the condition exponentially.
            let mut substitution = ColumnSubstitution { columns, definitions };
            let growth = substitution.growth(&condition);
            if growth <= MAX_INLINING_GROWTH
                && context.try_grow(NODE_BYTES * growth as u64)
                && let Ok(inlined) = condition.rewrite(&mut substitution)
            {
                divided.pushed.push(inlined);
            } else {
                divided.retained.push(condition);
            }
        }
    }
    divided
}
