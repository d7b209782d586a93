//! Read-only transactions: safe snapshots, DEFERRABLE and time-travel reads.
//!
//! A read-only transaction can join an anomaly only if a writer active at its snapshot commits with
//! an rw-antidependency on a transaction inside that snapshot. Once all those writers have ended
//! without one, the snapshot is safe and needs no SSI tracking (Ports and Grittner, 2012, section
//! 4.2).

use super::engine::Engine;
use super::level::Sight;
use super::transaction::{Running, State};
use super::{Failure, Level, Statement, Step, Timestamp, TransactionId};

/// Which snapshot a read-only transaction takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadOnly {
    /// The level's usual snapshot.
    Now,
    /// Under SSI, waits for a safe snapshot.
    Deferrable,
    AsOf(Timestamp),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Safety {
    /// Not known to be safe; reads are tracked.
    Tracked,
    /// Not known to be safe; reads wait.
    Deferred,
    Safe,
}

impl Engine {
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
            // Historical reads take no locks and share one snapshot.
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

    /// Rejects or defers a statement. Returns `None` if it may run.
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

    /// Whether a writer committed after `snapshot` with an rw-antidependency on a commit inside it.
    fn is_unsafe(&self, snapshot: u64) -> bool {
        let is_in =
            |id: &TransactionId| matches!(self.state(*id), State::Committed(at) if at <= snapshot);
        self.transactions.all().any(|(id, it)| {
            let is_later = matches!(it.state, State::Committed(at) if at > snapshot);
            is_later && it.wrote && self.conflicts.writers(id).iter().any(is_in)
        })
    }
}
