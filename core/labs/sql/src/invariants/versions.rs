//! Every committed version of one table's rows.
//!
//! Versions are chained per row and shard, because only a shard's own commits arrive in order.
//! Clones share the versions and all pages that neither has written since.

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
use shardlab_sql::shard::Change;
use shardlab_sql::txn::Timestamp;
use shardlab_sql::value::Row;

/// Row IDs per page.
const PAGE_ROWS: i64 = 64;

#[derive(Clone, Debug)]
struct Version {
    timestamp: Timestamp,
    row: Option<Row>,
    previous: Option<u32>,
}

#[derive(Clone, Debug, Default)]
struct Page {
    /// The position of the newest version, by row ID and shard.
    heads: BTreeMap<(i64, usize), u32>,
    last_commit: Timestamp,
}

#[derive(Clone, Debug)]
pub(super) struct TableVersions {
    pub(super) table: Rc<Table>,
    pub(super) shard_count: usize,
    versions: CowLog<Version>,
    pages: Rc<BTreeMap<i64, Rc<Page>>>,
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
            self.push((row_id, shard), Timestamp::ZERO, Some(row));
        }
    }

    /// Returns the previous version.
    fn push(
        &mut self,
        key @ (row_id, _): (i64, usize),
        timestamp: Timestamp,
        row: Option<&Row>,
    ) -> Option<&Version> {
        let page =
            Rc::make_mut(Rc::make_mut(&mut self.pages).entry(row_id / PAGE_ROWS).or_default());
        page.last_commit = page.last_commit.max(timestamp);
        let previous = page.heads.insert(key, self.versions.len() as u32);
        self.versions.push(Version { timestamp, row: row.cloned(), previous });
        self.versions.get(previous? as usize)
    }

    pub(super) fn apply(&mut self, shard: usize, change: &Change) -> Check {
        let Change { timestamp, table, row_id, before, after, .. } = change;
        let previous = self.push((*row_id, shard), *timestamp, after.row());
        let problem = if previous.and_then(|it| it.row.as_ref()) != before.as_ref() {
            "over a version other than the last committed one"
        } else if previous.is_some_and(|it| it.timestamp >= *timestamp) {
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

    /// Newest first.
    fn chain(&self, head: u32) -> impl Iterator<Item = &Version> {
        core::iter::successors(self.versions.get(head as usize), |it| {
            self.versions.get(it.previous? as usize)
        })
    }

    fn visible(&self, head: u32, snapshot: Timestamp) -> Option<&Row> {
        self.chain(head).find(|it| it.timestamp <= snapshot)?.row.as_ref()
    }

    fn heads(&self) -> impl Iterator<Item = (i64, usize, u32)> {
        let heads = self.pages.values().flat_map(|page| &page.heads);
        heads.map(|((row_id, shard), head)| (*row_id, *shard, *head))
    }

    /// False for all but the first copy of a reference table.
    pub(super) fn is_original(&self, shard: usize) -> bool {
        shard == 0 || !self.table.is_reference()
    }

    /// The ID, shard and newest version of each stored row, in the order of IDs.
    pub(super) fn latest(&self) -> impl Iterator<Item = (i64, usize, &Row)> {
        self.heads()
            .filter_map(|(id, shard, head)| Some((id, shard, self.visible(head, Timestamp::MAX)?)))
    }

    /// The newest rows with their IDs, without the copies of a reference table.
    pub(super) fn rows_by_id(&self) -> impl Iterator<Item = (i64, &Row)> {
        let originals = self.latest().filter(|(_, shard, _)| self.is_original(*shard));
        originals.map(|(row_id, _, row)| (row_id, row))
    }

    pub(super) fn rows(&self) -> impl Iterator<Item = &Row> {
        self.rows_by_id().map(|(_, row)| row)
    }

    pub(super) fn rows_at(&self, snapshot: Timestamp) -> Vec<&Row> {
        self.pages.keys().flat_map(|page| self.page_rows(*page, snapshot).into_values()).collect()
    }

    fn page_rows(&self, page: i64, snapshot: Timestamp) -> BTreeMap<i64, &Row> {
        let heads = self.pages.get(&page).into_iter().flat_map(|it| &it.heads);
        let originals = heads.filter(|((_, shard), _)| self.is_original(*shard));
        originals
            .filter_map(|((id, _), head)| Some((*id, self.visible(*head, snapshot)?)))
            .collect()
    }

    /// The writes that turn the rows of `old` at `old_snapshot` into this table's at `snapshot`.
    pub(super) fn diff(
        &self,
        snapshot: Timestamp,
        old: &Self,
        old_snapshot: Timestamp,
    ) -> Vec<(i64, Option<&Row>)> {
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
                    writes.push((row_id, Some(row)));
                }
            }
            writes.extend(old_rows.into_keys().map(|row_id| (row_id, None)));
        }
        writes
    }

    /// Checks that no snapshot below `limit` has a row on two shards or a duplicate key.
    pub(super) fn check_unique(&self, limit: Timestamp) -> Check {
        self.check_key("row ID", limit, |row| vec![row[row.len() - 1].clone()])?;
        let mut indexes =
            self.table.indexes.iter().filter(|it| it.unique && it.scope != IndexScope::GlobalAsync);
        indexes.try_for_each(|index| {
            self.check_key(&format!("{} key", index.name), limit, |row| index.key(row))
        })
    }

    fn check_key(&self, name: &str, limit: Timestamp, key: impl Fn(&Row) -> Vec<Value>) -> Check {
        let mut lifetimes = Vec::new();
        for (.., head) in self.heads().filter(|(_, shard, _)| self.is_original(*shard)) {
            let mut end = limit;
            for version in self.chain(head).filter(|it| it.timestamp < limit) {
                let key =
                    version.row.as_ref().map(&key).filter(|it| !it.iter().any(Value::is_null));
                lifetimes.extend(key.map(|key| (key, version.timestamp, end)));
                end = version.timestamp;
            }
        }
        lifetimes.sort_unstable();
        for ((key, _, end), (next_key, start, _)) in lifetimes.iter().zip(lifetimes.iter().skip(1))
        {
            if key == next_key && start < end {
                let (table, key) = (&self.table.name, format_row(key));
                return Err(format!("two rows of {table} have the {name} {key} at {start}"));
            }
        }
        Ok(())
    }
}
