//! Decides whether a user's audit read anything that could have violated it.
//!
//! An audit passes if its queries return nothing, which they trivially do on empty tables. At least one
//! query must therefore read a table that had a row while the workload ran. One is enough, because
//! another may well watch a table of errors that should stay empty.
//!
//! At each audit, the tables that have had a row since the workload started are removed from a copy of
//! the catalog. A query that still runs on that copy reads none of them. This test leaves views,
//! partitions and aliases to the SQL engine, whereas they would mislead a search of the query's text.
//! Whatever happens to the tables after a workload's last audit does not affect its copy.
//!
//! If the workload is meant to write, the same test is applied to the tables that its traffic has
//! changed. For example, an audit of `accounts` says nothing about a workload that only inserts into
//! `log`, however many rows `accounts` has.
//!
//! A partition has no entry of its own in the catalog. A filled table with partitions is therefore
//! renamed instead of removed, and keeps only its empty partitions.

use super::history::Epoch;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{BudgetRef, Time};
use shardlab_sql::Cluster;
use shardlab_sql::catalog::{Catalog, Table};
use shardlab_sql::shard::Change;
use shardlab_sql::txn::Timestamp;
use shardlab_sql::value::Row;
use shardlab_workload::Workload;

/// A set of tables and of their partitions.
#[derive(Clone, Debug, Default)]
struct TableSet {
    /// The leaf partitions of each table, by `Table::created_at`, which survives a rename.
    leaves: BTreeMap<Timestamp, BTreeSet<String>>,
}

impl TableSet {
    /// Adds the table and the partitions that hold `rows`, if there are any rows.
    fn add_rows<'r>(&mut self, table: &Table, rows: impl Iterator<Item = &'r Row>) {
        for row in rows {
            let leaves = self.leaves.entry(table.created_at).or_default();
            // Without partitions, further rows tell nothing new.
            let Some(leaf) = table.leaf_partition(row) else { return };
            leaves.insert(leaf.into());
        }
    }

    fn add_change(&mut self, change: &Change, epoch: &Epoch) {
        if let Some(versions) = epoch.tables.get(&*change.table) {
            self.add_rows(&versions.table, change.before.iter().chain(change.after.row()));
        }
    }

    /// A copy of `catalog` in which no query can name a member of this set.
    fn removed_from(&self, catalog: &Catalog) -> Catalog {
        let mut rest = catalog.clone();
        for (name, table) in &catalog.tables {
            let Some(leaves) = self.leaves.get(&table.created_at) else { continue };
            rest.tables.remove(name);
            if !leaves.is_empty() {
                let mut root = Table { name: format!("removed {name}"), ..Table::clone(table) };
                Rc::make_mut(&mut root.partitions).remove_containing(leaves);
                rest.tables.insert(root.name.clone(), Rc::new(root));
            }
        }
        rest
    }
}

/// The tables that the latest audit of one workload has read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scope {
    OnlyEmptyTables,
    /// The workload is meant to write, but the audit has only seen the rows of the set-up.
    OnlyUnchangedTables,
    Sufficient,
}

/// What the audits of each workload of templates could have read.
#[derive(Clone, Debug, Default)]
pub(super) struct AuditScopes {
    workload: Option<Rc<Workload>>,
    /// The tables that have had a row since `workload` started.
    filled: TableSet,
    /// The tables that requests or parts have changed since `workload` started.
    changed: TableSet,
    current: Option<Scope>,
    earlier: Vec<Scope>,
}

impl AuditScopes {
    pub(super) fn on_started(&mut self, workload: &Rc<Workload>, epoch: &Epoch) {
        // A workload that only changes its load continues the previous one.
        if self.workload.as_ref() != Some(workload) {
            self.workload = Some(Rc::clone(workload));
            self.earlier.extend(self.current.take());
            self.filled = TableSet::default();
            self.changed = TableSet::default();
        }
        self.note_filled_tables(epoch);
    }

    pub(super) fn on_write(&mut self, change: &Change, epoch: &Epoch) {
        self.filled.add_change(change, epoch);
    }

    pub(super) fn on_traffic_write(&mut self, change: &Change, epoch: &Epoch) {
        self.changed.add_change(change, epoch);
    }

    /// Notes that `queries`, if there are any, have just run on the tables of `epoch`.
    pub(super) fn on_audit(
        &mut self,
        queries: &[String],
        epoch: &Epoch,
        budget: BudgetRef,
        now: Time,
    ) {
        if queries.is_empty() {
            return;
        }
        self.note_filled_tables(epoch);
        let reads_none_of = |tables: &TableSet| {
            let mut database = Cluster::unsharded(&tables.removed_from(&epoch.catalog));
            database.set_budget(budget);
            database.set_wall_clock(now);
            queries.iter().all(|sql| database.run(sql).is_ok())
        };
        let should_write = self.workload.as_deref().is_some_and(Workload::has_writing_template);
        self.current = Some(if reads_none_of(&self.filled) {
            Scope::OnlyEmptyTables
        } else if should_write && reads_none_of(&self.changed) {
            Scope::OnlyUnchangedTables
        } else {
            Scope::Sufficient
        });
    }

    fn note_filled_tables(&mut self, epoch: &Epoch) {
        for versions in epoch.tables.values() {
            self.filled.add_rows(&versions.table, versions.rows());
        }
    }

    /// Whether the last audit of some workload had this scope.
    pub(super) fn contains(&self, scope: Scope) -> bool {
        self.current == Some(scope) || self.earlier.contains(&scope)
    }
}
