//! The SQL that applies a batch of changes to a standby's copy.
//!
//! A standby keeps a *copy* of a source table. Each batch of the source's changes arrives as a
//! `Delta` of deleted and inserted rows, in which an update is one of each. The batch is applied as
//! one DELETE by primary key, followed by one INSERT. For example, an update of order 7 deletes
//! that key and inserts the new row. Deleting first lets two rows exchange their unique values
//! without a conflict. Foreign keys on the copy complicate this in two ways.
//!
//! A foreign key between the copy and another table is refused. Each standby follows its source at
//! its own pace, so that key would compare the states of two different moments. For example, a late
//! delete of a parent could cascade to a child that the source has inserted again since, and no
//! later change would bring the child back.
//!
//! A foreign key from the copy to itself is allowed, because each batch leads from one consistent
//! state to another. However, deleting a row only to insert it again could cascade to its children.
//! Such a copy therefore has its rows overwritten in place, and the real deletions come last. By
//! then no remaining row references a deleted one, so nothing cascades.
//!
//! Overwriting must allow for types with several *spellings* of one value, such as the NUMERIC 1.0
//! and 1.00. A `Delta` holds text, so an update of a key from one spelling to the other looks like
//! the deletion of one key and the insertion of another. The database sees a single key, and the
//! final DELETE would remove the row that was just written. That DELETE therefore excludes the
//! written keys, and the overwrite assigns the key its new spelling.
//!
//! The parent module defines *source*, *batch* and *cursor*, and `delta` explains how a batch
//! becomes deleted and inserted rows.

use super::columns::{Column, column_list};
use super::delta::{Delta, values_clause};
use super::health::Health;
use super::invalid;
use super::pipeline::Sink;
use crate::PartContext;
use crate::shape::identifier;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql::catalog::{Catalog, Feed, RowLayout, Table};
use shardlab_sql::parse::schema::Identity;
use shardlab_sql::parse::statement::ReferentialAction;
use shardlab_sql::table_version::ColumnEditKind;
use shardlab_sql::txn::Timestamp;
use shardlab_sql::value::Type;
use shardlab_sql::{SqlError, SqlResult, SqlState};

/// The sink that applies a batch to the copy. Its statements name keys as literals, so that the
/// planner leaves out the source's shards.
#[derive(Debug)]
pub(super) struct Copier {
    pub(super) table: String,
    /// The planted bug `StandbySkipsDeletes`.
    pub(super) skips_deletes: bool,
}

/// The condition that selects `rows` by their primary keys. It has one IN list per key column, so
/// that the planner can use the index. For a composite key, those lists admit other combinations of
/// the values, so the exact ones are listed too.
fn key_predicate(columns: &[Column], rows: &[Vec<String>]) -> String {
    let key = || columns.iter().enumerate().filter(|(_, column)| column.is_key);
    let mut terms = Vec::new();
    for (index, column) in key() {
        let values: Vec<&str> = rows.iter().map(|row| row[index].as_str()).collect();
        terms.push(format!("{} in ({})", column.name, values.join(", ")));
    }
    if terms.len() > 1 {
        let mut exact_keys = Vec::new();
        for row in rows {
            let equalities: Vec<String> =
                key().map(|(index, column)| format!("{} = {}", column.name, row[index])).collect();
            exact_keys.push(equalities.join(" and "));
        }
        terms.push(format!("({})", exact_keys.join(" or ")));
    }
    terms.join(" and ")
}

/// The literals of a row's primary key.
fn key_of<'r>(columns: &[Column], row: &'r [String]) -> Vec<&'r String> {
    columns.iter().zip(row).filter(|(column, _)| column.is_key).map(|(_, value)| value).collect()
}

/// Whether two equal values of this type can print differently.
fn has_several_spellings(data_type: Type) -> bool {
    use Type::{Any, Array, Char, Decimal, Float4, Interval, Jsonb, Numeric, Real};
    matches!(
        data_type,
        Any | Array(_) | Char(None) | Decimal(None) | Float4 | Interval | Jsonb | Numeric | Real
    )
}

