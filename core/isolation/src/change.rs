//! Statement execution without a lock table: as in PostgreSQL, an uncommitted version locks its
//! row.

use super::access::Touch;
use super::bug::Bug;
use super::engine::Engine;
use super::level::Changes;
use super::row::{Row, RowId, Version};
use super::statement::read_by;
use super::transaction::Running;
use super::{
    Answer, Busy, Failure, Filter, Key, Level, Statement, Step, TransactionId, Value, VersionId,
};
use alloc::vec::Vec;

impl Engine {
    pub(super) fn proceed(&mut self, id: TransactionId, mut running: Running) -> Step {
        (running.waits_for, running.is_free) = (None, false);
        if self.takes_locks(id, running.statement) {
            return self.lock_through(id, running);
        }
        if self.rules(id).changes == Changes::Ordered {
            return self.in_order(id, running);
        }
        if let Statement::Read(_) = running.statement {
            let rows = running.rows.iter().filter_map(|(which, _)| {
                let row = self.rows.get(which)?;
                Some((which.0, self.seen(id, row)?.value?))
            });
            let mut rows: Vec<(Key, Value)> = rows.collect();
            rows.sort();
            self.looked(id, &mut running);
            return Step::Done(Answer::Rows(rows.into()));
        }
        if let Statement::Insert(key, value) = running.statement {
            return self.insert(id, (key, value), running);
        }
        while let Some((which, place)) = running.rows.front().copied() {
            self.transactions[id.index()].at = which.0;
            let holder = self.rows.get(&which).and_then(|row| self.holder(id, row));
            if holder.is_some()
                && let Some(by) = self.replaced(id, (which, place))
            {
                return self.fail(id, Failure::Updated(by));
            }
            match (holder, running.statement) {
                (Some((other, _)), Statement::Lock(_, Busy::NoWait)) => {
                    return self.fail(id, Failure::Locked(other));
                }
                (Some(_), Statement::Lock(_, Busy::Skip)) => {
                    running.rows.pop_front();
                    continue;
                }
                (Some(other), _) => return self.wait(id, running, other),
                (None, _) => {}
            }
            running.rows.pop_front();
            if let Err(why) = self.touch(id, (which, place), &mut running) {
                return self.fail(id, why);
            }
        }
        running.found.sort();
        self.looked(id, &mut running);
        Step::Done(match running.statement {
            Statement::Read(_) | Statement::Lock(..) => Answer::Rows(running.found.into()),
            Statement::Update(..) | Statement::Delete(_) | Statement::Insert(..) => {
                Answer::Changed(running.changed)
            }
        })
    }

    /// First-updater-wins: returns the transaction that committed a newer version of the row. Above
    /// READ COMMITTED the caller fails without waiting for the current lock holder.
    fn replaced(
        &self,
        id: TransactionId,
        (which, place): (RowId, VersionId),
    ) -> Option<TransactionId> {
        if self.transactions[id.index()].level == Level::ReadCommitted {
            return None;
        }
        let newest = self.committed(self.rows.get(&which)?)?;
        let is_blind = newest.value.is_none() && self.bugs.has(Bug::BlindDeletes);
        (newest.place > place && !is_blind).then_some(newest.by)
    }

    /// Inserts a row. The uniqueness check waits for any active writer of the same key.
    pub(super) fn insert(
        &mut self,
        id: TransactionId,
        row: (Key, Value),
        mut running: Running,
    ) -> Step {
        let (key, value) = row;
        let same = || self.rows.from(&(key, 0)).take_while(move |((of, _), _)| *of == key);
        let apart = self.rules(id).changes == Changes::Apart;
        let shown =
            |row: &Row| if apart { self.seen(id, row) } else { row.versions.last().copied() };
        let newest = || same().filter_map(|(_, row)| shown(row));
        let other = newest().find(|it| it.by != id && self.is_active(it.by));
        if let Some(other) = other {
            return self.wait(id, running, (other.by, other.place));
        }
        if newest().any(|version| version.value.is_some()) {
            return self.fail(id, Failure::Exists);
        }
        // A re-insert creates a new row, so it causes no write conflict with a concurrent delete.
        // PostgreSQL allows it while the old row is still visible, which is not serializable.
        let sees_it =
            || same().any(|(_, row)| self.seen(id, row).is_some_and(|it| it.value.is_some()));
        if self.is_followed(id) && sees_it() {
            return self.fail(id, Failure::Dependencies);
        }
        let number = same().last().map_or(0, |((_, number), _)| number + 1);
        let number = if apart { 0 } else { number };
        if self.log.is_kept() {
            running.seen = newest().map(|version| ((key, 0), version.place)).collect();
            self.looked(id, &mut running);
        }
        match self.write(id, (key, number), (None, Some(value))) {
            Ok(()) => Step::Done(Answer::Changed(1)),
            Err(why) => self.fail(id, why),
        }
    }

