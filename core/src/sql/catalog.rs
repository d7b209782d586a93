//! What tables, views and indexes there are.

use super::dialect::Dialect;
use super::parse::ast::{Name, Named, Query};
use super::parse::statement::{IndexScope, Orphan};
use super::problem::{Outcome, Problem};
use super::shard::Sharding;
use super::step::{Code, Keys};
use super::value::{Row, Type, Value};
use crate::base::vec_map::VecMap;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

/// What is known by name.
#[derive(Clone, Debug, Default)]
pub struct Catalog {
    /// Tables.
    pub tables: VecMap<String, Arc<Table>>,
    /// Views.
    pub views: VecMap<String, Arc<View>>,
    /// Queries that have names within the change that is being understood.
    pub with: Vec<Named>,
}

/// A table.
#[derive(Clone, Debug, PartialEq)]
pub struct Table {
    /// Its name.
    pub name: String,
    /// Its columns.
    pub columns: Vec<Column>,
    /// Its indexes, the primary key among them.
    pub indexes: Vec<Index>,
    /// What must not be false of a row: as it was written, and as it is worked out.
    pub checks: Vec<(String, Code)>,
    /// Columns that name rows of other tables.
    pub foreign: Vec<Foreign>,
    /// Where its rows lie.
    pub sharding: Sharding,
    /// The column that is the number of the row, as SQLite's INTEGER PRIMARY KEY.
    pub numbered: Option<usize>,
}

/// Columns that name a row of another table.
#[derive(Clone, Debug, PartialEq)]
pub struct Foreign {
    /// Its name.
    pub name: String,
    /// The columns.
    pub columns: Vec<usize>,
    /// The other table.
    pub table: String,
    /// The columns there.
    pub targets: Vec<usize>,
    /// What is done if the other row goes.
    pub on_delete: Orphan,
    /// What is done if it gets another key.
    pub on_update: Orphan,
}

/// A column.
#[derive(Clone, Debug, PartialEq)]
pub struct Column {
    /// Its name.
    pub name: String,
    /// What it holds.
    pub kind: Type,
    /// Whether it must have a value.
    pub required: bool,
    /// What it has if nothing is given.
    pub default: Value,
}

/// An index.
#[derive(Clone, Debug, PartialEq)]
pub struct Index {
    /// Its name.
    pub name: String,
    /// The places of its columns.
    pub columns: Vec<usize>,
    /// Whether no two rows may be equal in them.
    pub unique: bool,
    /// Whether it is the primary key.
    pub primary: bool,
    /// Whether it is local or global.
    pub scope: IndexScope,
    /// The table of its entries, if they lie apart from their rows.
    pub entries: Option<Arc<Table>>,
}

impl Index {
    /// Whether each shard refuses equal keys among its own rows. Of a global index the entries decide.
    #[must_use]
    pub fn is_checked_locally(&self) -> bool {
        self.unique && self.entries.is_none()
    }
}

/// A view.
#[derive(Clone, Debug, PartialEq)]
pub struct View {
    /// The names of its columns, if they were given.
    pub columns: Vec<Name>,
    /// What it shows.
    pub query: Query,
}

impl Table {
    /// The place of a column.
    #[must_use]
    pub fn column(&self, name: &str) -> Option<usize> {
        self.columns.iter().position(|it| it.name == name)
    }

    /// What is said of a row whose key is there already.
    #[must_use]
    pub fn taken(&self, index: &Index, key: &[Value]) -> Problem {
        let names: Vec<&str> =
            index.columns.iter().map(|at| self.columns[*at].name.as_str()).collect();
        let values: Vec<String> = key.iter().map(|it| it.shown(Dialect::Postgres)).collect();
        let (names, values) = (names.join(", "), values.join(", "));
        Problem::new(format!("{} has a row with {names} = {values} already", self.name))
    }

    /// Refuses rows that are equal in a unique index.
    pub fn refuse_twins(&self, index: &Index, rows: &[Row]) -> Outcome<()> {
        let mut keys = Keys::default();
        for row in rows.iter().filter(|_| index.unique) {
            let key: Vec<Value> = index.columns.iter().map(|at| row[*at].clone()).collect();
            if !key.iter().any(Value::is_null) && !keys.enter(&key).1 {
                return Err(Problem::new(format!(
                    "more than one row: {}",
                    self.taken(index, &key).message
                )));
            }
        }
        Ok(())
    }

    /// Whether it has a global index with entries of its own.
    #[must_use]
    pub fn has_entries(&self) -> bool {
        self.indexes.iter().any(|it| it.entries.is_some())
    }

    /// Whether no two rows are equal in one column.
    #[must_use]
    pub fn is_unique(&self, column: usize) -> bool {
        self.numbered == Some(column)
            || self.indexes.iter().any(|it| it.unique && it.columns == [column])
    }
}

impl Catalog {
    /// The table that has an index.
    #[must_use]
    pub fn indexed(&self, index: &str) -> Option<&Arc<Table>> {
        self.tables.values().find(|it| it.indexes.iter().any(|it| it.name == index))
    }

    /// The index of a name.
    #[must_use]
    pub fn index(&self, name: &str) -> Option<&Index> {
        self.tables.values().flat_map(|it| &it.indexes).find(|it| it.name == name)
    }

    /// The names of tables and views.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.tables.keys().chain(self.views.keys()).map(String::as_str)
    }
}
