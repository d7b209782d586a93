//! Finds the end of a scenario's set-up, which playback skips.
//!
//! A scenario often begins by creating and filling tables, which is dull to watch. If it does so at
//! 0 s and runs its first query at 2 s, the page starts playing at 2 s.
//!
//! The set-up consists of the `run` commands that only create tables and insert rows, and of the
//! statements that have no time, such as the cluster's declaration. A workload without a time is
//! the exception: it starts at once, so nothing is skipped.

use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::{Span, Token, TokenKind, tokenize};
use shardlab_runtime::scenario::{Statement, When};
use shardlab_runtime::session::{Session, Time};
use shardlab_sql::parse::scanner::{Syntax, starts_with_keyword};

/// The time of the first statement that is not part of the set-up, or zero if there is none.
#[must_use]
pub fn end(session: &Session) -> Time {
    // When the statement first acts; `None` for set-up, declarations and reactions to events.
    let start = |statement: &Statement| {
        let source = source(session, statement)?;
        match statement.when {
            When::Start => source.contains("workload").then_some(Time::ZERO),
            When::At(at) => (!is_setup(source)).then_some(at),
            When::Every { from, .. } => Some(from),
            When::On { .. } => None,
        }
    };
    session.scenario().statements.iter().filter_map(start).min().unwrap_or_default()
}

/// Whether the scenario is about single statements: it has no workload, and runs SQL after its set-up.
#[must_use]
pub fn has_only_scripts(session: &Session) -> bool {
    let sources =
        || session.scenario().statements.iter().filter_map(|statement| source(session, statement));
    !sources().any(|source| source.contains("workload"))
        && sources().any(|source| sql_of_run(source).is_some() && !is_setup(source))
}

fn source<'s>(session: &'s Session, statement: &Statement) -> Option<&'s str> {
    let Span { start, end } = statement.span;
    session.text().get(start as usize..end as usize)
}

/// Whether `source` is a `run` command whose SQL consists only of CREATE and INSERT statements.
fn is_setup(source: &str) -> bool {
    let creates_or_fills = |statement: &str| starts_with_keyword(statement, &["create", "insert"]);
    sql_of_run(source).is_some_and(|sql| Syntax::Postgres.statements(&sql).all(creates_or_fills))
}

/// The SQL of a `run` command, or `None` if `source` is another command.
fn sql_of_run(source: &str) -> Option<String> {
    let lines = tokenize(source);
    let tokens = || lines.iter().flat_map(|line| &line.tokens);
    let is_quoted = |token: &&Token<'_>| token.kind == TokenKind::Quoted;
    let command = tokens().take_while(|token| !is_quoted(token)).last();
    let sql: Vec<&str> = tokens().filter(is_quoted).map(Token::unquoted).collect();
    command?.raw.ends_with("run").then(|| sql.join("\n"))
}
