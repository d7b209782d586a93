//! Builds one `INSERT … SELECT`, whose values are expressions of the row number `i`.
//!
//! Most columns take their expressions from `plausible`. A foreign key is harder, because it must
//! name a parent row that exists. If the parent's keys are consecutive integers, arithmetic is
//! enough: with customers 1 to 100, `customer_id` becomes `uniform(i + 2000, 1, 100)`. Otherwise
//! the statement numbers the parent's rows and joins one of them:
//!
//! ```text
//! insert into orders (id, customer_id) select i, p1.k0 from generate_series(1, 300) i
//!   join (select id k0, row_number() over (order by id) n from customers) p1
//!   on p1.n = uniform(i + 2000, 1, 100)
//! ```

use super::{Batch, CHILD_ROWS, Filler, constrained, is_one_to_one, plausible};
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

/// The ways to build a statement, in the order in which they are tried. Each includes the previous
/// ones.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Strictness {
    /// Chooses values by the names and types of the columns alone.
    Plain,
    /// Replaces the values that fail a CHECK constraint.
    FollowChecks,
    /// Bypasses the sequences of identity columns, which may lag behind the existing IDs.
    ExplicitIds,
}

/// A statement under construction.
pub(super) struct Insert<'t> {
    table: &'t Table,
    /// The SQL expressions chosen so far, by column position. Other columns get their defaults.
    values: BTreeMap<usize, String>,
    /// JOIN clauses that supply the keys of parent rows.
    joins: Vec<String>,
    /// A foreign key overlaps another, so a join may compare each new row with every parent row.
    has_quadratic_join: bool,
}

impl<'t> Insert<'t> {
    /// A batch that adds `rows` rows to `table`, or the reason why a foreign key cannot be satisfied.
    pub(super) fn build(
        filler: &mut Filler<'_>,
        table: &'t Table,
        rows: i64,
        strictness: Strictness,
    ) -> Result<Batch, String> {
        let mut insert =
            Self { table, values: BTreeMap::new(), joins: Vec::new(), has_quadratic_join: false };
        let (mut keys, keys_without_parents): (Vec<_>, Vec<_>) =
            table.foreign_keys.iter().partition(|key| filler.count(&key.referenced_table) > 0);
        // A composite key often implies the narrower keys that it overlaps.
        keys.sort_by_key(|key| Reverse(key.columns.len()));
        for key in keys {
            insert.reference_parent(filler, key);
        }
        let rows = if insert.has_quadratic_join { rows.min(CHILD_ROWS) } else { rows };
        let last = last_row_number(filler, table);
        let numbers = last.saturating_add(1)..=last.saturating_add(rows);
        insert.generate_values(filler, strictness, &numbers);
        for key in keys_without_parents {
            insert.reference_nothing(key)?;
        }
        let sql = insert.render(&numbers);
        Ok(Batch { table: table.name.clone(), sql, numbers, values: insert.values })
    }

    /// Chooses expressions for the columns that neither a foreign key nor the engine fills.
    fn generate_values(
        &mut self,
        filler: &mut Filler<'_>,
        strictness: Strictness,
        numbers: &RangeInclusive<i64>,
    ) {
        let table = self.table;
        for (position, column) in table.columns.iter().enumerate() {
            let uses_sequence =
                column.has_volatile_default && strictness != Strictness::ExplicitIds;
            if uses_sequence || column.generated.is_some() || is_foreign_key(table, position) {
                continue;
            }
            let value = if is_distinct(table, position) {
                plausible::distinct(table, position)
            } else if strictness == Strictness::Plain {
                plausible::value(table, position)
            } else {
                constrained::value(filler, table, position, numbers)
            };
            self.values.insert(position, value);
        }
    }

    /// Satisfies a key whose parent table has rows.
    fn reference_parent(&mut self, filler: &mut Filler<'_>, key: &ForeignKeyConstraint) {
        let parent = Rc::clone(&filler.copy.gateway().catalog().tables[&key.referenced_table]);
        let targets: Vec<_> =
            key.referenced_columns.iter().map(|target| &parent.columns[*target]).collect();
        let table = self.table;
        let count = filler.count(&parent.name);
        let position = key.columns.last().copied().unwrap_or(0);
        // SQL that picks a parent, if the parents are numbered from `first`.
        let pick = |first: i64| {
            if is_one_to_one(table, key) {
                format!("{first} + (i - 1) % {count}")
            } else {
                plausible::uniform(position, first, first + (count - 1))
            }
        };
        if let [target] = targets[..]
            && !self.values.contains_key(&position)
            // A key that is a foreign key itself may hold another table's identity values.
            && !is_foreign_key(&parent, key.referenced_columns[0])
            && let Some(first) = dense_range_start(filler, &parent, target)
        {
            self.values.insert(position, pick(first));
        } else {
            self.join_parent(key, &targets, &pick(1));
        }
    }

