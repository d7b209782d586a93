//! Read access to the checker's copy of the database.

use super::commits::CommitChecker;
use super::schema_change::ColumnRename;
use super::versions::TableVersions;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_sql::catalog::{Catalog, Table};
use shardlab_sql::txn::{Timestamp, TxnId};
use shardlab_sql::value::Row;

/// The committed contents of the database at one moment of the run.
#[derive(Clone, Copy, Debug)]
pub struct Tables<'a> {
    pub(super) commits: &'a CommitChecker,
    pub(super) now: Time,
}

impl<'a> Tables<'a> {
    #[must_use]
    pub fn now(self) -> Time {
        self.now
    }

    #[must_use]
    pub fn catalog(self) -> &'a Catalog {
        &self.commits.history.current.catalog
    }

    /// The committed rows of a table with their shards. Each row ends in its row ID.
    pub fn rows(self, table: &str) -> impl Iterator<Item = (usize, &'a Row)> + use<'a> {
        self.commits.history.current.tables.get(table).into_iter().flat_map(|versions| {
            let rows = versions.latest().map(|(_, shard, row)| (shard, row));
            rows.filter(|(shard, _)| versions.is_original(*shard))
        })
    }

    /// The definition and rows of a table at an earlier snapshot.
    #[must_use]
    pub fn at(self, table: &str, snapshot: Timestamp) -> Option<(&'a Table, Vec<&'a Row>)> {
        let (epoch, _) = self.commits.history.epochs_at(snapshot, Time::ZERO);
        epoch.tables.get(table).map(|versions| (&*versions.table, versions.rows_at(snapshot)))
    }

    /// The last rows that a table had under the catalog `version`, whatever later schema changes did.
    pub fn rows_under(
        self,
        table: &str,
        version: Timestamp,
    ) -> impl Iterator<Item = &'a Row> + use<'a> {
        let (epoch, _) = self.commits.history.epochs_at(version, Time::ZERO);
        epoch.tables.get(table).into_iter().flat_map(TableVersions::rows)
    }

    /// Whether a schema change after the catalog `version` replaced the table or changed its rows.
    /// Such a change has no row events, so sums over an observer's events no longer describe the table.
    #[must_use]
    pub fn is_rewritten_since(self, table: &str, version: Timestamp) -> bool {
        self.commits.history.rewritten_at.get(table).is_some_and(|rewrite| *rewrite > version)
    }

    /// The renames of the table's columns after the catalog `version`, oldest first.
    pub(crate) fn column_renames(self, table: &Table, version: Timestamp) -> Vec<&'a ColumnRename> {
        let all = self.commits.history.column_renames.iter();
        all.filter(|rename| rename.table == table.created_at && rename.version > version).collect()
    }

    /// All shards have applied their shares of the commits below this timestamp.
    #[must_use]
    pub fn settled_before(self) -> Timestamp {
        self.commits.first_unapplied()
    }

    /// Whether some shard has yet to end `txn`, which has been prepared or acknowledged.
    #[must_use]
    pub fn is_in_flight(self, txn: TxnId) -> bool {
        self.commits.is_in_flight(txn)
    }

    /// False while some shard has yet to apply its share of a commit.
    #[must_use]
    pub fn is_settled(self) -> bool {
        self.commits.first_unapplied() == Timestamp::MAX
    }
}
