//! Tracks which transactions are running, through the heartbeats of the gateways.
//!
//! A gateway that crashes leaves its transactions' locks on the shards, and their snapshots would
//! hold back garbage collection for ever. Each gateway therefore reports its transactions
//! periodically, and each report renews its *lease*. A transaction is live if a gateway with a
//! current lease has listed it, or if it is too new to have been listed. Prepared transactions need
//! no gateway.
//!
//! For example, gateway A lists transaction 10 and says that its report is complete below ID 15.
//! Gateway B lists nothing below 20. The live transactions are then 10 and all from 15 on. If A
//! stays silent until its lease expires, only those from 20 on remain.
//!
//! A gateway that is merely slow can lose its lease too. That is safe, because the transaction
//! record on the primary shard decides the outcome either way. The crate root defines the terms.

use super::{GatewayReport, MetadataResponse, MetadataService};
use crate::txn::{LiveTxns, Timestamp, TxnId};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_sql_query::statistics::Estimates;

/// A gateway's report and its arrival time, at which the gateway's lease begins.
#[derive(Clone, Debug)]
pub(super) struct ReceivedReport {
    pub(super) received_at: Time,
    pub(super) report: Rc<GatewayReport>,
}

impl MetadataService {
    /// Stores a report, unless a later one has overtaken it, and answers with the cluster's news.
    pub(super) fn heartbeat(&mut self, report: &Rc<GatewayReport>, now: Time) -> MetadataResponse {
        if let Some(latest) = self.reports.get_mut(report.gateway)
            && latest.report.seq < report.seq
        {
            *latest = ReceivedReport { received_at: now, report: Rc::clone(report) };
        }
        // The report no longer lists these transactions, and may have overtaken their commit
        // requests. They must be marked as committed before `expire_txns` takes them for aborted.
        for txn in &report.serializable_commits {
            // Fails if the certifier has already forgotten the transaction.
            let _ = self.ssi.commit(*txn, self.clock);
        }
        if let Some(estimates) = &report.estimates {
            Estimates::merge(&mut self.estimates, estimates);
        }
        self.expire_txns(now);
        // The live gateway with the lowest number does the cluster's background work. Comparing
        // pointers also rules out a report that was overtaken, since that was not stored.
        let first_report = self.current_reports(now).next();
        MetadataResponse::Gossip {
            is_grant: report.wants_grant,
            is_resharding: self.replicated_schema().jobs().any(|job| job.is_resharding()),
            orphaned_jobs: self.replicated_schema().orphaned_jobs().collect(),
            cancelled_jobs: self.replicated_schema().cancelled_jobs().collect(),
            estimates: Rc::clone(&self.estimates),
            decided: self.decided_prepared(),
            is_worker: first_report.is_some_and(|first| Rc::ptr_eq(first, report)),
        }
    }

    /// Returns the live transactions, once every gateway with a current lease has reported after
    /// receiving a reply with a timestamp of at least `since`. Until then, the caller must retry.
    pub(super) fn survey(&mut self, since: Timestamp, now: Time) -> MetadataResponse {
        if self.current_reports(now).any(|report| report.informed_at < since) {
            return MetadataResponse::RetryLater;
        }
        self.expire_txns(now);
        MetadataResponse::Live(self.live.clone())
    }

    /// The reports of the gateways whose lease has not expired.
    pub(super) fn current_reports(&self, now: Time) -> impl Iterator<Item = &Rc<GatewayReport>> {
        self.reports
            .iter()
            .filter(move |latest| self.is_current(latest, now))
            .map(|latest| &latest.report)
    }

    fn is_current(&self, latest: &ReceivedReport, now: Time) -> bool {
        now.since(latest.received_at) <= self.config.gateway_lease
    }

    /// The numbers of the gateways whose lease has not expired and whose report matches.
    pub(super) fn gateways_reporting(
        &self,
        now: Time,
        matches: impl Fn(&GatewayReport) -> bool,
    ) -> Vec<usize> {
        let numbered = self.reports.iter().enumerate();
        numbered
            .filter(|(_, latest)| self.is_current(latest, now) && matches(&latest.report))
            .map(|(gateway, _)| gateway)
            .collect()
    }

    /// The numbers of the gateways whose reports list `txn`, or are too old to rule it out.
    #[must_use]
    pub fn gateways_keeping_live(&self, txn: TxnId, now: Time) -> Vec<usize> {
        self.gateways_reporting(now, |report| report.live.contains(txn))
    }

    /// Recomputes the live transactions, and removes the others from the waits-for graph, the
    /// certifier and the jobs. Within a Raft term, a transaction that has stopped being live
    /// never becomes live again.
    pub(super) fn expire_txns(&mut self, now: Time) {
        // The slowest gateway's report decides which IDs are covered. Without any, all are.
        let covered_below = self
            .current_reports(now)
            .map(|report| report.live.unreported_from)
            .min()
            .unwrap_or(self.clock);
        let listed =
            self.current_reports(now).flat_map(|report| report.live.reported.iter().copied());
        // A gateway that has lost its lease may report again. Both fields are limited by their old
        // values, so that it cannot revive a transaction that may have been rolled back.
        self.live = LiveTxns {
            unreported_from: covered_below.max(self.live.unreported_from),
            reported: listed
                .chain(self.prepared_ids())
                .filter(|id| self.live.contains(*id))
                .collect(),
        };
        self.waits_for.retain(|id, _| self.live.contains(*id));
        self.ssi.abort_unless(|id| self.live.contains(id), &mut self.clock);
        self.orphan_abandoned_jobs();
    }
}
