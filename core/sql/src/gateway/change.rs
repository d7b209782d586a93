//! Planning of SELECT and INSERT, row construction and validation, and the step that follows a
//! statement's read phase.

use super::control::Lock;
use super::hold::{Hold, renews};
use super::job::State;
use super::read::Read;
use super::reshape::Reshape;
use super::serial::looks;
use super::write::{Change, Wish, Write};
use super::{Gateway, Reply, default};
use crate::bind::Binder;
use crate::catalog::Table;
use crate::csv;
use crate::dialect::Dialect;
use crate::parse::ast::{Name, Part, Query};
use crate::parse::statement::{Csv, Explain, Insert};
use crate::plan::{Known, Operation, Plan, PlanExpr};
use crate::problem::{Outcome, Problem};
use crate::rule::push;
use crate::spread::Planner;
use crate::step::{Meter, Run};
use crate::value::{Row, Type, Value, cast, prefer_number};
use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::Rng;
use shardlab_base::hash::Fold;

/// The consumer of the rows produced by a read phase.
#[derive(Clone, Debug)]
pub(super) enum Then {
    /// Return the rows to the client under these column names.
    Show(Vec<String>),
    Tell(Explain),
    /// Rewrite or reshard a table, given all its rows.
    Reshape(Box<Reshape>),
    /// Return the rows of a `SELECT ... FOR UPDATE`, applying OFFSET and LIMIT after locking.
    Lock(Box<Lock>),
    /// Lock the rows before running the wrapped continuation.
    Hold(Box<Hold>),
    /// Insert the rows; the vector gives the target column of each value.
    Insert(Rc<Table>, Vec<usize>, Wish),
    /// Each row holds the old values, the row ID, new values for the listed columns, and joined
    /// columns for RETURNING.
    Update(Rc<Table>, Vec<usize>, Wish),
    /// Each row holds the shard key and row ID, or the whole row if `full_rows` is set.
    Delete(Rc<Table>, Wish),
    /// Resume a write that was evaluating ON CONFLICT or RETURNING.
    Write(Box<Write>),
    /// Finish building the named index. The rows are the whole table for a global or partial index,
    /// and otherwise duplicate keys, which fail the statement.
    Index(Rc<Table>, String),
}

impl Gateway {
    /// Optimizes and distributes a logical plan, and collects its predicate locks under
    /// SERIALIZABLE.
    pub(super) fn read(&self, plan: Plan, known: &[Known], explains: bool) -> Outcome<Read> {
        let plan = push(plan, Vec::new());
        let (shards, dialect) = (self.settings.shards, self.settings.dialect);
        let is_told = explains || self.settings.explains;
        let mut planner =
            Planner::new(shards, (&self.sizes, &self.statistics), known, dialect, is_told);
        (planner.forced, planner.rewrites) = (self.options().join, self.options().rewrites);
        let schedule = planner.schedule(&plan)?;
        let mut read = Read::new(schedule, self.settings);
        if self.is_watched() {
            read.looks = looks(&plan);
        }
        Ok(read)
    }

    pub(super) fn query(&mut self, query: &Query, explain: Option<Explain>) -> Outcome<State> {
        if !query.locks.is_empty() {
            if explain.is_none() {
                return self.locking(query);
            }
            let query = Query { locks: Vec::new(), ..query.clone() };
            return self.query(&query, explain);
        }
        if explain.is_none()
            && let Some(state) = self.known(query)
        {
            return Ok(state);
        }
        let mut binder = Binder::new(&self.catalog, self.settings.dialect);
        let bound = binder.bind(query)?;
        let read = self.read(bound.plan, &binder.columns, explain.is_some())?;
        if explain.is_none() {
            self.remember(query, &read, &bound.names);
        }
        Ok(match explain {
            None => State::Read(read.into(), Then::Show(bound.names)),
            Some(explain) if explain.analyze => {
                State::Read(read.analyzed().into(), Then::Tell(explain))
            }
            Some(explain) => State::Done(read.explained(explain, None)),
        })
    }

    /// Resolves the target of a write. Views are not updatable.
    pub(super) fn table(&self, name: &Name) -> Outcome<Rc<Table>> {
        if let Some(table) = self.catalog.tables.get(&name.text) {
            return Ok(Rc::clone(table));
        }
        if self.catalog.views.contains_key(&name.text) {
            let message = format!("{} is a view, so its rows cannot be changed", name.text);
            return Err(Problem::at(name.span, message));
        }
        let problem = Problem::at(name.span, format!("there is no table {}", name.text));
        Err(problem.meant(shardlab_base::text::nearest(&name.text, self.catalog.names())))
    }

