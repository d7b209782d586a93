//! The committed versions of one table's rows, as the checker's own multi-version store.
//!
//! The checker must read the table at past snapshots, without trusting the shards' version storage.
//! Each version points to the previous version of its row. A read starts at the row's newest
//! version, its *head*, and follows the chain until it is at or below the snapshot. For example,
//! with versions at timestamps 9, 5 and 2, the snapshot 6 sees the one at 5. A chain belongs to one
//! row on one shard, because only a shard's own commits arrive in order.
//!
//! A version that is replaced moves to an undo log, whose front is dropped as the horizon advances
//! (see `pruning`). In the example, the horizon 6 drops the version at 2.
//!
//! The heads are grouped in pages of consecutive row IDs. A clone, as for a checkpoint, shares the
//! log and all pages that neither side has written since. That also lets `diff` skip unchanged
//! pages.

mod redefine;

use super::Check;
use super::compare::format_row;
use super::unique_keys::UniqueKeys;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::num::NonZeroU64;
use core::ops::Range;
use shardlab_base::cow_log::CowLog;
use shardlab_sql::Value;
use shardlab_sql::catalog::{Index, Key, Table};
use shardlab_sql::parse::statement::IndexScope;
use shardlab_sql::shard::{Change, KeyValues, RowOverwrite};
use shardlab_sql::table_version::TableId;
use shardlab_sql::txn::Timestamp;
use shardlab_sql::value::Row;
use shardlab_storage::{CowTree, OrderedStore};

/// Row IDs per page.
const PAGE_ROWS: i64 = 64;
/// A page grows to the next multiple of this many heads. A copied page can have any capacity, so
/// doubling would leave a full one with up to half of its memory unused.
const PAGE_GROWTH: usize = 16;

#[derive(Clone, Debug)]
struct Version {
    timestamp: Timestamp,
    /// `None` for a deletion.
    row: Option<Row>,
    /// The position of the row's previous version in the undo log, counting pruned entries too.
    /// Positions start at 1, which saves eight bytes for each row.
    previous: Option<NonZeroU64>,
}

#[derive(Clone, Debug)]
struct UndoEntry {
    version: Version,
    replaced_at: Timestamp,
}

/// An insert, a delete, or an update of a unique key.
#[derive(Clone, Debug)]
struct KeyChange {
    timestamp: Timestamp,
    chain: ChainId,
    before: Option<Row>,
    after: Option<Row>,
}

/// Two rows that had the same key at `timestamp`.
#[derive(Debug)]
pub(super) struct Duplicate {
    pub(super) timestamp: Timestamp,
    pub(super) is_in_async_index: bool,
    pub(super) description: String,
}

#[derive(Clone, Debug, Default)]
struct Page {
    /// The newest version of each chain, sorted by chain.
    heads: Vec<(ChainId, Version)>,
    /// The highest timestamp of any version in the page.
    last_commit: Timestamp,
}

/// Identifies the rows of a table from one schema change that converts or replaces them to the
/// next.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Generation {
    table: TableId,
    since: Timestamp,
}

impl Generation {
    /// A lower bound for all generations of the same table.
    pub(super) fn first(self) -> Self {
        Self { since: Timestamp::ZERO, ..self }
    }
}

/// The versions of one generation of a table.
#[derive(Clone, Debug)]
pub(super) struct TableVersions {
    pub(super) table: Rc<Table>,
    pub(super) generation: Generation,
    pub(super) shard_count: usize,
    pages: CowTree<i64, Rc<Page>>,
    undo_log: CowLog<UndoEntry>,
    /// The number of entries that have been dropped from the front of `undo_log`.
    pruned_versions: u64,
    unique_keys: Vec<UniqueKeys>,
    /// The changes that the horizon has not passed, and that `unique_keys` therefore lacks.
    key_changes: CowLog<KeyChange>,
}

/// A row on one shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct ChainId {
    row_id: i64,
    shard: usize,
}

/// The newest version of a row, and the shard that must store it.
#[derive(Clone, Copy, Debug)]
pub(super) struct LatestRow<'a> {
    pub(super) row_id: i64,
    pub(super) shard: usize,
    pub(super) row: &'a Row,
}

/// The snapshots from `start` up to, but excluding, `end`, in which a row had this key.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Lifetime {
    key: KeyValues,
    start: Timestamp,
    end: Timestamp,
}

