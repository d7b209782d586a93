//! Checks that each transfer takes effect on all of its shards or on none, and that its client is
//! told the truth. The crate root defines the terms.
//!
//! The checker keeps one record per attempt, which lists the shards that prepared, committed or
//! aborted it, and the response that its client received. A *partial commit* is an attempt that n1
//! commits and n2 aborts, for example. A *false response* is one that contradicts what a shard did.
//!
//! Trace events alone cannot reveal all violations, so the checker also reads the nodes' state from
//! the `GlobalLedger`:
//!
//! - A shard that loses its disk reports nothing. If n1 and n2 commit a transfer and n2 is then
//!   wiped, no shard has aborted, but half of the transfer is gone. After every fault,
//!   `recheck_all` therefore asks whether the shards still remember what they prepared and
//!   committed.
//! - A crash can lose the event of a commit or abort that is nonetheless durable. At the end of the
//!   run, `finish` reads those outcomes from the shards.
//! - A shard that never heard of a transfer reports no abort. `finish` therefore also requires that
//!   each committed transfer is on all of its shards, unless some node is still working on it.
//!
//! A run need not end, so `review` makes the checks of `finish` for each transfer on which no node
//! has worked for a while. Shards forget old writes and saga steps, so a record keeps its own copy
//! of that evidence.
//!
//! To bound its memory, the checker evicts a client's old records once they can reveal nothing that
//! a later record would not reveal too (`record_mut`).

use super::invariants::{FirstViolation, Violation};
use super::ledger::GlobalLedger;
use crate::system::message::{AttemptId, BankEvent, BankEventKind, Leg, TransferOutcome};
use crate::system::protocol::Protocol;
use crate::system::wal::SagaStepStatus;
use crate::view::display::txn_name;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};

/// Once a client has this many records, its finished attempts may be evicted. `is_superseded_by`
/// decides which of them are no longer needed.
const MAX_TRACKED_ATTEMPTS: usize = 32;
/// A transfer on which no node has worked for this long is judged as if the run had ended.
pub(crate) const SETTLING_TIME: Duration = Duration::seconds(10);

/// What the shards did with one attempt, and what its client was told.
#[derive(Clone, Debug, Default)]
struct TransferRecord {
    /// The attempt's number among those of its client.
    attempt: u32,
    legs: Rc<[Leg]>,
    /// The sequence number of the transfer's latest event.
    last_seq: u32,
    /// Shards that committed. Saga progress is read from node state instead, because steps can be
    /// compensated.
    applied_shards: Vec<NodeId>,
    /// Some shard aborted after preparing or, under Calvin, refused to execute its part.
    has_aborted_shard: bool,
    /// Shards that prepared, have not finished and still remember the transfer.
    prepared_shards: Vec<NodeId>,
    /// Shards that lost their prepare in a crash.
    lost_prepares: Vec<NodeId>,
    /// Some shard committed, and then lost all record of the transfer.
    has_lost_commit: bool,
    /// An operator forced a shard to commit, whether or not the others had voted.
    is_forced: bool,
    /// Whether the client was told that the transfer committed; `None` if unknown.
    reported_committed: Option<bool>,
    /// The position of the write in each shard's `LegHistory`, noted before it is dropped.
    archived_writes: BTreeMap<NodeId, usize>,
    /// For a saga, the last observed status of each leg.
    step_statuses: Vec<Option<SagaStepStatus>>,
    /// Since when every review has found no node working on the transfer.
    idle_since: Option<Time>,
    /// A review has made the final checks.
    is_settled: bool,
}

impl TransferRecord {
    /// Whether the shard's state includes a write of the transfer.
    fn has_applied(&self, shard: NodeId, txn: AttemptId, ledger: &GlobalLedger<'_>) -> bool {
        let Some(state) = ledger.state_of(shard) else { return false };
        let first_retained = state.applied_legs.positions().start;
        self.archived_writes.get(&shard).is_some_and(|position| *position < first_retained)
            || state.applied_legs.iter().rev().any(|leg| leg.txn == txn)
    }

