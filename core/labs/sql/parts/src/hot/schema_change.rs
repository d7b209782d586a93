//! Keeps sub-keys and copies usable when the columns of their base table change.
//!
//! Side rows are matched with their originals by column name, and no statement can alter both
//! tables at once. A change that would leave the side rows unmatched, or match them with the wrong
//! column, is therefore refused, and so is a USING clause or a constraint that would miss the side
//! rows. After any other change, sub-keys stay valid and copies are rebuilt.
//!
//! For example, after `alter table posts add title text`, the copies lack a column, so reads use
//! the original rows. The first such read makes the router delete all copies and then add `title`
//! to `posts_copies`. The next read of each hot key misses its copy, and so has the row copied
//! again.
//!
//! The side table belongs to the part. It can be dropped only together with its base table, and
//! altered only to follow a change of that table.
//!
//! The parent module defines *base table*, *side table*, *side rows* and *sub-keys*.

use super::job::Job;
use super::router::{Owner, Router};
use super::statement::{TablePair, key_column};
use super::{Mode, copy, salt};
use crate::admission::removed_columns;
use crate::{Deployment, Impact, ImpactKind, PartContext, Sql};
use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql::catalog::{Catalog, Table};
use shardlab_sql::parse::schema::{AlterTable, AlterTableAction, ColumnAction, Truncate};
use shardlab_sql::parse::statement::DropStatement;
use shardlab_sql::parse::{TypeName, find_identifier};
use shardlab_workload::JobWatch;

/// A name that `alter` gives to another column, although reads of it would get the old copies.
fn reused_column<'a>(alter: &'a AlterTable, tables: &TablePair) -> Option<&'a str> {
    let mut new_names = Vec::new();
    for action in &alter.actions {
        match action {
            AlterTableAction::Add(added) => {
                new_names.extend(added.columns.iter().map(|column| column.name.text.as_str()));
            }
            AlterTableAction::RenameColumn(_, new) => new_names.push(new.text.as_str()),
            _ => {}
        }
    }
    let mut kept = Vec::from_iter(tables.base.columns.iter().map(|column| column.name.as_str()));
    kept.retain(|name| removed_columns(alter).all(|removed| removed != *name));
    let is_served =
        kept.iter().chain(&new_names).all(|name| tables.side.column_position(name).is_some());
    new_names.iter().copied().find(|name| is_served && !kept.contains(name))
}

/// Whether `alter` only undoes renames, so that each column has the name that it had in `copied`.
/// The remaining copies are then valid, because the writes in between have deleted theirs.
fn restores_names(alter: &AlterTable, base: &Table, copied: &Table) -> bool {
    let [AlterTableAction::RenameColumn(old, new)] = &alter.actions[..] else { return false };
    base.created_at == copied.created_at
        && base.version.rewritten_in == copied.version.rewritten_in
        && base.columns.iter().all(|column| {
            let name = if column.name == old.text { &new.text } else { &column.name };
            copied.columns.iter().any(|earlier| earlier.id == column.id && earlier.name == *name)
        })
}

/// The tables from which `truncate` removes rows, including those that CASCADE reaches.
fn truncated_tables(truncate: &Truncate, catalog: &Catalog) -> BTreeSet<String> {
    let named = truncate.tables.iter().filter_map(|name| catalog.table(&name.text));
    let mut unvisited = Vec::from_iter(named.map(|table| table.name.clone()));
    let mut reached = BTreeSet::new();
    while let Some(name) = unvisited.pop() {
        if reached.insert(name.clone()) && truncate.cascade {
            unvisited.extend(catalog.referencing(&name).map(|key| key.child.name.clone()));
        }
    }
    reached
}

impl Router {
    /// The reason for refusing `drop`, if it names only one of the two tables. The side rows would
    /// either be lost, or be inherited by a new table with the base table's name.
    pub(super) fn partial_drop_conflict(&self, drop: &DropStatement) -> Option<String> {
        let (base, side) = (&self.base.table.as_ref()?.name, &self.side.table.as_ref()?.name);
        let is_dropped =
            |table: &str| drop.kind == "table" && drop.names.iter().any(|name| name.text == table);
        if is_dropped(base) && !is_dropped(side) {
            return Some(format!("{side} would keep data of {base}; drop both tables together"));
        }
        (self.is_side_table(side) && is_dropped(side) && !is_dropped(base))
            .then(|| format!("{side} holds data of {base}; drop both tables together"))
    }

    /// The reason for refusing `truncate`, if side rows would outlive their originals or increments
    /// would be lost. Copies alone may be truncated, because reads restore them.
    pub(super) fn partial_truncate_conflict(
        &self,
        truncate: &Truncate,
        bypasses_parts: bool,
    ) -> Option<String> {
        let truncated = truncated_tables(truncate, self.catalog.as_ref()?);
        let (base, side) = (self.base.name(), &self.side.table.as_ref()?.name);
        if truncated.contains(base) {
            return (bypasses_parts && !truncated.contains(side)).then(|| {
                format!("{side} would keep data of {base}; truncate both tables together")
            });
        }
        (self.spec.mode == Mode::Salt && self.is_side_table(side) && truncated.contains(side))
            .then(|| format!("{side} holds data of {base}; truncate both tables together"))
    }

