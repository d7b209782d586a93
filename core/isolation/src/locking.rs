//! Lock-based execution: statements lock the rows they scan and act on the latest versions.

use super::engine::Engine;
use super::level::{Changes, Hold, Rules, Sight};
use super::lock::{Mode, On};
use super::row::Version;
use super::statement::read_by;
use super::transaction::Running;
use super::{Answer, Busy, Deadlocks, Failure, Filter, Key, Statement, Step, TransactionId, Value};
use alloc::vec::Vec;

enum Stop {
    Waits(Vec<TransactionId>),
    Fails(Failure),
    Alone(Failure),
}

/// Lock modes and scope of a statement: `scan_mode` to examine a row, `write_mode` to change a
/// match.
#[derive(Clone, Copy)]
struct Plan {
    rules: Rules,
    look: Mode,
    keep: Option<Mode>,
    hold: Hold,
}

impl Plan {
    fn new(rules: Rules, statement: Statement) -> Self {
        let change = if rules.announces { Mode::Announced } else { Mode::Exclusive };
        let (look, keep, hold) = match (statement, rules.sight, rules.changes) {
            (Statement::Read(_), Sight::Locked(hold), _) => (Mode::Shared, None, hold),
            (Statement::Lock(..), _, Changes::Locked(hold)) => (change, None, hold),
            (_, _, Changes::Locked(hold)) => (change, Some(Mode::Exclusive), hold),
            (Statement::Lock(..), ..) => (change, None, Hold::Rows),
            _ => (change, Some(Mode::Exclusive), Hold::Rows),
        };
        Self { rules, look, keep, hold }
    }
}

impl Engine {
    /// Whether the statement uses the lock table at this transaction's level.
    pub(super) fn takes_locks(&self, id: TransactionId, statement: Statement) -> bool {
        let rules = self.rules(id);
        match statement {
            Statement::Read(_) => matches!(rules.sight, Sight::Locked(_)),
            _ => matches!(rules.changes, Changes::Locked(_) | Changes::First),
        }
    }

    /// Starts or resumes a statement, locking rows in key order.
    pub(super) fn lock_through(&mut self, id: TransactionId, mut running: Running) -> Step {
        // The awaited row is gone if its inserter rolled back.
        let at = self.transactions[id.index()].at;
        if !matches!(running.statement, Statement::Insert(..)) && !self.rows.contains_key(&(at, 0))
        {
            self.locks.give_up(id);
        }
        let done = match running.statement {
            Statement::Insert(key, value) => self.add(id, (key, value), &mut running),
            statement => match read_by(statement) {
                Some(filter) => self.visit_all(id, filter, &mut running),
                None => Ok(()),
            },
        };
        match done {
            Ok(()) => self.locks.give_up(id),
            Err(Stop::Waits(others)) if self.rules(id).yields => {
                self.locks.give_up(id);
                return self.fail(id, Failure::Locked(others.first().copied().unwrap_or(id)));
            }
            Err(Stop::Waits(others)) => return self.wait_for_locks(id, running, &others),
            Err(Stop::Alone(why)) if !self.transactions[id.index()].level.survives() => {
                self.locks.give_up(id);
                return self.fail(id, why);
            }
            Err(Stop::Fails(why)) => return self.fail(id, why),
            Err(Stop::Alone(why)) => {
                if let Failure::Locked(other) = why {
                    self.explain(id, other);
                }
                self.locks.give_up(id);
                return Step::Failed(why);
            }
        }
        self.looked(id, &mut running);
        Step::Done(match running.statement {
            Statement::Read(_) | Statement::Lock(..) => Answer::Rows(running.found.into()),
            _ => Answer::Changed(running.changed),
        })
    }

    fn visit_all(
        &mut self,
        id: TransactionId,
        filter: Filter,
        running: &mut Running,
    ) -> Result<(), Stop> {
        let plan = Plan::new(self.rules(id), running.statement);
        while let Some(key) = self.next(running.after, filter) {
            self.transactions[id.index()].at = key;
            self.visit(id, key, (filter, plan), running)?;
            running.after = Some(key);
        }
        if plan.hold == Hold::Ranges && self.rules(id).changes != Changes::First {
            self.lock_rest(id, filter, plan.look);
        }
        Ok(())
    }

