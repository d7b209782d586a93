//! Queries: WITH, SELECT, VALUES, set operations, ORDER BY and LIMIT.

use super::Parser;
use super::ast::{
    Expr, From, Item, Named, Order, Part, Query, Select, SetKind, SetOperator, Source, SourceKind,
};
use super::lexer::Kind;
use super::statement::{Delete, Insert, Statement, Update};
use crate::limit;
use crate::problem::{Outcome, Problem, Span};
use alloc::boxed::Box;
use alloc::format;
use alloc::vec;
use alloc::vec::Vec;

impl Parser<'_> {
    pub(super) fn query(&mut self) -> Outcome<Query> {
        self.enter_query()?;
        let with = self.with()?;
        self.behind(with)
    }

    /// Parses WITH followed by a query or a DML statement.
    pub(super) fn with_names(&mut self) -> Outcome<Statement> {
        self.enter_query()?;
        let with = self.with()?;
        let is = |word: &&&str| self.is(word);
        let Some(verb) = ["insert", "replace", "update", "delete"].iter().find(is) else {
            return self.behind(with).map(Statement::Query);
        };
        self.queries -= 1;
        let mut statement = match *verb {
            "update" => self.update()?,
            "delete" => self.delete()?,
            _ => self.insert()?,
        };
        if let Statement::Insert(Insert { with: own, .. })
        | Statement::Update(Update { with: own, .. })
        | Statement::Delete(Delete { with: own, .. }) = &mut statement
        {
            *own = with;
        }
        Ok(statement)
    }

    /// Parses the query after its WITH clause, and undoes the caller's `enter_query`.
    fn behind(&mut self, with: Vec<Named>) -> Outcome<Query> {
        let first = self.part()?;
        let mut rest = Vec::new();
        while let Some(operator) = self.set_operator() {
            if rest.len() + 1 >= limit::UNIONS {
                let message = format!("a query joins more than {} others", limit::UNIONS);
                return Err(Problem::at(self.peek().span, message));
            }
            rest.push((operator, self.part()?));
        }
        let order = if self.takes_all(&["order", "by"]) {
            self.listed(Self::order_key)?
        } else {
            Vec::new()
        };
        let (mut limit, mut offset) = (None, None);
        let mut locks = Vec::new();
        loop {
            if self.is("for") {
                locks.push(self.locking()?);
            } else if limit.is_none() && self.takes("limit") {
                if self.takes("all") {
                    continue;
                }
                let first = self.expression()?;
                // SQLite's LIMIT offset, count.
                if self.dialect.is_sqlite() && self.takes_sign(",") {
                    offset = Some(first);
                    limit = Some(self.expression()?);
                } else {
                    limit = Some(first);
                }
            } else if offset.is_none() && self.takes("offset") {
                offset = Some(self.expression()?);
                if !self.takes("rows") {
                    self.takes("row");
                }
            } else if limit.is_none() && self.takes("fetch") {
                if !self.takes("first") {
                    self.needs("next")?;
                }
                limit = Some(self.expression()?);
                if !self.takes("rows") {
                    self.needs("row")?;
                }
                self.needs("only")?;
            } else {
                break;
            }
        }
        self.queries -= 1;
        Ok(Query { with, first, rest, order, limit, offset, locks })
    }

    fn with(&mut self) -> Outcome<Vec<Named>> {
        if !self.takes("with") {
            return Ok(Vec::new());
        }
        let recursive = self.takes("recursive");
        self.listed(|parser| {
            let name = parser.name("a query")?;
            let columns = if parser.is_sign("(") { parser.names("a column")? } else { Vec::new() };
            parser.needs("as")?;
            if !parser.takes("materialized") {
                parser.takes_all(&["not", "materialized"]);
            }
            parser.needs_sign("(")?;
            let query = parser.query()?;
            parser.needs_sign(")")?;
            if recursive && (parser.is("search") || parser.is("cycle")) {
                let message = format!("there is no {} yet", parser.word().to_uppercase());
                return Err(Problem::at(parser.peek().span, message)
                    .hint("a column with the way so far can tell the order, and find circles"));
            }
            Ok(Named { name, columns, query, recursive })
        })
    }

    fn set_operator(&mut self) -> Option<SetOperator> {
        let kind = if self.takes("union") {
            SetKind::Union
        } else if self.takes("except") {
            SetKind::Except
        } else if self.takes("intersect") {
            SetKind::Intersect
        } else {
            return None;
        };
        let all = self.takes("all");
        if !all {
            self.takes("distinct");
        }
        Some(SetOperator { kind, all })
    }

    fn part(&mut self) -> Outcome<Part> {
        let from = self.peek().span;
        if self.takes_sign("(") {
            let query = self.query()?;
            self.needs_sign(")")?;
            return Ok(Part::Query(query.into()));
        }
        if self.takes("values") {
            let rows = self.listed(|parser| {
                parser.needs_sign("(")?;
                let row = parser.listed(Self::value)?;
                parser.needs_sign(")")?;
                Ok(row)
            })?;
            return Ok(Part::Values(rows, from.upto(self.last())));
        }
        if self.takes("table") {
            return Ok(self.whole_table()?.first);
        }
        self.needs("select")?;
        let mut select = self.select(from)?;
        select.span = from.upto(self.last());
        Ok(Part::Select(select))
    }

    fn select(&mut self, span: Span) -> Outcome<Box<Select>> {
        let mut distinct = self.takes("distinct");
        let mut first_of = Vec::new();
        if distinct && self.is("on") && matches!(self.ahead(1).kind, Kind::Sign("(")) {
            self.at += 2;
            first_of = self.listed(Self::expression)?;
            self.needs_sign(")")?;
            distinct = false;
        } else if !distinct {
            self.takes("all");
        }
        let items = self.listed(Self::item)?;
        let from = if self.takes("from") { self.sources()? } else { Vec::new() };
        let filter = if self.takes("where") { Some(self.expression()?) } else { None };
        let group = if self.takes_all(&["group", "by"]) {
            self.listed(Self::expression)?
        } else {
            Vec::new()
        };
        let having = if self.takes("having") { Some(self.expression()?) } else { None };
        let windows = self.windows()?;
        Ok(Box::new(Select {
            distinct,
            first_of,
            items,
            from,
            filter,
            group,
            having,
            windows,
            span,
        }))
    }

    /// One item of SELECT or RETURNING.
    pub(super) fn item(&mut self) -> Outcome<Item> {
        let span = self.peek().span;
        if self.takes_sign("*") {
            return Ok(Item::Star(None, span));
        }
        let is_dotted = matches!(self.ahead(1).kind, Kind::Sign("."));
        if is_dotted && matches!(self.ahead(2).kind, Kind::Sign("*")) {
            let table = self.table()?;
            self.at += 2;
            return Ok(Item::Star(Some(table), span.upto(self.last())));
        }
        let expr = self.expression()?;
        let name = if self.takes("as") {
            match self.takes_name() {
                Some(name) => Some(name),
                None => Some(self.any_word("a name")?),
            }
        } else {
            self.takes_name()
        };
        Ok(Item::Expr(expr, name))
    }

    /// Parses an alias after AS, where reserved keywords are allowed.
    fn any_word(&mut self, what: &str) -> Outcome<super::ast::Name> {
        let (span, text) = (self.peek().span, self.word().to_lowercase());
        if text.is_empty() {
            return Err(self.unexpected(what));
        }
        self.at += 1;
        Ok(super::ast::Name { text, span })
    }

    pub(super) fn order_key(&mut self) -> Outcome<Order> {
        let by = self.expression()?;
        let descending = self.takes("desc");
        if !descending {
            self.takes("asc");
        }
        let mut nulls_first = None;
        if self.takes("nulls") {
            nulls_first = Some(self.takes("first"));
            if nulls_first == Some(false) {
                self.needs("last")?;
            }
        }
        Ok(Order { by, descending, nulls_first })
    }

    /// Parses a table name `t` as `SELECT * FROM t`.
    pub(super) fn whole_table(&mut self) -> Outcome<Query> {
        let name = self.table()?;
        let span = name.span;
        let kind = SourceKind::Named(name);
        let source = Source { kind, alias: None, columns: Vec::new(), lateral: false, span };
        let select = Select {
            distinct: false,
            first_of: Vec::new(),
            items: vec![Item::Star(None, span)],
            from: vec![From { first: source, joins: Vec::new() }],
            filter: None,
            group: Vec::new(),
            having: None,
            windows: Vec::new(),
            span,
        };
        Ok(Query {
            with: Vec::new(),
            first: Part::Select(select.into()),
            rest: Vec::new(),
            order: Vec::new(),
            limit: None::<Expr>,
            offset: None,
            locks: Vec::new(),
        })
    }
}
