//! INSERT, UPDATE and DELETE.

use super::Parser;
use super::ast::{Item, Name};
use super::statement::{Assignment, Conflict, Delete, Insert, Merge, Statement, Target, Update};
use crate::problem::{Outcome, Problem};
use alloc::boxed::Box;
use alloc::format;
use alloc::vec::Vec;

impl Parser<'_> {
    /// INSERT or REPLACE.
    pub(super) fn insert(&mut self) -> Outcome<Statement> {
        let mut conflict = Conflict::Fail;
        if self.takes("replace") {
            conflict = Conflict::Replace;
        } else {
            self.needs("insert")?;
            if self.dialect.is_sqlite() && self.takes("or") {
                conflict = self.resolution()?;
            }
        }
        self.needs("into")?;
        let table = self.table()?;
        let alias = if self.takes("as") { Some(self.name("the table here")?) } else { None };
        let columns = if self.is_sign("(") && !self.begins_query() {
            self.names("a column")?
        } else {
            Vec::new()
        };
        let rows = if self.takes_all(&["default", "values"]) { None } else { Some(self.query()?) };
        let mut merge = None;
        if self.is("on") && self.is_ahead(1, "conflict") {
            merge = self.on_conflict()?;
            if merge.is_none() {
                conflict = Conflict::Ignore;
            }
        }
        let returning = self.returning()?;
        Ok(Statement::Insert(Insert {
            csv: None,
            with: Vec::new(),
            table,
            alias,
            columns,
            rows,
            conflict,
            merge,
            returning,
        }))
    }

    /// Parses the keyword after SQLite's INSERT OR and UPDATE OR.
    fn resolution(&mut self) -> Outcome<Conflict> {
        Ok(if self.takes("replace") {
            Conflict::Replace
        } else if self.takes("ignore") {
            Conflict::Ignore
        } else if self.takes("abort") || self.takes("fail") || self.takes("rollback") {
            Conflict::Fail
        } else {
            return Err(self.unexpected("REPLACE, IGNORE or ABORT"));
        })
    }

    /// Returns `None` for DO NOTHING without a conflict target.
    fn on_conflict(&mut self) -> Outcome<Option<Box<Merge>>> {
        let from = self.peek().span;
        self.at += 2;
        let target = if self.is_sign("(") {
            Some(Target::Columns(self.names("a column")?))
        } else if self.takes_all(&["on", "constraint"]) {
            Some(Target::Constraint(self.name("a constraint")?))
        } else {
            None
        };
        let is_partial = matches!(target, Some(Target::Columns(_))) && self.takes("where");
        let among = if is_partial { Some(self.expression()?) } else { None };
        self.needs("do")?;
        if self.takes("nothing") {
            let span = from.upto(self.last());
            return Ok(target.map(|target| Merge { span, target, among, change: None }.into()));
        }
        if !self.takes("update") {
            return Err(self.unexpected("NOTHING or UPDATE"));
        }
        let Some(target) = target else {
            let message = "ON CONFLICT DO UPDATE needs columns in which rows meet";
            return Err(Problem::at(from.upto(self.last()), message)
                .hint("write them in parentheses: ON CONFLICT (id) DO UPDATE"));
        };
        self.needs("set")?;
        let set = self.assignments()?;
        let filter = if self.takes("where") { Some(self.expression()?) } else { None };
        let span = from.upto(self.last());
        Ok(Some(Merge { span, target, among, change: Some((set, filter)) }.into()))
    }

    /// Parses a list of `a = 1` or `(a, b) = (1, 2)`.
    fn assignments(&mut self) -> Outcome<Vec<Assignment>> {
        let parts = self.listed(|parser| {
            if !parser.is_sign("(") {
                let column = parser.name("a column")?;
                parser.needs_sign("=")?;
                return Ok([(column, parser.value()?)].into());
            }
            let columns = parser.names("a column")?;
            parser.needs_sign("=")?;
            parser.takes("row");
            let from = parser.peek().span;
            if parser.begins_query() {
                return Err(Problem::at(from, "a query gives one value here, not several yet"));
            }
            parser.needs_sign("(")?;
            let values = parser.listed(Self::value)?;
            parser.needs_sign(")")?;
            if columns.len() != values.len() {
                let message =
                    format!("{} values are given for {} columns", values.len(), columns.len());
                return Err(Problem::at(from.upto(parser.last()), message));
            }
            Ok(columns.into_iter().zip(values).collect::<Vec<_>>())
        })?;
        Ok(parts.into_iter().flatten().collect())
    }

    fn returning(&mut self) -> Outcome<Vec<Item>> {
        if self.takes("returning") { self.listed(Self::item) } else { Ok(Vec::new()) }
    }

    fn own_name(&mut self) -> Outcome<Option<Name>> {
        if self.takes("as") {
            return self.name("the table here").map(Some);
        }
        Ok(if self.is("set") { None } else { self.takes_name() })
    }

    pub(super) fn update(&mut self) -> Outcome<Statement> {
        self.needs("update")?;
        let mut conflict = Conflict::Fail;
        if self.dialect.is_sqlite() && self.takes("or") {
            conflict = self.resolution()?;
        }
        let table = self.table()?;
        let alias = self.own_name()?;
        self.needs("set")?;
        let set = self.assignments()?;
        let from = if self.takes("from") { self.sources()? } else { Vec::new() };
        let filter = if self.takes("where") { Some(self.expression()?) } else { None };
        let returning = self.returning()?;
        Ok(Statement::Update(Update {
            with: Vec::new(),
            table,
            alias,
            set,
            from,
            filter,
            conflict,
            returning,
        }))
    }

    pub(super) fn delete(&mut self) -> Outcome<Statement> {
        self.needs("delete")?;
        self.needs("from")?;
        let table = self.table()?;
        let alias = self.own_name()?;
        let from = if self.takes("using") { self.sources()? } else { Vec::new() };
        let filter = if self.takes("where") { Some(self.expression()?) } else { None };
        let returning = self.returning()?;
        Ok(Statement::Delete(Delete { with: Vec::new(), table, alias, from, filter, returning }))
    }
}
