//! Classifies a statement by how it can affect the hot keys of one table.

use crate::parts::shape::{Operation, Shape, identifier, literal};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use shardlab_sql::catalog::{Column, ForeignKeyConstraint, Table};
use shardlab_sql::parse::statement::ReferentialAction;
use shardlab_sql::value::cast;
use shardlab_sql::{Dialect, Reply, Value};

/// How to run a statement.
pub(super) enum Route {
    Direct,
    /// Runs this instead.
    Merge(String),
    /// Runs this instead, and then the original if the side table lacks the row.
    Redirect(String),
    /// Runs the original and then this, in one transaction.
    DualWrite(String),
    Refuse(String),
}

/// A table with the side table that holds its sub-keys or copies.
#[derive(Clone, Debug)]
pub(super) struct TablePair {
    pub base: Rc<Table>,
    pub side: Rc<Table>,
}

impl TablePair {
    /// The base table, side table and key column, quoted for SQL.
    pub(super) fn names(&self) -> [String; 3] {
        [&self.base.name, &self.side.name, &key_column(&self.base).name].map(|it| identifier(it))
    }

    /// Selects one key, or all.
    pub(super) fn filter(&self, key: Option<&Value>) -> String {
        let column = identifier(&key_column(&self.base).name);
        key.map_or("true".into(), |key| format!("{column} = {}", literal(key)))
    }
}

/// A query or DML statement that mentions the table.
pub(super) struct Access<'a> {
    pub sql: &'a str,
    /// Set if the table is the statement's target or only source.
    pub shape: Option<Shape>,
    /// Set if the statement touches no other key of the table.
    pub key: Option<Value>,
    mentions: usize,
}

impl<'a> Access<'a> {
    pub(super) fn of(sql: &'a str, table: &Table) -> Option<Self> {
        let verb = words(sql).next()?.to_ascii_lowercase();
        let mentions = words(sql).filter(|it| it.eq_ignore_ascii_case(&table.name)).count();
        if mentions == 0 || !matches!(&*verb, "select" | "with" | "insert" | "update" | "delete") {
            return None;
        }
        let shape = Shape::of_table(sql, &table.name);
        let key = shape.as_ref().filter(|_| mentions == 1).and_then(|it| shard_key(it, table));
        Some(Self { sql, shape, key, mentions })
    }

    pub(super) fn operation(&self) -> Option<&Operation> {
        self.shape.as_ref().map(|it| &it.operation)
    }

    pub(super) fn is_write(&self) -> bool {
        self.shape.as_ref().is_some_and(Shape::is_write)
    }

    /// The operation, if its WHERE is the key alone.
    pub(super) fn point_operation(&self) -> Option<&Operation> {
        let shape = self.shape.as_ref().filter(|it| it.is_point && it.equalities.len() == 1)?;
        self.key.as_ref().map(|_| &shape.operation)
    }

    /// The column and amount of a point increment of one column.
    pub(super) fn increment(&self) -> Option<&(String, i64)> {
        let Operation::Increment(amounts) = self.point_operation()? else { return None };
        amounts.first().filter(|_| amounts.len() == 1)
    }

    pub(super) fn is_point_read(&self) -> bool {
        matches!(self.point_operation(), Some(Operation::Select(_)))
    }

    /// Whether this INSERT neither reads nor updates existing rows.
    pub(super) fn only_inserts(&self) -> bool {
        self.operation() == Some(&Operation::Insert)
            && self.mentions == 1
            && !self.has_word("update")
    }

    pub(super) fn assigns_key(&self, table: &Table) -> bool {
        let key = &key_column(table).name;
        match self.operation() {
            Some(Operation::Update(columns)) => columns.contains(key),
            Some(Operation::Increment(amounts)) => amounts.iter().any(|it| it.0 == *key),
            _ => false,
        }
    }

    pub(super) fn has_word(&self, word: &str) -> bool {
        words(self.sql).flat_map(|it| it.split('.')).any(|it| it.eq_ignore_ascii_case(word))
    }
}

/// The keywords and qualified names outside string literals.
pub(super) fn words(sql: &str) -> impl Iterator<Item = &str> {
    let is_separator = |it: char| !it.is_alphanumeric() && !matches!(it, '_' | '.');
    sql.split('\'')
        .step_by(2)
        .flat_map(move |it| it.split(is_separator))
        .filter(|it| !it.is_empty())
}

pub(super) fn key_column(table: &Table) -> &Column {
    &table.columns[table.sharding.columns[0]]
}

pub(super) fn to_key(value: &Value, table: &Table) -> Option<Value> {
    cast(value, key_column(table).data_type, Dialect::Postgres).ok()
}

/// The value to which the statement fixes the first column of the shard key.
pub(crate) fn shard_key(shape: &Shape, table: &Table) -> Option<Value> {
    match shape.equalities.get(&key_column(table).name)? {
        text @ Value::Text(_) => to_key(text, table),
        value => Some(value.clone()),
    }
}

pub(super) fn cascades(key: &ForeignKeyConstraint) -> bool {
    [key.on_delete, key.on_update]
        .iter()
        .any(|it| !matches!(it, ReferentialAction::NoAction | ReferentialAction::Restrict))
}

/// The number of rows that a statement returned or wrote.
pub(super) fn row_count(reply: &Reply) -> i64 {
    let tagged = reply.command_tag.rsplit(' ').next().and_then(|it| it.parse().ok());
    tagged.unwrap_or(reply.rows.len() as i64)
}