/// The indexes whose keys must be unique. Old rows may violate one that is still being built.
fn unique_indexes(table: &Table) -> impl Iterator<Item = &Index> {
    table.indexes.iter().filter(|index| index.unique && index.state.is_public())
}

impl TableVersions {
    pub(super) fn new(table: &Rc<Table>, shard_count: usize) -> Self {
        Self {
            table: Rc::clone(table),
            generation: Generation { table: table.created_at, since: table.version.published_at },
            shard_count,
            pages: CowTree::default(),
            undo_log: CowLog::default(),
            pruned_versions: 0,
            unique_keys: unique_indexes(table).map(UniqueKeys::new).collect(),
            key_changes: CowLog::default(),
        }
    }

    /// Adds a row that precedes every snapshot.
    pub(super) fn load(&mut self, row_id: i64, row: &Row) {
        for shard in Rc::clone(&self.table).shards_holding(row, self.shard_count) {
            self.push(ChainId { row_id, shard }, Timestamp::ZERO, Some(row));
        }
    }

    /// Makes a version the head of its chain, and returns the previous one.
    fn push(
        &mut self,
        chain: ChainId,
        timestamp: Timestamp,
        row: Option<&Row>,
    ) -> Option<&Version> {
        let position = NonZeroU64::new(self.pruned_versions + self.undo_log.len() as u64 + 1);
        let mut version = Version { timestamp, row: row.cloned(), previous: None };
        let replaced = self.update_page(chain, |page| {
            page.last_commit = page.last_commit.max(timestamp);
            match page.heads.binary_search_by_key(&chain, |(id, _)| *id) {
                Ok(index) => {
                    version.previous = position;
                    Some(core::mem::replace(&mut page.heads[index].1, version))
                }
                Err(index) => {
                    page.heads.reserve_exact(PAGE_GROWTH - page.heads.len() % PAGE_GROWTH);
                    page.heads.insert(index, (chain, version));
                    None
                }
            }
        });
        let before = replaced.as_ref().and_then(|version| version.row.as_ref());
        let keeps_keys = before.zip(row).is_some_and(|(before, after)| {
            self.unique_keys.iter().all(|keys| keys.has_same_key(before, after))
        });
        if !keeps_keys {
            let (before, after) = (before.cloned(), row.cloned());
            self.key_changes.push(KeyChange { timestamp, chain, before, after });
        }
        self.undo_log.push(UndoEntry { version: replaced?, replaced_at: timestamp });
        self.undo_log.last().map(|entry| &entry.version)
    }

    fn page(&self, number: i64) -> Option<&Rc<Page>> {
        self.pages.get(&number).map(|(_, page)| page)
    }

    fn page_numbers(&self) -> impl Iterator<Item = i64> {
        self.pages.scan(..).map(|(number, _)| *number)
    }

    /// Changes the page of `chain`, which exists only while it has heads.
    fn update_page<T>(&mut self, chain: ChainId, update: impl FnOnce(&mut Page) -> T) -> T {
        let number = chain.row_id / PAGE_ROWS;
        let mut new_page = Page::default();
        let page = self.pages.get_mut(&number).map_or(&mut new_page, Rc::make_mut);
        let result = update(page);
        if page.heads.is_empty() {
            self.pages.delete(&number);
        } else if !new_page.heads.is_empty() {
            self.pages.put((number, Rc::new(new_page)));
        }
        result
    }

    /// Drops the versions that no snapshot from `horizon` on can see, and returns the duplicate
    /// keys that the commits up to `horizon` have created.
    pub(super) fn prune(&mut self, horizon: Timestamp) -> Vec<Duplicate> {
        let mut passed = Vec::new();
        for change in core::mem::take(&mut self.key_changes).iter_from(0) {
            if change.timestamp <= horizon {
                passed.push(change.clone());
            } else {
                self.key_changes.push(change.clone());
            }
        }
        passed.sort_by_key(|change| change.timestamp);
        let mut duplicates = self.check_new_indexes(horizon);
        for commit in passed.chunk_by(|left, right| left.timestamp == right.timestamp) {
            self.advance_keys(commit, &mut duplicates);
        }
        for deletion in passed.iter().filter(|change| change.after.is_none()) {
            self.update_page(deletion.chain, |page| {
                page.heads.retain(|(_, head)| head.row.is_some() || head.timestamp > horizon);
            });
        }
        let count =
            self.undo_log.iter_from(0).take_while(|entry| entry.replaced_at <= horizon).count();
        self.undo_log.drop_front(count);
        self.pruned_versions += count as u64;
        duplicates
    }

