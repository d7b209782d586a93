//! Commits whose acknowledgment and durability may disagree.
//!
//! An unreplicated database acknowledges a commit once its write is durable. Until then the commit
//! is *in doubt*: a crash may keep or lose it, as a whole, without violating durability. A later
//! commit may have read an earlier one, so the survivors must be a prefix of the commit order. The
//! checker takes the longest prefix that agrees with the recovered rows. If the disk kept anything
//! else, some row differs from the history, and `recovered` fails.
//!
//! For example, the commits x = 1 and y = 2 are in doubt when the database crashes. If it recovers
//! x = 1 and the old y, the first commit survived. If it recovers only y = 2, no prefix fits.
//!
//! The response to a statement also waits until earlier writes are durable. A crash can therefore
//! preserve a commit although some statements of its transaction were never answered, and so are
//! missing from the trace. The history then learns the transaction's writes from the commit itself.

use super::history::{EngineId, History};
use crate::system::log::RowWrite;
use crate::system::message::{DatabaseEvent, PendingCommit, UNKNOWN_VERSION, WrittenVersion};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::sync::Arc;
use alloc::vec::Vec;
use shardlab_base::Time;

impl PendingCommit {
    fn is_acknowledged_by(&self, event: &DatabaseEvent) -> bool {
        match (event, &self.step) {
            (DatabaseEvent::StepExecuted(outcome), Some(step)) => outcome == step,
            (DatabaseEvent::WorkloadCommitted(commit), None) => commit.rows == self.rows,
            _ => false,
        }
    }
}

/// The commits that a database has begun to write and has not acknowledged.
#[derive(Clone, Debug, Default)]
pub(crate) struct InDoubtCommits {
    /// In commit order.
    commits: Vec<Rc<PendingCommit>>,
}

impl InDoubtCommits {
    /// Adds the commit that `event` starts, or removes the one that it acknowledges.
    pub(crate) fn record(&mut self, event: &DatabaseEvent) {
        if let DatabaseEvent::CommitStarted(commit) = event {
            self.commits.push(commit.clone());
        } else if let Some(index) =
            self.commits.iter().position(|commit| commit.is_acknowledged_by(event))
        {
            self.commits.remove(index);
        }
    }

    /// The scripted sessions whose commits are in doubt.
    pub(crate) fn sessions(&self) -> impl Iterator<Item = &str> {
        self.commits.iter().filter_map(|commit| commit.step.as_ref()).map(|step| &*step.session)
    }

    /// Resolves all commits and returns the survivors in commit order.
    pub(crate) fn take_survivors(
        &mut self,
        recovered: &[WrittenVersion],
    ) -> Vec<Rc<PendingCommit>> {
        let value_of = |row: &str| recovered.iter().find(|version| *version.row == *row)?.value;
        // The value of each row after the commits up to `index`. A mismatch does not end the
        // search, because a later commit may have overwritten that row and survived too.
        let mut final_values: BTreeMap<Arc<str>, Option<i64>> = BTreeMap::new();
        let mut survivor_count = 0;
        for (index, commit) in self.commits.iter().enumerate() {
            for write in &commit.rows {
                final_values.insert(write.row.clone(), write.value);
            }
            if final_values.iter().all(|(row, value)| value_of(row) == *value) {
                survivor_count = index + 1;
            }
        }
        self.commits.truncate(survivor_count);
        core::mem::take(&mut self.commits)
    }
}

impl History {
    /// Records a commit that survived a crash without having been acknowledged.
    pub(crate) fn record_surviving_commit(&mut self, at: Time, seq: u32, commit: &PendingCommit) {
        let Some(outcome) = &commit.step else { return self.apply_recovered_rows(&commit.rows) };
        let Some(id) = outcome.transaction else { return };
        let current_step = self.last_step();
        let position = self
            .transaction_position(id)
            .unwrap_or_else(|| self.begin_transaction(&outcome.session, id, current_step));
        let writer = Some(position as u32);
        // A write that the commit lacks was rolled back to a savepoint.
        for version in self.versions.iter_mut().filter(|version| version.writer == writer) {
            if commit.rows.iter().all(|write| write.row != version.row) {
                version.rollback_step = version.rollback_step.or(Some(current_step));
            }
        }
        for RowWrite { row, value } in &commit.rows {
            let last_recorded = self.versions.iter().rfind(|version| {
                version.writer == writer && version.row == *row && version.rollback_step.is_none()
            });
            if last_recorded.is_none_or(|version| version.value != *value) {
                // No recorded read has seen this version, so its ID is a placeholder.
                let written =
                    WrittenVersion { row: row.clone(), version: UNKNOWN_VERSION, value: *value };
                self.add_version(current_step, &written, writer);
            }
        }
        self.record_step(at, seq, outcome);
        self.surviving_commit_count += 1;
    }

    /// The rows of the commit that `event` acknowledges, if it does. `epoch` is the one in which
    /// the acknowledging node opened the database.
    pub(crate) fn acknowledged_rows(&self, epoch: u32, event: &DatabaseEvent) -> Vec<Arc<str>> {
        match event {
            DatabaseEvent::WorkloadCommitted(commit) => {
                commit.rows.iter().map(|write| write.row.clone()).collect()
            }
            DatabaseEvent::StepExecuted(outcome) if outcome.result.is_commit() => {
                let engine_id = outcome.transaction.map(|id| EngineId { epoch, id });
                let is_writer =
                    |txn: u32| Some(self.transactions[txn as usize].engine_id) == engine_id;
                let retained = self.versions.iter().filter(|version| {
                    version.writer.is_some_and(is_writer) && version.rollback_step.is_none()
                });
                let rows = retained.map(|version| &version.row);
                rows.chain(outcome.writes.iter().map(|written| &written.row)).cloned().collect()
            }
            _ => Vec::new(),
        }
    }
}
