//! A shard's in-memory row store and B-tree indexes.

use super::chunk::{Chunk, Chunks};
use super::open::Transactions;
use super::sight::{Covers, Sight};
use super::{Answer, Request};
use crate::catalog::{Index, Table};
use crate::dialect::Dialect;
use crate::problem::{Outcome, Problem};
use crate::step::{Given, Go, Meter, Phase, Run, Step, scanned, tell};
use crate::value::{Row, Value};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::Watch;
use smallvec::SmallVec;

/// Indexed values followed by the row ID. Single-column keys are stored inline, which saves cache
/// misses.
pub(super) type Key = SmallVec<[Value; 2]>;

/// The tables and transaction state of one shard.
#[derive(Clone, Debug, Default)]
pub struct Store {
    dialect: Dialect,
    /// Maximum number of rows processed per request.
    work: u64,
    parts: BTreeMap<String, Part>,
    pub(super) transactions: Transactions,
    /// Disables vectorized execution, for differential tests.
    pub by_rows: bool,
    /// Progress callback, which may cancel the request.
    pub watch: Watch,
}

/// The rows of one table on one shard.
#[derive(Clone, Debug)]
pub struct Part {
    table: Rc<Table>,
    /// Rows by ID. The ID is also each row's last value.
    rows: BTreeMap<i64, Row>,
    /// Parallel to `table.indexes`.
    indexes: Vec<BTreeMap<Key, Row>>,
    chunks: Chunks,
    /// Total size of the rows' values.
    pub bytes: u64,
}

impl Store {
    #[must_use]
    pub fn new(dialect: Dialect, work: u64) -> Self {
        Self { dialect, work, ..Self::default() }
    }

    #[must_use]
    pub fn part(&self, table: &str) -> Option<&Part> {
        self.parts.iter().find(|(name, _)| name.as_str() == table).map(|(_, part)| part)
    }

    pub fn answer(&mut self, request: &Request) -> Answer {
        self.measured(request).0
    }

    /// Handles a request and also returns the number of rows processed.
    pub fn measured(&mut self, request: &Request) -> (Answer, u64) {
        let (mut work, watch) = (request.rows(), self.watch);
        let done = match request {
            Request::Define(table) => {
                let part = self
                    .parts
                    .entry(table.name.clone())
                    .or_insert_with(|| Part::new(Rc::clone(table)));
                part.define(Rc::clone(table));
                Ok(Answer::Done)
            }
            Request::Forget(table) => {
                self.parts.remove(table);
                Ok(Answer::Done)
            }
            Request::Run(step, given) => {
                self.want(step);
                let (answer, done) = self.run(step, given, None);
                work = done;
                answer
            }
            Request::Find(table, index, keys) => {
                self.find(table, (*index, keys), None).map(Answer::Rows)
            }
            Request::Change(table, gone, come) => self
                .known_mut(table)
                .and_then(|part| part.change(gone, come, watch))
                .map(|()| Answer::Done),
            Request::Within(scene, request) => return self.within(scene, request),
            Request::Prepare(number, changes) => {
                self.prepare(*number, changes).map(|()| Answer::Done)
            }
            Request::Commit(number, commit, tide) => {
                self.commit(*number, *commit, *tide).map(|()| Answer::Done)
            }
        };
        (done.unwrap_or_else(Answer::Failed), work)
    }

    pub fn parts(&self) -> impl Iterator<Item = (&str, &Part)> {
        self.parts.iter().map(|(name, part)| (name.as_str(), part))
    }

    /// Builds the column vectors that a plan fragment scans.
    pub(super) fn want(&mut self, step: &Step) {
        if self.by_rows {
            return;
        }
        scanned(step, None, &mut |table, columns| {
            if let Ok(part) = self.known_mut(table) {
                part.chunks.want(&part.rows, columns);
            }
        });
    }

