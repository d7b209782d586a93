//! Matches the batches that a buffer should write with the changes that the shards commit.
//!
//! A committed change does not say which flush made it, and a shard may apply it before or after
//! the worker gets its reply. The ledger therefore keeps the batches whose change may still appear,
//! and *credits* each change to one batch that explains it: a batch for that row with that sum.
//!
//! For example, suppose that the worker crashes while it flushes three increments of post 1. The
//! batch is then in doubt. If a shard later commits an increase of that post by their sum, the
//! batch leaves the ledger. Otherwise, its acknowledged increments count as lost.
//!
//! That commit may come after an outage of any length. Old batches in doubt are therefore
//! *written off*: those with the same effect share one entry. Beyond `MAX_WRITTEN_OFF` entries, the
//! oldest are forgotten. Their increments stay lost, and the verdict admits to that assumption.
//!
//! The parent module defines *counter*, *batch* and *flush*.

use super::protocol::{Counter, Increment, sum};
use super::row_change::RowChange;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_sql::catalog::Table;

/// The most distinct effects for which the ledger still recognizes a late commit.
const MAX_WRITTEN_OFF: usize = 256;

/// The increments of one counter that a single flush should write, as the observer collected them.
#[derive(Clone, Debug)]
pub(super) struct Batch {
    pub(super) counter: Rc<Counter>,
    pub(super) increments: Vec<Rc<Increment>>,
    /// When the worker accepted the oldest increment.
    pub(super) opened_at: Time,
}

impl Batch {
    pub(super) fn ids(&self) -> impl Iterator<Item = u64> {
        self.increments.iter().map(|increment| increment.id)
    }

    fn explains(&self, change: &RowChange) -> bool {
        change.is_flush_of(&self.counter, &self.increments)
    }
}

/// A flush whose reply the worker has yet to receive.
#[derive(Clone, Debug)]
pub(super) struct InFlight {
    pub(super) batch: Batch,
    /// The change that has been credited to the flush, once a shard has committed one.
    pub(super) change: Option<RowChange>,
}

/// A flush that succeeded although no shard has applied its change yet.
#[derive(Clone, Debug)]
pub(super) struct Unapplied {
    pub(super) batch: Batch,
    /// The trace event that reported the success.
    pub(super) seq: u32,
}

/// What the commit of a batch would do.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Effect {
    counter: Rc<Counter>,
    sums: Vec<i64>,
    /// The number of increments that would no longer be lost.
    acknowledged: usize,
}

/// The written-off batches that have one effect.
#[derive(Clone, Debug)]
struct WrittenOff {
    /// The latest of the batches.
    example: Rc<Batch>,
    count: usize,
}

/// The flushed batches that still await a reply, a committed change, or both.
#[derive(Clone, Debug, Default)]
pub(super) struct Ledger {
    pub(super) in_flight: Vec<InFlight>,
    pub(super) unapplied: Vec<Unapplied>,
    /// The flushes that ended with an unknown outcome or in a crash. These may still commit.
    pub(super) in_doubt: Vec<Batch>,
    written_off: Rc<BTreeMap<Effect, WrittenOff>>,
    /// The acknowledged increments of all batches in `written_off`, and of the forgotten ones.
    pub(super) written_off_increments: usize,
    /// The written-off batches whose commit would no longer be recognized.
    pub(super) forgotten_flushes: usize,
}

impl Ledger {
    /// Writes off the batches in doubt that were opened before `cutoff`.
    pub(super) fn write_off(&mut self, cutoff: Time, is_acknowledged: impl Fn(u64) -> bool) {
        for batch in self.in_doubt.extract_if(.., |batch| batch.opened_at < cutoff) {
            let columns = 0..batch.counter.columns.len();
            let effect = Effect {
                counter: Rc::clone(&batch.counter),
                sums: columns.map(|column| sum(&batch.increments, column)).collect(),
                acknowledged: batch.ids().filter(|id| is_acknowledged(*id)).count(),
            };
            self.written_off_increments += effect.acknowledged;
            let count = 1 + self.written_off.get(&effect).map_or(0, |batches| batches.count);
            let batches = WrittenOff { example: Rc::new(batch), count };
            Rc::make_mut(&mut self.written_off).insert(effect, batches);
        }
        if self.written_off.len() > MAX_WRITTEN_OFF {
            self.forget_oldest();
        }
    }

    /// Shrinks `written_off` to `MAX_WRITTEN_OFF` entries.
    fn forget_oldest(&mut self) {
        let written_off = Rc::make_mut(&mut self.written_off);
        let mut entries = Vec::from_iter(core::mem::take(written_off));
        entries.sort_by_key(|(_, batches)| batches.example.opened_at);
        let excess = entries.len().saturating_sub(MAX_WRITTEN_OFF);
        for (_, batches) in entries.drain(..excess) {
            self.forgotten_flushes += batches.count;
        }
        written_off.extend(entries);
    }

