//! Reduces conditions to comparisons of bare columns with literals, which can select shards.
//!
//! Applications send optional filters such as `$1::bigint IS NULL OR k = $1::bigint`. The binder
//! cannot fold these, because a literal would lose the cast's type. Once binding is over, types no
//! longer matter, so this pass evaluates every constant operand, selects the branch of a CASE or
//! COALESCE whose outcome is known, and drops the terms that cannot affect an AND or OR.
//!
//! With the argument 7, the filter above becomes `false OR k = 7`, and then `k = 7`.

use super::key_lists::as_key_list;
use super::{RewriteContext, compile_scalar};
use crate::executor::evaluate_for_folding;
use crate::plan::{Expr, Function, LogicalOp, LogicalPlan, PlanExpr, WhenClause};
use alloc::vec::Vec;
use shardlab_sql_value::operator::Comparison;
use shardlab_sql_value::{Dialect, Type, Value};

/// The context in which the expressions of one statement are simplified.
pub(super) struct Simplifier<'c> {
    pub(super) context: RewriteContext<'c>,
    pub(super) dialect: Dialect,
}

/// The operator that joins a list of conditions.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Connective {
    And,
    Or,
}

impl Connective {
    /// The value of a term that has no effect, which is also the value of an empty list.
    fn neutral_truth(self) -> bool {
        self == Self::And
    }
}

/// Moves an expression out of its tree, and leaves NULL in its place.
fn take(expr: &mut PlanExpr) -> PlanExpr {
    core::mem::replace(expr, Expr::Literal(Value::Null))
}

/// Whether `expr` contains no column, parameter or subquery.
fn is_constant(expr: &PlanExpr) -> bool {
    let mut result =
        !matches!(expr, Expr::Column(_) | Expr::Parameter(_)) && expr.subquery().is_none();
    expr.for_each_child(&mut |child| result = result && is_constant(child));
    result
}

/// Whether a literal condition accepts rows; `None` for any other condition.
fn constant_truth(condition: &PlanExpr) -> Option<bool> {
    match condition.literal()? {
        Value::Null => Some(false),
        Value::Boolean(truth) => Some(*truth),
        Value::Integer(number) => Some(*number != 0),
        _ => None,
    }
}

/// The condition that is true exactly where `condition` is false, with the NOT moved inwards until
/// it reveals an equality or meets anything else. For example, `a <> 1 OR b` gives `a = 1 AND NOT
/// b`.
fn negated(condition: PlanExpr) -> PlanExpr {
    match condition {
        Expr::Not(operand) => *operand,
        Expr::And(terms) => Expr::Or(terms.into_iter().map(negated).collect()),
        Expr::Or(terms) => Expr::And(terms.into_iter().map(negated).collect()),
        Expr::Compare(Comparison::NotEqual, operands) => Expr::Compare(Comparison::Equal, operands),
        Expr::In { operand, list, negated: true } => Expr::In { operand, list, negated: false },
        Expr::IsNull { operand, negated } => Expr::IsNull { operand, negated: !negated },
        other => Expr::Not(other.into()),
    }
}

/// Whether the cast returns every value unchanged.
fn is_identity_cast(from: Type, to: Type) -> bool {
    matches!(
        (from, to),
        (Type::SmallInt | Type::Integer, Type::Integer)
            | (Type::SmallInt | Type::Integer | Type::BigInt, Type::BigInt)
            | (Type::Text | Type::Varchar(_) | Type::Uuid, Type::Text)
            | (Type::Text | Type::Varchar(_), Type::Varchar(None))
            | (Type::Decimal(_), Type::Decimal(None))
    ) || from == to
}