    /// The status of each leg on its shard or, once that has expired, the last one observed. Empty
    /// unless the transfer is a saga.
    fn read_step_statuses(
        &self,
        txn: AttemptId,
        ledger: &GlobalLedger<'_>,
    ) -> Vec<Option<SagaStepStatus>> {
        if !is_saga(ledger.settings.protocol) {
            return Vec::new();
        }
        let statuses = self.legs.iter().enumerate().map(|(index, leg)| {
            let state = ledger.state_of(ledger.settings.shard_of(leg.account))?;
            if state.expired.covers(txn) {
                *self.step_statuses.get(index)?
            } else {
                state.step_status(txn, leg.account)
            }
        });
        statuses.collect()
    }

    /// The number of applied legs; `None` if the transfer is not a saga or has not started.
    fn applied_saga_legs(&self, txn: AttemptId, ledger: &GlobalLedger<'_>) -> Option<usize> {
        let statuses = self.read_step_statuses(txn, ledger);
        let applied = statuses.iter().filter(|status| **status == Some(SagaStepStatus::Applied));
        statuses.iter().any(Option::is_some).then(|| applied.count())
    }

    /// Inspects node state, because a lost prepare emits no event.
    fn detect_lost_prepares(&mut self, txn: AttemptId, ledger: &GlobalLedger<'_>) {
        let lost = self.prepared_shards.extract_if(.., |shard| ledger.has_forgotten(*shard, txn));
        self.lost_prepares.extend(lost);
    }

    /// Sets `has_lost_commit` if a shard has lost a write that it reported, and cannot repeat it.
    fn detect_lost_commit(&mut self, txn: AttemptId, ledger: &GlobalLedger<'_>) {
        // A saga's coordinator and Calvin's sequencer resend a transfer for as long as their log
        // has it, so the shard may yet repeat a write that it has lost.
        let protocol = ledger.settings.protocol;
        let is_repeatable =
            (is_saga(protocol) || protocol == Protocol::Calvin) && ledger.is_in_flight(txn);
        // A shard that has lost only its commit record is prepared again, and can still learn the
        // outcome.
        let has_lost_write = self.applied_shards.iter().any(|shard| {
            ledger.state_of(*shard).is_some_and(|state| !state.prepared.contains_key(&txn))
                && !self.has_applied(*shard, txn, ledger)
        });
        self.has_lost_commit |= !is_repeatable && has_lost_write;
    }

    /// Learns the outcome on each shard that has released its locks without an event.
    fn detect_silent_outcomes(&mut self, txn: AttemptId, ledger: &GlobalLedger<'_>) {
        for shard in self.prepared_shards.clone() {
            let has_released_locks =
                ledger.state_of(shard).is_some_and(|state| !state.prepared.contains_key(&txn));
            if !has_released_locks {
                continue;
            }
            self.forget_prepare(shard);
            if self.has_applied(shard, txn, ledger) {
                self.applied_shards.push(shard);
            } else {
                self.has_aborted_shard = true;
            }
        }
    }

    /// Stops tracking a shard's prepare because it finished or prepared again.
    fn forget_prepare(&mut self, shard: NodeId) {
        self.prepared_shards.retain(|other| *other != shard);
        self.lost_prepares.retain(|other| *other != shard);
    }

    fn is_partly_applied_saga(&self, txn: AttemptId, ledger: &GlobalLedger<'_>) -> bool {
        let applied_legs = self.applied_saga_legs(txn, ledger);
        applied_legs.is_some_and(|count| (1..self.legs.len()).contains(&count))
    }

    /// Whether a shard or the client knows of a commit that some shard has not performed. Always
    /// false for a saga, whose steps can be compensated; see `is_partly_applied_saga`.
    fn has_missing_commit(&self, txn: AttemptId, ledger: &GlobalLedger<'_>) -> bool {
        let is_committed = !self.applied_shards.is_empty() || self.reported_committed == Some(true);
        let lacks_write = |shard: &NodeId| {
            !self.applied_shards.contains(shard) && !self.has_applied(*shard, txn, ledger)
        };
        is_committed
            && !is_saga(ledger.settings.protocol)
            && ledger.settings.shards_of(&self.legs).iter().any(lacks_write)
    }