    /// Executes a plan fragment and also returns the number of rows processed.
    pub(super) fn run(
        &self,
        step: &Step,
        given: &[(usize, Rc<Given>)],
        covers: Option<&Covers>,
    ) -> (Outcome<Answer>, u64) {
        let last = given.iter().map(|(stage, _)| stage + 1).max().unwrap_or(0);
        let mut stages = vec![None; last];
        for (stage, rows) in given {
            stages[*stage] = Some(Rc::clone(rows));
        }
        let meter = Meter::new(self.work).watched(self.watch);
        let run = Run {
            dialect: self.dialect,
            store: Some(Sight { store: self, covers }),
            given: &stages,
            outer: None,
            meter: &meter,
        };
        let answer = match step {
            Step::Group(group) if group.phase == Phase::Sent => {
                run.block(group).map(Answer::Groups)
            }
            _ => run.all(step).map(Answer::Rows),
        };
        (answer, meter.done())
    }

    /// Looks up each key in an index.
    pub(super) fn find(
        &self,
        table: &str,
        (index, keys): (usize, &[Row]),
        covers: Option<&Covers>,
    ) -> Outcome<Vec<Row>> {
        let Some(part) = (Sight { store: self, covers }).part(table) else {
            return Err(unknown(table));
        };
        let mut found = Vec::new();
        for key in keys {
            part.reach(index, key, None, None, &mut |row| {
                found.push(Rc::clone(row));
                Ok(Go::On)
            })?;
        }
        Ok(found)
    }

    /// Visits the latest committed rows whose first index column equals `value`.
    pub fn look_up(
        &self,
        table: &str,
        index: usize,
        value: &Value,
        see: &mut dyn FnMut(&Row),
    ) -> Outcome<()> {
        let found = self.known(table)?.within(index, core::slice::from_ref(value), None, None)?;
        found.for_each(|(_, row)| see(row));
        Ok(())
    }

    pub(super) fn known(&self, table: &str) -> Outcome<&Part> {
        self.part(table).ok_or_else(|| unknown(table))
    }

    pub(super) fn known_mut(&mut self, table: &str) -> Outcome<&mut Part> {
        let part = self.parts.iter_mut().find(|(name, _)| name.as_str() == table);
        part.map(|(_, part)| part).ok_or_else(|| unknown(table))
    }
}

/// Reports progress every 256 rows. One written row costs as much as 16 read rows.
pub(super) fn writes(watch: Watch, at: usize) -> Outcome<()> {
    if at % 256 == 255 { tell(watch, 256 * 16) } else { Ok(()) }
}

fn unknown(table: &str) -> Problem {
    Problem::new(format!("this shard has no table {table}"))
}

fn key(index: &Index, row: &Row) -> Key {
    let mut key = Key::with_capacity(index.columns.len() + 1);
    key.extend(index.columns.iter().map(|at| row[*at].clone()));
    key.extend(row.last().cloned());
    key
}

/// The size of a row without its ID.
fn bytes(row: &Row) -> u64 {
    row.iter().rev().skip(1).map(Value::bytes).sum()
}

pub(super) fn number(row: &Row) -> i64 {
    if let Some(Value::Integer(number)) = row.last() { *number } else { 0 }
}

impl Part {
    fn new(table: Rc<Table>) -> Self {
        Self {
            table,
            rows: BTreeMap::new(),
            indexes: Vec::new(),
            chunks: Chunks::default(),
            bytes: 0,
        }
    }

    pub(super) fn of(table: Rc<Table>) -> Self {
        let indexes = table.indexes.iter().map(|_| BTreeMap::new()).collect();
        Self { table, rows: BTreeMap::new(), indexes, chunks: Chunks::default(), bytes: 0 }
    }

    /// Returns the columnar chunks if they cover every row.
    pub(super) fn chunks(&self) -> Option<&[Rc<Chunk>]> {
        self.chunks.all()
    }

    pub(super) fn table(&self) -> &Rc<Table> {
        &self.table
    }

    pub(super) fn numbered(&self) -> impl Iterator<Item = (&i64, &Row)> {
        self.rows.iter()
    }

