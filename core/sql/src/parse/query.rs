//! Queries: WITH, SELECT, VALUES, set operations, ORDER BY and LIMIT.
//!
//! `enter_query` increments `query_depth`, which limits subquery nesting. Arguments such as
//! `"a column"` describe the expected name in syntax errors.

use super::Parser;
use super::ast::{
    Cte, Expr, OrderByExpr, Query, QueryTerm, Select, SelectItem, SetKind, SetOperator, TableRef,
    TableRefKind, TableWithJoins,
};
use super::lexer::TokenKind;
use super::statement::{Delete, Insert, Statement, Update};
use crate::SqlState;
use crate::error::{Span, SqlError, SqlResult};
use crate::limits;
use alloc::boxed::Box;
use alloc::format;
use alloc::vec;
use alloc::vec::Vec;

impl Parser<'_> {
    pub(super) fn parse_query(&mut self) -> SqlResult<Query> {
        self.enter_query()?;
        let with = self.parse_ctes()?;
        self.parse_query_body(with)
    }

    /// Parses WITH followed by a query or a DML statement.
    pub(super) fn parse_with_statement(&mut self) -> SqlResult<Statement> {
        self.enter_query()?;
        let with = self.parse_ctes()?;
        let is_next = |word: &&&str| self.at_keyword(word);
        let Some(keyword) = ["insert", "replace", "update", "delete"].iter().find(is_next) else {
            return self.parse_query_body(with).map(Statement::Query);
        };
        // A DML statement does not count as a nesting level, so undo `enter_query`.
        self.query_depth -= 1;
        let mut statement = match *keyword {
            "update" => self.parse_update()?,
            "delete" => self.parse_delete()?,
            _ => self.parse_insert()?,
        };
        if let Statement::Insert(Insert { with: ctes, .. })
        | Statement::Update(Update { with: ctes, .. })
        | Statement::Delete(Delete { with: ctes, .. }) = &mut statement
        {
            *ctes = with;
        }
        Ok(statement)
    }

    /// Parses the query after its WITH clause, and undoes the caller's `enter_query`.
    fn parse_query_body(&mut self, with: Vec<Cte>) -> SqlResult<Query> {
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
            set_operations.push((operator, self.parse_query_term()?));
        }
        let order_by = if self.eat_keywords(&["order", "by"]) {
            self.parse_comma_separated(Self::parse_order_by_expr)?
        } else {
            Vec::new()
        };
        let (mut limit, mut offset) = (None, None);
        let mut locks = Vec::new();
        loop {
            if self.at_keyword("for") {
                locks.push(self.parse_locking_clause()?);
            } else if limit.is_none() && self.eat_keyword("limit") {
                if self.eat_keyword("all") {
                    continue;
                }
                let first_operand = self.parse_expr()?;
                // SQLite also accepts `LIMIT <offset>, <count>`.
                if self.dialect.is_sqlite() && self.eat_symbol(",") {
                    offset = Some(first_operand);
                    limit = Some(self.parse_expr()?);
                } else {
                    limit = Some(first_operand);
                }
            } else if offset.is_none() && self.eat_keyword("offset") {
                offset = Some(self.parse_expr()?);
                if !self.eat_keyword("rows") {
                    self.eat_keyword("row");
                }
            } else if limit.is_none() && self.eat_keyword("fetch") {
                if !self.eat_keyword("first") {
                    self.expect_keyword("next")?;
                }
                limit = Some(self.parse_expr()?);
                if !self.eat_keyword("rows") {
                    self.expect_keyword("row")?;
                }
                self.expect_keyword("only")?;
            } else {
                break;
            }
        }
        self.query_depth -= 1;
        Ok(Query { with, first, set_operations, order_by, limit, offset, locks })
    }

    fn parse_ctes(&mut self) -> SqlResult<Vec<Cte>> {
        if !self.eat_keyword("with") {
            return Ok(Vec::new());
        }
        let recursive = self.eat_keyword("recursive");
        self.parse_comma_separated(|parser| {
            let name = parser.parse_ident("a WITH query")?;
            let column_aliases = if parser.at_symbol("(") {
                parser.parse_ident_list("a column")?
            } else {
                Vec::new()
            };
            parser.expect_keyword("as")?;
            // `[NOT] MATERIALIZED` is accepted and ignored.
            if !parser.eat_keyword("materialized") {
                parser.eat_keywords(&["not", "materialized"]);
            }
            parser.expect_symbol("(")?;
            let query = parser.parse_query()?;
            parser.expect_symbol(")")?;
            if recursive && (parser.at_keyword("search") || parser.at_keyword("cycle")) {
                let message =
                    format!("{} clause is not supported", parser.peek_word().to_uppercase());
                return Err(SqlError::at(
                    SqlState::FeatureNotSupported,
                    parser.peek().span,
                    message,
                )
                .hint("track the path in a column to order rows or detect cycles"));
            }
            Ok(Cte { name, column_aliases, query, recursive })
        })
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
            self.pos += 2; // Skips `ON (`.
            distinct_on = self.parse_comma_separated(Self::parse_expr)?;
            self.expect_symbol(")")?;
            // `distinct` stands for plain DISTINCT only.
            distinct = false;
        } else if !distinct {
            self.eat_keyword("all");
        }
        let items = self.parse_comma_separated(Self::parse_select_item)?;
        let from = if self.eat_keyword("from") { self.parse_from_list()? } else { Vec::new() };
        let filter = if self.eat_keyword("where") { Some(self.parse_expr()?) } else { None };
        let group_by = if self.eat_keywords(&["group", "by"]) {
            self.parse_comma_separated(Self::parse_expr)?
        } else {
            Vec::new()
        };
        let having = if self.eat_keyword("having") { Some(self.parse_expr()?) } else { None };
        let windows = self.parse_window_clause()?;
        Ok(Box::new(Select {
            distinct,
            distinct_on,
            items,
            from,
            filter,
            group_by,
            having,
            windows,
            span,
        }))
    }

    /// One item of SELECT or RETURNING.
    pub(super) fn parse_select_item(&mut self) -> SqlResult<SelectItem> {
        let span = self.peek().span;
        if self.eat_symbol("*") {
            return Ok(SelectItem::Star(None, span));
        }
        let is_dotted = matches!(self.peek_nth(1).kind, TokenKind::Symbol("."));
        if is_dotted && matches!(self.peek_nth(2).kind, TokenKind::Symbol("*")) {
            let table = self.parse_table_name()?;
            self.pos += 2; // Skips `.*`.
            return Ok(SelectItem::Star(Some(table), span.through(self.prev_span())));
        }
        let expr = self.parse_expr()?;
        let name = if self.eat_keyword("as") {
            match self.eat_ident() {
                Some(name) => Some(name),
                None => Some(self.parse_label("a column alias")?),
            }
        } else {
            self.eat_ident()
        };
        Ok(SelectItem::Expr(expr, name))
    }

    /// Parses an alias after AS, where reserved keywords are allowed.
    fn parse_label(&mut self, expected: &str) -> SqlResult<super::ast::Ident> {
        let (span, text) = (self.peek().span, self.peek_word().to_lowercase());
        if text.is_empty() {
            return Err(self.unexpected(expected));
        }
        self.pos += 1;
        Ok(super::ast::Ident { text, span })
    }

    pub(super) fn parse_order_by_expr(&mut self) -> SqlResult<OrderByExpr> {
        let expr = self.parse_expr()?;
        let descending = self.eat_keyword("desc");
        if !descending {
            self.eat_keyword("asc");
        }
        let mut nulls_first = None;
        if self.eat_keyword("nulls") {
            nulls_first = Some(self.eat_keyword("first"));
            if nulls_first == Some(false) {
                self.expect_keyword("last")?;
            }
        }
        Ok(OrderByExpr { expr, descending, nulls_first })
    }

    /// Parses a table name `t` as `SELECT * FROM t`.
    pub(super) fn parse_table_as_query(&mut self) -> SqlResult<Query> {
        let name = self.parse_table_name()?;
        let span = name.span;
        let kind = TableRefKind::Named(name);
        let source =
            TableRef { kind, alias: None, column_aliases: Vec::new(), lateral: false, span };
        let select = Select {
            distinct: false,
            distinct_on: Vec::new(),
            items: vec![SelectItem::Star(None, span)],
            from: vec![TableWithJoins { first: source, joins: Vec::new() }],
            filter: None,
            group_by: Vec::new(),
            having: None,
            windows: Vec::new(),
            span,
        };
        Ok(Query {
            with: Vec::new(),
            first: QueryTerm::Select(select.into()),
            set_operations: Vec::new(),
            order_by: Vec::new(),
            limit: None::<Expr>,
            offset: None,
            locks: Vec::new(),
        })
    }
}
