//! In-place traversal of logical plans, for the optimizer's rewrites.
//!
//! Each method reaches one level: the conditions, the inputs or the subqueries of an operator. A
//! rewrite recurses by calling itself from the visitor. Whatever these methods skip stays correct,
//! but is not optimized.

use super::RewriteContext;
use super::{has_subquery, push_conditions};
use crate::plan::{ColumnId, Expr, ExprRewriter, LogicalOp, LogicalPlan, PlanExpr};
use alloc::boxed::Box;
use alloc::vec::Vec;
use shardlab_sql_value::SqlResult;

type PlanVisitor<'v> = &'v mut dyn FnMut(&mut LogicalPlan);

impl LogicalPlan {
    /// Filters the output by `conditions`, and pushes all filters down.
    pub(super) fn push_down(&mut self, conditions: Vec<PlanExpr>, context: RewriteContext<'_>) {
        // `push_conditions` takes the plan by value, so an empty plan briefly stands in for it.
        let empty = Self { operation: LogicalOp::Values(Vec::new()), columns: Vec::new() };
        *self = push_conditions(core::mem::replace(self, empty), conditions, context);
    }

    /// The conjuncts of a filter or join.
    pub(super) fn conditions(&self) -> &[PlanExpr] {
        match &self.operation {
            LogicalOp::Filter(_, conditions) | LogicalOp::InnerJoin(_, conditions) => conditions,
            LogicalOp::OuterJoin(outer) => &outer.on,
            _ => &[],
        }
    }

    /// `None` unless the operator is a filter or join.
    pub(super) fn conditions_mut(&mut self) -> Option<&mut Vec<PlanExpr>> {
        match &mut self.operation {
            LogicalOp::Filter(_, exprs) | LogicalOp::InnerJoin(_, exprs) => Some(exprs),
            LogicalOp::OuterJoin(outer) => Some(&mut outer.on),
            _ => None,
        }
    }

    /// Visits the direct inputs of this operator.
    pub(super) fn rewrite_inputs(&mut self, visit: PlanVisitor<'_>) {
        match &mut self.operation {
            LogicalOp::Filter(input, _)
            | LogicalOp::Project(input, _)
            | LogicalOp::Sort(input, _)
            | LogicalOp::Window(input, _)
            | LogicalOp::Limit { input, .. }
            | LogicalOp::DistinctOn(input, _)
            | LogicalOp::Distinct(input) => visit(input),
            LogicalOp::InnerJoin(inputs, _) | LogicalOp::Set(_, inputs) => {
                inputs.iter_mut().for_each(visit);
            }
            LogicalOp::Lateral(join) => {
                [&mut join.left, &mut join.right].into_iter().for_each(visit);
            }
            LogicalOp::OuterJoin(join) => {
                [&mut join.left, &mut join.right].into_iter().for_each(visit);
            }
            LogicalOp::Aggregate(aggregation) => visit(&mut aggregation.input),
            LogicalOp::Recursive(recursive) => {
                visit(&mut recursive.base_term);
                visit(&mut recursive.recursive_term);
            }
            _ => {}
        }
    }

    /// Visits the subqueries in the expressions of this operator.
    pub(super) fn rewrite_subqueries(&mut self, visit: PlanVisitor<'_>) {
        let mut rewriter = SubqueryRewriter { visit };
        let rewrite = |expr: &mut PlanExpr| {
            if has_subquery(expr)
                && let Ok(rewritten) = expr.rewrite(&mut rewriter)
            {
                *expr = rewritten;
            }
        };
        match &mut self.operation {
            LogicalOp::Values(rows) => rows.iter_mut().flatten().for_each(rewrite),
            LogicalOp::Project(_, exprs) => exprs.iter_mut().for_each(rewrite),
            LogicalOp::Window(_, calls) => {
                calls.iter_mut().flat_map(crate::plan::WindowCall::exprs_mut).for_each(rewrite);
            }
            LogicalOp::Aggregate(aggregation) => {
                let calls = aggregation.calls.iter_mut();
                let exprs = calls.flat_map(|call| call.argument.iter_mut().chain(&mut call.filter));
                exprs.chain(&mut aggregation.keys).for_each(rewrite);
            }
            _ => self.conditions_mut().into_iter().flatten().for_each(rewrite),
        }
    }
}

/// Copies an expression, and applies `visit` to the copy of each subquery.
struct SubqueryRewriter<'v> {
    visit: PlanVisitor<'v>,
}

impl ExprRewriter<ColumnId, Box<LogicalPlan>, ColumnId, Box<LogicalPlan>> for SubqueryRewriter<'_> {
    fn column(&mut self, column: &ColumnId) -> SqlResult<PlanExpr> {
        Ok(Expr::Column(*column))
    }

    fn query(&mut self, query: &Box<LogicalPlan>) -> SqlResult<Box<LogicalPlan>> {
        let mut query = query.clone();
        (self.visit)(&mut query);
        Ok(query)
    }
}
