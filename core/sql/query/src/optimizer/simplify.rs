//! Reduces conditions to comparisons of bare columns with literals, which can select shards.
//!
//! Applications send optional filters such as `$1::bigint IS NULL OR k = $1::bigint`. The binder
//! cannot fold these, because a literal would lose the cast's type. Here types no longer matter.

use super::compile_scalar;
use super::key_lists::as_key_list;
use crate::executor::evaluate_for_folding;
use crate::plan::{ColumnInfo, Expr, Function, LogicalOp, LogicalPlan, PlanExpr};
use alloc::vec::Vec;
use shardlab_sql_value::operator::Comparison;
use shardlab_sql_value::{Dialect, Type, Value};

pub(super) struct Simplifier<'c> {
    pub(super) columns: &'c [ColumnInfo],
    pub(super) dialect: Dialect,
}

fn take(expr: &mut PlanExpr) -> PlanExpr {
    core::mem::replace(expr, Expr::Literal(Value::Null))
}

fn is_constant(expr: &PlanExpr) -> bool {
    let mut result = !matches!(expr, Expr::Column(_)) && expr.subquery().is_none();
    expr.for_each_child(&mut |child| result = result && is_constant(child));
    result
}

/// Whether a literal condition accepts rows.
fn constant_truth(condition: &PlanExpr) -> Option<bool> {
    match condition.literal()? {
        Value::Null => Some(false),
        Value::Boolean(truth) => Some(*truth),
        Value::Integer(number) => Some(*number != 0),
        _ => None,
    }
}

/// Whether the cast returns every value unchanged.
fn is_identity_cast(from: Type, to: Type) -> bool {
    matches!(
        (from, to),
        (Type::SmallInt | Type::Integer, Type::Integer)
            | (Type::SmallInt | Type::Integer | Type::BigInt, Type::BigInt)
            | (Type::Text | Type::Varchar(_) | Type::Uuid, Type::Text)
    ) || from == to
}

impl Simplifier<'_> {
    /// Simplifies a query and its subqueries, and pushes down their filters.
    pub(super) fn simplify_query(&self, plan: &mut LogicalPlan) {
        self.simplify_operator(plan);
        plan.push_down(Vec::new());
    }

    fn simplify_operator(&self, plan: &mut LogicalPlan) {
        if let Some(conditions) = plan.conditions_mut() {
            self.simplify_terms(conditions, /* is_and */ true);
        }
        match &mut plan.operation {
            LogicalOp::Values(rows) => rows.iter_mut().flatten().for_each(|it| self.fold(it)),
            LogicalOp::Project(_, exprs) => exprs.iter_mut().for_each(|it| self.simplify_value(it)),
            _ => {}
        }
        plan.rewrite_subqueries(&mut |query| self.simplify_query(query));
        plan.rewrite_inputs(&mut |input| self.simplify_operator(input));
    }

    /// Flattens the terms of an AND or OR, and drops those that cannot affect its result.
    fn simplify_terms(&self, terms: &mut Vec<PlanExpr>, is_and: bool) {
        for mut term in core::mem::take(terms) {
            self.simplify_condition(&mut term);
            match (constant_truth(&term), term) {
                (Some(truth), _) if truth == is_and => {}
                (Some(_), decisive) => {
                    terms.clear();
                    return terms.push(decisive);
                }
                (_, Expr::And(nested)) if is_and => terms.extend(nested),
                (_, Expr::Or(nested)) if !is_and => terms.extend(nested),
                (_, term) => terms.push(term),
            }
        }
    }

    /// Preserves the rows for which `condition` is true, but may exchange false and NULL.
    fn simplify_condition(&self, condition: &mut PlanExpr) {
        self.simplify_value(condition);
        let is_and = matches!(condition, Expr::And(_));
        match condition {
            Expr::And(terms) | Expr::Or(terms) => {
                self.simplify_terms(terms, is_and);
                if terms.len() < 2 {
                    *condition = terms.pop().unwrap_or(Expr::Literal(Value::Boolean(is_and)));
                }
            }
            Expr::IsTruth { operand, truth: true, negated: false } => {
                *condition = take(operand);
                self.simplify_condition(condition);
            }
            Expr::IsDistinct { operands, negated: true } => {
                self.simplify_values([&mut operands.0, &mut operands.1]);
                if operands.1.literal().is_some_and(|it| !it.is_null()) {
                    *condition = Expr::Compare(Comparison::Equal, operands.clone());
                }
            }
            Expr::Compare(_, operands) => self.simplify_values([&mut operands.0, &mut operands.1]),
            Expr::Between { operands, .. } => {
                self.simplify_values([&mut operands.0, &mut operands.1, &mut operands.2]);
            }
            Expr::In { operand, list, .. } => {
                self.simplify_values(list.iter_mut().chain([&mut **operand]));
            }
            Expr::InSubquery { operand, .. } => self.simplify_value(operand),
            _ => {}
        }
        if let Some(key_list) = as_key_list(condition) {
            *condition = key_list;
        }
    }

    fn simplify_values<'e>(&self, exprs: impl IntoIterator<Item = &'e mut PlanExpr>) {
        exprs.into_iter().for_each(|it| self.simplify_value(it));
    }

    fn simplify_value(&self, expr: &mut PlanExpr) {
        while let Some(selected) = self.take_selected_operand(expr) {
            *expr = selected;
        }
        self.fold(expr);
    }

    /// Removes and returns the operand that `expr` always evaluates to, if there is one.
    fn take_selected_operand(&self, expr: &mut PlanExpr) -> Option<PlanExpr> {
        match expr {
            Expr::Cast(operand, to) if !self.dialect.is_sqlite() => {
                let Expr::Column(id) = **operand else { return None };
                // Only a stored value is certain to have the representation of its column's type.
                let info = self.columns.get(id as usize).filter(|it| it.source.is_some())?;
                is_identity_cast(info.data_type?, *to).then(|| take(operand))
            }
            Expr::Call(Function::Coalesce, args) => {
                let (last, leading) = args.split_last_mut()?;
                for arg in leading {
                    self.fold(arg);
                    if !arg.literal()?.is_null() {
                        return Some(take(arg));
                    }
                }
                Some(take(last))
            }
            Expr::Case { operand: None, arms, otherwise } => {
                for (when, then) in arms {
                    self.fold(when);
                    if constant_truth(when)? {
                        return Some(take(then));
                    }
                }
                Some(otherwise.as_deref_mut().map_or(Expr::Literal(Value::Null), take))
            }
            _ => None,
        }
    }

    /// Errors are deferred to execution, which may never reach the expression.
    fn fold(&self, expr: &mut PlanExpr) {
        if expr.literal().is_none()
            && is_constant(expr)
            && let Ok(compiled) = compile_scalar(expr, /* columns */ &[])
            && let Ok(value) = evaluate_for_folding(&compiled, self.dialect)
        {
            *expr = Expr::Literal(value);
        }
    }
}
