//! Every committed version of one table's rows, as the checker's own multi-version store.
//!
//! The checker must read the table at any past snapshot, without trusting the shards' version
//! storage. All versions are appended to one log, and each points to the previous version of its
//! row. A read starts at the row's newest version, its *head*, and follows the chain until it is at
//! or below the snapshot. For example, with versions at timestamps 9, 5 and 2, the snapshot 6 sees
//! the one at 5. A chain belongs to one row on one shard, because only a shard's own commits arrive
//! in order.
//!
//! The heads are grouped in pages of consecutive row IDs. A clone, as for a checkpoint, shares the
//! log and all pages that neither side has written since. That also lets `diff` skip unchanged
//! pages.

use super::Check;
use super::compare::format_row;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::cow_log::CowLog;
use shardlab_sql::Value;
use shardlab_sql::catalog::Table;
use shardlab_sql::parse::statement::IndexScope;
use shardlab_sql::shard::{Change, RowOverwrite};
use shardlab_sql::txn::Timestamp;
use shardlab_sql::value::Row;

/// Row IDs per page.
const PAGE_ROWS: i64 = 64;

#[derive(Clone, Debug)]
struct Version {
    timestamp: Timestamp,
    /// `None` for a deletion.
    row: Option<Row>,
    /// The position of the row's previous version in `TableVersions::versions`.
    previous: Option<u32>,
}

#[derive(Clone, Debug, Default)]
struct Page {
    /// The position of each chain's newest version.
    heads: BTreeMap<ChainId, u32>,
    /// The highest timestamp of any version in the page.
    last_commit: Timestamp,
}

/// The versions of one table during one epoch.
#[derive(Clone, Debug)]
pub(super) struct TableVersions {
    pub(super) table: Rc<Table>,
    pub(super) shard_count: usize,
    versions: CowLog<Version>,
    pages: Rc<BTreeMap<i64, Rc<Page>>>,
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
    key: Vec<Value>,
    start: Timestamp,
    end: Timestamp,
}

impl TableVersions {
    pub(super) fn new(table: &Rc<Table>, shard_count: usize) -> Self {
        Self {
            table: Rc::clone(table),
            shard_count,
            versions: CowLog::default(),
            pages: Rc::default(),
        }
    }