    /// Joins the `pick`-th parent row among those that agree with the columns assigned so far.
    ///
    /// The subquery calls the referenced columns `k0`, `k1` and so on, the number of a row `n`, and
    /// the number of rows that agree `c`. The names are short because a link must hold the script.
    fn join_parent(&mut self, key: &ForeignKeyConstraint, targets: &[&Column], pick: &str) {
        let alias = format!("p{}", self.joins.len() + 1);
        let names: Vec<_> = targets.iter().map(|target| quote_identifier(&target.name)).collect();
        let (mut outputs, mut conditions) = (String::new(), String::new());
        // The referenced columns whose values an overlapping foreign key has already decided.
        let mut decided = Vec::new();
        for (index, (position, name)) in key.columns.iter().zip(&names).enumerate() {
            outputs += &format!("{name} k{index}, ");
            if let Some(value) = self.values.get(position) {
                decided.push(name.as_str());
                conditions += &format!(" and {alias}.k{index} = {value}");
            } else {
                self.values.insert(*position, format!("{alias}.k{index}"));
            }
        }
        let mut window = format!("order by {}", names.join(", "));
        let mut rank = String::from(pick);
        if !decided.is_empty() {
            self.has_quadratic_join = true;
            let partition = format!("partition by {}", decided.join(", "));
            outputs += &format!("count(*) over ({partition}) c, ");
            window = format!("{partition} {window}");
            rank = format!("1 + ({pick}) % {alias}.c");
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
        let nullable = key.columns.iter().rfind(|position| !table.columns[**position].not_null);
        if let Some(&nullable) = nullable {
            // One NULL exempts the row from the foreign key, whatever its other columns hold.
            for &position in &key.columns {
                self.value_or_distinct(position);
            }
            self.values.insert(nullable, "null".into());
        } else if key.referenced_table == table.name {
            for (&position, &target) in key.columns.iter().zip(&key.referenced_columns) {
                let own_key = self.value_or_distinct(target).into();
                self.values.insert(position, own_key);
            }
        } else {
            let parent = &key.referenced_table;
            return Err(format!("a NOT NULL foreign key needs a row in {parent}, which is empty"));
        }
        Ok(())
    }

    /// The expression of a column. A column that has none yet is given distinct values.
    fn value_or_distinct(&mut self, position: usize) -> &str {
        self.values.entry(position).or_insert_with(|| plausible::distinct(self.table, position))
    }

    fn render(&self, numbers: &RangeInclusive<i64>) -> String {
        let columns = &self.table.columns;
        let names: Vec<_> = columns.iter().map(|column| column.name.as_str()).collect();
        let assigned = self.values.keys().copied().collect();
        let mut head = InsertHead::listing(&self.table.name, &names, assigned);
        if self.values.keys().any(|position| columns[*position].identity.is_some()) {
            head.override_identities();
        }
        head.series(numbers, |position| self.values[&position].clone()) + &self.joins.concat()
    }
}

fn is_foreign_key(table: &Table, position: usize) -> bool {
    table.foreign_keys.iter().any(|key| key.columns.contains(&position))
}

/// Whether the column gets a different value in each row. One such column makes a key unique, and
/// the last one that can vary freely is chosen.
fn is_distinct(table: &Table, position: usize) -> bool {
    let can_vary = |column: &usize| {
        !is_foreign_key(table, *column) && table.columns[*column].data_type != Type::Boolean
    };
    let mut unique = table.indexes.iter().filter(|index| index.unique);
    table.columns[position].name == "id"
        || unique.any(|index| index.columns.iter().copied().rfind(can_vary) == Some(position))
}

/// New rows are numbered above the row count and above every numeric key.
fn last_row_number(filler: &mut Filler<'_>, table: &Table) -> i64 {
    let mut last = filler.count(&table.name);
    for (position, column) in table.columns.iter().enumerate() {
        if column.data_type.is_number() && is_distinct(table, position) {
            let largest = format!("max({})::bigint", quote_identifier(&column.name));
            last = last.max(filler.aggregate(&table.name, &largest).unwrap_or(0));
        }
    }
    last
}

/// The smallest value of a unique column, if its values are consecutive integers. Identity values
/// depend on the gateway, so those of the copy prove nothing.
fn dense_range_start(filler: &mut Filler<'_>, table: &Table, column: &Column) -> Option<i64> {
    let name = quote_identifier(&column.name);
    let [min, max, count] = ["min", "max", "count"]
        .map(|function| filler.aggregate(&table.name, &format!("{function}({name})")));
    let (min, max, count) = (min?, max?, count?);
    let has_gaps = max.checked_sub(min)? != count - 1;
    let has_nulls = count != filler.count(&table.name);
    (!has_gaps && !has_nulls && !column.has_volatile_default).then_some(min)
}
