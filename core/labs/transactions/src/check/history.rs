//! A database's history, rebuilt from trace events for the checker and the UI. The crate root
//! defines the terms.
//!
//! The engine forgets old versions, and forgets everything in a restart. The history keeps every
//! transaction, step and version of the sessions until `history_cut` cuts it, and they refer to
//! each other by index. The workload's commits are too many to keep, so they only overwrite the
//! latest values.
//!
//! The engine's IDs begin anew in each epoch, so a version has one ID for each epoch that it lives
//! in. For example, t1 commits x = 11 as version 5, and the database restarts and loads that row as
//! version 1. The history adds the new ID to the same version, so a later read of it still depends
//! on t1. Had x come back with another value, it would be recorded as lost.
//!
//! Steps also serve as the clock: a field such as `end_step` holds the index of the most recently
//! started step at that moment.
//!
//! The history also detects the workload's lost updates. Each workload commit states by how much it
//! meant to change the sum of all rows, and `expected_total` adds those amounts up. If two clients
//! both increment x from 10 to 11, `expected_total` grows by 2 but `total` only by 1.

use super::history_cut::{Forgotten, StepWindow};
use crate::system::log::{RowWrite, RowWrites};
use crate::system::message::{
    DatabaseEvent, NamedVersion, SavepointRollback, StepOutcome, StepResult, UNKNOWN_VERSION,
    WrittenVersion,
};
use crate::system::step::SessionStep;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::Time;
use shardlab_isolation::VersionId;

/// Whether a transaction has ended, and how.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum TransactionStatus {
    Open,
    Committed,
    Aborted,
}

/// One of the engine's transaction or version IDs, made unique by the epoch that issued it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct EngineId<Id> {
    pub(crate) epoch: u32,
    pub(crate) id: Id,
}

/// A deletion that predates an epoch, and of which the engine therefore has no version in it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ImplicitTombstone {
    epoch: u32,
    pub(crate) version_index: usize,
}

/// One transaction of a session.
#[derive(Clone, Debug)]
pub struct TxnRecord {
    pub session: Arc<str>,
    /// One-based position among the session's transactions.
    pub ordinal: u32,
    pub(crate) engine_id: EngineId<u32>,
    /// Index of the first step.
    pub start_step: u32,
    /// The number of steps that had been answered when the transaction began. It is less than
    /// `start_step` if earlier answers were still waiting for the disk or for replication.
    pub(crate) answered_at_start: u32,
    /// Index of the latest step when the transaction ended.
    pub end_step: Option<u32>,
    pub status: TransactionStatus,
    /// The database aborted the transaction, as opposed to its session or a crash.
    pub(crate) is_forced_abort: bool,
    /// A cut has dropped the transaction's first steps, so its reads are no longer checked.
    pub(crate) is_split: bool,
}

impl TxnRecord {
    /// The session's name for its first transaction, and `t1 (2)` and so on for later ones.
    pub(crate) fn name(&self) -> String {
        match self.ordinal {
            1 => String::from(&*self.session),
            ordinal => format!("{} ({ordinal})", self.session),
        }
    }
}

/// One step of a session, with its latest outcome.
#[derive(Clone, Debug)]
pub struct StepRecord {
    /// The index of the step's transaction; `None` if it ran outside of one.
    pub transaction: Option<u32>,
    /// Time of the first execution.
    pub at: Time,
    /// Index of the latest step when this one completed; `None` while blocked.
    pub completion_step: Option<u32>,
    /// The sessions that the step has waited for.
    pub blocked_by: Vec<Arc<str>>,
    /// Sequence number of the event that reported the outcome.
    pub seq: u32,
    pub outcome: Rc<StepOutcome>,
    /// The step's last write of each row. `outcome` lacks those from before the step blocked.
    pub(crate) writes: Vec<WrittenVersion>,
}

