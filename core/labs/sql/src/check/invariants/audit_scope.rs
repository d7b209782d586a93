//! Decides whether a user's audit read anything that could have violated it.
//!
//! A user's *audit* consists of queries that the workload runs to look for inconsistent rows, such
//! as `select * from accounts where balance < 0`. It passes if they return nothing. That pass
//! proves nothing if `accounts` is empty, if the workload only inserts into `log`, or if it only
//! updates `accounts.nickname`. The invariant `consistent-tables` must then be reported as
//! untested.
//!
//! This module therefore records which tables have had rows and which writes the traffic has made.
//! At each audit, it compares that record with the tables and columns that the queries read, their
//! `ReadSet`. The [`Scope`] of the audit is sufficient under two conditions:
//!
//! - Some query reads a table that had a row while the workload ran. One such query is enough,
//!   because another may well watch a table of errors that should stay empty.
//! - If the workload is meant to write, one of its writes could have changed the result of a query.
//!   That is true of an insert or a delete in a table that the query scans, and of an update of a
//!   column that the query reads.
//!
//! A column migration also writes, when its *backfill* copies an old column into a new one. It
//! would copy the initial rows even without any traffic, so its writes count only once the traffic
//! has updated the old column.
//!
//! Only the last audit of each workload decides its scope. Whatever happens to the tables after
//! that audit does not affect the verdict.

use super::history::Epoch;
use crate::parts::ColumnRename;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql::catalog::Table;
use shardlab_sql::shard::Change;
use shardlab_sql::txn::Timestamp;
use shardlab_sql::value::Row;
use shardlab_workload::{ReadSet, TableScan, Workload};

/// A leaf partition, or a whole table if it has no partitions.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Relation {
    /// The table's `created_at`, which survives a rename.
    table: Timestamp,
    leaf: Option<String>,
}

impl Relation {
    fn of_row(table: &Table, row: &Row) -> Self {
        Self { table: table.created_at, leaf: table.leaf_partition(row).map(String::from) }
    }

    fn is_read_by(&self, scan: &TableScan) -> bool {
        scan.table.created_at == self.table
            && self.leaf.as_ref().is_none_or(|leaf| scan.covers_partition(leaf))
    }
}

/// A summary of the writes to one relation.
#[derive(Clone, Debug, Default)]
struct Writes {
    has_insert_or_delete: bool,
    /// The columns whose value an update has changed, by their present names.
    updated_columns: BTreeSet<String>,
}

impl Writes {
    fn add(&mut self, change: &Change, table: &Table) {
        let (Some(before), Some(after)) = (&change.before, change.after.row()) else {
            self.has_insert_or_delete = true;
            return;
        };
        for (column, (old, new)) in table.columns.iter().zip(before.iter().zip(after.iter())) {
            if old != new && !self.updated_columns.contains(&column.name) {
                self.updated_columns.insert(column.name.clone());
            }
        }
    }

    fn may_affect(&self, scan: &TableScan) -> bool {
        self.has_insert_or_delete || !self.updated_columns.is_disjoint(&scan.columns)
    }
}

/// The relations that held the row before and after `change`.
fn changed_relations(change: &Change, table: &Table) -> impl Iterator<Item = Relation> {
    let before = change.before.as_ref().map(|row| Relation::of_row(table, row));
    let after = change.after.row().map(|row| Relation::of_row(table, row));
    let after = after.filter(|after| before.as_ref() != Some(after));
    before.into_iter().chain(after)
}

/// The tables that the latest audit of one workload has read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scope {
    OnlyEmptyTables,
    /// The workload is meant to write, but the audit has only seen the values of the set-up.
    OnlyUnchangedTables,
    Sufficient,
}

