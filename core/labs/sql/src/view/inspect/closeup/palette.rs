//! Gives related rows the same color, wherever they are.
//!
//! A row's color follows its value in one *color column*. If `orders.customer` refers to
//! `customers.id`, both are color columns, so Ann and her orders look alike. A row in a message may
//! lack that column, as `(name, sum)` does. Such a row is compared with a sample of the stored rows,
//! and takes a color only if all those that match agree on it.
//!
//! The people of the course keep their colors from lesson to lesson, whichever rows are present.

use super::grid::format_cell;
use super::lineage::identifying_columns;
use super::options::{Options, ROW_LIMIT};
use super::stored::MAX_TABLES;
use super::{ClusterState, ColumnLabel, GridRow, MAX_SHARDS};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql::Value;
use shardlab_sql::catalog::{Catalog, Table};
use shardlab_sql::shard::row_id;
use shardlab_sql::value::Row;

/// The names that have a color of their own, by palette index.
const PEOPLE: [&[&str]; 9] = [
    &["ann"],
    &["ben", "bob"],
    &["cyd"],
    &["dan"],
    &["eve"],
    &["fay"],
    &["gus"],
    &["hal"],
    &["ivy"],
];

/// The first rows of a table on each shard.
struct Sample {
    table: Rc<Table>,
    rows: Vec<Row>,
    color_column: Option<usize>,
}

/// Finds the color and the name of any row.
pub(super) struct Palette {
    samples: Vec<Sample>,
    /// The palette indexes of the sampled values of the color columns.
    colors: BTreeMap<Value, usize>,
}

impl Palette {
    pub(super) fn new(state: &ClusterState<'_>, catalog: &Catalog, options: &Options<'_>) -> Self {
        let mut tables = options.tables(catalog);
        tables.truncate(MAX_TABLES);
        let mut palette = Self { samples: Vec::new(), colors: BTreeMap::new() };
        for table in &tables {
            let rows = sample_rows(state, table);
            let color_column = color_column(table, &tables, options);
            let table = Rc::clone(&catalog.tables[&table.name]);
            palette.samples.push(Sample { table, rows, color_column });
        }
        palette.assign_colors();
        palette
    }

    /// People choose first, and then integers. The other values take the free colors, oldest first,
    /// so that inserting one of them recolors nothing. A new person or integer may displace them.
    fn assign_colors(&mut self) {
        let (mut integers, mut others) = (Vec::new(), Vec::new());
        for Sample { table, rows, color_column } in &self.samples {
            let Some(column) = *color_column else { continue };
            // An ID that identifies a person's row stands for that person.
            let is_identifier = identifying_columns(table) == [column];
            let name_column = table.column_position("name").filter(|_| is_identifier);
            for row in rows {
                let Some(value) = row.get(column) else { continue };
                let own_color = person_value_color(value)
                    .or_else(|| person_value_color(row.get(name_column?)?));
                match own_color.filter(|color| !self.colors.values().any(|used| used == color)) {
                    Some(color) => _ = self.colors.entry(value.clone()).or_insert(color),
                    None if matches!(value, Value::Null) => {}
                    None if matches!(value, Value::Integer(_)) => integers.push(value),
                    None => others.push(value),
                }
            }
        }
        let mut taken: Vec<usize> = self.colors.values().copied().collect();
        let people = taken.len();
        for value in integers.into_iter().filter(|value| !self.colors.contains_key(*value)) {
            match self.color(value).filter(|color| !taken[..people].contains(color)) {
                Some(color) => taken.push(color),
                None => others.push(value),
            }
        }
        let mut free = (0..usize::MAX).filter(|color| !taken.contains(color));
        for value in others {
            self.colors.entry(value.clone()).or_insert_with(|| free.next().unwrap_or_default());
        }
    }

    /// A row without cells that has the color and the names of `values`.
    pub(super) fn identify(&self, columns: &[ColumnLabel], values: &[Value]) -> GridRow {
        let mut row = GridRow::default();
        for sample in &self.samples {
            let known = sample.known_values(columns, values);
            if known.is_empty() {
                continue;
            }
            let color =
                sample.color_column.and_then(|column| self.color(sample.infer(&known, column)?));
            row.color = row.color.or(color);
            let key_columns = identifying_columns(&sample.table).iter();
            let key: Option<Vec<_>> =
                key_columns.map(|column| sample.infer(&known, *column).map(format_cell)).collect();
            row.names.extend(key.map(|key| format!("{} {}", sample.table.name, key.join(" "))));
        }
        row
    }

    /// An integer determines its color by itself, so that it has one even outside the sample. IDs
    /// usually start at 1, which therefore gets the first color.
    fn color(&self, value: &Value) -> Option<usize> {
        self.colors.get(value).copied().or_else(|| match value {
            Value::Integer(number) => Some(usize::from(number.wrapping_sub(1) as u16)),
            _ => person_value_color(value),
        })
    }

