//! The checker's copy of the database under each version of the catalog.
//!
//! To check a query, the checker needs the rows at its snapshot, under the schema of that time. The
//! history is therefore a list of *epochs*, one for each catalog, in which every table keeps
//! its row versions (`versions`). Commits add versions to the current epoch. A schema change starts
//! a new one, which shares the tables that it leaves alone. For example, a snapshot from before
//! `alter table t drop column a` still finds `a` in the previous epoch.
//!
//! ALTER TABLE and resharding log no row changes, so `schema_change` derives their effects. A
//! change that replaces rows holds their table, whose commits have therefore all been applied. Any
//! other change keeps the version chains, because commits and readers cross it (`snapshots`).
//!
//! Controllers that lose the end of their log go back to an older catalog. A schema change that
//! starts from that catalog undoes committed ones, and must not be mistaken for a DROP of their
//! tables.

mod snapshots;

use super::Check;
use super::compare::format_row;
use super::schema_change::SchemaChange;
use super::versions::{Duplicate, LatestRow, TableVersions};
use crate::parts::ColumnRename;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_base::cow_log::CowLog;
use shardlab_sql::Value;
use shardlab_sql::catalog::{Catalog, Column, ForeignKeyConstraint, Table};
use shardlab_sql::executor::PhysicalExpr;
use shardlab_sql::shard::Change;
use shardlab_sql::table_version::TableId;
use shardlab_sql::txn::{Timestamp, TxnContext, TxnId};
use shardlab_sql::value::{Row, Type};
use snapshots::{Generations, Pin};

/// The period between two schema changes.
#[derive(Clone, Debug, Default)]
pub(super) struct Epoch {
    pub(super) catalog: Rc<Catalog>,
    /// The tables as they were when the epoch ended, without their global indexes.
    pub(super) tables: BTreeMap<String, TableVersions>,
    /// The tables that the schema change affected in some other way than by appending columns. A
    /// table that was renamed or dropped is also listed under its old name.
    pub(super) overwritten: Vec<String>,
    began_at: Time,
}

/// A NOT VALID foreign key does not wait for open transactions, which may still commit orphans.
#[derive(Clone, Copy, Debug)]
struct GracePeriod {
    published_at: Timestamp,
    /// The latest transaction that may have written without knowing the key.
    last_txn: TxnId,
}

/// A row that references a missing key.
struct Orphan {
    row_id: i64,
    key: Row,
}

impl Epoch {
    /// Finds a table by its identity, which a rename preserves.
    pub(super) fn table_created_at(&self, created_at: Timestamp) -> Option<&TableVersions> {
        self.tables.values().find(|versions| versions.table.created_at == created_at)
    }

    /// The table that stores the rows of the declarative partition `name`.
    pub(super) fn root_of_partition(&self, name: &str) -> Option<&TableVersions> {
        let partition =
            self.catalog.table(name).filter(|table| table.target_partition.is_some())?;
        self.tables.get(&partition.name)
    }

    /// The rows of `child` whose foreign key references no row. A key with a NULL is never an
    /// orphan.
    fn orphans(&self, child: &TableVersions, key: &ForeignKeyConstraint) -> Vec<Orphan> {
        let project = |row: &Row, columns: &[usize]| -> Row {
            columns.iter().map(|position| row[*position].clone()).collect()
        };
        let parent = self.tables.get(&key.referenced_table);
        let parents = parent.into_iter().flat_map(TableVersions::rows);
        let parents: BTreeSet<Row> =
            parents.map(|row| project(row, &key.referenced_columns)).collect();
        let has_parent = |values: &Row| {
            let converted = || to_parent_key(&child.table, &parent?.table, key, values);
            parents.contains(values) || converted().is_some_and(|key| parents.contains(&key))
        };
        let mut orphans = Vec::new();
        for LatestRow { row_id, row, .. } in child.originals() {
            let values = project(row, &key.columns);
            if !values.iter().any(Value::is_null) && !has_parent(&values) {
                orphans.push(Orphan { row_id, key: values });
            }
        }
        orphans
    }
}

