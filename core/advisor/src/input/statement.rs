//! Classifies statements by their keywords.
//!
//! A log holds much besides the application's queries: transaction control, DDL, and the catalog
//! queries of drivers. These functions tell them apart from tokens, so that they also work on SQL
//! that the engine cannot parse.

use super::scanner::{Class, Scanner, Syntax, Token, scan};
use super::template::{instantiate, parameterize};
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql::{Dialect, parse::parse};
use shardlab_sql_import::reader::QualifiedName;

const UTILITIES: [&str; 31] = [
    "analyze",
    "checkpoint",
    "close",
    "cluster",
    "comment",
    "copy",
    "deallocate",
    "delimiter",
    "describe",
    "discard",
    "do",
    "explain",
    "fetch",
    "flush",
    "grant",
    "listen",
    "lock",
    "notify",
    "pragma",
    "refresh",
    "reindex",
    "release",
    "reset",
    "revoke",
    "savepoint",
    "set",
    "show",
    "truncate",
    "unlock",
    "use",
    "vacuum",
];
const SYSTEM_SCHEMAS: [&str; 6] =
    ["pg_catalog", "information_schema", "performance_schema", "mysql", "sys", "_vt"];
/// The prefixes of built-in functions that drivers and dumps call without a table.
const SYSTEM_FUNCTION_PREFIXES: [&str; 8] = [
    "pg_",
    "current_",
    "txid_",
    "create_distributed_",
    "create_reference_",
    "last_insert_id",
    "set_config",
    "unix_timestamp",
];
const SYSTEM_FUNCTIONS: [&str; 13] = [
    "select",
    "cast",
    "concat",
    "coalesce",
    "currval",
    "database",
    "generate_series",
    "lastval",
    "nextval",
    "now",
    "setval",
    "sleep",
    "version",
];

/// The kind of a statement, with the parts of its text that the readers need.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Statement<'t> {
    /// A query, DML or a procedure call.
    Query(&'t str),
    Prepare {
        name: &'t str,
        query: &'t str,
    },
    Execute {
        name: &'t str,
        arguments: &'t str,
    },
    Begin,
    /// The end of a transaction, whether by commit, rollback or PREPARE TRANSACTION.
    End,
    /// `SET autocommit`, with whether it is turned on.
    Autocommit(bool),
    /// CREATE, ALTER or DROP.
    Definition,
    /// Any other known command, such as SET, COPY or VACUUM.
    Utility,
    Unknown,
}

/// Returns `None` for a statement that is empty or incomplete.
pub(super) fn classify(sql: &str, syntax: Syntax) -> Option<Statement<'_>> {
    let mut tokens = syntax.scan(sql);
    let first = tokens.find(|it| it.text != "(")?;
    let has = |word| tokens.clone().any(|it| it.is(word));
    Some(match first.text.to_ascii_lowercase().as_str() {
        "select" | "insert" | "update" | "delete" | "with" | "replace" | "merge" | "upsert"
        | "call" => Statement::Query(sql),
        "declare" => Statement::Query(&sql[tokens.find(|it| it.is("for"))?.end()..]),
        "begin" | "start" => Statement::Begin,
        "rollback" if has("to") => Statement::Utility,
        "commit" | "rollback" | "end" | "abort" => Statement::End,
        "prepare" if tokens.peek()?.is("transaction") => Statement::End,
        "prepare" => Statement::Prepare {
            name: tokens.next()?.text,
            query: &sql[tokens.find(|it| it.is("as"))?.end()..],
        },
        "execute" => Statement::Execute { name: tokens.next()?.text, arguments: tokens.rest() },
        "set" if has("autocommit") => Statement::Autocommit(!has("0") && !has("off")),
        "create" | "alter" | "drop" => Statement::Definition,
        word if UTILITIES.contains(&word) => Statement::Utility,
        _ => Statement::Unknown,
    })
}

/// Whether DDL concerns a table or a part of its definition. The other kinds, such as CREATE
/// SUBSCRIPTION, hold passwords, which the importer's warnings would quote.
pub(super) fn defines_schema(sql: &str, syntax: Syntax) -> bool {
    const MODIFIERS: [&str; 7] =
        ["or", "replace", "unique", "unlogged", "temp", "temporary", "materialized"];
    let object = syntax.scan(sql).skip(1).find(|token| !token.is_any(&MODIFIERS));
    // MySQL's views can start with ALGORITHM.
    object.is_some_and(|token| {
        token.is_any(&["table", "index", "view", "type", "domain", "sequence", "algorithm"])
    })
}

pub(super) fn is_statement(sql: &str) -> bool {
    classify(sql, Syntax::Postgres).is_some_and(|it| it != Statement::Unknown)
}

/// Splits at semicolons.
pub(super) fn split(sql: &str, syntax: Syntax) -> Vec<&str> {
    let (mut statements, mut start) = (Vec::new(), 0);
    if sql.contains(';') {
        for token in syntax.scan(sql).filter(|it| it.text == ";") {
            statements.push(&sql[start..token.start]);
            start = token.end();
        }
    }
    statements.push(&sql[start..]);
    statements.retain(|it| !it.trim().is_empty());
    statements
}

/// Whether a template may touch the application's tables, as opposed to the catalog or none.
pub(super) fn is_application_query(sql: &str) -> bool {
    let tokens: Vec<Token<'_>> = scan(sql).collect();
    let mut may_touch_table = false;
    for (position, token) in tokens.iter().enumerate().skip(1) {
        let Some(name) = token.name() else { continue };
        let next = tokens.get(position + 1).map_or("", |it| it.text);
        let is_table = tokens[position - 1].is_any(&["from", "join", "into", "update", "call"]);
        if is_table && (name.starts_with("pg_") || next == "." && SYSTEM_SCHEMAS.contains(&&*name))
        {
            return false;
        }
        may_touch_table |= match next {
            "(" if !tokens[position - 1].is("into") => {
                !SYSTEM_FUNCTIONS.contains(&&*name)
                    && !SYSTEM_FUNCTION_PREFIXES.iter().any(|it| name.starts_with(it))
            }
            _ => is_table && name != "dual" || name == "join",
        };
    }
    may_touch_table
}

/// Whether the text stops where a statement cannot.
pub(super) fn is_incomplete(sql: &str, syntax: Syntax) -> bool {
    let (template, slots) = parameterize(sql, syntax);
    let example = instantiate(&template, &vec!["1".into(); slots.len()]);
    syntax.scan(sql).any(|it| it.class == Class::Unterminated)
        || syntax.scan(sql).map(|it| it.nesting()).sum::<i32>() != 0
        || parse(&example, Dialect::Postgres)
            .is_err_and(|it| it.span.is_some_and(|span| span.end as usize >= example.len()))
}

/// Reads a possibly qualified name, after any `IF NOT EXISTS` or `ONLY`.
pub(super) fn table_name(tokens: &mut Scanner<'_>) -> Option<QualifiedName> {
    let first = tokens.find(|it| !it.is_any(&["if", "not", "exists", "only"]))?;
    let mut path = QualifiedName { schema: None, name: first.name()? };
    while tokens.eat(".") {
        path = QualifiedName { schema: Some(path.name), name: tokens.next()?.name()? };
    }
    Some(path)
}
