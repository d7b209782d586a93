//! Matches the rows that a statement selects with the changes that the shards commit.
//!
//! A statement names its rows by equalities such as `author = 'ann'`, whereas a commit reports
//! whole rows. To check a result, an observer needs the commits that concern it. `KeyWatcher`
//! therefore remembers the sets of columns that statements have used, and derives a key on each set
//! from the old and the new image of every changed row.
//!
//! For example, changing a post's author from Ann to Bob is a deletion under the key `author = ann`
//! and an insertion under `author = bob`.
//!
//! The crate root defines *salted* counters, their *sub-keys*, and the *row ID*.

use crate::shape::Equalities;
use crate::tables::is_repeated_report;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use shardlab_sql::catalog::{Catalog, Table};
use shardlab_sql::parse::statement::IndexScope;
use shardlab_sql::shard::{Change, ValueVisitor};
use shardlab_sql::txn::Timestamp;
use shardlab_sql::value::{Row, Type, cast};
use shardlab_sql::{Dialect, Value};

/// The hidden column that follows the declared ones in a stored row.
const ROW_ID: &str = "rowid";

/// A conjunction of `column = value` terms, which identifies the rows that satisfy it.
///
/// Values are kept as text, so that `id = 7` and `id = '7'` are one key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Key(Rc<BTreeMap<String, String>>);

impl Key {
    pub(super) fn new(equalities: &Equalities) -> Self {
        let terms =
            equalities.iter().map(|(name, value)| (name.clone(), value.to_text(Dialect::Postgres)));
        Self(Rc::new(terms.collect()))
    }

    pub(super) fn columns(&self) -> Vec<String> {
        self.0.keys().cloned().collect()
    }

    /// Removes the term on `column`, if there is one, so that the key matches any value there.
    pub(super) fn remove(&mut self, column: &str) {
        Rc::make_mut(&mut self.0).remove(column);
    }

    pub(super) fn visit_values(&self, visit: ValueVisitor<'_>) {
        self.0.values().for_each(|text| visit(None, &[Value::text(text)]));
    }

    /// Whether one row can have both keys.
    pub(super) fn overlaps(&self, other: &Self) -> bool {
        self.0.iter().all(|(name, value)| other.0.get(name).is_none_or(|theirs| theirs == value))
    }

    /// Whether every row with this key also has `other`.
    pub(super) fn implies(&self, other: &Self) -> bool {
        other.0.iter().all(|(name, value)| self.0.get(name) == Some(value))
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let terms = Vec::from_iter(self.0.iter().map(|(name, value)| format!("{name} = {value}")));
        if terms.is_empty() { f.write_str("any key") } else { f.write_str(&terms.join(", ")) }
    }
}

/// A row before and after a change. An image is `None` if the row did not exist, or had another
/// key.
#[derive(Clone, Debug, Default)]
pub(super) struct Images {
    pub(super) before: Option<Row>,
    pub(super) after: Option<Row>,
}

/// A committed change of one row, as it appears under one key.
#[derive(Clone, Debug)]
pub(super) struct KeyedChange {
    table: Rc<Table>,
    images: Images,
    pub(super) timestamp: Timestamp,
    /// Whether the row is a sub-key, which holds only a part of a salted counter.
    pub(super) is_salted: bool,
}

impl KeyedChange {
    /// Whether a unique column proves that no other row has `key`.
    pub(super) fn is_only_row(&self, key: &Key) -> bool {
        let mut columns = key.0.keys().filter_map(|name| self.table.column_position(name));
        columns.any(|position| self.table.is_unique_column(position))
    }

    /// The values before and after the change. Columns that the table lacks are NULL.
    pub(super) fn project(&self, columns: &[String]) -> Images {
        let project = |row: &Row| -> Row {
            columns.iter().map(|name| field(&self.table, row, name)).collect()
        };
        let Images { before, after } = &self.images;
        Images { before: before.as_ref().map(project), after: after.as_ref().map(project) }
    }
}

/// The value of a declared column or of the row ID, or NULL if the table has no such column.
fn field(table: &Table, row: &Row, column: &str) -> Value {
    let value = match table.column_position(column) {
        Some(position) => row.get(position),
        None if column == ROW_ID => row.last(),
        None => None,
    };
    value.cloned().unwrap_or(Value::Null)
}

/// The value for which `column = 'text'` looks in a column of this type.
///
/// A comparison neither truncates nor rounds its literal, as a cast to the column's type would. For
/// example, `'ab'` does not select the `'a'` in a VARCHAR(1).
pub(super) fn compared_value(text: &str, data_type: Type) -> Option<Value> {
    let text = if matches!(data_type, Type::Char(_)) { text.trim_end_matches(' ') } else { text };
    cast(&Value::text(text), data_type.without_precision(), Dialect::Postgres).ok()
}

/// Gives equal values the same text, including the intervals `1 day` and `24 hours`. A REAL is
/// widened, because it prints like a DOUBLE PRECISION from which it differs.
fn key_term(value: Value) -> Value {
    match value {
        Value::Float4(number) => key_term(Value::Real(number.into())),
        // This pattern also matches negative zero, which equals zero but prints as `-0`.
        Value::Real(0.0) => Value::Real(0.0),
        Value::Interval(interval) => Value::text(&format!("{} us", interval.total_micros())),
        other => normalize(other),
    }
}