/// The recent epochs, and what the schema changes between them did.
#[derive(Clone, Debug, Default)]
pub(super) struct History {
    past: CowLog<Rc<Epoch>>,
    pub(super) current: Epoch,
    /// Earlier snapshots can be read only if they are pinned.
    pub(super) horizon: Timestamp,
    /// By the snapshot for which each is kept.
    pinned: BTreeMap<Timestamp, Pin>,
    /// The generations that schema changes have ended.
    retired: Generations,
    /// The first duplicate in an asynchronous unique index among the pruned versions.
    pub(super) async_duplicate: Option<String>,
    /// The highest timestamp of any commit or schema change.
    pub(super) last_commit: Timestamp,
    /// By step, the catalog versions that some shard may have yet to learn of.
    pub(super) publications: BTreeMap<TxnId, Timestamp>,
    /// The global indexes that those versions have dropped. Such a shard still writes to them.
    dropped_indexes: BTreeMap<String, Timestamp>,
    /// The controllers have stored an older catalog since they committed the current one.
    pub(super) is_catalog_lost: bool,
    /// For each table name, the catalog version of the latest schema change that replaced or
    /// dropped the table, added or dropped a column, or changed the values in its rows.
    pub(super) rewritten_at: BTreeMap<String, Timestamp>,
    pub(super) column_renames: Vec<ColumnRename>,
    /// The values that schema changes stored and that could not be predicted.
    pub(super) unchecked_values: usize,
    /// The rows that a NOT VALID foreign key exempts, by `Table::created_at` and row ID.
    exempt_rows: Rc<BTreeSet<(Timestamp, i64)>>,
    /// By the table that has the key.
    grace_periods: BTreeMap<TableId, GracePeriod>,
    /// The highest ID of a transaction that has sent a write.
    last_writer: TxnId,
}

impl History {
    /// Adds a committed change. Entries of global indexes are not kept, because they follow from
    /// the rows.
    pub(super) fn apply(&mut self, shard: usize, change: &Change) -> Check {
        self.last_commit = self.last_commit.max(change.timestamp);
        self.apply_to_copies(shard, change);
        let name = &*change.table;
        match self.current.tables.get_mut(name) {
            Some(versions) => versions.apply(shard, change),
            None if self.current.catalog.index(name).is_some() => Ok(()),
            None if self.dropped_indexes.contains_key(name) => Ok(()),
            None => Err(format!("s{shard} wrote to {name} under an outdated schema")),
        }
    }

    /// Notes a write, which extends the grace periods of the foreign keys that its plan predates.
    pub(super) fn on_write(&mut self, context: &TxnContext) {
        self.last_writer = self.last_writer.max(context.txn.id);
        for period in self.grace_periods.values_mut() {
            let is_older = |table: &Table| table.version.published_at < period.published_at;
            let has_missed_key = context.tables.iter().any(|used| {
                let latest = self.current.catalog.table_by_id(used.table.created_at);
                is_older(&used.table) && latest.is_some_and(|latest| !is_older(latest))
            });
            if has_missed_key {
                period.last_txn = period.last_txn.max(context.txn.id);
            }
        }
    }

    /// Advances the horizon, but keeps the snapshots `pins` readable. Returns the duplicate keys
    /// that the horizon has passed.
    pub(super) fn prune(
        &mut self,
        horizon: Timestamp,
        pins: &BTreeSet<Timestamp>,
    ) -> Vec<Duplicate> {
        let horizon = horizon.max(self.horizon);
        self.pinned.retain(|snapshot, _| pins.contains(snapshot));
        for snapshot in pins.range(self.horizon..horizon) {
            self.pin(*snapshot);
        }
        self.horizon = horizon;
        self.current.tables.values_mut().flat_map(|versions| versions.prune(horizon)).collect()
    }

    /// Drops the epochs that ended before `cutoff` and below the horizon. The latest past epoch
    /// stays, because a transaction that is still open may have been planned in it.
    pub(super) fn expire_epochs(&mut self, cutoff: Time) {
        while let Some(next) = self.past.get(1)
            && next.began_at < cutoff
            && next.catalog.version <= self.horizon
        {
            self.past.drop_front(1);
        }
        self.expire_generations();
    }

    /// Starts the epoch of a newer catalog. All commits below `first_unapplied` have been applied.
    pub(super) fn set_catalog(
        &mut self,
        catalog: &Rc<Catalog>,
        change: &SchemaChange,
        first_unapplied: Timestamp,
        now: Time,
    ) -> Check {
        self.last_commit = self.last_commit.max(catalog.version);
        let epoch = Epoch { catalog: Rc::clone(catalog), began_at: now, ..Epoch::default() };
        let before = Rc::new(core::mem::replace(&mut self.current, epoch));
        self.past.push(Rc::clone(&before));
        let mut check = Ok(());
        if self.is_catalog_lost {
            let previous = before.catalog.version;
            check =
                Err(format!("the controllers lost the catalog that was committed at {previous}"));
        }
        for table in catalog.tables.values() {
            check = check.and(self.carry_over(&before, table, change, first_unapplied));
            if change.skips_validation(&before, table) {
                let last_txn = self.last_writer.max(catalog.version);
                let period = GracePeriod { published_at: catalog.version, last_txn };
                self.grace_periods.insert(table.created_at, period);
            }
        }
        self.is_catalog_lost = false;
        check = check.and(self.note_removals(&before));
        self.exempt_orphans(catalog.version);
        self.inherit_exemptions(&before);
        check
    }

