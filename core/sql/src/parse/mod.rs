//! SQL parser: recursive descent for statements, top-down operator precedence for expressions
//! (Pratt, 1973).
//!
//! `at_*` tests the next token, `eat_*` consumes it if it matches, and `expect_*` fails if it does
//! not. Nesting is bounded, so no input overflows the stack.

pub mod ast;
mod control;
mod data;
mod expression;
mod lexer;
mod plain;
mod primary;
mod query;
mod source;
pub mod statement;
mod table;
mod utility;
mod window;

use super::dialect::Dialect;
use super::limit;
use super::problem::{Outcome, Problem, Span};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use ast::Name;
use lexer::{Kind, Token};
pub use plain::without_quotes;
use shardlab_base::text::nearest;
use statement::Statement;

/// Parses semicolon-separated statements.
pub fn parse(text: &str, dialect: Dialect) -> Outcome<Vec<(Statement, Span)>> {
    let mut parser = Parser::new(text, dialect)?;
    let mut statements = Vec::new();
    loop {
        while parser.takes_sign(";") {}
        if parser.peek().kind == Kind::End {
            return Ok(statements);
        }
        let from = parser.peek().span;
        let statement = parser.statement()?;
        statements.push((statement, from.upto(parser.last())));
        if parser.peek().kind != Kind::End && !parser.is_sign(";") {
            return Err(parser.unexpected("the end of the statement"));
        }
    }
}

struct Parser<'t> {
    text: &'t str,
    tokens: Vec<Token>,
    at: usize,
    dialect: Dialect,
    /// Current nesting depth of expressions and joins.
    depth: u16,
    queries: u16,
    /// Greatest expression height so far in the current query.
    tallest: u16,
}

/// Keywords that must be quoted to serve as identifiers.
pub const RESERVED: [&str; 56] = [
    "all",
    "and",
    "as",
    "asc",
    "between",
    "by",
    "case",
    "cast",
    "check",
    "create",
    "cross",
    "default",
    "desc",
    "distinct",
    "else",
    "end",
    "except",
    "exists",
    "fetch",
    "for",
    "foreign",
    "from",
    "full",
    "group",
    "having",
    "in",
    "inner",
    "intersect",
    "into",
    "is",
    "join",
    "left",
    "limit",
    "natural",
    "not",
    "null",
    "offset",
    "on",
    "or",
    "order",
    "outer",
    "primary",
    "references",
    "returning",
    "right",
    "select",
    "set",
    "table",
    "then",
    "union",
    "unique",
    "using",
    "values",
    "when",
    "where",
    "with",
];

/// Keywords that start a statement.
pub const BEGINNINGS: [&str; 23] = [
    "select",
    "values",
    "with",
    "insert",
    "update",
    "delete",
    "create",
    "drop",
    "explain",
    "replace",
    "reindex",
    "table",
    "begin",
    "start",
    "commit",
    "rollback",
    "abort",
    "savepoint",
    "release",
    "alter",
    "copy",
    "refresh",
    "reset",
];

impl<'t> Parser<'t> {
    fn new(text: &'t str, dialect: Dialect) -> Outcome<Self> {
        let tokens = lexer::tokens(text, dialect)?;
        Ok(Self { text, tokens, at: 0, dialect, depth: 0, queries: 0, tallest: 0 })
    }

    fn statement(&mut self) -> Outcome<Statement> {
        if self.takes("explain") {
            let what = self.explain()?;
            if self.is("explain") {
                return Err(self.unexpected("a statement"));
            }
            return Ok(Statement::Explain(what, self.statement()?.into()));
        }
        let word = self.word().to_ascii_lowercase();
        match word.as_str() {
            "create" => self.create(),
            "drop" => self.drop(),
            "alter" => self.alter(),
            "copy" => self.copy(),
            "set" | "reset" if !self.is_ahead(1, "transaction") => self.set_option(),
            "refresh" => {
                self.at += 1;
                self.needs("index")?;
                Ok(Statement::Refresh(self.name("an index")?))
            }
            "insert" | "replace" => self.insert(),
            "update" => self.update(),
            "delete" => self.delete(),
            "truncate" => {
                self.at += 1;
                self.takes("table");
                let (with, from, returning) = (Vec::new(), Vec::new(), Vec::new());
                let (table, alias, filter) = (self.table()?, None, None);
                Ok(Statement::Delete(statement::Delete {
                    with,
                    table,
                    alias,
                    from,
                    filter,
                    returning,
                }))
            }
            "reindex" => {
                self.at += 1;
                let is_named = !self.is_sign(";") && self.peek().kind != Kind::End;
                let name = if is_named { Some(self.name("an index or a table")?) } else { None };
                Ok(Statement::Reindex(name))
            }
            "with" => self.with_names(),
            "select" | "values" | "table" => Ok(Statement::Query(self.query()?)),
            "begin" | "start" | "set" | "commit" | "end" | "rollback" | "abort" | "savepoint"
            | "release" | "prepare" => Ok(Statement::Control(self.control(&word)?)),
            _ if self.is_sign("(") => Ok(Statement::Query(self.query()?)),
            _ => {
                let problem = Problem::at(self.peek().span, self.found("a statement"));
                let near = nearest(&word, BEGINNINGS.into_iter()).filter(|_| !word.is_empty());
                Err(problem.meant(near.map(str::to_ascii_uppercase).as_deref()))
            }
        }
    }

    fn peek(&self) -> &Token {
        &self.tokens[self.at.min(self.tokens.len() - 1)]
    }

