//! Classifies statements by their keywords.
//!
//! A log holds much besides the application's queries: transaction control, DDL, and the catalog
//! queries of drivers. These functions tell them apart from tokens, so that they also work on SQL
//! that the engine cannot parse.

use super::scanner::{Class, Scanner, Syntax, Token, scan};
use super::table_names::named_tables;
use super::template::{Parameterized, instantiate, parameterize};
use crate::export::fragment::is_system_relation;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql::{Dialect, parse::parse};
use shardlab_sql_import::reader::QualifiedName;

/// The first words of the commands that neither query nor define the application's tables.
const UTILITIES: [&str; 30] = [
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
    "show",
    "truncate",
    "unlock",
    "use",
    "vacuum",
];
/// The catalogs of PostgreSQL, MySQL and Vitess.
const SYSTEM_SCHEMAS: [&str; 6] =
    ["pg_catalog", "information_schema", "performance_schema", "mysql", "sys", "_vt"];
/// The prefixes of built-in functions that drivers and dumps call without a table.
const SYSTEM_FUNCTION_PREFIXES: [&str; 7] = [
    "pg_",
    "txid_",
    "create_distributed_",
    "create_reference_",
    "last_insert_id",
    "set_config",
    "unix_timestamp",
];
/// Words before a parenthesis that cannot be a function of the application.
const SYSTEM_FUNCTIONS: [&str; 23] = [
    "select",
    "cast",
    "concat",
    "coalesce",
    "current_database",
    "current_date",
    "current_query",
    "current_role",
    "current_schema",
    "current_schemas",
    "current_setting",
    "current_time",
    "current_timestamp",
    "current_user",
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
pub enum Statement<'t> {
    /// A query, DML or a procedure call.
    Query(&'t str),
    /// `PREPARE name AS query`.
    Prepare {
        name: &'t str,
        query: &'t str,
    },
    /// `EXECUTE name (1, 2)`. The arguments include their parentheses.
    Execute {
        name: &'t str,
        arguments: &'t str,
    },
    /// The start of a transaction, which ends any open one. This includes `COMMIT AND CHAIN`.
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
#[must_use]
pub fn classify(sql: &str, syntax: Syntax) -> Option<Statement<'_>> {
    let mut tokens = syntax.scan(sql);
    let first = tokens.find(|token| token.text != "(")?;
    let has = |word| tokens.clone().any(|token| token.is(word));
    Some(match first.text.to_ascii_lowercase().as_str() {
        "select" | "insert" | "update" | "delete" | "with" | "replace" | "merge" | "upsert"
        | "call" => Statement::Query(sql),
        // A cursor counts as one call of its query.
        "declare" => Statement::Query(&sql[tokens.find(|token| token.is("for"))?.end()..]),
        "start" if has("slave") || has("replica") => Statement::Utility,
        "begin" | "start" => Statement::Begin,
        "xa" if has("start") || has("begin") => Statement::Begin,
        "xa" if has("prepare") || has("commit") || has("rollback") => Statement::End,
        // A rollback to a savepoint does not end the transaction.
        "rollback" if has("to") => Statement::Utility,
        "commit" | "rollback" | "end" | "abort" if has("chain") && !has("no") => Statement::Begin,
        "commit" | "rollback" | "end" | "abort" => Statement::End,
        "prepare" if tokens.peek()?.is("transaction") => Statement::End,
        "prepare" => Statement::Prepare {
            name: tokens.next()?.text,
            query: &sql[tokens.find(|token| token.is("as"))?.end()..],
        },
        "execute" => Statement::Execute { name: tokens.next()?.text, arguments: tokens.rest() },
        "set" => assigned_autocommit(tokens).map_or(Statement::Utility, Statement::Autocommit),
        "create" | "alter" | "drop" => Statement::Definition,
        "rename" if has("table") => Statement::Definition,
        word if UTILITIES.contains(&word) => Statement::Utility,
        _ => Statement::Unknown,
    })
}

/// The value that a SET gives the session's `autocommit`, if any. The statement may set other
/// variables too, or only read this one, as `SET @old = @@autocommit` does.
fn assigned_autocommit(mut tokens: Scanner<'_>) -> Option<bool> {
    let mut is_global = false;
    loop {
        let token = tokens.next()?;
        if token.is_any(&["global", "persist", "persist_only"]) {
            is_global = true;
        } else if token.is(",") {
            is_global = false;
        } else if token.is("autocommit") && !is_global && !tokens.at(&[","]) {
            let value = tokens.find(|next| next.class != Class::Symbol && !next.is("to"))?;
            return Some(!value.is_any(&["0", "off", "'off'", "false"]));
        }
    }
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

/// The name that `CREATE VIEW name …` or a similar definition from the importer creates.
pub(super) fn created_name(definition: &str) -> Option<String> {
    scan(definition).nth(2)?.name()
}

/// Whether the text starts like a known kind of statement.
pub(super) fn is_statement(sql: &str) -> bool {
    classify(sql, Syntax::Postgres).is_some_and(|statement| statement != Statement::Unknown)
}

/// Splits at the semicolons outside quotes and comments, and drops blank statements.
pub(super) fn split(sql: &str, syntax: Syntax) -> Vec<&str> {
    let mut statements = Vec::new();
    let mut start = 0;
    // Most log entries have no semicolon, and need not be scanned.
    if sql.contains(';') {
        for token in syntax.scan(sql).filter(|token| token.text == ";") {
            statements.push(&sql[start..token.start]);
            start = token.end();
        }
    }
    statements.push(&sql[start..]);
    statements.retain(|statement| !statement.trim().is_empty());
    statements
}

/// Whether a template may touch the application's tables, as opposed to the catalog or none.
///
/// A statement that reads the catalog counts only if it also names another table. In any other
/// statement, a sign of a table suffices. For example, `SELECT version()` has none, whereas
/// `SELECT place_order($1)` may reach any table.
#[must_use]
pub fn is_application_query(sql: &str) -> bool {
    is_plainly_application_query(sql) || named_tables(sql).iter().any(is_application_table)
}

fn is_application_table(table: &QualifiedName) -> bool {
    match &table.schema {
        Some(schema) => !SYSTEM_SCHEMAS.contains(&schema.as_str()),
        None => !is_system_relation(&table.name) && table.name != "dual",
    }
}

/// Whether the statement appears to use a table or a function, and does not mention the catalog.
fn is_plainly_application_query(sql: &str) -> bool {
    let tokens: Vec<Token<'_>> = scan(sql).collect();
    let mut may_touch_table = false;
    for (position, token) in tokens.iter().enumerate().skip(1) {
        let Some(name) = token.name() else { continue };
        let previous = tokens[position - 1];
        let next = tokens.get(position + 1).map_or("", |next| next.text);
        let is_table = previous.is_any(&["from", "join", "into", "update", "call"]);
        // After INTO, a parenthesis opens a list of columns.
        let is_function = next == "(" && !previous.is("into");
        let is_catalog = if next == "." {
            SYSTEM_SCHEMAS.contains(&&*name) && !ends_in_from_of_expression(&tokens[..position])
        } else if is_function {
            name.starts_with("pg_")
        } else {
            // An application's table may have the prefix too, as `pg_search_documents` does.
            is_system_relation(&name)
        };
        if is_table && is_catalog {
            return false;
        }
        may_touch_table |= if is_function {
            // A function of the application can read any table.
            !is_system_function(&name)
        } else {
            // `dual` is MySQL's dummy table. A join is taken to involve tables, whatever its
            // operands look like.
            (is_table && name != "dual") || name == "join"
        };
    }
    may_touch_table
}

/// Recognizes `IS DISTINCT FROM` and `extract(year FROM`, after which `sys.created` is a column.
fn ends_in_from_of_expression(tokens: &[Token<'_>]) -> bool {
    matches!(tokens, [.., word, _from] if word.is("distinct"))
        || matches!(tokens, [.., function, _open, _unit, _from] if function.is("extract"))
}

fn is_system_function(name: &str) -> bool {
    SYSTEM_FUNCTIONS.contains(&name)
        || SYSTEM_FUNCTION_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}

/// Whether the text stops where a statement cannot: within quotes or parentheses, or at a point
/// where the parser expects more.
pub(super) fn is_incomplete(sql: &str, syntax: Syntax) -> bool {
    let has_open_quote = syntax.scan(sql).any(|token| token.class == Class::Unterminated);
    if has_open_quote || has_unbalanced_brackets(sql, syntax) {
        return true;
    }
    let example = with_dummy_values(sql, syntax);
    let Err(error) = parse(&example, Dialect::Postgres) else { return false };
    error.span.is_some_and(|span| span.end as usize >= example.len())
}

/// Whether the parser accepts every statement in the text.
pub(super) fn is_well_formed(sql: &str, syntax: Syntax) -> bool {
    let mut statements = syntax.statements(sql);
    statements.all(|sql| parse(&with_dummy_values(sql, syntax), Dialect::Postgres).is_ok())
}

/// Replaces all values by `1`, because the parser knows neither placeholders nor MySQL's strings.
fn with_dummy_values(sql: &str, syntax: Syntax) -> String {
    let Parameterized { template, slots } = parameterize(sql, syntax);
    instantiate(&template, &vec!["1".into(); slots.len()])
}

/// Whether the numbers of opening and closing brackets differ.
#[must_use]
pub fn has_unbalanced_brackets(sql: &str, syntax: Syntax) -> bool {
    syntax.scan(sql).map(|token| token.nesting()).sum::<i32>() != 0
}

/// Reads a possibly qualified name, after any `IF NOT EXISTS` or `ONLY`.
pub(super) fn table_name(tokens: &mut Scanner<'_>) -> Option<QualifiedName> {
    let first = tokens.find(|token| !token.is_any(&["if", "not", "exists", "only"]))?;
    let mut path = QualifiedName { schema: None, name: first.name()? };
    while tokens.eat(".") {
        path = QualifiedName { schema: Some(path.name), name: tokens.next()?.name()? };
    }
    Some(path)
}
