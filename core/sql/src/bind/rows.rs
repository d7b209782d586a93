//! Expands row-value comparisons into scalar comparisons.

use crate::operator::{Comparison, Infix};
use crate::parse::ast::{Expr, ExprKind};
use crate::problem::{Outcome, Problem, Span};
use alloc::format;
use alloc::vec;
use alloc::vec::Vec;

fn made(kind: ExprKind, span: Span) -> Expr {
    // The parser has already reserved height for this expansion.
    Expr { kind, span, height: 0 }
}

fn pair(how: Comparison, one: &Expr, other: &Expr, span: Span) -> Expr {
    let rest = vec![(Infix::Compare(how), other.clone())];
    made(ExprKind::Chain(one.clone().into(), rest), span)
}

/// Ordering comparisons are lexicographic.
pub(super) fn compared(how: Comparison, left: &Expr, right: &Expr, span: Span) -> Outcome<Expr> {
    let (ExprKind::Row(left), ExprKind::Row(right)) = (&left.kind, &right.kind) else {
        return Err(Problem::at(span, "several values are compared with as many others"));
    };
    if left.len() != right.len() {
        let message = format!("{} values are compared with {}", left.len(), right.len());
        return Err(Problem::at(span, message));
    }
    let pairs = || left.iter().zip(right);
    let equal = |count: usize| -> Vec<Expr> {
        pairs().take(count).map(|(a, b)| pair(Comparison::Equal, a, b, span)).collect()
    };
    let strict = match how {
        Comparison::Equal => return Ok(made(ExprKind::All(equal(left.len())), span)),
        Comparison::NotEqual => {
            let parts = pairs().map(|(a, b)| pair(how, a, b, span)).collect();
            return Ok(made(ExprKind::Any(parts), span));
        }
        Comparison::Less | Comparison::LessEqual => Comparison::Less,
        Comparison::Greater | Comparison::GreaterEqual => Comparison::Greater,
    };
    let last = left.len() - 1;
    let way = |(at, (one, other)): (usize, (&Expr, &Expr))| {
        let mut parts = equal(at);
        parts.push(pair(if at == last { how } else { strict }, one, other, span));
        made(ExprKind::All(parts), span)
    };
    Ok(made(ExprKind::Any(pairs().enumerate().map(way).collect()), span))
}

pub(super) fn is_in(row: &Expr, list: &[Expr], negated: bool, span: Span) -> Outcome<Expr> {
    let same = |other: &Expr| compared(Comparison::Equal, row, other, span);
    let any = made(ExprKind::Any(list.iter().map(same).collect::<Outcome<_>>()?), span);
    Ok(if negated { made(ExprKind::Not(any.into()), span) } else { any })
}
