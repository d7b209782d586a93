//! From a text to statements: a lexer, and a parser that goes by the rank of operators (Pratt, 1973).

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

/// The statements of a text, each with its place; they end with semicolons.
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

/// Reads the pieces of a text one after the other.
struct Parser<'t> {
    text: &'t str,
    tokens: Vec<Token>,
    at: usize,
    dialect: Dialect,
    /// How deep the part is that is being read.
    depth: u16,
    /// How many queries stand round it.
    queries: u16,
    /// The deepest expression so far of the query that is being read.
    tallest: u16,
}

/// Words that end an expression or a source, so they name nothing unless they are quoted.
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

/// Words with which a statement can begin.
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

    /// The place of the last piece that was taken.
    fn last(&self) -> Span {
        self.tokens[self.at.saturating_sub(1).min(self.tokens.len() - 1)].span
    }

    fn said(&self, span: Span) -> &'t str {
        self.text.get(span.from as usize..span.to as usize).unwrap_or_default()
    }

    /// The word that comes next; empty if it is none.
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

    /// The name that comes next, if it is one.
    fn takes_name(&mut self) -> Option<Name> {
        let token = self.peek();
        let span = token.span;
        let text = match &token.kind {
            Kind::Word if !Self::is_reserved(self.said(span)) => self.said(span).to_lowercase(),
            // SQLite does not mind the size of letters even in quotes.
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

    /// The name of a table. There is one schema, which may be named.
    fn table(&mut self) -> Outcome<Name> {
        if self.is("public") && matches!(self.ahead(1).kind, Kind::Sign(".")) {
            self.at += 2;
        }
        self.name("a table")
    }

    /// Names in parentheses.
    fn names(&mut self, what: &str) -> Outcome<Vec<Name>> {
        self.needs_sign("(")?;
        let names = self.listed(|parser| parser.name(what))?;
        self.needs_sign(")")?;
        Ok(names)
    }

    /// One or more parts with commas between them.
    fn listed<T>(&mut self, mut part: impl FnMut(&mut Self) -> Outcome<T>) -> Outcome<Vec<T>> {
        let mut parts = Vec::new();
        loop {
            parts.push(part(self)?);
            if !self.takes_sign(",") {
                return Ok(parts);
            }
        }
    }

    /// What stands here in place of what should.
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

    /// What stands here does not belong here. A word before it may have been meant otherwise.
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
        // A misspelt word was taken for a name, and what follows it does not fit.
        if let Some(near) = near(before).filter(|_| self.at > 0) {
            return problem.hint(format!("did you mean {near} by {before}?"));
        }
        match near(self.word()) {
            Some(near) => problem.hint(format!("did you mean {near}?")),
            None => problem,
        }
    }

    /// Goes a level deeper; what is too deep is refused before it can do harm.
    fn enter(&mut self) -> Outcome<()> {
        self.depth += 1;
        if self.depth > limit::DEPTH { Err(self.too_deep()) } else { Ok(()) }
    }

    fn too_deep(&self) -> Problem {
        let message = format!("this is nested deeper than {} levels", limit::DEPTH);
        Problem::at(self.peek().span, message)
    }
}
