//! The application of the rehearsal: threads that write without a break, and time each write.
//!
//! A writer is never told of a handover. It stays with its side until that side refuses a write as
//! read-only, and then tries the other. This is the worst case of a client that was not redirected.
//! If the old side were not fenced, the writer would stay there, and its writes would show as lost.
//!
//! The *wait* of a write lasts from its first attempt to its answer, and includes the retries after
//! a read-only error, a deadlock or a serialization failure. The longest wait during a step
//! therefore measures the pause that the step has caused.
//!
//! A side that rejected all writes would lose none, so errors must count too. An error is excused
//! as a *refusal* only if a generated value can explain it, and any other fails the rehearsal. A
//! broken table could still hide behind refusals, or be missed by the random writes. Each writer
//! therefore begins and ends by trying every operation on every table, and whatever works before
//! the handover must work after it.
//!
//! For example, an update that copies `starts_at` from another row may violate `CHECK (starts_at <
//! ends_at)`, which is a refusal. A DELETE brings no value, so the same error would be a failure.

use super::choice::{Chooser, Operation, Write, WriteKind};
use super::ledger::{Entry, Ledger};
use super::outcome::MAX_WAIT_MS;
use super::statements::TableWrites;
use super::write_log::{Wait, WriteLog};
use super::{Side, Sides};
use crate::Result;
use crate::verify::postgres::database::describe_server_error;
use postgres::error::{DbError, SqlState};
use postgres::{Client, Row};
use shardlab_base::Rng;
use std::mem::DropGuard;
use std::sync::PoisonError;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

const THINK_TIME: Duration = Duration::from_millis(20);
const RETRY_BACKOFF: Duration = Duration::from_millis(5);
/// The number of refusals after which a writer stops trying to show that a kind of write works.
const MAX_REFUSALS: usize = 200;
/// An UPDATE or a DELETE needs a present row, and an INSERT a deleted one. In this order, each gets
/// its row, whichever the table has.
const EVERY_OPERATION: [Operation; 4] =
    [Operation::Insert, Operation::Update, Operation::Delete, Operation::Insert];

/// Runs `work` while the writers write, beginning on `side`. They supply the backfilled keys once
/// `supplies_keys` is set.
pub(super) fn write_during<T>(
    ledger: &mut Ledger,
    sides: &Sides,
    side: Side,
    supplies_keys: &AtomicBool,
    work: impl FnOnce() -> T,
) -> Result<(T, WriteLog)> {
    let should_stop = &AtomicBool::new(false);
    let mut writers = Vec::new();
    for (entries, seed) in ledger.shares.iter_mut().zip(1..) {
        let writer = Writer {
            tables: &ledger.tables,
            entries,
            source: sides.connect(Side::Source)?,
            target: sides.connect(Side::Target)?,
            side,
            supplies_keys,
            should_stop,
            rng: Rng::derive(seed, 0),
            log: WriteLog::default(),
        };
        writers.push(move || writer.run());
    }
    run_beside(writers, should_stop, work)
}

/// Runs each writer in a thread, and sets `should_stop` when `work` has ended.
fn run_beside<T>(
    writers: Vec<impl FnOnce() -> Result<WriteLog> + Send>,
    should_stop: &AtomicBool,
    work: impl FnOnce() -> T,
) -> Result<(T, WriteLog)> {
    thread::scope(|scope| {
        // The guard stops the writers even in a panic, when the scope would wait for them forever.
        let stop = DropGuard::new(should_stop, |flag| flag.store(true, Ordering::Relaxed));
        let threads: Vec<_> = writers.into_iter().map(|writer| scope.spawn(writer)).collect();
        let outcome = work();
        drop(stop);
        let mut log = WriteLog::default();
        for thread in threads {
            log.merge(thread.join().map_err(|_| "a writer panicked")??);
        }
        Ok((outcome, log))
    })
}

/// The way in which a write ended.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Answer {
    Acknowledged,
    /// A generated value was not valid.
    Refused,
    /// The log has the write as an error, or as the sign of a lost write.
    Failed,
    /// No row allows such a write.
    Impossible,
    /// The steps have ended, and neither side takes writes.
    Unavailable,
}

/// One simulated client, with a connection to each side.
struct Writer<'a> {
    tables: &'a [TableWrites],
    /// This writer's rows, by table.
    entries: &'a mut [Vec<Entry>],
    source: Client,
    target: Client,
    side: Side,
    supplies_keys: &'a AtomicBool,
    should_stop: &'a AtomicBool,
    rng: Rng,
    log: WriteLog,
}