/// The columns of the primary key whose values have several spellings, as SQL identifiers.
fn respellable_key_columns(copy: &Table) -> BTreeSet<String> {
    let primary_key = copy.indexes.iter().filter(|index| index.primary);
    primary_key
        .flat_map(|index| &index.columns)
        .map(|position| &copy.columns[*position])
        .filter(|column| has_several_spellings(column.data_type))
        .map(|column| identifier(&column.name))
        .collect()
}

/// The clause that makes an INSERT of the `written` columns overwrite the row with the same key.
fn overwrite_clause(copy: &Table, columns: &[Column], written: &[Column]) -> String {
    let key: Vec<Column> = columns.iter().filter(|column| column.is_key).cloned().collect();
    let respellable = respellable_key_columns(copy);
    let assigned =
        written.iter().filter(|column| !column.is_key || respellable.contains(&column.name));
    let assignments: Vec<String> =
        assigned.map(|column| format!("{0} = excluded.{0}", column.name)).collect();
    let action = if assignments.is_empty() {
        "nothing".into()
    } else {
        format!("update set {}", assignments.join(", "))
    };
    format!(" on conflict ({}) do {action}", column_list(&key))
}

/// Whether `child` has a foreign key to `parent`, which may be the same table.
fn references(child: &Table, parent: &Table) -> bool {
    child.foreign_keys.iter().any(|key| key.referenced_table == parent.name)
}

/// Whether the rows of `copy` can be overwritten before the batch's deletions. A unique value might
/// still belong to a row that is yet to be deleted, and an UPDATE cannot assign an identity column
/// that is GENERATED ALWAYS.
fn can_overwrite_rows(copy: &Table) -> bool {
    let is_key = |position: usize| {
        copy.indexes.iter().any(|index| index.primary && index.columns.contains(&position))
    };
    let mut columns = copy.columns.iter().enumerate();
    columns.all(|(position, column)| is_key(position) || column.identity != Some(Identity::Always))
        && copy.indexes.iter().all(|index| index.primary || !index.unique)
}

/// The reason why `copy` could lose rows or reject a batch forever.
fn obstacle(copy: &Table, catalog: &Catalog) -> Option<String> {
    let name = &copy.name;
    if let Some(partition) = &copy.target_partition {
        return Some(format!("`{partition}` is a partition, but a standby needs a whole table"));
    }
    let mut others = catalog.tables.values().filter(|other| other.name != *name);
    if let Some(linked) = others.find(|other| references(copy, other) || references(other, copy)) {
        return Some(format!(
            "a foreign key links the copy `{name}` with `{}`, which does not follow the same \
             cursor; drop that key",
            linked.name
        ));
    }
    // A new spelling of a key triggers the action, which could change rows that are not in the
    // batch.
    let has_update_action =
        copy.foreign_keys.iter().any(|key| key.on_update != ReferentialAction::NoAction);
    if has_update_action && !respellable_key_columns(copy).is_empty() {
        return Some(format!(
            "the copy `{name}` references itself by a key with several spellings, such as 1.0 and \
             1.00, so its foreign key cannot have an ON UPDATE action"
        ));
    }
    (references(copy, copy) && !can_overwrite_rows(copy)).then(|| {
        format!(
            "the copy `{name}` references itself, so only its primary key may be unique or an \
             identity that is GENERATED ALWAYS"
        )
    })
}