    /// The next existing key after `after` that `filter` covers.
    fn next(&self, after: Option<Key>, filter: Filter) -> Option<Key> {
        let (first, last) = filter.bounds();
        let from = after.map_or(Some(first), |after| after.checked_add(1))?;
        let keys = self.rows.from(&(from, 0)).map(|((key, _), _)| *key);
        keys.take_while(|key| *key <= last).find(|key| filter.is_about(*key))
    }

    /// The gap containing `key`, or the gap before it if the row exists.
    fn gap(&self, key: Key) -> (Key, Key) {
        let before = self.rows.before(&(key, 0)).map_or(Key::MIN, |((key, _), _)| *key);
        let after = self.rows.from(&(key, 0)).next().map_or(Key::MAX, |((key, _), _)| *key);
        (before, after)
    }

    /// Locks the gaps around missing keys, or the gap after the last row.
    fn lock_rest(&mut self, id: TransactionId, filter: Filter, mode: Mode) {
        let (mut gaps, keys): (Vec<(Key, Key)>, Vec<Key>) = match filter {
            Filter::Key(key) => (Vec::new(), Vec::from([key])),
            Filter::Keys(these) => (Vec::new(), (0..64).filter(|key| these.has(*key)).collect()),
            Filter::Range(..) => (Vec::new(), Vec::from([filter.bounds().1])),
            Filter::All | Filter::Value(_) | Filter::Multiple(_) => {
                let last = self.rows.last().map_or(Key::MIN, |((key, _), _)| *key);
                (Vec::from([(last, Key::MAX)]), Vec::new())
            }
        };
        let missing = keys.into_iter().filter(|key| !self.rows.contains_key(&(*key, 0)));
        gaps.extend(missing.map(|key| self.gap(key)));
        for (low, high) in gaps {
            self.locks.ask(id, (On::Gap(low, high), mode), false);
        }
    }

    fn ask(&mut self, id: TransactionId, on: On, mode: Mode) -> Result<(), Stop> {
        // YugabyteDB's weaker levels hold their rows without the lock table.
        if let (On::Row(key), true) = (on, self.rules(id).yields)
            && let Some((other, _)) = self.rows.get(&(key, 0)).and_then(|row| self.holder(id, row))
        {
            return Err(Stop::Waits(Vec::from([other])));
        }
        let others = self.locks.ask(id, (on, mode), self.rules(id).spares);
        if others.is_empty() { Ok(()) } else { Err(Stop::Waits(others)) }
    }

    /// The latest version, ignoring private writes of optimistic transactions.
    fn current(&self, key: Key) -> Option<Version> {
        let is_private = |by| self.is_active(by) && self.rules(by).changes == Changes::Apart;
        self.rows.get(&(key, 0))?.versions.iter().rfind(|it| !is_private(it.by)).copied()
    }

    fn visit(
        &mut self,
        id: TransactionId,
        key: Key,
        (filter, plan): (Filter, Plan),
        running: &mut Running,
    ) -> Result<(), Stop> {
        let (which, on) = ((key, 0), On::Row(key));
        let fits = |value: Option<Value>| value.is_some_and(|value| filter.fits(key, value));
        let first = plan.rules.changes == Changes::First;
        // Snapshot writers visit only rows that match in their snapshot.
        let seen = self.rows.get(&which).and_then(|row| self.seen(id, row));
        if first && !fits(seen.and_then(|version| version.value)) {
            return Ok(());
        }
        let had = self.locks.holds(id, on, plan.look);
        if let Err(stop) = self.ask(id, on, plan.look) {
            let Stop::Waits(others) = stop else { return Err(stop) };
            let committed = self.rows.get(&which).and_then(|row| self.committed(row));
            let passes = match running.statement {
                // InnoDB's semi-consistent read: without gap locks, skip a locked row whose
                // committed version does not match.
                Statement::Update(..) => {
                    plan.rules.spares
                        && plan.hold < Hold::Ranges
                        && !filter.names_keys()
                        && !fits(committed.and_then(|version| version.value))
                }
                Statement::Lock(_, Busy::Skip) => true,
                Statement::Lock(_, Busy::NoWait) => {
                    return Err(Stop::Alone(Failure::Locked(others[0])));
                }
                _ => false,
            };
            if !passes {
                return Err(Stop::Waits(others));
            }
            self.locks.give_up(id);
            running.saw(which, committed.map(|version| version.place));
            return Ok(());
        }
        if plan.hold == Hold::Ranges && !filter.names_keys() {
            let (before, _) = self.gap(key);
            self.locks.ask(id, (On::Gap(before, key), plan.look), false);
        }
        let Some(newest) = self.current(key) else {
            if !had {
                self.locks.release(id, on, plan.look);
            }
            return Ok(());
        };
        if first && newest.by != id && Some(newest.place) != seen.map(|version| version.place) {
            return Err(Stop::Fails(Failure::Updated(newest.by)));
        }
        running.saw(which, Some(newest.place));
        let (is_kept, value) = (fits(newest.value), newest.value);
        if let (true, Some(value)) = (is_kept, value) {
            if let Some(mode) = plan.keep {
                self.ask(id, on, mode)?;
            }
            let new = match running.statement {
                Statement::Update(_, change) => Some(change.of(value)),
                Statement::Delete(_) => None,
                _ => {
                    running.found.push((key, value));
                    if plan.hold == Hold::Moment && !had {
                        self.locks.release(id, on, plan.look);
                    }
                    return Ok(());
                }
            };
            running.changed += 1;
            return self.write(id, which, (Some(value), new)).map_err(Stop::Fails);
        }
        if plan.hold < Hold::Ranges && !had {
            self.locks.release(id, on, plan.look);
        }
        Ok(())
    }

