//! Definitions of tables, views and indexes.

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

#[derive(Clone, Debug, Default)]
pub struct Catalog {
    pub tables: BTreeMap<String, Rc<Table>>,
    pub views: BTreeMap<String, Rc<View>>,
    /// CTEs of the INSERT, UPDATE or DELETE being bound.
    pub with: Vec<Named>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Table {
    pub name: String,
    pub columns: Vec<Column>,
    /// Includes the primary key.
    pub indexes: Vec<Index>,
    /// CHECK constraints, as SQL text and compiled. Only FALSE violates one; NULL passes.
    pub checks: Vec<(String, Code)>,
    pub foreign: Vec<Foreign>,
    pub sharding: Sharding,
    /// The column that aliases the row ID, like SQLite's INTEGER PRIMARY KEY.
    pub numbered: Option<usize>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Foreign {
    pub name: String,
    pub columns: Vec<usize>,
    /// The referenced table.
    pub table: String,
    pub targets: Vec<usize>,
    pub on_delete: Orphan,
    pub on_update: Orphan,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Column {
    pub name: String,
    pub kind: Type,
    pub required: bool,
    pub default: Value,
    /// Whether the default is the next sequence value, or a UUID derived from it.
    pub counts: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Index {
    pub name: String,
    /// Positions of the key columns.
    pub columns: Vec<usize>,
    /// Positions of the INCLUDE columns.
    pub included: Vec<usize>,
    pub unique: bool,
    pub primary: bool,
    pub scope: IndexScope,
    /// Stores the entries of a global index that is not colocated with its table.
    pub entries: Option<Rc<Table>>,
    /// The WHERE clause of a partial index.
    pub partial: Option<Partial>,
}

impl Index {
    /// Evaluation errors count as false: the gateway rejects such rows.
    #[must_use]
    pub fn has(&self, row: &[Value]) -> bool {
        self.partial.as_ref().is_none_or(|it| it.holds(row).unwrap_or(false))
    }

    /// The index key of `row`. Rows outside a partial index get NULLs, so they never conflict.
    #[must_use]
    pub fn key(&self, row: &[Value]) -> Vec<Value> {
        let has = self.has(row);
        self.columns.iter().map(|at| if has { row[*at].clone() } else { Value::Null }).collect()
    }

    /// Whether the key, INCLUDE list or predicate references `column`.
    #[must_use]
    pub fn names(&self, column: usize) -> bool {
        self.columns.contains(&column)
            || self.included.contains(&column)
            || self.partial.as_ref().is_some_and(|it| it.columns.contains(&column))
    }

    /// Whether the index enforces uniqueness over the whole table.
    #[must_use]
    pub fn is_key(&self) -> bool {
        self.unique && self.partial.is_none()
    }

    /// Whether each shard enforces uniqueness on its own rows, without a backing table.
    #[must_use]
    pub fn is_checked_locally(&self) -> bool {
        self.unique && self.entries.is_none()
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct View {
    /// Column aliases; may be empty.
    pub columns: Vec<Name>,
    pub query: Query,
}

impl Table {
    #[must_use]
    pub fn column(&self, name: &str) -> Option<usize> {
        self.columns.iter().position(|it| it.name == name)
    }

    #[must_use]
    pub fn names(&self, columns: &[usize]) -> String {
        let names = columns.iter().filter_map(|at| Some(self.columns.get(*at)?.name.as_str()));
        names.collect::<Vec<_>>().join(", ")
    }

    /// For example `LIST (region), then HASH (id)`.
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

    #[must_use]
    pub fn taken(&self, index: &Index, key: &[Value]) -> Problem {
        let values: Vec<String> = key.iter().map(|it| it.shown(Dialect::Postgres)).collect();
        let (names, values) = (self.names(&index.columns), values.join(", "));
        Problem::new(format!("{} has a row with {names} = {values} already", self.name))
    }

    /// Fails if `index` is unique and two rows share a key without NULLs.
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

    /// Whether any global index has a backing table.
    #[must_use]
    pub fn has_entries(&self) -> bool {
        self.indexes.iter().any(|it| it.entries.is_some())
    }

    /// Whether `column` alone is a unique key.
    #[must_use]
    pub fn is_unique(&self, column: usize) -> bool {
        self.numbered == Some(column)
            || self.indexes.iter().any(|it| it.is_key() && it.columns == [column])
    }
}

impl Catalog {
    #[must_use]
    pub fn indexed(&self, index: &str) -> Option<&Rc<Table>> {
        self.tables.values().find(|it| it.indexes.iter().any(|it| it.name == index))
    }

    #[must_use]
    pub fn index(&self, name: &str) -> Option<&Index> {
        self.tables.values().flat_map(|it| &it.indexes).find(|it| it.name == name)
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.tables.keys().chain(self.views.keys()).map(String::as_str)
    }
}
