//! The transaction engine: begins transactions, dispatches statements, and suspends and resumes
//! waiters.

use super::access::{Access, Log, VersionId};
use super::bug::{Bug, Bugs};
use super::clash::Journal;
use super::conflict::Conflicts;
use super::deadlock::Deadlocks;
use super::level::{Changes, Rules, Sight};
use super::lock::Locks;
use super::read_only::Safety;
use super::row::RowId;
use super::rows::Rows;
use super::statement::read_by;
use super::table::Table;
use super::transaction::{Running, State, Transaction};
use super::{Answer, Failure, Filter, Key, Level, Statement, Step, TransactionId, Value};
use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

/// A single multi-version table and its transactions.
#[derive(Clone, Debug, Default)]
pub struct Engine {
    pub(super) rows: Rows,
    /// Whether any key has had more than one row; see `RowId`.
    pub(super) has_twins: bool,
    /// Rows with superseded versions or only a tombstone. May contain duplicates.
    pub(super) stale: Vec<RowId>,
    /// Versions removed inline by writers since the last garbage collection.
    pub(super) pruned: usize,
    pub(super) transactions: Table,
    /// Size above which the transaction table is pruned.
    pub(super) crowd: usize,
    pub(super) commits: u64,
    pub(super) places: u64,
    pub(super) conflicts: Conflicts,
    /// Blocked transactions in FIFO order.
    pub(super) line: Vec<TransactionId>,
    pub(super) locks: Locks,
    /// Transactions aborted while blocked, to be reported by `resume_next`.
    pub(super) failed: Vec<(TransactionId, Failure)>,
    pub(super) deadlocks: Deadlocks,
    pub(super) journal: Option<Journal>,
    /// Versions that were replaced up to this timestamp may be gone.
    pub(super) collected: u64,
    pub(super) log: Log,
    pub(super) bugs: Bugs,
    /// `Bug::RowSnapshots`: the timestamp of each transaction's first access to each key.
    first_looks: Vec<(TransactionId, Key, u64)>,
}

impl Engine {
    /// Loads `rows` in transaction 0.
    #[must_use]
    pub fn new(rows: impl IntoIterator<Item = (Key, Value)>) -> Self {
        let mut engine = Self::default();
        let loader = engine.begin(Level::ReadCommitted);
        for (key, value) in rows {
            engine.execute(loader, Statement::Insert(key, value));
        }
        engine.commit(loader);
        engine
    }

    pub fn make(&mut self, bugs: Bugs) {
        self.bugs = bugs;
        self.conflicts.is_near_sighted = bugs.has(Bug::NearSighted);
    }

    pub fn keep_accesses(&mut self) {
        self.log.begin();
    }

    pub fn accesses(&mut self) -> Vec<Access> {
        self.log.take()
    }

    pub fn begin(&mut self, level: Level) -> TransactionId {
        let id = TransactionId(self.transactions.next() as u32);
        self.transactions.push(Transaction::new(level));
        id
    }

    /// Begins the next transaction of a session. `last` matters only to `Bug::ReusedTimestamp`.
    pub fn begin_after(&mut self, last: TransactionId, level: Level) -> TransactionId {
        let id = self.begin(level);
        let last = &self.transactions[last.index()];
        if self.bugs.has(Bug::ReusedTimestamp)
            && last.state == State::Aborted
            && level.rules().sight == Sight::Transaction
        {
            self.transactions[id.index()].reads_at = last.reads_at.or(last.snapshot);
        }
        id
    }

    #[inline]
    pub fn execute(&mut self, id: TransactionId, statement: Statement) -> Step {
        self.act_on_one(id, statement).unwrap_or_else(|| self.start(id, statement))
    }

    fn start(&mut self, id: TransactionId, statement: Statement) -> Step {
        let commits = self.commits;
        let of_row = self.bugs.has(Bug::RowSnapshots).then(|| self.first_look(id, statement));
        let Some(transaction) = self.transactions.get_mut(id.index()) else {
            return Step::Failed(Failure::Busy);
        };
        if transaction.ended || transaction.running.is_some() {
            return Step::Failed(Failure::Busy);
        }
        if transaction.state != State::Active || transaction.has_failed {
            return Step::Failed(transaction.untold.take().unwrap_or(Failure::Aborted));
        }
        let rules = transaction.level.rules();
        if rules.first_wins {
            transaction.reads_at = Some(commits);
        } else if rules.sight == Sight::Statement || self.bugs.has(Bug::LateSnapshot) {
            transaction.snapshot = None;
        } else if of_row.is_some() {
            transaction.snapshot = of_row;
        }
        let takes_snapshot = match rules.changes {
            Changes::Seen | Changes::First | Changes::Apart | Changes::Ordered => true,
            // Writes see the latest versions; the first plain read takes the snapshot.
            Changes::Locked(_) => matches!(statement, Statement::Read(_)),
        };
        if takes_snapshot {
            transaction.snapshot.get_or_insert(commits);
        }
        if let (Changes::Apart, Some(filter)) = (rules.changes, read_by(statement))
            && rules.tracks
        {
            transaction.reads.push(filter);
        }
        if let Statement::Insert(key, _) = statement {
            transaction.at = key;
        }
        if let Some(journal) = &mut self.journal {
            journal.begin(id, statement);
        }
        if transaction.read_only.is_some()
            && let Some(step) = self.admit(id, statement)
        {
            return step;
        }
        let locks = self.takes_locks(id, statement);
        if let Statement::Read(filter) = statement
            && !locks
            && !self.log.is_kept()
            && rules.changes != Changes::Ordered
        {
            let followed = self.is_followed(id)
                && (filter.names_keys() || !self.bugs.has(Bug::UntrackedSearches));
            let (rows, writers) = self.read(id, filter, followed);
            let may_read =
                !followed || self.conflicts.reads(id, filter, &writers, &self.transactions);
            return match may_read {
                true => Step::Done(Answer::Rows(rows.into())),
                false => self.fail(id, Failure::Dependencies),
            };
        }
        let rows = match statement {
            _ if locks => VecDeque::new(),
            Statement::Read(filter)
            | Statement::Lock(filter, _)
            | Statement::Update(filter, _)
            | Statement::Delete(filter) => self.fitting(id, filter),
            Statement::Insert(..) => VecDeque::new(),
        };
        let keeps = self.log.is_kept() && (!locks || rules.changes == Changes::First);
        let seen = if keeps { self.all_seen(id, statement) } else { Vec::new() };
        let running = Running { rows, seen, ..Running::new(statement) };
        match self.follows(id, statement) {
            true => self.proceed(id, running),
            false => self.fail(id, Failure::Dependencies),
        }
    }

