//! Checks what each audit saw. The checker uses the order of events and no timestamps.
//!
//! An audit is a read-only transaction that sums the account balances on all shards.
//!
//! An audit is *fractured* if it saw part of a transfer, or if it and another audit each saw a
//! write that the other missed. The sum alone does not reveal every partial transfer: an audit that
//! sees the debit of one payment of 5 and the credit of another still finds the right total. Shards
//! therefore also report a sum in which each transfer has a weight of its own
//! (`snapshot::weighted_change`).
//!
//! An audit is *stale* if a shard lacks a transfer that had been acknowledged when the audit began,
//! or reports fewer writes than clients had observed by then.
//!
//! Whether the audits suffice for a verdict is decided in `audit_coverage.rs`.

use super::audit_coverage::AuditCoverage;
use super::auditors::AuditResult;
use super::display::audit_name;
use super::invariants::FirstViolation;
use super::ledger::GlobalLedger;
use super::message::{AttemptId, BankEvent, BankEventKind, Transfer, TransferOutcome};
use super::snapshot::record_attempt;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::cow_log::CowLog;
use shardlab_runtime::lab::EventMeta;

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
}

fn has_unapplied_step(transfer: &Transfer, ledger: &GlobalLedger<'_>) -> bool {
    let applied_legs = ledger.applied_saga_legs(transfer.txn, &transfer.legs);
    applied_legs.is_some_and(|count| count < transfer.legs.len())
}

impl Knowledge {
    fn is_missed_by(&self, audit: &AuditResult) -> bool {
        let per_shard = self.min_writes.iter().zip(&self.acked_attempts);
        per_shard.zip(&audit.subtotals).any(|((min_writes, acked_attempts), subtotal)| {
            let is_missing = |(client, acked): (&u32, &u32)| {
                subtotal.latest_attempts.get(client).is_none_or(|seen| seen < acked)
            };
            subtotal.write_count < *min_writes || acked_attempts.iter().any(is_missing)
        })
    }
}

/// The number of writes that a completed audit saw on each shard.
#[derive(Clone, Debug)]
struct AuditView {
    audit: AttemptId,
    write_counts: Vec<u64>,
    /// Each shard's highest count in this view and all earlier ones.
    max_write_counts: Vec<u64>,
}

/// Whether `counts` includes a write that `other_counts` lacks.
fn is_ahead(counts: &[u64], other_counts: &[u64]) -> bool {
    counts.iter().zip(other_counts).any(|(count, other_count)| count > other_count)
}

/// Checks each completed audit of one bank.
#[derive(Clone, Debug, Default)]
pub(super) struct AuditChecker {
    /// Number of commits on each shard that were acknowledged to clients.
    acked_commits: Vec<u64>,
    known: Knowledge,
    /// For each client's latest bank transfer: each shard's index and its `min_writes` then.
    min_writes_at_transfer_start: BTreeMap<u32, Vec<(usize, u64)>>,
    latest_transfers: BTreeMap<u32, Rc<Transfer>>,
    /// For each auditing client: `known` when its current audit began.
    known_at_audit_start: BTreeMap<u32, Knowledge>,
    /// What each audit saw, in order of completion.
    views: CowLog<AuditView>,
    pub(super) coverage: AuditCoverage,
    has_applied_write: bool,
    /// Number of audits that ended after some shard had applied a write. No other can be fractured.
    pub(super) audits_after_write: u64,
    /// Number of audits that timed out or asked for a snapshot that was too old.
    pub(super) failed_audits: u64,
    /// Number of audits that began after some transfer committed.
    pub(super) audits_after_commit: u64,
    pub(super) fractured_audit: FirstViolation,
    pub(super) stale_audit: FirstViolation,
}

