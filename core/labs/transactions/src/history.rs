//! What happened in a database, as far as it was told: transactions with their steps, rows with their versions.

use super::message::{Back, Came, Note, Outcome, Written};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::sync::Arc;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::Time;
use shardlab_isolation::{Level, VersionId};

/// What has become of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Fate {
    /// It goes on.
    Open,
    /// It was committed.
    Committed,
    /// Nothing of it was kept.
    Aborted,
}

/// One transaction.
#[derive(Clone, Debug)]
pub struct Transaction {
    /// The session.
    pub session: Arc<str>,
    /// The how manieth of its session it is, from one.
    pub turn: u32,
    /// Its number since the database was opened, and how often that was.
    number: (u32, u32),
    /// Its level.
    pub level: Level,
    /// The place of the step with which it began.
    pub from: u32,
    /// The place of the last step that was tried when it ended.
    pub until: Option<u32>,
    /// What has become of it.
    pub fate: Fate,
}

/// One step of a session.
#[derive(Clone, Debug)]
pub struct Done {
    /// The place of its transaction; nothing if it was in none.
    pub transaction: Option<u32>,
    /// When it was tried first.
    pub at: Time,
    /// The place of the last step that was tried when it was through; nothing while it waits.
    pub until: Option<u32>,
    /// Whom it waited for, one after the other.
    pub waited: Vec<Arc<str>>,
    /// The number of the event that tells it.
    pub seq: u32,
    /// What came of it, with all that it saw and wrote.
    pub outcome: Rc<Outcome>,
}

/// One version of a row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Version {
    /// The row.
    pub row: Arc<str>,
    /// How often the database had been opened, and the number of the version since: once for each time.
    numbers: Vec<(u32, VersionId)>,
    /// What it holds; nothing if the row was deleted.
    pub value: Option<i64>,
    /// The place of the transaction that wrote it; nothing if it was there at the start.
    pub by: Option<u32>,
    /// The place of the last step that was tried when it was written.
    pub from: u32,
    /// The place of the step with which its transaction took it back alone, and went on.
    pub back: Option<u32>,
}

/// All that was told.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// The transactions, in the order in which they began.
    pub transactions: Vec<Transaction>,
    /// The steps, in the order in which they were tried.
    pub steps: Vec<Done>,
    /// The versions of all rows, in the order in which they were written.
    pub versions: Vec<Version>,
    /// Rows that did not hold what was committed when the database was opened again.
    pub lost: Vec<Arc<str>>,
    /// Rows that had been deleted when the database was opened for that time, by the places of their last versions.
    gone: Vec<(u32, usize)>,
    /// How often the database was opened.
    pub opened: u32,
    /// Which of these times counts now. Transactions and versions are numbered anew in each such epoch.
    epoch: u32,
    /// What all committed rows hold together.
    pub total: i64,
    /// What they would hold if nothing that clients have committed had got lost.
    pub meant: i64,
    /// Clients have added something.
    adds: bool,
}

impl History {
    /// Reads a note; true if a transaction has ended by it.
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

    /// What clients do by themselves is too much to keep: of each row the version that is there holds what they left.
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

    /// A session took back what it did since a savepoint, with the step that was told last.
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

    /// What all committed rows hold together.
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

    /// The database is open, for the first time or again: what was open then is lost.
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
            // A row that is read back is the version that it was.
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
            // What somebody has added may be on the disk though he was never told so.
            self.meant += (self.total - before).max(0);
        }
        true
    }

    /// Notes as lost the committed rows that are not among these.
    pub(super) fn compare(&mut self, rows: &[Written]) {
        for at in 0..self.versions.len() {
            let Version { row, value, .. } = &self.versions[at];
            let found = rows.iter().find(|it| it.row == *row).and_then(|it| it.value);
            if self.committed(row) == Some(at) && found != *value && !self.lost.contains(row) {
                self.lost.push(row.clone());
            }
        }
    }

    /// A leader that is deposed already opens the database, with older versions; gives its epoch.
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

    /// A deposed leader answers a session. The session has seen that answer, though its transaction can never commit.
    pub(super) fn step_deposed(
        &mut self,
        (at, seq): (Time, u32),
        epoch: u32,
        outcome: &Rc<Outcome>,
    ) {
        // The next leader has found such a commit in the log, and is asked again for a step that waits.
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

    /// The transaction that has that number in the engine that is open.
    pub(super) fn numbered(&self, number: u32) -> Option<&Transaction> {
        self.transactions.iter().rfind(|it| it.number == (self.epoch, number))
    }

    /// The place of the last version of a row that was committed.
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

    /// The place of the last step that was tried.
    fn last(&self) -> u32 {
        self.steps.len().saturating_sub(1) as u32
    }

    fn step(&mut self, at: Time, seq: u32, outcome: &Rc<Outcome>) -> bool {
        // A step that waited goes on where it stands; others are new.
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
            // What was kept apart until the end stands behind what others have committed meanwhile.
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

    /// The places of versions that a transaction saw without a number: of rows that were deleted before the database was
    /// opened. It has no version of them.
    pub fn unseen(&self, transaction: u32) -> impl Iterator<Item = usize> + '_ {
        let of = self.transactions.get(transaction as usize).map(|it| it.number.0);
        self.gone.iter().filter(move |(opened, _)| Some(*opened) == of).map(|(_, at)| *at)
    }

    /// The place of the version that a transaction saw under a number.
    #[must_use]
    pub fn seen(&self, transaction: u32, number: VersionId) -> Option<usize> {
        let (opened, _) = self.transactions.get(transaction as usize)?.number;
        self.versions.iter().position(|version| version.numbers.contains(&(opened, number)))
    }
}
