//! Bounds the history of sessions whose steps repeat for ever. The crate root defines the terms.
//!
//! The isolation checker looks for cycles of dependencies between transactions, so dropping
//! arbitrary old transactions could hide an anomaly. When its [`Window`] slides, the history is therefore *cut* at a step that
//! no transaction spans. If later transactions read nothing older than the rows at the cut, all
//! dependencies across it point forward, so no cycle crosses it. Those rows become the initial
//! versions, and only a summary remains of the earlier steps.
//!
//! For example, t1 commits x = 11 and t2 then commits x = 12. After a cut, x is initially 12. If t3
//! still reads 11, the checker cannot place that read, and the isolation levels become untested.
//!
//! If some transaction is open at all times, no such step exists, and a long history is cut anyway.
//! The transactions that span this cut are *split*. They keep their writes, which others may read,
//! but the checker ignores their reads, whose versions may be gone. That only removes dependencies,
//! so it invents no anomaly. It can hide one involving a split transaction, as the verdict says.

use super::history::{History, StepRecord, TransactionStatus, TxnRecord, VersionRecord};
use super::verdict::{IsolationVerdict, count_rolled_back_readers, has_conflict};
use crate::system::message::{StepError, StepResult, UNKNOWN_VERSION};
use crate::system::step::{RowPredicate, SessionStep};
use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_check::isolation::Window;
use shardlab_isolation::{SKIPPED_VERSION, VersionId, WaitPolicy};

/// The absolute numbers of the steps that are retained, each of which counts as one row access. The
/// sessions' history is checked anew after every transaction, so its window is a small one.
pub(crate) type StepWindow = Window<u64, 256>;

/// The metrics of one session.
#[derive(Clone, Debug, Default)]
pub(crate) struct SessionSummary {
    pub(crate) commits: u64,
    pub(crate) aborts: u64,
    pub(crate) forced_aborts: u64,
    pub(crate) lock_waits: u64,
    pub(crate) serialization_failures: u64,
    /// Omits a row if the session's last read of it did not find it.
    pub(crate) last_reads: BTreeMap<Arc<str>, i64>,
}

impl SessionSummary {
    fn add_step(&mut self, step: &StepRecord) {
        self.lock_waits += u64::from(!step.blocked_by.is_empty());
        self.serialization_failures +=
            u64::from(step.outcome.result == StepResult::Failed(StepError::SerializationFailure));
        let StepResult::Rows(rows) = &step.outcome.result else { return };
        // A read that tests values or skips locked rows may omit a row that exists.
        if let SessionStep::Read(predicate, wait_policy) = &step.outcome.step
            && !matches!(wait_policy, Some(WaitPolicy::Skip))
        {
            match predicate {
                RowPredicate::All => self.last_reads.clear(),
                RowPredicate::Named(names) => self.last_reads.retain(|row, _| !names.contains(row)),
                RowPredicate::Value(_) | RowPredicate::MultipleOf(_) => {}
            }
        }
        self.last_reads.extend(rows.iter().map(|row| (row.name.clone(), row.value)));
    }
}

/// The steps and transactions before the latest cut, as far as metrics and verdicts need them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Forgotten {
    pub(crate) step_count: usize,
    pub(crate) sessions: BTreeMap<Arc<str>, SessionSummary>,
    pub(crate) has_conflict: bool,
    pub(crate) unchecked: Unchecked,
    /// The verdict at the time of the cut. Its findings have lost their dependency edges, which
    /// refer to transactions by indexes that the cut has changed.
    verdict: IsolationVerdict,
}

impl Forgotten {
    /// Adds the anomalies that were found before the cut to those of the retained history.
    pub(crate) fn merge_into(&self, mut verdict: IsolationVerdict) -> IsolationVerdict {
        for old in &self.verdict.findings {
            if verdict.findings.iter().all(|new| new.text() != old.text()) {
                verdict.findings.push(old.clone());
            }
        }
        for level in &self.verdict.violated_levels {
            if !verdict.violated_levels.contains(level) {
                verdict.violated_levels.push(*level);
            }
        }
        if verdict.non_monotonic_row.is_none() {
            verdict.non_monotonic_row.clone_from(&self.verdict.non_monotonic_row);
        }
        if verdict.realtime_cycle_description.is_none() {
            verdict.realtime_cycle_description.clone_from(&self.verdict.realtime_cycle_description);
        }
        verdict.hit_work_limit |= self.verdict.hit_work_limit;
        verdict
    }
}

