//! A database's history, rebuilt from trace events. Transactions, steps and versions refer to each
//! other by index.

use super::message::{Back, Came, Note, Outcome, Written};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::sync::Arc;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::Time;
use shardlab_isolation::{Level, VersionId};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Fate {
    Open,
    Committed,
    Aborted,
}

#[derive(Clone, Debug)]
pub struct Transaction {
    pub session: Arc<str>,
    /// One-based position among the session's transactions.
    pub turn: u32,
    /// Epoch and engine transaction ID.
    number: (u32, u32),
    pub level: Level,
    /// Index of the first step.
    pub from: u32,
    /// Index of the latest step when the transaction ended.
    pub until: Option<u32>,
    pub fate: Fate,
}

#[derive(Clone, Debug)]
pub struct Done {
    pub transaction: Option<u32>,
    /// Time of the first execution.
    pub at: Time,
    /// Index of the latest step when this one completed; `None` while blocked.
    pub until: Option<u32>,
    pub waited: Vec<Arc<str>>,
    /// Sequence number of the event that reported the outcome.
    pub seq: u32,
    pub outcome: Rc<Outcome>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Version {
    pub row: Arc<str>,
    /// The engine's version ID in each epoch in which the version existed.
    numbers: Vec<(u32, VersionId)>,
    /// `None` for a deletion.
    pub value: Option<i64>,
    /// Transaction index; `None` for an initial version.
    pub by: Option<u32>,
    /// Index of the latest step when the version was written.
    pub from: u32,
    /// The step that undid the version by rolling back to a savepoint.
    pub back: Option<u32>,
}

#[derive(Clone, Debug, Default)]
pub struct History {
    /// In begin order.
    pub transactions: Vec<Transaction>,
    /// In order of first execution.
    pub steps: Vec<Done>,
    /// In write order, across all rows.
    pub versions: Vec<Version>,
    /// Rows whose committed value did not survive recovery.
    pub lost: Vec<Arc<str>>,
    /// Epoch and version index of each row that was already deleted when that epoch began.
    gone: Vec<(u32, usize)>,
    pub opened: u32,
    /// Each opening of the database starts an epoch, in which transaction and version IDs restart.
    epoch: u32,
    /// Sum of all committed rows.
    pub total: i64,
    /// The value of `total` if no update had been lost.
    pub meant: i64,
    adds: bool,
}

impl History {
    /// Returns true if the event may have ended a transaction.
    pub fn read(&mut self, at: Time, seq: u32, note: &Note) -> bool {
        match note {
            Note::Opened(rows) => self.open(rows),
            Note::Did(outcome) => self.step(at, seq, outcome),
            Note::Found(_, commit) => match &commit.told {
                Some((outcome, _)) => self.step(at, seq, outcome),
                None => {
                    let before = self.total;
                    self.keep(&commit.rows);
                    self.meant += self.total - before;
                    false
                }
            },
            Note::Kept(left) => {
                self.keep(&left.rows);
                self.meant += left.by;
                self.adds |= left.by != 0;
                false
            }
            Note::TookBack(back) => {
                self.take_back(back);
                false
            }
            Note::Tried(_) | Note::Raft(_) => false,
        }
    }

    /// Updates the latest versions in place: workload commits are too many to keep.
    fn keep(&mut self, rows: &[(Arc<str>, Option<i64>)]) {
        for (row, value) in rows {
            if let Some(last) = self.committed(row) {
                let known = &mut self.versions[last].value;
                self.total += value.unwrap_or(0) - known.unwrap_or(0);
                *known = *value;
            } else if self.opened > 0 {
                self.total += value.unwrap_or(0);
                self.add(
                    self.last(),
                    &Written { row: row.clone(), version: 0, value: *value },
                    None,
                );
            }
        }
    }

    /// Marks the versions undone by the latest step's rollback to a savepoint.
    fn take_back(&mut self, back: &Back) {
        let now = self.last();
        for version in &mut self.versions {
            let is_it = |(row, number): &(Arc<str>, VersionId)| {
                *row == version.row && version.numbers.contains(&(self.epoch, *number))
            };
            if back.versions.iter().any(is_it) {
                version.back = Some(now);
            }
        }
    }