impl AuditChecker {
    pub(super) fn observe(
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
                self.min_writes_at_transfer_start.insert(
                    client,
                    indexes.map(|index| (index, self.known.min_writes[index])).collect(),
                );
            }
            BankEventKind::Applied { .. } => {
                self.has_applied_write = true;
                // A transfer can commit without its client ever being told.
                let is_acked = self.known.acked_attempts.iter().any(|attempts| {
                    attempts.get(&client).is_some_and(|acked| *acked >= event.txn.attempt)
                });
                if !is_acked {
                    self.coverage.record_commit(meta);
                }
            }
            BankEventKind::Completed(TransferOutcome::Committed, _) => {
                self.coverage.record_commit(meta);
                let sagas = &mut self.known.unfinished_sagas;
                sagas.extend(self.latest_transfers.remove(&client));
                sagas.retain(|transfer| has_unapplied_step(transfer, ledger));
                for &(index, writes_at_start) in
                    self.min_writes_at_transfer_start.get(&client).into_iter().flatten()
                {
                    self.acked_commits[index] += 1;
                    record_attempt(&mut self.known.acked_attempts[index], event.txn);
                    // The shard holds this write on top of those known when the transfer began, and
                    // at least one write per acknowledged commit.
                    self.known.min_writes[index] = self.known.min_writes[index]
                        .max(writes_at_start + 1)
                        .max(self.acked_commits[index]);
                }
            }
            BankEventKind::AuditStarted => {
                self.coverage.record_start(client, meta);
                self.known_at_audit_start.insert(client, self.known.clone());
            }
            BankEventKind::AuditFailed => {
                self.coverage.record_failure(client);
                self.failed_audits += 1;
            }
            BankEventKind::AuditCompleted(audit) => {
                self.coverage.record_completion(client);
                self.check_audit(meta.seq, event, audit, ledger);
            }
            _ => {}
        }
    }

    /// Records what `audit` saw, and returns an earlier audit that saw transfers in another order.
    fn record_view(&mut self, audit: AttemptId, result: &AuditResult) -> Option<AttemptId> {
        let write_counts: Vec<u64> =
            result.subtotals.iter().map(|subtotal| subtotal.write_count).collect();
        // The search can stop once no remaining view has a write that this audit lacks.
        let conflicting = self
            .views
            .iter_from(0)
            .rev()
            .take_while(|view| is_ahead(&view.max_write_counts, &write_counts))
            .find(|view| {
                is_ahead(&view.write_counts, &write_counts)
                    && is_ahead(&write_counts, &view.write_counts)
            })
            .map(|view| view.audit);
        let earlier_counts = self.views.last().map_or(&write_counts, |view| &view.max_write_counts);
        let max_write_counts =
            write_counts.iter().zip(earlier_counts).map(|(new, old)| *new.max(old)).collect();
        self.views.push(AuditView { audit, write_counts, max_write_counts });
        conflicting
    }

    fn check_audit(
        &mut self,
        seq: u32,
        event: &BankEvent,
        audit: &AuditResult,
        ledger: &GlobalLedger<'_>,
    ) {
        let total = ledger.settings.initial_total;
        let (name, sum) = (audit_name(event.txn), audit.sum());
        if sum != total {
            self.fractured_audit
                .get_or_insert((seq, format!("{name} read a total of {sum} instead of {total}")));
        }
        let weighted_sums = audit.subtotals.iter().map(|subtotal| subtotal.weighted_sum);
        if weighted_sums.fold(0, u64::wrapping_add) != 0 {
            let description = format!("{name} saw parts of transfers whose amounts cancel out");
            self.fractured_audit.get_or_insert((seq, description));
        }
        if let Some(other) = self.record_view(event.txn, audit) {
            let description =
                format!("{name} and {} saw transfers in different orders", audit_name(other));
            self.fractured_audit.get_or_insert((seq, description));
        }
        let at_start = self.known_at_audit_start.remove(&event.txn.client).unwrap_or_default();
        // The audit cannot have seen a step that has not run even now.
        let has_missed_step =
            at_start.unfinished_sagas.iter().any(|transfer| has_unapplied_step(transfer, ledger));
        if has_missed_step || at_start.is_missed_by(audit) {
            let description =
                format!("{name} missed a transfer that committed before the audit began");
            self.stale_audit.get_or_insert((seq, description));
        }
        for (min_writes, subtotal) in self.known.min_writes.iter_mut().zip(&audit.subtotals) {
            *min_writes = subtotal.write_count.max(*min_writes);
        }
        let saw_write = audit.subtotals.iter().any(|subtotal| subtotal.write_count > 0);
        self.audits_after_write += u64::from(self.has_applied_write || saw_write);
        self.audits_after_commit += u64::from(at_start.min_writes.iter().any(|writes| *writes > 0));
    }
}