impl Writer<'_> {
    fn run(mut self) -> Result<WriteLog> {
        self.try_every_kind()?;
        while !self.should_stop.load(Ordering::Relaxed) {
            self.write(/* kind */ None)?;
            thread::sleep(THINK_TIME);
        }
        self.try_every_kind()?;
        Ok(self.log)
    }

    fn try_every_kind(&mut self) -> Result<()> {
        for table in 0..self.tables.len() {
            for operation in EVERY_OPERATION {
                for _ in 0..MAX_REFUSALS {
                    match self.write(Some(WriteKind { table, operation }))? {
                        Answer::Refused => {}
                        Answer::Acknowledged | Answer::Failed | Answer::Impossible => break,
                        Answer::Unavailable => return Ok(()),
                    }
                }
            }
        }
        Ok(())
    }

    /// Makes and times one write, which is of a random kind unless `kind` is given.
    fn write(&mut self, kind: Option<WriteKind>) -> Result<Answer> {
        let started = Instant::now();
        let answer = loop {
            let Some(write) = self.choose(kind) else { break Answer::Impossible };
            if let Some(answer) = self.attempt(&write)? {
                break answer;
            }
            let is_overdue = started.elapsed() > Duration::from_millis(MAX_WAIT_MS);
            if is_overdue && self.should_stop.load(Ordering::Relaxed) {
                break Answer::Unavailable;
            }
            thread::sleep(RETRY_BACKOFF);
        };
        let side = (answer == Answer::Acknowledged).then_some(self.side);
        self.log.waits.push(Wait { started, ended: Instant::now(), side });
        Ok(answer)
    }

    fn choose(&mut self, kind: Option<WriteKind>) -> Option<Write> {
        let mut chooser = Chooser {
            tables: self.tables,
            entries: self.entries,
            side: self.side,
            supplies_keys: self.supplies_keys.load(Ordering::Relaxed),
            rng: &mut self.rng,
        };
        match kind {
            Some(kind) => chooser.of_kind(kind),
            None => chooser.any(),
        }
    }

    /// Sends a write to the present side. Returns `None` if the writer must try again.
    fn attempt(&mut self, write: &Write) -> Result<Option<Answer>> {
        let client = if self.side == Side::Source { &mut self.source } else { &mut self.target };
        let error = match client.query_typed(&write.sql, &[]) {
            Ok(rows) => return self.acknowledge(write, &rows).map(Some),
            Err(error) => error,
        };
        let Some(server_error) = error.as_db_error() else { return Err(error.into()) };
        Ok(match *server_error.code() {
            SqlState::READ_ONLY_SQL_TRANSACTION => {
                self.side = self.side.other();
                None
            }
            SqlState::T_R_SERIALIZATION_FAILURE | SqlState::T_R_DEADLOCK_DETECTED => None,
            _ => Some(self.log_error(write.kind, server_error)),
        })
    }

    fn log_error(&mut self, WriteKind { table, operation }: WriteKind, error: &DbError) -> Answer {
        let table = &self.tables[table];
        if is_explained_by_values(error.code(), operation, table.serial.is_some()) {
            self.log.counts(self.side).refused += 1;
            return Answer::Refused;
        }
        if operation == Operation::Insert && *error.code() == SqlState::UNIQUE_VIOLATION {
            // The ledger has this row as deleted, so a conflict means that the delete was lost or
            // that the sequence has repeated an ID.
            self.log.lost_writes += 1;
        } else {
            let (write, reason) = (table.describe(operation), describe_server_error(error));
            self.log.counts(self.side).failed += 1;
            self.log.errors.insert(format!("{write} failed on the {}: {reason}", self.side));
        }
        Answer::Failed
    }

    /// Enters a committed write in the ledger. `rows` are those that it returned.
    fn acknowledge(&mut self, write: &Write, rows: &[Row]) -> Result<Answer> {
        // The statement names every value of one row. If it matched no row or several, the database
        // differs from the ledger.
        let [row] = rows else {
            self.log.lost_writes += 1;
            return Ok(Answer::Failed);
        };
        let WriteKind { table, operation } = write.kind;
        let (table, entry) = (&self.tables[table], &mut self.entries[table][write.entry]);
        entry.image = table.image(row)?;
        entry.is_deleted = operation == Operation::Delete;
        if let (Operation::Insert, Some(serial)) = (operation, table.serial) {
            let mut drawn = table.drawn_ids.lock().unwrap_or_else(PoisonError::into_inner);
            self.log.repeated_ids += u64::from(!drawn.insert(entry.image[serial].clone()));
        }
        self.log.count_acknowledged(self.side, write.kind);
        Ok(Answer::Acknowledged)
    }
}

/// Whether the values of a write can have caused an error. An update combines the values of two
/// rows, which may violate a constraint or break the expression of a generated column. An INSERT
/// restores a row that was valid, so only a new ID from a sequence can be at fault, or else another
/// row has meanwhile taken its place under an exclusion constraint.
fn is_explained_by_values(code: &SqlState, operation: Operation, has_serial: bool) -> bool {
    const DATA_EXCEPTION: &str = "22";
    let is_violation = matches!(*code, SqlState::CHECK_VIOLATION | SqlState::FOREIGN_KEY_VIOLATION);
    let is_bad_result =
        *code == SqlState::NOT_NULL_VIOLATION || code.code().starts_with(DATA_EXCEPTION);
    let is_excluded = *code == SqlState::EXCLUSION_VIOLATION;
    match operation {
        Operation::Update | Operation::KeyUpdate => is_violation || is_bad_result || is_excluded,
        Operation::Insert => (has_serial && is_violation) || is_excluded,
        Operation::Delete => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::panic::catch_unwind;

    #[test]
    fn a_panic_stops_the_writers() {
        let (should_stop, started) = (AtomicBool::new(false), Instant::now());
        let writer = || {
            while !should_stop.load(Ordering::Relaxed) && started.elapsed().as_secs() < 10 {
                thread::sleep(THINK_TIME);
            }
            Ok(WriteLog::default())
        };
        let run = || run_beside(vec![writer], &should_stop, || panic!("planted")).is_ok();
        assert!(catch_unwind(run).is_err());
        assert!(should_stop.load(Ordering::Relaxed));
    }
}
