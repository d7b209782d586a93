//! Identifies rows by the equalities of a statement, and follows their committed changes.

use super::shape::Equalities;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use shardlab_sql::catalog::{Catalog, Table};
use shardlab_sql::shard::{Change, ValueVisitor};
use shardlab_sql::txn::Timestamp;
use shardlab_sql::value::{Row, cast};
use shardlab_sql::{Dialect, Value};

/// Values are kept as text, so that `id = 7` and `id = '7'` are one key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Key(Rc<BTreeMap<String, String>>);

impl Key {
    pub(super) fn new(equalities: &Equalities) -> Self {
        let terms =
            equalities.iter().map(|(name, it)| (name.clone(), it.to_text(Dialect::Postgres)));
        Self(Rc::new(terms.collect()))
    }

    pub(super) fn columns(&self) -> Vec<String> {
        self.0.keys().cloned().collect()
    }

    pub(super) fn visit_values(&self, visit: ValueVisitor<'_>) {
        self.0.values().for_each(|text| visit(None, &[Value::text(text)]));
    }

    /// Whether one row can have both keys.
    pub(super) fn overlaps(&self, other: &Self) -> bool {
        self.0.iter().all(|(name, value)| other.0.get(name).is_none_or(|it| it == value))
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

/// An image is `None` if the row did not exist, or had another key.
#[derive(Clone, Debug)]
pub(super) struct KeyedChange {
    table: Rc<Table>,
    images: [Option<Row>; 2],
    pub(super) timestamp: Timestamp,
    /// The row holds only one share of a salted counter.
    pub(super) is_salted: bool,
}

impl KeyedChange {
    /// Whether a unique column proves that no other row has `key`.
    pub(super) fn is_only_row(&self, key: &Key) -> bool {
        let mut columns = key.0.keys().filter_map(|it| self.table.column_position(it));
        columns.any(|it| self.table.is_unique_column(it))
    }

    /// The values before and after the change. Columns that the table lacks are NULL.
    pub(super) fn project(&self, columns: &[String]) -> [Option<Row>; 2] {
        let project =
            |row: &Row| columns.iter().map(|name| field(&self.table, row, name)).collect();
        self.images.each_ref().map(|row| row.as_ref().map(project))
    }
}

fn field(table: &Table, row: &Row, column: &str) -> Value {
    table.column_position(column).and_then(|it| row.get(it)).cloned().unwrap_or(Value::Null)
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

/// Attributes the commits on one table to keys, for an observer.
#[derive(Clone, Debug, Default)]
pub(super) struct KeyWatcher {
    table: Rc<str>,
    pub(super) catalog: Rc<Catalog>,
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

    /// Follows all keys on the same columns. Returns `key` as the database would print it.
    pub(super) fn watch(&mut self, key: &Key) -> Key {
        self.column_sets.insert(key.columns());
        let typed = key.0.iter().map(|(name, text)| {
            let table = self.catalog.tables.get(&*self.table)?;
            let data_type = table.columns[table.column_position(name)?].data_type;
            // `id = 1.0` selects the integer 1.
            let text = match text.trim_end_matches('0').strip_suffix('.') {
                Some(whole) if data_type.is_integer() => whole,
                _ => text.as_str(),
            };
            let value = cast(&Value::text(text), data_type, Dialect::Postgres).ok()?;
            Some((name.clone(), normalize(value)))
        });
        typed.collect::<Option<Equalities>>().map_or_else(|| key.clone(), |it| Key::new(&it))
    }

    pub(super) fn attribute(&self, shard: usize, change: &Change) -> BTreeMap<Key, KeyedChange> {
        let mut changes = BTreeMap::new();
        let is_salted = change.table.strip_suffix("_salts") == Some(&*self.table);
        let table = self
            .catalog
            .tables
            .get(&*change.table)
            .filter(|_| is_salted || change.table == self.table);
        let Some(table) = table.filter(|it| shard == 0 || !it.is_reference()) else {
            return changes;
        };
        let empty = || KeyedChange {
            table: Rc::clone(table),
            images: [None, None],
            timestamp: change.timestamp,
            is_salted,
        };
        for (side, row) in [change.before.as_ref(), change.after.row()].into_iter().enumerate() {
            let Some(row) = row else { continue };
            for columns in &self.column_sets {
                let key = Key::new(
                    &columns
                        .iter()
                        .map(|it| (it.clone(), normalize(field(table, row, it))))
                        .collect(),
                );
                changes.entry(key).or_insert_with(empty).images[side] = Some(Rc::clone(row));
            }
        }
        changes
    }
}
