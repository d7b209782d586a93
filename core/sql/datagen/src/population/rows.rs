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
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// The row is part of the initial data.
    Loaded,
    /// The row is reserved for a later statement, which inserts it.
    Inserted,
    /// The row violates a foreign key.
    Dropped,
}

#[derive(Default)]
struct Index {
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
            let key = known.keys().map(|it| row[*it].clone()).collect();
            index.entries.entry(key).or_default().push(position);
        }
        index.indexed_rows = self.values.len();
        index.entries.get(&Vec::from_iter(known.values().cloned())).map_or(&[], Vec::as_slice)
    }

    /// A loaded row with the `known` values, selected by `draw`.
    pub fn choose(&mut self, known: &PartialRow, draw: u64) -> Option<usize> {
        let states = core::mem::take(&mut self.states);
        let matches = self.find(known);
        let loaded = || matches.iter().copied().filter(|it| states[*it] == State::Loaded);
        let offset = |count: usize| (draw % count.max(1) as u64) as usize;
        let first = matches.get(offset(matches.len())).filter(|it| states[**it] == State::Loaded);
        let chosen = first.copied().or_else(|| loaded().nth(offset(loaded().count())));
        self.states = states;
        chosen
    }

    /// A row that agrees with `row` on one of the unique `keys`.
    pub(super) fn conflict(&mut self, keys: &[Vec<usize>], row: &PartialRow) -> Option<usize> {
        let entry = |at: &usize| Some((*at, row.get(at).filter(|it| !it.is_null())?.clone()));
        keys.iter().find_map(|key| {
            self.find(&key.iter().map(entry).collect::<Option<_>>()?).first().copied()
        })
    }
}