    /// Adds a row that precedes every snapshot.
    pub(super) fn load(&mut self, row_id: i64, row: &Row) {
        for shard in self.table.shards_holding(row, self.shard_count) {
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
        let page = Rc::make_mut(
            Rc::make_mut(&mut self.pages).entry(chain.row_id / PAGE_ROWS).or_default(),
        );
        page.last_commit = page.last_commit.max(timestamp);
        let previous = page.heads.insert(chain, self.versions.len() as u32);
        self.versions.push(Version { timestamp, row: row.cloned(), previous });
        self.versions.get(previous? as usize)
    }

    /// Adds a committed change, and checks that it continues its row's chain on the right shard.
    pub(super) fn apply(&mut self, shard: usize, change: &Change) -> Check {
        let Change { timestamp, table, row_id, before, after, .. } = change;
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
    fn chain(&self, head: u32) -> impl Iterator<Item = &Version> {
        core::iter::successors(self.versions.get(head as usize), |version| {
            self.versions.get(version.previous? as usize)
        })
    }

    fn visible(&self, head: u32, snapshot: Timestamp) -> Option<&Row> {
        self.chain(head).find(|version| version.timestamp <= snapshot)?.row.as_ref()
    }

    /// The entries of all pages: each chain with the position of its newest version.
    fn heads(&self) -> impl Iterator<Item = (&ChainId, &u32)> {
        self.pages.values().flat_map(|page| &page.heads)
    }

    /// False for all but the first copy of a reference table.
    pub(super) fn is_original(&self, shard: usize) -> bool {
        shard == 0 || !self.table.is_reference()
    }

    /// The newest version of each stored row, in the order of IDs.
    pub(super) fn latest(&self) -> impl Iterator<Item = LatestRow<'_>> {
        self.heads().filter_map(|(chain, head)| {
            let row = self.visible(*head, Timestamp::MAX)?;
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
        self.pages.keys().flat_map(|page| self.page_rows(*page, snapshot).into_values()).collect()
    }

    /// The rows of one page at `snapshot`, by ID.
    fn page_rows(&self, page: i64, snapshot: Timestamp) -> BTreeMap<i64, &Row> {
        let heads = self.pages.get(&page).into_iter().flat_map(|page| &page.heads);
        let originals = heads.filter(|(chain, _)| self.is_original(chain.shard));
        originals
            .filter_map(|(chain, head)| Some((chain.row_id, self.visible(*head, snapshot)?)))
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
        let may_differ = |page: &&i64| {
            let pages = self.pages.get(page).zip(old.pages.get(page));
            pages.is_none_or(|(new, old)| {
                !Rc::ptr_eq(new, old) || new.last_commit > snapshot.min(old_snapshot)
            })
        };
        let pages: BTreeSet<_> =
            self.pages.keys().chain(old.pages.keys()).filter(may_differ).collect();
        let mut writes = Vec::new();
        for page in pages {
            let mut old_rows = old.page_rows(*page, old_snapshot);
            for (row_id, row) in self.page_rows(*page, snapshot) {
                if old_rows.remove(&row_id).is_none_or(|old| !Rc::ptr_eq(old, row)) {
                    writes.push(RowOverwrite { row_id, row: Some(row) });
                }
            }
            writes.extend(old_rows.into_keys().map(|row_id| RowOverwrite { row_id, row: None }));
        }
        writes
    }

    /// Checks that no snapshot below `limit` has a row on two shards or a duplicate key.
    pub(super) fn check_unique(&self, limit: Timestamp) -> Check {
        self.check_key("row ID", limit, |row| vec![row[row.len() - 1].clone()])?;
        self.check_indexes(limit, |scope| scope != IndexScope::GlobalAsync)
    }

    /// Checks that no asynchronous unique index has admitted a duplicate. Such an index can do that
    /// although every commit is atomic, so this is kept apart from `check_unique`.
    pub(super) fn check_async_unique(&self) -> Check {
        self.check_indexes(Timestamp::MAX, |scope| scope == IndexScope::GlobalAsync)
    }

    fn check_indexes(&self, limit: Timestamp, has_scope: fn(IndexScope) -> bool) -> Check {
        let indexes = self.table.indexes.iter();
        indexes.filter(|index| index.unique && has_scope(index.scope)).try_for_each(|index| {
            self.check_key(&format!("{} key", index.name), limit, |row| index.key(row))
        })
    }

    /// Checks that no two versions with the same `key` were visible at once. After sorting their
    /// lifetimes by key and start, only neighbors need to be compared. Keys with a NULL never
    /// conflict.
    fn check_key(&self, name: &str, limit: Timestamp, key: impl Fn(&Row) -> Vec<Value>) -> Check {
        let mut lifetimes = Vec::new();
        for (_, head) in self.heads().filter(|(chain, _)| self.is_original(chain.shard)) {
            let mut end = limit;
            for version in self.chain(*head).filter(|version| version.timestamp < limit) {
                if let Some(key) = version.row.as_ref().map(&key)
                    && !key.iter().any(Value::is_null)
                {
                    lifetimes.push(Lifetime { key, start: version.timestamp, end });
                }
                end = version.timestamp;
            }
        }
        lifetimes.sort_unstable();
        for (earlier, later) in lifetimes.iter().zip(lifetimes.iter().skip(1)) {
            if earlier.key == later.key && later.start < earlier.end {
                let (table, key, start) = (&self.table.name, format_row(&earlier.key), later.start);
                return Err(format!("two rows of {table} have the {name} {key} at {start}"));
            }
        }
        Ok(())
    }
}
