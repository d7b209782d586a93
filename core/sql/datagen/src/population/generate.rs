//! Completes a partial row from statistics, parent rows and counters.
//!
//! A row is built in steps. Unknown columns first draw NULLs and most common values with their real
//! frequencies, which reproduces skew. Each link then finds or creates a parent row (`parents`).
//! Unique columns take the next unused value, other columns a random one, and `repair` changes the
//! result until it passes the CHECK constraints.
//!
//! For example, an order item with only `order_id = 7` known causes order 7 to be added if it is
//! missing, which may in turn add a customer. If the finished row duplicates a unique key or fails
//! a check, it is built again with the next `Attempt`.

use super::{CommonValue, Distribution, Link, PartialRow, Population, State};
use alloc::{rc::Rc, vec::Vec};
use shardlab_sql::Value;

/// The number of different values in a column without statistics.
const DEFAULT_DISTINCT: u64 = 100;
/// Bounds the different values in a column that is not unique, since the engine computes each.
const MAX_DISTINCT: u64 = 4_000;
/// Keeps the generated IDs of inserted rows apart from the IDs that the caller supplies.
const FIRST_INSERTED_ID: u64 = 1_000_000_000;
/// The most values that are passed over in the search for an unused one.
const MAX_SKIPPED_VALUES: usize = 1_000;

/// The ways to build a row, in the order in which they are tried. Each includes the previous ones.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
pub(super) enum Attempt {
    /// Gives unused values only to serial columns and to unique keys of one column.
    Plain,
    /// Gives an unused value to one column of every unique key.
    DistinctValues,
    /// Picks random parents instead of the recently used ones.
    OtherParents,
    /// Adds parents instead of picking existing ones.
    NewParents,
    /// Discards the most common values that were drawn.
    IgnoreStatistics,
}

impl Attempt {
    const ALL: [Self; 5] = [
        Self::Plain,
        Self::DistinctValues,
        Self::OtherParents,
        Self::NewParents,
        Self::IgnoreStatistics,
    ];
}