/// One version of a row, whether committed or not.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VersionRecord {
    pub row: Arc<str>,
    /// The engine's version ID in each epoch in which the version existed.
    ids: Vec<EngineId<VersionId>>,
    /// `None` for a deletion.
    pub value: Option<i64>,
    /// Transaction index; `None` for an initial version or one written by the workload.
    pub writer: Option<u32>,
    /// Index of the latest step when the version was written.
    pub write_step: u32,
    /// The step that undid the version by rolling back to a savepoint.
    pub rollback_step: Option<u32>,
}

/// Everything that the sessions of one database have done, across restarts and failovers.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// In begin order.
    pub transactions: Vec<TxnRecord>,
    /// In order of first execution.
    pub steps: Vec<StepRecord>,
    /// In write order, across all rows.
    pub versions: Vec<VersionRecord>,
    /// Rows whose committed value did not survive recovery.
    pub lost_rows: Vec<Arc<str>>,
    /// Scripted commits that survived a crash without having been acknowledged.
    pub(crate) surviving_commit_count: usize,
    pub(crate) tombstones: Vec<ImplicitTombstone>,
    pub(crate) forgotten: Forgotten,
    pub(crate) window: StepWindow,
    /// Number of times the database has been opened: at boot, restart or failover.
    pub epoch_count: u32,
    /// The epoch in which events are being recorded. It is less than `epoch_count` if a deposed
    /// leader opened the database last, since that leader's epoch does not become current.
    epoch: u32,
    /// Sum of the latest committed values of all rows.
    pub total: i64,
    /// The value of `total` if no update had been lost.
    pub expected_total: i64,
    /// Whether the workload changes the total, as opposed to moving amounts between rows.
    has_increments: bool,
    /// Whether a scripted session has committed a deletion, after which a client's update may
    /// rightly find no row.
    has_session_deletion: bool,
}

impl History {
    /// The part of a history that a cut removes. It is only summarized, so it needs no versions.
    pub(crate) fn of_prefix(
        transactions: Vec<TxnRecord>,
        steps: Vec<StepRecord>,
        forgotten: Forgotten,
    ) -> Self {
        Self { transactions, steps, forgotten, ..Self::default() }
    }

    /// Adds the trace event numbered `seq`. Returns true if the event may have ended a transaction.
    pub fn record(&mut self, at: Time, seq: u32, event: &DatabaseEvent) -> bool {
        match event {
            DatabaseEvent::Opened(rows) => self.on_open(rows),
            DatabaseEvent::StepExecuted(outcome) => self.record_step(at, seq, outcome),
            // A new leader found a commit in its log that may never have been acknowledged.
            DatabaseEvent::CommitRecovered(_, commit) => match &commit.session_step {
                Some(step) => self.record_step(at, seq, &step.outcome),
                None => {
                    self.apply_recovered_rows(&commit.rows);
                    false
                }
            },
            DatabaseEvent::WorkloadCommitted(commit) => {
                self.apply_workload_commit(&commit.rows);
                // An increment of a row that a session has deleted changes nothing and loses
                // nothing.
                if !(self.has_session_deletion && commit.rows.is_empty()) {
                    self.expected_total += commit.expected_delta;
                }
                self.has_increments |= commit.expected_delta != 0;
                false
            }
            DatabaseEvent::RolledBackToSavepoint(rollback) => {
                self.roll_back(rollback);
                false
            }
            DatabaseEvent::Wounded(victim) => self.record_wound(victim.transaction),
            DatabaseEvent::AttemptEnded(_)
            | DatabaseEvent::CommitStarted(_)
            | DatabaseEvent::Raft(_) => false,
        }
    }

    /// A recovered commit's intended change to the total is unknown, so the actual one is assumed.
    pub(crate) fn apply_recovered_rows(&mut self, rows: &RowWrites) {
        let previous_total = self.total;
        self.apply_workload_commit(rows);
        self.expected_total += self.total - previous_total;
    }

