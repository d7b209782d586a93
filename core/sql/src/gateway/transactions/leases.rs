//! The gateway's side of table leases, which `metadata::leases` explains.
//!
//! A statement is planned with the latest catalog that its gateway knows, and keeps that catalog
//! until it ends. Its transaction leases each table when a request first names it, and holds that
//! lease until it commits or aborts. For example, a transaction inserts into `orders` under version
//! 4, and a job then publishes version 5. The next statement uses version 5, but the lease stays at
//! 4, because the first row has still to be committed.
//!
//! A transaction that keeps its snapshot must not straddle a change that its client can see. If it
//! debited `balance` before an ALTER TABLE replaced that column, and credited it afterwards, no
//! serial order would give its result. It therefore fails with SQLSTATE 40001.

use crate::gateway::connections::session::Session;
use crate::gateway::state::ShardRequests;
use crate::gateway::{Gateway, SessionContext};
use crate::metadata::{Lease, ReportedLease};
use crate::txn::{Rejection, TableUse, restart_error};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::{Catalog, Table};
use shardlab_sql_value::SqlResult;
use smallvec::SmallVec;

impl SessionContext<'_> {
    /// The catalog of the running statement, which may be older than the gateway's.
    pub(crate) fn statement_catalog(&self) -> &Rc<Catalog> {
        self.session.statement_catalog.as_ref().unwrap_or(&self.gateway.committed_catalog)
    }

    /// Leases the tables that the requests name, and returns them for the round's context.
    pub(crate) fn lease_tables(
        &mut self,
        requests: &ShardRequests,
    ) -> SqlResult<SmallVec<TableUse, 2>> {
        let catalog = Rc::clone(self.statement_catalog());
        let mut tables: SmallVec<&Rc<Table>, 2> = SmallVec::new();
        for routed in requests {
            routed.request.for_each_table(&mut |name| {
                if let Some(table) =
                    catalog.tables.get(name).or_else(|| catalog.table_of_index(name))
                    && !tables.iter().any(|known| Rc::ptr_eq(known, table))
                {
                    tables.push(table);
                }
            });
        }
        if self.session.txn.keeps_snapshot() && !tables.is_empty() {
            self.check_same_definitions(&catalog)?;
        }
        if self.session.txn.is_stale_read {
            self.fit_stale_snapshot(&tables)?;
        }
        let is_behind = catalog.version < self.gateway.committed_catalog.version;
        tables.into_iter().map(|table| self.lease(table, is_behind)).collect()
    }

    /// Fails if `catalog` visibly changes a table that an earlier statement has used. Views have no
    /// leases that would tell who has used them, so replacing any of them counts too.
    fn check_same_definitions(&mut self, catalog: &Rc<Catalog>) -> SqlResult<()> {
        let txn = &mut self.session.txn;
        if let Some(earlier) = &txn.last_catalog
            && earlier.version != catalog.version
            && txn.earlier_leases > 0
        {
            let has_changed = |lease: &Lease| {
                let versions =
                    catalog.table_by_id(lease.table).zip(earlier.table_by_id(lease.table));
                versions.is_some_and(|(new, old)| new.differs_visibly_from(old))
            };
            let mut views = earlier.views.iter();
            if txn.leases.iter().take(txn.earlier_leases).any(has_changed)
                || views.any(|(name, old)| catalog.views.get(name).is_some_and(|new| new != old))
            {
                return Err(restart_error("the schema changed between two of its statements"));
            }
        }
        txn.last_catalog = Some(Rc::clone(catalog));
        Ok(())
    }

    /// Leases one table. `is_behind` says that the statement's catalog is no longer the latest.
    fn lease(&mut self, table: &Rc<Table>, is_behind: bool) -> SqlResult<TableUse> {
        let (leases, planned) = (&mut self.session.txn.leases, Lease::on(table));
        let held = leases.iter().copied().find(|held| held.table == planned.table);
        if is_behind {
            // The gateway may have reported that it is done with the old version, so it must not
            // take a new lease on it. A transaction that already has a lease may go on, unless a
            // later version has invalidated its plan or moved keys to other shards.
            let latest = self
                .gateway
                .committed_catalog
                .table_by_id(planned.table)
                .map(|latest| &latest.version);
            let oldest_usable = latest.map(|latest| {
                if held.is_some() {
                    latest.oldest_plan.max(latest.oldest_route)
                } else {
                    latest.number
                }
            });
            if oldest_usable.is_none_or(|oldest| planned.version < oldest) {
                return Err(Rejection::OutdatedPlan.error());
            }
        }
        if held.is_none() {
            leases.push(planned);
            self.gateway.has_unreported_leases |=
                self.gateway.leases.insert(planned.table, planned.version).is_none();
        }
        Ok(TableUse { table: Rc::clone(table), leased_version: held.unwrap_or(planned).version })
    }

    /// Moves a stale read forward if one of its tables has changed since its snapshot. That is
    /// possible only before it has read anything.
    fn fit_stale_snapshot(&mut self, tables: &[&Rc<Table>]) -> SqlResult<()> {
        let Session { txn, trace, .. } = &mut *self.session;
        let published_at =
            tables.iter().map(|table| table.version.published_at).max().unwrap_or_default();
        if txn.snapshot < published_at {
            if !txn.leases.is_empty() {
                return Err(Rejection::SnapshotTooOld.error());
            }
            txn.set_snapshot(published_at);
            trace.snapshot = Some(published_at);
        }
        Ok(())
    }
}

