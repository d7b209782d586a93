//! Builds the syntax trees of the statements that `foreign_keys` runs. They have no SQL text, so
//! their spans are empty, and their keys need not be quoted and parsed again.

use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::Table;
use shardlab_sql_syntax::ast::{
    Expr, ExprKind, Ident, LockStrength, LockWaitPolicy, LockingClause, Query, QueryTerm, Select,
    SelectItem, TableRef, TableRefKind, TableWithJoins,
};
use shardlab_sql_syntax::statement::{Assignment, ConflictResolution, Statement, Update};
use shardlab_sql_value::Value;
use shardlab_sql_value::error::Span;

pub(super) fn ident(text: &str) -> Ident {
    Ident { text: text.into(), span: Span::default() }
}

/// Upper bound on the height of a generated expression: CASE, IN, CASE, CAST, column.
const GENERATED_EXPR_HEIGHT: u16 = 5;

pub(super) fn expr(kind: ExprKind) -> Expr {
    Expr { kind, span: Span::default(), height: GENERATED_EXPR_HEIGHT }
}

pub(super) fn column(table: &Table, position: usize) -> Expr {
    expr(ExprKind::Column { table: None, name: ident(&table.columns[position].name) })
}

/// Builds the predicate `(operands) IN (keys)`.
pub(super) fn key_predicate(operands: Vec<Expr>, keys: &[Vec<Value>]) -> Expr {
    expr(ExprKind::InKeys(operands, keys.concat().into()))
}

/// Builds `SELECT columns FROM table WHERE filter LIMIT limit FOR KEY SHARE`.
pub(super) fn select_for_key_share(
    table: &Table,
    columns: &[usize],
    filter: Expr,
    limit: Option<i64>,
) -> Statement {
    let span = Span::default();
    let kind = TableRefKind::Named(ident(&table.name));
    let source = TableRef { kind, alias: None, column_aliases: Vec::new(), lateral: false, span };
    let select = Select {
        distinct: false,
        distinct_on: Vec::new(),
        items: columns
            .iter()
            .map(|position| SelectItem::Expr(column(table, *position), None))
            .collect(),
        from: vec![TableWithJoins { first: source, joins: Vec::new() }],
        filter: Some(filter),
        group_by: Vec::new(),
        grouping_sets: Vec::new(),
        having: None,
        windows: Vec::new(),
        span,
    };
    let (strength, wait_policy) = (LockStrength::KeyShare, LockWaitPolicy::Wait);
    Statement::Query(Query {
        with: Vec::new(),
        first: QueryTerm::Select(select.into()),
        set_operations: Vec::new(),
        order_by: Vec::new(),
        limit: limit.map(|limit| expr(ExprKind::Literal(Value::Integer(limit)))),
        offset: None,
        takes_locks: true,
        locks: vec![LockingClause { span, strength, tables: Vec::new(), wait_policy }],
    })
}

/// Builds `UPDATE table SET assignments WHERE filter`.
pub(super) fn update(table: &Table, assignments: Vec<Assignment>, filter: Expr) -> Statement {
    Statement::Update(Update {
        with: Vec::new(),
        table: ident(&table.name),
        alias: None,
        assignments,
        from: Vec::new(),
        filter: Some(filter),
        conflict_resolution: ConflictResolution::Fail,
        returning: Vec::new(),
    })
}