    /// Updates the latest versions in place: workload commits are too many to keep.
    fn apply_workload_commit(&mut self, rows: &RowWrites) {
        for RowWrite { row, value } in rows {
            if let Some(last) = self.latest_committed(row) {
                let stored_value = &mut self.versions[last].value;
                self.total += value.unwrap_or(0) - stored_value.unwrap_or(0);
                *stored_value = *value;
            } else if self.epoch_count > 0 {
                self.total += value.unwrap_or(0);
                // The row is new. Workload commits carry no version IDs.
                self.add_version(
                    self.last_step(),
                    &WrittenVersion { row: row.clone(), version: UNKNOWN_VERSION, value: *value },
                    /* writer */ None,
                );
            }
        }
    }

    /// Aborts the transaction with the engine's `id`. Returns true if it is known.
    fn record_wound(&mut self, id: u32) -> bool {
        let Some(position) = self.transaction_position(id) else { return false };
        let end_step = Some(self.last_step());
        let txn = &mut self.transactions[position];
        txn.status = TransactionStatus::Aborted;
        txn.end_step = end_step;
        txn.is_forced_abort = true;
        true
    }

    /// Marks the versions undone by the latest step's rollback to a savepoint.
    fn roll_back(&mut self, rollback: &SavepointRollback) {
        let current_step = self.last_step();
        for version in &mut self.versions {
            let is_target = |NamedVersion { row, id }: &NamedVersion| {
                *row == version.row
                    && version.ids.contains(&EngineId { epoch: self.epoch, id: *id })
            };
            if rollback.versions.iter().any(is_target) {
                version.rollback_step = Some(current_step);
            }
        }
    }

    /// Whether the version's writer has committed without undoing it. A version that has no writer
    /// was committed from the start.
    pub(crate) fn is_committed(&self, version: &VersionRecord) -> bool {
        let has_committed =
            |writer: u32| self.transactions[writer as usize].status == TransactionStatus::Committed;
        version.rollback_step.is_none() && version.writer.is_none_or(has_committed)
    }

    /// The sum of the latest committed values of all rows.
    fn committed_sum(&self) -> i64 {
        let mut rows: BTreeMap<&str, i64> = BTreeMap::new();
        for version in &self.versions {
            if self.is_committed(version) {
                rows.insert(&version.row, version.value.unwrap_or(0));
            }
        }
        rows.values().sum()
    }

    /// Starts an epoch with the recovered `rows`. Aborts all open transactions, so returns true.
    fn on_open(&mut self, rows: &[WrittenVersion]) -> bool {
        self.epoch_count += 1;
        self.epoch = self.epoch_count;
        let current_step = self.last_step();
        let open = self.transactions.iter_mut().filter(|txn| txn.status == TransactionStatus::Open);
        for transaction in open {
            transaction.status = TransactionStatus::Aborted;
            transaction.end_step = Some(current_step);
        }
        for step in self.steps.iter_mut().filter(|step| step.completion_step.is_none()) {
            step.completion_step = Some(current_step);
        }
        self.detect_lost_rows(rows);
        for row in rows {
            // A recovered row keeps its version.
            let last = self
                .latest_committed(&row.row)
                .filter(|index| self.versions[*index].value == row.value);
            match last {
                Some(last) => {
                    self.versions[last].ids.push(EngineId { epoch: self.epoch, id: row.version });
                }
                None => self.add_version(current_step, row, /* writer */ None),
            }
        }
        for index in 0..self.versions.len() {
            let VersionRecord { row, value, .. } = &self.versions[index];
            if value.is_none() && self.latest_committed(row) == Some(index) {
                self.tombstones.push(ImplicitTombstone { epoch: self.epoch, version_index: index });
            }
        }
        let total = self.committed_sum();
        let previous_total = core::mem::replace(&mut self.total, total);
        if self.epoch_count == 1 {
            self.expected_total = self.total;
        } else if self.has_increments {
            // An increment may be durable even though it was never acknowledged, so accept a higher
            // total. A lower one means that updates were lost.
            self.expected_total += (self.total - previous_total).max(0);
        }
        true
    }