    /// The reason for refusing a part that uses the base table under a new name. A worker forgets
    /// the rename when it crashes, and that part's statements would then bypass the side table.
    pub(super) fn renamed_table_conflict(
        &self,
        name: &str,
        other: &Deployment,
    ) -> Option<&'static str> {
        if self.spec.mode == Mode::Detect || *name == *self.spec.table {
            return None;
        }
        let is_used = other.footprint().written_table == Some(name)
            || other
                .footprint()
                .statements
                .iter()
                .any(|sql| !find_identifier(sql, name).is_empty());
        is_used.then_some("a restarted worker would not recognize the renamed table")
    }

    /// Whether `name` is the side table. The part uses no table that lacks a primary key.
    fn is_side_table(&self, name: &str) -> bool {
        name == self.side.name() && self.side_key().is_some()
    }

    /// Whether `impact` could make the side table reject the part's writes.
    pub(super) fn constrains_side_table(&self, impact: &Impact) -> bool {
        impact.kind == ImpactKind::Constrain && self.is_side_table(&impact.relation)
    }

    /// The reason for refusing `alter`, if it changes the side table other than to follow the base.
    pub(super) fn altered_side_table_conflict(&self, alter: &AlterTable) -> Option<String> {
        let (base, side) = (self.base.table.as_ref()?, self.side.table.as_ref()?);
        let key = &self.side_key()?.name;
        let counter = self.counter.as_ref().filter(|_| self.spec.mode == Mode::Salt);
        let follows_base = |action: &AlterTableAction| match action {
            // The key and the counter are renamed here first, and then in the base table.
            AlterTableAction::RenameColumn(old, _) => {
                old.text == *key || Some(&old.text) == counter
            }
            AlterTableAction::DropColumn(column, _) => {
                self.spec.mode == Mode::Copy && column.text != *key
            }
            AlterTableAction::AlterColumn(
                column,
                ColumnAction::SetType(TypeName::Builtin { data_type, .. }, None),
            ) => base
                .column_position(&column.text)
                .is_some_and(|position| base.columns[position].data_type == *data_type),
            AlterTableAction::NoOp => true,
            _ => false,
        };
        (alter.name.text == side.name && !alter.actions.iter().all(follows_base)).then(|| {
            format!("{} holds data of {}, and can only follow its changes", side.name, base.name)
        })
    }

    /// Whether `impact` would have to apply to the side rows too. For example, `using v * 2` would
    /// double only the part of a salted count that is in the base row.
    pub(super) fn outdates_side_rows(&self, impact: &Impact) -> bool {
        use ImpactKind::{Convert, Recompute, Shift};
        let tables = self.tables.as_ref().filter(|tables| tables.base.name == impact.relation);
        let Some(tables) = tables else { return false };
        let Some(column) = &impact.column else {
            return impact.kind == ImpactKind::RemovePartition;
        };
        if self.spec.mode == Mode::Salt && *column != key_column(&tables.base).name {
            column == salt::counter(tables)
                && (impact.kind.only_restricts_writes()
                    || matches!(impact.kind, Convert | Recompute))
        } else {
            tables.side.column_position(column).is_some()
                && matches!(impact.kind, Recompute | Shift)
        }
    }

    /// The reason why the side rows would be lost or misread after `alter`.
    pub(super) fn side_table_conflict(&self, alter: &AlterTable) -> Option<String> {
        let tables = self.tables.as_ref().filter(|tables| tables.base.name == alter.name.text)?;
        let is_salt = self.spec.mode == Mode::Salt;
        let is_needed = |name: &&str| {
            *name == key_column(&tables.base).name || (is_salt && *name == salt::counter(tables))
        };
        let side = &tables.side.name;
        if let Some(name) = removed_columns(alter).find(is_needed) {
            return Some(format!("{side} depends on the column `{name}`; alter that table first"));
        }
        let copied = self.copied_definition.as_ref();
        if copied.is_some_and(|copied| restores_names(alter, &tables.base, copied)) {
            return None;
        }
        let name = reused_column(alter, tables).filter(|_| !is_salt)?;
        Some(format!("{side} has copies of an earlier column `{name}`; drop it there first"))
    }

    /// Whether a statement that was generated for `planned` may name the wrong columns by now.
    pub(super) fn has_other_columns(&self, planned: &TablePair) -> bool {
        self.tables.as_ref().is_none_or(|latest| {
            latest.base.columns != planned.base.columns
                || latest.side.columns != planned.side.columns
        })
    }

    /// Gives the table of copies the columns of the base table, if a read has found them to differ.
    pub(super) fn rebuild_copies(&mut self, cx: &mut PartContext<'_>) {
        if core::mem::take(&mut self.has_outdated_copies)
            && let Some(tables) = &self.tables
            && let Some(alter) = copy::alter_table(tables)
        {
            let steps = vec![copy::delete(tables, /* key */ None).into(), alter.into()];
            self.define_side_table(steps, cx);
        }
    }

    /// Runs statements that end in DDL, unless the job of an earlier attempt may still be running.
    pub(super) fn define_side_table(&mut self, steps: Vec<Sql>, cx: &mut PartContext<'_>) {
        let steps = if self.job_watch.is_waiting() { vec![JobWatch::POLL.into()] } else { steps };
        let mut job = Job::new(Owner::Define, steps);
        job.stops_without_rows = false;
        self.start_job(job, cx);
    }
}
