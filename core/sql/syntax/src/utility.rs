//! Parses ANALYZE and the options of EXPLAIN. The crate's documentation explains the conventions.

use crate::Parser;
use crate::lexer::TokenKind;
use crate::statement::{ExplainOptions, Statement};
use alloc::vec::Vec;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

const UNSUPPORTED_EXPLAIN_OPTIONS: [&str; 7] =
    ["verbose", "costs", "settings", "buffers", "wal", "timing", "summary"];

impl Parser<'_> {
    /// Parses `ANALYZE [VERBOSE] [table [(column, …)], …]`. All columns are always analyzed.
    pub(crate) fn parse_analyze(&mut self) -> SqlResult<Statement> {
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
    pub(crate) fn parse_explain_options(&mut self) -> SqlResult<ExplainOptions> {
        let mut options = ExplainOptions { analyze: self.eat_keyword("analyze"), json: false };
        // SQLite's EXPLAIN QUERY PLAN.
        if !options.analyze && self.eat_keyword("query") {
            self.expect_keyword("plan")?;
        }
        // A parenthesis may also open the query, so the word after it decides.
        let has_option = self.is_any_keyword_at(1, &["analyze", "format"])
            || self.is_any_keyword_at(1, &UNSUPPORTED_EXPLAIN_OPTIONS);
        if has_option && self.eat_symbol("(") {
            self.parse_comma_separated(|parser| parser.parse_explain_option(&mut options))?;
            self.expect_symbol(")")?;
        }
        Ok(options)
    }

    fn parse_explain_option(&mut self, options: &mut ExplainOptions) -> SqlResult<()> {
        if self.eat_keyword("analyze") {
            options.analyze = true;
        } else if self.eat_keywords(&["format", "json"]) {
            options.json = true;
        } else if let Some(name) = self.eat_any_keyword(&UNSUPPORTED_EXPLAIN_OPTIONS) {
            let message = alloc::format!("EXPLAIN option {name} is not supported");
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        } else if !self.eat_keywords(&["format", "text"]) {
            return Err(self.unexpected("ANALYZE, FORMAT TEXT or FORMAT JSON"));
        }
        Ok(())
    }
}