/// What the audits of each workload of templates could have read.
#[derive(Clone, Debug, Default)]
pub(super) struct AuditScopes {
    workload: Option<Rc<Workload>>,
    /// The relations that have had a row since `workload` started.
    filled: BTreeSet<Relation>,
    /// The writes by or on behalf of requests since `workload` started.
    changed: BTreeMap<Relation, Writes>,
    /// The scope of the latest audit of `workload`.
    current: Option<Scope>,
    /// The scopes of the last audits of the workloads before it.
    earlier: Vec<Scope>,
}

impl AuditScopes {
    pub(super) fn on_started(&mut self, workload: &Rc<Workload>, epoch: &Epoch) {
        // A workload that only changes its load continues the previous one.
        if self.workload.as_ref() != Some(workload) {
            self.workload = Some(Rc::clone(workload));
            self.earlier.extend(self.current.take());
            self.filled.clear();
            self.changed.clear();
        }
        self.note_filled_tables(epoch);
    }

    pub(super) fn on_write(&mut self, change: &Change, table: &Table) {
        self.filled.extend(changed_relations(change, table));
    }

    pub(super) fn on_traffic_write(&mut self, change: &Change, table: &Table) {
        for relation in changed_relations(change, table) {
            self.changed.entry(relation).or_default().add(change, table);
        }
    }

    /// Notes a write by a migration that copies the column `source`.
    pub(super) fn on_backfill(&mut self, change: &Change, source: &str, table: &Table) {
        let copies_traffic = changed_relations(change, table)
            .filter_map(|relation| self.changed.get(&relation))
            .any(|writes| writes.updated_columns.contains(source));
        if copies_traffic {
            self.on_traffic_write(change, table);
        }
    }

    /// Applies those of `renames` that the catalog with this `version` has introduced.
    pub(super) fn follow_renames(&mut self, renames: &[ColumnRename], version: Timestamp) {
        for (relation, writes) in &mut self.changed {
            let new_name = |name: &String| {
                let rename = renames.iter().find(|rename| {
                    (rename.table, rename.version, &rename.old) == (relation.table, version, name)
                });
                rename.map_or(name, |rename| &rename.new).clone()
            };
            writes.updated_columns = writes.updated_columns.iter().map(new_name).collect();
        }
    }

    /// Notes that `queries`, if there are any, have just run on the tables of `epoch`.
    pub(super) fn on_audit(&mut self, queries: &[String], epoch: &Epoch) {
        if queries.is_empty() {
            return;
        }
        self.note_filled_tables(epoch);
        let read_sets: Option<Vec<ReadSet>> =
            queries.iter().map(|sql| ReadSet::of_condition(sql, &epoch.catalog)).collect();
        // The error of an invalid query is a better explanation than any scope.
        self.current = Some(read_sets.map_or(Scope::Sufficient, |sets| self.scope_of(&sets)));
    }

    fn scope_of(&self, read_sets: &[ReadSet]) -> Scope {
        let scans = || read_sets.iter().flat_map(|read_set| &read_set.scans);
        let is_filled = |scan| self.filled.iter().any(|relation| relation.is_read_by(scan));
        let is_changed = |scan| {
            let mut changed = self.changed.iter();
            changed.any(|(relation, writes)| relation.is_read_by(scan) && writes.may_affect(scan))
        };
        let should_write = self.workload.as_deref().is_some_and(Workload::has_writing_template);
        if !scans().any(is_filled) {
            Scope::OnlyEmptyTables
        } else if should_write && !scans().any(is_changed) {
            Scope::OnlyUnchangedTables
        } else {
            Scope::Sufficient
        }
    }

    fn note_filled_tables(&mut self, epoch: &Epoch) {
        for versions in epoch.tables.values() {
            for row in versions.rows() {
                let relation = Relation::of_row(&versions.table, row);
                let is_partition = relation.leaf.is_some();
                self.filled.insert(relation);
                // Without partitions, further rows tell nothing new.
                if !is_partition {
                    break;
                }
            }
        }
    }

    /// Whether the last audit of some workload had this scope.
    pub(super) fn contains(&self, scope: Scope) -> bool {
        self.current == Some(scope) || self.earlier.contains(&scope)
    }
}