    /// The colors of texts such as `Ann`, and of color values such as `customer 1`.
    pub(super) fn name_colors(&self) -> BTreeMap<String, usize> {
        let mut uses = BTreeMap::<String, Vec<usize>>::new();
        for Sample { table, rows, color_column } in &self.samples {
            let Some(column) = *color_column else { continue };
            for row in rows {
                let Some(value) = row.get(column) else { continue };
                let texts = row.iter().filter(|cell| matches!(cell, Value::Text(_)));
                let labelled = format!("{} {}", table.columns[column].name, format_cell(value));
                for name in texts.map(format_cell).chain([labelled]) {
                    uses.entry(name).or_default().extend(self.color(value));
                }
            }
        }
        uses.into_iter()
            .filter_map(|(name, colors)| Some((name, unanimous(colors.into_iter())?)))
            .collect()
    }
}

fn person_value_color(value: &Value) -> Option<usize> {
    let Value::Text(text) = value else { return None };
    person_color(text)
}

/// The palette index of a name such as `Ann`, or of an address such as `ann@home`.
#[must_use]
pub fn person_color(text: &str) -> Option<usize> {
    let name = text.split('@').next()?;
    PEOPLE.iter().position(|names| names.iter().any(|known| known.eq_ignore_ascii_case(name)))
}

/// Some values of a stored row, by their positions in its table.
type KnownValues<'v> = BTreeMap<usize, &'v Value>;

impl Sample {
    /// The cells of a row that may come from this sample's table. A column without a table, as in a
    /// result, is matched by its name alone.
    fn known_values<'v>(&self, columns: &[ColumnLabel], values: &'v [Value]) -> KnownValues<'v> {
        let position = |column: &ColumnLabel| {
            let may_be_own = column.table.as_ref().is_none_or(|table| *table == self.table.name);
            self.table.column_position(&column.name).filter(|_| may_be_own && !column.is_hidden)
        };
        columns
            .iter()
            .zip(values)
            .filter_map(|(column, value)| Some((position(column)?, value)))
            .collect()
    }

    /// The value of `column`, if it is known or is the same in all rows that have the known values.
    fn infer<'v>(&'v self, known: &KnownValues<'v>, column: usize) -> Option<&'v Value> {
        let is_match =
            |row: &&Row| known.iter().all(|(position, value)| row.get(*position) == Some(*value));
        let candidates = self.rows.iter().filter(is_match).filter_map(|row| row.get(column));
        known.get(&column).copied().or_else(|| unanimous(candidates))
    }
}

/// The value that all items share; `None` if they differ or there are none.
fn unanimous<T: PartialEq>(mut items: impl Iterator<Item = T>) -> Option<T> {
    let first = items.next()?;
    items.all(|item| item == first).then_some(first)
}

fn sample_rows(state: &ClusterState<'_>, table: &Table) -> Vec<Row> {
    let shards = state.shard_ids().take(MAX_SHARDS);
    let partitions = shards.filter_map(|shard| state.shard(shard)?.partition(&table.name));
    let sampled = partitions.flat_map(|partition| partition.rows().take(ROW_LIMIT));
    let mut rows: Vec<Row> = sampled.map(alloc::borrow::Cow::into_owned).collect();
    rows.sort_by_key(row_id);
    rows
}

/// The author's choice, or else the link to the oldest referenced table, or else the first column.
/// The shard key is not used, because rows must keep their colors when it changes.
fn color_column(table: &Table, tables: &[&Table], options: &Options<'_>) -> Option<usize> {
    if !options.chosen.color_columns.is_empty() {
        let mut chosen =
            options.chosen.color_columns.iter().filter_map(|name| name.split_once('.'));
        let (_, column) = chosen.find(|(owner, _)| *owner == table.name)?;
        return table.column_position(column);
    }
    let is_referenced =
        |parent: &&Table| tables.iter().any(|child| referencing_column(child, parent).is_some());
    match tables.iter().copied().find(is_referenced) {
        Some(parent) if parent.name != table.name => referencing_column(table, parent),
        _ => identifying_columns(table).first().copied().filter(|_| !table.columns.is_empty()),
    }
}

/// A declared foreign key, or a column such as `customer` or `customer_id` for `customers`.
fn referencing_column(child: &Table, parent: &Table) -> Option<usize> {
    if child.name == parent.name {
        return None;
    }
    if let Some(key) = child.foreign_keys.iter().find(|key| key.referenced_table == parent.name) {
        return key.columns.first().copied();
    }
    let singular = parent.name.trim_suffix('s');
    child.columns.iter().position(|column| column.name.trim_end_matches("_id") == singular)
}