    fn sum(&self) -> i64 {
        let mut rows: BTreeMap<&str, i64> = BTreeMap::new();
        for version in &self.versions {
            let is_kept = |by: u32| self.transactions[by as usize].fate == Fate::Committed;
            if version.back.is_none() && version.by.is_none_or(is_kept) {
                rows.insert(&version.row, version.value.unwrap_or(0));
            }
        }
        rows.values().sum()
    }

    /// Starts an epoch and aborts all open transactions.
    fn open(&mut self, rows: &[Written]) -> bool {
        self.opened += 1;
        self.epoch = self.opened;
        let now = self.last();
        let open = self.transactions.iter_mut().filter(|it| it.fate == Fate::Open);
        for transaction in open {
            (transaction.fate, transaction.until) = (Fate::Aborted, Some(now));
        }
        for step in self.steps.iter_mut().filter(|step| step.until.is_none()) {
            step.until = Some(now);
        }
        self.compare(rows);
        for row in rows {
            // A recovered row keeps its version.
            let last = self.committed(&row.row).filter(|at| self.versions[*at].value == row.value);
            match last {
                Some(last) => self.versions[last].numbers.push((self.epoch, row.version)),
                None => self.add(now, row, None),
            }
        }
        for at in 0..self.versions.len() {
            let Version { row, value, .. } = &self.versions[at];
            if value.is_none() && self.committed(row) == Some(at) {
                self.gone.push((self.epoch, at));
            }
        }
        let total = self.sum();
        let before = core::mem::replace(&mut self.total, total);
        if self.opened == 1 {
            self.meant = self.total;
        } else if self.adds {
            // An increment may be durable even though it was never acknowledged.
            self.meant += (self.total - before).max(0);
        }
        true
    }

    pub(super) fn compare(&mut self, rows: &[Written]) {
        for at in 0..self.versions.len() {
            let Version { row, value, .. } = &self.versions[at];
            let found = rows.iter().find(|it| it.row == *row).and_then(|it| it.value);
            if self.committed(row) == Some(at) && found != *value && !self.lost.contains(row) {
                self.lost.push(row.clone());
            }
        }
    }

    /// Records that an already deposed leader opened the database with stale versions. Returns its
    /// epoch.
    pub(super) fn open_deposed(&mut self, rows: &[Written]) -> u32 {
        self.opened += 1;
        for row in rows {
            if let Some(known) =
                self.versions.iter_mut().find(|it| it.row == row.row && it.value == row.value)
            {
                known.numbers.push((self.opened, row.version));
            }
        }
        self.opened
    }

    /// Records a deposed leader's response. The session observed it, though its transaction can
    /// never commit.
    pub(super) fn step_deposed(
        &mut self,
        (at, seq): (Time, u32),
        epoch: u32,
        outcome: &Rc<Outcome>,
    ) {
        // The next leader reports commits from its log and receives blocked steps again.
        if matches!(outcome.came, Came::Ended(true) | Came::Waits(_)) {
            return;
        }
        let (current, known) =
            (core::mem::replace(&mut self.epoch, epoch), self.transactions.len());
        self.step(at, seq, outcome);
        self.epoch = current;
        let now = self.last();
        for begun in &mut self.transactions[known..] {
            begun.fate = Fate::Aborted;
        }
        if let Some(own) = self.steps.last().and_then(|step| step.transaction) {
            self.transactions[own as usize].until = Some(now);
        }
    }

    /// Looks up an engine transaction ID in the current epoch.
    pub(super) fn numbered(&self, number: u32) -> Option<&Transaction> {
        self.transactions.iter().rfind(|it| it.number == (self.epoch, number))
    }

