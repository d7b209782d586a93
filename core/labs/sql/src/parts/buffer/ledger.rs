//! Matches the batches that a buffer should write with the changes that the shards commit.

use super::protocol::{Counter, Increment};
use super::row_change::RowChange;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_sql::catalog::Table;

#[derive(Clone, Debug)]
pub(super) struct Batch {
    pub(super) counter: Rc<Counter>,
    pub(super) increments: Vec<Rc<Increment>>,
    pub(super) opened_at: Time,
}

impl Batch {
    fn explains(&self, change: &RowChange) -> bool {
        change.is_flush_of(&self.counter, &self.increments)
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Ledger {
    /// Each flush in flight, with its change once that has committed.
    pub(super) in_flight: Vec<(Batch, Option<RowChange>)>,
    /// Reported as committed by this trace event, although no shard has applied it yet.
    pub(super) unapplied: Vec<(Batch, u32)>,
    /// Abandoned in flight. These may still commit.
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

    pub(super) fn take_flush(&mut self, counter: &Counter) -> Option<(Batch, Option<RowChange>)> {
        let index = self.in_flight.iter().position(|it| *it.0.counter == *counter)?;
        Some(self.in_flight.remove(index))
    }

    /// Takes back a change that `batch` explains from another flush in flight. Two flushes with
    /// different keys can add the same sum to the same row, so `credit` may have chosen the wrong one.
    pub(super) fn reclaim(&mut self, batch: &Batch) -> Option<RowChange> {
        let mut credited = self.in_flight.iter_mut().map(|(_, change)| change);
        credited.find_map(|change| change.take_if(|change| batch.explains(change)))
    }

    pub(super) fn abandon_flushes(&mut self) {
        self.in_doubt.extend(self.in_flight.drain(..).filter(|it| it.1.is_none()).map(|it| it.0));
    }
}
