//! Expands row-value comparisons into scalar comparisons.

use crate::SqlState;
use crate::error::{Span, SqlError, SqlResult};
use crate::operator::{BinaryOp, Comparison};
use crate::parse::ast::{Expr, ExprKind};
use alloc::format;
use alloc::vec;
use alloc::vec::Vec;

fn make_expr(kind: ExprKind, span: Span) -> Expr {
    // `height`, the depth of the expression tree, serves only the parser's nesting limit. Parsing
    // is over and has already allowed for this expansion, so zero is safe.
    Expr { kind, span, height: 0 }
}

fn compare(op: Comparison, lhs: &Expr, rhs: &Expr, span: Span) -> Expr {
    // A `Chain` is a first operand followed by (operator, operand) pairs.
    let rest = vec![(BinaryOp::Compare(op), rhs.clone())];
    make_expr(ExprKind::Chain(lhs.clone().into(), rest), span)
}

/// Ordering is lexicographic: `(a, b) <= (x, y)` becomes `a < x OR (a = x AND b <= y)`.
pub(super) fn expand_comparison(
    op: Comparison,
    left: &Expr,
    right: &Expr,
    span: Span,
) -> SqlResult<Expr> {
    let (ExprKind::Row(left), ExprKind::Row(right)) = (&left.kind, &right.kind) else {
        return Err(SqlError::at(
            SqlState::UndefinedFunction,
            span,
            "a row can only be compared with another row",
        ));
    };
    if left.len() != right.len() {
        let message = format!(
            "unequal number of entries in row expressions: {} and {}",
            left.len(),
            right.len()
        );
        return Err(SqlError::at(SqlState::SyntaxError, span, message));
    }
    let pairs = || left.iter().zip(right);
    let prefix_equalities = |count: usize| -> Vec<Expr> {
        pairs().take(count).map(|(a, b)| compare(Comparison::Equal, a, b, span)).collect()
    };
    let strict_op = match op {
        Comparison::Equal => {
            return Ok(make_expr(ExprKind::And(prefix_equalities(left.len())), span));
        }
        Comparison::NotEqual => {
            let parts = pairs().map(|(a, b)| compare(op, a, b, span)).collect();
            return Ok(make_expr(ExprKind::Or(parts), span));
        }
        Comparison::Less | Comparison::LessEqual => Comparison::Less,
        Comparison::Greater | Comparison::GreaterEqual => Comparison::Greater,
    };
    let last = left.len() - 1;
    let disjunct = |(i, (lhs, rhs)): (usize, (&Expr, &Expr))| {
        let mut parts = prefix_equalities(i);
        parts.push(compare(if i == last { op } else { strict_op }, lhs, rhs, span));
        make_expr(ExprKind::And(parts), span)
    };
    Ok(make_expr(ExprKind::Or(pairs().enumerate().map(disjunct).collect()), span))
}

pub(super) fn expand_in_list(
    row: &Expr,
    list: &[Expr],
    negated: bool,
    span: Span,
) -> SqlResult<Expr> {
    let equals = |rhs: &Expr| expand_comparison(Comparison::Equal, row, rhs, span);
    let disjunction =
        make_expr(ExprKind::Or(list.iter().map(equals).collect::<SqlResult<_>>()?), span);
    Ok(if negated { make_expr(ExprKind::Not(disjunction.into()), span) } else { disjunction })
}
