//! Transactions that are open at a gateway: what they see, what they have changed, and what they hold.

use super::global::Queued;
use super::lock::Locks;
use super::serial::Serial;
use crate::parse::statement::{Level, Modes};
use crate::problem::{Outcome, Problem};
use crate::shard::{Newest, Request, Scene, Snapshot, Tide};
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

/// What the gateway answers a statement that comes after a failure.
pub(super) const FAILED: &str =
    "current transaction is aborted, commands ignored until end of transaction block";

/// A transaction.
#[derive(Clone, Debug, Default)]
pub(super) struct Transaction {
    pub(super) modes: Modes,
    /// What it sees, once it has looked.
    pub(super) snapshot: Option<Snapshot>,
    /// What it saw before a foreign key made it look anew.
    seen: Option<Snapshot>,
    /// For each shard, the numbers of the changes that it made there.
    pub(super) changes: Vec<Vec<u32>>,
    /// The number of the next change.
    next: u32,
    /// Rows that it changed: by which change, and whether they are gone.
    touched: Vec<(u32, Rc<str>, i64, bool)>,
    /// How many rows shards have more.
    sizes: Vec<(u32, String, Vec<i64>, Queued)>,
    pub(super) points: Vec<Point>,
    /// A statement has failed, so that nothing else is done.
    pub(super) failed: bool,
    /// The name under which it is prepared.
    pub(super) name: Option<String>,
    /// Somebody is committing it by that name, or rolling it back.
    pub(super) is_ending: bool,
    /// DEFERRABLE: the transactions that may yet make its snapshot unsafe.
    awaits: Vec<u64>,
}

/// A savepoint.
#[derive(Clone, Debug)]
pub(super) struct Point {
    pub(super) name: String,
    /// The number of the first change after it.
    change: u32,
    /// The place of the first lock after it.
    lock: u64,
}

/// All transactions of a gateway.
#[derive(Clone, Debug, Default)]
pub struct Transactions {
    /// The number of the last one.
    last: u64,
    /// The number of the last commit.
    commits: u64,
    /// Commits that shards have not confirmed yet: the transaction, the number, and the shards.
    pub(super) deciding: Vec<(u64, u64, Vec<usize>)>,
    pub(super) open: BTreeMap<u64, Transaction>,
    /// The open transaction of each session.
    pub(super) sessions: BTreeMap<u32, u64>,
    pub(super) locks: Locks,
    pub(super) serial: Serial,
    /// Rows that were changed since the oldest snapshot: by which commit, and whether they are gone.
    recent: BTreeMap<(Rc<str>, i64), (u64, bool)>,
}

impl Transaction {
    pub(super) fn level(&self) -> Level {
        self.modes.level.unwrap_or_default()
    }

    /// The shards on which it has changed something.
    pub(super) fn shards(&self) -> Vec<usize> {
        (0..self.changes.len()).filter(|shard| !self.changes[*shard].is_empty()).collect()
    }

    /// Takes back what it did from a change on.
    fn forget(&mut self, from: u32) {
        self.changes.iter_mut().for_each(|changes| changes.retain(|it| *it < from));
        self.touched.retain(|it| it.0 < from);
        self.sizes.retain(|it| it.0 < from);
    }

    /// Remembers rows that the next change changes.
    pub(super) fn touch(&mut self, table: &str, rows: impl Iterator<Item = (i64, bool)>) {
        let name: Rc<str> = table.into();
        let next = self.next;
        self.touched.extend(rows.map(|(number, gone)| (next, Rc::clone(&name), number, gone)));
    }

    /// Remembers how many rows the last change brought to each shard.
    pub(super) fn grow(&mut self, table: String, more: Vec<i64>, queued: Queued) {
        self.sizes.push((self.next.saturating_sub(1), table, more, queued));
    }
}

