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

use crate::hot::salted_counter;
use crate::shape::Equalities;
use crate::tables::is_repeated_report;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql::catalog::{Catalog, Table};
use shardlab_sql::executor::ResourceMeter;
use shardlab_sql::parse::statement::IndexScope;
use shardlab_sql::shard::Change;
use shardlab_sql::txn::Timestamp;
use shardlab_sql::value::{Row, Type, cast};
use shardlab_sql::{Dialect, Value};

/// The hidden column that follows the declared ones in a stored row.
const ROW_ID: &str = "rowid";

/// A conjunction of `column = value` terms, which identifies the rows that satisfy it.
///
/// Only `KeyWatcher` creates these keys. It gives literals the types of their columns, so that
/// `Value`'s order decides equality as SQL does: `1.50` is `1.5`, and `1 day` is `24 hours`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RowKey(Rc<BTreeMap<String, Value>>);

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
    pub(super) fn is_only_row(&self, key: &RowKey) -> bool {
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

/// The value for which `column = literal` looks in `table`. `None` if the column is unknown, or if
/// a quoted literal is no value of its type.
pub(super) fn selected_value(table: &Table, column: &str, literal: &Value) -> Option<Value> {
    let Some(position) = table.column_position(column) else {
        return match literal {
            _ if column != ROW_ID => None,
            Value::Text(text) => compared_value(text, Type::Decimal(None)),
            _ => Some(literal.clone()),
        };
    };
    let column = &table.columns[position];
    match literal {
        Value::Text(text) => compared_value(text, column.data_type).or_else(|| {
            // Only the declared type knows the labels of an enum.
            column.declared_type().cast(literal, Dialect::Postgres, &ResourceMeter::default()).ok()
        }),
        // An unquoted number is compared in double precision, so `0.1` selects no REAL.
        _ if column.data_type.is_float() => cast(literal, Type::Real, Dialect::Postgres).ok(),
        _ => Some(literal.clone()),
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
        self.catalog.tables.values().any(|side| salted_counter(side, &self.table).is_some())
    }

    /// Whether the changes to a result with these columns can be followed. Commits name only whole
    /// tables, not views or partitions, and no stored row has the column of `select t from t`.
    pub(super) fn can_follow(&self, columns: &[String]) -> bool {
        self.catalog.tables.get(&*self.table).is_some_and(|table| {
            columns.iter().all(|name| name == ROW_ID || table.column_position(name).is_some())
        })
    }

    /// Whether the database may look up `key` in an asynchronous index.
    pub(super) fn may_read_async_index(&self, key: &RowKey) -> bool {
        let table = self.catalog.tables.get(&*self.table);
        table.is_some_and(|table| key.0.keys().any(|column| has_async_index(table, column)))
    }

    /// Follows all keys on the same columns. Returns the key of the rows that `equalities` select.
    pub(super) fn watch(&mut self, equalities: &Equalities) -> RowKey {
        self.column_sets.insert(equalities.keys().cloned().collect());
        let table = self.catalog.tables.get(&*self.table);
        let terms = equalities.iter().map(|(name, literal)| {
            // A literal that cannot be converted fails its statement, which then caches nothing.
            let value = table.and_then(|table| selected_value(table, name, literal));
            (name.clone(), value.unwrap_or_else(|| literal.clone()))
        });
        RowKey(Rc::new(terms.collect()))
    }

    /// Returns the change under each watched key that the row had before or has after it. A change
    /// to a reference table, which every shard reports, counts only on the first shard.
    pub(super) fn attribute(&self, shard: usize, change: &Change) -> BTreeMap<RowKey, KeyedChange> {
        let mut changes = BTreeMap::<RowKey, KeyedChange>::new();
        let Some(table) = self.catalog.tables.get(&*change.table) else { return changes };
        let is_salted = salted_counter(table, &self.table).is_some();
        let is_watched = is_salted || change.table == self.table;
        if !is_watched || is_repeated_report(table, shard) {
            return changes;
        }
        // The shard may have applied the change before it learned of the latest columns.
        let change = change.upgraded(table);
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
    fn keys_of(&self, table: &Table, row: &Row) -> impl Iterator<Item = RowKey> {
        self.column_sets.iter().filter_map(move |columns| {
            let term = |name: &String| (name.clone(), field(table, row, name));
            let terms: Equalities = columns.iter().map(term).collect();
            // No equality selects a NULL.
            let has_null = terms.values().any(Value::is_null);
            (!has_null).then(|| RowKey(Rc::new(terms)))
        })
    }
}
