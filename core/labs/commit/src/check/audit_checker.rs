//! Checks what each audit saw. The checker uses the order of events and no timestamps.
//!
//! An audit can be wrong in the three ways below. The crate root defines the other terms.
//!
//! An audit is *fractured* if it saw part of a transfer, or if it and another audit each saw a
//! write that the other missed. The sum alone does not reveal every partial transfer: an audit that
//! sees the debit of one payment of 5 and the credit of another still finds the right total. Shards
//! therefore also report a sum in which each transfer has a weight of its own
//! (`snapshot::weighted_change`).
//!
//! An audit is *stale* if it misses something that clients knew when it began. For example, a
//! client is told at 1 s that its payment has committed, and an audit that begins at 2 s still sees
//! the old balances. Each shard therefore reports how many writes it included, and the latest
//! attempt of each client among them. The checker compares those with the acknowledged transfers
//! and with the earlier audits (`Knowledge`). If a shard loses an acknowledged transfer, later
//! writes can hide the loss in those numbers, so every audit that begins after such a loss counts
//! as stale.
//!
//! An audit is *misordered* if it saw a transfer without an earlier one on the same account. It may
//! then see only whole transfers, and yet a state that no serial execution passes through.
//!
//! Whether the audits suffice for a verdict is decided in `audit_coverage.rs`.

use super::audit_coverage::AuditCoverage;
use super::invariants::{FirstViolation, Violation};
use super::ledger::GlobalLedger;
use crate::system::auditors::AuditResult;
use crate::system::message::{AttemptId, BankEvent, BankEventKind, Transfer, TransferOutcome};
use crate::system::snapshot::{VisibleWrites, record_attempt};
use crate::system::wal::{AppliedLeg, SagaStepStatus};
use crate::view::display::audit_name;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::cow_log::CowLog;
use shardlab_base::{Duration, Time};
use shardlab_runtime::lab::EventMeta;

// An audit's view is kept for comparisons until it is this old and has this many successors.
const VIEW_RETENTION: Duration = Duration::seconds(30);
const MIN_RETAINED_VIEWS: usize = 64;

/// What clients knew at some moment, and what an audit that begins then must therefore see.
/// Per-shard vectors are ordered by shard index.
#[derive(Clone, Debug, Default)]
struct Knowledge {
    /// Lower bound on each shard's write count, from acknowledged commits and completed audits.
    min_writes: Vec<u64>,
    /// For each shard: each client's latest attempt there that was acknowledged as committed.
    acked_attempts: Vec<BTreeMap<u32, u32>>,
    /// Acknowledged sagas with credits still to come. A client's later transfers can overtake these
    /// credits, so the counters above do not reveal that one is missing.
    unfinished_sagas: Vec<Rc<Transfer>>,
    /// An acknowledged transfer is gone from a shard, so no audit can see it.
    has_lost_transfer: bool,
}

fn is_unfinished_saga(transfer: &Transfer, ledger: &GlobalLedger<'_>) -> bool {
    // A shard can still lose a step that it has applied in memory, until the saga has ended.
    let applied_legs = ledger.applied_saga_legs(transfer.txn, &transfer.legs);
    applied_legs
        .is_some_and(|count| count < transfer.legs.len() || ledger.is_in_flight(transfer.txn))
}

/// Whether some shard answered the audit before it had applied its leg of the `saga`.
fn has_missed_leg(audit: &AuditResult, saga: &Transfer, ledger: &GlobalLedger<'_>) -> bool {
    let settings = ledger.settings;
    saga.legs.iter().filter(|leg| leg.delta != 0).any(|leg| {
        let subtotal = audit.subtotals.get(settings.shard_index_of(leg.account));
        let state = ledger.state_of(settings.shard_of(leg.account));
        let (Some(subtotal), Some(state)) = (subtotal, state) else { return false };
        // A shard that has lost data since the read cannot tell what it held then.
        let positions = state.applied_legs.positions();
        if positions.end < subtotal.leg_count {
            return false;
        }
        let expected = AppliedLeg { txn: saga.txn, account: leg.account };
        let has_dropped_legs = positions.start > 0;
        let mut newest_first = positions.rev();
        if let Some(position) =
            newest_first.find(|position| state.applied_legs.get(*position) == Some(&expected))
        {
            return position >= subtotal.leg_count;
        }
        // The leg was applied long ago or never. The atomicity checker judges an expired saga.
        let is_finished = state.expired.covers(saga.txn)
            || state.step_status(saga.txn, leg.account) == Some(SagaStepStatus::Applied);
        !(has_dropped_legs && is_finished)
    })
}

impl Knowledge {
    /// Whether the audit lacks something that clients already knew, which makes it stale.
    fn is_missed_by(&self, audit: &AuditResult) -> bool {
        let mut per_shard = self.min_writes.iter().zip(&self.acked_attempts).zip(&audit.subtotals);
        self.has_lost_transfer
            || per_shard.any(|((min_writes, acked_attempts), subtotal)| {
                let is_missing = |(client, acked): (&u32, &u32)| {
                    subtotal.latest_attempts.get(client).is_none_or(|seen| seen < acked)
                };
                subtotal.write_count < *min_writes || acked_attempts.iter().any(is_missing)
            })
    }
}