    pub(super) fn insert(&mut self, insert: &Insert) -> Outcome<State> {
        let table = self.table(&insert.table)?;
        let merge = insert.merge.as_ref();
        let alias = insert.alias.as_ref();
        let mut binder = Binder::new(&self.catalog, self.settings.dialect);
        let (plan, scope) = binder.target(&table, alias, &[])?;
        let wish = Wish {
            conflict: insert.conflict,
            merge: merge.map(|it| self.merge(&table, alias, it)).transpose()?,
            returning: binder.returning(&scope, &plan.columns, &insert.returning)?,
            whole: false,
        };
        let places = if insert.columns.is_empty() {
            (0..table.columns.len()).collect()
        } else {
            insert
                .columns
                .iter()
                .map(|name| place(&table, name))
                .collect::<Outcome<Vec<usize>>>()?
        };
        let Some(rows) = &insert.rows else {
            let come = match &insert.csv {
                Some(csv) => self.copied(&table, &places, csv)?,
                None => vec![self.stored(&table, &[], &[])?],
            };
            let change = Change { come, renews: true, ..Change::default() };
            return Ok(State::Write(Write::new(table, change, wish, "INSERT").into()));
        };
        let mut binder = Binder::new(&self.catalog, self.settings.dialect);
        binder.writes = matches!(rows.first, Part::Values(..));
        let bound = binder.bind(&default::rows(rows, &table, &places))?;
        let (given, wanted) = (bound.names.len(), places.len());
        if given > wanted
            || given < wanted && (!insert.columns.is_empty() || self.settings.dialect.is_sqlite())
        {
            let message =
                format!("{wanted} values are wanted for {}, but {given} are given", table.name);
            return Err(Problem::at(insert.table.span, message));
        }
        let read = self.read(bound.plan, &binder.columns, false)?;
        Ok(State::Read(read.into(), Then::Insert(table, places, wish)))
    }

    fn copied(&mut self, table: &Table, places: &[usize], given: &Csv) -> Outcome<Vec<Row>> {
        let (mut rows, mut skips) = (Vec::new(), given.header);
        csv::read(&given.text, &mut |cells| {
            if cells.len() != places.len() {
                return Err(Problem::new(format!(
                    "{} values are wanted, not {}",
                    places.len(),
                    cells.len()
                )));
            }
            if !core::mem::take(&mut skips) {
                rows.push(self.stored(table, places, cells)?);
            }
            Ok(())
        })?;
        Ok(rows)
    }

    pub(super) fn go_on(&mut self, then: Then, rows: Vec<Row>) -> Outcome<State> {
        let mut change = Change::default();
        let (table, wish, verb) = match then {
            Then::Show(columns) => {
                let done = format!("SELECT {}", rows.len());
                return Ok(State::Done(Reply { columns, rows, done, ..Reply::default() }));
            }
            Then::Tell(_) => return Err(Problem::new("the plan was not kept")),
            Then::Reshape(reshape) => return self.reshape(*reshape, rows),
            Then::Lock(lock) => {
                let (shown, skip) = (lock.names.len(), lock.skip as usize);
                let most = lock.most.map_or(usize::MAX, |most| most as usize);
                let rows = rows.into_iter().skip(skip).take(most);
                return self
                    .go_on(Then::Show(lock.names), rows.map(|row| row[..shown].into()).collect());
            }
            Then::Hold(mut hold) => {
                hold.take(rows);
                return Ok(State::Hold(hold));
            }
            Then::Index(table, name) => return self.index_checked(table, &name, &rows),
            Then::Write(mut write) => {
                write.take(self, rows)?;
                return Ok(State::Write(write));
            }
            Then::Insert(table, places, wish) => {
                for row in &rows {
                    change.come.push(self.stored(&table, &places, row)?);
                }
                change.renews = true;
                (table, wish, "INSERT")
            }
            Then::Update(table, places, wish) => {
                let width = table.columns.len();
                let is_known =
                    self.is_watched() || self.catalog.is_linked(&table.name) || table.has_entries();
                for row in &rows {
                    change.renews |= renews(&table, &places, row);
                    change.gone.push((self.shard(&table, row), number(&row[width])));
                    let mut new = row[..=width].to_vec();
                    for (at, value) in places.iter().zip(&row[width + 1..]) {
                        new[*at] = value.clone();
                    }
                    if is_known {
                        change.old.push(row[..=width].into());
                    }
                    change.beside.push(row[width + 1 + places.len()..].into());
                    change.come.push(self.checked(&table, new)?);
                }
                (table, wish, "UPDATE")
            }
            Then::Delete(table, wish) => {
                let (width, rule) = (table.sharding.columns.len(), &table.sharding.rule);
                for row in &rows {
                    change.gone.push(match wish.whole {
                        true => (self.shard(&table, row), number(&row[table.columns.len()])),
                        false => {
                            (rule.shard(&row[..width], self.settings.shards), number(&row[width]))
                        }
                    });
                }
                if wish.whole {
                    change.was = rows;
                }
                (table, wish, "DELETE")
            }
        };
        Ok(State::Write(Write::new(table, change, wish, verb).into()))
    }

    pub(super) fn shard(&self, table: &Table, row: &[Value]) -> usize {
        table.sharding.shard(row, self.settings.shards)
    }

