//! Matches the batches that a buffer should write with the changes that the shards commit.
//!
//! A committed change does not say which flush made it, and a shard may apply it before or after
//! the worker gets its reply. The ledger therefore keeps the batches whose change may still appear,
//! and *credits* each change to one batch that explains it: a batch for that row with that sum.
//!
//! For example, suppose that the worker crashes while it flushes three increments of post 1. The
//! batch is then in doubt. If a shard later commits an increase of that post by their sum, the
//! batch leaves the ledger. Otherwise, its acknowledged increments count as lost.

use super::protocol::{Counter, Increment};
use super::row_change::RowChange;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_sql::catalog::Table;

/// The increments of one counter that a single flush should write, as the observer collected them.
#[derive(Clone, Debug)]
pub(super) struct Batch {
    pub(super) counter: Rc<Counter>,
    pub(super) increments: Vec<Rc<Increment>>,
    /// When the worker accepted the oldest increment.
    pub(super) opened_at: Time,
}

impl Batch {
    fn explains(&self, change: &RowChange) -> bool {
        change.is_flush_of(&self.counter, &self.increments)
    }
}

/// The flushed batches that still await a reply, a committed change, or both.
#[derive(Clone, Debug, Default)]
pub(super) struct Ledger {
    /// Each flush in flight, with its change once that has committed.
    pub(super) in_flight: Vec<(Batch, Option<RowChange>)>,
    /// The flushes that succeeded although no shard has applied their change yet, each with the
    /// trace event that reported the success.
    pub(super) unapplied: Vec<(Batch, u32)>,
    /// The flushes that ended with an unknown outcome or in a crash. These may still commit.
    pub(super) in_doubt: Vec<Batch>,
}

impl Ledger {
    /// Whether a change is what a current flush should write, even if that has committed already.
    pub(super) fn expects(&self, change: &RowChange) -> bool {
        let in_flight = self.in_flight.iter().map(|(batch, _)| batch);
        let unapplied = self.unapplied.iter().map(|(batch, _)| batch);
        in_flight.chain(unapplied).any(|batch| batch.explains(change))
    }

    /// Whether an outstanding flush can change the shard key of `table`.
    pub(super) fn may_move_row(&self, table: &Table) -> bool {
        let in_flight = self.in_flight.iter().map(|(batch, _)| batch);
        let unapplied = self.unapplied.iter().map(|(batch, _)| batch);
        in_flight.chain(unapplied).chain(&self.in_doubt).any(|batch| {
            let mut key = table.sharding.columns.iter().filter_map(|at| table.columns.get(*at));
            key.any(|column| {
                column.generated.is_some() || batch.counter.columns.contains(&column.name)
            })
        })
    }

    /// Assigns `change` to one batch that explains it, if there is any. A flush that is known to
    /// have committed comes first, then one in flight, and then the latest one in doubt.
    pub(super) fn credit(&mut self, change: RowChange) {
        let explains = |batch: &Batch| batch.explains(&change);
        if let Some(index) = self.unapplied.iter().position(|it| explains(&it.0)) {
            self.unapplied.remove(index);
        } else if let Some(index) =
            self.in_flight.iter().position(|it| it.1.is_none() && explains(&it.0))
        {
            self.in_flight[index].1 = Some(change);
        } else if let Some(index) = self.in_doubt.iter().rposition(explains) {
            self.in_doubt.remove(index);
        }
    }

    /// Removes the flush of `counter` that is in flight, and returns it with any change credited to
    /// it.
    pub(super) fn take_flush(&mut self, counter: &Counter) -> Option<(Batch, Option<RowChange>)> {
        let index = self.in_flight.iter().position(|it| *it.0.counter == *counter)?;
        Some(self.in_flight.remove(index))
    }

    /// Takes back a change that `batch` explains from another flush in flight. Two flushes with
    /// different keys can add the same sum to the same row, so `credit` may have chosen the wrong
    /// one.
    pub(super) fn reclaim(&mut self, batch: &Batch) -> Option<RowChange> {
        let mut credited = self.in_flight.iter_mut().map(|(_, change)| change);
        credited.find_map(|change| change.take_if(|change| batch.explains(change)))
    }

    /// Handles a crash of the worker: each flush in flight is in doubt, unless its change has
    /// appeared.
    pub(super) fn abandon_flushes(&mut self) {
        self.in_doubt.extend(self.in_flight.drain(..).filter(|it| it.1.is_none()).map(|it| it.0));
    }
}
