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
            Self::Literal(value) => matches!(other, Self::Literal(v) if value.is_identical(v)),
            Self::Column(column) => matches!(other, Self::Column(c) if column == c),
            Self::Chain { first, rest } => {
                matches!(other, Self::Chain { first: f, rest: r } if (first, rest) == (f, r))
            }
            Self::Compare(op, pair) => matches!(other, Self::Compare(o, p) if (op, pair) == (o, p)),
            Self::And(terms) => matches!(other, Self::And(t) if terms == t),
            Self::Or(terms) => matches!(other, Self::Or(t) if terms == t),
            Self::Not(operand) => matches!(other, Self::Not(o) if operand == o),
            Self::Negate(operand) => matches!(other, Self::Negate(o) if operand == o),
            Self::BitNot(operand) => matches!(other, Self::BitNot(o) if operand == o),
            Self::IsNull { operand, negated } => matches!(other,
                Self::IsNull { operand: o, negated: n } if (operand, negated) == (o, n)),
            Self::IsTruth { operand, truth, negated } => matches!(other,
                Self::IsTruth { operand: o, truth: t, negated: n }
                    if (operand, truth, negated) == (o, t, n)),
            Self::IsDistinct { operands, negated } => matches!(other,
                Self::IsDistinct { operands: o, negated: n } if (operands, negated) == (o, n)),
            Self::Between { operands, negated } => matches!(other,
                Self::Between { operands: o, negated: n } if (operands, negated) == (o, n)),
            Self::In { operand, list, negated } => matches!(other,
                Self::In { operand: o, list: l, negated: n }
                    if (operand, list, negated) == (o, l, n)),
            // The keys are only ever tested for equality, so equal keys are interchangeable.
            Self::InKeys(operands, keys) => {
                matches!(other, Self::InKeys(o, k) if (operands, keys) == (o, k))
            }
            Self::InSubquery { operand, query, negated } => matches!(other,
                Self::InSubquery { operand: o, query: q, negated: n }
                    if (operand, query, negated) == (o, q, n)),
            Self::Like(operands, options) => {
                matches!(other, Self::Like(o, p) if (operands, options) == (o, p))
            }
            Self::Case { operand, arms, otherwise } => matches!(other,
                Self::Case { operand: o, arms: a, otherwise: e }
                    if (operand, arms, otherwise) == (o, a, e)),
            Self::Cast(operand, target) => {
                matches!(other, Self::Cast(o, t) if (operand, target) == (o, t))
            }
            Self::Convert(operand, target) => {
                matches!(other, Self::Convert(o, t) if (operand, target) == (o, t))
            }
            Self::Coerce(operand, target) => {
                matches!(other, Self::Coerce(o, t) if (operand, target) == (o, t))
            }
            Self::Call(function, args) => {
                matches!(other, Self::Call(f, a) if (function, args) == (f, a))
            }
            Self::ScalarSubquery(query) => matches!(other, Self::ScalarSubquery(q) if query == q),
            Self::Exists(query) => matches!(other, Self::Exists(q) if query == q),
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