/// The INSERT of `rows`, which overwrites the rows with the same keys if `overwrites` is set. The
/// copy computes its generated columns itself, but takes its identity columns from the source.
fn insert(copy: &Table, columns: &[Column], rows: &[Vec<String>], overwrites: bool) -> String {
    let writable = copy.columns.iter().filter(|column| column.generated.is_none());
    let writable: BTreeSet<String> = writable.map(|column| identifier(&column.name)).collect();
    let is_written = |column: &Column| writable.contains(&column.name);
    let written_values = |row: &Vec<String>| -> Vec<String> {
        let fields = columns.iter().zip(row).filter(|(column, _)| is_written(column));
        fields.map(|(_, value)| value.clone()).collect()
    };
    let written: Vec<Column> =
        columns.iter().filter(|column| is_written(column)).cloned().collect();
    let values = values_clause(&Vec::from_iter(rows.iter().map(written_values)));

    let has_identity = copy.columns.iter().any(|column| column.identity == Some(Identity::Always));
    let overriding = if has_identity { "overriding system value " } else { "" };
    let on_conflict =
        if overwrites { overwrite_clause(copy, columns, &written) } else { String::new() };
    let (table, names) = (identifier(&copy.name), column_list(&written));
    format!("insert into {table} ({names}) {overriding}{values}{on_conflict}")
}

/// The DELETE of the rows with the same keys as `rows`.
fn delete(copy: &Table, columns: &[Column], rows: &[Vec<String>]) -> String {
    format!("delete from {} where {}", identifier(&copy.name), key_predicate(columns, rows))
}

/// The statements for an ordinary copy, in which an updated row is deleted and inserted again.
fn delete_then_insert(
    copy: &Table,
    columns: &[Column],
    removed: &[Vec<String>],
    inserted: &[Vec<String>],
) -> Vec<String> {
    let mut statements = Vec::new();
    if !removed.is_empty() {
        statements.push(delete(copy, columns, removed));
    }
    if !inserted.is_empty() {
        statements.push(insert(copy, columns, inserted, /* overwrites */ false));
    }
    statements
}

/// The statements for a copy that references itself. They overwrite the rows that `delta` inserts,
/// and then delete those `removed` rows whose keys are gone for good.
fn overwrite_then_delete(
    copy: &Table,
    columns: &[Column],
    removed: &[Vec<String>],
    delta: &Delta,
) -> Vec<String> {
    let mut statements = Vec::new();
    let has_inserts = !delta.inserted.is_empty();
    if has_inserts {
        // Without an old version in the batch, no inserted key can exist already.
        let overwrites = !delta.deleted.is_empty();
        statements.push(insert(copy, columns, &delta.inserted, overwrites));
    }

    let kept_keys: BTreeSet<_> = delta.inserted.iter().map(|row| key_of(columns, row)).collect();
    let mut gone = removed.to_vec();
    gone.retain(|row| !kept_keys.contains(&key_of(columns, row)));
    if !gone.is_empty() {
        let mut sql = delete(copy, columns, &gone);
        // `kept_keys` compares text, so 1.0 seems gone after an update to 1.00. The database knows
        // that the two are equal, and this condition makes it spare the row.
        if has_inserts && !respellable_key_columns(copy).is_empty() {
            sql += &format!(" and not ({})", key_predicate(columns, &delta.inserted));
        }
        statements.push(sql);
    }
    statements
}

/// Whether the layout `new` adds a column that the copy has too, but in which the copy's existing
/// rows may have other values. For example, `default now()` gives each table its own time.
fn adds_unequal_column(feed: &Feed, old: &RowLayout, new: &RowLayout, copy: &Table) -> bool {
    let mut added = new.columns.iter().filter(|column| old.position_of(column.id).is_none());
    added.any(|column| {
        let Some(position) = copy.column_position(&column.name) else { return false };
        // Columns get consecutive IDs, so the ID tells how many were added after this one.
        let later_count = copy.version.last_column_id.saturating_sub(copy.columns[position].id);
        let edits = copy.version.column_edits.iter().map(|edit| &edit.kind);
        let mut additions = edits.filter(|kind| matches!(kind, ColumnEditKind::Add(_)));
        additions.nth_back(later_count as usize)
            != feed.initial_value(column.id).map(ColumnEditKind::Add).as_ref()
    })
}

