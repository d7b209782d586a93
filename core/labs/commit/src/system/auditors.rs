//! The auditors, which sum all accounts on all shards. `snapshot.rs` has the shards' side, and the
//! crate root defines the terms.
//!
//! An auditor picks a read timestamp, sends it to every shard and adds up the replies. The
//! timestamp comes from the timestamp oracle, from Calvin's sequencer or from the auditor's clock.
//! Without snapshot reads, each shard simply returns its current total.
//!
//! A hybrid clock may lag the timestamp of a commit that has already completed. Shards therefore
//! report any commit in the *uncertainty interval*, between the read timestamp and
//! `uncertainty_limit`, and the audit restarts at the newest such commit, as in CockroachDB. For
//! example, with clock errors of up to 5 ms, an audit at 100 ms finds a commit stamped 104 ms. That
//! commit may have come first, so the audit reads again at 104 ms. One restart suffices, because a
//! commit that no shard knew in the first round cannot have completed before the audit began.
//!
//! An audit is identified by an `AttemptId`, whose `client` is the auditor's ID and whose `attempt`
//! is the audit number.

use super::clients::Clients;
use super::clock::{TimestampSource, timestamp_at};
use super::message::{AttemptId, BankEvent, BankEventKind, Message, Timer, TimestampPurpose};
use super::node::Ctx;
use super::snapshot::{AuditRead, AuditReply, LATEST, Subtotal};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::lab::{QueryReport, QueryStage, ReportedResult};

// A background auditor pauses for a random time within these bounds between its audits.
const MIN_AUDIT_PAUSE_MICROS: u64 = 5_000;
const MAX_AUDIT_PAUSE_MICROS: u64 = 50_000;

/// Stands for "none" in `AuditRead::uncertainty_limit` and `Subtotal::uncertain_ts`.
pub(crate) const NO_UNCERTAINTY: u64 = 0;

/// What a completed audit saw.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct AuditResult {
    /// The reply of each shard, by shard index.
    pub subtotals: Vec<Subtotal>,
    pub latency: Duration,
}

impl AuditResult {
    #[must_use]
    pub fn sum(&self) -> i64 {
        self.subtotals.iter().map(|subtotal| subtotal.sum).sum()
    }
}

impl ReportedResult for AuditResult {
    fn answer_text(&self) -> String {
        format!("it found a total of {}, after {}", self.sum(), self.latency)
    }
}

/// The start or the end of an audit, from which an `audit` command gets its answer.
pub(crate) fn audit_report(event: &BankEvent) -> Option<QueryReport<'_>> {
    let stage = match &event.kind {
        BankEventKind::AuditStarted => QueryStage::Started,
        BankEventKind::AuditCompleted(audit) => QueryStage::Answered(&**audit),
        BankEventKind::AuditFailed => QueryStage::Failed,
        _ => return None,
    };
    Some(QueryReport { client: event.txn.client, stage })
}

/// One auditor and its current audit.
#[derive(Clone, Debug, Default)]
pub(crate) struct Auditor {
    /// Monotonically increasing audit number.
    attempt: u32,
    /// `None` while idle.
    started_at: Option<Time>,
    /// The current round of reads, by shard index. Empty until the read timestamp is known.
    shard_reads: Vec<ShardRead>,
}

impl Auditor {
    /// The latest request, which stays available after its audit has ended.
    pub(crate) fn latest_read(&self) -> Option<AuditRead> {
        self.shard_reads.first().map(|read| read.request)
    }

    fn is_running(&self) -> bool {
        self.started_at.is_some()
    }
}

/// A request to one shard, and its reply once that has arrived.
#[derive(Clone, Debug)]
struct ShardRead {
    request: AuditRead,
    reply: Option<Subtotal>,
}

impl Clients {
    /// Runs one audit that the scenario requested, without using a periodic (background) auditor.
    pub(crate) fn start_manual_audit(&mut self, ctx: Ctx<'_, '_>) {
        // Background auditors have the IDs below `config.auditors`.
        let mut auditor_id = self.config.auditors;
        while self.auditors.get(&auditor_id).is_some_and(Auditor::is_running) {
            auditor_id += 1;
        }
        self.begin_audit(auditor_id, ctx);
    }

