//! Classifies a statement by how it can affect the hot keys of one table.
//!
//! The data of a hot key lies partly in a *side table*, as the *sub-keys* of a salted counter or as
//! a copy of the row. Before a statement runs, the part must therefore know which keys it can
//! touch, and how. An `Access` answers that. For example, `update posts set likes = likes + 1 where
//! id = 7` is an increment of the key 7 alone. In contrast, `delete from posts where likes = 0` has
//! no single key, and must be assumed to touch every hot one.
//!
//! An `Access` is built from two summaries of the statement. The `Shape` describes a simple
//! statement by its operation and its `column = constant` conditions. The `Usage` tells for any
//! statement how often it mentions the table, and whether it writes to it. `salt` and `copy` turn
//! an `Access` into a `Route`, which the router carries out.

use crate::Sql;
use crate::keyed::compared_value;
use crate::shape::{ColumnIncrement, Operation, Shape, identifier, literal};
use crate::usage::Usage;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql::catalog::{Catalog, Column, ForeignKeyConstraint, Table};
use shardlab_sql::parse::ast::TableRefKind;
use shardlab_sql::parse::scanner::scan;
use shardlab_sql::parse::statement::{ReferentialAction, Statement};
use shardlab_sql::parse::{Node, walk};
use shardlab_sql::value::{RoundingMode, cast};
use shardlab_sql::{Dialect, Reply, Value};

/// The way to run an intercepted statement.
pub(super) enum Route {
    /// Runs the statement unchanged.
    Direct,
    /// Runs this rewritten statement instead, which reads the counter with its sub-keys.
    Merge(String),
    /// Runs this statement on the side table instead, and then the original if it finds no row.
    Redirect(String),
    /// Runs the original and then this write to the side table, in one transaction.
    DualWrite(String),
    /// Fails with this message, because the statement could not be run correctly.
    Refuse(String),
}

/// A table with the side table that holds its sub-keys or copies.
#[derive(Clone, Debug)]
pub(super) struct TablePair {
    pub base: Rc<Table>,
    pub side: Rc<Table>,
}

/// The names of a `TablePair`, quoted for SQL.
pub(super) struct SqlNames {
    pub base: String,
    pub side: String,
    /// The key column, which has the same name in both tables.
    pub key_name: String,
}

impl TablePair {
    pub(super) fn names(&self) -> SqlNames {
        SqlNames {
            base: identifier(&self.base.name),
            side: identifier(&self.side.name),
            key_name: identifier(&key_column(&self.base).name),
        }
    }

    /// The SQL condition that selects `key` in either table, or all rows for `None`.
    pub(super) fn filter(&self, key: Option<&Value>) -> String {
        let column = identifier(&key_column(&self.base).name);
        key.map_or("true".into(), |key| format!("{column} = {}", literal(key)))
    }
}

/// A statement that reads or writes the table.
pub(super) struct Access<'a> {
    pub sql: &'a Sql,
    pub usage: Usage<'a>,
    /// Set if the statement touches no other key of the table.
    pub key: Option<Value>,
    statement: &'a Statement,
    /// Set if the table is the statement's target or only source.
    shape: Option<&'a Shape>,
}

impl<'a> Access<'a> {
    /// Returns `None` if the statement is invalid or does not use the table.
    pub(super) fn of(sql: &'a Sql, table: &Table, catalog: &'a Catalog) -> Option<Self> {
        let statement = sql.statement()?;
        let usage = Usage::of(statement, &table.name, catalog);
        let shape = sql.shape_on(&table.name);
        // An upsert may meet a row that has another key, through any other unique index.
        let is_upsert = usage.inserts && (usage.updates || usage.deletes);
        let is_confined = usage.mentions == 1 && !is_upsert;
        let key = match shape {
            Some(shape) if is_confined => shard_key(shape, table),
            _ => None,
        };
        (usage.mentions > 0).then_some(Self { sql, usage, key, statement, shape })
    }

    pub(super) fn is_write(&self) -> bool {
        self.usage.writes()
    }

    /// Whether the row count in the reply covers all that the statement does.
    pub(super) fn reports_all_effects(&self) -> bool {
        let is_truncate = matches!(self.statement, Statement::Truncate(_));
        self.shape.is_some() && self.statement.ctes().is_empty() && !is_truncate
    }

    /// Whether the statement still works if a CTE in front of it replaces the table.
    pub(super) fn can_read_from_cte(&self) -> bool {
        use Statement::{Delete, Insert, Query, Update};
        let Usage { takes_locks, defeats_shadowing, .. } = self.usage;
        let accepts_with = matches!(self.statement, Query(_) | Insert(_) | Update(_) | Delete(_));
        accepts_with && !self.is_write() && !takes_locks && !defeats_shadowing
    }

