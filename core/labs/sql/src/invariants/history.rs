//! The checker's copy of the database under each version of the catalog.
//!
//! To check a query, the checker needs the rows at its snapshot, under the schema of that time. The
//! history is therefore a list of *epochs*, one for each catalog, in which every table keeps
//! its row versions (`versions`). Commits add versions to the current epoch. A schema change starts
//! a new one, which shares the tables that it leaves alone. For example, a snapshot from before
//! `alter table t drop column a` still finds `a` in the previous epoch.
//!
//! ALTER TABLE and resharding log no row changes, so `schema_change` derives their effects. All
//! earlier transactions have ended on every shard by the time that a schema change commits.
//!
//! Controllers that lose the end of their log go back to an older catalog. A schema change that
//! starts from that catalog undoes committed ones, and must not be mistaken for a DROP of their
//! tables.

use super::Check;
use super::compare::format_row;
use super::schema_change::{Rows, SchemaChange};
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
use shardlab_sql::txn::{Timestamp, TxnId};
use shardlab_sql::value::{Row, Type};

/// The period between two schema changes.
#[derive(Clone, Debug, Default)]
pub(super) struct Epoch {
    pub(super) catalog: Rc<Catalog>,
    /// Excludes global indexes.
    pub(super) tables: BTreeMap<String, TableVersions>,
    /// `None` if no shard was seen to stage the schema change.
    pub(super) author: Option<Author>,
    /// The tables that the schema change affected in some other way than by appending columns. A
    /// table that was renamed or dropped is also listed under its old name.
    pub(super) overwritten: Vec<String>,
    began_at: Time,
    /// The lowest timestamp of a row change in this epoch.
    first_commit: Option<Timestamp>,
}

/// The transaction and the client that committed a catalog.
#[derive(Clone, Debug)]
pub(super) struct Author {
    pub(super) txn: TxnId,
    pub(super) client: Rc<str>,
}

/// A row that references a missing key.
struct Orphan {
    row_id: i64,
    key: Row,
}

impl Epoch {
    /// Adds a committed change to its table. Entries of global indexes are not kept, because they
    /// follow from the rows.
    fn apply(&mut self, shard: usize, change: &Change) -> Check {
        let Self { catalog, tables, first_commit, .. } = self;
        *first_commit = Some(change.timestamp.min(first_commit.unwrap_or(Timestamp::MAX)));
        // A stored row has one more value than its table has columns: the row ID.
        let has_width = |width: usize| change.images().all(|row| row.len() == width + 1);
        match tables.get_mut(&*change.table) {
            Some(versions) if has_width(versions.table.columns.len()) => {
                versions.apply(shard, change)
            }
            None if catalog.index(&change.table).is_some() => Ok(()),
            _ => Err(format!("s{shard} wrote to {} under an outdated schema", change.table)),
        }
    }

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

/// A clone of an epoch, which can still be read at a snapshot that the horizon has passed.
#[derive(Clone, Debug)]
struct PinnedEpoch {
    epoch: Rc<Epoch>,
    oldest_snapshot: Timestamp,
}

/// The recent epochs, and what the schema changes between them did.
#[derive(Clone, Debug, Default)]
pub(super) struct History {
    past: CowLog<Rc<Epoch>>,
    pub(super) current: Epoch,
    /// Earlier snapshots can be read only if they are pinned.
    pub(super) horizon: Timestamp,
    /// By the snapshot for which each is kept.
    pinned: BTreeMap<Timestamp, PinnedEpoch>,
    /// The first duplicate in an asynchronous unique index among the pruned versions.
    pub(super) async_duplicate: Option<String>,
    /// The highest timestamp of any commit or schema change.
    pub(super) last_commit: Timestamp,
    /// The latest schema change that a shard has staged, until it commits.
    pub(super) pending: Rc<SchemaChange>,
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
}

impl History {
    /// Adds a committed change, also to the pinned snapshots that must include it.
    pub(super) fn apply(&mut self, shard: usize, change: &Change) -> Check {
        self.last_commit = self.last_commit.max(change.timestamp);
        for (_, pinned) in self.pinned.range_mut(change.timestamp..) {
            if pinned.epoch.catalog.version == self.current.catalog.version {
                // The current epoch reports any violation.
                let _ = Rc::make_mut(&mut pinned.epoch).apply(shard, change);
            }
        }
        self.current.apply(shard, change)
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
            let epoch = Rc::new(self.epoch_at(*snapshot).clone());
            let oldest_snapshot = self.horizon.max(epoch.catalog.version);
            self.pinned.insert(*snapshot, PinnedEpoch { epoch, oldest_snapshot });
        }
        self.horizon = horizon;
        self.current.tables.values_mut().flat_map(|versions| versions.prune(horizon)).collect()
    }