    /// Index of the row's latest committed version.
    #[must_use]
    pub fn committed(&self, row: &str) -> Option<usize> {
        let is_kept = |by: u32| self.transactions[by as usize].fate == Fate::Committed;
        let of = |version: &Version| {
            *version.row == *row && version.back.is_none() && version.by.is_none_or(is_kept)
        };
        self.versions.iter().rposition(of)
    }

    fn add(&mut self, from: u32, written: &Written, by: Option<u32>) {
        let Written { row, version, value } = written.clone();
        let numbers = Vec::from([(self.epoch, version)]);
        self.versions.push(Version { row, numbers, value, by, from, back: None });
    }

    fn last(&self) -> u32 {
        self.steps.len().saturating_sub(1) as u32
    }

    fn step(&mut self, at: Time, seq: u32, outcome: &Rc<Outcome>) -> bool {
        // A resumed step updates its existing record.
        let is_here = |of: u32| self.transactions[of as usize].number.0 == self.epoch;
        let waits = |step: &Done| {
            step.until.is_none()
                && step.outcome.session == outcome.session
                && step.transaction.is_some_and(is_here)
        };
        let own = self.steps.iter().rposition(waits);
        let now = if own.is_some() { self.last() } else { self.steps.len() as u32 };
        if let (Some(number), Some(level)) = (outcome.transaction, outcome.begins) {
            let session = outcome.session.clone();
            let before = self.transactions.iter().filter(|it| it.session == session).count();
            let (turn, number) = (before as u32 + 1, (self.epoch, number));
            let (from, until, fate) = (now, None, Fate::Open);
            let begun = Transaction { session, turn, number, level, from, until, fate };
            self.transactions.push(begun);
        }
        let number = outcome.transaction.map(|number| (self.epoch, number));
        let of = self.transactions.iter().rposition(|it| Some(it.number) == number);
        let transaction = of.map(|of| of as u32);
        for written in &outcome.wrote {
            // A write buffered until commit is ordered after those committed in the meantime.
            let own =
                |it: &Version| it.by == transaction && it.row == written.row && it.back.is_none();
            match self.versions.iter().rposition(own) {
                Some(at) if outcome.came == Came::Ended(true) => {
                    let mut version = self.versions.remove(at);
                    version.numbers.push((self.epoch, written.version));
                    self.versions.push(version);
                }
                _ => self.add(now, written, transaction),
            }
        }
        let (until, waited) = match &outcome.came {
            Came::Waits(other) => (None, Some(other.clone())),
            _ => (Some(now), None),
        };
        match own.map(|own| &mut self.steps[own]) {
            Some(step) => {
                (step.until, step.seq, step.outcome) = (until, seq, outcome.clone());
                step.waited.extend(waited);
            }
            None => {
                let (outcome, waited) = (outcome.clone(), waited.into_iter().collect());
                self.steps.push(Done { transaction, at, until, waited, seq, outcome });
            }
        }
        let fate = match &outcome.came {
            Came::Ended(true) => Fate::Committed,
            Came::Ended(false) => Fate::Aborted,
            Came::Failed(_) if outcome.ends => Fate::Aborted,
            _ => return false,
        };
        match of.map(|of| &mut self.transactions[of]) {
            Some(it) if it.fate == Fate::Open => {
                (it.fate, it.until) = (fate, Some(now));
                let total = self.sum();
                self.meant += total - self.total;
                self.total = total;
                true
            }
            _ => false,
        }
    }

    /// Indexes of deletions from before the transaction's epoch. The transaction observes them, but
    /// the engine has no version for them.
    pub fn unseen(&self, transaction: u32) -> impl Iterator<Item = usize> + '_ {
        let of = self.transactions.get(transaction as usize).map(|it| it.number.0);
        self.gone.iter().filter(move |(opened, _)| Some(*opened) == of).map(|(_, at)| *at)
    }

    /// Resolves an engine version ID in the transaction's epoch.
    #[must_use]
    pub fn seen(&self, transaction: u32, number: VersionId) -> Option<usize> {
        let (opened, _) = self.transactions.get(transaction as usize)?.number;
        self.versions.iter().position(|version| version.numbers.contains(&(opened, number)))
    }
}