    /// Iterates in row ID order.
    pub fn rows(&self) -> impl Iterator<Item = &Row> {
        self.rows.values()
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Installs a table definition, building new indexes and reusing unchanged ones.
    fn define(&mut self, table: Rc<Table>) {
        let indexes = table.indexes.iter().map(|index| {
            let old = self.table.indexes.iter().position(|it| it == index);
            if let Some(old) = old.and_then(|at| self.indexes.get_mut(at)) {
                return core::mem::take(old);
            }
            let mut rows = BTreeMap::new();
            for row in self.rows.values().filter(|row| index.has(row)) {
                rows.insert(key(index, row), Rc::clone(row));
            }
            rows
        });
        self.indexes = indexes.collect();
        self.table = table;
    }

    /// Returns the index entries with prefix `equal` whose next column is within the inclusive
    /// bounds.
    pub(super) fn within<'p>(
        &'p self,
        index: usize,
        equal: &'p [Value],
        low: Option<&Value>,
        high: Option<&'p Value>,
    ) -> Outcome<impl Iterator<Item = (&'p Key, &'p Row)> + use<'p>> {
        let Some(rows) = self.indexes.get(index) else {
            return Err(Problem::new(format!("{} has no index {index}", self.table.name)));
        };
        let from: Key = equal.iter().chain(low).cloned().collect();
        Ok(rows.range(from..).take_while(move |(key, _)| {
            key.starts_with(equal)
                && high.is_none_or(|high| key.get(equal.len()).is_some_and(|it| it <= high))
        }))
    }

    /// Deletes and inserts rows atomically.
    fn change(&mut self, gone: &[i64], come: &[Row], watch: Watch) -> Outcome<()> {
        let old: Vec<Row> = gone.iter().filter_map(|it| self.rows.get(it).cloned()).collect();
        old.iter().for_each(|row| self.remove(row));
        for (at, row) in come.iter().enumerate() {
            if let Err(problem) = writes(watch, at).and_then(|()| self.insert(row)) {
                come[..at].iter().for_each(|row| self.remove(row));
                for row in &old {
                    self.insert(row)?;
                }
                return Err(problem);
            }
        }
        Ok(())
    }

    fn remove(&mut self, row: &Row) {
        self.chunks.touch(number(row));
        self.bytes -= self.rows.remove(&number(row)).as_ref().map_or(0, bytes);
        for (index, rows) in self.table.indexes.iter().zip(&mut self.indexes) {
            rows.remove(&key(index, row));
        }
    }

    pub(super) fn take(&mut self, number: i64) -> Option<Row> {
        let row = self.rows.get(&number).cloned();
        row.iter().for_each(|row| self.remove(row));
        row
    }

    /// Inserts without checking uniqueness.
    pub(super) fn put(&mut self, row: &Row) {
        self.chunks.touch(number(row));
        self.bytes += bytes(row);
        self.bytes -= self.rows.insert(number(row), Rc::clone(row)).as_ref().map_or(0, bytes);
        for (index, rows) in self.table.indexes.iter().zip(&mut self.indexes) {
            if index.has(row) {
                rows.insert(key(index, row), Rc::clone(row));
            }
        }
    }

    fn insert(&mut self, row: &Row) -> Outcome<()> {
        if self.rows.contains_key(&number(row)) {
            let message = format!("there is a row {} in {} already", number(row), self.table.name);
            return Err(Problem::new(message));
        }
        for (at, index) in
            self.table.indexes.iter().enumerate().filter(|(_, it)| it.is_checked_locally())
        {
            let mut key = key(index, row);
            key.pop();
            // NULL keys never conflict.
            let is_whole = index.has(row) && !key.iter().any(Value::is_null);
            if is_whole && self.within(at, &key, None, None)?.next().is_some() {
                return Err(self.table.taken(index, &key));
            }
        }
        self.put(row);
        Ok(())
    }
}
