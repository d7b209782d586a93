//! Audits: read-only transactions that sum all accounts on all shards.
//!
//! With snapshot reads, the read timestamp comes from the timestamp oracle, the Calvin sequencer or
//! the auditor's clock. A hybrid clock may lag the timestamp of a completed commit. Shards
//! therefore report any commit in the *uncertainty interval*, between the read timestamp and
//! `uncertainty_limit`, and the audit restarts at the newest such commit, as in CockroachDB. One
//! restart suffices: a commit that no shard knew in the first round cannot have completed before
//! the audit began.
//!
//! An *auditor* is a client that runs audits. An audit is identified by an `AttemptId`, whose
//! `client` is the auditor's ID and whose `attempt` is the audit number.

use super::clients::Clients;
use super::clock::{TimestampSource, timestamp_at};
use super::message::{AttemptId, BankEvent, BankEventKind, Message, Timer, TimestampPurpose};
use super::node::Ctx;
use super::snapshot::{AuditRead, LATEST, Subtotal};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};

/// Minimum and maximum pause between an auditor's audits.
const AUDIT_INTERVAL_MICROS: (u64, u64) = (5_000, 50_000);

/// Stands for "none" in `AuditRead::uncertainty_limit` and `Subtotal::uncertain_ts`.
const NO_UNCERTAINTY: u64 = 0;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct AuditResult {
    pub subtotals: Vec<Subtotal>,
    pub latency: Duration,
}

