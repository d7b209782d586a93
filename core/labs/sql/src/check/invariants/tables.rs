//! Gives the observers of parts read access to the checker's copy of the database.
//!
//! An observer compares what its part did, such as a cache's answer, with the committed rows. The
//! parts' crate cannot name the history, so it defines the trait that is implemented here.

use super::commits::CommitChecker;
use super::versions::TableVersions;
use crate::parts::{ColumnRename, CommittedTables, StoredRow, TableSnapshot};
use alloc::boxed::Box;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_sql::catalog::{Catalog, Table};
use shardlab_sql::txn::{Timestamp, TxnId};
use shardlab_sql::value::Row;

/// The committed contents of the database at one moment of the run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CheckedTables<'a> {
    pub(super) commits: &'a CommitChecker,
    pub(super) now: Time,
    pub(super) has_run_ended: bool,
}

impl CommittedTables for CheckedTables<'_> {
    fn now(&self) -> Time {
        self.now
    }

    fn has_run_ended(&self) -> bool {
        self.has_run_ended
    }

    fn catalog(&self) -> &Catalog {
        &self.commits.history.current.catalog
    }

    fn rows(&self, table: &str) -> Box<dyn Iterator<Item = StoredRow<'_>> + '_> {
        let versions = self.commits.history.current.tables.get(table);
        Box::new(versions.into_iter().flat_map(|versions| {
            versions.originals().map(|latest| StoredRow { shard: latest.shard, row: latest.row })
        }))
    }

    fn at(&self, table: &str, snapshot: Timestamp) -> Option<TableSnapshot<'_>> {
        self.commits.history.table_at(table, snapshot)
    }

    fn rows_under(&self, table: &str, version: Timestamp) -> Box<dyn Iterator<Item = &Row> + '_> {
        let epoch = self.commits.history.epoch_at(version);
        Box::new(epoch.tables.get(table).into_iter().flat_map(TableVersions::rows))
    }

    fn is_rewritten_since(&self, table: &str, version: Timestamp) -> bool {
        self.commits.history.rewritten_at.get(table).is_some_and(|rewrite| *rewrite > version)
    }

    fn column_renames(&self, table: &Table, version: Timestamp) -> Vec<&ColumnRename> {
        let all = self.commits.history.column_renames.iter();
        all.filter(|rename| rename.table == table.created_at && rename.version > version).collect()
    }

    fn settled_before(&self) -> Timestamp {
        self.commits.first_unapplied()
    }

    fn is_in_flight(&self, txn: TxnId) -> bool {
        self.commits.is_in_flight(txn)
    }

    fn is_settled(&self) -> bool {
        self.commits.first_unapplied() == Timestamp::MAX
    }
}
