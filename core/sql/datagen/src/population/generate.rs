//! Completes a partial row from statistics, parent rows and counters.
//!
//! A row is built in steps. Unknown columns first draw NULLs and most common values with their real
//! frequencies, which reproduces skew. Each relation then finds or creates a parent row. Unique
//! columns take the next unused value, other columns a random one, and `repair` applies the checks.
//!
//! For example, an order item with only `order_id = 7` known causes order 7 to be added if it is
//! missing, which may in turn add a customer. If the finished row duplicates a unique key or fails
//! a check, it is built again with the next `Attempt`.

use super::{Link, PartialRow, Population, State, project};
use alloc::{rc::Rc, vec::Vec};
use shardlab_sql::Value;

const MAX_DEPTH: usize = 12;
const DEFAULT_DISTINCT: u64 = 100;
const MAX_DISTINCT: u64 = 4_000;
/// Keeps the generated IDs of inserted rows apart from the IDs that the caller supplies.
const FIRST_INSERTED_ID: u64 = 1_000_000_000;
const MAX_SKIPPED_VALUES: usize = 1_000;

/// The fallbacks after a duplicate key. Each includes the previous ones.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
enum Attempt {
    Plain,
    DistinctValues,
    OtherParents,
    NewParents,
    IgnoreStatistics,
}