    /// Drops the version IDs of the epochs to which no step can refer, because each restart adds an
    /// ID to every row. Nodes may still report steps of the `live_epochs`.
    pub(crate) fn prune_epochs(&mut self, live_epochs: impl Iterator<Item = u32>) {
        let used_epochs = self.transactions.iter().map(|txn| txn.engine_id.epoch);
        let needed: BTreeSet<u32> = used_epochs.chain(live_epochs).chain([self.epoch]).collect();
        for version in &mut self.versions {
            version.ids.retain(|id| needed.contains(&id.epoch));
        }
        self.tombstones.retain(|tombstone| needed.contains(&tombstone.epoch));
    }

    /// Records that no disk holds any row.
    pub(crate) fn lose_all_rows(&mut self) {
        self.detect_lost_rows(&[]);
        self.total = 0;
    }

    /// Records each row whose latest committed value differs from the recovered `rows`.
    fn detect_lost_rows(&mut self, rows: &[WrittenVersion]) {
        for index in 0..self.versions.len() {
            let VersionRecord { row, value, .. } = &self.versions[index];
            let recovered_value = rows
                .iter()
                .find(|recovered| recovered.row == *row)
                .and_then(|recovered| recovered.value);
            if self.latest_committed(row) == Some(index)
                && recovered_value != *value
                && !self.lost_rows.contains(row)
            {
                self.lost_rows.push(row.clone());
            }
        }
        // A lost row that did not come back at all no longer has a value or counts in the total.
        for row in self.lost_rows.clone() {
            let latest = self.latest_committed(&row);
            let has_value = latest.is_some_and(|index| self.versions[index].value.is_some());
            if has_value && rows.iter().all(|recovered| recovered.row != row) {
                let tombstone = WrittenVersion { row, version: UNKNOWN_VERSION, value: None };
                self.add_version(self.last_step(), &tombstone, /* writer */ None);
            }
        }
    }

    /// Records that an already deposed leader opened the database with stale versions. Returns its
    /// epoch.
    pub(crate) fn record_open_by_deposed_leader(&mut self, rows: &[WrittenVersion]) -> u32 {
        self.epoch_count += 1;
        for row in rows {
            if let Some(version) = self
                .versions
                .iter_mut()
                .find(|version| version.row == row.row && version.value == row.value)
            {
                version.ids.push(EngineId { epoch: self.epoch_count, id: row.version });
            }
        }
        self.epoch_count
    }

    /// Records a deposed leader's response, because the session observed it. A transaction that
    /// begins on such a leader can never commit, so it is recorded as aborted.
    pub(crate) fn record_step_by_deposed_leader(
        &mut self,
        at: Time,
        seq: u32,
        epoch: u32,
        outcome: &Rc<StepOutcome>,
    ) {
        // Skip commits and blocked steps, which would be recorded twice: the next leader reports
        // commits from its log, and sessions resend blocked steps to it.
        if matches!(outcome.result, StepResult::Ended { committed: true } | StepResult::Blocked(_))
        {
            return;
        }
        // The writes of an aborted transaction from before a cut would pass for initial versions.
        let engine_id = outcome.transaction.map(|id| EngineId { epoch, id });
        let is_known = outcome.begin_level.is_some()
            || self.transactions.iter().any(|txn| Some(txn.engine_id) == engine_id);
        if !is_known && self.forgotten.step_count > 0 {
            return;
        }
        // The step's IDs belong to the deposed leader's epoch, so switch to that one for a moment.
        let previous_txn_count = self.transactions.len();
        let current_epoch = core::mem::replace(&mut self.epoch, epoch);
        self.record_step(at, seq, outcome);
        self.epoch = current_epoch;
        let current_step = self.last_step();
        for txn in &mut self.transactions[previous_txn_count..] {
            txn.status = TransactionStatus::Aborted;
        }
        if let Some(txn) = self.steps.last().and_then(|step| step.transaction) {
            self.transactions[txn as usize].end_step = Some(current_step);
        }
    }

