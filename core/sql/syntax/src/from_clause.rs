//! The FROM clause.

use crate::Parser;
use crate::ast::{Join, JoinConstraint, JoinKind, TableRef, TableRefKind, TableWithJoins};
use crate::lexer::TokenKind;
use alloc::format;
use alloc::vec::Vec;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, limits};

impl Parser<'_> {
    pub(crate) fn parse_from_list(&mut self) -> SqlResult<Vec<TableWithJoins>> {
        let sources = self.parse_comma_separated(Self::parse_table_with_joins)?;
        let count: usize = sources.iter().map(|it| 1 + it.joins.len()).sum();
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
        while let Some((kind, natural, is_cross)) = self.parse_join_type()? {
            let source = self.parse_join_operand(!natural && !is_cross)?;
            let on = if natural {
                JoinConstraint::Natural
            } else if !is_cross && self.eat_keyword("on") {
                JoinConstraint::On(self.parse_expr()?)
            } else if !is_cross && self.eat_keyword("using") {
                let columns = self.parse_ident_list("a column")?;
                self.reject_keywords(&["as"], "an alias for USING")?;
                JoinConstraint::Using(columns)
            } else if is_cross || self.dialect.is_sqlite() && kind == JoinKind::Inner {
                JoinConstraint::Cross
            } else {
                return Err(self.unexpected("ON or USING"));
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

    /// Returns `(kind, is_natural, is_cross)` if a join follows.
    fn parse_join_type(&mut self) -> SqlResult<Option<(JoinKind, bool, bool)>> {
        if self.eat_keyword("cross") {
            self.expect_keyword("join")?;
            return Ok(Some((JoinKind::Inner, false, true)));
        }
        let natural = self.eat_keyword("natural");
        let kind = if self.eat_keyword("left") {
            JoinKind::Left
        } else if self.eat_keyword("right") {
            JoinKind::Right
        } else if self.eat_keyword("full") {
            JoinKind::Full
        } else {
            let has_inner = self.eat_keyword("inner");
            if !has_inner && !natural && !self.at_keyword("join") {
                return Ok(None);
            }
            self.expect_keyword("join")?;
            return Ok(Some((JoinKind::Inner, natural, false)));
        };
        self.eat_keyword("outer");
        self.expect_keyword("join")?;
        Ok(Some((kind, natural, false)))
    }

    /// Distinguishes a parenthesized query from a join or expression that starts with a subquery.
    pub(crate) fn at_parenthesized_query(&self) -> bool {
        if !self.at_symbol("(") || !self.at_query() {
            return false;
        }
        let is_symbol = |offset, symbol| self.peek_nth(offset).kind == TokenKind::Symbol(symbol);
        let leading = (0..).take_while(|offset| is_symbol(*offset, "(")).count();
        // In `((SELECT ...) x`, the outer parentheses hold a query if `x` closes them or continues
        // the query.
        let keywords = ["union", "except", "intersect", "order", "limit", "offset", "fetch", "for"];
        let (mut offset, mut depth) = (leading, leading);
        (1..leading).rev().all(|level| {
            while depth > level && self.peek_nth(offset).kind != TokenKind::Eof {
                depth = depth + usize::from(is_symbol(offset, "("))
                    - usize::from(is_symbol(offset, ")"));
                offset += 1;
            }
            is_symbol(offset, ")") || keywords.iter().any(|it| self.is_keyword_at(offset, it))
        })
    }

    pub(crate) fn reject_only(&mut self) -> SqlResult<()> {
        if self.dialect.is_sqlite() { Ok(()) } else { self.reject_keywords(&["only"], "ONLY") }
    }

    /// In `a JOIN b JOIN c ON x ON y`, the first join's right operand is `b JOIN c ON x`.
    fn parse_join_operand(&mut self, needs_condition: bool) -> SqlResult<TableRef> {
        if !needs_condition || self.dialect.is_sqlite() {
            return self.parse_table_ref();
        }
        let inner = self.parse_table_with_joins()?;
        if inner.joins.is_empty() {
            return Ok(inner.first);
        }
        let (span, kind) =
            (inner.first.span.through(self.prev_span()), TableRefKind::NestedJoin(inner.into()));
        Ok(TableRef { kind, alias: None, column_aliases: Vec::new(), lateral: false, span })
    }

    fn parse_table_ref(&mut self) -> SqlResult<TableRef> {
        let span = self.peek().span;
        self.reject_only()?;
        let lateral = !self.dialect.is_sqlite() && self.eat_keyword("lateral");
        // LATERAL must precede a subquery, `(`, or a function call, `name(`.
        if lateral && !self.at_symbol("(") && !self.at_table_functions() {
            return Err(self.unexpected("a parenthesized subquery"));
        }
        let kind = if self.at_symbol("(") {
            let is_query = self.at_parenthesized_query();
            self.pos += 1;
            if is_query {
                let (query, _expr_height) = self.parse_subquery()?;
                self.expect_symbol(")")?;
                TableRefKind::Subquery(query)
            } else {
                let inner = self.parse_table_with_joins()?;
                self.expect_symbol(")")?;
                TableRefKind::NestedJoin(inner.into())
            }
        } else if let Some(call) = self.parse_json_records()? {
            TableRefKind::JsonRecords(call.into())
        } else if self.at_table_functions() {
            self.parse_table_functions()?
        } else {
            TableRefKind::Named(self.parse_table_name()?)
        };
        let alias = if self.eat_keyword("as") {
            self.reject_column_definitions()?;
            Some(self.parse_ident("the table alias")?)
        } else if self.at_keyword("indexed")
            || self.at_keyword("not")
            || self.at_window_clause()
            || self.at_mysql_clause()
            || self.at_keyword("tablesample")
        {
            // These words begin an index hint or a WINDOW clause, not an alias.
            None
        } else {
            self.eat_ident()
        };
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