    /// Builds a row from the values `given` for `positions`, filling in defaults, generated values
    /// and the row ID.
    fn stored(&mut self, table: &Table, places: &[usize], given: &[Value]) -> Outcome<Row> {
        let mut row: Vec<Value> = table.columns.iter().map(|it| it.default.clone()).collect();
        for (at, value) in places.iter().zip(given) {
            row[*at] = value.clone();
        }
        for (at, column) in table.columns.iter().enumerate() {
            if column.counts && row[at].is_null() && table.numbered != Some(at) {
                let name = format!("{}\0{}", table.name, column.name);
                let next = self.numbers.entry(name.clone()).or_default();
                *next += 1;
                row[at] = if column.kind.is_whole() {
                    Value::Integer(*next)
                } else {
                    uuid(&name, *next)?
                };
            }
        }
        let next = self.numbers.entry(table.name.clone()).or_insert(1);
        let mut number = *next;
        if let Some(at) = table.numbered {
            match prefer_number(&row[at]) {
                Value::Null => row[at] = Value::Integer(number),
                Value::Integer(own) => number = own,
                _ => {
                    return Err(Problem::new(format!(
                        "{} is a whole number",
                        table.columns[at].name
                    )));
                }
            }
        }
        *next = (*next).max(number.saturating_add(1));
        row.push(Value::Integer(number));
        self.checked(table, row)
    }

    /// Coerces values to the column types and enforces NOT NULL and CHECK. The last value is the
    /// row ID.
    pub(super) fn checked(&self, table: &Table, mut row: Vec<Value>) -> Outcome<Row> {
        let dialect = self.settings.dialect;
        for (value, column) in row.iter_mut().zip(&table.columns) {
            if value.is_null() {
                if column.required {
                    return Err(Problem::new(format!("{} must have a value", column.name)));
                }
                continue;
            }
            *value = if dialect.is_sqlite() {
                lent(value, column.kind)
            } else {
                let fits = cast(value, column.kind, dialect);
                fits.map_err(|it| it.about(&column.name))?
            };
        }
        if let (Some(at), Some(last)) = (table.numbered, row.len().checked_sub(1)) {
            row[last] = row[at].clone();
        }
        let meter = Meter::new(self.settings.work).watched(self.settings.watch);
        let run = Run { dialect, store: None, given: &[], outer: None, meter: &meter };
        for (said, check) in &table.checks {
            if run.truth(check, &row)? == Some(false) {
                return Err(Problem::new(format!("{} allows no such row: {said}", table.name)));
            }
        }
        for partial in table.indexes.iter().filter_map(|it| it.partial.as_ref()) {
            partial.holds(&row)?;
        }
        Ok(row.into())
    }
}

/// Generates a deterministic version 4 UUID.
fn uuid(column: &str, number: i64) -> Outcome<Value> {
    let mut rng = Rng::derive(Fold::of(&Value::text(column)), number as u64);
    let (high, low) = (rng.bits() & !0xf000 | 0x4000, rng.bits() >> 2 | 1 << 63);
    cast(&Value::text(&format!("{high:016x}{low:016x}")), Type::Uuid, Dialect::Postgres)
}

/// Applies SQLite's type affinity: a value is converted only if that is lossless.
fn lent(value: &Value, kind: Type) -> Value {
    match (kind, value) {
        (Type::Any, _) => value.clone(),
        (Type::Text, Value::Integer(_) | Value::Real(_)) => {
            Value::Text(value.shown(Dialect::Sqlite).into())
        }
        (Type::Text, _) => value.clone(),
        (Type::Real, _) => match prefer_number(value) {
            Value::Integer(number) => Value::Real(number as f64),
            other => other,
        },
        (_, Value::Real(number)) => {
            let whole = *number as i64;
            if whole as f64 == *number { Value::Integer(whole) } else { value.clone() }
        }
        _ => prefer_number(value),
    }
}

pub(super) fn filtered(plan: Plan, condition: PlanExpr) -> Plan {
    let columns = plan.columns.clone();
    // Split the conjunction so that each conjunct can select an index or become a join key.
    let terms = if let PlanExpr::All(terms) = condition { terms } else { vec![condition] };
    Plan { operation: Operation::Filter(plan.into(), terms), columns }
}

pub(super) fn number(value: &Value) -> i64 {
    if let Value::Integer(number) = value { *number } else { 0 }
}

pub(super) fn place(table: &Table, name: &Name) -> Outcome<usize> {
    table.column(&name.text).ok_or_else(|| {
        let message = format!("{} has no column {}", table.name, name.text);
        let names = table.columns.iter().map(|it| it.name.as_str());
        Problem::at(name.span, message).meant(shardlab_base::text::nearest(&name.text, names))
    })
}

pub(super) fn told(lines: Vec<String>) -> Reply {
    let rows = lines.into_iter().map(|line| Row::from([Value::Text(line.into())])).collect();
    Reply { columns: vec!["plan".into()], rows, done: "EXPLAIN".into(), ..Reply::default() }
}