/// Counts the observations of sessions that the checker cannot use.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Unchecked {
    /// Reads with SKIP LOCKED, which may omit rows that exist.
    pub(crate) skipping_reads: usize,
    /// A duplicate-key error shows that a row exists but not in which version, and dependencies are
    /// between versions.
    pub(crate) failed_inserts: usize,
    pub(crate) rolled_back_readers: usize,
    pub(crate) split_transactions: usize,
}

/// The point before which a history is forgotten.
struct Cut {
    /// The number of steps before the cut.
    steps: u32,
    /// The number of transactions that began before the cut.
    transactions: u32,
    /// The indexes of the transactions that span the cut, in ascending order.
    split: Vec<u32>,
}

impl Cut {
    /// The index of a transaction after the cut; `None` if the cut drops it.
    fn new_index(&self, txn: u32) -> Option<u32> {
        match txn.checked_sub(self.transactions) {
            Some(offset) => Some(self.split.len() as u32 + offset),
            None => self.split.binary_search(&txn).ok().map(|index| index as u32),
        }
    }
}

impl History {
    /// The metrics of each session over the whole run.
    pub(crate) fn session_summaries(&self) -> BTreeMap<Arc<str>, SessionSummary> {
        let mut sessions = self.forgotten.sessions.clone();
        for txn in &self.transactions {
            let session = sessions.entry(txn.session.clone()).or_default();
            session.commits += u64::from(txn.status == TransactionStatus::Committed);
            session.aborts += u64::from(txn.status == TransactionStatus::Aborted);
            session.forced_aborts += u64::from(txn.is_forced_abort);
        }
        for step in &self.steps {
            sessions.entry(step.outcome.session.clone()).or_default().add_step(step);
        }
        sessions
    }

    /// The unchecked observations of the whole run.
    pub(crate) fn unchecked(&self) -> Unchecked {
        let mut unchecked = self.forgotten.unchecked;
        unchecked.rolled_back_readers += count_rolled_back_readers(self);
        let is_committed =
            |txn: u32| self.transactions[txn as usize].status == TransactionStatus::Committed;
        for step in self.steps.iter().filter(|step| step.transaction.is_some_and(is_committed)) {
            let outcome = &step.outcome;
            unchecked.skipping_reads +=
                usize::from(matches!(outcome.step, SessionStep::Read(_, Some(WaitPolicy::Skip))));
            unchecked.failed_inserts +=
                usize::from(outcome.result == StepResult::Failed(StepError::DuplicateKey));
        }
        unchecked
    }

    /// Whether a cut may have dropped the version that `reader` saw.
    pub(crate) fn is_forgotten_version(&self, reader: u32, id: VersionId) -> bool {
        self.forgotten.step_count > 0
            && ![SKIPPED_VERSION, UNKNOWN_VERSION].contains(&id)
            && self.version_index(reader, id).is_none()
    }

    /// Whether a committed transaction that is not split saw a version that a cut may have dropped.
    pub(crate) fn reads_forgotten_version(&self) -> bool {
        self.steps.iter().any(|step| {
            let Some(reader) = step.transaction else { return false };
            let mut seen = step.outcome.examined.iter().flatten();
            let txn = &self.transactions[reader as usize];
            txn.status == TransactionStatus::Committed
                && !txn.is_split
                && seen.any(|version| self.is_forgotten_version(reader, version.id))
        })
    }

    /// Cuts the history if that is due and possible, and returns whether it did. `verdict` must
    /// cover all transactions that have ended.
    pub(crate) fn slide_window(&mut self, now: Time, verdict: &IsolationVerdict) -> bool {
        let Some(cut) = self.next_cut(now) else { return false };
        let has_conflict = has_conflict(self);
        self.drop_versions(&cut);
        let prefix = self.take_prefix(&cut);
        self.forgotten = Forgotten {
            step_count: prefix.forgotten.step_count + prefix.steps.len(),
            sessions: prefix.session_summaries(),
            has_conflict,
            unchecked: prefix.unchecked(),
            verdict: verdict.clone(),
        };
        for finding in &mut self.forgotten.verdict.findings {
            finding.edges.clear();
        }
        self.renumber(&cut, prefix.steps.len() as u32);
        true
    }

