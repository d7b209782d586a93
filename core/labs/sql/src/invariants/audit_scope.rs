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

use super::history::Epoch;
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{BudgetRef, Time};
use shardlab_sql::Cluster;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::txn::Timestamp;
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
    /// The tables that have had a row since `workload` started, by `Table::created_at`.
    filled: BTreeSet<Timestamp>,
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

    pub(super) fn on_write(&mut self, table: &str, epoch: &Epoch) {
        self.filled.extend(epoch.tables.get(table).map(|versions| versions.table.created_at));
    }

    /// Notes that `queries`, if there are any, have just run on the tables of `epoch`.
    pub(super) fn on_audit(&mut self, queries: Vec<String>, epoch: &Epoch) {
        if queries.is_empty() {
            return;
        }
        self.note_filled_tables(epoch);
        let mut empty_tables = Catalog::clone(&epoch.catalog);
        empty_tables.tables.retain(|_, table| !self.filled.contains(&table.created_at));
        self.current = Some(Rc::new(Scope { queries, empty_tables }));
    }

    fn note_filled_tables(&mut self, epoch: &Epoch) {
        let filled = epoch.tables.values().filter(|versions| versions.rows().next().is_some());
        self.filled.extend(filled.map(|versions| versions.table.created_at));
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
