//! Runs a workload's audit on the final state of the shards.
//!
//! A workload runs the queries of its audit for the last time after its traffic has stopped. Most
//! scenarios keep their traffic running until the end, so that final audit never starts. The same
//! queries then run here, on an unsharded database that is loaded with the rows that the shards
//! actually store. This takes no simulated time and does not change the trace.
//!
//! The crate root defines *audit*.

use super::audit::Audit;
use super::audit_scope::AuditScopes;
use super::final_state::ShardCopies;
use super::history::History;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::{BudgetRef, Time};
use shardlab_sql::catalog::Catalog;
use shardlab_sql::shard::{RowOverwrite, TablePartition};
use shardlab_sql::value::Row;
use shardlab_sql::{Cluster, SqlResult, Value};
use shardlab_workload::{EvidenceGap, TrafficChecker};

/// The end of a run, as the workload's audit needs it.
#[derive(Clone, Copy, Debug)]
pub(super) struct FinalTables<'a> {
    pub(super) history: &'a History,
    pub(super) copies: &'a ShardCopies,
    /// The result of comparing `copies` with `history`.
    pub(super) audit: &'a Audit,
    pub(super) budget: BudgetRef,
    /// The value of `now()` in the audit's queries.
    pub(super) wall_clock: Time,
}

/// Runs a query as the workload's own audit does, so that it cannot change what the next one reads.
fn run_read_only(database: &mut Cluster, sql: &str) -> SqlResult<Vec<Row>> {
    database.run("begin isolation level repeatable read read only")?;
    let replies = database.run(sql);
    database.run("rollback")?;
    Ok(replies?.pop().unwrap_or_default().rows)
}

impl FinalTables<'_> {
    /// Completes the workload's evidence. Returns a gap in it that the workload's checker cannot
    /// see.
    pub(super) fn audit_workload(
        self,
        workload: &mut TrafficChecker,
        scopes: &mut AuditScopes,
    ) -> Option<EvidenceGap> {
        let needs_final_state = workload.needs_final_state();
        if needs_final_state {
            scopes.on_audit(&workload.pending_user_queries(), &self.history.current);
            let mut database = self.load();
            workload.audit_final_state(&mut |sql| {
                run_read_only(database.as_mut().map_err(|error| error.clone())?, sql)
            });
        }
        if let Some(table) = self.audit.damaged_tables.first() {
            // A user's conditions, such as "no balance is negative", may well survive a loss of
            // rows.
            return Some(EvidenceGap::with_detail("a table has lost committed data", table));
        }
        (needs_final_state && self.audit.unavailable_shards > 0)
            .then(|| EvidenceGap::new("a shard was unavailable for the final audit"))
    }

    fn catalog(&self) -> &Catalog {
        &self.history.current.catalog
    }

    fn load(self) -> SqlResult<Cluster> {
        let mut database = Cluster::unsharded(self.catalog());
        database.set_budget(self.budget);
        database.set_wall_clock(self.wall_clock);
        for (name, table) in &self.catalog().tables {
            let stores = self.copies.values().filter_map(|stores| stores.first());
            let stored = stores.filter_map(|store| store.partition(name));
            // A reference table has a copy on every shard. Collecting the rows by ID keeps one of
            // each.
            let rows: BTreeMap<i64, Row> = stored
                .flat_map(TablePartition::rows)
                .filter_map(|row| match row.get(table.columns.len()..) {
                    Some([Value::Integer(row_id)]) => Some((*row_id, Row::clone(&row))),
                    _ => None,
                })
                .collect();
            let writes = rows.iter().map(|(&row_id, row)| RowOverwrite { row_id, row: Some(row) });
            database.overwrite_rows(name, &Vec::from_iter(writes))?;
        }
        Ok(database)
    }
}
