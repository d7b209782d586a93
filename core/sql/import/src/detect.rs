//! Tells the schemas of other databases from SQL that runs as written.
//!
//! Importing everything that fails to parse would hide the user's typos behind warnings. Text is
//! therefore imported only if it has a positive sign of another database: a statement that dumps
//! contain, another system's way of sharding, or a type or option that this engine lacks. For
//! example, `CREATE TABLE t (id inet)` is imported, but `CREATE TABLE t (id intt)` is not.

use crate::citus::CITUS_FUNCTIONS;
use crate::dump::{Entry, split};
use crate::lexer::TokenKind;
use crate::reader::{TokenReader, split_commas};
use crate::table::at_index_or_family_definition;
use crate::types::is_foreign_type;
use alloc::vec::Vec;
use shardlab_sql_syntax::parse;
use shardlab_sql_value::Dialect;

/// Beginnings of statements that mark a dump.
const DUMP_PREFIXES: [&[&str]; 9] = [
    &["comment", "on"],
    &["lock", "tables"],
    &["create", "schema"],
    &["create", "database"],
    &["create", "extension"],
    &["alter", "table", "only"],
    &["select", "pg_catalog", ".", "set_config"],
    &["select", "pg_catalog", ".", "setval"],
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
    let entries = split(text, /* first_line */ 1);
    let statements: Vec<_> =
        entries.iter().filter_map(Entry::statement).map(TokenReader::new).collect();
    let has = |prefixes: &[&[&str]]| {
        statements.iter().any(|statement| prefixes.iter().any(|words| statement.at(words)))
    };
    let is_declared = |name: &str| has(&[&["create", "type", name], &["create", "domain", name]]);
    let has_foreign_sharding = entries.iter().any(|entry| matches!(entry, Entry::VSchema { .. }))
        || statements.iter().any(|statement| is_citus_call(*statement));
    let has_table_options = statements.iter().copied().any(has_foreign_options);
    if has(&DUMP_PREFIXES) || has_foreign_sharding || has_table_options {
        return true;
    }
    // The weaker signs count only in a text that creates a table.
    if !has(&[&["create", "table"]]) {
        return false;
    }
    let is_foreign = |statement: &TokenReader<'_>| {
        is_mysql_set(*statement) || has_foreign_element(*statement, &is_declared)
    };
    let resembles_dump = has(&SCHEMA_PREFIXES);
    statements.iter().any(is_foreign) || fails_on_foreign_syntax(text, resembles_dump)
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
        let mut suffixes = (0..statement.len()).map(|start| TokenReader::new(&statement[start..]));
        TokenReader::new(statement).at(&["create", "table"])
            && suffixes.any(|suffix| PHRASES.iter().any(|words| suffix.at(words)))
    })
}

fn is_citus_call(mut statement: TokenReader<'_>) -> bool {
    statement.eat(&["select"]) && statement.skip_to(&CITUS_FUNCTIONS)
}

fn is_mysql_set(mut statement: TokenReader<'_>) -> bool {
    statement.eat(&["set"])
        && statement.peek().is_some_and(|variable| {
            variable.text.starts_with('@')
                || ["names", "foreign_key_checks", "unique_checks", "sql_mode"]
                    .contains(&variable.text.as_str())
        })
}

/// Whether CREATE TABLE has an option of another database after its column list.
fn has_foreign_options(mut statement: TokenReader<'_>) -> bool {
    let creates_table = statement.eat(&["create", "table"]);
    statement.eat(&["if", "not", "exists"]);
    if !creates_table || statement.qualified_name().is_none() {
        return false;
    }
    // The search also stops at AS, because the words after it belong to a query.
    let stops = ["partition", "locality", "engine", "charset", "auto_increment", "as"];
    let has_option = statement.skip_to(&stops) && !statement.at(&["as"]);
    // PARTITION BY with EVERY is this engine's own syntax for time partitions.
    has_option && !statement.skip_to(&["every"])
}

/// Whether CREATE TABLE or ALTER TABLE has a foreign type, an inline index or a MySQL column
/// option. `is_declared` says whether the input itself creates a type of the given name.
pub(crate) fn has_foreign_element(
    mut statement: TokenReader<'_>,
    is_declared: &dyn Fn(&str) -> bool,
) -> bool {
    let is_table_ddl = statement.eat(&["create", "table"]) || statement.eat(&["alter", "table"]);
    if !is_table_ddl || !statement.skip_to(&["(", "add", "as"]) || statement.at(&["as"]) {
        return false;
    }
    let elements = split_commas(statement.bracketed().unwrap_or(statement.tokens));
    elements.into_iter().any(|element| is_foreign_element(TokenReader::new(element), is_declared))
}

/// The test of `has_foreign_element` for one column, constraint or index.
fn is_foreign_element(mut element: TokenReader<'_>, is_declared: &dyn Fn(&str) -> bool) -> bool {
    element.eat(&["add"]);
    element.eat(&["column"]);
    element.eat(&["if", "not", "exists"]);
    if (element.at(&["key"]) || element.at(&["index"])) && at_index_or_family_definition(element) {
        return true;
    }
    if element.eat_any(&["constraint", "like"]).is_some() {
        return false;
    }
    // Skip the name of the column.
    element.next();
    let has_foreign_type = element.peek().is_some_and(|token| {
        token.kind == TokenKind::Word && is_foreign_type(&token.text) && !is_declared(&token.text)
    });
    let mut pairs = element.tokens.windows(2).map(TokenReader::new);
    let has_on_update = pairs.any(|pair| pair.at(&["update", "current_timestamp"]));
    has_foreign_type || has_on_update || element.skip_to(&["auto_increment", "unsigned"])
}

/// Whether `text` fails to parse at one of `FOREIGN_LEXEMES`, or in the DDL of something that
/// resembles a dump. Any other parse error is presumed to be the user's mistake.
fn fails_on_foreign_syntax(text: &str, resembles_dump: bool) -> bool {
    let Some(span) = parse(text, Dialect::Postgres).err().and_then(|error| error.span) else {
        return false;
    };
    let before_error =
        split(text.get(..span.end as usize).unwrap_or_default(), /* first_line */ 1);
    let failed_statement = before_error.iter().rev().find_map(Entry::statement).unwrap_or_default();
    let is_in_ddl = TokenReader::new(failed_statement).eat_any(&["alter", "create"]).is_some();
    let lexeme = text.get(span.start as usize..span.end as usize).unwrap_or_default();
    let is_foreign_lexeme =
        FOREIGN_LEXEMES.iter().any(|foreign| foreign.eq_ignore_ascii_case(lexeme));
    // In a query or a write, a word such as `key` is more likely a column name after a typo.
    let is_in_dml = TokenReader::new(failed_statement)
        .eat_any(&["select", "with", "insert", "update", "delete"])
        .is_some();
    let may_be_column = is_in_dml && lexeme.starts_with(char::is_alphabetic);
    (is_foreign_lexeme && !may_be_column) || (resembles_dump && is_in_ddl)
}
