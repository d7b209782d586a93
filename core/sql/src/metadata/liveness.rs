//! Tracks the running transactions through gateway heartbeats.
//!
//! Declaring a running transaction abandoned is safe: its record decides the outcome either way.

use super::{GatewayReport, MetadataResponse, MetadataService};
use crate::txn::{LiveTxns, Timestamp};
use alloc::rc::Rc;
use shardlab_base::Time;
use shardlab_sql_query::statistics::Estimates;

impl MetadataService {
    pub(super) fn heartbeat(&mut self, report: &Rc<GatewayReport>, now: Time) -> MetadataResponse {
        if let Some(latest) =
            self.reports.get_mut(report.gateway).filter(|(_, it)| it.seq < report.seq)
        {
            *latest = (now, Rc::clone(report));
        }
        for txn in &report.serializable_commits {
            // Fails if the certifier has already forgotten the transaction.
            let _ = self.ssi.commit(*txn, self.clock);
        }
        if let Some(estimates) = &report.estimates {
            Estimates::merge(&mut self.estimates, estimates);
        }
        self.expire_txns(now);
        MetadataResponse::Gossip {
            is_grant: report.wants_grant
                && matches!(self.begin(None, now), Ok(MetadataResponse::Timestamp(_))),
            estimates: Rc::clone(&self.estimates),
            decided: self.decided_prepared(),
            is_worker: self.current_reports(now).next().is_some_and(|it| Rc::ptr_eq(it, report)),
        }
    }

    pub(super) fn survey(&mut self, since: Timestamp, now: Time) -> MetadataResponse {
        if self.current_reports(now).any(|report| report.informed_at < since) {
            return MetadataResponse::RetryLater;
        }
        self.expire_txns(now);
        MetadataResponse::Live(self.live.clone())
    }

    /// The reports of the gateways whose lease has not expired.
    pub(super) fn current_reports(&self, now: Time) -> impl Iterator<Item = &Rc<GatewayReport>> {
        let current =
            self.reports.iter().filter(move |(at, _)| now.since(*at) <= self.config.gateway_lease);
        current.map(|(_, report)| report)
    }

    /// Recomputes the live set. Within a term, a transaction that has left it never returns.
    pub(super) fn expire_txns(&mut self, now: Time) {
        let unreported_from = self.current_reports(now).map(|it| it.live.unreported_from).min();
        let reported = self.current_reports(now).flat_map(|it| it.live.reported.iter().copied());
        self.live = LiveTxns {
            unreported_from: unreported_from.unwrap_or(self.clock).max(self.live.unreported_from),
            reported: reported
                .chain(self.prepared_ids())
                .filter(|id| self.live.contains(*id))
                .collect(),
        };
        self.waits_for.retain(|id, _| self.live.contains(*id));
        self.ssi.abort_unless(|id| self.live.contains(id), &mut self.clock);
        if let Some(holder) =
            self.durable.schema_lock.holder().filter(|id| !self.live.contains(*id))
        {
            self.abort_schema_change(holder);
        }
    }
}
