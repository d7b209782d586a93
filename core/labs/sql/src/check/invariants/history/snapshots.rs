//! Finds the rows that a statement has read, given its catalog and its snapshot.
//!
//! The two are independent. A transaction keeps its snapshot while catalogs are published, and a
//! commit that the snapshot includes may reach its shard only in a later epoch. An epoch therefore
//! just names the *generation* of each table, which lasts until its rows are converted or replaced.
//! The rows come from the most complete copy of that generation, which is usually the current one.
//!
//! A generation that has ended still receives the commits of the shards that do not know so yet.
//! For example, s1 commits an INSERT with two columns after ADD COLUMN was published. The row
//! enters the old generation as it is, and the new one with the third column. Once s1 has the new
//! column, it refuses the old plans, so the old generation needs none of its later commits.

use super::{Epoch, History};
use crate::check::invariants::versions::{Generation, TableVersions};
use crate::parts::TableSnapshot;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use shardlab_base::Time;
use shardlab_sql::catalog::Table;
use shardlab_sql::shard::Change;
use shardlab_sql::txn::Timestamp;

/// Copies of tables that are no longer pruned, but that late commits still reach.
#[derive(Clone, Debug, Default)]
pub(super) struct Generations(Rc<BTreeMap<Generation, TableVersions>>);

impl Generations {
    pub(super) fn insert(&mut self, versions: &TableVersions) {
        Rc::make_mut(&mut self.0).insert(versions.generation, versions.clone());
    }

    /// Adds a change to each generation of the table `current` whose columns it can be given.
    fn apply(&mut self, current: &TableVersions, shard: usize, change: &Change) {
        let last = current.generation;
        for (generation, versions) in Rc::make_mut(&mut self.0).range_mut(last.first()..=last) {
            if *generation == last || change.table_version <= versions.table.version.number {
                // The current epoch reports any violation.
                let _ = versions.apply(shard, change);
            }
        }
    }

    /// Derives a missing generation from an earlier one, if only column edits lie between them.
    fn upgraded_to(&self, wanted: &TableVersions) -> Option<TableVersions> {
        let (generation, version) = (wanted.generation, &wanted.table.version);
        let (_, old) = self.0.range(generation.first()..=generation).next_back()?;
        let old_version = &old.table.version;
        if old.generation == generation || old_version.rewritten_in != version.rewritten_in {
            return None;
        }
        let mut new = old
            .converted(&wanted.table, |row| version.upgrade(row, old_version.number).into_owned());
        new.generation = generation;
        Some(new)
    }
}

/// All that is needed to read a snapshot after the horizon has passed it.
#[derive(Clone, Debug)]
pub(super) struct Pin {
    epoch: Rc<Epoch>,
    tables: Generations,
    oldest_snapshot: Timestamp,
}

impl History {
    /// Keeps `snapshot` readable. It must not be below the horizon yet.
    pub(super) fn pin(&mut self, snapshot: Timestamp) {
        let epoch = Rc::new(self.epoch_at(snapshot).clone());
        let mut tables = self.retired.clone();
        self.current.tables.values().for_each(|versions| tables.insert(versions));
        let oldest_snapshot = self.horizon.max(epoch.catalog.version);
        self.pinned.insert(snapshot, Pin { epoch, tables, oldest_snapshot });
    }

    /// Adds a change to the pinned snapshots and past generations that must include it.
    pub(super) fn apply_to_copies(&mut self, shard: usize, change: &Change) {
        let Some(current) = self.current.tables.get(&*change.table) else { return };
        if change.table_version < current.table.version.number {
            self.retired.apply(current, shard, change);
        }
        for (_, pin) in self.pinned.range_mut(change.timestamp..) {
            if let Some(upgraded) = pin.tables.upgraded_to(current) {
                pin.tables.insert(&upgraded);
            }
            pin.tables.apply(current, shard, change);
        }
    }

    /// Drops the generations that no remaining epoch names.
    pub(super) fn expire_generations(&mut self) {
        let tables = self.epochs().flat_map(|epoch| epoch.tables.values());
        let named: BTreeSet<Generation> = tables.map(|versions| versions.generation).collect();
        Rc::make_mut(&mut self.retired.0).retain(|generation, _| named.contains(generation));
    }

    fn pin_of(&self, snapshot: Timestamp) -> Option<&Pin> {
        let (_, pin) = self.pinned.range(snapshot..).next()?;
        (pin.oldest_snapshot <= snapshot).then_some(pin)
    }

    /// The epoch of `snapshot`, or `None` if its rows have been pruned.
    fn readable_epoch(&self, snapshot: Timestamp) -> Option<&Epoch> {
        if snapshot >= self.horizon {
            return Some(self.epoch_at(snapshot));
        }
        Some(&self.pin_of(snapshot)?.epoch)
    }

    /// The copy of the generation of `named` that has all commits up to `snapshot`.
    fn complete<'h>(&'h self, named: &'h TableVersions, snapshot: Timestamp) -> &'h TableVersions {
        let generation = named.generation;
        let copy = match self.pin_of(snapshot) {
            Some(pin) => pin.tables.0.get(&generation),
            None => self.retired.0.get(&generation).or_else(|| {
                self.current.tables.values().find(|versions| versions.generation == generation)
            }),
        };
        copy.unwrap_or(named)
    }

    /// The table that had this name at `snapshot`, with the definition of that time.
    pub(crate) fn table_at(&self, name: &str, snapshot: Timestamp) -> Option<TableSnapshot<'_>> {
        let named = self.readable_epoch(snapshot)?.tables.get(name)?;
        let rows = self.complete(named, snapshot).rows_at(snapshot);
        Some(TableSnapshot { table: &named.table, rows })
    }

    /// The epoch of the catalog `version`, unless it has expired.
    pub(crate) fn epoch_of(&self, version: Timestamp) -> Option<&Epoch> {
        let pinned = self.pinned.values().map(|pin| &*pin.epoch);
        self.epochs().rev().chain(pinned).find(|epoch| epoch.catalog.version == version)
    }

    /// The tables of the catalog `version`, ready to be read at `snapshot`. Returns `None` if
    /// either has been pruned.
    pub(crate) fn view(&self, version: Timestamp, snapshot: Timestamp) -> Option<Epoch> {
        self.readable_epoch(snapshot)?;
        let mut view = self.epoch_of(version)?.clone();
        for named in view.tables.values_mut() {
            let upgraded = self.pin_of(snapshot).and_then(|pin| pin.tables.upgraded_to(named));
            *named = upgraded.unwrap_or_else(|| self.complete(named, snapshot).clone());
        }
        Some(view)
    }

    /// The oldest catalog that is right for a snapshot which was taken no earlier than `earliest`.
    /// A catalog gets its version before it commits, so a later snapshot alone does not require it.
    pub(crate) fn required_catalog(&self, snapshot: Timestamp, earliest: Time) -> Timestamp {
        let required = self.epochs_until(snapshot).find(|epoch| epoch.began_at < earliest);
        required.map_or(Timestamp::ZERO, |epoch| epoch.catalog.version)
    }

    /// The latest definition to which the rows of `table` can be upgraded.
    pub(crate) fn latest_definition<'h>(&'h self, table: &'h Table) -> &'h Table {
        let mut definitions =
            self.epochs().rev().filter_map(|epoch| epoch.catalog.table_by_id(table.created_at));
        definitions
            .find(|later| later.version.rewritten_in == table.version.rewritten_in)
            .map_or(table, Rc::as_ref)
    }
}
