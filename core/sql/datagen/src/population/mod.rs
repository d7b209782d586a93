//! Rows held in memory, which resemble those of a real database.
//!
//! A simulation needs a small database that resembles the real one. Each table gets a part of a row
//! budget, and fills it from the user's rows if there are any, or else with rows from `generate`.
//! The caller may add rows with given values, and every row brings the parents that it needs.
//!
//! Foreign keys may form cycles, as when a department refers to its manager and the manager to a
//! department. The parent that closes a cycle is deferred. `settle` adds such parents at the end,
//! and drops the rows whose parents could not be made.

mod generate;
mod repair;
mod rows;
mod spec;

pub use rows::{PartialRow, Rows, State, project};
pub use spec::{ColumnSpec, Distribution, Link, TableSpec};

use crate::{Cell, Values};
use alloc::collections::BTreeMap;
use alloc::{rc::Rc, vec::Vec};
use repair::Checks;
use shardlab_base::Rng;
use shardlab_sql::types::DeclaredType;
use shardlab_sql::{Cluster, Dialect, Value, catalog};

const MAX_ROWS_OF_UNKNOWN_TABLE: usize = 300;
/// Bounds the rows that are attempted, including those that the caller adds, and parents.
const MAX_ATTEMPTS: usize = 150_000;

/// The rows of one table, and the state needed to generate more.
#[derive(Default)]
pub struct TableState {
    pub rows: Rows,
    pub unique_keys: Vec<Vec<usize>>,
    /// The type of each column. Empty if the table is not filled.
    types: Vec<DeclaredType>,
    /// The user's rows, from which `rows` are taken where possible.
    supplied: Rows,
    checks: Checks,
    /// The table's part of the row budget.
    target_rows: usize,
    /// Whether an attempt to add a parent row to this table has failed.
    has_failed: bool,
    /// The number of the last distinct value, by column.
    counters: BTreeMap<usize, u64>,
}

/// The rows of all tables, while they are generated.
pub struct Population<'a> {
    specs: Rc<[TableSpec<'a>]>,
    /// The tables to fill.
    selected: Rc<[usize]>,
    pub tables: Vec<TableState>,
    pub values: Values,
    pub rng: Rng,
    /// By table, the row that the current transaction last used. New rows prefer it as a parent.
    pub recent: BTreeMap<usize, usize>,
    /// The number of rows that were taken from the user's files.
    pub user_rows: usize,
    /// The tables whose rows wait for a parent to be generated.
    ancestry: Vec<usize>,
    /// Parents that close a cycle of foreign keys.
    deferred: Vec<(usize, PartialRow)>,
    remaining_attempts: usize,
}

impl<'a> Population<'a> {
    /// Creates empty tables that aim at `budget` rows in all. Half of the budget is divided equally
    /// among the tables, and half by their sizes.
    ///
    /// Only the `selected` tables get rows, and parents should precede their children in that list.
    /// `scratch` must have these tables, without rows, CHECK constraints or foreign keys.
    pub fn new(
        specs: Vec<TableSpec<'a>>,
        selected: &[usize],
        scratch: Cluster,
        budget: usize,
    ) -> Self {
        let mut values = Values::new(scratch);
        let catalog = Rc::clone(values.cluster.gateway().catalog());
        let mut tables: Vec<_> = specs.iter().map(|_| TableState::default()).collect();
        let sizes = selected.iter().filter_map(|table| specs[*table].real_rows);
        let scale = (budget / 2) as f64 / sizes.fold(1.0, |sum, it| sum + it as f64);
        let floor = (budget / 2 / selected.len().max(1)).max(1);
        for &position in selected {
            let (table, state) = (&specs[position], &mut tables[position]);
            let Some(created) = catalog.tables.get(table.name) else { continue };
            state.types = created.columns.iter().map(catalog::Column::declared_type).collect();
            state.checks = Checks::new(table, &state.types, &mut values);
            state.unique_keys.clone_from(&table.unique_keys);
            state.target_rows = match table.real_rows {
                Some(rows) => rows.min(floor as u64 + (rows as f64 * scale) as u64) as usize,
                None => floor.min(MAX_ROWS_OF_UNKNOWN_TABLE),
            };
        }
        let mut population = Self {
            specs: specs.into(),
            selected: selected.into(),
            tables,
            values,
            rng: Rng::derive(0, 0),
            recent: BTreeMap::new(),
            user_rows: 0,
            ancestry: Vec::new(),
            deferred: Vec::new(),
            remaining_attempts: MAX_ATTEMPTS,
        };
        for &table in selected {
            population.tables[table].supplied = population.parse_sample(table);
        }
        population
    }

