//! Savepoints: what a transaction did since one of them can be taken back alone.
//!
//! ```text
//! write x ─▶ savepoint a ─▶ write y ─▶ fails ─▶ rollback to a ─▶ y is free again, x is still held
//! ```
//!
//! The rules are those of PostgreSQL. A statement that fails takes back at once what was done since the last savepoint, and
//! nothing but a way back helps then. Rows that were written or locked since are free for others, also for those that wait
//! for them already. What was read stays read.
//!
//! Where statements lock what they come to, the locks stay until the transaction ends, as in InnoDB.

use super::access::{Touch, VersionId};
use super::engine::Engine;
use super::transaction::State;
use super::{Answer, Failure, Step, TransactionId};
use alloc::vec::Vec;

/// The name of a savepoint.
pub type Label = u32;

/// What a transaction does with its savepoints.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Point {
    /// It sets one. An older one of the same name is hidden by it.
    Set(Label),
    /// It takes back what it did since, and the savepoints that it has set since.
    Back(Label),
    /// It forgets that one and those that it has set since, and keeps what it did.
    Release(Label),
}

/// A savepoint: versions and holds from that place on came after it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Savepoint {
    label: Label,
    at: VersionId,
}

impl Engine {
    /// Sets a savepoint in a transaction, goes back to one, or forgets it.
    pub fn mark(&mut self, id: TransactionId, point: Point) -> Step {
        let Some(transaction) = self.transactions.get_mut(id.index()) else {
            return Step::Failed(Failure::Busy);
        };
        if transaction.ended || transaction.running.is_some() {
            return Step::Failed(Failure::Busy);
        }
        if let Some(why) = transaction.untold.take() {
            return Step::Failed(why);
        }
        let is_over = transaction.state != State::Active;
        let known = |label| transaction.savepoints.iter().rposition(|it| it.label == label);
        match point {
            Point::Set(_) | Point::Release(_) if is_over || transaction.has_failed => {
                return Step::Failed(Failure::Aborted);
            }
            Point::Set(label) => {
                self.places += 1;
                transaction.savepoints.push(Savepoint { label, at: self.places });
            }
            Point::Release(label) => match known(label) {
                Some(at) => transaction.savepoints.truncate(at),
                None => return self.fail(id, Failure::NoSavepoint),
            },
            Point::Back(label) => match known(label).filter(|_| !is_over) {
                Some(at) => {
                    let savepoint = transaction.savepoints[at];
                    transaction.savepoints.truncate(at + 1);
                    transaction.has_failed = false;
                    self.take_back(id, savepoint);
                }
                None if is_over || transaction.has_failed => {
                    return Step::Failed(Failure::NoSavepoint);
                }
                None => return self.fail(id, Failure::NoSavepoint),
            },
        }
        Step::Done(Answer::Marked)
    }

    /// Takes back what a transaction did since a savepoint, and lets go what it holds since.
    pub(super) fn take_back(&mut self, id: TransactionId, Savepoint { at, .. }: Savepoint) {
        let mut gone = Vec::new();
        for which in self.transactions[id.index()].touched.clone() {
            let is_empty = self.rows.change(&which, |row| {
                row.versions.retain(|version| {
                    let stays = version.by != id || version.place < at;
                    if !stays {
                        gone.push((which.0, version.place));
                    }
                    stays
                });
                row.held = row.held.filter(|(by, since)| *by != id || *since < at);
                row.versions.is_empty()
            });
            if is_empty == Some(true) {
                self.rows.remove(&which);
            }
        }
        for (key, place) in gone {
            self.log.add(id, Touch::TookBack(key, place));
        }
        for waiting in self.line.clone() {
            if let Some(running) = &mut self.transactions[waiting.index()].running
                && running.waits_for == Some(id)
                && running.held_since >= at
            {
                running.is_free = true;
            }
        }
    }
}
