//! Transactions that are declared read-only: safe snapshots, deferrable ones, and reads in the past.
//!
//! A read-only transaction can only be part of an anomaly if a writer that was open at its snapshot commits after reading
//! something that was replaced before that snapshot. Once all those writers have ended otherwise, the snapshot is safe:
//! its reads are no longer tracked, and it causes no abort (Ports and Grittner, 2012, section 4.2).

use super::engine::Engine;
use super::level::Sight;
use super::transaction::{Running, State};
use super::{Failure, Level, Statement, Step, Timestamp, TransactionId};

/// Which snapshot a read-only transaction takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadOnly {
    /// The one that its level gives it.
    Now,
    /// Under SSI it waits for a safe one.
    Deferrable,
    /// That of a past timestamp.
    AsOf(Timestamp),
}

/// What is known of a read-only transaction's snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Safety {
    /// It is not known to be safe, so reads are tracked.
    Tracked,
    /// It is not known to be safe, so reads wait.
    Deferred,
    Safe,
}

impl Engine {
    /// Begins a transaction that will not write.
    pub fn begin_read_only(
        &mut self,
        level: Level,
        how: ReadOnly,
    ) -> Result<TransactionId, Failure> {
        let (level, snapshot) = match how {
            ReadOnly::AsOf(Timestamp(at)) if at < self.collected || at > self.commits => {
                return Err(Failure::NoSnapshot);
            }
            ReadOnly::AsOf(Timestamp(at)) if level == Level::CockroachReadCommitted => {
                (Level::CockroachRepeatableRead, Some(at))
            }
            // The past needs no locks, and is the same for all statements.
            ReadOnly::AsOf(Timestamp(at)) => {
                let keeps = level.rules().sight == Sight::Transaction;
                (if keeps { level } else { Level::RepeatableRead }, Some(at))
            }
            ReadOnly::Now | ReadOnly::Deferrable => (level, None),
        };
        let id = self.begin(level);
        let defers = how == ReadOnly::Deferrable && level == Level::Serializable;
        let own = &mut self.transactions[id.index()];
        own.snapshot = snapshot;
        own.read_only = Some(if defers { Safety::Deferred } else { Safety::Tracked });
        Ok(id)
    }

    /// Refuses or defers a statement of a read-only transaction; nothing if it may run.
    pub(super) fn admit(&mut self, id: TransactionId, statement: Statement) -> Option<Step> {
        if !matches!(statement, Statement::Read(_)) {
            return Some(self.fail(id, Failure::ReadOnly));
        }
        if !self.is_followed(id) {
            return None;
        }
        let defers = self.transactions[id.index()].read_only == Some(Safety::Deferred);
        let mut snapshot = self.transactions[id.index()].snapshot?;
        if self.is_unsafe(snapshot) {
            if !defers {
                return None;
            }
            snapshot = self.commits;
            self.transactions[id.index()].snapshot = Some(snapshot);
        }
        // A writer that sees all of this snapshot cannot have missed a commit in it.
        let open = self.transactions.all().find(|(_, it)| {
            let may_write = it.level == Level::Serializable && it.read_only.is_none();
            may_write && it.state == State::Active && it.snapshot.is_some_and(|at| at < snapshot)
        });
        let Some((writer, _)) = open else {
            self.transactions[id.index()].read_only = Some(Safety::Safe);
            return None;
        };
        defers.then(|| {
            self.keep_waiting(id, Running { waits_for: Some(writer), ..Running::new(statement) });
            Step::Waits(writer)
        })
    }

    /// True if a writer has committed after a snapshot, and belongs before a commit that is in it.
    fn is_unsafe(&self, snapshot: u64) -> bool {
        let is_in =
            |id: &TransactionId| matches!(self.state(*id), State::Committed(at) if at <= snapshot);
        self.transactions.all().any(|(id, it)| {
            let is_later = matches!(it.state, State::Committed(at) if at > snapshot);
            is_later && it.wrote && self.conflicts.writers(id).iter().any(is_in)
        })
    }
}