    /// Finds the duplicates that the validation of a new index has missed, once the horizon has
    /// passed its publication. No later commit has created them, so `advance_keys` reports none.
    fn check_new_indexes(&mut self, horizon: Timestamp) -> Vec<Duplicate> {
        let is_due = |keys: &UniqueKeys| keys.has_unchecked_rows && keys.since < horizon;
        let due = self.unique_keys.iter().filter(|keys| is_due(keys));
        let duplicates = Vec::from_iter(due.filter_map(|keys| {
            let description = self.check_index(keys, horizon).err()?;
            let is_in_async_index = keys.index.scope == IndexScope::GlobalAsync;
            Some(Duplicate { timestamp: horizon, is_in_async_index, description })
        }));
        self.unique_keys.iter_mut().for_each(|keys| keys.has_unchecked_rows &= !is_due(keys));
        duplicates
    }

    /// Applies the changes that have one timestamp to `unique_keys`.
    fn advance_keys(&mut self, commit: &[KeyChange], duplicates: &mut Vec<Duplicate>) {
        let originals: Vec<&KeyChange> =
            commit.iter().filter(|change| self.is_original(change.chain.shard)).collect();
        for row in originals.iter().filter_map(|change| change.before.as_ref()) {
            self.unique_keys.iter_mut().for_each(|keys| keys.release(row));
        }
        for change in originals {
            let (Some(row), timestamp) = (&change.after, change.timestamp) else { continue };
            if self.is_on_other_shard(change.chain, timestamp) {
                let key = [Value::Integer(change.chain.row_id)];
                let description = describe_duplicate(&self.table, "row ID", &key, timestamp);
                duplicates.push(Duplicate { timestamp, is_in_async_index: false, description });
            }
            for keys in &mut self.unique_keys {
                if !keys.claim(row) && timestamp >= keys.since {
                    let (name, key) = (format!("{} key", keys.index.name), keys.index.key(row));
                    duplicates.push(Duplicate {
                        timestamp,
                        is_in_async_index: keys.index.scope == IndexScope::GlobalAsync,
                        description: describe_duplicate(&self.table, &name, &key, timestamp),
                    });
                }
            }
        }
    }

    fn is_on_other_shard(&self, chain: ChainId, snapshot: Timestamp) -> bool {
        let Some(page) = self.page(chain.row_id / PAGE_ROWS) else { return false };
        let first = page.heads.partition_point(|(other, _)| other.row_id < chain.row_id);
        let mut same_row =
            page.heads[first..].iter().take_while(|(other, _)| other.row_id == chain.row_id);
        same_row.any(|(other, head)| {
            other.shard != chain.shard
                && self.is_original(other.shard)
                && self.visible(head, snapshot).is_some()
        })
    }

    /// Adds a committed change, and checks that it continues its row's chain on the right shard.
    pub(super) fn apply(&mut self, shard: usize, change: &Change) -> Check {
        let change = change.upgraded(&self.table);
        let Change { timestamp, table, row_id, before, after, .. } = &*change;
        // A stored row has one more value than its table has columns: the row ID.
        let has_other_columns =
            change.images().any(|row| row.len() != self.table.columns.len() + 1);
        if has_other_columns || change.table_version < self.table.version.rewritten_in {
            return Err(format!("s{shard} wrote to {table} under an outdated schema"));
        }
        let previous = self.push(ChainId { row_id: *row_id, shard }, *timestamp, after.row());
        let problem = if previous.and_then(|version| version.row.as_ref()) != before.as_ref() {
            "over a version other than the last committed one"
        } else if previous.is_some_and(|version| version.timestamp >= *timestamp) {
            "without a later timestamp than the previous version"
        } else if after
            .row()
            .is_some_and(|row| !self.table.shards_holding(row, self.shard_count).contains(&shard))
        {
            "although it belongs on another shard"
        } else {
            return Ok(());
        };
        Err(format!("s{shard} wrote row {row_id} of {table} at {timestamp} {problem}"))
    }

    /// The versions from `head` backwards, newest first.
    fn chain<'v>(&'v self, head: &'v Version) -> impl Iterator<Item = &'v Version> {
        core::iter::successors(Some(head), move |version| {
            let index = version.previous?.get().checked_sub(self.pruned_versions + 1)?;
            self.undo_log.get(index as usize).map(|entry| &entry.version)
        })
    }

