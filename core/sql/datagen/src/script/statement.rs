//! Builds one `INSERT … SELECT`, whose values are expressions of the row number `i`.

use super::{Filler, constrained, is_one_to_one, plausible};
use crate::InsertHead;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::ops::RangeInclusive;
use shardlab_sql::catalog::{Column, ForeignKeyConstraint, Table};
use shardlab_sql::quote_identifier;
use shardlab_sql::value::Type;

/// The fallbacks after a constraint violation. Each includes the previous one.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Strictness {
    Plain,
    /// Replaces the values that fail a CHECK constraint.
    FollowChecks,
    /// Bypasses the sequences of identity columns.
    ExplicitIds,
}

pub(super) struct Insert<'t> {
    table: &'t Table,
    /// By column position.
    values: BTreeMap<usize, String>,
    joins: Vec<String>,
}

impl<'t> Insert<'t> {
    pub(super) fn build(
        filler: &mut Filler,
        table: &'t Table,
        rows: i64,
        strictness: Strictness,
    ) -> Result<String, String> {
        let mut insert = Self { table, values: BTreeMap::new(), joins: Vec::new() };
        let (mut keys, parentless): (Vec<_>, Vec<_>) =
            table.foreign_keys.iter().partition(|it| filler.count(&it.referenced_table) > 0);
        // A composite key often implies the narrower keys that it overlaps.
        keys.sort_by_key(|it| Reverse(it.columns.len()));
        for key in keys {
            insert.reference_parent(filler, key);
        }
        let last = last_row_number(filler, table);
        let numbers = last.saturating_add(1)..=last.saturating_add(rows);
        insert.generate_values(filler, strictness, &numbers);
        for key in parentless {
            insert.reference_nothing(key)?;
        }
        Ok(insert.render(&numbers))
    }

    fn generate_values(
        &mut self,
        filler: &mut Filler,
        strictness: Strictness,
        numbers: &RangeInclusive<i64>,
    ) {
        let table = self.table;
        for (position, column) in table.columns.iter().enumerate() {
            let uses_sequence = column.is_identity && strictness != Strictness::ExplicitIds;
            if uses_sequence || column.generated.is_some() || is_foreign_key(table, position) {
                continue;
            }
            let value = if is_distinct(table, position) {
                plausible::distinct(table, position)
            } else if strictness == Strictness::Plain {
                plausible::value(table, position)
            } else {
                let preferred = plausible::value(table, position);
                constrained::replacement(filler, table, position, &preferred, numbers)
                    .unwrap_or(preferred)
            };
            self.values.insert(position, value);
        }
    }

    fn reference_parent(&mut self, filler: &mut Filler, key: &ForeignKeyConstraint) {
        let parent = Rc::clone(&filler.copy.gateway().catalog().tables[&key.referenced_table]);
        let targets: Vec<_> =
            key.referenced_columns.iter().map(|it| &parent.columns[*it]).collect();
        let (table, count) = (self.table, filler.count(&parent.name));
        let position = key.columns.last().copied().unwrap_or(0);
        let pick = |first: i64| match is_one_to_one(table, key) {
            true => format!("{first} + (i - 1) % {count}"),
            false => plausible::uniform(position, first, first + (count - 1)),
        };
        if let [target] = targets[..]
            && !self.values.contains_key(&position)
            && let Some(first) = dense_range_start(filler, &parent, target)
        {
            self.values.insert(position, pick(first));
        } else {
            self.join_parent(key, &targets, &pick(1));
        }
    }