    fn is_cross_shard_commit(&self, ledger: &GlobalLedger<'_>) -> bool {
        !self.applied_shards.is_empty() && ledger.settings.shards_of(&self.legs).len() > 1
    }

    fn is_applied_everywhere(&self, ledger: &GlobalLedger<'_>) -> bool {
        let participants = ledger.settings.shards_of(&self.legs);
        participants.iter().all(|shard| self.applied_shards.contains(shard))
    }

    /// Whether this record is redundant, because a shard that lost this transfer would also lose
    /// one of the `later` ones. A log loses its newest records first, so it suffices to remember
    /// each shard's latest transfers. The later transfer must be acknowledged if this one is, and
    /// must span shards if this one does, so that its loss violates the same invariants.
    fn is_superseded_by<'r>(&self, later: &(impl Iterator<Item = &'r Self> + Clone)) -> bool {
        let is_acked = |record: &Self| record.reported_committed == Some(true);
        let spans_shards = |record: &Self| {
            record.applied_shards.iter().any(|shard| Some(shard) != record.applied_shards.first())
        };
        self.applied_shards.iter().all(|shard| {
            later.clone().any(|other| {
                other.applied_shards.contains(shard)
                    && (is_acked(other) || !is_acked(self))
                    && (spans_shards(other) || !spans_shards(self))
            })
        })
    }

    /// Whether the client was told of a commit, which every participant has since performed.
    fn is_confirmed(&self, ledger: &GlobalLedger<'_>) -> bool {
        self.reported_committed == Some(true) && self.is_applied_everywhere(ledger)
    }
}

fn is_saga(protocol: Protocol) -> bool {
    matches!(protocol, Protocol::Saga | Protocol::Queued)
}

/// The first partial commit and the first false response to a client, and the evidence that the run
/// could have produced either.
#[derive(Clone, Debug, Default)]
pub(crate) struct AtomicityChecker {
    /// The recent attempts of each client, oldest first.
    transfers: BTreeMap<u32, VecDeque<TransferRecord>>,
    /// The position in each shard's `LegHistory` up to which `archive_writes` has read.
    archived_until: BTreeMap<NodeId, usize>,
    /// Some shard has applied its part of a transfer that spans shards.
    pub(crate) has_cross_shard_commit: bool,
    /// Some transfer that spans shards and has committed on one of them has a known outcome on all.
    pub(crate) has_cross_shard_outcome: bool,
    /// Some transfer was reported as committed and applied on all its shards.
    pub(crate) has_confirmed_commit: bool,
    /// Some shard has committed or aborted a transfer for which it held locks.
    pub(crate) has_released_lock: bool,
    /// Some transfer was reported as committed, but a shard has lost or aborted it for good.
    pub(crate) has_lost_acknowledged_transfer: bool,
    /// Set at the end: the attempts whose outcome some shard has yet to apply.
    pub(crate) unfinished_count: u64,
    pub(crate) partial_commit: FirstViolation,
    pub(crate) false_response: FirstViolation,
}

impl AtomicityChecker {
    fn record(&self, txn: AttemptId) -> Option<&TransferRecord> {
        self.transfers.get(&txn.client)?.iter().find(|record| record.attempt == txn.attempt)
    }

    /// Whether the shard's state includes a write of `txn`, which must be in flight.
    pub(crate) fn has_applied(
        &self,
        shard: NodeId,
        txn: AttemptId,
        ledger: &GlobalLedger<'_>,
    ) -> bool {
        self.record(txn).unwrap_or(&TransferRecord::default()).has_applied(shard, txn, ledger)
    }

    /// Notes the writes of tracked transfers that the shards will drop from their histories next.
    pub(crate) fn archive_writes(&mut self, ledger: &GlobalLedger<'_>) {
        for node in &ledger.nodes {
            let history = &node.state.applied_legs;
            let oldest = history.oldest_generation();
            if oldest.is_empty()
                || self.archived_until.insert(node.address, oldest.end) == Some(oldest.end)
            {
                continue;
            }
            for position in oldest {
                let Some(leg) = history.get(position) else { continue };
                let mut attempts = self.transfers.get_mut(&leg.txn.client).into_iter().flatten();
                if let Some(record) = attempts.find(|record| record.attempt == leg.txn.attempt) {
                    record.archived_writes.entry(node.address).or_insert(position);
                }
            }
        }
    }