impl Population<'_> {
    /// Adds a row with the `known` values, and the parents that it needs.
    pub fn add(&mut self, table: usize, known: &PartialRow, state: State) -> Option<usize> {
        use Attempt::{DistinctValues, IgnoreStatistics, NewParents, OtherParents, Plain};
        if self.tables[table].types.is_empty() {
            return None;
        }
        let common = self.with_common_values(table, known);
        self.ancestry.push(table);
        let attempts = [Plain, DistinctValues, OtherParents, NewParents, IgnoreStatistics];
        let row = attempts.into_iter().find_map(|attempt| {
            self.remaining_attempts = self.remaining_attempts.checked_sub(1)?;
            let start = if attempt == IgnoreStatistics { known } else { &common };
            let row = self.complete(table, start.clone(), attempt, state)?;
            let definition = &self.specs[table];
            self.tables[table].checks.repair(
                definition,
                row,
                known,
                &mut self.values,
                &mut self.rng,
            )
        });
        self.ancestry.pop();
        let position = self.tables[table].rows.push(row?, state);
        self.recent.insert(table, position);
        Some(position)
    }

    /// Draws NULLs and most common values with their frequencies.
    fn with_common_values(&mut self, table: usize, known: &PartialRow) -> PartialRow {
        let mut row = known.clone();
        for (at, column) in self.specs[table].columns.iter().enumerate() {
            let is_implied =
                |it: &Link| it.columns.contains(&at) && self.recent.contains_key(&it.parent);
            let is_free = !row.contains_key(&at) && !self.specs[table].links.iter().any(is_implied);
            let Some(stats) = column.stats.as_ref().filter(|_| is_free) else { continue };
            let mut point = self.rng.next_u64() as f64 / u64::MAX as f64 - stats.null_share;
            let value = if point < 0.0 {
                Some(Value::Null)
            } else {
                let drawn = stats.common_values.iter().find(|(_, share)| {
                    point -= share;
                    point < 0.0
                });
                drawn.and_then(|(text, _)| self.parse(table, at, text))
            };
            row.extend(value.map(|it| (at, it)));
        }
        row
    }

    /// Fills the unknown columns. Returns `None` if the row would violate NOT NULL or a unique key.
    fn complete(
        &mut self,
        table: usize,
        mut row: PartialRow,
        attempt: Attempt,
        state: State,
    ) -> Option<Vec<Value>> {
        let specs = Rc::clone(&self.specs);
        let definition = &specs[table];
        for link in &definition.links {
            self.reference_parent(table, link, &mut row, attempt);
        }
        for (at, column) in definition.columns.iter().enumerate() {
            if !row.contains_key(&at) {
                let completes = |key: &Vec<usize>| {
                    (key.len() == 1 || attempt >= Attempt::DistinctValues)
                        && key.iter().rfind(|it| !row.contains_key(it)) == Some(&at)
                };
                let is_distinct =
                    column.is_serial || self.tables[table].unique_keys.iter().any(completes);
                let value = if is_distinct {
                    self.unused_value(table, at, state)
                } else {
                    self.any_value(table, at)
                };
                row.insert(at, value);
            }
            let is_required = column.not_null || column.is_in_primary_key;
            if row[&at].is_null() && !column.is_generated && is_required {
                return None;
            }
        }
        self.conflict(table, &row).is_none().then(|| row.into_values().collect())
    }

    /// Makes `row` refer to a parent through `link`. A parent that cannot be added now, because of
    /// a cycle or the depth limit, is deferred if the foreign key is declared.
    fn reference_parent(
        &mut self,
        table: usize,
        link: &Link,
        row: &mut PartialRow,
        attempt: Attempt,
    ) {
        let pairs = || link.columns.iter().copied().zip(link.parent_columns.iter().copied());
        let known = |this: &Self, row: &PartialRow| -> PartialRow {
            pairs()
                .filter_map(|(at, to)| Some((to, this.cast(link.parent, to, row.get(&at)?)?)))
                .collect()
        };
        let key = known(self, row);
        if key.values().any(Value::is_null) {
            return;
        }
        let can_add = self.ancestry.len() < MAX_DEPTH && !self.ancestry.contains(&link.parent);
        let parent = match key.len() == link.columns.len() {
            true if can_add => self.find_or_add(link.parent, &key),
            true => None,
            false => self.choose_parent(link.parent, &key, attempt, can_add),
        };
        if let Some(parent) = parent {
            let values = &self.tables[link.parent].rows.values[parent];
            for (at, value) in project(values, &link.parent_columns, &link.columns) {
                if let Some(value) = self.cast(table, at, &value) {
                    row.entry(at).or_insert(value);
                }
            }
        } else if link.is_declared {
            for &at in &link.columns {
                let column = &self.specs[table].columns[at];
                let value =
                    if column.not_null { self.values.nth(column.sql_type, 1) } else { Value::Null };
                row.entry(at).or_insert(value);
            }
            let key = known(self, row);
            if !can_add && !key.values().any(Value::is_null) {
                self.deferred.push((link.parent, key));
            }
        }
    }

    /// Picks or adds a row of `parent` with the values in `key`, preferring the one last used.
    fn choose_parent(
        &mut self,
        parent: usize,
        key: &PartialRow,
        attempt: Attempt,
        can_add: bool,
    ) -> Option<usize> {
        let is_full = self.is_full(parent);
        let state = &mut self.tables[parent];
        if let Some(&row) = self.recent.get(&parent).filter(|_| attempt < Attempt::OtherParents)
            && state.rows.states[row] == State::Loaded
            && key.iter().all(|(at, value)| state.rows.values[row][*at] == *value)
        {
            return Some(row);
        }
        // Drawing among the rows still to come keeps the first parents from getting all children.
        let is_future_row =
            self.rng.below(state.target_rows as u64) >= state.rows.loaded_count as u64;
        let wants_new = can_add && !is_full && (is_future_row || attempt >= Attempt::NewParents);
        let draw = self.rng.next_u64();
        if let Some(row) = state.rows.choose(key, draw).filter(|_| !wants_new) {
            self.recent.insert(parent, row);
            return Some(row);
        }
        match state.supplied.choose(key, draw) {
            _ if !can_add => None,
            Some(position) => self.add_supplied(parent, position),
            // A table whose first row has failed would fail again, once for each descendant.
            None if state.has_failed && state.rows.values.is_empty() => None,
            None => {
                let row = self.add(parent, key, State::Loaded);
                self.tables[parent].has_failed |= row.is_none();
                row
            }
        }
    }

    /// The value of a column with the given number, counted from 1. The histogram of a small column
    /// lists its real values, which are preferred because they decide the balance of shards.
    fn nth_value(&mut self, table: usize, at: usize, number: u64) -> Value {
        let column = &self.specs[table].columns[at];
        let stats = column.stats.as_ref();
        let listed =
            stats.filter(|it| (it.histogram.len() + it.common_values.len()) as f64 >= it.distinct);
        let text = listed.and_then(|it| it.histogram.get(number as usize - 1));
        let value = text.and_then(|it| self.parse(table, at, it));
        value.unwrap_or_else(|| self.values.nth(column.sql_type, number))
    }

    fn any_value(&mut self, table: usize, at: usize) -> Value {
        let column = &self.specs[table].columns[at];
        if column.is_opaque && !column.not_null {
            return Value::Null;
        }
        let rare =
            column.stats.as_ref().map(|it| (it.distinct - it.common_values.len() as f64) as u64);
        let number = 1 + self.rng.below(rare.unwrap_or(DEFAULT_DISTINCT).min(MAX_DISTINCT));
        self.nth_value(table, at, number)
    }

    fn unused_value(&mut self, table: usize, at: usize, state: State) -> Value {
        let is_integer = self.specs[table].columns[at].is_integer;
        let offset = if state == State::Inserted && is_integer { FIRST_INSERTED_ID } else { 0 };
        let mut value = Value::Null;
        for _ in 0..MAX_SKIPPED_VALUES {
            let counter = self.tables[table].counters.entry(at).or_default();
            *counter += 1;
            let number = *counter;
            value = self.nth_value(table, at, offset + number);
            let rows = &mut self.tables[table].rows;
            // Past twice the row count, the type has run out of values.
            if number > 2 * rows.values.len() as u64
                || rows.find(&[(at, value.clone())].into()).is_empty()
            {
                break;
            }
        }
        value
    }
}
