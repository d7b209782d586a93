//! Rows held in memory, which resemble those of a real database.
//!
//! A simulation needs a small database that resembles the real one. Each table gets a part of a row
//! budget, and fills it from the user's rows if there are any, or else with rows from `generate`.
//! The caller may add rows with given values, and every row brings the parents that it needs.
//!
//! For example, with a budget of 6,000 rows, a table of a thousand customers and one of a million
//! orders each get 1,500 as their equal part, and the orders get nearly all of the other 3,000. No
//! table exceeds its real size, so the result is 1,000 customers and about 4,500 orders.
//!
//! Tables, columns and rows are identified by their positions.

mod generate;
mod parents;
mod repair;
mod rows;
mod spec;

pub use rows::{PartialRow, Rows, State, project};
pub use spec::{ColumnSpec, CommonValue, Distribution, Link, TableSpec};

use crate::{Cell, Values};
use alloc::collections::BTreeMap;
use alloc::{rc::Rc, vec::Vec};
use parents::DeferredParent;
use repair::RowRepair;
use shardlab_base::Rng;
use shardlab_sql::executor::ResourceMeter;
use shardlab_sql::types::DeclaredType;
use shardlab_sql::{Cluster, Dialect, Value, catalog};

/// The most rows that a table aims at if its real size is unknown.
const MAX_ROWS_OF_UNKNOWN_TABLE: usize = 300;
/// Bounds the rows that are attempted, including those that the caller adds, and parents.
const MAX_ATTEMPTS: usize = 150_000;

/// The rows of one table, and the state needed to generate more.
#[derive(Default)]
pub struct TableState {
    pub rows: Rows,
    /// The columns of each unique index.
    pub unique_keys: Vec<Vec<usize>>,
    /// The type of each column. Empty if the table is not filled.
    types: Vec<DeclaredType>,
    /// The user's rows, from which `rows` are taken where possible.
    supplied: Rows,
    checks: RowRepair,
    /// The table's part of the row budget.
    target_rows: usize,
    /// Whether an attempt to add a parent row to this table has failed.
    has_failed: bool,
    /// By column, the number of the last value that was handed out as unused.
    counters: BTreeMap<usize, u64>,
}

/// The rows of all tables, while they are generated.
pub struct Population<'a> {
    specs: Rc<[TableSpec<'a>]>,
    /// The tables to fill.
    selected: Rc<[usize]>,
    pub tables: Vec<TableState>,
    pub values: Values,
    /// The source of all random choices. Its seed is fixed.
    pub rng: Rng,
    /// By table, the row that was last found or added. New rows prefer it as a parent, so a caller
    /// clears this map between unrelated transactions.
    pub recent: BTreeMap<usize, usize>,
    /// The number of rows that were taken from the user's files.
    pub user_rows: usize,
    /// The tables whose rows wait for a parent to be generated.
    ancestry: Vec<usize>,
    /// Parents that close a cycle of foreign keys.
    deferred: Vec<DeferredParent>,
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
        // The sum starts at 1, so that it can be a divisor.
        let total_size = sizes.fold(1.0, |sum, size| sum + size as f64);
        let scale = (budget / 2) as f64 / total_size;
        let equal_part = (budget / 2 / selected.len().max(1)).max(1);
        for &position in selected {
            let (table, state) = (&specs[position], &mut tables[position]);
            let Some(created) = catalog.tables.get(table.name) else { continue };
            state.types = created.columns.iter().map(catalog::Column::declared_type).collect();
            state.checks = RowRepair::new(table, &state.types, &mut values);
            state.unique_keys.clone_from(&table.unique_keys);
            state.target_rows = match table.real_rows {
                Some(rows) => rows.min(equal_part as u64 + (rows as f64 * scale) as u64) as usize,
                None => equal_part.min(MAX_ROWS_OF_UNKNOWN_TABLE),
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

    /// Converts a value to a column's type; `None` if it does not fit.
    pub fn cast(&self, table: usize, column: usize, value: &Value) -> Option<Value> {
        self.tables[table]
            .types
            .get(column)?
            .cast(value, Dialect::Postgres, &ResourceMeter::default())
            .ok()
    }

    fn parse(&self, table: usize, column: usize, text: &str) -> Option<Value> {
        self.cast(table, column, &Value::Text(text.into()))
    }

    /// Converts the user's rows. Those that do not fit their types are skipped.
    fn parse_sample(&self, table: usize) -> Rows {
        let width = self.tables[table].types.len();
        let mut rows = Rows::default();
        let value = |(column, cell): (usize, &Cell)| {
            cell.as_ref().map_or(Some(Value::Null), |text| self.parse(table, column, text))
        };
        for cells in self.specs[table].sample.iter().filter(|cells| cells.len() == width) {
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
            if supplied > 0 {
                // Each of the user's rows is taken with probability `target / supplied`.
                for position in 0..supplied {
                    if self.rng.below(supplied as u64) < target as u64 {
                        self.add_supplied(table, position);
                    }
                }
            } else {
                let missing = target.saturating_sub(state.rows.loaded_count);
                for _ in 0..missing {
                    self.recent.clear();
                    self.add(table, &PartialRow::new(), State::Loaded);
                }
            }
        }
        self.settle();
    }

    /// Adds the user's row at `position` in `supplied`, unless a row with its key exists already.
    /// Returns the position of either among the added rows.
    fn add_supplied(&mut self, table: usize, position: usize) -> Option<usize> {
        let row =
            self.tables[table].supplied.values[position].iter().cloned().enumerate().collect();
        if let Some(existing) = self.conflict(table, &row) {
            return Some(existing);
        }
        let added = self.add(table, &row, State::Loaded)?;
        self.user_rows += 1;
        Some(added)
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

    /// Like `find`, but generates a loaded row if there is none.
    pub fn find_or_add(&mut self, table: usize, known: &PartialRow) -> Option<usize> {
        self.find(table, known).or_else(|| self.add(table, known, State::Loaded))
    }
}
