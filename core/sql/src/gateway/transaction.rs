//! The gateway's transaction manager: snapshots, write sets, savepoints and commit sequence
//! numbers.
//!
//! A commit becomes visible only after all participants acknowledge it, so no snapshot sees part of
//! a transaction.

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

pub(super) const FAILED: &str =
    "current transaction is aborted, commands ignored until end of transaction block";

#[derive(Clone, Debug, Default)]
pub(super) struct Transaction {
    pub(super) modes: Modes,
    /// Taken by the first statement, or by every statement under READ COMMITTED.
    pub(super) snapshot: Option<Snapshot>,
    /// The regular snapshot, while a foreign key action uses a newer one.
    seen: Option<Snapshot>,
    /// IDs of the writes on each shard that have not been rolled back.
    pub(super) changes: Vec<Vec<u32>>,
    next: u32,
    /// Write ID, table, row ID, and whether the row was deleted.
    touched: Vec<(u32, Rc<str>, i64, bool)>,
    /// Applied at commit: write ID, table, row count change per shard, and ASYNC index changes.
    sizes: Vec<(u32, String, Vec<i64>, Queued)>,
    pub(super) points: Vec<Point>,
    /// A statement failed; further statements are rejected until a rollback.
    pub(super) failed: bool,
    /// The identifier given to PREPARE TRANSACTION.
    pub(super) name: Option<String>,
    /// COMMIT PREPARED or ROLLBACK PREPARED is in progress.
    pub(super) is_ending: bool,
    /// DEFERRABLE: the transactions that may yet make its snapshot unsafe.
    awaits: Vec<u64>,
}

#[derive(Clone, Debug)]
pub(super) struct Point {
    pub(super) name: String,
    /// The first write after the savepoint.
    change: u32,
    /// The first lock after the savepoint.
    lock: u64,
}

#[derive(Clone, Debug, Default)]
pub struct Transactions {
    last: u64,
    /// Latest commit sequence number.
    commits: u64,
    /// Decided but unacknowledged commits: transaction ID, commit sequence number and participants.
    pub(super) deciding: Vec<(u64, u64, Vec<usize>)>,
    pub(super) open: BTreeMap<u64, Transaction>,
    /// The open transaction of each session.
    pub(super) sessions: BTreeMap<u32, u64>,
    pub(super) locks: Locks,
    pub(super) serial: Serial,
    /// Rows written since the oldest snapshot, with the commit sequence number and whether they
    /// were deleted.
    recent: BTreeMap<(Rc<str>, i64), (u64, bool)>,
}

impl Transaction {
    pub(super) fn level(&self) -> Level {
        self.modes.level.unwrap_or_default()
    }

    /// The shards that the transaction has written to.
    pub(super) fn shards(&self) -> Vec<usize> {
        (0..self.changes.len()).filter(|shard| !self.changes[*shard].is_empty()).collect()
    }

    fn forget(&mut self, from: u32) {
        self.changes.iter_mut().for_each(|changes| changes.retain(|it| *it < from));
        self.touched.retain(|it| it.0 < from);
        self.sizes.retain(|it| it.0 < from);
    }

    /// Records the next write's row IDs, each with whether it is a deletion.
    pub(super) fn touch(&mut self, table: &str, rows: impl Iterator<Item = (i64, bool)>) {
        let name: Rc<str> = table.into();
        let next = self.next;
        self.touched.extend(rows.map(|(number, gone)| (next, Rc::clone(&name), number, gone)));
    }

    /// Saves the last write's row count and ASYNC index changes until commit.
    pub(super) fn grow(&mut self, table: String, more: Vec<i64>, queued: Queued) {
        self.sizes.push((self.next.saturating_sub(1), table, more, queued));
    }
}