    /// Looks up an engine transaction ID in the current epoch.
    pub(crate) fn transaction_by_id(&self, id: u32) -> Option<&TxnRecord> {
        self.transactions.get(self.transaction_position(id)?)
    }

    /// The index of the transaction that has this engine ID in the current epoch.
    pub(crate) fn transaction_position(&self, id: u32) -> Option<usize> {
        let engine_id = EngineId { epoch: self.epoch, id };
        self.transactions.iter().rposition(|txn| txn.engine_id == engine_id)
    }

    /// Index of the row's latest committed version.
    #[must_use]
    pub fn latest_committed(&self, row: &str) -> Option<usize> {
        self.versions.iter().rposition(|version| *version.row == *row && self.is_committed(version))
    }

    pub(crate) fn add_version(
        &mut self,
        write_step: u32,
        written: &WrittenVersion,
        writer: Option<u32>,
    ) {
        let WrittenVersion { row, version, value } = written.clone();
        let ids = Vec::from([EngineId { epoch: self.epoch, id: version }]);
        self.versions.push(VersionRecord {
            row,
            ids,
            value,
            writer,
            write_step,
            rollback_step: None,
        });
    }

    /// The index of the most recently started step, which is the current time of this history.
    pub(crate) fn last_step(&self) -> u32 {
        self.steps.len().saturating_sub(1) as u32
    }

    /// Adds an open transaction with the engine's `id`, and returns its index.
    pub(crate) fn begin_transaction(
        &mut self,
        session: &Arc<str>,
        id: u32,
        start_step: u32,
    ) -> usize {
        let earlier_count = self.transactions.iter().filter(|txn| txn.session == *session).count();
        let forgotten_count =
            self.forgotten.sessions.get(session).map_or(0, |old| old.commits + old.aborts);
        self.transactions.push(TxnRecord {
            session: session.clone(),
            ordinal: forgotten_count as u32 + earlier_count as u32 + 1,
            engine_id: EngineId { epoch: self.epoch, id },
            start_step,
            answered_at_start: start_step,
            end_step: None,
            status: TransactionStatus::Open,
            is_forced_abort: false,
            is_split: false,
        });
        self.transactions.len() - 1
    }

    /// Records one outcome of a step, which the trace event `seq` reported. Returns true if the
    /// step ended its transaction.
    pub(crate) fn record_step(&mut self, at: Time, seq: u32, outcome: &Rc<StepOutcome>) -> bool {
        let blocked_index = self.blocked_step_of(&outcome.session);
        let current_step =
            if blocked_index.is_some() { self.last_step() } else { self.steps.len() as u32 };
        // `begin_level` is set only on the step that begins a transaction.
        if let (Some(id), Some(_)) = (outcome.transaction, outcome.begin_level) {
            let position = self.begin_transaction(&outcome.session, id, current_step);
            // A session's own earlier steps precede the transaction even if they are unanswered.
            let last_answered = self.steps.iter().rposition(|step| {
                step.at <= outcome.executed_at.0 || step.outcome.session == outcome.session
            });
            self.transactions[position].answered_at_start =
                last_answered.map_or(0, |index| index as u32 + 1);
        }
        let txn_index = outcome.transaction.and_then(|id| self.transaction_position(id));
        let transaction = txn_index.map(|txn_index| txn_index as u32);
        self.record_writes(outcome, transaction, current_step);

        let (completion_step, blocked_by) = match &outcome.result {
            StepResult::Blocked(other) => (None, Some(other.clone())),
            _ => (Some(current_step), None),
        };
        if let Some(index) = blocked_index {
            // A resumed step updates its existing record.
            let step = &mut self.steps[index];
            step.completion_step = completion_step;
            step.blocked_by.extend(blocked_by);
            step.seq = seq;
            step.outcome = outcome.clone();
            step.writes.retain(|old| outcome.writes.iter().all(|new| new.row != old.row));
            step.writes.extend_from_slice(&outcome.writes);
        } else {
            self.steps.push(StepRecord {
                transaction,
                at,
                completion_step,
                blocked_by: blocked_by.into_iter().collect(),
                seq,
                outcome: outcome.clone(),
                writes: outcome.writes.clone(),
            });
        }
        txn_index.is_some_and(|txn_index| self.record_end(txn_index, outcome, current_step))
    }