    fn visible<'v>(&'v self, head: &'v Version, snapshot: Timestamp) -> Option<&'v Row> {
        self.chain(head).find(|version| version.timestamp <= snapshot)?.row.as_ref()
    }

    /// The entries of all pages: each chain with its newest version.
    fn heads(&self) -> impl Iterator<Item = &(ChainId, Version)> {
        self.pages.scan(..).flat_map(|(_, page)| &page.heads)
    }

    /// False for all but the first copy of a reference table.
    pub(super) fn is_original(&self, shard: usize) -> bool {
        shard == 0 || !self.table.is_reference()
    }

    /// The newest version of each stored row, in the order of IDs.
    pub(super) fn latest(&self) -> impl Iterator<Item = LatestRow<'_>> {
        self.heads().filter_map(|(chain, head)| {
            let row = head.row.as_ref()?;
            Some(LatestRow { row_id: chain.row_id, shard: chain.shard, row })
        })
    }

    /// Like `latest`, but with only one copy of each row of a reference table.
    pub(super) fn originals(&self) -> impl Iterator<Item = LatestRow<'_>> {
        self.latest().filter(|stored| self.is_original(stored.shard))
    }

    pub(super) fn rows(&self) -> impl Iterator<Item = &Row> {
        self.originals().map(|stored| stored.row)
    }

    pub(super) fn rows_at(&self, snapshot: Timestamp) -> Vec<&Row> {
        self.page_numbers().flat_map(|page| self.page_rows(page, snapshot).into_values()).collect()
    }

    /// The rows of one page at `snapshot`, by ID.
    fn page_rows(&self, page: i64, snapshot: Timestamp) -> BTreeMap<i64, &Row> {
        let heads = self.page(page).into_iter().flat_map(|page| &page.heads);
        let originals = heads.filter(|(chain, _)| self.is_original(chain.shard));
        originals
            .filter_map(|(chain, head)| Some((chain.row_id, self.visible(head, snapshot)?)))
            .collect()
    }

    /// The writes that turn the rows of `old` at `old_snapshot` into this table's at `snapshot`.
    pub(super) fn diff(
        &self,
        snapshot: Timestamp,
        old: &Self,
        old_snapshot: Timestamp,
    ) -> Vec<RowOverwrite<'_>> {
        // A shared page is the same at both snapshots unless one of them precedes its last commit.
        let may_differ = |page: &i64| {
            let pages = self.page(*page).zip(old.page(*page));
            pages.is_none_or(|(new, old)| {
                !Rc::ptr_eq(new, old) || new.last_commit > snapshot.min(old_snapshot)
            })
        };
        let pages: BTreeSet<_> =
            self.page_numbers().chain(old.page_numbers()).filter(may_differ).collect();
        let mut writes = Vec::new();
        for page in pages {
            let mut old_rows = old.page_rows(page, old_snapshot);
            for (row_id, row) in self.page_rows(page, snapshot) {
                if old_rows.remove(&row_id).is_none_or(|old| !Rc::ptr_eq(old, row)) {
                    writes.push(RowOverwrite { row_id, row: Some(row) });
                }
            }
            writes.extend(old_rows.into_keys().map(|row_id| RowOverwrite { row_id, row: None }));
        }
        writes
    }

    /// Checks that no retained snapshot below `limit` has a row on two shards or a duplicate key.
    pub(super) fn check_unique(&self, limit: Timestamp) -> Check {
        self.check_key("row ID", Timestamp::ZERO..limit, |row| {
            [row[row.len() - 1].clone()].into()
        })?;
        self.check_indexes(limit, |scope| scope != IndexScope::GlobalAsync)
    }

    /// Checks that no asynchronous unique index has admitted a duplicate. Such an index can do that
    /// although every commit is atomic, so this is kept apart from `check_unique`.
    pub(super) fn check_async_unique(&self, limit: Timestamp) -> Check {
        self.check_indexes(limit, |scope| scope == IndexScope::GlobalAsync)
    }

    fn check_indexes(&self, limit: Timestamp, has_scope: fn(IndexScope) -> bool) -> Check {
        let mut in_scope = self.unique_keys.iter().filter(|keys| has_scope(keys.index.scope));
        in_scope.try_for_each(|keys| self.check_index(keys, limit))
    }

    fn check_index(&self, keys: &UniqueKeys, limit: Timestamp) -> Check {
        let index = &keys.index;
        self.check_key(&format!("{} key", index.name), keys.since..limit, |row| index.key(row))
    }

    /// Checks that no two versions with the same `key` were visible at once. After sorting their
    /// lifetimes by key and start, only neighbors need to be compared. Keys with a NULL never
    /// conflict.
    fn check_key(
        &self,
        name: &str,
        snapshots: Range<Timestamp>,
        key: impl Fn(&Row) -> Key,
    ) -> Check {
        let mut lifetimes = Vec::new();
        for (_, head) in self.heads().filter(|(chain, _)| self.is_original(chain.shard)) {
            let mut end = snapshots.end;
            for version in self.chain(head).filter(|version| version.timestamp < snapshots.end) {
                let start = version.timestamp.max(snapshots.start);
                if snapshots.start < end
                    && let Some(key) = version.row.as_ref().map(&key)
                    && !key.iter().any(Value::is_null)
                {
                    lifetimes.push(Lifetime { key: KeyValues::new(key.iter()), start, end });
                }
                end = version.timestamp;
            }
        }
        lifetimes.sort_unstable();
        for (earlier, later) in lifetimes.iter().zip(lifetimes.iter().skip(1)) {
            if earlier.key == later.key && later.start < earlier.end {
                return Err(describe_duplicate(
                    &self.table,
                    name,
                    &earlier.key.to_vec(),
                    later.start,
                ));
            }
        }
        Ok(())
    }
}