impl Transactions {
    /// Whether no transaction is open or committing.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.open.is_empty() && self.deciding.is_empty()
    }

    /// The number of open transactions.
    #[must_use]
    pub fn count(&self) -> usize {
        self.open.len()
    }

    /// Whether the session is in an explicit transaction block.
    #[must_use]
    pub fn is_open(&self, session: u32) -> bool {
        self.sessions.contains_key(&session)
    }

    /// Whether SSI tracks the session's transaction, which starts with its first snapshot.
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

    fn now(&self) -> Snapshot {
        let without = self.deciding.iter().map(|(_, commit, _)| *commit).collect();
        Snapshot { upto: self.commits, without }
    }

    /// Takes a snapshot if the isolation level calls for a new one.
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

    /// Whether a DEFERRABLE transaction still waits for a safe snapshot (Ports and Grittner, 2012),
    /// on which it can neither suffer nor cause a serialization failure.
    pub(super) fn defers(&mut self, number: u64) -> bool {
        let Some(own) = self.open.get_mut(&number).filter(|it| !it.awaits.is_empty()) else {
            return false;
        };
        let writers = self.serial.writers();
        own.awaits.retain(|it| writers.contains(it));
        // The transaction holds no locks, so this wait cannot deadlock.
        self.locks.wait(number, own.awaits.clone());
        !own.awaits.is_empty()
    }

    /// Switches to the latest snapshot until the next statement, since foreign keys also bind
    /// invisible child rows. Above READ COMMITTED, a parent row must be visible in the
    /// transaction's own snapshot.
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

    /// Wraps reads and writes in a `TxnContext`, and assigns a write ID if the round writes.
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

    /// Returns `Some(deleted)` if a commit invisible to the transaction wrote the row.
    pub(super) fn changed(&self, number: u64, table: &Rc<str>, row: i64) -> Option<bool> {
        let (commit, gone) = self.recent.get(&(Rc::clone(table), row))?;
        let own = self.open.get(&number)?;
        // Above READ COMMITTED, foreign key actions also compare against the transaction's own
        // snapshot.
        let first = own.seen.as_ref().filter(|_| own.level() != Level::ReadCommitted);
        let snapshot = first.or(own.snapshot.as_ref())?;
        (!snapshot.sees(*commit)).then_some(*gone)
    }

    /// Returns the transaction that is committing a write to the row.
    pub(super) fn bringing(&self, table: &Rc<str>, row: i64) -> Option<u64> {
        let has = |own: &Transaction| own.touched.iter().any(|it| it.2 == row && it.1 == *table);
        let mut deciding = self.deciding.iter().map(|(number, ..)| *number);
        deciding.find(|number| self.open.get(number).is_some_and(has))
    }

    pub(super) fn mark(&mut self, number: u64, name: &str) {
        let lock = self.locks.mark();
        if let Some(own) = self.open.get_mut(&number) {
            own.points.push(Point { name: name.into(), change: own.next, lock });
        }
    }

    /// ROLLBACK TO SAVEPOINT if `roll_back`, otherwise RELEASE SAVEPOINT.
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

    /// Marks the transaction failed, and discards its writes and locks since the last savepoint.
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

    /// Removes a transaction and releases its locks. Shards discard its intents lazily.
    pub(super) fn abort(&mut self, number: u64) {
        self.open.remove(&number);
        self.sessions.retain(|_, own| *own != number);
        self.locks.release(number, 0);
        self.serial.abort(number);
    }

    pub(super) fn close(&mut self, number: u64) {
        self.serial.commit(number, self.commits);
        self.abort(number);
    }

    /// The commit point: assigns the commit sequence number and returns the commit requests. All
    /// participants must have prepared.
    pub(super) fn decide(&mut self, number: u64, shards: &[usize]) -> Vec<(usize, Request)> {
        self.commits += 1;
        let commit = self.commits;
        self.deciding.push((number, commit, shards.to_vec()));
        let tide = self.tide();
        let request = |shard: &usize| (*shard, Request::Commit(number, commit, tide));
        shards.iter().map(request).collect()
    }

    /// Completes a commit that all participants have acknowledged, and returns its deferred
    /// effects.
    pub(super) fn settle(&mut self, number: u64) -> Vec<(u32, String, Vec<i64>, Queued)> {
        let at = self.deciding.iter().position(|it| it.0 == number);
        let commit = at.map(|at| self.deciding.remove(at).1);
        if let Some(commit) = commit {
            let (behind, now) = (self.serial.commits_behind(number), self.now());
            self.serial.commit(number, commit);
            // A snapshot is unsafe if it misses this transaction but sees one of its out-conflicts.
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

    #[must_use]
    pub fn blocking(&self, transaction: Option<u64>) -> Vec<u32> {
        let Some(number) = transaction else { return Vec::new() };
        let whom = self.locks.waits_for(number);
        let others = self.sessions.iter().filter(|(_, other)| whom.contains(other));
        others.map(|(session, _)| *session).collect()
    }

    /// Aborts all transactions except named prepared and decided ones. Later IDs exceed
    /// `min_txn_id`.
    pub fn crash(&mut self, next: u64) {
        let decided = |number: &u64| self.deciding.iter().any(|it| it.0 == *number);
        let gone = self.open.iter().filter(|(number, it)| it.name.is_none() && !decided(number));
        let gone: Vec<u64> = gone.map(|(number, _)| *number).collect();
        gone.into_iter().for_each(|number| self.abort(number));
        self.last = self.last.max(next);
    }

    pub fn end(&mut self, session: u32) {
        if let Some(number) = self.sessions.get(&session).copied() {
            self.abort(number);
        }
    }

    pub fn spoil(&mut self, session: u32) {
        if let Some(number) = self.sessions.get(&session).copied() {
            self.fail(number);
        }
    }
}