    /// Removes the steps and transactions before the cut. They become a history of their own, so
    /// that the usual methods can summarize them.
    fn take_prefix(&mut self, cut: &Cut) -> Self {
        let mut forgotten = core::mem::take(&mut self.forgotten);
        let mut transactions: Vec<TxnRecord> =
            self.transactions.drain(..cut.transactions as usize).collect();
        for &index in cut.split.iter().rev() {
            let txn = &mut transactions[index as usize];
            forgotten.unchecked.split_transactions += usize::from(!txn.is_split);
            self.transactions.insert(0, TxnRecord { is_split: true, start_step: 0, ..txn.clone() });
            // Only the retained copy counts as a commit or an abort.
            txn.status = TransactionStatus::Open;
            txn.is_forced_abort = false;
        }
        // A blocked step stays, because its record is updated when it resumes.
        let is_blocked = |step: &StepRecord| {
            step.completion_step.is_none()
                && step.transaction.is_some_and(|txn| cut.split.contains(&txn))
        };
        let (mut retained, steps): (Vec<_>, Vec<_>) =
            self.steps.drain(..cut.steps as usize).partition(is_blocked);
        retained.append(&mut self.steps);
        self.steps = retained;
        Self::of_prefix(transactions, steps, forgotten)
    }

    /// Slides the window if that is due, and returns the cut behind the steps that it retires.
    fn next_cut(&mut self, now: Time) -> Option<Cut> {
        let first_step = self.forgotten.step_count as u64;
        let first_new = self.window.latest(1).next().map_or(first_step, |last| last + 1);
        for step in first_new..first_step + self.steps.len() as u64 {
            self.window.push(step, step, /* accesses */ 1);
        }
        if !self.window.is_due(now) {
            return None;
        }
        let mut last_steps: Vec<u32> =
            self.transactions.iter().map(|txn| txn.end_step.unwrap_or(u32::MAX)).collect();
        // A session may go on sending steps to a transaction that has been aborted.
        for (index, step) in (0..).zip(&self.steps) {
            if let Some(txn) = step.transaction {
                last_steps[txn as usize] = last_steps[txn as usize].max(index);
            }
        }
        // Move the cut back to the start of each transaction that spans it. It may then split one
        // that began earlier, so the transactions are visited from the latest to the earliest.
        let unsplit_start = |start: u64| {
            let mut steps = start.saturating_sub(first_step) as u32;
            for (txn, &last_step) in self.transactions.iter().zip(&last_steps).rev() {
                if last_step >= steps {
                    steps = steps.min(txn.start_step);
                }
            }
            first_step + u64::from(steps)
        };
        let mut steps = 0;
        self.window.slide(now, unsplit_start, |step| steps = (step + 1 - first_step) as u32);
        let transactions = self.transactions.partition_point(|txn| txn.start_step < steps) as u32;
        let split = (0..transactions).filter(|txn| last_steps[*txn as usize] >= steps).collect();
        (steps > 0).then_some(Cut { steps, transactions, split })
    }

    /// Of the versions from before the cut, keeps only each row's latest committed one and those
    /// of split transactions.
    fn drop_versions(&mut self, cut: &Cut) {
        let is_dropped = |txn: u32| cut.new_index(txn).is_none();
        let is_old = |version: &VersionRecord| {
            version.writer.map_or(version.write_step < cut.steps, is_dropped)
        };
        let mut initial_versions = BTreeMap::new();
        for (index, version) in self.versions.iter().enumerate() {
            if is_old(version) && self.is_committed(version) {
                initial_versions.insert(version.row.clone(), index);
            }
        }
        let mut new_indexes = BTreeMap::new();
        for (index, version) in core::mem::take(&mut self.versions).into_iter().enumerate() {
            if !is_old(&version) || initial_versions.get(&version.row) == Some(&index) {
                new_indexes.insert(index, self.versions.len());
                self.versions.push(version);
            }
        }
        self.tombstones.retain_mut(|tombstone| {
            let Some(index) = new_indexes.get(&tombstone.version_index) else { return false };
            tombstone.version_index = *index;
            true
        });
    }

    /// Makes all indexes count from the cut. A version whose writer is gone becomes an initial one.
    fn renumber(&mut self, cut: &Cut, dropped_steps: u32) {
        let shift_step = |step: u32| step.saturating_sub(dropped_steps);
        let shift_txn = |txn: u32| cut.new_index(txn);
        for txn in &mut self.transactions {
            txn.start_step = shift_step(txn.start_step);
            txn.answered_at_start = shift_step(txn.answered_at_start);
            txn.end_step = txn.end_step.map(shift_step);
        }
        for step in &mut self.steps {
            step.transaction = step.transaction.and_then(shift_txn);
            step.completion_step = step.completion_step.map(shift_step);
        }
        for version in &mut self.versions {
            version.writer = version.writer.and_then(shift_txn);
            version.write_step = shift_step(version.write_step);
            version.rollback_step = version.rollback_step.map(shift_step);
        }
    }
}