impl AuditResult {
    #[must_use]
    pub fn sum(&self) -> i64 {
        self.subtotals.iter().map(|subtotal| subtotal.sum).sum()
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Auditor {
    /// Monotonically increasing audit number.
    attempt: u32,
    /// `None` while idle.
    started_at: Option<Time>,
    /// Request and response, by shard index.
    shard_reads: Vec<(AuditRead, Option<Subtotal>)>,
}

impl Clients {
    /// Runs one audit that the scenario requested, without using a periodic (background) auditor.
    pub(super) fn start_manual_audit(&mut self, ctx: Ctx<'_, '_>) {
        // Background auditors have the IDs below `config.auditors`.
        let mut auditor_id = self.config.auditors;
        while self.auditors.get(&auditor_id).is_some_and(|it| it.started_at.is_some()) {
            auditor_id += 1;
        }
        self.begin_audit(auditor_id, ctx);
    }

    /// Times out the running audit, or starts the next one.
    pub(super) fn on_audit_timer(&mut self, auditor_id: u32, ctx: Ctx<'_, '_>) {
        if let Some(active) = self.auditors.get(&auditor_id).filter(|it| it.started_at.is_some()) {
            self.end_audit(
                AttemptId { client: auditor_id, attempt: active.attempt },
                BankEventKind::AuditFailed,
                ctx,
            );
        } else if ctx.now < self.config.workload_end {
            self.begin_audit(auditor_id, ctx);
        }
    }

    fn begin_audit(&mut self, auditor_id: u32, ctx: Ctx<'_, '_>) {
        // `first_attempt` derives from the boot time, so numbers keep increasing across restarts.
        let last_attempt =
            self.auditors.get(&auditor_id).map_or(self.first_attempt, |it| it.attempt);
        let audit = AttemptId { client: auditor_id, attempt: last_attempt.wrapping_add(1) };
        let auditor =
            Auditor { attempt: audit.attempt, started_at: Some(ctx.now), shard_reads: Vec::new() };
        self.auditors.insert(auditor_id, auditor);
        // An event's cost is its count of messages and forced writes, which audits leave at zero.
        ctx.trace(BankEvent::without_cost(audit, BankEventKind::AuditStarted));
        ctx.set_timer(Timer::Audit { auditor_id }, self.config.attempt_timeout);
        let (read_ts, uncertainty_limit) =
            match (self.config.settings.clock, self.config.timestamp_node) {
                (TimestampSource::Oracle, Some(to)) => {
                    return self.router.send(
                        to,
                        Message::GetTimestamp(audit, TimestampPurpose::Read),
                        ctx,
                    );
                }
                // `Oracle` is also the default when snapshot reads are off. No node then timestamps
                // audits, and each shard returns its current state.
                (TimestampSource::Oracle, None) => (LATEST, NO_UNCERTAINTY),
                // This clock may lag by `max_offset` while the writer's leads by `max_offset`. One
                // more microsecond covers the logical counter in the writer's timestamp.
                (TimestampSource::Hybrid(max_offset), _) => (
                    timestamp_at(ctx.wall),
                    timestamp_at(ctx.wall + max_offset + max_offset + Duration(1)),
                ),
                // Read at the latest possible true time, which no completed commit exceeds.
                (TimestampSource::CommitWait(max_offset), _) => {
                    (timestamp_at(ctx.wall + max_offset), NO_UNCERTAINTY)
                }
            };
        self.send_audit_reads(audit, &[read_ts], uncertainty_limit, ctx);
    }

    fn active_auditor(&mut self, audit: AttemptId) -> Option<&mut Auditor> {
        self.auditors
            .get_mut(&audit.client)
            .filter(|it| it.attempt == audit.attempt && it.started_at.is_some())
    }

    /// `read_ts` holds one oracle timestamp for all shards, or a Calvin sequence number per shard.
    pub(super) fn on_audit_timestamp(
        &mut self,
        audit: AttemptId,
        read_ts: &[u64],
        ctx: Ctx<'_, '_>,
    ) {
        if self.active_auditor(audit).is_some_and(|it| it.shard_reads.is_empty()) {
            self.send_audit_reads(audit, read_ts, NO_UNCERTAINTY, ctx);
        }
    }

    fn send_audit_reads(
        &mut self,
        audit: AttemptId,
        read_ts: &[u64],
        uncertainty_limit: u64,
        ctx: Ctx<'_, '_>,
    ) {
        let mut shard_reads = Vec::new();
        for (shard, read_ts) in self.config.settings.shards.iter().zip(read_ts.iter().cycle()) {
            let query = AuditRead { audit, read_ts: *read_ts, uncertainty_limit };
            self.router.send(*shard, Message::Read(Rc::new(query)), ctx);
            shard_reads.push((query, None));
        }
        if let Some(auditor) = self.active_auditor(audit) {
            auditor.shard_reads = shard_reads;
        }
    }

    pub(super) fn on_subtotal(
        &mut self,
        from: NodeId,
        response: (AuditRead, Subtotal),
        ctx: Ctx<'_, '_>,
    ) {
        let (query, subtotal) = response;
        let index = self.config.settings.shards.iter().position(|shard| *shard == from);
        let (Some(index), Some(auditor)) = (index, self.active_auditor(query.audit)) else {
            return;
        };
        if let Some((request, reply)) = auditor.shard_reads.get_mut(index)
            && *request == query
        {
            *reply = Some(subtotal);
        }
        let subtotals: Option<Vec<Subtotal>> =
            auditor.shard_reads.iter().map(|(_, reply)| reply.clone()).collect();
        let (Some(subtotals), Some(started_at)) = (subtotals, auditor.started_at) else { return };
        // `uncertain_ts` is a shard's newest commit within the uncertainty interval.
        match subtotals.iter().map(|subtotal| subtotal.uncertain_ts).max() {
            None => {}
            Some(NO_UNCERTAINTY) => {
                let audit = Rc::new(AuditResult { subtotals, latency: ctx.now.since(started_at) });
                self.end_audit(query.audit, BankEventKind::AuditCompleted(audit), ctx);
            }
            Some(newest) => {
                ctx.trace(BankEvent::without_cost(query.audit, BankEventKind::AuditRestarted));
                self.send_audit_reads(query.audit, &[newest], NO_UNCERTAINTY, ctx);
            }
        }
    }

    pub(super) fn end_audit(&mut self, audit: AttemptId, kind: BankEventKind, ctx: Ctx<'_, '_>) {
        let Some(auditor) = self.active_auditor(audit) else { return };
        auditor.started_at = None;
        ctx.trace(BankEvent::without_cost(audit, kind));
        ctx.cancel_timer(Timer::Audit { auditor_id: audit.client });
        // Only background auditors repeat.
        if audit.client < self.config.auditors {
            Self::schedule_next_audit(audit.client, ctx);
        }
    }

    pub(super) fn schedule_next_audit(auditor_id: u32, ctx: Ctx<'_, '_>) {
        let pause = Duration(ctx.rng.between(AUDIT_INTERVAL_MICROS.0, AUDIT_INTERVAL_MICROS.1));
        ctx.set_timer(Timer::Audit { auditor_id }, pause);
    }
}
