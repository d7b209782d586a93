//! Finds calls of volatile functions, such as `random()` and `nextval()`. No rewrite may copy or
//! move such a call, because that would change how often it is evaluated.
//!
//! The crate root defines *volatile*.

use crate::functions::Body;
use crate::plan::{Expr, Function, LogicalPlan, PlanExpr};

/// Whether `expr` calls a volatile function outside its subqueries.
pub fn has_volatile_call<C, Q>(expr: &Expr<C, Q>) -> bool {
    any_node(expr, &|node| match node {
        Expr::Call(Function::Builtin(builtin), _) => matches!(builtin.body, Body::Volatile(_)),
        Expr::Call(Function::Sequence(_), _) => true,
        _ => false,
    })
}

/// Whether `expr` or any of its subqueries calls a volatile function.
pub fn is_volatile(expr: &PlanExpr) -> bool {
    has_volatile_call(expr)
        || any_node(expr, &|node| node.subquery().is_some_and(|query| is_volatile_plan(query)))
}

/// Whether any expression in `plan` or its inputs is volatile.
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