    /// The legs of a transfer; empty if it is no longer tracked.
    pub(crate) fn legs(&mut self, txn: AttemptId, ledger: &GlobalLedger<'_>) -> Rc<[Leg]> {
        self.record_mut(txn, ledger).legs.clone()
    }

    /// The number of a transfer's legs; `None` if it is no longer tracked.
    pub(crate) fn leg_count(&self, txn: AttemptId) -> Option<usize> {
        let record = self.record(txn)?;
        (!record.legs.is_empty()).then_some(record.legs.len())
    }

    /// Whether the client has been told that the transfer committed.
    pub(crate) fn is_acknowledged(&self, txn: AttemptId) -> bool {
        let mut attempts = self.transfers.get(&txn.client).into_iter().flatten();
        attempts
            .any(|record| record.attempt == txn.attempt && record.reported_committed == Some(true))
    }

    /// Whether the shard has prepared a transfer and has not reported its outcome.
    pub(crate) fn awaits_outcome_from(&self, shard: NodeId) -> bool {
        self.transfers.values().flatten().any(|record| record.prepared_shards.contains(&shard))
    }

    /// Whether a shard has forgotten a transfer for which it held locks.
    pub(crate) fn has_lost_prepare(&self) -> bool {
        self.transfers.values().flatten().any(|record| !record.lost_prepares.is_empty())
    }

    /// The record of an attempt. If it has to be created, an old record that can no longer reveal a
    /// violation may be evicted, which keeps the memory of a long run bounded.
    fn record_mut(&mut self, txn: AttemptId, ledger: &GlobalLedger<'_>) -> &mut TransferRecord {
        let has_partial_commit = self.partial_commit.is_some();
        let attempts = self.transfers.entry(txn.client).or_default();
        let existing = attempts.iter().rposition(|record| record.attempt == txn.attempt);
        let index = existing.unwrap_or_else(|| {
            // A partly applied transfer is reported only once it has settled, so its record must
            // stay until then.
            let is_evictable = |index: &usize| {
                let record = &attempts[*index];
                let later = attempts.range(index + 1..);
                let old_txn = AttemptId { attempt: record.attempt, ..txn };
                !ledger.is_in_flight(old_txn)
                    && (record.is_settled
                        || !record.is_forced && !record.is_partly_applied_saga(old_txn, ledger))
                    && record.is_superseded_by(&later)
                    && (has_partial_commit || !record.has_missing_commit(old_txn, ledger))
            };
            // The newest records stay, because events about them may still arrive.
            let old_count = (attempts.len() + 1).saturating_sub(MAX_TRACKED_ATTEMPTS);
            if let Some(evicted_index) = (0..old_count).find(is_evictable) {
                attempts.remove(evicted_index);
            }
            attempts
                .push_back(TransferRecord { attempt: txn.attempt, ..TransferRecord::default() });
            attempts.len() - 1
        });
        &mut attempts[index]
    }

