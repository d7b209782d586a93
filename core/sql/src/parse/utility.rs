//! SET, COPY, and the options of EXPLAIN.

use super::Parser;
use super::ast::Name;
use super::lexer::Kind;
use super::statement::{Csv, Explain, Insert, Statement};
use crate::problem::Outcome;
use alloc::vec::Vec;

impl Parser<'_> {
    /// Parses `ANALYZE` or `(ANALYZE, FORMAT JSON)`.
    pub(super) fn explain(&mut self) -> Outcome<Explain> {
        let mut explain = Explain { analyze: self.takes("analyze"), json: false };
        // SQLite's EXPLAIN QUERY PLAN.
        if !explain.analyze && self.takes("query") {
            self.needs("plan")?;
        }
        if (self.is_ahead(1, "analyze") || self.is_ahead(1, "format")) && self.takes_sign("(") {
            self.listed(|parser| {
                if parser.takes("analyze") {
                    explain.analyze = true;
                } else if parser.takes_all(&["format", "json"]) {
                    explain.json = true;
                } else if !parser.takes_all(&["format", "text"]) {
                    return Err(parser.unexpected("ANALYZE, FORMAT TEXT or FORMAT JSON"));
                }
                Ok(())
            })?;
            self.needs_sign(")")?;
        }
        Ok(explain)
    }

    /// SET or RESET of a session's option.
    pub(super) fn set_option(&mut self) -> Outcome<Statement> {
        let resets = self.is("reset");
        self.at += 1;
        let name = self.name("an option")?;
        if !resets && !self.takes("to") {
            self.needs_sign("=")?;
        }
        if resets || self.takes("default") {
            return Ok(Statement::Set(name, None));
        }
        let text = match &self.peek().kind {
            Kind::Word => self.word().to_ascii_lowercase(),
            Kind::Text(text) => text.to_ascii_lowercase(),
            _ => return Err(self.unexpected("a word")),
        };
        self.at += 1;
        Ok(Statement::Set(name, Some(Name { text, span: self.last() })))
    }

    /// Parses `COPY t (a, b) FROM CSV HEADER '…'`. The data is inline because the engine has no
    /// files.
    pub(super) fn copy(&mut self) -> Outcome<Statement> {
        self.needs("copy")?;
        let table = self.table()?;
        let columns = if self.is_sign("(") { self.names("a column")? } else { Vec::new() };
        self.needs("from")?;
        self.needs("csv").map_err(|it| it.hint("write COPY t FROM CSV $$1,ann$$"))?;
        let header = self.takes("header");
        let Kind::Text(text) = &self.peek().kind else {
            return Err(self.unexpected("a text with the records"));
        };
        // Ignore a newline after the opening quote.
        let text = text.strip_prefix('\n').unwrap_or(text).into();
        self.at += 1;
        Ok(Statement::Insert(Insert::copy(table, columns, Csv { text, header })))
    }
}