impl Transactions {
    /// Whether nobody has a transaction open.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.open.is_empty() && self.deciding.is_empty()
    }

    /// How many are open.
    #[must_use]
    pub fn count(&self) -> usize {
        self.open.len()
    }

    /// Whether a session is in a transaction that it began itself.
    #[must_use]
    pub fn is_open(&self, session: u32) -> bool {
        self.sessions.contains_key(&session)
    }

    /// Whether the transaction of a session is to be serializable, and has looked at something.
    #[must_use]
    pub fn is_strict(&self, session: u32) -> bool {
        self.sessions.get(&session).is_some_and(|number| self.serial.has(*number))
    }

    pub(super) fn begin(&mut self, modes: Modes, shards: usize) -> u64 {
        self.last += 1;
        let changes = vec![Vec::new(); shards];
        self.open.insert(self.last, Transaction { modes, changes, ..Transaction::default() });
        self.last
    }

    /// What has been committed by now.
    fn now(&self) -> Snapshot {
        let without = self.deciding.iter().map(|(_, commit, _)| *commit).collect();
        Snapshot { upto: self.commits, without }
    }

    /// A statement begins: it looks anew, unless the transaction goes on seeing what it saw first.
    pub(super) fn look(&mut self, number: u64) {
        self.locks.begin();
        let now = self.now();
        if let Some(own) = self.open.get_mut(&number)
            && let Some(seen) = own.seen.take()
        {
            own.snapshot = Some(seen);
        }
        if let Some(own) = self.open.get_mut(&number)
            && (own.snapshot.is_none() || own.level() == Level::ReadCommitted)
        {
            if own.level() == Level::Serializable {
                let reads = own.modes.read_only == Some(true);
                if reads && own.modes.deferrable == Some(true) {
                    own.awaits = self.serial.writers();
                } else {
                    self.serial.enter(number, &now, reads);
                }
            }
            own.snapshot = Some(now);
        }
    }

    /// Whether a DEFERRABLE transaction still waits for a safe snapshot (Ports and Grittner, 2012). On such a snapshot it is
    /// never refused, and makes nobody else fail.
    pub(super) fn defers(&mut self, number: u64) -> bool {
        let Some(own) = self.open.get_mut(&number).filter(|it| !it.awaits.is_empty()) else {
            return false;
        };
        let writers = self.serial.writers();
        own.awaits.retain(|it| writers.contains(it));
        // It has no locks, so this closes no circle.
        self.locks.wait(number, own.awaits.clone());
        !own.awaits.is_empty()
    }

    /// Until its next statement it sees what is committed now: a foreign key holds for rows that it does not see, too. But
    /// rows that new ones name must be among those that it sees.
    pub(super) fn renew(&mut self, number: u64, names: bool) {
        let now = self.now();
        if let Some(own) = self.open.get_mut(&number) {
            if names && own.level() != Level::ReadCommitted {
                own.snapshot = own.seen.take().or(own.snapshot.take());
                return;
            }
            let seen = own.snapshot.replace(now);
            own.seen = own.seen.take().or(seen);
        }
    }

    fn tide(&self) -> Tide {
        let open = self.open.keys().chain(self.deciding.iter().map(|(number, ..)| number));
        let transaction = open.copied().min().unwrap_or(self.last + 1);
        let now = self.now();
        let seen =
            self.open.values().flat_map(|it| it.snapshot.iter().chain(&it.seen)).chain([&now]);
        let seen =
            seen.map(|it| it.without.iter().map(|it| it - 1).min().unwrap_or(it.upto).min(it.upto));
        Tide { transaction, commit: seen.min().unwrap_or(0) }
    }

    /// Requests as a transaction makes them: with what it sees, and whose changes hold.
    pub(super) fn within(
        &mut self,
        number: u64,
        newest: &Newest,
        requests: Vec<(usize, Request)>,
    ) -> Vec<(usize, Request)> {
        let tide = self.tide();
        let Some(own) = self.open.get_mut(&number) else { return requests };
        let snapshot = own.snapshot.clone().unwrap_or_default();
        let next = own.next;
        let mut changed = Vec::new();
        let mut within = |(shard, request): (usize, Request)| {
            if matches!(request, Request::Prepare(..) | Request::Commit(..)) {
                return (shard, request);
            }
            if matches!(request, Request::Change(..)) {
                changed.push(shard);
            }
            let scene = Scene {
                transaction: number,
                snapshot: snapshot.clone(),
                changes: own.changes.get(shard).cloned().unwrap_or_default(),
                next,
                newest: newest.clone(),
                tide,
            };
            (shard, Request::Within(Rc::new(scene), Box::new(request)))
        };
        let requests = requests.into_iter().map(&mut within).collect();
        if !changed.is_empty() {
            own.next += 1;
            changed.into_iter().for_each(|shard| own.changes[shard].push(next));
        }
        requests
    }

    /// Whether somebody has changed a row since a transaction looked, and if so, whether it is gone.
    pub(super) fn changed(&self, number: u64, table: &Rc<str>, row: i64) -> Option<bool> {
        let (commit, gone) = self.recent.get(&(Rc::clone(table), row))?;
        let own = self.open.get(&number)?;
        // What a foreign key finds must be what the whole transaction sees, if that is to be one state.
        let first = own.seen.as_ref().filter(|_| own.level() != Level::ReadCommitted);
        let snapshot = first.or(own.snapshot.as_ref())?;
        (!snapshot.sees(*commit)).then_some(*gone)
    }

    /// Who is committing a row, if somebody is.
    pub(super) fn bringing(&self, table: &Rc<str>, row: i64) -> Option<u64> {
        let has = |own: &Transaction| own.touched.iter().any(|it| it.2 == row && it.1 == *table);
        let mut deciding = self.deciding.iter().map(|(number, ..)| *number);
        deciding.find(|number| self.open.get(number).is_some_and(has))
    }

    /// Sets a savepoint.
    pub(super) fn mark(&mut self, number: u64, name: &str) {
        let lock = self.locks.mark();
        if let Some(own) = self.open.get_mut(&number) {
            own.points.push(Point { name: name.into(), change: own.next, lock });
        }
    }

    /// Goes back to a savepoint, or forgets it and what is behind it.
    pub(super) fn point(&mut self, number: u64, name: &str, goes_back: bool) -> Outcome<()> {
        let Some(own) = self.open.get_mut(&number) else { return Ok(()) };
        let Some(at) = own.points.iter().rposition(|point| point.name == name) else {
            self.fail(number);
            return Err(Problem::new(format!("savepoint \"{name}\" does not exist")));
        };
        if !goes_back {
            own.points.truncate(at);
            return Ok(());
        }
        own.points.truncate(at + 1);
        own.failed = false;
        let Point { change, lock, .. } = own.points[at];
        own.forget(change);
        self.locks.release(number, lock);
        Ok(())
    }

    /// A statement has failed: what was done since the last savepoint is taken back, and all else waits for the end.
    pub(super) fn fail(&mut self, number: u64) {
        let Some(own) = self.open.get_mut(&number) else { return };
        own.failed = true;
        let (change, lock) = own.points.last().map_or((0, 0), |it| (it.change, it.lock));
        own.forget(change);
        let is_over = own.points.is_empty();
        self.locks.release(number, lock);
        if is_over {
            self.serial.abort(number);
        }
    }

    /// Ends a transaction without a trace.
    pub(super) fn abort(&mut self, number: u64) {
        self.open.remove(&number);
        self.sessions.retain(|_, own| *own != number);
        self.locks.release(number, 0);
        self.serial.abort(number);
    }

    /// Ends a transaction that has changed nothing.
    pub(super) fn close(&mut self, number: u64) {
        self.serial.commit(number, self.commits);
        self.abort(number);
    }

    /// All shards have what it changed: from now on it is committed, whatever happens.
    pub(super) fn decide(&mut self, number: u64, shards: &[usize]) -> Vec<(usize, Request)> {
        self.commits += 1;
        let commit = self.commits;
        self.deciding.push((number, commit, shards.to_vec()));
        let tide = self.tide();
        let request = |shard: &usize| (*shard, Request::Commit(number, commit, tide));
        shards.iter().map(request).collect()
    }

    /// All shards have confirmed it. Gives back how many rows of which tables shards have more.
    pub(super) fn settle(&mut self, number: u64) -> Vec<(u32, String, Vec<i64>, Queued)> {
        let at = self.deciding.iter().position(|it| it.0 == number);
        let commit = at.map(|at| self.deciding.remove(at).1);
        if let Some(commit) = commit {
            let (behind, now) = (self.serial.commits_behind(number), self.now());
            self.serial.commit(number, commit);
            // A snapshot is unsafe if it lacks this transaction and has one that must come behind it.
            for other in self.open.values_mut().filter(|it| it.awaits.contains(&number)) {
                if other.snapshot.as_ref().is_some_and(|it| behind.iter().any(|at| it.sees(*at))) {
                    (other.snapshot, other.awaits) = (Some(now.clone()), self.serial.writers());
                }
            }
        }
        let own = self.open.remove(&number).unwrap_or_default();
        self.abort(number);
        let horizon = self.tide().commit;
        self.recent.retain(|_, (commit, _)| *commit > horizon);
        if let Some(commit) = commit.filter(|commit| *commit > horizon) {
            for (_, table, row, gone) in own.touched {
                self.recent.insert((table, row), (commit, gone));
            }
        }
        own.sizes
    }

    /// The sessions for which a transaction waits.
    #[must_use]
    pub fn blocking(&self, transaction: Option<u64>) -> Vec<u32> {
        let Some(number) = transaction else { return Vec::new() };
        let whom = self.locks.waits_for(number);
        let others = self.sessions.iter().filter(|(_, other)| whom.contains(other));
        others.map(|(session, _)| *session).collect()
    }

    /// Those that are open end by a crash; what was prepared by name or decided goes on. Later ones have numbers from this
    /// one on at least.
    pub fn crash(&mut self, next: u64) {
        let decided = |number: &u64| self.deciding.iter().any(|it| it.0 == *number);
        let gone = self.open.iter().filter(|(number, it)| it.name.is_none() && !decided(number));
        let gone: Vec<u64> = gone.map(|(number, _)| *number).collect();
        gone.into_iter().for_each(|number| self.abort(number));
        self.last = self.last.max(next);
    }

    /// Ends the transaction of a session, if it has one.
    pub fn end(&mut self, session: u32) {
        if let Some(number) = self.sessions.get(&session).copied() {
            self.abort(number);
        }
    }

    /// The transaction of a session is to do nothing more, as a statement has failed.
    pub fn spoil(&mut self, session: u32) {
        if let Some(number) = self.sessions.get(&session).copied() {
            self.fail(number);
        }
    }
}