    /// Times out the running audit, or starts the next one.
    pub(crate) fn on_audit_timer(&mut self, auditor_id: u32, ctx: Ctx<'_, '_>) {
        if let Some(active) = self.auditors.get(&auditor_id).filter(|auditor| auditor.is_running())
        {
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
            self.auditors.get(&auditor_id).map_or(self.first_attempt, |auditor| auditor.attempt);
        let audit = AttemptId { client: auditor_id, attempt: last_attempt.wrapping_add(1) };
        let auditor =
            Auditor { attempt: audit.attempt, started_at: Some(ctx.now), shard_reads: Vec::new() };
        self.auditors.insert(auditor_id, auditor);
        ctx.trace(BankEvent::without_cost(audit, BankEventKind::AuditStarted));
        ctx.set_timer(Timer::Audit { auditor_id }, self.config.settings.attempt_timeout);
        match (self.config.settings.clock, self.config.timestamp_node) {
            (TimestampSource::Oracle, Some(to)) => {
                self.router.send(to, Message::GetTimestamp(audit, TimestampPurpose::Read), ctx);
            }
            // `Oracle` is also the default when snapshot reads are off. No node then timestamps
            // audits, and each shard returns its current state.
            (TimestampSource::Oracle, None) => {
                self.send_audit_reads(audit, &[LATEST], NO_UNCERTAINTY, ctx);
            }
            (TimestampSource::Hybrid(max_offset), _) => {
                // This clock may lag by `max_offset` while the writer's leads by `max_offset`. One
                // more microsecond covers the logical counter in the writer's timestamp.
                let uncertainty_limit =
                    timestamp_at(ctx.wall + max_offset + max_offset + Duration(1));
                self.send_audit_reads(audit, &[timestamp_at(ctx.wall)], uncertainty_limit, ctx);
            }
            (TimestampSource::CommitWait(max_offset), _) => {
                // Read at the latest possible true time, which no completed commit exceeds.
                let read_ts = timestamp_at(ctx.wall + max_offset);
                self.send_audit_reads(audit, &[read_ts], NO_UNCERTAINTY, ctx);
            }
        }
    }

    /// The auditor that is running `audit`; `None` if that audit has ended.
    fn active_auditor(&mut self, audit: AttemptId) -> Option<&mut Auditor> {
        self.auditors
            .get_mut(&audit.client)
            .filter(|auditor| auditor.attempt == audit.attempt && auditor.is_running())
    }

    /// Starts reading, unless this is a duplicate. `read_ts` holds one oracle timestamp for all
    /// shards, or a Calvin sequence number per shard.
    pub(crate) fn on_audit_timestamp(
        &mut self,
        audit: AttemptId,
        read_ts: &[u64],
        ctx: Ctx<'_, '_>,
    ) {
        if self.active_auditor(audit).is_some_and(|auditor| auditor.shard_reads.is_empty()) {
            self.send_audit_reads(audit, read_ts, NO_UNCERTAINTY, ctx);
        }
    }

    /// Starts a round of reads. A single entry in `read_ts` applies to all shards.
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
            shard_reads.push(ShardRead { request: query, reply: None });
        }
        if let Some(auditor) = self.active_auditor(audit) {
            auditor.shard_reads = shard_reads;
        }
    }

    /// Records a shard's reply. Once all shards have replied, completes or restarts the audit.
    pub(crate) fn on_subtotal(&mut self, from: NodeId, response: AuditReply, ctx: Ctx<'_, '_>) {
        let AuditReply { read: query, subtotal } = response;
        let index = self.config.settings.shards.iter().position(|shard| *shard == from);
        let (Some(index), Some(auditor)) = (index, self.active_auditor(query.audit)) else {
            return;
        };
        // After a restart, a late reply from the first round must not count.
        if let Some(ShardRead { request, reply }) = auditor.shard_reads.get_mut(index)
            && *request == query
        {
            *reply = Some(subtotal);
        }
        let subtotals: Option<Vec<Subtotal>> =
            auditor.shard_reads.iter().map(|read| read.reply.clone()).collect();
        let (Some(subtotals), Some(started_at)) = (subtotals, auditor.started_at) else { return };
        // `uncertain_ts` is a shard's newest commit within the uncertainty interval.
        match subtotals.iter().map(|subtotal| subtotal.uncertain_ts).max() {
            // No read has been sent yet.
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

    /// Ends the audit if it is still running, and traces `kind` as its result.
    pub(crate) fn end_audit(&mut self, audit: AttemptId, kind: BankEventKind, ctx: Ctx<'_, '_>) {
        let Some(auditor) = self.active_auditor(audit) else { return };
        auditor.started_at = None;
        ctx.trace(BankEvent::without_cost(audit, kind));
        ctx.cancel_timer(Timer::Audit { auditor_id: audit.client });
        // Only background auditors repeat.
        if audit.client < self.config.auditors {
            Self::schedule_next_audit(audit.client, ctx);
        }
    }

    pub(crate) fn schedule_next_audit(auditor_id: u32, ctx: Ctx<'_, '_>) {
        let pause = Duration(ctx.rng.between(MIN_AUDIT_PAUSE_MICROS, MAX_AUDIT_PAUSE_MICROS));
        ctx.set_timer(Timer::Audit { auditor_id }, pause);
    }
}
