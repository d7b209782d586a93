//! Finds calls of `random()` and the like, which no rewrite may copy or move.

use crate::functions::Body;
use crate::plan::{Expr, Function, LogicalPlan, PlanExpr};

/// Ignores subqueries.
pub fn has_volatile_call<C, Q>(expr: &Expr<C, Q>) -> bool {
    any_node(expr, &|it| match it {
        Expr::Call(Function::Builtin(builtin), _) => matches!(builtin.body, Body::Volatile(_)),
        _ => matches!(it, Expr::Call(Function::Sequence(_), _)),
    })
}

pub fn is_volatile(expr: &PlanExpr) -> bool {
    has_volatile_call(expr)
        || any_node(expr, &|it| it.subquery().is_some_and(|query| is_volatile_plan(query)))
}

#[must_use]
pub fn is_volatile_plan(plan: &LogicalPlan) -> bool {
    let mut found = false;
    plan.for_each_expr(&mut |expr| found = found || is_volatile(expr));
    plan.for_each_input(&mut |input| found = found || is_volatile_plan(input));
    found
}

fn any_node<C, Q>(expr: &Expr<C, Q>, test: &impl Fn(&Expr<C, Q>) -> bool) -> bool {
    let mut found = test(expr);
    expr.for_each_child(&mut |child| found = found || any_node(child, test));
    found
}