    pub fn cast(&self, table: usize, column: usize, value: &Value) -> Option<Value> {
        self.tables[table].types.get(column)?.cast(value, Dialect::Postgres).ok()
    }

    fn parse(&self, table: usize, column: usize, text: &str) -> Option<Value> {
        self.cast(table, column, &Value::Text(text.into()))
    }

    /// Converts the user's rows. Those that do not fit their types are skipped.
    fn parse_sample(&self, table: usize) -> Rows {
        let (mut rows, width) = (Rows::default(), self.tables[table].types.len());
        let value = |(column, cell): (usize, &Cell)| {
            cell.as_ref().map_or(Some(Value::Null), |text| self.parse(table, column, text))
        };
        for cells in self.specs[table].sample.iter().filter(|it| it.len() == width) {
            if let Some(row) = cells.iter().enumerate().map(value).collect() {
                rows.push(row, State::Loaded);
            }
        }
        rows
    }

    /// Adds rows until each table has its share: the user's if there are any.
    pub fn fill(&mut self) {
        for &table in &*Rc::clone(&self.selected) {
            let state = &self.tables[table];
            let (supplied, target) = (state.supplied.values.len(), state.target_rows);
            let missing =
                if supplied > 0 { 0 } else { target.saturating_sub(state.rows.loaded_count) };
            for position in 0..supplied {
                if self.rng.below(supplied as u64) < target as u64 {
                    self.add_supplied(table, position);
                }
            }
            for _ in 0..missing {
                self.recent.clear();
                self.add(table, &PartialRow::new(), State::Loaded);
            }
        }
        self.settle();
    }

    fn add_supplied(&mut self, table: usize, position: usize) -> Option<usize> {
        let state = &mut self.tables[table];
        let row = state.supplied.values[position].iter().cloned().enumerate().collect();
        self.conflict(table, &row)
            .or_else(|| self.add(table, &row, State::Loaded).inspect(|_| self.user_rows += 1))
    }

    /// An existing row that has the same value as `row` in one of the unique keys.
    pub fn conflict(&mut self, table: usize, row: &PartialRow) -> Option<usize> {
        let state = &mut self.tables[table];
        state.rows.conflict(&state.unique_keys, row)
    }

    /// Whether the table has as many rows as the real one.
    pub fn is_full(&self, table: usize) -> bool {
        let loaded = self.tables[table].rows.loaded_count as u64;
        self.specs[table].real_rows.is_some_and(|rows| loaded >= rows)
    }

    /// A row with the `known` values or the same unique key, among those added or the user's rows.
    pub fn find(&mut self, table: usize, known: &PartialRow) -> Option<usize> {
        let found = self.tables[table].rows.find(known).first().copied();
        let row = found.or_else(|| self.conflict(table, known)).or_else(|| {
            let position = *self.tables[table].supplied.find(known).first()?;
            self.add_supplied(table, position)
        })?;
        self.recent.insert(table, row);
        Some(row)
    }

    pub fn find_or_add(&mut self, table: usize, known: &PartialRow) -> Option<usize> {
        self.find(table, known).or_else(|| self.add(table, known, State::Loaded))
    }

    /// Adds the deferred parents, then drops the rows that still lack a declared parent.
    pub fn settle(&mut self) {
        while let Some((table, known)) = self.deferred.pop() {
            self.find_or_add(table, &known);
        }
        let selected = Rc::clone(&self.selected);
        while selected.iter().filter(|it| self.drop_orphans(**it)).count() > 0 {}
    }

    fn drop_orphans(&mut self, table: usize) -> bool {
        let mut has_dropped = false;
        for link in self.specs[table].links.iter().filter(|it| it.is_declared) {
            for row in 0..self.tables[table].rows.values.len() {
                let rows = &self.tables[table].rows;
                let key = project(&rows.values[row], &link.columns, &link.parent_columns);
                if rows.states[row] == State::Loaded
                    && !key.values().any(Value::is_null)
                    && self.tables[link.parent].rows.choose(&key, 0).is_none()
                {
                    self.tables[table].rows.states[row] = State::Dropped;
                    has_dropped = true;
                }
            }
        }
        has_dropped
    }
}
