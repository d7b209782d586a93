//! The rows of one table in a population.
//!
//! The generator constantly looks rows up by some of their columns, to find parents and to avoid
//! duplicate keys. `Rows` builds an index for each such set of columns on first use. Rows are only
//! appended, so a position identifies a row for good.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_sql::Value;

/// The known values of a row, by column.
pub type PartialRow = BTreeMap<usize, Value>;

/// Whether and how a row gets into the database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// The row is part of the initial data.
    Loaded,
    /// The row is reserved for a later statement, which inserts it.
    Inserted,
    /// The row violates a foreign key.
    Dropped,
}

/// Finds rows by their values in one set of columns.
#[derive(Default)]
struct Index {
    /// The number of rows that `entries` covers. Later rows are added at the next lookup.
    indexed_rows: usize,
    entries: BTreeMap<Vec<Value>, Vec<usize>>,
}

/// The values of a table's rows, with the state of each at the same position.
#[derive(Default)]
pub struct Rows {
    pub values: Vec<Vec<Value>>,
    pub states: Vec<State>,
    /// The number of rows that were added as `Loaded`.
    pub loaded_count: usize,
    /// Built on demand for each set of columns.
    indexes: BTreeMap<Vec<usize>, Index>,
}

/// Gives the columns `to` the values that `row` has in the columns `from`.
pub fn project(row: &[Value], from: &[usize], to: &[usize]) -> PartialRow {
    from.iter().zip(to).map(|(from, to)| (*to, row[*from].clone())).collect()
}

impl Rows {
    /// Appends a row and returns its position.
    pub(super) fn push(&mut self, row: Vec<Value>, state: State) -> usize {
        self.loaded_count += usize::from(state == State::Loaded);
        self.values.push(row);
        self.states.push(state);
        self.values.len() - 1
    }

    /// The rows that have the `known` values, in any state.
    pub fn find(&mut self, known: &PartialRow) -> &[usize] {
        let index = self.indexes.entry(known.keys().copied().collect()).or_default();
        for (position, row) in self.values.iter().enumerate().skip(index.indexed_rows) {
            let key = known.keys().map(|column| row[*column].clone()).collect();
            index.entries.entry(key).or_default().push(position);
        }
        index.indexed_rows = self.values.len();
        let wanted: Vec<_> = known.values().cloned().collect();
        index.entries.get(&wanted).map_or(&[], Vec::as_slice)
    }

    /// A loaded row with the `known` values, selected by the random number `draw`.
    pub fn choose(&mut self, known: &PartialRow, draw: u64) -> Option<usize> {
        // The result of `find` borrows all of `self`, so the states are moved out meanwhile.
        let states = core::mem::take(&mut self.states);
        let matches = self.find(known);
        let is_loaded = |row: &usize| states[*row] == State::Loaded;
        let drawn_index = |count: usize| (draw % count.max(1) as u64) as usize;
        // Most rows are loaded, so a draw among all matches usually saves counting them.
        let chosen =
            matches.get(drawn_index(matches.len())).copied().filter(is_loaded).or_else(|| {
                let mut loaded = matches.iter().copied().filter(is_loaded);
                let count = loaded.clone().count();
                loaded.nth(drawn_index(count))
            });
        self.states = states;
        chosen
    }

    /// Whether a loaded row has the `known` values.
    pub(super) fn has_loaded(&mut self, known: &PartialRow) -> bool {
        self.choose(known, /* draw */ 0).is_some()
    }

    /// A row that agrees with `row` on one of the unique `keys`. A key with an unknown or NULL
    /// column agrees with none.
    pub(super) fn conflict(&mut self, keys: &[Vec<usize>], row: &PartialRow) -> Option<usize> {
        let entry = |column: &usize| {
            let value = row.get(column).filter(|value| !value.is_null())?;
            Some((*column, value.clone()))
        };
        keys.iter().find_map(|key| {
            let key_values = key.iter().map(entry).collect::<Option<PartialRow>>()?;
            self.find(&key_values).first().copied()
        })
    }
}