impl Gateway {
    /// The leases of this gateway and of its open transactions.
    #[must_use]
    pub fn leases(&self) -> Vec<ReportedLease> {
        self.list_leases(/* executing */ None)
    }

    /// Whether the driver should send a heartbeat now, because a job may be waiting for it.
    #[must_use]
    pub fn has_unreported_leases(&self) -> bool {
        self.has_unreported_leases
    }

    /// Like `leases`, but also covers `executing`, a session that has been taken out of
    /// `self.sessions` while its statement runs.
    pub(crate) fn list_leases(&self, executing: Option<&Session>) -> Vec<ReportedLease> {
        let own = self.leases.iter().map(|(&table, &version)| ReportedLease {
            lease: Lease { table, version },
            user: None,
            is_tentative: false,
            keeps_snapshot: false,
        });
        let mut leases: Vec<ReportedLease> = own.collect();
        for txn in self
            .sessions
            .values()
            .map(|session| &session.txn)
            .chain(executing.map(|session| &session.txn))
        {
            for (position, lease) in txn.leases.iter().enumerate() {
                leases.push(ReportedLease {
                    lease: *lease,
                    user: txn.id,
                    is_tentative: position >= txn.earlier_leases,
                    keeps_snapshot: txn.keeps_snapshot(),
                });
            }
        }
        leases
    }

    /// Moves the gateway's own leases to the versions in a new catalog.
    ///
    /// If another gateway has published one of those versions, this one announces it to the shards
    /// too. The publisher may have crashed before doing so, and statements would then wait for it.
    pub(crate) fn renew_leases(&mut self, previous: &Catalog, catalog: &Catalog) {
        let old_leases = core::mem::take(&mut self.leases);
        for table in catalog.tables.values() {
            let Some(old_version) = old_leases.get(&table.created_at) else { continue };
            self.leases.insert(table.created_at, table.version.number);
            if *old_version < table.version.number
                && !self.publishing_steps.contains(&table.version.published_by)
            {
                // A shard that loses the table must hear of it too, or its hold would remain.
                let mut shards = table.stored_on(catalog.layout.shard_count());
                if let Some(old) = previous.table_by_id(table.created_at) {
                    shards.extend(old.stored_on(previous.layout.shard_count()));
                }
                self.spread_publication(table, shards);
            }
        }
        self.has_unreported_leases |= self.leases != old_leases;
    }
}
