//! CREATE and DROP.

use super::change::{Then, place};
use super::global::tell;
use super::job::State;
use super::write::Wish;
use super::{Gateway, Reply};
use crate::bind::Binder;
use crate::catalog::{Column, Index, Table, View};
use crate::limit;
use crate::parse::ast::{Expr, Name};
use crate::parse::statement::{
    CreateIndex, CreateTable, CreateView, Drop, Dropped, IndexScope, Statement,
};
use crate::partial::Partial;
use crate::plan::shown;
use crate::problem::{Outcome, Problem};
use crate::rule::plain;
use crate::shard::{Request, Rule, Sharding};
use crate::value::{Row, Type, Value};
use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

pub(super) fn done(what: &str) -> State {
    State::Done(Reply { done: what.into(), ..Reply::default() })
}

pub(super) fn chosen<T: Copy>(word: &Name, choices: &[(&str, T)]) -> Outcome<T> {
    choices.iter().find(|it| it.0 == word.text).map(|it| it.1).ok_or_else(|| {
        let words: Vec<&str> = choices.iter().map(|it| it.0).collect();
        Problem::at(word.span, format!("{} is not known here", word.text))
            .hint(format!("there are {}", words.join(", ")))
    })
}

impl Gateway {
    pub(super) fn to_all(&self, request: &Request) -> Vec<(usize, Request)> {
        (0..self.settings.shards).map(|shard| (shard, request.clone())).collect()
    }

    /// Fails if the name is in use, or returns true instead under IF NOT EXISTS.
    fn is_taken(&self, name: &Name, unless_exists: bool) -> Outcome<bool> {
        let what = if self.catalog.tables.contains_key(&name.text) {
            "table"
        } else if self.catalog.views.contains_key(&name.text) {
            "view"
        } else if self.catalog.index(&name.text).is_some_and(|it| it.scope != IndexScope::Local) {
            "global index"
        } else {
            return Ok(false);
        };
        if unless_exists {
            return Ok(true);
        }
        Err(Problem::at(name.span, format!("there is a {what} {} already", name.text)))
    }

    pub(super) fn create_view(&mut self, create: &CreateView) -> Outcome<State> {
        let is_replaced = create.replace && self.catalog.views.contains_key(&create.name.text);
        if !is_replaced && self.is_taken(&create.name, create.unless_exists)? {
            return Ok(done("CREATE VIEW"));
        }
        // Bind the query now to reject an invalid view at creation.
        let bound = Binder::new(&self.catalog, self.settings.dialect).bind(&create.query)?;
        if let Some(extra) = create.columns.get(bound.names.len()) {
            return Err(Problem::at(extra.span, "there are more names than columns"));
        }
        let view = View { columns: create.columns.clone(), query: create.query.clone() };
        self.catalog.views.insert(create.name.text.clone(), Rc::new(view));
        Ok(done("CREATE VIEW"))
    }

