//! The `sql` control: free text that becomes part of a quoted string in the scenario.
//!
//! The text must not reach beyond its placeholder. A double quote or a line break would end the
//! scenario's string, and a comment or an open quote would swallow the author's SQL after it. The
//! text is therefore split by the engine's own scanner and rebuilt on one line, without comments.

use serde::Deserialize;
use shardlab_base::number::pluralize;
use shardlab_sql_syntax::ast::{Expr, ExprKind};
use shardlab_sql_syntax::scanner::{Class, Syntax, scan};
use shardlab_sql_syntax::statement::Statement;
use shardlab_sql_syntax::{Node, parse, walk, without_double_quotes};
use shardlab_sql_value::Dialect;

use super::substitute;

const MAX_SQL_BYTES: usize = 4_000;

/// SQL statements, or a fragment of one, that the learner types.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SqlControl {
    /// The text that the editor starts with.
    pub start: String,
    /// The phrases with which a statement may begin. If there are none, the text is a fragment.
    allow: Vec<String>,
    /// The maximum number of statements.
    limit: Option<usize>,
}

impl SqlControl {
    /// Whether the text is only a part of the author's statement, such as a condition.
    #[must_use]
    pub fn is_fragment(&self) -> bool {
        self.allow.is_empty()
    }

    /// The learner's statements, or the one fragment, in a form that is safe to embed.
    pub fn statements(&self, value: &str) -> Result<Vec<String>, String> {
        if value.len() > MAX_SQL_BYTES {
            return Err(format!("Shorten the SQL to {MAX_SQL_BYTES} characters."));
        }
        let line = to_one_line(&without_double_quotes(value))?;
        let statements = Vec::from_iter(Syntax::Postgres.statements(&line).map(String::from));
        if self.is_fragment() && statements.len() > 1 {
            return Err("Write only this part of the statement, without a semicolon.".into());
        }
        if let Some(limit) = self.limit.filter(|limit| statements.len() > *limit) {
            return Err(format!("Write at most {}.", pluralize(limit as u64, "statement")));
        }
        if !statements.iter().all(|statement| is_balanced(statement)) {
            return Err("The parentheses do not match.".into());
        }
        if !self.is_fragment() && !statements.iter().all(|statement| self.allows(statement)) {
            return Err(format!("Begin each statement with `{}`.", self.allow.join("` or `")));
        }
        if statements.iter().any(|statement| defines_view_of_clock(statement)) {
            return Err("In this task, a view cannot read the clock.".into());
        }
        Ok(statements)
    }

    /// Replaces `${name}` with the learner's SQL, and `${name.stored-rows}` with an expression that
    /// counts the rows of all the tables that this SQL creates.
    pub(super) fn fill(&self, name: &str, template: &str, value: &str) -> Result<String, String> {
        let statements = self.statements(value)?;
        let text = substitute(template, &format!("{name}.stored-rows"), &row_count(&statements));
        Ok(substitute(&text, name, &statements.join("; ")))
    }

    fn allows(&self, statement: &str) -> bool {
        let tokens = scan(statement);
        self.allow.iter().any(|phrase| tokens.at(&Vec::from_iter(phrase.split_whitespace())))
    }
}

/// Replaces each run of whitespace and comments between two tokens with one space.
fn to_one_line(sql: &str) -> Result<String, String> {
    let mut line = String::new();
    let mut previous_end = 0;
    for token in scan(sql) {
        if token.class == Class::Unterminated {
            return Err("A quote or a comment is not closed.".into());
        }
        if token.start > previous_end {
            line.push(' ');
        }
        line.push_str(token.text);
        previous_end = token.end();
    }
    if line.contains("${") || line.contains('"') || line.contains(char::is_control) {
        return Err("Remove `${`, and any line break or double quote within quotes.".into());
    }
    Ok(line)
}

/// A view that reads the clock could be empty, and therefore fast, except when an audit looks at it.
/// A syntax error is left for the run to report.
fn defines_view_of_clock(sql: &str) -> bool {
    parse(sql, Dialect::Postgres).unwrap_or_default().iter().any(|parsed| {
        matches!(&parsed.statement, Statement::CreateView(view) if calls_clock(Node::Query(&view.query)))
    })
}

/// Whether any of the statements reads the clock. A syntax error is left for the run to report.
pub(super) fn reads_clock(sql: &str) -> bool {
    let statements = parse(sql, Dialect::Postgres).unwrap_or_default();
    statements.iter().any(|parsed| calls_clock(Node::Statement(&parsed.statement)))
}

/// Whether the syntax tree below `root` contains a function such as `now()`.
fn calls_clock(root: Node<'_>) -> bool {
    let mut found = false;
    walk(root, &mut |node| {
        found |= matches!(node, Node::Expr(Expr { kind: ExprKind::Clock(_), .. }));
    });
    found
}

/// An expression that adds up the rows of every created table. The learner chooses the names, so an
/// author's own audit could not find them all.
fn row_count(statements: &[String]) -> String {
    let mut counts = vec!["0".to_owned()];
    for sql in statements {
        for parsed in parse(sql, Dialect::Postgres).unwrap_or_default() {
            // A partition's rows are counted through its parent.
            if let Statement::CreateTable(table) = &parsed.statement
                && table.partition_of.is_none()
            {
                counts.push(format!("(select count(*) from {})", table.name.text));
            }
        }
    }
    format!("({})", counts.join(" + "))
}

/// The depth must never fall below zero, or a fragment such as `1) or (1` could escape from the
/// author's parentheses.
fn is_balanced(sql: &str) -> bool {
    let final_depth =
        scan(sql).try_fold(0_u32, |depth, token| depth.checked_add_signed(token.nesting()));
    final_depth == Some(0)
}
