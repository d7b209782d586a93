//! Groups the statements in a cell of the heat map by the shard key that they name.
//!
//! A busy shard may have one hot key or many ordinary ones, and the remedies differ. This module
//! therefore parses the cell's sampled statements. For example, if `posts` is sharded by `id`, both
//! `select * from posts where id = 7` and `update posts set likes = likes + 1 where id = 7` count
//! for `posts.id = 7`, as a point read and an increment. From these kinds of statements, `cures`
//! decides what would help.

use super::series::Sample;
use crate::parts::hot::shard_key;
use crate::parts::shape::{Operation, Shape, literal};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Reverse;
use serde::Serialize;
use shardlab_sql::Dialect;
use shardlab_sql::catalog::Catalog;

/// A cell lists this many keys, each with up to `MAX_STATEMENTS` statements.
const MAX_KEYS: usize = 3;
const MAX_STATEMENTS: usize = 3;
const NO_KEY_LABEL: &str = "No single key";

/// A value of the first column of a table's shard key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(super) struct Key {
    pub table: String,
    pub column: String,
    /// The value without quotes, for scenario commands.
    pub text: String,
    /// The value as SQL.
    pub literal: String,
}

impl Key {
    /// A quoted value such as `Ann` speaks for itself, but a number needs its column, as in `id 1`.
    fn short_label(&self) -> String {
        let is_quoted = self.literal != self.text;
        if is_quoted { self.text.clone() } else { format!("{} {}", self.column, self.text) }
    }
}

/// The text of a statement, and how often a sample contains it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct StatementCount {
    pub sql: String,
    pub count: u64,
}

/// The sampled statements of a cell that name one key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct KeyLoad {
    pub count: u64,
    /// The most frequent statements.
    pub statements: Vec<StatementCount>,
    /// `None` for the statements that name no single key.
    pub(super) key: Option<Key>,
    /// SELECTs whose only condition is the key.
    pub(super) point_reads: u64,
    /// UPDATEs whose only condition is the key, and which only add to one column.
    pub(super) increments: u64,
    /// Statements inside transaction blocks.
    pub(super) in_blocks: u64,
    /// The column that the last increment changed.
    pub(super) counter: Option<String>,
}

impl KeyLoad {
    #[must_use]
    pub fn label(&self) -> String {
        self.key.as_ref().map_or(NO_KEY_LABEL.into(), |key| {
            format!("{}.{} = {}", key.table, key.column, key.literal)
        })
    }

    fn add(&mut self, sample: &Sample, shape: Option<Shape>) {
        self.count += 1;
        self.in_blocks += u64::from(sample.in_block);
        match self.statements.iter_mut().find(|statement| *statement.sql == *sample.sql) {
            Some(statement) => statement.count += 1,
            None => {
                self.statements.push(StatementCount { sql: String::from(&*sample.sql), count: 1 });
            }
        }
        let by_key_alone = shape.filter(|shape| shape.is_point && shape.equalities.len() == 1);
        match by_key_alone.map(|shape| shape.operation) {
            Some(Operation::Select(_)) => self.point_reads += 1,
            Some(Operation::Increment(mut amounts)) if amounts.len() == 1 => {
                self.increments += 1;
                self.counter = amounts.pop().map(|increment| increment.column);
            }
            _ => {}
        }
    }
}

fn key_of(shape: &Shape, catalog: &Catalog) -> Option<Key> {
    let table = catalog.tables.get(&shape.table.text)?;
    let value = shard_key(shape, table)?;
    Some(Key {
        table: table.name.clone(),
        column: table.format_column_names(table.sharding.columns.get(..1)?),
        text: value.to_text(Dialect::Postgres),
        literal: literal(&value),
    })
}

/// The number of samples that name each key, by the key's short label.
pub(super) fn count_by_key(samples: &[Sample], catalog: &Catalog) -> BTreeMap<String, u64> {
    let mut counts = BTreeMap::<String, u64>::new();
    for sample in samples {
        let key = Shape::of(&sample.sql).and_then(|shape| key_of(&shape, catalog));
        let label = key.as_ref().map_or_else(|| NO_KEY_LABEL.into(), Key::short_label);
        *counts.entry(label).or_default() += 1;
    }
    counts
}

/// The keys with the most statements, busiest first.
pub(super) fn busiest_keys(samples: &[Sample], catalog: &Catalog) -> Vec<KeyLoad> {
    let mut loads = BTreeMap::<Option<Key>, KeyLoad>::new();
    for sample in samples {
        let shape = Shape::of(&sample.sql);
        let key = shape.as_ref().and_then(|shape| key_of(shape, catalog));
        loads.entry(key).or_default().add(sample, shape);
    }
    let mut loads = Vec::from_iter(loads.into_iter().map(|(key, load)| KeyLoad { key, ..load }));
    loads.sort_by_key(|load| Reverse(load.count));
    loads.truncate(MAX_KEYS);
    for load in &mut loads {
        load.statements.sort_by_key(|statement| Reverse(statement.count));
        load.statements.truncate(MAX_STATEMENTS);
    }
    loads
}
