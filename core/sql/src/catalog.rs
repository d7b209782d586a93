//! What tables, views and indexes there are.

use super::dialect::Dialect;
use super::parse::ast::{Name, Named, Query};
use super::parse::statement::{IndexScope, Orphan};
use super::partial::Partial;
use super::problem::{Outcome, Problem};
use super::shard::{Rule, Sharding};
use super::step::{Code, Keys};
use super::value::{Row, Type, Value};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;

/// What is known by name.
#[derive(Clone, Debug, Default)]
pub struct Catalog {
    /// Tables.
    pub tables: BTreeMap<String, Rc<Table>>,
    /// Views.
    pub views: BTreeMap<String, Rc<View>>,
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
    /// Whether it gets the next number instead, or a UUID made of that.
    pub counts: bool,
}

/// An index.
#[derive(Clone, Debug, PartialEq)]
pub struct Index {
    /// Its name.
    pub name: String,
    /// The places of its columns.
    pub columns: Vec<usize>,
    /// Those of further columns that its entries carry.
    pub included: Vec<usize>,
    /// Whether no two rows may be equal in them.
    pub unique: bool,
    /// Whether it is the primary key.
    pub primary: bool,
    /// Whether it is local or global.
    pub scope: IndexScope,
    /// The table of its entries, if they lie apart from their rows.
    pub entries: Option<Rc<Table>>,
    /// Its WHERE, if it has only some rows.
    pub partial: Option<Partial>,
}

impl Index {
    /// Whether it has a row. The gateway refuses rows for which its WHERE fails.
    #[must_use]
    pub fn has(&self, row: &[Value]) -> bool {
        self.partial.as_ref().is_none_or(|it| it.holds(row).unwrap_or(false))
    }

    /// The key of a row. A row that is left out has NULLs, so it is equal to no other.
    #[must_use]
    pub fn key(&self, row: &[Value]) -> Vec<Value> {
        let has = self.has(row);
        self.columns.iter().map(|at| if has { row[*at].clone() } else { Value::Null }).collect()
    }

    /// Whether its key, its INCLUDE or its WHERE names a column.
    #[must_use]
    pub fn names(&self, column: usize) -> bool {
        self.columns.contains(&column)
            || self.included.contains(&column)
            || self.partial.as_ref().is_some_and(|it| it.columns.contains(&column))
    }

    /// Whether no two rows of the whole table are equal in it.
    #[must_use]
    pub fn is_key(&self) -> bool {
        self.unique && self.partial.is_none()
    }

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

    /// The names of some columns, with commas between them.
    #[must_use]
    pub fn names(&self, columns: &[usize]) -> String {
        let names = columns.iter().filter_map(|at| Some(self.columns.get(*at)?.name.as_str()));
        names.collect::<Vec<_>>().join(", ")
    }

    /// How it is sharded, in short: `LIST (region), then HASH (id)`.
    #[must_use]
    pub fn sharded_by(&self) -> String {
        let Sharding { columns, rule } = &self.sharding;
        let level = |rule: &Rule, columns| format!("{} ({})", rule.word(), self.names(columns));
        match rule {
            Rule::Reference => rule.word().into(),
            Rule::Sub(sub) => {
                let (outer, inner) = columns.split_at(sub.width);
                format!("{}, then {}", level(&sub.outer, outer), level(&sub.inner, inner))
            }
            _ => level(rule, columns),
        }
    }

    /// What is said of a row whose key is there already.
    #[must_use]
    pub fn taken(&self, index: &Index, key: &[Value]) -> Problem {
        let values: Vec<String> = key.iter().map(|it| it.shown(Dialect::Postgres)).collect();
        let (names, values) = (self.names(&index.columns), values.join(", "));
        Problem::new(format!("{} has a row with {names} = {values} already", self.name))
    }

    /// Refuses rows that are equal in a unique index.
    pub fn refuse_twins(&self, index: &Index, rows: &[Row]) -> Outcome<()> {
        let mut keys = Keys::default();
        for row in rows.iter().filter(|_| index.unique) {
            let key = index.key(row);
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
            || self.indexes.iter().any(|it| it.is_key() && it.columns == [column])
    }
}

impl Catalog {
    /// The table that has an index.
    #[must_use]
    pub fn indexed(&self, index: &str) -> Option<&Rc<Table>> {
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