    /// The statement's text, reading `posts` wherever it read `public.posts`. A CTE can replace the
    /// table only under its bare name, because a name with a schema never denotes a CTE.
    pub(super) fn sql_without_schema(&self, table: &Table) -> String {
        let mut name_offsets = Vec::new();
        walk(Node::Statement(self.statement), &mut |node| {
            if let Node::Source(source) = node
                && let TableRefKind::Named(name) = &source.kind
                && name.text == table.name
            {
                name_offsets.push(name.span.start as usize);
            }
        });
        let text: &str = self.sql;
        let tokens = Vec::from_iter(scan(text));
        let mut rewritten = String::from(text);
        // Editing from the end keeps the earlier offsets valid.
        for window in tokens.windows(3).rev() {
            if let [schema, dot, name] = window
                && dot.is(".")
                && name_offsets.contains(&name.start)
            {
                // The space keeps the words of `from"public".posts` apart.
                rewritten.replace_range(schema.start..name.start, " ");
            }
        }
        rewritten
    }

    /// The operation, if its WHERE is the key alone.
    pub(super) fn point_operation(&self) -> Option<&Operation> {
        let shape = self.shape.filter(|shape| shape.is_point && shape.equalities.len() == 1)?;
        self.key.is_some().then_some(&shape.operation)
    }

    /// The column and amount of a point increment of one column.
    pub(super) fn increment(&self) -> Option<&ColumnIncrement> {
        let Operation::Increment(amounts) = self.point_operation()? else { return None };
        amounts.first().filter(|_| amounts.len() == 1)
    }

    pub(super) fn is_point_read(&self) -> bool {
        matches!(self.point_operation(), Some(Operation::Select(_)))
    }

    /// Whether this INSERT neither reads nor updates existing rows.
    pub(super) fn only_inserts(&self) -> bool {
        let Usage { inserts, updates, deletes, mentions, .. } = self.usage;
        inserts && !updates && !deletes && mentions == 1
    }

    pub(super) fn assigns_key(&self, table: &Table) -> bool {
        self.usage.assigns(&key_column(table).name)
    }
}

/// The first column of the table's shard key. Panics if the table has no shard key.
pub(super) fn key_column(table: &Table) -> &Column {
    &table.columns[table.sharding.columns[0]]
}

/// Removes a decimal's trailing zeros, so that `1.00` is reported as `1`.
pub(super) fn trim_scale(value: &Value) -> Value {
    let Value::Numeric(number) = value else { return value.clone() };
    let trimmed = number.rounded(number.min_scale() as i64, RoundingMode::Nearest);
    trimmed.map_or_else(|_| value.clone(), Value::Numeric)
}

/// Casts a value to the type of the table's key column.
pub(super) fn to_key(value: &Value, table: &Table) -> Option<Value> {
    cast(value, key_column(table).data_type, Dialect::Postgres).ok()
}

/// The value to which the statement fixes the first column of the shard key.
///
/// Different literals can select the same row, as `1`, `1.0` and `'1'` do, and must count as one
/// key. A literal is therefore cast to the column's type, unless that would change its value. For
/// example, `1.5` stays as it is for an integer column, because it selects neither row 1 nor row 2.
pub fn shard_key(shape: &Shape, table: &Table) -> Option<Value> {
    match shape.equalities.get(&key_column(table).name)? {
        quoted @ Value::Text(text) => {
            let exact = compared_value(text, key_column(table).data_type)?;
            let lossless_cast = to_key(quoted, table).filter(|key| *key == exact);
            Some(lossless_cast.unwrap_or(exact))
        }
        number @ Value::Numeric(_) => {
            let lossless_cast = to_key(&trim_scale(number), table).filter(|key| key == number);
            Some(lossless_cast.unwrap_or_else(|| number.clone()))
        }
        value => Some(value.clone()),
    }
}

/// Whether the foreign key changes the referencing rows when their parent is deleted or updated.
pub(super) fn cascades(key: &ForeignKeyConstraint) -> bool {
    [key.on_delete, key.on_update]
        .iter()
        .any(|action| !matches!(action, ReferentialAction::NoAction | ReferentialAction::Restrict))
}

/// The number of rows that a statement returned or wrote.
pub(crate) fn row_count(reply: &Reply) -> i64 {
    // A command tag such as `UPDATE 3` ends in the count.
    let tagged = reply.command_tag.rsplit(' ').next().and_then(|count| count.parse().ok());
    tagged.unwrap_or(reply.rows.len() as i64)
}
