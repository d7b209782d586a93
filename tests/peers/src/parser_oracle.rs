//! Checks that our parser and the `sqlparser` crate group operators in the same way.
//!
//! The two syntax trees have different types, so they cannot be compared directly. Instead,
//! sqlparser's tree is printed with parentheses around every operand, and we parse that text too.
//! For example, it prints `a or b and c` as `(a) OR ((b) AND (c))`. If the parsers agree, our two
//! trees are equal.
//!
//! The method assumes that redundant parentheses leave no trace in our tree. That is false for
//! chains of operators, signed literals and subqueries, around which `parenthesize` adds none.

use std::ops::ControlFlow;

use shardlab::sql::Dialect;
use shardlab::sql::parse::parse;
use sqlparser::ast::{BinaryOperator, Expr, visit_expressions_mut};
use sqlparser::dialect::SQLiteDialect;
use sqlparser::parser::Parser;

/// Returns `false` if sqlparser rejects the statement, so that nothing can be compared.
///
/// # Panics
///
/// Panics if the parsers read the statement differently.
pub(crate) fn compare(sql: &str) -> bool {
    let Some(parenthesized) = parenthesize(sql) else { return false };
    let ours = normalized_ast(sql);
    assert!(
        ours.is_some() && ours == normalized_ast(&parenthesized),
        "sqlparser reads\n{sql}\nas\n{parenthesized}"
    );
    true
}

/// Precedence of the operators that our parser flattens into left-associative chains.
fn precedence(expr: &Expr) -> Option<u8> {
    let Expr::BinaryOp { op, .. } = expr else { return None };
    match op {
        BinaryOperator::Or => Some(1),
        BinaryOperator::And => Some(2),
        BinaryOperator::Plus | BinaryOperator::Minus => Some(3),
        BinaryOperator::Multiply | BinaryOperator::Divide | BinaryOperator::Modulo => Some(4),
        _ => None,
    }
}

/// Prints `text` with parentheses that make sqlparser's grouping explicit.
fn parenthesize(text: &str) -> Option<String> {
    let parser = Parser::new(&SQLiteDialect {}).with_recursion_limit(400);
    let mut statements = parser.try_with_sql(text).ok()?.parse_statements().ok()?;
    let _ = visit_expressions_mut(&mut statements, |expr| {
        let outer_precedence = precedence(expr);
        let operands_to_wrap = match expr {
            // Our parser reads `a + b - c` as one flat chain, which parentheses around `a + b`
            // would turn into a different AST.
            Expr::BinaryOp { left, right, .. }
                if outer_precedence.is_some() && precedence(left) == outer_precedence =>
            {
                vec![right]
            }
            Expr::BinaryOp { left, right, .. } => vec![left, right],
            Expr::Between { expr, low, high, .. } => vec![expr, low, high],
            // Keep signed literals such as `-1` intact.
            Expr::UnaryOp { expr, .. } if matches!(**expr, Expr::Value(_)) => Vec::new(),
            Expr::UnaryOp { expr, .. }
            | Expr::IsNull(expr)
            | Expr::IsNotNull(expr)
            | Expr::In { expr, .. } => vec![expr],
            _ => Vec::new(),
        };
        for part in operands_to_wrap {
            // A subquery has its own parentheses. A second pair would belong to the query, as in
            // `((select 1) union select 2)`, and our tree keeps it as a nested query.
            if matches!(**part, Expr::Subquery(_)) {
                continue;
            }
            let inner = std::mem::replace(&mut **part, Expr::value(sqlparser::ast::Value::Null));
            **part = Expr::Nested(inner.into());
        }
        ControlFlow::<()>::Continue(())
    });
    Some(statements.iter().map(|statement| format!("{statement};")).collect())
}

/// Our AST's debug output, without the source offsets and expression heights that parentheses
/// change. `None` if we reject the text.
fn normalized_ast(text: &str) -> Option<String> {
    let statements = parse(text, Dialect::Sqlite).ok()?;
    let debug_text = format!("{statements:?}");
    let mut normalized = String::new();
    let mut follows_ignored_field = false;
    for word in debug_text.split(' ') {
        let is_number = word.starts_with(|first: char| first.is_ascii_digit());
        if !(follows_ignored_field && is_number) {
            normalized.push_str(word);
        }
        follows_ignored_field = matches!(word, "start:" | "end:" | "height:");
    }
    Some(normalized)
}