/// A lower bound on the number of writes that one shard has applied.
#[derive(Clone, Copy, Debug)]
struct ShardWrites {
    shard_index: usize,
    min_writes: u64,
}

/// The writes that a completed audit saw on each shard.
#[derive(Clone, Debug)]
struct AuditView {
    audit: AttemptId,
    completed_at: Time,
    writes: Vec<VisibleWrites>,
    /// Each shard's highest `VisibleWrites::end` in this view and all earlier ones.
    max_ends: Vec<u64>,
}

/// Whether `writes` includes a write that `other_writes` lacks.
fn is_ahead(writes: &[VisibleWrites], other_writes: &[VisibleWrites]) -> bool {
    writes.iter().zip(other_writes).any(|(seen, other)| seen.is_ahead_of(other))
}

/// Checks each completed audit of one bank.
#[derive(Clone, Debug, Default)]
pub(crate) struct AuditChecker {
    /// Number of commits on each shard that were acknowledged to clients.
    acked_commits: Vec<u64>,
    /// What clients know now.
    known: Knowledge,
    /// For each client's latest transfer: the `min_writes` of its shards when it began.
    min_writes_at_transfer_start: BTreeMap<u32, Vec<ShardWrites>>,
    /// Each client's latest transfer, until it is acknowledged.
    latest_transfers: BTreeMap<u32, Rc<Transfer>>,
    /// For each auditing client: `known` when its current audit began.
    known_at_audit_start: BTreeMap<u32, Knowledge>,
    /// What the recent audits saw, in order of completion.
    views: CowLog<AuditView>,
    /// The `max_ends` of the last view that was dropped.
    dropped_ends: Vec<u64>,
    /// Some audit lacked a write that a dropped view may have had, so the two may disagree.
    pub(crate) has_uncompared_audit: bool,
    pub(crate) coverage: AuditCoverage,
    has_applied_write: bool,
    /// Number of audits that ended after some shard had applied a write. An earlier audit cannot be
    /// fractured, so it is no evidence.
    pub(crate) audits_after_write: u64,
    /// Number of audits that are still running, or that a crash of their auditor interrupted.
    pub(crate) unanswered_audits: u64,
    /// Number of audits that timed out or asked for a snapshot that was too old.
    pub(crate) failed_audits: u64,
    /// Number of audits that began after some transfer committed.
    pub(crate) audits_after_commit: u64,
    pub(crate) fractured_audit: FirstViolation,
    pub(crate) stale_audit: FirstViolation,
    pub(crate) is_last_audit_stale: bool,
    pub(crate) misordered_audit: FirstViolation,
}

impl AuditChecker {
    /// Records that a shard has lost a transfer whose client was told that it committed.
    pub(crate) fn record_lost_transfer(&mut self) {
        self.known.has_lost_transfer = true;
    }

    /// Updates what clients know from one trace event, and checks the audit if the event completes
    /// one.
    pub(crate) fn observe(
        &mut self,
        meta: EventMeta,
        event: &BankEvent,
        ledger: &GlobalLedger<'_>,
    ) {
        let settings = ledger.settings;
        self.acked_commits.resize(settings.shards.len(), 0);
        self.known.min_writes.resize(settings.shards.len(), 0);
        self.known.acked_attempts.resize(settings.shards.len(), BTreeMap::new());
        let client = event.txn.client;
        match &event.kind {
            BankEventKind::Requested(transfer) => {
                self.latest_transfers.insert(client, transfer.clone());
                let participants = settings.shards_of(&transfer.legs);
                let indexes = (0..self.known.min_writes.len())
                    .filter(|index| participants.contains(&settings.shards[*index]));
                let bounds = indexes.map(|shard_index| ShardWrites {
                    shard_index,
                    min_writes: self.known.min_writes[shard_index],
                });
                self.min_writes_at_transfer_start.insert(client, bounds.collect());
            }
            BankEventKind::Applied { .. } => self.has_applied_write = true,
            BankEventKind::Completed(TransferOutcome::Committed, _) => {
                self.coverage.record_commit(client, meta);
                self.record_acknowledged_commit(event.txn, ledger);
            }
            BankEventKind::AuditStarted => {
                self.coverage.record_start(client, meta);
                self.unanswered_audits += 1;
                self.known_at_audit_start.insert(client, self.known.clone());
            }
            BankEventKind::AuditFailed => {
                self.coverage.record_failure(client);
                self.unanswered_audits = self.unanswered_audits.saturating_sub(1);
                self.failed_audits += 1;
            }
            BankEventKind::AuditCompleted(audit) => {
                self.coverage.record_completion(client, audit.latency);
                self.unanswered_audits = self.unanswered_audits.saturating_sub(1);
                self.check_audit(meta, event, audit, ledger);
            }
            _ => {}
        }
    }