    /// Handles the names, tables and indexes of `before` that the current catalog lacks.
    fn note_removals(&mut self, before: &Epoch) -> Check {
        let catalog = Rc::clone(&self.current.catalog);
        self.grace_periods.retain(|table, _| catalog.table_by_id(*table).is_some());
        let oldest_publication = self.publications.values().min().copied();
        self.dropped_indexes.retain(|_, version| Some(*version) >= oldest_publication);
        let mut check = Ok(());
        for (name, old) in &before.tables {
            for index in
                old.table.index_tables().filter(|index| catalog.index(&index.name).is_none())
            {
                self.dropped_indexes.insert(index.name.clone(), catalog.version);
            }
            if catalog.tables.contains_key(name) {
                continue;
            }
            self.rewritten_at.insert(name.clone(), catalog.version);
            self.current.overwritten.push(name.clone());
            if catalog.table_by_id(old.table.created_at).is_none() {
                self.retired.insert(old);
                check = check.and(self.check_last_keys(old, Timestamp::MAX));
            }
        }
        check
    }

    /// A NOT VALID foreign key applies only to later writes. If `txn`, which has just committed,
    /// may predate such a key, the rows that violate it now are exempt.
    pub(super) fn exempt_orphans(&mut self, txn: TxnId) {
        let periods = self.grace_periods.iter().filter(|(_, period)| txn <= period.last_txn);
        for child in periods.filter_map(|(table, _)| self.current.table_created_at(*table)) {
            let Table { foreign_keys, version, .. } = &*child.table;
            for key in
                foreign_keys.iter().filter(|key| !version.unvalidated.names.contains(&key.name))
            {
                for orphan in self.current.orphans(child, key) {
                    Rc::make_mut(&mut self.exempt_rows)
                        .insert((child.table.created_at, orphan.row_id));
                }
            }
        }
    }

    /// A detached partition becomes a table with its own identity, but its foreign keys are not
    /// validated again. Its rows therefore keep the exemptions that they had in the partitioned
    /// table.
    fn inherit_exemptions(&mut self, before: &Epoch) {
        for (name, detached) in &self.current.tables {
            let Some(root) = before.root_of_partition(name) else { continue };
            for LatestRow { row_id, .. } in detached.originals() {
                if self.exempt_rows.contains(&(root.table.created_at, row_id)) {
                    Rc::make_mut(&mut self.exempt_rows).insert((detached.table.created_at, row_id));
                }
            }
        }
    }

    /// Adds `table` to the current epoch, with the rows that it has after the schema change.
    fn carry_over(
        &mut self,
        before: &Epoch,
        table: &Rc<Table>,
        change: &SchemaChange,
        first_unapplied: Timestamp,
    ) -> Check {
        let shard_count = self.current.catalog.layout.shard_count();
        let namesake = before.tables.get(&table.name);
        if let Some(old) =
            namesake.filter(|old| old.table == *table && old.shard_count == shard_count)
            && !change.may_rewrite(before, table)
        {
            self.current.tables.insert(table.name.clone(), old.clone());
            return Ok(());
        }
        self.column_renames.extend(change.renames(before, table));
        let old = before.table_created_at(table.created_at);
        let kept = old.filter(|old| !self.is_catalog_lost && change.keeps_rows(before, old, table));
        let mut check = Ok(());
        let new = if let Some(old) = kept {
            if old.loses_unique_index(table) {
                check = self.check_last_keys(old, first_unapplied);
            }
            let mut new = change.convert(before, old, table, &mut self.unchecked_values);
            if old.shard_count != shard_count || old.table.sharding != table.sharding {
                new.relocate(shard_count, self.current.catalog.version);
            }
            new
        } else {
            let derived = change.derive(before, table);
            self.unchecked_values += derived.unchecked_values;
            check = derived
                .check
                .and(old.map_or(Ok(()), |old| self.check_last_keys(old, Timestamp::MAX)));
            let mut new = TableVersions::new(table, shard_count);
            derived.rows.iter().for_each(|(row_id, row)| new.load(*row_id, row));
            new
        };
        if let Some(old) = old.filter(|old| old.generation != new.generation) {
            self.retired.insert(old);
        }
        self.note_overwrite(namesake, &new);
        self.current.tables.insert(table.name.clone(), new);
        check
    }

