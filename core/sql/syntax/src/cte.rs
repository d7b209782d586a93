//! Parses the WITH clause, whose entries are common table expressions (CTEs).
//!
//! A CTE may be an INSERT, UPDATE or DELETE. As in PostgreSQL, that is allowed only in the WITH
//! clause of the statement itself, which `is_top_level` marks, and not in that of a subquery.

use crate::Parser;
use crate::ast::{Cte, CteBody, Ident};
use crate::statement::Statement;
use alloc::format;
use alloc::vec::Vec;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, limits};

/// The refusal of a table that the binder would mistake for a CTE of the same name.
pub(crate) fn shadowed_table_error(table: &Ident) -> SqlError {
    let message = "reading a table that has the name of a WITH query is not supported";
    SqlError::at(SqlState::FeatureNotSupported, table.span, message).hint("rename the WITH query")
}

impl Parser<'_> {
    /// Parses an optional WITH clause, followed by a query or a DML statement.
    pub(crate) fn parse_with_statement(&mut self, is_top_level: bool) -> SqlResult<Statement> {
        self.enter_query()?;
        // A locking clause within a CTE counts as one of the whole query.
        let earlier_locks = self.lock_count;
        let outer_ctes = self.visible_ctes.len();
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
                self.visible_ctes.truncate(outer_ctes);
                self.query_depth -= 1;
                return query.map(Statement::Query);
            }
        };
        self.query_depth -= 1;
        self.visible_ctes.truncate(outer_ctes);
        Ok(statement.under_ctes(&with))
    }

    /// Parses the name of a table, view or CTE to read. The syntax tree does not keep the schema,
    /// so `public.t` is refused where the binder would mistake it for a CTE named `t`.
    pub(crate) fn parse_source_name(&mut self) -> SqlResult<Ident> {
        let start = self.pos;
        let name = self.parse_table_name()?;
        let is_qualified = self.pos > start + 1;
        if is_qualified {
            if self.visible_ctes.contains(&name.text) {
                return Err(shadowed_table_error(&name));
            }
            self.qualified_sources.push(name.clone());
        }
        Ok(name)
    }

    /// Parses an optional WITH clause.
    pub(crate) fn parse_ctes(&mut self, is_top_level: bool) -> SqlResult<Vec<Cte>> {
        if !self.eat_keyword("with") {
            return Ok(Vec::new());
        }
        let recursive = self.eat_keyword("recursive");
        let earlier_sources = self.qualified_sources.len();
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
            // RECURSIVE makes a CTE visible in the bodies that were parsed before its name, too.
            let mut sources = self.qualified_sources[earlier_sources..].iter();
            if recursive && let Some(table) = sources.find(|table| table.text == name.text) {
                return Err(shadowed_table_error(table));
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
        // Only a recursive CTE is visible in its own body.
        if recursive {
            self.visible_ctes.push(name.text.clone());
        }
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
        if !recursive {
            self.visible_ctes.push(name.text.clone());
        }
        Ok(Cte { name, column_aliases, body, recursive })
    }
}

#[cfg(test)]
mod tests {
    use shardlab_sql_value::Dialect;

    #[test]
    fn qualified_table_is_refused_only_where_a_cte_would_shadow_it() {
        let parses = |sql: &str| crate::parse(sql, Dialect::Postgres).is_ok();
        assert!(!parses("with recursive a as (table public.t), t as (select 1) table a"));
        assert!(!parses("with t as (select 1) select * from public.t"));
        assert!(parses("with t as (select * from public.t) select * from t"));
        assert!(parses("with t as (select 1) select * from t; select * from public.t"));
    }
}