    pub(super) fn create_table(&mut self, create: &CreateTable) -> Outcome<State> {
        if self.is_taken(&create.name, create.unless_exists)? {
            return Ok(done("CREATE TABLE"));
        }
        let dialect = self.settings.dialect;
        let mut source = None;
        let mut columns = self.columns(Vec::new(), create)?;
        if let Some(query) = &create.query {
            let mut binder = Binder::new(&self.catalog, dialect);
            let bound = binder.bind(query)?;
            if columns.is_empty() {
                let kinds = bound.plan.columns.iter().map(|id| binder.columns[*id as usize].kind);
                let kinds = kinds.map(|kind| {
                    kind.unwrap_or(if dialect.is_sqlite() { Type::Any } else { Type::Text })
                });
                let new = |(name, kind): (&String, Type)| Column {
                    name: name.clone(),
                    kind,
                    required: false,
                    default: Value::Null,
                    counts: false,
                };
                columns = bound.names.iter().zip(kinds).map(new).collect();
            }
            if columns.len() != bound.names.len() {
                let message =
                    format!("the query gives {} columns, not {}", bound.names.len(), columns.len());
                return Err(Problem::at(create.name.span, message));
            }
            source = Some(self.read(bound.plan, &binder.columns, false)?);
        }
        if columns.len() > limit::COLUMNS {
            let message = format!("{} columns are more than {}", columns.len(), limit::COLUMNS);
            return Err(Problem::at(create.name.span, message));
        }
        let mut table = Table {
            name: create.name.text.clone(),
            columns,
            indexes: Vec::new(),
            checks: Vec::new(),
            foreign: Vec::new(),
            sharding: Sharding::by(0, Rule::Hash),
            numbered: None,
        };
        for (names, primary) in &create.keys {
            self.add_key(&mut table, create, names, *primary)?;
        }
        table.foreign = self.foreign(&table, create)?;
        table.sharding = self.sharding(&table, create.sharding.as_ref())?;
        let table = self.with_checks(table, create)?;
        self.sizes.insert(table.name.clone(), vec![0; self.settings.shards]);
        self.numbers.insert(table.name.clone(), 1);
        self.catalog.tables.insert(table.name.clone(), Rc::clone(&table));
        let then = match source {
            None => done("CREATE TABLE"),
            Some(read) => {
                let places = (0..table.columns.len()).collect();
                State::Read(read.into(), Then::Insert(Rc::clone(&table), places, Wish::default()))
            }
        };
        Ok(State::Tell(self.to_all(&Request::Define(table)), Box::new(then)))
    }

    /// Appends the columns defined by `create`.
    pub(super) fn columns(
        &self,
        mut columns: Vec<Column>,
        create: &CreateTable,
    ) -> Outcome<Vec<Column>> {
        for spec in &create.columns {
            if columns.iter().any(|it| it.name == spec.name.text) {
                let message = format!("there are two columns {}", spec.name.text);
                return Err(Problem::at(spec.name.span, message));
            }
            let mut default = Value::Null;
            if let Some(expr) = &spec.default {
                default = Binder::new(&self.catalog, self.settings.dialect).value(expr)?;
            }
            let name = spec.name.text.clone();
            let (kind, counts) = (spec.kind, spec.counts);
            if counts && !kind.is_whole() && !matches!(kind, Type::Uuid | Type::Text) {
                let message = format!("{} cannot be counted up", kind.word());
                return Err(Problem::at(spec.name.span, message));
            }
            columns.push(Column { name, kind, required: spec.required, default, counts });
        }
        Ok(columns)
    }

    pub(super) fn add_key(
        &self,
        table: &mut Table,
        create: &CreateTable,
        names: &[Name],
        primary: bool,
    ) -> Outcome<()> {
        let columns = names.iter().map(|it| place(table, it)).collect::<Outcome<Vec<usize>>>()?;
        if primary && table.indexes.iter().any(|it| it.primary) {
            return Err(Problem::at(names[0].span, "there is a primary key already"));
        }
        if let ([at], true) = (&*columns, primary)
            && create
                .columns
                .get(*at)
                .is_some_and(|it| it.is_integer && it.name.text == names[0].text)
        {
            table.numbered = Some(*at);
        }
        // SQLite lets the columns of a primary key be NULL.
        if primary && !self.settings.dialect.is_sqlite() {
            columns.iter().for_each(|at| table.columns[*at].required = table.numbered != Some(*at));
        }
        let joined: Vec<&str> = names.iter().map(|it| it.text.as_str()).collect();
        let name = if primary {
            format!("{}_pkey", table.name)
        } else {
            format!("{}_{}_key", table.name, joined.join("_"))
        };
        if !table.indexes.iter().any(|it| it.name == name) {
            table.indexes.push(Index {
                name,
                columns,
                included: Vec::new(),
                unique: true,
                primary,
                scope: IndexScope::Local,
                entries: None,
                partial: None,
            });
        }
        Ok(())
    }

