//! Multi-version timestamp ordering, after CockroachDB.
//!
//! A serializable transaction commits at its snapshot timestamp, unless it writes a key that was
//! read at that timestamp or later. It is then pushed past all commits and must refresh its reads.
//! Readers wait for write intents with earlier timestamps.
//!
//! Weaker levels share the write path: a statement finds all its rows, then writes once none is
//! locked.

use super::bug::Bug;
use super::engine::Engine;
use super::level::Sight;
use super::lock::On;
use super::row::RowId;
use super::statement::read_by;
use super::transaction::{Running, State};
use super::{
    Answer, Busy, Failure, Filter, Key, Level, Statement, Step, TransactionId, Value, VersionId,
};
use alloc::vec::Vec;

impl Engine {
    /// Runs a whole statement, restarting it after a wait.
    pub(super) fn in_order(&mut self, id: TransactionId, mut running: Running) -> Step {
        let (rules, statement) = (self.rules(id), running.statement);
        let Some(filter) = read_by(statement) else { return Step::Failed(Failure::Busy) };
        if rules.sight == Sight::Statement && !rules.first_wins {
            self.transactions[id.index()].snapshot = Some(self.commits);
        }
        if rules.tracks
            && let Some((key, writer)) = self.unsettled(id, filter)
        {
            self.transactions[id.index()].at = key;
            return self.wait(id, running, writer);
        }
        if self.log.is_kept() {
            running.seen = self.all_seen(id, statement);
        }
        let changes = match statement {
            Statement::Insert(key, value) => self.place_for(id, key).map(|which| {
                let row = (which, None, Some(value));
                Vec::from([row])
            }),
            Statement::Read(_) => Ok(Vec::new()),
            _ => self.all_free(id, filter, &mut running),
        };
        let changes = match changes {
            Ok(changes) => changes,
            Err(Stop::Waits(other)) if rules.yields => {
                return self.fail(id, Failure::Locked(other.0));
            }
            Err(Stop::Waits(other)) => return self.wait(id, running, other),
            Err(Stop::Fails(why)) => return self.fail(id, why),
        };
        if let Statement::Read(_) = statement {
            let rows = self.fitting(id, filter);
            let row = |(which, _): &(RowId, VersionId)| {
                Some((which.0, self.seen(id, self.rows.get(which)?)?.value?))
            };
            running.found = rows.iter().filter_map(row).collect();
        }
        self.looked(id, &mut running);
        // A serializable writer must not commit into this snapshot later. The reader pushes it instead of waiting.
        let pushes = self.transactions[id.index()].level == Level::CockroachRepeatableRead;
        if pushes {
            self.push_writers(filter);
        }
        if rules.tracks || pushes {
            self.transactions[id.index()].reads.push(filter);
        }
        running.changed = changes.len() as u32;
        for (which, old, new) in changes {
            if self.write(id, which, (old, new)).is_ok() && self.is_read_later(id, which.0) {
                self.transactions[id.index()].is_moved = true;
            }
        }
        running.found.sort();
        Step::Done(match statement {
            Statement::Read(_) | Statement::Lock(..) => Answer::Rows(running.found.into()),
            _ => Answer::Changed(running.changed),
        })
    }

    /// Finds an uncommitted write covered by `filter`, at or below the reader's timestamp.
    fn unsettled(
        &self,
        id: TransactionId,
        filter: Filter,
    ) -> Option<(Key, (TransactionId, VersionId))> {
        let own = self.transactions[id.index()].snapshot;
        let is_before = |by: TransactionId| {
            let other = &self.transactions[by.index()];
            by != id && other.state == State::Active && !other.is_moved && other.snapshot <= own
        };
        self.about(filter).find_map(|((key, _), row)| {
            let version = row.versions.iter().find(|version| is_before(version.by))?;
            Some((*key, (version.by, version.place)))
        })
    }

    /// A conflicting holder in the lock table, which YugabyteDB's serializable level uses. Such
    /// locks last until the transaction ends.
    fn locker(&self, id: TransactionId, on: On) -> Option<(TransactionId, VersionId)> {
        self.locks.against(id, on).map(|other| (other, 0))
    }

    /// Pushes the active writers of keys that `filter` covers.
    fn push_writers(&mut self, filter: Filter) {
        let writers =
            self.about(filter).flat_map(|(_, row)| &row.versions).map(|version| version.by);
        let open: Vec<TransactionId> = writers.filter(|by| self.is_active(*by)).collect();
        for writer in open {
            self.transactions[writer.index()].is_moved = true;
        }
    }

