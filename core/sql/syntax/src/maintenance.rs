//! Parses TRUNCATE, SET CONSTRAINTS, VACUUM, REINDEX, CHECKPOINT and COMMENT.
//!
//! The last four have nothing to do in this engine, and are accepted so that existing scripts run.
//! The crate's documentation explains the parser's conventions.

use crate::Parser;
use crate::lexer::TokenKind;
use crate::schema::{Maintenance, MaintenanceTarget, QualifiedColumn, Truncate};
use crate::statement::Statement;
use alloc::{vec, vec::Vec};
use shardlab_sql_value::SqlResult;

impl Parser<'_> {
    pub(crate) fn parse_truncate(&mut self) -> SqlResult<Statement> {
        self.eat_any_phrase(&["truncate table", "truncate"]);
        let mut only = Vec::new();
        let tables = self.parse_comma_separated(|parser| {
            let is_only = parser.eat_keyword("only");
            let name = parser.parse_table_name()?;
            if is_only {
                only.push(name.clone());
            }
            Ok(name)
        })?;
        let restart_identity = !self.eat_keywords(&["continue", "identity"])
            && self.eat_keywords(&["restart", "identity"]);
        Ok(Statement::Truncate(Truncate {
            tables,
            only,
            restart_identity,
            cascade: self.parse_cascade(),
        }))
    }

    pub(crate) fn parse_set_constraints(&mut self) -> SqlResult<Statement> {
        if self.eat_keywords(&["all", "deferred"]) {
            Ok(Statement::SetConstraints { deferred: true })
        } else if self.eat_keywords(&["all", "immediate"]) {
            Ok(Statement::SetConstraints { deferred: false })
        } else {
            Err(self.refusal("SET CONSTRAINTS with a list of names"))
        }
    }

    /// Parses VACUUM, REINDEX or CHECKPOINT, as `command_tag` says. Of their options, only ANALYZE
    /// has an effect, and turns the statement into an ANALYZE.
    pub(crate) fn parse_maintenance(&mut self, command_tag: &'static str) -> SqlResult<Statement> {
        let start = self.pos;
        self.pos += 1;
        if self.at_symbol("(") {
            self.skip_options()?;
        }
        self.refuse_clauses(command_tag, &["schema", "database", "system"])?;
        while self.eat_any_phrase(&[
            "full",
            "freeze",
            "verbose",
            "analyze",
            "table",
            "index",
            "concurrently",
        ]) {}
        let analyzes = self.tokens[start..self.pos]
            .iter()
            .any(|token| self.source_text(token.span).eq_ignore_ascii_case("analyze"));
        let targets = match self.peek().kind {
            TokenKind::Eof | TokenKind::Symbol(";") => Vec::new(),
            _ => self.parse_comma_separated(|parser| {
                let relation = parser.parse_table_name()?;
                Ok(MaintenanceTarget { relation, columns: parser.parse_optional_columns()? })
            })?,
        };
        if analyzes {
            return Ok(Statement::Analyze(
                targets.into_iter().map(|target| target.relation).collect(),
            ));
        }
        Ok(Statement::Maintenance(Maintenance { command_tag, targets }))
    }

    /// Parses the rest of COMMENT ON. The text is discarded, since no function can read it.
    pub(crate) fn parse_comment(&mut self) -> SqlResult<Statement> {
        self.refuse_other_objects("COMMENT ON")?;
        let target = if self.eat_keyword("column") {
            let QualifiedColumn { table, column } = self.parse_qualified_column()?;
            MaintenanceTarget { relation: table, columns: vec![column] }
        } else {
            if !self.eat_any_phrase(&["table", "view", "index", "sequence"]) {
                self.expect_keyword("constraint")?;
                self.parse_ident("a constraint")?;
                self.expect_keyword("on")?;
            }
            MaintenanceTarget { relation: self.parse_table_name()?, columns: Vec::new() }
        };
        self.expect_keyword("is")?;
        self.parse_primary()?;
        Ok(Statement::Maintenance(Maintenance { command_tag: "COMMENT", targets: vec![target] }))
    }
}
