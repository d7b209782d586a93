//! Replaces the DEFAULT keyword with the column's default value before binding.
//!
//! This module also enforces GENERATED ALWAYS, and applies the OVERRIDING clause of an INSERT to
//! identity columns.

use alloc::borrow::Cow;
use alloc::format;
use alloc::vec::Vec;
use shardlab_sql_query::Settings;
use shardlab_sql_query::catalog::{Column, Table};
use shardlab_sql_query::plan::size::syntax_bytes;
use shardlab_sql_syntax::ast::{Expr, ExprKind, Query, QueryTerm};
use shardlab_sql_syntax::schema::{Identity, Overriding};
use shardlab_sql_value::memory::{MemoryBudget, value_bytes};
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Value};

fn is_default(expr: &Expr) -> bool {
    matches!(expr.kind, ExprKind::Default)
}

fn is_discarded(column: &Column, overriding: Option<Overriding>) -> bool {
    column.identity.is_some() && overriding == Some(Overriding::User)
}

/// Fails if the column accepts only DEFAULT.
pub(crate) fn check_writable(column: &Column, overriding: Option<Overriding>) -> SqlResult<()> {
    let is_protected_identity = column.identity == Some(Identity::Always) && overriding.is_none();
    if column.generated.is_none() && !is_protected_identity {
        return Ok(());
    }
    let message =
        format!("column \"{}\" is GENERATED ALWAYS and accepts only DEFAULT", column.name);
    Err(SqlError::new(SqlState::GeneratedAlways, message))
}

/// Checks the target columns of an INSERT from `source`. Returns the column of each value, or
/// `None` for a value that OVERRIDING USER VALUE discards.
pub(super) fn check_targets(
    source: &Query,
    table: &Table,
    positions: &[usize],
    overriding: Option<Overriding>,
) -> SqlResult<Vec<Option<usize>>> {
    let mut targets = Vec::with_capacity(positions.len());
    for (index, position) in positions.iter().enumerate() {
        let column = &table.columns[*position];
        let is_default_in_every_row = match &source.first {
            QueryTerm::Values(rows, _) => {
                rows.iter().all(|row| row.get(index).is_some_and(is_default))
            }
            _ => false,
        };
        if !is_default_in_every_row {
            check_writable(column, overriding)?;
        }
        targets.push(if is_discarded(column, overriding) { None } else { Some(*position) });
    }
    Ok(targets)
}

/// The replacement for one DEFAULT keyword. A default that differs in each row, such as
/// `nextval()`, stays an expression. Any other is evaluated now.
fn default_expr(
    keyword: &Expr,
    column: &Column,
    settings: &Settings,
    memory: &MemoryBudget,
) -> SqlResult<Expr> {
    match &column.default_source {
        Some(source) if column.has_volatile_default => {
            Ok(Expr { span: keyword.span, ..Expr::clone(source) })
        }
        _ => Ok(Expr {
            kind: ExprKind::Literal(column.default_value(settings, memory)?),
            ..*keyword
        }),
    }
}

/// Expands the right side of an assignment to the column at `position`.
pub(super) fn expand_expr<'e>(
    expr: &'e Expr,
    table: &Table,
    position: usize,
    settings: &Settings,
    memory: &MemoryBudget,
) -> SqlResult<Cow<'e, Expr>> {
    match expr.kind {
        ExprKind::Default => {
            default_expr(expr, &table.columns[position], settings, memory).map(Cow::Owned)
        }
        _ => {
            check_writable(&table.columns[position], /* overriding */ None)?;
            Ok(Cow::Borrowed(expr))
        }
    }
}

/// Expands DEFAULT in the VALUES list of an INSERT into the columns at `positions`.
pub(super) fn expand_values<'q>(
    query: &'q Query,
    table: &Table,
    positions: &[usize],
    overriding: Option<Overriding>,
    settings: &Settings,
    memory: &MemoryBudget,
) -> SqlResult<Cow<'q, Query>> {
    let QueryTerm::Values(rows, span) = &query.first else { return Ok(Cow::Borrowed(query)) };
    // Only a plain VALUES list qualifies, not one combined with UNION or another set operation.
    if !query.set_operations.is_empty() || !rows.iter().flatten().any(is_default) {
        return Ok(Cow::Borrowed(query));
    }
    let mut rows = rows.clone();
    // Each keyword gets its own copy of the default, before the binder can charge any of them.
    // The copies are dropped after binding, so they only have to fit.
    let memory = memory.clone();
    for row in &mut rows {
        for (expr, position) in row.iter_mut().zip(positions).filter(|(expr, _)| is_default(expr)) {
            match &table.columns[*position] {
                column if is_discarded(column, overriding) => {
                    expr.kind = ExprKind::Literal(Value::Null);
                }
                column => *expr = default_expr(expr, column, settings, &memory)?,
            }
            memory.charge(match &expr.kind {
                ExprKind::Literal(value) => value_bytes(value),
                _ => syntax_bytes(expr),
            })?;
        }
    }
    Ok(Cow::Owned(Query { first: QueryTerm::Values(rows, *span), ..query.clone() }))
}
