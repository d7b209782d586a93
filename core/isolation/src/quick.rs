//! Fast path for uncontended point reads and updates: one lookup, latest version only.
//!
//! Everything else, and every statement while the access log is enabled, takes the general path. A
//! differential test compares the two.

use super::bug::Bugs;
use super::engine::Engine;
use super::row::{RowId, Version};
use super::rows::{Newest, Place};
use super::transaction::State;
use super::{Answer, Failure, Filter, Level, Statement, Step, TransactionId, Value};
use smallvec::SmallVec;

const TOUCHED: usize = 16;

impl Engine {
    /// Returns `None` if the statement needs the general path.
    #[inline]
    pub(super) fn act_on_one(&mut self, id: TransactionId, statement: Statement) -> Option<Step> {
        let (key, change) = match statement {
            Statement::Read(Filter::Key(key)) => (key, None),
            Statement::Update(Filter::Key(key), change) => (key, Some(change)),
            _ => return None,
        };
        if self.has_twins || self.log.is_kept() || self.bugs != Bugs::default() {
            return None;
        }
        let own = self.transactions.get_mut(id.index())?;
        let is_ready = own.state == State::Active && own.running.is_none() && !own.has_failed;
        if !is_ready || own.read_only.is_some() {
            return None;
        }
        own.snapshot = match own.level {
            Level::ReadCommitted => Some(self.commits),
            Level::RepeatableRead | Level::Serializable => own.snapshot.or(Some(self.commits)),
            _ => return None,
        };
        let tracks = own.level == Level::Serializable;
        // An update's write lock subsumes its read, unless a savepoint rollback could release the
        // lock.
        let tracks_read = tracks && (change.is_none() || !own.savepoints.is_empty());
        let place = self.rows.place_of(key)?;
        let newest = self.rows.newest(place);
        let value = newest.value().filter(|_| self.sees(id, newest))?;
        if change.is_some() && newest.is_held {
            return None;
        }
        // The latest version is visible, so there are no invisible writers.
        if tracks_read && !self.conflicts.reads(id, Filter::Key(key), &[], &self.transactions) {
            return Some(self.fail(id, Failure::Dependencies));
        }
        let Some(change) = change else {
            return Some(Step::Done(Answer::Rows(SmallVec::from_buf([(key, value)]))));
        };
        let new = change.of(value);
        self.change_one(id, (key, 0), place, new);
        if tracks && !self.conflicts.writes(id, key, (Some(value), Some(new)), &self.transactions) {
            return Some(self.fail(id, Failure::Dependencies));
        }
        Some(Step::Done(Answer::Changed(1)))
    }

    #[inline]
    fn sees(&self, id: TransactionId, newest: Newest) -> bool {
        self.transactions.is_past(newest.by)
            || newest.by == id
            || match self.state(newest.by) {
                State::Committed(at) => Some(at) <= self.transactions[id.index()].snapshot,
                State::Active | State::Aborted => false,
            }
    }

    fn change_one(&mut self, id: TransactionId, which: RowId, place: Place, new: Value) {
        self.places += 1;
        let version = Version { value: Some(new), by: id, place: self.places };
        let count = self.rows.change_at(place, |row| {
            // Versions older than a frozen one are dead.
            let past = row.versions.iter().rposition(|it| self.transactions.is_past(it.by));
            if let Some(past) = past.filter(|past| *past > 0) {
                self.pruned += row.versions.drain(..past).count();
            }
            row.versions.push(version);
            row.versions.len()
        });
        if count > 2 {
            self.stale.push(which);
        }
        let own = &mut self.transactions[id.index()];
        own.wrote = true;
        if own.touched.last() != Some(&which) {
            if own.touched.is_empty() {
                own.touched.reserve(TOUCHED);
            }
            own.touched.push(which);
        }
    }
}
