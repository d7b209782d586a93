//! Decides whether a user's audit read any row.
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

/// The latest audit of one workload.
#[derive(Clone, Debug)]
struct Scope {
    queries: Vec<String>,
    /// The catalog at that time, with only the tables that had stayed empty.
    empty_tables: Catalog,
}

/// What the audits of each workload of templates could have read.
#[derive(Clone, Debug, Default)]
pub(super) struct AuditScopes {
    workload: Option<Rc<Workload>>,
    /// The tables that have had a row since `workload` started, by `Table::created_at`, each with the
    /// partitions that held these rows.
    filled: BTreeMap<Timestamp, BTreeSet<String>>,
    current: Option<Rc<Scope>>,
    earlier: Vec<Rc<Scope>>,
}

impl AuditScopes {
    pub(super) fn on_started(&mut self, workload: &Rc<Workload>, epoch: &Epoch) {
        // A workload that only changes its load continues the previous one.
        if self.workload.as_ref() != Some(workload) {
            self.workload = Some(Rc::clone(workload));
            self.earlier.extend(self.current.take());
            self.filled.clear();
        }
        self.note_filled_tables(epoch);
    }

    pub(super) fn on_write(&mut self, change: &Change, epoch: &Epoch) {
        if let Some(versions) = epoch.tables.get(&*change.table) {
            self.note_rows(&versions.table, change.before.iter().chain(change.after.row()));
        }
    }

    /// Notes that `queries`, if there are any, have just run on the tables of `epoch`.
    pub(super) fn on_audit(&mut self, queries: Vec<String>, epoch: &Epoch) {
        if queries.is_empty() {
            return;
        }
        self.note_filled_tables(epoch);
        let mut empty_tables = Catalog::clone(&epoch.catalog);
        for (name, table) in &epoch.catalog.tables {
            let Some(leaves) = self.filled.get(&table.created_at) else { continue };
            empty_tables.tables.remove(name);
            if !leaves.is_empty() {
                let mut root = Table { name: format!("filled {name}"), ..Table::clone(table) };
                Rc::make_mut(&mut root.partitions).remove_containing(leaves);
                empty_tables.tables.insert(root.name.clone(), Rc::new(root));
            }
        }
        self.current = Some(Rc::new(Scope { queries, empty_tables }));
    }

    fn note_filled_tables(&mut self, epoch: &Epoch) {
        for versions in epoch.tables.values() {
            self.note_rows(&versions.table, versions.rows());
        }
    }

    fn note_rows<'r>(&mut self, table: &Table, rows: impl Iterator<Item = &'r Row>) {
        for row in rows {
            let leaves = self.filled.entry(table.created_at).or_default();
            // Without partitions, further rows tell nothing new.
            let Some(leaf) = table.leaf_partition(row) else { return };
            leaves.insert(leaf.into());
        }
    }

    /// Whether the last audit of some workload read only tables that had stayed empty.
    pub(super) fn has_vacuous_audit(&self, budget: BudgetRef, now: Time) -> bool {
        self.earlier.iter().chain(&self.current).any(|scope| {
            let mut database = Cluster::unsharded(&scope.empty_tables);
            database.set_budget(budget);
            database.set_wall_clock(now);
            scope.queries.iter().all(|sql| database.run(sql).is_ok())
        })
    }
}
