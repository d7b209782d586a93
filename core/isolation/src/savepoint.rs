//! Savepoints, with PostgreSQL's semantics.
//!
//! A failed statement immediately rolls back to the last savepoint, and the transaction stays
//! failed until ROLLBACK TO. Rows written or locked after the savepoint are released, also to
//! existing waiters. Reads stay tracked.
//!
//! Locks in the lock table are held until the transaction ends, as in InnoDB.

use super::access::{Touch, VersionId};
use super::engine::Engine;
use super::transaction::State;
use super::{Answer, Failure, Step, TransactionId};
use alloc::vec::Vec;

pub type Label = u32;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Point {
    /// Shadows an older savepoint of the same name.
    Set(Label),
    /// Undoes later work and drops later savepoints.
    Back(Label),
    /// Drops this and later savepoints, keeping their work.
    Release(Label),
}

/// Versions and row locks numbered `start_version` or higher came after the savepoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Savepoint {
    label: Label,
    at: VersionId,
}

impl Engine {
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

    /// Discards versions and row locks newer than the savepoint and unblocks their waiters.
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
