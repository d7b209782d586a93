//! Tells the schemas of other databases from SQL that runs as written.

use crate::dump::{Entry, split};
use crate::lexer::{Token, TokenKind};
use crate::reader::{TokenReader, split_commas};
use crate::table::at_index_or_family_definition;
use crate::types::is_foreign_type;
use alloc::vec::Vec;
use shardlab_sql_syntax::parse;
use shardlab_sql_value::Dialect;

/// Beginnings of statements that mark a dump.
const DUMP_PREFIXES: [&[&str]; 8] = [
    &["comment", "on"],
    &["lock", "tables"],
    &["create", "schema"],
    &["create", "database"],
    &["create", "extension"],
    &["alter", "table", "only"],
    &["select", "pg_catalog"],
    &["use"],
];

/// Beginnings of statements that mark a dump if some DDL does not parse.
const SCHEMA_PREFIXES: [&[&str]; 4] =
    [&["alter", "table"], &["create", "type"], &["create", "domain"], &["create", "sequence"]];

/// A parse error at one of these indicates another database's syntax.
const FOREIGN_LEXEMES: [&str; 14] = [
    "key",
    "index",
    "family",
    "generated",
    "comment",
    "collate",
    "exclude",
    "character",
    "charset",
    "zerofill",
    "delimiter",
    "with",
    "`",
    "#",
];

/// Guesses whether `text` is a foreign schema that must be imported before it can run.
#[must_use]
pub fn needs_import(text: &str) -> bool {
    let entries = split(text, 1);
    let statements: Vec<_> =
        entries.iter().filter_map(Entry::statement).map(TokenReader::new).collect();
    let has = |prefixes: &[&[&str]]| {
        statements.iter().any(|it| prefixes.iter().any(|words| it.at(words)))
    };
    let is_declared = |name: &str| has(&[&["create", "type", name], &["create", "domain", name]]);
    if has(&DUMP_PREFIXES)
        || entries.iter().any(|entry| matches!(entry, Entry::VSchema { .. }))
        || statements.iter().any(|it| is_citus_call(*it) || has_foreign_options(*it))
    {
        return true;
    }
    has(&[&["create", "table"]])
        && (statements.iter().any(|it| is_mysql_set(*it) || has_foreign_element(*it, &is_declared))
            || fails_on_foreign_syntax(text, has(&SCHEMA_PREFIXES)))
}

/// Whether a table definition has a type or an option that only MySQL has.
pub(crate) fn is_mysql(entries: &[Entry<'_>]) -> bool {
    const PHRASES: [&[&str]; 10] = [
        &["auto_increment"],
        &["tinyint"],
        &["mediumint"],
        &["mediumtext"],
        &["longtext"],
        &["int", "unsigned"],
        &["bigint", "unsigned"],
        &[")", "engine"],
        &["unique", "key"],
        &["on", "update", "current_timestamp"],
    ];
    entries.iter().filter_map(Entry::statement).any(|statement| {
        let mut suffixes = (0..statement.len()).map(|it| TokenReader::new(&statement[it..]));
        TokenReader::new(statement).at(&["create", "table"])
            && suffixes.any(|it| PHRASES.iter().any(|words| it.at(words)))
    })
}

fn is_citus_call(mut statement: TokenReader<'_>) -> bool {
    statement.eat(&["select"])
        && statement.skip_to(&["create_distributed_table", "create_reference_table"])
}

fn is_mysql_set(mut statement: TokenReader<'_>) -> bool {
    statement.eat(&["set"])
        && statement.peek().is_some_and(|it| {
            it.text.starts_with('@')
                || ["names", "foreign_key_checks", "unique_checks", "sql_mode"]
                    .contains(&it.text.as_str())
        })
}

fn has_foreign_options(mut statement: TokenReader<'_>) -> bool {
    // Words after AS belong to a query.
    statement.eat(&["create", "table"])
        && statement.qualified_name().is_some()
        && statement.skip_to(&[
            "partition",
            "locality",
            "engine",
            "charset",
            "auto_increment",
            "as",
        ])
        && !statement.at(&["as"])
        // EVERY marks our own time partitions.
        && !statement.skip_to(&["every"])
}

/// Whether CREATE TABLE or ALTER TABLE has a foreign type, an inline index or a MySQL column option.
pub(crate) fn has_foreign_element(
    mut statement: TokenReader<'_>,
    is_declared: &dyn Fn(&str) -> bool,
) -> bool {
    if !statement.eat(&["create", "table"]) && !statement.eat(&["alter", "table"])
        || !statement.skip_to(&["(", "add", "as"])
        || statement.at(&["as"])
    {
        return false;
    }
    let has_foreign_type = |it: &Token| {
        it.kind == TokenKind::Word && is_foreign_type(&it.text) && !is_declared(&it.text)
    };
    split_commas(statement.bracketed().unwrap_or(statement.tokens))
        .into_iter()
        .map(TokenReader::new)
        .any(|mut element| {
            element.eat(&["add"]);
            element.eat(&["column"]);
            if (element.at(&["key"]) || element.at(&["index"]))
                && at_index_or_family_definition(element)
            {
                return true;
            }
            element.eat_any(&["constraint", "like"]).is_none()
                && element.next().is_some()
                && (element.peek().is_some_and(has_foreign_type)
                    || element
                        .tokens
                        .windows(2)
                        .any(|it| TokenReader::new(it).at(&["update", "current_timestamp"]))
                    || element.skip_to(&["auto_increment", "unsigned"]))
        })
}

/// Any other parse error is presumed to be the user's mistake.
fn fails_on_foreign_syntax(text: &str, resembles_dump: bool) -> bool {
    let Some(span) = parse(text, Dialect::Postgres).err().and_then(|it| it.span) else {
        return false;
    };
    let before_error = split(text.get(..span.end as usize).unwrap_or_default(), 1);
    let failed_statement = before_error.iter().rev().find_map(Entry::statement).unwrap_or_default();
    let is_in_ddl = TokenReader::new(failed_statement).eat_any(&["alter", "create"]).is_some();
    let lexeme = text.get(span.start as usize..span.end as usize).unwrap_or_default();
    resembles_dump && is_in_ddl || FOREIGN_LEXEMES.iter().any(|it| it.eq_ignore_ascii_case(lexeme))
}