/// Removes trailing zeros, because `id = 1` selects the NUMERIC 1.0 and must be the same key.
pub(super) fn normalize(value: Value) -> Value {
    match &value {
        Value::Numeric(number) if number.scale() > 0 => Value::text(
            value.to_text(Dialect::Postgres).trim_end_matches('0').trim_end_matches('.'),
        ),
        _ => value,
    }
}

/// Whether a lookup by `column` may read an asynchronous index, and so miss recent writes.
pub(super) fn has_async_index(table: &Table, column: &str) -> bool {
    let Some(position) = table.column_position(column) else { return false };
    let mut indexes = table.indexes.iter();
    indexes.any(|index| {
        index.scope == IndexScope::GlobalAsync && index.columns.first() == Some(&position)
    })
}

/// Attributes the commits on one table to keys, for an observer.
#[derive(Clone, Debug, Default)]
pub(super) struct KeyWatcher {
    table: Rc<str>,
    pub(super) catalog: Rc<Catalog>,
    /// The combinations of columns on which keys are watched.
    column_sets: BTreeSet<Vec<String>>,
}

impl KeyWatcher {
    pub(super) fn new(table: &Rc<str>) -> Self {
        Self { table: Rc::clone(table), ..Self::default() }
    }

    /// Whether a read of the table may add sub-keys to the values in its rows.
    pub(super) fn is_salted(&self) -> bool {
        self.catalog.tables.contains_key(&format!("{}_salts", self.table))
    }

    /// Whether the changes to a result with these columns can be followed. Commits name only whole
    /// tables, not views or partitions, and no stored row has the column of `select t from t`.
    pub(super) fn can_follow(&self, columns: &[String]) -> bool {
        self.catalog.tables.get(&*self.table).is_some_and(|table| {
            columns.iter().all(|name| name == ROW_ID || table.column_position(name).is_some())
        })
    }

    /// Whether the database may look up `key` in an asynchronous index.
    pub(super) fn may_read_async_index(&self, key: &Key) -> bool {
        let table = self.catalog.tables.get(&*self.table);
        table.is_some_and(|table| key.0.keys().any(|column| has_async_index(table, column)))
    }

    /// Follows all keys on the same columns. Returns the key of the rows that `equalities` select.
    pub(super) fn watch(&mut self, equalities: &Equalities) -> Key {
        let key = Key::new(equalities);
        self.column_sets.insert(key.columns());
        // Rows are keyed by their stored values, so the literals are converted to the columns'
        // types. If any cannot be, the key keeps the literals as they were written.
        let typed: Option<Equalities> = equalities
            .iter()
            .map(|(name, literal)| Some((name.clone(), self.selected_term(name, literal)?)))
            .collect();
        typed.map_or(key, |terms| Key::new(&terms))
    }

    /// The key term of the rows that `column = literal` selects. `None` if the column is unknown,
    /// or if the literal is no value of its type.
    fn selected_term(&self, column: &str, literal: &Value) -> Option<Value> {
        let table = self.catalog.tables.get(&*self.table)?;
        let data_type = match table.columns[table.column_position(column)?].data_type {
            // An unquoted number is compared in double precision, so `0.1` selects no REAL.
            Type::Float4 if !matches!(literal, Value::Text(_)) => Type::Real,
            other => other,
        };
        let text = literal.to_text(Dialect::Postgres);
        // `id = 1.0` selects the integer 1.
        let text = match text.trim_end_matches('0').strip_suffix('.') {
            Some(whole) if data_type.is_integer() => whole,
            _ => text.as_str(),
        };
        compared_value(text, data_type).map(key_term)
    }

    /// Returns the change under each watched key that the row had before or has after it. A change
    /// to a reference table, which every shard reports, counts only on the first shard.
    pub(super) fn attribute(&self, shard: usize, change: &Change) -> BTreeMap<Key, KeyedChange> {
        let mut changes = BTreeMap::<Key, KeyedChange>::new();
        let is_salted = change.table.strip_suffix("_salts") == Some(&*self.table);
        let Some(table) = self.catalog.tables.get(&*change.table) else { return changes };
        let is_watched = is_salted || change.table == self.table;
        if !is_watched || is_repeated_report(table, shard) {
            return changes;
        }
        let empty = || KeyedChange {
            table: Rc::clone(table),
            images: Images::default(),
            timestamp: change.timestamp,
            is_salted,
        };
        if let Some(row) = &change.before {
            for key in self.keys_of(table, row) {
                changes.entry(key).or_insert_with(empty).images.before = Some(Rc::clone(row));
            }
        }
        if let Some(row) = change.after.row() {
            for key in self.keys_of(table, row) {
                changes.entry(key).or_insert_with(empty).images.after = Some(Rc::clone(row));
            }
        }
        changes
    }

    /// The key of `row` on each watched set of columns.
    fn keys_of(&self, table: &Table, row: &Row) -> impl Iterator<Item = Key> {
        self.column_sets.iter().filter_map(move |columns| {
            let term = |name: &String| (name.clone(), key_term(field(table, row, name)));
            let terms: Equalities = columns.iter().map(term).collect();
            // No equality selects a NULL, although its text is that of the empty string.
            let has_null = terms.values().any(Value::is_null);
            (!has_null).then(|| Key::new(&terms))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn negative_zero_has_the_same_key_as_zero() {
        let text = |value| key_term(value).to_text(Dialect::Postgres);
        assert_eq!(text(Value::Real(-0.0)), text(Value::Real(0.0)));
        assert_eq!(text(Value::Float4(-0.0)), text(Value::Real(0.0)));
    }
}
