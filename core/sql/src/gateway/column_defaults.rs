//! Replaces the DEFAULT keyword with the column's default value before binding.

use crate::catalog::Table;
use crate::parse::ast::{Expr, ExprKind, Query, QueryTerm};
use crate::{Settings, SqlResult};
use alloc::borrow::Cow;

pub(super) fn expand_expr<'e>(
    expr: &'e Expr,
    table: &Table,
    position: usize,
    settings: &Settings,
) -> SqlResult<Cow<'e, Expr>> {
    if !matches!(expr.kind, ExprKind::Default) {
        return Ok(Cow::Borrowed(expr));
    }
    let kind = ExprKind::Literal(table.columns[position].default_value(settings)?);
    Ok(Cow::Owned(Expr { kind, ..*expr }))
}

/// Expands DEFAULT in the VALUES list of an INSERT into the columns at `positions`.
pub(super) fn expand_values<'q>(
    query: &'q Query,
    table: &Table,
    positions: &[usize],
    settings: &Settings,
) -> SqlResult<Cow<'q, Query>> {
    let is_default = |it: &Expr| matches!(it.kind, ExprKind::Default);
    // Only a plain VALUES list qualifies, not one combined with UNION or another set operation.
    let (QueryTerm::Values(rows, span), true) = (&query.first, query.set_operations.is_empty())
    else {
        return Ok(Cow::Borrowed(query));
    };
    if !rows.iter().flatten().any(is_default) {
        return Ok(Cow::Borrowed(query));
    }
    let mut rows = rows.clone();
    for row in &mut rows {
        for (expr, position) in row.iter_mut().zip(positions) {
            *expr = expand_expr(expr, table, *position, settings)?.into_owned();
        }
    }
    Ok(Cow::Owned(Query { first: QueryTerm::Values(rows, *span), ..query.clone() }))
}