fn describe_duplicate(table: &Table, name: &str, key: &[Value], timestamp: Timestamp) -> String {
    format!("two rows of {} have the {name} {} at {timestamp}", table.name, format_row(key))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(tick: u32) -> Timestamp {
        Timestamp { term: 1, tick, logical: 0 }
    }

    /// Each write is a tick, a row ID, and the row's new key unless it is deleted.
    fn table_after(writes: &[(u32, i64, Option<i64>)]) -> TableVersions {
        let cluster = shardlab_testkit_sql::cluster(1, "create table t (id int primary key)");
        let mut versions =
            TableVersions::new(cluster.shards()[0].partition("t").unwrap().table(), 1);
        for &(tick, row_id, key) in writes {
            let row = key.map(|key| Row::from([Value::Integer(key), Value::Integer(row_id)]));
            versions.push(ChainId { row_id, shard: 0 }, at(tick), row.as_ref());
        }
        versions
    }

    #[test]
    fn a_new_unique_index_forbids_only_the_duplicates_that_outlive_its_publication() {
        for (published_at, is_valid) in [(4, false), (6, true)] {
            let mut old = table_after(&[(1, 1, Some(10)), (2, 2, Some(10)), (5, 2, None)]);
            old.unique_keys.clear();
            let mut table = Table::clone(&old.table);
            table.version.published_at = at(published_at);
            let mut new = old.redefined(&Rc::new(table));
            assert_eq!(new.rows_at(at(3)).len(), 2);
            assert_eq!(new.check_unique(Timestamp::MAX).is_ok(), is_valid);
            assert_eq!(new.prune(at(9)).is_empty(), is_valid);
        }
    }

    #[test]
    fn pruning_keeps_only_what_later_snapshots_see() {
        let mut versions = table_after(&[(2, 1, Some(20)), (5, 1, Some(50)), (9, 1, None)]);
        let checkpoint = versions.clone();
        assert!(versions.prune(at(6)).is_empty());
        assert_eq!(versions.rows_at(at(6))[0][0], Value::Integer(50));
        assert_eq!(versions.undo_log.len(), 1);
        assert!(versions.prune(at(9)).is_empty());
        assert!(versions.pages.is_empty() && versions.undo_log.is_empty());
        assert_eq!(checkpoint.rows_at(at(3))[0][0], Value::Integer(20));
    }

    #[test]
    fn pruning_reports_a_brief_duplicate_but_not_a_swap() {
        let swap = [(1, 1, Some(10)), (1, 2, Some(20)), (2, 1, Some(20)), (2, 2, Some(10))];
        assert!(table_after(&swap).prune(at(2)).is_empty());
        let mut versions = table_after(&[(1, 1, Some(10)), (5, 2, Some(10)), (6, 2, None)]);
        assert!(versions.prune(at(3)).is_empty());
        assert_eq!(versions.prune(at(9)).len(), 1);
    }
}