    /// Tells other checkers whether what they saw under the name of `new` is still valid.
    fn note_overwrite(&mut self, old: Option<&TableVersions>, new: &TableVersions) {
        let (table, name, catalog) = (&new.table, &new.table.name, &self.current.catalog);
        let keeps_values = old.map_or_else(|| new.rows().next().is_none(), |old| extends(old, new));
        let columns = old.map_or(&table.columns, |old| &old.table.columns);
        if !keeps_values || columns.len() != table.columns.len() {
            self.rewritten_at.insert(name.clone(), catalog.version);
        }
        if !keeps_values
            || columns.iter().zip(&table.columns).any(|(old, new)| old.name != new.name)
        {
            self.current.overwritten.push(name.clone());
        }
    }

    /// Checks the keys of `old` below `limit`, before a schema change discards its versions or one
    /// of its unique indexes. Neither pruning nor the final audit could do so afterwards.
    fn check_last_keys(&mut self, old: &TableVersions, limit: Timestamp) -> Check {
        if self.async_duplicate.is_none() {
            self.async_duplicate = old.check_async_unique(limit).err();
        }
        old.check_unique(limit)
    }

    /// Checks that no asynchronous unique index has admitted a duplicate in any epoch.
    pub(super) fn check_async_unique(&self) -> Check {
        if let Some(description) = &self.async_duplicate {
            return Err(description.clone());
        }
        self.current
            .tables
            .values()
            .try_for_each(|versions| versions.check_async_unique(Timestamp::MAX))
    }

    /// Checks that the newest rows of `child` have their parents, unless they are exempt.
    pub(super) fn check_foreign_keys(&self, child: &TableVersions) -> Check {
        let Table { name, created_at, foreign_keys, version, .. } = &*child.table;
        for key in foreign_keys.iter().filter(|key| !version.unvalidated.names.contains(&key.name))
        {
            let is_exempt =
                |orphan: &Orphan| self.exempt_rows.contains(&(*created_at, orphan.row_id));
            let orphans = self.current.orphans(child, key);
            if let Some(orphan) = orphans.iter().find(|orphan| !is_exempt(orphan)) {
                let (values, parent) = (format_row(&orphan.key), &key.referenced_table);
                return Err(format!("{name} references the missing key {values} of {parent}"));
            }
        }
        Ok(())
    }

    fn epochs(&self) -> impl DoubleEndedIterator<Item = &Epoch> {
        self.past.iter_from(0).map(Rc::as_ref).chain([&self.current])
    }

    /// The epochs that had begun by `snapshot`, newest first.
    fn epochs_until(&self, snapshot: Timestamp) -> impl Iterator<Item = &Epoch> {
        self.epochs().rev().skip_while(move |epoch| epoch.catalog.version > snapshot)
    }

    /// The epoch to which `snapshot` belongs.
    pub(super) fn epoch_at(&self, snapshot: Timestamp) -> &Epoch {
        self.epochs_until(snapshot).next().unwrap_or(&self.current)
    }
}

/// A foreign key compares in the parent's types, so the text 'x ' references the CHAR 'x', and a
/// large integer references the nearest float. `None` if a value cannot be converted.
fn to_parent_key(
    child: &Table,
    parent: &Table,
    key: &ForeignKeyConstraint,
    values: &[Value],
) -> Option<Row> {
    let convert = |index: usize| {
        let (value, position) = (values[index].clone(), key.referenced_columns[index]);
        let source = child.columns[key.columns[index]].data_type;
        match parent.columns[position].data_type {
            target @ (Type::Char(_) | Type::Real) if target != source => {
                parent.column_value(position, &PhysicalExpr::Literal(value), &[]).ok()
            }
            _ => Some(value),
        }
    };
    (0..values.len()).map(convert).collect()
}

/// Whether `new` is the table `old` with at most some more columns.
fn extends(old: &TableVersions, new: &TableVersions) -> bool {
    let table = &new.table;
    let width = old.table.columns.len();
    let has_same_type = |(old, new): (&Column, &Column)| {
        // Renaming a user type or adding a value to an enum changes no row.
        let type_id = |column: &Column| column.refinement.user_type().map(|user_type| user_type.id);
        let is_same_user_type = type_id(old).is_some() && type_id(old) == type_id(new);
        old.data_type == new.data_type && (old.refinement == new.refinement || is_same_user_type)
    };
    let has_same_values = || {
        let [old, new] = [old, new].map(|versions| {
            versions.originals().map(|stored| (stored.row_id, stored.row.get(..width)))
        });
        old.eq(new)
    };
    old.table.created_at == table.created_at
        && width <= table.columns.len()
        && old.table.columns.iter().zip(&table.columns).all(has_same_type)
        && (old.generation == new.generation || has_same_values())
}