    /// Checks an insert for lock, uniqueness and write conflicts.
    fn place_for(&self, id: TransactionId, key: Key) -> Result<RowId, Stop> {
        if let Some(other) = self.locker(id, On::New(key)).or(self.locker(id, On::Row(key))) {
            return Err(Stop::Waits(other));
        }
        let Some(row) = self.rows.get(&(key, 0)) else { return Ok((key, 0)) };
        if let Some(other) = self.holder(id, row) {
            return Err(Stop::Waits(other));
        }
        let newest = row.versions.last().copied();
        if newest.is_some_and(|version| version.value.is_some()) {
            return Err(Stop::Fails(Failure::Exists));
        }
        let seen = self.seen(id, row).map(|version| version.place);
        match newest.filter(|newest| Some(newest.place) != seen) {
            Some(newest) => Err(Stop::Fails(Failure::Updated(newest.by))),
            None => Ok((key, 0)),
        }
    }

    /// Computes the statement's writes, provided none of its rows is locked or concurrently
    /// updated.
    fn all_free(
        &mut self,
        id: TransactionId,
        filter: Filter,
        running: &mut Running,
    ) -> Result<Vec<Changed>, Stop> {
        let (mut changes, mut held) = (Vec::new(), Vec::new());
        running.found.clear();
        for (which, place) in self.fitting(id, filter) {
            self.transactions[id.index()].at = which.0;
            let Some(row) = self.rows.get(&which) else { continue };
            match (self.holder(id, row).or(self.locker(id, On::Row(which.0))), running.statement) {
                (Some((other, _)), Statement::Lock(_, Busy::NoWait)) => {
                    return Err(Stop::Fails(Failure::Locked(other)));
                }
                (Some(_), Statement::Lock(_, Busy::Skip)) => continue,
                (Some(other), _) => return Err(Stop::Waits(other)),
                (None, _) => {}
            }
            let Some(newest) = row.versions.last() else { continue };
            let began = self.transactions[id.index()].snapshot;
            let is_newer =
                matches!(self.state(newest.by), State::Committed(at) if Some(at) > began);
            if newest.place != place || is_newer && self.rules(id).first_wins {
                return Err(Stop::Fails(Failure::Updated(newest.by)));
            }
            let Some(value) = newest.value else { continue };
            match running.statement {
                Statement::Update(_, change) => {
                    changes.push((which, Some(value), Some(change.of(value))));
                }
                Statement::Delete(_) => changes.push((which, Some(value), None)),
                Statement::Read(_) | Statement::Lock(..) | Statement::Insert(..) => {
                    running.found.push((which.0, value));
                    held.push(which);
                }
            }
        }
        for which in held {
            self.hold(id, which);
        }
        Ok(changes)
    }

    /// Whether another transaction read `key` at or after this one's timestamp (the timestamp cache
    /// check).
    fn is_read_later(&self, id: TransactionId, key: Key) -> bool {
        if self.bugs.has(Bug::EarlyTimestamp) {
            return false;
        }
        let own = self.transactions[id.index()].snapshot;
        let mut others = self.transactions.all();
        others.any(|(other, it)| {
            let counts = other != id && it.state != State::Aborted && it.snapshot >= own;
            counts && it.reads.iter().any(|filter| filter.is_about(key))
        })
    }

    /// Commits at the snapshot timestamp or, if pushed, at a new one after a read refresh.
    pub(super) fn commit_in_order(&mut self, id: TransactionId) -> Step {
        let own = &self.transactions[id.index()];
        if !own.is_moved || !own.wrote {
            let at = own.snapshot.unwrap_or(self.commits);
            self.transactions[id.index()].state = State::Committed(at);
            self.release(id);
            return Step::Done(Answer::Ended(true));
        }
        if let Some((other, key)) = self.overtaken(id)
            && !self.bugs.has(Bug::BlindRefresh)
        {
            self.explain_stale(id, other, key);
            self.undo(id);
            return Step::Failed(Failure::Dependencies);
        }
        self.commits += 1;
        let now = self.commits;
        let own = &mut self.transactions[id.index()];
        (own.state, own.snapshot) = (State::Committed(now), Some(now));
        // The reads moved to the new timestamp, so push their active writers past it.
        for filter in own.reads.clone() {
            self.push_writers(filter);
        }
        self.release(id);
        Step::Done(Answer::Ended(true))
    }
}

/// Row, old value and new value.
type Changed = (RowId, Option<Value>, Option<Value>);

enum Stop {
    /// The lock holder and the version since which it has held the row.
    Waits((TransactionId, VersionId)),
    Fails(Failure),
}