    fn credit_written_off(&mut self, change: &RowChange) -> bool {
        let mut entries = Rc::make_mut(&mut self.written_off).iter_mut();
        let found =
            entries.find(|(_, batches)| batches.count > 0 && batches.example.explains(change));
        let Some((effect, batches)) = found else { return false };
        batches.count -= 1;
        self.written_off_increments -= effect.acknowledged;
        true
    }

    /// The batches of the flushes that are in flight or unapplied.
    pub(super) fn current_batches(&self) -> impl Iterator<Item = &Batch> {
        let in_flight = self.in_flight.iter().map(|flush| &flush.batch);
        in_flight.chain(self.unapplied.iter().map(|flush| &flush.batch))
    }

    /// Whether a change is what a current flush should write, even if that has committed already.
    pub(super) fn expects(&self, change: &RowChange) -> bool {
        self.current_batches().any(|batch| batch.explains(change))
    }

    /// Whether an outstanding flush can change the shard key of `table`. A generated column may
    /// depend on any counter.
    pub(super) fn may_move_row(&self, table: &Table) -> bool {
        let written_off = self.written_off.values().map(|batches| &*batches.example);
        self.current_batches().chain(&self.in_doubt).chain(written_off).any(|batch| {
            let positions = table.sharding.columns.iter();
            let mut shard_key = positions.filter_map(|position| table.columns.get(*position));
            shard_key.any(|column| {
                column.generated.is_some() || batch.counter.columns.contains(&column.name)
            })
        })
    }

    /// Assigns `change` to one batch that explains it, if there is any. A flush that is known to
    /// have committed comes first, then one in flight, and then the latest one in doubt. Returns
    /// whether a batch was found.
    pub(super) fn credit(&mut self, change: RowChange) -> bool {
        let explains = |batch: &Batch| batch.explains(&change);
        if let Some(index) = self.unapplied.iter().position(|flush| explains(&flush.batch)) {
            self.unapplied.remove(index);
        } else if let Some(index) =
            self.in_flight.iter().position(|flush| flush.change.is_none() && explains(&flush.batch))
        {
            self.in_flight[index].change = Some(change);
        } else if let Some(index) = self.in_doubt.iter().rposition(explains) {
            self.in_doubt.remove(index);
        } else {
            return self.credit_written_off(&change);
        }
        true
    }

    /// Removes the flush of `counter` that is in flight, and returns it with any change credited to
    /// it.
    pub(super) fn take_flush(&mut self, counter: &Counter) -> Option<InFlight> {
        let index = self.in_flight.iter().position(|flush| *flush.batch.counter == *counter)?;
        Some(self.in_flight.remove(index))
    }

    /// Files a flush that has reported its commit at the trace event `seq`. It leaves the ledger if
    /// its change has appeared, and otherwise waits for that.
    pub(super) fn on_committed(&mut self, flush: InFlight, seq: u32) {
        let InFlight { batch, change } = flush;
        let change = change.or_else(|| self.reclaim(&batch));
        if change.is_none() {
            self.unapplied.push(Unapplied { batch, seq });
        }
    }

    /// Takes back a change that `batch` explains from another flush in flight. Two flushes with
    /// different keys can add the same sum to the same row, so `credit` may have chosen the wrong
    /// one.
    fn reclaim(&mut self, batch: &Batch) -> Option<RowChange> {
        let mut credited = self.in_flight.iter_mut().map(|flush| &mut flush.change);
        credited.find_map(|change| change.take_if(|change| batch.explains(change)))
    }

    /// Handles a crash of the worker: each flush in flight is in doubt, unless its change has
    /// appeared.
    pub(super) fn abandon_flushes(&mut self) {
        let unconfirmed = self.in_flight.drain(..).filter(|flush| flush.change.is_none());
        self.in_doubt.extend(unconfirmed.map(|flush| flush.batch));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shape::Equalities;
    use alloc::vec;

    #[test]
    fn the_oldest_flushes_of_unknown_outcome_are_forgotten_but_stay_lost() {
        let counter = Rc::new(Counter { key: Equalities::new(), columns: vec!["likes".into()] });
        let mut ledger = Ledger::default();
        for id in 0..MAX_WRITTEN_OFF as u64 + 10 {
            let amounts = vec![-(id as i32)];
            let increment = Increment { id, client: 0, counter: Rc::clone(&counter), amounts };
            ledger.in_doubt.push(Batch {
                counter: Rc::clone(&counter),
                increments: vec![Rc::new(increment)],
                opened_at: Time(id),
            });
        }
        ledger.write_off(Time(u64::MAX), |_| true);
        assert_eq!(ledger.forgotten_flushes, 10);
        assert_eq!(ledger.written_off_increments, MAX_WRITTEN_OFF + 10);
        assert!(ledger.written_off.values().all(|batches| batches.example.opened_at >= Time(10)));
    }
}
