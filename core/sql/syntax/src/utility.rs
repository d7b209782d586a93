//! ANALYZE, and the options of EXPLAIN.

use crate::Parser;
use crate::lexer::TokenKind;
use crate::statement::{ExplainOptions, Statement};
use alloc::vec::Vec;
use shardlab_sql_value::SqlResult;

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
        const UNSUPPORTED: [&str; 7] =
            ["verbose", "costs", "settings", "buffers", "wal", "timing", "summary"];
        if ["analyze", "format"].iter().chain(&UNSUPPORTED).any(|it| self.is_keyword_at(1, it))
            && self.eat_symbol("(")
        {
            self.parse_comma_separated(|parser| {
                if parser.eat_keyword("analyze") {
                    options.analyze = true;
                } else if parser.eat_keywords(&["format", "json"]) {
                    options.json = true;
                } else if let Some(name) = UNSUPPORTED.iter().find(|it| parser.eat_keyword(it)) {
                    let message = alloc::format!("EXPLAIN option {name} is not supported");
                    return Err(shardlab_sql_value::SqlError::new(
                        shardlab_sql_value::SqlState::FeatureNotSupported,
                        message,
                    ));
                } else if !parser.eat_keywords(&["format", "text"]) {
                    return Err(parser.unexpected("ANALYZE, FORMAT TEXT or FORMAT JSON"));
                }
                Ok(())
            })?;
            self.expect_symbol(")")?;
        }
        Ok(options)
    }
}