impl Simplifier<'_> {
    /// Simplifies a query and its subqueries, and pushes down their filters.
    pub(super) fn simplify_query(&self, plan: &mut LogicalPlan) {
        self.simplify_operator(plan);
        plan.push_down(Vec::new(), self.context);
    }

    fn simplify_operator(&self, plan: &mut LogicalPlan) {
        if let Some(conditions) = plan.conditions_mut() {
            self.simplify_terms(conditions, Connective::And);
        }
        match &mut plan.operation {
            LogicalOp::Values(rows) => rows.iter_mut().flatten().for_each(|expr| self.fold(expr)),
            LogicalOp::Project(_, exprs) => {
                exprs.iter_mut().for_each(|expr| self.simplify_value(expr));
            }
            _ => {}
        }
        plan.rewrite_subqueries(&mut |query| self.simplify_query(query));
        plan.rewrite_inputs(&mut |input| self.simplify_operator(input));
    }

    /// Flattens the terms of an AND or OR, and drops those that cannot affect its result.
    fn simplify_terms(&self, terms: &mut Vec<PlanExpr>, connective: Connective) {
        for mut term in core::mem::take(terms) {
            self.simplify_condition(&mut term);
            if let Some(truth) = constant_truth(&term) {
                if truth == connective.neutral_truth() {
                    continue;
                }
                // False decides an AND, and true decides an OR.
                *terms = alloc::vec![term];
                return;
            }
            match (connective, term) {
                (Connective::And, Expr::And(nested)) | (Connective::Or, Expr::Or(nested)) => {
                    terms.extend(nested);
                }
                (_, term) => terms.push(term),
            }
        }
    }

    /// Simplifies `terms`, and joins them by `connective` if several remain.
    fn simplify_and_join(&self, mut terms: Vec<PlanExpr>, connective: Connective) -> PlanExpr {
        self.simplify_terms(&mut terms, connective);
        if terms.len() < 2 {
            let neutral = Expr::Literal(Value::Boolean(connective.neutral_truth()));
            return terms.pop().unwrap_or(neutral);
        }
        match connective {
            Connective::And => Expr::And(terms),
            Connective::Or => Expr::Or(terms),
        }
    }

    /// Preserves the rows for which `condition` is true, but may exchange false and NULL. That
    /// would be wrong under NOT, so this function descends only into a negation that it can remove.
    fn simplify_condition(&self, condition: &mut PlanExpr) {
        self.simplify_value(condition);
        match condition {
            Expr::And(terms) => {
                *condition = self.simplify_and_join(core::mem::take(terms), Connective::And);
            }
            Expr::Or(terms) => {
                *condition = self.simplify_and_join(core::mem::take(terms), Connective::Or);
            }
            Expr::Not(operand) => {
                let was_double = matches!(**operand, Expr::Not(_));
                *condition = negated(take(operand));
                if was_double || !matches!(condition, Expr::Not(_)) {
                    self.simplify_condition(condition);
                }
            }
            Expr::Compare(Comparison::Equal, operands)
                if matches!(
                    **operands,
                    (Expr::Compare(..), Expr::Literal(Value::Boolean(true)))
                ) =>
            {
                *condition = take(&mut operands.0);
                self.simplify_condition(condition);
            }
            Expr::IsTruth { operand, truth: true, negated: false } => {
                *condition = take(operand);
                self.simplify_condition(condition);
            }
            // `x IS NOT DISTINCT FROM 5` accepts the same rows as `x = 5`.
            Expr::IsDistinct { operands, negated: true } => {
                let (left, right) = &mut **operands;
                self.simplify_values([&mut *left, &mut *right]);
                if right.literal().is_some_and(|value| !value.is_null()) {
                    *condition = Expr::Compare(Comparison::Equal, operands.clone());
                }
            }
            Expr::Compare(_, operands) => {
                let (left, right) = &mut **operands;
                self.simplify_values([left, right]);
            }
            Expr::Between { operands, .. } => {
                let (tested, low, high) = &mut **operands;
                self.simplify_values([tested, low, high]);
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
        exprs.into_iter().for_each(|expr| self.simplify_value(expr));
    }

    /// Simplifies an expression whose exact value matters, unlike that of a condition.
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
                let info =
                    self.context.columns.get(id as usize).filter(|info| info.source.is_some())?;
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
                for WhenClause { when, then } in arms {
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

    /// Replaces a constant expression by its value. Errors are deferred to execution, which may
    /// never reach the expression. A volatile call such as `random()` is kept for the same reason:
    /// its evaluation fails here.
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
