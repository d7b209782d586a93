//! Keeps CASE and COALESCE lazy when their subqueries are separated from their sequence calls.
//!
//! The plan evaluates the subqueries of a deferred output (see `sequence`) before the gateway
//! chooses a branch, so one in an untaken branch could raise an error. Each therefore gets a
//! *guard*, a copy of the conditions that lead to it. For example, the operand of
//! `CASE WHEN x = 0 THEN nextval('s') ELSE (SELECT 1 / x) END` is
//! `CASE WHEN x = 0 THEN NULL ELSE (SELECT 1 / x) END`.
//!
//! A copy of a volatile condition could choose another branch, so such a guard is refused.

use crate::optimizer::{has_subquery, is_volatile};
use crate::plan::{Expr, Function, PlanExpr, WhenClause};
use crate::sequence::has_call;
use alloc::boxed::Box;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::{SqlResult, Value};

/// Bounds the number of copies of a condition.
const MAX_GUARDED_OPERANDS: usize = 8;

/// A largest subexpression that has a subquery but no sequence call.
pub(super) struct SubqueryOperand<'e> {
    pub original: &'e PlanExpr,
    /// Has the value of `original` if evaluation reaches that, and is NULL otherwise.
    pub guarded: PlanExpr,
}

/// Finds the operands of `expr` that have subqueries, and guards them.
pub(super) fn subquery_operands(expr: &PlanExpr) -> SqlResult<Vec<SubqueryOperand<'_>>> {
    if !has_subquery(expr) {
        return Ok(Vec::new());
    }
    if !has_call(expr) {
        return Ok(vec![SubqueryOperand { original: expr, guarded: expr.clone() }]);
    }
    let is_conditional = matches!(expr, Expr::Case { .. } | Expr::Call(Function::Coalesce, _));
    let mut children = Vec::new();
    expr.for_each_child(&mut |child| children.push(child));
    let mut operands = Vec::new();
    for child in children {
        for SubqueryOperand { original, guarded } in subquery_operands(child)? {
            if is_conditional && operands.len() == MAX_GUARDED_OPERANDS {
                return Err(unsupported(format!(
                    "CASE or COALESCE with a sequence function and more than \
                     {MAX_GUARDED_OPERANDS} subqueries"
                )));
            }
            operands.push(SubqueryOperand { original, guarded: guard(expr, child, guarded)? });
        }
    }
    Ok(operands)
}

/// Wraps `value` so that it is evaluated only if `parent` evaluates `child`.
fn guard(parent: &PlanExpr, child: &PlanExpr, value: PlanExpr) -> SqlResult<PlanExpr> {
    let is_child = |expr: &PlanExpr| core::ptr::eq(expr, child);
    match parent {
        Expr::Case { operand, arms, .. } if !operand.as_deref().is_some_and(is_child) => {
            let mut otherwise = Some(value);
            let mut copies = Vec::new();
            for arm in arms.iter().take_while(|arm| !is_child(&arm.when)) {
                let then = otherwise.take_if(|_| is_child(&arm.then));
                let then = then.unwrap_or(Expr::Literal(Value::Null));
                copies.push(WhenClause { when: copy_condition(&arm.when)?, then });
                if otherwise.is_none() {
                    break;
                }
            }
            // The first condition is always evaluated.
            if let Some(unguarded) = otherwise.take_if(|_| copies.is_empty()) {
                return Ok(unguarded);
            }
            let operand = operand.as_deref().map(copy_condition).transpose()?.map(Box::new);
            Ok(Expr::Case { operand, arms: copies, otherwise: otherwise.map(Box::new) })
        }
        Expr::Call(Function::Coalesce, args) if !args.first().is_some_and(is_child) => {
            let earlier = args.iter().take_while(|arg| !is_child(arg)).map(copy_condition);
            let earlier = Expr::Call(Function::Coalesce, earlier.collect::<SqlResult<_>>()?);
            let when = Expr::IsNull { operand: Box::new(earlier), negated: false };
            let arms = vec![WhenClause { when, then: value }];
            Ok(Expr::Case { operand: None, arms, otherwise: None })
        }
        _ => Ok(value),
    }
}

fn copy_condition(condition: &PlanExpr) -> SqlResult<PlanExpr> {
    if is_volatile(condition) {
        return Err(unsupported(
            "a subquery beside a sequence function in a branch that a volatile function selects",
        ));
    }
    Ok(condition.clone())
}