    /// Drops the epochs that ended before `cutoff` and below the horizon. The latest past epoch
    /// stays, because it may be the `alternative_epoch` of a transaction that is still open.
    pub(super) fn expire_epochs(&mut self, cutoff: Time) {
        while let (Some(oldest), Some(next)) = (self.past.get(0), self.past.get(1))
            && next.began_at < cutoff
            && next.catalog.version <= self.horizon
        {
            let check = oldest.tables.values().try_for_each(TableVersions::check_async_unique);
            self.async_duplicate = self.async_duplicate.take().or(check.err());
            self.past.drop_front(1);
        }
    }

    /// An epoch that has the rows of `snapshot`, or `None` if they have been pruned.
    pub(super) fn readable_at(&self, snapshot: Timestamp) -> Option<&Epoch> {
        if snapshot >= self.horizon {
            return Some(self.epoch_at(snapshot));
        }
        let (_, pinned) = self.pinned.range(snapshot..).next()?;
        (pinned.oldest_snapshot <= snapshot).then_some(&*pinned.epoch)
    }

    /// Starts a new epoch, unless the catalog is not newer than the current one.
    pub(super) fn set_catalog(&mut self, catalog: &Rc<Catalog>, now: Time) -> Check {
        if catalog.version <= self.current.catalog.version {
            return Ok(());
        }
        self.last_commit = self.last_commit.max(catalog.version);
        let is_staged = self.pending.version == catalog.version;
        let change = if is_staged { core::mem::take(&mut self.pending) } else { Rc::default() };
        let author =
            is_staged.then(|| Author { txn: change.txn, client: Rc::clone(&change.client) });
        let epoch =
            Epoch { catalog: Rc::clone(catalog), author, began_at: now, ..Epoch::default() };
        let before = Rc::new(core::mem::replace(&mut self.current, epoch));
        self.past.push(Rc::clone(&before));
        let previous = before.catalog.version;
        let mut check = Ok(());
        // A gateway that has cached the lost catalog restores it with its next schema change.
        if core::mem::take(&mut self.is_catalog_lost) && change.base_version < previous {
            check =
                Err(format!("the controllers lost the catalog that was committed at {previous}"));
        }
        for table in catalog.tables.values() {
            check = check.and(self.carry_over(&before, table, &change));
        }
        let dropped = before.tables.iter().filter(|(name, _)| !catalog.tables.contains_key(*name));
        for (name, old) in dropped {
            self.rewritten_at.insert(name.clone(), catalog.version);
            self.current.overwritten.push(name.clone());
            check = check.and(old.check_unique(Timestamp::MAX));
        }
        self.exempt_orphans(&before, &change);
        self.inherit_exemptions(&before);
        check
    }

