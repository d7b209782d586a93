//! The scenario command `run`, and helpers for editing SQL on the page.
//!
//! In `ann: run "select count(*) from orders"`, the client `ann` sends a query. Adjacent string
//! literals are joined with newlines.

use super::inspect::TableView;
use crate::parts::{Deployment, parse_quoted_sql};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_sharding::admin::ShardAdminCommand;
pub use shardlab_sql::parse::scanner;
use shardlab_sql::parse::scanner::{Class, scan};
use shardlab_sql::parse::{RESERVED_KEYWORDS, STATEMENT_KEYWORDS, parse, without_double_quotes};
use shardlab_sql::plan::Function;
use shardlab_sql::{Dialect, quote_identifier, quote_literal};
pub use shardlab_sql_import::{ImportWarning, import_schema, needs_import};
use shardlab_workload::TrafficSpec;

const MAX_COMPLETIONS: usize = 8;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    Run(SqlCommand),
    /// `None` stops the workload.
    Workload(Option<Rc<TrafficSpec>>),
    Admin(ShardAdminCommand),
    Deploy(Rc<Deployment>),
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SqlCommand {
    pub client: Rc<str>,
    /// Semicolon-separated SQL statements.
    pub text: Rc<str>,
}

/// A cheap test for fragments typical of a pasted schema dump: DDL, the boilerplate of `pg_dump`
/// and `mysqldump`, or a brace, which suggests a non-SQL schema. May give false positives.
#[must_use]
pub fn may_be_schema_dump(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    ["create", "{", "comment on", "lock tables", "pg_catalog"].iter().any(|it| text.contains(it))
}

/// Returns the number of statements, or an error message with its byte range.
pub fn validate(text: &str) -> Result<usize, (String, [usize; 2])> {
    match parse(text, Dialect::Postgres) {
        Ok(statements) if statements.is_empty() => {
            Err((String::from("expected a SQL statement"), [0, 0]))
        }
        Ok(statements) => Ok(statements.len()),
        Err(error) => {
            let range = error.span.map(|it| [it.start as usize, it.end as usize]);
            Err((error.render(text), range.unwrap_or([text.len(); 2])))
        }
    }
}

#[must_use]
pub fn is_keyword(word: &str) -> bool {
    let unreserved = ["by", "foreign", "index", "key", "primary", "references", "shard", "table"];
    let mut keywords = RESERVED_KEYWORDS.iter().chain(&STATEMENT_KEYWORDS).chain(&unreserved);
    keywords.any(|it| it.eq_ignore_ascii_case(word))
}

/// The partial word before the cursor and its completions. Column names precede keywords.
#[must_use]
pub fn completions<'t>(
    text_before_cursor: &'t str,
    tables: &[TableView],
) -> (&'t str, Vec<String>) {
    let rest = text_before_cursor.trim_end_matches(|it: char| it.is_alphanumeric() || it == '_');
    let (prefix, mut candidates) = (&text_before_cursor[rest.len()..], Vec::new());
    // Inside a string or a comment, the last token is not the word before the cursor.
    let last_token = scan(text_before_cursor).with_comments().last();
    if prefix.is_empty() || last_token.is_some_and(|token| token.class != Class::Word) {
        return (prefix, candidates);
    }
    let lowercase = prefix.to_ascii_lowercase();
    let mut add_candidate = |word: &str| {
        let word = word.to_ascii_lowercase();
        if word.starts_with(&lowercase)
            && word != lowercase
            && !candidates.contains(&word)
            && candidates.len() < MAX_COMPLETIONS
        {
            candidates.push(word);
        }
    };
    // The start of the text counts as following a semicolon: a statement begins there.
    let previous_word = scan(rest).last().map_or(";", |token| token.text).to_ascii_lowercase();
    // `tables` includes global indexes. `shard_key_candidates` is empty for those, and lists all
    // columns of a real table.
    if previous_word == ";" {
        STATEMENT_KEYWORDS.into_iter().for_each(add_candidate);
    } else if ["from", "join", "into", "update", "table"].contains(&&*previous_word) {
        tables
            .iter()
            .filter(|it| !it.shard_key_candidates.is_empty())
            .for_each(|it| add_candidate(&it.name));
        add_candidate("generate_series");
    } else {
        tables.iter().flat_map(|it| &it.shard_key_candidates).for_each(|it| add_candidate(it));
        RESERVED_KEYWORDS.into_iter().chain(Function::names()).for_each(add_candidate);
    }
    (prefix, candidates)
}

/// The statement that reshards a table by `column`, or without one makes it a reference table
/// (copied to every shard).
///
/// A table's `vendor` names the database whose hash function it emulates. The statement reuses this
/// table's, or else any other's, so that equal keys of different tables share a shard.
#[must_use]
pub fn reshard_statement(
    tables: &[TableView],
    table: &TableView,
    column: Option<&String>,
) -> String {
    let vendor = table.vendor.or_else(|| tables.iter().find_map(|it| it.vendor));
    let (table, using) = (quote_identifier(&table.name), vendor.map_or("", |_| " using "));
    let hash = |column: &String| {
        format!("hash ({}){using}{}", quote_identifier(column), vendor.unwrap_or_default())
    };
    let rule = column.map_or_else(|| String::from("reference"), hash);
    format!("alter table {table} shard by {rule}")
}

/// The statement that gives one value of the shard key a shard of its own. The engine casts the
/// literal to the key's type.
#[must_use]
pub fn isolate_tenant_statement(table: &str, tenant: &str) -> String {
    format!("alter table {} isolate tenant {}", quote_identifier(table), quote_literal(tenant))
}

/// Formats SQL as a `run` command with one string literal per line. Double quotes would end a
/// literal, so they become backticks around identifiers and `\x22` in strings.
#[must_use]
pub fn to_scenario_line(client: &str, text: &str) -> String {
    let text = without_double_quotes(text);
    let lines = text.lines().map(str::trim_end).filter(|line| !line.is_empty());
    let lines: Vec<String> = lines.map(|line| format!("\"{line}\"")).collect();
    format!("{client}: run {}", lines.join(" "))
}

/// Parses the SQL after `run`. The caller fills in `client`.
pub fn parse_command(reader: &mut Reader<'_, '_>) -> ParseResult<SqlCommand> {
    Ok(SqlCommand { client: Rc::default(), text: parse_quoted_sql(reader)? })
}