/// A column of the source that the copy must get before `delta` can be applied.
///
/// A new column can be left out while its rows hold the value that ADD COLUMN gave them, because
/// the same ADD COLUMN on the copy will restore that value. This is unsafe if the copy has a column
/// that the source lacks, since the two may be one column that only one table has renamed so far.
fn awaited_column<'c>(copy: &Table, columns: &'c [Column], delta: &Delta) -> Option<&'c Column> {
    let names = BTreeSet::from_iter(copy.columns.iter().map(|column| identifier(&column.name)));
    let may_be_renamed = names.iter().any(|name| columns.iter().all(|column| column.name != *name));
    let mut missing =
        columns.iter().enumerate().filter(|(_, column)| !names.contains(&column.name));
    missing.find_map(|(index, column)| {
        let is_unused = column
            .initial_literal()
            .is_some_and(|initial| delta.inserted.iter().all(|row| row[index] == initial));
        (may_be_renamed || column.is_key || !is_unused).then_some(column)
    })
}

impl Sink for Copier {
    fn omission(&self) -> &'static str {
        "rewrites"
    }

    fn check(&self, catalog: &Catalog) -> SqlResult<()> {
        match catalog.table(&self.table).and_then(|copy| obstacle(&copy, catalog)) {
            Some(reason) => Err(SqlError::new(SqlState::FeatureNotSupported, reason)),
            None => Ok(()),
        }
    }

    /// A row of a copy that references itself could arrive in an earlier chunk than its parent.
    fn accepts_chunks(&self, catalog: &Catalog) -> bool {
        !catalog.tables.get(&self.table).is_some_and(|copy| references(copy, copy))
    }

    /// A rewrite changes rows without telling the feed, and older changes need not respect a new
    /// primary key. In either case, only a fresh copy is sure to equal the source.
    fn reset(&self, catalog: &Catalog, feed: &Feed, position: Timestamp) -> Option<String> {
        let copy = catalog.tables.get(&self.table)?;
        let mut successions = feed.layouts.iter().zip(feed.layouts.iter().skip(1));
        let is_source_replaced = successions.any(|(old, new)| {
            let is_rewrite = new.version.rewritten_in != old.version.rewritten_in;
            let is_ahead = new.version.published_at > position;
            // The copy may get a column long after the cursor has passed the source's ADD COLUMN.
            let is_either_ahead = is_ahead || copy.version.published_at > position;
            (is_ahead && (is_rewrite || new.primary_key != old.primary_key))
                || (is_either_ahead && adds_unequal_column(feed, old, new, copy))
        });
        let copy = &copy.version;
        let is_copy_rewritten =
            copy.number > 1 && copy.rewritten_in == copy.number && copy.published_at > position;
        (is_source_replaced || is_copy_rewritten)
            .then(|| format!("delete from {}", identifier(&self.table)))
    }

    fn report(&self, health: Health, cx: &mut PartContext<'_>) {
        cx.send(cx.config.clients, health);
    }

    fn statements(
        &self,
        catalog: &Catalog,
        columns: &[Column],
        delta: &Delta,
    ) -> SqlResult<Vec<String>> {
        if !columns.iter().any(|column| column.is_key) {
            return Err(invalid("the source table needs a primary key"));
        }
        let Some(copy) = catalog.tables.get(&self.table) else {
            let message = format!("table \"{}\" does not exist", self.table);
            return Err(SqlError::new(SqlState::UndefinedTable, message));
        };
        if let Some(Column { name, .. }) = awaited_column(copy, columns, delta) {
            let message =
                format!("waiting for the copy `{}` to get the column `{name}`", copy.name);
            return Err(SqlError::new(SqlState::UndefinedColumn, message));
        }

        // The planted bug deletes only the keys that are inserted again.
        let removed = if self.skips_deletes { &delta.inserted } else { &delta.deleted };
        Ok(if references(copy, copy) {
            overwrite_then_delete(copy, columns, removed, delta)
        } else {
            delete_then_insert(copy, columns, removed, &delta.inserted)
        })
    }
}