    /// Logs the versions that a completed statement read.
    pub(super) fn looked(&mut self, id: TransactionId, running: &mut Running) {
        if let Some(filter) = read_by(running.statement)
            && self.log.is_kept()
        {
            let seen = running.seen.drain(..).map(|((key, _), version)| (key, version));
            let about = |(key, _): &(Key, VersionId)| filter.is_about(*key);
            self.log.add(id, Touch::Looked(filter, seen.filter(about).collect()));
        }
    }

    /// Applies the statement to a row that no other transaction has locked.
    pub(super) fn touch(
        &mut self,
        id: TransactionId,
        (which, place): (RowId, u64),
        running: &mut Running,
    ) -> Result<(), Failure> {
        let apart = self.rules(id).changes == Changes::Apart;
        let row = self.rows.get(&which);
        let newest = row.and_then(|row| match apart {
            true => self.seen(id, row),
            false => row.versions.last().copied(),
        });
        let Some(newest) = newest else { return Ok(()) };
        let there = newest.value;
        let (filter, value) = match running.statement {
            Statement::Read(_) | Statement::Insert(..) => return Ok(()),
            Statement::Lock(filter, _) => (filter, None),
            Statement::Delete(filter) => (filter, Some(None)),
            Statement::Update(filter, change) => (filter, Some(there.map(|it| change.of(it)))),
        };
        if let Some((_, seen)) = running.seen.iter_mut().find(|(row, _)| *row == which) {
            *seen = newest.place;
        }
        if newest.place != place {
            // The row changed after the statement's snapshot.
            let blind = there.is_none() && self.bugs.has(Bug::BlindDeletes);
            if blind {
                return self.bring_back(id, which, running);
            }
            if self.transactions[id.index()].level != Level::ReadCommitted {
                return Err(Failure::Updated(newest.by));
            }
            if !there.is_some_and(|value| filter.fits(which.0, value)) {
                // PostgreSQL keeps the lock it took for the recheck (EvalPlanQual).
                if there.is_some() {
                    self.hold(id, which);
                }
                return Ok(());
            }
        }
        match value {
            None => {
                running.found.extend(there.map(|value| (which.0, value)));
                self.hold(id, which);
                if apart {
                    // Optimistic locks block no one, so validate the row at commit.
                    self.transactions[id.index()].reads.push(Filter::Key(which.0));
                }
                Ok(())
            }
            Some(value) => {
                running.changed += 1;
                self.write(id, which, (there, value))
            }
        }
    }

    /// Locks a row without writing a version.
    pub(super) fn hold(&mut self, id: TransactionId, which: RowId) {
        let now = self.places;
        if let Some(place) = self.rows.place(&which)
            && self.rows.at(place).held.is_none_or(|(by, _)| by != id)
        {
            self.rows.change_at(place, |row| row.held = Some((id, now)));
            let own = &mut self.transactions[id.index()];
            own.holds = true;
            own.touched.push(which);
        }
    }

    /// `Bug::BlindDeletes`: updates a concurrently deleted row from its snapshot version.
    pub(super) fn bring_back(
        &mut self,
        id: TransactionId,
        which: RowId,
        running: &mut Running,
    ) -> Result<(), Failure> {
        let seen = self.rows.get(&which).and_then(|row| self.seen(id, row));
        if let Some(seen) = seen.filter(|seen| seen.value.is_some()) {
            running.saw(which, Some(seen.place));
        }
        match (running.statement, seen.and_then(|version| version.value)) {
            (Statement::Update(_, change), Some(value)) => {
                running.changed += 1;
                self.write(id, which, (None, Some(change.of(value))))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn write(
        &mut self,
        id: TransactionId,
        which: RowId,
        (old, new): (Option<Value>, Option<Value>),
    ) -> Result<(), Failure> {
        self.places += 1;
        self.has_twins |= which.1 > 0;
        let version = Version { value: new, by: id, place: self.places };
        let place = self.rows.make(which);
        let count = self.rows.change_at(place, |row| {
            row.versions.push(version);
            row.versions.len()
        });
        if count > 1 || new.is_none() {
            self.stale.push(which);
        }
        let own = &mut self.transactions[id.index()];
        own.wrote = true;
        if own.touched.last() != Some(&which) {
            own.touched.push(which);
        }
        self.log.add(id, Touch::Wrote(which.0, version.place, new));
        if let Some(journal) = &mut self.journal {
            journal.wrote(id, which.0, [old, new]);
        }
        if self.is_followed(id)
            && !self.conflicts.writes(id, which.0, (old, new), &self.transactions)
        {
            return Err(Failure::Dependencies);
        }
        Ok(())
    }
}
