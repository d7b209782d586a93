//! Parses queries: SELECT, VALUES, set operations, ORDER BY and LIMIT.
//!
//! The operands of set operations are stored in source order, and the binder applies the precedence
//! of INTERSECT. The crate's documentation explains the parser's conventions.

use crate::Parser;
use crate::ast::{
    Cte, Expr, ExprKind, LockingClause, OrderByExpr, Query, QueryTerm, Select, SelectItem, SetKind,
    SetOperation, SetOperator,
};
use crate::group_by::GroupBy;
use crate::lexer::TokenKind;
use alloc::boxed::Box;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_value::error::{Span, unsupported};
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Value, limits};

/// The clauses of a query that follow ORDER BY.
struct FinalClauses {
    limit: Option<Expr>,
    offset: Option<Expr>,
    locks: Vec<LockingClause>,
}

impl Parser<'_> {
    pub(crate) fn parse_query(&mut self) -> SqlResult<Query> {
        self.enter_query()?;
        let earlier_locks = self.lock_count;
        let outer_ctes = self.visible_ctes.len();
        let with = self.parse_ctes(/* is_top_level */ false)?;
        let query = self.parse_query_body(with, earlier_locks);
        self.visible_ctes.truncate(outer_ctes);
        self.query_depth -= 1;
        query
    }

    /// Parses a table name `t` as `SELECT * FROM t`.
    pub(crate) fn parse_table_as_query(&mut self) -> SqlResult<Query> {
        let name = self.parse_source_name()?;
        Ok(Select::from_table(vec![SelectItem::Star(None, name.span)], name, None).into())
    }

    /// Parses the query after its WITH clause. `earlier_locks` is the value that `lock_count` had
    /// before that clause. If the count has grown by the end, then the query, one of its CTEs or
    /// one of its subqueries has a locking clause.
    pub(crate) fn parse_query_body(
        &mut self,
        with: Vec<Cte>,
        earlier_locks: usize,
    ) -> SqlResult<Query> {
        let first = self.parse_query_term()?;
        let mut set_operations = Vec::new();
        while let Some(operator) = self.parse_set_operator() {
            if set_operations.len() + 1 >= limits::MAX_SET_OPERANDS {
                let message =
                    format!("set operation has more than {} operands", limits::MAX_SET_OPERANDS);
                return Err(SqlError::at(
                    SqlState::ProgramLimitExceeded,
                    self.peek().span,
                    message,
                ));
            }
            set_operations.push(SetOperation { operator, term: self.parse_query_term()? });
        }
        let order_by = if self.eat_keywords(&["order", "by"]) {
            self.parse_comma_separated(Self::parse_order_by_expr)?
        } else {
            Vec::new()
        };
        let FinalClauses { limit, offset, locks } = self.parse_final_clauses()?;
        self.lock_count += locks.len();
        let takes_locks = self.lock_count > earlier_locks;
        Ok(Query { with, first, set_operations, order_by, limit, offset, locks, takes_locks })
    }

    /// Parses the clauses after ORDER BY, which may come in any order.
    fn parse_final_clauses(&mut self) -> SqlResult<FinalClauses> {
        let (mut limit, mut offset) = (None, None);
        let mut locks = Vec::new();
        // LIMIT ALL leaves `limit` empty, but still rules out a second LIMIT.
        let mut has_limit = false;
        loop {
            if self.at_keyword("for") {
                locks.push(self.parse_locking_clause()?);
            } else if let Some(lock) = self.eat_lock_in_share_mode() {
                locks.push(lock);
            } else if !has_limit && self.eat_keywords(&["limit", "all"]) {
                has_limit = true;
            } else if !has_limit && self.eat_keyword("limit") {
                has_limit = true;
                let first_operand = self.parse_expr()?;
                // MySQL and SQLite accept `LIMIT <offset>, <count>`.
                if offset.is_none() && self.eat_symbol(",") {
                    offset = Some(first_operand);
                    limit = Some(self.parse_expr()?);
                } else {
                    limit = Some(first_operand);
                }
            } else if offset.is_none() && self.eat_keyword("offset") {
                offset = Some(self.parse_expr()?);
                self.eat_any_keyword(&["row", "rows"]);
            } else if !has_limit && self.eat_keyword("fetch") {
                has_limit = true;
                limit = Some(self.parse_fetch_count()?);
            } else {
                return Ok(FinalClauses { limit, offset, locks });
            }
        }
    }

    /// Fails if `keywords` follow, because they introduce an unsupported feature.
    pub(crate) fn reject_keywords(&mut self, keywords: &[&str], feature: &str) -> SqlResult<()> {
        if !self.eat_keywords(keywords) {
            return Ok(());
        }
        Err(unsupported(feature).with_span(self.prev_span()))
    }

    /// Parses the rest of `FETCH FIRST [count] ROWS ONLY`, the SQL standard's form of LIMIT.
    fn parse_fetch_count(&mut self) -> SqlResult<Expr> {
        if !self.eat_keyword("first") {
            self.expect_keyword("next")?;
        }
        let count = if self.at_any_keyword(&["row", "rows"]) {
            self.make_leaf(ExprKind::Literal(Value::Integer(1)), self.prev_span())?
        } else {
            self.parse_expr()?
        };
        if !self.eat_keyword("rows") {
            self.expect_keyword("row")?;
        }
        self.reject_keywords(&["with", "ties"], "FETCH FIRST ... WITH TIES")?;
        self.expect_keyword("only")?;
        Ok(count)
    }

    /// PostgreSQL allows a query without columns, as in `SELECT FROM t`.
    fn at_empty_select_list(&self) -> bool {
        let is_end = matches!(self.peek().kind, TokenKind::Eof | TokenKind::Symbol(")" | ";"));
        let clauses = [
            "from",
            "where",
            "group",
            "having",
            "order",
            "union",
            "except",
            "intersect",
            "limit",
            "offset",
        ];
        !self.dialect.is_sqlite() && (is_end || self.at_any_keyword(&clauses))
    }

    /// Parses an optional ASC, DESC or `USING operator`. Returns whether the order is descending.
    fn parse_sort_direction(&mut self) -> SqlResult<bool> {
        if !self.eat_keyword("using") {
            return Ok(!self.eat_keyword("asc") && self.eat_keyword("desc"));
        }
        let descending = self.eat_symbol(">");
        if descending || self.eat_symbol("<") {
            return Ok(descending);
        }
        let feature = "ORDER BY USING an operator other than < or >";
        Err(self.refusal(feature))
    }

    fn parse_set_operator(&mut self) -> Option<SetOperator> {
        let kind = if self.eat_keyword("union") {
            SetKind::Union
        } else if self.eat_keyword("except") {
            SetKind::Except
        } else if self.eat_keyword("intersect") {
            SetKind::Intersect
        } else {
            return None;
        };
        let all = self.eat_keyword("all");
        if !all {
            self.eat_keyword("distinct");
        }
        Some(SetOperator { kind, all })
    }

    fn parse_query_term(&mut self) -> SqlResult<QueryTerm> {
        let start = self.peek().span;
        if self.eat_symbol("(") {
            let query = self.parse_query()?;
            self.expect_symbol(")")?;
            return Ok(QueryTerm::Query(query.into()));
        }
        if self.eat_keyword("values") {
            let rows = self.parse_comma_separated(|parser| {
                parser.expect_symbol("(")?;
                let row = parser.parse_comma_separated(Self::parse_expr_or_default)?;
                parser.expect_symbol(")")?;
                Ok(row)
            })?;
            return Ok(QueryTerm::Values(rows, start.through(self.prev_span())));
        }
        if self.eat_keyword("table") {
            return Ok(self.parse_table_as_query()?.first);
        }
        self.expect_keyword("select")?;
        let mut select = self.parse_select(start)?;
        select.span = start.through(self.prev_span());
        Ok(QueryTerm::Select(select))
    }

    fn parse_select(&mut self, span: Span) -> SqlResult<Box<Select>> {
        let mut distinct = self.eat_keyword("distinct");
        let mut distinct_on = Vec::new();
        if distinct
            && self.at_keyword("on")
            && matches!(self.peek_nth(1).kind, TokenKind::Symbol("("))
        {
            self.skip_word_and_parenthesis();
            distinct_on = self.parse_comma_separated(Self::parse_expr)?;
            self.expect_symbol(")")?;
            // `distinct` stands for plain DISTINCT only.
            distinct = false;
        } else if !distinct {
            self.eat_keyword("all");
        }
        let items = if !distinct && distinct_on.is_empty() && self.at_empty_select_list() {
            Vec::new()
        } else {
            self.parse_comma_separated(Self::parse_select_item)?
        };
        self.reject_keywords(&["into"], "SELECT INTO")?;
        let from = if self.eat_keyword("from") { self.parse_from_list()? } else { Vec::new() };
        let filter = if self.eat_keyword("where") { Some(self.parse_expr()?) } else { None };
        let GroupBy { exprs: group_by, sets: grouping_sets } = self.parse_group_by()?;
        let having = if self.eat_keyword("having") { Some(self.parse_expr()?) } else { None };
        let windows = self.parse_window_clause()?;
        Ok(Box::new(Select {
            distinct,
            distinct_on,
            items,
            from,
            filter,
            group_by,
            grouping_sets,
            having,
            windows,
            span,
        }))
    }

    /// Parses one item of SELECT or RETURNING.
    pub(crate) fn parse_select_item(&mut self) -> SqlResult<SelectItem> {
        let span = self.peek().span;
        if self.eat_symbol("*") {
            return Ok(SelectItem::Star(None, span));
        }
        self.skip_column_schema()?;
        let is_dotted = matches!(self.peek_nth(1).kind, TokenKind::Symbol("."));
        if is_dotted && matches!(self.peek_nth(2).kind, TokenKind::Symbol("*")) {
            let table = self.parse_ident("a table")?;
            self.pos += 2; // Skips `.*`.
            return Ok(SelectItem::Star(Some(table), span.through(self.prev_span())));
        }
        let expr = self.parse_expr()?;
        let name = if self.eat_keyword("as") {
            Some(self.parse_column_alias()?)
        } else {
            self.eat_ident()
        };
        Ok(SelectItem::Expr(expr, name))
    }

    /// Parses a name after AS or a dot, where reserved keywords are allowed.
    pub(crate) fn parse_label(&mut self, expected: &str) -> SqlResult<crate::ast::Ident> {
        if let Some(name) = self.eat_ident() {
            return Ok(name);
        }
        let span = self.peek().span;
        let text = self.peek_word().to_lowercase();
        if text.is_empty() {
            return Err(self.unexpected(expected));
        }
        self.pos += 1;
        Ok(crate::ast::Ident { text, span })
    }

    pub(crate) fn parse_order_by_expr(&mut self) -> SqlResult<OrderByExpr> {
        let expr = self.parse_expr()?;
        let descending = self.parse_sort_direction()?;
        let mut nulls_first = None;
        if self.eat_keyword("nulls") {
            let is_first = self.eat_keyword("first");
            if !is_first {
                self.expect_keyword("last")?;
            }
            nulls_first = Some(is_first);
        }
        Ok(OrderByExpr { expr, descending, nulls_first })
    }
}

#[cfg(test)]
mod tests {
    use crate::parse;
    use shardlab_sql_value::{Dialect, SqlState};

    #[test]
    fn limit_all_counts_as_the_limit() {
        let error_state = |sql| parse(sql, Dialect::Postgres).err().map(|error| error.state);
        assert_eq!(error_state("SELECT 1 LIMIT ALL OFFSET 1"), None);
        assert_eq!(error_state("SELECT 1 LIMIT ALL LIMIT 0"), Some(SqlState::SyntaxError));
    }
}
