//! SET, COPY, and the options of EXPLAIN.

use super::Parser;
use super::ast::Ident;
use super::lexer::TokenKind;
use super::statement::{CopyData, ExplainOptions, Insert, Statement};
use crate::error::SqlResult;
use alloc::vec::Vec;

impl Parser<'_> {
    /// Parses `ANALYZE [VERBOSE] [table [(column, …)], …]`. All columns are always analyzed.
    pub(super) fn parse_analyze(&mut self) -> SqlResult<Statement> {
        self.pos += 1;
        self.eat_keyword("verbose");
        if self.at_symbol(";") || self.peek().kind == TokenKind::Eof {
            return Ok(Statement::Analyze(Vec::new()));
        }
        let tables = self.parse_comma_separated(|parser| {
            let table = parser.parse_table_name()?;
            if parser.at_symbol("(") {
                parser.parse_ident_list("a column")?;
            }
            Ok(table)
        });
        tables.map(Statement::Analyze)
    }

    /// Parses `ANALYZE` or `(ANALYZE, FORMAT JSON)`.
    pub(super) fn parse_explain_options(&mut self) -> SqlResult<ExplainOptions> {
        let mut options = ExplainOptions { analyze: self.eat_keyword("analyze"), json: false };
        // SQLite's EXPLAIN QUERY PLAN.
        if !options.analyze && self.eat_keyword("query") {
            self.expect_keyword("plan")?;
        }
        if (self.is_keyword_at(1, "analyze") || self.is_keyword_at(1, "format"))
            && self.eat_symbol("(")
        {
            self.parse_comma_separated(|parser| {
                if parser.eat_keyword("analyze") {
                    options.analyze = true;
                } else if parser.eat_keywords(&["format", "json"]) {
                    options.json = true;
                } else if !parser.eat_keywords(&["format", "text"]) {
                    return Err(parser.unexpected("ANALYZE, FORMAT TEXT or FORMAT JSON"));
                }
                Ok(())
            })?;
            self.expect_symbol(")")?;
        }
        Ok(options)
    }

    /// SET or RESET of a session's option.
    pub(super) fn parse_set_option(&mut self) -> SqlResult<Statement> {
        let is_reset = self.at_keyword("reset");
        self.pos += 1;
        let name = self.parse_ident("an option")?;
        if !is_reset && !self.eat_keyword("to") {
            self.expect_symbol("=")?;
        }
        if is_reset || self.eat_keyword("default") {
            return Ok(Statement::Set { name, value: None });
        }
        let text = match &self.peek().kind {
            TokenKind::Word => self.peek_word().to_ascii_lowercase(),
            TokenKind::StringLiteral(text) => text.to_ascii_lowercase(),
            _ => return Err(self.unexpected("an option value")),
        };
        self.pos += 1;
        Ok(Statement::Set { name, value: Some(Ident { text, span: self.prev_span() }) })
    }

    /// Parses `COPY t (a, b) FROM CSV HEADER '…'`. The data is inline because the engine has no
    /// files.
    pub(super) fn parse_copy(&mut self) -> SqlResult<Statement> {
        self.expect_keyword("copy")?;
        let table = self.parse_table_name()?;
        let columns =
            if self.at_symbol("(") { self.parse_ident_list("a column")? } else { Vec::new() };
        self.expect_keyword("from")?;
        self.expect_keyword("csv").map_err(|it| {
            it.hint("COPY only reads inline data, as in COPY t FROM CSV $$1,ann$$")
        })?;
        let has_header = self.eat_keyword("header");
        let TokenKind::StringLiteral(text) = &self.peek().kind else {
            return Err(self.unexpected("a string literal containing CSV data"));
        };
        // Ignore a newline after the opening quote.
        let text = text.strip_prefix('\n').unwrap_or(text).into();
        self.pos += 1;
        Ok(Statement::Insert(Insert::from_copy(table, columns, CopyData { text, has_header })))
    }
}