    /// Joins the `pick`-th parent row among those that agree with the columns assigned so far.
    fn join_parent(&mut self, key: &ForeignKeyConstraint, targets: &[&Column], pick: &str) {
        let alias = format!("p{}", self.joins.len() + 1);
        let names: Vec<_> = targets.iter().map(|it| quote_identifier(&it.name)).collect();
        let (mut outputs, mut shared, mut conditions) = (String::new(), Vec::new(), String::new());
        for (index, (position, name)) in key.columns.iter().zip(&names).enumerate() {
            outputs += &format!("{name} k{index}, ");
            if let Some(value) = self.values.get(position) {
                shared.push(name.as_str());
                conditions += &format!(" and {alias}.k{index} = {value}");
            } else {
                self.values.insert(*position, format!("{alias}.k{index}"));
            }
        }
        let (mut window, mut rank) = (format!("order by {}", names.join(", ")), String::from(pick));
        if !shared.is_empty() {
            let partition = format!("partition by {}", shared.join(", "));
            outputs += &format!("count(*) over ({partition}) c, ");
            (window, rank) = (format!("{partition} {window}"), format!("1 + ({pick}) % {alias}.c"));
        }
        self.joins.push(format!(
            " join (select {outputs}row_number() over ({window}) n from {}) {alias} \
             on {alias}.n = {rank}{conditions}",
            quote_identifier(&key.referenced_table)
        ));
    }

    /// Satisfies a key whose parent table is empty, with NULL or a reference to the row itself.
    fn reference_nothing(&mut self, key: &ForeignKeyConstraint) -> Result<(), String> {
        let table = self.table;
        let nullable = key.columns.iter().rfind(|it| !table.columns[**it].not_null);
        if nullable.is_none() && key.referenced_table != table.name {
            let parent = &key.referenced_table;
            return Err(format!("a NOT NULL foreign key needs a row in {parent}, which is empty"));
        }
        for (position, target) in key.columns.iter().zip(&key.referenced_columns) {
            let source = if nullable.is_some() { *position } else { *target };
            let value =
                self.values.entry(source).or_insert_with(|| plausible::distinct(table, source));
            let value = if nullable == Some(position) { "null".into() } else { value.clone() };
            self.values.insert(*position, value);
        }
        Ok(())
    }

    fn render(&self, numbers: &RangeInclusive<i64>) -> String {
        let columns = &self.table.columns;
        let names: Vec<_> = columns.iter().map(|column| column.name.as_str()).collect();
        let mut head =
            InsertHead::listing(&self.table.name, &names, self.values.keys().copied().collect());
        if self.values.keys().any(|position| columns[*position].identity.is_some()) {
            head.override_identities();
        }
        head.series(numbers, |position| self.values[&position].clone()) + &self.joins.concat()
    }
}

fn is_foreign_key(table: &Table, position: usize) -> bool {
    table.foreign_keys.iter().any(|it| it.columns.contains(&position))
}

/// Whether the column gets a different value in each row. One such column makes a key unique.
fn is_distinct(table: &Table, position: usize) -> bool {
    let is_free = |it: &&usize| {
        !is_foreign_key(table, **it) && table.columns[**it].data_type != Type::Boolean
    };
    let mut unique = table.indexes.iter().filter(|it| it.unique);
    table.columns[position].name == "id"
        || unique.any(|index| index.columns.iter().rfind(is_free) == Some(&position))
}

/// New rows are numbered above the row count and above every numeric key.
fn last_row_number(filler: &mut Filler, table: &Table) -> i64 {
    let count = filler.count(&table.name);
    let columns = table.columns.iter().enumerate();
    columns
        .filter(|(position, it)| it.data_type.is_number() && is_distinct(table, *position))
        .filter_map(|(_, it)| {
            filler.aggregate(&table.name, &format!("max({})::bigint", quote_identifier(&it.name)))
        })
        .fold(count, i64::max)
}

/// The smallest value of a unique column, if its values are consecutive integers. Identity values
/// depend on the gateway, so those of the copy prove nothing.
fn dense_range_start(filler: &mut Filler, table: &Table, column: &Column) -> Option<i64> {
    let name = quote_identifier(&column.name);
    let [min, max, count] =
        ["min", "max", "count"].map(|it| filler.aggregate(&table.name, &format!("{it}({name})")));
    let is_dense = max?.checked_sub(min?)? == count? - 1 && count? == filler.count(&table.name);
    min.filter(|_| is_dense && !column.is_identity)
}