    /// Binds the CHECK constraints and attaches them to the table.
    pub(super) fn with_checks(&self, mut table: Table, create: &CreateTable) -> Outcome<Rc<Table>> {
        let plain_table = Rc::new(table.clone());
        for check in &create.checks {
            let mut binder = Binder::new(&self.catalog, self.settings.dialect);
            let (plan, scope) = binder.target(&plain_table, None, &[])?;
            let columns = plan.columns;
            let condition = binder.condition(check, &scope)?;
            let code = plain(&condition, &columns);
            let code = code.map_err(|it| it.placed(check.span))?;
            table.checks.push((shown(&condition, &binder.columns), code));
        }
        Ok(Rc::new(table))
    }

    /// Binds the WHERE clause of a partial index or of an ON CONFLICT target.
    pub(super) fn partial(
        &self,
        table: &Rc<Table>,
        alias: Option<&Name>,
        filter: Option<&Expr>,
    ) -> Outcome<Option<Partial>> {
        let Some(filter) = filter else { return Ok(None) };
        let mut binder = Binder::new(&self.catalog, self.settings.dialect);
        let (plan, scope) = binder.target(table, alias, &[])?;
        let (condition, ids) =
            (binder.condition(filter, &scope)?, &plan.columns[..table.columns.len()]);
        Partial::new(&condition, ids, self.settings.dialect)
            .map(Some)
            .map_err(|it| it.placed(filter.span))
    }

    pub(super) fn create_index(&mut self, create: &CreateIndex) -> Outcome<State> {
        let table = self.table(&create.table)?;
        if self.catalog.indexed(&create.name.text).is_some() {
            if create.unless_exists {
                return Ok(done("CREATE INDEX"));
            }
            let message = format!("there is an index {} already", create.name.text);
            return Err(Problem::at(create.name.span, message));
        }
        let places = |names: &[Name]| -> Outcome<Vec<usize>> {
            names.iter().map(|it| place(&table, it)).collect()
        };
        let name = create.name.text.clone();
        let mut new = (*table).clone();
        let mut index = Index {
            name: name.clone(),
            columns: places(&create.columns)?,
            included: places(&create.included)?,
            unique: create.unique,
            primary: false,
            scope: create.scope,
            entries: None,
            partial: self.partial(&table, None, create.filter.as_ref())?,
        };
        if create.scope != IndexScope::Local {
            // A global index is stored as a table of the same name.
            self.is_taken(&create.name, false)?;
            let others = table.indexes.iter().filter(|it| it.scope != IndexScope::Local);
            if others.count() >= limit::GLOBAL_INDEXES {
                let message =
                    format!("a table has at most {} global indexes", limit::GLOBAL_INDEXES);
                return Err(Problem::at(create.name.span, message));
            }
        }
        index.entries = self.entries(&table, &index);
        let needs_rows = index.entries.is_some() || index.partial.is_some();
        new.indexes.push(index);
        if needs_rows {
            return Ok(State::Read(self.read_all(&table)?.into(), Then::Index(Rc::new(new), name)));
        }
        if !create.unique {
            return self.index_checked(Rc::new(new), &name, &[]);
        }
        // Duplicates may be on different shards, so finding them takes a distributed query.
        let quoted = |name: &str| format!("\"{}\"", name.replace('"', "\"\""));
        let keys: Vec<String> = create.columns.iter().map(|it| quoted(&it.text)).collect();
        let known: Vec<String> = keys.iter().map(|it| format!("{it} IS NOT NULL")).collect();
        let text = format!(
            "SELECT {0} FROM {1} WHERE {2} GROUP BY {0} HAVING count(*) > 1 LIMIT 1",
            keys.join(", "),
            quoted(&table.name),
            known.join(" AND "),
        );
        let statements = crate::parse::parse(&text, self.settings.dialect)?;
        let Some((Statement::Query(query), _)) = statements.first() else {
            return Err(Problem::new("equal rows could not be looked for"));
        };
        let mut binder = Binder::new(&self.catalog, self.settings.dialect);
        let plan = binder.bind(query)?.plan;
        let read = self.read(plan, &binder.columns, false)?;
        Ok(State::Read(read.into(), Then::Index(Rc::new(new), name)))
    }