    /// Processes the event numbered `seq`, which `shard` emitted for a transfer.
    pub(crate) fn observe(
        &mut self,
        seq: u32,
        shard: NodeId,
        event: &BankEvent,
        ledger: &GlobalLedger<'_>,
    ) {
        let is_calvin = ledger.settings.protocol == Protocol::Calvin;
        let record = self.record_mut(event.txn, ledger);
        record.last_seq = seq;
        record.is_settled = false;
        let held_lock = is_calvin || record.prepared_shards.contains(&shard);
        match &event.kind {
            BankEventKind::Requested(transfer) => record.legs = transfer.legs.clone(),
            BankEventKind::Prepared => {
                record.forget_prepare(shard);
                record.prepared_shards.push(shard);
            }
            BankEventKind::Applied { .. } => {
                record.forget_prepare(shard);
                record.applied_shards.push(shard);
            }
            BankEventKind::Aborted => {
                record.forget_prepare(shard);
                record.has_aborted_shard = true;
            }
            // Calvin has no votes, so a shard's refusal is its final outcome.
            BankEventKind::Rejected(_) if is_calvin => record.has_aborted_shard = true,
            BankEventKind::HeuristicDecision { commit } => record.is_forced |= *commit,
            BankEventKind::Completed(TransferOutcome::Unknown, _) => return,
            BankEventKind::Completed(outcome, _) => {
                record.reported_committed = Some(*outcome == TransferOutcome::Committed);
            }
            _ => {}
        }
        record.detect_lost_prepares(event.txn, ledger);
        record.step_statuses = record.read_step_statuses(event.txn, ledger);
        let record = record.clone();
        // Note which invariants the run has now put to the test.
        let is_commit = matches!(event.kind, BankEventKind::Applied { .. });
        let is_abort = matches!(event.kind, BankEventKind::Aborted);
        self.has_released_lock |= held_lock && (is_commit || is_abort);
        self.has_cross_shard_commit =
            self.has_cross_shard_commit || record.is_cross_shard_commit(ledger);
        self.has_cross_shard_outcome = self.has_cross_shard_outcome
            || record.is_cross_shard_commit(ledger) && record.is_applied_everywhere(ledger);
        self.has_confirmed_commit = self.has_confirmed_commit || record.is_confirmed(ledger);
        self.check(seq, event.txn, &record, ledger);
    }

    /// Checks every tracked transfer against the nodes' state, which a fault may have set back.
    pub(crate) fn recheck_all(&mut self, seq: u32, ledger: &GlobalLedger<'_>) {
        self.for_each_record(|checker, txn, record| {
            record.detect_lost_prepares(txn, ledger);
            record.detect_lost_commit(txn, ledger);
            record.step_statuses = record.read_step_statuses(txn, ledger);
            checker.check(seq, txn, record, ledger);
        });
    }

    /// Checks the transfers whose outcome no event has settled. `seq` is the number of the run's
    /// last event.
    pub(crate) fn finish(&mut self, seq: u32, ledger: &GlobalLedger<'_>) {
        self.recheck_all(seq, ledger);
        self.for_each_record(|checker, txn, record| {
            record.detect_silent_outcomes(txn, ledger);
            checker.check(seq, txn, record, ledger);
            if ledger.is_in_flight(txn) {
                checker.unfinished_count += 1;
                return;
            }
            checker.check_settled(seq, txn, record, ledger);
        });
    }

    /// Makes the final checks for the transfers that have settled by `now`. `is_locked_on_disk`
    /// tells whether a crash could still bring back a transfer's locks.
    pub(crate) fn review(
        &mut self,
        seq: u32,
        now: Time,
        ledger: &GlobalLedger<'_>,
        is_locked_on_disk: impl Fn(AttemptId) -> bool,
    ) {
        self.for_each_record(|checker, txn, record| {
            if ledger.is_in_flight(txn) {
                record.idle_since = None;
                record.is_settled = false;
                return;
            }
            let idle_time = now.since(*record.idle_since.get_or_insert(now));
            let is_expired_saga = is_saga(ledger.settings.protocol)
                && record.legs.iter().any(|leg| ledger.has_expired(txn, leg.account));
            let is_due = !record.is_settled && (idle_time >= SETTLING_TIME || is_expired_saga);
            if !is_due || !record.prepared_shards.is_empty() && is_locked_on_disk(txn) {
                return;
            }
            record.is_settled = true;
            record.detect_silent_outcomes(txn, ledger);
            checker.check(seq, txn, record, ledger);
            checker.check_settled(seq, txn, record, ledger);
            checker.has_lost_acknowledged_transfer |= record.reported_committed == Some(true)
                && record.is_partly_applied_saga(txn, ledger);
        });
    }

    /// Requires that a transfer on which no node is working is on all of its shards or on none.
    fn check_settled(
        &mut self,
        seq: u32,
        txn: AttemptId,
        record: &TransferRecord,
        ledger: &GlobalLedger<'_>,
    ) {
        self.has_cross_shard_outcome |= record.is_cross_shard_commit(ledger);
        // A partly applied saga is not reported earlier, because a step or compensation could still
        // arrive after its coordinator was lost.
        if record.is_partly_applied_saga(txn, ledger) {
            let description = "was abandoned while partly applied";
            report(&mut self.partial_commit, record.last_seq, txn, description);
            if record.reported_committed == Some(true) {
                let description = "was reported as committed, but remains partly applied";
                report(&mut self.false_response, record.last_seq, txn, description);
            }
        }
        if record.has_missing_commit(txn, ledger) {
            self.report_missing_commit(seq, txn, record);
        }
    }

