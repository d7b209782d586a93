//! The keys that name cache entries, and the writes that invalidate them.
//!
//! A reader may not know the table's definition yet, so a key holds its literals as text. A writer
//! receives the definition with its result, and sends the column types with the invalidation. A
//! write to `price = 1.5` can therefore drop the entry for `price = 1.50`.

use crate::keyed::compared_value;
use crate::shape::Equalities;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use shardlab_sql::catalog::Table;
use shardlab_sql::shard::ValueVisitor;
use shardlab_sql::value::Type;
use shardlab_sql::{Dialect, Value};

/// The `column = literal` terms of a statement, as the application spelled them.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Key(Rc<BTreeMap<String, String>>);

impl Key {
    pub(super) fn new(equalities: &Equalities) -> Self {
        let terms =
            equalities.iter().map(|(name, value)| (name.clone(), value.to_text(Dialect::Postgres)));
        Self(Rc::new(terms.collect()))
    }

    pub(super) fn visit_values(&self, visit: ValueVisitor<'_>) {
        self.0.values().for_each(|text| visit(/* table */ None, &[Value::text(text)]));
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let terms = Vec::from_iter(self.0.iter().map(|(name, value)| format!("{name} = {value}")));
        if terms.is_empty() { f.write_str("any key") } else { f.write_str(&terms.join(", ")) }
    }
}

/// The rows that a statement may have written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Written {
    key: Key,
    is_insert: bool,
    /// The types of the key's columns, as far as the writer knows them.
    column_types: Rc<BTreeMap<String, Type>>,
}

impl Written {
    /// Existing rows with this key, whose other columns may have any value.
    pub(super) fn existing(key: Key) -> Self {
        Self { key, is_insert: false, column_types: Rc::default() }
    }

    /// New rows with these values. Only entries whose whole key is among them are affected.
    pub(super) fn inserted(key: Key) -> Self {
        Self { is_insert: true, ..Self::existing(key) }
    }

    pub(super) fn key(&self) -> &Key {
        &self.key
    }

    /// Notes the column types, and widens a write of existing rows to all values of the generated
    /// columns, which can change without being assigned. If this node does not know the table yet,
    /// any column may be generated.
    pub(super) fn resolve(mut self, table: Option<&Table>) -> Self {
        let Some(table) = table else {
            return if self.is_insert { self } else { Self::existing(Key(Rc::default())) };
        };
        for column in &table.columns {
            if column.generated.is_some() && !self.is_insert {
                Rc::make_mut(&mut self.key.0).remove(&column.name);
            } else if self.key.0.contains_key(&column.name) {
                Rc::make_mut(&mut self.column_types).insert(column.name.clone(), column.data_type);
            }
        }
        self
    }

    /// Whether the write invalidates an entry with the key `entry`.
    ///
    /// For example, an update of `id = 1` affects the entry for `author = 7`, who may have written
    /// that row. An insert affects that entry only if it gives `author` the constant 7. If the
    /// author is computed or a default, the entry stays until it expires.
    pub(super) fn affects(&self, entry: &Key) -> bool {
        entry.0.iter().all(|(column, cached)| match self.key.0.get(column) {
            Some(written) => written == cached || self.is_same_value(column, written, cached),
            None => !self.is_insert,
        })
    }

    /// Whether two literals spell the same value of `column`.
    fn is_same_value(&self, column: &str, left: &str, right: &str) -> bool {
        let Some(&declared) = self.column_types.get(column) else { return false };
        // `1.0` selects the integer 1, although it cannot be parsed as an integer.
        let data_type = if declared.is_integer() { Type::Decimal(None) } else { declared };
        let left = compared_value(left, data_type);
        left.is_some() && left == compared_value(right, data_type)
    }
}
