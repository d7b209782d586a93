//! Parses TRUNCATE, SET CONSTRAINTS, VACUUM, REINDEX, CHECKPOINT and COMMENT.
//!
//! The last four have nothing to do in this engine, and are accepted so that existing scripts run.
//! The crate's documentation explains the parser's conventions.

use crate::Parser;
use crate::lexer::TokenKind;
use crate::schema::{Maintenance, MaintenanceTarget, QualifiedColumn, Truncate};
use crate::statement::Statement;
use alloc::{vec, vec::Vec};
use shardlab_sql_value::{SqlResult, parse_boolean};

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
        let names = if self.eat_keyword("all") {
            Vec::new()
        } else {
            self.parse_comma_separated(|parser| parser.parse_qualified_name("a constraint"))?
        };
        let deferred = self.eat_keyword("deferred");
        if !deferred && !self.eat_keyword("immediate") {
            return Err(self.unexpected("DEFERRED or IMMEDIATE"));
        }
        Ok(Statement::SetConstraints { names, deferred })
    }

    /// Parses VACUUM, REINDEX or CHECKPOINT, as `command_tag` says. Of their options, only ANALYZE
    /// has an effect, and turns the statement into an ANALYZE.
    pub(crate) fn parse_maintenance(&mut self, command_tag: &'static str) -> SqlResult<Statement> {
        self.pos += 1;
        let mut analyzes = false;
        if self.eat_symbol("(") {
            analyzes = self.parse_comma_separated(Self::parse_maintenance_option)?.contains(&true);
            self.expect_symbol(")")?;
        }
        if command_tag == "REINDEX" {
            self.refuse_clauses(command_tag, &["schema", "database", "system"])?;
        }
        while let Some(keyword) = self.eat_any_keyword(&[
            "full",
            "freeze",
            "verbose",
            "analyze",
            "table",
            "index",
            "concurrently",
        ]) {
            analyzes |= keyword == "analyze";
        }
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

    /// Parses `name [value]`, and returns whether it turns ANALYZE on.
    fn parse_maintenance_option(&mut self) -> SqlResult<bool> {
        let is_analyze = self.parse_option_value()? == "analyze";
        let has_value = !self.at_symbol(",") && !self.at_symbol(")");
        let is_off = has_value && parse_boolean(&self.parse_option_value()?) == Some(false);
        Ok(is_analyze && !is_off)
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

#[cfg(test)]
mod tests {
    use super::Statement;
    use shardlab_sql_value::Dialect;

    #[test]
    fn vacuum_analyzes_only_if_the_option_is_on() {
        let analyzes = |sql: &str| {
            let mut parser = crate::Parser::new(sql, Dialect::Postgres).unwrap();
            matches!(parser.parse_maintenance("VACUUM").unwrap(), Statement::Analyze(_))
        };
        assert!(analyzes("vacuum full analyze t") && analyzes("vacuum (analyze, parallel 0) t"));
        assert!(!analyzes("vacuum (analyze false) system"));
    }
}
