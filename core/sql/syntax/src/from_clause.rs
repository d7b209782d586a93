//! Parses the FROM clause: tables, subqueries and function calls, with their aliases and joins.
//! The crate's documentation explains the parser's conventions.

use crate::Parser;
use crate::ast::{Join, JoinConstraint, JoinKind, TableRef, TableRefKind, TableWithJoins};
use crate::lexer::TokenKind;
use alloc::format;
use alloc::vec::Vec;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, limits};

/// The keywords between two tables, such as NATURAL LEFT JOIN.
struct JoinKeywords {
    kind: JoinKind,
    form: JoinForm,
}

/// Says where a join gets its condition from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum JoinForm {
    /// ON or USING follows the right operand.
    Qualified,
    Natural,
    Cross,
}

impl Parser<'_> {
    pub(crate) fn parse_from_list(&mut self) -> SqlResult<Vec<TableWithJoins>> {
        let sources = self.parse_comma_separated(Self::parse_table_with_joins)?;
        let count: usize = sources.iter().map(|source| 1 + source.joins.len()).sum();
        if count > limits::MAX_FROM_ITEMS {
            let message =
                format!("FROM clause has {count} items; the limit is {}", limits::MAX_FROM_ITEMS);
            return Err(SqlError::at(
                SqlState::ProgramLimitExceeded,
                sources[0].first.span,
                message,
            ));
        }
        Ok(sources)
    }

    fn parse_table_with_joins(&mut self) -> SqlResult<TableWithJoins> {
        self.enter_nested()?;
        let first = self.parse_table_ref()?;
        let mut joins = Vec::new();
        while let Some(JoinKeywords { kind, form }) = self.parse_join_keywords()? {
            let source = self.parse_join_operand(form)?;
            let on = match form {
                JoinForm::Qualified => self.parse_join_condition(kind)?,
                JoinForm::Natural => JoinConstraint::Natural,
                JoinForm::Cross => JoinConstraint::Cross,
            };
            joins.push(Join { kind, source, on });
            if joins.len() > limits::MAX_FROM_ITEMS {
                let message = format!("FROM clause has more than {} items", limits::MAX_FROM_ITEMS);
                return Err(SqlError::at(
                    SqlState::ProgramLimitExceeded,
                    self.peek().span,
                    message,
                ));
            }
        }
        // Undo `enter_nested`, which limits recursion.
        self.depth -= 1;
        Ok(TableWithJoins { first, joins })
    }

    /// Parses ON or USING.
    fn parse_join_condition(&mut self, kind: JoinKind) -> SqlResult<JoinConstraint> {
        if self.eat_keyword("on") {
            self.parse_expr().map(JoinConstraint::On)
        } else if self.eat_keyword("using") {
            let columns = self.parse_ident_list("a column")?;
            self.reject_keywords(&["as"], "an alias for USING")?;
            Ok(JoinConstraint::Using(columns))
        } else if self.dialect.is_sqlite() && kind == JoinKind::Inner {
            // SQLite takes an inner join without a condition for a cross join.
            Ok(JoinConstraint::Cross)
        } else {
            Err(self.unexpected("ON or USING"))
        }
    }

    /// Returns `None` if no join follows.
    fn parse_join_keywords(&mut self) -> SqlResult<Option<JoinKeywords>> {
        if self.eat_keyword("cross") {
            self.expect_keyword("join")?;
            return Ok(Some(JoinKeywords { kind: JoinKind::Inner, form: JoinForm::Cross }));
        }
        let is_natural = self.eat_keyword("natural");
        let form = if is_natural { JoinForm::Natural } else { JoinForm::Qualified };
        let kind = if self.eat_keyword("left") {
            JoinKind::Left
        } else if self.eat_keyword("right") {
            JoinKind::Right
        } else if self.eat_keyword("full") {
            JoinKind::Full
        } else {
            let has_inner = self.eat_keyword("inner");
            if !has_inner && !is_natural && !self.at_keyword("join") {
                return Ok(None);
            }
            self.expect_keyword("join")?;
            return Ok(Some(JoinKeywords { kind: JoinKind::Inner, form }));
        };
        self.eat_keyword("outer");
        self.expect_keyword("join")?;
        Ok(Some(JoinKeywords { kind, form }))
    }

    /// Whether the next parentheses hold a query, and not a join or expression that merely starts
    /// with one. `((SELECT 1) UNION (SELECT 2))` is a query, but `((SELECT 1) + 2)` is not.
    pub(crate) fn at_parenthesized_query(&self) -> bool {
        if !self.at_symbol("(") || !self.at_query() {
            return false;
        }
        let is_symbol = |offset, symbol| self.peek_nth(offset).kind == TokenKind::Symbol(symbol);
        let opening_count = (0..).take_while(|offset| is_symbol(*offset, "(")).count();
        let continuations =
            ["union", "except", "intersect", "order", "limit", "offset", "fetch", "for"];
        // The innermost parentheses hold a query. Going outward, each pair does too, provided that
        // the token after the previous pair closes it or continues the query.
        let (mut offset, mut depth) = (opening_count, opening_count);
        for outer_depth in (1..opening_count).rev() {
            // Advance to just after the end of the inner pair.
            while depth > outer_depth && self.peek_nth(offset).kind != TokenKind::Eof {
                if is_symbol(offset, "(") {
                    depth += 1;
                } else if is_symbol(offset, ")") {
                    depth -= 1;
                }
                offset += 1;
            }
            if !is_symbol(offset, ")") && !self.is_any_keyword_at(offset, &continuations) {
                return false;
            }
        }
        true
    }

    /// Fails on PostgreSQL's `ONLY table`, which would leave out the table's partitions.
    pub(crate) fn reject_only(&mut self) -> SqlResult<()> {
        if self.dialect.is_sqlite() { Ok(()) } else { self.reject_keywords(&["only"], "ONLY") }
    }

    /// Parses the right operand of a join. While a condition is still to come, PostgreSQL lets that
    /// operand be a join itself: in `a JOIN b JOIN c ON x ON y`, it is `b JOIN c ON x`.
    fn parse_join_operand(&mut self, form: JoinForm) -> SqlResult<TableRef> {
        if form != JoinForm::Qualified || self.dialect.is_sqlite() {
            return self.parse_table_ref();
        }
        let inner = self.parse_table_with_joins()?;
        if inner.joins.is_empty() {
            return Ok(inner.first);
        }
        let span = inner.first.span.through(self.prev_span());
        let kind = TableRefKind::NestedJoin(inner.into());
        Ok(TableRef { kind, alias: None, column_aliases: Vec::new(), lateral: false, span })
    }

    /// Parses the source of a FROM item, up to its alias.
    fn parse_table_source(&mut self) -> SqlResult<TableRefKind> {
        if self.at_symbol("(") {
            let is_query = self.at_parenthesized_query();
            self.pos += 1;
            let kind = if is_query {
                // Unlike `parse_subquery`, this lets the heights count toward the enclosing query.
                TableRefKind::Subquery(self.parse_query()?.into())
            } else {
                TableRefKind::NestedJoin(self.parse_table_with_joins()?.into())
            };
            self.expect_symbol(")")?;
            Ok(kind)
        } else if let Some(call) = self.parse_json_records()? {
            Ok(TableRefKind::JsonRecords(call.into()))
        } else if self.at_table_functions() {
            self.parse_table_functions()
        } else {
            self.parse_source_name().map(TableRefKind::Named)
        }
    }

    fn parse_table_ref(&mut self) -> SqlResult<TableRef> {
        let span = self.peek().span;
        self.reject_only()?;
        let lateral = !self.dialect.is_sqlite() && self.eat_keyword("lateral");
        // LATERAL must precede a subquery, `(`, or a function call, `name(`.
        if lateral && !self.at_symbol("(") && !self.at_table_functions() {
            return Err(self.unexpected("a parenthesized subquery"));
        }
        let kind = self.parse_table_source()?;
        let alias = if self.eat_keyword("as") {
            self.reject_column_definitions()?;
            Some(self.parse_ident("the table alias")?)
        } else if self.at_keyword("tablesample")
            || (self.dialect.is_sqlite() && self.at_keyword("indexed"))
            || self.at_window_clause()
            || self.at_mysql_clause()
        {
            // These words begin a further clause, although they could also be an alias.
            None
        } else {
            self.eat_ident()
        };
        let table = if let TableRefKind::Named(name) = &kind { Some(name) } else { None };
        self.note_relation(table, alias.as_ref());
        let has_column_aliases = alias.is_some() && self.at_symbol("(");
        if matches!(kind, TableRefKind::Functions { .. }) {
            self.reject_column_definitions()?;
        }
        let column_aliases =
            if has_column_aliases { self.parse_ident_list("a column")? } else { Vec::new() };
        self.skip_index_hints()?;
        self.reject_keywords(&["tablesample"], "TABLESAMPLE")?;
        // SQLite's index hints are ignored.
        if self.dialect.is_sqlite()
            && !self.eat_keywords(&["not", "indexed"])
            && self.eat_keyword("indexed")
        {
            self.expect_keyword("by")?;
            self.parse_ident("an index")?;
        }
        Ok(TableRef { kind, alias, column_aliases, lateral, span: span.through(self.prev_span()) })
    }
}

#[cfg(test)]
mod tests {
    use crate::parse;
    use shardlab_sql_value::{Dialect, SqlState};

    #[test]
    fn a_derived_table_counts_toward_the_height_of_an_expression() {
        let casts = "::int".repeat(150);
        let inner = alloc::format!("SELECT (SELECT a FROM (SELECT 1{casts} AS a) q)");
        assert!(parse(&inner, Dialect::Postgres).is_ok());
        let error = parse(&alloc::format!("{inner}{casts}"), Dialect::Postgres).unwrap_err();
        assert_eq!(error.state, SqlState::StatementTooComplex);
    }

    #[test]
    fn indexed_is_a_keyword_only_in_sqlite() {
        assert!(parse("SELECT * FROM t indexed", Dialect::Postgres).is_ok());
        assert!(parse("SELECT * FROM t INDEXED BY i, u NOT INDEXED", Dialect::Sqlite).is_ok());
    }
}
