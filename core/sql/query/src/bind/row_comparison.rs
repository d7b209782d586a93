//! Expands comparisons of row constructors into scalar comparisons, before they are bound.
//!
//! For example, `(a, b) = (1, 2)` becomes `a = 1 AND b = 2`. The expansion has SQL's rules for
//! NULL, and lets the planner use its parts to prune shards and to choose an index. It works on the
//! syntax tree, so each pair of members is then coerced like any other comparison.

use super::subquery::as_row;
use crate::plan::size::syntax_bytes;
use alloc::boxed::Box;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_syntax::ast::{ChainLink, Expr, ExprKind};
use shardlab_sql_value::error::{Span, unsupported};
use shardlab_sql_value::memory::MemoryBudget;
use shardlab_sql_value::operator::{BinaryOp, Comparison};
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Type};

fn make_expr(kind: ExprKind, span: Span) -> Expr {
    // `height`, the depth of the expression tree, serves only the parser's nesting limit. Parsing
    // is over and has already allowed for this expansion, so zero is safe.
    Expr { kind, span, height: 0 }
}

fn compare(op: Comparison, lhs: &Expr, rhs: &Expr, span: Span) -> Expr {
    // A nested row is compared as a record, in which NULL equals NULL.
    if matches!(lhs.kind, ExprKind::Row(_)) {
        let record = make_expr(ExprKind::Cast(lhs.clone().into(), Type::Record.into()), span);
        return compare(op, &record, rhs, span);
    }
    let rest = vec![ChainLink { op: BinaryOp::Compare(op), operand: rhs.clone() }];
    make_expr(ExprKind::Chain(lhs.clone().into(), rest), span)
}

/// Ordering is lexicographic: `(a, b) <= (x, y)` becomes `a < x OR (a = x AND b <= y)`.
pub(super) fn expand_comparison(
    op: Comparison,
    left: &Expr,
    right: &Expr,
    span: Span,
    memory: &MemoryBudget,
) -> SqlResult<Expr> {
    let operand_bytes = syntax_bytes(left) + syntax_bytes(right);
    memory.charge(operand_bytes)?;
    let (ExprKind::Row(left), ExprKind::Row(right)) = (&left.kind, &right.kind) else {
        // The operands are compared as records.
        return Ok(compare(op, left, right, span));
    };
    check_members(left, right, span)?;
    let pairs = || left.iter().zip(right);
    let prefix_equalities = |count: usize| -> Vec<Expr> {
        pairs().take(count).map(|(lhs, rhs)| compare(Comparison::Equal, lhs, rhs, span)).collect()
    };
    let strict_op = match op {
        Comparison::Equal => {
            return Ok(make_expr(ExprKind::And(prefix_equalities(left.len())), span));
        }
        Comparison::NotEqual => {
            let parts = pairs().map(|(lhs, rhs)| compare(op, lhs, rhs, span)).collect();
            return Ok(make_expr(ExprKind::Or(parts), span));
        }
        Comparison::Less | Comparison::LessEqual => Comparison::Less,
        Comparison::Greater | Comparison::GreaterEqual => Comparison::Greater,
    };
    let last = left.len() - 1;
    // Each member is repeated for every member after it.
    memory.charge(operand_bytes * last as u64)?;
    // The member at `index` decides if all before it are equal. Only the last may also be equal.
    let disjunct = |(index, (lhs, rhs)): (usize, (&Expr, &Expr))| {
        let mut parts = prefix_equalities(index);
        parts.push(compare(if index == last { op } else { strict_op }, lhs, rhs, span));
        make_expr(ExprKind::And(parts), span)
    };
    Ok(make_expr(ExprKind::Or(pairs().enumerate().map(disjunct).collect()), span))
}

/// Expands BETWEEN or IS DISTINCT FROM on row constructors; `None` for any other expression.
pub(super) fn expand_predicate(expr: &Expr, memory: &MemoryBudget) -> SqlResult<Option<Expr>> {
    let span = expr.span;
    let (kind, negated) = match &expr.kind {
        ExprKind::Between { operand: row, low, high, negated }
            if matches!(row.kind, ExprKind::Row(_)) =>
        {
            let (low, high) = (&as_row(low, row), &as_row(high, row));
            let low = expand_comparison(Comparison::GreaterEqual, row, low, span, memory)?;
            let high = expand_comparison(Comparison::LessEqual, row, high, span, memory)?;
            (ExprKind::And(vec![low, high]), negated)
        }
        ExprKind::IsDistinct { left, right, negated } => {
            let (ExprKind::Row(left), ExprKind::Row(right)) = (&left.kind, &right.kind) else {
                return Ok(None);
            };
            check_members(left, right, span)?;
            let differs = |(left, right)| {
                make_expr(
                    ExprKind::IsDistinct {
                        left: Box::new(left),
                        right: Box::new(right),
                        negated: false,
                    },
                    span,
                )
            };
            let pairs = left.iter().cloned().zip(right.iter().cloned());
            (ExprKind::Or(pairs.map(differs).collect()), negated)
        }
        _ => return Ok(None),
    };
    let expanded = make_expr(kind, span);
    Ok(Some(if *negated { make_expr(ExprKind::Not(expanded.into()), span) } else { expanded }))
}

/// Expands `row [NOT] IN (list)` into an OR of equalities.
pub(super) fn expand_in_list(
    row: &Expr,
    list: &[Expr],
    negated: bool,
    span: Span,
    memory: &MemoryBudget,
) -> SqlResult<Expr> {
    let equals = |rhs: &Expr| expand_comparison(Comparison::Equal, row, rhs, span, memory);
    let disjunction =
        make_expr(ExprKind::Or(list.iter().map(equals).collect::<SqlResult<_>>()?), span);
    Ok(if negated { make_expr(ExprKind::Not(disjunction.into()), span) } else { disjunction })
}

/// Fails unless the two rows can be compared member by member.
fn check_members(left: &[Expr], right: &[Expr], span: Span) -> SqlResult<()> {
    if left.iter().chain(right).any(Expr::is_star) {
        return Err(unsupported("\"*\" in a row comparison").with_span(span));
    }
    if left.len() != right.len() {
        let message = format!(
            "unequal number of entries in row expressions: {} and {}",
            left.len(),
            right.len()
        );
        return Err(SqlError::at(SqlState::SyntaxError, span, message));
    }
    Ok(())
}