    /// Installs and backfills a new index, unless `rows` reveal a unique violation.
    pub(super) fn index_checked(
        &mut self,
        table: Rc<Table>,
        name: &str,
        rows: &[Row],
    ) -> Outcome<State> {
        let index = table.indexes.iter().find(|it| it.name == name);
        let mut rounds = vec![self.to_all(&Request::Define(Rc::clone(&table)))];
        if let Some(index) = index.filter(|it| it.entries.is_some() || it.partial.is_some()) {
            if let Some(partial) = &index.partial {
                for row in rows {
                    partial.holds(row)?;
                }
            }
            table.refuse_twins(index, rows)?;
            rounds.append(&mut self.backfill(&table, index, rows));
        } else if let (Some(row), Some(index)) = (rows.first(), index) {
            let problem = table.taken(index, row);
            return Err(Problem::new(format!("more than one row: {}", problem.message)));
        }
        self.catalog.tables.insert(table.name.clone(), table);
        Ok(tell(rounds, "CREATE INDEX"))
    }

    pub(super) fn reindex(&self, name: Option<&Name>) -> Outcome<State> {
        if let Some(name) = name
            && !self.catalog.tables.contains_key(&name.text)
            && self.catalog.indexed(&name.text).is_none()
        {
            let message = format!("there is no table or index {}", name.text);
            return Err(Problem::at(name.span, message));
        }
        Ok(done("REINDEX"))
    }

    pub(super) fn drop(&mut self, drop: &Drop) -> Outcome<State> {
        let name = &drop.name.text;
        let (word, other) = match drop.what {
            Dropped::Table => {
                self.needs_no(&drop.name)?;
                if let Some(table) = self.catalog.tables.remove(name) {
                    self.sizes.remove(name);
                    self.statistics.remove(name);
                    self.numbers.retain(|it, _| it.split('\0').next() != Some(name));
                    let mut rounds = vec![self.to_all(&Request::Forget(name.clone()))];
                    rounds.extend(table.indexes.iter().filter_map(|it| self.forget(it)));
                    return Ok(tell(rounds, "DROP TABLE"));
                }
                ("table", self.catalog.views.contains_key(name).then_some("view"))
            }
            Dropped::View => {
                if self.catalog.views.remove(name).is_some() {
                    return Ok(done("DROP VIEW"));
                }
                ("view", self.catalog.tables.contains_key(name).then_some("table"))
            }
            Dropped::Index => {
                if let Some(table) = self.catalog.indexed(name) {
                    let mut new = (**table).clone();
                    if new.indexes.iter().any(|it| it.name == *name && it.primary) {
                        return Err(Problem::at(
                            drop.name.span,
                            "the primary key stays with its table",
                        ));
                    }
                    let dropped = new.indexes.iter().filter(|it| it.name == *name);
                    let mut rounds: Vec<_> = dropped.filter_map(|it| self.forget(it)).collect();
                    new.indexes.retain(|it| it.name != *name);
                    let new = Rc::new(new);
                    self.catalog.tables.insert(new.name.clone(), Rc::clone(&new));
                    rounds.push(self.to_all(&Request::Define(new)));
                    return Ok(tell(rounds, "DROP INDEX"));
                }
                ("index", None)
            }
        };
        if let Some(other) = other {
            let message = format!("{name} is a {other}, not a {word}");
            return Err(Problem::at(drop.name.span, message)
                .hint(format!("DROP {} drops it", other.to_uppercase())));
        }
        if drop.if_exists {
            return Ok(done(&format!("DROP {}", word.to_uppercase())));
        }
        Err(Problem::at(drop.name.span, format!("there is no {word} {name}")))
    }
}
