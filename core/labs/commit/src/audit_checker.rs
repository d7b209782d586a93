//! Black-box audit checker, which uses only the order of client-visible events and no timestamps.
//!
//! An audit is a read-only transaction that sums the account balances on all shards.
//!
//! An audit is *fractured* if it saw part of a transfer, or if it and the previous audit each saw a
//! write that the other missed. The sum alone does not reveal every partial transfer: an audit that
//! sees the debit of one payment of 5 and the credit of another still finds the right total. Shards
//! therefore also report a sum in which each transfer has a weight of its own
//! (`snapshot::weighted_change`).
//!
//! An audit is *stale* if a shard lacks a transfer that had been acknowledged when the audit began,
//! or reports fewer writes than clients had observed by then.

use super::auditors::AuditResult;
use super::display::audit_name;
use super::invariants::FirstViolation;
use super::message::{BankEvent, BankEventKind, TransferOutcome};
use super::settings::BankSettings;
use super::snapshot::record_attempt;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;

/// What clients knew at some moment, and what an audit that begins then must therefore see.
/// Per-shard vectors are ordered by shard index.
#[derive(Clone, Debug, Default)]
struct Knowledge {
    /// Lower bound on each shard's write count, from acknowledged commits and completed audits.
    min_writes: Vec<u64>,
    /// For each shard: each client's latest attempt there that was acknowledged as committed.
    acked_attempts: Vec<BTreeMap<u32, u32>>,
    /// Number of transfers acknowledged as committed.
    commit_count: u64,
    /// Number of times that a disk has lost data.
    disk_loss_count: u64,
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

/// Checks each completed audit of one bank.
#[derive(Clone, Debug, Default)]
pub(super) struct AuditChecker {
    /// Number of commits on each shard that were acknowledged to clients.
    acked_commits: Vec<u64>,
    known: Knowledge,
    /// For each client's latest bank transfer: each shard's index and its `min_writes` then.
    min_writes_at_transfer_start: BTreeMap<u32, Vec<(usize, u64)>>,
    /// For each auditing client: `known` when its current audit began.
    known_at_audit_start: BTreeMap<u32, Knowledge>,
    previous_audit: Option<Rc<AuditResult>>,
    /// The highest `commit_count` and `disk_loss_count` at the start of a completed audit.
    audited_commits: u64,
    audited_disk_losses: u64,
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
    /// `seq` is the event's trace index.
    pub(super) fn observe(&mut self, seq: u32, event: &BankEvent, settings: &BankSettings) {
        self.acked_commits.resize(settings.shards.len(), 0);
        self.known.min_writes.resize(settings.shards.len(), 0);
        self.known.acked_attempts.resize(settings.shards.len(), BTreeMap::new());
        let client = event.txn.client;
        match &event.kind {
            BankEventKind::Requested(transfer) => {
                let participants = settings.shards_of(&transfer.legs);
                let indexes = (0..self.known.min_writes.len())
                    .filter(|index| participants.contains(&settings.shards[*index]));
                self.min_writes_at_transfer_start.insert(
                    client,
                    indexes.map(|index| (index, self.known.min_writes[index])).collect(),
                );
            }
            BankEventKind::Applied { .. } => self.has_applied_write = true,
            BankEventKind::Completed(TransferOutcome::Committed, _) => {
                self.known.commit_count += 1;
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
                self.known_at_audit_start.insert(client, self.known.clone());
            }
            BankEventKind::AuditFailed => self.failed_audits += 1,
            BankEventKind::AuditCompleted(audit) => {
                self.check_audit(seq, event, audit, settings.initial_total);
            }
            _ => {}
        }
    }

    pub(super) fn record_disk_loss(&mut self) {
        self.known.disk_loss_count += 1;
    }

    /// Whether a disk has lost data since the start of the last completed audit.
    pub(super) fn has_unaudited_disk_loss(&self) -> bool {
        self.known.disk_loss_count > self.audited_disk_losses
    }

    /// The number of commits acknowledged since the start of the last completed audit.
    pub(super) fn unaudited_commits(&self) -> u64 {
        self.known.commit_count - self.audited_commits
    }

    fn check_audit(&mut self, seq: u32, event: &BankEvent, audit: &Rc<AuditResult>, total: i64) {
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
        let is_ahead = |one: &AuditResult, other: &AuditResult| {
            one.subtotals
                .iter()
                .zip(&other.subtotals)
                .any(|(one, other)| one.write_count > other.write_count)
        };
        let previous_audit = self.previous_audit.replace(audit.clone());
        if previous_audit.is_some_and(|last| is_ahead(&last, audit) && is_ahead(audit, &last)) {
            let description =
                format!("{name} and the previous audit saw transfers in different orders");
            self.fractured_audit.get_or_insert((seq, description));
        }
        let at_start = self.known_at_audit_start.remove(&event.txn.client).unwrap_or_default();
        if at_start.is_missed_by(audit) {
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
        self.audited_commits = self.audited_commits.max(at_start.commit_count);
        self.audited_disk_losses = self.audited_disk_losses.max(at_start.disk_loss_count);
    }
}