    /// Adds a transfer whose client has learned of its commit to what later audits must see.
    fn record_acknowledged_commit(&mut self, txn: AttemptId, ledger: &GlobalLedger<'_>) {
        let sagas = &mut self.known.unfinished_sagas;
        sagas.extend(self.latest_transfers.remove(&txn.client));
        sagas.retain(|transfer| is_unfinished_saga(transfer, ledger));
        let Some(bounds) = self.min_writes_at_transfer_start.get(&txn.client) else { return };
        for at_start in bounds {
            let index = at_start.shard_index;
            self.acked_commits[index] += 1;
            record_attempt(&mut self.known.acked_attempts[index], txn);
            // The shard holds this write on top of those known when the transfer began, and at
            // least one write per acknowledged commit.
            let min_writes = (at_start.min_writes + 1).max(self.acked_commits[index]);
            self.known.min_writes[index] = self.known.min_writes[index].max(min_writes);
        }
    }

    /// Records what `audit` saw, and returns an earlier audit that saw transfers in another order.
    fn record_view(
        &mut self,
        audit: AttemptId,
        result: &AuditResult,
        now: Time,
    ) -> Option<AttemptId> {
        let writes: Vec<VisibleWrites> =
            result.subtotals.iter().map(|subtotal| subtotal.visible_writes.clone()).collect();
        // The search can stop once no remaining view has a write that this audit lacks.
        let may_be_ahead = |view: &&AuditView| {
            view.max_ends.iter().zip(&writes).any(|(end, seen)| *end > seen.first_missing())
        };
        let conflicting = self
            .views
            .iter_from(0)
            .rev()
            .take_while(may_be_ahead)
            .find(|view| is_ahead(&view.writes, &writes) && is_ahead(&writes, &view.writes))
            .map(|view| view.audit);
        let ends: Vec<u64> = writes.iter().map(|seen| seen.end).collect();
        let earlier_ends = self.views.last().map_or(&ends, |view| &view.max_ends);
        let max_ends = ends.iter().zip(earlier_ends).map(|(new, old)| *new.max(old)).collect();
        self.has_uncompared_audit |=
            self.dropped_ends.iter().zip(&writes).any(|(end, seen)| *end > seen.first_missing());
        self.views.push(AuditView { audit, completed_at: now, writes, max_ends });
        self.drop_old_views(now);
        conflicting
    }

    fn drop_old_views(&mut self, now: Time) {
        while self.views.len() > MIN_RETAINED_VIEWS
            && let Some(oldest) = self.views.get(0)
            && now.since(oldest.completed_at) > VIEW_RETENTION
        {
            self.dropped_ends.clone_from(&oldest.max_ends);
            self.views.drop_front(1);
        }
    }

    /// Checks whether a completed audit is fractured, misordered or stale, in that order.
    fn check_audit(
        &mut self,
        meta: EventMeta,
        event: &BankEvent,
        audit: &AuditResult,
        ledger: &GlobalLedger<'_>,
    ) {
        let seq = meta.seq;
        let total = ledger.settings.initial_total;
        let (name, sum) = (audit_name(event.txn), audit.sum());
        if sum != total {
            let description = format!("{name} read a total of {sum} instead of {total}");
            self.fractured_audit.get_or_insert(Violation { seq, description });
        }
        let weighted_sums = audit.subtotals.iter().map(|subtotal| subtotal.weighted_sum);
        if weighted_sums.fold(0, u64::wrapping_add) != 0 {
            let description = format!("{name} saw parts of transfers whose amounts cancel out");
            self.fractured_audit.get_or_insert(Violation { seq, description });
        }
        if let Some(other) = self.record_view(event.txn, audit, meta.at) {
            let description =
                format!("{name} and {} saw transfers in different orders", audit_name(other));
            self.fractured_audit.get_or_insert(Violation { seq, description });
        }
        if audit.subtotals.iter().any(|subtotal| subtotal.lacks_predecessor) {
            let description = format!("{name} saw a transfer without one on which it depends");
            self.misordered_audit.get_or_insert(Violation { seq, description });
        }
        let at_start = self.known_at_audit_start.remove(&event.txn.client).unwrap_or_default();
        let mut sagas = at_start.unfinished_sagas.iter();
        self.is_last_audit_stale =
            at_start.is_missed_by(audit) || sagas.any(|saga| has_missed_leg(audit, saga, ledger));
        if self.is_last_audit_stale {
            let description =
                format!("{name} missed a transfer that committed before the audit began");
            self.stale_audit.get_or_insert(Violation { seq, description });
        }
        // Whatever this audit saw, later audits must see too.
        for (min_writes, subtotal) in self.known.min_writes.iter_mut().zip(&audit.subtotals) {
            *min_writes = subtotal.write_count.max(*min_writes);
        }
        let saw_write = audit.subtotals.iter().any(|subtotal| subtotal.write_count > 0);
        self.audits_after_write += u64::from(self.has_applied_write || saw_write);
        self.audits_after_commit += u64::from(at_start.min_writes.iter().any(|writes| *writes > 0));
    }
}
