//! Tracks which versions of each table are in use (Rae et al., 2013; CockroachDB's table leases).
//!
//! An online schema change is safe only if the versions in use are at most one apart. A gateway
//! therefore takes a *lease* on a table when it first uses it, and lists its leases in every
//! heartbeat. The lease moves to a new version once the gateway has heard of that version and its
//! transactions on the old one have ended. A job publishes version n + 1 only when nobody leases a
//! version below n.
//!
//! For example, gateway A has an open transaction that read `orders` under version 4. A job may
//! publish version 5, but must wait for that transaction before it publishes 6. A job on `users`
//! does not wait at all. Nor does the first job wait for gateway B, even if B is down, provided
//! that B has never used `orders`.
//!
//! A gateway's leases expire together with its report (see `liveness`). The shards' fences then
//! keep it from using them (see `shard::schema`).

use super::{GatewayReport, MetadataResponse, MetadataService, ReportSeq};
use crate::txn::{Timestamp, TxnId};
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_sql_query::catalog::Table;
use shardlab_sql_query::table_version::TableId;

/// One version of one table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lease {
    pub table: TableId,
    pub version: u32,
}

impl Lease {
    pub(crate) fn on(table: &Table) -> Self {
        Self { table: table.created_at, version: table.version.number }
    }

    /// Whether `others` has a later version of the same table.
    pub(crate) fn precedes_any(self, others: &[Self]) -> bool {
        others.iter().any(|other| other.table == self.table && self.version < other.version)
    }
}

/// A lease as a gateway reports it.
#[derive(Clone, Copy, Debug)]
pub struct ReportedLease {
    pub lease: Lease,
    /// The open transaction that uses the table; `None` for the gateway's own lease.
    pub user: Option<TxnId>,
    /// The transaction first used the table in the statement that is still running. The client has
    /// seen nothing of the table yet, so that statement can be undone and planned again.
    pub is_tentative: bool,
    /// The transaction's later statements will need its present snapshot.
    pub keeps_snapshot: bool,
}

/// Describes the leases for which a job is waiting.
#[derive(Clone, Debug, Default)]
pub struct LeaseQuery {
    /// The current versions of the tables. Every lease on an older version is awaited.
    pub current: Vec<Lease>,
    /// The transactions with lower IDs that use the tables are awaited, whatever their versions.
    pub users_before: TxnId,
    /// The job has a hold. Tentative users are then not awaited, since the hold turns them away.
    pub is_holding: bool,
    /// Of the users of the current versions, only those that keep their snapshots are awaited.
    pub only_snapshot_users: bool,
    /// A gateway that leases one of the tables must have reported since this timestamp, because an
    /// earlier report may not list all the transactions that use them.
    pub reported_after: Timestamp,
    /// Further transactions that the job is waiting for.
    pub blockers: Vec<TxnId>,
}

impl LeaseQuery {
    fn concerns(&self, held: &ReportedLease) -> bool {
        self.current.iter().any(|current| current.table == held.lease.table)
    }

    fn needs_newer_report(&self, report: &GatewayReport) -> bool {
        // After a failover, a gateway that has yet to report may lease anything.
        let is_unknown = report.seq == ReportSeq::default() && !self.current.is_empty();
        is_unknown
            || (report.written_after < self.reported_after
                && report.leases.iter().any(|held| self.concerns(held)))
    }

    fn awaits(&self, held: &ReportedLease) -> bool {
        let is_earlier_user = held.user.is_some_and(|user| user < self.users_before);
        let is_turned_away = held.is_tentative && self.is_holding;
        let is_unaffected = self.only_snapshot_users && !held.keeps_snapshot;
        self.concerns(held)
            && (held.lease.precedes_any(&self.current)
                || (is_earlier_user && !is_turned_away && !is_unaffected))
    }
}

impl MetadataService {
    /// The numbers of the gateways whose reports keep the query from being answered with `Done`.
    #[must_use]
    pub fn awaited_gateways(&self, query: &LeaseQuery, now: Time) -> Vec<usize> {
        self.gateways_reporting(now, |report| {
            query.needs_newer_report(report)
                || report.leases.iter().any(|held| query.awaits(held))
                || query.blockers.iter().any(|txn| report.live.reported.contains(txn))
        })
    }

    /// Answers `Done` if nothing that the query describes remains. Otherwise lists the awaited
    /// transactions, and those for whose locks they wait in turn. The list is empty if the job
    /// waits only for a gateway's next report.
    pub(super) fn await_leases(&self, query: &LeaseQuery, now: Time) -> MetadataResponse {
        let lacks_report = self.current_reports(now).any(|report| query.needs_newer_report(report));
        let reported = self.current_reports(now).flat_map(|report| report.leases.iter().copied());
        let awaited: Vec<ReportedLease> =
            reported.chain(self.prepared_leases()).filter(|held| query.awaits(held)).collect();
        if !lacks_report && awaited.is_empty() && query.blockers.is_empty() {
            return MetadataResponse::Done;
        }
        let users = awaited.iter().filter_map(|held| held.user);
        MetadataResponse::Awaited(
            self.with_blockers(users.chain(query.blockers.iter().copied()).collect()),
        )
    }

    /// The transactions in `pending`, and all that can be reached from them in the waits-for graph.
    pub(super) fn with_blockers(&self, mut pending: Vec<TxnId>) -> BTreeSet<TxnId> {
        let mut reached = BTreeSet::new();
        while let Some(next) = pending.pop() {
            if reached.insert(next) {
                pending.extend(self.waits_for.get(&next).into_iter().flatten());
            }
        }
        reached
    }
}
