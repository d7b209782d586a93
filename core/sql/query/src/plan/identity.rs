//! Expression identity: the meaning of `==` on expressions and plans.
//!
//! The binder and the planner often ask whether one expression can stand in for another: a select
//! item for a GROUP BY key, a condition for the predicate of a partial index, or an aggregate call
//! for an earlier one. SQL's equality of values is the wrong test for the literals in them. For
//! example, `2 = 2.0` is true, but `i / 2` truncates and `i / 2.0` does not.
//!
//! Two expressions are therefore equal only if they have the same shape and their literals are
//! identical, as [`Value::is_identical`] defines. Every plan type that holds expressions derives
//! `PartialEq` from this definition, so no caller needs a comparison of its own.

use super::{Expr, WindowFrame};
use shardlab_sql_syntax::ast::FrameBound;
use shardlab_sql_value::Value;

impl<C: PartialEq, Q: PartialEq> PartialEq for Expr<C, Q> {
    fn eq(&self, other: &Self) -> bool {
        // Each pattern names all fields, so a new variant or field does not compile until it is
        // compared here.
        match self {
            Self::Literal(value) => matches!(other,
                Self::Literal(other_value) if value.is_identical(other_value)),
            Self::Parameter(parameter) => matches!(other,
                Self::Parameter(other_parameter) if parameter == other_parameter),
            Self::Column(column) => matches!(other,
                Self::Column(other_column) if column == other_column),
            Self::Chain { first, rest } => matches!(other,
                Self::Chain { first: other_first, rest: other_rest }
                    if first == other_first && rest == other_rest),
            Self::Compare(op, operands) => matches!(other,
                Self::Compare(other_op, other_operands)
                    if op == other_op && operands == other_operands),
            Self::And(terms) => matches!(other, Self::And(other_terms) if terms == other_terms),
            Self::Or(terms) => matches!(other, Self::Or(other_terms) if terms == other_terms),
            Self::Not(operand) => matches!(other,
                Self::Not(other_operand) if operand == other_operand),
            Self::Negate(operand) => matches!(other,
                Self::Negate(other_operand) if operand == other_operand),
            Self::BitNot(operand) => matches!(other,
                Self::BitNot(other_operand) if operand == other_operand),
            Self::IsNull { operand, negated } => matches!(other,
                Self::IsNull { operand: other_operand, negated: other_negated }
                    if operand == other_operand && negated == other_negated),
            Self::IsTruth { operand, truth, negated } => matches!(other,
                Self::IsTruth { operand: other_operand, truth: other_truth, negated: other_negated }
                    if operand == other_operand
                        && truth == other_truth
                        && negated == other_negated),
            Self::IsDistinct { operands, negated } => matches!(other,
                Self::IsDistinct { operands: other_operands, negated: other_negated }
                    if operands == other_operands && negated == other_negated),
            Self::Between { operands, negated } => matches!(other,
                Self::Between { operands: other_operands, negated: other_negated }
                    if operands == other_operands && negated == other_negated),
            Self::In { operand, list, negated } => matches!(other,
                Self::In { operand: other_operand, list: other_list, negated: other_negated }
                    if operand == other_operand && list == other_list && negated == other_negated),
            // The keys are only ever tested for equality, so equal keys are interchangeable.
            Self::InKeys(operands, keys) => matches!(other,
                Self::InKeys(other_operands, other_keys)
                    if operands == other_operands && keys == other_keys),
            Self::InSubquery { operand, query, negated } => matches!(other,
                Self::InSubquery {
                    operand: other_operand,
                    query: other_query,
                    negated: other_negated,
                } if operand == other_operand && query == other_query && negated == other_negated),
            Self::Like(operands, options) => matches!(other,
                Self::Like(other_operands, other_options)
                    if operands == other_operands && options == other_options),
            Self::Case { operand, arms, otherwise } => matches!(other,
                Self::Case { operand: other_operand, arms: other_arms, otherwise: other_else }
                    if operand == other_operand && arms == other_arms && otherwise == other_else),
            Self::Cast(operand, target) => matches!(other,
                Self::Cast(other_operand, other_target)
                    if operand == other_operand && target == other_target),
            Self::Convert(operand, target) => matches!(other,
                Self::Convert(other_operand, other_target)
                    if operand == other_operand && target == other_target),
            Self::Coerce(operand, target) => matches!(other,
                Self::Coerce(other_operand, other_target)
                    if operand == other_operand && target == other_target),
            Self::Call(function, args) => matches!(other,
                Self::Call(other_function, other_args)
                    if function == other_function && args == other_args),
            Self::ScalarSubquery(query) => matches!(other,
                Self::ScalarSubquery(other_query) if query == other_query),
            Self::Exists(query) => matches!(other,
                Self::Exists(other_query) if query == other_query),
        }
    }
}

/// The offsets of a frame are literals too: `'1 month' PRECEDING` is not `'30 days' PRECEDING`.
impl PartialEq for WindowFrame {
    fn eq(&self, other: &Self) -> bool {
        let Self { unit, start, end, exclusion } = self;
        (*unit, *exclusion) == (other.unit, other.exclusion)
            && is_same_bound(start, &other.start)
            && is_same_bound(end, &other.end)
    }
}

fn is_same_bound(left: &FrameBound<Value>, right: &FrameBound<Value>) -> bool {
    match (left, right) {
        (FrameBound::Preceding(left), FrameBound::Preceding(right))
        | (FrameBound::Following(left), FrameBound::Following(right)) => left.is_identical(right),
        _ => left == right,
    }
}
