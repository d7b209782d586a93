//! The scenario commands of a SQL cluster, and the helpers with which the page composes them.
//!
//! In `ann: run "select count(*) from orders"`, the client `ann` sends a query. Adjacent string
//! literals are joined with newlines. This module parses `run`, and `dispatch` parses the other
//! kinds of [`Command`].
//!
//! The page's SQL editor runs a statement by adding such a line to the scenario. The editor calls
//! [`completions`] while the user types, [`validate`] to find syntax errors, and
//! [`to_scenario_line`] to quote the text.

use crate::parts::{Deployment, Revision, parse_quoted_sql};
use crate::view::inspect::TableView;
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
pub use shardlab_sql::quote_identifier;
use shardlab_sql::{Dialect, SqlError};
use shardlab_workload::{TrafficSpec, WorkloadChange, substitute};

const MAX_COMPLETIONS: usize = 8;

/// A scenario command that is addressed to a SQL cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    Run(SqlCommand),
    /// `None` stops the workload.
    Workload(Option<Rc<TrafficSpec>>),
    ChangeWorkload(Rc<WorkloadChange>),
    /// An operator's command, such as `move` or `drain`.
    Admin(ShardAdminCommand),
    /// Adds a part, such as a cache.
    Deploy(Rc<Deployment>),
    /// Changes or removes a part.
    Revise(Rc<Revision>),
}

/// The SQL of one `run` command, and the scripted client that sends it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SqlCommand {
    pub client: Rc<str>,
    /// Semicolon-separated SQL statements.
    pub text: Rc<str>,
}

/// The reason why the editor cannot submit its text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InvalidSql {
    pub message: String,
    /// The byte offset of the offending text.
    pub offset: usize,
}

impl InvalidSql {
    pub(crate) fn new(error: &SqlError, text: &str) -> Self {
        let hint = error.hint.as_ref().map_or_default(|hint| format!("; {hint}"));
        let offset = error.span.map_or(text.len(), |span| span.start as usize);
        Self { message: format!("{}{hint}", error.message), offset }
    }
}

/// The editor's suggestions for the word at the cursor.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Completions<'t> {
    /// The part of the word that has been typed, which a candidate replaces.
    pub prefix: &'t str,
    /// Lowercase keywords, and names with any quotes that they need. Column names precede keywords.
    pub candidates: Vec<String>,
}

/// Gives each parameter of a template, such as `:id`, the value 1. All offsets stay the same.
#[must_use]
pub fn with_first_values(template: &str) -> String {
    substitute(template, |name| format!("1{}", " ".repeat(name.len())))
}

/// Parses `text` and returns the number of its statements.
pub fn validate(text: &str) -> Result<usize, InvalidSql> {
    match parse(text, Dialect::Postgres) {
        Ok(statements) if statements.is_empty() => {
            Err(InvalidSql { message: String::from("expected a SQL statement"), offset: 0 })
        }
        Ok(statements) => Ok(statements.len()),
        Err(error) => Err(InvalidSql::new(&error, text)),
    }
}

/// Whether the editor highlights `word` as a keyword.
#[must_use]
pub fn is_keyword(word: &str) -> bool {
    let unreserved = ["by", "foreign", "index", "key", "primary", "references", "shard", "table"];
    let mut keywords = RESERVED_KEYWORDS.iter().chain(&STATEMENT_KEYWORDS).chain(&unreserved);
    keywords.any(|keyword| keyword.eq_ignore_ascii_case(word))
}

/// Suggests statement keywords at the start of a statement, tables after words such as FROM, and
/// otherwise columns, keywords and functions.
#[must_use]
pub fn completions<'t>(text_before_cursor: &'t str, tables: &[TableView]) -> Completions<'t> {
    let rest = text_before_cursor
        .trim_end_matches(|character: char| character.is_alphanumeric() || character == '_');
    let prefix = &text_before_cursor[rest.len()..];
    let mut candidates = Vec::new();
    // Inside a string or a comment, the last token is not the word before the cursor.
    let last_token = scan(text_before_cursor).with_comments().last();
    if prefix.is_empty() || last_token.is_some_and(|token| token.class != Class::Word) {
        return Completions { prefix, candidates };
    }
    let lowercase = prefix.to_lowercase();
    let mut add_candidate = |word: String| {
        if word.trim_start_matches('"').to_lowercase().starts_with(&lowercase)
            && word != lowercase
            && !candidates.contains(&word)
            && candidates.len() < MAX_COMPLETIONS
        {
            candidates.push(word);
        }
    };
    // The start of the text counts as following a semicolon: a statement begins there.
    let previous_word = scan(rest).last().map_or(";", |token| token.text).to_ascii_lowercase();

    if previous_word == ";" {
        STATEMENT_KEYWORDS.into_iter().map(str::to_ascii_lowercase).for_each(add_candidate);
    } else if ["from", "join", "into", "update", "table"].contains(&&*previous_word) {
        // `tables` includes global indexes, which have no columns and cannot be queried.
        let real_tables = tables.iter().filter(|table| !table.shard_key_candidates.is_empty());
        real_tables.for_each(|table| add_candidate(quote_identifier(&table.name)));
        add_candidate("generate_series".into());
    } else {
        let columns = tables.iter().flat_map(|table| &table.shard_key_candidates);
        columns.for_each(|column| add_candidate(quote_identifier(column)));
        RESERVED_KEYWORDS
            .into_iter()
            .chain(Function::names())
            .map(str::to_ascii_lowercase)
            .for_each(add_candidate);
    }
    Completions { prefix, candidates }
}

/// Formats SQL as a `run` command.
#[must_use]
pub fn to_scenario_line(client: &str, text: &str) -> String {
    format!("{client}: run {}", quoted_lines(text))
}

/// Formats SQL as one string literal per line. Double quotes would end a literal, so they become
/// backticks around identifiers and `\x22` in strings.
pub(super) fn quoted_lines(text: &str) -> String {
    let text = without_double_quotes(text);
    let lines = text.lines().map(str::trim_end).filter(|line| !line.is_empty());
    Vec::from_iter(lines.map(|line| format!("\"{line}\""))).join(" ")
}

/// Parses the SQL after `run`. The caller fills in `client`.
pub fn parse_command(reader: &mut Reader<'_, '_>) -> ParseResult<SqlCommand> {
    Ok(SqlCommand { client: Rc::default(), text: parse_quoted_sql(reader)? })
}