    fn ahead(&self, by: usize) -> &Token {
        &self.tokens[(self.at + by).min(self.tokens.len() - 1)]
    }

    fn last(&self) -> Span {
        self.tokens[self.at.saturating_sub(1).min(self.tokens.len() - 1)].span
    }

    fn said(&self, span: Span) -> &'t str {
        self.text.get(span.from as usize..span.to as usize).unwrap_or_default()
    }

    /// The next token if it is an unquoted word, otherwise the empty string.
    fn word(&self) -> &'t str {
        self.word_ahead(0)
    }

    fn word_ahead(&self, by: usize) -> &'t str {
        let token = self.ahead(by);
        if token.kind == Kind::Word { self.said(token.span) } else { "" }
    }

    fn is(&self, word: &str) -> bool {
        self.word().eq_ignore_ascii_case(word)
    }

    fn is_ahead(&self, by: usize, word: &str) -> bool {
        self.word_ahead(by).eq_ignore_ascii_case(word)
    }

    fn takes(&mut self, word: &str) -> bool {
        let is = self.is(word);
        self.at += usize::from(is);
        is
    }

    fn takes_all(&mut self, words: &[&str]) -> bool {
        let are = words.iter().enumerate().all(|(by, word)| self.is_ahead(by, word));
        self.at += if are { words.len() } else { 0 };
        are
    }

    fn needs(&mut self, word: &str) -> Outcome<()> {
        if self.takes(word) { Ok(()) } else { Err(self.unexpected(&word.to_ascii_uppercase())) }
    }

    fn is_sign(&self, sign: &str) -> bool {
        matches!(self.peek().kind, Kind::Sign(found) if found == sign)
    }

    fn takes_sign(&mut self, sign: &str) -> bool {
        let is = self.is_sign(sign);
        self.at += usize::from(is);
        is
    }

    fn needs_sign(&mut self, sign: &str) -> Outcome<()> {
        if self.takes_sign(sign) { Ok(()) } else { Err(self.unexpected(sign)) }
    }

    fn is_reserved(word: &str) -> bool {
        RESERVED.iter().any(|known| known.eq_ignore_ascii_case(word))
    }

    fn takes_name(&mut self) -> Option<Name> {
        let token = self.peek();
        let span = token.span;
        let text = match &token.kind {
            Kind::Word if !Self::is_reserved(self.said(span)) => self.said(span).to_lowercase(),
            // In SQLite even quoted identifiers are case-insensitive.
            Kind::Quoted(name) if self.dialect.is_sqlite() => name.to_lowercase(),
            Kind::Quoted(name) => name.clone(),
            _ => return None,
        };
        self.at += 1;
        Some(Name { text, span })
    }

    fn name(&mut self, what: &str) -> Outcome<Name> {
        self.takes_name().ok_or_else(|| self.unexpected(&format!("the name of {what}")))
    }

    /// Accepts an optional `public.` qualifier; there is no other schema.
    fn table(&mut self) -> Outcome<Name> {
        if self.is("public") && matches!(self.ahead(1).kind, Kind::Sign(".")) {
            self.at += 2;
        }
        self.name("a table")
    }

    /// Parses `(a, b, …)`.
    fn names(&mut self, what: &str) -> Outcome<Vec<Name>> {
        self.needs_sign("(")?;
        let names = self.listed(|parser| parser.name(what))?;
        self.needs_sign(")")?;
        Ok(names)
    }

    /// Requires at least one item.
    fn listed<T>(&mut self, mut part: impl FnMut(&mut Self) -> Outcome<T>) -> Outcome<Vec<T>> {
        let mut parts = Vec::new();
        loop {
            parts.push(part(self)?);
            if !self.takes_sign(",") {
                return Ok(parts);
            }
        }
    }

    fn found(&self, wanted: &str) -> String {
        let token = self.peek();
        let found = match &token.kind {
            Kind::End => "the text ends".to_string(),
            _ => {
                let said = self.said(token.span);
                let short: String = said.chars().take(40).collect();
                format!("here stands {short}")
            }
        };
        format!("{wanted} is expected, but {found}")
    }

    /// A syntax error at the next token, with a hint if it or its predecessor resembles a keyword.
    fn unexpected(&self, wanted: &str) -> Problem {
        let problem = Problem::at(self.peek().span, self.found(wanted));
        let near = |word: &str| {
            let known = RESERVED.into_iter().filter(|known| known.len() > 3);
            let small = word.to_ascii_lowercase();
            let is_ours = BEGINNINGS.contains(&small.as_str())
                || small == "index"
                || super::value::Type::named(&small, self.dialect).is_some();
            let is_word = word.len() > 2 && !Self::is_reserved(word) && !is_ours;
            nearest(word, known).filter(|_| is_word).map(str::to_ascii_uppercase)
        };
        let before = self.said(self.last());
        // A misspelt keyword parses as an identifier, so the error surfaces one token later.
        if let Some(near) = near(before).filter(|_| self.at > 0) {
            return problem.hint(format!("did you mean {near} by {before}?"));
        }
        match near(self.word()) {
            Some(near) => problem.hint(format!("did you mean {near}?")),
            None => problem,
        }
    }

    /// Increments `depth` and checks the limit. The caller decrements it.
    fn enter(&mut self) -> Outcome<()> {
        self.depth += 1;
        if self.depth > limit::DEPTH { Err(self.too_deep()) } else { Ok(()) }
    }

    fn too_deep(&self) -> Problem {
        let message = format!("this is nested deeper than {} levels", limit::DEPTH);
        Problem::at(self.peek().span, message)
    }
}