    /// Inserts after acquiring the insert-intention and row locks.
    fn add(
        &mut self,
        id: TransactionId,
        (key, value): (Key, Value),
        running: &mut Running,
    ) -> Result<(), Stop> {
        let (on, new) = (On::Row(key), On::New(key));
        let had = self.locks.holds(id, on, Mode::Exclusive);
        self.ask(id, new, Mode::Exclusive)?;
        self.locks.release(id, new, Mode::Exclusive);
        self.ask(id, on, Mode::Exclusive)?;
        let newest = self.current(key);
        running.saw((key, 0), newest.map(|version| version.place));
        if let Some(newest) = newest.filter(|newest| newest.by != id)
            && self.rules(id).changes == Changes::First
            && self.rows.get(&(key, 0)).and_then(|row| self.seen(id, row)).map(|it| it.place)
                != Some(newest.place)
        {
            return Err(Stop::Fails(Failure::Updated(newest.by)));
        }
        if newest.is_some_and(|version| version.value.is_some()) {
            // A duplicate-key error reveals the row, so it is locked like a read.
            let keeps = matches!(self.rules(id).sight, Sight::Locked(Hold::Rows | Hold::Ranges));
            match (had, keeps) {
                (true, _) => {}
                (false, true) => self.locks.share(id, on),
                (false, false) => self.locks.release(id, on, Mode::Exclusive),
            }
            return Err(Stop::Alone(Failure::Exists));
        }
        running.changed = 1;
        self.write(id, (key, 0), (None, Some(value))).map_err(Stop::Fails)
    }

    /// Blocks, or aborts a victim if waiting would deadlock.
    fn wait_for_locks(
        &mut self,
        id: TransactionId,
        mut running: Running,
        others: &[TransactionId],
    ) -> Step {
        if let Some(other) = self.forbidden(id, others) {
            return self.prevent(id, running, other);
        }
        let circle = if self.deadlocks == Deadlocks::Detect { self.circle(id) } else { None };
        let Some(last) = circle else {
            let other = others.first().copied().unwrap_or(id);
            running.waits_for = Some(other);
            self.keep_waiting(id, running);
            return Step::Waits(other);
        };
        let weight = |of: TransactionId| {
            let writes = |it: &&Version| it.by == of;
            let versions = self.rows.iter().flat_map(|(_, row)| &row.versions);
            versions.filter(writes).count() + self.locks.weight(of)
        };
        if !self.rules(id).spares || weight(last) >= weight(id) {
            self.explain_deadlock(id, others);
            return self.fail(id, Failure::Deadlock);
        }
        self.explain_deadlock(last, &[id]);
        self.undo(last);
        self.failed.push((last, Failure::Deadlock));
        self.proceed(id, running)
    }

    /// Searches the wait-for graph for a cycle through `id` and returns the member that waits for
    /// `id`.
    fn circle(&self, id: TransactionId) -> Option<TransactionId> {
        let (mut known, mut left) = (Vec::from([id]), Vec::from([id]));
        while let Some(next) = left.pop() {
            for other in self.locks.waits_for(next) {
                if other == id {
                    return Some(next);
                }
                if !known.contains(&other) {
                    known.push(other);
                    left.push(other);
                }
            }
        }
        None
    }
}