impl Population<'_> {
    /// Adds a row with the `known` values, and the parents that it needs. Returns the row's
    /// position, or `None` if no attempt satisfied the constraints.
    pub fn add(&mut self, table: usize, known: &PartialRow, state: State) -> Option<usize> {
        if self.tables[table].types.is_empty() {
            return None;
        }
        let common = self.with_common_values(table, known);
        self.ancestry.push(table);
        let row = Attempt::ALL.into_iter().find_map(|attempt| {
            self.remaining_attempts = self.remaining_attempts.checked_sub(1)?;
            let start = if attempt == Attempt::IgnoreStatistics { known } else { &common };
            let row = self.complete(table, start.clone(), attempt, state)?;
            let scratch = &mut self.values.cluster;
            let repaired =
                self.tables[table].checks.repair(row.clone(), known, scratch, &mut self.rng)?;
            // A repaired foreign key names another parent, without which the row would be dropped.
            let specs = Rc::clone(&self.specs);
            for link in &specs[table].links {
                if link.columns.iter().any(|&column| repaired[column] != row[column]) {
                    let mut child: PartialRow = repaired.iter().cloned().enumerate().collect();
                    self.reference_parent(table, link, &mut child, attempt);
                }
            }
            Some(repaired)
        });
        self.ancestry.pop();
        let position = self.tables[table].rows.push(row?, state);
        self.recent.insert(table, position);
        Some(position)
    }

    /// Adds NULLs and most common values to `known`, each with its real frequency.
    fn with_common_values(&mut self, table: usize, known: &PartialRow) -> PartialRow {
        let specs = Rc::clone(&self.specs);
        let mut row = known.clone();
        for (column, spec) in specs[table].columns.iter().enumerate() {
            let Some(stats) = &spec.stats else { continue };
            let is_set_by_recent_parent = |link: &Link| {
                link.columns.contains(&column) && self.recent.contains_key(&link.parent)
            };
            if row.contains_key(&column) || specs[table].links.iter().any(is_set_by_recent_parent) {
                continue;
            }
            if let Some(value) = self.draw_common_value(table, column, stats) {
                row.insert(column, value);
            }
        }
        row
    }

    /// Lays the shares of NULL and of the most common values end to end, and draws a point between
    /// 0 and 1. Returns `None` if the point lies beyond them, among the rare values.
    fn draw_common_value(
        &mut self,
        table: usize,
        column: usize,
        stats: &Distribution<'_>,
    ) -> Option<Value> {
        let mut point = self.rng.next_u64() as f64 / u64::MAX as f64 - stats.null_share;
        if point < 0.0 {
            return Some(Value::Null);
        }
        for &CommonValue { text, share } in &stats.common_values {
            point -= share;
            if point < 0.0 {
                return self.parse(table, column, text);
            }
        }
        None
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
        for link in &specs[table].links {
            self.reference_parent(table, link, &mut row, attempt);
        }
        for (column, spec) in specs[table].columns.iter().enumerate() {
            if !row.contains_key(&column) {
                // The last unknown column of a key is the last chance to make that key unique.
                let depends_on_column = |key: &Vec<usize>| {
                    let last_unknown = key.iter().rfind(|other| !row.contains_key(other));
                    (key.len() == 1 || attempt >= Attempt::DistinctValues)
                        && last_unknown == Some(&column)
                };
                let must_be_unused =
                    spec.is_serial || self.tables[table].unique_keys.iter().any(depends_on_column);
                let value = if must_be_unused {
                    self.unused_value(table, column, state)
                } else {
                    self.rare_value(table, column)
                };
                row.insert(column, value);
            }
            let is_required = spec.not_null || spec.is_in_primary_key;
            if row[&column].is_null() && is_required && !spec.is_generated {
                return None;
            }
        }
        self.conflict(table, &row).is_none().then(|| row.into_values().collect())
    }

    /// The value of a column with the given number, counted from 1. The histogram of a small column
    /// lists its real values, which are preferred because they decide the balance of shards.
    fn nth_value(&mut self, table: usize, column: usize, number: u64) -> Value {
        let spec = &self.specs[table].columns[column];
        let complete_stats = spec.stats.as_ref().filter(|stats| stats.lists_all_values());
        let real_text = complete_stats.and_then(|stats| stats.histogram.get(number as usize - 1));
        let real_value = real_text.and_then(|text| self.parse(table, column, text));
        real_value.unwrap_or_else(|| self.values.nth(spec.sql_type, number))
    }

    /// A uniform choice among as many values as the column has besides its most common ones.
    fn rare_value(&mut self, table: usize, column: usize) -> Value {
        let spec = &self.specs[table].columns[column];
        if spec.is_opaque && !spec.not_null {
            return Value::Null;
        }
        let count = spec.stats.as_ref().map_or(DEFAULT_DISTINCT, Distribution::rare_values);
        let number = 1 + self.rng.below(count.min(MAX_DISTINCT));
        self.nth_value(table, column, number)
    }

    /// The next numbered value that no row has in this column, or a used one if there is none.
    fn unused_value(&mut self, table: usize, column: usize, state: State) -> Value {
        let is_integer = self.specs[table].columns[column].is_integer;
        let offset = if state == State::Inserted && is_integer { FIRST_INSERTED_ID } else { 0 };
        let mut value = Value::Null;
        for _ in 0..MAX_SKIPPED_VALUES {
            let counter = self.tables[table].counters.entry(column).or_default();
            *counter += 1;
            let number = *counter;
            value = self.nth_value(table, column, offset + number);
            let rows = &mut self.tables[table].rows;
            // Past twice the row count, the type has run out of values.
            let is_exhausted = number > 2 * rows.values.len() as u64;
            if is_exhausted || rows.find(&[(column, value.clone())].into()).is_empty() {
                break;
            }
        }
        value
    }
}
