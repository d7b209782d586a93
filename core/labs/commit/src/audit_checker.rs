//! Black-box audit checker, which uses only the order of client-visible events and no timestamps.
//!
//! An audit is a read-only transaction that sums the account balances on all shards.
//!
//! An audit is fractured if its sum differs from the bank's total, or if it and the previous audit
//! each saw a write that the other missed. It is stale if a shard reports fewer writes than clients
//! had observed when it began.

use super::auditors::AuditResult;
use super::display::audit_name;
use super::invariants::FirstViolation;
use super::message::{BankEvent, BankEventKind, TransferOutcome};
use super::settings::BankSettings;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;

/// Per-shard vectors are ordered by shard index.
#[derive(Clone, Debug, Default)]
pub(super) struct AuditChecker {
    /// Number of commits on each shard that were acknowledged to clients.
    acked_commits: Vec<u64>,
    /// Lower bound on each shard's write count, from acknowledged commits and completed audits.
    min_writes: Vec<u64>,
    /// For each client's latest bank transfer: each shard's index and its `min_writes` then.
    min_writes_at_transfer_start: BTreeMap<u32, Vec<(usize, u64)>>,
    /// For each auditing client: `min_writes` when its current audit began.
    min_writes_at_audit_start: BTreeMap<u32, Vec<u64>>,
    previous_audit: Option<Rc<AuditResult>>,
    /// Number of audits that ended after some transfer began. Shows that the check was exercised.
    pub(super) audits_after_transfer_began: u64,
    /// Number of audits that began after some transfer committed.
    pub(super) audits_after_commit: u64,
    pub(super) fractured_audit: FirstViolation,
    pub(super) stale_audit: FirstViolation,
}

impl AuditChecker {
    /// Returns true on the first violation of either invariant. `seq` is the event's trace index.
    pub(super) fn observe(&mut self, seq: u32, event: &BankEvent, settings: &BankSettings) -> bool {
        self.acked_commits.resize(settings.shards.len(), 0);
        self.min_writes.resize(settings.shards.len(), 0);
        let client = event.txn.client;
        match &event.kind {
            BankEventKind::Requested(transfer) => {
                let participants = settings.shards_of(&transfer.legs);
                let indexes = (0..self.min_writes.len())
                    .filter(|index| participants.contains(&settings.shards[*index]));
                self.min_writes_at_transfer_start
                    .insert(client, indexes.map(|index| (index, self.min_writes[index])).collect());
            }
            BankEventKind::Completed(TransferOutcome::Committed, _) => {
                for &(index, writes_at_start) in
                    self.min_writes_at_transfer_start.get(&client).into_iter().flatten()
                {
                    self.acked_commits[index] += 1;
                    // The shard holds this write on top of those known when the transfer began, and
                    // at least one write per acknowledged commit.
                    self.min_writes[index] = self.min_writes[index]
                        .max(writes_at_start + 1)
                        .max(self.acked_commits[index]);
                }
            }
            BankEventKind::AuditStarted => {
                self.min_writes_at_audit_start.insert(client, self.min_writes.clone());
            }
            BankEventKind::AuditCompleted(audit) => {
                return self.check_audit(seq, event, audit, settings.initial_total);
            }
            _ => {}
        }
        false
    }

    fn check_audit(
        &mut self,
        seq: u32,
        event: &BankEvent,
        audit: &Rc<AuditResult>,
        total: i64,
    ) -> bool {
        let violations_before = (self.fractured_audit.is_some(), self.stale_audit.is_some());
        let (name, sum) = (audit_name(event.txn), audit.sum());
        if sum != total {
            self.fractured_audit
                .get_or_insert((seq, format!("{name} read a total of {sum} instead of {total}")));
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
        let min_writes_at_start =
            self.min_writes_at_audit_start.remove(&event.txn.client).unwrap_or_default();
        if audit
            .subtotals
            .iter()
            .zip(&min_writes_at_start)
            .any(|(subtotal, lower_bound)| subtotal.write_count < *lower_bound)
        {
            let description =
                format!("{name} missed a transfer that committed before the audit began");
            self.stale_audit.get_or_insert((seq, description));
        }
        for (min_writes, subtotal) in self.min_writes.iter_mut().zip(&audit.subtotals) {
            *min_writes = subtotal.write_count.max(*min_writes);
        }
        self.audits_after_transfer_began +=
            u64::from(!self.min_writes_at_transfer_start.is_empty());
        self.audits_after_commit +=
            u64::from(min_writes_at_start.iter().any(|lower_bound| *lower_bound > 0));
        violations_before != (self.fractured_audit.is_some(), self.stale_audit.is_some())
    }
}
