//! Finds the tables that a scenario's SQL uses, before a run has created any.
//!
//! The functions work on SQL's tokens, so case, spacing and comments make no difference. They do not
//! use the parser, which a page without a SQL cluster should not have to download.

use shardlab_sql_syntax::scanner::{Syntax, Token, scan};

/// The table from which a template such as `select … from t where id = :id` reads by key.
pub(crate) fn read_by_key(sql: &str) -> Option<String> {
    let tokens: Vec<Token<'_>> = scan(sql).collect();
    if !tokens.first()?.is("select") {
        return None;
    }
    let source = tokens.iter().position(|token| token.is("from"))?;
    let [_, table, keyword, condition @ ..] = &tokens[source..] else { return None };
    let has_parameter =
        condition.array_windows().any(|[left, right]| left.is("=") && right.is(":"));
    table.name().filter(|_| keyword.is("where") && has_parameter)
}

/// The first table that a script creates.
pub(crate) fn first_created(script: &str) -> Option<String> {
    Syntax::Postgres.statements(script).find_map(|statement| {
        let mut tokens = scan(statement);
        if !(tokens.eat("create") && tokens.eat("table")) {
            return None;
        }
        let name_position = if tokens.at(&["if", "not", "exists"]) { 3 } else { 0 };
        tokens.nth(name_position)?.name()
    })
}