    /// The timestamp at which the transaction first accessed the statement's key.
    fn first_look(&mut self, id: TransactionId, statement: Statement) -> u64 {
        let Some(Filter::Key(key)) = read_by(statement) else { return self.commits };
        let mut looks = core::mem::take(&mut self.first_looks);
        looks.retain(|(by, ..)| self.is_open(*by));
        let known = looks.iter().find(|(by, of, _)| (*by, *of) == (id, key)).map(|it| it.2);
        looks.extend(known.is_none().then_some((id, key, self.commits)));
        self.first_looks = looks;
        known.unwrap_or(self.commits)
    }

    /// Registers the statement's read with SSI, if tracked. Returns false if the transaction must
    /// abort.
    pub(super) fn follows(&mut self, id: TransactionId, statement: Statement) -> bool {
        match read_by(statement).filter(|_| self.is_followed(id)) {
            Some(filter) if filter.names_keys() || !self.bugs.has(Bug::UntrackedSearches) => {
                self.reads(id, filter)
            }
            _ => true,
        }
    }

    /// Reports an aborted waiter, or resumes the longest-waiting unblocked statement. Call until it
    /// returns `None` whenever locks may have been released.
    pub fn go_on(&mut self) -> Option<(TransactionId, Step)> {
        if !self.failed.is_empty() {
            let (id, why) = self.failed.remove(0);
            return Some((id, Step::Failed(why)));
        }
        let is_over = |id: &TransactionId| {
            let Some(running) = &self.transactions[id.index()].running else { return false };
            if self.takes_locks(*id, running.statement) {
                // A lock that was granted meanwhile can turn a wait into a forbidden one.
                let others = self.locks.waits_for(*id);
                return others.is_empty() || self.forbidden(*id, &others).is_some();
            }
            running.is_free || running.waits_for.is_some_and(|other| !self.is_active(other))
        };
        let at = self.line.iter().position(is_over)?;
        let id = self.line.remove(at);
        let running = self.transactions[id.index()].running.take()?;
        if self.transactions[id.index()].read_only == Some(Safety::Deferred) {
            return Some((id, self.start(id, running.statement)));
        }
        Some((id, self.proceed(id, *running)))
    }

    #[must_use]
    pub fn is_open(&self, id: TransactionId) -> bool {
        self.transactions.get(id.index()).is_some_and(|it| it.state == State::Active && !it.ended)
    }

    pub(super) fn state(&self, id: TransactionId) -> State {
        self.transactions[id.index()].state
    }

    pub(super) fn is_active(&self, id: TransactionId) -> bool {
        self.state(id) == State::Active
    }

    pub(super) fn rules(&self, id: TransactionId) -> Rules {
        self.transactions[id.index()].level.rules()
    }

    pub(super) fn is_followed(&self, id: TransactionId) -> bool {
        let own = &self.transactions[id.index()];
        own.level == Level::Serializable && own.read_only != Some(Safety::Safe)
    }

    /// Rolls back immediately, to the last savepoint where the level supports that. The client must
    /// still end the transaction or roll back to a savepoint.
    pub(super) fn fail(&mut self, id: TransactionId, why: Failure) -> Step {
        match why {
            Failure::Updated(other) | Failure::Locked(other) | Failure::Died(other) => {
                self.explain(id, other);
            }
            Failure::Dependencies => self.explain_dependency(id),
            _ => {}
        }
        let transaction = &mut self.transactions[id.index()];
        match transaction.savepoints.last().copied() {
            Some(last) if !transaction.level.survives() => {
                transaction.has_failed = true;
                self.take_back(id, last);
            }
            _ => self.undo(id),
        }
        Step::Failed(why)
    }

    /// Blocks on `other`, which has held the row since version `since`, unless that would deadlock.
    pub(super) fn wait(
        &mut self,
        id: TransactionId,
        mut running: Running,
        (other, since): (TransactionId, VersionId),
    ) -> Step {
        if self.forbidden(id, &[other]).is_some() {
            return self.prevent(id, running, other);
        }
        let mut next = Some(other);
        while let Some(waited_for) = next {
            if waited_for == id {
                self.explain_deadlock(id, &[other]);
                return self.fail(id, Failure::Deadlock);
            }
            let running = self.transactions[waited_for.index()].running.as_ref();
            next = running.and_then(|running| running.waits_for);
        }
        (running.waits_for, running.held_since) = (Some(other), since);
        self.keep_waiting(id, running);
        Step::Waits(other)
    }

    pub(super) fn keep_waiting(&mut self, id: TransactionId, running: Running) {
        self.transactions[id.index()].running = Some(Box::new(running));
        self.line.push(id);
    }
}
