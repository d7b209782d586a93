//! Gives a new row its parents, and removes the rows that are left without one.
//!
//! If a row's values already name a parent, as `order_id = 7` does, that parent is found or added.
//! Otherwise the row picks a parent and copies its key. Adding a parent may add that row's own
//! parents, and so on.
//!
//! Foreign keys may form cycles, as when a department refers to its manager and the manager to a
//! department. Following them would never end, so the parent that closes a cycle is *deferred*: the
//! row names it, and `settle` adds it at the end. `settle` then drops the rows whose parents could
//! not be made.

use super::generate::Attempt;
use super::{Link, PartialRow, Population, State, project};
use alloc::rc::Rc;
use shardlab_sql::Value;

/// The longest chain of rows that wait for a parent to be added.
const MAX_DEPTH: usize = 12;

/// A row that another row refers to, and that has yet to be added.
pub(super) struct DeferredParent {
    table: usize,
    key: PartialRow,
}

impl Population<'_> {
    /// Makes `row`, a new row of `table`, refer to a parent through `link`.
    pub(super) fn reference_parent(
        &mut self,
        table: usize,
        link: &Link,
        row: &mut PartialRow,
        attempt: Attempt,
    ) {
        let key = self.parent_key(link, row);
        // A foreign key that contains NULL needs no parent.
        if key.values().any(Value::is_null) {
            return;
        }
        let parent = if key.len() < link.columns.len() {
            self.choose_parent(link.parent, &key, attempt)
        } else if self.can_add_parent(link.parent) {
            self.find_or_add(link.parent, &key)
        } else {
            None
        };
        if let Some(parent) = parent {
            let parent_row = &self.tables[link.parent].rows.values[parent];
            for (column, value) in project(parent_row, &link.parent_columns, &link.columns) {
                if let Some(value) = self.cast(table, column, &value) {
                    row.entry(column).or_insert(value);
                }
            }
        } else if link.is_declared {
            self.reference_missing_parent(table, link, row);
        }
    }

    /// The values that `row` requires of its parent, by the parent's columns.
    fn parent_key(&self, link: &Link, row: &PartialRow) -> PartialRow {
        let pairs = link.columns.iter().zip(&link.parent_columns);
        let known = pairs.filter_map(|(column, &parent_column)| {
            Some((parent_column, self.cast(link.parent, parent_column, row.get(column)?)?))
        });
        known.collect()
    }

    /// Whether a row can be added to `table` now, without closing a cycle or nesting too deeply.
    fn can_add_parent(&self, table: usize) -> bool {
        self.ancestry.len() < MAX_DEPTH && !self.ancestry.contains(&table)
    }

    /// Completes a foreign key that found no parent, with NULL if possible and else with value
    /// number 1. The parent is deferred if a cycle or the depth limit kept it from being added.
    fn reference_missing_parent(&mut self, table: usize, link: &Link, row: &mut PartialRow) {
        for &column in &link.columns {
            let spec = &self.specs[table].columns[column];
            let value = if spec.not_null { self.values.nth(spec.sql_type, 1) } else { Value::Null };
            row.entry(column).or_insert(value);
        }
        let key = self.parent_key(link, row);
        if !self.can_add_parent(link.parent) && !key.values().any(Value::is_null) {
            self.deferred.push(DeferredParent { table: link.parent, key });
        }
    }

    /// Picks or adds a row of `parent` with the values in `key`, preferring the one last used.
    fn choose_parent(
        &mut self,
        parent: usize,
        key: &PartialRow,
        attempt: Attempt,
    ) -> Option<usize> {
        let (can_add, is_full) = (self.can_add_parent(parent), self.is_full(parent));
        let state = &mut self.tables[parent];
        if attempt < Attempt::OtherParents
            && let Some(&row) = self.recent.get(&parent)
            && state.rows.states[row] == State::Loaded
            && key.iter().all(|(column, value)| state.rows.values[row][*column] == *value)
        {
            return Some(row);
        }

        // Drawing among the rows still to come keeps the first parents from getting all children.
        let is_future_row =
            self.rng.below(state.target_rows as u64) >= state.rows.loaded_count as u64;
        let wants_new = can_add && !is_full && (is_future_row || attempt >= Attempt::NewParents);
        let draw = self.rng.next_u64();
        if !wants_new && let Some(row) = state.rows.choose(key, draw) {
            self.recent.insert(parent, row);
            return Some(row);
        }

        // A new parent is one of the user's rows if possible, and is generated otherwise.
        if !can_add {
            return None;
        }
        if let Some(position) = state.supplied.choose(key, draw) {
            return self.add_supplied(parent, position);
        }
        // A table whose first row has failed would fail again, once for each descendant.
        if state.has_failed && state.rows.values.is_empty() {
            return None;
        }
        let row = self.add(parent, key, State::Loaded);
        self.tables[parent].has_failed |= row.is_none();
        row
    }

    /// Adds the deferred parents, then drops the rows that still lack a declared parent.
    pub fn settle(&mut self) {
        while let Some(DeferredParent { table, key }) = self.deferred.pop() {
            self.find_or_add(table, &key);
        }
        // Dropping a row can orphan its children, so this repeats until nothing changes.
        let selected = Rc::clone(&self.selected);
        let mut has_dropped = true;
        while has_dropped {
            has_dropped = false;
            for &table in selected.iter() {
                has_dropped |= self.drop_orphans(table);
            }
        }
    }

    /// Returns whether any row was dropped.
    fn drop_orphans(&mut self, table: usize) -> bool {
        let mut has_dropped = false;
        for link in self.specs[table].links.iter().filter(|link| link.is_declared) {
            for row in 0..self.tables[table].rows.values.len() {
                let rows = &self.tables[table].rows;
                let key = project(&rows.values[row], &link.columns, &link.parent_columns);
                let needs_parent =
                    rows.states[row] == State::Loaded && !key.values().any(Value::is_null);
                if needs_parent && !self.tables[link.parent].rows.has_loaded(&key) {
                    self.tables[table].rows.states[row] = State::Dropped;
                    has_dropped = true;
                }
            }
        }
        has_dropped
    }
}
