//! Commits of an unreplicated database that were issued to the disk but not yet acknowledged.
//! A crash may keep or lose each of them, as a whole, without violating durability.

use super::log::RowWrites;
use super::message::{DatabaseEvent, StepOutcome, WrittenVersion};
use alloc::rc::Rc;
use alloc::vec::Vec;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct PendingCommit {
    pub rows: RowWrites,
    /// A scripted session's commit step; `None` for a workload client.
    pub step: Option<Rc<StepOutcome>>,
}

impl PendingCommit {
    /// `acknowledgment` is the event that will report the commit once `rows` are durable.
    pub(super) fn new(rows: RowWrites, acknowledgment: &DatabaseEvent) -> Self {
        let step = match acknowledgment {
            DatabaseEvent::StepExecuted(outcome) => Some(outcome.clone()),
            _ => None,
        };
        Self { rows, step }
    }

    fn is_acknowledged_by(&self, event: &DatabaseEvent) -> bool {
        match (event, &self.step) {
            (DatabaseEvent::StepExecuted(outcome), Some(step)) => outcome == step,
            (DatabaseEvent::WorkloadCommitted(commit), None) => commit.rows == self.rows,
            _ => false,
        }
    }
}

/// In commit order.
#[derive(Clone, Debug, Default)]
pub(super) struct InDoubtCommits(Vec<Rc<PendingCommit>>);

impl InDoubtCommits {
    pub(super) fn record(&mut self, event: &DatabaseEvent) {
        if let DatabaseEvent::CommitStarted(commit) = event {
            self.0.push(commit.clone());
        } else if let Some(index) = self.0.iter().position(|it| it.is_acknowledged_by(event)) {
            self.0.remove(index);
        }
    }

    /// Resolves all commits and returns the survivors in commit order. A commit survived if one of
    /// its writes was recovered, and each other was recovered or overwritten by a later survivor.
    pub(super) fn take_survivors(
        &mut self,
        recovered: &[WrittenVersion],
    ) -> Vec<Rc<PendingCommit>> {
        let value_of = |row: &str| recovered.iter().find(|it| *it.row == *row)?.value;
        let mut survivors: Vec<Rc<PendingCommit>> = Vec::new();
        while let Some(commit) = self.0.pop() {
            let is_overwritten =
                |row: &str| survivors.iter().flat_map(|it| &it.rows).any(|(it, _)| **it == *row);
            let mut visible = commit.rows.iter().filter(|(row, _)| !is_overwritten(row)).peekable();
            if visible.peek().is_some() && visible.all(|(row, value)| value_of(row) == *value) {
                survivors.push(commit);
            }
        }
        survivors.reverse();
        survivors
    }
}
