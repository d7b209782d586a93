//! The FROM clause.

use super::Parser;
use super::ast::{From, Join, JoinKind, On, Source, SourceKind};
use super::lexer::Kind;
use crate::limit;
use crate::problem::{Outcome, Problem};
use alloc::format;
use alloc::vec::Vec;

impl Parser<'_> {
    pub(super) fn sources(&mut self) -> Outcome<Vec<From>> {
        let sources = self.listed(Self::joined)?;
        let count: usize = sources.iter().map(|it| 1 + it.joins.len()).sum();
        if count > limit::SOURCES {
            let message = format!("FROM has {count} sources, more than {}", limit::SOURCES);
            return Err(Problem::at(sources[0].first.span, message));
        }
        Ok(sources)
    }

    fn joined(&mut self) -> Outcome<From> {
        self.enter()?;
        let first = self.source()?;
        let mut joins = Vec::new();
        while let Some((kind, natural, crossed)) = self.join_words()? {
            let source = self.source()?;
            let on = if natural {
                On::Natural
            } else if !crossed && self.takes("on") {
                On::Condition(self.expression()?)
            } else if !crossed && self.takes("using") {
                On::Using(self.names("a column")?)
            } else if crossed || self.dialect.is_sqlite() && kind == JoinKind::Inner {
                On::Nothing
            } else {
                return Err(self.unexpected("ON or USING"));
            };
            joins.push(Join { kind, source, on });
            if joins.len() > limit::SOURCES {
                let message = format!("FROM has more than {} sources", limit::SOURCES);
                return Err(Problem::at(self.peek().span, message));
            }
        }
        self.depth -= 1;
        Ok(From { first, joins })
    }

    /// Returns `(kind, is_natural, is_cross)` if a join follows.
    fn join_words(&mut self) -> Outcome<Option<(JoinKind, bool, bool)>> {
        if self.takes("cross") {
            self.needs("join")?;
            return Ok(Some((JoinKind::Inner, false, true)));
        }
        let natural = self.takes("natural");
        let kind = if self.takes("left") {
            JoinKind::Left
        } else if self.takes("right") {
            JoinKind::Right
        } else if self.takes("full") {
            JoinKind::Full
        } else {
            let named = self.takes("inner");
            if !named && !natural && !self.is("join") {
                return Ok(None);
            }
            self.needs("join")?;
            return Ok(Some((JoinKind::Inner, natural, false)));
        };
        self.takes("outer");
        self.needs("join")?;
        Ok(Some((kind, natural, false)))
    }

    fn source(&mut self) -> Outcome<Source> {
        let span = self.peek().span;
        let lateral = !self.dialect.is_sqlite() && self.takes("lateral");
        if lateral && !self.is_sign("(") && !matches!(self.ahead(1).kind, Kind::Sign("(")) {
            return Err(self.unexpected("a query in parentheses"));
        }
        let kind = if self.is_sign("(") {
            let is_query = self.is_whole_query();
            self.at += 1;
            if is_query {
                let (query, _) = self.subquery()?;
                self.needs_sign(")")?;
                SourceKind::Query(query)
            } else {
                let inside = self.joined()?;
                self.needs_sign(")")?;
                SourceKind::Joined(inside.into())
            }
        } else {
            let name = self.table()?;
            if self.takes_sign("(") {
                let arguments =
                    if self.is_sign(")") { Vec::new() } else { self.listed(Self::expression)? };
                self.needs_sign(")")?;
                SourceKind::Function(name, arguments)
            } else {
                SourceKind::Named(name)
            }
        };
        let alias = if self.takes("as") {
            Some(self.name("the source")?)
        } else if self.is("indexed") || self.is("not") || self.begins_windows() {
            None
        } else {
            self.takes_name()
        };
        let is_renamed = alias.is_some() && self.is_sign("(");
        let columns = if is_renamed { self.names("a column")? } else { Vec::new() };
        // SQLite's index hints are ignored.
        if self.dialect.is_sqlite() && !self.takes_all(&["not", "indexed"]) && self.takes("indexed")
        {
            self.needs("by")?;
            self.name("an index")?;
        }
        Ok(Source { kind, alias, columns, lateral, span: span.upto(self.last()) })
    }

    /// Distinguishes a parenthesized query from a parenthesized join that starts with a subquery.
    fn is_whole_query(&self) -> bool {
        if !self.begins_query() {
            return false;
        }
        if !matches!(self.ahead(1).kind, Kind::Sign("(")) {
            return true;
        }
        // Decide by the token after the inner parentheses.
        let (mut depth, mut by) = (0_usize, 1);
        loop {
            match self.ahead(by).kind {
                Kind::Sign("(") => depth += 1,
                Kind::Sign(")") => depth -= 1,
                Kind::End => return true,
                _ => {}
            }
            by += 1;
            if depth == 0 {
                break;
            }
        }
        let words = ["union", "except", "intersect", "order", "limit", "offset"];
        matches!(self.ahead(by).kind, Kind::Sign(")"))
            || words.iter().any(|it| self.is_ahead(by, it))
    }
}
