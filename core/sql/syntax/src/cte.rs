//! Parses the WITH clause, whose entries are common table expressions (CTEs).
//!
//! A CTE may be an INSERT, UPDATE or DELETE. As in PostgreSQL, that is allowed only in the WITH
//! clause of the statement itself, which `is_top_level` marks, and not in that of a subquery.

use crate::Parser;
use crate::ast::{Cte, CteBody};
use crate::statement::Statement;
use alloc::format;
use alloc::vec::Vec;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, limits};

impl Parser<'_> {
    /// Parses an optional WITH clause, followed by a query or a DML statement.
    pub(crate) fn parse_with_statement(&mut self, is_top_level: bool) -> SqlResult<Statement> {
        self.enter_query()?;
        // A locking clause within a CTE counts as one of the whole query.
        let earlier_locks = self.lock_count;
        let with = self.parse_ctes(is_top_level)?;
        let statement = match &*self.peek_word().to_ascii_lowercase() {
            "insert" | "replace" => self.parse_insert()?,
            "update" => self.parse_update()?,
            "delete" => self.parse_delete()?,
            "merge" => {
                return Err(SqlError::at(
                    SqlState::FeatureNotSupported,
                    self.peek().span,
                    "MERGE is not supported",
                ));
            }
            _ => {
                let query = self.parse_query_body(with, earlier_locks);
                self.query_depth -= 1;
                return query.map(Statement::Query);
            }
        };
        self.query_depth -= 1;
        Ok(statement.under_ctes(&with))
    }

    /// Parses an optional WITH clause.
    pub(crate) fn parse_ctes(&mut self, is_top_level: bool) -> SqlResult<Vec<Cte>> {
        if !self.eat_keyword("with") {
            return Ok(Vec::new());
        }
        let recursive = self.eat_keyword("recursive");
        let ctes = self.parse_comma_separated(|parser| parser.parse_cte(recursive))?;
        for (position, Cte { name, body, .. }) in ctes.iter().enumerate() {
            if position == limits::MAX_TABLE_REFS {
                let message = format!("WITH clause has more than {position} queries");
                return Err(SqlError::at(SqlState::StatementTooComplex, name.span, message));
            }
            if ctes[..position].iter().any(|earlier| earlier.name.text == name.text) {
                let message = format!("WITH query name \"{}\" specified more than once", name.text);
                return Err(SqlError::at(SqlState::DuplicateAlias, name.span, message));
            }
            if matches!(body, CteBody::Write(_)) && !is_top_level {
                let message =
                    "WITH clause containing a data-modifying statement must be at the top level";
                return Err(SqlError::at(SqlState::FeatureNotSupported, name.span, message));
            }
        }
        Ok(ctes)
    }

    fn parse_cte(&mut self, recursive: bool) -> SqlResult<Cte> {
        let name = self.parse_ident("a WITH query")?;
        let column_aliases =
            if self.at_symbol("(") { self.parse_ident_list("a column")? } else { Vec::new() };
        self.expect_keyword("as")?;
        // `[NOT] MATERIALIZED` affects only the plan.
        if !self.eat_keyword("materialized") {
            self.eat_keywords(&["not", "materialized"]);
        }
        self.expect_symbol("(")?;
        let body = match self.parse_with_statement(/* is_top_level */ false)? {
            Statement::Query(query) => CteBody::Query(query.into()),
            write => CteBody::Write(write.into()),
        };
        self.expect_symbol(")")?;
        if self.at_keyword("search") || self.at_keyword("cycle") {
            let message = format!("{} clause is not supported", self.peek_word().to_uppercase());
            return Err(SqlError::at(SqlState::FeatureNotSupported, self.peek().span, message)
                .hint("track the path in a column to order rows or detect cycles"));
        }
        Ok(Cte { name, column_aliases, body, recursive })
    }
}