    /// The index of the step at which the session is blocked in the current epoch, if it is.
    fn blocked_step_of(&self, session: &str) -> Option<usize> {
        let in_epoch = |txn: u32| self.transactions[txn as usize].engine_id.epoch == self.epoch;
        self.steps.iter().rposition(|step| {
            step.completion_step.is_none()
                && *step.outcome.session == *session
                && step.transaction.is_some_and(in_epoch)
        })
    }

    /// Adds the versions that a step of the transaction with the index `writer` wrote.
    fn record_writes(&mut self, outcome: &StepOutcome, writer: Option<u32>, current_step: u32) {
        for written in &outcome.writes {
            // Some isolation levels buffer writes, and report them again at commit. The version
            // then moves to the end, after those that others committed in the meantime.
            let is_own_version = |version: &VersionRecord| {
                version.writer == writer
                    && version.row == written.row
                    && version.rollback_step.is_none()
            };
            match self.versions.iter().rposition(is_own_version) {
                Some(index) if outcome.result.is_commit() => {
                    let mut version = self.versions.remove(index);
                    version.ids.push(EngineId { epoch: self.epoch, id: written.version });
                    self.versions.push(version);
                }
                _ => self.add_version(current_step, written, writer),
            }
        }
    }

    /// Ends the transaction if it is open and `outcome` commits or aborts it. Returns whether it
    /// did.
    fn record_end(&mut self, txn_index: usize, outcome: &StepOutcome, current_step: u32) -> bool {
        let status = match &outcome.result {
            StepResult::Ended { committed: true } => TransactionStatus::Committed,
            StepResult::Ended { committed: false } => TransactionStatus::Aborted,
            StepResult::Failed(_) if outcome.aborts_txn => TransactionStatus::Aborted,
            _ => return false,
        };
        let txn = &mut self.transactions[txn_index];
        if txn.status != TransactionStatus::Open {
            return false;
        }
        txn.status = status;
        txn.end_step = Some(current_step);
        txn.is_forced_abort =
            status == TransactionStatus::Aborted && outcome.step != SessionStep::Abort;
        let is_own_deletion = |version: &VersionRecord| {
            version.writer == Some(txn_index as u32) && version.value.is_none()
        };
        self.has_session_deletion |=
            status == TransactionStatus::Committed && self.versions.iter().any(is_own_deletion);
        let total = self.committed_sum();
        // Lost updates are counted only for the workload, so accept a session's change.
        self.expected_total += total - self.total;
        self.total = total;
        true
    }

    /// Indexes of deletions from before the transaction's epoch. The transaction observes them, but
    /// the engine has no version for them.
    pub fn implicit_tombstones(&self, transaction: u32) -> impl Iterator<Item = usize> + '_ {
        let txn_epoch = self.transactions.get(transaction as usize).map(|txn| txn.engine_id.epoch);
        self.tombstones
            .iter()
            .filter(move |tombstone| Some(tombstone.epoch) == txn_epoch)
            .map(|tombstone| tombstone.version_index)
    }

    /// Resolves an engine version ID in the transaction's epoch.
    #[must_use]
    pub fn version_index(&self, transaction: u32, id: VersionId) -> Option<usize> {
        let epoch = self.transactions.get(transaction as usize)?.engine_id.epoch;
        self.versions.iter().position(|version| version.ids.contains(&EngineId { epoch, id }))
    }
}