    /// Reports a commit that some shard never applied. No event reveals this, because a shard that
    /// voted no, or was never asked, has nothing to abort.
    fn report_missing_commit(&mut self, seq: u32, txn: AttemptId, record: &TransferRecord) {
        if !record.applied_shards.is_empty() {
            let description = if record.is_forced {
                "was forced to commit on one shard, but another never applied it"
            } else {
                "committed on one shard, but another never applied it"
            };
            report(&mut self.partial_commit, seq, txn, description);
        }
        if record.reported_committed == Some(true) {
            let description = "was reported as committed, but a shard never applied it";
            report(&mut self.false_response, seq, txn, description);
        }
    }

    /// Visits every record. The records are moved out meanwhile, so that `visit` can change the
    /// checker too.
    fn for_each_record(
        &mut self,
        mut visit: impl FnMut(&mut Self, AttemptId, &mut TransferRecord),
    ) {
        let mut transfers = core::mem::take(&mut self.transfers);
        for (client, attempts) in &mut transfers {
            for record in attempts {
                visit(self, AttemptId { client: *client, attempt: record.attempt }, record);
            }
        }
        self.transfers = transfers;
    }

    /// Reports a partial commit or a false response, if the record already proves one.
    fn check(
        &mut self,
        seq: u32,
        txn: AttemptId,
        record: &TransferRecord,
        ledger: &GlobalLedger<'_>,
    ) {
        let is_saga = is_saga(ledger.settings.protocol);
        let applied_saga_legs = record.applied_saga_legs(txn, ledger);
        let is_applied = if is_saga {
            applied_saga_legs.is_some_and(|count| count > 0)
        } else {
            !record.applied_shards.is_empty()
        };
        let is_undone_saga = applied_saga_legs == Some(0) && !ledger.is_in_flight(txn);
        // A Calvin shard that forgets a prepare loses only its locks, because it can execute the
        // transfer again from the sequencer's log.
        let has_lost_prepare =
            !record.lost_prepares.is_empty() && ledger.settings.protocol != Protocol::Calvin;
        let was_told_committed = record.reported_committed == Some(true);
        let is_local = || ledger.settings.shards_of(&record.legs).len() == 1;

        // A sole shard that loses its commit record and then aborts has kept no part of the
        // transfer.
        let partial_commit = if is_applied && record.has_aborted_shard && !is_local() {
            Some("committed on one shard and aborted on another")
        } else if is_applied && has_lost_prepare {
            Some("committed on one shard, but another lost its prepare")
        } else if record.has_lost_commit
            && (was_told_committed || !is_saga)
            && ledger.settings.shards_of(&record.legs).len() > 1
        {
            Some("committed on several shards, but one lost it")
        } else {
            None
        };
        if let Some(description) = partial_commit {
            report(&mut self.partial_commit, seq, txn, description);
        }

        let false_response = match record.reported_committed {
            Some(true) if record.has_aborted_shard || is_undone_saga => {
                Some("was reported as committed, but a shard aborted it")
            }
            Some(true) if has_lost_prepare => {
                Some("was reported as committed, but a shard lost its prepare")
            }
            Some(true) if record.has_lost_commit => {
                Some("was reported as committed, but a shard lost it")
            }
            Some(false) if is_applied => Some("was reported as aborted, but a shard applied it"),
            _ => None,
        };
        if let Some(description) = false_response {
            self.has_lost_acknowledged_transfer |= was_told_committed;
            report(&mut self.false_response, seq, txn, description);
        }
    }
}

/// Records a violation by `txn`, unless there is an earlier one.
fn report(first: &mut FirstViolation, seq: u32, txn: AttemptId, description: &str) {
    first.get_or_insert_with(|| Violation {
        seq,
        description: format!("{} {description}", txn_name(txn)),
    });
}