    /// A NOT VALID foreign key applies only to later writes, so the rows that violate it now
    /// are exempt.
    fn exempt_orphans(&mut self, before: &Epoch, change: &SchemaChange) {
        let tables = self.current.tables.values();
        for child in tables.filter(|child| change.skips_validation(before, &child.table)) {
            for key in &child.table.foreign_keys {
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
    fn carry_over(&mut self, before: &Epoch, table: &Rc<Table>, change: &SchemaChange) -> Check {
        let name = &table.name;
        let catalog = Rc::clone(&self.current.catalog);
        let shard_count = catalog.layout.shard_count();
        let old = before.tables.get(name);
        // An unaffected table keeps its versions.
        if let Some(old) = old.filter(|old| old.table == *table && old.shard_count == shard_count)
            && !change.may_rewrite(before, table)
        {
            self.current.tables.insert(name.clone(), old.clone());
            return Ok(());
        }
        self.column_renames.extend(change.renames(before, table));
        let derived = change.derive(before, table);
        let mut new = TableVersions::new(table, shard_count);
        derived.rows.iter().for_each(|(row_id, row)| new.load(*row_id, row));
        self.current.tables.insert(name.clone(), new);
        self.unchecked_values += derived.unchecked_values;

        // Other checkers need to know whether what they saw of the table earlier is still valid.
        let keeps_values =
            old.map_or(derived.rows.is_empty(), |old| extends(old, table, &derived.rows));
        let columns = old.map_or(&table.columns, |old| &old.table.columns);
        if !keeps_values || columns.len() != table.columns.len() {
            self.rewritten_at.insert(name.clone(), catalog.version);
        }
        if !keeps_values
            || columns.iter().zip(&table.columns).any(|(old, new)| old.name != new.name)
        {
            self.current.overwritten.push(name.clone());
        }
        // The audit at the end of the run sees only the current row versions, so the old ones are
        // checked for duplicate keys now.
        derived.check.and(old.map_or(Ok(()), |old| old.check_unique(Timestamp::MAX)))
    }

    /// Checks that no asynchronous unique index has admitted a duplicate in any epoch. A later
    /// schema change may have dropped the index, or discarded the old versions of the rows.
    pub(super) fn check_async_unique(&self) -> Check {
        if let Some(description) = &self.async_duplicate {
            return Err(description.clone());
        }
        self.epochs()
            .flat_map(|epoch| epoch.tables.values())
            .try_for_each(TableVersions::check_async_unique)
    }

    /// Checks that the newest rows of `child` have their parents, unless they are exempt.
    pub(super) fn check_foreign_keys(&self, child: &TableVersions) -> Check {
        let Table { name, created_at, foreign_keys, .. } = &*child.table;
        for key in foreign_keys {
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

    /// The epoch before that of `snapshot`, if a statement may have used it instead. A schema
    /// change gets its version before it commits, so a statement can have a later snapshot and
    /// still see the old schema. The snapshot was taken no earlier than `earliest`.
    pub(super) fn alternative_epoch(&self, snapshot: Timestamp, earliest: Time) -> Option<&Epoch> {
        let mut epochs = self.epochs_until(snapshot);
        let epoch = epochs.next()?;
        let is_concurrent =
            earliest <= epoch.began_at && epoch.first_commit.is_none_or(|first| first > snapshot);
        if is_concurrent { epochs.next() } else { None }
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

/// Whether `table` with `rows` is the table `old` with at most some more columns.
fn extends(old: &TableVersions, table: &Table, rows: &Rows) -> bool {
    let width = old.table.columns.len();
    let has_same_type = |(old, new): (&Column, &Column)| {
        // Renaming a user type or adding a value to an enum changes no row.
        let type_id = |column: &Column| column.refinement.user_type().map(|user_type| user_type.id);
        let is_same_user_type = type_id(old).is_some() && type_id(old) == type_id(new);
        old.data_type == new.data_type && (old.refinement == new.refinement || is_same_user_type)
    };
    let is_kept = |LatestRow { row_id, row, .. }: LatestRow<'_>| {
        rows.get(&row_id).is_some_and(|new| new.get(..width) == row.get(..width))
    };
    old.table.created_at == table.created_at
        && width <= table.columns.len()
        && old.table.columns.iter().zip(&table.columns).all(has_same_type)
        && old.originals().count() == rows.len()
        && old.originals().all(is_kept)
}
