//! Replaces the DEFAULT keyword with the column's default value before binding.

use crate::catalog::Table;
use crate::parse::ast::{Expr, ExprKind, Part, Query};
use alloc::borrow::Cow;

pub(super) fn value<'e>(expr: &'e Expr, table: &Table, at: usize) -> Cow<'e, Expr> {
    if !matches!(expr.kind, ExprKind::Default) {
        return Cow::Borrowed(expr);
    }
    let kind = ExprKind::Literal(table.columns[at].default.clone());
    Cow::Owned(Expr { kind, ..*expr })
}

/// Expands DEFAULT in the VALUES list of an INSERT into the columns at `positions`.
pub(super) fn rows<'q>(query: &'q Query, table: &Table, places: &[usize]) -> Cow<'q, Query> {
    let is_default = |it: &Expr| matches!(it.kind, ExprKind::Default);
    let (Part::Values(rows, span), true) = (&query.first, query.rest.is_empty()) else {
        return Cow::Borrowed(query);
    };
    if !rows.iter().flatten().any(is_default) {
        return Cow::Borrowed(query);
    }
    let mut rows = rows.clone();
    for row in &mut rows {
        for (expr, at) in row.iter_mut().zip(places) {
            *expr = value(expr, table, *at).into_owned();
        }
    }
    Cow::Owned(Query { first: Part::Values(rows, *span), ..query.clone() })
}
